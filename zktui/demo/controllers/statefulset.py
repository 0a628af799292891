"""The StatefulSet controller: ordinals, PVCs, ordered and parallel pod management, and rolling updates.

Decisions follow the order of Kubernetes' `updateStatefulSet`: create replicas from the lowest ordinal up, delete
surplus pods from the highest down, and then update from the highest down. With OrderedReady, each step waits for the
previous one.

persistentVolumeClaimRetentionPolicy is implemented with owner references, as in `updateClaimOwnerRefForSetAndPod`.
Under `whenDeleted: Delete` the StatefulSet owns the PVCs, and under `whenScaled: Delete` a surplus pod owns its PVCs.
The garbage collector then deletes them.
"""

import copy
from collections.abc import Container, Mapping
from datetime import UTC, datetime
from typing import ClassVar

from zktui.demo.controllers.adoption import adopt_for_statefulset
from zktui.demo.controllers.base import RETRY_SECONDS, Controller, build_controller_ref
from zktui.demo.controllers.revisions import (
    CONTROLLER_REVISIONS,
    REVISION_HASH_LABEL,
    get_revision_template,
    sync_revisions,
    truncate_history,
)
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.names import parse_ordinal
from zktui.demo.storage.selectors import matches_selector
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.times import parse_time
from zktui.demo.storage.unstructured import (
    JsonObject,
    find_condition,
    get_controller_ref,
    get_labels,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_finished,
    is_ready,
    is_terminating,
)

CLAIMS = "persistentvolumeclaims"
STATEFUL_SETS = "statefulsets.apps"
COMPONENT = "statefulset-controller"


def sync_claim_owners(
    store: ObjectStore,
    stateful_set: JsonObject,
    set_ref: JsonObject,
    pods: Mapping[int, JsonObject],
    desired_ordinals: Container[int],
) -> None:
    """Give the PVCs of these pods, keyed by ordinal, the owner that the retention policy requires, and no other."""
    policy = get_map(stateful_set, "spec", "persistentVolumeClaimRetentionPolicy")
    for ordinal, pod in pods.items():
        pod_ref = {**set_ref, "apiVersion": "v1", "kind": "Pod", "name": get_name(pod), "uid": get_meta(pod)["uid"]}
        owner_ref = set_ref if policy.get("whenDeleted") == "Delete" else None
        if policy.get("whenScaled") == "Delete" and ordinal not in desired_ordinals:
            owner_ref = pod_ref

        for template in get_list(stateful_set, "spec", "volumeClaimTemplates"):
            claim = store.find(CLAIMS, get_namespace(pod), f"{template['metadata']['name']}-{get_name(pod)}")
            if claim is not None and not is_terminating(claim):
                _set_claim_owner(store, claim, (set_ref, pod_ref), owner_ref)


def _set_claim_owner(
    store: ObjectStore, claim: JsonObject, candidates: tuple[JsonObject, ...], owner_ref: JsonObject | None
) -> None:
    """Make `owner_ref` the only one of the candidates that owns the PVC, or none of them if it is None.

    A PVC that belongs to an earlier object with a candidate's name is left alone, because it will be collected.
    """
    current_refs = get_list(get_meta(claim), "ownerReferences")
    candidate_uids = {ref["uid"] for ref in candidates}
    names = {(ref["kind"], ref["name"]) for ref in candidates}
    if any((ref["kind"], ref["name"]) in names and ref["uid"] not in candidate_uids for ref in current_refs):
        return

    new_refs = [ref for ref in current_refs if ref["uid"] not in candidate_uids]
    if owner_ref is not None:
        new_refs.append(owner_ref)
    if current_refs != new_refs:
        namespace = get_namespace(claim)
        name = get_name(claim)
        store.modify(CLAIMS, namespace, name, lambda obj: get_meta(obj).update(ownerReferences=new_refs))


