"""Handling of nodes whose kubelet stops sending heartbeats: mark them Unknown, taint them and evict their pods."""

from typing import Any, ClassVar

from zktui.demo.controllers.base import Controller
from zktui.demo.controllers.node_heartbeat import LEASE_NAMESPACE, LEASES
from zktui.demo.storage.store import deep_copy
from zktui.demo.storage.times import format_now, measure_age
from zktui.demo.storage.unstructured import (
    JsonObject,
    find_condition,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_ready,
)

NODE_MONITOR_GRACE_PERIOD = 50.0
"""The seconds without a Lease renewal before a node is Unknown. This is the default since Kubernetes 1.32."""
NODE_MONITOR_PERIOD = 5.0
"""The seconds between two checks of the nodes."""
UNREACHABLE_TAINT = "node.kubernetes.io/unreachable"
OUT_OF_SERVICE_TAINT = "node.kubernetes.io/out-of-service"
STATUS_UNKNOWN_MESSAGE = "Kubelet stopped posting node status."
_FOREVER = 1e9
"""The seconds for which a pod tolerates a taint that never evicts it."""


class NodeLifecycleController(Controller):
    """Combines the node lifecycle controller, taint eviction, and pod garbage collection on out-of-service nodes."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({"nodes"})

    def reconcile(self) -> float | None:
        requeue_after = NODE_MONITOR_PERIOD
        for node in self.store.list("nodes")[0]:
            heartbeat_age = self._get_heartbeat_age(node)
            if heartbeat_age is not None:
                is_silent = heartbeat_age >= NODE_MONITOR_GRACE_PERIOD
                if is_silent and not _is_unknown(node):
                    self._mark_unreachable(node)
                elif not is_silent and _is_unknown(node):
                    self._mark_reachable(node)

            if any(taint["effect"] == "NoExecute" for taint in get_list(node, "spec", "taints")):
                latest = self.store.get("nodes", "", get_name(node))
                requeue_after = min(requeue_after, self._evict_tainted_pods(latest))
        return requeue_after

    def _get_heartbeat_age(self, node: JsonObject) -> float | None:
        """Return the seconds since the node's Lease was renewed, or None if it has no Lease yet."""
        lease = self.store.find(LEASES, LEASE_NAMESPACE, get_name(node))
        renewed = get_map(lease or {}, "spec").get("renewTime")
        return measure_age(renewed) if renewed else None

    def _mark_unreachable(self, node: JsonObject) -> None:
        status = deep_copy(get_map(node, "status"))
        for entry in get_list(status, "conditions"):
            entry.update(
                status="Unknown",
                reason="NodeStatusUnknown",
                message=STATUS_UNKNOWN_MESSAGE,
                lastTransitionTime=format_now(),
            )
        self.set_status("nodes", node, status)

        def add_taints(latest: JsonObject) -> None:
            effects = ("NoSchedule", "NoExecute")
            added = [{"key": UNREACHABLE_TAINT, "effect": effect, "timeAdded": format_now()} for effect in effects]
            latest["spec"]["taints"] = [*_get_other_taints(latest), *added]

        self.store.modify("nodes", "", get_name(node), add_taints)
        message = f"Node {get_name(node)} status is now: NodeNotReady"
        self.events.record(node, "Normal", "NodeNotReady", message, component="node-controller")

        for pod in self._list_pods(node):
            if is_ready(pod):
                self._mark_pod_unready(pod)

    def _mark_pod_unready(self, pod: JsonObject) -> None:
        status = deep_copy(get_map(pod, "status"))
        for entry in get_list(status, "conditions"):
            if entry["type"] == "Ready":
                entry.update(status="False", lastTransitionTime=format_now())
        self.set_status("pods", pod, status)

    def _mark_reachable(self, node: JsonObject) -> None:
        """Restore the node's conditions and remove its unreachable taints after its kubelet has recovered."""
        status = deep_copy(get_map(node, "status"))
        for entry in get_list(status, "conditions"):
            entry.update(status="False", lastHeartbeatTime=format_now(), lastTransitionTime=format_now())
            if entry["type"] == "Ready":
                entry.update(status="True", reason="KubeletReady", message="kubelet is posting ready status")
        self.set_status("nodes", node, status)

        def remove_taints(latest: JsonObject) -> None:
            latest["spec"]["taints"] = _get_other_taints(latest)
            if not latest["spec"]["taints"]:
                del latest["spec"]["taints"]

        self.store.modify("nodes", "", get_name(node), remove_taints)

    def _evict_tainted_pods(self, node: JsonObject) -> float:
        """Delete the pods that no longer tolerate the node's taints. Return the seconds until the next check."""
        requeue_after = NODE_MONITOR_PERIOD
        taints = get_list(node, "spec", "taints")
        out_of_service = any(taint["key"] == OUT_OF_SERVICE_TAINT for taint in taints)

        for pod in self._list_pods(node):
            remaining = min((_get_remaining_toleration(pod, taint) for taint in taints), default=_FOREVER)
            if get_meta(pod).get("deletionTimestamp") is None and remaining <= 0:
                message = f"Marking for deletion Pod {get_namespace(pod)}/{get_name(pod)}"
                self.events.record(
                    pod, "Normal", "TaintManagerEviction", message, component="taint-eviction-controller"
                )
                self.store.delete("pods", get_namespace(pod), get_name(pod))
            still_exists = self.store.find("pods", get_namespace(pod), get_name(pod)) is not None
            if still_exists and out_of_service and not is_ready(node) and remaining <= 0:
                self.store.delete("pods", get_namespace(pod), get_name(pod), grace_seconds=0)
            requeue_after = min(requeue_after, max(remaining, 0.1))
        return requeue_after

    def _list_pods(self, node: JsonObject) -> list[JsonObject]:
        return self.store.list("pods", field_selector=f"spec.nodeName={get_name(node)}")[0]


def _get_other_taints(node: JsonObject) -> list[Any]:
    return [taint for taint in get_list(node, "spec", "taints") if taint["key"] != UNREACHABLE_TAINT]


def _is_unknown(node: JsonObject) -> bool:
    ready = find_condition(node, "Ready")
    return ready is not None and ready["status"] == "Unknown" and ready.get("message") == STATUS_UNKNOWN_MESSAGE


def _get_remaining_toleration(pod: JsonObject, taint: JsonObject) -> float:
    """Return the seconds for which the pod still tolerates the taint."""
    if taint["effect"] != "NoExecute":
        return _FOREVER
    tolerated_seconds = 0.0
    for toleration in get_list(pod, "spec", "tolerations"):
        if _matches_no_execute_taint(toleration, taint):
            seconds = toleration.get("tolerationSeconds")
            tolerated_seconds = _FOREVER if seconds is None else max(tolerated_seconds, float(seconds))

    taint_age = measure_age(taint["timeAdded"]) if taint.get("timeAdded") else 0.0
    return tolerated_seconds - taint_age


def _matches_no_execute_taint(toleration: JsonObject, taint: JsonObject) -> bool:
    if toleration.get("effect") not in (None, "", "NoExecute"):
        return False
    if not toleration.get("key"):
        return True
    value_matches = toleration.get("operator") == "Exists" or toleration.get("value", "") == taint.get("value", "")
    return toleration["key"] == taint["key"] and value_matches
