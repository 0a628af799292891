"""The quorum rules: whether an ensemble has a quorum, and whether a member can be removed.

Both are decided from the members' own replies, under the voter view of each member. docs/maintenance.md states them
under "Member state" and "Quorum", and `core.zookeeper.quorum_reason` words their results.
"""

import enum
from collections.abc import Collection, Mapping, Sequence

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.leader_inference import infer_leader
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.quorum_verifier import (
    compute_margin,
    format_voters,
    is_quorum,
    majority_size,
    min_quorum_size,
)
from zktui.core.zookeeper.standalone import find_separate_servers, mark_standalone
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberReport, Server, ServerMode, VoterView, Zxid
from zktui.util.structs import replace
from zktui.util.text import format_count

_LEADER_MODES = (ServerMode.LEADER, ServerMode.STANDALONE)


class QuorumHealth(enum.StrEnum):
    """The overall state of an ensemble's quorum. Only QUORUM is safe. UNKNOWN counts as unsafe."""

    QUORUM = "quorum"
    NO_QUORUM = "no quorum"
    UNKNOWN = "unknown"


class WeightedQuorum(Struct, frozen=True):
    """The quorum size and margin of an ensemble that uses groups and weights."""

    min_size: int
    """The smallest number of voters that can form a quorum."""
    margin: int
    """How many serving voters can be lost in the worst case. Negative if the serving voters are not a quorum."""
    removable_ids: tuple[int, ...] = ()
    """The servers that can each be removed now, one at a time."""


class QuorumStatus(Struct, frozen=True):
    """The state of an ensemble's quorum at one moment.

    `serving` counts the voters that freshly report leader or follower. `voters` is 0 if the running configuration is
    unknown.
    """

    health: QuorumHealth
    voters: int
    serving: int
    leader: str = ""
    """The pod name of the serving leader, or "" if there is none or more than one."""
    epoch: int | None = None
    problem: QuorumReason | None = None
    min_margin: int | None = None
    """The smallest margin under the voter view of any serving member. None if the margin follows from `voters`."""
    weighted: WeightedQuorum | None = None
    """None if all voters have equal weight."""
    late: tuple[str, ...] = ()
    """The pods whose requests timed out, if the ensemble may have a quorum with them and has none without them."""

    @property
    def reason(self) -> str:
        """A phrase that describes the problem, or "" if there is none."""
        return self.problem.describe() if self.problem else ""

    @property
    def majority(self) -> int:
        """The smallest number of voters that can form a quorum."""
        return majority_size(self.voters) if self.weighted is None else self.weighted.min_size

    @property
    def is_fully_serving(self) -> bool:
        """Whether there is a quorum and every voter is serving."""
        return self.health is QuorumHealth.QUORUM and self.serving == self.voters

    @property
    def has_enough_voters(self) -> bool:
        """Whether the serving voters would form a quorum if one of them were the leader."""
        return self._base_margin >= 0

    @property
    def _base_margin(self) -> int:
        return self.serving - self.majority if self.weighted is None else self.weighted.margin

    @property
    def margin(self) -> int:
        """How many more voters can stop serving, in the worst case, before quorum is lost. Negative if it is lost."""
        base_margin = self._base_margin
        if self.health is not QuorumHealth.QUORUM:
            # Followers keep reporting their role for seconds after the leader freezes, so their number proves nothing.
            return min(-1, base_margin)
        return base_margin if self.min_margin is None else self.min_margin

    @property
    def failure_tolerance(self) -> int:
        """How many more voters can stop serving before quorum is lost, or 0 if there is no quorum."""
        return max(0, self.margin)

    def describe_late(self) -> str:
        return QuorumReason(QuorumCause.TIMED_OUT, self.late).describe()

    def describe(self) -> str:
        """Return a lowercase phrase with the number of tolerated failures, or why the quorum is lost or unknown."""
        if self.health is not QuorumHealth.QUORUM:
            state = "quorum unknown" if self.health is QuorumHealth.UNKNOWN else "no quorum"
            return f"{state}: {self.reason}" if self.reason else state
        if self.failure_tolerance:
            return f"tolerates {format_count(self.failure_tolerance, 'failure')}"
        if self.weighted is not None and self.weighted.removable_ids:
            ids = " or ".join(map(str, self.weighted.removable_ids))
            return f"tolerates only the failure of server {ids}"
        return "one more failure loses quorum"


