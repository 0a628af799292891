"""The tree of znodes on the line API: it has a shape and a cursor, asks for what it lacks, and reads nothing."""

from __future__ import annotations

import time
from collections.abc import Hashable, Iterable, Sequence
from typing import ClassVar

from rich.segment import Segment
from rich.style import Style
from textual import events
from textual.binding import Binding, BindingType
from textual.message import Message

from zktui.core.zookeeper.types import Stat
from zktui.tui.support.text import middle, sanitize, width
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.line_view import LongLines
from zktui.tui.znodes.value import CHANGED
from zktui.znodes.formats.render import format_owner, format_size
from zktui.znodes.tree_model import Branch, BranchState, TreeModel, TreeRow, get_basename, get_parent_path

STATS = 20_000
"""Stats remembered, of the znodes seen last."""
FRESH = 30.0
"""Seconds for which a changed znode is marked."""
INDENT = 2
LEAST = 24
"""Cells of a name for which what stands behind it gives way: the number that ZooKeeper appends takes 10."""
STRUCK = Style(strike=True)


class ZnodeTree(LongLines):
    """Rows of a Shape. The cursor stays on its znode, whatever comes and goes around it."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "move(-1)", "Up", show=False),
        Binding("down,j", "move(1)", "Down", show=False),
        Binding("pageup", "page(-1)", "Page up", show=False),
        Binding("pagedown", "page(1)", "Page down", show=False),
        Binding("home", "edge(False)", "First", show=False),
        Binding("end,G", "edge(True)", "Last", show=False),
        Binding("enter", "toggle_branch", "Open", key_display="⏎"),
        Binding("right,l", "inward", "Open", show=False),
        Binding("left,h", "outward", "Close", show=False),
    ]

    class Moved(Message):
        """The cursor is on another znode (or, with `note`, on what is said about its children)."""

        def __init__(self, path: str, note: bool) -> None:
            super().__init__()
            self.path = path
            self.note = note

    class Unfolded(Message):
        """A znode was opened: its children are wanted. `all`: however many they are."""

        def __init__(self, path: str, every: bool = False) -> None:
            super().__init__()
            self.path = path
            self.every = every

    class Unknown(Message):
        """Znodes came into view whose stats are not known."""

        def __init__(self, paths: Sequence[str]) -> None:
            super().__init__()
            self.paths = paths

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self.shape = TreeModel()
        self._stats: dict[str, Stat] = {}
        self._asked: set[str] = set()
        self._path = "/"
        self._note = False
        self._row = 0
        self._generation = 0
        self._fresh: dict[str, float] = {}
        """Znodes marked as changed, each with until when."""

    # -- what it holds

    @property
    def cursor(self) -> str:
        """Path of the znode that the cursor is on, or whose children the note under it is about."""
        return self._path

    @property
    def cursor_row(self) -> int:
        return self._row

    def clear(self) -> None:
        """An empty tree, of another ensemble."""
        self.shape = TreeModel()
        self._stats.clear()
        self._fresh.clear()
        self._asked.clear()
        self._path, self._note, self._row = "/", False, 0
        self.changed()

    def stat(self, path: str) -> Stat | None:
        return self._stats.get(path)

    def learn(self, path: str, stat: Stat) -> None:
        """A znode's stat. Nothing is painted for one that is known."""
        known = self._stats.pop(path, None)
        self._stats[path] = stat
        if stat == known:
            return
        if len(self._stats) > STATS:
            oldest = next(iter(self._stats))
            del self._stats[oldest]
            self._asked.discard(oldest)
        if known is not None:
            self.mark((path,))
        self._generation += 1
        self.refresh()

    def mark(self, paths: Iterable[str]) -> None:
        """These znodes have changed, or are new."""
        self._fresh |= dict.fromkeys(paths, time.monotonic() + FRESH)

    def fade(self) -> None:
        """Take back marks that are old."""
        now = time.monotonic()
        if any(until <= now for until in self._fresh.values()):
            self._fresh = {path: until for path, until in self._fresh.items() if until > now}
            self._generation += 1
            self.refresh()

    def forget(self, paths: Iterable[str]) -> None:
        """Ask anew for these stats when they are in view."""
        self._asked.difference_update(paths)

    def changed(self) -> None:
        """The shape is another one: find the cursor's row again."""
        row = self.shape.find_row_index(self._path, note=self._note)
        self._generation += 1
        self.set_extent(self.virtual_size.width, len(self.shape))
        self._go(min(self._row, len(self.shape) - 1) if row is None else row)
        self.refresh()

    def go_to(self, path: str) -> bool:
        """Put the cursor on a znode, if it is in the shape."""
        row = self.shape.find_row_index(path)
        if row is not None:
            self._go(row)
        return row is not None

    def show_matches(self, branch: Branch) -> None:
        """Its filter is another one: the cursor stays on its znode, or goes to the first that matches."""
        row = self.shape.find_row_index(branch.path)
        if row is None:
            return
        if get_parent_path(self._path) != branch.path or self._note or self.shape.find_row_index(self._path) is None:
            self._go(row + 1 if len(branch) else row)
        self.jump(row)
        self.reveal(self._row)

    def in_view(self) -> list[TreeRow]:
        """What stands in the rows in view."""
        top = self.scroll_offset.y
        bottom = min(len(self.shape), top + self.scrollable_content_region.height)
        return [self.shape.get_row(row) for row in range(top, bottom)]

    # -- cursor

    def _go(self, row: int) -> None:
        spot = self.shape.get_row(max(0, min(row, len(self.shape) - 1)))
        moved = (spot.path, spot.is_note) != (self._path, self._note)
        self._path, self._note = spot.path, spot.is_note
        self._row = max(0, min(row, len(self.shape) - 1))
        self.reveal(self._row)
        self.refresh()
        if moved:
            self.post_message(self.Moved(self._path, self._note))
        self.call_after_refresh(self.guarded(self._ask))

    def _ask(self) -> None:
        if not self.is_mounted:
            return
        wanted = [s.path for s in self.in_view() if not s.is_note and s.path not in self._asked]
        if wanted:
            self._asked.update(wanted)
            self.post_message(self.Unknown(wanted))

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        super().watch_scroll_y(old_value, new_value)
        self.call_after_refresh(self.guarded(self._ask))

    def on_resize(self) -> None:
        self._generation += 1  # names are cut to the width
        self.reveal(self._row)
        self.call_after_refresh(self.guarded(self._ask))

    # -- painting

    def is_cursor(self, row: int) -> bool:
        return row == self._row

    def row_key(self, row: int) -> Hashable | None:
        return (self._generation, row) if row < len(self.shape) else None

    def paint_row(self, row: int) -> Iterable[Segment]:
        spot = self.shape.get_row(row)
        tones = self.tones(self.is_cursor(row))
        indent = " " * (1 + INDENT * spot.depth)
        if spot.is_note and spot.branch is not None:
            words, tone = self._said(spot.branch)
            return [Segment(f"{indent}{words}", tones[tone])]
        stat = self._stats.get(spot.path)
        mark = "▾" if spot.branch is not None else "·" if stat is None else "▸" if stat.num_children else " "
        said = self._facts(spot, stat)
        fresh = spot.path in self._fresh and not spot.deleted
        head = f"{indent[1:]}{' ' if spot.deleted else mark} "
        name = sanitize(get_basename(spot.path))
        space = self.scrollable_content_region.width - 1 - width(head)
        while len(said) > 1 and space - _cells(said) < min(LEAST, width(name)):
            said.pop()
        name = middle(name, max(LEAST // 2, space - _cells(said)))
        style = tones[Tone.DIM] + STRUCK if spot.deleted else tones[Tone.PLAIN]
        return [
            Segment(CHANGED if fresh else " ", tones[Tone.WAITING]),
            Segment(head, tones[Tone.DIM]),
            Segment(name, style),
            *(Segment(words, tones[tone]) for words, tone in said),
        ]

    @staticmethod
    def _facts(spot: TreeRow, stat: Stat | None) -> list[tuple[str, Tone]]:
        """What stands behind a name."""
        if spot.deleted:
            return [("  deleted", Tone.WAITING)]
        if stat is None:
            return []
        said: list[tuple[str, Tone]] = []
        if stat.num_children:
            branch = spot.branch
            listed = (
                len(branch.names) - len(branch.deleted)
                if branch and branch.state is BranchState.LISTED
                else stat.num_children
            )
            old = f", {listed:,} listed" if listed != stat.num_children else ""
            said.append((f" ({stat.num_children:,}{old})", Tone.DIM))
        if stat.ephemeral_owner:
            said.append((f"  {format_owner(stat).partition(' 0x')[0]}", Tone.WAITING))
        if stat.data_length:
            said.append((f"  {format_size(stat.data_length)}", Tone.DIM))
        return said

    def _said(self, branch: Branch) -> tuple[str, Tone]:
        count = f"{branch.stat.num_children:,}" if branch.stat is not None else "many"
        match branch.state:
            case BranchState.NOT_LOADED | BranchState.LOADING:
                return "reading…", Tone.WAITING
            case BranchState.FAILED:
                return f"⚠ {sanitize(branch.error)} (r reads again)", Tone.BLOCKED
            case BranchState.TOO_MANY:
                return f"{count} children: ⏎ lists all, g goes to one", Tone.WAITING
            case BranchState.LISTED if branch.filter:
                return f"{len(branch):,} of {len(branch.names):,} match “{sanitize(branch.filter)}”", Tone.KEY
            case BranchState.LISTED:
                return "no children", Tone.DIM

    # -- keys and mouse

    def action_move(self, by: int) -> None:
        self._go(self._row + by)

    def action_page(self, by: int) -> None:
        self._go(self._row + by * max(1, self.scrollable_content_region.height - 1))

    def action_edge(self, last: bool) -> None:
        self._go(len(self.shape) - 1 if last else 0)

    def action_toggle_branch(self) -> None:
        """Open or close; on a note, do what it offers."""
        spot = self.shape.get_row(self._row)
        if spot.is_note:
            if spot.branch is not None and spot.branch.state in (BranchState.TOO_MANY, BranchState.FAILED):
                self.post_message(self.Unfolded(spot.path, every=spot.branch.state is BranchState.TOO_MANY))
        elif spot.branch is not None and spot.path != "/":
            self._fold(spot.path)
        else:
            self._unfold(spot.path)

    def action_inward(self) -> None:
        spot = self.shape.get_row(self._row)
        if spot.branch is not None and not spot.is_note:
            self._go(self._row + 1)
        elif not spot.is_note:
            self._unfold(spot.path)

    def action_outward(self) -> None:
        spot = self.shape.get_row(self._row)
        if spot.branch is not None and not spot.is_note and spot.path != "/":
            self._fold(spot.path)
        elif spot.path != "/" or spot.is_note:
            self.go_to(spot.path if spot.is_note else get_parent_path(spot.path))

    def _unfold(self, path: str) -> None:
        stat = self._stats.get(path)
        if stat is not None and not stat.num_children and path != "/":
            self.post_message(self.Unknown([path]))
            return
        above = self.shape.find_branch(get_parent_path(path))
        if path != "/" and above is not None:
            above.expand(get_basename(path))
            self.changed()
        self.post_message(self.Unfolded(path))

    def _fold(self, path: str) -> None:
        above = self.shape.find_branch(get_parent_path(path))
        if above is not None:
            above.collapse(get_basename(path))
            self.changed()

    def on_click(self, event: events.Click) -> None:
        row = self.scroll_offset.y + event.y
        if row >= len(self.shape):
            return
        again = row == self._row
        self._go(row)
        depth = self.shape.get_row(row).depth
        if event.chain > 1 or (again and event.x <= 2 + INDENT * depth):
            self.action_toggle_branch()


def _cells(said: Sequence[tuple[str, Tone]]) -> int:
    return sum(width(words) for words, _ in said)
