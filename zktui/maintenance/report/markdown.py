"""A report in Markdown, for a ticket or a mail. Whatever the cluster says in it is text, never markup."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from datetime import datetime

from zktui.core.kube.unstructured import get_strings
from zktui.maintenance.report.blind_spots import elsewhere_words
from zktui.maintenance.report.model import UNATTENDED, Report
from zktui.maintenance.report.outline import Section, outline
from zktui.maintenance.state.journal_header import place_in, reach_of
from zktui.util.text import format_age, format_time, sanitize

_MARKUP = re.compile(r"([\\`*_\[\]<>|#~&!])")


def to_markdown(report: Report) -> str:
    """The whole report; local times, with their offset where they begin."""
    sections = (_head(report), *map(_section, outline(report)))
    return "\n\n".join("\n".join(section) for section in sections) + "\n"


def plain(text: str) -> str:
    """As it is, on one line: no character of it is markup or is obeyed by a terminal."""
    return _MARKUP.sub(r"\\\1", sanitize(text))


def _head(report: Report) -> list[str]:
    nodes = ", ".join(plain(node) for node in get_strings(report.plan, "nodes")) or "no node"
    took = format_age(report.ended - report.began)
    lines = [f"# Maintenance of {nodes}: {report.status}", ""]
    lines += [f"- run {plain(report.run_id) or 'without an id'}, by {plain(report.who) or 'an unknown user'}"]
    lines += [f"- {_date(report.began)} to {_date(report.ended)}, {took}"]
    place = place_in(report.plan)
    if place is not None:
        lines += [f"- context {plain(place.context)}, {plain(place.server)}"]
    if report.parts > 1:
        lines += [f"- resumed: {report.parts} programs worked at it"]
    if report.elsewhere:
        lines += [f"- {elsewhere_words(report.elsewhere)}"]
    lines += [f"- note: {plain(note)}" for note in report.notes]
    lines += [f"- {plain(report.message)}"]
    if report.cordoned:
        names = " ".join(plain(name) for name in report.cordoned)
        perhaps = ", as far as its journal goes" if report.status == UNATTENDED else ""
        # It is read anywhere, and typed in whatever shell is at hand.
        undo = plain(reach_of(place).format_kubectl("uncordon", *report.cordoned))
        lines += ["", f"**Still cordoned by this run{perhaps}: {names}.** To undo it: `{undo}`"]
    return lines


def _section(section: Section) -> list[str]:
    lines = [f"## {section.title}", ""]
    if section.rows:
        heads = section.heads or ("",) * len(section.rows[0])
        lines += _table(heads, ([plain(cell.text) for cell in row] for row in section.rows))
    if section.rows and section.lines:
        lines.append("")
    for line in section.lines:
        at = "" if line.wall is None else f"{format_time(line.wall)} "
        lines.append(f"- {at}{plain(line.text)}")
    return lines


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> list[str]:
    cells = [header, ["---"] * len(header), *rows]
    return [f"| {' | '.join(row)} |" for row in cells]


def _date(wall: float) -> str:
    return datetime.fromtimestamp(wall).astimezone().strftime("%Y-%m-%d %H:%M:%S %z")
