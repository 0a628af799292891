"""The Schedulable gate: a node can take the replacement pod, and the member's data is safe."""

from __future__ import annotations

import enum
from collections.abc import Sequence

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.gates import data_loss
from zktui.maintenance.gates.down_ensembles import is_eviction_acknowledged
from zktui.maintenance.gates.phrases import describe_stale
from zktui.maintenance.model.options import Options, Until
from zktui.maintenance.model.plan import (
    Action,
    ActionKind,
    Gate,
    GateName,
    GateStatus,
    Placement,
    PlannedMember,
    RemedyKind,
)
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.maintenance.snapshot.placement import find_free_node, find_placement, find_uncordon_candidates
from zktui.maintenance.snapshot.scheduling_state import build_drain_state
from zktui.util.structs import replace
from zktui.util.text import format_count, summarize_names


class _Fit(enum.Enum):
    """Where the replacement pod goes."""

    OTHER_NODE = enum.auto()
    PENDING_AS_PLANNED = enum.auto()
    SPARE_LEFT_CORDONED = enum.auto()
    AWAITS_NEW_NODE = enum.auto()
    NEEDS_UNCORDON = enum.auto()
    NOWHERE = enum.auto()


def evaluate_schedulable_gate(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pod: Pod,
    node: str,
    planned: PlannedMember | None,
    now: float,
    *,
    stays_cordoned: bool,
    options: Options,
    left_cordoned: frozenset[str] = frozenset(),
    accepts_pending: bool = False,
    fellows: Sequence[str] = (),
) -> Gate:
    """Require a node that can take the member.

    Waiting for the uncordon is allowed only if the plan predicted it, the user left the spare node cordoned, or the
    user `accepts_pending`. It is not allowed before the `fellows` have left, whose eviction would wait for this member.
    """
    name = GateName.SCHEDULABLE
    for observation, subject in ((snapshot.nodes, "Node"), *_list_storage_observations(snapshot, pod)):
        if not observation.is_fresh(now):
            status = GateStatus.BLOCKED if observation.denied else GateStatus.WAITING
            reason = observation.reason or describe_stale(subject)
            return Gate(name, status, reason, observation.at, is_unread=observation.has_failed)

    at = snapshot.nodes.at
    placement = find_placement(pod, build_drain_state(snapshot, node))
    data_gate = check_volatile_data(
        snapshot, ensemble, pod, planned, options, now, leaves_node=not placement.needs_uncordon
    )
    if data_gate is not None:
        return data_gate
    if is_eviction_acknowledged(snapshot, ensemble, pod, options.acknowledged):
        return Gate(name, GateStatus.OK, "Its data is safe, and its rejoin is not awaited", at)

    cordoned: list[str] = []
    if not placement.nodes:
        cordoned = [other for other in find_uncordon_candidates(pod, snapshot) if other != node]
    spares = [] if stays_cordoned else [other for other in cordoned if other in left_cordoned]
    fit = _classify_fit(placement, planned, options, cordoned, spares)
    evidence = _describe_fit(fit, placement, pod.name, node, spares, stays_cordoned=stays_cordoned)

    if fit is _Fit.AWAITS_NEW_NODE:
        action = Action(ActionKind.OVERRIDE, pod.name, f"evict {pod.name} and leave it Pending until a node joins")
        return Gate(
            name,
            GateStatus.WAITING,
            evidence,
            at,
            remedy="Waiting for a replacement node to become Ready",
            action=action,
        )
    is_unplanned = fit in (_Fit.NEEDS_UNCORDON, _Fit.NOWHERE)
    blocks_fellows = bool(fellows) and placement.needs_uncordon
    if not is_unplanned and not blocks_fellows:
        return Gate(name, GateStatus.OK, evidence, at)

    if blocks_fellows:
        evidence = f"No other node fits {pod.name}, and {summarize_names(fellows)} cannot leave while it is Pending"
    fits_own_node = not blocks_fellows and placement.is_known and _fits_after_uncordon(snapshot, pod)
    if fits_own_node and accepts_pending:
        return Gate(name, GateStatus.OK, f"No other node fits. Pending until {node} is uncordoned, as accepted", at)

    if cordoned:
        action = Action(ActionKind.UNCORDON, cordoned[0], f"uncordon {cordoned[0]} so that {pod.name} can be scheduled")
    else:
        action = Action(ActionKind.OVERRIDE, pod.name, f"evict {pod.name} and leave it Pending until the uncordon")
    return replace(Gate.blocked_until(action, name, evidence, at), fits_own_node=fits_own_node)


def _fits_after_uncordon(snapshot: ClusterSnapshot, pod: Pod) -> bool:
    """Return whether the member could return to its node. A taint or a label may have changed since it came there."""
    state = replace(build_drain_state(snapshot, pod.node), drained_node="", uncordoned=frozenset({pod.node}))
    node = state.nodes.get(pod.node)
    return node is not None and find_free_node(pod, (node,), state) is not None


