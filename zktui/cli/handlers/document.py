"""Renders a document as text, with full names and without control characters. A terminal gets colors and wrapping."""

import sys

from zktui.cli.handlers.output import TextColumn, echo_stderr, format_table
from zktui.cli.styled_text import format_fields, format_line, format_paragraph, get_styled_width
from zktui.util.cells import measure_width
from zktui.util.document import (
    Block,
    Command,
    Document,
    Fields,
    Hint,
    Paragraph,
    Styled,
    Table,
    Text,
    TextStyle,
    split_text,
    to_raw_text,
)
from zktui.util.text import sanitize

INDENT = "  "


def format_for_stdout(document: Document) -> str:
    return format_document(document, get_styled_width(sys.stdout))


def warn_with_document(document: Document) -> None:
    echo_stderr(format_document(document, get_styled_width(sys.stderr)))


def format_document(document: Document, width: int | None = None) -> str:
    """Format the sections with a blank line between them. Blocks are indented below a title."""
    sections: list[str] = []
    for section in document:
        level = 1 if section.title else 0
        lines: list[str] = []
        for block in section.blocks:
            lines += _format_block(block, INDENT * (level + block.indent), width)
        if lines and section.title:
            lines.insert(0, format_paragraph(Styled(section.title, TextStyle.STRONG), width))
        if lines:
            sections.append("\n".join(lines))
    return "\n\n".join(sections)


def _format_block(block: Block, indent: str, width: int | None) -> list[str]:
    match block:
        case Paragraph():
            gap = " " if to_raw_text(block.mark) and to_raw_text(block.text) else ""
            return [format_paragraph(block.text, width, head=(indent, *split_text(block.mark), gap))]
        case Command():
            return [format_line((indent, Styled("$ ", TextStyle.MUTED), Styled(block.line, TextStyle.STRONG)), width)]
        case Hint():
            return [_format_hint(block, indent, width)] if block.command else []
        case Fields():
            return format_fields(block.rows, width, indent=indent)
        case Table():
            return _format_table(block, indent, width) if block.rows else []


def _format_hint(hint: Hint, indent: str, width: int | None) -> str:
    """Put the command after its purpose if both fit on a line, and otherwise below it."""
    head = f"{indent}→ "
    purpose = f"To {hint.action}:"
    command = Styled(hint.command, TextStyle.STRONG)
    if width is None or measure_width(sanitize(f"{head}{purpose} {hint.command}")) <= width:
        return format_line((head, purpose, " ", command), width)
    return f"{format_paragraph(purpose, width, head=head)}\n{indent}{INDENT}{format_line(command, width)}"


def _format_table(table: Table, indent: str, width: int | None) -> list[str]:
    columns = (
        TextColumn[tuple[Text, ...]](column.title.upper(), lambda row, i=i: row[i], column.align_right)
        for i, column in enumerate(table.columns)
    )
    room = None if width is None else width - len(indent)
    return [indent + line for line in format_table(table.rows, *columns, width=room).split("\n")]
