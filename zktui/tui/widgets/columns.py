"""Column definitions for tables, and the layout that fits them into a given width."""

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
        max(column.min_width, min(content_width, column.max_width))
        for column, content_width in zip(columns, content_widths, strict=True)
    ]
    visible = list(range(len(columns)))
    while _sum_widths(visible, widths, gap=1) > available:
        droppable = [index for index in visible if columns[index].drop_priority > 0]
        if not droppable:
            return _shrink_to_fit(columns, visible, widths, available), 1
        visible.remove(max(droppable, key=lambda index: (columns[index].drop_priority, index)))

    placed = [PlacedColumn(index, widths[index]) for index in visible]
    layout_by_gap: dict[int, tuple[PlacedColumn, ...]] = {}
    for gap in (2, 1):
        spare = available - _sum_widths(visible, widths, gap)
        if spare >= 0:
            layout_by_gap[gap] = _widen_cut_columns(columns, content_widths, placed, spare)

    # The wider gap comes first, so it wins unless it cuts more columns.
    best_gap = min(layout_by_gap, key=lambda gap: _count_cut_columns(layout_by_gap[gap], content_widths))
    return layout_by_gap[best_gap], best_gap


def _count_cut_columns(placed: Sequence[PlacedColumn], content_widths: Sequence[int]) -> int:
    return sum(column.width < content_widths[column.index] for column in placed)


def _shrink_to_fit(
    columns: Sequence[Column], visible: Sequence[int], widths: Sequence[int], available: int
) -> tuple[PlacedColumn, ...]:
    """Take one cell at a time from the widest column, until the visible columns fit with a gap of one cell."""
    widths = list(widths)
    excess = _sum_widths(visible, widths, gap=1) - available
    while excess > 0 and visible:
        shrinkable = [i for i in visible if widths[i] > max(1, columns[i].min_width) and not columns[i].protected]
        widest = max(shrinkable or visible, key=lambda i: widths[i])
        if widths[widest] <= 1:
            break
        widths[widest] -= 1
        excess -= 1
    return tuple(PlacedColumn(index, widths[index]) for index in visible)


def _widen_cut_columns(
    columns: Sequence[Column], content_widths: Sequence[int], placed: Sequence[PlacedColumn], spare: int
) -> tuple[PlacedColumn, ...]:
    """Give the cut columns the `spare` cells, and then the empty cells of the other columns that can grow.

    Columns are completed by `drop_priority`, and the one that lacks the least first. The others share what is left.
    """
    widths = {column.index: column.width for column in placed}
    missing = {index: content_widths[index] - width for index, width in widths.items() if columns[index].max_width}
    cut = [index for index in missing if missing[index] > 0]
    cut.sort(key=lambda index: (columns[index].drop_priority, missing[index]))
    total_missing = sum(missing[index] for index in cut)

    emptiest_first = sorted(missing, key=missing.__getitem__)
    for index in emptiest_first:
        empty_cells = -missing[index]
        taken = max(0, min(empty_cells, total_missing - spare))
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
