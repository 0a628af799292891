"""`zktui znode export|diff`: subtrees in files, and the differences between two of them."""

from __future__ import annotations

import difflib
from collections.abc import Generator, Iterable
from contextlib import contextmanager
from pathlib import Path

from zktui.cli.handlers.output import warn
from zktui.cli.handlers.znode.common import Desk
from zktui.cli.handlers.znode.output import document
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_OK
from zktui.util.text import format_count, sanitize
from zktui.znodes.acl import format_entry
from zktui.znodes.formats.render import format_size
from zktui.znodes.progress import DEFAULT_RATE
from zktui.znodes.transfer.diff import Difference, DifferenceKind, diff_trees, parse_side
from zktui.znodes.transfer.export_file import ExportStream, load_export, save_export
from zktui.znodes.transfer.export_format import ZnodeRecord, read_subtree


def export_tree(desk: Desk, path: str, file: str, *, acls: bool = True, without: tuple[str, ...] = ()) -> int:
    """Write an export to `file`, or to standard output if that is empty."""
    link, pace = desk.link(), desk.pace(DEFAULT_RATE, "exported" if file else "read")
    lines = ExportStream(link, path, pace, acls=acls, excluded=without)
    if file:
        saved = save_export(Path(file), lines)
        desk.quiet()
        replaced = ", which replaced the previous file" if saved.replaced else ""
        warn(
            sanitize(
                f"Exported {format_count(lines.count, 'znode')} ({format_size(pace.byte_count)}) to {saved.file}{replaced}."
            )
        )
        if saved.file != Path(file):
            warn(f"{sanitize(file)} was not replaced: it holds a complete export, and this one is incomplete.")
    else:
        for line in lines:
            desk.out.line(line.decode().removesuffix("\n"))
    if lines.unreadable:
        warn(f"ACLs forbid reading {format_count(lines.unreadable, 'znode')}. The export marks them as unread.")
    if lines.masked:
        warn(
            f"The ACL of {format_count(lines.masked, 'znode')} is masked without the admin permission and cannot be imported."
        )
    if not lines.is_complete:
        warn("For a complete export, log in with --auth SCHEME:USER.")
    return EXIT_OK if lines.is_complete else EXIT_FORBIDDEN


def diff(desk: Desk, left: str, right: str, *, acls: bool = True, unified: bool = False) -> int:
    """As diff(1): 0 where both are the same, 1 where they differ. Each side is `/path`, `MEMBER:/path` or a file."""
    with _side(desk, left, acls) as lefts, _side(desk, right, acls) as rights:
        differ = unread = False
        for each in diff_trees(lefts, rights):
            unread = unread or DifferenceKind.UNREADABLE in each.kinds
            differ = True
            _tell(desk, each, unified=unified)
        if unread:
            warn("What could not be read for its ACL may differ or not. Log in with --auth SCHEME:USER.")
            return EXIT_FORBIDDEN
        return EXIT_FAILED if differ else EXIT_OK


@contextmanager
def _side(desk: Desk, text: str, acls: bool) -> Generator[Iterable[ZnodeRecord]]:
    if (side := parse_side(text)) is not None:
        link = desk.link(side[0])
        if not link.is_read_only:
            link.sync()
        yield read_subtree(link, side[1], desk.pace(DEFAULT_RATE), acls=acls)
        return
    with load_export(text.removeprefix("file:")) as records:
        yield records


def _tell(desk: Desk, found: Difference, *, unified: bool) -> None:
    sides = (("left", found.left), ("right", found.right))
    if desk.out.json:
        values = {name: document(each, each.path, data=True) for name, each in sides if each is not None}
        desk.out.document({"path": found.path, "differs": [what.value for what in found.kinds], **values})
        return
    sign = {DifferenceKind.LEFT_ONLY: "-", DifferenceKind.RIGHT_ONLY: "+"}.get(found.kinds[0], "~")
    desk.out.line(f"{sign} {found.path}{_detail(found)}")
    if unified and DifferenceKind.DATA in found.kinds:
        one, other = (_lines(each) for _, each in sides)
        for line in difflib.unified_diff(one, other, "left", "right", lineterm=""):
            desk.out.line(f"    {line}")


def _detail(found: Difference) -> str:
    if found.left is None or found.right is None:
        return ""
    said = [
        f"{what.value} ({', '.join(_facet(each, what) for each in (found.left, found.right))})" for what in found.kinds
    ]
    return f"  {'; '.join(said)}"


def _facet(record: ZnodeRecord, what: DifferenceKind) -> str:
    if what is DifferenceKind.ACL:
        return " ".join(map(format_entry, record.acl or ()))
    if what is DifferenceKind.OWNER:
        return record.owner or "persistent"
    if what is DifferenceKind.UNREADABLE:
        return record.read_error or "read"
    return "null" if record.data is None else format_size(len(record.data))


def _lines(record: ZnodeRecord | None) -> list[str]:
    data = (record.data if record is not None else None) or b""
    return data.decode("utf-8", "backslashreplace").split("\n")
