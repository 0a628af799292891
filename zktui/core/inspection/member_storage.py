"""Decides whether a member's data directories have room for its next start or election.

A server writes a snapshot when it starts and when it becomes the leader, and exits if it cannot. Members with equal
volumes fill up equally, so an ensemble that serves well can be lost in a single election.
"""

from collections.abc import Iterable

from msgspec import Struct

from zktui.core.zookeeper.types import Disk, MemberReport, MemberStorage
from zktui.util.text import format_size

RESERVE_BYTES = 64 << 20
"""The space that a new transaction log takes, which is ZooKeeper's default preAllocSize."""
NO_EXEC_REASON = "no permission for pods/exec"


class Shortage(Struct, frozen=True):
    """A data directory with less free space than its server needs at the next start or election."""

    disk: Disk
    needed: int

    def describe(self, verb: str = "needs") -> str:
        return f"{format_size(self.disk.free)} free in {self.disk.path}, {verb} {format_size(self.needed)}"


def find_data_size(reports: Iterable[MemberReport], inspections: Iterable[MemberStorage] = ()) -> int | None:
    """Return `zk_approximate_data_size`, if any member reports it. All members hold the same tree."""
    sizes = [report.detail.data_bytes for report in reports if report.detail is not None]
    sizes += (storage.data_bytes for storage in inspections)
    return max((size for size in sizes if size is not None), default=None)


def find_shortage(storage: MemberStorage, data_bytes: int | None) -> Shortage | None:
    """Return the directory that lacks room for the next snapshot and a new log, if any.

    The newest snapshot can be far smaller than the tree. A compressed one always is, so the tree then proves nothing.
    """
    tree_bytes = 0 if storage.is_compressed else (data_bytes or 0)
    return _find_shortage(storage, max(storage.snapshot_bytes, tree_bytes))


def find_possible_shortage(storage: MemberStorage, data_bytes: int | None) -> Shortage | None:
    """Return the directory that lacks room if everything that was logged since the snapshot has grown the tree."""
    grown = storage.snapshot_bytes + storage.later_log_bytes
    return _find_shortage(storage, grown if data_bytes is None else min(grown, data_bytes))


def _find_shortage(storage: MemberStorage, next_snapshot: int) -> Shortage | None:
    needs = ((storage.data, next_snapshot + RESERVE_BYTES), (storage.log, RESERVE_BYTES))
    for disk, needed in needs:
        if disk is not None and disk.free < needed:
            return Shortage(disk, needed)
    return None
