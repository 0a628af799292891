"""The rule that a member cannot rejoin if it is Ready only with quorum, and its peers find it only once it is Ready.

Of the two election connections between two servers, ZooKeeper keeps the one that the higher id opened. So a server
needs an address unless no voter has a higher id.
"""

from collections.abc import Collection, Mapping, Sequence

from msgspec import Struct

from zktui.core.inspection.probes import ProbeTarget
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured, get_bool, get_mapping
from zktui.core.zookeeper.server_address import DnsRoute, parse_dns_route
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig

Services = Mapping[str, Unstructured]
"""The Services of a namespace that could be read, by name."""


class UnreadyAddress(Struct, frozen=True):
    """What keeps a member from rejoining, or may do so."""

    services: tuple[str, ...]
    """The Services through which its peers find it."""
    is_service_unknown: bool
    is_probe_unknown: bool

    @property
    def is_certain(self) -> bool:
        return not self.is_service_unknown and not self.is_probe_unknown


def publishes_unready_addresses(service: Unstructured) -> bool:
    """Kubernetes ignores the annotation `tolerate-unready-endpoints`, which once had the same effect."""
    return get_bool(service, "spec", "publishNotReadyAddresses")


def list_needed_routes(ensemble: Ensemble, pod: Pod, pods: Collection[Pod], config: EnsembleConfig) -> list[DnsRoute]:
    """Return the names of which one must lead to the member for it to rejoin, or none if it needs no Service."""
    server = config.find_server(pod, pods)
    if server is None or all(voter <= server.myid for voter in config.voter_ids):
        return []

    headless = pod.subdomain or ensemble.get_owner_group(pod).statefulset.service
    routes: list[DnsRoute] = []
    for host in (server.host, *server.extra_hosts):
        route = parse_dns_route(host, pod.namespace, (headless,))
        if route is None:
            return []  # One address is enough, and this one does not depend on a Service.
        routes.append(route)
    return routes


def find_unready_address(
    routes: Sequence[DnsRoute], readiness: ProbeTarget, services: Services
) -> UnreadyAddress | None:
    """Judge a member with these `list_needed_routes`. Return None if what is known shows that it gets an address."""
    if not routes or readiness not in (ProbeTarget.SERVING, ProbeTarget.UNKNOWN):
        return None

    known = [route for route in routes if route.service in services]
    if any(_leads_to_unready_pod(route, services[route.service]) for route in known):
        return None
    return UnreadyAddress(
        services=tuple(dict.fromkeys(route.service for route in routes)),
        is_service_unknown=len(known) < len(routes),
        is_probe_unknown=readiness is ProbeTarget.UNKNOWN,
    )


def _leads_to_unready_pod(route: DnsRoute, service: Unstructured) -> bool:
    has_fixed_endpoints = not route.hostname and not get_mapping(service, "spec", "selector")
    return has_fixed_endpoints or publishes_unready_addresses(service)
