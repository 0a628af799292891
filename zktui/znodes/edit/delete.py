"""The edit for `rm`."""

from collections.abc import Iterator

from zktui.core.interfaces.znodes import ZnodeClient, ZnodeError, ZnodeErrorReason
from zktui.util.text import format_count
from zktui.znodes.edit.operations import DeleteZnode, Edit, EditKind, PlanItem
from zktui.znodes.edit.single_znode import require_version
from zktui.znodes.errors import ChangeRefusedError
from zktui.znodes.fetch import ZnodeState, fetch_znode
from zktui.znodes.progress import Progress
from zktui.znodes.protected import RESERVED_PATH
from zktui.znodes.walk import walk


def build_delete_edit(path: str, *, recursive: bool = False, version: int | None = None) -> Edit:
    """Return an edit that deletes a znode if it has `version`. With `recursive`, its descendants are deleted too."""

    def compute_one(client: ZnodeClient, _: Progress) -> Iterator[PlanItem]:
        znode = fetch_znode(client, path)
        require_version(znode, version)
        if znode.stat.num_children:
            children = format_count(znode.stat.num_children, "child", "children")
            raise ChangeRefusedError(f"{path} has {children}.", "Use -r to delete the subtree.")
        yield from plan_deletion(znode)

    def compute_subtree(client: ZnodeClient, progress: Progress) -> Iterator[PlanItem]:
        if path == "/" and not client.chroot:
            raise ChangeRefusedError(f"/ cannot be deleted: it holds {RESERVED_PATH}, which is reserved by ZooKeeper.")
        for znode in walk(client, path, progress, acls=True):
            if znode.path == path and not znode.read_error:
                require_version(znode, version)
            yield from plan_deletion(znode)

    if recursive:
        return Edit(f"rm -r {path}", compute_subtree, EditKind.DELETE, path)
    return Edit(f"rm {path}", compute_one, EditKind.DELETE, path)


def plan_deletion(znode: ZnodeState) -> Iterator[PlanItem]:
    """Yield the deletion. An unreadable znode blocks the plan: it cannot be backed up, nor its children listed."""
    if znode.read_error:
        yield ZnodeError(znode.path, ZnodeErrorReason.NO_AUTH, "nothing was deleted")
    yield DeleteZnode(znode._replace(data=None))
