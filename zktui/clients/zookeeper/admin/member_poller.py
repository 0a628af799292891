"""Polls one member with `srvr`, and with `mntr` if it is enabled. Falls back to the AdminServer where those fail."""

import contextlib
import errno
import socket
import threading
from typing import NamedTuple

from zktui.clients.zookeeper.admin import adminserver, four_letter_tls
from zktui.clients.zookeeper.admin.four_letter import (
    ClosedWithoutReplyError,
    NoReplyError,
    describe_error,
    exchange,
    send_word,
)
from zktui.clients.zookeeper.admin.mntr import MntrReply, has_all_mntr_keys, parse_mntr, parse_monitor
from zktui.clients.zookeeper.admin.parsers import (
    ServerStatus,
    disabled_reason,
    format_excerpt,
    is_zookeeper,
    parse_srvr,
)
from zktui.clients.zookeeper.admin.request_log import describe_word_reply, track_word
from zktui.clients.zookeeper.connection.endpoints import QUICK_RETRIES, Endpoint
from zktui.clients.zookeeper.connection.failures import get_port_failure
from zktui.clients.zookeeper.connection.predial import PooledConnection, PredialPool
from zktui.core.interfaces import Clock, DialError
from zktui.core.interfaces.zookeeper import REFUSED_MESSAGE, PortFailure, TunnelLostError
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.metrics import RequestCount
from zktui.core.zookeeper.own_requests import count_own_requests
from zktui.core.zookeeper.own_sessions import count_own_sessions
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, MemberDetail, MemberReport, ServerMode
from zktui.util.structs import replace

DEFAULT_TIMEOUT = 1.5
"""Seconds that a server has to reply, unless the caller passes a timeout."""
_MNTR_RETRY_INTERVAL = 300.0
"""Seconds until a disabled `mntr` is tried again. An upgrade or a new command line may enable it."""
_REPORT_DEADLINE = EVIDENCE_MAX_AGE / 2
"""Seconds from the request until the report must be ready.

Details that would take longer are skipped, because a report that is 2 s old does not count as evidence.
"""
_SLOW_DIAL_SECONDS = 0.2
"""The dial time from which a reply is given longer than a nearby server needs."""
_REPORTED_DIAL_SECONDS = 1.0
"""The dial time from which the error message mentions how long connecting takes."""
_LEADER_CHECK_TIMEOUT = 0.8
"""Seconds that the AdminServer has after `srvr` has replied. It is short because that reply ages meanwhile."""
_REFUSAL_TIMEOUT = 0.2
"""Seconds to wait for a refused connection to be reported."""
_TLS_RETRY_INTERVAL = 30.0
"""Seconds between TLS handshakes with a server that has never answered, once the quick retries are used up."""
LEADER_NOT_SERVING_NOTE = "the leader accepts no clients (just elected, or leaderServes=no)"
# Dial errors that prove that the pod was reached. After any other error, that is unknown.
_POD_SIDE_ERRNOS = frozenset({errno.ECONNREFUSED, errno.ECONNRESET})


class PollOutcome(NamedTuple):
    """A member's report, and whether the request reached the pod.

    If no request reached any pod, the reports are no evidence about the members.
    """

    report: MemberReport
    reached: bool
    failure: PortFailure = PortFailure.OTHER

    @classmethod
    def from_refusal(cls, pod: PodKey, at: float) -> PollOutcome:
        report = MemberReport(pod, at, ServerMode.UNREACHABLE, error=REFUSED_MESSAGE)
        return cls(report, reached=True, failure=PortFailure.REFUSED)

    @property
    def is_refused(self) -> bool:
        return self.failure is PortFailure.REFUSED


