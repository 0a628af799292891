"""Sends a plan's steps in transactions, each after its backup is on disk. No other module writes to znodes."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import cast

from zktui.core.interfaces.znode_browser import BrowserError
from zktui.core.interfaces.znodes import (
    ANY_VERSION,
    CheckOp,
    ConnectionLostError,
    CreateOp,
    DeleteOp,
    OpResult,
    SetDataOp,
    WritableZnodeClient,
    ZnodeError,
    ZnodeErrorReason,
    ZnodeOp,
)
from zktui.core.zookeeper.types import Stat
from zktui.znodes.acl import OPEN
from zktui.znodes.disk_map import PathStore
from zktui.znodes.edit.actions import Action
from zktui.znodes.edit.backup import BackupEntry, BackupWriter, acl_fingerprint, data_fingerprint
from zktui.znodes.edit.plan import AdvanceCounter, PathNotes, Plan, SetAcl, Step
from zktui.znodes.edit.sizes import SERVER_LIMIT, request_size
from zktui.znodes.errors import StorageError
from zktui.znodes.fetch import REPLY_BUDGET, ZnodeState, fetch_acls, fetch_values, fetch_znodes
from zktui.znodes.paths import join
from zktui.znodes.progress import Pace, Stopped
from zktui.znodes.transfer.export_format import Record, to_record

MAX_TRANSACTION_CHANGES = 500
MAX_TRANSACTION_BYTES = 32_000
"""A server keeps several copies of its last 500 transactions on the heap, so a series of large ones can exhaust it.
A larger change is sent alone."""
MAX_FIRST_TRANSACTION_BYTES = 700_000
"""One large transaction does no harm, and makes a small plan atomic."""


@dataclass(slots=True)
class Outcome:
    """What was changed, also if the change stopped partway."""

    made: int = 0
    """Changes that the ensemble has confirmed."""
    unknown: int = 0
    """Changes in a transaction whose reply was lost. Either all of them were made or none."""
    last: OpResult | None = None
    error: BrowserError | StorageError | Stopped | None = None
    backup_id: str = ""
    """Empty if nothing was changed."""
    skipped: PathNotes = field(default_factory=PathNotes)
    """What an undo could not restore, beyond what its plan had left out."""
    temporary_acls: PathNotes = field(default_factory=PathNotes)
    """Znodes that still have their temporary ACL."""


class Writer:
    """Applies one plan. It owns its session, and replaces it to find out what became of a lost transaction."""

    def __init__(self, open_link: Callable[[], WritableZnodeClient], backup: BackupWriter, pace: Pace) -> None:
        self._open_link = open_link
        self.link = open_link()
        self._backup = backup
        self._pace = pace
        self._outcome = Outcome()
        self._final_acls = PathStore[Step]()

    def apply(self, plan: Plan) -> Outcome:
        outcome = self._outcome
        try:
            self.link.sync()
            for batch in _batch_steps(plan.steps(), plan.chroot):
                self._pace.check()
                if plan.edit.undoes is not None:
                    self._send_or_skip(batch)
                else:
                    self._send(batch)
                with suppress(Stopped):  # a stop after the last batch comes too late to be one
                    self._pace.spend(sum(step.counted for step in batch), _data_size(batch), batch[-1].request.path)
        except (BrowserError, StorageError, Stopped) as error:
            outcome.error = error
        finally:
            with self._final_acls:
                self._set_final_acls()
            self._backup.close()
        outcome.backup_id = self._backup.file.stem if self._backup.file is not None else ""
        return outcome

    def _send_or_skip(self, batch: list[Step]) -> None:
        try:
            self._send(batch)
        except ZnodeError as error:
            if len(batch) == 1:
                self._outcome.skipped.add(batch[0].request.path, error.code.value)
                return
            middle = len(batch) // 2
            for half in (batch[:middle], batch[middle:]):
                self._pace.check()
                self._send_or_skip(half)

    def _send(self, batch: list[Step]) -> None:
        request = batch[0].request
        if isinstance(request, SetAcl):
            self._set_acl(batch[0], request)
        elif isinstance(request, AdvanceCounter):
            self._advance_counter(request)
        else:
            self._commit(batch)

    def _commit(self, batch: list[Step]) -> None:
        changes = cast("list[ZnodeOp]", [step.request for step in batch])
        deleted = fetch_values(self.link, self._verify([step for step in batch if isinstance(step.request, DeleteOp)]))
        entries = [_backup_entry(step, deleted) for step in batch if not isinstance(step.request, CheckOp)]
        self._backup.begin_batch(entries)
        try:
            # ZooKeeper checks only the version, which starts at 0 again when a znode is recreated.
            self._verify(batch)
            results = self.link.commit(changes)
        except BrowserError as error:
            results = self._recover(batch, error)
        self._record(batch, results)
        pairs = zip(changes, results, strict=True)
        self._backup.end_batch([_mark(result) for change, result in pairs if not isinstance(change, CheckOp)])

    def _set_acl(self, step: Step, request: SetAcl) -> None:
        path, acl, version = request
        (current,) = self._verify([step])
        entry = BackupEntry(Action.ACL, path, Record(path, None, current.acl), acl_fingerprint(acl))
        self._backup.begin_batch([entry])
        try:
            self._verify([step])
            results = [OpResult(path, self.link.set_acl(path, acl, version))]
        except BrowserError as error:
            results = self._recover([step], error)
        self._record([step], results)
        self._backup.end_batch([(path, version + 1)])

    def _advance_counter(self, request: AdvanceCounter) -> None:
        """Create and delete a filler within one transaction, so that no client can read it."""
        filler = join(request.path, f"zktui-{secrets.token_hex(4)}")
        pair = [CreateOp(filler, None, OPEN), DeleteOp(filler, ANY_VERSION)]
        per_transaction = max(1, MAX_TRANSACTION_BYTES // sum(request_size(half, self.link.chroot) for half in pair))
        for start in range(0, request.steps, per_transaction):
            try:
                self.link.commit(pair * min(per_transaction, request.steps - start))
            except ZnodeError as error:
                raise ZnodeError(request.path, error.code, "its sequence counter was not advanced") from None

    def _set_final_acls(self) -> None:
        """Replace every temporary ACL, also after an error: none may stay because the backup's disk is full."""
        for step in reversed(self._final_acls):
            request = cast("SetAcl", step.request)
            try:
                try:
                    self._set_acl(step, request)
                except StorageError as error:
                    self._outcome.error = self._outcome.error or error
                    self._set_acl_without_backup(step, request)
            except BrowserError as error:
                if not error.not_found:
                    self._outcome.temporary_acls.add(request.path, error.reason)
                    self._outcome.error = self._outcome.error or error

    def _set_acl_without_backup(self, step: Step, request: SetAcl) -> None:
        (current,) = fetch_acls(self.link, [request.path])
        if current is not None and _is_as_expected(step, current.stat):  # otherwise it was set before the disk filled
            self.link.set_acl(*request)

    def _verify(self, steps: Sequence[Step]) -> list[ZnodeState]:
        """Return the current state of each step that expects one. Raises ZnodeError if it is not as planned."""
        steps = [step for step in steps if step.expected is not None]
        znodes = fetch_acls(self.link, [step.request.path for step in steps])
        return [_checked(step, znode) for step, znode in zip(steps, znodes, strict=True)]

    def _record(self, batch: list[Step], results: list[OpResult]) -> None:
        for step, result in zip(batch, results, strict=True):
            if step.counted:
                self._outcome.made += 1
                self._outcome.last = result
            if step.final_acl is not None:
                stat = result.stat or Stat()
                final = Step(SetAcl(result.path, step.final_acl, stat.aversion), stat, counted=False)
                self._final_acls.put(result.path, final)

    def _recover(self, batch: list[Step], error: BrowserError) -> list[OpResult]:
        """Return the results if only the reply was lost. Otherwise record the failure and raise it.

        A batch that is not found may still arrive, so it is never sent again.
        """
        if not (isinstance(error, ConnectionLostError) and error.sent):
            self._backup.cancel_batch()
            raise error
        if (results := self._look_up(batch)) is not None:
            return results
        self._outcome.unknown += sum(step.counted for step in batch)
        for step in batch:
            if step.final_acl is not None:
                self._outcome.temporary_acls.add(step.request.path, error.reason)
        request = batch[0].request
        if (
            isinstance(request, CreateOp | SetDataOp)
            and (size := request_size(request, self.link.chroot)) > SERVER_LIMIT
        ):
            limit = f"the request has {size:,} bytes, more than servers accept by default (jute.maxbuffer)"
            raise ConnectionLostError(f"{error.reason}; {limit}", sent=True)
        raise error

    def _look_up(self, batch: list[Step]) -> list[OpResult] | None:
        requests = [step.request for step in batch]
        results: list[OpResult] = []
        try:
            self.link.close()
            self.link = self._open_link()
            self.link.sync()
            znodes = fetch_znodes(self.link, [request.path for request in requests if _can_look_up(request)])
            for request in requests:
                if not _can_look_up(request) or not _is_applied(request, znode := next(znodes)):
                    return None
                results.append(OpResult(request.path, znode and znode.stat))
        except BrowserError:
            return None
        return results


