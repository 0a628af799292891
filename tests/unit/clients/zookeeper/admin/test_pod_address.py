"""Tests for servers that are bound to the pod IP, where a refused port-forward does not mean that they are down."""

import asyncio
import shutil
import socket
import subprocess
from collections.abc import AsyncIterator, Sequence

import pytest
from msgspec.structs import replace

from tests.unit.clients.zookeeper.fake_admin import VOTERS, FakePortDialer, make_admin_handler, make_server_stats
from tests.unit.clients.zookeeper.servers import (
    ScriptedServer,
    ServerFactory,
    load_reply,
    make_ensemble,
    make_pod,
    reply_with,
)
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.connection.endpoints import UnusablePortError
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import ExecResult, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import Container, Pod, PodKey, PodSpec
from zktui.core.zookeeper.types import MemberReport, ServerMode

pytestmark = pytest.mark.skipif(shutil.which("bash") is None, reason="bash is not on the PATH")
REPLIES = {b"srvr": load_reply("srvr-3.9.4-leader"), b"conf": load_reply("conf-3.9.4")}


class LocalExecutor:
    """An executor that runs the bash client locally. The pod IP is 127.0.0.1, and port-forwards never reach it."""

    def __init__(self) -> None:
        self.forbidden = False
        self.nc_result: ExecResult | None = None
        """If set, the container has no bash, and nc returns this result."""
        self.client_runs = 0

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        is_client = command[0] == "bash" or "| nc " in command[-1]
        self.client_runs += is_client
        if self.forbidden:
            return Rejection(403, "Forbidden", "pods/exec is forbidden", 0.0)
        if not is_client:
            return NoResponse("not played here", 0.0)
        if self.nc_result is not None:
            return (
                Rejection(500, "", "executable file not found", 0.0)
                if command[0] == "bash"
                else Success(self.nc_result, 0.0)
            )
        process = await asyncio.create_subprocess_exec(*command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        out, err = await process.communicate()
        return Success(ExecResult(out.decode(), err.decode(), process.returncode or 0), 0.0)


class Harness:
    def __init__(self, server: ScriptedServer) -> None:
        self.server = server
        self.dialer, self.executor = FakePortDialer(), LocalExecutor()
        self.members = PodMemberClient(self.dialer, RealClock(), executor=self.executor)
        self.ensemble = replace(make_ensemble(), client_port=server.address[1])
        self.pod = replace(make_pod("zk-0", started=1.0), ip="127.0.0.1", ready=True)

    async def poll(self, pod: Pod | None = None) -> MemberReport:
        return await self.members.poll(self.ensemble, pod or self.pod, detail=False)

    async def add_peer_on_localhost(self) -> None:
        self.dialer.addresses["zk-1", self.ensemble.client_port] = self.server.address
        assert (await self.poll(make_pod("zk-1"))).mode is ServerMode.LEADER


@pytest.fixture
async def harness(make_server: ServerFactory) -> AsyncIterator[Harness]:
    harness = Harness(make_server(reply_with(REPLIES)))
    yield harness
    harness.members.close(1.0)


async def test_bound_server_is_polled_by_exec_and_unreachable_after_exit(harness: Harness) -> None:
    for _ in range(2):
        report = await harness.poll()
        assert (report.mode, report.source) == (ServerMode.LEADER, "srvr")
        assert "clientPortAddress" in report.note
    with pytest.raises(UnusablePortError, match="clientPortAddress"):
        harness.members.session_dialer.dial(harness.pod.key, harness.ensemble.client_port, 1.0)
    assert isinstance(await harness.members.send_command(harness.ensemble, harness.pod, "conf"), Success)
    harness.server.close()
    report = await harness.poll()
    assert (report.mode, report.error) == (ServerMode.UNREACHABLE, "connection refused")


async def test_bound_server_membership_is_read_before_first_poll(harness: Harness) -> None:
    reply = await harness.members.read_config(harness.ensemble, [harness.pod])
    assert isinstance(reply, Success), reply
    assert (len(reply.value.voters), reply.value.server_ids) == (3, {harness.pod.uid: 1})


async def test_adminserver_is_fallback_when_exec_is_forbidden(harness: Harness, make_server: ServerFactory) -> None:
    harness.executor.forbidden = True
    replies = {
        "configuration": {"server_id": 1, "client_port": harness.ensemble.client_port},
        "voting_view": {"current_config": VOTERS},
        "server_stats": make_server_stats("follower"),
    }
    harness.dialer.addresses["zk-0", 8080] = make_server(make_admin_handler(replies, [])).address
    report = await harness.poll()
    assert (report.mode, report.source) == (ServerMode.FOLLOWER, "AdminServer")
    assert isinstance(await harness.members.read_config(harness.ensemble, [harness.pod]), Success)
    del harness.dialer.addresses["zk-0", 8080]
    assert (await harness.poll()).mode is ServerMode.UNREACHABLE


async def test_adminserver_with_other_client_port_is_ignored(harness: Harness, make_server: ServerFactory) -> None:
    harness.server.close()
    replies = {"configuration": {"server_id": 1, "client_port": 1}, "server_stats": make_server_stats("leader")}
    harness.dialer.addresses["zk-0", 8080] = make_server(make_admin_handler(replies, [])).address
    assert (await harness.poll()).mode is ServerMode.UNREACHABLE


async def test_ready_pod_without_fallback_is_unknown_with_cause(harness: Harness) -> None:
    harness.executor.forbidden = True
    for _ in range(3):
        report = await harness.poll()
        assert report.mode is ServerMode.UNKNOWN
        assert "clientPortAddress" in report.error
        assert report.error.endswith("AdminServer: connection refused; exec: pods/exec is forbidden")
    assert harness.executor.client_runs == 1, "a forbidden exec is not repeated at every poll"


async def test_without_fallback_pod_status_peers_and_env_decide_mode(harness: Harness) -> None:
    harness.executor.forbidden = True
    assert (await harness.poll(replace(harness.pod, ready=False))).mode is ServerMode.UNREACHABLE
    assert (await harness.poll(replace(harness.pod, start_times=()))).mode is ServerMode.UNREACHABLE
    await harness.add_peer_on_localhost()
    assert (await harness.poll()).mode is ServerMode.UNREACHABLE
    spec = PodSpec((Container("zookeeper", env=(("ZOO_CFG_EXTRA", "clientPortAddress=$(POD_IP)"),)),))
    assert (await harness.poll(replace(harness.pod, uid="another", spec=spec))).mode is ServerMode.UNKNOWN


async def test_starting_member_with_unbound_peers_needs_no_exec(harness: Harness) -> None:
    await harness.add_peer_on_localhost()
    assert (await harness.poll(replace(harness.pod, ready=False))).mode is ServerMode.UNREACHABLE
    assert harness.executor.client_runs == 0


async def test_server_that_just_started_is_not_mistaken_for_bound(harness: Harness, make_server: ServerFactory) -> None:
    def open_port(_: bytes, __: socket.socket) -> bytes:
        harness.dialer.addresses["zk-0", harness.ensemble.client_port] = harness.server.address
        return REPLIES[b"srvr"].encode()

    harness.ensemble = replace(harness.ensemble, client_port=make_server(open_port).address[1])
    report = await harness.poll()
    assert report.mode is ServerMode.LEADER
    assert "clientPortAddress" not in report.note


async def test_hung_bound_server_times_out_as_unreachable(harness: Harness) -> None:
    with socket.create_server(("127.0.0.1", 0)) as hung:
        harness.ensemble = replace(harness.ensemble, client_port=hung.getsockname()[1])
        report = await harness.members.poll(harness.ensemble, harness.pod, 1.0)
    assert report.mode is ServerMode.UNREACHABLE and report.error.endswith(" 1s")


@pytest.mark.parametrize(
    ("result", "mode"),
    [
        (ExecResult(REPLIES[b"srvr"], "", 0), ServerMode.LEADER),
        (ExecResult("", "", 1), ServerMode.UNREACHABLE),
        (ExecResult("", "", 0), ServerMode.UNKNOWN),
        (ExecResult("", "sh: 1: nc: not found", 127), ServerMode.UNKNOWN),
    ],
    ids=["reply", "refused", "closed at the connection limit", "no nc"],
)
async def test_nc_is_fallback_without_bash(harness: Harness, result: ExecResult, mode: ServerMode) -> None:
    harness.executor.nc_result = result
    assert (await harness.poll()).mode is mode
