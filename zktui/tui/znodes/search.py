"""What stands in a subtree: znodes by name or value as they are found, and where its weight is."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.interfaces import BrowserError
from zktui.core.interfaces.znodes import ZnodeClient
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.pane import GridPane
from zktui.tui.widgets.subscriptions import Fed
from zktui.tui.widgets.table import Cell, Grid, Row, TableLayout, cell
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.text import format_count
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.formats.render import format_size
from zktui.znodes.progress import Progress, StoppedError, stream_batches
from zktui.znodes.search import SubtreeUsage, compute_usage
from zktui.znodes.tree_model import get_basename
from zktui.znodes.walk import walk

MOST = 2_000
"""Rows after which a search ends: a narrower one tells more."""
AROUND = 40
"""Bytes shown on both sides of what was found in a value."""
TELL = 0.25
"""Seconds between two words on how far it is."""

Rows = Callable[[Iterable[ZnodeState]], Iterator[Row]]


def _build_subtree_cell(subtree: SubtreeUsage, root: str) -> Cell:
    denied = f", {subtree.denied} not readable" if subtree.denied else ""
    return cell(f"{subtree.path}{denied}", Tone.STRONG if subtree.path == root else Tone.PLAIN)


def _build_count_cell(number: int, tone: Tone = Tone.PLAIN) -> Cell:
    return cell(f"{number:,}", tone, number)


def _build_size_cell(byte_count: int, tone: Tone = Tone.PLAIN) -> Cell:
    return cell(format_size(byte_count), tone, byte_count)


HITS = TableLayout[ZnodeState, Cell](
    (Column("ZNODE", 30, 120), lambda znode, _: cell(znode.path)),
    (Column("WHERE", 20, 90), lambda _, match: match),
    (Column("SIZE", 8, 12, "right", priority=1), lambda znode, _: _build_size_cell(znode.stat.data_length, Tone.DIM)),
)
USAGES = TableLayout[SubtreeUsage, str](
    (Column("ZNODE", 30, 120), _build_subtree_cell),
    (Column("SIZE", 9, 12, "right"), lambda subtree, _: _build_size_cell(subtree.size)),
    (Column("ZNODES", 7, 12, "right"), lambda subtree, _: _build_count_cell(subtree.znodes)),
    (
        Column("EPHEMERAL", 9, 12, "right", priority=1),
        lambda subtree, _: _build_count_cell(subtree.ephemerals, Tone.DIM),
    ),
)


def hits(text: str) -> Rows:
    """Znodes with the text in their name or value. Capitals count when there is one in it."""
    exact = text != text.lower()
    needle = text.encode()

    def found(walked: Iterable[ZnodeState]) -> Iterator[Row]:
        for one in walked:
            name, data = get_basename(one.path), one.data or b""
            named = text in (name if exact else name.lower())
            at = (data if exact else data.lower()).find(needle)
            if named or at >= 0:
                near = data[max(0, at - AROUND) : at + len(needle) + AROUND].decode("utf-8", "replace")
                where = cell(f"…{near}…") if at >= 0 else cell("its name", Tone.DIM)
                yield HITS.build_row(one.path, one, where)

    return found


def weights(top: str) -> Rows:
    """What each child of `top` comes to, with all that is below it; the last row is `top` itself."""

    def found(walked: Iterable[ZnodeState]) -> Iterator[Row]:
        for subtree in compute_usage(walked, top):
            yield USAGES.build_row(subtree.path, subtree, top)

    return found


class WalkScreen(Fed, Screen[str]):
    """Rows of a subtree while it is read. Enter goes to the znode under the cursor; the answer is its path."""

    SUBJECT = "What was found"
    REMEDY = "esc leaves it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "go", "Go to"),
        Binding("x", "stop", "Stop"),
        Binding("escape", "leave", "Back"),
    ]

    def __init__(
        self, what: str, columns: Sequence[Column], rows: Rows, top: str, through: Callable[[], ZnodeClient]
    ) -> None:
        """`what` is looked for below `top`; `through` opens the session, and may block."""
        super().__init__()
        self._what, self._top = what, top
        self._make = rows
        self._open = through
        self._grid = Grid(columns, empty="Reading …")
        self._pane = GridPane(self._grid, id="found")
        self._rows: list[Row] = []
        self._pace = Progress()
        self._threads = DaemonThreadPool("znode-walk", 1)
        self._begun = time.monotonic()
        self._ended = ""

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        if self._grid.columns == USAGES.columns:
            self._grid.sort(1, reverse=True)
        self._grid.focus()
        self.until_removed(self._pace.stop.set)
        self.run_worker(self._run, name="walk")
        self.set_interval(TELL, self.guarded(self._tell))
        self._tell()

    async def _run(self) -> None:
        link: ZnodeClient | None = None
        try:
            link = await self._threads.run(self._opened)
            begin = partial(self._begin, link)
            async for found in stream_batches(self._threads, self._pace, begin):
                self._rows += found[: MOST - len(self._rows)]
                self._grid.set_rows(self._rows)
                if len(self._rows) == MOST:
                    self._ended = f"ended after {MOST:,}: a narrower search tells more"
                    break
            self._ended = self._ended or "all read"
        except StoppedError:
            self._ended = "stopped"
        except BrowserError as error:
            self._ended = f"⚠ {error.reason}"
        finally:
            if link is not None:
                with suppress(RuntimeError):
                    self._threads.submit(link.close)
            self._threads.close()
        self._grid.set_empty("Nothing was found." if self._ended == "all read" else "")
        self._tell()
        self.refresh_bindings()

    def _opened(self) -> ZnodeClient:
        """In a thread. Nobody waits for a session that stands only after the screen was left."""
        link = self._open()
        if self._pace.stop.is_set():
            link.close()
            raise StoppedError
        return link

    def _begin(self, link: ZnodeClient) -> Iterator[Row]:
        return self._make(walk(link, self._top, self._pace, values=self._grid.columns == HITS.columns))

    def _tell(self) -> None:
        took = max(0.1, time.monotonic() - self._begun)
        state = self._ended or f"{self._pace.znode_count / took:,.0f} a second"
        if self._ended and not self._pace.stop.is_set():
            self._pace.stop.set()
        denied = f" · {format_count(self._pace.denied_count, 'znode')} not readable" if self._pace.denied_count else ""
        tone = Tone.BLOCKED if state.startswith("⚠") else Tone.DIM if self._ended else Tone.WAITING
        self._pane.titled(
            Piece(self._what, Tone.STRONG),
            f" below {self._top} · {len(self._rows):,} found in {self._pace.znode_count:,} reads{denied} · ",
            Piece(state, tone),
        )

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  # overrides
        return not (action == "stop" and self._ended)

    def action_stop(self) -> None:
        self._pace.stop.set()

    def action_leave(self) -> None:
        self.dismiss()

    def action_go(self) -> None:
        if self._grid.cursor_uid:
            self.dismiss(self._grid.cursor_uid)

    def on_grid_chosen(self, event: Grid.Chosen) -> None:
        event.stop()
        self.action_go()
