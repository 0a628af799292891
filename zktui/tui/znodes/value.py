"""The right side of the browser: the data or the stat of the chosen znode, or why there is none.

Rows of a document on the line API: data as text, JSON or hex, or a stat.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import ClassVar

from rich.segment import Segment
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.widgets import Static

from zktui.core.interfaces import BrowserError, Znode
from zktui.tui.support.app_access import app_of
from zktui.tui.support.text import Piece, content, fit, middle, sanitize, width
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.line_view import LongLines
from zktui.tui.widgets.pane import Pane
from zktui.util.concurrency import DaemonThreadPool
from zktui.znodes.formats.render import (
    UNREADABLE_NOT_WATCHED_MESSAGE,
    DisplayFormat,
    HexRows,
    RenderedValue,
    build_stat_rows,
    format_size,
    render_value,
    summarize_znode,
)

_KEY = re.compile(r'(\s*)("(?:[^"\\]|\\.)*")(: ?)(.*)', re.DOTALL)
LABEL = 16
"""Cells of a stat row's name."""
CHANGED = "▎"
"""Stands before a line that has changed."""
MARKED = 20_000
"""Rows beyond which changed ones are not looked for."""
SAMPLE = 1_000
"""Rows measured for the width of a document; a longer one below shows when it comes into view."""


