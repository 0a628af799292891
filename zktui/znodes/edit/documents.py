"""The plan and the result of a znode change, which the command line and the browser both render."""

from collections.abc import Collection, Iterator
from itertools import islice
from typing import NamedTuple

from zktui.core.interfaces.znodes import ZnodeErrorReason
from zktui.util.document import (
    BULLET,
    FAILED,
    WARNING,
    Document,
    Hint,
    Paragraph,
    Styled,
    TextStyle,
    build_section,
)
from zktui.util.text import format_count, format_size, format_time, join_names
from zktui.znodes.acl import OPEN_ACL, format_acl
from zktui.znodes.edit.actions import ChangeKind
from zktui.znodes.edit.operations import Edit, EditKind, get_change_kinds
from zktui.znodes.edit.plan import EditPlan, NotesByCause, PathNotes
from zktui.znodes.edit.writer import EditOutcome

_VERBS = {
    ChangeKind.CREATE: "creates",
    ChangeKind.WRITE: "overwrites",
    ChangeKind.ACL: "changes the ACL of",
    ChangeKind.DELETE: "deletes",
}
_TITLES = {
    EditKind.SET: "Set the data of {path}",
    EditKind.CREATE: "Create {path}",
    EditKind.DELETE: "Delete {path}",
    EditKind.ACL: "Change the ACL of {path}",
    EditKind.COPY: "Copy {path} to {target}",
    EditKind.MOVE: "Move {path} to {target}",
    EditKind.IMPORT: "Import into {path}",
}


def format_title(edit: Edit) -> str:
    """Name the change as an instruction, such as `Move /a to /b`."""
    if edit.undoes is not None:
        return f"Undo '{edit.undoes.description}' (made at {format_time(edit.undoes.created_at)})"
    return _TITLES[edit.kind].format(path=edit.path, target=edit.target)


# -- plan ----------------------------------------------------------------------------------------------


def build_plan_document(
    plan: EditPlan, limit: int, *, unprotected: Collection[str] = (), list_changes: bool = True
) -> Document:
    """Describe a plan that is still open, with at most `limit` entries in each list.

    The first paragraph has the totals and no path, so that it always fits into a dialog. Warnings come next.
    """
    warnings = (
        *_describe_protected(plan, limit, unprotected),
        *_describe_sessions(plan, limit),
        *_describe_notes(plan.denials, "ZooKeeper will probably deny the change to {path}: {text}", limit),
        *_describe_warnings(plan, limit),
    )
    details = (
        *_describe_acls(plan, limit),
        *_describe_notes(plan.counter_steps, "Advances the sequence counter of {path} {text}", limit, BULLET),
        *_describe_notes(plan.temporary_acls, "Temporarily adds {text} to the ACL of {path}", limit, BULLET),
    )

    totals = Styled(_format_totals(plan), TextStyle.STRONG)
    return (
        build_section(
            "",
            Paragraph((totals, Styled(" See the warnings.", TextStyle.WARNING)) if warnings else totals),
            Paragraph(Styled(f"Ensemble: {plan.ensemble_id}", TextStyle.MUTED)),
            Paragraph(Styled(_describe_backup(plan), TextStyle.MUTED)) if plan.total else None,
        ),
        build_section("Warnings", warnings),
        build_section("Details", details),
        build_section("Changes", _describe_changes(plan, limit) if list_changes else None),
    )


def build_warnings_document(plan: EditPlan, limit: int) -> Document:
    """List the warnings that the user must see even if the plan is not shown."""
    return (build_section("", _describe_warnings(plan, limit)),)


def _describe_backup(plan: EditPlan) -> str:
    if plan.sessions:
        return "A backup is kept for undo (except ephemeral znodes)."
    if plan.has_warnings:
        return "A backup is kept."
    return "A backup is kept for undo."


def _format_totals(plan: EditPlan) -> str:
    totals: list[str] = []
    for kind, verb in _VERBS.items():
        if plan.counts[kind]:
            size = "" if kind is ChangeKind.ACL else f" ({format_size(plan.sizes[kind])})"
            totals.append(f"{verb} {_format_znodes(plan.counts[kind])}{size}")

    text = join_names(totals, "nothing to change")
    return f"{text[0].upper()}{text[1:]}."


