"""The Schedulable gate of a drain: another node can take the replacement pod, and the member's data is safe."""

from msgspec import Struct

from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.quorum import find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates import data_loss
from zktui.safety.gates.down_ensembles import is_eviction_acknowledged
from zktui.safety.gates.outlook import Drain, Outlook, find_outlook, format_no_return_code
from zktui.safety.gates.phrases import describe_pending_until, describe_stale
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.gates.shared_volume import check_shared_volume
from zktui.safety.model.finding import (
    NEW_NODE_CODE,
    NO_LANDING_CODE,
    VOLATILE_DATA_CODE,
    Action,
    ActionKind,
    RemedyKind,
    format_acknowledgment,
)
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import StopOptions
from zktui.safety.model.placement import PendingUntil, Placement, PlannedMember
from zktui.safety.model.ways import Way
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.scheduling.placement import find_placement, find_uncordon_candidates
from zktui.safety.snapshot.scheduling.rivals import drop_replacements
from zktui.safety.snapshot.scheduling.scheduling_state import build_drain_state
from zktui.util.structs import replace
from zktui.util.text import format_count, summarize_names


class LandingInput(Struct, frozen=True):
    """What the gate needs to know of the run."""

    stays_cordoned: bool = False
    """Whether the run is meant to end with the node cordoned."""
    has_foreign_cordon: bool = False
    left_cordoned: frozenset[str] = frozenset()
    """The earlier nodes of the run that the user chose to leave cordoned."""
    accepts_pending: bool = False
    """Whether the user has accepted that the member waits for the uncordon, against the plan."""
    fellows: tuple[str, ...] = ()
    """The names of the ensemble's other members that have yet to be evicted from the node."""
    evicted: tuple[PodKey, ...] = ()
    """The pods that the run has evicted from the node."""
    ignored: frozenset[str] = frozenset()
    """The UIDs of the pods that the run leaves on the node."""
    is_simulated: bool = False
    """Whether the review has placed the member itself, because the snapshot does not show the run's earlier moves."""


def evaluate_schedulable_gate(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pod: Pod,
    node: str,
    planned: PlannedMember | None,
    now: float,
    *,
    options: StopOptions,
    landing: LandingInput,
) -> Gate:
    """Require that the member's data is safe, and that a node other than `node` takes it, now or after a known wait."""
    name = GateName.SCHEDULABLE
    if unread := find_unread_gate(snapshot, pod, now):
        return unread

    shared = check_shared_volume(snapshot, ensemble, pod, options.acknowledged, is_drain=True)
    if shared is not None and not data_loss.is_loss_acknowledged(pod, options, planned):
        return block_for_data_loss(pod, shared.text, snapshot.nodes.at)

    data_gate = check_volatile_data(snapshot, ensemble, pod, planned, options, now)
    if data_gate is not None and data_gate.final:
        return data_gate
    if is_eviction_acknowledged(snapshot, ensemble, pod, options.acknowledged) or landing.is_simulated:
        return data_gate or Gate(
            name, GateStatus.OK, "Its data is safe, and its rejoin is not awaited", snapshot.nodes.at
        )

    room_gate = _check_room(snapshot, ensemble, pod, node, planned, options, landing)
    return room_gate if data_gate is None else _combine_gates(data_gate, room_gate)


def _combine_gates(data_gate: Gate, room_gate: Gate) -> Gate:
    """Return the gate that decides. One override opens both, so it must show every risk."""
    if data_gate.is_open and not room_gate.is_open:
        return room_gate
    evidence = data_gate.evidence if room_gate.is_open else f"{data_gate.evidence}. {room_gate.evidence}"
    return replace(data_gate, evidence=evidence, awaits_new_node=room_gate.awaits_new_node)


class _UnplacedMember(Struct, frozen=True):
    """A member that no other node can take now."""

    snapshot: ClusterSnapshot
    pod: Pod
    planned: PlannedMember | None
    placement: Placement
    drain: Drain
    outlook: Outlook

    def open_gate(self, evidence: str) -> Gate:
        return Gate(GateName.SCHEDULABLE, GateStatus.OK, evidence, self.snapshot.nodes.at)

    def close_gate(self, evidence: str, consequence: str, *codes: str) -> Gate:
        """Return a blocked gate that an uncordon of another node, an override or these codes would open."""
        name = self.pod.name
        if cordoned := self.list_cordoned_spares():
            action = Action(ActionKind.UNCORDON, cordoned[0], f"uncordon {cordoned[0]} so that {name} can be scheduled")
        else:
            action = Action(ActionKind.OVERRIDE, name, f"evict {name} and leave it Pending {consequence}")
        gate = Gate.blocked_until(action, GateName.SCHEDULABLE, evidence, self.snapshot.nodes.at)
        return replace(gate, resume_flags=format_acknowledgment(*codes))

    def list_cordoned_spares(self) -> list[str]:
        return [name for name in find_uncordon_candidates(self.pod, self.snapshot) if name != self.drain.node.name]

    def list_missing_codes(self) -> list[str]:
        """Return the codes that the member's wait needs, and that are not acknowledged."""
        acknowledged = self.drain.options.acknowledged
        codes: list[str] = []
        if self.outlook.code is not None and self.outlook.code not in acknowledged:
            codes.append(self.outlook.code)

        keys = (self.pod.key,) if self.planned is None else (self.pod.key, self.planned.pod)
        accepts_no_return = any(format_no_return_code(key) in acknowledged for key in keys)
        if self.outlook.obstacle is not None and not accepts_no_return:
            codes.append(format_no_return_code(self.pod))
        return codes


