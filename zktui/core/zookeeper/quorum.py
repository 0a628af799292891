"""Whether an ensemble has its quorum, and who may go, by the members' own answers and as each of them counts."""

from __future__ import annotations

import enum
from collections.abc import Collection, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.leader_inference import with_leader
from zktui.core.zookeeper.quorum_verifier import fewest, in_words, left, majority, quorum
from zktui.core.zookeeper.separate_data import describe_separate_servers
from zktui.core.zookeeper.standalone import mark_standalone
from zktui.core.zookeeper.types import Count, EnsembleConfig, Member, MemberReport, Mode, Server, Zxid
from zktui.util.text import join_names

_LEADS = (Mode.LEADER, Mode.STANDALONE)


class Health(enum.StrEnum):
    """The ensemble in one word. Only QUORUM is safe; UNKNOWN is not."""

    QUORUM = "quorum"
    NO_QUORUM = "no quorum"
    UNKNOWN = "unknown"


class Weighed(Struct, frozen=True):
    """What groups and weights make of an ensemble."""

    fewest: int
    """The least number of voters that can be a quorum."""
    margin: int
    """How many of the voters that serve may be lost, whichever they are; below 0 where they are no quorum."""
    may_go: tuple[int, ...] = ()
    """Servers of which any one may go now."""


class Quorum(Struct, frozen=True):
    """The state of quorum at one moment, and what it rests on.

    `serving` counts voters whose own fresh answer says leader or follower. `voters` is 0 when the running
    configuration is not known.
    """

    health: Health
    voters: int
    serving: int
    leader: str = ""
    """Pod name of the one serving leader; empty when there is none or more than one."""
    epoch: int | None = None
    why: str = ""
    """What is wrong, in one phrase; empty when nothing is."""
    least: int | None = None
    """How many more may be lost by the count of every member that serves. None: they count as `voters` says."""
    weighed: Weighed | None = None
    """None: the voters are equal."""

    @property
    def majority(self) -> int:
        """The least number of voters that can be a quorum."""
        return majority(self.voters) if self.weighed is None else self.weighed.fewest

    @property
    def is_fully_serving(self) -> bool:
        """Whether there is a quorum and every voter serves."""
        return self.health is Health.QUORUM and self.serving == self.voters

    @property
    def enough(self) -> bool:
        """Those who serve would be a quorum, if one of them leads."""
        return self._plain >= 0

    @property
    def _plain(self) -> int:
        return self.serving - self.majority if self.weighed is None else self.weighed.margin

    @property
    def margin(self) -> int:
        """How many more voters may stop serving, whichever they are, before quorum is lost; below 0 when it is."""
        plain = self._plain
        if self.health is not Health.QUORUM:
            # Followers may still say so for seconds after their leader froze: their number is no quorum then.
            return min(-1, plain)
        return plain if self.least is None else self.least

    @property
    def can_lose(self) -> int:
        """How many more voters may stop serving before quorum is lost; 0 when there is none to lose."""
        return max(0, self.margin)

    def phrase(self) -> str:
        """In one phrase, how many members the ensemble can still lose."""
        if self.health is Health.UNKNOWN:
            return f"not known: {self.why}" if self.why else "not known"
        if self.health is Health.NO_QUORUM:
            return f"quorum is lost: {self.why}" if self.why else "quorum is lost"
        match self.can_lose:
            case 0:
                return f"can lose none{self._one_by_one()}"
            case 1:
                return "can lose 1 more member"
            case count:
                return f"can lose {count} more members"

    def _one_by_one(self) -> str:
        ids = [str(myid) for myid in self.weighed.may_go] if self.weighed is not None else []
        if not ids:
            return ""
        return f"; servers {join_names(ids)} may each go" if len(ids) > 1 else f"; server {ids[0]} may go"


def count_of(member: Member, config: EnsembleConfig) -> Count:
    """By which membership this member counts. Two sources that contradict each other are no answer."""
    if config.counts is None:
        told = Count(config.servers, config.source)
    else:
        told = config.counts.get(member.pod.uid, Count(why="it was not asked"))
    size = member.report.detail.quorum_size if member.report.detail is not None else None
    if size is None:
        return told
    if told.servers:
        if len(told.voters) == size:
            return told
        return Count(why=f"it counts {size} voters, and {told.source} names {len(told.voters)}")
    if size == len(config.voters):
        if config.hierarchical:
            return Count(why=f"it counts {size} voters, and does not say by which weights")
        return Count(config.servers, "mntr")
    return Count(why=f"it counts {size} voters, and does not say which")


