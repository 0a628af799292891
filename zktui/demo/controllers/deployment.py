"""The Deployment controller, which keeps one ReplicaSet per template and rolls out from one to the next.

The arithmetic follows Kubernetes' deployment controller (`util.NewRSNewReplicas`, `reconcileOldReplicaSets`).
"""

import copy
import hashlib
import json
import math
from typing import Any, ClassVar, cast

from zktui.demo.controllers.adoption import adopt_orphans
from zktui.demo.controllers.base import Controller, build_controller_ref
from zktui.demo.storage.names import NAME_ALPHABET
from zktui.demo.storage.quantity import resolve_percentage
from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import (
    JsonObject,
    find_condition,
    get_controller_uid,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_finished,
    is_terminating,
)

DEPLOYMENTS = "deployments.apps"
REPLICA_SETS = "replicasets.apps"
COMPONENT = "deployment-controller"
TEMPLATE_HASH_LABEL = "pod-template-hash"
REVISION_ANNOTATION = "deployment.kubernetes.io/revision"


class DeploymentController(Controller):
    """Reconciles the ReplicaSets and the status of every Deployment."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({DEPLOYMENTS, REPLICA_SETS, "pods"})

    def reconcile(self) -> float | None:
        for deployment in self.store.list(DEPLOYMENTS)[0]:
            if not is_terminating(deployment):
                self._sync_deployment(deployment)
        return None

    def _sync_deployment(self, deployment: JsonObject) -> None:
        spec = get_map(deployment, "spec")
        adopt_orphans(self.store, REPLICA_SETS, deployment, build_controller_ref("Deployment", deployment))
        if spec.get("paused"):
            replica_sets = self._list_replica_sets(deployment)
            active = [rs for rs in replica_sets if _get_desired_replicas(rs)] or replica_sets[-1:]
            if len(active) == 1:
                self._scale(deployment, active[0], int(spec["replicas"]))
        else:
            new_rs = self._ensure_new_replica_set(deployment)
            if get_map(spec, "strategy").get("type") == "Recreate":
                self._rollout_recreate(deployment, new_rs)
            else:
                self._rollout_rolling(deployment, new_rs)
            self._truncate_history(deployment, new_rs)
        self._sync_status(deployment)

    def _list_replica_sets(self, deployment: JsonObject) -> list[JsonObject]:
        """Return the Deployment's ReplicaSets, oldest revision first."""
        uid = get_meta(deployment)["uid"]
        candidates = self.store.list(REPLICA_SETS, get_namespace(deployment))[0]
        return sorted((rs for rs in candidates if get_controller_uid(rs) == uid), key=_get_revision)

    def _list_old_replica_sets(self, deployment: JsonObject, new_rs: JsonObject) -> list[JsonObject]:
        return [rs for rs in self._list_replica_sets(deployment) if get_name(rs) != get_name(new_rs)]

    # -- the new ReplicaSet ----------------------------------------------------------------------------

    def _ensure_new_replica_set(self, deployment: JsonObject) -> JsonObject:
        """Return the ReplicaSet of the current template, creating it if needed and giving it the highest revision."""
        replica_sets = self._list_replica_sets(deployment)
        template = get_map(deployment, "spec", "template")
        revision = max(map(_get_revision, replica_sets), default=0)
        desired = _normalize_template(template)
        matching = (rs for rs in replica_sets if _normalize_template(get_map(rs, "spec", "template")) == desired)
        new_rs = next(matching, None)

        if new_rs is None:
            revision += 1
            new_rs = self.store.create(REPLICA_SETS, _build_replica_set(deployment, revision))
        elif _get_revision(new_rs) < revision:
            revision += 1
            new_rs = self._set_revision(REPLICA_SETS, new_rs, revision)
        if _get_revision(deployment) != revision:
            self._set_revision(DEPLOYMENTS, deployment, revision)
        return new_rs

    def _set_revision(self, resource: str, obj: JsonObject, revision: int) -> JsonObject:
        def annotate(latest: JsonObject) -> None:
            metadata = get_meta(latest)
            metadata["annotations"] = {**get_map(metadata, "annotations"), REVISION_ANNOTATION: str(revision)}

        return self.store.modify(resource, get_namespace(obj), get_name(obj), annotate)

    def _truncate_history(self, deployment: JsonObject, new_rs: JsonObject) -> None:
        """Delete the oldest empty ReplicaSets beyond revisionHistoryLimit."""
        old_sets = self._list_old_replica_sets(deployment, new_rs)
        idle = [rs for rs in old_sets if not _get_desired_replicas(rs) and not _get_status_count(rs, "replicas")]
        limit = int(get_map(deployment, "spec")["revisionHistoryLimit"])
        for rs in idle[: max(len(idle) - limit, 0)]:
            self.store.delete(REPLICA_SETS, get_namespace(rs), get_name(rs))

    # -- rollout strategies ----------------------------------------------------------------------------

    def _rollout_recreate(self, deployment: JsonObject, new_rs: JsonObject) -> None:
        """Scale the old ReplicaSets to zero, and scale up the new one only after all old pods have stopped."""
        old_sets = self._list_old_replica_sets(deployment, new_rs)
        for rs in old_sets:
            self._scale(deployment, rs, 0)

        owners = {get_meta(rs)["uid"] for rs in old_sets}
        pods, _ = self.store.list("pods", get_namespace(deployment))
        old_pods = [pod for pod in pods if get_controller_uid(pod) in owners and not is_finished(pod)]
        if not old_pods:
            self._scale(deployment, new_rs, int(get_map(deployment, "spec")["replicas"]))

    def _rollout_rolling(self, deployment: JsonObject, new_rs: JsonObject) -> None:
        """Scale up the new ReplicaSet within maxSurge, and scale down the old ones within maxUnavailable."""
        spec = get_map(deployment, "spec")
        replicas = int(spec["replicas"])
        rolling = get_map(spec, "strategy", "rollingUpdate")
        max_surge = resolve_percentage(rolling.get("maxSurge") or 0, replicas, math.ceil)
        max_unavailable = resolve_percentage(rolling.get("maxUnavailable") or 0, replicas, math.floor)
        if not max_surge and not max_unavailable:
            max_unavailable = 1  # otherwise no pod could ever be replaced

        scale_up_count = replicas + max_surge - sum(map(_get_desired_replicas, self._list_replica_sets(deployment)))
        if _get_desired_replicas(new_rs) > replicas:
            new_rs = self._scale(deployment, new_rs, replicas)
        elif scale_up_count > 0:
            new_rs = self._scale(deployment, new_rs, min(_get_desired_replicas(new_rs) + scale_up_count, replicas))
        self._scale_down_old_sets(deployment, new_rs, min_available=replicas - max_unavailable)

    def _scale_down_old_sets(self, deployment: JsonObject, new_rs: JsonObject, min_available: int) -> None:
        old_sets = [rs for rs in self._list_old_replica_sets(deployment, new_rs) if _get_desired_replicas(rs)]
        new_unavailable = _get_desired_replicas(new_rs) - _get_status_count(new_rs, "availableReplicas")
        total_desired = sum(map(_get_desired_replicas, [*old_sets, new_rs]))
        max_scale_down = total_desired - min_available - new_unavailable

        # Scale down unavailable replicas first, because that does not reduce availability.
        for healthy in (False, True):
            for old_rs in old_sets:
                rs = self.store.get(REPLICA_SETS, get_namespace(old_rs), get_name(old_rs))
                desired = _get_desired_replicas(rs)
                removable = desired if healthy else max(desired - _get_status_count(rs, "availableReplicas"), 0)
                scale_down_count = max(min(max_scale_down, removable), 0)
                self._scale(deployment, rs, desired - scale_down_count)
                max_scale_down -= scale_down_count

    def _scale(self, deployment: JsonObject, rs: JsonObject, replicas: int) -> JsonObject:
        before = _get_desired_replicas(rs)
        if before == replicas:
            return rs
        direction = "up" if replicas > before else "down"
        message = f"Scaled {direction} replica set {get_name(rs)} from {before} to {replicas}"
        self.events.record(deployment, "Normal", "ScalingReplicaSet", message, component=COMPONENT)
        spec_update = {"replicas": replicas}
        return self.store.modify(
            REPLICA_SETS, get_namespace(rs), get_name(rs), lambda latest: latest["spec"].update(spec_update)
        )

    # -- status --------------------------------------------------------------------------------------------

    def _sync_status(self, deployment: JsonObject) -> None:
        deployment = self.store.get(DEPLOYMENTS, get_namespace(deployment), get_name(deployment))
        spec = get_map(deployment, "spec")
        replica_sets = self._list_replica_sets(deployment)
        template = _normalize_template(get_map(spec, "template"))
        new_sets = [rs for rs in replica_sets if _normalize_template(get_map(rs, "spec", "template")) == template]

        replicas = int(spec["replicas"])
        total = sum(_get_status_count(rs, "replicas") for rs in replica_sets)
        available = sum(_get_status_count(rs, "availableReplicas") for rs in replica_sets)
        updated = sum(_get_status_count(rs, "replicas") for rs in new_sets)
        counts = {
            "observedGeneration": get_meta(deployment)["generation"],
            "replicas": total,
            "updatedReplicas": updated,
            "readyReplicas": sum(_get_status_count(rs, "readyReplicas") for rs in replica_sets),
            "availableReplicas": available,
            "unavailableReplicas": max(replicas - available, 0),
        }

        rolling = get_map(spec, "strategy", "rollingUpdate")
        min_available = replicas - resolve_percentage(rolling.get("maxUnavailable") or 0, replicas, math.floor)
        new_rs_name = get_name(new_sets[-1]) if new_sets else ""
        conditions = [
            _build_available_condition(deployment, is_available=available >= min_available),
            _build_progressing_condition(
                deployment, new_rs_name, is_complete=updated == replicas == total == available
            ),
        ]
        status = {key: count for key, count in counts.items() if count}
        self.set_status(DEPLOYMENTS, deployment, {**status, "conditions": conditions})


