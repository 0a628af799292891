"""Checks over persistent connections whether members still have the roles that they last reported.

A server logs each four-letter word and then closes the connection, so each poll costs a log line that every log
consumer has to process. The AdminServer keeps its connections open, and its `leader` command (ZooKeeper 3.6 and later)
has a 140-byte reply and is not logged. Like `srvr`, it succeeds only while the server is serving.
"""

import asyncio
import enum
import re
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple, cast

from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.core.interfaces import Clock, Dialer
from zktui.core.kube.objects import PodKey
from zktui.core.kube.unstructured import parse_object
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.util.concurrency import DaemonThreadPool, spawn_task
from zktui.util.debug_log import log_request, zookeeper_log
from zktui.util.structs import replace

STATS_MAX_AGE = 10.0
"""Seconds for which unchanged statistics are reused. After that, `srvr` is sent to the client port again."""
MAX_CONNECTIONS = 32
"""The most persistent connections. They go to the members that became idle first."""
MIN_REPLY_TIMEOUT = 0.1
"""Seconds to wait for a reply before falling back to `srvr`, unless four times the recent latency is longer."""
_MAX_REPLY_TIMEOUT = 0.5
_ABANDON_TIMEOUT = 5.0
"""Seconds after which an outstanding reply is given up and the connection is closed."""
_RETRY_INTERVAL = 300.0
"""Seconds until an AdminServer that did not reply as expected is tried again."""
_DIAL_TIMEOUT = 4.0
_MEMBER_TTL = 60.0
_MAX_REPLY_BYTES = 65536
_QUORUM_MODES = (ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.OBSERVER)
_LEADER_REQUEST = b"GET /commands/leader HTTP/1.1\r\nHost: localhost\r\n\r\n"
_CONTENT_LENGTH_PATTERN = re.compile(rb"\r\ncontent-length: *(\d+)\r\n", re.IGNORECASE)


class ParseFailure(enum.Enum):
    """Why received bytes are not a `LeaderReply`."""

    INCOMPLETE = enum.auto()
    INVALID = enum.auto()


class LeaderReply(NamedTuple):
    """A serving member's reply to the AdminServer's `leader` command."""

    is_leader: bool
    leader: int
    """The leader's server id."""


class AdminConnection(asyncio.Protocol):
    """One connection to an AdminServer, with at most one request in flight."""

    def __init__(self) -> None:
        self._transport: asyncio.Transport | None = None
        self._buffer = bytearray()
        self._waiter: asyncio.Future[LeaderReply | None] | None = None
        self._sent_at: float | None = None
        """When the outstanding request was sent."""
        self.latency = 0.0
        """The moving average of the reply time in seconds."""
        self.unsupported = False
        """Whether the reply was not understood, because the AdminServer is too old or another program has its port."""

    @property
    def is_open(self) -> bool:
        return self._transport is not None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        self._buffer += data
        reply = parse_leader_reply(bytes(self._buffer))
        if reply is ParseFailure.INCOMPLETE:
            return
        self._buffer.clear()
        if self._sent_at is not None:
            self.latency = (self.latency + asyncio.get_running_loop().time() - self._sent_at) / 2
            self._sent_at = None
        if reply is ParseFailure.INVALID:
            self.unsupported = True
            self.close()
            self._resolve_waiter(None)
        else:
            self._resolve_waiter(reply)

    def connection_lost(self, exc: Exception | None) -> None:  # noqa: ARG002  # `srvr` will show the cause.
        self._transport = None
        self._resolve_waiter(None)

    async def query_leader(self, timeout: float | None = None) -> LeaderReply | None:
        """Return the reply, or None if it is late or not understood. A late reply still updates `latency`."""
        now = asyncio.get_running_loop().time()
        if self._sent_at is not None and now - self._sent_at > _ABANDON_TIMEOUT:
            self.close()
        if self._transport is None or self._sent_at is not None:
            return None

        adaptive_timeout = min(_MAX_REPLY_TIMEOUT, max(MIN_REPLY_TIMEOUT, 4 * self.latency))
        waiter = asyncio.get_running_loop().create_future()
        self._waiter = waiter
        self._sent_at = now
        self._transport.write(_LEADER_REQUEST)
        try:
            async with asyncio.timeout(timeout or adaptive_timeout):
                return await waiter
        except TimeoutError:
            return None
        finally:
            self._waiter = None

    def close(self) -> None:
        transport = self._transport
        self._transport = None
        if transport is not None:
            transport.abort()

    def _resolve_waiter(self, reply: LeaderReply | None) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(reply)


@dataclass(eq=False)
class _MemberState:
    """The role poller's state for one member."""

    report: MemberReport
    """The last reply to `srvr`."""
    idle: bool = False
    """Whether two consecutive polls had the same statistics, so that they need not be read every second."""
    connection: AdminConnection | None = None
    connect_task: asyncio.Task[None] | None = None
    not_before: float = 0.0
    last_reply: LeaderReply | None = None
    closed: bool = False

    def close(self) -> None:
        self.closed = True
        if self.connect_task is not None:
            self.connect_task.cancel()
        if self.connection is not None:
            self.connection.close()


