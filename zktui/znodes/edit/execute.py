"""The one path by which znodes are changed: plan, guard, show, ask, back up, apply."""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple, Protocol

from zktui.core.interfaces.znodes import WritableZnodeClient, ZnodeClient
from zktui.znodes.acl import format_acl, is_masked
from zktui.znodes.edit.actions import Skip
from zktui.znodes.edit.backup import BackupWriter
from zktui.znodes.edit.operations import Blocker, CreateZnode, DeleteZnode, Edit, Failure, Operation
from zktui.znodes.edit.plan import Plan
from zktui.znodes.edit.schedule import schedule
from zktui.znodes.edit.writer import Outcome, Writer
from zktui.znodes.errors import ChangeRefused, ProtectedZnodes
from zktui.znodes.progress import Pace
from zktui.znodes.protected import is_reserved, server_path

WRITE_RATE = 10_000.0
"""Changes per second. Each one is written to every member's disk."""


class Frontend(Protocol):
    """The command line or the browser. `execute` calls it from its own thread."""

    def start_planning(self) -> Pace: ...

    def show(self, plan: Plan) -> None:
        """Present the plan. This comes before the guards, so that a refusal can be understood."""
        ...

    def unprotected(self, plan: Plan) -> Collection[str]:
        """Return the protected paths that the user has named, or will name in `confirm`."""
        ...

    def confirm(self, plan: Plan) -> bool: ...

    def start_writing(self, total: int, rate: float) -> Pace: ...


class WriteAccess(NamedTuple):
    """How a change reaches the ensemble. Under `--plan` or `--read-only` there is none."""

    open_link: Callable[[], ZnodeClient]
    """Opens a writable session."""
    state: Path
    """The state directory, which holds the backups."""
    hold: Callable[[ZnodeClient], None] | None = None
    """Takes over the session instead of having it closed, to keep an ephemeral znode alive."""


class Execution(NamedTuple):
    plan: Plan
    """Closed: only its totals and notes can still be read."""
    outcome: Outcome | None
    """None if the plan was only shown, or the user declined."""


def execute(edit: Edit, reader: ZnodeClient, frontend: Frontend, access: WriteAccess | None) -> Execution:
    """Plan the edit through `reader` and show it. With `access`, apply it once the guards and the user agree.

    `reader` is closed after planning, so that no session waits for the user. Raises ChangeRefused, TreeError,
    StorageError and Stopped only while nothing has been changed. Later errors are in the outcome.
    """
    with Plan(edit, reader.ensemble_id, reader.chroot) as plan:
        with closing(reader):
            if access is not None:
                _require_quorum(reader)
            _fill(plan, reader, frontend.start_planning())
        if plan.failure is not None and plan.blocker is None:
            return Execution(plan, Outcome(error=plan.failure))
        frontend.show(plan)
        if plan.blocker is not None:
            raise plan.blocker
        if access is None:
            return Execution(plan, None)
        _require_unprotected(plan, frontend.unprotected(plan))
        if (plan.total or edit.undoes is not None) and not frontend.confirm(plan):
            return Execution(plan, None)
        outcome = _apply(plan, access, frontend.start_writing(plan.total, WRITE_RATE)) if plan.total else Outcome()
    if edit.undoes is not None and outcome.error is None:
        with suppress(OSError):  # without the marker, the next undo offers this change again and finds nothing to do
            edit.undoes.mark_undone()
    return Execution(plan, outcome)


def _fill(plan: Plan, reader: ZnodeClient, pace: Pace) -> None:
    if not reader.is_read_only:
        reader.sync()
    for item in plan.edit.compute(reader, pace):
        if isinstance(item, Skip):
            plan.skipped.add(*item)
        elif isinstance(item, Blocker):
            plan.blocker = plan.blocker or item.error
        elif isinstance(item, Failure):
            plan.failure = item.error
        else:
            _check_operation(item, plan.chroot)
            is_new = plan.operations.add(item.path, item)
            assert is_new, f"two operations for {item.path}"
    schedule(plan, reader, pace)
    if plan.sessions:
        plan.clients = reader.get_client_addresses()


def _check_operation(operation: Operation, chroot: str) -> None:
    """Refuse what no flag can allow."""
    is_prefix = isinstance(operation, CreateZnode) and operation.mode.is_sequential
    if is_reserved(chroot, operation.path + "0" * is_prefix):
        raise ChangeRefused(f"{server_path(chroot, operation.path)} is reserved by ZooKeeper and cannot be changed.")
    if not isinstance(operation, DeleteZnode) and operation.acl is not None and is_masked(operation.acl):
        raise ChangeRefused(
            f"The ACL for {operation.path} is masked ({format_acl(operation.acl)}): no password matches the hash x.",
            "Use the real hash, which ZooKeeper shows to a login with the admin permission.",
        )


def _require_quorum(link: ZnodeClient) -> None:
    if link.is_read_only:
        raise ChangeRefused(
            f"{link.member_name} has no quorum and is read-only.", "Try again when a leader is elected."
        )


def _require_unprotected(plan: Plan, named: Collection[str]) -> None:
    unnamed = {
        path: reason
        for path, reason in plan.protected.items()
        if path not in named and server_path(plan.chroot, path) not in named
    }
    if unnamed:
        raise ProtectedZnodes(unnamed, deletes=plan.deletes_protected)


def _apply(plan: Plan, access: WriteAccess, pace: Pace) -> Outcome:
    backup = BackupWriter(access.state, plan.place, plan.edit.description)
    writer = Writer(partial(_open_writable, access), backup, pace)
    with ExitStack() as cleanup:
        cleanup.callback(lambda: writer.link.close())  # noqa: PLW0108  # the writer may have replaced its link
        outcome = writer.apply(plan)
        if access.hold is not None and outcome.error is None:
            access.hold(writer.link)
            cleanup.pop_all()
    return outcome


def _open_writable(access: WriteAccess) -> WritableZnodeClient:
    link = access.open_link()
    assert isinstance(link, WritableZnodeClient)
    return link
