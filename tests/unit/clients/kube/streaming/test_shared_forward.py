"""Tests of a member's polls through a shared port-forward, against a container runtime that misbehaves on request."""

import asyncio
import time
from types import SimpleNamespace

import pytest
from aiohttp import web
from msgspec.structs import replace

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ANY_PATH, POD_KEY
from tests.unit.clients.kube.stream_handlers import NGINX
from tests.unit.clients.zookeeper.servers import REPLIES_DIR, make_ensemble, make_pod
from tests.unit.clocks import FakeClock, RealClock
from tests.waiting import wait_until
from zktui.clients.kube.streaming import shared_forward
from zktui.clients.zookeeper.admin import member_poller
from zktui.clients.zookeeper.connection import predial, shared_tunnels
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import Success
from zktui.core.interfaces.zookeeper import TunnelLostError
from zktui.core.zookeeper.types import ServerMode
from zktui.demo.apiserver.portforward import CHANNEL_PROTOCOL, SPDY_PROTOCOL, TUNNEL_PROTOCOL
from zktui.demo.apiserver.spdy import upgrade_connection
from zktui.util import spdy

ENSEMBLE, POD = make_ensemble(), replace(make_pod("zk-0"), ready=True)
SRVR = (REPLIES_DIR / "srvr-3.9.4-follower.txt").read_bytes().replace(b"Connections: 1", b"Connections: 6")
REFUSED = b"dial tcp4 127.0.0.1:2181: connect: connection refused"
FAULTS = {
    "stall": lambda _: b"",
    "error message": lambda data: spdy.encode_data(data - 2, REFUSED),
    "no reply": lambda data: spdy.encode_data(data, b"", fin=True),
    "half a reply": lambda data: spdy.encode_data(data, SRVR[:60]),
    "half a reply and a reset": lambda data: spdy.encode_data(data, SRVR[:60]) + spdy.encode_reset(data),
    "GOAWAY": lambda _: bytes.fromhex("80030007 00000008 00000000 00000000"),
    "not SPDY": lambda _: b"\xff" * 16,
    "flood": lambda data: spdy.encode_data(data, b"x" * 2**20) * 9,
}


class Runtime:
    """Serves single port-forwards over a WebSocket, and shared ones over `protocol`."""

    def __init__(self, server, protocol: str) -> None:
        self.protocol = protocol
        self.fault = ""
        self.member = "serving"
        self.delay = 0.0
        self.singles = self.tunnels = self.closed_tunnels = self.shared_queries = self.attempts = 0
        self.frames: list[spdy.Frame] = []
        server.on("GET", ANY_PATH, self.serve)
        server.on("POST", ANY_PATH, self.serve)

    async def serve(self, request: web.Request) -> web.StreamResponse:
        offered = request.headers.get("Sec-WebSocket-Protocol", SPDY_PROTOCOL)
        self.attempts += offered == SPDY_PROTOCOL
        if offered not in (CHANNEL_PROTOCOL, self.protocol):
            return await NGINX(request)
        if offered == SPDY_PROTOCOL:
            upgraded = await upgrade_connection(request, SPDY_PROTOCOL)
            await self.serve_tunnel(upgraded.read, upgraded.write)
            upgraded.close()
            return web.Response()
        websocket = web.WebSocketResponse(protocols=(offered,))
        await websocket.prepare(request)

        async def read() -> bytes:
            return data if isinstance(data := (await websocket.receive()).data, bytes) else b""

        await (self.serve_tunnel if offered == TUNNEL_PROTOCOL else self.serve_single)(read, websocket.send_bytes)
        return websocket

    async def serve_single(self, read, write) -> None:
        self.singles += 1
        while await read():
            if self.member != "frozen":
                await write(b"\0\x85\x08" + SRVR if self.member == "serving" else b"\1\x85\x08" + REFUSED)

    async def serve_tunnel(self, read, write) -> None:
        self.tunnels += 1
        framer = spdy.Framer()
        while data := await read():
            await asyncio.sleep(self.delay)
            for frame in framer.feed(data):
                self.frames.append(frame)
                if frame.kind == spdy.SYN_STREAM:
                    await write(framer.encode_syn_reply(frame.stream))
                elif frame.kind == spdy.DATA:
                    self.shared_queries += 1
                    self.fault = "no reply" if frame.data == b"mntr" else self.fault
                    if (
                        reply := FAULTS[self.fault](frame.stream)
                        if self.fault
                        else spdy.encode_data(frame.stream, SRVR)
                    ):
                        await write(reply)
        self.closed_tunnels += 1


async def poll(members, timeout=DEADLINE):
    return await members.poll(ENSEMBLE, POD, timeout, detail=False)


