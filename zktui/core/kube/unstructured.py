"""Read-only access by path to decoded JSON, such as Kubernetes objects, journal events and AdminServer replies.

A value that is missing or of another type gives a default, never an error. The objects that decisions rest on are
typed in `objects`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import cast

from zktui.util.text import parse_timestamp

Document = Mapping[str, object]
"""A JSON object."""


def child(document: object, *path: str | int) -> object | None:
    """What stands at the path; None when anything on the way is missing or of another shape."""
    found: object | None = document
    for step in path:
        if isinstance(step, int):
            items = cast("Sequence[object]", found) if isinstance(found, list | tuple) else ()
            found = items[step] if -len(items) <= step < len(items) else None
        else:
            found = cast("Mapping[str, object]", found).get(step) if isinstance(found, Mapping) else None
    return found


def text(document: object, *path: str | int) -> str:
    """The string there; numbers are written out; empty for anything else."""
    found = child(document, *path)
    if isinstance(found, bool) or not isinstance(found, str | int | float):
        return ""
    return str(found)


def get_string(document: object, *path: str | int) -> str:
    """Return the string at the path, or "" for any other value. Unlike `text`, it does not convert numbers."""
    value = child(document, *path)
    return value if isinstance(value, str) else ""


def get_float(document: object, *path: str | int) -> float:
    """Return the number at the path, or 0.0 if there is none."""
    value = child(document, *path)
    return float(value) if isinstance(value, int | float) else 0.0


def number(document: object, *path: str | int) -> int | None:
    """The whole number there; None for anything else."""
    found = child(document, *path)
    return found if isinstance(found, int) and not isinstance(found, bool) else None


def flag(document: object, *path: str | int) -> bool:
    """True only where `true` stands there."""
    return child(document, *path) is True


def get_items(document: object, *path: str | int) -> Sequence[object]:
    """Return the items of the list at the path, or no items if there is no list."""
    value = child(document, *path)
    return cast("Sequence[object]", value) if isinstance(value, list | tuple) else ()


def objects(document: object, *path: str | int) -> tuple[Document, ...]:
    """The JSON objects of the list there, in their order; whatever else it holds is left out."""
    return tuple(cast("Document", item) for item in get_items(document, *path) if isinstance(item, Mapping))


def texts(document: object, *path: str | int) -> tuple[str, ...]:
    """The strings of the list there."""
    return tuple(item for item in get_items(document, *path) if isinstance(item, str))


def mapping(document: object, *path: str | int) -> Document:
    """The object there; empty for anything else."""
    found = child(document, *path)
    return cast("Document", found) if isinstance(found, Mapping) else {}


def find_timestamp(document: object, *paths: tuple[str, ...]) -> float | None:
    """Return the first valid RFC 3339 time at any of the paths as seconds since the epoch, or None."""
    timestamps = (parse_timestamp(text(document, *path)) for path in paths)
    return next((timestamp for timestamp in timestamps if timestamp is not None), None)


def get_replicas(workload: Document) -> int:
    """Return a workload's `spec.replicas`, which Kubernetes defaults to 1."""
    replicas = number(workload, "spec", "replicas")
    return 1 if replicas is None else replicas


def parse_object(encoded: str | bytes) -> Document:
    """Decode a JSON object. Malformed JSON and values of any other type give an empty object."""
    try:
        return mapping(json.loads(encoded))
    except ValueError:
        return {}


def as_json(document: object, *, ascii_only: bool = False, indent: int | None = None) -> str:
    """JSON that can be written in UTF-8 whatever is in it: the name of a file may be no text."""
    written = json.dumps(document, ensure_ascii=ascii_only, indent=indent)
    try:
        written.encode()
    except UnicodeEncodeError:
        return json.dumps(document, indent=indent)
    return written
