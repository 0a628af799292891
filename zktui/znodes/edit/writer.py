"""Sends a plan's steps in transactions, each after its backup is on disk. No other module writes to znodes."""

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
from zktui.znodes.acl import OPEN_ACL
from zktui.znodes.edit.actions import ChangeKind
from zktui.znodes.edit.backup import BackupEntry, BackupWriter, fingerprint_acl, fingerprint_data
from zktui.znodes.edit.plan import AdvanceCounterOp, EditPlan, EditStep, PathNotes, SetAclOp
from zktui.znodes.edit.sizes import MAX_REQUEST_BYTES, compute_request_size
from zktui.znodes.errors import StorageError
from zktui.znodes.fetch import TARGET_REPLY_BYTES, ZnodeState, fetch_acls, fetch_values, fetch_znodes
from zktui.znodes.path_store import PathStore
from zktui.znodes.paths import join_path
from zktui.znodes.progress import Progress, StoppedError
from zktui.znodes.transfer.export_format import ZnodeRecord, to_record

MAX_TRANSACTION_CHANGES = 500
MAX_TRANSACTION_BYTES = 32_000
"""The size limit of a transaction. A larger change is sent alone.

A server keeps several copies of its last 500 transactions on the heap, so a series of large ones can exhaust it.
"""
MAX_FIRST_TRANSACTION_BYTES = 700_000
"""The size limit of the first transaction. A single large one does no harm, and makes a small plan atomic."""


@dataclass(slots=True)
class EditOutcome:
    """The result of applying a plan, even if it stopped partway."""

    applied: int = 0
    """The number of changes that the ensemble has confirmed."""
    unknown: int = 0
    """The number of changes in a transaction whose reply was lost. Either all of them were made or none."""
    last_result: OpResult | None = None
    error: BrowserError | StorageError | StoppedError | None = None
    backup_id: str = ""
    """The ID of the backup, or "" if nothing was changed."""
    skipped: PathNotes = field(default_factory=PathNotes)
    """The znodes that an undo could not restore, beyond those that its plan had already skipped."""
    temporary_acls: PathNotes = field(default_factory=PathNotes)
    """Znodes that still have their temporary ACL."""


