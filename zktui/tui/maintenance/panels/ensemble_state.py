"""The state of an ensemble during a run: one chip for each member, and one sentence on the quorum."""

import enum
from collections.abc import Iterator, Sequence

from msgspec import Struct

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_state import DownState, find_down_state
from zktui.core.zookeeper.quorum import (
    QuorumHealth,
    QuorumStatus,
    assemble_members,
    evaluate_quorum,
    find_voters_without_pod,
)
from zktui.core.zookeeper.types import EnsembleKey, Member, ServerMode
from zktui.maintenance.model.run import Run
from zktui.tui.maintenance.panels.move_state import Move, MoveStatus, is_down, is_up
from zktui.tui.maintenance.panels.safety import Severity, rate_quorum
from zktui.tui.maintenance.panels.wording import format_elapsed
from zktui.util.structs import replace
from zktui.util.text import format_count, summarize_names

LAG_WARNING_THRESHOLD = 1000
"""In transactions. Members are queried one after another, so a busy ensemble always shows a small lag."""


class ChipState(enum.Enum):
    LEADER = enum.auto()
    UP = enum.auto()
    ELECTING = enum.auto()
    """Running, but without a leader."""
    DOWN = enum.auto()
    UNKNOWN = enum.auto()


class Chip(Struct, frozen=True):
    name: str
    state: ChipState
    label: str = ""
    """A word or two on anything but a healthy voter."""
    is_voter: bool = True
    is_moving: bool = False
    """Whether this run has evicted the member and has not seen it rejoin."""

    @property
    def is_up(self) -> bool:
        return self.state in (ChipState.LEADER, ChipState.UP)


class EnsembleState(Struct, frozen=True):
    key: EnsembleKey
    quorum: QuorumStatus | None
    """None if the ensemble is not watched."""
    severity: Severity
    sentence: str
    chips: tuple[Chip, ...] = ()
    cause: str = ""
    """Why members are missing, or for how long."""
    short_cause: str = ""
    """`cause` with a count in place of names, for a narrow screen."""
    advice: str = ""
    """What to do about a lost quorum."""


def merge_member_reports(view: EnsembleView, engine_members: Sequence[Member], now: float) -> EnsembleView:
    """Return the ensemble at `now`, with the newer of the poller's and the engine's report for each member."""
    if view.remote_voters:  # only the store can count the voters in other namespaces
        return view

    reports = {member.pod.uid: member.report for member in view.members}
    for member in engine_members:
        polled = reports.get(member.pod.uid)
        if polled is not None and member.report.at > polled.at:
            reports[member.pod.uid] = member.report
    # Join again, because the engine does not read the configuration each time, and without it no member is a voter.
    members = assemble_members([member.pod for member in view.members], reports, view.config)
    return replace(view, members=members, quorum=evaluate_quorum(members, view.config, now))


def discount_evicted_members(view: EnsembleView, run: Run, now: float) -> EnsembleView:
    """Count the pods that the run has evicted as down while they terminate, so that their margin is not promised.

    A quorum is not reported as lost while those pods still provide it.
    """
    evicted: set[str] = set()
    for node in run.nodes:
        evicted.update(pod.key.uid for pod in node.pods if pod.member and pod.step.is_down)
    if view.remote_voters or not any(member.pod.uid in evicted for member in view.members):
        return view

    members = tuple(replace(member, replaced=True) if member.pod.uid in evicted else member for member in view.members)
    quorum = evaluate_quorum(members, view.config, now)
    return replace(view, members=members, quorum=quorum) if quorum.health is view.quorum.health else view


