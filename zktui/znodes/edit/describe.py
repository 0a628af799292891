"""Describes plans and outcomes as text, for both the command line and the browser."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from zktui.util.text import format_count
from zktui.znodes.acl import OPEN_ACL, format_acl
from zktui.znodes.edit.actions import ChangeKind
from zktui.znodes.edit.plan import EditPlan, NotesByCause, PathNotes
from zktui.znodes.edit.writer import EditOutcome
from zktui.znodes.formats.render import format_size

_VERBS = {
    ChangeKind.CREATE: "Create",
    ChangeKind.WRITE: "Overwrite",
    ChangeKind.ACL: "Change the ACL of",
    ChangeKind.DELETE: "Delete",
}


class PlanLine(NamedTuple):
    text: str
    is_warning: bool = False


def describe_plan(plan: EditPlan, limit: int) -> Iterator[PlanLine]:
    """Yield the totals, then the details, with at most `limit` entries of each kind."""
    for action in ChangeKind:
        if plan.counts[action]:
            data = "" if action is ChangeKind.ACL else f", {format_size(plan.sizes[action])} of data"
            yield PlanLine(f"{_VERBS[action]} {format_count(plan.counts[action], 'znode')}{data}")
    if not plan.total:
        yield PlanLine("Nothing to change")
    yield from map(PlanLine, _describe_acls(plan, limit))
    yield from map(PlanLine, describe_notes(plan.counter_steps, "Advance the sequence counter of {path} {text}", limit))
    yield from map(
        PlanLine, describe_notes(plan.temporary_acls, "Add {text} to {path} until the change is done", limit)
    )
    warnings = (
        *_describe_sessions(plan, limit),
        *describe_notes(plan.denials, "The server will probably refuse this at {path}: {text}", limit),
        *describe_warnings(plan, limit),
    )
    yield from (PlanLine(text, is_warning=True) for text in warnings)


def describe_warnings(plan: EditPlan, limit: int) -> Iterator[str]:
    """Yield the warnings that the user must see even if the plan is not shown."""
    skipped = "Not restored: {path}: {text}" if plan.edit.undoes is not None else "Left out: {path}: {text}"
    yield from describe_notes(plan.skipped, skipped, limit)
    yield from _describe_causes(plan.irreversible, "Undo cannot restore {path}: {text}", limit)
    yield from _describe_causes(plan.unremovable, "Undo cannot remove {path}: {text}", limit)
    yield from describe_notes(plan.warnings, "{path}: {text}", limit)


def describe_notes(notes: PathNotes, template: str, limit: int) -> Iterator[str]:
    for path, text in islice(notes.listed.items(), limit):
        yield template.format(path=path, text=text)
    if notes.count > limit:
        yield f"  and {notes.count - limit:,} more"


def describe_leftovers(outcome: EditOutcome, limit: int) -> Iterator[str]:
    """Yield a line for each deviation from the plan."""
    yield from describe_notes(outcome.skipped, "Not restored: {path}: {text}", limit)
    yield from describe_notes(outcome.temporary_acls, "{path} may still have its temporary ACL; check it", limit)


def describe_failure(outcome: EditOutcome, total: int) -> str:
    """Return why a change stopped and how far it got."""
    cause = str(outcome.error).rstrip(".") or "Interrupted"
    if outcome.unknown:
        unknown = f"The reply for {format_count(outcome.unknown, 'more change')} was lost: either all were made or none"
        return f"{cause}. {outcome.applied:,} of {total:,} changes were confirmed. {unknown}."
    if outcome.applied:
        return f"{cause}. {outcome.applied:,} of {total:,} changes were made."
    return f"{cause}. {'Only an ACL was changed temporarily' if outcome.backup_id else 'Nothing was changed'}."


def _describe_causes(notes: NotesByCause, template: str, limit: int) -> Iterator[str]:
    """Yield every znode if all fit within the limit, and otherwise one line for each cause."""
    if notes.count <= limit:
        yield from describe_notes(notes, template, limit)
        return
    for cause, znodes in notes.causes.items():
        others = f" (and {znodes.count - 1:,} more)" if znodes.count > 1 else ""
        yield template.format(path=next(iter(znodes.listed)) + others, text=cause)


def _describe_acls(plan: EditPlan, limit: int) -> Iterator[str]:
    if set(plan.resulting_acls) == {OPEN_ACL} and not (plan.counts[ChangeKind.ACL] or plan.counts[ChangeKind.WRITE]):
        return
    for acl, znodes in islice(plan.resulting_acls.items(), limit):
        others = f" and {znodes.count - 1:,} more" if znodes.count > 1 else ""
        yield f"Resulting ACL of {min(znodes.listed)}{others}: {format_acl(acl)}"
    if len(plan.resulting_acls) > limit:
        yield "  and other ACLs"


def _describe_sessions(plan: EditPlan, limit: int) -> Iterator[str]:
    for session, znode_count in plan.sessions.most_common(limit):
        client = f" (client {plan.clients[session]})" if session in plan.clients else ""
        example = f"{'such as ' * (znode_count > 1)}{plan.session_examples[session]}"
        yield f"{format_count(znode_count, 'live ephemeral znode')} of session {session}{client}: {example}"
    if len(plan.sessions) > limit:
        yield f"  and {format_count(len(plan.sessions) - limit, 'more session')}"
