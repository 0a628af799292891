"""Rounds through an ensemble: one session at each member, a write through each, and reads of it through all others."""

from __future__ import annotations

import asyncio
import errno
import secrets
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, TypeVar

from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.protocol.session import SESSION_TIMEOUT, Session
from zktui.clients.zookeeper.protocol.types import Refusal, SessionLost
from zktui.core.interfaces import Clock, Dialer, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.types import Ensemble, Zxid
from zktui.core.zookeeper.write_check import ReadResult, StepFailure, SyncedZnode, WriteCheckResult, WriteResult
from zktui.util.concurrency import DaemonThreadPool, await_despite_cancellation

PREFIX = "/zktui-sanity-"
DATA = b"zktui check: written and deleted by its sanity round"
GOODBYE = 1.0
"""Seconds for a session to close: what it has left behind is gone with it."""
LIMITED_TIMEOUT = 2.0
"""Seconds for each step of a round that holds zktui's only connection to a member while it waits for the others."""
# Failures of a dial by which the pod was reached; after any other one can't know.
_THEIRS = frozenset({errno.ECONNREFUSED, errno.ECONNRESET, errno.ETIMEDOUT})

T = TypeVar("T")


class MemberRounds:
    """core.ports.Rounds over a Dialer, with threads of its own that exist only while there is work."""

    def __init__(self, dialer: Dialer, clock: Clock, limits: LimitLookup | None = None) -> None:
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
        threads = DaemonThreadPool("zk-round", len(pods))
        name = f"{PREFIX}{secrets.token_hex(4)}"
        members = [_Member(self._dialer, pod.key, ensemble.client_port, f"{name}-{pod.name}") for pod in pods]
        ended: dict[str, bool] = {}
        try:
            writes = await _all(threads, [partial(member.write, timeout) for member in members])
            written = {w.member: w for w in writes if w.failure is None}
            looks = await _all(threads, [partial(member.look, written, timeout) for member in members])
        finally:
            # Its own threads: those of the round may still wait for an answer when it is cancelled.
            ending = asyncio.ensure_future(_end(members))
            ended = await await_despite_cancellation(ending)
            threads.close()
        left = tuple(member.path for member in members if not ended[member.path])
        return WriteCheckResult(tuple(writes), tuple(read for look in looks for read in look), left, SESSION_TIMEOUT)

    async def create(
        self, ensemble: Ensemble, pod: Pod, path: str, data: bytes, timeout: float = 10.0
    ) -> Reply[SyncedZnode]:
        def work(session: Session, left: Callable[[], float]) -> SyncedZnode:
            made = session.send(lambda client: client.create_async(path, data, ephemeral=False))
            there = session.send(lambda client: client.get_async(path))
            session.answer(made, left())
            found, stat = session.answer(there, left())
            return SyncedZnode(found, Zxid(stat.czxid))

        return await self._through(ensemble, pod, timeout, work)

    async def read(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[SyncedZnode]:
        def work(session: Session, left: Callable[[], float]) -> SyncedZnode:
            synced = session.send(lambda client: client.sync_async(path))
            there = session.send(lambda client: client.get_async(path))
            session.answer(synced, left())
            found, stat = session.answer(there, left())
            return SyncedZnode(found, Zxid(stat.czxid))

        return await self._through(ensemble, pod, timeout, work)

    async def delete(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[bool]:
        def work(session: Session, left: Callable[[], float]) -> bool:
            try:
                session.answer(session.send(lambda client: client.delete_async(path)), left())
            except Refusal as refusal:
                if not refusal.gone:
                    raise
                return False
            return True

        return await self._through(ensemble, pod, timeout, work)

    async def _through(
        self, ensemble: Ensemble, pod: Pod, timeout: float, work: Callable[[Session, Callable[[], float]], T]
    ) -> Reply[T]:
        """In a session of its own through this pod."""
        asked = self._clock.now()
        threads = DaemonThreadPool("zk-round", 1)
        try:
            return await threads.run(partial(self._session, ensemble, pod.key, timeout, work, asked))
        finally:
            threads.close()

    def _session(
        self,
        ensemble: Ensemble,
        pod: PodKey,
        timeout: float,
        work: Callable[[Session, Callable[[], float]], T],
        asked: float,
    ) -> Reply[T]:
        deadline = time.monotonic() + timeout
        session = Session(self._dialer, pod, ensemble.client_port)

        def left() -> float:
            return max(0.0, deadline - time.monotonic())

        try:
            try:
                session.open(timeout)
            except SessionLost as lost:
                return NoResponse(str(lost), asked, sent=False)
            try:
                return Success(work(session, left), asked)
            except SessionLost as lost:
                return NoResponse(str(lost), asked)
            except Refusal as refusal:
                code = 404 if refusal.gone else 403 if refusal.closed else 409
                return Rejection(code, "", str(refusal), asked)
        finally:
            session.close(GOODBYE)


class _Noting:
    """A Dialer that remembers whether the pod itself was reached."""

    def __init__(self, dialer: Dialer) -> None:
        self._dialer = dialer
        self.reached = True

    def dial(self, pod: PodKey, port: int, timeout: float) -> Any:
        try:
            return self._dialer.dial(pod, port, timeout)
        except OSError as error:
            self.reached = error.errno in _THEIRS or isinstance(error.__cause__, TimeoutError)
            raise


class _Member:
    """One member's session in a round. All of it blocks; `end` may come from another thread at any moment."""

    def __init__(self, dialer: Dialer, pod: PodKey, port: int, path: str) -> None:
        self._dialer = _Noting(dialer)
        self._session = Session(self._dialer, pod, port)
        self._name = pod.name
        self._lock = threading.Lock()
        self._over = False
        self._made = False
        self._lost: StepFailure | None = None
        self.path = path

    def write(self, timeout: float) -> WriteResult:
        """Open the session, and create the znode through it."""
        try:
            self._session.open(timeout)
        except SessionLost as lost:
            self._lost = StepFailure(f"no session: {lost}", self._dialer.reached)
            return WriteResult(self._name, self.path, failure=self._lost)
        began = time.monotonic()
        try:
            with self._lock:
                if self._over:
                    self._session.close()  # it was opened behind the back of `end`
                    raise SessionLost("the round was broken off")
                made = self._session.send(lambda client: client.create_async(self.path, DATA, ephemeral=True))
                self._made = True
            try:
                self._session.answer(made, timeout)
            except Refusal:
                self._made = False
                raise
            took = time.monotonic() - began
            stat = self._session.call(lambda client: client.exists_async(self.path), timeout)
        except SessionLost as lost:
            self._lost = StepFailure(str(lost))
            return WriteResult(self._name, self.path, failure=self._lost)
        except Refusal as refusal:
            return WriteResult(
                self._name, self.path, failure=StepFailure(str(refusal), member_at_fault=not refusal.closed)
            )
        return WriteResult(self._name, self.path, took, Zxid(stat.czxid) if stat is not None else None)

    def look(self, written: Mapping[str, WriteResult], timeout: float) -> list[ReadResult]:
        """Read what was written through the others, one after another."""
        return [self._read(write, timeout) for write in written.values() if write.member != self._name]

    def _read(self, write: WriteResult, timeout: float) -> ReadResult:
        if self._lost is not None:
            return ReadResult(self._name, write.member, failure=self._lost)
        began = time.monotonic()
        try:
            self._session.call(lambda client: client.sync_async(write.path), timeout)
            synced = time.monotonic()
            data, stat = self._session.call(lambda client: client.get_async(write.path), timeout)
        except SessionLost as lost:
            self._lost = StepFailure(str(lost))
            return ReadResult(self._name, write.member, failure=self._lost)
        except Refusal as refusal:
            why = "it is not there after a sync" if refusal.gone else str(refusal)
            return ReadResult(self._name, write.member, failure=StepFailure(why, member_at_fault=not refusal.closed))
        same = data == DATA and stat.czxid == write.zxid
        took = (synced - began, time.monotonic() - synced)
        return ReadResult(self._name, write.member, *took, Zxid(stat.czxid), same)

    def end(self, timeout: float) -> bool:
        """Delete what was made, and close the session. Whether it is known to be gone."""
        with self._lock:
            self._over = True
            made = self._made
        gone = not made
        if made and self._session.alive:
            try:
                self._session.call(lambda client: client.delete_async(self.path), timeout)
                gone = True
            except Refusal as refusal:
                gone = refusal.gone
            except SessionLost:
                gone = False
        self._session.close(GOODBYE)
        return gone


async def _all(threads: DaemonThreadPool, work: Sequence[Callable[[], T]]) -> list[T]:
    return list(await asyncio.gather(*(threads.run(item) for item in work)))


async def _end(members: Sequence[_Member]) -> dict[str, bool]:
    threads = DaemonThreadPool("zk-round-end", len(members))
    try:
        ended = await _all(threads, [partial(member.end, GOODBYE) for member in members])
    finally:
        threads.close()
    return {member.path: gone for member, gone in zip(members, ended, strict=True)}