def resolve_voter_view(member: Member, config: EnsembleConfig) -> VoterView:
    """Return the voter view of a member, which is unknown if `mntr` contradicts the reported voter list."""
    if config.voter_views is None:
        view = VoterView(config.servers, config.source)
    else:
        view = config.voter_views.get(member.pod.uid, VoterView(error="not queried"))

    quorum_size = member.report.detail.quorum_size if member.report.detail is not None else None
    if quorum_size is None:
        return view
    if view.servers:
        if len(view.voters) == quorum_size:
            return view
        return VoterView(error=f"mntr reports {quorum_size} voters, but {view.source} lists {len(view.voters)}")
    if quorum_size == len(config.voters):
        if config.is_hierarchical:
            return VoterView(error=f"mntr reports {quorum_size} voters, but not their weights")
        return VoterView(config.servers, "mntr")
    return VoterView(error=f"mntr reports {quorum_size} voters, but not their ids")


class QuorumVerdict(Struct, frozen=True):
    """Whether the remaining voters keep a quorum if a member is removed."""

    margin: int
    """How many of the remaining voters could be lost afterwards. Negative if the member cannot be removed."""
    problem: QuorumReason | None = None

    @property
    def ok(self) -> bool:
        return self.margin >= 0


def check_removal(
    members: Sequence[Member],
    config: EnsembleConfig | None,
    pod_uid: str,
    now: float,
    leaving: Collection[str] = frozenset(),
) -> QuorumVerdict:
    """Check whether a pod can be removed while the pods in `leaving` (UIDs) are being removed too.

    Exactly one member must freshly report that it leads, and at least one serving voter must remain. Servers can hold
    different voter lists (after a scale-up without a restart), so the remaining voters must form a quorum under the
    list of every one of them. The list of the removed member does not matter. This rule prevents an outage for any
    combination of voter lists that the members were started with.
    """
    if config is None:
        return QuorumVerdict(-1, QuorumReason(QuorumCause.VOTERS_UNREAD))
    if duplicates := _find_duplicate_ids(members, config):
        return QuorumVerdict(-1, duplicates)

    leaders = [m for m in members if m.report.mode is ServerMode.LEADER and m.report.is_serving(now)]
    if not leaders:
        return QuorumVerdict(-1, QuorumReason(QuorumCause.NO_LEADER))
    if multiple := _find_multiple_leaders(leaders):
        return QuorumVerdict(-1, multiple)

    staying = [member for member in members if member.pod.uid != pod_uid and member.pod.uid not in leaving]
    remaining = [member for member in staying if _is_serving_voter(member, config, now)]
    return _check_remaining(remaining, config)


def _is_serving_voter(member: Member, config: EnsembleConfig, now: float) -> bool:
    """Return whether the member is serving and listed as a voter. A removed server keeps reporting that it follows."""
    if not member.report.is_serving(now) or member.report.mode is ServerMode.OBSERVER or member.replaced:
        return False
    return member.myid in config.voter_ids


def _check_remaining(remaining: Sequence[Member], config: EnsembleConfig) -> QuorumVerdict:
    """Return the verdict under the strictest voter list of the remaining voters."""
    if not remaining:
        return QuorumVerdict(-1, QuorumReason(QuorumCause.NO_OTHER_VOTER))
    ids = _collect_ids(remaining)
    verdicts = (_check_voter_list(member, resolve_voter_view(member, config), ids) for member in remaining)
    return min(verdicts, key=lambda verdict: verdict.margin)


def _check_voter_list(member: Member, view: VoterView, ids: set[int]) -> QuorumVerdict:
    pods = (member.pod.name,)
    if not view.servers:
        return QuorumVerdict(-1, QuorumReason(QuorumCause.VOTER_LIST_UNKNOWN, pods, view.error))
    if (margin := compute_margin(view, ids)) >= 0:
        return QuorumVerdict(margin)
    up = len(view.voters & ids)
    return QuorumVerdict(margin, QuorumReason(QuorumCause.TOO_FEW_REMAINING, pods, up=up, view=view))


def _find_duplicate_ids(members: Sequence[Member], config: EnsembleConfig) -> QuorumReason | None:
    error = config.find_duplicate_id_error(m.pod for m in members)
    return QuorumReason(QuorumCause.DUPLICATE_IDS, servers=error) if error else None


def _find_multiple_leaders(leaders: Sequence[Member]) -> QuorumReason | None:
    if len(leaders) > 1:
        return QuorumReason(QuorumCause.MULTIPLE_LEADERS, tuple(sorted(_list_names(leaders))))
    return None


def _list_names(members: Sequence[Member]) -> tuple[str, ...]:
    return tuple(member.pod.name for member in members)


def _collect_ids(members: Sequence[Member]) -> set[int]:
    return {member.myid for member in members if member.myid is not None}


