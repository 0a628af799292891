"""Render a report as Markdown, for a ticket or an email. Text from the cluster is always escaped."""

import re
from itertools import groupby

from zktui.maintenance.report.document import build_report_document, format_report_title
from zktui.maintenance.report.model import RunReport
from zktui.util.document import BULLET, WARNING, Block, Command, Fields, Hint, Paragraph, Table, Text, to_raw_text
from zktui.util.text import sanitize

VERBOSE_HINT = "To see every section, add --verbose."
_MARKUP_PATTERN = re.compile(r"([\\`*_\[\]<>|#~&!])")


def to_markdown(report: RunReport, *, verbose: bool = True) -> str:
    """Render the report. Times are local, and the run's start shows their UTC offset."""
    chunks = [f"# {escape_markdown(format_report_title(report))}"]
    for section in build_report_document(report, verbose=verbose):
        if section.title and section.blocks:
            chunks.append(f"## {escape_markdown(section.title)}")
        for _, blocks in groupby(section.blocks, type):  # consecutive paragraphs form one list
            chunks.append("\n".join(line for block in blocks for line in _render_block(block)))
    if not verbose:
        chunks.append(VERBOSE_HINT)
    return "\n\n".join(chunks) + "\n"


def escape_markdown(text: Text) -> str:
    """Return the text on one line, with no character that Markdown or a terminal would interpret."""
    return _MARKUP_PATTERN.sub(r"\\\1", sanitize(to_raw_text(text)))


def _render_block(block: Block) -> list[str]:
    match block:
        case Paragraph():
            parts = ("-", _render_mark(block), escape_markdown(block.text))
            return [" ".join(filter(None, parts))]
        case Fields():
            return [f"- {escape_markdown(label)}: {escape_markdown(value)}" for label, value in block.rows]
        case Table():
            header = [escape_markdown(column.title) for column in block.columns]
            rows = [header, ["---"] * len(header)]
            for cells in block.rows:
                rows.append([escape_markdown(cell) for cell in cells])
            return [f"| {' | '.join(row)} |" for row in rows]
        case Command():
            return _render_command(block.line)
        case Hint():
            return [f"To {escape_markdown(block.action)}:", *_render_command(block.command)] if block.command else []


def _render_mark(paragraph: Paragraph) -> str:
    if paragraph.mark == BULLET:
        return ""
    if paragraph.mark == WARNING:
        return "Warning:"
    return escape_markdown(paragraph.mark)


def _render_command(line: str) -> list[str]:
    """Render a command in a fenced block, so that it can be copied. One with possible markup is escaped instead."""
    is_plain = _MARKUP_PATTERN.search(sanitize(line).replace("_", "")) is None  # GKE contexts have underscores
    return ["```sh", sanitize(line), "```"] if is_plain else [f"$ {escape_markdown(line)}"]
