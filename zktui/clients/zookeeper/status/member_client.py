"""Queries individual servers for their status, their membership, and whether they have caught up."""

import asyncio
import math
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial

from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.cons import parse_cons
from zktui.clients.zookeeper.admin.environment import ENVIRONMENT
from zktui.clients.zookeeper.admin.four_letter import RETRY_DELAY, NoReplyError, describe_error, send_word
from zktui.clients.zookeeper.admin.load_reader import CONNECTIONS, METRICS, LoadQuery, LoadReader
from zktui.clients.zookeeper.admin.member_poller import DEFAULT_TIMEOUT, MemberPoller, PollOutcome
from zktui.clients.zookeeper.admin.parsers import (
    NOT_SERVING_MESSAGE,
    ConfigParseError,
    disabled_reason,
    parse_conf,
    parse_dump,
)
from zktui.clients.zookeeper.admin.pod_address import InconclusiveError, PodAddressFallback
from zktui.clients.zookeeper.admin.tls_exec import TlsExecClient
from zktui.clients.zookeeper.admin.zoo_cfg import ZooCfgReader
from zktui.clients.zookeeper.connection.endpoints import Endpoint, EndpointCache, SessionDialer
from zktui.clients.zookeeper.connection.limiter import BackgroundDialer, ConnectionLimiter, CountedExecutor
from zktui.clients.zookeeper.connection.predial import MAX_DIAL_WAIT, PredialPool
from zktui.clients.zookeeper.connection.shared_tunnels import SharedTunnels
from zktui.clients.zookeeper.membership.from_logs import LoggedRoleCache
from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.membership.serving import ServingPods
from zktui.clients.zookeeper.membership.timing import TimingReader
from zktui.clients.zookeeper.membership.voters import MembershipReader
from zktui.clients.zookeeper.protocol.resumer import PodSessionResumer
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.types import RequestRejectedError, SessionLostError
from zktui.clients.zookeeper.status.leader_check import LeaderLivenessCheck
from zktui.clients.zookeeper.status.role_poller import MIN_REPLY_TIMEOUT, STATS_MAX_AGE, RolePoller
from zktui.core.cache.view import ClusterView
from zktui.core.interfaces import Clock, Dialer, LogSource, NoResponse, PodExecutor, Rejection, Reply, Success
from zktui.core.interfaces.zookeeper import SharingDialer
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.metrics import ClientConnection, ServerMetrics
from zktui.core.zookeeper.own_sessions import is_own_session
from zktui.core.zookeeper.types import (
    EVIDENCE_MAX_AGE,
    DataDirs,
    Ensemble,
    EnsembleConfig,
    EnsembleKey,
    MemberDetail,
    MemberReport,
    MemberSessions,
    MemberStorage,
    ServerMode,
)
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.structs import replace
from zktui.util.text import format_duration
lazy from zktui.clients.zookeeper.admin.server_replies import build_reply_query
lazy from zktui.clients.zookeeper.membership.data_dirs import DataDirReader
lazy from zktui.core.zookeeper.peer_paths import PathResults, PeerPath
lazy from zktui.core.zookeeper.server_reply import ReplyWord, ServerReply
lazy from zktui.readers.containers.peer_connections import PathClient
lazy from zktui.readers.containers.probe_scripts import search_script

_TIMEOUT_MARGIN = 0.5

_SYNC_TIMEOUT = 1.0
"""Seconds for a leader to reply to a `sync` through its follower."""
_FIRST_SYNC_WAIT = 0.3
"""Seconds that a follower's report waits for that reply if there is no recent evidence of its leader."""
_FIRST_DIAL_GRACE = 0.25
"""Seconds by which a leader's first reply may trail a follower's. On a slow link, all first polls are slow."""
_PORTS_RETRY_INTERVAL = 15.0
"""Seconds until zoo.cfg is read again for the ports of a server that has never replied."""
_SYNC_RETRY_INTERVAL = 5.0
"""Seconds until a leader is checked again after a `sync` got no reply."""
_MAX_POLL_RETRIES = 2
"""How often a poll is repeated if the server closes the connection without a reply."""
_REFUSAL_TTL_STARTING = 0.5
"""Seconds for which a refused connection is not tried again, because each try needs a port-forward of its own."""
_REFUSAL_TTL_TERMINATING = 3.0
"""The same for a pod that is terminating."""
_QUEUE_THREADS = 64


