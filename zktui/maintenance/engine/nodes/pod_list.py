"""The listing and classification of a node's pods, repeated when the run reaches the node and after the cordon.

As in kubectl drain, which lists after it cordons, this finds pods that arrived since the review, such as those evicted
from another node. A pod that the review did not list is journaled before it is evicted.
"""

import enum

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.grace_period import without_zero_grace
from zktui.maintenance.model.keeper import KEEPER_CODE
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import DrainAction, PodDrainVerdict
from zktui.maintenance.model.run import NodeRun, PodRun, PodStep
from zktui.maintenance.rules.drain_filters import DAEMONSET_UNKNOWN_CODE, DrainSelection, classify_pods
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.unknown_servers import create_tracker, format_unknown_server_code, is_related
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, Pods
from zktui.safety.snapshot.collect import discover_ensembles
from zktui.safety.snapshot.recreation import build_replacement_tracker
from zktui.util.structs import replace

NOT_EVICTABLE_CODE = "pod-not-evictable"


class ListingFailure(enum.Enum):
    UNREAD = enum.auto()
    """A read failed, and may succeed next time."""
    NEEDS_USER = enum.auto()
    NEEDS_REVIEW = enum.auto()


class ListingError(Struct, frozen=True):
    """Why a node's pods could not be listed."""

    failure: ListingFailure
    text: str
    resume_flags: tuple[str, ...] = ()
    """The arguments of `zktui resume` with which the pod could be evicted, if there are any."""


class PodListing(Struct, frozen=True):
    pods: tuple[PodRun, ...]
    """The pods in eviction order, with members last."""
    new_pods: tuple[PodRun, ...]


def list_pods(state: MachineState, snapshot: ClusterSnapshot, node: NodeRun) -> PodListing | ListingError:
    """List and classify the node's pods, keeping the progress that the run has already made on them."""
    node_pods = snapshot.pods_by_node.get(node.name, Observation[Pods]())
    if node_pods.value is None:
        return ListingError(ListingFailure.UNREAD, f"Cannot list the pods on {node.name}: {node_pods.reason}")

    options = without_zero_grace(_acknowledge_successors(state, node_pods.value))
    selected = classify_pods(snapshot, node.name, state.ensembles, options)
    if error := _find_unreviewed_pod(state, snapshot, node.name, selected):
        return error
    if error := _find_refused_pod(snapshot, node.name, selected):
        return error

    previous = {pod.key.uid: pod for pod in node.pods}
    is_continued = node.name == state.start.continued_node
    others = [
        _build_other_run(previous, pod, verdict, is_continued=is_continued)
        for pod, verdict in sorted(selected.others, key=lambda item: item[0].key)
    ]
    others.sort(key=_rank_other_pod)
    members = [_build_member_run(previous, ensemble.key, pod, verdict) for ensemble, pod, verdict in selected.members]

    present = {pod.key.uid for pod in (*others, *members)}
    deleted = [pod for pod in node.pods if pod.key.uid not in present]  # deleted in the meantime, but still tracked
    deleted_others = [pod for pod in deleted if not pod.member]
    deleted_members = [pod for pod in deleted if pod.member]
    return PodListing(
        pods=(*deleted_others, *others, *deleted_members, *members),
        new_pods=_find_new_pods(state, node, (*others, *members), previous),
    )


def _rank_other_pod(pod: PodRun) -> tuple[bool, bool]:
    """Rank unknown servers after the other pods, since they can wait for each other's successors. Bare ones go last."""
    is_server = pod.unknown_server is not None
    is_bare_server = pod.unknown_server is not None and not pod.unknown_server.owner_uid
    return is_server, is_bare_server


def _find_unreviewed_pod(
    state: MachineState, snapshot: ClusterSnapshot, node: str, selected: DrainSelection
) -> ListingError | None:
    """Return an error if a pod is, or may be, a member of an ensemble that the plan does not have."""
    known_keys = {group.key for ensemble in state.ensembles for group in ensemble.parts}
    unreviewed = {e.key.uid for e in discover_ensembles(snapshot) if e.key not in known_keys}

    for pod, verdict in selected.others:
        if pod.owner is None:
            continue
        if pod.owner.uid in unreviewed:
            text = f"{pod.name} on {node} belongs to an ensemble that is not in the plan. Review the plan again"
            return ListingError(ListingFailure.NEEDS_REVIEW, text)
        statefulsets = snapshot.statefulsets.get(pod.namespace, Observation[object]())
        if pod.owner.kind == "StatefulSet" and verdict.action is not DrainAction.SKIP and statefulsets.value is None:
            text = f"Cannot tell whether {pod.name} belongs to an ensemble: {statefulsets.reason}"
            return ListingError(ListingFailure.UNREAD, text)
    return None


