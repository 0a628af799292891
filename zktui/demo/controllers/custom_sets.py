"""Pods of custom sets, such as Strimzi's: what their operator would do, with no operator and no object of the set.

Such a pod is applied as its operator would have made it, with the set as its controller. Once it has gone it is made
again under its name, for as long as its namespace is there. Take its owner out of its references, and it is let be.
"""

from __future__ import annotations

from typing import ClassVar

from zktui.demo.controllers.base import Controller
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.resources import BY_KIND
from zktui.demo.storage.store import Store, thaw
from zktui.demo.storage.unstructured import Object, child, controller_of, meta, name_of, namespace_of

KEPT = ("name", "generateName", "namespace", "labels", "annotations", "ownerReferences", "finalizers")


class CustomSetController(Controller):
    """Remembers every pod whose controller is of a kind that is not served here, and brings it back."""

    watches: ClassVar[frozenset[str]] = frozenset({"pods", "namespaces"})

    def __init__(self, store: Store, events: EventRecorder) -> None:
        super().__init__(store, events)
        self._known: dict[tuple[str, str], Object] = {}

    def reconcile(self) -> float | None:
        there = {(namespace_of(pod), name_of(pod)): pod for pod in self.store.list("pods")[0]}
        for (space, name), pod in there.items():
            if not is_custom(controller_of(pod)):
                self._known.pop((space, name), None)
                continue
            self._known[space, name] = pod
            ended = child(pod, "status").get("phase") in ("Succeeded", "Failed")
            if ended and not meta(pod).get("deletionTimestamp"):
                self.store.delete("pods", space, name, preconditions={"uid": meta(pod)["uid"]})
        for space, name in self._known.keys() - there.keys():
            found = self.store.find("namespaces", "", space)
            if found is None or meta(found).get("deletionTimestamp"):
                del self._known[space, name]
            else:
                self._known[space, name] = self.store.create("pods", _again(self._known[space, name]))
        return None


def is_custom(owner: Object | None) -> bool:
    """Is the owner of a kind that this API server does not serve?"""
    return owner is not None and (owner["apiVersion"], owner["kind"]) not in BY_KIND


def _again(pod: Object) -> Object:
    """The pod as it was written, for any node."""
    fresh = thaw(pod)
    spec = {key: part for key, part in fresh["spec"].items() if key != "nodeName"}
    return {"metadata": {key: part for key, part in meta(fresh).items() if key in KEPT}, "spec": spec}
