"""`zktui znode export|diff`: export a subtree to a file, and compare two subtrees."""

from collections.abc import Generator, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from zktui.cli.handlers.output import warn
from zktui.cli.handlers.znode.context import CommandContext
from zktui.cli.handlers.znode.output import build_znode_document
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_OK
from zktui.util.line_diff import iter_unified_diff
from zktui.util.text import format_count, format_size, sanitize
from zktui.znodes.acl import format_entry
from zktui.znodes.formats.compare import decode_for_diff
from zktui.znodes.progress import DEFAULT_RATE
from zktui.znodes.transfer.diff import Difference, DifferenceKind, diff_trees, parse_side, suggest_file_prefix
from zktui.znodes.transfer.export_file import ExportStream, load_export, save_export
from zktui.znodes.transfer.export_format import ZnodeRecord, read_subtree


def run_export(ctx: CommandContext, path: str, file: str, *, acls: bool = True, without: tuple[str, ...] = ()) -> int:
    """Write an export to `file`, or to standard output if that is empty."""
    client = ctx.connect()
    progress = ctx.start_progress(DEFAULT_RATE, "exported" if file else "read")
    export = ExportStream(client, path, progress, acls=acls, excluded=without)
    if file:
        saved = save_export(Path(file), export)
        ctx.clear_progress()
        replaced = " (replaced the existing file)" if saved.replaced else ""
        totals = f"{format_count(export.count, 'znode')} ({format_size(progress.byte_count)})"
        warn(sanitize(f"Exported {totals} to {saved.file}{replaced}."))
        if saved.file != Path(file):
            warn(f"{sanitize(file)} was not replaced: it holds a complete export, and this one is incomplete.")
    else:
        for line in export:
            ctx.out.write_line(line.decode().removesuffix("\n"))

    if export.unreadable:
        warn(f"ACLs deny reading {format_count(export.unreadable, 'znode')}. The export marks them as unread.")
    if export.masked:
        masked = format_count(export.masked, "znode")
        warn(f"The ACL of {masked} is masked without the admin permission and cannot be imported.")
    if not export.is_complete:
        warn(f"The export is incomplete. {ctx.login_hint}")
    return EXIT_OK if export.is_complete else EXIT_FORBIDDEN


def run_diff(ctx: CommandContext, left: str, right: str, *, acls: bool = True, unified: bool = False) -> int:
    """Compare two sides, each `/path`, `MEMBER:/path` or a file. Like diff(1), return 0 if equal and 1 if not."""
    with _open_side(ctx, left, acls) as left_records, _open_side(ctx, right, acls) as right_records:
        differ = has_unreadable = False
        for difference in diff_trees(left_records, right_records):
            has_unreadable = has_unreadable or DifferenceKind.UNREADABLE in difference.kinds
            differ = True
            _print_difference(ctx, difference, unified=unified)
        if has_unreadable:
            warn(f"The comparison is incomplete: ACLs deny reading some znodes. {ctx.login_hint}")
            return EXIT_FORBIDDEN
        return EXIT_FAILED if differ else EXIT_OK


@contextmanager
def _open_side(ctx: CommandContext, text: str, acls: bool) -> Generator[Iterable[ZnodeRecord]]:
    if (side := parse_side(text)) is not None:
        member, path = side
        client = ctx.connect(member)
        if not client.is_read_only:
            client.sync()
        yield suggest_file_prefix(text, read_subtree(client, path, ctx.start_progress(DEFAULT_RATE), acls=acls))
        return
    with load_export(text.removeprefix("file:"), ctx.stop) as records:
        yield records


def _print_difference(ctx: CommandContext, difference: Difference, *, unified: bool) -> None:
    sides = (("left", difference.left), ("right", difference.right))
    if ctx.out.json:
        values = {
            name: build_znode_document(record, record.path, with_data=True)
            for name, record in sides
            if record is not None
        }
        ctx.out.write_json({"path": difference.path, "differs": [kind.value for kind in difference.kinds], **values})
        return

    sign = {DifferenceKind.LEFT_ONLY: "-", DifferenceKind.RIGHT_ONLY: "+"}.get(difference.kinds[0], "~")
    ctx.out.write_line(f"{sign} {difference.path}{_format_details(difference)}")
    if unified and DifferenceKind.DATA in difference.kinds:
        assert difference.left is not None and difference.right is not None
        for line in _iter_data_diff(difference.left, difference.right):
            ctx.out.write_line(f"    {line}")


def _iter_data_diff(left: ZnodeRecord, right: ZnodeRecord) -> Iterator[str]:
    texts = decode_for_diff(left.data, right.data)
    if texts.note:
        yield texts.note
    if texts.old != texts.new:
        yield "--- left"
        yield "+++ right"
        yield from iter_unified_diff(texts.old.split("\n"), texts.new.split("\n"))


def _format_details(difference: Difference) -> str:
    if difference.left is None or difference.right is None:
        return ""
    parts: list[str] = []
    for kind in difference.kinds:
        left = _format_side(difference.left, kind)
        right = _format_side(difference.right, kind)
        parts.append(f"{kind.value} ({left}, {right})")
    return "  " + "; ".join(parts)


def _format_side(record: ZnodeRecord, kind: DifferenceKind) -> str:
    """Format the attribute of one side's znode that this kind of difference refers to."""
    if kind is DifferenceKind.ACL:
        return " ".join(map(format_entry, record.acl or ()))
    if kind is DifferenceKind.OWNER:
        return record.owner or "persistent"
    if kind is DifferenceKind.UNREADABLE:
        return record.read_error or "read"
    return "null" if record.data is None else format_size(len(record.data))