@dataclass
class _LeaderEvidence:
    """The evidence that an ensemble's leader is alive, including `sync` replies through its followers."""

    polls_in_flight: dict[str, float] = field(default_factory=dict[str, float])
    """The start time of each poll in progress, by pod UID."""
    last_seen_at: float = -math.inf
    sync_times: tuple[float, ...] = ()
    """The send times of the last few `sync` requests that the leader replied to."""
    next_sync_at: float = -math.inf
    sync_task: asyncio.Task[None] | None = None
    follower_uid: str = ""
    """The follower through which the leader last replied."""
    follower_seen_at: float = -math.inf
    """When that pod last reported that it is a follower."""

    def select_follower(self, pod: Pod, now: float) -> bool:
        """Record a follower's report, and return whether the next `sync` may go through that pod.

        The same follower is used for as long as it remains, because one that has only just joined may not reply yet.
        """
        if pod.uid == self.follower_uid:
            self.follower_uid = "" if pod.is_terminating else pod.uid
            self.follower_seen_at = now
        if pod.is_terminating:
            return False
        has_other_follower = self.follower_uid not in ("", pod.uid) and now - self.follower_seen_at <= EVIDENCE_MAX_AGE
        return not has_other_follower

    def has_slow_poll(self, now: float) -> bool:
        """Return whether any member is slow to reply. That member may be the leader."""
        return any(now - since > _SYNC_TIMEOUT / 2 for since in self.polls_in_flight.values())

    def get_last_sync_time(self, at: float) -> float:
        """Return the send time of the last successful `sync`, preferably one that precedes a report made at `at`."""
        earlier = [sent_at for sent_at in self.sync_times if sent_at <= at]
        return max(earlier or self.sync_times, default=-math.inf)


