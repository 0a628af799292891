"""The `workloads` node check: the owners of the evicted pods have as many Ready pods as before."""

from collections.abc import Iterable, Sequence

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.maintenance.model.node_checks import REPLICATED_KINDS, Baseline, CheckStatus, NodeCheckResult, WaitReason
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.rules.agent_check import is_crash_looping
from zktui.maintenance.rules.node_checks import NOT_RECORDED, build_result, describe_unready
from zktui.safety.gates.no_rollout import is_up
from zktui.safety.model.workload import Census, Workload
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, Pods
from zktui.safety.snapshot.scheduling.node_filters import capacity_reason
from zktui.safety.snapshot.scheduling.placement import find_unfit_nodes
from zktui.safety.snapshot.scheduling.scheduling_state import build_scheduling_state
from zktui.safety.snapshot.scope import UNSCHEDULED
from zktui.util.structs import replace
from zktui.util.text import summarize_names


class Cordons(Struct, frozen=True):
    """The run's own cordons, for whose Pending pods it must not wait."""

    nodes: frozenset[str]
    is_settled: bool
    """Whether the scheduler has had time to retry since the last uncordon, so that its verdict is current."""


class _Recovery(Struct, frozen=True):
    """How far a workload has recovered from the drain, in pods."""

    ready: int
    required: int
    uncreated: int
    unready_pods: list[Pod]


def list_workloads(evicted: Iterable[Pod]) -> tuple[Workload, ...]:
    """Return the controllers of the Ready pods among these, except Jobs, whose pods are not meant to stay."""
    workloads: set[Workload] = set()
    for pod in evicted:
        owner = pod.owner
        if owner is not None and is_up(pod) and owner.kind != "Job":
            is_replicated = owner.kind in REPLICATED_KINDS and owner.api_version in ("", "apps/v1")
            workloads.add(Workload(pod.namespace, owner.kind, owner.name, is_replicated=is_replicated))
    return tuple(sorted(workloads, key=lambda workload: workload.key))


def get_observation(snapshot: ClusterSnapshot, workload: Workload) -> Observation[object] | None:
    """Return the read that counts the workload's Ready pods, or None if it was not requested."""
    if workload.is_replicated:
        return snapshot.replica_counts.get(workload.key)
    return snapshot.workload_pods.get(workload.key)


def count_ready(snapshot: ClusterSnapshot, workload: Workload) -> Workload:
    """Return the workload with its Ready count, or with the reason why it can never be read. Otherwise as it is."""
    read = get_observation(snapshot, workload)
    if read is None:
        return workload
    if read.has_failed:
        return replace(workload, error=read.reason) if read.denied else workload

    pods = snapshot.workload_pods.get(workload.key, Observation[Pods]()).value or ()
    between_crashes = sum(is_up(pod) and is_crash_looping(pod, snapshot.timestamp) for pod in pods)
    if not workload.is_replicated:
        return replace(workload, ready=sum(map(is_up, pods)) - between_crashes, pods=Census.take(pods))

    counts = snapshot.replica_counts[workload.key].value
    ready = counts.ready if counts is not None else 0
    return replace(workload, ready=max(0, ready - between_crashes))


def list_short(
    snapshot: ClusterSnapshot, workloads: Iterable[Workload], cordons: Cordons
) -> dict[Workload, WaitReason]:
    """Return what is wrong with each of the workloads that the snapshot has read, and that must be awaited."""
    problems: dict[Workload, WaitReason] = {}
    for workload in workloads:
        is_counted = workload.ready is not None and get_observation(snapshot, workload) is not None
        if is_counted and (problem := _find_problem(snapshot, workload, cordons)):
            problems[workload] = problem
    return problems