def _check_room(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pod: Pod,
    node: str,
    planned: PlannedMember | None,
    options: StopOptions,
    landing: LandingInput,
) -> Gate:
    at = snapshot.nodes.at
    state = drop_replacements(build_drain_state(snapshot, node, landing.ignored), landing.evicted)
    placement = find_placement(pod, state)
    if placement.nodes:
        return Gate(GateName.SCHEDULABLE, GateStatus.OK, describe_room(placement), at)

    own_node = snapshot.find_any_node(node).value
    if own_node is None:
        return Gate(GateName.SCHEDULABLE, GateStatus.WAITING, _describe_rejections(pod, node, placement), at)

    fellows = (other for other in snapshot.get_member_pods(ensemble) if other.name in landing.fellows)
    if movable := next((other for other in fellows if find_placement(other, state).nodes), None):
        evidence = f"No other node fits {pod.name}, so {movable.name} leaves first"
        return Gate(GateName.SCHEDULABLE, GateStatus.WAITING, evidence, at)

    drain = Drain(
        own_node,
        options,
        has_foreign_cordon=landing.has_foreign_cordon,
        stays_cordoned=landing.stays_cordoned,
        fellows=landing.fellows,
    )
    member = _UnplacedMember(snapshot, pod, planned, placement, drain, find_outlook(pod, state, drain))
    if drain.fellows or member.outlook.until is PendingUntil.NEW_NODE:
        return _check_new_node(member)
    return _check_own_node(member, landing)


def _check_new_node(member: _UnplacedMember) -> Gate:
    """Let the member wait for an autoscaler, if the user or Karpenter's label says that there is one."""
    pod = member.pod.name
    fellows = member.drain.fellows
    outlook = member.outlook

    evidence = f"No other node fits {pod}"
    if not member.placement.is_known:
        evidence = _describe_rejections(member.pod, member.drain.node.name, member.placement)
    elif fellows:
        evidence += f", and {summarize_names(fellows)} cannot leave while it is Pending"
    if outlook.obstacle is not None:
        evidence += f". {outlook.obstacle.reason}"

    consequence = "until a node joins"
    if not member.placement.is_known or (fellows and not outlook.can_move_on):
        return member.close_gate(evidence, consequence)
    if codes := member.list_missing_codes():
        gate = member.close_gate(evidence, consequence, *codes)
    else:
        gate = member.open_gate("No other node fits. Pending until a new node joins")
    return replace(gate, awaits_new_node=True)


def _check_own_node(member: _UnplacedMember, landing: LandingInput) -> Gate:
    """Let the member wait for its node, or for that node's replacement, if it fits there and that is expected."""
    pod = member.pod.name
    node = member.drain.node.name
    outlook = member.outlook
    wait = describe_pending_until(outlook.until, node)

    if outlook.obstacle is not None:
        evidence = f"No other node fits {pod}, and {outlook.obstacle.reason}"
        if codes := member.list_missing_codes():
            return member.close_gate(evidence, "until a node fits it", *codes)
        return member.open_gate(f"{evidence} (acknowledged)")

    if member.planned is not None and member.planned.placement.needs_uncordon:
        return member.open_gate(
            f"No other node fits{_describe_pinning(member.placement, node)}. Pending {wait}, as planned"
        )

    cordoned = member.list_cordoned_spares()
    spares = [name for name in cordoned if name in landing.left_cordoned]
    if spares and not landing.stays_cordoned:
        return member.open_gate(f"{spares[0]} was left cordoned, so {pod} stays Pending {wait}")
    if outlook.until is PendingUntil.REPLACEMENT:
        return _await_replacement(member)

    fits_own_node = member.placement.is_known
    if fits_own_node and landing.accepts_pending:
        return member.open_gate(f"No other node fits. Pending {wait}, as accepted")

    evidence = f"No node has room for {pod} any more"
    if not cordoned:
        evidence = _describe_rejections(member.pod, node, member.placement)
    codes = [NO_LANDING_CODE] if fits_own_node and outlook.until is PendingUntil.UNCORDON else []
    return replace(member.close_gate(evidence, "until the uncordon", *codes), fits_own_node=fits_own_node)