def _batch_steps(steps: Iterable[Step], chroot: str) -> Iterator[list[Step]]:
    """Group steps into transactions, limited in count, in request size, and in the data that their backup holds."""
    batch: list[Step] = []
    request_bytes = backup_bytes = 0
    limit = MAX_FIRST_TRANSACTION_BYTES
    for step in steps:
        request = step.request
        # These cannot be part of a transaction, so they count as a full one.
        size = (
            MAX_FIRST_TRANSACTION_BYTES
            if isinstance(request, SetAcl | AdvanceCounter)
            else request_size(request, chroot)
        )
        replaced = step.expected.data_length if step.expected is not None else 0
        is_full = request_bytes + size > limit or backup_bytes + replaced > REPLY_BUDGET
        if batch and (is_full or len(batch) == MAX_TRANSACTION_CHANGES):
            yield batch
            batch, request_bytes, backup_bytes, limit = [], 0, 0, MAX_TRANSACTION_BYTES
        batch.append(step)
        request_bytes += size
        backup_bytes += replaced
    if batch:
        yield batch


def _data_size(batch: list[Step]) -> int:
    return sum(len(step.request.data or b"") for step in batch if isinstance(step.request, CreateOp | SetDataOp))


def _checked(step: Step, znode: ZnodeState | None) -> ZnodeState:
    path = step.request.path
    if znode is None or znode.problem:
        raise ZnodeError(path, ZnodeErrorReason.NO_NODE if znode is None else ZnodeErrorReason.NO_AUTH)
    if not _is_as_expected(step, znode.stat):
        raise ZnodeError(path, ZnodeErrorReason.BAD_VERSION)
    return znode


