"""The znode tree widget, built on Textual's line API. It reads nothing, and posts messages for missing data."""

import time
from collections.abc import Hashable, Iterable, Sequence
from typing import ClassVar

from rich.segment import Segment
from rich.style import Style
from textual import events
from textual.binding import Binding, BindingType
from textual.message import Message

from zktui.core.zookeeper.types import Stat
from zktui.tui.support.text import elide_middle, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.line_view import VirtualLineView
from zktui.tui.znodes.value import CHANGE_MARK
from zktui.util.cells import measure_width
from zktui.util.text import format_size
from zktui.znodes.formats.render import format_owner
from zktui.znodes.paths import get_basename, get_parent_path
from zktui.znodes.tree_model import Branch, BranchState, TreeModel, TreeRow

MAX_CACHED_STATS = 20_000
"""The number of stats that are cached, for the most recently seen znodes."""
CHANGE_MARK_SECONDS = 30.0
"""Seconds for which a changed znode is marked."""
INDENT = 2
MIN_NAME_WIDTH = 24
"""The cells of a name that take priority over the details after it. A sequence number alone takes 10."""
DELETED_STYLE = Style(strike=True)


class ZnodeTree(VirtualLineView):
    """Displays the rows of a tree model. The cursor remains on its znode when other rows appear or disappear."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "move(-1)", "Up", show=False),
        Binding("down,j", "move(1)", "Down", show=False),
        Binding("pageup", "page(-1)", "Page up", show=False),
        Binding("pagedown", "page(1)", "Page down", show=False),
        Binding("home", "jump(False)", "First", show=False),
        Binding("end,G", "jump(True)", "Last", show=False),
        Binding("enter", "toggle_branch", "Open", key_display="⏎"),
        Binding("right,l", "expand_or_descend", "Open", show=False),
        Binding("left,h", "collapse_or_ascend", "Close", show=False),
    ]

    class Moved(Message):
        """The cursor moved to another znode, or to the status row for its children."""

    class Expanded(Message):
        """A znode was expanded, and its children are needed. With `unlimited`, list them however many there are."""

        def __init__(self, path: str, unlimited: bool = False) -> None:
            super().__init__()
            self.path = path
            self.unlimited = unlimited

    class StatsNeeded(Message):
        """Znodes whose stats are unknown have become visible."""

        def __init__(self, paths: Sequence[str]) -> None:
            super().__init__()
            self.paths = paths

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self.model = TreeModel()
        self._stats: dict[str, Stat] = {}
        self._requested: set[str] = set()
        self._path = "/"
        self._is_note = False
        self._row = 0
        self._generation = 0
        self._marked_until: dict[str, float] = {}
        """The znodes marked as changed, with the time at which each mark expires."""

    # -- contents

    @property
    def cursor(self) -> str:
        """The path of the znode under the cursor. On a status row, it is the znode whose children the row describes."""
        return self._path

    @property
    def cursor_row(self) -> int:
        return self._row

    def clear(self) -> None:
        """Empty the tree, for another ensemble."""
        self.model = TreeModel()
        self._stats.clear()
        self._marked_until.clear()
        self._requested.clear()
        self._path = "/"
        self._is_note = False
        self._row = 0
        self.sync_with_model()

    def stat(self, path: str) -> Stat | None:
        return self._stats.get(path)

    def set_stat(self, path: str, stat: Stat) -> None:
        """Cache a znode's stat, and repaint only if it has changed."""
        previous = self._stats.pop(path, None)
        self._stats[path] = stat
        if stat == previous:
            return

        if len(self._stats) > MAX_CACHED_STATS:
            oldest = next(iter(self._stats))
            del self._stats[oldest]
            self._requested.discard(oldest)
        if previous is not None:
            self.mark_changed((path,))
        self._generation += 1
        self.refresh()

    def mark_changed(self, paths: Iterable[str]) -> None:
        """Mark these znodes as changed or new."""
        self._marked_until |= dict.fromkeys(paths, time.monotonic() + CHANGE_MARK_SECONDS)

    def expire_marks(self) -> None:
        """Remove the change marks that have expired."""
        now = time.monotonic()
        if any(until <= now for until in self._marked_until.values()):
            self._marked_until = {path: until for path, until in self._marked_until.items() if until > now}
            self._generation += 1
            self.refresh()

    def invalidate_stats(self, paths: Iterable[str]) -> None:
        """Request the stats of these paths again when they are visible."""
        self._requested.difference_update(paths)

    def sync_with_model(self) -> None:
        """Update the size and the cursor's row after the model has changed."""
        row = self.model.find_row_index(self._path, note=self._is_note)
        self._generation += 1
        self.set_content_size(self.virtual_size.width, len(self.model))
        self._move_cursor(min(self._row, len(self.model) - 1) if row is None else row)
        self.refresh()

    def go_to(self, path: str) -> bool:
        """Move the cursor to a znode, and return whether the znode is in the model."""
        row = self.model.find_row_index(path)
        if row is not None:
            self._move_cursor(row)
        return row is not None

    def show_matches(self, branch: Branch) -> None:
        """Scroll to a branch whose filter changed. The cursor remains on its znode, or moves to the first match."""
        row = self.model.find_row_index(branch.path)
        if row is None:
            return

        is_on_child = get_parent_path(self._path) == branch.path and not self._is_note
        if not is_on_child or self.model.find_row_index(self._path) is None:
            self._move_cursor(row + 1 if len(branch) else row)
        self.jump_to_row(row)
        self.reveal(self._row)

    def get_visible_rows(self) -> list[TreeRow]:
        top = self.scroll_offset.y
        bottom = min(len(self.model), top + self.scrollable_content_region.height)
        return [self.model.get_row(row) for row in range(top, bottom)]

    # -- cursor

    def _move_cursor(self, row: int) -> None:
        row = max(0, min(row, len(self.model) - 1))
        tree_row = self.model.get_row(row)
        moved = (tree_row.path, tree_row.is_note) != (self._path, self._is_note)
        self._path = tree_row.path
        self._is_note = tree_row.is_note
        self._row = row

        self.reveal(self._row)
        self.refresh()
        if moved:
            self.post_message(self.Moved())
        self.call_after_refresh(self.guard_callback(self._request_stats))

    def _request_stats(self) -> None:
        if not self.is_mounted:
            return
        missing = [row.path for row in self.get_visible_rows() if not row.is_note and row.path not in self._requested]
        if missing:
            self._requested.update(missing)
            self.post_message(self.StatsNeeded(missing))

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        super().watch_scroll_y(old_value, new_value)
        self.call_after_refresh(self.guard_callback(self._request_stats))

    def on_resize(self) -> None:
        self._generation += 1  # names are truncated to the width
        self.reveal(self._row)
        self.call_after_refresh(self.guard_callback(self._request_stats))

    # -- painting

    def is_cursor_row(self, row: int) -> bool:
        return row == self._row

    def get_row_key(self, row: int) -> Hashable | None:
        return (self._generation, row) if row < len(self.model) else None

    def paint_row(self, row: int) -> Iterable[Segment]:
        tree_row = self.model.get_row(row)
        tones = self.get_tone_styles(self.is_cursor_row(row))
        indent = " " * (1 + INDENT * tree_row.depth)
        if tree_row.is_note and tree_row.branch is not None:
            text, tone = self._describe_branch(tree_row.branch)
            return [Segment(f"{indent}{text}", tones[tone])]

        stat = self._stats.get(tree_row.path)
        details = self._build_details(tree_row, stat)
        prefix = f"{indent[1:]}{_choose_branch_mark(tree_row, stat)} "  # the first cell is for the change mark
        name = sanitize(get_basename(tree_row.path))
        space = self.scrollable_content_region.width - 1 - measure_width(prefix)
        while len(details) > 1 and space - _measure_details(details) < min(MIN_NAME_WIDTH, measure_width(name)):
            details.pop()
        name = elide_middle(name, max(MIN_NAME_WIDTH // 2, space - _measure_details(details)))

        changed = tree_row.path in self._marked_until and not tree_row.deleted
        style = tones[Tone.DIM] + DELETED_STYLE if tree_row.deleted else tones[Tone.PLAIN]
        return [
            Segment(CHANGE_MARK if changed else " ", tones[Tone.WAITING]),
            Segment(prefix, tones[Tone.DIM]),
            Segment(name, style),
            *(Segment(text, tones[tone]) for text, tone in details),
        ]

    @staticmethod
    def _build_details(tree_row: TreeRow, stat: Stat | None) -> list[tuple[str, Tone]]:
        """Return the spans that follow a znode's name."""
        if tree_row.deleted:
            return [("  deleted", Tone.WAITING)]
        if stat is None:
            return []

        details: list[tuple[str, Tone]] = []
        if stat.num_children:
            branch = tree_row.branch
            listed = stat.num_children
            if branch and branch.state is BranchState.LISTED:
                listed = len(branch.names) - len(branch.deleted)
            listed_note = f", {listed:,} listed" if listed != stat.num_children else ""
            details.append((f" ({stat.num_children:,}{listed_note})", Tone.DIM))

        if stat.ephemeral_owner:
            kind, _, _ = format_owner(stat).partition(" 0x")
            details.append((f"  {kind}", Tone.WAITING))
        if stat.data_length:
            details.append((f"  {format_size(stat.data_length)}", Tone.DIM))
        return details

    def _describe_branch(self, branch: Branch) -> tuple[str, Tone]:
        count = f"{branch.stat.num_children:,}" if branch.stat is not None else "many"
        match branch.state:
            case BranchState.NOT_LOADED | BranchState.LOADING:
                return "reading…", Tone.WAITING
            case BranchState.FAILED:
                return f"⚠ {sanitize(branch.error)} (press r to retry)", Tone.BLOCKED
            case BranchState.TOO_MANY:
                return f"{count} children: ⏎ to list all, g to go to one", Tone.WAITING
            case BranchState.LISTED if branch.filter and not len(branch):
                return "no match; ^f searches deeper", Tone.WAITING
            case BranchState.LISTED if branch.filter:
                return f"{len(branch):,} of {len(branch.names):,} match “{sanitize(branch.filter)}”", Tone.KEY
            case BranchState.LISTED:
                return "no children", Tone.DIM

    # -- keys and mouse

    def action_move(self, delta: int) -> None:
        self._move_cursor(self._row + delta)

    def action_page(self, delta: int) -> None:
        self._move_cursor(self._row + delta * max(1, self.scrollable_content_region.height - 1))

    def action_jump(self, to_end: bool) -> None:
        self._move_cursor(len(self.model) - 1 if to_end else 0)

    def action_toggle_branch(self) -> None:
        """Expand or collapse the znode. On a status row, retry the listing or list all children."""
        tree_row = self.model.get_row(self._row)
        if tree_row.is_note:
            if tree_row.branch is not None and tree_row.branch.state in (BranchState.TOO_MANY, BranchState.FAILED):
                self.post_message(self.Expanded(tree_row.path, unlimited=tree_row.branch.state is BranchState.TOO_MANY))
        elif tree_row.branch is not None and tree_row.path != "/":
            self._collapse(tree_row.path)
        else:
            self._expand(tree_row.path)

    def action_expand_or_descend(self) -> None:
        tree_row = self.model.get_row(self._row)
        if tree_row.is_note:
            return
        if tree_row.branch is not None:
            self._move_cursor(self._row + 1)
        else:
            self._expand(tree_row.path)

    def action_collapse_or_ascend(self) -> None:
        tree_row = self.model.get_row(self._row)
        if tree_row.is_note:
            self.go_to(tree_row.path)
            return
        if tree_row.path == "/":
            return

        if tree_row.branch is not None:
            self._collapse(tree_row.path)
        else:
            self.go_to(get_parent_path(tree_row.path))

    def _expand(self, path: str) -> None:
        stat = self._stats.get(path)
        if stat is not None and not stat.num_children and path != "/":
            self.post_message(self.StatsNeeded([path]))
            return

        parent = self.model.find_branch(get_parent_path(path))
        if path != "/" and parent is not None:
            parent.expand(get_basename(path))
            self.sync_with_model()
        self.post_message(self.Expanded(path))

    def _collapse(self, path: str) -> None:
        parent = self.model.find_branch(get_parent_path(path))
        if parent is not None:
            parent.collapse(get_basename(path))
            self.sync_with_model()

    def on_click(self, event: events.Click) -> None:
        row = self.scroll_offset.y + event.y
        if row >= len(self.model):
            return

        same_row = row == self._row
        self._move_cursor(row)
        depth = self.model.get_row(row).depth
        is_before_name = event.x <= 2 + INDENT * depth
        if event.chain > 1 or (same_row and is_before_name):
            self.action_toggle_branch()


def _choose_branch_mark(tree_row: TreeRow, stat: Stat | None) -> str:
    if tree_row.deleted:
        return " "
    if tree_row.branch is not None:
        return "▾"
    if stat is None:
        return "·"
    return "▸" if stat.num_children else " "


def _measure_details(details: Sequence[tuple[str, Tone]]) -> int:
    return sum(measure_width(text) for text, _ in details)
