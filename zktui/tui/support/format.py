"""Formatting of roles, key hints and tables, shared by the maintenance wizard's panes."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.zookeeper.types import ServerMode
from zktui.tui.support.text import Align, Span, measure_width, sanitize
from zktui.tui.support.theme import Tone

LEADER_MARK = "★"
OK_MARK, WAIT_MARK, STOP_MARK, CURRENT_MARK, PENDING_MARK = "✓", "…", "■", "▸", "·"

CellContent = Sequence[Span] | Span | str


def format_stopwatch(seconds: float) -> str:
    """Format elapsed time like a stopwatch: `0:07`, `12:34`, `1:02:03`."""
    total = max(0, int(seconds))
    hours, rest = divmod(total, 3600)
    return f"{hours}:{rest // 60:02d}:{rest % 60:02d}" if hours else f"{rest // 60}:{rest % 60:02d}"


def format_progress_bar(done: float, total: float, width: int = 8) -> str:
    """Return a bar of `width` blocks that is full only when `done` has reached `total`."""
    fraction = 1.0 if total <= 0 else min(1.0, max(0.0, done / total))
    filled = int(fraction * width)
    return "▰" * filled + "▱" * (width - filled)


def format_role(mode: ServerMode) -> list[Span]:
    """Format a member's role, with a star for the leader."""
    match mode:
        case ServerMode.LEADER:
            return [Span(f"{LEADER_MARK} leader", Tone.LEADER)]
        case ServerMode.FOLLOWER | ServerMode.OBSERVER | ServerMode.STANDALONE:
            return [Span(mode.value)]
        case _:
            return [Span(mode.label, Tone.BLOCKED)]


def format_key_hint(name: str, description: str) -> list[Span]:
    """Format a key and the description of its action."""
    return [Span(f" {name} ", Tone.KEY), Span(description)]


def to_spans(cell: CellContent) -> list[Span]:
    if isinstance(cell, str):
        return [Span(cell)]
    return [cell] if isinstance(cell, Span) else list(cell)


def measure_cell(cell: CellContent) -> int:
    """Return the width of a table cell, in terminal cells."""
    return sum(measure_width(sanitize(span.text)) for span in to_spans(cell))


def pad_cell(cell: CellContent, min_width: int, align: Align = "left") -> list[Span]:
    """Pad a table cell to at least `min_width` terminal cells."""
    padding = Span(" " * max(0, min_width - measure_cell(cell)))
    return [padding, *to_spans(cell)] if align == "right" else [*to_spans(cell), padding]


def format_table(rows: Sequence[Sequence[CellContent]], aligns: Sequence[Align] = (), gap: int = 2) -> list[list[Span]]:
    """Lay out rows in columns that are as wide as their widest cell. The last column gets no trailing padding."""
    column_count = max((len(row) for row in rows), default=0)
    widths = [max((measure_cell(row[i]) for row in rows if i < len(row)), default=0) for i in range(column_count)]
    lines: list[list[Span]] = []
    for row in rows:
        line: list[Span] = []
        for i, cell in enumerate(row):
            align = aligns[i] if i < len(aligns) else "left"
            is_last = i == len(row) - 1 and align == "left"
            line += to_spans(cell) if is_last else [*pad_cell(cell, widths[i], align), Span(" " * gap)]
        lines.append(line)
    return lines
