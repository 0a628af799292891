"""Subtrees by keys: copied, moved, exported, and compared with another subtree, member, ensemble or export."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import ExitStack, closing
from pathlib import Path
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.interfaces.znodes import ZnodeClient
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.error_boundary import Contained
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, row
from zktui.tui.widgets.pane import GridPane, Pane
from zktui.tui.widgets.table import Cell, Grid, TableLayout, cell
from zktui.tui.znodes.confirm import Question
from zktui.tui.znodes.edit import Changes
from zktui.tui.znodes.progress import difference
from zktui.util.text import format_count
from zktui.znodes.acl import format_entry
from zktui.znodes.edit.actions import ChangeKind
from zktui.znodes.edit.apply_diff import (
    Comparison,
    build_diff_edit,
    find_obstacles,
    find_selection_error,
    gather_differences,
)
from zktui.znodes.edit.copy_move import build_copy_edit
from zktui.znodes.errors import ChangeRefusedError
from zktui.znodes.formats.render import format_size
from zktui.znodes.paths import to_absolute
from zktui.znodes.progress import Progress
from zktui.znodes.transfer.diff import Difference, parse_side
from zktui.znodes.transfer.export_file import ExportStream, load_export, save_export
from zktui.znodes.transfer.export_format import ZnodeRecord, read_subtree

SHOWN = 20_000
"""Bytes of each value whose difference is shown."""
CREATES, OVERWRITES, DELETES = "creates", "overwrites", "deletes"


class Carrying(Changes):
    """Changes of whole subtrees."""

    async def copy(self, source: str, target: str, *, move: bool) -> bool:
        """Copy or move a subtree to a new path. Writing over existing znodes is left to the comparison."""
        verb = "move" if move else "copy"
        question = Question(f"{verb.capitalize()} {source}?", f"{verb} it", source, typed=move)
        execution = await self._execute(build_copy_edit(source, target, move=move), question)
        copied = format_count(execution.plan.counts[ChangeKind.CREATE] if execution is not None else 0, "znode")
        return self._report(execution, lambda _: f"{'Moved' if move else 'Copied'} {copied} to {target}")

    async def export(self, path: str, name: str) -> bool:
        def write(link: ZnodeClient, pace: Progress) -> ExportStream:
            if (file := _file(name)).exists():
                raise ChangeRefusedError(f"{name} already exists.", "Choose another name.")
            lines = ExportStream(link, path, pace)
            save_export(file, lines)
            return lines

        if (lines := await self._read("Exporting", write)) is None:
            return False
        message = f"Exported {format_count(lines.count, 'znode')} to {name}."
        if lines.is_complete:
            self._say(message, "information")
        else:
            gaps = f"{lines.unreadable:,} unreadable, {lines.masked:,} with a masked ACL"
            self._say(f"{message} It is incomplete: {gaps}. Press L to log in.")
        return False

    async def compare(self, path: str, other: str, reach: Callable[[str], ZnodeClient], *, read_only: bool) -> bool:
        """`reach` opens a session through the member or the ensemble of a name."""

        def look(link: ZnodeClient, pace: Progress) -> Comparison:
            with ExitStack() as stack:
                theirs: Iterable[ZnodeRecord]
                if (side := parse_side(other)) is None:
                    theirs = stack.enter_context(load_export(str(_file(other.removeprefix("file:")).absolute())))
                else:
                    there = stack.enter_context(closing(reach(side[0]))) if side[0] else link
                    theirs = read_subtree(_synced(there), side[1], pace)
                return gather_differences(path, link.chroot, read_subtree(_synced(link), path, pace), theirs)

        found = await self._read("Comparing", look)
        chosen = found and await self._app.push_screen_wait(ComparisonScreen(found, other, read_only=read_only))
        if not chosen:
            return False
        replaces = any(difference.left is not None for difference in chosen)
        execution = await self._execute(
            build_diff_edit(path, chosen), Question(f"Change {path}?", "apply it", path, replaces)
        )
        return self._report(execution, lambda outcome: f"Made {format_count(outcome.applied, 'change')}")


class ComparisonScreen(Contained, Screen[list[Difference] | None]):
    """A line for each znode that differs. Ends with those that are to be applied here."""

    SUBJECT = "This comparison"
    REMEDY = "esc leaves it; nothing has been written."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("a", "all", "Choose all but deletions"),
        Binding("enter", "apply", "Apply the chosen"),
        Binding("escape", "dismiss(None)", "Back"),
    ]

    def __init__(self, found: Comparison, other: str, *, read_only: bool) -> None:
        super().__init__()
        self._found, self._other = found, other.removeprefix("file:")
        self._known = {each.path: each for each in found.differences}
        self._obstacles = find_obstacles(found)
        self._grid = Grid(TABLE.columns, empty="Both are the same.", marking=not read_only)
        self._page = Page()

    def compose(self) -> ComposeResult:
        found, above, below = self._found, GridPane(self._grid), Pane(self._page)
        figures = f"{len(found.differences):,} differ" + (
            f", {found.same_count:,} same" if found.is_complete else ", and more"
        )
        above.titled(Piece(figures, Tone.STRONG), f" · {found.root} and {self._other}")
        below.titled("- here  + there", " · space chooses a line" if self._grid.marking else "")
        yield from (above, below, KeyBar())

    def on_mount(self) -> None:
        self._grid.set_rows(
            [
                TABLE.build_row(difference.path, difference, self._found.root, self._obstacles.get(difference.path))
                for difference in self._found.differences
            ]
        )
        self._grid.focus()

    def on_grid_moved(self, event: Grid.Moved) -> None:
        each = self._known.get(event.uid)
        lines = difference(_text(each.left), _text(each.right)) if each is not None else ()
        self._page.show(row("", Piece(line, tone)) for line, tone in lines)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  # overrides
        return self._grid.marking or action not in ("all", "apply")

    def action_all(self) -> None:
        shown = (one.uid for one in self._grid.rows if self._known[one.uid].right is not None)
        self._grid.set_marks(frozenset(shown).difference(self._obstacles))

    def action_apply(self) -> None:
        marks = self._grid.marks
        if why := find_selection_error(self._found, marks) if marks else "Choose lines first, by space or a.":
            self.notify(why, severity="warning", markup=False)
        else:
            self.dismiss([each for each in self._found.differences if each.path in marks])


def _effect(each: Difference) -> str:
    return CREATES if each.left is None else DELETES if each.right is None else OVERWRITES


def _text(record: ZnodeRecord | None) -> str:
    if record is None:
        return "(no such znode)"
    data = record.data or b""
    about = f"({'null' if record.data is None else format_size(len(data))}; {' '.join(map(format_entry, record.acl or ()))})"
    rest = f"\n(the first {format_size(SHOWN)} are shown)" if len(data) > SHOWN else ""
    return record.read_error or f"{about}\n{data[:SHOWN].decode('utf-8', 'backslashreplace')}{rest}"


def _synced(link: ZnodeClient) -> ZnodeClient:
    if not link.is_read_only:
        link.sync()
    return link


def _file(name: str) -> Path:
    try:
        return Path(name).expanduser()
    except RuntimeError:
        raise ChangeRefusedError(f"{name}: there is no such home directory.") from None


def _build_difference_cell(difference: Difference) -> Cell:
    one_sided = {CREATES: "only there", DELETES: "only here"}
    return cell(one_sided.get(_effect(difference), f"conflict: {', '.join(difference.kinds)}"))


def _build_effect_cell(difference: Difference, obstacle: str | None) -> Cell:
    if obstacle:
        return cell(f"left out: {obstacle}", Tone.DIM)
    effect = _effect(difference)
    return cell(effect, {CREATES: Tone.SAFE, OVERWRITES: Tone.WAITING, DELETES: Tone.BLOCKED}[effect])


TABLE = TableLayout[Difference, str, str | None](
    (Column("ZNODE", 24, 100), lambda difference, root, _: cell(to_absolute(difference.path, root))),
    (Column("DIFFERENCE", 10, 30), lambda difference, _, __: _build_difference_cell(difference)),
    (Column("APPLYING IT", 11, 30), lambda difference, _, obstacle: _build_effect_cell(difference, obstacle)),
)
