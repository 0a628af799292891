"""The edit for `rm`."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.core.interfaces.znodes import ZnodeClient, ZnodeError, ZnodeErrorReason
from zktui.util.text import format_count
from zktui.znodes.edit.basic import require_version
from zktui.znodes.edit.operations import Blocker, DeleteZnode, Edit, PlanItem
from zktui.znodes.errors import ChangeRefused
from zktui.znodes.fetch import ZnodeState, fetch_znode
from zktui.znodes.progress import Pace
from zktui.znodes.protected import RESERVED
from zktui.znodes.walk import walk


def delete(path: str, *, recursive: bool = False, version: int | None = None) -> Edit:
    """Delete a znode, provided that it has `version`. With `recursive`, its descendants are deleted too."""

    def compute_one(link: ZnodeClient, _: Pace) -> Iterator[PlanItem]:
        znode = fetch_znode(link, path)
        require_version(znode, version)
        if znode.stat.num_children:
            children = format_count(znode.stat.num_children, "child", "children")
            raise ChangeRefused(f"{path} has {children}.", "Use -r to delete the subtree.")
        yield from delete_znode(znode)

    def compute_subtree(link: ZnodeClient, pace: Pace) -> Iterator[PlanItem]:
        if path == "/" and not link.chroot:
            raise ChangeRefused(f"/ cannot be deleted: it holds {RESERVED}, which is reserved by ZooKeeper.")
        for znode in walk(link, path, pace, acls=True):
            if znode.path == path and not znode.problem:
                require_version(znode, version)
            yield from delete_znode(znode)

    return Edit(f"rm -r {path}", compute_subtree) if recursive else Edit(f"rm {path}", compute_one)


def delete_znode(znode: ZnodeState) -> Iterator[PlanItem]:
    """Yield the deletion. An unreadable znode blocks the plan: it cannot be backed up, nor its children listed."""
    if znode.problem:
        yield Blocker(ZnodeError(znode.path, ZnodeErrorReason.NO_AUTH, "nothing was deleted"))
    yield DeleteZnode(znode._replace(data=None))
