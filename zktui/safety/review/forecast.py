"""The snapshot on which a review evaluates the gates of a later member, once the earlier ones are back."""

from collections.abc import Callable, Collection, Mapping, Sequence

from zktui.core.kube.objects import DisruptionBudget, Pod
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport, ServerMode, VoterView
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.next_revision import assume_release
from zktui.safety.snapshot.scheduling.placement import find_placement
from zktui.safety.snapshot.scheduling.scheduling_state import build_scheduling_state
from zktui.util.structs import replace


def assume_recovered(
    snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble], moved: Collection[str]
) -> ClusterSnapshot:
    """Assume that the members of these UIDs are healthy on other nodes, and that minReadySeconds has passed."""
    moved_pods = [pod for pod in snapshot.list_member_pods(ensembles) if pod.uid in moved]
    configs = {key: replace(read, value=_recover_config(read.value, moved)) for key, read in snapshot.configs.items()}
    # A standalone server beside other voters joins them when it restarts. Only its `Member` shows that it is one.
    members = (member for ensemble in ensembles for member in snapshot.list_members(ensemble))
    separate = {member.pod.uid: member.report for member in members if member.report.separate}
    reports = {**snapshot.reports, **separate}
    return replace(
        snapshot,
        pods=_change_objects(snapshot.pods, lambda pod: _recover_pod(pod, moved)),
        reports={uid: _recover_report(report, moved, snapshot.at) for uid, report in reports.items()},
        configs=configs,
        budgets=_change_objects(snapshot.budgets, lambda budget: _recover_budget(budget, moved_pods)),
        statefulsets=_change_objects(snapshot.statefulsets, lambda owner: replace(owner, min_ready_seconds=0)),
    )


def assume_replaced(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> ClusterSnapshot:
    """Assume that a rollout has replaced the member, and that its new pod is healthy and takes up room.

    The new pod is taken to stay on the member's node if it fits there.
    """
    state = build_scheduling_state(assume_release(snapshot, ensemble))
    running = replace(_recover_pod(pod, (pod.uid,)), node=pod.node)
    nodes = find_placement(running, state).nodes
    node = pod.node if pod.node in nodes or not nodes else nodes[0]
    successor = replace(state.build_successor(running), node=node)

    def succeed(other: Pod) -> Pod:
        return successor if other.uid == pod.uid else other

    recovered = assume_recovered(snapshot, (ensemble,), (pod.uid,))
    return replace(
        recovered,
        pods=_change_objects(recovered.pods, succeed),
        pods_by_node=_change_objects(recovered.pods_by_node, succeed),
        pods_by_query=_change_objects(recovered.pods_by_query, succeed),
    )


def _change_objects[K, T](
    lists: Mapping[K, Observation[tuple[T, ...]]], change: Callable[[T], T]
) -> dict[K, Observation[tuple[T, ...]]]:
    """Apply the change to every listed object. A failed read stays as it is."""
    changed = dict(lists)
    for key, read in lists.items():
        if read.value is not None:
            changed[key] = replace(read, value=tuple(map(change, read.value)))
    return changed


def _recover_pod(pod: Pod, moved: Collection[str]) -> Pod:
    if pod.uid not in moved:
        return pod
    return replace(pod, node="", phase="Running", ready=True, deleting_since=None, disruption_target="")


def _recover_report(report: MemberReport, moved: Collection[str], now: float) -> MemberReport:
    if report.pod.uid in moved:
        return MemberReport(report.pod, now, report.mode if report.has_serving_role else ServerMode.FOLLOWER)
    if moved and report.detail is not None:  # A leader's count of synced followers predates the moves.
        return replace(report, detail=replace(report.detail, synced_followers=None))
    return report


def _recover_config(config: EnsembleConfig | None, moved: Collection[str]) -> EnsembleConfig | None:
    """Give the moved members the current membership, which a restarted server reads."""
    if config is None or config.voter_views is None:
        return config
    new_views = dict.fromkeys(moved, VoterView(config.servers, config.source))
    return replace(config, voter_views={**config.voter_views, **new_views})


def _recover_budget(budget: DisruptionBudget, moved: Sequence[Pod]) -> DisruptionBudget:
    recovered = sum(budget.covers(pod) and (pod.is_terminating or not pod.ready) for pod in moved)
    if not recovered:
        return budget
    healthy = budget.current_healthy + recovered
    return replace(budget, current_healthy=healthy, disruptions_allowed=max(0, healthy - budget.desired_healthy))
