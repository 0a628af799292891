"""The Schedulable gate outside a drain, where the member's own node is a place for the replacement pod too."""

from collections.abc import Iterator

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates import data_loss
from zktui.safety.gates.outlook import format_no_return_code
from zktui.safety.gates.request import GateInput, Verdict
from zktui.safety.gates.schedulable import block_for_data_loss, check_volatile_data, describe_room, find_unread_gate
from zktui.safety.gates.shared_volume import check_shared_volume
from zktui.safety.model.finding import VOLATILE_DATA_CODE, Finding, RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import DEFAULT_OPTIONS
from zktui.safety.model.placement import Placement
from zktui.safety.model.stop import Stop
from zktui.safety.model.ways import Restart, Rule, Way
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.next_revision import assume_release
from zktui.safety.snapshot.scheduling.placement import find_placement, iter_preemption_nodes
from zktui.safety.snapshot.scheduling.rivals import LostRoom, find_lost_room
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState, build_scheduling_state
from zktui.util.structs import replace
from zktui.util.text import capitalize_first

PLACEMENT_UNKNOWN_CODE = "placement-unknown"


def iter_return_verdicts(
    snapshot: ClusterSnapshot, request: GateInput, stop: Stop, pod: Pod, now: float
) -> Iterator[Verdict]:
    ensemble = request.ensemble
    if request.way.restart is Restart.UPDATE:
        snapshot = assume_release(snapshot, ensemble)

    losses = list(iter_data_losses(snapshot, ensemble, pod, request.way))
    for loss in losses:
        yield Verdict(Rule.ONLY_COPY, block_for_data_loss(pod, loss.text, snapshot.nodes.at))
    if not losses and (gate := check_volatile_data(snapshot, ensemble, pod, None, DEFAULT_OPTIONS, now, request.way)):
        is_empty = gate.code == VOLATILE_DATA_CODE and not pod.has_log  # The pod has never started.
        if not is_empty:
            yield Verdict(Rule.RESYNC, gate)
    if stop.applies(Rule.ROOM):
        yield Verdict(Rule.ROOM, _check_room(snapshot, pod, now))


def iter_data_losses(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, way: Way) -> Iterator[Finding]:
    """Yield each way in which the stop loses data for good, as if nothing were acknowledged."""
    fate = data_loss.foresee_fate(snapshot, pod, way, DEFAULT_OPTIONS)
    if fate["replaces_pod"] and (shared := check_shared_volume(snapshot, ensemble, pod, (), is_drain=False)):
        yield shared
    if loss := data_loss.check_data_loss(snapshot, ensemble, pod, (), **fate):
        yield loss


def _check_room(snapshot: ClusterSnapshot, pod: Pod, now: float) -> Gate:
    """Require a node for the replacement pod. Its own may have been cordoned or tainted since the pod started."""
    name = GateName.SCHEDULABLE
    at = snapshot.nodes.at
    if not pod.node:
        return Gate(name, GateStatus.OK, f"{pod.name} has no node to lose", at)
    if unread := find_unread_gate(snapshot, pod, now):
        return _offer_acknowledgment(unread) if unread.status is GateStatus.BLOCKED else unread

    state = build_scheduling_state(snapshot)
    placement = find_placement(pod, state)
    if not placement.nodes:
        reason = dict(placement.rejections).get(pod.node, "it does not exist")
        verb = "fits" if placement.is_known else "is known to fit"
        evidence = f"{pod.node} would not take {pod.name} back ({reason}), and no other node {verb} it"
        remedy = f"Make {pod.node} accept the pod"
    elif lost := _find_loss_of_only_room(pod, placement, state):
        evidence = f"No other node fits {pod.name}, and {lost.describe(pod.node)}"
        remedy = capitalize_first(lost.remedy)
    else:
        own_first = sorted(placement.nodes, key=lambda node: node != pod.node)
        return Gate(name, GateStatus.OK, describe_room(replace(placement, nodes=tuple(own_first))), at)
    return Gate(name, GateStatus.BLOCKED, evidence, at, remedy=remedy, code=format_no_return_code(pod))


def _offer_acknowledgment(denied: Gate) -> Gate:
    """A user whose role ends at the namespace cannot read the nodes, and must still be able to stop a member."""
    return replace(
        denied,
        evidence=f"It is unknown whether a node takes the replacement pod. {denied.evidence}",
        remedy="Ask for a ClusterRoleBinding of the ClusterRole zktui-view",
        remedy_kind=RemedyKind.PERMISSION,
        code=PLACEMENT_UNKNOWN_CODE,
    )


def _find_loss_of_only_room(pod: Pod, placement: Placement, state: SchedulingState) -> LostRoom | None:
    """Return what Pending pods do to a restarted member, unless it has another node, if only by preemption."""
    if placement.nodes != (pod.node,) or any(node != pod.node for node in iter_preemption_nodes(pod, state)):
        return None
    return find_lost_room(pod, state.nodes[pod.node], state)
