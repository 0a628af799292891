"""The help screen, which lists the keys of the previous screen and explains the marks."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import VerticalScroll
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Static

from zktui.tui.support.text import Span, fit_to_width, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import KeyBar, KeyHint
from zktui.tui.widgets.page import SCROLL_BINDINGS
from zktui.util.structs import replace

MOVE_LABEL = "Move"
MOVE_DESCRIPTIONS = frozenset(
    {"up", "down", "first", "last"}
    | {f"page {direction}" for direction in ("up", "down", "left", "right")}
    | {f"scroll {direction}" for direction in ("up", "down", "left", "right", "home", "end")}
)
"""The lowercase descriptions of the navigation bindings of `Grid` and of Textual's scrolling."""
DESCRIPTION_WIDTH = 22
MARK_LEGEND = (
    (Span("●", Tone.SAFE), "up, or safe to continue"),
    (Span("★", Tone.LEADER), "leader"),
    (Span("○", Tone.SAFE), "observer (up, does not vote)"),
    (Span("◌", Tone.WAITING), "running without quorum (looking or read-only)"),
    (Span("▲", Tone.WAITING), "one more failure loses quorum"),
    (Span("✗", Tone.BLOCKED), "unreachable, failed or blocked"),
    (Span("?", Tone.STALE), "unknown (no recent response)"),
    (Span("⊘", Tone.WAITING), "cordoned (no new pods are scheduled)"),
    (Span("⚠", Tone.BLOCKED), "needs attention"),
    (Span("…", Tone.DIM), "shortened name (y in a table copies the full name)"),
)


def render_help(hints: Sequence[KeyHint]) -> Content:
    """Render the keys grouped by widget, the focused widget first, and then the legend of marks."""
    merged = merge_hints(hints)
    lines: list[Content] = []
    for owner, owner_hints in groupby(merged, lambda hint: hint.owner):
        lines.append(to_content(Span(format_heading(owner), Tone.DIM)))
        for hint in owner_hints:
            tone = Tone.KEY if hint.enabled else Tone.STALE
            lines.append(to_content("  ", fit_to_width(hint.description, DESCRIPTION_WIDTH), Span(hint.keys, tone)))
        lines.append(Content(""))

    lines.append(to_content(Span("Symbols", Tone.DIM)))
    lines += [to_content("  ", mark, "  ", meaning) for mark, meaning in MARK_LEGEND]
    return Content("\n").join(lines)


def merge_hints(hints: Sequence[KeyHint]) -> tuple[KeyHint, ...]:
    """Merge the hints that describe the same action, and all those for navigation."""
    merged: dict[str, KeyHint] = {}
    for hint in hints:
        label = MOVE_LABEL if hint.description.lower() in MOVE_DESCRIPTIONS else hint.description
        first = merged.get(label, hint)
        keys = dict.fromkeys((*first.keys.split(), *hint.keys.split()))
        merged[label] = replace(first, description=label, keys=" ".join(keys))
    return tuple(merged.values())


def format_heading(class_name: str) -> str:
    """Turn a class name into a heading, such as `EnsemblePane` into `Ensemble pane`."""
    heading = "".join(f" {char.lower()}" if char.isupper() else char for char in class_name).strip()
    if heading != "main screen":
        heading = heading.removesuffix(" screen")
    return {"zktui app": "global", "grid": "table"}.get(heading, heading).capitalize()


class _HelpPage(VerticalScroll):
    BINDINGS: ClassVar[list[BindingType]] = SCROLL_BINDINGS


class HelpScreen(ErrorBoundaryMixin, ModalScreen[None]):
    ERROR_SUBJECT = "This help"
    ERROR_HINT = "Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,question_mark,q", "dismiss(None)", "Back")]
    DEFAULT_CSS = """
    HelpScreen { align: center middle; }
    HelpScreen > VerticalScroll {
        width: 76; max-width: 96%; height: auto; max-height: 90%; border: round $primary; padding: 0 2;
        background: $surface; border-title-color: $text-primary;
    }
    HelpScreen Static { height: auto; }
    """

    def __init__(self, hints: Sequence[KeyHint]) -> None:
        """`hints` are the keys of the screen from which help was opened."""
        super().__init__()
        self._hints = tuple(hints)

    def compose(self) -> ComposeResult:
        with _HelpPage() as scroll:
            scroll.border_title = "Keys and symbols"
            yield Static(render_help(self._hints))
        yield KeyBar()
