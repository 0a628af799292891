"""Converts untrusted text, such as names, log lines and znode data, into text that is safe to display.

All such text is painted through this module. Every span passes through `util.text`, which makes it printable, so
nothing from a cluster is interpreted as markup or as an escape sequence.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Literal, NamedTuple

from rich.cells import set_cell_size
from rich.segment import Segment
from rich.style import Style as RichStyle
from textual.content import Content

from zktui.tui.support.theme import Tone
from zktui.util.cells import cut_to_width, measure_width
from zktui.util.short_names import COMPACT_WIDTH, ShortNames
from zktui.util.text import sanitize

Align = Literal["left", "right"]


class Span(NamedTuple):
    """A run of text with one tone. `text` may be raw: the code that paints a span makes it printable."""

    text: str
    tone: Tone = Tone.PLAIN


def join_spans(separator: Span, groups: Iterable[Sequence[Span]]) -> list[Span]:
    """Concatenate groups of spans, with the separator between each two."""
    joined: list[Span] = []
    for index, group in enumerate(groups):
        if index:
            joined.append(separator)
        joined += group
    return joined


def fit_to_width(text: str, width: int, align: Align = "left") -> str:
    """Pad printable text to exactly `width` cells, or truncate it with a trailing ellipsis."""
    length = measure_width(text)
    if length > width:
        return cut_to_width(text, width)
    pad = " " * (width - length)
    return pad + text if align == "right" else text + pad


def elide_middle(text: str, width: int, tail_length: int | None = None) -> str:
    """Shorten printable text to at most `width` cells with an ellipsis in the middle, by default favoring its end."""
    if measure_width(text) <= width:
        return text
    if width <= 0:
        return ""

    if tail_length is None:
        tail_length = max(min(width - 2, 11), width * 2 // 3)
    tail = text[max(0, len(text) - tail_length) :]
    while measure_width(tail) > width - 1:
        tail = tail[1:]
    return set_cell_size(text, width - 1 - measure_width(tail)) + "…" + tail


def shorten_names(spans: Sequence[Span], width: int, names: ShortNames, *, can_wrap: bool = False) -> list[Span]:
    """Shorten the known names in a line as far as needed for `width` cells. See `ShortNames.fit`."""
    texts = names.fit([sanitize(span.text) for span in spans], width, can_wrap=can_wrap)
    return [Span(text, span.tone) for text, span in zip(texts, spans, strict=True)]


def fit_spans(spans: Sequence[Span], width: int, names: ShortNames) -> list[Span]:
    """Fit a line into at most `width` cells: shorten its names, and then truncate it with an ellipsis."""
    shortened = shorten_names(spans, width, names)
    if sum(measure_width(span.text) for span in shortened) <= width:
        return shortened

    # A line that is cut anyway keeps its names readable, unless they would be cut as well.
    if width > 2 * COMPACT_WIDTH:
        shortened = shorten_names(spans, width, names, can_wrap=True)

    fitted: list[Span] = []
    for span in shortened:
        if measure_width(span.text) >= width:
            return [*fitted, Span(fit_to_width(f"{span.text} ", width), span.tone)]
        fitted.append(span)
        width -= measure_width(span.text)
    return fitted


def to_content(*spans: Span | str) -> Content:
    """Convert spans to `Content` for a `Static` or a border title, without interpreting markup."""
    parts: list[tuple[str, str] | str] = []
    for span in spans:
        text, tone = (span, Tone.PLAIN) if isinstance(span, str) else span
        safe_text = sanitize(text)
        parts.append((safe_text, tone.value) if tone is not Tone.PLAIN else safe_text)
    return Content.assemble(*parts, end="") if parts else Content("")


def matches_filter(text: str, query: str) -> bool:
    """Return whether every word of the query occurs in the text, ignoring case."""
    folded = text.casefold()
    return all(word in folded for word in query.casefold().split())


def to_plain_text(spans: Iterable[Span]) -> str:
    """Return the printable text of the spans, without their tones."""
    return "".join(sanitize(span.text) for span in spans)


def to_segments(
    spans: Sequence[Span], width: int, styles: Mapping[Tone, RichStyle], align: Align = "left"
) -> list[Segment]:
    """Convert spans to segments of exactly `width` cells in total, for Textual's line API."""
    styled = [(sanitize(span.text), styles[span.tone]) for span in spans]
    total = sum(measure_width(text) for text, _ in styled)
    base = styles[Tone.PLAIN]

    if total <= width:
        segments = [Segment(text, style) for text, style in styled if text]
        if total < width:
            pad = Segment(" " * (width - total), base)
            segments = [pad, *segments] if align == "right" else [*segments, pad]
        return segments

    segments = list[Segment]()
    remaining = width
    for text, style in styled:
        if remaining <= 0:
            break
        # The spans do not all fit, so a span that reaches the edge, even exactly, ends in an ellipsis.
        visible = text if measure_width(text) < remaining else set_cell_size(text, remaining - 1) + "…"
        segments.append(Segment(visible, style))
        remaining -= measure_width(visible)
    return segments
