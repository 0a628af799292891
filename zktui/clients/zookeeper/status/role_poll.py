"""Whether members still have the roles that they told, asked over connections that stay.

A server logs each four-letter word and closes the connection after it: each question costs a new port-forward, and a
line in its log that every reader of logs pays for. AdminServer keeps its connections, and its command `leader`
(ZooKeeper 3.6 and later) is answered in 140 bytes and not logged. Like `srvr` it is answered only while the server
serves.
"""

from __future__ import annotations

import asyncio
import re
from dataclasses import dataclass
from functools import partial
from typing import Literal, NamedTuple, cast

from msgspec.structs import replace

from zktui.clients.zookeeper.connection.endpoints import Approach
from zktui.core.interfaces import Clock, Dialer
from zktui.core.kube.objects import PodKey
from zktui.core.kube.unstructured import parse_object
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.util.concurrency import DaemonThreadPool, spawn_task

FIGURES = 10.0
"""Seconds for which figures that stand still are taken to do so. Then `srvr` is asked, by the port that clients use."""
MOST = 32
"""Connections that stay at most: those of the members that were quiet first."""
SOON = 0.1
"""Seconds for an answer, or four times what answers took recently. Then `srvr` is asked."""
_LONGEST = 0.5
_GIVEN_UP = 5.0
"""Seconds after which an answer does not come any more."""
_AGAIN = 300.0
"""Seconds until AdminServer is tried again where it did not answer as expected."""
_DIALLING = 4.0
_FORGOTTEN = 60.0
_LARGEST = 65536
_ROLES = (ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.OBSERVER)
_QUESTION = b"GET /commands/leader HTTP/1.1\r\nHost: localhost\r\n\r\n"
_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)\r\n", re.IGNORECASE)


class Following(NamedTuple):
    """What a serving member says of its leader."""

    leads: bool
    leader: int
    """The leader's server id."""


class Line(asyncio.Protocol):
    """One connection to an AdminServer, with at most one question under way."""

    def __init__(self) -> None:
        self._transport: asyncio.Transport | None = None
        self._reply = bytearray()
        self._waiting: asyncio.Future[Following | None] | None = None
        self._asked: float | None = None
        """When the question left whose answer is still to come."""
        self.took = 0.0
        """Seconds for an answer recently."""
        self.useless = False
        """What it said is not understood: no AdminServer, an older one, or something else on its port."""

    @property
    def stands(self) -> bool:
        return self._transport is not None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        self._reply += data
        told = read(bytes(self._reply))
        if told is None:
            return
        self._reply.clear()
        if self._asked is not None:
            self.took = (self.took + asyncio.get_running_loop().time() - self._asked) / 2
            self._asked = None
        if told is False:
            self.useless = True
            self.close()
        self._settle(told or None)

    def connection_lost(self, exc: Exception | None) -> None:  # noqa: ARG002  # whatever it is, `srvr` tells better
        self._transport = None
        self._settle(None)

    async def ask(self, patience: float | None = None) -> Following | None:
        """None when no answer came in time, or none that is understood. A late one shows how long it takes."""
        now = asyncio.get_running_loop().time()
        if self._asked is not None and now - self._asked > _GIVEN_UP:
            self.close()
        if self._transport is None or self._asked is not None:
            return None
        waiting = self._waiting = asyncio.get_running_loop().create_future()
        self._asked = now
        self._transport.write(_QUESTION)
        try:
            async with asyncio.timeout(patience or min(_LONGEST, max(SOON, 4 * self.took))):
                return await waiting
        except TimeoutError:
            return None
        finally:
            self._waiting = None

    def close(self) -> None:
        transport, self._transport = self._transport, None
        if transport is not None:
            transport.abort()

    def _settle(self, told: Following | None) -> None:
        if self._waiting is not None and not self._waiting.done():
            self._waiting.set_result(told)


@dataclass(eq=False)
class _Known:
    """What is known of one member."""

    report: MemberReport
    """What it said last to `srvr`, with what it said last to `mntr`."""
    quiet: bool = False
    """It said the same twice: its figures are not worth a question a second."""
    line: Line | None = None
    opening: asyncio.Task[None] | None = None
    not_before: float = 0.0
    following: Following | None = None
    closed: bool = False

    def close(self) -> None:
        self.closed = True
        if self.opening is not None:
            self.opening.cancel()
        if self.line is not None:
            self.line.close()


