"""Finds the Services that lead clients to an ensemble, and those that are meant to but may not."""

import enum
from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct

from zktui.core.discovery.client_ports import ListenPorts, infer_listen_ports
from zktui.core.kube.objects import Container, Pod, StatefulSet
from zktui.core.kube.services import Service, ServicePort
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT, Ensemble

USUAL_TLS_PORT = 2281
_USUAL_PEER_PORTS = (2888, 3888)
_IDENTITY_LABELS = ("app.kubernetes.io/instance", "app.kubernetes.io/name", "release", "app")


class Target(enum.Enum):
    """What a Service's port reaches in a member's pod."""

    CLIENT_PORT = enum.auto()
    OTHER_PORT = enum.auto()
    """A port with another purpose, or a name that the pod does not have."""
    UNKNOWN_PORT = enum.auto()
    """The manifest does not say. It may be a port that only zoo.cfg names, or a proxy in a sidecar."""


class Link(Struct, frozen=True):
    """A port of a Service that is meant for clients, followed to one member."""

    service: Service
    port: ServicePort
    pod: Pod
    target: Target

    @property
    def is_declared(self) -> bool:
        """Whether any container of the pod declares the target."""
        return _find_port_name(self.pod, self.port.resolve_target(self.pod)) is not None


def get_listen_ports(ensemble: Ensemble, pod: Pod) -> ListenPorts:
    return infer_listen_ports(pod.spec.get_container(ensemble.get_owner_group(pod).container))


def list_client_ports(ensemble: Ensemble, pod: Pod) -> set[int]:
    """Return the member's client ports, with and without TLS, as far as its manifest shows them."""
    ports = get_listen_ports(ensemble, pod)
    numbers = (ensemble.get_owner_group(pod).client_port, ports.client, ports.secure)
    return {number for number in numbers if number is not None}


def iter_links(ensemble: Ensemble, pods: Sequence[Pod], services: Iterable[Service]) -> Iterator[Link]:
    for service in services:
        for pod in pods:
            if not service.selects(pod.labels):
                continue
            for port in service.ports:
                target = _classify_target(ensemble, pod, port)
                if _is_meant_for_clients(ensemble, pod, port, target):
                    yield Link(service, port, pod, target)


def find_tls_port(ensemble: Ensemble, links: Iterable[Link]) -> int | None:
    """Return the port to which a Service sends TLS clients, if the manifest does not show its purpose."""
    for link in links:
        target = link.port.resolve_target(link.pod)
        is_for_tls = target == USUAL_TLS_PORT or _interpret_name(link.port.name).secure is not None
        if is_for_tls and link.target is Target.UNKNOWN_PORT and get_listen_ports(ensemble, link.pod).secure is None:
            return target
    return None


def list_strays(
    ensemble: Ensemble, pods: Sequence[Pod], services: Iterable[Service], statefulsets: Iterable[StatefulSet]
) -> list[Service]:
    """Return the ensemble's Services for a client port that select none of its members."""
    own_uids = {group.statefulset.uid for group in ensemble.parts}
    others = [other for other in statefulsets if other.namespace == ensemble.namespace and other.uid not in own_uids]

    strays: list[Service] = []
    for service in services:
        if not service.selector or any(service.selects(pod.labels) for pod in pods):
            continue
        has_client_port = any(_has_client_number(ensemble, pod, port) for pod in pods for port in service.ports)
        if has_client_port and _belongs_to(service, ensemble, pods, others):
            strays.append(service)
    return strays


def _belongs_to(service: Service, ensemble: Ensemble, pods: Sequence[Pod], others: Sequence[StatefulSet]) -> bool:
    """Tell by its name or labels whether a Service is the ensemble's, rather than a neighbour's or a leftover."""
    if any(service.selects(other.template_labels) for other in others):
        return False
    own_match = max(_match_names(service.name, name) for name in ensemble.names)
    other_match = max((_match_names(service.name, other.name) for other in others), default=0)
    if own_match or other_match:
        return own_match > other_match
    return any(_has_same_identity(service, pod) for pod in pods)


def _match_names(first: str, second: str) -> int:
    """Return the length of the name with which the other one begins, as `zk-cs` does with `zk`, or else 0."""
    shorter, longer = sorted((first, second), key=len)
    return len(shorter) if f"{longer}-".startswith(f"{shorter}-") else 0


def _has_same_identity(service: Service, pod: Pod) -> bool:
    keys = [key for key in _IDENTITY_LABELS if key in service.labels and key in pod.labels]
    return bool(keys) and all(service.labels[key] == pod.labels[key] for key in keys)


def _is_meant_for_clients(ensemble: Ensemble, pod: Pod, port: ServicePort, target: Target) -> bool:
    if target is Target.CLIENT_PORT or _has_client_number(ensemble, pod, port):
        return True
    # The only port of a Service for metrics may well be called `zookeeper`.
    is_other_service = target is Target.OTHER_PORT and port.port == port.resolve_target(pod)
    return _is_for_clients(port.name) and not is_other_service


def _has_client_number(ensemble: Ensemble, pod: Pod, port: ServicePort) -> bool:
    numbers = {DEFAULT_CLIENT_PORT, USUAL_TLS_PORT, *list_client_ports(ensemble, pod)}
    return port.port in numbers or port.target in numbers


def _classify_target(ensemble: Ensemble, pod: Pod, port: ServicePort) -> Target:
    number = port.resolve_target(pod)
    if number in list_client_ports(ensemble, pod):
        return Target.CLIENT_PORT
    if number is None or number in (*_USUAL_PEER_PORTS, get_listen_ports(ensemble, pod).admin):
        return Target.OTHER_PORT

    name = _find_port_name(pod, number)
    # A word such as `metrics` outweighs `client`.
    has_other_purpose = name is not None and not _is_for_clients(f"client-{name}")
    return Target.OTHER_PORT if has_other_purpose else Target.UNKNOWN_PORT


def _find_port_name(pod: Pod, number: int | None) -> str | None:
    containers = (*pod.spec.containers, *pod.spec.sidecars)
    return next((name for container in containers for name, declared in container.ports if declared == number), None)


def _is_for_clients(port_name: str) -> bool:
    ports = _interpret_name(port_name)
    return ports.secure is not None or ports.client != DEFAULT_CLIENT_PORT


def _interpret_name(port_name: str) -> ListenPorts:
    """Return the ports of a container whose only port has this name, and a number that suggests nothing."""
    return infer_listen_ports(Container("", ports=((port_name, 1),)))
