"""Lists a namespace's Services, and finds out whether any leads clients to an ensemble."""

import asyncio
from collections.abc import Awaitable, Iterable, Sequence

from zktui.core.discovery.client_services import Link, Target, find_tls_port, get_listen_ports, iter_links, list_strays
from zktui.core.health.access import BrokenService, ClientRoute, ClientServices
from zktui.core.interfaces import DynamicClient, KubeClient, NoResponse, Reply, Success
from zktui.core.interfaces.ports import PortInspector
from zktui.core.kube.api_resources import SERVICES
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.kube.services import Service, decode_service
from zktui.core.zookeeper.types import Ensemble

READ_TIMEOUT = 5.0
"""The time limit in seconds for the Services, and then again for each test of a suspect one."""
MAX_TESTS = 5
"""The most selectors of one ensemble that are tested, and the most ports."""


async def list_services(objects: DynamicClient, namespace: str) -> Reply[tuple[Service, ...]]:
    reply = await _limit_time(objects.list(SERVICES, namespace))
    if reply is None:
        return NoResponse("the Services were not listed in time", at=0.0)
    if not isinstance(reply, Success):
        return reply
    return Success(tuple(map(decode_service, reply.value)), reply.at)


class ServiceTracer:
    """Follows Services to the members. It makes requests only if no Service is known to lead to one."""

    def __init__(self, cluster: KubeClient, ports: PortInspector | None) -> None:
        self._cluster = cluster
        self._ports = ports
        self._open_ports: set[tuple[str, int]] = set()
        """The pod UIDs and ports on which something listens. They are not tested again."""

    async def trace(
        self,
        ensemble: Ensemble,
        services: Sequence[Service],
        known_pods: Sequence[Pod],
        statefulsets: Iterable[StatefulSet],
    ) -> ClientServices:
        """`known_pods` are the members of all ensembles."""
        neighbours = [pod for pod in known_pods if pod.namespace == ensemble.namespace]
        pods = [pod for pod in neighbours if ensemble.owns(pod)]
        self._open_ports = {entry for entry in self._open_ports if any(entry[0] == pod.uid for pod in known_pods)}
        links = list(iter_links(ensemble, pods, services))
        tls_port = find_tls_port(ensemble, links)

        working = [link for link in links if link.target is Target.CLIENT_PORT]
        unknown = [link for link in links if link.target is Target.UNKNOWN_PORT]
        is_known = bool(working) or tls_port is not None or any(link.is_declared for link in unknown)
        if is_known or not await self._are_refused(ensemble, unknown):
            strangers = [pod for pod in neighbours if not ensemble.owns(pod)]
            return ClientServices(routes=_list_routes([*working, *unknown], strangers), tls_port=tls_port)

        # A Service may select just the member that is missing.
        if not pods or len(pods) < sum(group.statefulset.replicas for group in ensemble.parts):
            return ClientServices()
        misdirected = {link.service.name: BrokenService(link.service, link.port) for link in reversed(links)}
        strays = list_strays(ensemble, pods, services, statefulsets)
        broken = [*misdirected.values(), *await self._list_empty(ensemble.namespace, strays)]
        broken.sort(key=lambda entry: (entry.service.is_headless, entry.service.name))
        return ClientServices(broken=tuple(broken))

    async def _are_refused(self, ensemble: Ensemble, links: Sequence[Link]) -> bool:
        """Return whether nothing listens on any of the links' targets."""
        pods_by_port: dict[int, Pod] = {}
        for link in links:
            port = link.port.resolve_target(link.pod)
            if port is not None and (port not in pods_by_port or link.pod.ready):
                pods_by_port[port] = link.pod
        if len(pods_by_port) > MAX_TESTS:
            return False
        return all(await asyncio.gather(*(self._is_refused(ensemble, pod, port) for port, pod in pods_by_port.items())))

    async def _is_refused(self, ensemble: Ensemble, pod: Pod, port: int) -> bool:
        # A server that is starting, or is bound to its pod's address, refuses a port-forward on the right port too.
        if self._ports is None or not pod.ready or pod.is_terminating or get_listen_ports(ensemble, pod).address:
            return False
        if (pod.uid, port) in self._open_ports or not await _limit_time(self._ports.is_refused(pod.key, port)):
            self._open_ports.add((pod.uid, port))
            return False
        client_port = ensemble.get_owner_group(pod).client_port
        return await _limit_time(self._ports.is_refused(pod.key, client_port)) is False

    async def _list_empty(self, namespace: str, services: Sequence[Service]) -> list[BrokenService]:
        """Return the Services that select no pod at all. The store lacks the pods of other applications."""

        async def is_empty(service: Service) -> bool:
            reply = await _limit_time(self._cluster.list_pods(namespace, str(Selector.from_labels(service.selector))))
            return isinstance(reply, Success) and all(pod.is_finished for pod in reply.value)

        tested = services[:MAX_TESTS]
        results = await asyncio.gather(*map(is_empty, tested))
        return [BrokenService(service) for service, empty in zip(tested, results, strict=True) if empty]


def _list_routes(links: Iterable[Link], strangers: Sequence[Pod]) -> tuple[ClientRoute, ...]:
    services = {link.service.name: link.service for link in links}
    return tuple(
        ClientRoute(service, has_other_pods=any(service.selects(pod.labels) for pod in strangers))
        for service in services.values()
    )


async def _limit_time[T](read: Awaitable[T]) -> T | None:
    try:
        async with asyncio.timeout(READ_TIMEOUT):
            return await read
    except TimeoutError:
        return None
