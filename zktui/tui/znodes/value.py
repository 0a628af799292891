"""The right side of the znode browser, which shows the selected znode's data or stat, or why there is none.

`DataView` renders the rows (text, JSON, hex or a stat) with Textual's line API.
"""

import os
import re
import time
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import ClassVar

from rich.segment import Segment
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.widgets import Static

from zktui.core.interfaces import BrowserError, Znode
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, elide_middle, fit_to_width, sanitize, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.line_view import VirtualLineView
from zktui.tui.widgets.pane import Pane
from zktui.util.cells import measure_width
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.text import format_size
from zktui.znodes.formats.detect import is_plain_text
from zktui.znodes.formats.render import (
    UNREADABLE_NOT_WATCHED_MESSAGE,
    WRAP_WIDTH,
    DisplayFormat,
    HexRows,
    RenderedValue,
    build_overview_rows,
    build_stat_rows,
    render_value,
    summarize_znode,
)

_JSON_PART_PATTERN = re.compile(r'(?P<string>"(?:[^"\\]|\\.?)*+"?)|(?P<number>[\w.+-]+)|[^"\w.+-]+')
LABEL_GAP = 2
"""The cells between the longest name of a document's rows and their values."""
CHANGE_MARK = "▎"
"""The mark in front of a line that has changed."""
MAX_MARKED_ROWS = 20_000
"""The number of rows above which changed rows are not marked."""
WIDTH_SAMPLE_ROWS = 1_000
"""The number of rows measured for a document's width. A longer row further down shows once it is scrolled to."""


class DataView(VirtualLineView):
    """Shows one document at a time, starting at its top."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "move(-1)", "Up", show=False),
        Binding("down,j", "move(1)", "Down", show=False),
        Binding("pageup", "page(-1)", "Page up", show=False),
        Binding("pagedown", "page(1)", "Page down", show=False),
        Binding("home", "jump(False)", "Top", show=False),
        Binding("end,G", "jump(True)", "End", show=False),
        Binding("left", "pan(-8)", "Left", show=False),
        Binding("right", "pan(8)", "Right", show=False),
    ]

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self._rows: Sequence[str | tuple[str, str]] = ()
        self._format = DisplayFormat.TEXT
        self._label_width = 0
        self._notice: Span | None = None
        self._marked: frozenset[int] = frozenset()
        """The indexes of the rows that are new since the document's previous version."""

    @property
    def format(self) -> DisplayFormat:
        """The detected format of the data that is shown."""
        return self._format

    def show_rows(
        self, rows: Sequence[str | tuple[str, str]], value_format: DisplayFormat, *, is_update: bool = False
    ) -> None:
        """Show lines of data, or (name, value) pairs. `is_update` keeps the scroll position and marks changed rows."""
        if not is_update:
            self._marked = frozenset()
        elif rows != self._rows and len(rows) <= MAX_MARKED_ROWS and not isinstance(rows, HexRows):
            previous = set(self._rows)
            self._marked = frozenset(number for number, row in enumerate(rows) if row not in previous)
        self._rows = rows
        self._format = value_format
        self._notice = None
        self._update_layout(is_update)

    def show_notice(self, message: str, tone: Tone = Tone.DIM) -> None:
        """Show a message in place of a document. The message may contain control characters."""
        self._rows = ()
        self._notice = Span(message, tone)
        self._marked = frozenset()
        self._update_layout(is_update=False)

    def _update_layout(self, is_update: bool) -> None:
        sample = [self._rows[row] for row in range(min(len(self._rows), WIDTH_SAMPLE_ROWS))]
        self._label_width = LABEL_GAP + max((len(row[0]) for row in sample if not isinstance(row, str)), default=0)
        cells = max(map(self._measure_row, sample), default=0)
        self.set_content_size(cells + 2, len(self._rows) or 1)
        if not is_update:
            self.scroll_to(0, 0, animate=False)
        self.repaint()

    def _measure_row(self, row: str | tuple[str, str]) -> int:
        if isinstance(row, str):
            return len(row)
        _, value = row
        return self._label_width + len(value)

    def get_row_key(self, row: int) -> Hashable | None:
        return row if row < max(1, len(self._rows)) else None

    def paint_row(self, row: int) -> Iterable[Segment]:
        tones = self.get_tone_styles()
        gutter = Segment(" ", tones[Tone.PLAIN])
        if self._notice is not None:
            return [gutter, Segment(sanitize(self._notice.text), tones[self._notice.tone])]
        if not self._rows:
            return []

        line = self._rows[row]
        if row in self._marked:
            gutter = Segment(CHANGE_MARK, tones[Tone.WAITING])
        if not isinstance(line, str):
            name, value = line
            return [
                gutter,
                Segment(fit_to_width(name, self._label_width), tones[Tone.DIM]),
                Segment(sanitize(value), tones[Tone.PLAIN]),
            ]

        if self._format is DisplayFormat.JSON:
            is_wrapped_string = row > 0 and len(self._rows[row - 1]) == WRAP_WIDTH
            spans = [Span(line, Tone.JSON_STRING)] if is_wrapped_string else _highlight_json(line)
            return [gutter, *(Segment(sanitize(span.text), tones[span.tone]) for span in spans)]
        if self._format is DisplayFormat.HEX:
            offset = line[:6]
            rest = line[6:]
            return [gutter, Segment(offset, tones[Tone.DIM]), Segment(rest, tones[Tone.PLAIN])]
        return [gutter, Segment(sanitize(line, 8), tones[Tone.PLAIN])]

    def action_move(self, delta: int) -> None:
        self.jump_to_row(self.scroll_offset.y + delta)

    def action_page(self, delta: int) -> None:
        self.action_move(delta * max(1, self.scrollable_content_region.height - 1))

    def action_jump(self, to_end: bool) -> None:
        self.jump_to_row(len(self._rows) if to_end else 0)

    def action_pan(self, delta: int) -> None:
        self.scroll_to(x=self.scroll_offset.x + delta, animate=False)


