"""Decoding of Kubernetes protobuf bodies, for the few kinds that kubectl's typed clients send in that format.

The envelope is the magic number followed by a `runtime.Unknown`. Field numbers come from the `generated.proto` files of
the Kubernetes API. Responses are always JSON, which every client accepts.
"""

from collections.abc import Iterator
from typing import Any

from zktui.demo.storage.errors import new_bad_request, new_unsupported_media_type
from zktui.demo.storage.unstructured import JsonObject

MAGIC = b"k8s\x00"
_WIRE_VARINT = 0
_WIRE_LENGTH_DELIMITED = 2
FieldSpec = tuple[str, str]
"""A field's JSON name and type.

The type is str, int, bool, IntOrString or a message name, optionally prefixed with `list ` or `map `.
"""

MESSAGE_FIELDS: dict[str, dict[int, FieldSpec]] = {
    "TypeMeta": {1: ("apiVersion", "str"), 2: ("kind", "str")},
    "ObjectMeta": {
        1: ("name", "str"),
        2: ("generateName", "str"),
        3: ("namespace", "str"),
        5: ("uid", "str"),
        6: ("resourceVersion", "str"),
        11: ("labels", "map str"),
        12: ("annotations", "map str"),
    },
    "DeleteOptions": {
        1: ("gracePeriodSeconds", "int"),
        2: ("preconditions", "Preconditions"),
        3: ("orphanDependents", "bool"),
        4: ("propagationPolicy", "str"),
        5: ("dryRun", "list str"),
    },
    "Preconditions": {1: ("uid", "str"), 2: ("resourceVersion", "str")},
    "Eviction": {1: ("metadata", "ObjectMeta"), 2: ("deleteOptions", "DeleteOptions")},
    "Namespace": {1: ("metadata", "ObjectMeta")},
    "ConfigMap": {1: ("metadata", "ObjectMeta"), 2: ("data", "map str"), 4: ("immutable", "bool")},
    "PodDisruptionBudget": {1: ("metadata", "ObjectMeta"), 2: ("spec", "BudgetSpec")},
    "BudgetSpec": {
        1: ("minAvailable", "IntOrString"),
        2: ("selector", "LabelSelector"),
        3: ("maxUnavailable", "IntOrString"),
        4: ("unhealthyPodEvictionPolicy", "str"),
    },
    "LabelSelector": {1: ("matchLabels", "map str"), 2: ("matchExpressions", "list LabelSelectorRequirement")},
    "LabelSelectorRequirement": {1: ("key", "str"), 2: ("operator", "str"), 3: ("values", "list str")},
    "Deployment": {1: ("metadata", "ObjectMeta"), 2: ("spec", "DeploymentSpec")},
    "DeploymentSpec": {1: ("replicas", "int"), 2: ("selector", "LabelSelector"), 3: ("template", "PodTemplate")},
    "PodTemplate": {1: ("metadata", "ObjectMeta"), 2: ("spec", "PodSpec")},
    "PodSpec": {2: ("containers", "list Container")},
    "Container": {
        1: ("name", "str"),
        2: ("image", "str"),
        3: ("command", "list str"),
        4: ("args", "list str"),
        6: ("ports", "list ContainerPort"),
    },
    "ContainerPort": {1: ("name", "str"), 3: ("containerPort", "int"), 4: ("protocol", "str")},
    "SelfSubjectReview": {1: ("metadata", "ObjectMeta")},
    "SelfSubjectRulesReview": {1: ("metadata", "ObjectMeta"), 2: ("spec", "RulesSpec")},
    "RulesSpec": {1: ("namespace", "str")},
    "SelfSubjectAccessReview": {1: ("metadata", "ObjectMeta"), 2: ("spec", "AccessSpec")},
    "AccessSpec": {
        1: ("resourceAttributes", "ResourceAttributes"),
        2: ("nonResourceAttributes", "NonResourceAttributes"),
    },
    "ResourceAttributes": {
        1: ("namespace", "str"),
        2: ("verb", "str"),
        3: ("group", "str"),
        4: ("version", "str"),
        5: ("resource", "str"),
        6: ("subresource", "str"),
        7: ("name", "str"),
    },
    "NonResourceAttributes": {1: ("path", "str"), 2: ("verb", "str")},
}
SUPPORTED_KINDS = frozenset(
    {
        "ConfigMap",
        "DeleteOptions",
        "Deployment",
        "Eviction",
        "Namespace",
        "PodDisruptionBudget",
        "SelfSubjectReview",
        "SelfSubjectRulesReview",
        "SelfSubjectAccessReview",
    }
)


