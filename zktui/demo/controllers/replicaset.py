"""ReplicaSets: as many pods as wanted, each under a new name."""

from __future__ import annotations

import copy
from datetime import UTC, datetime
from typing import ClassVar

from zktui.demo.controllers.adoption import adopt_orphans
from zktui.demo.controllers.base import Controller, owned_by
from zktui.demo.kubelet import fake_pods
from zktui.demo.storage.names import parse_time
from zktui.demo.storage.unstructured import (
    Object,
    child,
    condition,
    controller_of,
    is_ready,
    labels_of,
    meta,
    name_of,
    namespace_of,
)

SETS = "replicasets.apps"
NAME = "replicaset-controller"


class ReplicaSetController(Controller):
    """Keeps pods and status of every ReplicaSet, but for that of the pods that only seem to run."""

    watches: ClassVar[frozenset[str]] = frozenset({SETS, "pods"})

    def reconcile(self) -> float | None:
        sets = [
            one
            for one in self.store.list(SETS)[0]
            if not meta(one).get("deletionTimestamp") and namespace_of(one) != fake_pods.NAMESPACE
        ]
        return min(filter(None, [self._reconcile(one) for one in sets]), default=None)

    def _reconcile(self, replica_set: Object) -> float | None:
        """Act, then write the status; seconds until a Ready pod becomes available, if one has yet to."""
        space, spec = namespace_of(replica_set), child(replica_set, "spec")
        owner = owned_by("ReplicaSet", replica_set)
        adopt_orphans(self.store, "pods", replica_set, owner)
        active = self._active(replica_set)
        for _ in range(int(spec["replicas"]) - len(active)):
            pod = self.store.create("pods", _new_pod(replica_set, owner))
            self._event(replica_set, "SuccessfulCreate", f"Created pod: {name_of(pod)}")
        for pod in sorted(active, key=_worth)[: max(len(active) - int(spec["replicas"]), 0)]:
            self.store.delete("pods", space, name_of(pod), preconditions={"uid": meta(pod)["uid"]})
            self._event(replica_set, "SuccessfulDelete", f"Deleted pod: {name_of(pod)}")
        pods = self._active(replica_set)
        waits = [_unavailable_for(pod, spec) for pod in pods if is_ready(pod)]
        wanted = child(spec, "template", "metadata", "labels").items()
        status: Object = {
            "observedGeneration": meta(replica_set)["generation"],
            "replicas": len(pods),
            "fullyLabeledReplicas": sum(1 for pod in pods if wanted <= labels_of(pod).items()),
            "readyReplicas": len(waits),
            "availableReplicas": sum(1 for wait in waits if not wait),
        }
        kept = {key: count for key, count in status.items() if count or key in ("replicas", "observedGeneration")}
        self.set_status(SETS, replica_set, kept)
        return min(filter(None, waits), default=None)

    def _active(self, replica_set: Object) -> list[Object]:
        """Its pods, without those that have ended or are leaving: their successors don't wait for them."""
        return [
            pod
            for pod in self.store.list("pods", namespace_of(replica_set))[0]
            if (controller_of(pod) or {}).get("uid") == meta(replica_set)["uid"]
            and not meta(pod).get("deletionTimestamp")
            and child(pod, "status").get("phase") not in ("Succeeded", "Failed")
        ]

    def _event(self, replica_set: Object, reason: str, words: str) -> None:
        self.events.record(replica_set, "Normal", reason, words, component=NAME)


def _new_pod(replica_set: Object, owner: Object) -> Object:
    template = copy.deepcopy(child(replica_set, "spec", "template"))
    kept = {key: part for key, part in child(template, "metadata").items() if key in ("labels", "annotations")}
    own = {"generateName": f"{name_of(replica_set)}-", "namespace": namespace_of(replica_set)}
    return {"metadata": {**kept, **own, "ownerReferences": [owner]}, "spec": template["spec"]}


def _worth(pod: Object) -> tuple[bool, bool, bool, float]:
    """Who goes first where there are too many: without a node, not running, not ready, the youngest."""
    running = child(pod, "status").get("phase") == "Running"
    age = -parse_time(meta(pod)["creationTimestamp"]).timestamp()
    return bool(child(pod, "spec").get("nodeName")), running, is_ready(pod), age


def _unavailable_for(pod: Object, spec: Object) -> float:
    """Seconds until the pod, Ready now, has been so for minReadySeconds."""
    since = (condition(pod, "Ready") or {}).get("lastTransitionTime")
    passed = (datetime.now(UTC) - parse_time(since)).total_seconds() if since else 0.0
    return max(0.0, float(spec.get("minReadySeconds") or 0) - passed)
