"""Compares two versions of an object field by field.

List items are matched as in Kubernetes' strategic merge: containers, volumes and variables by name, ports by number,
and mounts by path. Other lists are compared by index.
"""

from __future__ import annotations

import difflib
import json
from collections.abc import Iterator, Sequence
from typing import Any, cast

from msgspec import Struct

from zktui.core.kube.unstructured import Document

_MERGE_KEYS = ("name", "containerPort", "port", "mountPath", "topologyKey", "key", "uid")
_SERVER_SET_FIELDS = frozenset(
    {"managedFields", "resourceVersion", "generation", "uid", "creationTimestamp", "selfLink"}
)
_ABSENT = object()


class Difference(Struct, frozen=True):
    """One changed field. `before` and `after` are the values as text, or None if the field is absent."""

    path: str
    """The path as the API server writes it, such as `.spec.template.spec.containers[name="zookeeper"].image`."""
    before: str | None
    after: str | None

    def format_lines(self) -> tuple[str, ...]:
        """Return one line for the user, or a unified diff if the value has several lines."""
        if self.before is not None and self.after is not None and ("\n" in self.before or "\n" in self.after):
            diff = difflib.unified_diff(self.before.splitlines(), self.after.splitlines(), lineterm="", n=1)
            return (self.path, *(f"    {line}" for line in list(diff)[2:]))
        if self.before is None:
            return (f"{self.path}: {_abbreviate(self.after)} (new)",)
        if self.after is None:
            return (f"{self.path}: {_abbreviate(self.before)} (removed)",)
        return (f"{self.path}: {self.before} -> {self.after}",)


def _abbreviate(value: str | None) -> str:
    lines = (value or "").splitlines()
    return f"{lines[0]} ... ({len(lines)} lines)" if len(lines) > 1 else value or '""'


def diff_documents(before: Document | None, after: Document) -> tuple[Difference, ...]:
    """Return all differences except in the status and server-set fields. If `before` is None, everything is new."""
    return tuple(_compare("", _strip_server_fields(before) if before is not None else {}, _strip_server_fields(after)))


def _strip_server_fields(document: Document) -> Document:
    stripped = {key: value for key, value in document.items() if key not in ("status", "apiVersion", "kind")}
    if isinstance(metadata := stripped.get("metadata"), dict):
        fields = cast("Document", metadata)
        stripped["metadata"] = {key: value for key, value in fields.items() if key not in _SERVER_SET_FIELDS}
    return stripped


def _compare(path: str, before: object, after: object) -> Iterator[Difference]:
    if before == after:
        return
    old, new = _as_mapping(before), _as_mapping(after)
    if old is not None and new is not None:
        for key in [*old, *(key for key in new if key not in old)]:
            yield from _compare(f"{path}{_format_path_segment(key)}", old.get(key, _ABSENT), new.get(key, _ABSENT))
        return
    lists = [cast("list[object]", side) for side in (before, after) if isinstance(side, list)]
    if len(lists) == 2 or (_ABSENT in (before, after) and lists and _find_merge_key(*lists)):
        yield from _compare_lists(
            path, *(cast("list[object]", s) if isinstance(s, list) else [] for s in (before, after))
        )
        return
    if before is _ABSENT and new:
        yield from _compare(path, {}, new)
    elif after is _ABSENT and old:
        yield from _compare(path, old, {})
    else:
        yield Difference(path or ".", _format_value(cast("Any", before)), _format_value(cast("Any", after)))


def _as_mapping(value: object) -> Document | None:
    return cast("Document", value) if isinstance(value, dict) else None


def _format_path_segment(key: str) -> str:
    return f".{key}" if key.replace("_", "").replace("-", "").isalnum() else f"[{json.dumps(key)}]"


def _compare_lists(path: str, before: list[object], after: list[object]) -> Iterator[Difference]:
    key = _find_merge_key(before, after)
    if not key:
        if all(not isinstance(item, dict) for item in (*before, *after)):
            yield Difference(path, _format_value(before), _format_value(after))
            return
        for index in range(max(len(before), len(after))):
            old = before[index] if index < len(before) else _ABSENT
            new = after[index] if index < len(after) else _ABSENT
            yield from _compare(f"{path}[{index}]", old, new)
        return
    old_items, new_items = _index_by(key, before), _index_by(key, after)
    for name in [*old_items, *(name for name in new_items if name not in old_items)]:
        item_path = f"{path}[{key}={name}]"
        yield from _compare(item_path, old_items.get(name, _ABSENT), new_items.get(name, _ABSENT))


def _find_merge_key(*lists: Sequence[object]) -> str:
    """Return the field that identifies the items in all these lists, or "" if there is none."""
    items = [item for values in lists for item in values]
    if not items or not all(isinstance(item, dict) for item in items):
        return ""
    documents = [cast("Document", item) for item in items]
    for key in _MERGE_KEYS:
        distinct = all(
            len({json.dumps(cast("Document", i).get(key)) for i in values}) == len(values) for values in lists
        )
        if distinct and all(isinstance(item.get(key), str | int) for item in documents):
            return key
    return ""


def _index_by(key: str, items: Sequence[object]) -> dict[str, object]:
    return {json.dumps(cast("Document", item)[key]): item for item in items}


def _format_value(value: Any) -> str | None:
    if value is _ABSENT or value is None:
        return None
    return value if isinstance(value, str) else json.dumps(value)
