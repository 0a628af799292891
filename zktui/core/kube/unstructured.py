"""Read-only access by path to decoded JSON, such as Kubernetes objects, journal events and AdminServer replies.

A value that is missing or of another type gives a default, never an error. The objects that decisions rest on are
typed in `objects`.
"""

import json
import math
import sys
from collections.abc import Mapping, Sequence
from typing import cast

from zktui.util.redact import redact_message
from zktui.util.text import parse_timestamp

Unstructured = Mapping[str, object]
"""A JSON object."""
MAX_DEPTH = 100
MAX_EPOCH_SECONDS = 1e11
"""The latest time that every platform can still turn into a date."""


def get_nested(document: object, *path: str | int) -> object | None:
    """Return the value at the path, or None if any step is missing or has another type."""
    value: object | None = document
    for step in path:
        if isinstance(step, int):
            items = cast("Sequence[object]", value) if isinstance(value, list | tuple) else ()
            value = items[step] if -len(items) <= step < len(items) else None
        else:
            value = cast("Mapping[str, object]", value).get(step) if isinstance(value, Mapping) else None
    return value


def get_text(document: object, *path: str | int) -> str:
    """Return the string or number at the path as a string, or "" for any other value."""
    value = get_nested(document, *path)
    if isinstance(value, bool) or not isinstance(value, str | int | float):
        return ""
    return str(value)


def get_string(document: object, *path: str | int) -> str:
    """Return the string at the path, or "" for any other value. Unlike `get_text`, it does not convert numbers."""
    value = get_nested(document, *path)
    return value if isinstance(value, str) else ""


def get_message(document: object, *path: str | int) -> str:
    """Return the `message` of the Event, container state or condition at the path, without its secrets."""
    return redact_message(get_text(document, *path, "message"))


def get_float(document: object, *path: str | int) -> float:
    """Return the finite number at the path, or 0.0 if there is none."""
    value = get_nested(document, *path)
    return float(value) if isinstance(value, int | float) and math.isfinite(value) else 0.0


def get_epoch_seconds(document: object, *path: str | int) -> float:
    """Return the number at the path, or 0.0 if there is none that can be shown as a date."""
    seconds = get_float(document, *path)
    return seconds if 0 <= seconds < MAX_EPOCH_SECONDS else 0.0


def get_int(document: object, *path: str | int) -> int | None:
    """Return the integer at the path, or None for any other value."""
    value = get_nested(document, *path)
    return value if isinstance(value, int) and not isinstance(value, bool) else None


def get_bool(document: object, *path: str | int) -> bool:
    """Return whether the value at the path is `true`."""
    return get_nested(document, *path) is True


def get_items(document: object, *path: str | int) -> Sequence[object]:
    """Return the items of the list at the path, or no items if there is no list."""
    value = get_nested(document, *path)
    return cast("Sequence[object]", value) if isinstance(value, list | tuple) else ()


def get_objects(document: object, *path: str | int) -> tuple[Unstructured, ...]:
    """Return the JSON objects in the list at the path, in order. Other items are skipped."""
    return tuple(cast("Unstructured", item) for item in get_items(document, *path) if isinstance(item, Mapping))


def get_strings(document: object, *path: str | int) -> tuple[str, ...]:
    """Return the strings in the list at the path."""
    return tuple(item for item in get_items(document, *path) if isinstance(item, str))


def get_mapping(document: object, *path: str | int) -> Unstructured:
    """Return the JSON object at the path, or an empty one for any other value."""
    value = get_nested(document, *path)
    return cast("Unstructured", value) if isinstance(value, Mapping) else {}


def find_timestamp(document: object, *paths: tuple[str, ...]) -> float | None:
    """Return the first valid RFC 3339 time at any of the paths as seconds since the epoch, or None."""
    timestamps = (parse_timestamp(get_text(document, *path)) for path in paths)
    return next((timestamp for timestamp in timestamps if timestamp is not None), None)


def get_replicas(workload: Unstructured) -> int:
    """Return a workload's `spec.replicas`, which Kubernetes defaults to 1."""
    replicas = get_int(workload, "spec", "replicas")
    return 1 if replicas is None else replicas


def parse_object(encoded: str | bytes) -> Unstructured:
    """Decode a JSON object. Anything else, and an object that `exceeds_limits`, gives an empty object."""
    try:
        document = get_mapping(json.loads(encoded))
    except ValueError, RecursionError:
        return {}
    return {} if exceeds_limits(document) else document


def exceeds_limits(document: object, max_chars: int = sys.maxsize) -> bool:
    """Return whether a document nests deeper than `MAX_DEPTH`, or has a longer string or an integer beyond 64 bits.

    Parsers accept documents that are too deep to print or to walk, and integers that `str` and `float` refuse.
    """
    values = [document]
    for _ in range(MAX_DEPTH):
        children: list[object] = []
        for value in values:
            if isinstance(value, dict):
                children += cast("Unstructured", value).values()
            elif isinstance(value, list):
                children += cast("list[object]", value)
            elif _is_too_long(value, max_chars):
                return True
        if not children:
            return False
        values = children
    return True


def _is_too_long(value: object, max_chars: int) -> bool:
    if isinstance(value, int):
        return value.bit_length() > 64
    return isinstance(value, str) and len(value) > max_chars


def dump_json(document: object, *, ascii_only: bool = False, indent: int | None = None) -> str:
    """Serialize to JSON that is always encodable as UTF-8, even if a file name contains undecodable bytes."""
    serialized = json.dumps(document, ensure_ascii=ascii_only, indent=indent)
    try:
        serialized.encode()
    except UnicodeEncodeError:
        return json.dumps(document, indent=indent)
    return serialized