class RolePoller:
    """Polls each member's role over a persistent AdminServer connection, keyed by pod UID. Not thread-safe."""

    def __init__(self, dialer: Dialer, clock: Clock, threads: DaemonThreadPool) -> None:
        self._dialer = dialer
        self._clock = clock
        self._threads = threads
        self._members: dict[str, _MemberState] = {}

    def record_report(self, pod: PodKey, report: MemberReport, endpoint: Endpoint) -> None:
        """Record a member's reply to `srvr`."""
        member = self._members.get(pod.uid)
        if member is None:
            self._prune()
            self._members[pod.uid] = _MemberState(report)
            return

        member.idle = report.mode in _QUORUM_MODES and _get_stable_stats(report) == _get_stable_stats(member.report)
        member.idle &= not report.has_ambiguous_connections  # The next poll counts them again.
        member.report = report
        member.last_reply = None

        needs_connection = member.idle and member.connection is None and member.connect_task is None
        if not needs_connection or endpoint.admin_port is None or report.at < member.not_before:
            return
        open_connections = sum(other.connection is not None for other in self._members.values())
        if open_connections < MAX_CONNECTIONS:
            member.connect_task = spawn_task(self._connect(pod, member, endpoint.admin_port), f"standing {pod.name}")

    async def confirm(self, pod: PodKey) -> MemberReport | None:
        """Return the member's last report with a fresh time if its role is unchanged, or None if `srvr` is needed."""
        member = self._members.get(pod.uid)
        sent_at = self._clock.now()
        if member is None or not member.idle or member.connection is None:
            return None
        if sent_at - member.report.at >= STATS_MAX_AGE:
            return None

        connection = member.connection
        with log_request(zookeeper_log, f"GET /commands/leader {pod.name}") as record:
            reply = await connection.query_leader()
            record.outcome = "no usable response" if reply is None else "ok"
        if reply is None:
            if not connection.is_open:
                member.connection = None
                is_unusable = connection.unsupported or not connection.latency
                member.not_before = sent_at + _RETRY_INTERVAL if is_unusable else 0.0
            return None

        was_leader = member.report.mode is ServerMode.LEADER
        has_reply_changed = member.last_reply not in (None, reply)
        member.last_reply = reply
        if reply.is_leader != was_leader or has_reply_changed:
            member.idle = False
            return None
        return replace(member.report, at=sent_at, duration=self._clock.now() - sent_at)

    def close(self) -> None:
        for member in self._members.values():
            member.close()
        self._members.clear()

    def _prune(self) -> None:
        """Drop the pods that are no longer polled."""
        now = self._clock.now()
        expired = [uid for uid, member in self._members.items() if now - member.report.at > _MEMBER_TTL]
        for uid in expired:
            self._members.pop(uid).close()

    async def _connect(self, pod: PodKey, member: _MemberState, port: int) -> None:
        try:
            sock = await self._threads.run(partial(self._dialer.dial, pod, port, _DIAL_TIMEOUT))
            if member.closed:
                sock.close()
                return
            sock.setblocking(False)
            _, member.connection = await asyncio.get_running_loop().create_connection(AdminConnection, sock=sock)
        except OSError, RuntimeError:  # RuntimeError: the pool is closed, because zktui is exiting.
            member.not_before = self._clock.now() + _RETRY_INTERVAL
        finally:
            member.connect_task = None


def _get_stable_stats(report: MemberReport) -> tuple[object, ...]:
    """Return a report's statistics without connections and latency, which polling itself changes."""
    return report.mode, report.zxid, report.version, report.outstanding, report.znodes


def parse_leader_reply(response: bytes) -> LeaderReply | ParseFailure:
    """Parse an HTTP response to `leader`."""
    head, separator, body = response.partition(b"\r\n\r\n")
    if not separator:
        return ParseFailure.INVALID if len(response) > _MAX_REPLY_BYTES else ParseFailure.INCOMPLETE

    length_header = _CONTENT_LENGTH_PATTERN.search(head + b"\r\n")
    if length_header is None:
        return ParseFailure.INVALID
    length = int(length_header[1])
    if length > _MAX_REPLY_BYTES or not head.startswith(b"HTTP/1.1 200 "):
        return ParseFailure.INVALID
    if len(body) < length:
        return ParseFailure.INCOMPLETE

    reply = parse_object(body)
    is_leader = reply.get("is_leader")
    leader = reply.get("leader_id")
    if reply.get("error") is not None or not isinstance(is_leader, bool) or not isinstance(leader, int):
        return ParseFailure.INVALID
    return LeaderReply(is_leader, leader)
