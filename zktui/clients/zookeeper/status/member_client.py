"""Questions to single servers: who they are, what their ensemble is, and whether they have caught up."""

from __future__ import annotations

import asyncio
import math
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import TYPE_CHECKING, TypeVar

from msgspec.structs import replace

from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.four_letter import RETRY_PAUSE, NoAnswer, ask, line_of
from zktui.clients.zookeeper.admin.member_poll import TIMEOUT, Look, Looker
from zktui.clients.zookeeper.admin.parsers import (
    NOT_SERVING,
    Unreadable,
    closed,
    parse_clients,
    parse_conf,
    parse_cons,
    parse_dump,
)
from zktui.clients.zookeeper.admin.pod_address import Inconclusive, PodAddressFallback
from zktui.clients.zookeeper.admin.via_exec import Inside
from zktui.clients.zookeeper.admin.zoo_cfg import WrittenMembership
from zktui.clients.zookeeper.connection.endpoints import Approach, Approaches, ForSessions
from zktui.clients.zookeeper.connection.limiter import BackgroundDialer, ConnectionLimiter, CountedExecutor
from zktui.clients.zookeeper.connection.predial import PATIENCE, Ahead
from zktui.clients.zookeeper.membership.from_logs import LastRoles
from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.membership.timing import Timings
from zktui.clients.zookeeper.membership.voters import Counting
from zktui.clients.zookeeper.protocol.session import Session
from zktui.clients.zookeeper.protocol.types import Refusal, SessionLost
from zktui.clients.zookeeper.status.leader_check import Vouching
from zktui.clients.zookeeper.status.role_poll import FIGURES, SOON, Standing
from zktui.core.interfaces import Clock, Dialer, LogSource, NoResponse, PodExecutor, Rejection, Reply, Success
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.own_sessions import is_own_session
from zktui.core.zookeeper.types import (
    EVIDENCE_MAX_AGE,
    DataDirs,
    Ensemble,
    EnsembleConfig,
    EnsembleKey,
    MemberReport,
    MemberSessions,
    ServerMode,
)
from zktui.util.concurrency import DaemonThreadPool

if TYPE_CHECKING:
    from zktui.clients.zookeeper.membership.data_dirs import DataDirReader

_GRACE = 0.5

_SYNC = 1.0
"""Seconds for a leader to answer its follower."""
_SOON = 0.3
"""Seconds for which a follower's report waits for that, where nothing is known of its leader."""
_PORTS_AGAIN = 15.0
"""Seconds until zoo.cfg is read again for the ports of a server that nobody has heard."""
_AGAIN = 5.0
"""Seconds until it is asked again after there was no answer."""
_RETRIES = 2
"""How often a poll is repeated whose connection the server closed without an answer."""
_QUEUE_THREADS = 64

T = TypeVar("T")


@dataclass
class _Leader:
    """What is known of an ensemble's leader, beside what it says."""

    asked: dict[str, float] = field(default_factory=dict[str, float])
    """UIDs of the pods that are being asked, and since when."""
    heard: float = -math.inf
    answered: tuple[float, ...] = ()
    """When each `sync` left that it answered, of the last ones."""
    next: float = -math.inf
    asking: asyncio.Task[None] | None = None
    by: str = ""
    """UID of the follower through which it answered last."""
    by_at: float = -math.inf
    """When that one said last that it follows."""

    def asked_through(self, pod: Pod, now: float) -> bool:
        """Always through the same follower, while that stays: one that has just begun to follow may not answer yet."""
        if pod.uid == self.by:
            self.by, self.by_at = "" if pod.is_terminating else self.by, now
        return not pod.is_terminating and (self.by in ("", pod.uid) or now - self.by_at > EVIDENCE_MAX_AGE)

    def slow(self, now: float) -> bool:
        """A member does not answer quickly: it may be the leader."""
        return any(now - since > _SYNC / 2 for since in self.asked.values())

    def answered_by(self, at: float) -> float:
        """When it was asked that has answered last, if possible before `at`: what a member says then comes after."""
        return max((each for each in self.answered if each <= at), default=max(self.answered, default=-math.inf))


