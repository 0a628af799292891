"""Renders a document as the rows of a page."""

from zktui.tui.support.format import LEADER_MARK
from zktui.tui.support.text import Span, fit_to_width, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row, build_table_rows
from zktui.util.cells import measure_width
from zktui.util.document import Block, Command, Document, Fields, Hint, Paragraph, Table, Text, TextStyle, split_text

STYLE_TONES = {
    TextStyle.PLAIN: Tone.PLAIN,
    TextStyle.STRONG: Tone.STRONG,
    TextStyle.MUTED: Tone.DIM,
    TextStyle.GOOD: Tone.SAFE,
    TextStyle.WARNING: Tone.WAITING,
    TextStyle.BAD: Tone.BLOCKED,
    TextStyle.LEADER: Tone.LEADER,
}


def build_document_rows(document: Document, *, full_names: bool = False, margin: int = 1) -> list[PageRow]:
    """Build the sections with a blank row between them. Confirmations pass `full_names`, and no `margin`."""
    rows: list[PageRow] = []
    for section in document:
        indent = margin + (2 if section.title else 0)
        body: list[PageRow] = []
        for block in section.blocks:
            body += _build_block(block, indent, shorten=not full_names)
        if not body:
            continue

        if rows:
            rows.append(build_row())
        if section.title:
            rows.append(build_row(Span(" " * margin + section.title, Tone.STRONG)))
        rows += body
    return rows


def to_styled_spans(text: Text) -> list[Span]:
    """Convert a document's text to spans. The leader gets a star, because color is never the only cue."""
    return [
        Span(f"{LEADER_MARK} {part.text}" if part.style is TextStyle.LEADER else part.text, STYLE_TONES[part.style])
        for part in split_text(text)
    ]


def _build_block(block: Block, margin: int, *, shorten: bool) -> list[PageRow]:
    indent = " " * (margin + 2 * block.indent)
    match block:
        case Paragraph():
            head = [indent, *to_styled_spans(block.mark), " "] if block.mark else indent
            return [build_row(head, to_styled_spans(block.text), shorten=shorten)]
        case Command():
            return [build_row([indent, Span("$ ", Tone.DIM)], Span(block.line, Tone.STRONG))]
        case Hint():
            sentence = ["Press ", Span(block.key, Tone.KEY), f" to {block.action}."]
            return [build_row(f"{indent}→ ", sentence, shorten=shorten)] if block.key else []
        case Fields():
            return _build_field_rows(block, indent, shorten=shorten)
        case Table():
            cells = [[to_styled_spans(cell) for cell in row] for row in block.rows]
            return build_table_rows(block.columns, cells, len(indent)) if cells else []


def _build_field_rows(fields: Fields, indent: str, *, shorten: bool) -> list[PageRow]:
    label_width = max((measure_width(sanitize(label)) for label, _ in fields.rows), default=0)
    rows: list[PageRow] = []
    for label, value in fields.rows:
        head = [indent, Span(fit_to_width(sanitize(label), label_width + 2), Tone.DIM)]
        rows.append(build_row(head, to_styled_spans(value), shorten=shorten))
    return rows