class PlanWriter:
    """Applies one plan.

    It owns its session, and opens a new one to find the outcome of a transaction with a lost reply.
    """

    def __init__(
        self, open_client: Callable[[], WritableZnodeClient], backup: BackupWriter, progress: Progress
    ) -> None:
        self._open_client = open_client
        self.client = open_client()
        self._backup = backup
        self._progress = progress
        self._outcome = EditOutcome()
        self._final_acls = PathStore[EditStep]()

    def apply(self, plan: EditPlan) -> EditOutcome:
        outcome = self._outcome
        try:
            self.client.sync()
            for batch in _batch_steps(plan.iter_steps(), plan.chroot):
                self._progress.raise_if_stopped()
                if plan.edit.undoes is not None:
                    self._send_or_skip(batch)
                else:
                    self._send(batch)

                count = sum(step.counted for step in batch)
                with suppress(StoppedError):  # a stop after the last batch has no effect
                    self._progress.advance(count, _sum_data_bytes(batch), batch[-1].request.path)
        except (BrowserError, StorageError, StoppedError) as error:
            outcome.error = error
        finally:
            with self._final_acls:
                self._set_final_acls()
            self._backup.close()
        outcome.backup_id = self._backup.file.stem if self._backup.file is not None else ""
        return outcome

    def _send_or_skip(self, batch: list[EditStep]) -> None:
        """Send the batch. If the server rejects it, bisect it, so that only the failing steps are skipped."""
        try:
            self._send(batch)
        except ZnodeError as error:
            if len(batch) == 1:
                self._outcome.skipped.add(batch[0].request.path, error.code.value)
                return
            middle = len(batch) // 2
            for half in (batch[:middle], batch[middle:]):
                self._progress.raise_if_stopped()
                self._send_or_skip(half)

    def _send(self, batch: list[EditStep]) -> None:
        request = batch[0].request
        if isinstance(request, SetAclOp):
            self._set_acl(batch[0], request)
        elif isinstance(request, AdvanceCounterOp):
            self._advance_counter(request)
        else:
            self._commit(batch)

    def _commit(self, batch: list[EditStep]) -> None:
        changes = cast("list[ZnodeOp]", [step.request for step in batch])
        deletes = [step for step in batch if isinstance(step.request, DeleteOp)]
        deleted = fetch_values(self.client, self._verify(deletes))
        entries = [_build_backup_entry(step, deleted) for step in batch if not isinstance(step.request, CheckOp)]
        self._backup.begin_batch(entries)

        try:
            # ZooKeeper checks only the version, which starts at 0 again when a znode is recreated.
            self._verify(batch)
            self._progress.begin_write()
            results = self.client.commit(changes)
        except (BrowserError, StoppedError) as error:
            results = self._recover(batch, error)

        self._record_results(batch, results)
        pairs = zip(changes, results, strict=True)
        self._backup.end_batch(
            [_to_backup_result(result) for change, result in pairs if not isinstance(change, CheckOp)]
        )

    def _set_acl(self, step: EditStep, request: SetAclOp) -> None:
        path, acl, version = request
        (current,) = self._verify([step])
        entry = BackupEntry(ChangeKind.ACL, path, ZnodeRecord(path, data=None, acl=current.acl), fingerprint_acl(acl))
        self._backup.begin_batch([entry])

        try:
            self._verify([step])
            self._progress.begin_write()
            results = [OpResult(path, self.client.set_acl(path, acl, version))]
        except (BrowserError, StoppedError) as error:
            results = self._recover([step], error)

        self._record_results([step], results)
        self._backup.end_batch([(path, version + 1)])

    def _advance_counter(self, request: AdvanceCounterOp) -> None:
        """Create and delete a filler within one transaction, so that no client can read it."""
        filler = join_path(request.path, f"zktui-{secrets.token_hex(4)}")
        pair = [CreateOp(filler, data=None, acl=OPEN_ACL), DeleteOp(filler, ANY_VERSION)]
        pair_bytes = sum(compute_request_size(op, self.client.chroot) for op in pair)
        per_transaction = max(1, MAX_TRANSACTION_BYTES // pair_bytes)
        self._progress.begin_write()
        for start in range(0, request.steps, per_transaction):
            try:
                self.client.commit(pair * min(per_transaction, request.steps - start))
            except ZnodeError as error:
                raise ZnodeError(request.path, error.code, "its sequence counter was not advanced") from None

    def _set_final_acls(self) -> None:
        """Replace every temporary ACL, even after an error or if the backup's disk is full."""
        for step in reversed(self._final_acls):
            request = cast("SetAclOp", step.request)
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

    def _set_acl_without_backup(self, step: EditStep, request: SetAclOp) -> None:
        (current,) = fetch_acls(self.client, [request.path])
        if current is not None and _is_as_expected(step, current.stat):  # otherwise it was set before the disk filled
            self.client.set_acl(*request)

    def _verify(self, steps: Sequence[EditStep]) -> list[ZnodeState]:
        """Return the current znode of each step with a precondition. Raises `ZnodeError` if one is not as planned."""
        steps = [step for step in steps if step.expected is not None]
        znodes = fetch_acls(self.client, [step.request.path for step in steps])
        return [_require_expected(step, znode) for step, znode in zip(steps, znodes, strict=True)]

    def _record_results(self, batch: list[EditStep], results: list[OpResult]) -> None:
        for step, result in zip(batch, results, strict=True):
            if step.counted:
                self._outcome.applied += 1
                self._outcome.last_result = result
            if step.final_acl is not None:
                stat = result.stat or Stat()
                final = EditStep(SetAclOp(result.path, step.final_acl, stat.aversion), stat, counted=False)
                self._final_acls.put(result.path, final)

    def _recover(self, batch: list[EditStep], error: BrowserError | StoppedError) -> list[OpResult]:
        """Return the results if only the reply was lost. Otherwise record the failure and raise it.

        A batch that is not found may still arrive, so it is never sent again.
        """
        if not (isinstance(error, ConnectionLostError) and error.sent):
            self._backup.cancel_batch()
            raise error
        if (results := self._look_up_results(batch)) is not None:
            return results

        self._outcome.unknown += sum(step.counted for step in batch)
        for step in batch:
            if step.final_acl is not None:
                self._outcome.temporary_acls.add(step.request.path, error.reason)

        request = batch[0].request
        if (
            isinstance(request, CreateOp | SetDataOp)
            and (size := compute_request_size(request, self.client.chroot)) > MAX_REQUEST_BYTES
        ):
            limit = f"the request has {size:,} bytes, more than servers accept by default (jute.maxbuffer)"
            raise ConnectionLostError(f"{error.reason}; {limit}", sent=True)
        raise error

    def _look_up_results(self, batch: list[EditStep]) -> list[OpResult] | None:
        requests = [step.request for step in batch]
        results: list[OpResult] = []
        try:
            self.client.close()
            self.client = self._open_client()
            self.client.sync()
            znodes = fetch_znodes(self.client, [request.path for request in requests if _can_look_up(request)])
            for request in requests:
                if not _can_look_up(request):
                    return None
                znode = next(znodes)
                if not _is_applied(request, znode):
                    return None
                results.append(OpResult(request.path, znode and znode.stat))
        except BrowserError:
            return None
        return results


def _batch_steps(steps: Iterable[EditStep], chroot: str) -> Iterator[list[EditStep]]:
    """Group steps into transactions, limited in count, in request size, and in the data that their backup holds."""
    batch: list[EditStep] = []
    request_bytes = 0
    backup_bytes = 0
    limit = MAX_FIRST_TRANSACTION_BYTES
    for step in steps:
        request = step.request
        if isinstance(request, SetAclOp | AdvanceCounterOp):
            # These cannot be part of a transaction, so they count as a full one.
            size = MAX_FIRST_TRANSACTION_BYTES
        else:
            size = compute_request_size(request, chroot)
        replaced = step.expected.data_length if step.expected is not None else 0

        is_full = request_bytes + size > limit or backup_bytes + replaced > TARGET_REPLY_BYTES
        if batch and (is_full or len(batch) == MAX_TRANSACTION_CHANGES):
            yield batch
            batch = []
            request_bytes = 0
            backup_bytes = 0
            limit = MAX_TRANSACTION_BYTES

        batch.append(step)
        request_bytes += size
        backup_bytes += replaced
    if batch:
        yield batch


def _sum_data_bytes(batch: list[EditStep]) -> int:
    return sum(len(step.request.data or b"") for step in batch if isinstance(step.request, CreateOp | SetDataOp))


def _require_expected(step: EditStep, znode: ZnodeState | None) -> ZnodeState:
    path = step.request.path
    if znode is None:
        raise ZnodeError(path, ZnodeErrorReason.NO_NODE)
    if znode.read_error:
        raise ZnodeError(path, ZnodeErrorReason.NO_AUTH)
    if not _is_as_expected(step, znode.stat):
        raise ZnodeError(path, ZnodeErrorReason.BAD_VERSION)
    return znode


def _is_as_expected(step: EditStep, stat: Stat) -> bool:
    expected = step.expected
    assert expected is not None
    is_same_znode = expected.czxid in (stat.czxid, 0)  # 0: the stat of a znode that this plan created was not readable
    has_same_data = isinstance(step.request, SetAclOp) or stat.version == expected.version
    return is_same_znode and has_same_data and stat.aversion == expected.aversion


def _build_backup_entry(step: EditStep, deleted: Iterator[ZnodeState | None]) -> BackupEntry:
    """Return the step's entry. For a delete, this consumes the next of the `deleted` znodes."""
    request = step.request
    if isinstance(request, CreateOp):
        return BackupEntry(ChangeKind.CREATE, request.path, previous=None, fingerprint=fingerprint_data(request.data))
    if isinstance(request, SetDataOp):
        return BackupEntry(ChangeKind.WRITE, request.path, step.previous, fingerprint_data(request.data))
    znode = _require_expected(step, next(deleted))
    return BackupEntry(ChangeKind.DELETE, request.path, previous=to_record(znode), fingerprint="")


def _to_backup_result(result: OpResult) -> tuple[str, int]:
    revision = result.stat.mzxid if result.stat is not None else 0
    return result.path, revision


def _can_look_up(request: ZnodeOp | SetAclOp | AdvanceCounterOp) -> bool:
    """Return False for a sequential create (its name is unknown) or an ephemeral one (it ends with the session)."""
    return not (isinstance(request, CreateOp) and (request.mode.is_sequential or request.mode.is_ephemeral))


def _is_applied(request: ZnodeOp | SetAclOp | AdvanceCounterOp, znode: ZnodeState | None) -> bool:
    if isinstance(request, CheckOp):
        return True
    if znode is None:
        return isinstance(request, DeleteOp)
    if isinstance(request, SetAclOp):
        return znode.stat.aversion == request.version + 1 and set(znode.acl or ()) == set(request.acl)
    if not isinstance(request, CreateOp | SetDataOp) or znode.read_error:
        return False
    expected_version = request.version + 1 if isinstance(request, SetDataOp) else 0
    return znode.data == request.data and znode.stat.version == expected_version