def build_ensemble_state(
    key: EnsembleKey, view: EnsembleView | None, run: Run, moves: Sequence[Move], cluster: ClusterView, now: float
) -> EnsembleState:
    """Describe one ensemble. `view` must come from `merge_member_reports`."""
    if view is None:
        return EnsembleState(key, None, Severity.IDLE, "Not watched here. Its quorum is checked before each eviction.")

    own_moves = [move for move in moves if move.pod.ensemble == key and move.status is not MoveStatus.REJOINED]
    chips = _build_chips(view, own_moves, cluster, now)
    quorum = view.quorum
    unplanned = [chip for chip in chips if not chip.is_up and not chip.is_moving]
    severity = rate_quorum(quorum, has_unplanned_loss=any(chip.is_voter for chip in unplanned)).severity
    if severity is Severity.SAFE and not all(chip.is_up for chip in chips):
        severity = Severity.WAITING

    advice = _advise_on_lost_quorum(chips) if quorum.health is QuorumHealth.NO_QUORUM else ""
    sentence = _describe_quorum(quorum, is_active=not run.status.has_ended)
    cause, short_cause = _describe_cause(run, quorum, chips, now)
    return EnsembleState(
        key=key,
        quorum=quorum,
        severity=severity,
        sentence=sentence,
        chips=chips,
        cause=cause,
        short_cause=short_cause,
        advice=advice,
    )


def _build_chips(view: EnsembleView, moves: Sequence[Move], cluster: ClusterView, now: float) -> tuple[Chip, ...]:
    chips = [*_iter_member_chips(view, moves, cluster, now), *_iter_missing_pod_chips(view, moves)]
    for voter in view.remote_voters:
        if voter.member is None:
            chips.append(Chip(voter.server.host.partition(".")[0], ChipState.UNKNOWN, "unknown"))
    return tuple(sorted(chips, key=lambda chip: (len(chip.name), chip.name)))


def _iter_member_chips(view: EnsembleView, moves: Sequence[Move], cluster: ClusterView, now: float) -> Iterator[Chip]:
    facts = replace(Facts.from_view(cluster, view), now=now)
    moving_uids = {move.member.pod.uid for move in moves if move.member is not None}
    voter_ids = {server.myid for server in view.config.voters} if view.config is not None else None
    remote_members = [voter.member for voter in view.remote_voters if voter.member is not None]

    for member in (*view.members, *remote_members):
        is_observer = member.role is ServerMode.OBSERVER
        is_voter = not is_observer and (voter_ids is None or member.myid in voter_ids)
        is_moving = member.pod.uid in moving_uids or member.replaced
        state, label = _classify_member(member, facts, is_moving=is_moving)
        if state is ChipState.UP and not label and not is_voter:
            label = "observer" if is_observer else "non-voter"
        yield Chip(member.pod.name, state, label, is_voter=is_voter, is_moving=is_moving)


def _iter_missing_pod_chips(view: EnsembleView, moves: Sequence[Move]) -> Iterator[Chip]:
    """Yield a chip for each voter without a pod, and for each other member whose pod the run has deleted."""
    remote_ids = {voter.server.myid for voter in view.remote_voters}
    voters = find_voters_without_pod(view.members, view.config)
    hosts = [voter.host.partition(".")[0] for voter in voters if voter.myid not in remote_ids]
    deleted = [move.name for move in moves if move.member is None]

    # The pods of a Deployment are not named after their hosts.
    unmatched = [name for name in deleted if name not in hosts]
    for host in hosts:
        if host in deleted:
            yield Chip(host, ChipState.DOWN, "deleted", is_moving=True)
        elif unmatched:
            yield Chip(unmatched.pop(0), ChipState.DOWN, "deleted", is_moving=True)
        else:
            yield Chip(host, ChipState.DOWN, "no pod")

    for name in unmatched:
        yield Chip(name, ChipState.DOWN, "deleted", is_voter=False, is_moving=True)


def _classify_member(member: Member, facts: Facts, *, is_moving: bool) -> tuple[ChipState, str]:
    now = facts.now
    pod = member.pod
    if is_up(member, now):
        state = ChipState.LEADER if member.role in (ServerMode.LEADER, ServerMode.STANDALONE) else ChipState.UP
        if pod.is_terminating:
            return state, "terminating"
        if member.lag is not None and member.lag >= LAG_WARNING_THRESHOLD:
            return state, f"{member.lag} behind"
        return state, ""

    # A replacement is starting until it is Ready, whether or not it has been polled yet.
    is_starting = is_moving and not (pod.ready or pod.is_terminating or member.replaced)
    if not is_down(member, now) and not is_starting:
        return ChipState.UNKNOWN, "unknown"
    if pod.is_terminating or member.replaced:
        return ChipState.DOWN, "terminating"

    if member.role is ServerMode.LOOKING:
        return ChipState.ELECTING, "no leader"
    if member.role is ServerMode.READ_ONLY:
        return ChipState.ELECTING, "read-only"
    return ChipState.DOWN, _label_down_member(member, facts, is_moving=is_moving)


