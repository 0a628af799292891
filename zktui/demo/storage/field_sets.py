"""Field paths in the format of managedFields, and the merging and pruning of objects by those paths.

A path is a tuple of elements. `f:spec` is a field or a map key, `k:{"name":"zk"}` is a list item identified by its
keys, and `v:"x"` is an item of a set. An atomic value counts as one field, whatever it contains.
"""

import copy
import json
from collections.abc import Iterable, Iterator
from typing import Any, cast

from zktui.demo.storage.schema import SchemaType, get_field_type
from zktui.demo.storage.unstructured import JsonObject

type FieldPath = tuple[str, ...]
ITEM_PRESENT = sentinel("ITEM_PRESENT")
"""The placeholder value for the path of a list item, which only records that the item exists."""


class DuplicateKeyError(Exception):
    """A configuration has two list items with the same key. The message is that of a real API server."""


def flatten_fields(value: Any, type_def: SchemaType | None) -> dict[FieldPath, Any]:
    """Return the value of every set field by path: leaves, atomic values, empty values and list items."""
    return {path: part for path, part in _walk(value, type_def, ()) if path}


def _is_leaf(type_def: SchemaType) -> bool:
    """Return whether a value of this type is owned and replaced as a whole."""
    return type_def.atomic or type_def.kind == "scalar"


def _walk(value: Any, type_def: SchemaType | None, path: FieldPath) -> Iterator[tuple[FieldPath, Any]]:
    if type_def is None or _is_leaf(type_def) or not value:
        yield path, value
    elif type_def.kind == "list":
        for item in cast("list[Any]", value):
            item_path = (*path, to_path_element(item, type_def))
            yield item_path, ITEM_PRESENT
            if not type_def.is_set:
                children = _walk(item, type_def.item, item_path)
                yield from ((child_path, part) for child_path, part in children if child_path != item_path)
    else:
        for key, part in cast("JsonObject", value).items():
            yield from _walk(part, get_field_type(type_def, key), (*path, f"f:{key}"))


def to_path_element(item: Any, type_def: SchemaType) -> str:
    """Return the path element that identifies a list item."""
    key = item if type_def.is_set else type_def.get_item_key(item)
    prefix = "v:" if type_def.is_set else "k:"
    return prefix + json.dumps(key, separators=(",", ":"), sort_keys=True)


def with_parents(paths: Iterable[FieldPath]) -> set[FieldPath]:
    """Return the paths together with the fields that contain them."""
    result: set[FieldPath] = set()
    for path in paths:
        result.add(path)
        result.update(path[:end] for end in range(1, len(path)) if path[end - 1].startswith("f:"))
    return result


# -- the fieldsV1 format -------------------------------------------------------------------------------


def to_fields_v1(paths: Iterable[FieldPath]) -> JsonObject:
    """Encode paths as `fieldsV1`. An item that is owned itself, and not only through its fields, holds a `.` key."""
    tree: JsonObject = {}
    for path in sorted(paths):
        node = tree
        for element in path:
            node = node.setdefault(element, {})
        if path[-1].startswith(("k:", "v:")):
            node["."] = {}
    return _collapse_leaves(tree)


def _collapse_leaves(tree: JsonObject) -> JsonObject:
    return {key: {} if part == {".": {}} else _collapse_leaves(part) for key, part in tree.items()}


def from_fields_v1(tree: JsonObject) -> set[FieldPath]:
    """Decode `fieldsV1` into paths."""
    return set(_iter_tree_paths(tree, ()))


def _iter_tree_paths(tree: JsonObject, path: FieldPath) -> Iterator[FieldPath]:
    if path and (not tree or "." in tree):
        yield path
    for key, part in tree.items():
        if key != ".":
            yield from _iter_tree_paths(part, (*path, key))


def format_field_path(path: FieldPath) -> str:
    """Format a path as in error messages: `.spec.template.spec.containers[name="zk"].image`."""
    text = ""
    for element in path:
        if element.startswith("f:"):
            text += f".{element[2:]}"
        elif element.startswith("v:"):
            text += f"[={element[2:]}]"
        else:
            keys = json.loads(element[2:])
            terms = ",".join(f"{key}={json.dumps(value)}" for key, value in keys.items())
            text += f"[{terms}]"
    return text


# -- objects ---------------------------------------------------------------------------------------------


def merge(live: Any, config: Any, type_def: SchemaType | None) -> Any:
    """Return `live` with `config` merged into it, matching list items by key. Raise `DuplicateKeyError`."""
    if type_def is None or _is_leaf(type_def) or config is None or not live:
        return _ensure_unique(copy.deepcopy(config), type_def)
    if type_def.kind == "list":
        return _merge_items(live, config, type_def)
    merged: JsonObject = dict(live)
    for key, part in cast("JsonObject", config).items():
        merged[key] = merge(merged.get(key), part, get_field_type(type_def, key))
    return merged


def _ensure_unique(config: Any, type_def: SchemaType | None) -> Any:
    """Return `config` after checking that no list has duplicate items."""
    check_duplicates(config, type_def, ())
    return config


def check_duplicates(value: Any, type_def: SchemaType | None, path: FieldPath) -> None:
    """Raise `DuplicateKeyError` if a list has the same item twice."""
    if type_def is None or type_def.atomic or not value:
        return
    if type_def.kind == "list":
        seen: set[str] = set()
        for item in cast("list[Any]", value):
            element = to_path_element(item, type_def)
            if element in seen:
                formatted_key = format_field_path((element,)).removeprefix(".")
                raise DuplicateKeyError(f"{format_field_path(path)}: duplicate entries for key {formatted_key}")
            seen.add(element)
            check_duplicates(item, type_def.item, (*path, element))
    elif type_def.kind in ("map", "object"):
        for key, part in cast("JsonObject", value).items():
            check_duplicates(part, get_field_type(type_def, key), (*path, f"f:{key}"))


def _merge_items(live: list[Any], config: list[Any], type_def: SchemaType) -> list[Any]:
    """Merge two lists by item key.

    If `config` names every live item, its order wins. Otherwise the live order is kept, and new items are appended.
    """
    _ensure_unique(config, type_def)
    live_items = {to_path_element(item, type_def): item for item in live}
    config_items = {to_path_element(item, type_def): item for item in config}
    merged_items = {
        element: merge(live_items.get(element), item, type_def.item) for element, item in config_items.items()
    }
    if not live_items.keys() - config_items.keys():
        return list(merged_items.values())
    merged = [merged_items.get(element, item) for element, item in live_items.items()]
    return merged + [item for element, item in merged_items.items() if element not in live_items]


def remove_paths(value: Any, paths: Iterable[FieldPath], type_def: SchemaType) -> Any:
    """Return a copy without the fields and items at these paths."""
    value = copy.deepcopy(value)
    for path in sorted(paths, key=len):
        _remove_path(value, path, type_def)
    return value


def _remove_path(value: Any, path: FieldPath, type_def: SchemaType | None) -> None:
    for depth, element in enumerate(path):
        is_last = depth == len(path) - 1
        if not value or type_def is None:
            return

        if type_def.kind == "list":
            index = next((i for i, item in enumerate(value) if to_path_element(item, type_def) == element), None)
            if index is None:
                return
            if is_last:
                del value[index]
                return
            value = value[index]
            type_def = type_def.item
        else:
            key = element[2:]
            if is_last:
                value.pop(key, None)
                return
            value = value.get(key)
            type_def = get_field_type(type_def, key)
