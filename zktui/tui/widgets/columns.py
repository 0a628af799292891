"""Column definitions for tables, and the layout that fits them into a given width."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from zktui.tui.support.text import Align


class Column(Struct, frozen=True):
    """A table column, which reserves `min_width` cells and grows with its content."""

    title: str
    min_width: int
    max_width: int = 0
    """The width beyond which the column only takes cells that no other column needs. 0 fixes it at `min_width`."""
    align: Align = "left"
    drop_priority: int = 0
    """When space is short, the highest number is dropped first. A column with 0 is only ever truncated."""
    protected: bool = False
    """Whether the column matters for safety, so that it is truncated only after the others have reached `min_width`."""


class PlacedColumn(Struct, frozen=True):
    """A visible column, with its index among all columns and its width in cells."""

    index: int
    width: int


def layout_columns(
    columns: Sequence[Column], content_widths: Sequence[int], available: int
) -> tuple[tuple[PlacedColumn, ...], int]:
    """Return the columns that fit into `available` cells, and the gap between them: 2 cells, or 1 if narrow.

    `content_widths` holds the widest content of each column so far, in cells. Columns are dropped by `drop_priority`,
    from the right among equals. Any remaining excess is taken from the widest column that is above its `min_width` and
    not protected. Any spare cells go to the columns whose content is cut: see `_widen_cut_columns`.
    """
    widths = [
        max(c.min_width, min(w, c.max_width) if c.max_width else 0)
        for c, w in zip(columns, content_widths, strict=True)
    ]
    visible = list(range(len(columns)))
    while True:
        if gaps := [gap for gap in (2, 1) if _sum_widths(visible, widths, gap) <= available]:
            base = [PlacedColumn(i, widths[i]) for i in visible]
            layouts = (
                (_widen_cut_columns(columns, content_widths, base, available - _sum_widths(visible, widths, gap)), gap)
                for gap in gaps
            )
            return min(layouts, key=lambda layout: sum(p.width < content_widths[p.index] for p in layout[0]))
        droppable = [i for i in visible if columns[i].drop_priority > 0]
        if not droppable:
            break
        visible.remove(max(droppable, key=lambda i: (columns[i].drop_priority, i)))
    excess = _sum_widths(visible, widths, 1) - available
    while excess > 0 and visible:
        shrinkable = [i for i in visible if widths[i] > max(1, columns[i].min_width) and not columns[i].protected]
        widest = max(shrinkable or visible, key=lambda i: widths[i])
        if widths[widest] <= 1:
            break
        widths[widest] -= 1
        excess -= 1
    return tuple(PlacedColumn(i, widths[i]) for i in visible), 1


def _widen_cut_columns(
    columns: Sequence[Column], content_widths: Sequence[int], placed: Sequence[PlacedColumn], spare: int
) -> tuple[PlacedColumn, ...]:
    """Give the cut columns the `spare` cells, and then the empty cells of the other columns that can grow.

    Columns are completed by `drop_priority`, and the one that lacks the least first. The others share what is left.
    """
    widths = {p.index: p.width for p in placed}
    missing = {i: content_widths[i] - width for i, width in widths.items() if columns[i].max_width}
    cut = sorted((i for i in missing if missing[i] > 0), key=lambda i: (columns[i].drop_priority, missing[i]))
    for index in sorted(missing, key=missing.__getitem__):
        taken = max(0, min(-missing[index], sum(missing[i] for i in cut) - spare))
        widths[index] -= taken
        spare += taken
    for index in tuple(cut):
        if missing[index] <= spare:
            widths[index] += missing[index]
            spare -= missing[index]
            cut.remove(index)
    for position, index in enumerate(cut):
        share = spare // (len(cut) - position)
        widths[index] += share
        spare -= share
    return tuple(PlacedColumn(index, width) for index, width in widths.items())


def fill_width(
    columns: Sequence[Column], placed: Sequence[PlacedColumn], gap: int, available: int
) -> tuple[PlacedColumn, ...]:
    """Share the spare cells among the columns that can grow, in proportion to their widths."""
    spare = available - sum(column.width + gap for column in placed) + gap
    weights = [column.width if columns[column.index].max_width else 0 for column in placed]
    filled: list[PlacedColumn] = []
    for position, column in enumerate(placed):
        share = max(0, spare) * weights[position] // max(1, sum(weights[position:]))
        filled.append(PlacedColumn(column.index, column.width + share))
        spare -= share
    return tuple(filled)


def _sum_widths(visible: Sequence[int], widths: Sequence[int], gap: int) -> int:
    return sum(widths[i] for i in visible) + gap * max(0, len(visible) - 1)