def _highlight_json(line: str) -> Iterator[Span]:
    for part in _JSON_PART_PATTERN.finditer(line):
        if part["string"]:
            is_key = line.startswith(":", part.end())
            yield Span(part[0], Tone.JSON_KEY if is_key else Tone.JSON_STRING)
        elif part["number"]:
            yield Span(part[0], Tone.JSON_NUMBER)
        else:
            yield Span(part[0])


MAX_INLINE_BYTES = 32_768
"""The size of the largest text that is laid out without a thread. Any other value may expand to megabytes."""
LAYOUT_WORKER = "lay out the value"
HEX_WIDTH = 62
"""The width in cells of a hex dump with 16 bytes in each row."""
SLOW_READ_SECONDS = 5.0
"""Seconds after which the pane reports that there is no response yet."""
MAX_CLIPBOARD_BYTES = 74_994
"""The most base64 bytes that every terminal accepts for the clipboard. This is xterm's limit."""


class ValuePane(Pane):
    """Displays the znode that it is given, and reads nothing itself. `y` copies the value while it has the focus."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("y", "copy_value", "Copy value")]
    DEFAULT_CSS = """
    ValuePane > DataView { height: 1fr; }
    ValuePane > #details { height: auto; max-height: 70%; padding: 0 1; background: $surface; display: none; }
    ValuePane > #details.-visible { display: block; }
    """

    def __init__(self, get_timestamp: Callable[[], float], *, id: str | None = None) -> None:  # noqa: A002
        super().__init__(id=id)
        self._get_timestamp = get_timestamp
        self.data_view = DataView()
        self._details = Static(id="details", markup=False)
        self.path = ""
        """The path of the znode that is shown or being read."""
        self._znode: Znode | None = None
        self._child_names: Sequence[str] = ()
        self._deleted = False
        self._loading_since = 0.0
        """The time at which the wait for the znode began, or 0 if there is no wait."""
        self._format = DisplayFormat.AUTO
        self._format_label = ""
        """The description of the data's detected format."""
        self._threads = DaemonThreadPool("znode-value", 1)
        self.showing_stat = False
        """Whether the stat is shown in place of the data."""

    def compose(self) -> ComposeResult:
        yield self._details
        yield self.data_view

    def on_unmount(self) -> None:
        self._threads.close()

    def on_resize(self) -> None:
        if self.data_view.format is DisplayFormat.HEX:  # the only format whose rows depend on the width
            self.call_after_refresh(self.guard_callback(self._paint), is_update=True)
        self._update_title()

    # -- updates

    def show_message(self, message: str) -> None:
        """Show a message in place of a znode."""
        self.show_details(self.path, ())
        self.path = ""
        self._znode = None
        self._loading_since = 0.0
        self._deleted = False
        self.data_view.show_notice(message)
        self._update_title()

    def show_loading(self, path: str, serving: bool) -> None:
        """Show that the znode is being read, so that another znode's value does not appear under its name.

        `serving` is whether any member is known to be serving.
        """
        if path != self.path or not self._loading_since:
            self.show_details(self.path, ())
            self.path = path
            self._znode = None
            self._deleted = False
            self._loading_since = time.monotonic()

        waited = time.monotonic() - self._loading_since
        if not serving:
            self.data_view.show_notice("⚠ No member is up. Waiting to read this znode.", Tone.BLOCKED)
        elif waited < SLOW_READ_SECONDS:
            self.data_view.show_notice("Reading…", Tone.WAITING)
        else:
            self.data_view.show_notice(f"⚠ No response for {waited:.0f}s. Retrying.", Tone.BLOCKED)
        self._update_title()

    def show(self, path: str, result: Znode | BrowserError, last: Znode | None, login_hint: str) -> None:
        """Show the znode, or the reason why it cannot be read. For a deleted znode, show its `last` value."""
        is_update = self.path == path and self._znode is not None
        is_deleted = isinstance(result, BrowserError) and result.not_found
        if not is_update or is_deleted:
            self.show_details(self.path, ())
            self._child_names = ()

        previous = self._znode
        self.path = path
        self._loading_since = 0.0
        self._deleted = is_deleted
        if isinstance(result, Znode):
            self._znode = result
        else:
            self._znode = last if is_deleted else None

        if self._znode is not None:
            self._paint_result(self._znode, previous if is_update else None)
        elif isinstance(result, BrowserError):
            suffix = ". Its last value is unknown." if is_deleted else ""
            self.data_view.show_notice(f"⚠ {result.reason}{suffix}", Tone.BLOCKED)
            if result.denied:
                self.show_details(path, (f"{login_hint} {UNREADABLE_NOT_WATCHED_MESSAGE}",))
        self._update_title()

    def _paint_result(self, znode: Znode, previous: Znode | None) -> None:
        """Paint a result, unless only its stat has changed, which would lay out a large value again for nothing."""
        has_same_data = previous is not None and bool(znode.data) and znode.data is previous.data
        if self.showing_stat or not has_same_data:
            self._paint(is_update=previous is not None)

    def show_children(self, path: str, names: Sequence[str]) -> None:
        """Take the names of the znode's children, which are shown if it has no data."""
        if path != self.path or self._znode is None or self._deleted or tuple(names) == self._child_names:
            return
        is_update = bool(self._child_names)
        self._child_names = tuple(names)
        if not self._znode.data and not self.showing_stat:
            self._paint(is_update=is_update)

    def show_details(self, path: str, lines: Sequence[str]) -> None:
        """Show additional information about the znode, if it is still the one that is shown."""
        if path == self.path:
            self._details.set_class(bool(lines), "-visible")
            self._details.update(Content("\n").join(to_content(Span(line, Tone.KEY)) for line in lines))

    @property
    def value(self) -> bytes | None:
        return self._znode.data if self._znode is not None and not self._deleted else None

    @property
    def loading_path(self) -> str:
        """The path of the znode that is being waited for, or ""."""
        return self.path if self._loading_since else ""

    # -- painting

    def _paint(self, *, is_update: bool = False) -> None:
        if self._znode is None or not self.is_attached:
            return
        if self.showing_stat:
            self.data_view.show_rows(
                build_stat_rows(self._znode, self._get_timestamp()), DisplayFormat.TEXT, is_update=is_update
            )
        elif not self._znode.data:
            rows = build_overview_rows(self._znode, self._child_names)
            self.data_view.show_rows(rows, DisplayFormat.TEXT, is_update=is_update)
        else:
            self._show_data(self._znode.data, is_update=is_update)

    def _show_data(self, data: bytes, *, is_update: bool) -> None:
        hex_columns = 16 if self.data_view.scrollable_content_region.width >= HEX_WIDTH else 8
        render = partial(render_value, data, self._format, hex_columns)
        if len(data) <= MAX_INLINE_BYTES and is_plain_text(data):
            self._show_document(render(), is_update=is_update)
        else:
            lay_out = partial(self._lay_out_in_thread, data, render, is_update=is_update)
            self.run_worker(lay_out, name=LAYOUT_WORKER, group=LAYOUT_WORKER, exclusive=True)

    async def _lay_out_in_thread(self, data: bytes, render: Callable[[], RenderedValue], *, is_update: bool) -> None:
        """Decode and lay out a large value in a thread, so that the UI remains responsive."""
        rendered = await self._threads.run(render)
        if self._znode is not None and self._znode.data is data and not self.showing_stat:
            self._show_document(rendered, is_update=is_update)
            self._update_title()

    def _show_document(self, rendered: RenderedValue, *, is_update: bool) -> None:
        self._format_label = rendered.label
        self.data_view.show_rows(rendered.rows, rendered.display_format, is_update=is_update)

    def _update_title(self) -> None:
        labels: list[str] = []
        if self._znode is not None:
            labels = ["stat"] if self.showing_stat else summarize_znode(self._znode, self._format_label)
        spans = [Span(f" · {label}") for label in labels]
        if self._deleted:
            spans.insert(0, Span(" · deleted (last known value)", Tone.BLOCKED) if self._znode else Span(" · deleted"))

        available = self.size.width - 4 - sum(measure_width(sanitize(span.text)) for span in spans)
        self.set_title_spans(Span(elide_middle(sanitize(self.path), max(20, available))), *spans)

    # -- actions

    def cycle_format(self) -> None:
        self._format = self._format.next
        self._paint()
        self._update_title()

    def toggle_stat(self) -> None:
        """Switch between the data and the stat."""
        self.showing_stat = not self.showing_stat
        self._paint()
        self._update_title()

    def require_value(self, verb: str) -> bytes | None:
        """Return the complete value that is shown. Otherwise notify the user, naming `verb`, and return None."""
        znode = self._znode
        if znode is None or not znode.data:
            self.notify(f"No data to {verb}.", severity="warning", markup=False)
            return None
        if znode.truncated:
            total = format_size(znode.stat.data_length)
            read = format_size(len(znode.data))
            message = f"The value is too large to {verb}: {total}, of which {read} were read."
            self.notify(message, severity="warning", markup=False)
            return None
        return znode.data

    async def save(self, name: str) -> None:
        """Write the value's bytes to a new file. An existing file is never overwritten."""
        data = self.require_value("save")
        if data is None:
            return
        try:
            await self._threads.run(partial(_write_private_file, name, data))
        except (OSError, RuntimeError) as error:  # RuntimeError is for the home of an unknown user
            reason = getattr(error, "strerror", None) or str(error)
            self.notify(f"Cannot save to {name}: {reason}.", severity="warning", markup=False)
        else:
            self.notify(f"Saved {format_size(len(data))} to {name}", markup=False, timeout=4)

    def action_copy_value(self) -> None:
        """Copy the value exactly if it is text, and as hex otherwise."""
        data = self.require_value("copy")
        if data is None:
            return
        try:
            text = data.decode()
            suffix = ""
        except UnicodeDecodeError:
            text = data.hex()
            suffix = " as hex (binary data)"

        get_app(self).copy_to_clipboard(text)
        message = f"Copied the value of {self.path!a}: {format_size(len(data))}{suffix}"
        base64_size = len(text.encode()) * 4 // 3
        if base64_size > MAX_CLIPBOARD_BYTES:
            self.notify(f"{message}. Some terminals limit the clipboard to 56 KB.", severity="warning", markup=False)
        else:
            self.notify(message, markup=False, timeout=2)


def _write_private_file(name: str, data: bytes) -> None:
    """Write a new file that only its owner can read, because znodes may hold passwords."""
    descriptor = os.open(Path(name).expanduser(), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(descriptor, "wb") as file:
        file.write(data)
