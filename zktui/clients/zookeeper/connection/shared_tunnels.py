"""Decides whether a query goes through a member's shared tunnel or through a connection of its own.

A failure in a shared tunnel is no evidence about the server, so the query is repeated on a new connection.
"""

import contextlib
import math
import socket
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from zktui.clients.zookeeper.connection.failures import get_port_failure
from zktui.clients.zookeeper.connection.limiter import ConnectionLimiter
from zktui.core.interfaces.zookeeper import PortFailure, SharedTunnel, SharingDialer
from zktui.core.kube.objects import PodKey

MIN_CONFIRM_TIMEOUT = 0.5
"""The fewest seconds that a server has to reply on the new connection."""
_RENEWAL_LEAD = 30.0
"""Seconds before a tunnel's end at which the next one is opened, so that a slow link has no gap."""
_MAX_PAUSE = 256
_OPEN_TIMEOUT = 8.0
_STATE_TTL = 600.0


@dataclass(eq=False)
class _TunnelState:
    tunnel: SharedTunnel | None = None
    is_opening: bool = False
    replies: int = 0
    """The replies on other connections since a tunnel was last opened or used."""
    pause: int = 0
    """How many of those a new tunnel needs, so that a server that is down gets none. It grows while tunnels fail."""
    is_listening: bool = False
    """Whether the last query went over its own connection, and was not refused."""
    used_at: float = 0.0

    @property
    def time_left(self) -> float:
        return -math.inf if self.tunnel is None else self.tunnel.expires_at - time.monotonic()

    @property
    def is_due(self) -> bool:
        """Whether a tunnel should be opened now."""
        time_left = self.time_left
        if self.is_opening:
            return False
        if time_left > 0:
            return time_left < _RENEWAL_LEAD
        return self.replies >= self.pause


class SharedTunnels:
    """Keeps one tunnel for each port that is queried. Thread-safe. No query waits for a tunnel to open."""

    def __init__(self, limiter: ConnectionLimiter, dialer: SharingDialer) -> None:
        self._limiter = limiter
        self._dialer = dialer
        self._states: dict[tuple[PodKey, int], _TunnelState] = {}
        self._lock = threading.Lock()

    def is_open(self, pod: PodKey, port: int) -> bool:
        state = self._states.get((pod, port))
        return state is not None and state.time_left > 0

    def is_in_use(self, pod: PodKey, port: int) -> bool:
        """Return whether a tunnel is open, and no query has been answered beside it since it was opened or used."""
        state = self._states.get((pod, port))
        return state is not None and state.time_left > 0 and not state.replies

    def needs_spares(self, pod: PodKey, port: int) -> bool:
        """Return whether connections that are dialed in advance would be used."""
        state = self._states.get((pod, port))
        return state is None or (state.is_listening and not state.is_opening and state.time_left <= 0)

    def query[T](
        self,
        pod: PodKey,
        port: int,
        timeout: float,
        send: Callable[[socket.socket | None, float], T],
        *,
        repeat: bool = True,
    ) -> T:
        """Call `send` with a stream. Without a tunnel, or to `repeat` a failure, pass None and the time left."""
        started_at = time.monotonic()
        state = self._prepare(pod, port)
        if (tunnel := state.tunnel) is not None and state.time_left > 0:
            state.is_listening = False
            stream = self._limiter.open_stream(tunnel, pod, port, timeout)
            try:
                result = send(stream, timeout)
            except Exception:
                tunnel.retire()
                if not repeat:
                    raise
            else:
                state.replies = 0
                state.pause = max(1, state.pause // 2)
                return result
            time_left = round(started_at + timeout - time.monotonic(), 1)
            timeout = max(time_left, min(timeout, MIN_CONFIRM_TIMEOUT))

        try:
            result = send(None, timeout)
        except Exception as error:
            state.is_listening = get_port_failure(error) is not PortFailure.REFUSED
            raise
        state.is_listening = True
        state.replies += 1
        return result

    def _prepare(self, pod: PodKey, port: int) -> _TunnelState:
        """Return the port's state, and start to open a tunnel if one is due."""
        now = time.monotonic()
        with self._lock:
            if (pod, port) not in self._states:
                self._states = {key: old for key, old in self._states.items() if now - old.used_at < _STATE_TTL}
            state = self._states.setdefault((pod, port), _TunnelState())
            state.used_at = now
            if state.is_due:
                state.replies = 0
                state.pause = min(_MAX_PAUSE, max(1, 4 * state.pause))
                with contextlib.suppress(RuntimeError):  # No thread could be started.
                    name = f"zk-dial-{pod.name}"
                    threading.Thread(target=self._open, args=(pod, port, state), name=name, daemon=True).start()
                    state.is_opening = True
        return state

    def _open(self, pod: PodKey, port: int, state: _TunnelState) -> None:
        tunnel = None
        with contextlib.suppress(OSError):
            tunnel = self._dialer.open_tunnel(pod, port, _OPEN_TIMEOUT)
        with self._lock:
            state.tunnel = tunnel
            state.is_opening = False
