"""The edit for `undo`: it returns each znode of a backup to its earlier state, unless it has been changed since."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from functools import cached_property

from zktui.core.interfaces.znodes import AclEntry, ZnodeClient
from zktui.znodes.acl import OPEN, is_masked, is_same
from zktui.znodes.disk_map import PathStore
from zktui.znodes.edit.actions import Action, Skip
from zktui.znodes.edit.backup import (
    UNDO_PREFIX,
    Backup,
    BackupEntry,
    acl_fingerprint,
    data_fingerprint,
    list_backups,
    read_entries,
)
from zktui.znodes.edit.operations import CreateZnode, DeleteZnode, Edit, PlanItem, UpdateZnode
from zktui.znodes.errors import ChangeRefused
from zktui.znodes.fetch import ZnodeState, batched, fetch_znodes
from zktui.znodes.paths import problem
from zktui.znodes.progress import Pace
from zktui.znodes.protected import protection_reason
from zktui.znodes.transfer.export_format import Record

History = list[BackupEntry]
"""What one change did to one znode, in order."""

_CHANGED = "it has been changed since"


def undo(backup: Backup, acl_for_masked: tuple[AclEntry, ...] | None = None) -> Edit:
    """Reverse a backup. A znode whose ACL was saved masked is restored only if `acl_for_masked` is given."""

    def compute(link: ZnodeClient, pace: Pace) -> Iterator[PlanItem]:
        if backup.place != link.ensemble_id:
            raise ChangeRefused(f"Change {backup.id} was made on {backup.place}, but this is {link.ensemble_id}.")
        with ExitStack() as stores:
            yield from _UndoPlanner(backup, acl_for_masked, link, stores).run(pace)

    return Edit(UNDO_PREFIX + backup.description, compute, advances_counters=True, undoes=backup)


class _UndoPlanner:
    def __init__(
        self, backup: Backup, acl_for_masked: tuple[AclEntry, ...] | None, link: ZnodeClient, stores: ExitStack
    ) -> None:
        self._backup = backup
        self._acl_for_masked = acl_for_masked
        self._link = link
        self._stores = stores
        self._moved_protected: set[str] = set()
        """The kinds of protected znode that the change deleted. Removing their copies only moves them back."""

    def run(self, pace: Pace) -> Iterator[PlanItem]:
        histories = self._stores.enter_context(PathStore[History]())
        for entry in read_entries(self._backup):
            pace.check()
            if isinstance(entry, Skip):
                yield entry
            elif problem(entry.path):
                yield Skip(entry.path, "the name that the server gave it is unknown")
            elif not histories.add(entry.path, [entry]):
                histories.put(entry.path, [*(histories.get(entry.path) or ()), entry])
            if isinstance(entry, BackupEntry) and entry.action is Action.DELETE:
                self._moved_protected.add(protection_reason(self._link.chroot, entry.path))
        for batch in batched(histories, _memory_size):
            znodes = fetch_znodes(self._link, [history[0].path for history in batch])
            for history, znode in zip(batch, znodes, strict=True):
                result = self._reverse(history, znode)
                if result is not None:
                    yield Skip(history[0].path, result) if isinstance(result, str) else result
            pace.spend(len(batch), at=batch[-1][0].path)

    def _reverse(self, history: History, znode: ZnodeState | None) -> PlanItem | str | None:
        """Return the operation, the reason for skipping the znode, or None if it already is as it was."""
        if history[0].action is Action.CREATE:
            return None if znode is None else self._remove(history, znode)
        if history[-1].action is Action.DELETE:
            return self._recreate(history, znode)
        return "it has been deleted since" if znode is None else self._revert(history, znode)

    def _remove(self, history: History, znode: ZnodeState) -> DeleteZnode | str:
        if znode.problem:
            return znode.problem
        if not self._is_created_by_zktui(history, znode) or not _has_data_left_by(history, znode):
            return _CHANGED
        reason = protection_reason(self._link.chroot, znode.path)
        return DeleteZnode(znode._replace(data=None), skip_protection=reason in self._moved_protected)

    def _recreate(self, history: History, znode: ZnodeState | None) -> CreateZnode | str | None:
        deleted = _previous(history[-1])
        if znode is not None:
            return znode.problem or (None if znode.data == deleted.data else "it has been recreated since")
        if deleted.owner:
            return f"it was ephemeral, and only session {deleted.owner} can create it"
        acl = self._original_acl(history[0])
        return acl if isinstance(acl, str) else CreateZnode(deleted.path, deleted.data, acl)

    def _revert(self, history: History, znode: ZnodeState) -> UpdateZnode | str | None:
        writes = [entry for entry in history if entry.action is Action.WRITE]
        acl_changes = [entry for entry in history if entry.action is Action.ACL]
        if znode.acl is None or (writes and znode.problem):
            return znode.problem
        data = _previous(writes[0]).data if writes else None
        restores_data = bool(writes) and data != znode.data
        if restores_data and not _has_data_left_by(history, znode):
            return _CHANGED
        acl = self._original_acl(acl_changes[0]) if acl_changes else znode.acl
        if isinstance(acl, str):
            return acl
        restores_acl = not is_same(acl, znode.acl)
        if restores_acl and not _has_acl_left_by(acl_changes, znode):
            return "its ACL has been changed since"
        if not restores_data and not restores_acl:
            return None
        new_data, new_acl = data if restores_data else None, acl if restores_acl else None
        return UpdateZnode(znode, restores_data, new_data, new_acl, skip_protection=True)

    def _original_acl(self, entry: BackupEntry) -> tuple[AclEntry, ...] | str:
        acl = _previous(entry).acl or OPEN
        if not is_masked(acl):
            return acl
        return self._acl_for_masked or f"its ACL was masked; to restore it, run undo {self._backup.id} with --acl"

    def _is_created_by_zktui(self, history: History, znode: ZnodeState) -> bool:
        """Return whether this is the znode that the change created, or the one that a later undo put in its place."""
        mark, stat = history[0].mark, znode.stat
        if not mark:  # the reply was lost, or had no stat
            return not stat.ephemeral_owner and stat.version <= sum(e.action is Action.WRITE for e in history)
        return mark in (stat.czxid, stat.mzxid) or self._restored_later.get(znode.path) == stat.czxid

    @cached_property
    def _restored_later(self) -> PathStore[int]:
        """The czxid of each znode that a later undo has recreated."""
        marks = self._stores.enter_context(PathStore[int]())
        for later in list_backups(self._backup.file.parents[1]):
            if later.is_undo and later.place == self._backup.place and later.created_at > self._backup.created_at:
                for entry in read_entries(later):
                    if isinstance(entry, BackupEntry) and entry.action is Action.CREATE and entry.mark:
                        marks.add(entry.path, entry.mark)
        return marks


def _previous(entry: BackupEntry) -> Record:
    assert entry.previous is not None, "only a create replaces nothing"
    return entry.previous


def _has_data_left_by(history: History, znode: ZnodeState) -> bool:
    fingerprint = data_fingerprint(znode.data)
    return any(entry.fingerprint == fingerprint for entry in history if entry.action is not Action.ACL)


def _has_acl_left_by(changes: History, znode: ZnodeState) -> bool:
    fingerprint = acl_fingerprint(znode.acl or ())
    # The server expands an `auth` entry and may mask a digest, so then only the version can be compared.
    return any(
        entry.fingerprint == fingerprint
        or (entry.mark == znode.stat.aversion and ("auth:" in entry.fingerprint or is_masked(znode.acl)))
        for entry in changes
    )


def _memory_size(history: History) -> int:
    return sum(len(entry.previous.data or b"") for entry in history if entry.previous is not None)
