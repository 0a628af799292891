"""The edit for `undo`: it returns each znode of a backup to its earlier state, unless it has been changed since."""

from collections.abc import Iterator
from contextlib import ExitStack
from functools import cached_property

from zktui.core.interfaces.znodes import AclEntry, ZnodeClient
from zktui.znodes.acl import OPEN_ACL, is_masked, is_same_acl
from zktui.znodes.edit.actions import ChangeKind, SkippedZnode
from zktui.znodes.edit.backup import (
    UNDO_PREFIX,
    Backup,
    BackupEntry,
    fingerprint_acl,
    fingerprint_data,
    list_backups,
    read_entries,
)
from zktui.znodes.edit.operations import CreateZnode, DeleteZnode, Edit, EditKind, PlanItem, UpdateZnode
from zktui.znodes.errors import ChangeRefusedError
from zktui.znodes.fetch import ZnodeState, batched, fetch_znodes
from zktui.znodes.path_store import PathStore
from zktui.znodes.paths import find_path_error
from zktui.znodes.progress import Progress
from zktui.znodes.protected import protection_reason
from zktui.znodes.transfer.export_format import ZnodeRecord

ZnodeHistory = list[BackupEntry]
"""The backup entries of one change for one znode, in order."""

_CHANGED_REASON = "it was modified after the change"


def build_undo_edit(backup: Backup, acl_for_masked: tuple[AclEntry, ...] | None = None) -> Edit:
    """Return an edit that reverses a backup.

    A znode whose ACL was saved masked is restored only with `acl_for_masked`.
    """

    def compute(client: ZnodeClient, progress: Progress) -> Iterator[PlanItem]:
        if backup.ensemble_id != client.ensemble_id:
            raise ChangeRefusedError(
                f"Change {backup.id} was made on {backup.ensemble_id}, but you are connected to {client.ensemble_id}."
            )
        with ExitStack() as stores:
            yield from _UndoPlanner(backup, acl_for_masked, client, stores).run(progress)

    return Edit(UNDO_PREFIX + backup.description, compute, EditKind.UNDO, advances_counters=True, undoes=backup)


