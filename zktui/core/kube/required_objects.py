"""The ConfigMaps and Secrets without which the kubelet does not start a pod."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from zktui.core.kube.unstructured import get_bool, get_items, get_mapping, get_string

_KINDS = {
    **dict.fromkeys(("configMap", "configMapRef", "configMapKeyRef"), "ConfigMap"),
    **dict.fromkeys(("secret", "secretRef", "secretKeyRef"), "Secret"),
}
"""The fields of volumes, `envFrom` and `valueFrom` that refer to an object, each with the object's kind."""


class RequiredObject(NamedTuple):
    """An object in the pod's namespace."""

    kind: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def iter_required_objects(document: object) -> Iterator[RequiredObject]:
    """Yield the objects that any part of a pod's spec refers to, except the optional ones."""
    for item in get_items(document):
        yield from iter_required_objects(item)
    for key, value in get_mapping(document).items():
        if key not in _KINDS:
            yield from iter_required_objects(value)
        elif (name := get_string(value, "name") or get_string(value, "secretName")) and not get_bool(value, "optional"):
            yield RequiredObject(_KINDS[key], name)