def _format_znodes(count: int, noun: str = "znode") -> str:
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def _build_remainder(count: int, limit: int) -> Iterator[Paragraph]:
    if count > limit:
        yield Paragraph(Styled(f"and {count - limit:,} more", TextStyle.MUTED), indent=1)


def _describe_notes(notes: PathNotes, template: str, limit: int, mark: Styled = WARNING) -> Iterator[Paragraph]:
    labels = {reason.value: reason.label for reason in ZnodeErrorReason}  # a note keeps the value for JSON
    for path, text in islice(notes.listed.items(), limit):
        yield Paragraph(template.format(path=path, text=labels.get(text, text)), mark)
    yield from _build_remainder(notes.count, limit)


def _describe_protected(plan: EditPlan, limit: int, unprotected: Collection[str]) -> Iterator[Paragraph]:
    for path, reason in islice(plan.protected.items(), limit):
        if path in unprotected:
            yield Paragraph(f"Protection of {path} is overridden ({reason})", WARNING)
        else:
            yield Paragraph(Styled(f"{path} is protected ({reason})", TextStyle.BAD), FAILED)
    yield from _build_remainder(len(plan.protected), limit)


def _describe_sessions(plan: EditPlan, limit: int) -> Iterator[Paragraph]:
    for session, count in plan.sessions.most_common(limit):
        client = f" (client {plan.clients[session]})" if session in plan.clients else ""
        znodes = _format_znodes(count, "ephemeral znode")
        example = plan.session_examples[session]
        loss = f"{znodes}, such as {example}" if count > 1 else f"{znodes}: {example}"
        yield Paragraph(f"Live session {session}{client} loses {loss}", WARNING)
    yield from _build_remainder(len(plan.sessions), limit)


def _describe_warnings(plan: EditPlan, limit: int) -> Iterator[Paragraph]:
    if lockouts := plan.lockouts:
        znodes = next(iter(lockouts.listed))
        if lockouts.count > 1:
            znodes += f" and {lockouts.count - 1:,} more"
        yield Paragraph(f"You may be locked out of {znodes}: changing an ACL back needs the admin permission", WARNING)

    skipped = "Cannot restore {path}: {text}" if plan.edit.undoes is not None else "Skips {path}: {text}"
    yield from _describe_notes(plan.skipped, skipped, limit)
    yield from _describe_causes(plan.irreversible, "Undo cannot restore {path}: {text}", limit)
    yield from _describe_causes(plan.unremovable, "Undo cannot remove {path}: {text}", limit)
    yield from _describe_notes(plan.warnings, "{path}: {text}", limit)


def _describe_causes(notes: NotesByCause, template: str, limit: int) -> Iterator[Paragraph]:
    """Yield every znode if all fit within the limit, and otherwise one line for each cause."""
    if notes.count <= limit:
        yield from _describe_notes(notes, template, limit)
        return
    for cause, znodes in notes.causes.items():
        others = f" (and {znodes.count - 1:,} more)" if znodes.count > 1 else ""
        yield Paragraph(template.format(path=next(iter(znodes.listed)) + others, text=cause), WARNING)


def _describe_acls(plan: EditPlan, limit: int) -> Iterator[Paragraph]:
    updates_existing = plan.counts[ChangeKind.ACL] or plan.counts[ChangeKind.WRITE]
    if set(plan.resulting_acls) == {OPEN_ACL} and not updates_existing:
        return

    for acl, znodes in islice(plan.resulting_acls.items(), limit):
        others = f" and {znodes.count - 1:,} more" if znodes.count > 1 else ""
        yield Paragraph(f"Resulting ACL of {min(znodes.listed)}{others}: {format_acl(acl)}", BULLET)
    if len(plan.resulting_acls) > limit:
        yield Paragraph(Styled("and other ACLs", TextStyle.MUTED), indent=1)


def _describe_changes(plan: EditPlan, limit: int) -> Iterator[Paragraph]:
    changes = ((kind, operation.path) for operation in plan.operations for kind in get_change_kinds(operation))
    for kind, path in islice(changes, limit):
        yield Paragraph(path, Styled(f"{kind:<6}", TextStyle.MUTED))
    yield from _build_remainder(plan.total, limit)


