"""The `pods/eviction` subresource, with every response of the real handler.

The checks follow Kubernetes' eviction REST storage, in the same order: pods that can ignore PDBs, the number of PDBs,
unready pods, and the PDB's status. Preconditions are checked only at the deletion, after the PDB was decremented.
"""

from zktui.demo.apiserver.request_info import DeleteOptions
from zktui.demo.storage import errors
from zktui.demo.storage.deletion import check_preconditions
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.resources import RESOURCES_BY_KEY
from zktui.demo.storage.selectors import matches_selector
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import (
    JsonObject,
    find_condition,
    get_labels,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_ready,
    is_terminating,
)

PDB_RESOURCE = "poddisruptionbudgets.policy"
MAX_DISRUPTED_PODS = 2000
PDB_VIOLATION_MESSAGE = "Cannot evict pod as it would violate the pod's disruption budget."
MULTIPLE_PDBS_MESSAGE = (
    "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."
)


def evict(store: ObjectStore, namespace: str, name: str, options: DeleteOptions) -> JsonObject:
    """Evict the pod and return the success Status (201). A dry run checks everything and changes nothing.

    Every rejection raises an `ApiError`:
    - 403 if the PDB's status is invalid
    - 404 if the pod does not exist
    - 409 if a precondition fails
    - 429, with the cause DisruptionBudget, if the PDB does not allow the eviction
    - 500 if more than one PDB selects the pod
    """
    pod = store.get("pods", namespace, name)
    budget = None if can_ignore_pdb(pod) else _find_pdb(store, pod)
    if budget is not None and not _can_evict_unhealthy(pod, budget):
        _check_and_decrement(store, pod, budget, dry_run=options.dry_run)
    _mark_and_delete(store, pod, options)
    return errors.build_success_status(code=201)


def can_ignore_pdb(pod: JsonObject) -> bool:
    """Return whether the pod is pending, finished or terminating, and so is deleted without a PDB check."""
    phase = get_map(pod, "status").get("phase")
    return phase in ("Succeeded", "Failed", "Pending") or is_terminating(pod)


def _find_pdb(store: ObjectStore, pod: JsonObject) -> JsonObject | None:
    """Return the only PDB that selects the pod, or None. Raise a 500 if there are several.

    An empty selector matches every pod, and a missing selector matches none.
    """
    budgets = [
        budget
        for budget in store.list(PDB_RESOURCE, get_namespace(pod))[0]
        if matches_selector(get_map(budget, "spec").get("selector"), get_labels(pod))
    ]
    if len(budgets) > 1:
        raise ApiError(500, reason="", message=MULTIPLE_PDBS_MESSAGE)
    return budgets[0] if budgets else None


def _can_evict_unhealthy(pod: JsonObject, budget: JsonObject) -> bool:
    """Return whether the pod is unready and can be evicted without decrementing the PDB.

    This holds under the AlwaysAllow policy, or while enough other pods are healthy.
    """
    if is_ready(pod):
        return False
    if get_map(budget, "spec").get("unhealthyPodEvictionPolicy") == "AlwaysAllow":
        return True
    status = get_map(budget, "status")
    desired = int(status.get("desiredHealthy") or 0)
    return int(status.get("currentHealthy") or 0) >= desired > 0


def _build_pdb_violation_error(cause: str, retry_after: int) -> ApiError:
    causes: list[JsonObject] = [{"reason": "DisruptionBudget", "message": cause}]
    return errors.new_too_many_requests(PDB_VIOLATION_MESSAGE, retry_after, causes)


