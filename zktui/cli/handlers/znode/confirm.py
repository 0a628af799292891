"""The command line's side of `execute`: it prints the plan, asks, and reports the outcome."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection, Iterable
from itertools import islice
from typing import NamedTuple

from msgspec import Struct

from zktui.cli.handlers.output import warn
from zktui.cli.handlers.znode.common import Desk, code_of
from zktui.core.interfaces.znodes import ZnodeClient, ZnodeError
from zktui.util.errors import EXIT_BLOCKED, EXIT_OK, BlockedError
from zktui.util.text import sanitize
from zktui.znodes.acl import format_entry
from zktui.znodes.edit.actions import ChangeKind
from zktui.znodes.edit.describe import describe_failure, describe_leftovers, describe_plan, describe_warnings
from zktui.znodes.edit.execute import EditResult, WriteAccess, execute_edit
from zktui.znodes.edit.operations import DeleteZnode, Edit, Operation, get_change_kinds
from zktui.znodes.edit.plan import MAX_LISTED, EditPlan
from zktui.znodes.edit.writer import EditOutcome
from zktui.znodes.errors import ProtectedZnodesError
from zktui.znodes.progress import DEFAULT_RATE, Progress

_SHOWN = 20
"""Entries of each list in text output."""

Document = dict[str, object]


class Confirmation(NamedTuple):
    """What the flags have settled beforehand."""

    yes: bool = False
    """Skips the question, but no guard."""
    unprotected: tuple[str, ...] = ()
    plan_only: bool = False


class Presentation(Struct, frozen=True):
    """How one command shows its plan and its result."""

    summarize: Callable[[EditPlan, EditOutcome], str]
    """Returns the line that reports success."""
    question: str = ""
    """Empty if the command does not ask."""
    answer: str = ""
    json_fields: Callable[[EditPlan], Document | None] = lambda _: {}
    """Returns the command's own keys of the JSON plan, or None to print no plan."""
    json_plan_always: bool = False
    """Print the JSON plan also without --plan."""


def run_edit(
    desk: Desk,
    edit: Edit,
    confirmation: Confirmation,
    presentation: Presentation,
    *,
    reader: ZnodeClient | None = None,
    hold: Callable[[ZnodeClient], None] | None = None,
) -> int:
    """Execute the edit and return the exit code."""
    access = None
    if not confirmation.plan_only:
        if desk.request.read_only_reason:
            raise BlockedError(desk.request.read_only_reason, "Nothing was changed.")
        access = WriteAccess(desk.writable_link, desk.request.state, hold)
    try:
        execution = execute_edit(edit, reader or desk.link(), _Terminal(desk, confirmation, presentation), access)
    except ProtectedZnodesError as error:
        flags = shlex.join(word for path in islice(error.reasons, _SHOWN) for word in ("--unprotect", path))
        action = "If it really has to go" if error.deletes else "To change it anyway"
        raise BlockedError(str(error), f"Nothing was changed. {action}: {flags}") from None
    desk.quiet()
    return _report(desk, execution, confirmation, presentation)


class _Terminal:
    """Implements `Frontend`."""

    def __init__(self, desk: Desk, confirmation: Confirmation, presentation: Presentation) -> None:
        self._desk = desk
        self._confirmation = confirmation
        self._presentation = presentation

    def start_planning(self) -> Progress:
        return self._desk.pace(DEFAULT_RATE)

    def start_writing(self, total: int, rate: float) -> Progress:
        self._desk.out.flush()
        return self._desk.pace(rate, f"of {total:,} changed")

    def get_unprotected_paths(self, plan: EditPlan) -> Collection[str]:  # noqa: ARG002  # implements Frontend
        return self._confirmation.unprotected

    def show_plan(self, plan: EditPlan) -> None:
        desk, presentation, plan_only = self._desk, self._presentation, self._confirmation.plan_only
        desk.quiet()
        if not desk.out.json and (plan_only or presentation.question):
            for line in self._plan_lines(plan):
                desk.out.line(line)
            return
        wants_document = desk.out.json and (plan_only or presentation.json_plan_always)
        if wants_document and (fields := presentation.json_fields(plan)) is not None:
            desk.out.document({**fields, **_plan_document(plan)})
        if not plan_only:
            _warn(describe_warnings(plan, _SHOWN))

    def confirm(self, plan: EditPlan) -> bool:  # noqa: ARG002  # implements Frontend
        question, answer = self._presentation.question, self._presentation.answer
        return not question or self._desk.ask(sanitize(question), self._confirmation.yes, answer)

    def _plan_lines(self, plan: EditPlan) -> Iterable[str]:
        yield f"Plan for {plan.edit.description}:"
        for line in describe_plan(plan, _SHOWN):
            yield f"  {line.text}"
        for path, reason in islice(plan.protected.items(), _SHOWN):
            yield f"  {'Unprotected' if path in self._confirmation.unprotected else 'Protected'}: {path} ({reason})"
        if self._confirmation.plan_only and plan.total:
            yield "Changes:"
            changes = ((action, op.path) for op in plan.operations for action in get_change_kinds(op))
            yield from (f"  {action:<6} {path}" for action, path in islice(changes, _SHOWN))
            if plan.total > _SHOWN:
                yield f"  and {plan.total - _SHOWN:,} more"


