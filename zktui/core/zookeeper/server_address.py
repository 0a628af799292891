"""What the address in a server line says of a pod."""

from __future__ import annotations

import ipaddress
from functools import lru_cache

from zktui.core.kube.objects import Pod


def names_pod(host: str, pod: Pod) -> bool:
    """By the pod's address, however it is written, or by the pod's name as the first label."""
    return _names(host, pod.ip, pod.name, pod.namespace)


@lru_cache(maxsize=4096)  # every view asks this of each member and line again
def _names(host: str, ip: str, name: str, namespace: str) -> bool:
    if ip and (host == ip or _address(host) == _address(ip) is not None):
        return True
    labels = host.split(".")
    return labels[0] == name and (len(labels) < 3 or labels[2] == namespace)


def names_nobody(host: str) -> bool:
    """0.0.0.0 or ::, by which many manifests give a server its own line."""
    address = _address(host)
    return address is not None and address.is_unspecified


@lru_cache(maxsize=4096)  # as above
def full_name(host: str, namespace: str) -> str:
    """The same for each way to write one address: a relative name is completed by the namespace of the pod that told
    it, and the cluster's own domain is left out."""
    if (address := _address(host)) is not None:
        return str(address)
    labels = host.rstrip(".").lower().split(".")
    if "svc" in labels[2:]:
        return ".".join(labels[: labels.index("svc", 2)])
    return ".".join(labels) if len(labels) > 2 else ".".join((*labels, namespace))


def _address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    if not host[:1].isdigit() and ":" not in host:
        return None
    try:
        return ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return None