async def poll_until(members, condition) -> None:
    async with asyncio.timeout(DEADLINE):
        while not condition():
            assert (await poll(members)).mode is ServerMode.FOLLOWER
            await asyncio.sleep(0.03)


@pytest.fixture(params=[TUNNEL_PROTOCOL, SPDY_PROTOCOL], ids=["WebSocket", "SPDY"])
def runtime(request, server):
    return Runtime(server, request.param)


@pytest.fixture
async def members(make_connection, monkeypatch):
    """A client that is patient, so that a busy machine retires no tunnel, and that never dials ahead."""
    monkeypatch.setattr(shared_forward, "PATIENCE", DEADLINE)
    monkeypatch.setattr(shared_forward, "ACK_PATIENCE", DEADLINE)
    monkeypatch.setattr(predial, "PREDIAL_THRESHOLD", DEADLINE)
    monkeypatch.setattr(predial, "MAX_SHARED_DIAL_TIME", DEADLINE)
    client = PodMemberClient(make_connection().dialer, RealClock())
    client.limits.track(ENSEMBLE, POD).record_conf("maxClientCnxns=60\n")
    yield client
    client.close(1.0)


async def test_polls_share_one_port_forward_and_count_clients_exactly(runtime, members, monkeypatch) -> None:
    await poll_until(members, lambda: runtime.shared_queries)
    monkeypatch.setattr(predial, "PREDIAL_THRESHOLD", 0.0)
    singles = runtime.singles
    for _ in range(10):
        await asyncio.sleep(0.03)
        assert (await poll(members)).connections == 5
    assert (runtime.tunnels, runtime.singles, runtime.shared_queries) == (1, singles, 11)


async def test_query_is_one_write_and_then_both_streams_are_reset(runtime, members) -> None:
    await poll_until(members, lambda: runtime.shared_queries)
    await wait_until(lambda: len(runtime.frames) == 5)
    assert [(frame.kind, frame.stream, frame.data) for frame in runtime.frames] == [
        (spdy.SYN_STREAM, 1, b""),
        (spdy.SYN_STREAM, 3, b""),
        (spdy.DATA, 3, b"srvr"),
        (spdy.RST_STREAM, 3, b""),
        (spdy.RST_STREAM, 1, b""),
    ]


@pytest.mark.parametrize("fault", FAULTS)
async def test_fault_retires_the_tunnel_and_says_nothing_about_the_member(runtime, members, monkeypatch, fault) -> None:
    await poll_until(members, lambda: runtime.shared_queries)
    if fault == "stall":
        monkeypatch.setattr(shared_forward, "PATIENCE", 0.05)
    monkeypatch.setattr(shared_tunnels, "MIN_CONFIRM_TIMEOUT", DEADLINE)
    runtime.fault, singles = fault, runtime.singles
    report = await poll(members, 2.0 if fault == "half a reply" else 10 * DEADLINE)
    assert (report.mode, runtime.singles) == (ServerMode.FOLLOWER, singles + 1)
    await wait_until(lambda: runtime.closed_tunnels == 1 or fault == "flood")
    runtime.fault = ""
    await poll_until(members, lambda: runtime.shared_queries >= 3)
    assert runtime.tunnels == 2


async def test_wait_in_a_tunnel_that_is_given_up_counts_towards_the_poll(runtime, members, monkeypatch) -> None:
    await poll_until(members, lambda: runtime.shared_queries)
    monkeypatch.setattr(shared_forward, "PATIENCE", 0.05)
    runtime.fault = "stall"
    report = await poll(members, 10 * DEADLINE)
    assert report.poll_time.duration >= report.duration + 0.05


async def test_congested_link_is_not_taken_for_a_stall(runtime, members, monkeypatch) -> None:
    await poll_until(members, lambda: runtime.shared_queries)
    monkeypatch.setattr(shared_forward, "PATIENCE", 0.05)
    runtime.delay, singles = 0.5, runtime.singles
    assert ((await poll(members)).mode, runtime.singles) == (ServerMode.FOLLOWER, singles)


async def test_details_are_not_worth_a_new_connection_on_a_slow_link(runtime, members, monkeypatch) -> None:
    await poll_until(members, lambda: runtime.shared_queries)
    monkeypatch.setattr(member_poller, "_SLOW_DIAL_SECONDS", 0.0)
    monkeypatch.setattr(member_poller, "_REPORT_DEADLINE", DEADLINE)
    singles, report = runtime.singles, await members.poll(ENSEMBLE, POD, DEADLINE, detail=True)
    assert (report.mode, report.detail, runtime.singles) == (ServerMode.FOLLOWER, None, singles)
    assert runtime.shared_queries == 3


