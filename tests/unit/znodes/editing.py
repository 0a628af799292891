"""Helpers that run edits through `execute_edit` on an in-memory tree."""

from collections.abc import Callable
from pathlib import Path

from tests.unit.znodes.fake_client import FakeZnodeClient
from zktui.znodes.edit.backup import find_last_change
from zktui.znodes.edit.execute import WriteAccess, execute_edit
from zktui.znodes.edit.operations import Edit
from zktui.znodes.edit.plan import EditPlan
from zktui.znodes.edit.undo import build_undo_edit
from zktui.znodes.edit.writer import EditOutcome
from zktui.znodes.progress import Progress

UNLIMITED_RATE = 1e9


class ConfirmingUser:
    """A front end that confirms every plan. `on_confirm` runs during the prompt, to act as a concurrent client."""

    def __init__(self, on_confirm: Callable[[], object] = lambda: None) -> None:
        self._on_confirm = on_confirm
        self.progress = Progress(UNLIMITED_RATE)

    def start_planning(self) -> Progress:
        return Progress(UNLIMITED_RATE)

    def start_writing(self, total: int, rate: float) -> Progress:
        return self.progress

    def show_plan(self, plan: EditPlan) -> None:
        self.plan = plan

    def get_unprotected_paths(self, plan: EditPlan) -> tuple[str, ...]:
        return ()

    def confirm(self, plan: EditPlan) -> bool:
        self._on_confirm()
        return True


def apply_edit(client: FakeZnodeClient, state_dir: Path, edit: Edit, user: ConfirmingUser | None = None) -> EditOutcome:
    return execute_edit(edit, client.reopen(), user or ConfirmingUser(), WriteAccess(client.reopen, state_dir)).outcome


def undo_last(client: FakeZnodeClient, state_dir: Path) -> dict[str, str]:
    """Undo the last change, and return the reason for each path that was not restored."""
    user = ConfirmingUser()
    outcome = apply_edit(client, state_dir, build_undo_edit(find_last_change(state_dir, client.ensemble_id)), user)
    assert outcome.error is None
    return user.plan.skipped.listed | outcome.skipped.listed
