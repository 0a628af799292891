"""Everything that happened in one order, and what came right before a leader was lost."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from operator import attrgetter

from msgspec.structs import replace

from zktui.logs.incident.model import Happening
from zktui.maintenance.model.run import Event
from zktui.util.text import format_age

WITHIN = 30.0
"""Seconds before a loss in which its cause is looked for."""
_LOSSES = ("leader-lost", "stepped-down")
_CAUSES = (
    "fsync",
    "pause",
    "memory",
    "disk",
    "severe",
    "Killing",
    "Evicted",
    "Preempted",
    "TaintManagerEviction",
    "evict",
)


def timeline(happenings: Iterable[Happening]) -> tuple[Happening, ...]:
    """Sorted by when each began. A loss names what had happened to the leader shortly before: not proof, but a lead."""
    told: list[Happening] = []
    leader = ""
    for each in sorted(happenings, key=attrgetter("wall")):
        found = each
        if each.kind in _LOSSES:
            cause = _cause(told, leader if each.kind == "leader-lost" else each.member, each.wall)
            if cause is not None:
                who = f"{cause.member} " if cause.source == "log" else f"{cause.member}: "
                found = replace(each, text=f"{each.text}, {format_age(each.wall - cause.wall)} after {who}{cause.text}")
        elif each.kind == "leads":
            leader = each.member
        told.append(found)
    return tuple(told)


def from_run(run: str, who: str, steps: Iterable[Event]) -> list[Happening]:
    """The steps of a maintenance, with who was at it."""
    by = f" (maintenance {run}{f' by {who}' if who else ''})"
    return [
        Happening(step.wall, step.wall, step.kind, step.pod, step.text + by, step.kind == "evict", source="maintenance")
        for step in steps
    ]


def _cause(told: Sequence[Happening], member: str, wall: float) -> Happening | None:
    for each in reversed(told):
        if each.until < wall - WITHIN and each.wall < wall - 10 * WITHIN:
            return None
        if member and each.member == member and each.kind in _CAUSES and each.until >= wall - WITHIN:
            return each
    return None
