"""The Quorum gate: the other voters are enough. `quorum_rule` decides, and `phrases` has the wording."""

from collections.abc import Collection

from zktui.core.diagnosis.voter_list import describe_removal, find_leftover_voters
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.types import Member
from zktui.safety.gates import phrases, quorum_rule
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.gates.repairs import find_uncordon_action
from zktui.safety.gates.request import GateInput, build_unknown_gate
from zktui.safety.model.finding import OUTAGE_CODE, Action, ActionKind, RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.util.structs import replace

SILENT_MEMBER_CODE = "silent-member"


def evaluate_quorum_gate(snapshot: ClusterSnapshot, request: GateInput, pod: Pod, now: float) -> Gate:
    """Require the remaining serving members to form a quorum. See `gates.quorum_rule`."""
    name = GateName.QUORUM
    members = snapshot.list_members(request.ensemble)
    report_times = (member.report.at for member in members if member.report.at > float("-inf"))
    at = min(report_times, default=snapshot.at)

    match result := quorum_rule.check_quorum(snapshot, request.ensemble, pod, request.options.spare, now):
        case quorum_rule.RemainingVoters():
            return Gate(name, GateStatus.OK, phrases.describe_remaining(result, pod), at)
        case quorum_rule.UnsyncedFollowers():
            return Gate(name, GateStatus.WAITING, phrases.describe_unsynced(result, pod), at)
        case quorum_rule.TooFewVoters():
            return _build_shortfall_gate(snapshot, request, pod, result, at=at, now=now)
        case quorum_rule.Outage():
            return _build_outage_gate(request, pod, result, at)
        case QuorumReason():
            remedy = "Add the server.N lines to zoo.cfg"
            return Gate(name, GateStatus.BLOCKED, result.describe(), snapshot.at, remedy=remedy)
        case Observation():
            return build_unknown_gate(name, result, "Voter list")


def _build_shortfall_gate(
    snapshot: ClusterSnapshot, request: GateInput, pod: Pod, result: quorum_rule.TooFewVoters, at: float, now: float
) -> Gate:
    name = GateName.QUORUM
    ensemble = request.ensemble
    members = snapshot.list_members(ensemble)
    missing = phrases.describe_missing_members(members, result.voters, pod, now)
    verb = "Evicting" if request.way.restart is Restart.EVICTION else "Stopping"
    reason, details = phrases.describe_shortfall(result, pod, missing, verb)

    if action := find_uncordon_action(snapshot, ensemble, request.node):
        return Gate.blocked_until(action, name, reason + details, at)

    problem = result.verdict.problem
    if problem is not None and problem.cause is QuorumCause.VOTER_LIST_UNKNOWN:
        remedy = phrases.describe_voter_list_remedy(problem.pods[0], snapshot.find_leader(ensemble))
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy=remedy)

    if not request.way.can_wait and result.voters.margin < result.voters.spare:
        # Nobody expects a stop to follow minutes later, when another member happens to be back.
        result = replace(result, may_recover=False)
    remedy = phrases.describe_shortfall_remedy(result, tuple(missing))
    leftovers = find_leftover_voters(ensemble, members, result.voters.config)
    if leftovers and len(leftovers) == len(missing) and result.quorum.health is QuorumHealth.QUORUM:
        remedy, _ = describe_removal(ensemble, leftovers)
    status = GateStatus.WAITING if result.may_recover else GateStatus.BLOCKED
    flags = ("--spare", str(result.verdict.margin)) if result.verdict.ok else ()
    return Gate(name, status, reason + details, at, remedy=remedy, resume_flags=flags)


def _build_outage_gate(request: GateInput, pod: Pod, outage: quorum_rule.Outage, at: float) -> Gate:
    """Return the gate for a member whose eviction is an unavoidable outage, which the user must accept."""
    name = GateName.QUORUM
    reason = phrases.describe_outage(outage, pod, is_accepted=request.options.accept_outage)
    if request.options.accept_outage:
        return Gate(name, GateStatus.OK, reason, at)
    action = Action(ActionKind.OVERRIDE, pod.name, f"evict {pod.name} and accept the outage")
    return Gate(
        name,
        GateStatus.BLOCKED,
        reason,
        at,
        remedy="--accept-outage",
        action=action,
        remedy_kind=RemedyKind.OPTION,
        resume_flags=("--accept-outage",),
        code=OUTAGE_CODE,
    )


def format_silent_code(pod: Pod) -> str:
    return f"{SILENT_MEMBER_CODE}:{pod.namespace}/{pod.name}"


def needs_quorum(member: Member, acknowledged: Collection[str]) -> bool:
    """Return whether the member may be stopped only while the others have a quorum."""
    if member.report.has_serving_role:
        return True
    return is_possibly_serving(member) and format_silent_code(member.pod) not in acknowledged


def allow_for_silence(snapshot: ClusterSnapshot, request: GateInput, pod: Pod, gate: Gate) -> Gate:
    """Let the user accept that a member which is Ready and does not respond may be serving. It may well be frozen."""
    member = next(member for member in snapshot.list_members(request.ensemble) if member.pod.uid == pod.uid)
    if gate.is_open or member.report.has_serving_role or not quorum_rule.is_possibly_serving(member):
        return gate

    silence = f"{pod.name} is Ready and does not respond, so it may be serving"
    if not needs_quorum(member, request.options.acknowledged):
        return Gate(GateName.QUORUM, GateStatus.OK, f"{silence} (acknowledged)", gate.at)
    if gate.code is not None:
        return gate

    # Only a quorum or the member itself can report the voter list, so waiting for it is in vain.
    status = GateStatus.BLOCKED if gate.is_unread else gate.status
    return replace(gate, status=status, evidence=f"{silence}. {gate.evidence}", code=format_silent_code(pod))