class PodMemberClient:
    """The implementation of `MemberClient` over a `Dialer`, with its own thread pools, which `close` stops.

    Report times come from the `Clock`. Socket deadlines are always in real seconds.
    """

    def __init__(
        self,
        dialer: Dialer,
        clock: Clock,
        *,
        threads: int = 16,
        executor: PodExecutor | None = None,
        logs: LogSource | None = None,
        get_view: Callable[[], ClusterView] | None = None,
    ) -> None:
        """`executor` allows reading zoo.cfg, and `logs` the log, of servers that do not report their membership.

        `get_view` shows the members through which a lost session can be resumed.
        """
        self.limiter = ConnectionLimiter(dialer)
        """The dialer that every connection to a client port must use."""
        tunnels = SharedTunnels(self.limiter, dialer) if isinstance(dialer, SharingDialer) else None
        self._dialer = PredialPool(self.limiter, clock, tunnels=tunnels)
        self._clock = clock
        self._threads = DaemonThreadPool("zk-query", threads)
        self._session_threads = DaemonThreadPool("zk-session", threads)
        """The pool for requests that may open a session. Only these are waited for at the exit, to close theirs."""
        self._queue_threads = DaemonThreadPool("zk-queue", _QUEUE_THREADS)
        """The pool for requests that must wait for a connection, so that they take no threads from other members."""
        self._in_flight = Counter[str]()
        """The number of requests in progress, by pod UID."""

        self._endpoints = EndpointCache()
        self.probe_dialer = SessionDialer(BackgroundDialer(self.limiter), self._endpoints)
        self.session_dialer = SessionDialer(self.limiter, self._endpoints)
        """The dialer for other components' sessions. It rejects ports where a session would only fail and be logged."""
        self._poller = MemberPoller(self._dialer, clock)
        self._load_reader = LoadReader(self.limiter, self._dialer, clock)
        self._leaders: dict[EnsembleKey, _LeaderEvidence] = {}
        self._missed_at: dict[str, float] = {}
        """When a member was last unreachable or not serving, by namespace. It may be the leader of any owner group."""

        self._executor = executor
        self._zoo_cfg = ZooCfgReader(executor, self._endpoints) if executor is not None else None
        self.limits = LimitLookup(self.limiter, self._endpoints, clock, self._zoo_cfg)
        self.resumer = PodSessionResumer(self.session_dialer, ServingPods(self.limits, get_view).list)
        self._leader_check = LeaderLivenessCheck(SessionDialer(self._dialer, self._endpoints), clock, self.resumer)

        counted_executor = CountedExecutor(executor, self.limiter) if executor is not None else None
        self._tls_exec: TlsExecClient | None = None
        if counted_executor is not None and self._zoo_cfg is not None:
            self._tls_exec = TlsExecClient(clock, counted_executor, self._zoo_cfg)
        self._timings = TimingReader(self._zoo_cfg.read_membership) if self._zoo_cfg is not None else None
        self._role_poller = RolePoller(dialer, clock, self._threads)
        self._logged_roles = LoggedRoleCache(logs) if logs is not None else None
        self._fallback = PodAddressFallback(
            poller=self._poller,
            clock=clock,
            threads=self._threads,
            endpoints=self._endpoints,
            executor=counted_executor,
            tls_exec=self._tls_exec,
        )
        self._membership = MembershipReader(
            self._dialer,
            clock,
            self._session_threads,
            self._endpoints,
            zoo_cfg=self._zoo_cfg,
            logs=logs,
            fallback=self._fallback,
            resumer=self.resumer,
        )

    def close(self, timeout: float = 0.0) -> None:
        """Stop the threads and close the sessions, waiting for at most `timeout` seconds."""
        self._membership.close()
        if self._timings is not None:
            self._timings.close()
        for leader in self._leaders.values():
            if leader.sync_task is not None:
                leader.sync_task.cancel()
        self._dialer.close()
        self.limits.close()
        self._role_poller.close()

        sessions = [*self._membership.take_sessions(), *self._leader_check.take_sessions()]
        deadline = time.monotonic() + timeout
        for session in sessions:  # Start every close before waiting for any.
            session.close()
        for session in sessions:
            session.close(max(0.0, deadline - time.monotonic()))
        self.resumer.close(max(0.0, deadline - time.monotonic()))
        self._queue_threads.close()
        self._threads.close()
        self._session_threads.close(max(0.0, deadline - time.monotonic()))

    async def poll(
        self, ensemble: Ensemble, pod: Pod, timeout: float | None = None, *, detail: bool = True
    ) -> MemberReport:
        """Send `srvr`, and with `detail` also `mntr` if it is enabled. The server has `timeout` seconds to reply.

        A slow tunnel gets extra time: `MAX_DIAL_WAIT` for the connection, and `EVIDENCE_MAX_AGE` for the reply.

        Mode UNKNOWN with an empty `source` means that the request may not have reached the server, because of a missing
        permission, an unreachable API server, or a slow or broken tunnel. UNREACHABLE means that the request arrived
        and got no reply, or that nothing listens.
        """
        return (await self._poll_with_retries(ensemble, pod, timeout, detail=detail)).report

    async def poll_for_display(
        self, ensemble: Ensemble, pod: Pod, timeout: float | None = None, *, detail: bool = True
    ) -> PollOutcome:
        """Poll a member for display, and also return whether it was reached. This is meant for repeated polling.

        A member with unchanged statistics is mostly queried only for its role, over a persistent connection (see
        `RolePoller`). If that gets no reply, the role has changed or `detail` is set, a full `poll` follows at once.
        """
        admin_wait = 0.0
        if not detail and not not_running_reason(pod):
            started_at = self._clock.now()
            self.limits.track(ensemble, pod).polled_at = time.monotonic()
            if (cached_report := await self._role_poller.confirm(pod.key)) is not None:
                leader = self._leaders.setdefault(ensemble.key, _LeaderEvidence())
                outcome = PollOutcome(self._endpoints.get(ensemble, pod).annotate(cached_report), reached=True)
                return await self._add_leader_evidence(ensemble, pod, outcome, leader)
            if (elapsed := self._clock.now() - started_at) >= MIN_REPLY_TIMEOUT:
                admin_wait = elapsed
                timeout = timeout or round(DEFAULT_TIMEOUT - elapsed, 1)  # Detect a hang as early as a direct poll.

        outcome = await self._poll_with_retries(ensemble, pod, timeout, detail=detail)
        self._role_poller.record_report(pod.key, outcome.report, self._endpoints.get(ensemble, pod))
        earlier_wait = admin_wait + outcome.report.earlier_wait
        return outcome._replace(report=replace(outcome.report, earlier_wait=earlier_wait))

    def _track(self, ensemble: Ensemble, pod: Pod) -> Endpoint:
        """Register the pod's limit and ports with the limiter, and return its endpoint."""
        endpoint = self._endpoints.get(ensemble, pod)
        self.limits.track(ensemble, pod)
        self.limiter.set_endpoint(pod.key, endpoint)
        return endpoint

    async def _run[T](self, ensemble: Ensemble, pod: Pod, work: Callable[[], T], *, opens_session: bool = False) -> T:
        """Run a request to a member in a thread. It is counted until it ends, even if its caller is cancelled."""
        has_to_wait = self._in_flight[pod.uid] >= self.limits.track(ensemble, pod).limit.capacity
        if has_to_wait:
            threads = self._queue_threads
        elif opens_session:
            threads = self._session_threads
        else:
            threads = self._threads
        future = threads.submit(work)
        self._in_flight[pod.uid] += 1

        def on_done(done: asyncio.Future[T]) -> None:
            self._in_flight -= Counter((pod.uid,))
            done.exception()  # Its caller may be gone, and asyncio would log an error that was never retrieved.

        future.add_done_callback(on_done)
        return await asyncio.shield(future)

    async def _poll_with_retries(
        self, ensemble: Ensemble, pod: Pod, timeout: float | None, *, detail: bool
    ) -> PollOutcome:
        """Poll the member. A connection that failed because of the limit is no evidence that the member is down."""
        if reason := not_running_reason(pod):
            report = MemberReport(pod.key, self._clock.now(), ServerMode.UNREACHABLE, error=reason)
            return PollOutcome(report, reached=True)
        if self._has_recent_refusal(ensemble, pod):
            return PollOutcome.from_refusal(pod.key, self._clock.now())

        slots = self.limits.track(ensemble, pod)
        retries = _MAX_POLL_RETRIES
        while True:
            started_at = time.monotonic()
            slots.polled_at = started_at
            outcome = await self._poll_once(ensemble, pod, timeout, detail=detail)
            report = outcome.report
            if outcome.is_refused:
                self._endpoints.get(ensemble, pod).refused_at = report.at
            if not outcome.reached and slots.stalled_at >= started_at:
                report = replace(report, mode=ServerMode.UNREACHABLE, error="no response to an earlier request")
                return PollOutcome(report, reached=True)

            is_rejected = report.mode is ServerMode.UNREACHABLE and slots.rejected_at >= started_at
            if not is_rejected or not self._is_limit_plausible(ensemble, pod):
                return outcome._replace(report=self.limits.annotate(report))
            if not retries:
                slots.request_lookup()
                limit = "" if slots.limit.value is None else f" ({slots.limit.value})"
                error = f"{report.error}; localhost has probably reached maxClientCnxns{limit}"
                return outcome._replace(report=replace(report, mode=ServerMode.UNKNOWN, error=error))
            retries -= 1
            await asyncio.sleep(RETRY_DELAY)

    def _has_recent_refusal(self, ensemble: Ensemble, pod: Pod) -> bool:
        """Return whether a server that is starting or has shut down has just refused a connection."""
        endpoint = self._endpoints.get(ensemble, pod)
        if pod.is_terminating:
            ttl = _REFUSAL_TTL_TERMINATING
        elif pod.ready:
            ttl = 0.0
        else:
            ttl = _REFUSAL_TTL_STARTING
        return self._clock.now() - endpoint.refused_at < ttl

    def _is_limit_plausible(self, ensemble: Ensemble, pod: Pod) -> bool:
        """Return whether a connection limit could explain why the port closed without a reply."""
        limit = self.limits.track(ensemble, pod).limit
        if limit.value is not None:
            return limit.value > 0
        return limit.exec_probes or self._endpoints.get(ensemble, pod).identified

    async def _poll_once(self, ensemble: Ensemble, pod: Pod, timeout: float | None, *, detail: bool) -> PollOutcome:
        sent_at = self._clock.now()
        endpoint = self._track(ensemble, pod)
        is_first_contact = not endpoint.identified
        leader = self._leaders.setdefault(ensemble.key, _LeaderEvidence())
        leader.polls_in_flight[pod.uid] = sent_at
        max_wait = 2 * ((timeout or DEFAULT_TIMEOUT) + MAX_DIAL_WAIT)  # Exceeded only if no thread was free.
        try:
            async with asyncio.timeout(max_wait):
                outcome = await self._poll_any_route(ensemble, pod, endpoint, timeout, detail=detail)
        except TimeoutError:
            report = MemberReport(
                pod.key, sent_at, error=f"request not sent within {format_duration(max_wait)}", duration=max_wait
            )
            return PollOutcome(report, reached=False)
        except RuntimeError as error:  # The pool is closed, because zktui is exiting.
            return PollOutcome(MemberReport(pod.key, sent_at, ServerMode.UNKNOWN, error=str(error)), reached=False)
        finally:
            leader.polls_in_flight.pop(pod.uid, None)

        is_role_hidden = endpoint.tls_only and outcome.reached and outcome.report.mode is ServerMode.UNKNOWN
        if is_role_hidden and self._logged_roles is not None:
            logged_role = await self._logged_roles.describe_role(pod.key, ensemble.container)
            outcome = outcome._replace(report=replace(outcome.report, error=f"{outcome.report.error}; {logged_role}"))

        report = self._exclude_own_connections(endpoint, outcome.report)
        if report.detail is not None and report.detail.metrics is not None:
            endpoint.record_counters(Success(report.detail.metrics, report.at))
        outcome = outcome._replace(report=endpoint.annotate(report))
        return await self._add_leader_evidence(ensemble, pod, outcome, leader, is_first_contact=is_first_contact)

    async def _poll_any_route(
        self, ensemble: Ensemble, pod: Pod, endpoint: Endpoint, timeout: float | None, *, detail: bool
    ) -> PollOutcome:
        """Poll by port-forward, and by exec or the AdminServer if the client port cannot be used that way."""
        outcome = await self._poll_by_tls_exec(ensemble, pod, endpoint, timeout)
        if outcome is not None:
            return outcome

        poll = partial(self._poller.poll, endpoint, pod.key, timeout, detail)
        outcome = await self._run(ensemble, pod, poll)
        may_be_wrong_port = outcome.reached and not endpoint.identified
        if may_be_wrong_port and await self._discover_ports(ensemble, pod, endpoint):
            outcome = await self._run(ensemble, pod, poll)

        outcome = await self._fallback.recheck(ensemble, pod, outcome, timeout)
        if outcome.report.mode is ServerMode.UNKNOWN:  # This poll may have shown that a client certificate is needed.
            return await self._poll_by_tls_exec(ensemble, pod, endpoint, timeout) or outcome
        return outcome

    async def _poll_by_tls_exec(
        self, ensemble: Ensemble, pod: Pod, endpoint: Endpoint, timeout: float | None
    ) -> PollOutcome | None:
        """Poll by exec if the port needs a client certificate and the AdminServer never replied. Else return None."""
        if self._tls_exec is None or not endpoint.needs_client_cert or endpoint.admin_responded:
            return None
        reply = await self._tls_exec.send_srvr(ensemble, pod, endpoint, timeout or DEFAULT_TIMEOUT)
        if reply is None:
            return None
        endpoint.identified = True
        text, sent_at = reply
        report = self._poller.parse_report(pod.key, sent_at, text)
        return PollOutcome(replace(report, note=endpoint.tls_note, tls_only=endpoint.tls_only), reached=True)

    def _exclude_own_connections(self, endpoint: Endpoint, report: MemberReport) -> MemberReport:
        """Subtract zktui's own connections from the server's count.

        The server may or may not have counted one that was opening or closing. A recent count then stands if it is
        still possible. Otherwise the number is unknown.
        """
        if report.connections is None:
            return report

        sent_at = time.monotonic() - report.age(self._clock.now())
        slots = self.limiter.get_slots(report.pod)
        fewest_own, most_own = slots.count_own(endpoint.port, since=sent_at, until=sent_at + report.duration)
        if report.source != adminserver.SOURCE:
            fewest_own += 1  # the connection that sent `srvr`
        most_own = max(most_own, fewest_own)

        fewest_clients = max(0, report.connections - most_own)
        most_clients = max(0, report.connections - fewest_own)
        if fewest_clients == most_clients:
            endpoint.last_client_count = fewest_clients, report.at

        count, counted_at = endpoint.last_client_count or (0, -math.inf)
        is_known = fewest_clients <= count <= most_clients and report.at - counted_at <= STATS_MAX_AGE
        return replace(report, connections=count if is_known else None, has_ambiguous_connections=not is_known)

    async def _discover_ports(self, ensemble: Ensemble, pod: Pod, endpoint: Endpoint) -> bool:
        """Read the ports of a server that has never replied from zoo.cfg, and return whether they changed."""
        now = self._clock.now()
        if self._zoo_cfg is None or endpoint.foreign_reason or now < endpoint.ports_read_due:
            return False
        endpoint.ports_read_due = now + _PORTS_RETRY_INTERVAL
        admin_port = endpoint.admin_port
        ports = await self._zoo_cfg.read_ports(ensemble, pod)
        return ports is not None and (endpoint.update_ports(ports) or endpoint.admin_port != admin_port)

    async def _add_leader_evidence(
        self,
        ensemble: Ensemble,
        pod: Pod,
        outcome: PollOutcome,
        leader: _LeaderEvidence,
        *,
        is_first_contact: bool = False,
    ) -> PollOutcome:
        """Add the time of the leader's last `sync` to a follower's report, if the leader cannot be polled."""
        now = self._clock.now()
        mode = outcome.report.mode
        if mode is ServerMode.LEADER:
            leader.last_seen_at = now
        elif not outcome.reached or mode is ServerMode.LOOKING:
            self._missed_at[ensemble.namespace] = now
        if mode is not ServerMode.FOLLOWER or now - leader.last_seen_at <= EVIDENCE_MAX_AGE:
            return outcome

        recently_missed = now - self._missed_at.get(ensemble.namespace, -math.inf) < 2 * _SYNC_RETRY_INTERVAL
        is_leader_in_doubt = recently_missed or leader.has_slow_poll(now)
        is_selected = leader.select_follower(pod, now)
        if is_selected and is_leader_in_doubt and now >= leader.next_sync_at:
            leader.next_sync_at = math.inf  # Only one `sync` runs at a time.
            may_be_dialing = is_first_contact and not recently_missed
            sync = self._sync_unless_leader_replies if may_be_dialing else self._sync_with_leader
            leader.sync_task = asyncio.ensure_future(sync(ensemble, pod, leader))
            if not may_be_dialing and now - leader.get_last_sync_time(now) > EVIDENCE_MAX_AGE:
                # Wait only briefly, because this report is aging.
                await asyncio.wait((leader.sync_task,), timeout=_FIRST_SYNC_WAIT)

        synced_at = leader.get_last_sync_time(outcome.report.at)
        if self._clock.now() - synced_at > EVIDENCE_MAX_AGE:
            return outcome
        return outcome._replace(report=replace(outcome.report, leader_synced_at=synced_at))

    async def _sync_unless_leader_replies(self, ensemble: Ensemble, follower: Pod, leader: _LeaderEvidence) -> None:
        await self._clock.sleep(_FIRST_DIAL_GRACE)
        now = self._clock.now()
        if now - leader.last_seen_at <= EVIDENCE_MAX_AGE:
            leader.next_sync_at = now
        else:
            await self._sync_with_leader(ensemble, follower, leader)

    async def _sync_with_leader(self, ensemble: Ensemble, follower: Pod, leader: _LeaderEvidence) -> None:
        reply = await self.check_leader(ensemble, follower, _SYNC_TIMEOUT)
        now = self._clock.now()
        if isinstance(reply, Success):
            leader.sync_times = (*leader.sync_times[-3:], reply.value)
            leader.follower_uid = follower.uid
            leader.follower_seen_at = now
            leader.next_sync_at = now + _SYNC_TIMEOUT / 2
            return
        # If the follower that last succeeded has failed, retry soon, because another follower may succeed.
        delay = _SYNC_TIMEOUT / 2 if leader.follower_uid == follower.uid else _SYNC_RETRY_INTERVAL
        leader.next_sync_at = now + delay
        leader.follower_uid = ""

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        """Return each server's voter list, or `NoResponse` if none reports one, as with a standalone server."""
        running = [pod for pod in pods if not not_running_reason(pod)]
        if not running:
            return NoResponse("no member pod is running", self._clock.now(), sent=False)
        for pod in running:
            self._track(ensemble, pod)
        reply = await self._membership.read(ensemble, running)
        if self._timings is None or not isinstance(reply, Success):
            return reply
        timing = await self._timings.read(ensemble, running, reply.value)
        return replace(reply, value=replace(reply.value, timing=timing))

    async def send_command(self, ensemble: Ensemble, pod: Pod, command: str, timeout: float = 4.0) -> Reply[str]:
        """Send one four-letter word, and return the server's reply."""
        sent_at = self._clock.now()
        if reason := not_running_reason(pod):
            return NoResponse(reason, sent_at, sent=False)

        try:
            async with asyncio.timeout(timeout + MAX_DIAL_WAIT + _TIMEOUT_MARGIN):
                if self._track(ensemble, pod).bound:
                    text = (await self._fallback.send_word(ensemble, pod, command, timeout)).value
                else:
                    work = partial(send_word, self._dialer, pod.key, ensemble.client_port, command, timeout)
                    text = await self._run(ensemble, pod, work)
        except TimeoutError:
            return NoResponse(f"no response in {timeout:g}s", sent_at)
        except (NoReplyError, InconclusiveError, OSError, RuntimeError) as error:
            return NoResponse(describe_error(error), sent_at)

        if rejection_message := disabled_reason(text):
            return Rejection(403, "Forbidden", rejection_message, sent_at)
        return Success(text, sent_at)

    async def check_synced_read(self, ensemble: Ensemble, pod: Pod, timeout: float = 5.0) -> Reply[bool]:
        """Run `sync` and read `/` in a new session through this very member. Return `Success(True)` or `NoResponse`."""
        sent_at = self._clock.now()
        if reason := not_running_reason(pod):
            return NoResponse(reason, sent_at, sent=False)
        try:
            async with asyncio.timeout(timeout + MAX_DIAL_WAIT + _TIMEOUT_MARGIN):
                work = partial(self._run_synced_read, ensemble, pod.key, timeout)
                return await self._run(ensemble, pod, work, opens_session=True)
        except TimeoutError:
            return NoResponse(f"no response in {timeout:g}s", sent_at)
        except RuntimeError as error:
            return NoResponse(str(error), sent_at, sent=False)

    async def check_leader(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> Reply[float]:
        """Check through the follower `pod` that its leader is alive, and return when the `sync` was sent."""
        sent_at = self._clock.now()
        try:
            async with asyncio.timeout(2 * timeout + MAX_DIAL_WAIT + _TIMEOUT_MARGIN):
                work = partial(self._leader_check.check, ensemble, pod.key, timeout)
                return Success(await self._run(ensemble, pod, work, opens_session=True), sent_at)
        except TimeoutError:
            return NoResponse(f"no response in {timeout:g}s", sent_at)
        except (SessionLostError, RuntimeError) as error:
            return NoResponse(describe_error(error), sent_at)

    async def read_sessions(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberSessions:
        """Send `conf`, `cons` and `dump` with `timeout` seconds each. A disabled or unanswered word is left out."""
        if not_running_reason(pod):
            return MemberSessions()
        try:
            queries = [
                self._run(ensemble, pod, partial(self._try_word, ensemble.client_port, pod.key, word, timeout))
                for word in ("conf", "cons", "dump")
            ]
            async with asyncio.timeout(timeout + MAX_DIAL_WAIT + _TIMEOUT_MARGIN):
                conf, cons, dump = await asyncio.gather(*queries)
        except TimeoutError, RuntimeError:  # RuntimeError: the pool is closed, because zktui is exiting.
            return MemberSessions()
        return _parse_sessions(conf, cons, dump)

    async def read_metrics(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberDetail:
        work = partial(self._poller.read_metrics, self._track(ensemble, pod), pod.key, timeout)
        try:
            async with asyncio.timeout(2 * (timeout + MAX_DIAL_WAIT) + _TIMEOUT_MARGIN):
                return await self._run(ensemble, pod, work)
        except TimeoutError, RuntimeError:  # RuntimeError: the pool is closed, because zktui is exiting.
            return MemberDetail()

    def set_admin_port(self, ensemble: Ensemble, pod: Pod, port: int | None) -> bool:
        endpoint = self._endpoints.get(ensemble, pod)
        was_missing = endpoint.counter_access.is_missing
        endpoint.record_zoo_cfg(port)
        return was_missing and not endpoint.counter_access.is_missing

    @cached_property
    def _data_dirs(self) -> DataDirReader:
        return DataDirReader(
            dialer=self._dialer,
            clock=self._clock,
            threads=self._threads,
            endpoints=self._endpoints,
            zoo_cfg=self._zoo_cfg,
            executor=self._executor,
        )

    async def read_data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        self._track(ensemble, pod)
        try:
            return await self._data_dirs.read(ensemble, pod)
        except RuntimeError:  # The thread pool is closed, because the program is exiting.
            return DataDirs()

    async def read_storage(self, ensemble: Ensemble, pod: Pod) -> MemberStorage:
        return await self._data_dirs.read_storage(ensemble, pod, await self.read_data_dirs(ensemble, pod))

    async def search_script(self, ensemble: Ensemble, pod: Pod, path: str) -> Reply[str]:
        if self._executor is None:
            return NoResponse("this session runs no commands in containers", self._clock.now(), sent=False)
        return await search_script(self._executor, pod.key, ensemble.container, path)

    @cached_property
    def _paths(self) -> PathClient | None:
        return PathClient(self._executor) if self._executor is not None else None

    async def try_paths(self, ensemble: Ensemble, pod: Pod, paths: Sequence[PeerPath]) -> PathResults:
        if self._paths is None:
            return {}
        return await self._paths.try_paths(pod.key, ensemble.container, paths)

    async def read_connection_limit(self, ensemble: Ensemble, pod: Pod, timeout: float = 2.0) -> int | None:
        await self.limits.look_up(ensemble, [pod], timeout)
        return self.limits.track(ensemble, pod).limit.value

    async def read_counters(self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0) -> Reply[ServerMetrics]:
        endpoint = self._endpoints.get(ensemble, pod)
        admin_port = endpoint.admin_port
        reply = await self._read_load(METRICS, ensemble, pod, timeout)
        if isinstance(reply, Rejection) and self._zoo_cfg is not None:
            await self._zoo_cfg.wait_for_read(ensemble, pod)  # The file may name another port for the AdminServer.
            if endpoint.admin_port not in (None, admin_port):
                reply = await self._read_load(METRICS, ensemble, pod, timeout)
        endpoint.record_counters(reply)
        return reply

    async def read_connections(
        self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0
    ) -> Reply[tuple[ClientConnection, ...]]:
        return await self._read_load(CONNECTIONS, ensemble, pod, timeout)

    async def read_environment(self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0) -> Reply[Mapping[str, str]]:
        return await self._read_load(ENVIRONMENT, ensemble, pod, timeout)

    async def read_reply(
        self, ensemble: Ensemble, pod: Pod, word: ReplyWord, timeout: float = 4.0
    ) -> Reply[ServerReply]:
        return await self._read_load(build_reply_query(word), ensemble, pod, timeout)

    async def _read_load[T](self, query: LoadQuery[T], ensemble: Ensemble, pod: Pod, timeout: float) -> Reply[T]:
        sent_at = self._clock.now()
        if reason := not_running_reason(pod):
            return NoResponse(reason, sent_at, sent=False)
        work = partial(self._load_reader.read, query, self._track(ensemble, pod), pod.key, timeout)
        max_wait = 2 * (timeout + MAX_DIAL_WAIT)
        try:
            async with asyncio.timeout(max_wait):
                return await self._run(ensemble, pod, work)
        except TimeoutError:
            return NoResponse(f"no response in {format_duration(max_wait)}", sent_at)
        except RuntimeError as error:  # The pool is closed, because zktui is exiting.
            return NoResponse(str(error), sent_at, sent=False)

    def _try_word(self, port: int, pod: PodKey, word: str, timeout: float) -> str:
        """Return the reply to a word, or "" if it failed, is disabled, or the server is not serving."""
        try:
            text = send_word(self._dialer, pod, port, word, timeout)
        except NoReplyError, OSError:
            return ""
        return "" if disabled_reason(text) or text.startswith(NOT_SERVING_MESSAGE) else text

    def _run_synced_read(self, ensemble: Ensemble, pod: PodKey, timeout: float) -> Reply[bool]:
        sent_at = self._clock.now()
        deadline = time.monotonic() + timeout
        session = ZooKeeperSession(SessionDialer(self._dialer, self._endpoints), pod, ensemble.client_port)
        self.resumer.close_when_lost(ensemble, session)
        try:
            session.open(timeout)
            pending_sync = session.send(lambda client: client.sync_async("/"))
            pending_exists = session.send(lambda client: client.exists_async("/"))
            session.get_result(pending_sync, max(0.0, deadline - time.monotonic()))
            try:
                session.get_result(pending_exists, max(0.0, deadline - time.monotonic()))
            except RequestRejectedError as rejection:
                if not rejection.no_auth:
                    raise
                # 3.9.4 checks the read permission even here, but a denial also comes from this member's own tree.
        except (SessionLostError, RequestRejectedError) as error:
            return NoResponse(describe_error(error), sent_at)
        finally:
            session.close()
        return Success(True, sent_at)


def _parse_sessions(conf: str, cons: str, dump: str) -> MemberSessions:
    """Summarize the replies to `conf`, `cons` and `dump`. An empty text means that the word got no reply."""
    try:
        parsed_conf = parse_conf(conf)
    except ConfigParseError:
        parsed_conf = None
    min_timeout = parsed_conf.min_session_timeout if parsed_conf is not None else None
    connections = parse_cons(cons)
    if connections is None:
        return MemberSessions(min_timeout=min_timeout)

    ephemerals = parse_dump(dump)
    timeouts = {
        client.session: client.timeout
        for client in connections
        if client.session is not None and not is_own_session(client.session)
    }
    return MemberSessions(
        min_timeout=min_timeout,
        shortest_timeout=min(filter(None, timeouts.values()), default=None),
        ephemerals=sum(ephemerals.get(hex(session), 0) for session in timeouts) if dump else None,
    )


def not_running_reason(pod: Pod) -> str:
    """Return why the pod has no server to query, or "".

    A terminating pod is queried, because it may serve until its last second.
    """
    if not pod.node:
        return "the pod is not scheduled"
    if pod.is_finished:
        return f"the pod has exited ({pod.phase})"
    return "the pod is Pending" if pod.phase == "Pending" else ""
