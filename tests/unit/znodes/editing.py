"""Runs edits through `execute` on a tree in memory."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from tests.unit.znodes.memory_client import Memory
from zktui.znodes.edit.backup import find_last_change
from zktui.znodes.edit.execute import WriteAccess, execute
from zktui.znodes.edit.operations import Edit
from zktui.znodes.edit.plan import Plan
from zktui.znodes.edit.undo import undo
from zktui.znodes.edit.writer import Outcome
from zktui.znodes.progress import Pace

UNLIMITED = 1e9


class AgreeingUser:
    """A front end that confirms everything. `while_asked` plays another client while the question is open."""

    def __init__(self, while_asked: Callable[[], object] = lambda: None) -> None:
        self._while_asked = while_asked
        self.pace = Pace(UNLIMITED)

    def start_planning(self) -> Pace:
        return Pace(UNLIMITED)

    def start_writing(self, total: int, rate: float) -> Pace:
        return self.pace

    def show(self, plan: Plan) -> None:
        self.plan = plan

    def unprotected(self, plan: Plan) -> tuple[str, ...]:
        return ()

    def confirm(self, plan: Plan) -> bool:
        self._while_asked()
        return True


def apply(memory: Memory, state: Path, edit: Edit, user: AgreeingUser | None = None) -> Outcome:
    return execute(edit, memory.reopen(), user or AgreeingUser(), WriteAccess(memory.reopen, state)).outcome


def undo_last(memory: Memory, state: Path) -> dict[str, str]:
    """Undo the last change, and return what was not restored."""
    user = AgreeingUser()
    outcome = apply(memory, state, undo(find_last_change(state, memory.ensemble_id)), user)
    assert outcome.error is None
    return user.plan.skipped.listed | outcome.skipped.listed
