"""Whether an ensemble's leader lives, by way of a member that follows it.

A follower goes on saying `follower` for seconds after its leader froze, and a leader behind a slow way looks frozen. A
`sync` tells them apart: the follower passes it on, and only a leader that lives answers it.
"""

from __future__ import annotations

from zktui.clients.zookeeper.protocol.session import Session
from zktui.clients.zookeeper.protocol.session_pool import KeptSessions
from zktui.clients.zookeeper.protocol.types import Refusal, SessionLost
from zktui.core.interfaces import Clock, Dialer
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import Ensemble, EnsembleKey


class Vouching:
    """Keeps one session for each ensemble that was asked about: to open one is a write to it. Thread-safe."""

    def __init__(self, dialer: Dialer, clock: Clock) -> None:
        self._dialer = dialer
        self._clock = clock
        self._sessions = KeptSessions[EnsembleKey]()

    def ask(self, ensemble: Ensemble, pod: PodKey, timeout: float) -> float:
        """When the leader was asked that has answered through `pod`. Blocks.

        Raises SessionLost when no answer came in time: the leader is dead, or the way to this member is slow, too.
        """
        session = self._sessions.take(ensemble.key)
        if session is not None and session.pod != pod:
            session.close()
            session = None
        if session is None:
            session = Session(self._dialer, pod, ensemble.client_port)
            session.open(timeout)
        asked = self._clock.now()
        try:
            session.call(lambda client: client.sync_async("/"), timeout)
        except Refusal as refusal:
            session.close()
            raise SessionLost(str(refusal)) from refusal
        self._sessions.keep(ensemble.key, session)
        return asked

    def take_sessions(self) -> list[Session]:
        """Those that are open, to be closed by the caller. A question under way closes its own from now on."""
        return self._sessions.end()