class _UndoPlanner:
    def __init__(
        self, backup: Backup, acl_for_masked: tuple[AclEntry, ...] | None, client: ZnodeClient, stores: ExitStack
    ) -> None:
        self._backup = backup
        self._acl_for_masked = acl_for_masked
        self._client = client
        self._stores = stores
        self._moved_protected: set[str] = set()
        """The kinds of protected znode that the change deleted. Removing their copies only moves them back."""

    def run(self, progress: Progress) -> Iterator[PlanItem]:
        histories = self._stores.enter_context(PathStore[ZnodeHistory]())
        for entry in read_entries(self._backup):
            progress.raise_if_stopped()
            if isinstance(entry, SkippedZnode):
                yield entry
            elif find_path_error(entry.path):
                yield SkippedZnode(entry.path, "its sequential name is unknown")
            elif not histories.add(entry.path, [entry]):
                earlier = histories.get(entry.path) or ()
                histories.put(entry.path, [*earlier, entry])
            if isinstance(entry, BackupEntry) and entry.action is ChangeKind.DELETE:
                self._moved_protected.add(protection_reason(self._client.chroot, entry.path))

        for batch in batched(histories, _estimate_memory):
            znodes = fetch_znodes(self._client, [history[0].path for history in batch])
            for history, znode in zip(batch, znodes, strict=True):
                result = self._reverse(history, znode)
                if isinstance(result, str):
                    yield SkippedZnode(history[0].path, result)
                elif result is not None:
                    yield result
            progress.advance(len(batch), last_path=batch[-1][0].path)

    def _reverse(self, history: ZnodeHistory, znode: ZnodeState | None) -> PlanItem | str | None:
        """Return the operation, the reason for skipping the znode, or None if it is already in its earlier state."""
        if history[0].action is ChangeKind.CREATE:
            return None if znode is None else self._remove(history, znode)
        if history[-1].action is ChangeKind.DELETE:
            return self._recreate(history, znode)
        if znode is None:
            return "it was deleted after the change"
        return self._revert(history, znode)

    def _remove(self, history: ZnodeHistory, znode: ZnodeState) -> DeleteZnode | str:
        if znode.read_error:
            return znode.read_error
        if not self._is_created_by_zktui(history, znode) or not _has_data_left_by(history, znode):
            return _CHANGED_REASON
        reason = protection_reason(self._client.chroot, znode.path)
        return DeleteZnode(znode._replace(data=None), skip_protection=reason in self._moved_protected)

    def _recreate(self, history: ZnodeHistory, znode: ZnodeState | None) -> CreateZnode | str | None:
        deleted = _get_previous(history[-1])
        if znode is not None:
            if znode.read_error:
                return znode.read_error
            return None if znode.data == deleted.data else "it was recreated after the change"

        if deleted.owner:
            return f"it was ephemeral, and only session {deleted.owner} can create it"
        acl = self._get_original_acl(history[0])
        return acl if isinstance(acl, str) else CreateZnode(deleted.path, deleted.data, acl)

    def _revert(self, history: ZnodeHistory, znode: ZnodeState) -> UpdateZnode | str | None:
        writes = [entry for entry in history if entry.action is ChangeKind.WRITE]
        acl_changes = [entry for entry in history if entry.action is ChangeKind.ACL]
        if znode.acl is None or (writes and znode.read_error):
            return znode.read_error

        data = _get_previous(writes[0]).data if writes else None
        restores_data = bool(writes) and data != znode.data
        if restores_data and not _has_data_left_by(history, znode):
            return _CHANGED_REASON

        acl = self._get_original_acl(acl_changes[0]) if acl_changes else znode.acl
        if isinstance(acl, str):
            return acl
        restores_acl = not is_same_acl(acl, znode.acl)
        if restores_acl and not _has_acl_left_by(acl_changes, znode):
            return "its ACL was modified after the change"

        if not restores_data and not restores_acl:
            return None
        return UpdateZnode(
            znode,
            writes_data=restores_data,
            data=data if restores_data else None,
            acl=acl if restores_acl else None,
            skip_protection=True,
        )

    def _get_original_acl(self, entry: BackupEntry) -> tuple[AclEntry, ...] | str:
        """Return the ACL to restore, or the reason why there is none."""
        acl = _get_previous(entry).acl or OPEN_ACL
        if not is_masked(acl):
            return acl
        return self._acl_for_masked or f"its ACL was masked; to restore it, run undo {self._backup.id} with --acl"

    def _is_created_by_zktui(self, history: ZnodeHistory, znode: ZnodeState) -> bool:
        """Return whether this is the znode that the change created, or the one that a later undo put in its place."""
        revision = history[0].revision
        stat = znode.stat
        if not revision:  # the reply was lost, or had no stat
            own_writes = sum(entry.action is ChangeKind.WRITE for entry in history)
            return not stat.ephemeral_owner and stat.version <= own_writes
        return revision in (stat.czxid, stat.mzxid) or self._restored_later.get(znode.path) == stat.czxid

    @cached_property
    def _restored_later(self) -> PathStore[int]:
        """The czxid of each znode that a later undo has recreated."""
        czxids = self._stores.enter_context(PathStore[int]())
        state_dir = self._backup.file.parents[1]
        for undo in filter(self._is_later_undo, list_backups(state_dir)):
            for entry in read_entries(undo):
                if isinstance(entry, BackupEntry) and entry.action is ChangeKind.CREATE and entry.revision:
                    czxids.add(entry.path, entry.revision)
        return czxids

    def _is_later_undo(self, other: Backup) -> bool:
        is_same_ensemble = other.ensemble_id == self._backup.ensemble_id
        return other.is_undo and is_same_ensemble and other.created_at > self._backup.created_at


def _get_previous(entry: BackupEntry) -> ZnodeRecord:
    assert entry.previous is not None, "every undo entry except a create has the previous znode"
    return entry.previous


def _has_data_left_by(history: ZnodeHistory, znode: ZnodeState) -> bool:
    fingerprint = fingerprint_data(znode.data)
    return any(entry.fingerprint == fingerprint for entry in history if entry.action is not ChangeKind.ACL)


def _has_acl_left_by(changes: ZnodeHistory, znode: ZnodeState) -> bool:
    fingerprint = fingerprint_acl(znode.acl or ())
    for entry in changes:
        if entry.fingerprint == fingerprint:
            return True
        # The server expands an `auth` entry and may mask a digest, so then only the version can be compared.
        is_incomparable = "auth:" in entry.fingerprint or is_masked(znode.acl)
        if is_incomparable and entry.revision == znode.stat.aversion:
            return True
    return False


def _estimate_memory(history: ZnodeHistory) -> int:
    return sum(len(entry.previous.data or b"") for entry in history if entry.previous is not None)
