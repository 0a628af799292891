"""The scheduler, which binds pods to nodes or reports in kube-scheduler's wording why no node fits."""

from collections import Counter
from decimal import Decimal
from typing import ClassVar, NamedTuple

from zktui.demo.controllers.base import Controller
from zktui.demo.controllers.pv_binder import STORAGE_CLASS
from zktui.demo.controllers.scheduler_filters import (
    FilterFailure,
    NodeInfo,
    find_anti_affinity_domains,
    find_spread_limits,
    run_filters,
    sum_requests,
)
from zktui.demo.controllers.scheduler_scores import find_preferred_nodes
from zktui.demo.kubelet.volumes import get_claim_name
from zktui.demo.storage.store import deep_copy
from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import (
    JsonObject,
    find_condition,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_finished,
    is_terminating,
)

SCHEDULER_NAME = "default-scheduler"
PREEMPTION_NOT_HELPFUL_MESSAGE = "Preemption is not helpful for scheduling"
NO_VICTIMS_MESSAGE = "No preemption victims found for incoming pod"


class _UnusableClaim(NamedTuple):
    """A PVC that prevents its pod from being scheduled."""

    reason: str
    will_be_bound: bool = False


class Scheduler(Controller):
    """Binds each pending pod to the feasible node that best suits its preferred pod affinities and spread.

    Among equals, it chooses by the fewest pods, then by the least requested CPU, then by name.
    """

    watched_resources: ClassVar[frozenset[str]] = frozenset(
        {"pods", "nodes", "persistentvolumeclaims", "persistentvolumes"}
    )

    def reconcile(self) -> float | None:
        for pod in self.store.list("pods", field_selector="spec.nodeName=")[0]:
            pending = get_map(pod, "status").get("phase") == "Pending" and not is_terminating(pod)
            if (
                pending
                and get_map(pod, "spec").get("schedulerName") == SCHEDULER_NAME
                and not get_list(pod, "spec", "schedulingGates")
            ):
                self._schedule_one(pod)
        return None

    def _schedule_one(self, pod: JsonObject) -> None:
        nodes = self.store.list("nodes")[0]
        if (claim := self._find_unusable_claim(pod)) is not None:
            if not claim.will_be_bound:
                self._mark_unschedulable(pod, f"0/{len(nodes)} nodes are available: {claim.reason}.")
            return

        node_infos = self._build_node_infos(nodes)
        volumes = self._get_volumes(pod)
        excluded_domains = find_anti_affinity_domains(pod, node_infos)
        spread_limits = find_spread_limits(pod, node_infos)
        failures: list[FilterFailure] = []
        feasible: list[NodeInfo] = []
        for node_info in node_infos:
            failure = run_filters(
                pod,
                node_info,
                node_infos,
                volumes=volumes,
                excluded_domains=excluded_domains,
                spread_limits=spread_limits,
            )
            if failure is None:
                feasible.append(node_info)
            else:
                failures.append(failure)

        if feasible:
            preferred = find_preferred_nodes(pod, feasible, node_infos)
            self._bind(pod, min(preferred, key=_rank_node))
        else:
            self._mark_unschedulable(pod, format_fit_error(len(nodes), failures))

    def _build_node_infos(self, nodes: list[JsonObject]) -> list[NodeInfo]:
        pods_by_node: dict[str, list[JsonObject]] = {get_name(node): [] for node in nodes}
        for pod in self.store.list("pods")[0]:
            node_name = get_map(pod, "spec").get("nodeName")
            if node_name in pods_by_node and not is_finished(pod):
                pods_by_node[node_name].append(pod)
        return [NodeInfo(node, pods_by_node[get_name(node)]) for node in nodes]

    def _find_unusable_claim(self, pod: JsonObject) -> _UnusableClaim | None:
        if self._awaits_ephemeral_claim(pod):
            return _UnusableClaim("waiting for ephemeral volume controller", will_be_bound=True)
        for name, claim in self._get_claims(pod):
            if claim is None:
                return _UnusableClaim(f'persistentvolumeclaim "{name}" not found')
            if is_terminating(claim):
                return _UnusableClaim(f'persistentvolumeclaim "{name}" is being deleted')
            if get_map(claim, "status").get("phase") != "Bound":
                provisionable = get_map(claim, "spec").get("storageClassName") in (None, STORAGE_CLASS)
                return _UnusableClaim("pod has unbound immediate PersistentVolumeClaims", will_be_bound=provisionable)
        return None

    def _awaits_ephemeral_claim(self, pod: JsonObject) -> bool:
        """Return whether a generic ephemeral volume has no PVC yet, or still has that of an earlier pod."""
        names = [get_claim_name(pod, volume) for volume in get_list(pod, "spec", "volumes") if "ephemeral" in volume]
        return any(name in names and not _is_owned_by(claim or {}, pod) for name, claim in self._get_claims(pod))

    def _get_claims(self, pod: JsonObject) -> list[tuple[str, JsonObject | None]]:
        """Return the name of each of the pod's PVCs with the PVC itself, or with None if it does not exist."""
        names = filter(None, (get_claim_name(pod, volume) for volume in get_list(pod, "spec", "volumes")))
        return [(name, self.store.find("persistentvolumeclaims", get_namespace(pod), name)) for name in names]

    def _get_volumes(self, pod: JsonObject) -> list[JsonObject | None]:
        """Return the volumes that the pod's PVCs are bound to, with None for a deleted volume."""
        names = [get_map(claim or {}, "spec").get("volumeName") for _, claim in self._get_claims(pod)]
        return [self.store.find("persistentvolumes", "", name) for name in names if name]

    def _bind(self, pod: JsonObject, node_info: NodeInfo) -> None:
        node = get_name(node_info.node)
        updated = deep_copy(pod)
        updated["spec"]["nodeName"] = node
        stored = deep_copy(self.store.update("pods", updated))
        conditions = [entry for entry in get_list(stored, "status", "conditions") if entry["type"] != "PodScheduled"]
        conditions.append(
            {"type": "PodScheduled", "status": "True", "lastProbeTime": None, "lastTransitionTime": format_now()}
        )
        self.set_status("pods", stored, {**get_map(stored, "status"), "conditions": conditions})
        message = f"Successfully assigned {get_namespace(pod)}/{get_name(pod)} to {node}"
        self.events.record(pod, "Normal", "Scheduled", message, component=SCHEDULER_NAME)

    def _mark_unschedulable(self, pod: JsonObject, message: str) -> None:
        previous = find_condition(pod, "PodScheduled")
        if previous is not None and previous.get("message") == message:
            return
        transition_time = (
            previous["lastTransitionTime"] if previous is not None and previous["status"] == "False" else format_now()
        )
        condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
        conditions = [entry for entry in get_list(pod, "status", "conditions") if entry["type"] != "PodScheduled"]
        conditions.append({**condition, "lastProbeTime": None, "lastTransitionTime": transition_time})
        self.set_status("pods", pod, {**get_map(pod, "status"), "conditions": conditions})
        self.events.record(pod, "Warning", "FailedScheduling", message, component=SCHEDULER_NAME)


def _is_owned_by(claim: JsonObject, pod: JsonObject) -> bool:
    return any(owner["uid"] == get_meta(pod)["uid"] for owner in get_list(claim, "metadata", "ownerReferences"))


def _rank_node(node_info: NodeInfo) -> tuple[int, Decimal, str]:
    used = sum((sum_requests(pod, "cpu") for pod in node_info.pods), Decimal(0))
    return len(node_info.pods), used, get_name(node_info.node)


def format_fit_error(node_count: int, failures: list[FilterFailure]) -> str:
    """Format the message of kube-scheduler's FitError, including the outcome of preemption."""
    if not node_count:
        return "no nodes available to schedule pods"
    reasons = Counter(reason for failure in failures for reason in failure.reasons)
    preemption = Counter(
        NO_VICTIMS_MESSAGE if failure.resolvable else PREEMPTION_NOT_HELPFUL_MESSAGE for failure in failures
    )
    return (
        f"0/{node_count} nodes are available: {_format_histogram(reasons)}. "
        f"preemption: 0/{node_count} nodes are available: {_format_histogram(preemption)}."
    )


def _format_histogram(counts: Counter[str]) -> str:
    return ", ".join(sorted(f"{count} {reason}" for reason, count in counts.items()))
