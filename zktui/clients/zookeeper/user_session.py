"""A session that the user asked for. It gives up its connection when needed, and reopens for the next request."""

import socket
import threading
import time
from collections.abc import Callable, Generator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from zktui.clients.zookeeper.admin.four_letter import RETRY_DELAY
from zktui.clients.zookeeper.connection.slots import Slot, SlotPurpose
from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.types import SessionLostError
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.types import Ensemble

IDLE_TIMEOUT = 0.1
"""Seconds without a request after which a session that holds zktui's only connection is closed."""
MAX_BURST_SECONDS = 0.5
"""Seconds after which a busy session gives up a server's only connection."""
COOLDOWN_FACTOR = 4
"""A server's only connection is then left to its probes for this many times as long as it was held."""
_MAX_COOLDOWN = 5.0
_LOOKUP_DELAY = 1.0
"""Seconds of use after which the limit is looked up. A shorter command does not pay for that."""
_LOOKUP_TIMEOUT = 10.0


class UserDialer:
    """The `Dialer` of one `UserSession`."""

    def __init__(self, limits: LimitLookup, ensemble: Ensemble, pod: Pod) -> None:
        self.slots = limits.track(ensemble, pod)
        self.on_evict: Callable[[], None] = lambda: None
        self._limits = limits
        self._ensemble = ensemble
        self._pod = pod
        self._slot: Slot | None = None

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        def evict_if_current() -> None:
            if self._slot is slot:
                self.on_evict()

        slot = Slot(port, SlotPurpose.USER, evict=evict_if_current)
        self._slot = slot
        return self._limits.limiter.dial_in_slot(slot, pod, timeout)

    def wait_for_limit(self) -> None:
        self._limits.wait_for(self._ensemble, self._pod, _LOOKUP_TIMEOUT)

    def make_lasting(self) -> bool:
        return self._slot is not None and self.slots.make_lasting(self._slot)


class PinRefusedError(Exception):
    """The member's limit has no room for a session that stays open. The message is the reason."""


class ResumedSession(NamedTuple):
    """A session that was resumed, with the means to open further ones through its member."""

    session: ZooKeeperSession
    open_session: Callable[[], ZooKeeperSession]
    dialer: UserDialer | None


StartResume = Callable[[ZooKeeperSession, "UserSession"], None]
"""Starts to resume a lost session. It calls the owner's `adopt` if that succeeds, and always its `finish_resume`."""