# -- result --------------------------------------------------------------------------------------------


class EditReport(NamedTuple):
    document: Document
    is_complete: bool
    """Whether everything went as planned, so that the user has nothing to check."""


def count_unrestored(plan: EditPlan, outcome: EditOutcome) -> int:
    """Return the number of znodes that an undo left as they were. It is 0 for any other change."""
    if plan.edit.undoes is None:
        return 0
    return plan.skipped.count + outcome.skipped.count


def build_result_report(
    plan: EditPlan, outcome: EditOutcome, limit: int, *, undo_command: str = "", note: str = ""
) -> EditReport:
    """Describe what was changed, what was not, and how to undo it. `note` is a sentence to add after a success."""
    if outcome.error is not None:
        answer = _describe_failure(outcome, plan.total)
    elif missed := count_unrestored(plan, outcome):
        reverted = format_count(outcome.applied, "change")
        answer = f"Undo incomplete: {_format_znodes(missed)} not restored, {reverted} reverted."
    else:
        answer = f"{_describe_success(plan, outcome)}. {note}".rstrip()

    leftovers = (
        *_describe_notes(outcome.skipped, "Not restored: {path}: {text}", limit),
        *_describe_notes(outcome.temporary_acls, "{path} may still have its temporary ACL. Check it.", limit),
    )

    inheritance = None
    if plan.inherited_acls and outcome.error is None:
        inheritance = Paragraph(f"{_format_znodes(plan.inherited_acls, 'new znode')} got the parent's ACL.")

    # U undoes the last change that is not an undo itself.
    undo_key = "U" if plan.edit.undoes is None else ""
    undo = Hint("undo", undo_key, undo_command) if outcome.backup_id else None
    is_complete = outcome.error is None and not leftovers and not count_unrestored(plan, outcome)
    return EditReport((build_section("", Paragraph(answer), inheritance, leftovers, undo),), is_complete)


def _describe_success(plan: EditPlan, outcome: EditOutcome) -> str:
    edit = plan.edit
    last = outcome.last_result
    if edit.undoes is not None:
        return f"Undid '{edit.undoes.description}' ({format_count(outcome.applied, 'change')})"
    if not plan.total:
        return f"{edit.path} already has this value" if edit.kind is EditKind.SET else "Nothing to change"

    deleted = plan.counts[ChangeKind.DELETE]
    match edit.kind:
        case EditKind.SET:
            version = f"version {last.stat.version}, " if last is not None and last.stat is not None else ""
            return f"Wrote {edit.path} ({version}{format_size(plan.sizes[ChangeKind.WRITE])})"
        case EditKind.CREATE:
            path = last.path if last is not None else edit.path
            return f"Created {path}"
        case EditKind.DELETE:
            count = f" ({_format_znodes(deleted)})" if deleted > 1 else ""
            return f"Deleted {edit.path}{count}"
        case EditKind.ACL:
            return f"Changed the ACL of {_format_znodes(outcome.applied)}"
        case EditKind.COPY:
            copied = plan.counts[ChangeKind.CREATE] + plan.counts[ChangeKind.WRITE]
            return f"Copied {_format_znodes(copied)} to {edit.target}"
        case EditKind.MOVE:
            return f"Moved {_format_znodes(deleted)} to {edit.target}"
        case EditKind.IMPORT:
            return f"Applied {format_count(outcome.applied, 'change')} under {edit.path}"
        case EditKind.UNDO:
            raise AssertionError("an undo has a backup")


def _describe_failure(outcome: EditOutcome, total: int) -> str:
    """Return how far a change got, and why it stopped."""
    cause = str(outcome.error).rstrip(".") or "Interrupted"
    if outcome.unknown:
        lost = format_count(outcome.unknown, "more change" if outcome.applied else "change")
        confirmed = f"{outcome.applied:,} of {total:,} changes confirmed"
        return f"Outcome unknown: {confirmed}. The reply for {lost} was lost; either all were applied or none. {cause}."
    if outcome.applied:
        return f"Incomplete: {outcome.applied:,} of {total:,} changes applied. {cause}."
    if outcome.backup_id:
        return f"{cause}. Only an ACL was changed, temporarily."
    return f"{cause}. Nothing was changed."