class StatefulSetController(Controller):
    """Reconciles the pods, PVCs, revisions and status of every StatefulSet."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({STATEFUL_SETS, "pods", CLAIMS, CONTROLLER_REVISIONS})

    def reconcile(self) -> float | None:
        stateful_sets = [sts for sts in self.store.list(STATEFUL_SETS)[0] if not is_terminating(sts)]
        delays = [_StatefulSetSync(self, sts).run() for sts in stateful_sets]
        return min(filter(None, delays), default=None)


class _StatefulSetSync:
    """One reconciliation of one StatefulSet."""

    def __init__(self, controller: Controller, stateful_set: JsonObject) -> None:
        self._store = controller.store
        self._controller = controller
        self._set = stateful_set
        self._spec = get_map(stateful_set, "spec")
        self._name = get_name(stateful_set)
        self._namespace = get_namespace(stateful_set)
        self._ordered = self._spec.get("podManagementPolicy") != "Parallel"
        self._start_ordinal = int(get_map(self._spec, "ordinals").get("start") or 0)
        self._owner_ref = build_controller_ref("StatefulSet", stateful_set)
        self._retry_after: float | None = None
        adopt_for_statefulset(self._store, stateful_set, self._owner_ref)
        self._current_revision, self._update_revision = sync_revisions(self._store, stateful_set, self._owner_ref)

    def run(self) -> float | None:
        """Reconcile the pods and write the status. Return the seconds until the next run is needed, or None."""
        sync_claim_owners(
            self._store,
            self._set,
            set_ref=self._owner_ref,
            pods=self._list_pods(),
            desired_ordinals=self._get_desired_ordinals(),
        )
        if self._process_replicas() and self._process_condemned():
            self._run_rolling_update()
        self._update_status()
        waits = [self._get_availability_delay(pod) for pod in self._list_pods().values() if is_ready(pod)]
        return min(filter(None, [*waits, self._retry_after]), default=None)

    def _get_availability_delay(self, pod: JsonObject) -> float:
        """Return the seconds until a Ready pod has been Ready for minReadySeconds."""
        transition_time = (find_condition(pod, "Ready") or {}).get("lastTransitionTime")
        ready_since = parse_time(transition_time) if transition_time else None
        elapsed = (datetime.now(UTC) - ready_since).total_seconds() if ready_since else 0.0
        return max(0.0, float(self._spec.get("minReadySeconds") or 0) - elapsed)

    def _is_available(self, pod: JsonObject) -> bool:
        return is_ready(pod) and not is_terminating(pod) and not self._get_availability_delay(pod)

    def _list_pods(self) -> dict[int, JsonObject]:
        """Return the StatefulSet's current pods, keyed by ordinal."""
        pods: dict[int, JsonObject] = {}
        for pod in self._store.list("pods", self._namespace)[0]:
            owner = get_controller_ref(pod)
            ordinal = parse_ordinal(self._name, get_name(pod))
            owned = owner is not None and owner["uid"] == self._owner_ref["uid"] and ordinal >= 0
            if owned and matches_selector(self._spec.get("selector"), get_labels(pod)):
                pods[ordinal] = pod
        return pods

    def _get_desired_ordinals(self) -> range:
        return range(self._start_ordinal, self._start_ordinal + int(self._spec.get("replicas", 1)))

    # -- replicas ----------------------------------------------------------------------------------------

    def _process_replicas(self) -> bool:
        """Create missing pods and replace finished ones. Return False if the later steps must wait."""
        pods = self._list_pods()
        can_continue = True
        for ordinal in self._get_desired_ordinals():
            pod = pods.get(ordinal)
            if pod is not None and is_finished(pod) and not is_terminating(pod):
                self._delete_pod(pod)
                pod = None
            if pod is None:
                pod = self._create_pod(ordinal)
            elif get_map(pod, "status").get("phase") == "Pending":
                self._create_claims(get_name(pod))  # Its PVC may have been terminating when the pod was created.
            if self._ordered and (pod is None or not self._is_available(pod)):
                return False
            can_continue = can_continue and pod is not None
        return can_continue

    def _create_pod(self, ordinal: int) -> JsonObject | None:
        name = f"{self._name}-{ordinal}"
        existing = self._store.find("pods", self._namespace, name)
        if existing is not None:
            return None  # the name belongs to another owner's pod, or to one that is still terminating
        self._create_claims(name)
        try:
            pod = self._store.create("pods", self._build_pod(ordinal))
        except ApiError as error:
            message = f"Create Pod {name} in StatefulSet {self._name} failed error: {error}"
            self._controller.events.record(self._set, "Warning", "FailedCreate", message, component=COMPONENT)
            self._retry_after = RETRY_SECONDS
            return None
        self._record_event("SuccessfulCreate", f"Create Pod {name} in StatefulSet {self._name} successful")
        return pod

    def _build_pod(self, ordinal: int) -> JsonObject:
        """Build a pod from the current revision if it is below the partition, or else from the update revision."""
        partition = int(get_map(self._spec, "updateStrategy", "rollingUpdate").get("partition") or 0)
        revision = self._current_revision if ordinal < self._start_ordinal + partition else self._update_revision
        template = get_revision_template(revision)
        name = f"{self._name}-{ordinal}"
        metadata = get_map(template, "metadata")
        spec = copy.deepcopy(template["spec"])

        labels = {
            **get_map(metadata, "labels"),
            "apps.kubernetes.io/pod-index": str(ordinal),
            REVISION_HASH_LABEL: get_name(revision),
            "statefulset.kubernetes.io/pod-name": name,
        }

        spec["hostname"] = name
        spec["subdomain"] = self._spec.get("serviceName", "")
        claims = {entry["metadata"]["name"] for entry in get_list(self._spec, "volumeClaimTemplates")}
        volumes = [
            {"name": claim, "persistentVolumeClaim": {"claimName": f"{claim}-{name}"}} for claim in sorted(claims)
        ]
        spec["volumes"] = volumes + [entry for entry in get_list(spec, "volumes") if entry["name"] not in claims]

        pod_metadata: JsonObject = {
            "name": name,
            "namespace": self._namespace,
            "labels": labels,
            "ownerReferences": [self._owner_ref],
        }
        pod_metadata["generateName"] = f"{self._name}-"
        if get_map(metadata, "annotations"):
            pod_metadata["annotations"] = get_map(metadata, "annotations")
        return {"metadata": pod_metadata, "spec": spec}

    def _create_claims(self, pod_name: str) -> None:
        for template in get_list(self._spec, "volumeClaimTemplates"):
            name = f"{template['metadata']['name']}-{pod_name}"
            if self._store.find("persistentvolumeclaims", self._namespace, name) is not None:
                continue
            labels = {**get_map(template, "metadata", "labels"), **get_map(self._spec, "selector", "matchLabels")}
            metadata = {"name": name, "namespace": self._namespace, "labels": labels}
            self._store.create(
                "persistentvolumeclaims", {"metadata": metadata, "spec": copy.deepcopy(template["spec"])}
            )
            self._record_event(
                "SuccessfulCreate", f"Create Claim {name} Pod {pod_name} in StatefulSet {self._name} success"
            )

    # -- scale-down ------------------------------------------------------------------------------------

    def _process_condemned(self) -> bool:
        """Delete the surplus pods, highest ordinal first. Return False if the later steps must wait."""
        pods = self._list_pods()
        condemned = sorted((ordinal for ordinal in pods if ordinal not in self._get_desired_ordinals()), reverse=True)
        for ordinal in condemned:
            pod = pods[ordinal]
            if not is_terminating(pod):
                unready = [other for other in pods if other < ordinal and not is_ready(pods[other])]
                if self._ordered and unready and is_ready(pod):
                    return False
                self._delete_pod(pod)
            if self._ordered:
                return False
        return not condemned or not self._ordered

    # -- rolling update ------------------------------------------------------------------------------------

    def _run_rolling_update(self) -> None:
        """Delete outdated pods, highest ordinal first, while no more than maxUnavailable are unavailable.

        Under Parallel, Kubernetes 1.37 deletes every outdated pod that is already unavailable at once, regardless of
        maxUnavailable. An election that briefly leaves members unready is enough to trigger this.
        """
        strategy = get_map(self._spec, "updateStrategy")
        if strategy.get("type") == "OnDelete":
            return

        rolling = get_map(strategy, "rollingUpdate")
        pods = [
            pod
            for ordinal, pod in sorted(self._list_pods().items(), reverse=True)
            if ordinal in self._get_desired_ordinals()
        ]
        update_min = self._start_ordinal + int(rolling.get("partition") or 0)
        outdated = [pod for pod in pods if self._is_outdated(pod) and not is_terminating(pod)]
        targets = [pod for pod in outdated if parse_ordinal(self._name, get_name(pod)) >= update_min]

        unavailable = len(self._get_desired_ordinals()) - sum(1 for pod in pods if self._is_available(pod))
        allowance = _get_max_unavailable(rolling, len(self._get_desired_ordinals())) - unavailable
        if self._ordered:
            for pod in targets[: max(allowance, 0)]:
                self._delete_pod(pod)
            return

        if allowance <= 0 and all(self._is_available(pod) for pod in outdated):
            return
        for pod in targets:
            if not self._is_available(pod):
                self._delete_pod(pod)
        available_targets = [pod for pod in targets if self._is_available(pod)]
        for pod in available_targets[: max(allowance, 0)]:
            self._delete_pod(pod)

    def _is_outdated(self, pod: JsonObject) -> bool:
        return get_labels(pod).get(REVISION_HASH_LABEL) != get_name(self._update_revision)

    def _delete_pod(self, pod: JsonObject) -> None:
        self._store.delete("pods", self._namespace, get_name(pod), preconditions={"uid": get_meta(pod)["uid"]})
        self._record_event("SuccessfulDelete", f"Delete Pod {get_name(pod)} in StatefulSet {self._name} successful")

    def _record_event(self, reason: str, message: str) -> None:
        self._controller.events.record(self._set, "Normal", reason, message, component=COMPONENT)

    # -- status ------------------------------------------------------------------------------------------

    def _update_status(self) -> None:
        pods = list(self._list_pods().values())
        alive = [pod for pod in pods if not is_terminating(pod)]
        ready = sum(1 for pod in pods if is_ready(pod))
        current_name = get_name(self._current_revision)
        update_name = get_name(self._update_revision)
        updated = sum(1 for pod in alive if get_labels(pod).get(REVISION_HASH_LABEL) == update_name)
        current = sum(1 for pod in alive if get_labels(pod).get(REVISION_HASH_LABEL) == current_name)
        replicas = int(self._spec.get("replicas", 1))
        complete = updated == len(pods) == ready == replicas
        if complete and get_map(self._spec, "updateStrategy").get("type") == "RollingUpdate":
            current_name = update_name
            current = updated

        status: JsonObject = {
            "observedGeneration": get_meta(self._set)["generation"],
            "replicas": len(pods),
            "readyReplicas": ready,
            "availableReplicas": sum(1 for pod in pods if is_ready(pod) and not self._get_availability_delay(pod)),
            "currentReplicas": current,
            "updatedReplicas": updated,
            "currentRevision": current_name,
            "updateRevision": update_name,
            "collisionCount": 0,
        }
        self._controller.set_status(STATEFUL_SETS, self._set, status)
        live = {get_labels(pod).get(REVISION_HASH_LABEL, "") for pod in pods} | {current_name, update_name}
        truncate_history(self._store, self._set, live)


def _get_max_unavailable(rolling: JsonObject, replicas: int) -> int:
    """Return the strategy's maxUnavailable, which defaults to 1. A percentage is rounded down, to no less than 1."""
    value = rolling.get("maxUnavailable")
    if isinstance(value, str) and value.endswith("%"):
        value = replicas * int(value[:-1]) // 100
    return max(int(value), 1) if value is not None else 1