def _label_down_member(member: Member, facts: Facts, *, is_moving: bool) -> str:
    """Shorten the member's diagnosis to a word or two."""
    pod = member.pod
    state = find_down_state(member, facts)
    if state is DownState.NODE_DOWN:
        return "node NotReady"
    if state in (DownState.CORDONED, DownState.UNSCHEDULED):
        return "Pending"
    if state in (DownState.CRASHED, DownState.NOT_RUNNING):
        return "starting" if pod.status in ("Pending", "ContainerCreating", "PodInitializing") else pod.status
    return "starting" if is_moving or state is DownState.STARTING else "unreachable"


def _describe_quorum(quorum: QuorumStatus, *, is_active: bool) -> str:
    if quorum.health is QuorumHealth.UNKNOWN:
        # Voters that did not respond may be up, so a count of the others would mislead.
        return "Quorum unknown. Evictions paused." if is_active else "Quorum unknown."

    count = f"{quorum.serving}/{quorum.voters} up"
    if quorum.health is QuorumHealth.NO_QUORUM:
        if not quorum.voters:
            return "NO QUORUM: no leader; voter count unknown."
        reason = "no leader" if quorum.has_enough_voters else f"quorum needs {quorum.majority}"
        return f"NO QUORUM: {count}, {reason}."

    if quorum.failure_tolerance:
        return f"{count}. Tolerates {format_count(quorum.failure_tolerance, 'failure')}."
    if quorum.weighted is not None and (ids := quorum.weighted.removable_ids):
        return f"{count}. Tolerates 1 failure only of server {' or '.join(map(str, ids))}."
    if quorum.weighted is None and quorum.serving > quorum.majority:  # A voter list differs, or is not read yet.
        return f"{count}. No spare voter confirmed."
    return f"{count}. One more failure loses quorum."


def _describe_cause(run: Run, quorum: QuorumStatus, chips: Sequence[Chip], now: float) -> tuple[str, str]:
    """Return the cause with names, and without them."""
    # Without a quorum, members that are electing a leader are a symptom.
    states = (ChipState.DOWN,) if quorum.health is not QuorumHealth.QUORUM else (ChipState.DOWN, ChipState.ELECTING)
    if down := [chip.name for chip in chips if chip.state in states and not chip.is_moving]:
        return f"{summarize_names(down, 2)} down, not caused by this run", f"{len(down)} down, not caused by this run"

    if quorum.health is QuorumHealth.UNKNOWN:
        return f"Cause: {quorum.reason}", quorum.reason
    if unknown := [chip.name for chip in chips if chip.state is ChipState.UNKNOWN and not chip.is_moving]:
        return f"No recent response from {summarize_names(unknown, 2)}", f"{len(unknown)} unknown"

    if run.degraded_since is not None and any(chip.is_moving and not chip.is_up for chip in chips):
        degraded = f"Degraded for {format_elapsed(now - run.degraded_since)}"
        return degraded, degraded
    return "", ""


def _advise_on_lost_quorum(chips: Sequence[Chip]) -> str:
    down = [chip for chip in chips if chip.is_voter and chip.state is ChipState.DOWN]
    has_survivors = any(chip.state is not ChipState.DOWN for chip in chips)

    if unplanned := [chip.name for chip in down if not chip.is_moving]:
        warning = " Do not restart the running members." if has_survivors else ""
        return f"Evictions paused. Bring back {summarize_names(unplanned, 2)}.{warning}"

    voter_count = sum(chip.is_voter for chip in chips)
    if down and 2 * len(down) >= voter_count:
        names = summarize_names([chip.name for chip in down], 2)
        return f"Evictions paused. Waiting for {names} to rejoin."
    return "Evictions paused. Waiting for a leader to be elected."
