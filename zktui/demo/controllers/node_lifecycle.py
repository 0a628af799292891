"""Handling of nodes whose kubelet stops sending heartbeats: mark them Unknown, taint them and evict their pods."""

from __future__ import annotations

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


class NodeLifecycleController(Controller):
    """Combines the node lifecycle controller, taint eviction, and pod garbage collection on out-of-service nodes."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({"nodes"})

    def reconcile(self) -> float | None:
        requeue_after = NODE_MONITOR_PERIOD
        for node in self.store.list("nodes")[0]:
            heartbeat_age = self._get_heartbeat_age(node)
            unknown = _is_unknown(node)
            if heartbeat_age is not None and heartbeat_age >= NODE_MONITOR_GRACE_PERIOD and not unknown:
                self._mark_unreachable(node)
            elif heartbeat_age is not None and heartbeat_age < NODE_MONITOR_GRACE_PERIOD and unknown:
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
                conditions = [
                    {**entry, "status": "False", "lastTransitionTime": format_now()}
                    if entry["type"] == "Ready"
                    else entry
                    for entry in get_list(pod, "status", "conditions")
                ]
                self.set_status("pods", pod, {**get_map(pod, "status"), "conditions": conditions})

    def _mark_reachable(self, node: JsonObject) -> None:
        """Restore the node's conditions and remove its unreachable taints after its kubelet has recovered."""
        status = deep_copy(get_map(node, "status"))
        for entry in get_list(status, "conditions"):
            is_ready_condition = entry["type"] == "Ready"
            ready_fields = (
                {"reason": "KubeletReady", "message": "kubelet is posting ready status"} if is_ready_condition else {}
            )
            entry.update(
                status="True" if is_ready_condition else "False",
                lastHeartbeatTime=format_now(),
                lastTransitionTime=format_now(),
                **ready_fields,
            )
        self.set_status("nodes", node, status)

        def remove_taints(latest: JsonObject) -> None:
            latest["spec"]["taints"] = _get_other_taints(latest)
            if not latest["spec"]["taints"]:
                del latest["spec"]["taints"]

        self.store.modify("nodes", "", get_name(node), remove_taints)

    def _evict_tainted_pods(self, node: JsonObject) -> float:
        """Delete the pods that no longer tolerate the node's taints. Return the seconds until the next check."""
        requeue_after = NODE_MONITOR_PERIOD
        out_of_service = any(taint["key"] == OUT_OF_SERVICE_TAINT for taint in get_list(node, "spec", "taints"))
        for pod in self._list_pods(node):
            remaining = min(
                (_get_remaining_toleration(pod, taint) for taint in get_list(node, "spec", "taints")), default=1e9
            )
            if get_meta(pod).get("deletionTimestamp") is None and remaining <= 0:
                message = f"Marking for deletion Pod {get_namespace(pod)}/{get_name(pod)}"
                self.events.record(
                    pod, "Normal", "TaintManagerEviction", message, component="taint-eviction-controller"
                )
                self.store.delete("pods", get_namespace(pod), get_name(pod))
            if out_of_service and not is_ready(node) and remaining <= 0:
                self.store.delete("pods", get_namespace(pod), get_name(pod), grace_seconds=0)
            requeue_after = min(requeue_after, max(remaining, 0.1))
        return requeue_after

    def _list_pods(self, node: JsonObject) -> list[JsonObject]:
        return self.store.list("pods", None, "", f"spec.nodeName={get_name(node)}")[0]


def _get_other_taints(node: JsonObject) -> list[Any]:
    return [taint for taint in get_list(node, "spec", "taints") if taint["key"] != UNREACHABLE_TAINT]


def _is_unknown(node: JsonObject) -> bool:
    ready = find_condition(node, "Ready")
    return ready is not None and ready["status"] == "Unknown" and ready.get("message") == STATUS_UNKNOWN_MESSAGE


def _get_remaining_toleration(pod: JsonObject, taint: JsonObject) -> float:
    """Return the seconds for which the pod still tolerates the taint."""
    if taint["effect"] != "NoExecute":
        return 1e9
    tolerated_seconds = 0.0
    for toleration in get_list(pod, "spec", "tolerations"):
        key = toleration.get("key")
        value_matches = toleration.get("operator") == "Exists" or toleration.get("value", "") == taint.get("value", "")
        if toleration.get("effect") in (None, "", "NoExecute") and (not key or (key == taint["key"] and value_matches)):
            seconds = toleration.get("tolerationSeconds")
            tolerated_seconds = 1e9 if seconds is None else max(tolerated_seconds, float(seconds))
    return tolerated_seconds - (measure_age(taint["timeAdded"]) if taint.get("timeAdded") else 0.0)
