"""The disruption controller, which computes the status of PDBs with Kubernetes' arithmetic."""

from datetime import UTC, datetime, timedelta
from typing import ClassVar

from zktui.demo.controllers.base import Controller
from zktui.demo.storage.quantity import resolve_percentage
from zktui.demo.storage.resources import RESOURCES_BY_KIND
from zktui.demo.storage.selectors import matches_selector
from zktui.demo.storage.times import format_now, parse_time
from zktui.demo.storage.unstructured import (
    JsonObject,
    find_condition,
    get_controller_ref,
    get_labels,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_ready,
    is_terminating,
)

PDB_RESOURCE = "poddisruptionbudgets.policy"
DELETION_TIMEOUT = timedelta(minutes=2)
"""How long an allowed eviction counts against the PDB while its pod has not started to terminate."""
SCALABLE_RESOURCES = ("statefulsets.apps", "replicasets.apps", "deployments.apps")


class ControllerNotFoundError(Exception):
    """The scale of a pod's controller cannot be determined. The message is that of Kubernetes."""


class DisruptionController(Controller):
    """Reconciles the status of every PodDisruptionBudget."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({PDB_RESOURCE, "pods", *SCALABLE_RESOURCES})

    def reconcile(self) -> float | None:
        delays: list[float] = []
        for budget in self.store.list(PDB_RESOURCE)[0]:
            requeue_after = self._sync_pdb(budget)
            if requeue_after is not None:
                delays.append(requeue_after)
        return min(delays, default=None)

    def _sync_pdb(self, budget: JsonObject) -> float | None:
        spec = get_map(budget, "spec")
        pods = [
            pod
            for pod in self.store.list("pods", get_namespace(budget))[0]
            if matches_selector(spec.get("selector"), get_labels(pod))
        ]
        try:
            expected, desired = self._get_expected_pod_count(spec, pods)
        except ControllerNotFoundError as exc:
            self._fail_safe(budget, str(exc))
            return None

        disrupted_pods, requeue_after = self._build_disrupted_pods(budget, pods)
        healthy = sum(
            1 for pod in pods if is_ready(pod) and not is_terminating(pod) and get_name(pod) not in disrupted_pods
        )
        allowed = max(healthy - desired, 0) if expected > 0 else 0

        generation = int(get_meta(budget).get("generation", 1))
        reason = "SufficientPods" if allowed else "InsufficientPods"
        status: JsonObject = {
            "observedGeneration": generation,
            "currentHealthy": healthy,
            "desiredHealthy": desired,
            "expectedPods": expected,
            "disruptionsAllowed": allowed,
            "conditions": [_build_condition(budget, reason, message="", generation=generation)],
        }
        if disrupted_pods:
            status["disruptedPods"] = disrupted_pods
        self.set_status(PDB_RESOURCE, budget, status)
        return requeue_after

    def _fail_safe(self, budget: JsonObject, reason: str) -> None:
        """Allow no disruptions and leave the other status fields unchanged, so observedGeneration may stay stale."""
        message = f"Failed to calculate the number of expected pods: {reason}"
        self.events.record(budget, "Warning", "CalculateExpectedPodCountFailed", message, component="controllermanager")
        observed_generation = int(get_map(budget, "status").get("observedGeneration") or 0)
        failed_condition = _build_condition(budget, "SyncFailed", reason, observed_generation)
        status = {**get_map(budget, "status"), "disruptionsAllowed": 0, "conditions": [failed_condition]}
        self.set_status(PDB_RESOURCE, budget, status)

    def _get_expected_pod_count(self, spec: JsonObject, pods: list[JsonObject]) -> tuple[int, int]:
        """Return expectedPods and desiredHealthy, or raise `ControllerNotFoundError`.

        Both depend on the scale of the pods' controllers, unless minAvailable is an integer.
        """
        min_available = spec.get("minAvailable")
        max_unavailable = spec.get("maxUnavailable")
        if max_unavailable is not None:
            expected = self._get_expected_scale(pods)
            return expected, max(expected - resolve_percentage(max_unavailable, expected), 0)
        if isinstance(min_available, str):
            expected = self._get_expected_scale(pods)
            return expected, resolve_percentage(min_available, expected)
        return len(pods), int(min_available or 0)

    def _get_expected_scale(self, pods: list[JsonObject]) -> int:
        """Return the total replicas of these pods' controllers. Pods without a controller are ignored.

        A ReplicaSet that belongs to a Deployment counts as that Deployment, which has two ReplicaSets during a rollout.
        Raise `ControllerNotFoundError` for a controller that is deleted or has no scale.
        """
        total = 0
        visited = set[str]()
        for pod in pods:
            owner = get_controller_ref(pod)
            if owner is None or owner["uid"] in visited:
                continue
            visited.add(owner["uid"])

            workload = self._find_scalable_owner(owner, get_namespace(pod))
            parent_ref = get_controller_ref(workload) if workload is not None else None
            if parent_ref is not None and parent_ref["kind"] == "Deployment":
                if parent_ref["uid"] in visited:
                    continue
                visited.add(parent_ref["uid"])
                workload = self._find_scalable_owner(parent_ref, get_namespace(pod))

            if workload is None:
                raise ControllerNotFoundError(f'found no controllers for pod "{get_name(pod)}"')
            total += int(get_map(workload, "spec").get("replicas", 1))
        return total

    def _find_scalable_owner(self, owner: JsonObject, namespace: str) -> JsonObject | None:
        """Return the owner object, or None if it is deleted.

        Raise `ControllerNotFoundError` if its kind is not served or has no scale subresource.
        """
        resource = RESOURCES_BY_KIND.get((owner["apiVersion"], owner["kind"]))
        if resource is None:
            raise ControllerNotFoundError(f'no matches for kind "{owner["kind"]}" in version "{owner["apiVersion"]}"')
        if resource.find_subresource("scale") is None:
            raise ControllerNotFoundError(f"{resource.key} does not implement the scale subresource")
        workload = self.store.find(resource.key, namespace, owner["name"])
        return workload if workload is not None and get_meta(workload)["uid"] == owner["uid"] else None

    def _build_disrupted_pods(self, budget: JsonObject, pods: list[JsonObject]) -> tuple[dict[str, str], float | None]:
        """Return the evicted pods that are not terminating yet, and the seconds until the next of them expires."""
        pods_by_name = {get_name(pod): pod for pod in pods}
        disrupted_pods: dict[str, str] = {}
        delays: list[float] = []
        for name, evicted_at in get_map(budget, "status", "disruptedPods").items():
            pod = pods_by_name.get(name)
            if pod is None or is_terminating(pod):
                continue
            remaining = (parse_time(evicted_at) + DELETION_TIMEOUT - datetime.now(UTC)).total_seconds()
            if remaining > 0:
                disrupted_pods[name] = evicted_at
                delays.append(remaining)
            else:
                message = "Pod was expected by PDB to be deleted but it wasn't"
                self.events.record(pod, "Warning", "NotDeleted", message, component="controllermanager")
        return disrupted_pods, min(delays, default=None)


def _build_condition(budget: JsonObject, reason: str, message: str, generation: int) -> JsonObject:
    """Build the DisruptionAllowed condition, keeping its transition time if the status has not changed."""
    status = "True" if reason == "SufficientPods" else "False"
    previous = find_condition(budget, "DisruptionAllowed")
    unchanged = previous is not None and previous.get("status") == status
    return {
        "type": "DisruptionAllowed",
        "status": status,
        "reason": reason,
        "message": message,
        "observedGeneration": generation,
        "lastTransitionTime": previous["lastTransitionTime"] if previous is not None and unchanged else format_now(),
    }