def _classify_fit(
    placement: Placement, planned: PlannedMember | None, options: Options, cordoned: list[str], spares: list[str]
) -> _Fit:
    """Decide where the replacement pod goes.

    `cordoned` are the nodes that would fit if they were uncordoned, and `spares` those that the user left so.
    """
    if placement.nodes:
        return _Fit.OTHER_NODE
    if planned is not None and planned.placement.needs_uncordon:
        return _Fit.PENDING_AS_PLANNED
    if spares:
        return _Fit.SPARE_LEFT_CORDONED
    if options.until is Until.REPLACED:
        return _Fit.AWAITS_NEW_NODE
    return _Fit.NEEDS_UNCORDON if cordoned else _Fit.NOWHERE


def _describe_fit(
    fit: _Fit, placement: Placement, pod: str, node: str, spares: list[str], *, stays_cordoned: bool
) -> str:
    pinned_note = f" (its volume is bound to {node})" if placement.pinned else ""
    match fit:
        case _Fit.OTHER_NODE:
            first, *more = placement.nodes
            text = f"Fits on {first}"
            if more:
                text += f" and {format_count(len(more), 'other node')}"
            return f"{text}; {placement.caveat}" if placement.caveat else text
        case _Fit.PENDING_AS_PLANNED:
            until = "you uncordon a node" if stays_cordoned else f"{node} is uncordoned"
            return f"No other node fits{pinned_note}. Pending until {until}, as planned"
        case _Fit.SPARE_LEFT_CORDONED:
            return f"{spares[0]} was left cordoned, so {pod} stays Pending until {node} is uncordoned"
        case _Fit.AWAITS_NEW_NODE:
            return f"No node has room for {pod} yet"
        case _Fit.NEEDS_UNCORDON:
            return f"No node has room for {pod} any more"
        case _Fit.NOWHERE:
            verb = "is known to fit" if placement.caveat else "fits"
            text = f"No other node {verb} {pod}{pinned_note}"
            reasons = "; ".join(f"{name}: {reason}" for name, reason in placement.rejections[:3] if name != node)
            return f"{text}. {reasons}" if reasons else text


def _list_storage_observations(snapshot: ClusterSnapshot, pod: Pod) -> tuple[tuple[Observation[object], str], ...]:
    if not pod.spec.claims:
        return ()
    claims: Observation[object] = snapshot.claims.get(pod.namespace) or Observation(snapshot.at)
    return ((claims, "PVC"), (snapshot.volumes, "Volume"))


def check_volatile_data(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pod: Pod,
    planned: PlannedMember | None,
    options: Options,
    now: float,
    *,
    leaves_node: bool,
) -> Gate | None:
    """Return the Schedulable gate of a member whose data does not survive the eviction, or None if it does.

    The member resyncs from the leader, so all other members must be serving. As in kubectl drain, deleting an emptyDir
    must be confirmed. If there is no other copy, the loss must have been acknowledged.
    """
    name = GateName.SCHEDULABLE
    at = snapshot.nodes.at
    loses_node = options.until is Until.REPLACED
    loss_reason = data_loss.data_loss_reason(snapshot, ensemble, pod, leaves_node=leaves_node, loses_node=loses_node)
    if loss_reason:
        if data_loss.is_loss_accepted(snapshot, ensemble, pod, options, planned):
            return Gate(name, GateStatus.OK, f"{loss_reason} (accepted)", at)
        remedy = f"Abort, then start again with --acknowledge {data_loss.format_data_loss_code(pod)}"
        return Gate(name, GateStatus.BLOCKED, loss_reason, at, remedy=remedy, remedy_kind=RemedyKind.OPTION, final=True)

    volatile = data_loss.find_volatile_data(snapshot, ensemble, pod, leaves_node=leaves_node, loses_node=loses_node)
    if not volatile:
        return None

    reason = f"{pod.name} loses its data and resyncs from the leader: {data_loss.describe_dirs(volatile)}"
    members = snapshot.list_members(ensemble)
    down = [member.pod.name for member in members if member.pod.uid != pod.uid and not member.report.is_serving(now)]
    down += [server.host for server in find_voters_without_pod(members, snapshot.get_config(ensemble))]
    if down:
        serve_remedy = f"Restore {summarize_names(down)} first. All other members must be up"
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy=serve_remedy, final=True)

    if data_loss.is_emptydir_deletion_accepted(volatile, ensemble, pod, options):
        return Gate(name, GateStatus.OK, f"{reason}. Accepted by --delete-emptydir-data", at)
    if not data_loss.is_on_scratch_volume(volatile):
        return Gate(name, GateStatus.OK, f"{reason}. All other members are up", at)
    action = Action(ActionKind.OVERRIDE, pod.name, f"evict {pod.name} and discard its data")
    return Gate.blocked_until(action, name, reason, at)
