"""Finds the pod from which a client connects."""

from __future__ import annotations

import ipaddress
import time
from typing import NamedTuple, Protocol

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


class _Lookup(NamedTuple):
    at: float
    name: str


class ClientPods:
    """Maps a client's `IP` or `IP:PORT` to its pod's `NAMESPACE/NAME`, or to "". A lookup scans all pods."""

    def __init__(self, cluster: PodLocator) -> None:
        self._cluster = cluster
        self._lookups: dict[str, _Lookup] = {}
        self.is_forbidden = False
        """Whether the last lookup lacked the permission to list the pods of all namespaces."""

    def get_name(self, address: str) -> str:
        """Return the result of an earlier lookup."""
        lookup = self._lookups.get(get_ip(address))
        return lookup.name if lookup is not None else ""

    def is_due(self, address: str) -> bool:
        lookup = self._lookups.get(get_ip(address))
        return lookup is None or time.monotonic() - lookup.at > CACHE_TTL

    async def look_up(self, address: str) -> str:
        ip = get_ip(address)
        if address and self.is_due(address):
            name = await self._read_name(ip)
            now = time.monotonic()
            self._lookups = {other: old for other, old in self._lookups.items() if now - old.at < 2 * CACHE_TTL}
            self._lookups[ip] = _Lookup(now, name)
        return self.get_name(address)

    async def _read_name(self, ip: str) -> str:
        reply = await self._cluster.list_pods_by_ip(ip)
        self.is_forbidden = isinstance(reply, Rejection) and reply.is_forbidden
        if not isinstance(reply, Success):
            return ""
        # A finished pod still shows its old address. Host-network pods share one, so several matches are ambiguous.
        pods = [pod for pod in reply.value if not pod.is_finished]
        return f"{pods[0].namespace}/{pods[0].name}" if len(pods) == 1 else ""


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