class PodMembers:
    """core.ports.Members over a Dialer, with a pool of threads of its own. Stamps are the Clock's; `close` ends it.

    Deadlines of sockets are real seconds, whatever the clock.
    """

    def __init__(
        self,
        dialer: Dialer,
        clock: Clock,
        *,
        threads: int = 16,
        executor: PodExecutor | None = None,
        logs: LogSource | None = None,
    ) -> None:
        """With an `executor` zoo.cfg is read of servers that tell their membership to nobody; with `logs` their log."""
        self.limiter = ConnectionLimiter(dialer)
        """Every connection to a client port has to be dialled through this."""
        self._dialer = Ahead(self.limiter, clock)
        self._clock = clock
        self._threads = DaemonThreadPool("zk-ask", threads)
        self._queue_threads = DaemonThreadPool("zk-queue", _QUEUE_THREADS)
        """For questions that have to wait for a connection, so that they take no thread from other members."""
        self._questions = Counter[str]()
        """The number of questions in progress, by pod UID."""
        self._approaches = Approaches()
        self.for_probe = ForSessions(BackgroundDialer(self.limiter), self._approaches)
        self.for_sessions = ForSessions(self.limiter, self._approaches)
        """For sessions of others: it opens none where they would be none, and a log line at the server."""
        self._looker = Looker(self._dialer, clock)
        self._vouching = Vouching(ForSessions(self._dialer, self._approaches), clock)
        self._leaders: dict[EnsembleKey, _Leader] = {}
        self._missed: dict[str, float] = {}
        """By namespace, when a member could not be reached last, or did not serve: it may be a leader of any crew."""
        self._written = WrittenMembership(executor) if executor is not None else None
        self.limits = LimitLookup(self.limiter, self._approaches, clock, self._written)
        counted = CountedExecutor(executor, self.limiter) if executor is not None else None
        self._inside = Inside(clock, counted, self._written) if counted is not None and self._written else None
        self._timings = Timings(self._written.read) if self._written is not None else None
        self._standing = Standing(dialer, clock, self._threads)
        self._roles = LastRoles(logs) if logs is not None else None
        self._fallback = PodAddressFallback(self._looker, clock, self._threads, self._approaches, counted, self._inside)
        self._counting = Counting(
            self._dialer, clock, self._threads, self._approaches, self._written, logs, self._fallback
        )

    def close(self, patience: float = 0.0) -> None:
        """End threads and sessions; wait for them at most `patience` seconds."""
        self._counting.close()
        if self._timings is not None:
            self._timings.close()
        for leader in self._leaders.values():
            if leader.asking is not None:
                leader.asking.cancel()
        self._dialer.close()
        self.limits.close()
        self._standing.close()
        sessions = [*self._counting.take_sessions(), *self._vouching.take_sessions()]
        deadline = time.monotonic() + patience
        for session in sessions:
            session.close()
        for session in sessions:
            session.close(max(0.0, deadline - time.monotonic()))
        self._queue_threads.close()
        self._threads.close(max(0.0, deadline - time.monotonic()))

    async def poll(
        self, ensemble: Ensemble, pod: Pod, timeout: float | None = None, *, detail: bool = True
    ) -> MemberReport:
        """Ask `srvr`, and with `detail` also `mntr` where it is open. The server has `timeout` seconds.

        A way that is slow has its own: `ahead.PATIENCE` for a connection, and for the answer as long as it is evidence.
        Mode UNKNOWN with an empty `source` means that the question may not have come to the server: not permitted, no
        API server, a way that is slow or broken. SILENT: it came there, and no answer did; or nobody listens.
        """
        return (await self._ask(ensemble, pod, timeout, detail=detail)).report

    async def look(self, ensemble: Ensemble, pod: Pod, timeout: float | None = None, *, detail: bool = True) -> Look:
        """As `poll`, with whether the member was reached, for who looks again and again at what only is shown.

        A member whose figures stand still is mostly asked for no more than its role, over a connection that stays (see
        `standing`). Where that is silent, or another role is told, it is asked at once as `poll` does.
        """
        if not not_there(pod):
            began = self._clock.now()
            self.limits.track(ensemble, pod).polled_at = time.monotonic()
            if (same := await self._standing.confirm(pod.key)) is not None:
                leader = self._leaders.setdefault(ensemble.key, _Leader())
                return await self._vouched(ensemble, pod, Look(same, reached=True), leader)
            if timeout is None and (spent := self._clock.now() - began) >= SOON:
                timeout = TIMEOUT - spent  # its silence is known as soon as if it had been asked at once
        detail = detail or self._standing.keeps(pod.key)  # seldom enough to ask for everything
        found = await self._ask(ensemble, pod, timeout, detail=detail)
        self._standing.heard(pod.key, found.report, self._approaches.to(ensemble, pod), detail=detail)
        if self._standing.keeps(pod.key):  # said of each of its reports: what is shown does not change by turns
            found = found._replace(report=replace(found.report, metrics_age=FIGURES))
        return found

    def _track(self, ensemble: Ensemble, pod: Pod) -> Approach:
        """Make the pod's limit and ports known to the limiter, and return how the pod is asked."""
        approach = self._approaches.to(ensemble, pod)
        self.limits.track(ensemble, pod)
        self.limiter.set_approach(pod.key, approach)
        return approach

    async def _run(self, ensemble: Ensemble, pod: Pod, work: Callable[[], T]) -> T:
        """Run a question to a member in a thread. It is counted until it ends, also if its caller is cancelled."""
        has_to_wait = self._questions[pod.uid] >= self.limits.track(ensemble, pod).limit.capacity
        outcome = (self._queue_threads if has_to_wait else self._threads).submit(work)
        self._questions[pod.uid] += 1

        def finish(done: asyncio.Future[T]) -> None:
            self._questions -= Counter((pod.uid,))
            done.exception()  # Its caller may be gone, and asyncio would log an error that was never retrieved.

        outcome.add_done_callback(finish)
        return await asyncio.shield(outcome)

    async def _ask(self, ensemble: Ensemble, pod: Pod, timeout: float | None, *, detail: bool) -> Look:
        """Ask the member. A connection that failed because of the limit says nothing about whether it is up."""
        if reason := not_there(pod):
            return Look(MemberReport(pod.key, self._clock.now(), ServerMode.UNREACHABLE, error=reason), reached=True)
        slots = self.limits.track(ensemble, pod)
        retries = _RETRIES
        while True:
            started = slots.polled_at = time.monotonic()
            found = await self._ask_once(ensemble, pod, timeout, detail=detail)
            report = found.report
            if not found.reached and slots.stalled_at >= started:
                return Look(
                    replace(report, mode=ServerMode.UNREACHABLE, error="no answer to an earlier question"), reached=True
                )
            is_rejected = report.mode is ServerMode.UNREACHABLE and slots.rejected_at >= started
            if not is_rejected or not self._may_be_at_limit(ensemble, pod):
                return found._replace(report=self.limits.annotate(report))
            if not retries:
                slots.request_lookup()
                limit = "" if slots.limit.value is None else f" ({slots.limit.value})"
                error = f"{report.error}; localhost has probably reached maxClientCnxns{limit}"
                return found._replace(report=replace(report, mode=ServerMode.UNKNOWN, error=error))
            retries -= 1
            await asyncio.sleep(RETRY_PAUSE)

    def _may_be_at_limit(self, ensemble: Ensemble, pod: Pod) -> bool:
        """Return whether anything suggests a ZooKeeper with a limit behind a port that closes without an answer."""
        limit = self.limits.track(ensemble, pod).limit
        if limit.value is not None:
            return limit.value > 0
        return limit.exec_probes or self._approaches.to(ensemble, pod).known

    async def _ask_once(self, ensemble: Ensemble, pod: Pod, timeout: float | None, *, detail: bool) -> Look:
        asked = self._clock.now()
        approach = self._track(ensemble, pod)
        work = partial(self._looker.look, approach, pod.key, timeout, detail)
        leader = self._leaders.setdefault(ensemble.key, _Leader())
        leader.asked[pod.uid] = asked
        limit = 2 * ((timeout or TIMEOUT) + PATIENCE)  # it keeps its time, unless there was no thread for it
        try:
            async with asyncio.timeout(limit):
                found = await self._within(ensemble, pod, approach, timeout)
                if found is None:
                    found = await self._run(ensemble, pod, work)
                    if found.reached and not approach.known and await self._learn_ports(ensemble, pod, approach):
                        found = await self._run(ensemble, pod, work)
                    found = await self._fallback.recheck(ensemble, pod, found, timeout)
                    if found.report.mode is ServerMode.UNKNOWN:
                        found = await self._within(ensemble, pod, approach, timeout) or found
        except TimeoutError:
            return Look(MemberReport(pod.key, asked, error=f"not asked in {limit:g} s", duration=limit), reached=False)
        except RuntimeError as error:  # the pool is closed: the program is ending
            return Look(MemberReport(pod.key, asked, ServerMode.UNKNOWN, error=str(error)), reached=False)
        finally:
            leader.asked.pop(pod.uid, None)
        if approach.secured and found.reached and found.report.mode is ServerMode.UNKNOWN and self._roles is not None:
            said = await self._roles.said(pod.key, ensemble.container)
            found = found._replace(report=replace(found.report, error=f"{found.report.error}; {said}"))
        return await self._vouched(ensemble, pod, self._of_clients(ensemble, pod, found), leader)

    async def _within(self, ensemble: Ensemble, pod: Pod, approach: Approach, timeout: float | None) -> Look | None:
        """Where clients need certificates, and AdminServer does not tell."""
        if self._inside is None or not approach.certificates or approach.admin_told:
            return None
        told = await self._inside.ask(ensemble, pod, approach, timeout or TIMEOUT)
        if told is None:
            return None
        approach.known = True
        text, asked = told
        return Look(
            replace(self._looker.told(pod.key, asked, text), note=approach.only_tls, tls_only=approach.secured),
            reached=True,
        )

    def _of_clients(self, ensemble: Ensemble, pod: Pod, found: Look) -> Look:
        """A server counts our connections with its clients', and the one that asked is one of ours."""
        if (all_of := found.report.connections) is None:
            return found
        asking = 0 if found.report.source == adminserver.SOURCE else 1
        others = max(0, all_of - max(asking, self._dialer.held(pod.key, ensemble.client_port)))
        return found._replace(report=replace(found.report, connections=others))

    async def _learn_ports(self, ensemble: Ensemble, pod: Pod, approach: Approach) -> bool:
        """Where nobody has answered yet, zoo.cfg may name other ports than the manifest. Whether it does."""
        now = self._clock.now()
        if self._written is None or approach.stranger or now < approach.read_due:
            return False
        approach.read_due = now + _PORTS_AGAIN
        told = await self._written.ports(ensemble, pod)
        return told is not None and approach.learn(told)

    async def _vouched(self, ensemble: Ensemble, pod: Pod, found: Look, leader: _Leader) -> Look:
        """What a follower says, with when its leader answered it, while that can't be heard itself."""
        now, mode = self._clock.now(), found.report.mode
        if mode is ServerMode.LEADER:
            leader.heard = now
        elif not found.reached or mode is ServerMode.LOOKING:
            self._missed[ensemble.namespace] = now
        if mode is not ServerMode.FOLLOWER or now - leader.heard <= EVIDENCE_MAX_AGE:
            return found
        missed = now - self._missed.get(ensemble.namespace, -math.inf) < 2 * _AGAIN
        if leader.asked_through(pod, now) and now >= leader.next and (missed or leader.slow(now)):
            leader.next = math.inf  # one at a time
            leader.asking = asyncio.ensure_future(self._ask_leader(ensemble, pod, leader))
            if now - leader.answered_by(now) > EVIDENCE_MAX_AGE:  # not for long: this report grows old
                await asyncio.wait((leader.asking,), timeout=_SOON)
        answered = leader.answered_by(found.report.at)
        if self._clock.now() - answered > EVIDENCE_MAX_AGE:
            return found
        return found._replace(report=replace(found.report, leader_synced_at=answered))

    async def _ask_leader(self, ensemble: Ensemble, follower: Pod, leader: _Leader) -> None:
        reply = await self.led(ensemble, follower, _SYNC)
        now = self._clock.now()
        if isinstance(reply, Success):
            leader.answered = (*leader.answered[-3:], reply.value)
            leader.by, leader.by_at, leader.next = follower.uid, now, now + _SYNC / 2
            return
        leader.next = now + (_SYNC / 2 if leader.by == follower.uid else _AGAIN)  # another one may know better
        leader.by = ""

    async def config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        """Which voters each of these servers counts. Unanswered when none tells: a standalone one has no membership."""
        there = [pod for pod in pods if not not_there(pod)]
        if not there:
            return NoResponse("no pod of the ensemble runs", self._clock.now(), sent=False)
        for pod in there:
            self._track(ensemble, pod)
        told = await self._counting.read(ensemble, there)
        if self._timings is None or not isinstance(told, Success):
            return told
        timing = await self._timings.read(ensemble, there, told.value)
        return replace(told, value=replace(told.value, timing=timing))

    async def send_command(self, ensemble: Ensemble, pod: Pod, send_command: str, timeout: float = 4.0) -> Reply[str]:
        """One four-letter word, as its server answers it."""
        asked = self._clock.now()
        if reason := not_there(pod):
            return NoResponse(reason, asked, sent=False)
        try:
            async with asyncio.timeout(timeout + PATIENCE + _GRACE):
                if self._track(ensemble, pod).bound:
                    text = (await self._fallback.ask(ensemble, pod, send_command, timeout)).value
                else:
                    work = partial(ask, self._dialer, pod.key, ensemble.client_port, send_command, timeout)
                    text = await self._run(ensemble, pod, work)
        except TimeoutError:
            return NoResponse(f"no answer in {timeout:g} s", asked)
        except (NoAnswer, Inconclusive, OSError, RuntimeError) as error:
            return NoResponse(line_of(error), asked)
        if shut := closed(text):
            return Rejection(403, "Forbidden", shut, asked)
        return Success(text, asked)

    async def check_synced_read(self, ensemble: Ensemble, pod: Pod, timeout: float = 5.0) -> Reply[bool]:
        """`sync`, then a read of `/`, in a session of its own through this very member: Answer(True), or Unanswered."""
        asked = self._clock.now()
        if reason := not_there(pod):
            return NoResponse(reason, asked, sent=False)
        try:
            async with asyncio.timeout(timeout + PATIENCE + _GRACE):
                return await self._run(ensemble, pod, partial(self._synced_read, ensemble, pod.key, timeout))
        except TimeoutError:
            return NoResponse(f"no answer in {timeout:g} s", asked)
        except RuntimeError as error:
            return NoResponse(str(error), asked, sent=False)

    async def led(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> Reply[float]:
        """Whether a leader lives that can't be heard itself, by way of `pod`, which follows it: when it was asked."""
        asked = self._clock.now()
        try:
            async with asyncio.timeout(2 * timeout + PATIENCE + _GRACE):
                work = partial(self._vouching.ask, ensemble, pod.key, timeout)
                return Success(await self._run(ensemble, pod, work), asked)
        except TimeoutError:
            return NoResponse(f"no answer in {timeout:g} s", asked)
        except (SessionLost, RuntimeError) as error:
            return NoResponse(line_of(error), asked)

    async def read_sessions(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberSessions:
        """Ask `conf`, `cons` and `dump`, each within `timeout` seconds; what is closed or silent is not told."""
        if not_there(pod):
            return MemberSessions()
        try:
            words = [
                self._run(ensemble, pod, partial(self._word, ensemble.client_port, pod.key, word, timeout))
                for word in ("conf", "cons", "dump")
            ]
            async with asyncio.timeout(timeout + PATIENCE + _GRACE):
                conf, cons, dump = await asyncio.gather(*words)
        except (TimeoutError, RuntimeError):  # or the pool is closed: the program is ending
            return MemberSessions()
        return _sessions_of(conf, cons, dump)

    @cached_property
    def _data_dirs(self) -> DataDirReader:
        from zktui.clients.zookeeper.membership.data_dirs import DataDirReader  # noqa: PLC0415 - `status` and the first screen do not need it

        return DataDirReader(self._dialer, self._clock, self._threads, self._approaches, self._written)

    async def read_data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        self._track(ensemble, pod)
        try:
            return await self._data_dirs.read(ensemble, pod)
        except RuntimeError:  # The thread pool is closed, because the program is exiting.
            return DataDirs()

    async def read_client_addresses(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> Mapping[str, str]:
        """Asks `cons`; where that is closed, as it is by default, AdminServer."""
        if not_there(pod):
            return {}
        try:
            async with asyncio.timeout(2 * (timeout + PATIENCE) + _GRACE):
                return await self._run(ensemble, pod, partial(self._clients, ensemble, pod, timeout))
        except (TimeoutError, RuntimeError):
            return {}

    def _clients(self, ensemble: Ensemble, pod: Pod, timeout: float) -> Mapping[str, str]:
        if told := self._word(ensemble.client_port, pod.key, "cons", timeout):
            return parse_clients(told)
        try:
            approach = self._track(ensemble, pod)
            told, _ = adminserver.ask(self._dialer, self._clock, pod.key, approach, "connections", timeout)
        except adminserver.Mute:
            return {}
        return adminserver.parse_clients(told)

    def _word(self, port: int, pod: PodKey, word: str, timeout: float) -> str:
        try:
            text = ask(self._dialer, pod, port, word, timeout)
        except (NoAnswer, OSError):
            return ""
        return "" if closed(text) or text.startswith(NOT_SERVING) else text

    def _synced_read(self, ensemble: Ensemble, pod: PodKey, timeout: float) -> Reply[bool]:
        asked = self._clock.now()
        deadline = time.monotonic() + timeout
        session = Session(ForSessions(self._dialer, self._approaches), pod, ensemble.client_port)
        try:
            session.open(timeout)
            synced = session.send(lambda client: client.sync_async("/"))
            read = session.send(lambda client: client.exists_async("/"))
            session.answer(synced, max(0.0, deadline - time.monotonic()))
            try:
                session.answer(read, max(0.0, deadline - time.monotonic()))
            except Refusal as refusal:
                if not refusal.closed:
                    raise
                # Not permitted (3.9.4 asks for the read permission even here), but judged by this very member's tree.
        except (SessionLost, Refusal) as error:
            return NoResponse(line_of(error), asked)
        finally:
            session.close()
        return Success(True, asked)


def _sessions_of(conf: str, cons: str, dump: str) -> MemberSessions:
    """An empty text is a word that was not answered."""
    try:
        told = parse_conf(conf)
    except Unreadable:
        told = None
    ephemerals = parse_dump(dump)
    sessions = {session: took for session, took in parse_cons(cons).items() if not is_own_session(int(session, 16))}
    return MemberSessions(
        told.min_session_timeout if told is not None else None,
        min(sessions.values(), default=None),
        sum(ephemerals.get(session, 0) for session in sessions) if cons and dump else None,
    )


def not_there(pod: Pod) -> str:
    """Why there is nothing to ask; empty when there is. A terminating pod is asked: it may serve to its last second."""
    if not pod.node:
        return "the pod is not scheduled"
    if pod.is_finished:
        return f"the pod has {pod.phase.lower()}"
    return "the pod is pending" if pod.phase == "Pending" else ""