def _is_as_expected(step: Step, stat: Stat) -> bool:
    expected = step.expected
    assert expected is not None
    is_same_znode = expected.czxid in (stat.czxid, 0)  # 0: the stat of a znode that this plan created was not readable
    has_same_data = isinstance(step.request, SetAcl) or stat.version == expected.version
    return is_same_znode and has_same_data and stat.aversion == expected.aversion


def _backup_entry(step: Step, deleted: Iterator[ZnodeState | None]) -> BackupEntry:
    """Return the step's entry. For a delete, this consumes the next of the `deleted` znodes."""
    request = step.request
    if isinstance(request, CreateOp):
        return BackupEntry(Action.CREATE, request.path, None, data_fingerprint(request.data))
    if isinstance(request, SetDataOp):
        return BackupEntry(Action.WRITE, request.path, step.previous, data_fingerprint(request.data))
    return BackupEntry(Action.DELETE, request.path, to_record(_checked(step, next(deleted))), "")


def _mark(result: OpResult) -> tuple[str, int]:
    return result.path, result.stat.mzxid if result.stat is not None else 0


def _can_look_up(request: ZnodeOp | SetAcl | AdvanceCounter) -> bool:
    """Return False if the result has an unknown name or has ended with the session."""
    return not (isinstance(request, CreateOp) and (request.mode.is_sequential or request.mode.is_ephemeral))


def _is_applied(request: ZnodeOp | SetAcl | AdvanceCounter, znode: ZnodeState | None) -> bool:
    if isinstance(request, CheckOp):
        return True
    if znode is None:
        return isinstance(request, DeleteOp)
    if isinstance(request, SetAcl):
        return znode.stat.aversion == request.version + 1 and set(znode.acl or ()) == set(request.acl)
    if not isinstance(request, CreateOp | SetDataOp) or znode.problem:
        return False
    return znode.data == request.data and znode.stat.version == (
        request.version + 1 if isinstance(request, SetDataOp) else 0
    )
