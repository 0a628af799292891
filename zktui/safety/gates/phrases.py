"""The wording of the Quorum check's results, and the phrases that several gates and steps of a run share."""

from collections.abc import Mapping, Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.finalizers import format_finalizer_hint
from zktui.core.kube.objects import Pod
from zktui.core.kube.pdb import EvictionAllowance, find_pod_budgets, predict_eviction
from zktui.core.zookeeper.quorum import QuorumHealth, find_voters_without_pod
from zktui.core.zookeeper.quorum_verifier import majority_size
from zktui.core.zookeeper.types import Member, MemberReport, ServerMode
from zktui.safety.gates.quorum_rule import Outage, RemainingVoters, TooFewVoters, UnsyncedFollowers
from zktui.safety.model.placement import PendingUntil
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import format_count, format_duration, summarize_names

_DOWN_MODES = {
    ServerMode.UNREACHABLE: "unreachable",
    ServerMode.UNKNOWN: "in an unknown state",
    ServerMode.LOOKING: "looking for a leader",
    ServerMode.READ_ONLY: "in read-only mode",
}


def describe_mode(report: MemberReport, now: float) -> str:
    """Describe why a report does not count as up, as a state that can follow "NAME is"."""
    if report.mode in _DOWN_MODES:
        return _DOWN_MODES[report.mode]
    return f"in {report.mode} mode" if report.is_fresh(now) else "slow to respond"


def describe_stabilization(elapsed: float, period: float) -> str:
    """Describe a member that is in its stabilization period, as a state that can follow "NAME is"."""
    return f"stabilizing: {format_duration(int(elapsed))} of {format_duration(period)}"


def describe_stale(subject: str) -> str:
    return f"{subject} data is stale; refreshing"


def describe_not_ready_node(name: str) -> str:
    return f"{name} is NotReady, so its kubelet cannot terminate evicted pods"


def describe_pending_until(until: PendingUntil, node: str) -> str:
    """Describe how long a member of this node stays Pending, as a clause that starts with "until"."""
    match until:
        case PendingUntil.UNCORDON:
            return f"until {node} is uncordoned"
        case PendingUntil.USER_UNCORDON:
            return f"until you uncordon {node}"
        case PendingUntil.REPLACEMENT:
            return f"until {node} is replaced"
        case PendingUntil.NEW_NODE:
            return "until a new node joins"


def describe_remaining(voters: RemainingVoters, pod: Pod) -> str:
    return f"{voters.up}/{len(voters.config.voters)} up without {pod.name} ({_describe_requirement(voters)})"


def _describe_requirement(voters: RemainingVoters) -> str:
    config = voters.config
    spare = voters.spare
    if not config.is_hierarchical:
        spare_note = f", plus {spare} spare" if spare else ""
        return f"quorum needs {majority_size(len(config.voters))}{spare_note}"
    if voters.margin < 0:
        return "no quorum by groups and weights"
    spare_note = f"; {voters.margin} spare, {spare} required" if spare else ""
    return f"quorum by groups and weights{spare_note}"


def describe_unsynced(result: UnsyncedFollowers, pod: Pod) -> str:
    veto = f"leader {result.leader} reports {result.synced}/{result.followers} followers in sync"
    return f"{describe_remaining(result.voters, pod)}, but {veto}"


def describe_outage(outage: Outage, pod: Pod, *, is_accepted: bool) -> str:
    voters = format_count(len(outage.config.voters) if outage.config is not None else 1, "voter")
    if outage.config is not None and outage.config.is_hierarchical:
        voters += " with groups and weights"
    if is_accepted:
        return f"{voters}: outage accepted until {pod.name} rejoins"
    return f"{voters}: stopping {pod.name} causes an outage until it rejoins (usually 5s to 40s)"


