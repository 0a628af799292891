"""Runs edits through `execute` on a tree in memory."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from tests.unit.znodes.memory_client import Memory
from zktui.znodes.edit.backup import find_last_change
from zktui.znodes.edit.execute import WriteAccess, execute_edit
from zktui.znodes.edit.operations import Edit
from zktui.znodes.edit.plan import EditPlan
from zktui.znodes.edit.undo import build_undo_edit
from zktui.znodes.edit.writer import EditOutcome
from zktui.znodes.progress import Progress

UNLIMITED = 1e9


class AgreeingUser:
    """A front end that confirms everything. `while_asked` plays another client while the question is open."""

    def __init__(self, while_asked: Callable[[], object] = lambda: None) -> None:
        self._while_asked = while_asked
        self.pace = Progress(UNLIMITED)

    def start_planning(self) -> Progress:
        return Progress(UNLIMITED)

    def start_writing(self, total: int, rate: float) -> Progress:
        return self.pace

    def show_plan(self, plan: EditPlan) -> None:
        self.plan = plan

    def get_unprotected_paths(self, plan: EditPlan) -> tuple[str, ...]:
        return ()

    def confirm(self, plan: EditPlan) -> bool:
        self._while_asked()
        return True


def apply(memory: Memory, state: Path, edit: Edit, user: AgreeingUser | None = None) -> EditOutcome:
    return execute_edit(edit, memory.reopen(), user or AgreeingUser(), WriteAccess(memory.reopen, state)).outcome


def undo_last(memory: Memory, state: Path) -> dict[str, str]:
    """Undo the last change, and return what was not restored."""
    user = AgreeingUser()
    outcome = apply(memory, state, build_undo_edit(find_last_change(state, memory.ensemble_id)), user)
    assert outcome.error is None
    return user.plan.skipped.listed | outcome.skipped.listed
