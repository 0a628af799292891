"""Checks whether a StatefulSet can be deleted and recreated, as in the tutorial's "Providing durable storage".

The checks rely on the semantics of apps/v1 StatefulSets. PVCs outlive the set (persistentVolumeClaimRetentionPolicy
Retain), a new set adopts the orphaned pods that its selector matches, and the propagation policy decides whether the
pods are deleted too.
"""

import shlex

from zktui.core.advice import command_hints
from zktui.core.interfaces import ClusterContext, Success, failure_reason
from zktui.core.kube.api_resources import STATEFULSETS
from zktui.core.kube.objects import FIELD_MANAGER, Pod
from zktui.core.kube.unstructured import Unstructured, get_bool, get_nested, get_objects, get_text
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.standalone import find_standalone_members
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.drills.findings import check_latest_poll, review_restarts
from zktui.operations.drills.model import DrillClients, StorageReview
from zktui.safety.gates.data_loss import describe_dirs, find_volatile_data
from zktui.safety.gates.rollout_in_progress import describe_active_update, describe_paused_update
from zktui.safety.gates.splits import find_split_stop
from zktui.safety.lease.lock import LeaseLock, lease_conflict_reason
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.monitor.member_monitor import MemberMonitor, create_monitor
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.dependencies import Restart
from zktui.safety.snapshot.member_queries import has_responded
from zktui.safety.snapshot.restart_facts import STORAGE_MAX_AGE
from zktui.util.structs import replace

MAX_POLLS = 10
"""How often the members are polled while their state is unknown."""
POLL_INTERVAL = 1.0


async def review_storage_drill(
    clients: DrillClients, ensemble: Ensemble, *, orphan: bool, accept_outage: bool
) -> StorageReview:
    """Evaluate the gates and the findings from fresh reads. This changes nothing and never raises."""
    conflict = await lease_conflict_reason(
        clients.cluster, clients.clock, ensemble.namespace, observations=clients.lease_observations
    )
    monitor = create_monitor(clients, ensemble)
    review = await evaluate_storage_drill(clients, monitor, lease=None, orphan=orphan, accept_outage=accept_outage)
    if not orphan:
        review = replace(review, findings=await review_restarts(clients, monitor, review.pods, Restart.UPDATE))
    return replace(review, blockers=(*review.blockers, conflict)) if conflict else review


async def evaluate_storage_drill(
    clients: DrillClients, monitor: MemberMonitor, lease: LeaseLock | None, *, orphan: bool, accept_outage: bool
) -> StorageReview:
    """Poll the monitor and review the drill. `lease` is the drill's own Lease, once it is acquired."""
    ensemble = monitor.ensemble
    reply = await clients.objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
    snapshot = await _poll_until_known(clients, monitor, storage_max_age=None if orphan else STORAGE_MAX_AGE)
    members = snapshot.list_members(ensemble)
    # A standalone member comes last, so that the drill's znode is written to the ensemble.
    pods = tuple(member.pod for member in sorted(members, key=lambda member: member.report.separate))
    if not isinstance(reply, Success):
        reason = f"Cannot read the StatefulSet: {failure_reason(reply)}"
        return StorageReview(ensemble, orphan, document=None, pods=pods, blockers=(reason,))
    document = reply.value

    # With `orphan` no member stops. Otherwise all of them do, under --accept-outage, which waives the quorum gate.
    required = (GateName.ALONE,) if orphan else (GateName.SETTLED, GateName.ALONE)
    gates: list[Gate] = []
    for pod in pods:
        gates += [gate for gate in monitor.evaluate_gates(pod, None, lease) if gate.name in required]

    standalone = () if orphan else tuple(member.pod for member in find_standalone_members(members))
    blockers = [
        *_find_statefulset_blockers(document, ensemble),
        *_find_member_blockers(snapshot, ensemble, standalone, clients.clock.now()),
        *dict.fromkeys(gate.evidence for gate in gates if gate.status is GateStatus.BLOCKED),
        *_find_data_blockers(snapshot, ensemble, orphan=orphan),
    ]
    split = None if orphan else find_split_stop(snapshot, ensemble, pods, Restart.UPDATE)
    if split is not None and not split.needs_acknowledgment:
        blockers.insert(0, split.text)
    if not orphan and not accept_outage:
        blockers.append("All members would stop at once. Use --accept-outage, or --cascade orphan")

    return StorageReview(
        ensemble=ensemble,
        orphan=orphan,
        document=document,
        pods=pods,
        blockers=tuple(blockers),
        remarks=_build_remarks(document, pods, orphan=orphan),
        findings=() if orphan else check_latest_poll(monitor, pods, Restart.UPDATE),
        gates=tuple(gates),
    )


async def _poll_until_known(
    clients: DrillClients, monitor: MemberMonitor, storage_max_age: float | None
) -> ClusterSnapshot:
    """Return a snapshot in which the quorum is known and every Ready member has just replied, or else the last one."""
    snapshot = await monitor.poll(storage_max_age=storage_max_age)
    for _ in range(MAX_POLLS - 1):
        now = clients.clock.now()
        reports = [member.report for member in snapshot.list_members(monitor.ensemble) if member.pod.ready]
        have_replied = all(has_responded(report) and report.is_fresh(now) for report in reports)
        if have_replied and snapshot.evaluate_quorum(monitor.ensemble, now).health is not QuorumHealth.UNKNOWN:
            break
        await clients.clock.sleep(POLL_INTERVAL)
        snapshot = await monitor.poll(storage_max_age=storage_max_age)
    return snapshot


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


def _find_member_blockers(
    snapshot: ClusterSnapshot, ensemble: Ensemble, standalone: tuple[Pod, ...], now: float
) -> tuple[str, ...]:
    """Require every member to be up, except the `standalone` ones, which the data-loss finding covers."""
    pods = snapshot.get_member_pods(ensemble)
    quorum = snapshot.evaluate_quorum(ensemble, now)
    owner = snapshot.get_statefulset(ensemble).value
    if owner is not None and (reason := describe_active_update(owner, pods) or describe_paused_update(owner, pods)):
        # A recreated set has only the newest revision, so pods that a partition holds back would be updated.
        return (reason,)
    if quorum.health is not QuorumHealth.QUORUM:
        problem = quorum.reason or quorum.describe()
        return (f"The drill needs a healthy quorum: {problem}",)

    members = [member for member in snapshot.list_members(ensemble) if member.pod not in standalone]
    unhealthy = [member.pod.name for member in members if not (member.report.is_serving(now) and member.pod.ready)]
    if unhealthy:
        return (f"Not all members are up and Ready: {', '.join(unhealthy)}",)
    replicas = owner.replicas if owner is not None else 0
    if len(pods) != replicas:
        return (f"Not all members are up and Ready: {len(pods)}/{replicas} pods exist",)
    return ()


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