def describe_missing_members(
    members: Sequence[Member], voters: RemainingVoters, pod: Pod, now: float
) -> dict[str, str]:
    """Return the state, by name, of the other members that are down or terminating, and of voters without a pod."""
    missing: dict[str, str] = {}
    for member in members:
        if member.pod.uid == pod.uid:
            continue
        if member not in voters.members:
            missing[member.pod.name] = f"is terminating{format_finalizer_hint(member.pod)}"
        elif not member.report.is_serving(now):
            state = describe_mode(member.report, now) if member.pod.node else "Pending"
            missing[member.pod.name] = f"is {state}"

    absent = find_voters_without_pod(members, voters.config)
    return missing | {server.host: "has no pod in this cluster" for server in absent}


def describe_shortfall(result: TooFewVoters, pod: Pod, missing: Mapping[str, str], verb: str) -> tuple[str, str]:
    """Return why `verb` (Evicting or Stopping) the pod is unsafe, and a suffix with the missing members."""
    if result.quorum.health is QuorumHealth.UNKNOWN:
        return f"Quorum unknown: {result.quorum.reason}", ""

    voters = result.voters
    states = ", ".join(f"{name} {state}" for name, state in missing.items())
    details = f": {states}" if missing else ""
    if voters.margin >= voters.spare:
        problem = result.verdict.problem.describe() if result.verdict.problem else ""
        return f"{describe_remaining(voters, pod)}, but {problem}", details

    if voters.margin < 0 and missing:
        effect = "lose quorum"
    else:
        effect = f"leave {voters.up}/{len(voters.config.voters)} up ({_describe_requirement(voters)})"
    mood = "could" if any(member.is_unknown for member in voters.members) else "would"
    return f"{verb} {pod.name} {mood} {effect}", details


def describe_shortfall_remedy(result: TooFewVoters, missing: Sequence[str]) -> str:
    """Describe how many more voters must be up, and name the candidates."""
    verdict = result.verdict
    margin = verdict.margin if verdict.ok else result.voters.margin
    shortfall = max(1, result.voters.spare - margin)
    voters = summarize_names(missing) if missing else format_count(shortfall, "more voter")
    if shortfall < len(missing):
        voters = f"{shortfall} of {voters}"

    remedy = f"Waiting for {voters} to rejoin" if result.may_recover else f"Restore {voters}"
    if verdict.ok:
        remedy += f", or use --spare {verdict.margin}"
    return remedy


def describe_voter_list_remedy(name: str, leader: MemberReport | None) -> str:
    if leader is not None and leader.pod.name == name:
        command = command_hints.format_restart(leader.pod.namespace, name)
        return f"Add conf to 4lw.commands.whitelist on {name}, or restart it first: {command}"
    return f"Add conf to 4lw.commands.whitelist on {name}"


def describe_budget(snapshot: ClusterSnapshot, pod: Pod | None) -> str:
    """Return a clause on the pod's PDB to end a line of progress with, or "" unless it has exactly one."""
    if pod is None:
        return ""
    budgets = find_pod_budgets(pod, snapshot.get_budgets(pod.namespace).value or ())
    return f"; PDB allows {budgets[0].describe_allowed()}" if len(budgets) == 1 else ""


def describe_eviction_budget(snapshot: ClusterSnapshot, pod: Pod | None) -> str:
    """Return the clause of `describe_budget`, and say why the pod is evicted if its PDB allows no disruption."""
    clause = describe_budget(snapshot, pod)
    if pod is None or not clause:
        return clause

    budgets = find_pod_budgets(pod, snapshot.get_budgets(pod.namespace).value or ())
    if budgets[0].disruptions_allowed > 0:
        return clause
    if predict_eviction(pod, budgets).allowance is not EvictionAllowance.YES:
        return f"{clause}, and that check was overridden"
    return f"{clause}, but does not protect this pod, which is not Ready"


def describe_sync_state(*, is_compared: bool) -> str:
    """Return what is known of a member that has rejoined."""
    return "in sync" if is_compared else "data not compared"
