"""A refused port-forward is a server that is down, unless the server listens on its pod's address only."""

from __future__ import annotations

import asyncio
import shutil
import socket
import subprocess
from collections.abc import AsyncIterator, Sequence

import pytest
from msgspec.structs import replace

from tests.unit.clients.zookeeper.adminservers import VOTERS, Make, Ports, admin, stats
from tests.unit.clients.zookeeper.servers import RealClock, Scripted, make_ensemble, make_pod
from tests.unit.clients.zookeeper.status.test_member_client import recorded, saying
from zktui.clients.zookeeper.connection.endpoints import UnusablePortError
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import ExecResult, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import Container, Pod, PodKey, PodSpec
from zktui.core.zookeeper.types import MemberReport, ServerMode

pytestmark = pytest.mark.skipif(shutil.which("bash") is None, reason="bash is not on the PATH")
REPLIES = {b"srvr": recorded("srvr-3.9.4-leader"), b"conf": recorded("conf-3.9.4")}


class LocalExec:
    """Runs the bash client on this machine. The pod's IP is 127.0.0.1 here, and port-forwards never reach it."""

    def __init__(self) -> None:
        self.forbidden = False
        self.nc: ExecResult | None = None
        """If set, the container has no bash, and nc ends like this."""
        self.clients = 0

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        is_client = command[0] == "bash" or "| nc " in command[-1]
        self.clients += is_client
        if self.forbidden:
            return Rejection(403, "Forbidden", "pods/exec is forbidden", 0.0)
        if not is_client:
            return NoResponse("not played here", 0.0)
        if self.nc is not None:
            return (
                Rejection(500, "", "executable file not found", 0.0) if command[0] == "bash" else Success(self.nc, 0.0)
            )
        process = await asyncio.create_subprocess_exec(*command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        out, err = await process.communicate()
        return Success(ExecResult(out.decode(), err.decode(), process.returncode or 0), 0.0)


class Bench:
    def __init__(self, server: Scripted) -> None:
        self.server = server
        self.ports, self.exec = Ports(), LocalExec()
        self.members = PodMemberClient(self.ports, RealClock(), executor=self.exec)
        self.ensemble = replace(make_ensemble(), client_port=server.address[1])
        self.pod = replace(make_pod("zk-0", started=1.0), ip="127.0.0.1", ready=True)

    async def poll(self, pod: Pod | None = None) -> MemberReport:
        return await self.members.poll(self.ensemble, pod or self.pod, detail=False)

    async def add_peer_on_localhost(self) -> None:
        self.ports.open["zk-1", self.ensemble.client_port] = self.server.address
        assert (await self.poll(make_pod("zk-1"))).mode is ServerMode.LEADER


@pytest.fixture
async def bench(scripted: Make) -> AsyncIterator[Bench]:
    bench = Bench(scripted(saying(REPLIES)))
    yield bench
    bench.members.close(1.0)


async def test_a_bound_server_is_asked_by_exec_and_counts_as_down_once_it_exits(bench: Bench) -> None:
    for _ in range(2):
        report = await bench.poll()
        assert (report.mode, report.source) == (ServerMode.LEADER, "srvr")
        assert "clientPortAddress" in report.note
    with pytest.raises(UnusablePortError, match="clientPortAddress"):
        bench.members.session_dialer.dial(bench.pod.key, bench.ensemble.client_port, 1.0)
    assert isinstance(await bench.members.send_command(bench.ensemble, bench.pod, "conf"), Success)
    bench.server.close()
    report = await bench.poll()
    assert (report.mode, report.error) == (ServerMode.UNREACHABLE, "connection refused")


async def test_the_membership_of_a_bound_server_is_read_before_any_poll(bench: Bench) -> None:
    reply = await bench.members.read_config(bench.ensemble, [bench.pod])
    assert isinstance(reply, Success), reply
    assert (len(reply.value.voters), reply.value.server_ids) == (3, {bench.pod.uid: 1})


async def test_admin_server_stands_in_without_exec(bench: Bench, scripted: Make) -> None:
    bench.exec.forbidden = True
    replies = {
        "configuration": {"server_id": 1, "client_port": bench.ensemble.client_port},
        "voting_view": {"current_config": VOTERS},
        "server_stats": stats("follower"),
    }
    bench.ports.open["zk-0", 8080] = scripted(admin(replies, [])).address
    report = await bench.poll()
    assert (report.mode, report.source) == (ServerMode.FOLLOWER, "AdminServer")
    assert isinstance(await bench.members.read_config(bench.ensemble, [bench.pod]), Success)
    del bench.ports.open["zk-0", 8080]
    assert (await bench.poll()).mode is ServerMode.UNREACHABLE


async def test_the_admin_server_of_another_server_is_not_believed(bench: Bench, scripted: Make) -> None:
    bench.server.close()
    replies = {"configuration": {"server_id": 1, "client_port": 1}, "server_stats": stats("leader")}
    bench.ports.open["zk-0", 8080] = scripted(admin(replies, [])).address
    assert (await bench.poll()).mode is ServerMode.UNREACHABLE


async def test_without_a_fallback_a_ready_pod_is_unknown_with_the_cause(bench: Bench) -> None:
    bench.exec.forbidden = True
    for _ in range(3):
        report = await bench.poll()
        assert report.mode is ServerMode.UNKNOWN
        assert "clientPortAddress" in report.error
        assert report.error.endswith("AdminServer: connection refused; exec: pods/exec is forbidden")
    assert bench.exec.clients == 1, "a forbidden exec is not repeated at every poll"


async def test_without_a_fallback_other_evidence_decides(bench: Bench) -> None:
    bench.exec.forbidden = True
    assert (await bench.poll(replace(bench.pod, ready=False))).mode is ServerMode.UNREACHABLE
    assert (await bench.poll(replace(bench.pod, start_times=()))).mode is ServerMode.UNREACHABLE
    await bench.add_peer_on_localhost()
    assert (await bench.poll()).mode is ServerMode.UNREACHABLE
    spec = PodSpec((Container("zookeeper", env=(("ZOO_CFG_EXTRA", "clientPortAddress=$(POD_IP)"),)),))
    assert (await bench.poll(replace(bench.pod, uid="another", spec=spec))).mode is ServerMode.UNKNOWN


async def test_a_member_that_is_starting_beside_ordinary_peers_costs_no_exec(bench: Bench) -> None:
    await bench.add_peer_on_localhost()
    assert (await bench.poll(replace(bench.pod, ready=False))).mode is ServerMode.UNREACHABLE
    assert bench.exec.clients == 0


async def test_a_server_that_has_just_finished_starting_is_not_taken_for_bound(bench: Bench, scripted: Make) -> None:
    def open_port(_: bytes, __: socket.socket) -> bytes:
        bench.ports.open["zk-0", bench.ensemble.client_port] = bench.server.address
        return REPLIES[b"srvr"].encode()

    bench.ensemble = replace(bench.ensemble, client_port=scripted(open_port).address[1])
    report = await bench.poll()
    assert report.mode is ServerMode.LEADER
    assert "clientPortAddress" not in report.note


async def test_a_bound_server_that_hangs_is_down_and_the_command_ends(bench: Bench) -> None:
    with socket.create_server(("127.0.0.1", 0)) as hung:
        bench.ensemble = replace(bench.ensemble, client_port=hung.getsockname()[1])
        report = await bench.members.poll(bench.ensemble, bench.pod, 1.0)
    assert (report.mode, report.error) == (ServerMode.UNREACHABLE, "no answer in 1 s")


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
async def test_nc_stands_in_for_bash(bench: Bench, result: ExecResult, mode: ServerMode) -> None:
    bench.exec.nc = result
    assert (await bench.poll()).mode is mode
