"""Garbage collection of objects without a live owner, and creation of each namespace's default ServiceAccount."""

from typing import ClassVar

from zktui.demo.controllers.base import Controller
from zktui.demo.storage.resources import RESOURCES_BY_KEY, RESOURCES_BY_KIND
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_terminating,
)


class GarbageCollector(Controller):
    """Deletes objects whose owners are all deleted or whose namespace is terminating.

    Background cascading deletion depends on this controller.
    """

    watched_resources: ClassVar[frozenset[str]] = frozenset(RESOURCES_BY_KEY)

    def reconcile(self) -> float | None:
        namespaces = {get_name(namespace): namespace for namespace in self.store.list("namespaces")[0]}
        active = {name for name, namespace in namespaces.items() if not is_terminating(namespace)}
        non_empty = self._delete_garbage(active)
        self._delete_orphaned_pods()

        for namespace in namespaces.keys() - active - non_empty:
            self.store.modify("namespaces", "", namespace, lambda latest: latest["spec"].update(finalizers=[]))
        for namespace in active:
            if self.store.find("serviceaccounts", namespace, "default") is None:
                self.store.create("serviceaccounts", {"metadata": {"name": "default", "namespace": namespace}})
        return None

    def _delete_garbage(self, active_namespaces: set[str]) -> set[str]:
        """Delete the objects without a live owner or namespace. Return the namespaces that had any object."""
        non_empty: set[str] = set()
        for resource, resource_info in RESOURCES_BY_KEY.items():
            for obj in self.store.list(resource)[0]:
                non_empty.add(get_namespace(obj))
                namespace_gone = resource_info.namespaced and get_namespace(obj) not in active_namespaces
                is_garbage = namespace_gone or self._has_only_deleted_owners(obj)
                if is_garbage and not is_terminating(obj):
                    self.store.delete(resource, get_namespace(obj), get_name(obj))
        return non_empty

    def _on_store_change(self, event_type: str, resource: str, obj: JsonObject) -> None:
        """Wake only for changes that can create garbage, because a full scan is slow with thousands of pods."""
        if event_type == "DELETED" or resource in ("namespaces", "pods") or self._has_only_deleted_owners(obj):
            super()._on_store_change(event_type, resource, obj)

    def _delete_orphaned_pods(self) -> None:
        """Force-delete the pods of deleted nodes, as Kubernetes' pod garbage collector does after about 40 s."""
        nodes = {get_name(node) for node in self.store.list("nodes")[0]}
        for pod in self.store.list("pods")[0]:
            node = get_map(pod, "spec").get("nodeName")
            if node and node not in nodes:
                self.store.delete("pods", get_namespace(pod), get_name(pod), grace_seconds=0)

    def _has_only_deleted_owners(self, obj: JsonObject) -> bool:
        owners = get_list(get_meta(obj), "ownerReferences")
        return bool(owners) and not any(self._owner_exists(owner, get_namespace(obj)) for owner in owners)

    def _owner_exists(self, owner: JsonObject, namespace: str) -> bool:
        resource_info = RESOURCES_BY_KIND.get((owner["apiVersion"], owner["kind"]))
        if resource_info is None:
            return True  # an owner whose kind is not served here is assumed to exist
        owner_obj = self.store.find(resource_info.key, namespace if resource_info.namespaced else "", owner["name"])
        return get_map(owner_obj or {}, "metadata").get("uid") == owner["uid"]
