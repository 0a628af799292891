"""Opens the browser's sessions through any member, a chosen member or an address, with the chosen credentials."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from zktui.core.interfaces import BrowserConnector, BrowserSession
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, ZnodeClient, ZnodeConnector
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.util.structs import replace
from zktui.znodes.acl import format_login_hint
from zktui.znodes.browser_session import FailoverSession, order_pods


class SessionRoute(NamedTuple):
    """The target and the credentials of a browser session."""

    member: str = ""
    """The member to connect through. If empty, any serving member is used."""
    address: str = ""
    """A `HOST:PORT,…/chroot` connection string to use instead of a port-forward."""
    credentials: ClientCredentials = ClientCredentials()

    @property
    def login_hint(self) -> str:
        """The advice after an ACL has denied access."""
        return format_login_hint(self.credentials, "Press L to log in.", "Press L to change the login.")

    def as_writable(self) -> SessionRoute:
        return self._replace(credentials=replace(self.credentials, writable=True))

    def open_client(self, connector: ZnodeConnector, ensemble: Ensemble, pods: Sequence[Pod]) -> ZnodeClient:
        """Open a new session. This blocks, and raises `ConnectionLostError` on failure."""
        if self.address:
            return connector.connect(self.address, self.credentials, self.member)
        candidates = [pod for pod in pods if self.member in ("", pod.name)]
        if self.member and not candidates:
            raise ConnectionLostError(f"{self.member} is not a running member of {ensemble.name}")
        return connector.open(ensemble, candidates, self.credentials)


class SessionRouter:
    """Opens the browser's sessions over the current route. It also implements `BrowserConnector`."""

    def __init__(self, default_connector: BrowserConnector, get_connector: Callable[[], ZnodeConnector | None]) -> None:
        self._default_connector = default_connector
        self._get_connector = get_connector
        self.route = SessionRoute()

    def make_opener(
        self, ensemble: Ensemble, pods: Sequence[Pod], route: SessionRoute | None = None
    ) -> Callable[[], ZnodeClient]:
        """Return a function that opens a session, for use in a worker thread.

        It captures the current route, so that credentials entered later for another ensemble never reach this one.
        """
        return partial(self._open_client, route or self.route, ensemble, pods)

    def _open_client(self, route: SessionRoute, ensemble: Ensemble, pods: Sequence[Pod]) -> ZnodeClient:
        connector = self._get_connector()  # the first call imports the client
        if connector is None:
            raise ConnectionLostError("cannot connect to ZooKeeper from this session")
        return route.open_client(connector, ensemble, pods)

    def open(self, ensemble: Ensemble, pods: Sequence[Pod]) -> BrowserSession:
        route = self.route
        if route == SessionRoute():
            return self._default_connector.open(ensemble, pods)
        return FailoverSession(lambda failed: self._open_client(route, ensemble, order_pods(pods, failed)))
