"""Edits for `set`, `create` and `acl`."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.core.interfaces.znodes import AclEntry, ZnodeClient, ZnodeError, ZnodeErrorReason
from zktui.core.zookeeper.types import Stat
from zktui.znodes.acl import OPEN, format_acl, is_same
from zktui.znodes.edit.operations import CreateZnode, Edit, Failure, PlanItem, UpdateZnode
from zktui.znodes.errors import ChangeRefused
from zktui.znodes.fetch import ZnodeState, fetch_acls, fetch_stats, fetch_znode
from zktui.znodes.progress import Pace
from zktui.znodes.protected import reserved_roots
from zktui.znodes.walk import walk


def set_data(path: str, data: bytes | None, *, version: int | None = None, seen: Stat | None = None) -> Edit:
    """Replace the data, provided that the znode has `version`, or is still the one that was `seen`."""

    def compute(link: ZnodeClient, _: Pace) -> Iterator[PlanItem]:
        current = fetch_znode(link, path)
        require_version(current, version)
        if seen is not None and current.stat.mzxid != seen.mzxid:
            raise ZnodeError(path, ZnodeErrorReason.BAD_VERSION)
        if current.data != data:
            yield UpdateZnode(current, writes=True, data=data)

    return Edit(f"set {path}", compute)


def create(znode: CreateZnode, *, parents: bool = False) -> Edit:
    """Create a znode. With `parents`, missing ancestors are created with the same ACL."""

    def compute(link: ZnodeClient, _: Pace) -> Iterator[PlanItem]:
        if not znode.mode.is_sequential and fetch_stats(link, [znode.path])[0] is not None:
            yield Failure(ZnodeError(znode.path, ZnodeErrorReason.NODE_EXISTS))
        if parents:
            yield from create_parents(link, znode.path, znode.acl)
        yield znode

    return Edit(f"create {znode.path}", compute)


def set_acl(path: str, acl: tuple[AclEntry, ...], *, recursive: bool = False, seen: Stat | None = None) -> Edit:
    """Replace the ACL wherever it differs, provided that the ACL of `path` is still the one that was `seen`."""

    def compute(link: ZnodeClient, pace: Pace) -> Iterator[PlanItem]:
        without = reserved_roots(link.chroot) if path == "/" and not link.chroot else ()
        znodes = walk(link, path, pace, acls=True, without=without) if recursive else fetch_acls(link, [path])
        for znode in znodes:
            if znode is None or znode.acl is None:
                raise (
                    ZnodeError(path, ZnodeErrorReason.NO_NODE)
                    if znode is None
                    else ZnodeError(znode.path, ZnodeErrorReason.NO_AUTH)
                )
            if znode.problem and znode.stat.num_children:
                raise ZnodeError(
                    znode.path, ZnodeErrorReason.NO_AUTH, "its children cannot be listed; change its own ACL first"
                )
            if seen is not None and znode.path == path and _acl_version(znode.stat) != _acl_version(seen):
                raise ZnodeError(path, ZnodeErrorReason.BAD_VERSION)
            if not is_same(znode.acl, acl):
                yield UpdateZnode(znode, acl=acl)

    return Edit(f"acl {path} {format_acl(acl)}", compute)


def create_parents(link: ZnodeClient, path: str, acl: tuple[AclEntry, ...] = OPEN) -> list[CreateZnode]:
    """Return the operations that create the missing ancestors of `path`."""
    names = path.split("/")[1:-1]
    ancestors = ["/" + "/".join(names[:depth]) for depth in range(len(names) + 1)] if path != "/" else []
    existing = fetch_stats(link, ancestors)
    return [CreateZnode(parent, None, acl) for parent, znode in zip(ancestors, existing, strict=True) if znode is None]


def require_version(znode: ZnodeState, version: int | None) -> None:
    if version is not None and znode.stat.version != version:
        raise ChangeRefused(f"{znode.path} has version {znode.stat.version}, not {version}.", "Read it again.")


def _acl_version(stat: Stat) -> tuple[int, int]:
    return stat.czxid, stat.aversion
