"""The ReplicaSet controller, which keeps the desired number of pods and gives each a new name."""

import copy
from datetime import UTC, datetime
from typing import ClassVar

from zktui.demo.controllers.adoption import adopt_orphans
from zktui.demo.controllers.base import Controller, build_controller_ref
from zktui.demo.kubelet import fake_pods
from zktui.demo.storage.times import parse_time
from zktui.demo.storage.unstructured import (
    JsonObject,
    find_condition,
    get_controller_uid,
    get_labels,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_finished,
    is_ready,
    is_terminating,
)

REPLICA_SETS = "replicasets.apps"
COMPONENT = "replicaset-controller"


class ReplicaSetController(Controller):
    """Reconciles the pods and the status of every ReplicaSet, except that of the fake pods."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({REPLICA_SETS, "pods"})

    def reconcile(self) -> float | None:
        replica_sets = [
            rs
            for rs in self.store.list(REPLICA_SETS)[0]
            if not is_terminating(rs) and get_namespace(rs) != fake_pods.FAKE_POD_NAMESPACE
        ]
        delays = [self._sync_replica_set(rs) for rs in replica_sets]
        return min(filter(None, delays), default=None)

    def _sync_replica_set(self, replica_set: JsonObject) -> float | None:
        """Reconcile the pods and write the status.

        Return the seconds until the next Ready pod becomes available, or None if no pod is waiting for that.
        """
        namespace = get_namespace(replica_set)
        spec = get_map(replica_set, "spec")
        owner_ref = build_controller_ref("ReplicaSet", replica_set)
        adopt_orphans(self.store, "pods", replica_set, owner_ref)

        active = self._list_active_pods(replica_set)
        for _ in range(int(spec["replicas"]) - len(active)):
            pod = self.store.create("pods", _build_pod(replica_set, owner_ref))
            self._record_event(replica_set, "SuccessfulCreate", f"Created pod: {get_name(pod)}")
        surplus = max(len(active) - int(spec["replicas"]), 0)
        for pod in sorted(active, key=_rank_for_deletion)[:surplus]:
            self.store.delete("pods", namespace, get_name(pod), preconditions={"uid": get_meta(pod)["uid"]})
            self._record_event(replica_set, "SuccessfulDelete", f"Deleted pod: {get_name(pod)}")

        pods = self._list_active_pods(replica_set)
        waits = [_get_availability_delay(pod, spec) for pod in pods if is_ready(pod)]
        template_labels = get_map(spec, "template", "metadata", "labels").items()
        status: JsonObject = {
            "observedGeneration": get_meta(replica_set)["generation"],
            "replicas": len(pods),
            "fullyLabeledReplicas": sum(1 for pod in pods if template_labels <= get_labels(pod).items()),
            "readyReplicas": len(waits),
            "availableReplicas": sum(1 for wait in waits if not wait),
        }
        trimmed = {key: count for key, count in status.items() if count or key in ("replicas", "observedGeneration")}
        self.set_status(REPLICA_SETS, replica_set, trimmed)
        return min(filter(None, waits), default=None)

    def _list_active_pods(self, replica_set: JsonObject) -> list[JsonObject]:
        """Return the ReplicaSet's pods, except finished and terminating ones, which are replaced without waiting."""
        pods, _ = self.store.list("pods", get_namespace(replica_set))
        owned = [pod for pod in pods if get_controller_uid(pod) == get_meta(replica_set)["uid"]]
        return [pod for pod in owned if not is_terminating(pod) and not is_finished(pod)]

    def _record_event(self, replica_set: JsonObject, reason: str, message: str) -> None:
        self.events.record(replica_set, "Normal", reason, message, component=COMPONENT)


def _build_pod(replica_set: JsonObject, owner_ref: JsonObject) -> JsonObject:
    template = copy.deepcopy(get_map(replica_set, "spec", "template"))
    inherited = {key: part for key, part in get_map(template, "metadata").items() if key in ("labels", "annotations")}
    identity = {"generateName": f"{get_name(replica_set)}-", "namespace": get_namespace(replica_set)}
    return {"metadata": {**inherited, **identity, "ownerReferences": [owner_ref]}, "spec": template["spec"]}


def _rank_for_deletion(pod: JsonObject) -> tuple[bool, bool, bool, float]:
    """Return a sort key for scale-down: unscheduled pods first, then not running, then not ready, then the newest."""
    running = get_map(pod, "status").get("phase") == "Running"
    newest_first = -parse_time(get_meta(pod)["creationTimestamp"]).timestamp()
    return bool(get_map(pod, "spec").get("nodeName")), running, is_ready(pod), newest_first


def _get_availability_delay(pod: JsonObject, spec: JsonObject) -> float:
    """Return the seconds until a Ready pod has been Ready for minReadySeconds."""
    ready_since = (find_condition(pod, "Ready") or {}).get("lastTransitionTime")
    elapsed = (datetime.now(UTC) - parse_time(ready_since)).total_seconds() if ready_since else 0.0
    return max(0.0, float(spec.get("minReadySeconds") or 0) - elapsed)
