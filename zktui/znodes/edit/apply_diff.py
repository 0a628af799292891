"""The edit that applies chosen differences from another subtree, member, ensemble or export."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from zktui.core.interfaces.znodes import ZnodeClient
from zktui.znodes.acl import is_masked
from zktui.znodes.edit.merge import Pairing, import_acl_choice, merge_znode
from zktui.znodes.edit.operations import DeleteZnode, Edit, PlanItem
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.paths import inside, moved, parent_of
from zktui.znodes.progress import Pace
from zktui.znodes.protected import is_reserved
from zktui.znodes.transfer.diff import Difference, Differs, compare
from zktui.znodes.transfer.export_format import Record

MAX_DIFFERENCES, MAX_BYTES = 5_000, 64 << 20
"""Limits on what is kept in memory to choose from."""


@dataclass(slots=True)
class Comparison:
    """The differences between the local subtree (left) and the other side (right)."""

    top: str
    chroot: str
    differences: list[Difference] = field(default_factory=list[Difference])
    same: int = 0
    is_complete: bool = True


def gather_differences(top: str, chroot: str, local: Iterable[Record], other: Iterable[Record]) -> Comparison:
    comparison, size = Comparison(top, chroot), 0

    def count_local() -> Iterator[Record]:
        for record in local:
            comparison.same += 1
            yield record

    for difference in compare(count_local(), other):
        comparison.same -= difference.left is not None
        size += sum(len(side.data or b"") for side in (difference.left, difference.right) if side is not None)
        if len(comparison.differences) == MAX_DIFFERENCES or size > MAX_BYTES:
            comparison.is_complete = False
            break
        comparison.differences.append(difference)
    return comparison


def find_obstacles(comparison: Comparison) -> dict[str, str]:
    """Return the reason for each difference that cannot be applied, by its path."""
    reasons: dict[str, str] = {}
    unread = ""
    for difference in comparison.differences:
        path, left, right = difference.path, difference.left, difference.right
        sides = [side for side in (left, right) if side is not None]
        if unread and inside(path, unread):  # a znode below an unreadable one only seems to be missing
            reasons[path] = Differs.UNREAD
        elif any(side.problem for side in sides):
            reasons[path], unread = Differs.UNREAD, path
        elif any(side.owner for side in sides):
            reasons[path] = "ephemeral"
        elif is_reserved(comparison.chroot, moved(path, comparison.top)):
            reasons[path] = "reserved by ZooKeeper"
        elif right is not None and is_masked(right.acl) and (left is None or Differs.ACL in difference.what):
            reasons[path] = "masked ACL"
    return reasons


def selection_problem(comparison: Comparison, chosen: Collection[str]) -> str:
    """Return why exactly these differences cannot be applied, or ""."""
    if not comparison.is_complete:
        return f"There are too many differences to choose from (over {MAX_DIFFERENCES:,}, or {MAX_BYTES >> 20} MB)."
    by_path = {difference.path: difference for difference in comparison.differences}
    obstacles = find_obstacles(comparison)
    for path in by_path:
        parent, full_path = by_path.get(parent_of(path)), moved(path, comparison.top)
        if path in chosen and path in obstacles:
            return f"{full_path} cannot be changed ({obstacles[path]})."
        if parent is not None and parent.left is None and path in chosen and parent.path not in chosen:
            return f"{full_path} needs its parent. Choose that too."
        if parent is not None and parent.right is None and parent.path in chosen and path not in chosen:
            return f"{parent_of(full_path)} cannot be deleted without {full_path}. Choose that too."
    return ""


def apply_diff(top: str, chosen: Sequence[Difference]) -> Edit:
    """Make the local side equal to the other one, provided that it is still as it was compared."""

    def compute(_link: ZnodeClient, _pace: Pace) -> Iterator[PlanItem]:
        for difference in chosen:
            path, left, right = moved(difference.path, top), difference.left, difference.right
            local = None if left is None or left.stat is None else ZnodeState(path, left.stat, left.data, left.acl)
            if right is not None:
                pairing = Pairing(path, right, local)
                yield merge_znode(pairing, import_acl_choice(pairing))
            elif local is not None:
                yield DeleteZnode(local._replace(data=None))

    return Edit(f"import {top}", compute, advances_counters=True)