def _find_refused_pod(snapshot: ClusterSnapshot, node: str, selected: DrainSelection) -> ListingError | None:
    verdicts = [verdict for _, verdict in selected.others] + [verdict for _, _, verdict in selected.members]
    refused = next((verdict for verdict in verdicts if verdict.action is DrainAction.REFUSE), None)
    if refused is None:
        return None

    finding = next(iter(refused.findings), None)
    # A failed read may succeed next time, so involve the user only if they can change something.
    read_failed = finding is not None and finding.code == DAEMONSET_UNKNOWN_CODE
    needs_user = not read_failed or any(owner.denied for owner in snapshot.owners.values())
    reason = finding.text if finding else "not allowed"
    text = f"Cannot evict {refused.pod.name} from {node}: {reason}"
    failure = ListingFailure.NEEDS_USER if needs_user else ListingFailure.UNREAD
    return ListingError(failure, text, _list_resume_flags(refused))


def _list_resume_flags(refused: PodDrainVerdict) -> tuple[str, ...]:
    stops = [finding for finding in refused.findings if finding.level is FindingLevel.STOP]
    if not all(stop.resume_flags for stop in stops):
        return ()
    return tuple(argument for stop in stops for argument in stop.resume_flags)


def _acknowledge_successors(state: MachineState, pods: Pods) -> Options:
    """Return the options with each evicted unknown server's acknowledgment extended to its successors of any name."""
    successor_codes: set[str] = set()
    for server in state.iter_pods():
        tracker = server.unknown_server
        if tracker is not None and not server.step.awaits_eviction:
            for pod in pods:
                if pod.uid not in tracker.siblings and is_related(server.key, tracker, pod):
                    successor_codes.add(format_unknown_server_code(pod))

    options = state.run.plan.options
    return replace(options, acknowledged=options.acknowledged | successor_codes)


def _build_other_run(previous: dict[str, PodRun], pod: Pod, verdict: PodDrainVerdict, *, is_continued: bool) -> PodRun:
    run = previous.get(pod.uid) or _apply_verdict(PodRun(verdict.pod, member=False, is_late=is_continued), verdict)
    if verdict.action is not DrainAction.EVICT:
        return run

    if pod.spec.tolerates_cordon:
        run = replace(run, tracker=create_tracker(pod))  # its replacement may land on the same node
    if run.unknown_server is not None:
        return run

    codes = {finding.code for finding in verdict.findings}
    if KEEPER_CODE in codes:
        return replace(run, unknown_server=create_tracker(pod), was_down=pod.is_terminating or not pod.ready)
    if format_unknown_server_code(pod) in codes:
        return replace(run, unknown_server=create_tracker(pod))
    return run


def _build_member_run(previous: dict[str, PodRun], ensemble: EnsembleKey, pod: Pod, verdict: PodDrainVerdict) -> PodRun:
    if pod.uid in previous:
        return previous[pod.uid]
    run = PodRun(verdict.pod, member=True, ensemble=ensemble, tracker=build_replacement_tracker(pod))
    return _apply_verdict(run, verdict)


def _apply_verdict(pod: PodRun, verdict: PodDrainVerdict) -> PodRun:
    if verdict.action is DrainAction.SKIP:
        return replace(pod, step=PodStep.IGNORED, note=verdict.findings[0].text if verdict.findings else "")
    return pod


def _find_new_pods(
    state: MachineState, node: NodeRun, pods: tuple[PodRun, ...], previous: dict[str, PodRun]
) -> tuple[PodRun, ...]:
    """Return the pods that the review did not list and that have not been reported yet."""
    known_uids = set(previous)
    plan = next((plan for plan in state.run.plan.nodes if plan.name == node.name), None)
    if plan is not None:
        known_uids.update(planned.pod.uid for planned in (*plan.members, *plan.others))
    return tuple(pod for pod in pods if pod.key.uid not in known_uids and pod.step is not PodStep.IGNORED)