class MemberPoller:
    """Polls one member's status. All methods block, so call them from worker threads."""

    def __init__(self, pool: PredialPool, clock: Clock) -> None:
        self._pool = pool
        self._clock = clock
        self._mntr_disabled_until: dict[str, float] = {}
        self._lock = threading.Lock()

    def poll(self, endpoint: Endpoint, pod: PodKey, timeout: float | None, detail: bool) -> PollOutcome:
        """Poll a member. The report's time is when the request was sent on an established connection.

        Without a `timeout`, wait for a connection as long as dialing is known to take. With one, a late connection is
        left for the next poll.

        Mode UNREACHABLE means that the server received the request and did not reply, or that nothing listens. UNKNOWN
        with an empty `source` means that the request may not have arrived.
        """
        if endpoint.identified:
            return self._poll(endpoint, pod, timeout, detail)
        with endpoint.discovery_lock:
            return self._poll(endpoint, pod, timeout, detail)

    def _poll(self, endpoint: Endpoint, pod: PodKey, timeout: float | None, detail: bool) -> PollOutcome:
        started_at = self._clock.now()
        port = endpoint.port
        if endpoint.foreign_reason:
            report = MemberReport(pod, started_at, error=endpoint.foreign_reason, source="srvr")
            return PollOutcome(report, reached=True)
        if endpoint.bound:  # A port-forward would be refused again; `pod_address` takes over.
            return PollOutcome.from_refusal(pod, started_at)
        reply_timeout = timeout or DEFAULT_TIMEOUT
        if endpoint.tls_only:
            return self._poll_tls_only(endpoint, pod, reply_timeout)

        try:
            text, sent_at, earlier_wait = self._query_srvr(port, pod, reply_timeout, wait_for_dial=timeout is None)
        except DialError as error:
            return self._build_dial_failure(port, pod, started_at, error)
        except (NoReplyError, OSError) as error:
            is_starting = endpoint.is_starting(self._clock.timestamp())
            is_refused = get_port_failure(error) is PortFailure.REFUSED
            may_speak_tls = not (endpoint.identified or is_starting or is_refused)
            if may_speak_tls and self._detect_tls(endpoint, pod, reply_timeout):
                return self._poll_tls_only(endpoint, pod, reply_timeout)
            return self._build_failure(pod, started_at, error)

        if is_zookeeper(text):
            endpoint.identified = True
            endpoint.plaintext_ports.add(port)
        elif not endpoint.identified:
            endpoint.foreign_reason = f"port {port} is not a ZooKeeper server: {format_excerpt(text, 60)}"
            return PollOutcome(MemberReport(pod, sent_at, error=endpoint.foreign_reason, source="srvr"), reached=True)

        report = self._build_detailed_report(endpoint, pod, sent_at, timeout=reply_timeout, text=text, detail=detail)
        is_looking = report.mode is ServerMode.LOOKING
        if report.zxid is not None:
            endpoint.record_serving()
        leader_report = self._check_leader(endpoint, pod, reply_timeout) if is_looking else None
        endpoint.non_serving_leader = leader_report is not None
        return PollOutcome(leader_report or replace(report, earlier_wait=earlier_wait), reached=True)

    def _query_srvr(self, port: int, pod: PodKey, timeout: float, *, wait_for_dial: bool) -> _SrvrReply:
        """Send `srvr` as `_send_srvr` does, and once more if a pre-dialed connection had lost its server."""
        earlier_wait = 0.0

        def send(stream: socket.socket | None, time_left: float) -> tuple[str, float]:
            nonlocal earlier_wait
            started_at = self._clock.now()
            try:
                return self._send_srvr(port, pod, stream, time_left, wait_for_dial=wait_for_dial)
            except NoReplyError, OSError:
                if stream is not None:
                    earlier_wait = self._clock.now() - started_at
                raise

        try:
            text, sent_at = self._pool.query(pod, port, timeout, send)
        except _StaleConnectionError:
            text, sent_at = self._send_srvr(port, pod, stream=None, timeout=timeout, fresh=True)
        return _SrvrReply(text, sent_at, earlier_wait)

    def _build_dial_failure(self, port: int, pod: PodKey, started_at: float, error: DialError) -> PollOutcome:
        outcome = self._build_failure(pod, started_at, error)
        report = outcome.report
        dial_time = self._pool.get_dial_time(pod, port)
        if dial_time >= _REPORTED_DIAL_SECONDS:
            report = replace(report, error=f"{report.error}; connecting takes {dial_time:.1f}s")
        return outcome._replace(report=report)

    def read_metrics(self, endpoint: Endpoint, pod: PodKey, timeout: float) -> MemberDetail:
        """Return the metrics from `mntr`, or else from the AdminServer. Before 3.6, neither counts expiries."""
        if endpoint.takes_words and (mntr := self._query_mntr(endpoint, pod, timeout)) is not None:
            return mntr.detail
        if not endpoint.may_have_admin_server:
            return MemberDetail()
        try:
            reply, _ = adminserver.query(self._pool, self._clock, pod, endpoint, "monitor", timeout)
        except adminserver.AdminServerError:
            return MemberDetail()
        return parse_monitor(reply)

    def _check_leader(self, endpoint: Endpoint, pod: PodKey, timeout: float) -> MemberReport | None:
        """Return the AdminServer's report if it shows a leader, else None.

        With `leaderServes=no`, a leader replies to `srvr` that it is not serving.
        """
        try:
            report = self._query_admin(endpoint, pod, min(timeout, _LEADER_CHECK_TIMEOUT), retry=False)
        except adminserver.AdminServerError:
            return None
        return replace(report, note=LEADER_NOT_SERVING_NOTE) if report.mode is ServerMode.LEADER else None

    def _detect_tls(self, endpoint: Endpoint, pod: PodKey, timeout: float) -> bool:
        """Return whether a port that has never replied speaks TLS. Such a port ignores a plaintext word."""
        if self._clock.now() < endpoint.tls_due:
            return False
        try:
            self._query_over_tls(endpoint, pod, timeout)
        except four_letter_tls.ClientCertRequiredError:
            endpoint.needs_client_cert = True
        except NoReplyError:
            pass  # The handshake succeeded, and only the reply is late.
        except four_letter_tls.NoTlsError, OSError:
            endpoint.tls_failures += 1
            if endpoint.tls_failures > QUICK_RETRIES:
                endpoint.tls_due = self._clock.now() + _TLS_RETRY_INTERVAL
            return False

        endpoint.tls_only = True
        endpoint.plaintext_ports.discard(endpoint.port)
        return True

    def _query_over_tls(self, endpoint: Endpoint, pod: PodKey, timeout: float) -> MemberReport:
        """Send `srvr` over TLS. Raises as `four_letter_tls.exchange` does."""
        with track_word("srvr over TLS", pod, endpoint.port) as record:
            sock = self._pool.dial(pod, endpoint.port, timeout)
            sent_at = self._clock.now()
            text = four_letter_tls.exchange(sock, "srvr", timeout)
            record.outcome = describe_word_reply(text)
        return self.parse_report(pod, sent_at, text)

    def parse_report(self, pod: PodKey, sent_at: float, text: str) -> MemberReport:
        """Build a report from a reply to `srvr`, regardless of the route by which it arrived."""
        return self._build_report(pod, sent_at, parse_srvr(text), "srvr")

    def query_admin_fallback(self, endpoint: Endpoint, pod: PodKey, timeout: float) -> MemberReport:
        """Return the status of a server whose client port refuses connections. Raises `AdminServerError`.

        The server may still be starting, so a failure does not mark the AdminServer as absent.
        """
        scratch_endpoint = Endpoint(endpoint.port, endpoint.admin_port, endpoint.admin_responded)
        if not (endpoint.admin_responded or endpoint.tls_only):
            # With hostNetwork, the AdminServer on this port can be another server's.
            reply, _ = adminserver.query(self._pool, self._clock, pod, scratch_endpoint, "configuration", timeout)
            if (port := adminserver.parse_client_port(reply)) not in (None, endpoint.port):
                raise adminserver.AdminServerError(f"belongs to a server with client port {port}")

        report = self._query_admin(scratch_endpoint, pod, timeout)
        if report.mode is ServerMode.UNKNOWN:
            raise adminserver.AdminServerError(report.error)
        endpoint.admin_responded = True
        return report

    def _poll_tls_only(self, endpoint: Endpoint, pod: PodKey, timeout: float) -> PollOutcome:
        outcome = self._query_tls_only(endpoint, pod, timeout)
        return outcome._replace(report=replace(outcome.report, tls_only=True))

    def _query_tls_only(self, endpoint: Endpoint, pod: PodKey, timeout: float) -> PollOutcome:
        """Ask the AdminServer, and else the TLS port. Without a client certificate, only check that it listens."""
        started_at = self._clock.now()
        try:
            report = self._query_admin(endpoint, pod, timeout)
            endpoint.identified = True
            return PollOutcome(replace(report, note=endpoint.tls_note), reached=True)
        except adminserver.AdminServerError as admin_error:
            reason = f"{endpoint.tls_note}; {adminserver.SOURCE}: {admin_error}"

        try:
            if endpoint.needs_client_cert:
                self._check_listening(endpoint, pod)
            else:
                report = self._query_over_tls(endpoint, pod, timeout)
                return PollOutcome(replace(report, note=endpoint.tls_note), reached=True)
        except four_letter_tls.ClientCertRequiredError:
            endpoint.needs_client_cert = True
        except (four_letter_tls.NoTlsError, NoReplyError, OSError) as error:
            return self._build_failure(pod, started_at, error)

        report = MemberReport(pod, started_at, error=reason, source="srvr", duration=self._clock.now() - started_at)
        return PollOutcome(report, reached=True)

    def _check_listening(self, endpoint: Endpoint, pod: PodKey) -> None:
        """Raise `OSError` if nothing listens on a port for which zktui has no client certificate."""
        with self._pool.dial(pod, endpoint.port, DEFAULT_TIMEOUT) as sock:
            sock.settimeout(_REFUSAL_TIMEOUT)
            with contextlib.suppress(TimeoutError):
                sock.recv(1)

    def _query_admin(self, endpoint: Endpoint, pod: PodKey, timeout: float, *, retry: bool = True) -> MemberReport:
        """Build a report from the AdminServer's `server_stats`. Raises `AdminServerError`."""
        reply, sent_at = adminserver.query(self._pool, self._clock, pod, endpoint, "server_stats", timeout, retry=retry)
        return self._build_report(pod, sent_at, adminserver.parse_stats(reply), adminserver.SOURCE)

    def _send_srvr(
        self,
        port: int,
        pod: PodKey,
        stream: socket.socket | None,
        timeout: float,
        *,
        wait_for_dial: bool = False,
        fresh: bool = False,
    ) -> tuple[str, float]:
        """Return the reply to `srvr`, and the time at which the request was sent."""
        with track_word("srvr", pod, port) as record:
            if stream is not None:
                connection = PooledConnection(stream, predialed=False)
            else:
                connection = self._pool.acquire(pod, port, timeout, wait_for_dial=wait_for_dial, fresh=fresh)
            sent_at = self._clock.now()

            # Only a tunnel known to be slow gets extra time, because the other members' replies age meanwhile.
            max_wait = EVIDENCE_MAX_AGE if self._pool.get_dial_time(pod, port) >= _SLOW_DIAL_SECONDS else timeout
            try:
                text = exchange(connection.sock, "srvr", timeout, max_wait=max_wait)
            except (ClosedWithoutReplyError, TunnelLostError) as error:
                if connection.predialed:
                    raise _StaleConnectionError from error
                raise
            record.outcome = describe_word_reply(text)
        return text, sent_at

    def _build_failure(self, pod: PodKey, started_at: float, error: Exception) -> PollOutcome:
        failure = get_port_failure(error)
        reached = not isinstance(error, DialError) or error.errno in _POD_SIDE_ERRNOS or failure is PortFailure.REFUSED
        mode = ServerMode.UNREACHABLE if reached else ServerMode.UNKNOWN
        duration = self._clock.now() - started_at
        report = MemberReport(pod, started_at, mode, error=describe_error(error), duration=duration)
        return PollOutcome(report, reached=reached, failure=failure)

    def _build_detailed_report(
        self, endpoint: Endpoint, pod: PodKey, sent_at: float, timeout: float, text: str, detail: bool
    ) -> MemberReport:
        port = endpoint.port
        status = parse_srvr(text)
        report = self._build_report(pod, sent_at, status, "srvr")
        srvr_disabled = bool(disabled_reason(text))
        if not (detail or srvr_disabled) or status.mode is ServerMode.LOOKING:
            return report
        if not srvr_disabled:
            expected_age = self._pool.estimate_wait(pod, port) + 2 * report.duration
            if expected_age > _REPORT_DEADLINE:
                return report

        repeat = srvr_disabled or self._pool.get_dial_time(pod, port) < _SLOW_DIAL_SECONDS  # The report is aging.
        time_left = sent_at + timeout - self._clock.now()
        mntr = self._query_mntr(endpoint, pod, time_left, repeat=repeat)
        if mntr is None:
            return report
        report = replace(report, detail=replace(mntr.detail, at=sent_at))
        if srvr_disabled:
            return replace(report, mode=mntr.mode, version=mntr.version, source="mntr")
        return report

    def _build_report(self, pod: PodKey, sent_at: float, status: ServerStatus, source: str) -> MemberReport:
        requests = None
        if status.received is not None:
            requests = RequestCount(
                at=self._clock.now(),
                received=status.received,
                own=count_own_requests(pod.uid),
                own_sessions=count_own_sessions(),
            )
        return MemberReport(
            pod=pod,
            at=sent_at,
            mode=status.mode,
            zxid=status.zxid,
            version=status.version,
            connections=status.connections,
            latency=status.latency,
            outstanding=status.outstanding,
            znodes=status.znodes,
            source=source,
            error=status.error,
            duration=self._clock.now() - sent_at,
            requests=requests,
        )

    def _query_mntr(self, endpoint: Endpoint, pod: PodKey, timeout: float, *, repeat: bool = True) -> MntrReply | None:
        now = self._clock.now()
        if self._mntr_disabled_until.get(pod.uid, 0.0) > now or timeout <= 0:
            return None
        try:
            text = send_word(
                self._pool, pod, endpoint.port, "mntr", timeout, is_enough=has_all_mntr_keys, repeat=repeat
            )
        except NoReplyError, OSError:
            return None  # `srvr` has replied, so the report is valid without `mntr`.
        if disabled_reason(text):
            self._mark_mntr_disabled(pod.uid, now)
            endpoint.disabled_words.add("mntr")
            return None
        return parse_mntr(text)

    def _mark_mntr_disabled(self, uid: str, now: float) -> None:
        with self._lock:
            self._mntr_disabled_until = {u: until for u, until in self._mntr_disabled_until.items() if until > now}
            self._mntr_disabled_until[uid] = now + _MNTR_RETRY_INTERVAL


class _SrvrReply(NamedTuple):
    text: str
    sent_at: float
    earlier_wait: float
    """The seconds that an attempt in a shared tunnel took to fail. A server that pauses looks like a stalled tunnel."""


class _StaleConnectionError(Exception):
    """A pre-dialed connection had lost its server. The caller retries with a new connection."""
