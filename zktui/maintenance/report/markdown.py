"""Render a report as Markdown, for a ticket or an email. Text from the cluster is always escaped."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from datetime import datetime

from zktui.core.kube.unstructured import get_strings
from zktui.maintenance.report.blind_spots import describe_remote_parts
from zktui.maintenance.report.model import STATUS_UNATTENDED, RunReport
from zktui.maintenance.report.outline import ReportSection, build_outline
from zktui.maintenance.state.journal_metadata import parse_context, to_connection_flags
from zktui.util.text import format_age, format_time, sanitize

_MARKUP_PATTERN = re.compile(r"([\\`*_\[\]<>|#~&!])")


def to_markdown(report: RunReport) -> str:
    """Render the whole report. Times are local, and the header shows their UTC offset."""
    sections = (_render_header(report), *map(_render_section, build_outline(report)))
    return "\n\n".join("\n".join(section) for section in sections) + "\n"


def escape_markdown(text: str) -> str:
    """Return the text on one line, with no character that Markdown or a terminal would interpret."""
    return _MARKUP_PATTERN.sub(r"\\\1", sanitize(text))


def _render_header(report: RunReport) -> list[str]:
    nodes = ", ".join(escape_markdown(node) for node in get_strings(report.plan, "nodes")) or "no node"
    duration = format_age(report.ended_at - report.started_at)
    lines = [f"# Maintenance of {nodes}: {report.status}", ""]
    run_id, user = escape_markdown(report.run_id), escape_markdown(report.user)
    lines += [f"- run {run_id or 'without an id'}, by {user or 'an unknown user'}"]
    lines += [f"- {_format_date(report.started_at)} to {_format_date(report.ended_at)}, {duration}"]
    context = parse_context(report.plan)
    if context is not None:
        lines += [f"- context {escape_markdown(context.context)}, {escape_markdown(context.server)}"]
    if report.parts > 1:
        lines += [f"- resumed: {report.parts} programs worked at it"]
    if report.remote_parts:
        lines += [f"- {describe_remote_parts(report.remote_parts)}"]
    lines += [f"- note: {escape_markdown(note)}" for note in report.notes]
    lines += [f"- {escape_markdown(report.message)}"]
    if report.cordoned:
        names = " ".join(escape_markdown(name) for name in report.cordoned)
        caveat = ", as far as its journal goes" if report.status == STATUS_UNATTENDED else ""
        # The report can be read anywhere, so the command must select the cluster explicitly.
        undo = escape_markdown(to_connection_flags(context).format_kubectl("uncordon", *report.cordoned))
        lines += ["", f"**Still cordoned by this run{caveat}: {names}.** To undo it: `{undo}`"]
    return lines


def _render_section(section: ReportSection) -> list[str]:
    lines = [f"## {section.title}", ""]
    if section.rows:
        headers = section.headers or ("",) * len(section.rows[0])
        lines += _render_table(headers, ([escape_markdown(cell.text) for cell in row] for row in section.rows))
    if section.rows and section.lines:
        lines.append("")
    for line in section.lines:
        time_prefix = "" if line.timestamp is None else f"{format_time(line.timestamp)} "
        lines.append(f"- {time_prefix}{escape_markdown(line.text)}")
    return lines


def _render_table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> list[str]:
    table = [header, ["---"] * len(header), *rows]
    return [f"| {' | '.join(row)} |" for row in table]


def _format_date(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp).astimezone().strftime("%Y-%m-%d %H:%M:%S %z")
