"""`zktui znode set|create|rm|acl|cp|mv|import|undo`: each builds an edit and defines how to present it."""

from collections import Counter
from functools import partial

from zktui.cli.handlers.output import TextColumn, format_table, warn
from zktui.cli.handlers.znode.confirm import (
    Confirmation,
    JsonObject,
    Presentation,
    build_deletion_fields,
    build_outcome_fields,
    run_edit,
)
from zktui.cli.handlers.znode.context import CommandContext
from zktui.core.interfaces.znodes import AclEntry, ZnodeClient
from zktui.util.errors import EXIT_OK, BlockedError, UsageError
from zktui.znodes.acl import format_acl
from zktui.znodes.edit import copy_move, single_znode
from zktui.znodes.edit.backup import find_last_change, list_backups
from zktui.znodes.edit.delete import build_delete_edit
from zktui.znodes.edit.import_tree import ImportOptions, build_import_edit
from zktui.znodes.edit.merge import AclChoice, MergeVerdict
from zktui.znodes.edit.operations import CreateZnode
from zktui.znodes.edit.plan import EditPlan
from zktui.znodes.edit.undo import build_undo_edit
from zktui.znodes.edit.writer import EditOutcome
from zktui.znodes.progress import Progress
from zktui.znodes.transfer.export_file import load_export

_MAX_CONFLICTS_SHOWN = 20


def run_set(ctx: CommandContext, path: str, data: bytes | None, version: int | None, confirmation: Confirmation) -> int:
    presentation = Presentation(json_fields=lambda _: {"path": path})
    return run_edit(ctx, single_znode.build_set_edit(path, data, version=version), confirmation, presentation)


def run_create(ctx: CommandContext, znode: CreateZnode, confirmation: Confirmation, *, parents: bool) -> int:
    """Create a znode. An ephemeral one is held until Ctrl-C, because it ends with the session."""
    held: list[ZnodeClient] = []
    presentation = Presentation(json_fields=lambda _: {"path": znode.path})
    hold = held.append if znode.mode.is_ephemeral else None
    code = run_edit(ctx, single_znode.build_create_edit(znode, parents=parents), confirmation, presentation, hold=hold)
    if not held:
        return code

    ctx.out.flush()
    warn("Holding the ephemeral znode. Press Ctrl-C to close the session and delete it.")
    progress = Progress(stop=ctx.stop)
    while held[0].is_alive:
        ctx.stop.wait(0.2)
        progress.raise_if_stopped()
    raise BlockedError(f"Lost the session on {held[0].member_name}. ZooKeeper will delete the ephemeral znode.")


def run_remove(
    ctx: CommandContext, path: str, version: int | None, confirmation: Confirmation, *, recursive: bool
) -> int:
    presentation = Presentation(
        question=f"Type {path} to confirm the deletion:" if recursive else "",
        answer=path,
        json_fields=partial(build_deletion_fields, path),
        json_plan_always=recursive,
    )
    return run_edit(ctx, build_delete_edit(path, recursive=recursive, version=version), confirmation, presentation)


def run_set_acl(
    ctx: CommandContext, path: str, acl: tuple[AclEntry, ...], confirmation: Confirmation, *, recursive: bool
) -> int:
    presentation = Presentation(
        question=f"Type {path} to set the ACL to {format_acl(acl)}:" if recursive else "",
        answer=path,
        json_fields=lambda _: {"path": path},
    )
    return run_edit(ctx, single_znode.build_acl_edit(path, acl, recursive=recursive), confirmation, presentation)


def run_copy(
    ctx: CommandContext,
    source: str,
    target: str,
    acl: AclChoice,
    confirmation: Confirmation,
    *,
    move: bool,
    overwrite: bool,
) -> int:
    presentation = Presentation(json_fields=lambda _: {"path": source, "target": target})
    edit = copy_move.build_copy_edit(source, target, move=move, overwrite=overwrite, acl=acl)
    return run_edit(ctx, edit, confirmation, presentation)


def run_import(ctx: CommandContext, path: str, file: str, options: ImportOptions, confirmation: Confirmation) -> int:
    verdicts = Counter[MergeVerdict]()

    def print_verdict(znode: str, verdict: MergeVerdict) -> None:
        verdicts[verdict] += 1
        if ctx.out.json:
            ctx.out.write_json({"path": znode, "verdict": verdict.value})
        elif verdict is MergeVerdict.CONFLICT and verdicts[verdict] <= _MAX_CONFLICTS_SHOWN:
            ctx.clear_progress()
            ctx.out.write_line(f"conflict: {znode}")

    def build_json_fields(plan: EditPlan) -> JsonObject | None:
        # Scripts expect a verdict on every line, so the plan follows only if it adds something that they must see.
        has_notes = plan.has_warnings or plan.counter_steps or plan.denials or plan.temporary_acls
        return build_deletion_fields(path, plan) if options.delete or (has_notes and confirmation.plan_only) else None

    presentation = Presentation(
        question=f"Type {path} to confirm the import:",
        answer=path,
        json_fields=build_json_fields,
        json_plan_always=True,
        get_note=lambda: f"Unchanged znodes: {verdicts[MergeVerdict.SAME]:,}.",
    )
    with load_export(file, ctx.stop) as records:
        return run_edit(ctx, build_import_edit(path, records, options, print_verdict), confirmation, presentation)


def run_undo(ctx: CommandContext, backup_id: str, acl: tuple[AclEntry, ...] | None, confirmation: Confirmation) -> int:
    """Undo the change with this id or, without one, the last change of this ensemble that is not undone."""
    reader = ctx.connect()
    state_dir = ctx.request.state_folder
    if backup_id:
        backup = next((backup for backup in list_backups(state_dir) if backup.id == backup_id), None)
    else:
        backup = find_last_change(state_dir, reader.ensemble_id)
    if backup is None:
        missing = f"Change {backup_id} not found" if backup_id else f"Nothing to undo on {reader.ensemble_id}"
        raise UsageError(f"{missing}.", f"To list the changes: {ctx.format_command('undo', '--list')}")

    presentation = Presentation(
        question=f"Type yes to undo '{backup.description}':",
        answer="yes",
        json_fields=lambda _: {**build_outcome_fields(EditOutcome()), "id": backup.id},
    )
    return run_edit(ctx, build_undo_edit(backup, acl), confirmation, presentation, reader=reader)


def list_changes(ctx: CommandContext, backup_id: str = "") -> int:
    """List the changes that have a backup, or only the one with this id. This needs no ensemble."""
    backups = [backup for backup in list_backups(ctx.request.state_folder) if backup_id in ("", backup.id)]
    if ctx.out.json:
        for backup in backups:
            fields = {"id": backup.id, "ensemble": backup.ensemble_id, "undone": backup.undone}
            ctx.out.write_json({**fields, "change": backup.description})
    elif backups:
        listing = format_table(
            backups,
            TextColumn("ID", lambda backup: backup.id),
            TextColumn("ENSEMBLE", lambda backup: backup.ensemble_id),
            TextColumn("", lambda backup: "undone" if backup.undone else ""),
            TextColumn("CHANGE", lambda backup: backup.description),
        )
        for line in listing.split("\n"):
            ctx.out.write_line(line)
    return EXIT_OK
