"""Describes outages by the bounds of their durations."""

import math
from collections.abc import Sequence

from zktui.safety.monitor.outages import BELOW_MAJORITY, LEADERLESS, QUORUM_UNKNOWN, Outage
from zktui.util.text import format_duration

OUTAGE_LABELS = {BELOW_MAJORITY: "Without quorum", LEADERLESS: "No leader", QUORUM_UNKNOWN: "Quorum unknown"}
"""The displayed name of each kind of outage. The kinds themselves are values in the JSON report."""
SINGLE_POLL_SECONDS = 0.05
"""An outage shorter than this was seen by only one poll."""


def format_bound(seconds: float, *, upper: bool) -> str:
    """Format a bound of a duration. From 10s on only whole seconds are shown, so it is rounded outward."""
    seconds = round(seconds, 1)
    if seconds < 10:
        return format_duration(seconds)
    return format_duration(math.ceil(seconds) if upper else math.floor(seconds))


def describe_outages(outages: Sequence[Outage], caveat: str = "") -> str:
    """Describe the number and total duration of the outages. `caveat` names any time that was not monitored."""
    if not outages:
        return f"not observed; {caveat}" if caveat else "never observed"

    text = _describe_duration(outages)
    if len(outages) > 1:
        text = f"{len(outages)} times, in total {text}"
    return f"{text}; {caveat}" if caveat else text


def describe_planned_elections(outages: Sequence[Outage]) -> str:
    """Describe the total time without quorum in the elections that the run caused."""
    text = f"{_describe_duration(outages, single_poll_note='')} without quorum"
    return f"{text} in total" if len(outages) > 1 else text


def _describe_duration(outages: Sequence[Outage], single_poll_note: str = " (between two polls)") -> str:
    min_seconds = sum(outage.min_seconds for outage in outages)
    lower = format_bound(min_seconds, upper=False) if min_seconds >= SINGLE_POLL_SECONDS else ""
    upper_bounds = [outage.max_seconds for outage in outages if outage.max_seconds is not None]
    if len(upper_bounds) == len(outages):
        upper = format_bound(sum(upper_bounds), upper=True)
        return f"{lower} to {upper}" if lower else f"up to {upper}{single_poll_note}"

    has_ended = all(outage.has_ended for outage in outages)
    ending = "ended while not monitored" if has_ended else "ongoing at the last poll"
    return f"at least {lower} ({ending})" if lower else f"unknown duration ({ending})"
