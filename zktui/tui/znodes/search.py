"""The screen that walks a subtree, to search its names and values or to total its sizes."""

import time
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.interfaces import BrowserError
from zktui.core.interfaces.znodes import ZnodeClient
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.pane import GridPane
from zktui.tui.widgets.table import Grid, TableCell, TableLayout, TableRow, build_cell
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.text import format_count, format_size
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.paths import get_basename
from zktui.znodes.progress import Progress, StoppedError, stream_batches
from zktui.znodes.search import SubtreeUsage, compute_usage, list_decoded_forms
from zktui.znodes.walk import walk

MAX_ROWS = 2_000
"""The number of rows after which a search stops, since a narrower search is more useful."""
CHARS_BEFORE = 12
"""The characters shown before a match in a value. More would push the match out of a narrow column."""
CHARS_AFTER = 60
PROGRESS_INTERVAL = 0.25
"""Seconds between progress updates."""

RowBuilder = Callable[[Iterable[ZnodeState], Progress], Iterator[TableRow]]


def _build_subtree_cell(subtree: SubtreeUsage, root: str) -> TableCell:
    denied = f", {subtree.denied} not readable" if subtree.denied else ""
    return build_cell(f"{subtree.path}{denied}", Tone.STRONG if subtree.path == root else Tone.PLAIN)


def _build_count_cell(number: int, tone: Tone = Tone.PLAIN) -> TableCell:
    return build_cell(f"{number:,}", tone, sort_value=number)


def _build_size_cell(byte_count: int, tone: Tone = Tone.PLAIN) -> TableCell:
    return build_cell(format_size(byte_count), tone, sort_value=byte_count)


MATCH_TABLE = TableLayout[ZnodeState, TableCell](
    (Column("ZNODE", min_width=30, max_width=120), lambda znode, _: build_cell(znode.path)),
    (Column("WHERE", min_width=20, max_width=90), lambda _, match: match),
    (
        Column("SIZE", min_width=8, max_width=12, align="right", drop_priority=1),
        lambda znode, _: _build_size_cell(znode.stat.data_length, Tone.DIM),
    ),
)
USAGE_TABLE = TableLayout[SubtreeUsage, str](
    (Column("ZNODE", min_width=30, max_width=120), _build_subtree_cell),
    (Column("SIZE", min_width=9, max_width=12, align="right"), lambda subtree, _: _build_size_cell(subtree.size)),
    (Column("ZNODES", min_width=7, max_width=12, align="right"), lambda subtree, _: _build_count_cell(subtree.znodes)),
    (
        Column("EPHEMERAL", min_width=9, max_width=12, align="right", drop_priority=1),
        lambda subtree, _: _build_count_cell(subtree.ephemerals, Tone.DIM),
    ),
)


def make_match_builder(text: str) -> RowBuilder:
    """Return a row builder for znodes with `text` in their name or value. Case matters only if `text` has a capital."""
    fold: Callable[[str], str] = str.casefold if text == text.lower() else str
    needle = fold(text)

    def find_excerpt(data: bytes) -> str:
        value = data.decode("utf-8", "replace")
        offset = fold(value).find(needle)
        if offset < 0:
            return ""
        if not value.isascii():  # Folding can lengthen a text: ß becomes ss.
            offset = bisect_left(range(offset), offset, key=lambda end: len(fold(value[:end])))
        return value[max(0, offset - CHARS_BEFORE) : offset + len(needle) + CHARS_AFTER]

    def build_rows(znodes: Iterable[ZnodeState], progress: Progress) -> Iterator[TableRow]:
        for znode in znodes:
            data = znode.data or b""
            excerpt = ""
            for form in list_decoded_forms(data, progress):
                excerpt = excerpt or find_excerpt(form.data)
            excerpt = excerpt or find_excerpt(data)

            if excerpt:
                one_line = " ".join(excerpt.split())
                yield MATCH_TABLE.build_row(znode.path, znode, build_cell(f"…{one_line}…"))
            elif needle in fold(get_basename(znode.path)):
                yield MATCH_TABLE.build_row(znode.path, znode, build_cell("name matches", Tone.DIM))

    return build_rows


def make_usage_builder(root: str) -> RowBuilder:
    """Return a row builder for the total size of each child subtree of `root`. The last row is `root` itself."""

    def build_rows(znodes: Iterable[ZnodeState], _: Progress) -> Iterator[TableRow]:
        for subtree in compute_usage(znodes, root):
            yield USAGE_TABLE.build_row(subtree.path, subtree, root)

    return build_rows


