"""The browser's subtree actions: copy, move, export, and compare with a subtree, member, ensemble or export."""

from collections.abc import Callable, Iterable
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.interfaces.znodes import ZnodeClient
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page
from zktui.tui.widgets.pane import GridPane, Pane
from zktui.tui.widgets.table import Grid, TableCell, TableLayout, build_cell
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.tui.znodes.confirm import EditQuestion
from zktui.tui.znodes.diff import build_value_diff, show_diff
from zktui.tui.znodes.edit import ZnodeEditor
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.text import format_count, format_size
from zktui.znodes.acl import format_entry
from zktui.znodes.edit.apply_diff import (
    Comparison,
    build_diff_edit,
    find_obstacles,
    find_selection_error,
    gather_differences,
)
from zktui.znodes.edit.copy_move import build_copy_edit
from zktui.znodes.errors import ChangeRefusedError
from zktui.znodes.paths import to_absolute
from zktui.znodes.progress import Progress
from zktui.znodes.transfer.diff import Difference, parse_side, suggest_file_prefix
from zktui.znodes.transfer.export_file import ExportStream, load_export, save_export
from zktui.znodes.transfer.export_format import ZnodeRecord, read_subtree

CREATES = "creates"
OVERWRITES = "overwrites"
DELETES = "deletes"


class SubtreeEditor(ZnodeEditor):
    """Adds operations on whole subtrees to `ZnodeEditor`."""

    async def copy(self, source: str, target: str, *, move: bool) -> bool:
        """Copy or move a subtree to a new path. Writing over existing znodes is left to the comparison."""
        question = EditQuestion("move" if move else "copy", source, must_type_path=move)
        return self._report_result(await self._execute(build_copy_edit(source, target, move=move), question))

    async def export(self, path: str, name: str, login_hint: str) -> bool:
        def write(client: ZnodeClient, progress: Progress) -> ExportStream:
            file = _expand_path(name)
            if file.exists():
                raise ChangeRefusedError(f"{name} already exists.", "Choose another name.")
            stream = ExportStream(client, path, progress)
            save_export(file, stream)
            return stream

        if (stream := await self._read("Exporting", write)) is None:
            return False
        message = f"Exported {format_count(stream.count, 'znode')} to {name}."
        if stream.is_complete:
            self._notify(message, "information")
        else:
            gaps = f"{stream.unreadable:,} unreadable, {stream.masked:,} with a masked ACL"
            self._notify(f"{message} The export is incomplete: {gaps}. {login_hint}")
        return False

    async def compare(
        self, path: str, other: str, open_other: Callable[[str], ZnodeClient], *, read_only: bool
    ) -> bool:
        """Compare the subtree with `other`, and apply the differences that the user selects.

        `open_other` opens a session to the member or ensemble with a given name.
        """

        def read_comparison(client: ZnodeClient, progress: Progress) -> Comparison:
            with ExitStack() as stack:
                theirs: Iterable[ZnodeRecord]
                side = parse_side(other)
                if side is None:
                    file = _expand_path(other.removeprefix("file:")).absolute()
                    theirs = stack.enter_context(load_export(str(file), progress.stop))
                else:
                    other_name, other_path = side
                    other_client = stack.enter_context(closing(open_other(other_name))) if other_name else client
                    theirs = suggest_file_prefix(other, read_subtree(_sync_client(other_client), other_path, progress))

                ours = read_subtree(_sync_client(client), path, progress)
                return gather_differences(path, client.chroot, ours, theirs)

        comparison = await self._read("Comparing", read_comparison)
        if comparison is None:
            return False
        selected = await self._app.push_screen_wait(ComparisonScreen(comparison, other, read_only=read_only))
        if not selected:
            return False

        replaces = any(difference.left is not None for difference in selected)
        question = EditQuestion("apply", path, must_type_path=replaces)
        execution = await self._execute(build_diff_edit(path, selected), question)
        return self._report_result(execution)


