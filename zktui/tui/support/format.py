"""The marks, progress bars and table cells that several screens share."""

from collections.abc import Sequence

from zktui.tui.support.text import Align, Span, sanitize
from zktui.util.cells import measure_width

LEADER_MARK = "★"
OK_MARK = "✓"
WAIT_MARK = "…"
STOP_MARK = "■"
CURRENT_MARK = "▸"
PENDING_MARK = "·"

CellContent = Sequence[Span] | Span | str


def format_progress_bar(done: float, total: float, width: int = 8) -> str:
    """Return a bar of `width` blocks that is full only when `done` has reached `total`."""
    fraction = 1.0 if total <= 0 else min(1.0, max(0.0, done / total))
    filled = int(fraction * width)
    return "▰" * filled + "▱" * (width - filled)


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