class WalkScreen(CancelOnRemoveMixin, Screen[str]):
    """Shows rows for a subtree while it is read. Enter closes the screen with the path under the cursor."""

    ERROR_SUBJECT = "The search results"
    ERROR_HINT = "Press esc to close them."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "go", "Go to"),
        Binding("x", "stop", "Stop"),
        Binding("escape", "back", "Back"),
    ]

    def __init__(
        self,
        heading: str,
        columns: Sequence[Column],
        build_rows: RowBuilder,
        root: str,
        open_client: Callable[[], ZnodeClient],
    ) -> None:
        """`heading` names the search below `root`. `open_client` opens the session and may block."""
        super().__init__()
        self._heading = heading
        self._root = root
        self._build_rows = build_rows
        self._open_client = open_client
        self._grid = Grid(columns, empty_message="Reading …")
        self._pane = GridPane(self._grid, id="results")
        self._rows: list[TableRow] = []
        self._progress = Progress()
        self._threads = DaemonThreadPool("znode-walk", 1)
        self._started_at = time.monotonic()
        self._end_message = ""
        self._end_tone = Tone.DIM

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        if self._grid.columns == USAGE_TABLE.columns:
            self._grid.sort(1, reverse=True)
        self._grid.focus()
        self.add_cleanup(self._progress.stop.set)
        self.run_worker(self._run, name="walk")
        self.set_interval(PROGRESS_INTERVAL, self.guard_callback(self._update_title))
        self._update_title()

    async def _run(self) -> None:
        client: ZnodeClient | None = None
        try:
            client = await self._threads.run(self._connect)
            start_walk = partial(self._start_walk, client)
            async for batch in stream_batches(self._threads, self._progress, start_walk):
                self._rows += batch[: MAX_ROWS - len(self._rows)]
                self._grid.set_rows(self._rows)
                if len(self._rows) == MAX_ROWS:
                    self._end_message = f"stopped at {MAX_ROWS:,} results; narrow the search"
                    break
            self._end_message = self._end_message or "complete"
            self._grid.set_empty_message("No matches.")
        except StoppedError:
            self._end_message = "stopped"
            self._grid.set_empty_message("")
        except BrowserError as error:
            self._end_message = f"⚠ {error.reason}"
            self._end_tone = Tone.BLOCKED
            self._grid.set_empty_message("")
        finally:
            if client is not None:
                with suppress(RuntimeError):
                    self._threads.submit(client.close)
            self._threads.close()
        self._update_title()
        self.refresh_bindings()

    def _connect(self) -> ZnodeClient:
        """Open the session, in a worker thread. Close it again if the screen was left in the meantime."""
        client = self._open_client()
        if self._progress.stop.is_set():
            client.close()
            raise StoppedError
        return client

    def _start_walk(self, client: ZnodeClient) -> Iterator[TableRow]:
        znodes = walk(client, self._root, self._progress, values=self._grid.columns == MATCH_TABLE.columns)
        return self._build_rows(znodes, self._progress)

    def _update_title(self) -> None:
        elapsed = max(0.1, time.monotonic() - self._started_at)
        state = self._end_message or f"{self._progress.znode_count / elapsed:,.0f} per second"
        if self._end_message and not self._progress.stop.is_set():
            self._progress.stop.set()

        denied_count = self._progress.denied_count
        gaps = f" · {format_count(denied_count, 'znode')} not readable" if denied_count else ""
        if too_large_count := self._progress.too_large_count:
            gaps += f" · {format_count(too_large_count, 'value')} too large"

        tone = self._end_tone if self._end_message else Tone.WAITING
        self._pane.set_title_spans(
            Span(self._heading, Tone.STRONG),
            f" under {self._root} · {len(self._rows):,} found, {self._progress.znode_count:,} scanned{gaps} · ",
            Span(state, tone),
        )

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  # overrides
        return not (action == "stop" and self._end_message)

    def action_stop(self) -> None:
        self._progress.stop.set()

    def action_back(self) -> None:
        self.dismiss()

    def action_go(self) -> None:
        if self._grid.cursor_uid:
            self.dismiss(self._grid.cursor_uid)

    def on_grid_row_chosen(self, event: Grid.RowChosen) -> None:
        event.stop()
        self.action_go()
