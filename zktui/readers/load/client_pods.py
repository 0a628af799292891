"""Finds the pod or the node from which a client connects."""

import ipaddress
import time
from typing import Literal, NamedTuple, Protocol

from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.objects import Pod

CACHE_TTL = 60.0
"""Seconds after which an address is looked up again, because another pod may have it by then."""
_LOOPBACK_NETWORKS = (ipaddress.ip_network("127.0.0.0/24"), ipaddress.ip_network("::1/128"))
"""Where probes, port-forwards and sidecar proxies connect from. The demo's pods have other addresses in 127.0.0.0/8."""
_IPV6_COLONS = 7
"""Java writes all eight groups of an IPv6 address, and before version 14 appends the port without brackets."""


class PodLocator(Protocol):
    """The part of `KubeClient` that this module needs."""

    async def list_pods_by_ip(self, address: str) -> Reply[tuple[Pod, ...]]: ...


class ClientHost(NamedTuple):
    """The pod that has an address, or the node whose address its hostNetwork pods share."""

    kind: Literal["pod", "node"]
    name: str
    """A pod's `NAMESPACE/NAME`, or a node's name."""
    since: float | None = None
    """When the pod was created. Another pod may have had the address before."""

    @property
    def label(self) -> str:
        return f"{self.kind} {self.name}"


class _Lookup(NamedTuple):
    at: float
    host: ClientHost | None


class ClientPods:
    """Maps a client's `IP` or `IP:PORT` to its pod or node. A lookup scans all pods."""

    def __init__(self, cluster: PodLocator) -> None:
        self._cluster = cluster
        self._lookups: dict[str, _Lookup] = {}
        self.is_forbidden = False
        """Whether the last lookup lacked the permission to list the pods of all namespaces."""

    def get_host(self, address: str) -> ClientHost | None:
        """Return the result of an earlier lookup."""
        lookup = self._lookups.get(get_ip(address))
        return lookup.host if lookup is not None else None

    def is_due(self, address: str) -> bool:
        lookup = self._lookups.get(get_ip(address))
        return lookup is None or time.monotonic() - lookup.at > CACHE_TTL

    async def look_up(self, address: str) -> ClientHost | None:
        ip = get_ip(address)
        if address and self.is_due(address):
            host = await self._read_host(ip)
            now = time.monotonic()
            self._lookups = {other: old for other, old in self._lookups.items() if now - old.at < 2 * CACHE_TTL}
            self._lookups[ip] = _Lookup(now, host)
        return self.get_host(address)

    async def _read_host(self, ip: str) -> ClientHost | None:
        reply = await self._cluster.list_pods_by_ip(ip)
        self.is_forbidden = isinstance(reply, Rejection) and reply.is_forbidden
        if not isinstance(reply, Success):
            return None
        # A finished pod still shows its old address.
        hosts = {_get_host(pod) for pod in reply.value if not pod.is_finished}
        return hosts.pop() if len(hosts) == 1 else None


def _get_host(pod: Pod) -> ClientHost:
    if pod.spec.host_network:  # The node's own processes, and traffic that it translates, have this address too.
        return ClientHost("node", pod.node)
    return ClientHost("pod", f"{pod.namespace}/{pod.name}", pod.created_at)


def get_ip(address: str) -> str:
    """Return the IP address of `IP:PORT`. An IP address without a port stays as it is."""
    if _parse_ip(address) is not None and address.count(":") in (0, _IPV6_COLONS):
        return address
    return address.rpartition(":")[0].strip("[]")


def is_loopback(ip: str) -> bool:
    parsed = _parse_ip(ip)
    if isinstance(parsed, ipaddress.IPv6Address):
        parsed = parsed.ipv4_mapped or parsed
    return parsed is not None and any(parsed in network for network in _LOOPBACK_NETWORKS)


def _parse_ip(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(text)
    except ValueError:
        return None
