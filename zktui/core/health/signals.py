"""Judges each member's recent counters. docs/reference/problems.md has the thresholds and their reasons."""

from collections.abc import Callable, Sequence

from zktui.core.health.model import MemberHealth, Signal, SignalLevel
from zktui.core.health.open_files import assess_open_files
from zktui.core.health.pauses import assess_pauses
from zktui.core.load.history import LoadHistory
from zktui.core.load.meter import MemberMeter
from zktui.core.load.model import SLOW_MILLISECONDS
from zktui.core.load.recent import MAX_STEP, RecentReadings, Step
from zktui.core.zookeeper.metrics import Timing
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.util.text import format_count, format_duration

LASTING_SECONDS = 8.0
"""How long a signal must stay over its threshold, unless zktui has not measured for that long."""
LASTING_STEPS = 2
"""One slow operation falls into one interval."""
QUIET_SECONDS = 18.0
"""How long the readings must show no refusal or expiry until the problem is over."""
MINUTE = 65.0
"""A minute, and the time by which an idle server's reading may be late."""
MIN_EXPIRIES = 10
EXPIRY_SHARE = 0.2
NAMED_SHARE = 0.5
"""A member is named for a wave if it expired this share of what the member with the most expiries did."""


def assess_members(history: LoadHistory, now: float) -> dict[str, MemberHealth]:
    """Return the signals of each member that serves, or whose last poll has only timed out."""
    measured = history.list_measured()
    leader = next((meter for member, meter in measured if member.role is ServerMode.LEADER), None)
    has_leader = not history.has_silent_leader(now)
    expiring = {member.pod.name: meter.recent for member, meter in measured if _expires_sessions(member, meter, now)}

    healths: dict[str, MemberHealth] = {}
    for member, meter in measured:
        peers = [other.poll_times for _, other in measured if other is not meter]
        latest = meter.recent.get_latest(now)
        recent = meter.recent if latest is not None else RecentReadings()
        load = meter.measure(now, has_leader=has_leader)
        healths[member.pod.name] = MemberHealth(
            fsync_time=_assess_fsync_time(recent, now),
            latency=_assess_latency(recent, load.latency),
            has_slow_writes=_is_slow(load.writes),
            stall=_assess_stall(meter, load.outstanding, is_stalled=load.is_stalled),
            pauses=assess_pauses(meter.poll_times, peers, now),
            refusals=_assess_refusals(recent),
            expiries=_assess_expiries(recent, list(expiring.values())) if member.pod.name in expiring else None,
            mismatches=_assess_mismatches(recent, leader.recent, now) if leader not in (None, meter) else None,
            open_files=assess_open_files(latest.metrics if latest is not None else None),
        )
    return healths


def _find_streak(steps: Sequence[Step], is_bad: Callable[[Step], bool]) -> list[Step]:
    """Return the latest steps that are all bad, oldest first."""
    start = len(steps)
    while start and is_bad(steps[start - 1]):
        start -= 1
    return list(steps[start:])


def _measure_streak(streak: Sequence[Step]) -> float:
    return streak[-1].end - streak[0].start if streak else 0.0


def _rate_streak(streak: Sequence[Step], steps: Sequence[Step]) -> SignalLevel:
    if not streak:
        return SignalLevel.NORMAL
    has_lasted = len(streak) == len(steps) or _measure_streak(streak) >= LASTING_SECONDS
    return SignalLevel.HIGH if has_lasted and len(streak) >= LASTING_STEPS else SignalLevel.UNDECIDED


def _is_slow(timing: Timing) -> bool:
    return (timing.mean or 0) >= SLOW_MILLISECONDS


def _format_milliseconds(mean: float) -> str:
    return "under 1 ms" if mean < 1 else f"{mean:,.0f} ms"


def _assess_fsync_time(recent: RecentReadings, now: float) -> Signal | None:
    steps = [step for step in recent.list_steps(lambda metrics: metrics.fsyncs) if step.change.count]
    if not steps or now - steps[-1].end > MAX_STEP:
        return None
    streak = _find_streak(steps, lambda step: _is_slow(step.change))
    figure = f"{_format_milliseconds(steps[-1].change.mean or 0)} per fsync"
    return Signal(_rate_streak(streak, steps), figure, _measure_streak(streak))


def _assess_latency(recent: RecentReadings, latency: float | None) -> Signal | None:
    """Judge the member's current `LAT`, which is the higher of its means for writes and for reads."""
    if latency is None:
        return None
    figure = _format_milliseconds(latency)
    if latency < SLOW_MILLISECONDS:
        return Signal(SignalLevel.NORMAL, figure)

    writes = recent.list_steps(lambda metrics: metrics.work.writes if metrics.work else None)
    reads = recent.list_steps(lambda metrics: metrics.work.reads if metrics.work else None)
    for all_steps in (writes, reads):
        steps = [step for step in all_steps if step.change.count]
        streak = _find_streak(steps, lambda step: _is_slow(step.change))
        if _rate_streak(streak, steps) is SignalLevel.HIGH:
            return Signal(SignalLevel.HIGH, figure, _measure_streak(streak))
    return Signal(SignalLevel.UNDECIDED, figure)


