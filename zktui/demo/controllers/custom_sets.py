"""Recreates the pods of custom sets such as a StrimziPodSet, without the operator or the set object.

Apply such a pod as its operator would create it, with the set as its controller. After a deletion, the pod is recreated
under the same name for as long as its namespace exists. Removing the owner reference stops that.
"""

from typing import ClassVar

from zktui.demo.controllers.base import Controller
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.resources import RESOURCES_BY_KIND
from zktui.demo.storage.store import ObjectStore, deep_copy
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_controller_ref,
    get_meta,
    get_name,
    get_namespace,
    is_finished,
    is_terminating,
)

PRESERVED_METADATA_FIELDS = (
    "name",
    "generateName",
    "namespace",
    "labels",
    "annotations",
    "ownerReferences",
    "finalizers",
)


class CustomSetController(Controller):
    """Remembers and recreates every pod whose controller is of a kind that this API server does not serve."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({"pods", "namespaces"})

    def __init__(self, store: ObjectStore, events: EventRecorder) -> None:
        super().__init__(store, events)
        self._tracked_pods: dict[tuple[str, str], JsonObject] = {}

    def reconcile(self) -> float | None:
        existing = {(get_namespace(pod), get_name(pod)): pod for pod in self.store.list("pods")[0]}
        for (namespace, name), pod in existing.items():
            if not is_custom_owner(get_controller_ref(pod)):
                self._tracked_pods.pop((namespace, name), None)
                continue
            self._tracked_pods[namespace, name] = pod
            if is_finished(pod) and not is_terminating(pod):
                self.store.delete("pods", namespace, name, preconditions={"uid": get_meta(pod)["uid"]})

        for namespace, name in self._tracked_pods.keys() - existing.keys():
            namespace_obj = self.store.find("namespaces", "", namespace)
            if namespace_obj is None or is_terminating(namespace_obj):
                del self._tracked_pods[namespace, name]
            else:
                replacement = _build_replacement(self._tracked_pods[namespace, name])
                self._tracked_pods[namespace, name] = self.store.create("pods", replacement)
        return None


def is_custom_owner(owner: JsonObject | None) -> bool:
    """Return whether the owner is of a kind that this API server does not serve."""
    return owner is not None and (owner["apiVersion"], owner["kind"]) not in RESOURCES_BY_KIND


def _build_replacement(pod: JsonObject) -> JsonObject:
    """Build an unscheduled copy of the pod, without its status and server-set metadata."""
    pod_copy = deep_copy(pod)
    spec = {key: part for key, part in pod_copy["spec"].items() if key != "nodeName"}
    return {
        "metadata": {key: part for key, part in get_meta(pod_copy).items() if key in PRESERVED_METADATA_FIELDS},
        "spec": spec,
    }
