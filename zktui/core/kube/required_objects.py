"""The ConfigMaps and Secrets without which the kubelet does not start a pod."""

from collections.abc import Iterator
from typing import NamedTuple, cast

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


def iter_required_objects(*documents: object) -> Iterator[RequiredObject]:
    """Yield the objects that these parts of a pod's spec refer to, except the optional ones.

    This runs for every pod of a cluster, so it avoids the slower accessors of `unstructured`.
    """
    for document in documents:
        if isinstance(document, list):
            yield from iter_required_objects(*cast("list[object]", document))
        fields = cast("dict[str, object]", document) if isinstance(document, dict) else {}
        for key, value in fields.items():
            if key in _KINDS and isinstance(value, dict):
                reference = cast("dict[str, object]", value)
                name = reference.get("name") or reference.get("secretName")
                if isinstance(name, str) and not reference.get("optional"):
                    yield RequiredObject(_KINDS[key], name)
            elif isinstance(value, dict | list):
                yield from iter_required_objects(cast("object", value))
