"""The browser's side of `execute_edit`: it shows the plan in a dialog and asks for confirmation there."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import build_row
from zktui.tui.znodes.progress import ProgressTask
from zktui.znodes.edit.describe import describe_plan
from zktui.znodes.edit.plan import EditPlan
from zktui.znodes.progress import DEFAULT_RATE, Progress

_MAX_SHOWN = 2
"""The maximum number of entries of each list, so that the dialog fits into 23 rows."""


class EditQuestion(NamedTuple):
    title: str
    verb: str
    """The action of the dialog's confirmation key, for example "delete it"."""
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
        return self._task.start_phase("Changing", rate, total)

    def show_plan(self, plan: EditPlan) -> None:
        """Do nothing, because `confirm` shows the plan in its dialog."""

    def get_unprotected_paths(self, plan: EditPlan) -> Collection[str]:
        return (self._get_confirmation_path(plan),)

    def confirm(self, plan: EditPlan) -> bool:
        question, path = self._question, self._get_confirmation_path(plan)
        lines = list(describe_plan(plan, _MAX_SHOWN))
        protection = plan.protected.get(path)
        if question.optional and not protection and not plan.has_warnings:
            return True
        rows = [build_row("", Span(plan.edit.description, Tone.STRONG))]
        rows += [build_row("", Span(line.text, Tone.WAITING if line.is_warning else Tone.PLAIN)) for line in lines]
        if protection:
            rows.append(build_row("", Span(f"⚠ {path} is protected ({protection}).", Tone.BLOCKED)))
        rows.append(build_row("", Span(f"On {plan.ensemble_id}. A backup is kept.", Tone.DIM)))
        confirmation = path if question.must_type_path or protection else ""
        return self._task.ask(
            lambda: ConfirmScreen(
                question.title, rows, question.verb, "cancel", confirmation=confirmation, danger=bool(confirmation)
            )
        )

    def _get_confirmation_path(self, plan: EditPlan) -> str:
        return self._question.path or next(iter(plan.protected), "")
