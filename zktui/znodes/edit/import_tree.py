"""The edit for `import`."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from zktui.core.interfaces.znodes import ZnodeClient
from zktui.util.text import format_count
from zktui.znodes.acl import OPEN
from zktui.znodes.disk_map import PathStore
from zktui.znodes.edit.actions import Skip
from zktui.znodes.edit.basic import create_parents
from zktui.znodes.edit.delete import delete_znode
from zktui.znodes.edit.merge import AclChoice, Verdict, import_acl_choice, merge_znode, pair_with_targets, verdict_of
from zktui.znodes.edit.operations import Blocker, Edit, PlanItem
from zktui.znodes.errors import ChangeRefused
from zktui.znodes.fetch import fetch_stats
from zktui.znodes.paths import inside, moved, steps, under
from zktui.znodes.progress import Pace
from zktui.znodes.protected import reserved_roots
from zktui.znodes.transfer.export_format import Record
from zktui.znodes.walk import walk


class ImportOptions(NamedTuple):
    overwrite: bool = False
    delete: bool = False
    """Also delete the znodes that the export does not have."""
    parents: bool = False
    only: tuple[str, ...] = ()
    acl: AclChoice = None


def import_tree(
    top: str, records: PathStore[Record], options: ImportOptions, on_verdict: Callable[[str, Verdict], None]
) -> Edit:
    """Put an export below `top`. `on_verdict` is called for each record while the plan is made."""

    def compute(link: ZnodeClient, pace: Pace) -> Iterator[PlanItem]:
        yield from _merge(link, top, records, options, on_verdict, pace)
        if options.delete and fetch_stats(link, [top])[0] is not None:
            yield from _delete_surplus(link, top, records, pace)

    return Edit(f"import {top}", compute, advances_counters=True)


def _merge(
    link: ZnodeClient,
    top: str,
    records: PathStore[Record],
    options: ImportOptions,
    on_verdict: Callable[[str, Verdict], None],
    pace: Pace,
) -> Iterator[PlanItem]:
    roots = options.only or (top,)
    selected = (record for record in records if any(inside(moved(record.path, top), root) for root in roots))
    created_root, parents, conflicts = "", set[str](), 0
    for pairing in pair_with_targets(link, top, selected, pace):
        path = pairing.path
        if pairing.exclusion:
            on_verdict(path, Verdict.LEFT_OUT)
            yield Skip(path, pairing.exclusion)
            continue
        operation = merge_znode(pairing, options.acl or import_acl_choice(pairing))
        verdict = verdict_of(operation)
        on_verdict(path, verdict)
        conflicts += verdict is Verdict.CONFLICT
        if options.parents and verdict is Verdict.CREATE and not (created_root and inside(path, created_root)):
            created_root = path
            if path == top or path in roots:
                for parent in create_parents(link, path, options.acl if isinstance(options.acl, tuple) else OPEN):
                    if parent.path not in parents:
                        parents.add(parent.path)
                        yield parent
        if verdict is not Verdict.SAME:
            yield operation
    if conflicts and not options.overwrite:
        message = f"{format_count(conflicts, 'znode')} would get other data or another ACL."
        yield Blocker(ChangeRefused(message, "Use --overwrite to replace them; a backup is kept."))


def _delete_surplus(link: ZnodeClient, top: str, records: Iterable[Record], pace: Pace) -> Iterator[PlanItem]:
    """Delete each znode that is not in the export, not above one that is, and not below one that it could not read."""
    remaining = iter(records)
    record = next(remaining, None)
    if record is None:
        return
    unread = ""
    for znode in walk(link, top, pace, acls=True, without=reserved_roots(link.chroot)):
        path = under(znode.path, top)
        while record is not None and steps(record.path) < steps(path):
            record = next(remaining, None)
        if unread and inside(path, unread):
            continue
        if record is None or not inside(record.path, path):
            yield from delete_znode(znode)
        elif record.path == path and record.problem:
            unread = path
