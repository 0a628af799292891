"""Checks whether an ensemble's leader is alive, through one of its followers.

A follower keeps reporting `follower` for seconds after its leader froze, and a leader behind a slow tunnel looks
frozen. A `sync` distinguishes the two cases, because the follower forwards it and only a live leader replies.
"""

from zktui.clients.zookeeper.protocol.resumer import PodSessionResumer
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.session_pool import SessionPool
from zktui.clients.zookeeper.protocol.types import RequestRejectedError, SessionLostError
from zktui.core.interfaces import Clock, Dialer
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import Ensemble, EnsembleKey


class LeaderLivenessCheck:
    """Keeps one session open per checked ensemble, because opening a session is a write. Thread-safe."""

    def __init__(self, dialer: Dialer, clock: Clock, resumer: PodSessionResumer) -> None:
        self._dialer = dialer
        self._clock = clock
        self._resumer = resumer
        self._sessions = SessionPool[EnsembleKey]()

    def check(self, ensemble: Ensemble, pod: PodKey, timeout: float) -> float:
        """Send a `sync` through `pod`, and return the time at which it was sent once the leader replies. Blocks.

        Raises `SessionLostError` on a timeout. Either the leader is dead, or the tunnel to this member is slow too.
        """
        session = self._sessions.take(ensemble.key)
        if session is not None and session.pod != pod:
            session.close()
            session = None
        if session is None:
            session = ZooKeeperSession(self._dialer, pod, ensemble.client_port)
            self._resumer.close_when_lost(ensemble, session)
            session.open(timeout)

        sent_at = self._clock.now()
        try:
            session.call(lambda client: client.sync_async("/"), timeout)
        except RequestRejectedError as error:
            session.close()
            raise SessionLostError(str(error)) from error
        self._sessions.put(ensemble.key, session)
        return sent_at

    def take_sessions(self) -> list[ZooKeeperSession]:
        """Return the open sessions for the caller to close. From then on, a running check closes its own session."""
        return self._sessions.drain()