class ComparisonScreen(TypeAheadGuardMixin, CancelOnRemoveMixin, Screen[list[Difference] | None]):
    """Shows a row for each znode that differs. The result is the differences that the user chose to apply here."""

    ERROR_SUBJECT = "The comparison"
    ERROR_HINT = "Nothing was changed. Press esc to close it."
    GUARDED_KEYS: ClassVar[frozenset[str]] = frozenset({"enter"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("a", "mark_all", "Select all except deletions"),
        Binding("enter", "apply", "Apply selected"),
        Binding("escape", "dismiss(None)", "Back"),
    ]

    def __init__(self, comparison: Comparison, other: str, *, read_only: bool) -> None:
        super().__init__()
        self._comparison = comparison
        self._other = other.removeprefix("file:")
        self._by_path = {difference.path: difference for difference in comparison.differences}
        self._obstacles = find_obstacles(comparison)
        self._grid = Grid(COMPARISON_TABLE.columns, empty_message="No differences.", markable=not read_only)
        self._page = Page()
        self._threads = DaemonThreadPool("znode-diff", 1)

    def compose(self) -> ComposeResult:
        comparison = self._comparison
        list_pane = GridPane(self._grid)
        diff_pane = Pane(self._page)
        summary = f"{len(comparison.differences):,} differ"
        summary += f", {comparison.same_count:,} same" if comparison.is_complete else " (list truncated)"
        list_pane.set_title_spans(Span(summary, Tone.STRONG), f" · {comparison.root} and {self._other}")
        diff_pane.set_title_spans("- current  + other", " · space selects" if self._grid.markable else "")
        yield from (list_pane, diff_pane, KeyBar())

    def on_mount(self) -> None:
        root = self._comparison.root
        differences = self._comparison.differences
        self._grid.set_rows(
            [COMPARISON_TABLE.build_row(diff.path, diff, root, self._obstacles.get(diff.path)) for diff in differences]
        )
        self._grid.focus()
        self.add_cleanup(self._threads.close)

    def on_grid_cursor_moved(self, event: Grid.CursorMoved) -> None:
        self.run_worker(partial(self._show_difference, event.uid), name="compare", group="compare", exclusive=True)

    async def _show_difference(self, path: str) -> None:
        self._page.show(())
        if difference := self._by_path.get(path):
            lines = await self._threads.run(partial(_build_record_diff, difference.left, difference.right))
            await show_diff(self._page, lines)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  # overrides
        return self._grid.markable or action not in ("mark_all", "apply")

    def action_mark_all(self) -> None:
        shown = (grid_row.uid for grid_row in self._grid.rows if self._by_path[grid_row.uid].right is not None)
        self._grid.set_marks(frozenset(shown).difference(self._obstacles))

    def action_apply(self) -> None:
        marks = self._grid.marks
        if not marks:
            self.notify("Nothing selected. Press space or a to select.", severity="warning", markup=False)
        elif problem := find_selection_error(self._comparison, marks):
            self.notify(problem, severity="warning", markup=False)
        else:
            self.dismiss([difference for difference in self._comparison.differences if difference.path in marks])


def _get_effect(difference: Difference) -> str:
    if difference.left is None:
        return CREATES
    if difference.right is None:
        return DELETES
    return OVERWRITES


def _build_record_diff(left: ZnodeRecord | None, right: ZnodeRecord | None) -> list[Span]:
    old_summary = _summarize_record(left)
    new_summary = _summarize_record(right)
    if old_summary == new_summary:
        header = [Span(f" {old_summary}")]
    else:
        header = [Span(f"-{old_summary}", Tone.BLOCKED), Span(f"+{new_summary}", Tone.SAFE)]

    old_data = left.data if left is not None else None
    new_data = right.data if right is not None else None
    return header + build_value_diff(old_data, new_data)


def _summarize_record(record: ZnodeRecord | None) -> str:
    if record is None:
        return "(does not exist)"
    if record.read_error:
        return record.read_error
    size = "null" if record.data is None else format_size(len(record.data))
    acl = " ".join(map(format_entry, record.acl or ()))
    return f"({size}; {acl})"


def _sync_client(client: ZnodeClient) -> ZnodeClient:
    if not client.is_read_only:
        client.sync()
    return client


def _expand_path(name: str) -> Path:
    try:
        return Path(name).expanduser()
    except RuntimeError:
        raise ChangeRefusedError(f"Cannot expand {name}: home directory not found.") from None


def _build_difference_cell(difference: Difference) -> TableCell:
    if difference.left is None:
        return build_cell("only in other")
    if difference.right is None:
        return build_cell("only in current")
    return build_cell(f"conflict: {', '.join(difference.kinds)}")


def _build_effect_cell(difference: Difference, obstacle: str | None) -> TableCell:
    if obstacle:
        return build_cell(f"skipped: {obstacle}", Tone.DIM)
    effect = _get_effect(difference)
    return build_cell(effect, {CREATES: Tone.SAFE, OVERWRITES: Tone.WAITING, DELETES: Tone.BLOCKED}[effect])


COMPARISON_TABLE = TableLayout[Difference, str, str | None](
    (
        Column("ZNODE", min_width=24, max_width=100),
        lambda difference, root, _: build_cell(to_absolute(difference.path, root)),
    ),
    (Column("DIFFERENCE", min_width=10, max_width=30), lambda difference, _, __: _build_difference_cell(difference)),
    (
        Column("IF APPLIED", min_width=11, max_width=30),
        lambda difference, _, obstacle: _build_effect_cell(difference, obstacle),
    ),
)
