"""The edits for `cp` and `mv`, within one ensemble."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.core.interfaces.znodes import ZnodeClient, ZnodeError, ZnodeErrorReason
from zktui.znodes.edit.actions import Skip
from zktui.znodes.edit.merge import AclChoice, Pairing, Verdict, merge_znode, pair_with_targets, verdict_of
from zktui.znodes.edit.operations import DeleteZnode, Edit, PlanItem, UpdateZnode
from zktui.znodes.errors import ChangeRefused
from zktui.znodes.fetch import ZnodeState, fetch_stats
from zktui.znodes.paths import inside, moved, under
from zktui.znodes.progress import Pace
from zktui.znodes.protected import is_reserved, server_path
from zktui.znodes.transfer.export_format import to_record
from zktui.znodes.walk import walk


def copy(source: str, target: str, *, move: bool = False, overwrite: bool = False, acl: AclChoice = None) -> Edit:
    """Copy a subtree. A move deletes exactly the versions that it copies, and is refused unless it copies them all."""

    def compute(link: ZnodeClient, pace: Pace) -> Iterator[PlanItem]:
        _check_paths(link, source, target, move=move, overwrite=overwrite)
        znodes = walk(link, source, pace, values=True, acls=True)
        records = (to_record(znode, under(znode.path, source)) for znode in znodes)
        for pairing in pair_with_targets(link, target, records, pace):
            source_path = moved(pairing.source.path, source)
            if move:
                yield _delete_source(source_path, pairing)
            if pairing.exclusion:
                yield Skip(source_path, pairing.exclusion)
                continue
            operation = merge_znode(pairing, acl)
            if move and isinstance(operation, UpdateZnode):
                yield operation._replace(holds_copy=True)
            elif verdict_of(operation) is not Verdict.SAME:
                yield operation

    return Edit(f"{'mv' if move else 'cp'} {source} {target}", compute, advances_counters=True)


def _check_paths(link: ZnodeClient, source: str, target: str, *, move: bool, overwrite: bool) -> None:
    if inside(target, source) or (move and inside(source, target)):
        raise ChangeRefused(f"The source {source} and the target {target} overlap.", "Choose a separate target.")
    if is_reserved(link.chroot, target):
        reserved = server_path(link.chroot, target)
        raise ChangeRefused(f"{reserved} is reserved by ZooKeeper and cannot be changed.", "Choose another target.")
    if not overwrite and fetch_stats(link, [target])[0] is not None:
        raise ChangeRefused(f"{target} already exists.", "Use --overwrite to write over it.")


def _delete_source(path: str, pairing: Pairing) -> DeleteZnode:
    source, target = pairing.source, pairing.target
    if source.problem:
        raise ZnodeError(path, ZnodeErrorReason.NO_AUTH, "nothing was moved")
    if pairing.exclusion:
        raise ChangeRefused(
            f"{path} cannot be moved to {pairing.path}: it is {pairing.exclusion}.", "A copy would leave it out."
        )
    if target is not None and target.stat.ephemeral_owner:
        raise ChangeRefused(f"{pairing.path} is ephemeral, so the data of {path} would be lost with its session.")
    assert source.stat is not None
    return DeleteZnode(ZnodeState(path, source.stat, acl=source.acl))