def deletion_fields(path: str, plan: EditPlan) -> Document:
    """Return the JSON keys that describe what a plan deletes."""
    sessions = {
        session: {"ephemerals": number, "client": plan.clients.get(session)}
        for session, number in plan.sessions.items()
    }
    unread = plan.blocker.path if isinstance(plan.blocker, ZnodeError) else None
    totals = {"znodes": plan.counts[ChangeKind.DELETE], "size": plan.sizes[ChangeKind.DELETE]}
    return {"path": path, **totals, "sessions": sessions, "unread": unread}


def outcome_document(outcome: EditOutcome) -> Document:
    last = outcome.last_result
    return {
        "made": outcome.applied,
        "unknown": outcome.unknown,
        "error": None if outcome.error is None else str(outcome.error) or "interrupted",
        "path": last.path if last is not None else None,
        "version": last.stat.version if last is not None and last.stat is not None else None,
        "saved": outcome.backup_id or None,
    }


def _plan_document(plan: EditPlan) -> Document:
    changes = (_change_document(action, op) for op in plan.operations for action in get_change_kinds(op))
    return {
        "counts": {action.value: plan.counts[action] for action in ChangeKind},
        "changes": list(islice(changes, MAX_LISTED)),
        "protected": plan.protected,
        "skipped": plan.skipped.listed,
        "irreversible": plan.irreversible.listed | plan.unremovable.listed,
        "sequenceCounters": plan.counter_steps.listed,
        "temporaryAcls": plan.temporary_acls.listed,
        "denied": plan.denials.listed,
        "warnings": plan.warnings.listed,
    }


def _change_document(action: ChangeKind, operation: Operation) -> Document:
    document: Document = {"action": action.value, "path": operation.path}
    if not isinstance(operation, DeleteZnode):
        if action is not ChangeKind.ACL:
            document["size"] = len(operation.data or b"")
        if action is not ChangeKind.WRITE:
            document["acl"] = [format_entry(entry) for entry in operation.acl or ()]
    return document


def _report(desk: Desk, execution: EditResult, confirmation: Confirmation, presentation: Presentation) -> int:
    plan, outcome = execution
    if outcome is None and confirmation.plan_only:
        return EXIT_OK
    if desk.out.json:
        desk.out.document(outcome_document(outcome or EditOutcome()))
    if outcome is None:
        if not desk.out.json:
            desk.out.line("Nothing was changed.")
        return EXIT_OK
    undo_hint = f" To undo it: {desk.command('undo', outcome.backup_id)}" if outcome.backup_id else ""
    desk.out.flush(end=True)
    _warn(describe_leftovers(outcome, _SHOWN))
    if outcome.error is not None:
        _warn([describe_failure(outcome, plan.total) + undo_hint])
        return code_of(outcome.error)
    if not desk.out.json:
        desk.out.line(f"{presentation.summarize(plan, outcome)}.{undo_hint}")
    if plan.edit.undoes is not None and (missed := plan.skipped.count + outcome.skipped.count):
        _warn([f"Not restored: {missed:,}. To try again: {desk.command('undo', plan.edit.undoes.id)}"])
        return EXIT_BLOCKED
    return EXIT_OK


def _warn(lines: Iterable[str]) -> None:
    for line in lines:
        warn(sanitize(line))
