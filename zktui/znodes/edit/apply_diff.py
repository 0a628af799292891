"""The edit that applies chosen differences from another subtree, member, ensemble or export."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from zktui.core.interfaces.znodes import ZnodeClient
from zktui.util.text import format_size
from zktui.znodes.acl import is_masked
from zktui.znodes.edit.merge import MergePair, choose_import_acl, merge_znode
from zktui.znodes.edit.operations import DeleteZnode, Edit, EditKind, PlanItem
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.paths import get_parent_path, is_within, to_absolute
from zktui.znodes.progress import Progress
from zktui.znodes.protected import is_reserved
from zktui.znodes.transfer.diff import Difference, DifferenceKind, diff_trees
from zktui.znodes.transfer.export_format import ZnodeRecord

# The limits on the differences that are kept in memory for the user to choose from.
MAX_DIFFERENCES = 5_000
MAX_DIFFERENCE_BYTES = 64 << 20


@dataclass(slots=True)
class Comparison:
    """The differences between the local subtree (left) and the other side (right)."""

    root: str
    chroot: str
    differences: list[Difference] = field(default_factory=list[Difference])
    same_count: int = 0
    is_complete: bool = True


def gather_differences(
    root: str, chroot: str, local: Iterable[ZnodeRecord], other: Iterable[ZnodeRecord]
) -> Comparison:
    comparison = Comparison(root, chroot)
    size = 0

    def count_local() -> Iterator[ZnodeRecord]:
        for record in local:
            comparison.same_count += 1
            yield record

    for difference in diff_trees(count_local(), other):
        if difference.left is not None:
            comparison.same_count -= 1
        size += sum(len(side.data or b"") for side in (difference.left, difference.right) if side is not None)
        if len(comparison.differences) == MAX_DIFFERENCES or size > MAX_DIFFERENCE_BYTES:
            comparison.is_complete = False
            break
        comparison.differences.append(difference)
    return comparison


def find_obstacles(comparison: Comparison) -> dict[str, str]:
    """Return the reason for each difference that cannot be applied, by its path."""
    reasons: dict[str, str] = {}
    unreadable_path: str | None = None
    for difference in comparison.differences:
        path = difference.path
        left = difference.left
        right = difference.right
        sides = [side for side in (left, right) if side is not None]

        # A znode below an unreadable one only seems to be missing.
        if unreadable_path and is_within(path, unreadable_path):
            reasons[path] = DifferenceKind.UNREADABLE
        elif any(side.read_error for side in sides):
            reasons[path] = DifferenceKind.UNREADABLE
            unreadable_path = path
        elif any(side.owner for side in sides):
            reasons[path] = "ephemeral"
        elif is_reserved(comparison.chroot, to_absolute(path, comparison.root)):
            reasons[path] = "reserved by ZooKeeper"
        elif right is not None and is_masked(right.acl) and (left is None or DifferenceKind.ACL in difference.kinds):
            reasons[path] = "masked ACL"
    return reasons


def find_selection_error(comparison: Comparison, chosen: Collection[str]) -> str:
    """Return why exactly these differences cannot be applied, or ""."""
    if not comparison.is_complete:
        limits = f"over {MAX_DIFFERENCES:,}, or {format_size(MAX_DIFFERENCE_BYTES)}"
        return f"Too many differences to select from ({limits})."

    by_path = {difference.path: difference for difference in comparison.differences}
    obstacles = find_obstacles(comparison)
    for path in by_path:
        parent = by_path.get(get_parent_path(path))
        full_path = to_absolute(path, comparison.root)
        if path in chosen and path in obstacles:
            return f"{full_path} cannot be changed ({obstacles[path]})."
        if parent is not None:
            is_parent_missing = parent.left is None and parent.path not in chosen
            is_parent_deleted = parent.right is None and parent.path in chosen
            if is_parent_missing and path in chosen:
                return f"{full_path} needs its parent. Select it too."
            if is_parent_deleted and path not in chosen:
                return f"{get_parent_path(full_path)} cannot be deleted without {full_path}. Select it too."
    return ""


def build_diff_edit(root: str, chosen: Sequence[Difference]) -> Edit:
    """Return an edit that makes the local side equal to the other, if it is unchanged since the comparison."""

    def compute(_client: ZnodeClient, _progress: Progress) -> Iterator[PlanItem]:
        for difference in chosen:
            path = to_absolute(difference.path, root)
            left = difference.left
            right = difference.right
            local = None if left is None or left.stat is None else ZnodeState(path, left.stat, left.data, left.acl)
            if right is not None:
                pair = MergePair(path, right, local)
                yield merge_znode(pair, choose_import_acl(pair))
            elif local is not None:
                yield DeleteZnode(local._replace(data=None))

    return Edit(f"import {root}", compute, EditKind.IMPORT, root, advances_counters=True)
