"""Resumes zktui's lost sessions. The ensemble would otherwise expire them, and count them like those of clients."""

import contextlib
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial

from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.types import SessionExpiredError, SessionLostError
from zktui.core.interfaces import Dialer
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.own_sessions import SESSION_TIMEOUT
from zktui.core.zookeeper.types import Ensemble

ATTEMPT_TIMEOUT = 2.0
RETRY_INTERVAL = 0.5
MAX_OUTAGE = 600.0
"""The seconds after which a session is given up even if no member has served, so that it could not expire yet."""
MAX_PENDING = 32
"""The number of sessions that are resumed at the same time. Any further one is left to expire."""


class SessionResumer:
    """Tries the members for each lost session, in a thread of its own. Thread-safe."""

    def __init__(self) -> None:
        self._stopped = threading.Event()
        self._threads: set[threading.Thread] = set()

    def start[T](
        self,
        list_serving: Callable[[], Sequence[T]],
        resume_through: Callable[[T], None],
        on_end: Callable[[], None] = lambda: None,
    ) -> None:
        """Call `resume_through` for each serving member, until one call succeeds or the session has expired."""

        def run() -> None:
            try:
                with contextlib.suppress(SessionExpiredError):
                    self._retry(list_serving, resume_through)
            finally:
                self._threads.discard(thread)
                on_end()

        if len(self._threads) >= MAX_PENDING:
            on_end()
            return
        thread = threading.Thread(target=run, name="zk-resume", daemon=True)
        self._threads.add(thread)
        try:
            thread.start()
        except RuntimeError:  # The process may start no more threads.
            self._threads.discard(thread)
            on_end()

    def close(self, timeout: float) -> None:
        """Start no more attempts, and give those in progress `timeout` seconds."""
        self._stopped.set()
        deadline = time.monotonic() + timeout
        for thread in self._threads.copy():
            if thread.is_alive():
                thread.join(max(0.0, deadline - time.monotonic()))

    def _retry[T](self, list_serving: Callable[[], Sequence[T]], resume_through: Callable[[T], None]) -> None:
        lost_at = time.monotonic()
        expires_at = lost_at + SESSION_TIMEOUT
        while not self._stopped.is_set() and time.monotonic() < min(expires_at, lost_at + MAX_OUTAGE):
            members = list_serving()
            if not members:  # The next leader gives every session its full timeout again.
                expires_at = time.monotonic() + SESSION_TIMEOUT
            elif any(self._try_member(resume_through, member) for member in members):
                return
            self._stopped.wait(RETRY_INTERVAL)

    def _try_member[T](self, resume_through: Callable[[T], None], member: T) -> bool:
        if self._stopped.is_set():
            return False
        try:
            resume_through(member)
        except SessionExpiredError:
            raise
        except SessionLostError:
            return False
        return True


class PodSessionResumer(SessionResumer):
    """Resumes sessions through the pods of their ensemble."""

    def __init__(self, dialer: Dialer, list_serving: Callable[[Ensemble], Sequence[Pod]]) -> None:
        """`list_serving` is called from the resumer's threads."""
        super().__init__()
        self._dialer = dialer
        self._list_serving = list_serving

    def list_candidates(self, ensemble: Ensemble, lost: ZooKeeperSession) -> list[Pod]:
        """Return the serving pods, with the one that lost the session last."""
        return sorted(self._list_serving(ensemble), key=lambda pod: pod.uid == lost.pod.uid)

    def close_when_lost(self, ensemble: Ensemble, session: ZooKeeperSession) -> None:
        """Arrange that a session that tests one member is resumed only to close it. On another, it proves nothing."""

        def close_through(pod: Pod) -> None:
            resumed = ZooKeeperSession(self._dialer, pod.key, ensemble.get_owner_group(pod).client_port)
            resumed.open(ATTEMPT_TIMEOUT, session.id)
            resumed.close(ATTEMPT_TIMEOUT)
            if resumed.is_lost:
                raise SessionLostError("the close was not confirmed")

        list_candidates = partial(self.list_candidates, ensemble, session)
        session.call_when_lost(lambda: self.start(list_candidates, close_through))
