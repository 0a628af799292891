"""The sections of the short report: one row for each node, and whatever was unusual."""

from collections.abc import Iterator

from zktui.core.kube.unstructured import get_nested, get_objects, get_string, get_text
from zktui.maintenance.model.node_work import describe_versions
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import ORDINARY_NOTE_CODES
from zktui.maintenance.report.cells import EMPTY_CELL, describe_events
from zktui.maintenance.report.model import EvictionRecord, NodeTimeline, RunReport
from zktui.maintenance.report.node_work import describe_evidence
from zktui.safety.journal.event import JournalEvent
from zktui.safety.model.eviction_result import EvictionOutcome
from zktui.util.document import (
    BULLET,
    WARNING,
    Paragraph,
    Section,
    Styled,
    Table,
    TableColumn,
    Text,
    TextStyle,
    build_section,
)
from zktui.util.text import format_duration

MAX_UNUSUAL = 8
_MAX_REPEATS = 2
_COLUMNS = (
    *map(TableColumn, ("Node", "Result", "Members")),
    TableColumn("Other pods", align_right=True, drop_priority=3),
    TableColumn("Cordoned for", align_right=True, drop_priority=2),
    TableColumn("Upgraded", drop_priority=1),
)


def describe_work(report: RunReport) -> Paragraph | None:
    """Describe --exec and --until. A journal lacks the command itself, which may hold a secret."""
    steps = ["run a command"] if get_nested(report.plan, "options", "exec") else []
    until = get_text(report.plan, "options", "until")
    if until and until != Until.EXITED:
        steps.append(f"wait until the node is {until}")
    return Paragraph(f"After each drain: {', and '.join(steps)}", BULLET) if steps else None


def build_results_section(report: RunReport) -> Section:
    rows = [_build_row(report, node) for node in report.nodes]
    used = [index for index in range(len(_COLUMNS)) if any(row[index] for row in rows)]
    columns = tuple(_COLUMNS[index] for index in used)
    rows = [tuple(row[index] or EMPTY_CELL for index in used) for row in rows]
    return build_section("Nodes", describe_work(report), Table(columns, tuple(rows)) if rows else None)


def _build_row(report: RunReport, node: NodeTimeline) -> tuple[Text, ...]:
    moves = [move for move in report.moves if move.node == node.name]
    other_pods = sum(not move.is_member and move.deleted_at is not None for move in moves)
    return (
        node.name,
        _describe_result(report, node),
        ", ".join(_describe_move(report, move) for move in moves if move.is_member),
        str(other_pods) if other_pods else "",
        _format_cordon_duration(node),
        _describe_upgrades(node),
    )


def _format_cordon_duration(node: NodeTimeline) -> str:
    start = node.cordoned_at
    end = node.uncordoned_at
    if start is not None and end is not None and start <= end:
        return format_duration(end - start)
    return ""


def _describe_upgrades(node: NodeTimeline) -> str:
    evidence = node.evidence
    if evidence is None or evidence.before is None or evidence.after is None:
        return ""
    return ", ".join(describe_versions(evidence.before, evidence.after, only_changed=True))


def _describe_result(report: RunReport, node: NodeTimeline) -> Styled:
    evidence = node.evidence
    is_finished = node.name in report.outcome.finished or node.verified_at is not None
    is_cordoned = node.name in report.cordoned

    if evidence is not None and evidence.gone:
        result = "deleted"
    elif evidence is not None and evidence.boot_id_changed:
        result = "rebooted"
    elif node.drained_at is not None:
        result = "drained"
    elif is_finished or report.remote_parts:  # Another run, or a part on another machine, has the journal.
        result = "finished elsewhere" if is_finished else "not recorded"
    else:
        return Styled("not drained, cordoned" if is_cordoned else "not drained", TextStyle.WARNING)

    if is_cordoned:
        return Styled(f"{result}, cordoned", TextStyle.WARNING)
    if not is_finished:
        return Styled(f"{result}, not finished", TextStyle.WARNING)
    if evidence is not None and evidence.needs_attention:
        return Styled(f"{result}, with a warning", TextStyle.WARNING)
    return Styled(result, TextStyle.GOOD)


def _describe_move(report: RunReport, move: EvictionRecord) -> str:
    name = report.qualify_name(move.namespace, move.pod)
    if move.rejoined_at is None:
        stage = "eviction" if move.deleted_at is None else "rejoin"
        return f"{name} ({stage} unconfirmed)"
    return f"{name} → {move.new_node}" if move.new_node else name


def build_unusual_section(report: RunReport) -> Section:
    items = list(_iter_unusual(report))
    if len(items) > MAX_UNUSUAL:
        shown = items[: MAX_UNUSUAL - 1]
        hidden = len(items) - len(shown)
        items = [*shown, Paragraph(f"and {hidden} more", BULLET)]
    return build_section("Warnings and events", items)


def _iter_unusual(report: RunReport) -> Iterator[Paragraph]:
    for node in report.nodes:
        if node.evidence is not None and (node.evidence.needs_attention or node.evidence.attempts > 1):
            yield Paragraph(f"{node.name}: {describe_evidence(node.evidence)}", WARNING)

    events = [event for event in report.messages if _is_unusual(report, event)]
    replies = (reply for reply in report.replies if not reply.is_routine)
    events += [reply for reply in replies if reply.data.get("outcome") not in (None, EvictionOutcome.GRANTED)]
    yield from describe_events(sorted(events, key=lambda event: event.timestamp))

    for text in _iter_review_warnings(report):
        yield Paragraph(f"From the review: {text}", BULLET)


def _iter_review_warnings(report: RunReport) -> Iterator[str]:
    """Count a warning that many pods have, so that it does not crowd out the others."""
    texts_by_code: dict[str, list[str]] = {}
    for finding in get_objects(report.plan, "findings"):
        if get_string(finding, "level") != "info":
            texts_by_code.setdefault(get_string(finding, "code"), []).append(get_string(finding, "text"))

    for code, texts in texts_by_code.items():
        if code and len(texts) > _MAX_REPEATS:
            yield f"{texts[0]} (and {len(texts) - 1} similar warnings)"
        else:
            yield from texts


def _is_unusual(report: RunReport, event: JournalEvent) -> bool:
    """Return whether a healthy run lacks this event, and no other part of the short report has it."""
    if event.is_outcome:  # Only that of an earlier part adds to the verdict: it says why the run had to be resumed.
        return any("resumes" in later.data and later.timestamp >= event.timestamp for later in report.messages)
    return not event.is_routine and event.code not in ORDINARY_NOTE_CODES and "note" not in event.data