class Parting(Struct, frozen=True):
    """Whether a member may go, judged by those who stay."""

    margin: int
    """How many more of those who stay could be lost after it; below 0: it may not go."""
    why: str = ""
    """What is against it; empty when nothing is."""
    untold: str = ""
    """Pod name of a member that keeps the other from going only because it does not tell which voters it counts."""

    @property
    def ok(self) -> bool:
        return self.margin >= 0


def may_go(
    members: Sequence[Member],
    config: EnsembleConfig | None,
    uid: str,
    now: float,
    leaving: Collection[str] = frozenset(),
) -> Parting:
    """Whether the pod with this UID may go, with `leaving` (UIDs) on their way out as well.

    Exactly one leader answers freshly, at least one voter stays and serves, and for each voter that does, those who do
    are a quorum by its own count. What the one who goes counts does not matter. Of all ways in which members can have
    been started with different memberships none opens this to an outage.
    """
    if config is None:
        return Parting(-1, "the running configuration has not been read")
    if doubled := config.doubled(m.pod for m in members):
        return Parting(-1, doubled)
    leaders = [m for m in members if m.report.mode is Mode.LEADER and m.report.serving(now)]
    if len(leaders) != 1:
        names = ", ".join(sorted(m.pod.name for m in leaders))
        return Parting(-1, f"{names} all say that they lead" if leaders else "no member leads")
    stay = [m for m in members if m.pod.uid != uid and m.pod.uid not in leaving and _votes(m, config, now)]
    return _staying(stay, config)


def _votes(member: Member, config: EnsembleConfig, now: float) -> bool:
    """It serves as a voter, and the membership names it: a server that was removed goes on saying that it follows."""
    if not member.report.serving(now) or member.report.mode is Mode.OBSERVER or member.replaced:
        return False
    return any(server.myid == member.myid for server in config.voters)


def _staying(stay: Sequence[Member], config: EnsembleConfig) -> Parting:
    if not stay:
        return Parting(-1, "no other voter serves")
    ids = {m.myid for m in stay if m.myid is not None}
    found: list[Parting] = []
    for member in stay:
        count = count_of(member, config)
        if not count.servers:
            why = f"which voters {member.pod.name} counts is not known: {count.why}"
            found.append(Parting(-1, why, member.pod.name))
            continue
        margin = left(count, ids)
        total = len(count.voters)
        why = f"{member.pod.name} counts {total} voters, of which {len(count.voters & ids)} would serve"
        if count.grouped:
            why += ", and they are no quorum by its groups and weights"
        found.append(Parting(margin, why if margin < 0 else ""))
    return min(found, key=lambda parting: parting.margin)


def needed(config: EnsembleConfig, myid: int | None) -> bool:
    """Whether the ensemble could not spare this server even if every voter served. None: one that no line names, which
    may be any of them."""
    everyone = Count(config.servers)
    who = everyone.voters if myid is None else everyone.voters & {myid}
    return bool(who) and all(not quorum(everyone, everyone.voters - {each}) for each in who)


def most_spared(config: EnsembleConfig, myid: int | None) -> int:
    """How many more could be lost without this server if all others served."""
    everyone = Count(config.servers)
    return max(0, left(everyone, everyone.voters - {myid}))


def differences(members: Sequence[Member], config: EnsembleConfig | None) -> tuple[str, ...]:
    """Who counts which voters, a phrase for each membership that is in use; empty where all that told agree."""
    if config is None or config.settling:
        return ()
    by_voters: dict[tuple[int, str], list[str]] = {}
    for member in members:
        count = count_of(member, config)
        if count.servers:
            by_voters.setdefault((len(count.voters), in_words(count)), []).append(member.pod.name)
    if len(by_voters) < 2:
        return ()
    return tuple(
        f"{', '.join(names)} count{'s' if len(names) == 1 else ''} {voters} voters ({who})"
        for (voters, who), names in sorted(by_voters.items(), key=lambda item: (-len(item[1]), item[0]))
    )


def odd_leader(members: Sequence[Member], config: EnsembleConfig | None, now: float) -> Member | None:
    """The leader, if it keeps others from going: what it counts is not known, or leaves no quorum without one of them.

    It goes first then: its successor counts as the one that leads after it.
    """
    leader = next((m for m in members if m.report.mode is Mode.LEADER and m.report.serving(now)), None)
    if config is None or leader is None or not may_go(members, config, leader.pod.uid, now).ok:
        return None
    others = [m for m in members if m.pod.uid != leader.pod.uid and _votes(m, config, now)]
    blocked = [m for m in others if not may_go(members, config, m.pod.uid, now).ok]
    return leader if others and len(blocked) == len(others) else None


