"""How the browser reaches the servers: through any member, through one, or at an address; and as which user."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from zktui.core.interfaces import BrowserConnector, BrowserSession
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, ZnodeClient, ZnodeConnector
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.znodes.tree_client import LinkTree, order_pods


class Route(NamedTuple):
    member: str = ""
    """Empty: any that serves."""
    address: str = ""
    """`HOST:PORT,…/chroot`, in place of a port-forward."""
    access: ClientCredentials = ClientCredentials()

    def as_writable(self) -> Route:
        return self._replace(access=replace(self.access, writable=True))

    def link(self, links: ZnodeConnector, ensemble: Ensemble, pods: Sequence[Pod]) -> ZnodeClient:
        """A new session. It blocks; raises LinkLost."""
        if self.address:
            return links.connect(self.address, self.access, self.member)
        chosen = [pod for pod in pods if self.member in ("", pod.name)]
        if self.member and not chosen:
            raise ConnectionLostError(f"{self.member} is not a running member of {ensemble.name}")
        return links.open(ensemble, chosen, self.access)


class Router:
    """Opens the browser's sessions by the route of the moment; also its core.ports.Trees."""

    def __init__(self, trees: BrowserConnector, links: Callable[[], ZnodeConnector | None]) -> None:
        self._trees = trees
        self._links = links
        self.route = Route()

    def opener(self, ensemble: Ensemble, pods: Sequence[Pod], route: Route | None = None) -> Callable[[], ZnodeClient]:
        """For a worker thread. It keeps today's route: a login for another ensemble never reaches this one."""
        return partial(self._link, route or self.route, ensemble, pods)

    def _link(self, route: Route, ensemble: Ensemble, pods: Sequence[Pod]) -> ZnodeClient:
        links = self._links()  # its adapter is loaded with the first call
        if links is None:
            raise ConnectionLostError("there is no way to the servers here")
        return route.link(links, ensemble, pods)

    def open(self, ensemble: Ensemble, pods: Sequence[Pod]) -> BrowserSession:
        route = self.route
        if route == Route():
            return self._trees.open(ensemble, pods)
        return LinkTree(lambda failed: self._link(route, ensemble, order_pods(pods, failed)))