def is_indispensable(config: EnsembleConfig, myid: int | None) -> bool:
    """Return whether removing this server loses the quorum even if every other voter is serving.

    A `myid` of None stands for a server that no server line names, which could be any voter.
    """
    view = VoterView(config.servers)
    candidates = view.voters if myid is None else view.voters & {myid}
    return bool(candidates) and all(not is_quorum(view, view.voters - {candidate}) for candidate in candidates)


def compute_max_margin_without(config: EnsembleConfig, myid: int | None) -> int:
    """Return how many more voters could be lost without this server, if all the others were serving."""
    view = VoterView(config.servers)
    return max(0, compute_margin(view, view.voters - {myid}))


def describe_voter_conflicts(members: Sequence[Member], config: EnsembleConfig | None) -> tuple[str, ...]:
    """Return a phrase for each voter list in use and the members that hold it, or () if all reported lists agree."""
    if config is None or config.settling:
        return ()
    by_voters: dict[tuple[int, str], list[str]] = {}
    for member in members:
        view = resolve_voter_view(member, config)
        if view.servers:
            by_voters.setdefault((len(view.voters), format_voters(view)), []).append(member.pod.name)
    if len(by_voters) < 2:
        return ()

    most_common_first = sorted(by_voters.items(), key=lambda item: (-len(item[1]), item[0]))
    phrases: list[str] = []
    for (voter_count, voter_list), names in most_common_first:
        verb = "lists" if len(names) == 1 else "list"
        phrases.append(f"{', '.join(names)} {verb} {voter_count} voters ({voter_list})")
    return tuple(phrases)


def find_blocking_leader(members: Sequence[Member], config: EnsembleConfig | None, now: float) -> Member | None:
    """Return the leader if it can be removed and no other voter can, and None otherwise.

    This happens if the leader's voter view is unknown, or has no quorum without any one of the others. The leader must
    then be removed first, so that the voter view of the next leader applies.
    """
    leader = next((m for m in members if m.report.mode is ServerMode.LEADER and m.report.is_serving(now)), None)
    if config is None or leader is None or not check_removal(members, config, leader.pod.uid, now).ok:
        return None

    others = [m for m in members if m.pod.uid != leader.pod.uid and _is_serving_voter(m, config, now)]
    blocked = [m for m in others if not check_removal(members, config, m.pod.uid, now).ok]
    return leader if others and len(blocked) == len(others) else None


def evaluate_quorum(members: Sequence[Member], config: EnsembleConfig | None, now: float) -> QuorumStatus:
    """Return the quorum status according to the members' own replies.

    Followers prove no quorum, because they keep reporting `follower` for seconds after their leader freezes. Two
    leaders appear for some seconds when a frozen leader resumes. Both were observed on ZooKeeper 3.9.4. A voter counts
    as not serving if it has no pod, or if its reply is older than `EVIDENCE_MAX_AGE`.

    Timeouts alone prove no loss of quorum. They need a second witness: the pods are not Ready, or every server that
    does reply has no quorum.
    """
    status = _evaluate_replies(members, config, now)
    late = [m for m in members if m.report.has_timed_out and not m.pod.is_terminating]
    if status.health is not QuorumHealth.NO_QUORUM or not _may_complete_quorum(late, members, config, now):
        return status

    status = replace(status, late=_list_names(late))
    replies = [m.report for m in members if m.role not in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)]
    if replies and not any(report.has_serving_role for report in replies):
        return status
    if not _may_complete_quorum([m for m in late if m.pod.ready], members, config, now):
        return status
    return replace(status, health=QuorumHealth.UNKNOWN, problem=QuorumReason(QuorumCause.TIMED_OUT, status.late))


def _may_complete_quorum(
    late: Sequence[Member], members: Sequence[Member], config: EnsembleConfig | None, now: float
) -> bool:
    """Return whether a quorum is possible if the `late` members count as unknown instead of as unreachable."""
    assumed = [_assume_unknown(member) if member in late else member for member in members]
    return bool(late) and _evaluate_replies(assumed, config, now).health is not QuorumHealth.NO_QUORUM


def _assume_unknown(member: Member) -> Member:
    return replace(member, report=replace(member.report, mode=ServerMode.UNKNOWN))


def _evaluate_replies(members: Sequence[Member], config: EnsembleConfig | None, now: float) -> QuorumStatus:
    if config is None:
        return _evaluate_without_config(members, now)
    status = _evaluate_with_config(members, config, now)
    if not config.is_hierarchical:
        return status
    return replace(status, weighted=_evaluate_weighted(status, members, config, now))


