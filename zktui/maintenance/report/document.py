"""A run's report as a document, which the runs screen and the Markdown renderer share."""

from collections.abc import Iterator, Mapping
from datetime import datetime

from zktui.core.kube.unstructured import get_objects, get_string, get_strings
from zktui.maintenance.model.styles import get_status_style
from zktui.maintenance.report.blind_spots import describe_remote_parts, describe_unwatched, format_coverage_caveat
from zktui.maintenance.report.brief import build_results_section, build_unusual_section, describe_work
from zktui.maintenance.report.cells import EMPTY_CELL, describe_events, strip_session_counts, to_time_cell
from zktui.maintenance.report.client_section import build_probe_section, build_session_section, iter_session_rows
from zktui.maintenance.report.model import STATUS_UNATTENDED, RunReport
from zktui.maintenance.report.node_work import describe_evidence
from zktui.maintenance.report.outage_text import OUTAGE_LABELS, describe_outages, describe_planned_elections
from zktui.maintenance.report.probe_gaps import describe_longest_gap
from zktui.maintenance.report.quorum_section import build_quorum_section
from zktui.maintenance.state.inferred_outcome import NO_END_MESSAGE
from zktui.maintenance.state.journal_metadata import format_given_flags, parse_context, to_connection_flags
from zktui.maintenance.state.next_steps import list_next_steps
from zktui.safety.lease.holder import parse_holder
from zktui.safety.monitor.outages import BELOW_MAJORITY, LEADERLESS, QUORUM_UNKNOWN
from zktui.util.document import (
    BULLET,
    WARNING,
    Block,
    Command,
    Document,
    Fields,
    Paragraph,
    Section,
    Styled,
    Table,
    TableColumn,
    Text,
    TextStyle,
    build_section,
)
from zktui.util.text import format_duration, summarize_names

_MAX_UNWATCHED_ROWS = 3
_OTHER_OUTAGE_LABELS = {BELOW_MAJORITY: "Other loss of quorum", LEADERLESS: "Other loss of leader"}


def format_report_title(report: RunReport) -> str:
    nodes = get_strings(report.plan, "nodes")
    count = len(nodes) or "unknown"
    subject = nodes[0] if len(nodes) == 1 else f"{count} nodes"

    if report.in_progress:
        status = "running"
    elif report.outcome.is_degraded:
        status = f"{report.status}, ensemble degraded"
    else:
        status = report.status
    return f"Maintenance of {subject}: {status}"


def build_report_document(report: RunReport, *, verbose: bool = True) -> Document:
    """Build the report. Repeated events are counted here, and listed one by one only in the JSON report."""
    verdict = (
        build_section("", Paragraph(_format_headline(report))),
        build_section("Summary", Fields(tuple(_iter_summary_rows(report, verbose=verbose)))),
        build_section("Next steps", _iter_next_steps(report)),
    )
    if not verbose:
        return *verdict, build_results_section(report), build_unusual_section(report)
    return (
        *verdict,
        build_section("Run", Fields(tuple(_iter_run_rows(report)))),
        build_section("Plan", describe_work(report), _iter_plan_paragraphs(report)),
        _build_nodes_section(report),
        _build_evidence_section(report),
        _build_evictions_section(report),
        build_quorum_section(report),
        build_session_section(report),
        build_probe_section(report),
        _build_pdb_section(report),
        build_section("API responses", describe_events(report.replies)),
        build_section("Notes and errors", describe_events(report.messages)),
    )


def _format_headline(report: RunReport) -> Styled:
    if report.message == NO_END_MESSAGE:
        message = f"Run interrupted before it finished. {report.outcome.describe_progress()}".strip()
    else:
        message = strip_session_counts(report.message)

    if report.in_progress and not report.outcome.is_degraded:
        return Styled(message, TextStyle.STRONG)
    return Styled(message, get_status_style(report.status, is_degraded=report.outcome.is_degraded))


def list_report_names(report: RunReport) -> tuple[list[str], list[str]]:
    """Return the nodes and the members that the report names. The cluster may no longer have them."""
    nodes = {*get_strings(report.plan, "nodes"), *report.cordoned}
    for move in report.moves:
        nodes.update((move.node, move.new_node))

    members = {move.pod for move in report.member_moves}
    members.update(period.leader for period in report.quorums)
    if report.probe is not None:
        members.update(session.home for session in report.probe.sessions)
    return sorted(nodes - {""}), sorted(members - {""})


