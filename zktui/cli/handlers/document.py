"""Renders a document as plain text, with full names and without control characters."""

from __future__ import annotations

from zktui.cli.handlers.output import TextColumn, format_table
from zktui.util.document import Block, Command, Document, Fields, Hint, Paragraph, Table, Text, to_raw_text
from zktui.util.terminal import display_width
from zktui.util.text import sanitize

INDENT = "  "


def format_document(document: Document) -> str:
    """Format the sections with a blank line between them. Blocks are indented below a title."""
    sections: list[str] = []
    for section in document:
        level = 1 if section.title else 0
        lines: list[str] = []
        for block in section.blocks:
            indent = INDENT * (level + block.indent)
            lines += [indent + line for line in _format_block(block)]
        if lines:
            sections.append("\n".join([sanitize(section.title), *lines] if section.title else lines))
    return "\n\n".join(sections)


def _format_block(block: Block) -> list[str]:
    match block:
        case Paragraph():
            return [" ".join(filter(None, (_format_text(block.mark), _format_text(block.text))))]
        case Command():
            return [f"$ {sanitize(block.line)}"]
        case Hint():
            return [sanitize(f"→ To {block.action}: {block.command}")] if block.command else []
        case Fields():
            return _format_fields(block)
        case Table():
            return _format_table(block) if block.rows else []


def _format_fields(fields: Fields) -> list[str]:
    rows = [(sanitize(label), _format_text(value)) for label, value in fields.rows]
    width = max((display_width(label) for label, _ in rows), default=0)
    lines: list[str] = []
    for label, value in rows:
        padding = " " * (width - display_width(label))
        lines.append(f"{label}{padding}  {value}".rstrip())
    return lines


def _format_table(table: Table) -> list[str]:
    columns = (
        TextColumn[tuple[Text, ...]](column.title.upper(), lambda row, i=i: to_raw_text(row[i]), column.align_right)
        for i, column in enumerate(table.columns)
    )
    return format_table(table.rows, *columns).split("\n")


def _format_text(text: Text) -> str:
    return sanitize(to_raw_text(text))
