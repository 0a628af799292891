"""Normalizes the host of a server line, and matches it against pods."""

import ipaddress
from collections.abc import Collection
from functools import lru_cache
from typing import NamedTuple

from zktui.core.kube.objects import Pod


class DnsRoute(NamedTuple):
    """The Service, and possibly the pod, to which a host name refers within its namespace."""

    service: str
    hostname: str = ""
    """The pod's host name, which requires a headless Service, or "" if the name refers to the Service itself."""


def parse_dns_route(host: str, namespace: str, services: Collection[str]) -> DnsRoute | None:
    """Return the route of a host name, or None for an IP address or a name outside this namespace's Services.

    `services` are the names that are known to be Services, and so tell `HOSTNAME.SERVICE` from an external name.
    """
    if is_ip_address(host):
        return None

    # Reduce [HOSTNAME.]SERVICE[.NAMESPACE[.svc[.DOMAIN]]] to the labels before the namespace.
    labels = host.rstrip(".").lower().split(".")
    if "svc" in labels[2:4]:
        labels = labels[: labels.index("svc", 2)]
        if labels.pop() != namespace:
            return None
    elif len(labels) > 1 and labels[-1] == namespace:
        labels.pop()
    elif len(labels) == 2 and labels[1] not in services:
        return None

    match labels:
        case [service]:
            return DnsRoute(service)
        case [hostname, service]:
            return DnsRoute(service, hostname)
        case _:
            return None


def host_matches_pod(host: str, pod: Pod) -> bool:
    """Return whether `host` is the pod's IP address in any notation, or names the pod."""
    address = _parse_ip(host)
    return host_names_pod(host, pod) if address is None else address == _parse_ip(pod.ip)


def host_names_pod(host: str, pod: Pod) -> bool:
    """Return whether `host` starts with the pod's name, or is a name that the pod of a Deployment answers to.

    Such a pod has a random name. It sets `hostname` and `subdomain`, or has a Service with the Deployment's name.
    """
    labels = host.split(".")  # POD.SERVICE.NAMESPACE
    if labels[0] == pod.name:
        return len(labels) < 3 or labels[2] == pod.namespace

    kind, workload = pod.workload
    if kind != "Deployment" or labels[0] not in (pod.hostname, workload):
        return False
    route = parse_dns_route(host, pod.namespace, (pod.subdomain,))
    return route in (DnsRoute(pod.subdomain, pod.hostname), DnsRoute(workload))


def is_wildcard_host(host: str) -> bool:
    """Return whether `host` is 0.0.0.0 or ::, which many manifests use in a server's own line."""
    address = _parse_ip(host)
    return address is not None and address.is_unspecified


def is_ip_address(host: str) -> bool:
    return _parse_ip(host) is not None


@lru_cache(maxsize=4096)  # every view repeats this for each member and server line
def normalize_host(host: str, namespace: str) -> str:
    """Return one canonical form for all spellings of a host.

    A relative name is qualified with the `namespace` of the pod that reported it. The cluster domain is removed.
    """
    if (address := _parse_ip(host)) is not None:
        return str(address)
    labels = host.rstrip(".").lower().split(".")
    if "svc" in labels[2:]:
        return ".".join(labels[: labels.index("svc", 2)])
    if len(labels) <= 2:
        labels.append(namespace)
    return ".".join(labels)


def _parse_ip(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    if not host[:1].isdigit() and ":" not in host:
        return None
    try:
        return ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return None
