"""Finds a member that repeatedly answers polls much later than its peers.

A server's own latency does not show a pause, because it times a request only from the moment that it reads it.
"""

from collections.abc import Sequence

from zktui.core.health.model import Signal, SignalLevel
from zktui.core.load.recent import POLL_SECONDS, RecentPolls
from zktui.core.zookeeper.metrics import PollTime

MIN_DELAY = 0.2
"""A poll is late if it takes this many seconds more than `PEER_FACTOR` times what a peer takes."""
PEER_FACTOR = 2.0
PEER_WINDOW = 2.0
"""The seconds around a poll in which the polls of a peer are compared with it."""
SIMULTANEOUS = 0.05
"""The seconds within which two requests or two replies count as simultaneous."""
REPEATS = 5
LONG_REPEATS = 2
LONG_SHARE = 0.25
"""The share of the observed time from which `LONG_REPEATS` late polls are enough."""
PEER_REPEATS_FACTOR = 3
"""How many times more often than a peer a member must be late. A link that loses packets delays each in turn."""
MIN_POLLS = 3


def assess_pauses(member: RecentPolls, others: Sequence[RecentPolls], now: float) -> Signal | None:
    """Return the member's signal, or None if it or its peers have been polled too rarely."""
    polls = _list_current(member, now)
    group = [other for other in (member, *others) if other.route == member.route and other.polls]
    if len(group) < 2:
        return None

    delays = _list_delays(member, group, now)
    has_enough_polls = len(polls) >= MIN_POLLS
    if not delays:
        return Signal(SignalLevel.NORMAL, f"none of {len(polls)} polls was late") if has_enough_polls else None

    observed = polls[-1].end - polls[0].at
    is_long = has_enough_polls and len(delays) >= LONG_REPEATS and sum(delays) >= LONG_SHARE * observed
    fewest = min(len(_list_delays(other, group, now)) for other in group)
    is_high = (is_long or len(delays) >= REPEATS) and len(delays) >= PEER_REPEATS_FACTOR * fewest
    figure = f"{len(delays)} of {len(polls)} polls were late, and took up to {max(delays):.1f}s"
    return Signal(SignalLevel.HIGH if is_high else SignalLevel.UNDECIDED, figure)


def _list_current(member: RecentPolls, now: float) -> list[PollTime]:
    return [poll for poll in member.polls if now - poll.at <= POLL_SECONDS]


def _list_delays(member: RecentPolls, group: Sequence[RecentPolls], now: float) -> list[float]:
    """Return the seconds of each delay that has ended. One long pause counts once, however many polls time out."""
    delays: list[float] = []
    waited = 0.0
    for poll in _list_current(member, now):
        if poll.duration >= MIN_DELAY and any(_is_later_than(peer, poll, member) for peer in group):
            waited += poll.duration
        if waited and not poll.has_timed_out:
            delays.append(waited)
            waited = 0.0
    return delays


def _is_later_than(peer: RecentPolls, poll: PollTime, member: RecentPolls) -> bool:
    """Return whether the peer answered while the poll waited, which a stalled link would prevent, and was quicker."""
    start = poll.at - SIMULTANEOUS
    end = poll.end - SIMULTANEOUS
    if not any(start <= other.at and other.end <= end for other in peer.polls):
        return False

    nearby = (other for other in peer.polls if start - PEER_WINDOW <= other.end and other.at <= end + PEER_WINDOW)
    expected = PEER_FACTOR * max(other.duration for other in nearby) + MIN_DELAY
    if any(transfer.at < poll.end and poll.at < transfer.end for transfer in member.transfers):
        expected += max((transfer.duration for transfer in peer.transfers), default=poll.duration)
    return poll.duration >= expected