def _evaluate_weighted(
    status: QuorumStatus, members: Sequence[Member], config: EnsembleConfig, now: float
) -> WeightedQuorum:
    serving = [m for m in members if _is_serving_voter(m, config, now)]
    leader = next((member for member in serving if member.pod.name == status.leader), None)
    view = _resolve_leader_view(leader, config)

    removable: list[Member] = []
    if status.health is QuorumHealth.QUORUM:
        for member in serving:
            others = [other for other in serving if other is not member]
            if _check_remaining(others, config).ok:
                removable.append(member)

    return WeightedQuorum(
        min_size=min_quorum_size(view),
        margin=compute_margin(view, _collect_ids(serving)),
        removable_ids=tuple(sorted(m.myid for m in removable if m.myid is not None)),
    )


def _resolve_leader_view(leader: Member | None, config: EnsembleConfig) -> VoterView:
    """Return the leader's own voter view, which decides whether it leads, or the full membership if that is unknown."""
    view = resolve_voter_view(leader, config) if leader is not None else VoterView()
    return view if view.servers else VoterView(config.servers)


def _evaluate_with_config(members: Sequence[Member], config: EnsembleConfig, now: float) -> QuorumStatus:
    voters = [m for m in members if m.myid in config.voter_ids]
    leaders = [m for m in voters if m.role in _LEADER_MODES and m.report.is_serving(now)]
    up = [m for m in voters if _is_serving_voter(m, config, now)]
    status = QuorumStatus(QuorumHealth.UNKNOWN, voters=len(config.voters), serving=len(_collect_ids(up)))
    if ambiguity := _find_ambiguity(members, leaders, config, now):
        return replace(status, problem=ambiguity)

    leader = next(iter(leaders), None)
    if leader is not None:
        status = replace(status, leader=leader.pod.name, epoch=_get_epoch(leader.report.zxid))
    view = _resolve_leader_view(leader, config)
    unknown = _list_unknown_voters(voters, up, now)
    is_leader_hidden = leader is None and bool(unknown) and _has_reached_leader(up, now)

    # Only the leader's response proves a quorum, or a `sync` through a follower if the leader may be an unknown voter.
    # A leader without its followers steps down within a tick, so enough voters must be up too.
    if (leader is not None or is_leader_hidden) and is_quorum(view, _collect_ids(up)):
        return replace(status, health=QuorumHealth.QUORUM, min_margin=max(0, _check_remaining(up, config).margin))

    # The quorum is not lost while the unknown voters could complete it.
    if unknown and is_quorum(view, _collect_ids(up + unknown)):
        cause = QuorumCause.LEADER_HIDDEN if is_leader_hidden else QuorumCause.NO_RECENT_RESPONSE
        error = next(filter(None, (m.report.error for m in unknown)), "")
        return replace(status, problem=QuorumReason(cause, _list_names(unknown), error))

    cause = QuorumCause.NO_LEADER if leader is None else QuorumCause.TOO_FEW_UP
    return replace(status, health=QuorumHealth.NO_QUORUM, problem=QuorumReason(cause, up=status.serving, view=view))


def _find_ambiguity(
    members: Sequence[Member], leaders: Sequence[Member], config: EnsembleConfig, now: float
) -> QuorumReason | None:
    """Return why the replies do not show which voter leads, so that counting them proves nothing."""
    may_have_leader = any(m.role in _LEADER_MODES or not is_conclusive(m.report, now) for m in members)
    if may_have_leader and (duplicates := _find_duplicate_ids(members, config)):
        return duplicates

    unmatched = [m for m in members if m.server is None and m.role is ServerMode.LEADER]
    if unmatched and not leaders:
        has_ids = all(m.pod.uid in config.server_ids for m in unmatched)
        cause = QuorumCause.LEADER_NOT_LISTED if has_ids else QuorumCause.LEADER_ID_UNKNOWN
        return QuorumReason(cause, _list_names(unmatched))
    return _find_multiple_leaders(leaders)


def _has_reached_leader(up: Sequence[Member], now: float) -> bool:
    return any(member.report.has_live_leader(now) for member in up)


def _list_unknown_voters(voters: Sequence[Member], up: Sequence[Member], now: float) -> list[Member]:
    # With `leaderServes=no`, a leader replies like a server without a quorum. See `core.zookeeper.leader_inference`.
    may_lead = (ServerMode.LOOKING,) if _has_reached_leader(up, now) else ()
    return [m for m in voters if not is_conclusive(m.report, now) or m.role in may_lead]


