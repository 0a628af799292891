"""Finds a member that repeatedly answers polls much later than its peers.

A server's own latency does not show a pause, because it times a request only from the moment that it reads it.
"""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.health.model import Signal, SignalLevel
from zktui.core.load.recent import POLL_SECONDS, PollTime, RecentPolls

MIN_DELAY = 0.2
"""A poll is late if it takes this many seconds more than `PEER_FACTOR` times what a peer takes."""
PEER_FACTOR = 2.0
PEER_WINDOW = 2.0
"""The seconds around a poll in which the polls of a peer are compared with it."""
REPEATS = 4
LONG_REPEATS = 2
LONG_SHARE = 0.25
"""The share of the observed time from which `LONG_REPEATS` late polls are enough."""
MIN_POLLS = 3


def assess_pauses(member: RecentPolls, others: Sequence[RecentPolls], now: float) -> Signal | None:
    """Return the member's signal, or None if it or its peers have been polled too rarely."""
    polls = [poll for poll in member.polls if now - poll.at <= POLL_SECONDS]
    peers = [other for other in others if other.route == member.route and other.polls]
    if len(polls) < MIN_POLLS or not peers:
        return None

    delays = _list_delays(polls, member, peers)
    if not delays:
        return Signal(SignalLevel.NORMAL, f"none of {len(polls)} polls was late")

    observed = polls[-1].end - polls[0].at
    is_long = len(delays) >= LONG_REPEATS and sum(delays) >= LONG_SHARE * observed
    level = SignalLevel.HIGH if is_long or len(delays) >= REPEATS else SignalLevel.UNDECIDED
    return Signal(level, f"{len(delays)} of {len(polls)} polls were late, by up to {max(delays):.1f}s")


def _list_delays(polls: Sequence[PollTime], member: RecentPolls, peers: Sequence[RecentPolls]) -> list[float]:
    """Return the seconds of each delay that has ended. One long pause counts once, however many polls time out."""
    delays: list[float] = []
    waited = 0.0
    for poll in polls:
        if _is_late(poll, member, peers):
            waited += poll.duration
        if waited and not poll.has_timed_out:
            delays.append(waited)
            waited = 0.0
    return delays


def _is_late(poll: PollTime, member: RecentPolls, peers: Sequence[RecentPolls]) -> bool:
    if poll.duration < MIN_DELAY:
        return False

    is_behind_transfer = any(transfer.at < poll.end and poll.at < transfer.end for transfer in member.transfers)
    for peer in peers:
        nearby = [
            other for other in peer.polls if other.at - PEER_WINDOW < poll.end and poll.at < other.end + PEER_WINDOW
        ]
        if not nearby:
            continue
        expected = PEER_FACTOR * max(other.duration for other in nearby) + MIN_DELAY
        if is_behind_transfer:
            expected += max((transfer.duration for transfer in peer.transfers), default=float("inf"))
        if poll.duration >= expected:
            return True
    return False