class DataView(LongLines):
    """Shows one document at a time, from its top."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "rows(-1)", "Up", show=False),
        Binding("down,j", "rows(1)", "Down", show=False),
        Binding("pageup", "pages(-1)", "Page up", show=False),
        Binding("pagedown", "pages(1)", "Page down", show=False),
        Binding("home", "edge(False)", "Top", show=False),
        Binding("end,G", "edge(True)", "End", show=False),
        Binding("left", "sideways(-8)", "Left", show=False),
        Binding("right", "sideways(8)", "Right", show=False),
    ]

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self._rows: Sequence[str | tuple[str, str]] = ()
        self._form = DisplayFormat.TEXT
        self._notice: tuple[str, Tone] | None = None
        self._marked: frozenset[int] = frozenset()
        """Rows that the document did not have before it changed."""

    @property
    def rows(self) -> Sequence[str | tuple[str, str]]:
        return self._rows

    @property
    def form(self) -> DisplayFormat:
        """What the data shown turned out to be."""
        return self._form

    @property
    def notice(self) -> str:
        """The sentence that stands in place of a document; empty when there is one."""
        return self._notice[0] if self._notice else ""

    def show_rows(self, rows: Sequence[str | tuple[str, str]], form: DisplayFormat, *, again: bool = False) -> None:
        """Lines of data, or (name, value) pairs. `again`: the same document anew, so stay where the reader is."""
        if not again:
            self._marked = frozenset()
        elif rows != self._rows and len(rows) <= MARKED and not isinstance(rows, HexRows):
            known = set(self._rows)
            self._marked = frozenset(number for number, row in enumerate(rows) if row not in known)
        self._rows, self._form, self._notice = rows, form, None
        self._changed(again)

    def show_notice(self, words: str, tone: Tone = Tone.DIM) -> None:
        """A sentence in place of a document; the words may be raw."""
        self._rows, self._notice, self._marked = (), (words, tone), frozenset()
        self._changed(again=False)

    def _changed(self, again: bool) -> None:
        sample = (self._rows[row] for row in range(min(len(self._rows), SAMPLE)))
        cells = max((len(r) if isinstance(r, str) else LABEL + len(r[1]) for r in sample), default=0)
        self.set_extent(cells + 2, len(self._rows) or 1)
        if not again:
            self.scroll_to(0, 0, animate=False)
        self.repaint()

    def row_key(self, row: int) -> Hashable | None:
        return row if row < max(1, len(self._rows)) else None

    def paint_row(self, row: int) -> Iterable[Segment]:
        tones = self.tones()
        edge = Segment(" ", tones[Tone.PLAIN])
        if self._notice is not None:
            return [edge, Segment(sanitize(self._notice[0]), tones[self._notice[1]])]
        if not self._rows:
            return []
        item = self._rows[row]
        if row in self._marked:
            edge = Segment(CHANGED, tones[Tone.WAITING])
        if not isinstance(item, str):
            name, value = item
            return [edge, Segment(fit(name, LABEL), tones[Tone.DIM]), Segment(sanitize(value), tones[Tone.PLAIN])]
        match = _KEY.match(item) if self._form is DisplayFormat.JSON else None
        if match is not None:
            styles = (tones[Tone.PLAIN], tones[Tone.DIM], tones[Tone.DIM], tones[Tone.PLAIN])
            return [
                edge,
                *(Segment(sanitize(part), style) for part, style in zip(match.groups(), styles, strict=True)),
            ]
        if self._form is DisplayFormat.HEX:
            offset, rest = item[:6], item[6:]
            return [edge, Segment(offset, tones[Tone.DIM]), Segment(rest, tones[Tone.PLAIN])]
        return [edge, Segment(sanitize(item, 8), tones[Tone.PLAIN])]

    def action_rows(self, by: int) -> None:
        self.jump(self.scroll_offset.y + by)

    def action_pages(self, by: int) -> None:
        self.action_rows(by * max(1, self.scrollable_content_region.height - 1))

    def action_edge(self, last: bool) -> None:
        self.jump(len(self._rows) if last else 0)

    def action_sideways(self, by: int) -> None:
        self.scroll_to(x=self.scroll_offset.x + by, animate=False)


AT_ONCE = 32_768
"""Bytes of a value that are laid out without a thread."""
PREPARE = "lay out the value"
HEX_WIDTH = 62
"""Cells that a hex dump of 16 bytes in a row takes."""
PATIENCE = 5.0
"""Seconds after which it is said that there is no answer yet."""
CLIPBOARD = 74_994
"""Bytes of base64 that any terminal takes into the clipboard: xterm takes no more."""


class ValuePane(Pane):
    """Shows what it is told to show. `y` copies the value while it has the focus."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("y", "copy_value", "Copy value")]
    DEFAULT_CSS = """
    ValuePane > DataView { height: 1fr; }
    ValuePane > #known { height: auto; max-height: 4; padding: 0 1; background: $surface; display: none; }
    ValuePane > #known.-told { display: block; }
    """

    def __init__(self, wall: Callable[[], float], *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self._wall = wall
        self.data = DataView()
        self._known = Static(id="known", markup=False)
        self.path = ""
        """What is on show, or awaited."""
        self._znode: Znode | None = None
        self._gone = False
        self._since = 0.0
        """When the wait for the znode began; 0 when there is none."""
        self._form = DisplayFormat.AUTO
        self._said = ""
        """What the data turned out to be."""
        self._threads = DaemonThreadPool("znode-value", 1)
        self.preparing = False
        """A long value is about to be shown."""
        self.stat = False
        """The stat is shown in place of the data."""

    def compose(self) -> ComposeResult:
        yield self._known
        yield self.data

    def on_unmount(self) -> None:
        self._threads.close()

    def on_resize(self) -> None:
        if self.data.form is DisplayFormat.HEX:  # the only form whose rows depend on the width
            self.call_after_refresh(self.guarded(self._paint), again=True)
        self._retitle()

    # -- what it is told

    def say(self, words: str, tone: Tone = Tone.DIM) -> None:
        """There is no znode to show."""
        self.path, self._znode, self._since, self._gone = "", None, 0.0, False
        self.data.show_notice(words, tone)
        self._retitle()

    def wait(self, path: str, served: bool) -> None:
        """That znode is being read and has not come yet. What another one held is no longer shown beside its name.

        `served`: as far as is known there is a member that can answer.
        """
        if path != self.path or not self._since:
            self.path, self._znode, self._gone = path, None, False
            self._since = time.monotonic()
        waited = time.monotonic() - self._since
        if not served:
            self.data.show_notice("⚠ No member serves. This znode is read once one does.", Tone.BLOCKED)
        elif waited < PATIENCE:
            self.data.show_notice("Reading…", Tone.WAITING)
        else:
            self.data.show_notice(f"⚠ No answer for {waited:.0f} s; still trying.", Tone.BLOCKED)
        self._retitle()

    def show(self, path: str, answer: Znode | BrowserError, last: Znode | None = None) -> None:
        """The znode, or why it can't be read. Of one that was deleted its `last` value is shown."""
        again = self.path == path and self._znode is not None
        if not again or (isinstance(answer, BrowserError) and answer.not_found):
            self.explain(self.path, ())
        self.path, self._since = path, 0.0
        self._gone = isinstance(answer, BrowserError) and answer.not_found
        self._znode = last if self._gone else answer if isinstance(answer, Znode) else None
        if self._znode is not None:
            self._paint(again=again)
        elif isinstance(answer, BrowserError):
            more = " Its value was not read before." if self._gone else ""
            self.data.show_notice(f"⚠ {answer.reason}{'.' if more else ''}{more}", Tone.BLOCKED)
            if answer.denied:
                self.explain(path, (f"{UNREADABLE_NOT_WATCHED_MESSAGE} Press L to log in.",))
        self._retitle()

    def explain(self, path: str, lines: Sequence[str]) -> None:
        """What is known of the znode on show, beyond what it holds."""
        if path == self.path:
            self._known.set_class(bool(lines), "-told")
            self._known.update(Content("\n").join(content(Piece(line, Tone.KEY)) for line in lines))

    @property
    def value(self) -> bytes | None:
        return self._znode.data if self._znode is not None and not self._gone else None

    @property
    def awaited(self) -> str:
        """Path of the znode that is being waited for."""
        return self.path if self._since else ""

    # -- painting

    def _paint(self, *, again: bool = False) -> None:
        if self._znode is None or not self.is_attached:
            return
        if self.stat:
            self.data.show_rows(build_stat_rows(self._znode, self._wall()), DisplayFormat.TEXT, again=again)
        elif self._znode.data is None:
            self.data.show_notice("No data (null).")
        elif not self._znode.data:
            self.data.show_notice("No data: 0 bytes.")
        else:
            columns = 16 if self.data.scrollable_content_region.width >= HEX_WIDTH else 8
            make = partial(render_value, self._znode.data, self._form, columns)
            if len(self._znode.data) <= AT_ONCE:
                self._put(make(), again=again)
            else:
                self.run_worker(partial(self._prepare, make, again=again), name=PREPARE, group=PREPARE, exclusive=True)

    async def _prepare(self, make: Callable[[], RenderedValue], *, again: bool) -> None:
        """A long value is unpacked and laid out beside the screen, which goes on."""
        znode, self.preparing = self._znode, True
        try:
            made = await self._threads.run(make)
        finally:
            self.preparing = False
        if self._znode is znode and not self.stat:
            self._put(made, again=again)
            self._retitle()

    def _put(self, made: RenderedValue, *, again: bool) -> None:
        self._said = made.label
        self.data.show_rows(made.rows, made.display_format, again=again)

    def _retitle(self) -> None:
        words: list[str] = []
        if self._znode is not None:
            words = ["stat"] if self.stat else summarize_znode(self._znode, self._said)
        pieces = [Piece(f" · {word}") for word in words]
        if self._gone:
            pieces.insert(0, Piece(" · deleted; its last value", Tone.BLOCKED) if self._znode else Piece(" · deleted"))
        room = self.size.width - 4 - sum(width(sanitize(piece.text)) for piece in pieces)
        self.titled(Piece(middle(sanitize(self.path), max(20, room))), *pieces)

    # -- what the keys do

    def next_form(self) -> None:
        self._form = self._form.next
        self._paint()
        self._retitle()

    def turn(self) -> None:
        """From the data to the stat, and back."""
        self.stat = not self.stat
        self._paint()
        self._retitle()

    def held(self, wanted: str) -> bytes | None:
        """The value on show, whole; None, and said so, where there is none to be `wanted`."""
        znode = self._znode
        if znode is None or not znode.data:
            self.notify(f"There is no value to {wanted}.", severity="warning", markup=False)
            return None
        if znode.truncated:
            told = f"It has {format_size(znode.stat.data_length)}, of which {format_size(len(znode.data))} were read: too much to"
            self.notify(f"{told} {wanted}.", severity="warning", markup=False)
            return None
        return znode.data

    async def save(self, name: str) -> None:
        """Write the value's bytes to a new file. One that exists stays as it is."""
        data = self.held("save")
        if data is None:
            return
        try:
            await self._threads.run(partial(_written, name, data))
        except (OSError, RuntimeError) as error:  # the latter for the home of a user who does not exist
            why = getattr(error, "strerror", None) or str(error)
            self.notify(f"Nothing was saved to {name}: {why}.", severity="warning", markup=False)
        else:
            self.notify(f"Saved {format_size(len(data))} to {name}", markup=False, timeout=4)

    def action_copy_value(self) -> None:
        """The value as text, exactly; one that is no text as hex."""
        data = self.held("copy")
        if data is None:
            return
        try:
            text, what = data.decode(), ""
        except UnicodeDecodeError:
            text, what = data.hex(), " as hex, since it is no text"
        app_of(self).copy_to_clipboard(text)
        told = f"Copied the value of {self.path!a}: {format_size(len(data))}{what}"
        if len(text.encode()) * 4 // 3 > CLIPBOARD:
            self.notify(f"{told}. Some terminals take no more than 56 KB.", severity="warning", markup=False)
        else:
            self.notify(told, markup=False, timeout=2)


def _written(name: str, data: bytes) -> None:
    """Only its owner may read it: znodes hold passwords, too."""
    with os.fdopen(os.open(Path(name).expanduser(), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(data)