def judge(members: Sequence[Member], config: EnsembleConfig | None, now: float) -> Quorum:
    """Judge quorum from the members' own answers.

    A silent leader means no quorum, since followers go on saying `follower` for seconds after it froze; two leaders
    are the seconds in which a frozen one thaws (both seen on ZooKeeper 3.9.4). A voter that has no pod, or whose
    answer is older than `EVIDENCE_MAX_AGE`, counts as not serving.
    """
    if config is None:
        return _without_config(members, now)
    found = _judge(members, config, now)
    return replace(found, weighed=_weighed(found, members, config, now)) if config.hierarchical else found


def _weighed(found: Quorum, members: Sequence[Member], config: EnsembleConfig, now: float) -> Weighed:
    serving = [m for m in members if _votes(m, config, now)]
    by = _leading(next((m for m in serving if m.pod.name == found.leader), None), config)
    free = [m.myid for m in serving if m.myid and _staying([o for o in serving if o is not m], config).ok]
    ids = {m.myid for m in serving if m.myid is not None}
    return Weighed(fewest(by), left(by, ids), tuple(sorted(free)) if found.health is Health.QUORUM else ())


def _leading(leader: Member | None, config: EnsembleConfig) -> Count:
    """A leader is one by its own count; where that is not known, by the whole membership."""
    counted = count_of(leader, config) if leader is not None else Count()
    return counted if counted.servers else Count(config.servers)


def _judge(members: Sequence[Member], config: EnsembleConfig, now: float) -> Quorum:
    voters = config.voters
    ids = {server.myid for server in voters}
    mine = [m for m in members if m.server is not None and m.server.myid in ids]
    serving = [m for m in mine if m.report.serving(now) and m.report.mode is not Mode.OBSERVER]
    leaders = [m for m in serving if m.report.mode in _LEADS]
    serving = [m for m in serving if not m.replaced]
    there = {m.server.myid for m in serving if m.server}
    count = len(there)
    led = any(m.report.led(now) for m in serving)
    # With `leaderServes=no` a leader says what a server says without quorum; see `core.zookeeper.leader_inference`.
    unknown = [m for m in mine if not heard(m.report, now) or (led and m.report.mode is Mode.LOOKING)]
    doubled = config.doubled(m.pod for m in members)
    if doubled and any(m.report.mode in _LEADS or not heard(m.report, now) for m in members):
        return Quorum(Health.UNKNOWN, len(voters), count, why=doubled)
    if len(leaders) > 1:
        names = ", ".join(sorted(m.pod.name for m in leaders))
        return Quorum(Health.UNKNOWN, len(voters), count, why=f"{names} all say that they lead")
    leader = leaders[0] if leaders else None
    strangers = [m.pod.name for m in members if m.server is None and m.report.mode is Mode.LEADER]
    if leader is None and strangers:
        told = all(m.pod.uid in config.ids for m in members if m.pod.name in strangers)
        why = "no server line names it" if told else "which server it is is not known"
        return Quorum(Health.UNKNOWN, len(voters), count, why=f"{', '.join(strangers)} leads, and {why}")
    by = _leading(leader, config)
    if leader is None or left(by, there) < 0:
        name, epoch = (leader.pod.name, _epoch(leader.report.zxid)) if leader else ("", None)
        if leader is None and unknown and led and left(by, there) >= 0:
            # Its followers alone are a quorum, and one of them has asked it: what is slow is our way to it.
            return Quorum(Health.QUORUM, len(voters), count, least=max(0, _staying(serving, config).margin))
        if unknown and left(by, there | {m.server.myid for m in unknown if m.server}) >= 0:
            names = ", ".join(m.pod.name for m in unknown)
            told = next((f" ({m.report.error})" for m in unknown if m.report.error), "")
            why = f"nothing new from {names}{told}"
            if leader is None and led:
                why = f"somebody leads, and which of {names} does is not reported{told}"
            return Quorum(Health.UNKNOWN, len(voters), count, name, epoch, why)
        # A leader's word alone is not a quorum to count on: without its followers it steps down within a tick.
        lacking = ", too few by groups and weights" if by.grouped else ""
        why = f"{count} of {len(by.voters)} voters serve{lacking}" if leader else "no member leads"
        return Quorum(Health.NO_QUORUM, len(voters), count, name, epoch, why)
    epoch = _epoch(leader.report.zxid)
    least = max(0, _staying(serving, config).margin)
    return Quorum(Health.QUORUM, len(voters), count, leader.pod.name, epoch, least=least)