def _get_desired_replicas(rs: JsonObject) -> int:
    return int(get_map(rs, "spec")["replicas"])


def _get_status_count(rs: JsonObject, key: str) -> int:
    return int(get_map(rs, "status").get(key) or 0)


def _get_revision(obj: JsonObject) -> int:
    return int(get_map(get_meta(obj), "annotations").get(REVISION_ANNOTATION) or 0)


def _normalize_template(template: JsonObject) -> JsonObject:
    """Return a pod template without its hash label and without empty fields, which kubectl may or may not write."""
    metadata = get_map(template, "metadata")
    labels = {key: value for key, value in get_map(metadata, "labels").items() if key != TEMPLATE_HASH_LABEL}
    return _drop_empty({**template, "metadata": {**metadata, "labels": labels}})


def _drop_empty(value: Any) -> Any:
    if isinstance(value, dict):
        parts = ((key, _drop_empty(part)) for key, part in cast(JsonObject, value).items())
        return {key: part for key, part in parts if part not in (None, "", {}, [])}
    return [_drop_empty(part) for part in cast(list[Any], value)] if isinstance(value, list) else value


def _build_replica_set(deployment: JsonObject, revision: int) -> JsonObject:
    """Build a ReplicaSet with zero replicas. Its name, selector and pod labels include the template's hash."""
    spec = copy.deepcopy(get_map(deployment, "spec"))
    digest = hashlib.sha256(json.dumps(_normalize_template(spec["template"]), sort_keys=True).encode()).digest()
    hash_label = {TEMPLATE_HASH_LABEL: "".join(NAME_ALPHABET[byte % len(NAME_ALPHABET)] for byte in digest[:10])}

    template = spec["template"]
    selector = spec["selector"]
    labels = {**get_map(template, "metadata", "labels"), **hash_label}
    template["metadata"] = {**get_map(template, "metadata"), "labels": labels}

    metadata = {
        "name": f"{get_name(deployment)}-{hash_label[TEMPLATE_HASH_LABEL]}",
        "namespace": get_namespace(deployment),
        "labels": labels,
        "annotations": {REVISION_ANNOTATION: str(revision)},
        "ownerReferences": [build_controller_ref("Deployment", deployment)],
    }
    rs_spec = {
        "replicas": 0,
        "selector": {**selector, "matchLabels": {**get_map(selector, "matchLabels"), **hash_label}},
        "template": template,
    }
    if spec.get("minReadySeconds"):
        rs_spec["minReadySeconds"] = spec["minReadySeconds"]
    return {"metadata": metadata, "spec": rs_spec}