def decode(raw: bytes) -> JsonObject:
    """Decode the object in a protobuf body. Raise a 415 for an unsupported kind, or a 400 for a malformed body."""
    if not raw.startswith(MAGIC):
        raise new_bad_request("provided data does not appear to be a protobuf message, expected prefix [107 56 115 0]")
    try:
        envelope = dict(_iter_fields(raw[len(MAGIC) :]))
        type_meta = _decode_message("TypeMeta", envelope[1])
        if type_meta.get("kind") not in SUPPORTED_KINDS:
            raise new_unsupported_media_type(["application/json", "application/yaml"])
        return {**type_meta, **_decode_message(type_meta["kind"], envelope.get(2, b""))}
    except (IndexError, KeyError, UnicodeDecodeError, TypeError) as exc:
        raise new_bad_request(f"cannot decode the protobuf body: {exc!r}") from exc


def _iter_fields(raw: bytes) -> Iterator[tuple[int, Any]]:
    """Yield the number and value of each field. A value is an int, or the bytes of a string or message."""
    offset = 0
    while offset < len(raw):
        tag, offset = _read_varint(raw, offset)
        number = tag >> 3
        wire_type = tag & 7
        if wire_type == _WIRE_VARINT:
            value, offset = _read_varint(raw, offset)
            yield number, value
        elif wire_type == _WIRE_LENGTH_DELIMITED:
            size, offset = _read_varint(raw, offset)
            if offset + size > len(raw):
                raise IndexError("a field is longer than its message")
            yield number, raw[offset : offset + size]
            offset += size
        else:
            raise TypeError(f"wire type {wire_type}")


def _read_varint(raw: bytes, offset: int) -> tuple[int, int]:
    value = shift = 0
    while True:
        byte = raw[offset]
        value |= (byte & 127) << shift
        offset += 1
        shift += 7
        if byte < 128:
            return value, offset


def _decode_message(name: str, raw: bytes) -> JsonObject:
    message: JsonObject = {}
    for number, value in _iter_fields(raw):
        field = MESSAGE_FIELDS[name].get(number)
        if field is None:
            continue
        key, field_type = field
        if field_type.startswith("list "):
            message.setdefault(key, []).append(_decode_value(field_type.removeprefix("list "), value))
        elif field_type.startswith("map "):
            entry = dict(_iter_fields(value))
            entry_value = _decode_value(field_type.removeprefix("map "), entry.get(2, b""))
            message.setdefault(key, {})[_decode_value("str", entry.get(1, b""))] = entry_value
        elif value != b"" or field_type != "str":  # an unset string is sent as an empty one
            message[key] = _decode_value(field_type, value)
    return message


def _decode_value(field_type: str, value: Any) -> Any:
    if field_type == "str":
        return value.decode()
    if field_type == "int":
        # A negative int64 is sent as its two's complement.
        return value - (1 << 64) if value >> 63 else value
    if field_type == "IntOrString":
        return _decode_int_or_string(value)
    return bool(value) if field_type == "bool" else _decode_message(field_type, value)


def _decode_int_or_string(raw: bytes) -> int | str:
    """Decode a `util/intstr` message, which holds a type (0 for an int, 1 for a string) and both values."""
    fields = dict(_iter_fields(raw))
    return _decode_value("str", fields.get(3, b"")) if fields.get(1) == 1 else _decode_value("int", fields.get(2, 0))