def _await_replacement(member: _UnplacedMember) -> Gate:
    """Return the gate while the room that the plan expected on an earlier node's replacement is missing."""
    pod = member.pod.name
    can_use_new_node = member.outlook.can_move_on and not member.drain.has_foreign_cordon
    return Gate(
        GateName.SCHEDULABLE,
        GateStatus.WAITING,
        f"No node has room for {pod} yet",
        member.snapshot.nodes.at,
        remedy="Waiting for a replacement node to become Ready",
        action=Action(ActionKind.OVERRIDE, pod, f"evict {pod} and leave it Pending until a node joins"),
        resume_flags=format_acknowledgment(NEW_NODE_CODE) if can_use_new_node else (),
    )


def describe_room(placement: Placement) -> str:
    first, *more = placement.nodes
    text = f"Fits on {first}"
    if more:
        text += f" and {format_count(len(more), 'other node')}"
    return f"{text}; {placement.caveat}" if placement.caveat else text


def _describe_pinning(placement: Placement, node: str) -> str:
    return f" (its volume is bound to {node})" if placement.pinned else ""


def _describe_rejections(pod: Pod, node: str, placement: Placement) -> str:
    verb = "is known to fit" if placement.caveat else "fits"
    text = f"No other node {verb} {pod.name}{_describe_pinning(placement, node)}"
    reasons = "; ".join(f"{name}: {reason}" for name, reason in placement.rejections[:3] if name != node)
    return f"{text}. {reasons}" if reasons else text


def find_unread_gate(snapshot: ClusterSnapshot, pod: Pod, now: float) -> Gate | None:
    """Return the closed gate while the nodes or the member's volumes are not known."""
    for observation, subject in ((snapshot.nodes, "Node"), *_list_storage_observations(snapshot, pod)):
        if not observation.is_fresh(now):
            status = GateStatus.BLOCKED if observation.denied else GateStatus.WAITING
            reason = observation.reason or describe_stale(subject)
            return Gate(GateName.SCHEDULABLE, status, reason, observation.at, is_unread=observation.has_failed)
    return None


def _list_storage_observations(snapshot: ClusterSnapshot, pod: Pod) -> tuple[tuple[Observation[object], str], ...]:
    if not pod.spec.claims:
        return ()
    claims: Observation[object] = snapshot.claims.get(pod.namespace) or Observation(snapshot.at)
    return ((claims, "PVC"), (snapshot.volumes, "Volume"))


def block_for_data_loss(pod: Pod, evidence: str, at: float) -> Gate:
    code = data_loss.format_data_loss_code(pod)
    return Gate(
        GateName.SCHEDULABLE,
        GateStatus.BLOCKED,
        evidence,
        at,
        remedy=f"Abort, then start again with --acknowledge {code}",
        remedy_kind=RemedyKind.OPTION,
        final=True,
        resume_flags=format_acknowledgment(code),
        code=code,
    )


def check_volatile_data(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pod: Pod,
    planned: PlannedMember | None,
    options: StopOptions,
    now: float,
    way: Way = Way.DRAIN,
) -> Gate | None:
    """Return the Schedulable gate of a member whose data does not survive its stop, or None if it does.

    The member resyncs from the leader, so all other members must be serving. As in kubectl drain, deleting an emptyDir
    must be confirmed. If there is no other copy, the loss must have been acknowledged.
    """
    name = GateName.SCHEDULABLE
    at = snapshot.nodes.at
    fate = data_loss.foresee_fate(snapshot, pod, way, options)
    loss_reason = data_loss.data_loss_reason(snapshot, ensemble, pod, **fate)
    if loss_reason:
        if data_loss.is_loss_accepted(snapshot, ensemble, pod, options, planned):
            return Gate(name, GateStatus.OK, f"{loss_reason} (accepted)", at)
        return block_for_data_loss(pod, loss_reason, at)

    volatile = data_loss.find_lost_data(snapshot, ensemble, pod, **fate)
    if not volatile:
        return None

    verb = "may lose its data and resync" if data_loss.is_on_host_path(volatile) else "loses its data and resyncs"
    reason = f"{pod.name} {verb} from the leader: {data_loss.describe_dirs(volatile)}"
    members = snapshot.list_members(ensemble)
    down = [member.pod.name for member in members if member.pod.uid != pod.uid and not member.report.is_serving(now)]
    down += [server.host for server in find_voters_without_pod(members, snapshot.get_config(ensemble))]
    if down:
        serve_remedy = f"Restore {summarize_names(down)} first. All other members must be up"
        # If two such members are down, the repair of one cannot wait for the other.
        is_repair = way is not Way.DRAIN and not any(is_possibly_serving(m) for m in members if m.pod.uid == pod.uid)
        code = data_loss.format_data_loss_code(pod) if is_repair else None
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy=serve_remedy, final=True, code=code)

    if data_loss.is_emptydir_deletion_accepted(volatile, ensemble, pod, options):
        return Gate(name, GateStatus.OK, f"{reason}. Accepted by --delete-emptydir-data", at)
    if not data_loss.is_on_scratch_volume(volatile):
        return Gate(name, GateStatus.OK, f"{reason}. All other members are up", at)
    action = Action(ActionKind.OVERRIDE, pod.name, f"evict {pod.name} and discard its data")
    return Gate.blocked_until(action, name, reason, at, code=VOLATILE_DATA_CODE)