def _iter_summary_rows(report: RunReport, *, verbose: bool) -> Iterator[tuple[str, Text]]:
    yield "Members moved", _compare_with_plan(len(report.member_moves), report, "evictions")
    yield "Elections", _compare_with_plan(len(report.elections), report, "elections")
    yield from _iter_outage_rows(report, verbose=verbose)
    yield from iter_session_rows(report)
    yield from _iter_probe_rows(report)

    label = "Cordoned" if report.in_progress else "Left cordoned"
    if not verbose:
        yield from _iter_brief_run_rows(report)
    elif report.cordoned:
        yield label, Styled(summarize_names(report.cordoned), TextStyle.WARNING)
    else:
        yield label, Styled("none", TextStyle.GOOD)


def _iter_outage_rows(report: RunReport, *, verbose: bool) -> Iterator[tuple[str, Text]]:
    labels = OUTAGE_LABELS
    if planned := report.planned_elections:
        yield "Planned election" if len(planned) == 1 else "Planned elections", describe_planned_elections(planned)
        labels = _OTHER_OUTAGE_LABELS

    without_quorum = _describe_outage_total(report, BELOW_MAJORITY)
    yield labels[BELOW_MAJORITY], without_quorum

    without_leader = _describe_outage_total(report, LEADERLESS)
    if verbose or (without_leader != without_quorum and report.list_other_outages(LEADERLESS)):
        yield labels[LEADERLESS], without_leader

    if report.list_outages(QUORUM_UNKNOWN):
        yield OUTAGE_LABELS[QUORUM_UNKNOWN], _describe_outage_total(report, QUORUM_UNKNOWN)
    if report.unwatched:
        periods = summarize_names(map(describe_unwatched, report.unwatched), _MAX_UNWATCHED_ROWS)
        yield "Not monitored", Styled(periods, TextStyle.WARNING)


def _iter_probe_rows(report: RunReport) -> Iterator[tuple[str, Text]]:
    probe = report.probe
    if probe is None or not probe.sessions:
        return

    longest_gap = describe_longest_gap(probe)
    if unprobed := format_coverage_caveat(report.unprobed, report.remote_parts, verb="measured"):
        longest_gap += f"; {unprobed}"
    yield "Probe's longest gap", longest_gap

    style = TextStyle.WARNING if probe.failures else TextStyle.GOOD
    yield "Probe's failed requests", Styled(f"{probe.failures} of {probe.operations}", style)

    if writes := sum(session.writes for session in probe.sessions):
        lost = sum(session.lost_writes for session in probe.sessions)
        yield "Probe's lost writes", Styled(f"{lost} of {writes}", TextStyle.BAD if lost else TextStyle.GOOD)


def _compare_with_plan(number: int, report: RunReport, key: str) -> Text:
    planned = report.plan.get(key)
    if not isinstance(planned, int):
        return str(number)
    return Styled(f"{number} (planned: {planned})", TextStyle.GOOD if number <= planned else TextStyle.WARNING)


def _describe_outage_total(report: RunReport, kind: str) -> Text:
    caveat = format_coverage_caveat(report.unwatched, report.remote_parts)
    outages = report.list_other_outages(kind)
    if not outages and report.list_outages(QUORUM_UNKNOWN):
        caveat = ", ".join(filter(None, (caveat, "quorum was unknown at times")))
    return Styled(describe_outages(outages, caveat), TextStyle.WARNING if outages or caveat else TextStyle.GOOD)


def _iter_next_steps(report: RunReport) -> Iterator[Block]:
    if report.in_progress:
        return

    # The report can be read anywhere, so the commands must select the cluster explicitly.
    flags = to_connection_flags(parse_context(report.plan))
    for step in list_next_steps(report.run_id, report.outcome, flags):
        yield Paragraph(f"To {step.action}:")
        yield Command(step.command)


def _iter_run_rows(report: RunReport) -> Iterator[tuple[str, Text]]:
    yield "ID", report.run_id or "unknown"
    yield "User", parse_holder(report.user).identity or "unknown"
    yield "Started", _format_date(report.started_at)

    end_label = "Last entry" if report.status == STATUS_UNATTENDED else "Ended"
    duration = format_duration(report.ended_at - report.started_at)
    yield end_label, f"{_format_date(report.ended_at)} (after {duration})"

    if (context := parse_context(report.plan)) is not None:
        yield "Context", context.name
        yield "Server", context.server
    if report.resume_count:
        yield "Resumed", "once" if report.resume_count == 1 else f"{report.resume_count} times"
    yield from _iter_remark_rows(report)