def _build_available_condition(deployment: JsonObject, *, is_available: bool) -> JsonObject:
    if is_available:
        reason = "MinimumReplicasAvailable"
        message = "Deployment has minimum availability."
    else:
        reason = "MinimumReplicasUnavailable"
        message = "Deployment does not have minimum availability."
    return _build_condition(deployment, "Available", status=is_available, reason=reason, message=message)


def _build_progressing_condition(deployment: JsonObject, new_rs_name: str, *, is_complete: bool) -> JsonObject:
    if is_complete:
        reason = "NewReplicaSetAvailable"
        message = f'ReplicaSet "{new_rs_name}" has successfully progressed.'
    else:
        reason = "ReplicaSetUpdated"
        message = f'ReplicaSet "{new_rs_name}" is progressing.'
    return _build_condition(deployment, "Progressing", status=True, reason=reason, message=message)


def _build_condition(
    deployment: JsonObject, condition_type: str, status: bool, reason: str, message: str
) -> JsonObject:
    """Build a condition, keeping its previous timestamps where nothing has changed."""
    desired: JsonObject = {"type": condition_type, "status": str(status), "reason": reason, "message": message}
    previous = find_condition(deployment, condition_type) or {}
    timestamp = format_now()
    transition_time = previous["lastTransitionTime"] if previous.get("status") == desired["status"] else timestamp
    unchanged = previous.get("reason") == reason and previous.get("status") == desired["status"]
    update_time = previous["lastUpdateTime"] if unchanged else timestamp
    return {**desired, "lastTransitionTime": transition_time, "lastUpdateTime": update_time}