def _assess_stall(meter: MemberMeter, outstanding: int | None, *, is_stalled: bool) -> Signal | None:
    if not is_stalled and not meter.may_be_stalled:
        return None
    level = SignalLevel.HIGH if is_stalled else SignalLevel.UNDECIDED
    return Signal(level, f"{outstanding or 0:,} outstanding")


def _list_last_minute(steps: Sequence[Step], end: float) -> list[Step]:
    """Return the steps of the minute before `end`. The last of them is included even if it is longer."""
    return [step for step in steps if step.end == end or end - MINUTE <= step.start < end]


def _list_current_rises(steps: Sequence[Step]) -> list[Step]:
    return [step for step in steps if step.change.count and steps[-1].end - step.end < QUIET_SECONDS]


def _count(steps: Sequence[Step]) -> int:
    return sum(step.change.count for step in steps)


def _format_span(steps: Sequence[Step]) -> str:
    return format_duration(round(steps[-1].end - steps[0].start))


def _assess_refusals(recent: RecentReadings) -> Signal | None:
    steps = recent.list_steps(lambda metrics: metrics.refused_connections)
    if not steps:
        return None
    current = _list_current_rises(steps)
    if not current:
        return Signal(SignalLevel.NORMAL, f"none refused in {_format_span(steps[-1:])}")

    rises = [step for step in steps if step.change.count and current[-1].start - step.end <= MINUTE]
    level = SignalLevel.HIGH if len(rises) >= LASTING_STEPS else SignalLevel.UNDECIDED
    return Signal(level, f"{_count(rises):,} in {_format_span(rises)}")


def _expires_sessions(member: Member, meter: MemberMeter, now: float) -> bool:
    """Return whether the member is known to expire sessions. Only with local sessions do others than the leader."""
    if not member.role.is_serving or meter.recent.get_latest(now) is None:
        return False
    if member.role in (ServerMode.LEADER, ServerMode.STANDALONE):
        return True
    has_local_sessions = any(reading.metrics.local_sessions for reading in meter.recent.readings)
    return has_local_sessions or _count(_list_expiries(meter.recent)) > 0


def _list_expiries(recent: RecentReadings) -> list[Step]:
    return recent.list_steps(lambda metrics: metrics.expired_sessions)


def _assess_expiries(recent: RecentReadings, expiring: Sequence[RecentReadings]) -> Signal | None:
    """Judge a member's part in the expiries of all members, so that local sessions do not change what a wave is."""
    steps = _list_expiries(recent)
    if not steps:
        return None

    for rise in reversed(_list_current_rises(steps)):
        minute = [step for step in _list_last_minute(steps, rise.end) if step.change.count]
        counts = [_count(_list_last_minute(_list_expiries(server), rise.end)) for server in expiring]
        sessions = _count_open_sessions(recent, expiring, start=minute[0].start, end=rise.end)
        expired = _count(minute)
        total = sum(counts)
        if total >= max(MIN_EXPIRIES, EXPIRY_SHARE * sessions) and expired >= NAMED_SHARE * max(counts):
            others = f" and {total - expired:,} on other members" if total > expired else ""
            return Signal(
                SignalLevel.HIGH, f"{expired:,} in {_format_span(minute)}{others}, with up to {sessions:,} open"
            )

    minute = _list_last_minute(steps, steps[-1].end)
    return Signal(SignalLevel.NORMAL, f"{format_count(_count(minute), 'session')} expired in {_format_span(minute)}")


def _count_open_sessions(own: RecentReadings, servers: Sequence[RecentReadings], *, start: float, end: float) -> int:
    """Return the most sessions that the ensemble had in this period. Each member counts only its own local ones."""
    sessions = max(reading.metrics.global_sessions or 0 for reading in own.list_covering(start, end))
    for server in servers:
        sessions += max(reading.metrics.local_sessions or 0 for reading in server.list_covering(start, end))
    return sessions


def _assess_mismatches(recent: RecentReadings, leader: RecentReadings, now: float) -> Signal | None:
    """Judge a follower's digest. A SNAP sync raises its counter once, and some loads raise the leader's too."""
    with_writes = {step.end for step in recent.list_steps(lambda metrics: metrics.fsyncs) if step.change.count}
    all_steps = recent.list_steps(lambda metrics: metrics.digest_mismatches)
    steps = [step for step in all_steps if step.change.count or step.end in with_writes]
    if not steps or now - steps[-1].end > MAX_STEP:
        return None
    streak = _find_streak(steps, lambda step: step.change.count > 0)
    if not streak:
        return Signal(SignalLevel.NORMAL, "no digest mismatch")

    leader_steps = leader.list_steps(lambda metrics: metrics.digest_mismatches)
    overlapping = [step for step in leader_steps if step.end > streak[0].start]
    if not overlapping or _count(overlapping):
        return None
    return Signal(_rate_streak(streak, steps), f"{_count(streak):,} in {_format_span(streak)}")
