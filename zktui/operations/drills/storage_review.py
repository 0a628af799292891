"""Checks whether a StatefulSet can be deleted and recreated, as in the tutorial's "Providing durable storage".

The checks rely on the semantics of apps/v1 StatefulSets. PVCs outlive the set (persistentVolumeClaimRetentionPolicy
Retain), a new set adopts the orphaned pods that its selector matches, and the propagation policy decides whether the
pods are deleted too.
"""

import shlex

from zktui.core.advice import command_hints
from zktui.core.interfaces import ClusterContext, Reply, Success, failure_reason
from zktui.core.kube.api_resources import STATEFULSETS
from zktui.core.kube.objects import FIELD_MANAGER, Pod
from zktui.core.kube.unstructured import Unstructured, get_bool, get_nested, get_objects, get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.drills.model import DRILL_CODE, DrillClients, StorageReview
from zktui.safety.gates.data_loss import describe_dirs, find_volatile_data
from zktui.safety.gates.rollout_in_progress import describe_paused_update
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.finding import Finding
from zktui.safety.model.options import StopOptions
from zktui.safety.model.review import Review
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.review.last_check import judge_again
from zktui.safety.review.request import StopRequest
from zktui.safety.review.reviewer import StopReviewer
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.restart_facts import STORAGE_MAX_AGE


async def review_storage_drill(
    clients: DrillClients, ensemble: Ensemble, options: StopOptions, *, orphan: bool
) -> StorageReview:
    """Review the drill from fresh reads. This changes nothing and never raises."""
    reviewer = StopReviewer(clients, ensemble, read_only=clients.read_only)
    monitor = reviewer.monitor
    await reviewer.read()
    reply = await clients.objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
    safety = await reviewer.review(StopRequest(Way.STATEFULSET, options), _list_stopped(monitor, orphan=orphan))
    return _build_review(monitor, reply, safety, orphan=orphan)


async def review_storage_again(
    clients: DrillClients, monitor: MemberMonitor, lease: LeaseLock, first: StorageReview
) -> StorageReview:
    """Poll the monitor, and review the drill under its own Lease."""
    ensemble = monitor.ensemble
    request = StopRequest(Way.STATEFULSET, first.safety.options)
    reply = await clients.objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
    if first.orphan:
        await monitor.poll()
    else:
        await monitor.poll_for_stop(request.way, first.pods, request.options, storage_max_age=STORAGE_MAX_AGE)

    stopped = _list_stopped(monitor, orphan=first.orphan)
    safety = judge_again(monitor, request, stopped, [lease], first.safety.accepted_disruptions)
    return _build_review(monitor, reply, safety, orphan=first.orphan)


def _list_stopped(monitor: MemberMonitor, *, orphan: bool) -> tuple[Pod, ...]:
    return () if orphan else monitor.snapshot.get_member_pods(monitor.ensemble)


def _build_review(monitor: MemberMonitor, reply: Reply[Unstructured], safety: Review, *, orphan: bool) -> StorageReview:
    """Add what only this drill needs to the safety review."""
    snapshot = monitor.snapshot
    ensemble = monitor.ensemble
    pods = snapshot.get_member_pods(ensemble)
    if not isinstance(reply, Success):
        stop = Finding.to_block(DRILL_CODE, f"Cannot read the StatefulSet: {failure_reason(reply)}")
        return StorageReview(ensemble, orphan, document=None, safety=safety.add((stop,)), pods=pods)

    document = reply.value
    reasons = (
        *_find_statefulset_blockers(document, ensemble),
        *_find_update_blockers(snapshot, ensemble),
        *_find_data_blockers(snapshot, ensemble, orphan=orphan),
    )
    safety = safety.add(Finding.to_block(DRILL_CODE, reason) for reason in reasons)
    return StorageReview(ensemble, orphan, document, safety, pods, _build_remarks(document, pods, orphan=orphan))


def _find_statefulset_blockers(document: Unstructured, ensemble: Ensemble) -> tuple[str, ...]:
    blockers: list[str] = []
    if get_text(document, "metadata", "uid") != ensemble.key.uid:
        blockers.append("The StatefulSet was replaced by another with the same name")
    if get_nested(document, "metadata", "deletionTimestamp") is not None:
        blockers.append("The StatefulSet is already being deleted")
    for reference in get_objects(document, "metadata", "ownerReferences"):
        if get_bool(reference, "controller"):
            owner = f"{get_text(reference, 'kind')} {get_text(reference, 'name')}"
            blockers.append(f"{owner} owns the StatefulSet and would recreate it")
    if get_text(document, "spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted") == "Delete":
        blockers.append("The PVCs would be deleted too (persistentVolumeClaimRetentionPolicy.whenDeleted: Delete)")
    return tuple(blockers)


def _find_update_blockers(snapshot: ClusterSnapshot, ensemble: Ensemble) -> tuple[str, ...]:
    """A recreated set has only the newest revision, so it would update the pods that a partition holds back."""
    owner = snapshot.get_statefulset(ensemble).value
    paused = describe_paused_update(owner, snapshot.get_member_pods(ensemble)) if owner is not None else ""
    return (paused,) if paused else ()


def _find_data_blockers(snapshot: ClusterSnapshot, ensemble: Ensemble, *, orphan: bool) -> tuple[str, ...]:
    """Reject the deletion of the pods if any of their data is not on a PVC."""
    if orphan:
        return ()
    pods = snapshot.get_member_pods(ensemble)
    volatile = {pod.name: find_volatile_data(snapshot, ensemble, pod, leaves_node=True) for pod in pods}
    names = [pod.name for pod in pods if volatile[pod.name] or not pod.spec.claims]
    if not names:
        return ()

    cause = next((describe_dirs(dirs) for dirs in volatile.values() if dirs), "it is not on a PVC")
    return (f"The data of {', '.join(names)} would be lost: {cause}",)


def _build_remarks(document: Unstructured, pods: tuple[Pod, ...], *, orphan: bool) -> tuple[str, ...]:
    remarks: list[str] = []
    if orphan:
        remarks.append(f"The new StatefulSet adopts the running pods ({len(pods)})")
    else:
        grace = max((pod.spec.grace_period for pod in pods), default=30)
        remarks.append(f"ZooKeeper is unavailable while the pods terminate (up to {grace}s) and start again")

    others = set(list_apply_managers(document)) - {FIELD_MANAGER}
    if others:
        names = ", ".join(sorted(others))
        remarks.append(f"Fields applied server-side by {names} will be managed by zktui after the drill")
    return tuple(remarks)


def list_apply_managers(document: Unstructured) -> tuple[str, ...]:
    """Return the field managers that have changed the object through server-side apply."""
    fields = get_objects(document, "metadata", "managedFields")
    return tuple(get_text(entry, "manager") for entry in fields if get_text(entry, "operation") == "Apply")


def is_applied_by_zktui(document: Unstructured) -> bool:
    """Return whether zktui manages the object's fields through server-side apply."""
    return FIELD_MANAGER in list_apply_managers(document)


def build_kubectl_prefix(context: ClusterContext, namespace: str) -> tuple[str, ...]:
    """Return the start of a kubectl command for this cluster and namespace."""
    flags = command_hints.ConnectionFlags.for_any_shell(context.name, context.kubeconfig)
    return tuple(shlex.split(flags.format_kubectl(namespace=namespace)))
