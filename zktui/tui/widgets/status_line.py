"""Status lines with a left and a right side, fitted to the widget's width without markup or wrapping."""

from collections.abc import Sequence

from msgspec import Struct
from textual.content import Content
from textual.widget import Widget

from zktui.tui.support.app_access import NO_NAMES, get_short_names
from zktui.tui.support.text import Span, fit_spans, sanitize, shorten_names, to_content
from zktui.util.cells import measure_width
from zktui.util.short_names import ShortNames
from zktui.util.structs import replace


class StatusPart(Struct, frozen=True):
    """A group of spans that is shown or dropped as a whole.

    When space is short, the parts with the highest `drop_priority` are dropped first, or replaced by their `fallback`.
    If the line is still too long, a `truncatable` part has its names shortened, and then loses its end.
    """

    spans: tuple[Span, ...]
    drop_priority: int = 0
    truncatable: bool = False
    fallback: StatusPart | None = None

    @property
    def width(self) -> int:
        return sum(measure_width(sanitize(span.text)) for span in self.spans)

    def truncate(self, excess: int, names: ShortNames) -> StatusPart:
        width = max(1, self.width - excess)
        shortened = shorten_names(self.spans, width, names, can_wrap=True)
        return replace(self, spans=tuple(fit_spans(shortened, width, NO_NAMES)))


def chain_parts(*parts: StatusPart) -> StatusPart:
    """Return the first part, with each further one as the fallback of the one before it."""
    first, *rest = parts
    return replace(first, fallback=chain_parts(*rest)) if rest else first


class StatusLine(Struct, frozen=True):
    """A line of left-aligned and right-aligned parts."""

    left: tuple[StatusPart, ...] = ()
    right: tuple[StatusPart, ...] = ()

    def render(self, width: int, names: ShortNames = NO_NAMES) -> Content:
        """Render the line in `width` cells."""
        return layout_line(self, width, names)


PART_GAP = 2


def layout_line(line: StatusLine, width: int, names: ShortNames = NO_NAMES) -> Content:
    """Fit the line into `width` cells. Parts are dropped by `drop_priority`, from the right among equals."""
    left = list(line.left)
    right = list(line.right)
    while _measure_parts(left, right) > width:
        highest = max((part.drop_priority for part in (*left, *right)), default=0)
        if highest <= 0:
            break
        side = right if any(part.drop_priority == highest for part in right) else left
        _drop_last_part(side, highest)

    excess = _measure_parts(left, right) - width
    if excess > 0:
        left = [part.truncate(excess, names) if part.truncatable else part for part in left]

    spans = _join_parts(left)
    if right:
        spare = max(0, width - _measure_parts(left, right))
        gap = PART_GAP if left else 0
        spans += [Span(" " * (spare + gap)), *_join_parts(right)]
    return to_content(*spans)


def _drop_last_part(parts: list[StatusPart], priority: int) -> None:
    """Remove the last part that has this drop priority, or replace it with its fallback."""
    last = max(index for index, part in enumerate(parts) if part.drop_priority == priority)
    dropped = parts.pop(last)
    if dropped.fallback is not None:
        parts.insert(last, dropped.fallback)


def _join_parts(parts: Sequence[StatusPart]) -> list[Span]:
    spans: list[Span] = []
    for part in parts:
        if spans:
            spans.append(Span(" " * PART_GAP))
        spans += part.spans
    return spans


def _measure_parts(left: Sequence[StatusPart], right: Sequence[StatusPart]) -> int:
    parts = (*left, *right)
    return sum(part.width for part in parts) + PART_GAP * max(0, len(parts) - 1)


class StatusBar(Widget):
    """Shows a few status lines, truncated rather than wrapped. `show` repaints only if they have changed."""

    DEFAULT_CSS = """
    StatusBar { height: 1; width: 1fr; text-wrap: nowrap; text-overflow: ellipsis; padding: 0 1; }
    """

    def __init__(self, *, id: str | None = None, classes: str | None = None) -> None:  # noqa: A002  Textual's own name
        super().__init__(id=id, classes=classes)
        self._lines: tuple[StatusLine, ...] = ()

    @property
    def lines(self) -> tuple[StatusLine, ...]:
        return self._lines

    def show(self, *lines: StatusLine) -> None:
        if lines != self._lines:
            height_changed = len(lines) != len(self._lines)
            self._lines = lines
            if height_changed:
                self.styles.height = len(lines)
                if self.is_attached:
                    # After a scroll, Textual can miss that the widgets below have moved, and leave an old line there.
                    self.call_after_refresh(self.screen.refresh)
            self.refresh(layout=height_changed)

    def render(self) -> Content:
        width = self.content_size.width
        return Content("\n").join([line.render(width, get_short_names(self)) for line in self._lines])
