"""The write check: a session on each member, a write through each, and reads of that write through all the others."""

import asyncio
import errno
import secrets
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.protocol.resumer import PodSessionResumer
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.types import RequestRejectedError, SessionLostError
from zktui.core.interfaces import Clock, Dialer, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.own_sessions import SESSION_TIMEOUT
from zktui.core.zookeeper.types import Ensemble, Zxid
from zktui.core.zookeeper.write_check import ReadResult, StepFailure, SyncedZnode, WriteCheckResult, WriteResult
from zktui.util.concurrency import DaemonThreadPool, await_despite_cancellation

ZNODE_PREFIX = "/zktui-sanity-"
ZNODE_DATA = b"zktui check: written and deleted by its sanity round"
CLOSE_TIMEOUT = 1.0
"""Seconds for a session to close. Closing also deletes any ephemeral znode that it left."""
LIMITED_TIMEOUT = 2.0
"""Seconds for each step if the check holds zktui's only connection to a member while it waits for the others."""
# Dial errors that prove that the pod was reached. After any other error, that is unknown.
_POD_SIDE_ERRNOS = frozenset({errno.ECONNREFUSED, errno.ECONNRESET, errno.ETIMEDOUT})


class SessionWriteChecker:
    """The implementation of `WriteChecker` over a `Dialer`. Its threads exist only during a check."""

    def __init__(
        self, dialer: Dialer, clock: Clock, limits: LimitLookup | None = None, resumer: PodSessionResumer | None = None
    ) -> None:
        self._resumer = resumer
        self._limits = limits
        self._dialer = dialer
        self._clock = clock

    async def run_check(self, ensemble: Ensemble, pods: Sequence[Pod], timeout: float = 10.0) -> WriteCheckResult:
        if not pods:
            return WriteCheckResult()
        if (limits := self._limits) is not None:
            await limits.look_up(ensemble, pods, LIMITED_TIMEOUT)
            if any(limits.track(ensemble, pod).limit.reason for pod in pods):
                timeout = min(timeout, LIMITED_TIMEOUT)

        threads = DaemonThreadPool("zk-write-check", len(pods))
        name = f"{ZNODE_PREFIX}{secrets.token_hex(4)}"
        members = [_MemberSession(self._dialer, pod.key, ensemble.client_port, f"{name}-{pod.name}") for pod in pods]
        for member in members:
            self._close_when_lost(ensemble, member.session)

        deleted: dict[str, bool] = {}
        try:
            writes = await _run_all(threads, [partial(member.write, timeout) for member in members])
            written = {write.member: write for write in writes if write.failure is None}
            read_jobs = [partial(member.read_others, written, timeout) for member in members]
            reads_by_member = await _run_all(threads, read_jobs)
        finally:
            # Cleanup has its own threads, because those of a cancelled check may still be waiting for a reply.
            cleanup = asyncio.ensure_future(_clean_up_all(members))
            deleted = await await_despite_cancellation(cleanup)
            threads.close()

        leftover = tuple(member.path for member in members if not deleted[member.path])
        all_reads = tuple(read for reads in reads_by_member for read in reads)
        return WriteCheckResult(
            writes=tuple(writes), reads=all_reads, leftover_paths=leftover, session_timeout=SESSION_TIMEOUT
        )

    async def create(
        self, ensemble: Ensemble, pod: Pod, path: str, data: bytes, timeout: float = 10.0
    ) -> Reply[SyncedZnode]:
        def work(session: ZooKeeperSession, get_remaining: Callable[[], float]) -> SyncedZnode:
            pending_create = session.send(lambda client: client.create_async(path, data, ephemeral=False))
            pending_get = session.send(lambda client: client.get_async(path))
            session.get_result(pending_create, get_remaining())
            stored, stat = session.get_result(pending_get, get_remaining())
            return SyncedZnode(stored, Zxid(stat.czxid))

        return await self._run_in_session(ensemble, pod, timeout, work)

    async def read(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[SyncedZnode]:
        def work(session: ZooKeeperSession, get_remaining: Callable[[], float]) -> SyncedZnode:
            pending_sync = session.send(lambda client: client.sync_async(path))
            pending_get = session.send(lambda client: client.get_async(path))
            session.get_result(pending_sync, get_remaining())
            stored, stat = session.get_result(pending_get, get_remaining())
            return SyncedZnode(stored, Zxid(stat.czxid))

        return await self._run_in_session(ensemble, pod, timeout, work)

    async def delete(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[bool]:
        def work(session: ZooKeeperSession, get_remaining: Callable[[], float]) -> bool:
            try:
                session.get_result(session.send(lambda client: client.delete_async(path)), get_remaining())
            except RequestRejectedError as rejection:
                if not rejection.no_node:
                    raise
                return False
            return True

        return await self._run_in_session(ensemble, pod, timeout, work)

    async def _run_in_session[T](
        self, ensemble: Ensemble, pod: Pod, timeout: float, work: Callable[[ZooKeeperSession, Callable[[], float]], T]
    ) -> Reply[T]:
        """Run `work` in a worker thread, in a new session through this pod."""
        sent_at = self._clock.now()
        threads = DaemonThreadPool("zk-write-check", 1)
        try:
            return await threads.run(partial(self._run_blocking, ensemble, pod.key, timeout, work, sent_at))
        finally:
            threads.close()

    def _run_blocking[T](
        self,
        ensemble: Ensemble,
        pod: PodKey,
        timeout: float,
        work: Callable[[ZooKeeperSession, Callable[[], float]], T],
        sent_at: float,
    ) -> Reply[T]:
        deadline = time.monotonic() + timeout
        session = ZooKeeperSession(self._dialer, pod, ensemble.client_port)
        self._close_when_lost(ensemble, session)

        def get_remaining() -> float:
            return max(0.0, deadline - time.monotonic())

        try:
            try:
                session.open(timeout)
            except SessionLostError as error:
                return NoResponse(str(error), sent_at, sent=False)
            try:
                return Success(work(session, get_remaining), sent_at)
            except SessionLostError as error:
                return NoResponse(str(error), sent_at)
            except RequestRejectedError as rejection:
                return Rejection(code=_to_http_status(rejection), reason="", message=str(rejection), at=sent_at)
        finally:
            session.close(CLOSE_TIMEOUT)

    def _close_when_lost(self, ensemble: Ensemble, session: ZooKeeperSession) -> None:
        if self._resumer is not None:
            self._resumer.close_when_lost(ensemble, session)


def _to_http_status(rejection: RequestRejectedError) -> int:
    if rejection.no_node:
        return 404
    if rejection.no_auth:
        return 403
    return 409


class _ReachabilityDialer:
    """A `Dialer` wrapper that records whether the pod itself was reached."""

    def __init__(self, dialer: Dialer) -> None:
        self._dialer = dialer
        self.reached = True

    def dial(self, pod: PodKey, port: int, timeout: float) -> Any:
        try:
            return self._dialer.dial(pod, port, timeout)
        except OSError as error:
            self.reached = error.errno in _POD_SIDE_ERRNOS or isinstance(error.__cause__, TimeoutError)
            raise


class _MemberSession:
    """One member's session in a write check. The methods block. Another thread may call `clean_up` at any time."""

    def __init__(self, dialer: Dialer, pod: PodKey, port: int, path: str) -> None:
        self._dialer = _ReachabilityDialer(dialer)
        self.session = ZooKeeperSession(self._dialer, pod, port)
        self._name = pod.name
        self._lock = threading.Lock()
        self._aborted = False
        self._created = False
        self._failure: StepFailure | None = None
        self.path = path

    def write(self, timeout: float) -> WriteResult:
        """Open the session, and create the znode through it."""
        try:
            self.session.open(timeout)
        except SessionLostError as error:
            self._failure = StepFailure(f"no session: {error}", member_at_fault=self._dialer.reached)
            return WriteResult(self._name, self.path, failure=self._failure)

        started_at = time.monotonic()
        try:
            self._create_znode(timeout)
            elapsed = time.monotonic() - started_at
            stat = self.session.call(lambda client: client.exists_async(self.path), timeout)
        except SessionLostError as error:
            self._failure = StepFailure(str(error))
            return WriteResult(self._name, self.path, failure=self._failure)
        except RequestRejectedError as rejection:
            failure = StepFailure(str(rejection), member_at_fault=not rejection.no_auth)
            return WriteResult(self._name, self.path, failure=failure)
        zxid = Zxid(stat.czxid) if stat is not None else None
        return WriteResult(self._name, self.path, seconds=elapsed, zxid=zxid)

    def _create_znode(self, timeout: float) -> None:
        """Create the znode. For `clean_up`, it exists from when the request is sent, unless the server rejects it."""
        with self._lock:
            if self._aborted:
                self.session.close()  # It was opened after `clean_up` had run.
                raise SessionLostError("the write check was canceled")
            pending = self.session.send(lambda client: client.create_async(self.path, ZNODE_DATA, ephemeral=True))
            self._created = True
        try:
            self.session.get_result(pending, timeout)
        except RequestRejectedError:
            self._created = False
            raise

    def read_others(self, written: Mapping[str, WriteResult], timeout: float) -> list[ReadResult]:
        """Read the znodes that were written through the other members, one after another."""
        return [self._read(write, timeout) for write in written.values() if write.member != self._name]

    def _read(self, write: WriteResult, timeout: float) -> ReadResult:
        if self._failure is not None:
            return ReadResult(self._name, write.member, failure=self._failure)

        started_at = time.monotonic()
        try:
            self.session.call(lambda client: client.sync_async(write.path), timeout)
            synced_at = time.monotonic()
            data, stat = self.session.call(lambda client: client.get_async(write.path), timeout)
        except SessionLostError as error:
            self._failure = StepFailure(str(error))
            return ReadResult(self._name, write.member, failure=self._failure)
        except RequestRejectedError as rejection:
            reason = "znode not found after a sync" if rejection.no_node else str(rejection)
            failure = StepFailure(reason, member_at_fault=not rejection.no_auth)
            return ReadResult(self._name, write.member, failure=failure)

        matches = data == ZNODE_DATA and stat.czxid == write.zxid
        sync_seconds = synced_at - started_at
        read_seconds = time.monotonic() - synced_at
        return ReadResult(self._name, write.member, sync_seconds, read_seconds, Zxid(stat.czxid), matches)

    def clean_up(self, timeout: float) -> bool:
        """Delete the znode and close the session. Return whether the znode is known not to exist."""
        with self._lock:
            self._aborted = True
            created = self._created
        deleted = not created
        if created and self.session.is_alive:
            try:
                self.session.call(lambda client: client.delete_async(self.path), timeout)
                deleted = True
            except RequestRejectedError as rejection:
                deleted = rejection.no_node
            except SessionLostError:
                deleted = False
        self.session.close(CLOSE_TIMEOUT)
        return deleted


async def _run_all[T](threads: DaemonThreadPool, jobs: Sequence[Callable[[], T]]) -> list[T]:
    return list(await asyncio.gather(*(threads.run(job) for job in jobs)))


async def _clean_up_all(members: Sequence[_MemberSession]) -> dict[str, bool]:
    threads = DaemonThreadPool("zk-write-check-cleanup", len(members))
    try:
        results = await _run_all(threads, [partial(member.clean_up, CLOSE_TIMEOUT) for member in members])
    finally:
        threads.close()
    return {member.path: deleted for member, deleted in zip(members, results, strict=True)}
