"""Accessors for Kubernetes objects as decoded JSON, in which any part may be absent or null."""

from typing import Any

type JsonObject = dict[str, Any]
"""A Kubernetes object, or a part of one."""


def get_map(obj: JsonObject, *path: str) -> JsonObject:
    """Return the nested object at `path`, or an empty dict if any step is absent or null."""
    for key in path:
        obj = obj.get(key) or {}
    return obj


def get_list(obj: JsonObject, *path: str) -> list[Any]:
    """Return the nested list at `path`, or an empty list if any step is absent or null."""
    return get_map(obj, *path[:-1]).get(path[-1]) or []


def get_meta(obj: JsonObject) -> JsonObject:
    """Return the object's metadata, which every stored object has."""
    return obj["metadata"]


def get_name(obj: JsonObject) -> str:
    return obj["metadata"]["name"]


def get_namespace(obj: JsonObject) -> str:
    """Return the namespace, or "" for a cluster-scoped object."""
    return obj["metadata"].get("namespace", "")


def get_labels(obj: JsonObject) -> dict[str, str]:
    return obj["metadata"].get("labels") or {}


def find_condition(obj: JsonObject, condition_type: str) -> JsonObject | None:
    """Return the status condition of this type, or None."""
    return next((entry for entry in get_list(obj, "status", "conditions") if entry.get("type") == condition_type), None)


def is_ready(pod: JsonObject) -> bool:
    """Return whether the pod or node has the condition Ready=True."""
    condition = find_condition(pod, "Ready")
    return condition is not None and condition.get("status") == "True"


def get_controller_ref(obj: JsonObject) -> JsonObject | None:
    """Return the owner reference of the object's controller, or None."""
    return next((owner for owner in get_list(get_meta(obj), "ownerReferences") if owner.get("controller")), None)


def get_controller_uid(obj: JsonObject) -> str | None:
    """Return the UID of the object's controller, or None."""
    owner = get_controller_ref(obj)
    return None if owner is None else owner.get("uid")


def is_finished(pod: JsonObject) -> bool:
    """Return whether the pod has succeeded or failed."""
    return get_map(pod, "status").get("phase") in ("Succeeded", "Failed")


def is_terminating(obj: JsonObject) -> bool:
    """Return whether the object is being deleted."""
    return bool(get_meta(obj).get("deletionTimestamp"))