def _evaluate_without_config(members: Sequence[Member], now: float) -> QuorumStatus:
    """Return the quorum status when the voter list is unknown.

    A single standalone server is its own quorum, and there is no quorum if no member can be serving. Any other case is
    unknown, because a follower may follow a server that is not among these members.
    """
    standalone = [m for m in members if m.report.mode is ServerMode.STANDALONE and m.report.is_fresh(now)]
    if len(members) == 1 and standalone:
        epoch = _get_epoch(standalone[0].report.zxid)
        return QuorumStatus(QuorumHealth.QUORUM, voters=1, serving=1, leader=members[0].pod.name, epoch=epoch)

    are_all_down = all(is_conclusive(m.report, now) and not m.report.mode.is_serving for m in members)
    if members and are_all_down:
        return QuorumStatus(QuorumHealth.NO_QUORUM, voters=0, serving=0, problem=QuorumReason(QuorumCause.NO_LEADER))
    problem = find_separate_servers(members) or QuorumReason(QuorumCause.VOTERS_UNREAD)
    return QuorumStatus(QuorumHealth.UNKNOWN, voters=0, serving=0, problem=problem)


def is_conclusive(report: MemberReport, now: float) -> bool:
    """Return whether the member was polled and the result is still valid. An unresponsive result does not expire."""
    return report.mode is ServerMode.UNREACHABLE or (report.mode is not ServerMode.UNKNOWN and report.is_fresh(now))


def _get_epoch(zxid: Zxid | None) -> int | None:
    return None if zxid is None else zxid.epoch


def compute_lag(member: MemberReport, leader: MemberReport | None) -> int | None:
    """Return how many transactions a member is behind the leader, or None if the zxids cannot be compared.

    Zxids of different epochs are not comparable, with one exception. After an election in an idle ensemble, the leader
    shows the new epoch with counter 0, and a healthy follower shows the old epoch until the next write (observed on
    ZooKeeper 3.9.4).
    """
    if leader is None or member.zxid is None or leader.zxid is None or not member.has_serving_role:
        return None
    if member.pod == leader.pod:
        return 0
    if member.zxid.epoch == leader.zxid.epoch:
        return max(0, leader.zxid.counter - member.zxid.counter)
    is_idle_since_election = leader.zxid.counter == 0 and member.zxid.epoch < leader.zxid.epoch
    return 0 if is_idle_since_election else None


def is_caught_up(member: MemberReport, leader: MemberReport, *, synced_read: bool = False) -> bool:
    """Return whether a member has every transaction that the leader had when it was polled, *before* the member.

    The member must be a follower or an observer, and one of these must hold: its zxid has reached the leader's in the
    same epoch, the leader's counter in the current epoch is still 0, or a `sync` and a read through this member
    succeeded.
    """
    if member.mode not in (ServerMode.FOLLOWER, ServerMode.OBSERVER):
        return False
    if synced_read:
        return True
    if member.zxid is None or leader.zxid is None or leader.at > member.at:
        return False
    if leader.zxid.counter == 0:
        return True
    return member.zxid.epoch == leader.zxid.epoch and member.zxid >= leader.zxid


def assemble_members(
    pods: Sequence[Pod], reports: Mapping[str, MemberReport], config: EnsembleConfig | None
) -> tuple[Member, ...]:
    """Combine pods, reports and the configuration into members, in the order of the pods."""
    reports = infer_leader(pods, mark_standalone(pods, reports, config), config)
    pod_reports = {pod.uid: reports.get(pod.uid) or MemberReport(pod.key, at=float("-inf")) for pod in pods}
    leader = next((r for r in pod_reports.values() if r.mode is ServerMode.LEADER), None)

    servers = config.match_servers(pods) if config is not None else {}
    active_pods = [pod for pod in pods if not (pod.is_terminating or pod.is_finished)]
    active_ids = {servers[pod.uid].myid for pod in active_pods if pod.uid in servers}

    def build_member(pod: Pod) -> Member:
        report = pod_reports[pod.uid]
        server = servers.get(pod.uid)
        replaced = pod.is_terminating and server is not None and server.myid in active_ids
        return Member(pod=pod, report=report, server=server, lag=compute_lag(report, leader), replaced=replaced)

    return tuple(build_member(pod) for pod in pods)


def find_voters_without_pod(members: Sequence[Member], config: EnsembleConfig | None) -> tuple[Server, ...]:
    """Return the voters that run in no pod, or () if pods with an unknown server id could account for them all."""
    if config is None:
        return ()
    present_ids = {member.myid for member in members}
    absent = tuple(server for server in config.voters if server.myid not in present_ids)

    unmatched = [member.pod for member in members if member.server is None and not member.pod.is_finished]
    unidentified = [pod for pod in unmatched if pod.uid not in config.server_ids]
    return absent if len(absent) > len(unidentified) else ()