class Standing:
    """Of pods by UID. Used on one event loop alone."""

    def __init__(self, dialer: Dialer, clock: Clock, threads: DaemonThreadPool) -> None:
        self._dialer = dialer
        self._clock = clock
        self._threads = threads
        self._known: dict[str, _Known] = {}

    def heard(self, pod: PodKey, report: MemberReport, approach: Approach, *, detail: bool) -> None:
        """What the member said to `srvr`, and with `detail` to `mntr`."""
        known = self._known.get(pod.uid)
        if not detail and known is not None and known.report.mode is report.mode:
            report = replace(report, detail=known.report.detail)
        if known is None:
            self._forget()
            self._known[pod.uid] = _Known(report)
            return
        known.quiet = report.mode in _ROLES and _figures(report) == _figures(known.report)
        known.report, known.following = report, None
        if not known.quiet or known.line is not None or known.opening is not None or approach.admin is None:
            return
        if report.at >= known.not_before and sum(each.line is not None for each in self._known.values()) < MOST:
            known.opening = spawn_task(self._open(pod, known, approach.admin), f"standing {pod.name}")

    def keeps(self, pod: PodKey) -> bool:
        """It is mostly asked for its role alone."""
        known = self._known.get(pod.uid)
        return known is not None and known.quiet and known.line is not None

    async def confirm(self, pod: PodKey) -> MemberReport | None:
        """What the member said last, as of now, where it says that its role is the same. None: ask it by `srvr`."""
        known = self._known.get(pod.uid)
        asked = self._clock.now()
        if known is None or not known.quiet or known.line is None or asked - known.report.at >= FIGURES:
            return None
        line = known.line
        told = await line.ask()
        if told is None:
            if not line.stands:
                known.line = None
                known.not_before = asked + _AGAIN if line.useless or not line.took else 0.0
            return None
        before, known.following = known.following, told
        if told.leads is not (known.report.mode is ServerMode.LEADER) or before not in (None, told):
            known.quiet = False
            return None
        return replace(known.report, at=asked, duration=self._clock.now() - asked, metrics_age=FIGURES)

    def close(self) -> None:
        for known in self._known.values():
            known.close()
        self._known.clear()

    def _forget(self) -> None:
        """Pods that nobody asks any more."""
        now = self._clock.now()
        for uid in [uid for uid, known in self._known.items() if now - known.report.at > _FORGOTTEN]:
            self._known.pop(uid).close()

    async def _open(self, pod: PodKey, known: _Known, port: int) -> None:
        try:
            sock = await self._threads.run(partial(self._dialer.dial, pod, port, _DIALLING))
            if known.closed:
                sock.close()
                return
            sock.setblocking(False)
            _, known.line = await asyncio.get_running_loop().create_connection(Line, sock=sock)
        except (OSError, RuntimeError):  # or the pool is closed: the program is ending
            known.not_before = self._clock.now() + _AGAIN
        finally:
            known.opening = None


def _figures(report: MemberReport) -> tuple[object, ...]:
    """What an answer is made of, but for what questions change themselves: connections and latency."""
    return report.mode, report.zxid, report.version, report.outstanding, report.znodes


def read(reply: bytes) -> Following | Literal[False] | None:
    """What a whole reply says; False where that is not understood, None while more is to come."""
    head, found, body = reply.partition(b"\r\n\r\n")
    length = _LENGTH.search(head + b"\r\n")
    if not found:
        return False if len(reply) > _LARGEST else None
    if length is None or int(length[1]) > _LARGEST or not head.startswith(b"HTTP/1.1 200 "):
        return False
    if len(body) < int(length[1]):
        return None
    told = parse_object(body)
    leads, leader = told.get("is_leader"), told.get("leader_id")
    if told.get("error") is not None or not isinstance(leads, bool) or not isinstance(leader, int):
        return False
    return Following(leads, leader)