def check_workloads(snapshot: ClusterSnapshot, baseline: Baseline, cordons: Cordons) -> NodeCheckResult | None:
    """Require each workload to have recovered. One that has not is enough to fail, but a pass needs all to be read."""
    counted = [workload for workload in baseline.workloads if workload.ready is not None]
    if short := list_short(snapshot, counted, cordons):
        return build_result(NodeCheck.WORKLOADS, list(short.values()), success="")
    if any(get_observation(snapshot, workload) is None for workload in counted):
        return None

    unread = [workload for workload in baseline.workloads if workload.ready is None]
    if unread or baseline.is_missing:
        names = f"{summarize_names(workload.label for workload in unread)}: " if unread else ""
        reason = next((workload.error for workload in unread), "") or NOT_RECORDED
        return NodeCheckResult(NodeCheck.WORKLOADS, CheckStatus.NOT_CHECKED, f"{names}{reason}")

    success = "the owners of the evicted pods have recovered" if counted else ""
    if exempt := list_short(snapshot, counted, Cordons(frozenset(), is_settled=True)):
        success = (
            f"only this run's cordons keep pods of {summarize_names(workload.label for workload in exempt)} Pending"
        )
    return build_result(NodeCheck.WORKLOADS, problems=(), success=success)


def _find_problem(snapshot: ClusterSnapshot, workload: Workload, cordons: Cordons) -> WaitReason | None:
    read = get_observation(snapshot, workload)
    if read is not None and read.value is None:
        return None if read.absent else WaitReason(read.reason)

    recovery = _measure_recovery(snapshot, workload)
    if recovery.ready >= recovery.required:
        return None
    held = list_held_pods(snapshot, recovery.unready_pods, cordons)
    # Under OrderedReady, a Pending pod also keeps the later ordinals from being created.
    if held and recovery.ready + len(held) + max(0, recovery.uncreated) >= recovery.required:
        return None

    summary = f"{workload.label} has {recovery.ready} of {recovery.required} Ready pods"
    awaited = (pod for pod in recovery.unready_pods if pod not in held)
    cause = max(awaited, key=lambda pod: pod.created_at or 0.0, default=None)
    if cause is not None:
        return describe_unready(cause, prefix=f"{summary}: ")
    return WaitReason(summary, "its controller has not created a replacement" if recovery.uncreated > 0 else "")


def _measure_recovery(snapshot: ClusterSnapshot, workload: Workload) -> _Recovery:
    """Take the numbers from the workload's status if it has one, and otherwise count its pods."""
    listed = snapshot.workload_pods.get(workload.key, Observation[Pods]())
    pods = listed.value or tuple(list_unscheduled(snapshot, [workload]))
    unready = [pod for pod in pods if not pod.ready and not pod.is_terminating]
    ready_before = workload.ready or 0

    counts = snapshot.replica_counts[workload.key].value if workload.is_replicated else None
    if counts is not None:
        return _Recovery(
            ready=counts.ready,
            required=min(ready_before, counts.desired),
            uncreated=counts.desired - counts.created,
            unready_pods=unready,
        )

    replacements = [pod for pod in unready if workload.pods is None or workload.pods.is_new(pod)]
    ready = sum(map(is_up, pods))
    required = min(ready_before, ready + len(replacements))
    return _Recovery(ready=ready, required=required, uncreated=0, unready_pods=replacements)


def list_unscheduled(snapshot: ClusterSnapshot, workloads: Sequence[Workload]) -> list[Pod]:
    pods = snapshot.pods_by_node.get(UNSCHEDULED, Observation[Pods]()).value or ()
    return [pod for pod in pods if not pod.is_terminating and any(workload.owns(pod) for workload in workloads)]


def list_held_pods(snapshot: ClusterSnapshot, pods: Iterable[Pod], cordons: Cordons) -> list[Pod]:
    """Return the pods that the scheduler has rejected, and that would fit on a node if its cordon were lifted."""
    rejected = [pod for pod in pods if pod.is_unschedulable]
    if not rejected or not cordons.nodes:
        return []

    state = build_scheduling_state(snapshot, uncordoned=cordons.nodes)
    # A node whose pods were not read counts as empty, because a wait for its cordon could never end.
    state = replace(state, read_nodes=frozenset(state.nodes))

    held: list[Pod] = []
    for pod in rejected:
        candidates = (state.nodes[name] for name in state.nodes.keys() - find_unfit_nodes(pod, state))
        fitting = {node.name for node in candidates if not capacity_reason(pod, node, state)}
        if fitting & cordons.nodes and (cordons.is_settled or fitting <= cordons.nodes):
            held.append(pod)
    return held
