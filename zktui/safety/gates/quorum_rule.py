"""The rule of the Quorum check, in the order of docs/maintenance.md. `gates.phrases` words its results."""

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import (
    QuorumHealth,
    QuorumStatus,
    QuorumVerdict,
    check_removal,
    compute_max_margin_without,
    is_indispensable,
)
from zktui.core.zookeeper.quorum_reason import QuorumReason
from zktui.core.zookeeper.quorum_verifier import compute_margin
from zktui.core.zookeeper.standalone import find_separate_servers
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, ServerMode, VoterView
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation


class Outage(Struct, frozen=True):
    """The member is needed for a quorum even if all other voters are up."""

    config: EnsembleConfig | None


class RemainingVoters(Struct, frozen=True):
    """The voters that stay up without the member. As a result of the rule, they are enough."""

    config: EnsembleConfig
    members: tuple[Member, ...]
    """The other members that are not leaving, whether or not they are up."""
    up: int
    margin: int
    """How many of them could be lost under the full membership, whichever voter list each of them has."""
    spare: int
    """How many more than a quorum must stay up."""


class TooFewVoters(Struct, frozen=True):
    """The remaining voters are no quorum, or lack the spare."""

    voters: RemainingVoters
    verdict: QuorumVerdict
    quorum: QuorumStatus
    may_recover: bool
    """Whether that can change without intervention."""


class UnsyncedFollowers(Struct, frozen=True):
    """The leader counts fewer followers in sync than claim to follow."""

    voters: RemainingVoters
    leader: str
    synced: int
    followers: int


def check_quorum(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, spare: int | None, now: float
) -> RemainingVoters | TooFewVoters | UnsyncedFollowers | Outage | QuorumReason | Observation[EnsembleConfig]:
    """Return the voters that stay up if the pod may stop, and otherwise the reason why it may not.

    A `QuorumReason` means that the servers are no ensemble, and an `Observation` is a stale or failed read of the voter
    list. `spare` is the value of --spare.
    """
    members = snapshot.list_members(ensemble)
    if separate := find_separate_servers(members):
        return separate
    if _is_single_server(snapshot, ensemble):
        return Outage(config=None)

    observation = snapshot.configs.get(ensemble.key, Observation[EnsembleConfig](snapshot.at))
    config = observation.value
    if config is None or not observation.is_fresh(now):
        return observation
    if is_unavoidable_outage(snapshot, ensemble, pod.uid):
        return Outage(config)

    remaining = list_remaining_members(snapshot, ensemble, pod)
    target = next((member for member in members if member.pod.uid == pod.uid), None)
    voters = _count_voters(remaining, config, _compute_required_spare(target, config, spare), now)

    # There is exactly one leader, and the voters that stay up are a quorum under the voter list of each of them.
    leaving = {member.pod.uid for member in members} - {member.pod.uid for member in remaining}
    verdict = check_removal(members, config, pod.uid, now, leaving)
    if verdict.margin < voters.spare:
        quorum = snapshot.evaluate_quorum(ensemble, now)
        may_recover = quorum.health is not QuorumHealth.QUORUM or _is_member_expected(snapshot, ensemble, pod, now)
        return TooFewVoters(voters, verdict, quorum, may_recover)
    return _find_unsynced_followers(snapshot, ensemble, voters, now) or voters


def _is_single_server(snapshot: ClusterSnapshot, ensemble: Ensemble) -> bool:
    observation = snapshot.configs.get(ensemble.key)
    return observation is not None and observation.value is None and len(snapshot.get_member_pods(ensemble)) == 1


def is_unavoidable_outage(snapshot: ClusterSnapshot, ensemble: Ensemble, uid: str) -> bool:
    """Return whether the ensemble has no quorum without this pod, even if all its other voters serve."""
    config = snapshot.get_config(ensemble)
    myid = next((member.myid for member in snapshot.list_members(ensemble) if member.pod.uid == uid), None)
    return _is_single_server(snapshot, ensemble) or (config is not None and is_indispensable(config, myid))


def list_remaining_members(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> tuple[Member, ...]:
    """Return the other members, except those that are terminating or about to be."""
    disrupted: dict[tuple[str, str], float] = {}
    for part in ensemble.parts:
        for budget in snapshot.get_budgets(part.namespace).value or ():
            for pod_name, granted_at in budget.disrupted_pods.items():
                disrupted[budget.namespace, pod_name] = granted_at

    def is_leaving(member: Member) -> bool:
        # The eviction was granted, but the deletion is still to come. This does not apply to a newer pod of that name.
        granted_at = disrupted.get((member.pod.namespace, member.pod.name))
        return member.pod.is_terminating or (granted_at is not None and (member.pod.created_at or 0.0) <= granted_at)

    return tuple(
        member for member in snapshot.list_members(ensemble) if member.pod.uid != pod.uid and not is_leaving(member)
    )


def _count_voters(remaining: tuple[Member, ...], config: EnsembleConfig, spare: int, now: float) -> RemainingVoters:
    view = VoterView(config.servers)
    serving = (member for member in remaining if member.report.is_serving(now))
    up = view.voters & {member.myid for member in serving if member.role is not ServerMode.OBSERVER}
    return RemainingVoters(config=config, members=remaining, up=len(up), margin=compute_margin(view, up), spare=spare)


def _compute_required_spare(target: Member | None, config: EnsembleConfig, spare: int | None) -> int:
    """Return how many more voters than the quorum must stay up.

    That is one with five or more voters, if the healthy ensemble can provide it. A member that is down needs none.
    """
    if target is None or target.myid not in config.voter_ids or not is_possibly_serving(target):
        return 0
    default = 1 if len(config.voters) >= 5 else 0
    return min(default if spare is None else spare, compute_max_margin_without(config, target.myid))


def is_possibly_serving(member: Member) -> bool:
    """Return whether the member reports serving, or is Ready but unreachable from here, so its peers may reach it."""
    is_silent = member.report.mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)
    return member.report.has_serving_role or (is_silent and member.pod.ready)


def _is_member_expected(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, now: float) -> bool:
    """Return whether another member is starting on a node, is being replaced, or has yet to be created."""
    others = [member for member in snapshot.list_members(ensemble) if member.pod.uid != pod.uid]
    leaving = len(others) > len(list_remaining_members(snapshot, ensemble, pod))
    starting = any(
        not member.report.is_serving(now) and not member.report.separate and member.pod.node for member in others
    )
    uncreated = len(others) < ensemble.statefulset.replicas - 1
    return leaving or starting or uncreated


def _find_unsynced_followers(
    snapshot: ClusterSnapshot, ensemble: Ensemble, voters: RemainingVoters, now: float
) -> UnsyncedFollowers | None:
    """Compare the leader's `zk_synced_followers` with the followers, if `mntr` is enabled.

    The count is only a veto. With a follower frozen in mid-sync, ZooKeeper 3.9.4 kept reporting 2 for 14 s.
    """
    leader = snapshot.find_leader(ensemble)
    if leader is None or leader.detail is None:
        return None
    synced = leader.detail.synced_followers
    if synced is None:
        return None

    members = (member for member in snapshot.list_members(ensemble) if member.myid in voters.config.voter_ids)
    followers = sum(member.role is ServerMode.FOLLOWER and member.report.is_serving(now) for member in members)
    if 0 <= synced < followers:
        return UnsyncedFollowers(voters, leader.pod.name, synced, followers)
    return None
