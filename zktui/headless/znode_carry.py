"""`zktui znode export|import|diff`: subtrees in files, and what differs."""

from __future__ import annotations

import difflib
from collections import Counter
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from itertools import chain
from pathlib import Path

from zktui.core.frozen import frozen
from zktui.core.ports.znodes import Create
from zktui.core.text import count, printable
from zktui.errors import EXIT_BLOCKED, EXIT_DONE, EXIT_FAILED, EXIT_FORBIDDEN, Blocked
from zktui.headless.output import warn
from zktui.headless.znode import Desk
from zktui.headless.znode_change import Sure, edit, guard, say, show
from zktui.headless.znode_print import document
from zktui.znodes.acls import OPEN, told
from zktui.znodes.change import Editor, missing_parents
from zktui.znodes.compare import Difference, Differs, compare, side_of
from zktui.znodes.files import Export, opened, save
from zktui.znodes.guard import OWN, whose
from zktui.znodes.importing import Planned, Verdict, acl_changes, changes, preview
from zktui.znodes.pace import RATE
from zktui.znodes.paths import inside, moved
from zktui.znodes.records import Record, export
from zktui.znodes.removal import Removal, surplus
from zktui.znodes.text import size

_SHOWN = 20


def export_tree(desk: Desk, path: str, file: str, *, acls: bool = True, without: tuple[str, ...] = ()) -> int:
    """To standard output, or a file, which appears whole or not at all. ZooKeeper's own znodes are left out."""
    link, pace = desk.link(), desk.pace(RATE, "exported" if file else "read")
    written = Export(link, path, pace, acls=acls, without=without)
    if file:
        save(Path(file), written)
        desk.quiet()
        warn(f"{count(written.count, 'znode')}, {size(pace.size)} of data in {printable(file)}.")
    else:
        for line in written:
            desk.out.line(line.decode().removesuffix("\n"))
    if unread := written.unread:
        warn(f"{count(unread, 'znode')} could not be read for their ACLs, and are in the export as such.")
    return EXIT_FORBIDDEN if unread else EXIT_DONE


@frozen
class Importing:
    overwrite: bool = False
    delete: bool = False
    """Also what the export does not have."""
    parents: bool = False
    only: tuple[str, ...] = ()


def import_tree(desk: Desk, path: str, file: str, how: Importing, sure: Sure) -> int:
    """Previewed first: nothing is changed before the file was read to its end."""
    link = desk.link()
    with opened(file) as source:

        def planned() -> Iterator[Planned]:
            records = (record for record in source() if _chosen(moved(record.path, path), how.only))
            return preview(link, path, records, desk.pace(RATE))

        found, protected = Counter[Verdict](), list[str]()
        for each in planned():
            found[each.verdict] += 1
            _show(desk, each, found[each.verdict])
            if each.verdict is Verdict.CONFLICT and whose(each.path):
                protected.append(each.path)
        _sum_up(desk, found)
        conflicts = found[Verdict.CONFLICT]
        extra = Removal(path)
        if how.delete and found[Verdict.SAME] + conflicts:
            extra = surplus(path, export(link, path, desk.pace(RATE), acls=False, without=(OWN,)), source())
            desk.quiet()
            show(desk, link, extra, sure)
        if sure.plan:
            return EXIT_BLOCKED if conflicts else EXIT_DONE
        if conflicts and not how.overwrite:
            why = f"{count(conflicts, 'znode')} would get other data or another ACL."
            raise Blocked(why, "Nothing was changed. --overwrite does it, and saves first what is there.")
        guard([*protected, *extra.protected], sure)
        todo = found[Verdict.CREATE] + conflicts + len(extra.paths)
        if not todo or not desk.ask(f"Type {printable(path)} to make this so:", sure.yes, path):
            desk.out.line("Nothing was changed.")
            return EXIT_DONE
        above = [Create(each, None, OPEN) for each in missing_parents(link, path)] if how.parents else []

        def put(editor: Editor) -> None:
            editor.apply(chain(above, changes(planned(), overwrite=how.overwrite)))
            if conflicts and editor.account.error is None:
                editor.set_acls(acl_changes(planned()))
            if editor.account.error is None:
                editor.apply(extra.changes())

        account = edit(desk, link, f"import {path}", put)
        return say(desk, account, f"{count(account.made, 'change')} made below {path}")


def _chosen(path: str, only: tuple[str, ...]) -> bool:
    return not only or any(inside(path, each) for each in only)


def _show(desk: Desk, planned: Planned, number: int) -> None:
    """In JSON all of them, in text some of each sort that matters."""
    if desk.out.json:
        desk.out.document({"path": planned.path, "verdict": planned.verdict.value})
    elif planned.verdict in (Verdict.CONFLICT, Verdict.LEFT_OUT) and number <= _SHOWN:
        desk.out.line(f"{planned.verdict.value}: {planned.path}")


def _sum_up(desk: Desk, found: Counter[Verdict]) -> None:
    desk.quiet()
    if not desk.out.json:
        desk.out.line(", ".join(f"{found[verdict]:,} {verdict.value}" for verdict in Verdict))


def diff(desk: Desk, left: str, right: str, *, acls: bool = True, unified: bool = False) -> int:
    """As diff(1): 0 where both are the same, 1 where they differ. Each side is `/path`, `MEMBER:/path` or a file."""
    with _side(desk, left, acls) as lefts, _side(desk, right, acls) as rights:
        differ = unread = False
        for each in compare(lefts, rights):
            unread = unread or Differs.UNREAD in each.what
            differ = True
            _tell(desk, each, unified=unified)
        if unread:
            warn("What could not be read for its ACL may differ or not. Log in with --auth SCHEME:USER.")
            return EXIT_FORBIDDEN
        return EXIT_FAILED if differ else EXIT_DONE


@contextmanager
def _side(desk: Desk, text: str, acls: bool) -> Generator[Iterator[Record]]:
    if (side := side_of(text)) is not None:
        link = desk.link(side[0])
        if not link.read_only:
            link.sync()
        yield export(link, side[1], desk.pace(RATE), acls=acls, without=(OWN,))
        return
    with opened(text.removeprefix("file:")) as source:
        yield source()


def _tell(desk: Desk, found: Difference, *, unified: bool) -> None:
    sides = (("left", found.left), ("right", found.right))
    if desk.out.json:
        values = {name: document(each, each.path, data=True) for name, each in sides if each is not None}
        desk.out.document({"path": found.path, "differs": [what.value for what in found.what], **values})
        return
    sign = {Differs.LEFT: "-", Differs.RIGHT: "+"}.get(found.what[0], "~")
    desk.out.line(f"{sign} {found.path}{_detail(found)}")
    if unified and Differs.DATA in found.what:
        one, other = (_lines(each) for _, each in sides)
        for line in difflib.unified_diff(one, other, "left", "right", lineterm=""):
            desk.out.line(f"    {line}")


def _detail(found: Difference) -> str:
    if found.left is None or found.right is None:
        return ""
    said = [
        f"{what.value} ({', '.join(_facet(each, what) for each in (found.left, found.right))})" for what in found.what
    ]
    return f"  {'; '.join(said)}"


def _facet(record: Record, what: Differs) -> str:
    if what is Differs.ACL:
        return " ".join(map(told, record.acl or ()))
    if what is Differs.OWNER:
        return record.owner or "persistent"
    if what is Differs.UNREAD:
        return record.problem or "read"
    return "null" if record.data is None else size(len(record.data))


def _lines(record: Record | None) -> list[str]:
    data = (record.data if record is not None else None) or b""
    return data.decode("utf-8", "backslashreplace").split("\n")
