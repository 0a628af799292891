"""The sections of a report, shared by the Markdown and screen renderers."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct

from zktui.core.interfaces import ProbeSession
from zktui.core.kube.unstructured import get_objects, get_string, get_strings, get_text
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.model.client_impact import PROBE_LIMITS
from zktui.maintenance.report.blind_spots import BlindSpot, format_coverage_caveat
from zktui.maintenance.report.model import JournalMessage, RunReport
from zktui.maintenance.report.node_work import describe_evidence
from zktui.maintenance.report.outages import (
    BELOW_MAJORITY,
    LEADERLESS,
    QUORUM_UNKNOWN,
    QuorumPeriod,
    describe_outages,
    format_lower_bound,
    format_upper_bound,
)
from zktui.maintenance.report.probe_gaps import describe_longest_gap
from zktui.maintenance.state.journal_metadata import format_option_flags
from zktui.util.text import format_age, format_count, format_time

OPEN_OUTAGE_TEXT = "not over when the journal ended"
EMPTY_CELL = "–"


class TextStyle(enum.Enum):
    """The emphasis of a text. Output without colors ignores it."""

    PLAIN = enum.auto()
    STRONG = enum.auto()
    MUTED = enum.auto()
    GOOD = enum.auto()
    WARNING = enum.auto()
    BAD = enum.auto()
    LEADER = enum.auto()


class ReportCell(Struct, frozen=True):
    """A table cell. Its text is unescaped, and may come from the cluster."""

    text: str
    style: TextStyle = TextStyle.PLAIN


class ReportLine(Struct, frozen=True):
    """A line of unescaped text, with its time if that is known."""

    text: str
    timestamp: float | None = None
    style: TextStyle = TextStyle.PLAIN


class ReportSection(Struct, frozen=True):
    title: str
    headers: tuple[str, ...] = ()
    """The column headers. Empty for a two-column table of labels and values."""
    rows: tuple[tuple[ReportCell, ...], ...] = ()
    lines: tuple[ReportLine, ...] = ()


def build_outline(report: RunReport) -> tuple[ReportSection, ...]:
    """Return the non-empty sections that follow the report's header.

    Scripts split reports by the section titles, so released titles must not change.
    """
    sections = (
        _build_summary_section(report),
        _build_plan_section(report),
        _build_nodes_section(report),
        _build_evidence_section(report),
        _build_moves_section(report),
        _build_quorum_section(report),
        _build_clients_section(report),
        _build_budget_section(report),
        _build_messages_section("Answers of the API server", report.replies),
        _build_messages_section("What was said and what stopped it", report.messages),
    )
    return tuple(section for section in sections if section.rows or section.lines)


def _build_summary_section(report: RunReport) -> ReportSection:
    probe = report.probe
    rows = [
        ("members moved", _build_planned_count_cell(len(report.member_moves), report, "evictions")),
        ("elections seen", _build_planned_count_cell(len(report.elections), report, "elections")),
        ("members below majority", _build_outage_cell(report, BELOW_MAJORITY)),
        ("members without a leader", _build_outage_cell(report, LEADERLESS)),
    ]
    if report.unwatched:
        periods = ", ".join(_format_blind_spot(spot) for spot in report.unwatched)
        rows.append(("not watched", ReportCell(f"{periods}: no zktui was running", TextStyle.WARNING)))
    if report.list_outages(QUORUM_UNKNOWN):
        rows.append(("not known who served", _build_outage_cell(report, QUORUM_UNKNOWN)))
    if probe is not None and probe.sessions:
        unprobed = format_coverage_caveat(report.unprobed, report.remote_parts, "probed")
        gap = "; ".join(filter(None, (describe_longest_gap(probe), unprobed)))
        rows.append(("longest gap in a client session", ReportCell(gap)))
        failed = f"{probe.failures} of {probe.operations}"
        style = TextStyle.WARNING if probe.failures else TextStyle.GOOD
        rows.append(("failed client operations", ReportCell(failed, style)))
        if writes := sum(session.writes for session in probe.sessions):
            lost = sum(session.lost_writes for session in probe.sessions)
            style = TextStyle.BAD if lost else TextStyle.GOOD
            rows.append(("acknowledged writes lost", ReportCell(f"{lost} of {writes}", style)))
    cordoned = ", ".join(report.cordoned)
    rows.append(("left cordoned", ReportCell(cordoned or "none", TextStyle.WARNING if cordoned else TextStyle.GOOD)))
    return ReportSection("In short", rows=tuple((ReportCell(name), value) for name, value in rows))


def _build_planned_count_cell(number: int, report: RunReport, key: str) -> ReportCell:
    expected = report.plan.get(key)
    if not isinstance(expected, int):
        return ReportCell(str(number))
    return ReportCell(f"{number} (planned: {expected})", TextStyle.GOOD if number <= expected else TextStyle.WARNING)


def _build_outage_cell(report: RunReport, kind: str) -> ReportCell:
    caveat = format_coverage_caveat(report.unwatched, report.remote_parts)
    outages = report.list_outages(kind)
    if not outages and report.list_outages(QUORUM_UNKNOWN):
        caveat = ", ".join(filter(None, (caveat, "quorum was unknown for part of the run")))
    style = TextStyle.WARNING if outages or caveat else TextStyle.GOOD
    return ReportCell(describe_outages(outages, caveat, OPEN_OUTAGE_TEXT), style)


def _format_blind_spot(spot: BlindSpot) -> str:
    return f"{format_time(spot.started_at)} to {format_time(spot.ended_at)} ({format_age(spot.seconds)})"


def _build_plan_section(report: RunReport) -> ReportSection:
    plan = report.plan
    lines = [ReportLine(reason) for reason in get_strings(plan, "reasons")]
    if saves := get_string(plan, "saves"):
        lines.append(ReportLine(saves))
    options = plan.get("options")
    if isinstance(options, Mapping) and options:
        lines.append(ReportLine(f"options: {' '.join(format_option_flags(options))}"))
    for finding in get_objects(plan, "findings"):
        style = TextStyle.WARNING if get_string(finding, "level") != "info" else TextStyle.PLAIN
        lines.append(ReportLine(f"{get_string(finding, 'level')}: {get_string(finding, 'text')}", style=style))
    return ReportSection("Plan", lines=tuple(lines))


def _build_nodes_section(report: RunReport) -> ReportSection:
    rows = [
        (ReportCell(n.name), *_build_time_cells(n.cordoned_at, n.drained_at, n.held_at, n.uncordoned_at, n.verified_at))
        for n in report.nodes
    ]
    return ReportSection("Nodes", ("node", "cordoned", "drained", "held", "uncordoned", "verified"), tuple(rows))


def _build_evidence_section(report: RunReport) -> ReportSection:
    """Build a line for each node, because kernel versions and real node names do not fit into one table row."""
    lines = [
        ReportLine(
            f"{node.name}: {describe_evidence(node.evidence)}",
            style=TextStyle.WARNING if node.evidence.needs_attention else TextStyle.PLAIN,
        )
        for node in report.nodes
        if node.evidence is not None
    ]
    return ReportSection("Node maintenance", lines=tuple(lines))


def _build_moves_section(report: RunReport) -> ReportSection:
    rows: list[tuple[ReportCell, ...]] = []
    for move in report.moves:
        downtime = report.format_downtime(move)
        not_rejoined = move.is_member and not downtime
        name = move.pod if move.is_member else f"{move.pod} (no member)"
        rows.append(
            (
                ReportCell(name, TextStyle.STRONG if move.is_member else TextStyle.MUTED),
                ReportCell(move.node),
                ReportCell(move.new_node or EMPTY_CELL),
                *_build_time_cells(move.evicted_at, move.deleted_at, move.rejoined_at),
                ReportCell(downtime or EMPTY_CELL, TextStyle.BAD if not_rejoined else TextStyle.PLAIN),
            )
        )
    legend = ReportLine(
        "verified: Ready, serving and caught up for the whole dwell; away: until then", style=TextStyle.MUTED
    )
    headers = ("pod", "from", "to", "evicted", "gone", "verified", "away")
    return ReportSection("Pods that were evicted", headers, tuple(rows), (legend,) if rows else ())


def _build_quorum_section(report: RunReport) -> ReportSection:
    if not report.quorums:
        return ReportSection("Who served")
    lines = [
        ReportLine(
            f"election in {election.ensemble}: {election.previous_leader} led, then {election.leader}"
            + (f" in epoch {election.epoch}" if election.epoch is not None else ""),
            election.timestamp,
        )
        for election in report.elections
    ]
    lines += [
        ReportLine(
            f"{o.ensemble} {o.kind}: {format_lower_bound(o.min_seconds)}, {format_upper_bound([o], OPEN_OUTAGE_TEXT)}",
            o.timestamp,
            TextStyle.WARNING,
        )
        for o in report.outages
    ]
    if report.poll_count:
        times = format_count(report.poll_count, "time")
        polls = f"Every member was asked {times}, at most {report.max_poll_interval:.1f} s apart"
        lines.append(ReportLine(f"{polls}: anything shorter may have been missed.", style=TextStyle.MUTED))
        if not report.all_polls_counted:
            killed = "A program that was killed has not reported how often it asked: that is not counted."
            lines.append(ReportLine(killed, style=TextStyle.MUTED))
    lines += [
        ReportLine(f"{_format_blind_spot(spot)}: nobody asked; the run was resumed later.") for spot in report.unwatched
    ]
    headers = ("time", "ensemble", "voters serving", "leader", "epoch", "quorum")
    return ReportSection("Who served", headers, tuple(map(_build_quorum_row, report.quorums)), tuple(lines))


def _build_quorum_row(period: QuorumPeriod) -> tuple[ReportCell, ...]:
    is_healthy = period.serving == period.voters and period.health == QuorumHealth.QUORUM.value
    styles = {QuorumHealth.UNKNOWN.value: TextStyle.WARNING, QuorumHealth.NO_QUORUM.value: TextStyle.BAD}
    health_style = styles.get(period.health, TextStyle.PLAIN)
    is_known = period.health != QuorumHealth.UNKNOWN and period.voters > 0
    no_leader = "none" if period.health == QuorumHealth.NO_QUORUM else "unknown"
    return (
        ReportCell(format_time(period.timestamp), TextStyle.MUTED),
        ReportCell(period.ensemble),
        ReportCell(
            f"{period.serving} of {period.voters}" if is_known else "unknown",
            TextStyle.GOOD if is_healthy else TextStyle.WARNING,
        ),
        ReportCell(period.leader, TextStyle.LEADER) if period.leader else ReportCell(no_leader),
        ReportCell(EMPTY_CELL if period.epoch is None else str(period.epoch)),
        ReportCell(period.health, health_style),
    )


def _build_clients_section(report: RunReport) -> ReportSection:
    title, probe = "What clients felt", report.probe
    # Journals of zktui 0.1 do not record whether the pods lingered.
    expected = get_text(report.plan, "clients", "message")
    expectation = (ReportLine(f"Expected at the review: {expected}"),) if expected else ()
    if probe is None or not probe.sessions:
        line = ReportLine("Not measured, or the program ended before it could report it.")
        return ReportSection(title, lines=(line, *expectation))
    lines = [
        ReportLine(
            f"session of {gap.session}: {gap.seconds:.1f} s without an answer from {gap.lost_member or 'any member'} "
            f"({gap.error})"
            + (f", then {gap.next_member}" if gap.next_member else ", still open when the probe stopped"),
            gap.timestamp,
        )
        for gap in probe.gaps
    ]
    lines += [
        ReportLine(f"{_format_blind_spot(spot)}: no session was open, or none could report.")
        for spot in report.unprobed
    ]
    method = (
        "One session per member, reading ten times a second. A session that loses its member tries the next one after "
        "a quarter of the outage so far, 0.1 to 1 s; other clients wait as their own library does. Sessions go through "
        "the API server, which may report a closed connection a second late."
    )
    headers = ("session of", "ended at", "operations", "failed", "longest gap", "expired", "writes")
    rows = tuple(map(_build_session_row, probe.sessions))
    notes = (ReportLine(text, style=TextStyle.MUTED) for text in (method, PROBE_LIMITS))
    return ReportSection(title, headers, rows, (*lines, *expectation, *notes))


def _build_session_row(session: ProbeSession) -> tuple[ReportCell, ...]:
    writes = session.refused or (f"{session.writes}, {session.lost_writes} lost" if session.writes else EMPTY_CELL)
    return (
        ReportCell(session.home),
        ReportCell(session.through or "none"),
        ReportCell(str(session.operations)),
        ReportCell(str(session.failures), TextStyle.WARNING if session.failures else TextStyle.PLAIN),
        ReportCell(f"{session.longest_gap:.1f} s"),
        ReportCell(str(session.expired), TextStyle.BAD if session.expired else TextStyle.PLAIN),
        ReportCell(writes, TextStyle.BAD if session.lost_writes else TextStyle.PLAIN),
    )


def _build_budget_section(report: RunReport) -> ReportSection:
    rows = [
        (
            ReportCell(format_time(point.timestamp), TextStyle.MUTED),
            ReportCell(point.budget),
            ReportCell(str(point.allowed), TextStyle.GOOD if point.allowed else TextStyle.WARNING),
            *(ReportCell(str(number)) for number in (point.current, point.desired, point.expected)),
        )
        for point in report.budget_points
    ]
    return ReportSection("Budget", ("time", "budget", "allowed", "healthy", "needed", "expected"), tuple(rows))


def _build_messages_section(title: str, messages: Iterable[JournalMessage]) -> ReportSection:
    return ReportSection(title, lines=tuple(ReportLine(message.text, message.timestamp) for message in messages))


def _build_time_cells(*timestamps: float | None) -> Sequence[ReportCell]:
    return [
        ReportCell(EMPTY_CELL, TextStyle.MUTED) if timestamp is None else ReportCell(format_time(timestamp))
        for timestamp in timestamps
    ]
