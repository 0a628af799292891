"""The browser's side of `execute_edit`: it shows the plan in a dialog and asks for confirmation there."""

from collections.abc import Collection, Iterator
from itertools import islice
from typing import NamedTuple

from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.document import build_document_rows
from zktui.tui.widgets.page import PageRow, build_row
from zktui.tui.znodes.diff import build_value_diff
from zktui.tui.znodes.progress import ProgressTask
from zktui.znodes.edit.documents import build_plan_document, format_title
from zktui.znodes.edit.operations import UpdateZnode
from zktui.znodes.edit.plan import EditPlan
from zktui.znodes.progress import DEFAULT_RATE, Progress

_MAX_SHOWN = 5
"""The maximum number of entries of each list. The dialog scrolls if they do not fit."""
_MAX_DIFF_LINES = 40


class EditQuestion(NamedTuple):
    verb: str
    """The action of the dialog's confirmation key, for example "delete"."""
    path: str = ""
    """The znode that the change is about. Typing it in the dialog is the only way to lift its protection."""
    must_type_path: bool = False
    """Whether the path must be typed even if the znode is not protected."""
    optional: bool = False
    """Whether the user has already agreed on another screen, so that only protection or a warning needs a dialog."""


class PlanDialog:
    """The `EditFrontend` for the znode browser. Its methods run in the task's thread."""

    def __init__(self, task: ProgressTask, question: EditQuestion) -> None:
        self._task = task
        self._question = question

    def start_planning(self) -> Progress:
        return self._task.start_phase("Planning", DEFAULT_RATE)

    def start_writing(self, total: int, rate: float) -> Progress:
        return self._task.start_phase("Applying", rate, total)

    def show_plan(self, plan: EditPlan) -> None:
        """Do nothing, because `confirm` shows the plan in its dialog."""

    def get_unprotected_paths(self, plan: EditPlan) -> Collection[str]:
        return (self._get_confirmation_path(plan),)

    def confirm(self, plan: EditPlan) -> bool:
        question = self._question
        path = self._get_confirmation_path(plan)
        protection = plan.protected.get(path)
        if question.optional and not protection and not plan.has_warnings:
            return True

        title = f"{format_title(plan.edit)}?"
        rows = build_document_rows(build_plan_document(plan, _MAX_SHOWN), full_names=True, margin=0)
        if plan.edit.undoes is not None:
            rows += _iter_diff_rows(plan)

        needs_typed_path = question.must_type_path or protection or plan.lockouts
        confirmation = path if needs_typed_path else ""
        return self._task.ask(
            lambda: ConfirmScreen(
                title, rows, question.verb, "cancel", confirmation=confirmation, danger=bool(confirmation)
            )
        )

    def _get_confirmation_path(self, plan: EditPlan) -> str:
        if self._question.path:
            return self._question.path
        return next(iter(plan.protected or plan.lockouts.listed), "")


def _iter_diff_rows(plan: EditPlan) -> Iterator[PageRow]:
    """Yield a diff from the current to the restored data, for the first znodes that are overwritten."""
    writes = (op for op in plan.operations if isinstance(op, UpdateZnode) and op.writes_data)
    for write in islice(writes, _MAX_SHOWN):
        yield build_row()
        yield build_row("", [Span(f"Data of {write.path}", Tone.STRONG)])
        for line in build_value_diff(write.current.data, write.data, _MAX_DIFF_LINES):
            yield build_row("  ", line)