class UserSession:
    """A session that yields its connection when others need it. Thread-safe.

    A request in progress is never interrupted, and none is repeated. While a lost session is being resumed,
    requests fail.
    """

    def __init__(
        self,
        open_session: Callable[[], ZooKeeperSession],
        dialer: UserDialer | None = None,
        start_resume: StartResume | None = None,
    ) -> None:
        """Open the session, passing on any error of `open_session`. Without `dialer`, no limit applies."""
        self._open_session = open_session
        self._dialer = dialer
        self._changed = threading.Condition()
        self._open_lock = threading.Lock()
        self._active_requests = 0
        self._parked = False
        """Whether the session was closed to free its connection."""
        self._yielding = False
        self._pinned = False
        self._closed = False
        self._timer: threading.Timer | None = None
        self._cooldown_until = 0.0
        self._start_resume = start_resume
        self._abandoned: ZooKeeperSession | None = None
        """The last session that is known not to come back."""
        self.has_watches = False
        """Whether a watch was set. It ends with its connection, so such a session is resumed only to close it."""
        self.current = self._open_with_retry()
        """The session that was opened last."""
        now = time.monotonic()
        self._created_at = now
        self._opened_at = now
        self._used_at = now
        if dialer is not None:
            dialer.on_evict = self._evict
        self._resume_when_lost(self.current)

    @property
    def is_alive(self) -> bool:
        """Whether the session is usable, or holds an ephemeral znode that lasts while it is being resumed."""
        with self._changed:
            if self._closed:
                return False
            if self._parked or self.current.is_alive:
                return True
            is_resuming = self._start_resume is not None and self.current is not self._abandoned
            return is_resuming and self._pinned and not self.has_watches

    def adopt(self, lost: ZooKeeperSession, resumed: ResumedSession) -> None:
        """Continue with the resumed session, or close it if the lost one is no longer wanted. Blocks."""
        dialer = resumed.dialer
        has_room = True
        if self._pinned and dialer is not None:
            dialer.wait_for_limit()
            has_room = dialer.make_lasting()

        with self._changed:
            is_wanted = self.current is lost and not (self._closed or self._parked or self.has_watches)
            if not (is_wanted and has_room):
                resumed.session.close()
                return
            self.current = resumed.session
            self._open_session = resumed.open_session
            self._dialer = dialer
            if dialer is not None:
                dialer.on_evict = self._evict
                if dialer.slots.limit.capacity == 1 and self._timer is None:
                    self._start_timer()
        lost.close()  # kazoo still holds threads for it.
        self._resume_when_lost(resumed.session)

    def finish_resume(self, lost: ZooKeeperSession) -> None:
        with self._changed:
            if self.current is lost:
                self._abandoned = lost

    def _resume_when_lost(self, session: ZooKeeperSession) -> None:
        start_resume = self._start_resume
        if start_resume is not None and not session.is_read_only:  # Only its own member knows a read-only session.
            session.call_when_lost(lambda: start_resume(session, self))

    @contextmanager
    def use(self) -> Generator[ZooKeeperSession]:
        """Keep the session open for one request. Raises what `open_session` raises."""
        with self._changed:
            self._changed.wait_for(lambda: not self._yielding or self._closed)
            self._active_requests += 1
        try:
            yield self._reopen_if_parked()
        finally:
            self._finish_request()

    def pin(self) -> None:
        """Keep this session open from now on, for a watch or an ephemeral znode.

        Raises `PinRefusedError`, and the same errors as `use`.
        """
        if self._dialer is None or self._pinned:
            self._pinned = True
            return
        self._dialer.wait_for_limit()
        with self.use():
            if not self._dialer.make_lasting():
                reason = self._dialer.slots.limit.reason or "maxClientCnxns has no room for another session"
                raise PinRefusedError(reason)
            with self._changed:
                self._pinned = True
                self._yielding = False
                self._changed.notify_all()

    def discard(self) -> None:
        """Close the session, so that the next request opens a new one."""
        with self._changed:
            self._abandoned = self.current
            self.current.close()
            self._parked = not self._pinned

    def close(self, timeout: float) -> None:
        with self._changed:
            self._closed = True
            if self._timer is not None:
                self._timer.cancel()
            self._changed.notify_all()
        self.current.close(timeout)

    def _open_with_retry(self) -> ZooKeeperSession:
        """Open a session, and retry once if the server was at a low limit, which an exec probe fills for a moment."""
        started_at = time.monotonic()
        try:
            return self._open_session()
        except SessionLostError:
            slots = self._dialer.slots if self._dialer is not None else None
            if slots is None or not slots.limit.reason or slots.rejected_at < started_at:
                raise
        time.sleep(RETRY_DELAY)
        return self._open_session()

    def _reopen_if_parked(self) -> ZooKeeperSession:
        with self._open_lock:
            with self._changed:
                if not self._parked:
                    return self.current
                cooldown = self._cooldown_until - time.monotonic()
                if self._changed.wait_for(lambda: self._closed, timeout=cooldown):
                    return self.current

            try:
                session = self._open_with_retry()
            except BaseException:
                self._parked = False  # The session counts as lost, so its owner moves to another member.
                raise

            with self._changed:
                self.current = session
                self._parked = False
                self._opened_at = time.monotonic()
                if self._closed:
                    session.close()
            self._resume_when_lost(session)
            return session

    def _finish_request(self) -> None:
        with self._changed:
            self._active_requests -= 1
            now = time.monotonic()
            self._used_at = now
            if self._dialer is None or self._pinned:
                return

            slots = self._dialer.slots
            if slots.limit.value == 1 and now - self._opened_at >= MAX_BURST_SECONDS:
                self._yielding = True
            if self._yielding and not self._active_requests:
                self._park()
            elif slots.limit.capacity == 1 and self._timer is None:
                self._start_timer()

        if now - self._created_at >= _LOOKUP_DELAY:
            slots.request_lookup()

    def _start_timer(self) -> None:
        if self._closed:
            return
        timer = threading.Timer(IDLE_TIMEOUT, self._park_if_idle)
        timer.daemon = True
        with suppress(RuntimeError):  # Without a thread, the session still yields when it is asked to.
            timer.start()
            self._timer = timer

    def _park_if_idle(self) -> None:
        with self._changed:
            self._timer = None
            if self._active_requests or self._pinned:
                return
            if time.monotonic() - self._used_at >= IDLE_TIMEOUT:
                self._park()
            else:
                self._start_timer()

    def _evict(self) -> None:
        with self._changed:
            if self._pinned:
                self._abandoned = self.current
                self.current.close()
            elif self._active_requests:
                self._yielding = True
            else:
                self._park()

    def _park(self) -> None:
        if not self._parked and self.current.is_alive:
            self._parked = True
            self.current.close()
            if self._dialer is not None and self._dialer.slots.limit.value == 1:
                now = time.monotonic()
                self._cooldown_until = now + min(_MAX_COOLDOWN, COOLDOWN_FACTOR * (now - self._opened_at))
        self._yielding = False
        self._changed.notify_all()
