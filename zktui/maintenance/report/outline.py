"""What a report says, section by section, for Markdown and for the screen: they differ in how it looks alone."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct

from zktui.core.interfaces import ProbeSession
from zktui.core.kube.unstructured import get_objects, get_string, get_strings
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.report.blind_spots import Unwatched, not_watched
from zktui.maintenance.report.model import Report, Said
from zktui.maintenance.report.outages import (
    BELOW,
    LEADERLESS,
    UNKNOWN,
    QuorumSeen,
    at_least,
    most_in_words,
    seen_in_words,
)
from zktui.maintenance.report.probe_gaps import describe_longest_gap
from zktui.maintenance.state.journal_header import typed
from zktui.util.text import format_age, format_count, format_time

LASTED = "not over when the journal ended"
NONE = "–"


class Look(enum.Enum):
    """How a text is to be taken; where there are no colours it goes without saying."""

    PLAIN = enum.auto()
    STRONG = enum.auto()
    ASIDE = enum.auto()
    GOOD = enum.auto()
    WATCH = enum.auto()
    BAD = enum.auto()
    LEADER = enum.auto()


class Cell(Struct, frozen=True):
    """Raw: the cluster may have said it."""

    text: str
    look: Look = Look.PLAIN


class Line(Struct, frozen=True):
    """Raw as well. `wall` is when it was, where that is known."""

    text: str
    wall: float | None = None
    look: Look = Look.PLAIN


class Section(Struct, frozen=True):
    title: str
    heads: tuple[str, ...] = ()
    """Of the columns; empty where the first one names what stands in the second."""
    rows: tuple[tuple[Cell, ...], ...] = ()
    lines: tuple[Line, ...] = ()


def outline(report: Report) -> tuple[Section, ...]:
    """What follows the report's head; sections with nothing in them are left out.

    Scripts cut reports by these titles: they stay as they were released.
    """
    found = (
        _summary(report),
        _plan(report),
        _nodes(report),
        _moves(report),
        _quorums(report),
        _clients(report),
        _budget(report),
        _said("Answers of the API server", report.answers),
        _said("What was said and what stopped it", report.words),
    )
    return tuple(section for section in found if section.rows or section.lines)


def _summary(report: Report) -> Section:
    felt = report.probe
    rows = [
        ("members moved", _planned(len(report.evicted), report, "evictions")),
        ("elections seen", _planned(len(report.elections), report, "elections")),
        ("members below majority", _outage(report, BELOW)),
        ("members without a leader", _outage(report, LEADERLESS)),
    ]
    if report.unwatched:
        told = ", ".join(_stretch(each) for each in report.unwatched)
        rows.append(("not watched", Cell(f"{told}: no zktui was running", Look.WATCH)))
    if report.outages_of(UNKNOWN):
        rows.append(("not known who served", _outage(report, UNKNOWN)))
    if felt is not None and felt.sessions:
        unprobed = not_watched(report.unprobed, report.elsewhere, "probed")
        gap = "; ".join(filter(None, (describe_longest_gap(felt), unprobed)))
        rows.append(("longest gap in a client session", Cell(gap)))
        failed = f"{felt.failures} of {felt.operations}"
        rows.append(("failed client operations", Cell(failed, Look.WATCH if felt.failures else Look.GOOD)))
        if writes := sum(session.writes for session in felt.sessions):
            lost = sum(session.lost_writes for session in felt.sessions)
            rows.append(("acknowledged writes lost", Cell(f"{lost} of {writes}", Look.BAD if lost else Look.GOOD)))
    left = ", ".join(report.cordoned)
    rows.append(("left cordoned", Cell(left or "none", Look.WATCH if left else Look.GOOD)))
    return Section("In short", rows=tuple((Cell(name), value) for name, value in rows))


def _planned(number: int, report: Report, key: str) -> Cell:
    expected = report.plan.get(key)
    if not isinstance(expected, int):
        return Cell(str(number))
    return Cell(f"{number} (planned: {expected})", Look.GOOD if number <= expected else Look.WATCH)


def _outage(report: Report, what: str) -> Cell:
    unseen = not_watched(report.unwatched, report.elsewhere)
    mine = report.outages_of(what)
    if not mine and report.outages_of(UNKNOWN):
        unseen = ", ".join(filter(None, (unseen, "quorum was unknown for part of the run")))
    return Cell(seen_in_words(mine, unseen, LASTED), Look.WATCH if mine or unseen else Look.GOOD)


def _stretch(stretch: Unwatched) -> str:
    return f"{format_time(stretch.began)} to {format_time(stretch.ended)} ({format_age(stretch.seconds)})"


def _plan(report: Report) -> Section:
    plan = report.plan
    lines = [Line(reason) for reason in get_strings(plan, "reasons")]
    if saves := get_string(plan, "saves"):
        lines.append(Line(saves))
    options = plan.get("options")
    if isinstance(options, Mapping) and options:
        lines.append(Line(f"options: {' '.join(typed(options))}"))
    for finding in get_objects(plan, "findings"):
        look = Look.WATCH if get_string(finding, "level") != "info" else Look.PLAIN
        lines.append(Line(f"{get_string(finding, 'level')}: {get_string(finding, 'text')}", look=look))
    return Section("Plan", lines=tuple(lines))


def _nodes(report: Report) -> Section:
    rows = [(Cell(n.name), *_times(n.cordoned, n.drained, n.held, n.uncordoned, n.verified)) for n in report.nodes]
    return Section("Nodes", ("node", "cordoned", "drained", "held", "uncordoned", "verified"), tuple(rows))


def _moves(report: Report) -> Section:
    rows: list[tuple[Cell, ...]] = []
    for move in report.moves:
        away = report.away(move)
        lost = move.member and not away
        rows.append(
            (
                Cell(move.pod, Look.STRONG) if move.member else Cell(f"{move.pod} (no member)", Look.ASIDE),
                Cell(move.node),
                Cell(move.placed_on or NONE),
                *_times(move.evicted, move.gone, move.rejoined),
                Cell(away or NONE, Look.BAD if lost else Look.PLAIN),
            )
        )
    after = Line("verified: Ready, serving and caught up for the whole dwell; away: until then", look=Look.ASIDE)
    heads = ("pod", "from", "to", "evicted", "gone", "verified", "away")
    return Section("Pods that were evicted", heads, tuple(rows), (after,) if rows else ())


def _quorums(report: Report) -> Section:
    if not report.quorums:
        return Section("Who served")
    lines = [
        Line(
            f"election in {each.ensemble}: {each.before} led, then {each.leader}"
            + (f" in epoch {each.epoch}" if each.epoch is not None else ""),
            each.wall,
        )
        for each in report.elections
    ]
    lines += [
        Line(f"{o.ensemble} {o.what}: {at_least(o.at_least)}, {most_in_words([o], LASTED)}", o.wall, Look.WATCH)
        for o in report.outages
    ]
    if report.readings:
        readings = (
            f"Every member was asked {format_count(report.readings, 'time')}, at most {report.widest:.1f} s apart"
        )
        lines.append(Line(f"{readings}: anything shorter may have been missed.", look=Look.ASIDE))
        if not report.counted:
            killed = "A program that was killed has not reported how often it asked: that is not counted."
            lines.append(Line(killed, look=Look.ASIDE))
    lines += [Line(f"{_stretch(each)}: nobody asked; the run was resumed later.") for each in report.unwatched]
    heads = ("time", "ensemble", "voters serving", "leader", "epoch", "quorum")
    return Section("Who served", heads, tuple(map(_quorum, report.quorums)), tuple(lines))


def _quorum(seen: QuorumSeen) -> tuple[Cell, ...]:
    whole = seen.serving == seen.voters and seen.health == QuorumHealth.QUORUM.value
    health = {QuorumHealth.UNKNOWN.value: Look.WATCH, QuorumHealth.NO_QUORUM.value: Look.BAD}.get(
        seen.health, Look.PLAIN
    )
    counted = seen.health != QuorumHealth.UNKNOWN and seen.voters > 0
    no_leader = "none" if seen.health == QuorumHealth.NO_QUORUM else "unknown"
    return (
        Cell(format_time(seen.wall), Look.ASIDE),
        Cell(seen.ensemble),
        Cell(f"{seen.serving} of {seen.voters}" if counted else "unknown", Look.GOOD if whole else Look.WATCH),
        Cell(seen.leader, Look.LEADER) if seen.leader else Cell(no_leader),
        Cell(NONE if seen.epoch is None else str(seen.epoch)),
        Cell(seen.health, health),
    )


def _clients(report: Report) -> Section:
    title, felt = "What clients felt", report.probe
    if felt is None or not felt.sessions:
        return Section(title, lines=(Line("Not measured, or the program ended before it could report it."),))
    lines = [
        Line(
            f"session of {gap.session}: {gap.seconds:.1f} s without an answer from {gap.lost or 'any member'} "
            f"({gap.why})" + (f", then {gap.found}" if gap.found else ", still open when the probe stopped"),
            gap.wall,
        )
        for gap in felt.gaps
    ]
    lines += [Line(f"{_stretch(each)}: no session was open, or none could report.") for each in report.unprobed]
    how = (
        "One session per member, reading ten times a second. A session that loses its member tries the next one after "
        "a quarter of the outage so far, 0.1 to 1 s; other clients wait as their own library does. Sessions go through "
        "the API server, which may report a closed connection a second late."
    )
    heads = ("session of", "ended at", "operations", "failed", "longest gap", "expired", "writes")
    return Section(title, heads, tuple(map(_session, felt.sessions)), (*lines, Line(how, look=Look.ASIDE)))


def _session(session: ProbeSession) -> tuple[Cell, ...]:
    writes = session.refused or (f"{session.writes}, {session.lost_writes} lost" if session.writes else NONE)
    return (
        Cell(session.home),
        Cell(session.through or "none"),
        Cell(str(session.operations)),
        Cell(str(session.failures), Look.WATCH if session.failures else Look.PLAIN),
        Cell(f"{session.longest_gap:.1f} s"),
        Cell(str(session.expired), Look.BAD if session.expired else Look.PLAIN),
        Cell(writes, Look.BAD if session.lost_writes else Look.PLAIN),
    )


def _budget(report: Report) -> Section:
    rows = [
        (
            Cell(format_time(point.wall), Look.ASIDE),
            Cell(point.budget),
            Cell(str(point.allowed), Look.GOOD if point.allowed else Look.WATCH),
            *(Cell(str(number)) for number in (point.current, point.desired, point.expected)),
        )
        for point in report.budget
    ]
    return Section("Budget", ("time", "budget", "allowed", "healthy", "needed", "expected"), tuple(rows))


def _said(title: str, said: Iterable[Said]) -> Section:
    return Section(title, lines=tuple(Line(each.text, each.wall) for each in said))


def _times(*walls: float | None) -> Sequence[Cell]:
    return [Cell(NONE, Look.ASIDE) if wall is None else Cell(format_time(wall)) for wall in walls]