def _without_config(members: Sequence[Member], now: float) -> Quorum:
    """Nobody told who votes. A lone server may be its own quorum; and where nobody can be serving, none is there.

    Anyone who says that it follows may follow a server that is none of these.
    """
    standalone = [m for m in members if m.report.mode is Mode.STANDALONE and m.report.fresh(now)]
    if len(members) == 1 and standalone:
        return Quorum(Health.QUORUM, 1, 1, members[0].pod.name, _epoch(standalone[0].report.zxid))
    if members and all(heard(m.report, now) and not m.report.mode.serving for m in members):
        return Quorum(Health.NO_QUORUM, 0, 0, why="no member leads")
    return Quorum(
        Health.UNKNOWN, 0, 0, why=describe_separate_servers(members) or "the running configuration has not been read"
    )


def heard(report: MemberReport, now: float) -> bool:
    """It was asked, and what came of that still holds: silence does not grow old."""
    return report.mode is Mode.SILENT or (report.mode is not Mode.UNKNOWN and report.fresh(now))


def _epoch(zxid: Zxid | None) -> int | None:
    return None if zxid is None else zxid.epoch


def lag(member: MemberReport, leader: MemberReport | None) -> int | None:
    """Transactions by which a member is behind; None across epochs, where zxids can't be compared.

    On an idle ensemble after an election the leader shows the new epoch with counter 0 and a healthy follower the old
    epoch for as long as nobody writes (seen on ZooKeeper 3.9.4).
    """
    if leader is None or member.zxid is None or leader.zxid is None or not member.has_serving_role:
        return None
    if member.pod == leader.pod:
        return 0
    if member.zxid.epoch == leader.zxid.epoch:
        return max(0, leader.zxid.counter - member.zxid.counter)
    return 0 if leader.zxid.counter == 0 and member.zxid.epoch < leader.zxid.epoch else None


def caught_up(member: MemberReport, leader: MemberReport, *, synced_read: bool = False) -> bool:
    """Whether a member that came back holds what the leader held when it was asked *before* the member.

    True when the member follows or observes, and its zxid has reached the leader's within one epoch, or the leader's
    counter in the current epoch is still 0, or a `sync` and a read through that very member succeeded.
    """
    if member.mode not in (Mode.FOLLOWER, Mode.OBSERVER):
        return False
    if synced_read:
        return True
    if member.zxid is None or leader.zxid is None or leader.at > member.at:
        return False
    if leader.zxid.counter == 0:
        return True
    return member.zxid.epoch == leader.zxid.epoch and member.zxid >= leader.zxid


def members_of(
    pods: Sequence[Pod], reports: Mapping[str, MemberReport], config: EnsembleConfig | None
) -> tuple[Member, ...]:
    """Join pods, answers and configuration into members, in the order of the pods."""
    reports = with_leader(pods, mark_standalone(pods, reports, config), config)
    found = {pod.uid: reports.get(pod.uid) or MemberReport(pod.key, float("-inf")) for pod in pods}
    leader = next((r for r in found.values() if r.mode is Mode.LEADER), None)
    servers = config.servers_of(pods) if config is not None else {}
    coming = {servers[pod.uid].myid for pod in pods if pod.uid in servers and not (pod.terminating or pod.finished)}

    def member(pod: Pod) -> Member:
        report, server = found[pod.uid], servers.get(pod.uid)
        replaced = pod.terminating and server is not None and server.myid in coming
        return Member(pod, report, server, lag(report, leader), replaced)

    return tuple(member(pod) for pod in pods)


def without_pod(members: Sequence[Member], config: EnsembleConfig | None) -> tuple[Server, ...]:
    """Voters that no pod runs. None while pods that nobody can match with a server may be all of them."""
    here = {member.myid for member in members}
    absent = tuple(server for server in (config.voters if config is not None else ()) if server.myid not in here)
    if config is None or not absent:
        return ()
    unmatched = sum(1 for m in members if m.server is None and m.pod.uid not in config.ids and not m.pod.finished)
    return absent if len(absent) > unmatched else ()
