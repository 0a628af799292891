"""Shows how two values differ. Building a diff can take seconds, so it must run in a thread."""

import asyncio
import re
from collections.abc import Sequence
from functools import partial
from typing import ClassVar, Literal

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.discard_edit import confirm_discard
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, build_row
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.util.line_diff import iter_unified_diff
from zktui.znodes.formats.compare import decode_for_diff
from zktui.znodes.formats.editable import indent_if_compact

MAX_DIFF_LINES = 5_000
MAX_DIFF_CHARS = 200_000
MAX_LINE_WIDTH = 400
_ROWS_PER_STEP = 100
"""The rows that are wrapped before other work gets a turn."""
_PIECE_PATTERN = re.compile(rf"[^,;>]{{0,{MAX_LINE_WIDTH}}}+[,;>]?")
_TONES = {"+": Tone.SAFE, "-": Tone.BLOCKED, "@": Tone.DIM}

DiffAnswer = Literal["write", "edit"]


class DiffScreen(TypeAheadGuardMixin, CancelOnRemoveMixin, Screen[DiffAnswer | None]):
    """Shows the diff of a change to a value, and asks whether to write it."""

    ERROR_SUBJECT = "The diff"
    ERROR_HINT = "Nothing was changed. Press esc to close it."
    GUARDED_KEYS: ClassVar[frozenset[str]] = frozenset({"y"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("y", "answer('write')", "Write"),
        Binding("e,E", "answer('edit')", "Edit again", key_display="e"),
        Binding("escape", "discard", "Discard"),
    ]
    is_dialog = True
    has_edit = True

    def __init__(self, title: Sequence[Span | str], diff: Sequence[Span], warning: str = "") -> None:
        super().__init__()
        self._title = tuple(title)
        self._lines = [Span(warning, Tone.BLOCKED), Span(""), *diff] if warning else diff
        self._page = Page()
        self._pane = Pane(self._page)

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        self._pane.set_title_spans(*self._title)
        self.run_worker(partial(show_diff, self._page, self._lines), name="show the diff")
        self._page.focus()

    def action_answer(self, answer: DiffAnswer) -> None:
        self.dismiss(answer)

    def action_discard(self) -> None:
        confirm_discard(self, self.dismiss)


async def show_diff(page: Page, lines: Sequence[Span]) -> None:
    """Fill the page in steps, so that a long diff does not hold up the UI."""
    page.show(())
    for start in range(0, len(lines), _ROWS_PER_STEP):
        page.extend(build_row("", line) for line in lines[start : start + _ROWS_PER_STEP])
        await asyncio.sleep(0.01)


def build_value_diff(old: bytes | None, new: bytes | None, max_lines: int = MAX_DIFF_LINES) -> list[Span]:
    """Return the lines of a diff of the decoded values."""
    old_text, new_text, note = decode_for_diff(old, new)
    old_indented = indent_if_compact(old_text)
    new_indented = indent_if_compact(new_text)
    if old_indented and new_indented:
        lines = build_text_diff(old_indented, new_indented, max_lines)
    else:
        lines = build_text_diff(old_text, new_text, max_lines)
    return [Span(note, Tone.WAITING), *lines] if note else lines


def build_text_diff(old: str, new: str, max_lines: int = MAX_DIFF_LINES) -> list[Span]:
    """Return the lines of a unified diff."""
    lines: list[Span] = []
    length = 0
    for line in iter_unified_diff(_split_lines(old), _split_lines(new)):
        length += len(line)
        if len(lines) == max_lines or length > MAX_DIFF_CHARS:
            return [*lines, Span("… diff truncated", Tone.DIM)]
        lines.append(Span(line, _TONES.get(line[0], Tone.PLAIN)))
    return lines


def _split_lines(text: str) -> list[str]:
    """Split a text into lines. A long line is also broken after its separators, so that a diff shows less of it."""
    if not text:
        return []
    lines: list[str] = []
    for line in text.split("\n"):
        if len(line) <= MAX_LINE_WIDTH:
            lines.append(line)
            continue
        *pieces, last = (match[0] for match in _PIECE_PATTERN.finditer(line) if match[0])
        lines += [f"{piece}…" for piece in pieces]
        lines.append(last)
    return lines