def _check_and_decrement(store: ObjectStore, pod: JsonObject, budget: JsonObject, *, dry_run: bool) -> None:
    """Check the PDB, decrement its allowed disruptions and add the pod to `disruptedPods`. Raise a 429 or 403."""
    name = get_name(budget)
    status = get_map(budget, "status")
    allowed = int(status.get("disruptionsAllowed") or 0)
    if int(status.get("observedGeneration") or 0) < int(get_meta(budget).get("generation") or 0):
        raise _build_pdb_violation_error(
            f"The disruption budget {name} is still being processed by the server.", retry_after=10
        )
    if allowed < 0:
        raise errors.new_forbidden("poddisruptionbudget.policy", name, "pdb disruptions allowed is negative")
    if len(get_map(status, "disruptedPods")) > MAX_DISRUPTED_PODS:
        reason = "DisruptedPods map too big - too many evictions not confirmed by PDB controller"
        raise errors.new_forbidden("poddisruptionbudget.policy", name, reason)
    if allowed == 0:
        raise _build_pdb_violation_error(_describe_exhausted_pdb(budget), retry_after=0)
    if dry_run:
        return

    def decrement(latest: JsonObject) -> None:
        latest["status"]["disruptionsAllowed"] = allowed - 1
        latest["status"]["disruptedPods"] = {**get_map(status, "disruptedPods"), get_name(pod): format_now()}
        if allowed == 1:
            update_disruption_allowed_condition(latest)

    store.modify(PDB_RESOURCE, get_namespace(budget), name, decrement, status=True)


def _describe_exhausted_pdb(budget: JsonObject) -> str:
    """Return the message of the 429 cause for a PDB that allows no disruptions."""
    name = get_name(budget)
    status = get_map(budget, "status")
    allowed_condition = find_condition(budget, "DisruptionAllowed") or {}
    message = allowed_condition.get("message") if allowed_condition.get("status") == "False" else None
    if message and allowed_condition.get("reason") == "SyncFailed":
        return f"The disruption budget {name} does not allow evicting pods currently because it failed sync: {message}"

    current = int(status.get("currentHealthy") or 0)
    desired = int(status.get("desiredHealthy") or 0)
    if current <= desired:
        return f"The disruption budget {name} needs {desired} healthy pods and has {current} currently"
    if message:
        reason = allowed_condition.get("reason", "")
        return f"The disruption budget {name} does not allow evicting pods currently ({reason}): {message}"
    return f"The disruption budget {name} does not allow evicting pods currently"


def update_disruption_allowed_condition(budget: JsonObject) -> None:
    """Set the PDB's DisruptionAllowed condition in place, from its `disruptionsAllowed`."""
    sufficient = int(budget["status"].get("disruptionsAllowed") or 0) > 0
    conditions = budget["status"].setdefault("conditions", [])
    desired: JsonObject = {
        "type": "DisruptionAllowed",
        "status": "True" if sufficient else "False",
        "reason": "SufficientPods" if sufficient else "InsufficientPods",
        "message": "",
        "observedGeneration": int(budget["status"].get("observedGeneration") or 0),
    }

    existing = next((entry for entry in conditions if entry.get("type") == "DisruptionAllowed"), None)
    if existing is None:
        conditions.append({**desired, "lastTransitionTime": format_now()})
        return
    if existing.get("status") != desired["status"]:
        existing["lastTransitionTime"] = format_now()
    existing.update(desired)


def _mark_and_delete(store: ObjectStore, pod: JsonObject, options: DeleteOptions) -> None:
    """Add the DisruptionTarget condition to the pod and delete the pod. Raise a 409 if a precondition fails."""
    namespace = get_namespace(pod)
    name = get_name(pod)
    check_preconditions(RESOURCES_BY_KEY["pods"], pod, options.preconditions)
    if options.dry_run:
        return
    target_condition = {
        "type": "DisruptionTarget",
        "status": "True",
        "reason": "EvictionByEvictionAPI",
        "message": "Eviction API: evicting",
        "lastProbeTime": None,
        "lastTransitionTime": format_now(),
    }

    def add_condition(latest: JsonObject) -> None:
        conditions = latest["status"].setdefault("conditions", [])
        if not any(entry["type"] == "DisruptionTarget" for entry in conditions):
            conditions.append(target_condition)

    store.modify("pods", namespace, name, add_condition, status=True)
    store.delete("pods", namespace, name, grace_seconds=options.grace_seconds, propagation=options.propagation)
