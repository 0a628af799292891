"""Decodes Services, and follows them to pods."""

from msgspec import Struct

from zktui.core.kube.labels import NO_LABELS, Labels
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured, get_bool, get_int, get_mapping, get_objects, get_string


class ServicePort(Struct, frozen=True):
    name: str
    port: int
    target: int | str
    """The targetPort, which is a number or the name of a container's port."""

    def resolve_target(self, pod: Pod) -> int | None:
        """Return the pod's port, or None if the pod has none of the target's name."""
        if isinstance(self.target, int):
            return self.target
        containers = (*pod.spec.containers, *pod.spec.sidecars)
        return next((number for item in containers for name, number in item.ports if name == self.target), None)


class Service(Struct, frozen=True, kw_only=True):
    name: str
    labels: Labels = NO_LABELS
    selector: Labels = NO_LABELS
    ports: tuple[ServicePort, ...] = ()
    """The TCP ports."""
    is_headless: bool = False
    publishes_unready: bool = False

    def selects(self, labels: Labels) -> bool:
        """Return whether the Service selects a pod with these labels. Without a selector, it selects none."""
        return bool(self.selector) and all(labels.get(key) == value for key, value in self.selector.items())


def decode_service(document: Unstructured) -> Service:
    entries = get_objects(document, "spec", "ports")
    is_alias = get_string(document, "spec", "type") == "ExternalName"  # Kubernetes ignores the selector of such a one.
    return Service(
        name=get_string(document, "metadata", "name"),
        labels=_decode_labels(get_mapping(document, "metadata", "labels")),
        selector=NO_LABELS if is_alias else _decode_labels(get_mapping(document, "spec", "selector")),
        ports=tuple(_decode_port(entry) for entry in entries if get_string(entry, "protocol") in ("", "TCP")),
        is_headless=get_string(document, "spec", "clusterIP") == "None",
        publishes_unready=get_bool(document, "spec", "publishNotReadyAddresses"),
    )


def _decode_labels(labels: Unstructured) -> Labels:
    return {key: str(value) for key, value in labels.items()}


def _decode_port(entry: Unstructured) -> ServicePort:
    port = get_int(entry, "port") or 0
    target = get_int(entry, "targetPort") or get_string(entry, "targetPort") or port
    return ServicePort(get_string(entry, "name"), port, target)