@pytest.mark.parametrize(("member", "fault"), [("killed", "error message"), ("frozen", "stall")])
async def test_failed_member_is_confirmed_and_gets_no_new_tunnel(runtime, members, monkeypatch, member, fault) -> None:
    await poll_until(members, lambda: runtime.shared_queries)
    monkeypatch.setattr(shared_forward, "PATIENCE", 0.05)
    monkeypatch.setattr(predial, "PREDIAL_THRESHOLD", 0.0 if member == "killed" else DEADLINE)
    runtime.member, runtime.fault, singles = member, fault, runtime.singles
    assert [(await poll(members, 1.0)).mode for _ in range(2)] == [ServerMode.UNREACHABLE] * 2
    assert (runtime.tunnels, runtime.singles, runtime.shared_queries) == (1, singles + 2, 2)


@pytest.mark.parametrize(("state", "tries"), [({}, 3), ({"ready": False}, 2), ({"deleting_since": 1.0}, 1)])
async def test_refusal_stands_while_a_server_starts_or_has_shut_down(server, make_connection, state, tries) -> None:
    runtime = Runtime(server, "none")
    clock = FakeClock(0.0)
    runtime.member, members = "killed", PodMemberClient(make_connection().dialer, clock)
    for clock.time in (0.0, 0.4, 2.9):
        report = await members.poll(ENSEMBLE, replace(POD, **state), DEADLINE)
        assert (report.mode, report.at) == (ServerMode.UNREACHABLE, clock.time)
    assert runtime.singles == tries
    runtime.member, clock.time = "serving", 3.5
    assert (await members.poll(ENSEMBLE, replace(POD, **state), DEADLINE)).mode is ServerMode.FOLLOWER
    members.close(1.0)


def test_new_connection_gets_the_rest_of_the_timeout(server, make_connection, monkeypatch) -> None:
    clock = FakeClock(time.monotonic())
    Runtime(server, TUNNEL_PROTOCOL)
    dialer, timeouts = make_connection().dialer, []
    tunnels = shared_tunnels.SharedTunnels(predial.ConnectionLimiter(dialer), dialer)
    monkeypatch.setattr(shared_tunnels, "time", SimpleNamespace(monotonic=clock.now))

    def send(stream, timeout):
        if stream is not None:
            clock.time += 0.3
            raise TunnelLostError
        timeouts.append(timeout)

    tunnels.query(POD_KEY, 2181, 1.5, send)
    asyncio.run(wait_until(lambda: tunnels.is_open(POD_KEY, 2181)))
    tunnels.query(POD_KEY, 2181, 1.5, send)
    assert timeouts == [1.5, 1.2]


@pytest.mark.parametrize("bound", ["MAX_AGE", "MAX_IDLE"])
async def test_old_or_unused_tunnel_closes_itself(runtime, members, monkeypatch, bound) -> None:
    monkeypatch.setattr(shared_forward, bound, 0.2)
    await poll(members)
    await wait_until(lambda: runtime.closed_tunnels == 1)


async def test_tunnel_is_replaced_before_its_end(runtime, members, monkeypatch) -> None:
    monkeypatch.setattr(shared_forward, "MAX_AGE", shared_tunnels._RENEWAL_LEAD + 0.5)
    await poll_until(members, lambda: runtime.shared_queries)
    singles = runtime.singles
    await poll_until(members, lambda: runtime.tunnels == 3)
    assert runtime.singles == singles


@pytest.mark.parametrize(("protocol", "fault"), [("none", ""), (SPDY_PROTOCOL, "GOAWAY")])
async def test_gateway_that_breaks_tunnels_is_tried_ever_less_often(server, members, protocol, fault) -> None:
    runtime = Runtime(server, protocol)
    runtime.fault = fault
    for _ in range(40):
        assert (await poll(members)).mode is ServerMode.FOLLOWER
    assert runtime.singles == 40
    assert 1 <= runtime.attempts <= 4


async def test_low_connection_limit_gets_no_tunnel(runtime, members) -> None:
    members.limits.track(ENSEMBLE, POD).record_conf("maxClientCnxns=7\n")
    await poll_until(members, lambda: runtime.singles == 5)
    assert runtime.tunnels == 0


async def test_link_on_which_a_confirmation_would_be_late_shares_nothing(runtime, members, monkeypatch) -> None:
    monkeypatch.setattr(predial, "MAX_SHARED_DIAL_TIME", 0.0)
    await poll_until(members, lambda: runtime.singles >= 5 and runtime.tunnels)
    assert runtime.shared_queries == 0


async def test_expensive_word_is_never_sent_twice(runtime, members) -> None:
    await poll_until(members, lambda: runtime.shared_queries)
    runtime.member = "killed"
    assert not isinstance(await members.send_command(ENSEMBLE, POD, "wchp", DEADLINE), Success)
    assert runtime.shared_queries == 1