def _iter_remark_rows(report: RunReport) -> Iterator[tuple[str, Text]]:
    if report.remote_parts:
        yield "Incomplete", Styled(describe_remote_parts(report.remote_parts), TextStyle.WARNING)
    yield from (("Note", Styled(note, TextStyle.STRONG)) for note in report.notes if note)


def _iter_brief_run_rows(report: RunReport) -> Iterator[tuple[str, Text]]:
    parts = [report.run_id] if report.run_id else []
    if user := parse_holder(report.user).identity:
        parts.append(f"by {user}")
    if context := parse_context(report.plan):
        parts.append(f"in {context.name}")
    yield "Run", " ".join(parts)
    yield "Time", f"{format_duration(report.ended_at - report.started_at)} from {_format_date(report.started_at)}"
    yield from _iter_remark_rows(report)


def _format_date(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp).astimezone().strftime("%Y-%m-%d %H:%M:%S %z")


def _iter_plan_paragraphs(report: RunReport) -> Iterator[Paragraph]:
    plan = report.plan
    for text in filter(None, (*get_strings(plan, "reasons"), get_string(plan, "saves"))):
        yield Paragraph(text, BULLET)
    options = plan.get("options")
    if isinstance(options, Mapping) and (flags := format_given_flags(options)):
        yield Paragraph(f"Options: {' '.join(flags)}", BULLET)
    for finding in get_objects(plan, "findings"):
        yield Paragraph(get_string(finding, "text"), BULLET if get_string(finding, "level") == "info" else WARNING)


def _build_nodes_section(report: RunReport) -> Section:
    columns = (
        *map(TableColumn, ("Node", "Cordoned", "Drained")),
        TableColumn("Held", drop_priority=2),
        TableColumn("Uncordoned"),
        TableColumn("Verified", drop_priority=1),
    )
    rows: list[tuple[Text, ...]] = []
    for node in report.nodes:
        times = (node.cordoned_at, node.drained_at, node.held_at, node.uncordoned_at, node.verified_at)
        rows.append((node.name, *map(to_time_cell, times)))
    return build_section("Nodes", Table(columns, tuple(rows)) if rows else None)


def _build_evidence_section(report: RunReport) -> Section:
    """Build a paragraph for each node, because kernel versions and real node names do not fit into one table row."""
    paragraphs: list[Paragraph] = []
    for node in report.nodes:
        if node.evidence is not None:
            mark = WARNING if node.evidence.needs_attention else BULLET
            paragraphs.append(Paragraph(f"{node.name}: {describe_evidence(node.evidence)}", mark))
    return build_section("Node maintenance", paragraphs)


def _build_evictions_section(report: RunReport) -> Section:
    title = "Evicted pods"
    if not report.moves:
        return build_section(title)

    columns = (
        *map(TableColumn, ("Pod", "From", "To")),
        TableColumn("Evicted", drop_priority=1),
        TableColumn("Deleted", drop_priority=3),
        TableColumn("Rejoined", drop_priority=2),
        TableColumn("Down"),
    )
    rows: list[tuple[Text, ...]] = []
    for move in report.moves:
        unknown = Styled("unconfirmed", TextStyle.BAD) if move.is_member else Styled("not a member", TextStyle.MUTED)
        style = TextStyle.STRONG if move.is_member else TextStyle.MUTED
        name = Styled(report.qualify_name(move.namespace, move.pod), style)
        times = map(to_time_cell, (move.evicted_at, move.deleted_at, move.rejoined_at))
        rows.append((name, move.node, move.new_node or EMPTY_CELL, *times, report.format_downtime(move) or unknown))

    legend = "Down: from the pod's deletion until its replacement was Ready and in sync for the stabilization period."
    return build_section(title, Table(columns, tuple(rows)), Paragraph(Styled(legend, TextStyle.MUTED)))


def _build_pdb_section(report: RunReport) -> Section:
    columns = (
        *map(TableColumn, ("Time", "PDB")),
        *(TableColumn(title, align_right=True) for title in ("Allowed", "Healthy", "Minimum")),
        TableColumn("Expected", align_right=True, drop_priority=1),
    )
    rows = tuple(
        (
            to_time_cell(point.timestamp, TextStyle.MUTED),
            report.qualify_name(point.namespace, point.budget),
            Styled(str(point.allowed), TextStyle.GOOD if point.allowed else TextStyle.WARNING),
            *map(str, (point.current, point.desired, point.expected)),
        )
        for point in report.budget_points
    )
    return build_section("PDB status", Table(columns, rows) if rows else None)
