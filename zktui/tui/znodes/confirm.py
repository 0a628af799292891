"""The browser's side of `execute`: it shows the plan in a dialog and asks there."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import Confirm
from zktui.tui.widgets.page import row
from zktui.tui.znodes.progress import Task
from zktui.znodes.edit.describe import describe_plan
from zktui.znodes.edit.plan import EditPlan
from zktui.znodes.progress import DEFAULT_RATE, Progress

_SHOWN = 2
"""Entries of each list, so that the dialog fits into 23 rows."""


class Question(NamedTuple):
    title: str
    verb: str
    """What the dialog's key does, such as "delete it"."""
    path: str = ""
    """The znode that the change is about. Typing it in the dialog is the only way to lift its protection."""
    typed: bool = False
    """The path must always be typed."""
    optional: bool = False
    """The user has already agreed on another screen. Ask again only about protection or a warning."""


class PlanDialog:
    """Implements `Frontend`. Its methods run in the task's thread."""

    def __init__(self, task: Task, question: Question) -> None:
        self._task = task
        self._question = question

    def start_planning(self) -> Progress:
        return self._task.start_phase("Planning", DEFAULT_RATE)

    def start_writing(self, total: int, rate: float) -> Progress:
        return self._task.start_phase("Changing", rate, total)

    def show_plan(self, plan: EditPlan) -> None:
        """The plan appears in the dialog of `confirm`."""

    def get_unprotected_paths(self, plan: EditPlan) -> Collection[str]:
        return (self._path_to_type(plan),)

    def confirm(self, plan: EditPlan) -> bool:
        question, path = self._question, self._path_to_type(plan)
        lines = list(describe_plan(plan, _SHOWN))
        protection = plan.protected.get(path)
        if question.optional and not protection and not plan.has_warnings:
            return True
        rows = [row("", Piece(plan.edit.description, Tone.STRONG))]
        rows += [row("", Piece(line.text, Tone.WAITING if line.is_warning else Tone.PLAIN)) for line in lines]
        if protection:
            rows.append(row("", Piece(f"⚠ {path} is protected ({protection}).", Tone.BLOCKED)))
        rows.append(row("", Piece(f"On {plan.ensemble_id}. A backup is kept.", Tone.DIM)))
        word = path if question.typed or protection else ""
        return self._task.ask(
            lambda: Confirm(question.title, rows, question.verb, "cancel", word=word, danger=bool(word))
        )

    def _path_to_type(self, plan: EditPlan) -> str:
        return self._question.path or next(iter(plan.protected), "")
