"""Tests for finding and caching the endpoint of a server that serves clients in an unusual way."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Generator

import pytest
from msgspec.structs import replace

from tests.unit.clients.zookeeper.fake_admin import (
    NOT_SERVING,
    VOTERS,
    FakePortDialer,
    make_admin_handler,
    make_server_stats,
)
from tests.unit.clients.zookeeper.fake_executor import FakeExecutor
from tests.unit.clients.zookeeper.servers import (
    ScriptedServer,
    ServerFactory,
    load_reply,
    make_disabled_reply,
    make_ensemble,
    make_pod,
    reply_with,
)
from tests.unit.clients.zookeeper.tls_servers import FakeTlsServer
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.connection.endpoints import Endpoint, UnusablePortError
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import LogBatch, NoResponse, Reply, Success
from zktui.core.kube.objects import Container, Pod, PodKey, PodSpec
from zktui.core.logs.log_buffer import LogCursor, LogLine
from zktui.core.zookeeper.quorum import assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport, ServerMode
from zktui.demo.certificates import CertificateAuthority

NAMES: tuple[str, ...] = ("zk-0", "zk-1", "zk-2")
ROLES: dict[str, str] = dict(zip(NAMES, ("follower", "leader", "follower"), strict=True))


class Harness:
    def __init__(self, make_server: ServerFactory, container: Container, executor: FakeExecutor | None) -> None:
        self.make_server = make_server
        self.dialer = FakePortDialer()
        self.executor = executor
        self.members = PodMemberClient(self.dialer, RealClock(), executor=executor)
        self.pods = [replace(make_pod(name, started=998.0), spec=PodSpec((container,))) for name in NAMES]
        self.ensemble = make_ensemble()
        self.admin_commands: dict[str, list[str]] = {name: [] for name in NAMES}

    def serve(self, name: str, port: int, replies: dict[bytes, str]) -> ScriptedServer:
        server = self.make_server(reply_with(replies))
        self.dialer.addresses[name, port] = server.address
        return server

    def serve_admin(self, name: str, **overrides: dict[str, object]) -> None:
        replies: dict[str, dict[str, object]] = {
            "configuration": {"server_id": NAMES.index(name) + 1},
            "voting_view": {"current_config": VOTERS},
            "server_stats": make_server_stats(ROLES[name]),
            **overrides,
        }
        handler = make_admin_handler(replies, self.admin_commands[name])
        self.dialer.addresses[name, 8080] = self.make_server(handler).address

    async def poll(self, pod: Pod) -> MemberReport:
        return (await self.members.poll_for_display(self.ensemble, pod, detail=False)).report

    async def read_config(self) -> EnsembleConfig:
        reply = await self.members.read_config(self.ensemble, self.pods)
        assert isinstance(reply, Success), reply
        return reply.value

    async def get_removal_reasons(self) -> list[str]:
        """Return why each member cannot be removed, or "" for a member that can."""
        config = await self.read_config()
        reports = {pod.uid: await self.poll(pod) for pod in self.pods}
        members = assemble_members(self.pods, reports, config)
        now = RealClock().now()
        assert evaluate_quorum(members, config, now).leader == "zk-1"
        problems = (check_removal(members, config, pod.uid, now).problem for pod in self.pods)
        return [problem.describe() if problem else "" for problem in problems]


@contextlib.contextmanager
def open_harness(
    make_server: ServerFactory, container: Container, executor: FakeExecutor | None = None
) -> Generator[Harness]:
    harness = Harness(make_server, container, executor)
    try:
        yield harness
    finally:
        harness.members.close(1.0)


PLAIN_CONTAINER = Container("zookeeper", "zookeeper:3.9", ports=(("client", 2181),))
TLS_CONTAINER = Container("zookeeper", "zookeeper:3.9", ports=(("client-tls", 3181), ("server", 2888)))


@pytest.fixture
async def harness(make_server: ServerFactory) -> AsyncIterator[Harness]:
    with open_harness(make_server, PLAIN_CONTAINER) as plain_harness:
        yield plain_harness


async def test_non_zookeeper_server_is_queried_once_per_start(harness: Harness) -> None:
    keeper = load_reply("srvr-3.9.4-leader").replace("Zookeeper version: ", "ClickHouse Keeper version: v")
    server = harness.serve("zk-0", 2181, {b"srvr": keeper, b"conf": "server_id=1\n"})
    for _ in range(3):
        report = await harness.poll(harness.pods[0])
        assert report.mode is ServerMode.UNKNOWN
        assert "2181" in report.error and "ClickHouse Keeper" in report.error
    assert not isinstance(await harness.members.read_config(harness.ensemble, harness.pods[:1]), Success)
    with pytest.raises(UnusablePortError):
        harness.members.session_dialer.dial(harness.pods[0].key, 2181, 1.0)
    assert server.received == [b"srvr"]
    assert set(harness.dialer.dialed) == {("zk-0", 2181)}, "AdminServer is not tried"
    restarted = replace(harness.pods[0], restarts=1)
    harness.serve("zk-0", 2181, {b"srvr": load_reply("srvr-3.9.4-leader")})
    assert (await harness.poll(restarted)).mode is ServerMode.LEADER


@pytest.mark.parametrize("groups", ["", "group.1=1:2:3\nweight.1=10\nweight.2=1\nweight.3=1\n"])
async def test_adminserver_is_used_when_client_port_needs_tls(make_server: ServerFactory, groups: str) -> None:
    executor = FakeExecutor()
    executor.files = {name: text.replace(":observer", "") + groups for name, text in executor.files.items()}
    with open_harness(make_server, TLS_CONTAINER, executor) as harness:
        harness.ensemble = replace(harness.ensemble, client_port=3181)
        for name in NAMES:
            harness.serve_admin(name)
        report = await harness.poll(harness.pods[1])
        assert (report.mode, report.source, str(report.zxid)) == (ServerMode.LEADER, "AdminServer", "1:00000002")
        assert report.tls_only and "3181" in report.note
        blocked = [reason != "" for reason in await harness.get_removal_reasons()]
        assert blocked == ([True, False, False] if groups else [False] * 3)
        assert {port for _, port in harness.dialer.dialed} == {8080}
        ps_commands = [command for command in executor.commands if "processes()" in command[-1]]
        await harness.read_config()
        assert [command for command in executor.commands if "processes()" in command[-1]] == ps_commands, (
            "zoo.cfg is cached"
        )


async def test_removal_is_blocked_when_weights_are_unknown(make_server: ServerFactory) -> None:
    executor = FakeExecutor()
    executor.denied = True
    with open_harness(make_server, TLS_CONTAINER, executor) as harness:
        harness.ensemble = replace(harness.ensemble, client_port=3181)
        for name in NAMES:
            harness.serve_admin(name)
        for reason in await harness.get_removal_reasons():
            assert "weights; zoo.cfg: pods/exec is forbidden" in reason


@pytest.mark.parametrize("needs_client_cert", [False, True])
async def test_port_detected_as_tls_is_polled_over_tls(harness: Harness, needs_client_cert: bool) -> None:
    server = FakeTlsServer(
        {b"srvr": load_reply("srvr-3.9.4-leader")}, CertificateAuthority() if needs_client_cert else None
    )
    harness.dialer.addresses["zk-0", 2181] = server.address
    try:
        first = (await harness.members.poll_for_display(harness.ensemble, harness.pods[0], 0.3, detail=False)).report
        second = await harness.poll(harness.pods[0])
    finally:
        server.close()
    assert server.began_with_tls[:2] == [False, True]
    assert server.began_with_tls.count(False) <= 1 + needs_client_cert * 2
    for report in (first, second):
        if needs_client_cert:
            assert (report.mode, report.note) == (ServerMode.UNKNOWN, "")
            assert all(term in report.error for term in ("TLS", "2181", "AdminServer"))
        else:
            assert (report.mode, report.source) == (ServerMode.LEADER, "srvr")
            assert report.tls_only and "2181" in report.note
    after_close = await harness.poll(harness.pods[0])
    assert (after_close.mode, after_close.error) == (ServerMode.UNREACHABLE, "connection refused")


async def test_leader_that_serves_no_clients_is_recognized(harness: Harness) -> None:
    """With `leaderServes=no`, the client port replies as it does without a quorum."""
    for name in ("zk-0", "zk-2"):
        conf = load_reply("conf-3.9.4").replace("serverId=1", f"serverId={NAMES.index(name) + 1}")
        harness.serve(name, 2181, {b"srvr": load_reply("srvr-3.9.4-follower"), b"conf": conf})
    harness.serve("zk-1", 2181, {b"srvr": NOT_SERVING, b"conf": make_disabled_reply("conf")})
    harness.serve_admin("zk-1")
    report = await harness.poll(harness.pods[1])
    assert (report.mode, report.source) == (ServerMode.LEADER, "AdminServer")
    assert "leaderServes=no" in report.note
    assert await harness.get_removal_reasons() == [""] * 3
    harness.serve_admin("zk-1", server_stats={"error": NOT_SERVING})
    assert (await harness.poll(harness.pods[1])).mode is ServerMode.LOOKING


async def test_leader_check_prefers_established_follower(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """The leader serves no clients, so it is checked through the follower that confirmed it before."""
    for name in ("zk-0", "zk-2"):
        harness.serve(name, 2181, {b"srvr": load_reply("srvr-3.9.4-follower")})
    harness.serve("zk-1", 2181, {b"srvr": NOT_SERVING})
    checked_via: list[str] = []

    async def check_leader(ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> Reply[float]:
        checked_via.append(pod.name)
        now = RealClock().now()
        return Success(now, now) if pod.name == "zk-0" else NoResponse("no session in 1 s", now)

    monkeypatch.setattr(harness.members, "check_leader", check_leader)
    old_follower, leader, new_follower = harness.pods
    reports = [await harness.poll(pod) for pod in (leader, old_follower)]
    while len(checked_via) < 3:
        reports = [await harness.poll(pod) for pod in (leader, new_follower, old_follower)]
    assert checked_via == ["zk-0"] * 3
    assert all(report.has_live_leader(RealClock().now()) for report in reports[1:])
    terminating = replace(old_follower, deleting_since=1.0)
    while checked_via[-1] != "zk-2":
        await harness.poll(terminating)
        await harness.poll(new_follower)


async def test_error_suggests_enabling_conf_when_sessions_are_rejected(harness: Harness) -> None:
    for name in NAMES:
        harness.serve(name, 2181, {b"srvr": load_reply("srvr-3.9.4-follower"), b"conf": make_disabled_reply("conf")})
    reply = await harness.members.read_config(harness.ensemble, harness.pods)
    assert "4lw.commands.whitelist" in str(reply)


async def test_port_8080_of_other_container_is_not_tried_as_adminserver(harness: Harness) -> None:
    other = Container("web", ports=(("http", 8080),))
    pod = replace(harness.pods[0], spec=PodSpec((PLAIN_CONTAINER, other)))
    harness.serve("zk-0", 2181, {b"srvr": NOT_SERVING})
    assert (await harness.poll(pod)).mode is ServerMode.LOOKING
    assert harness.dialer.dialed == [("zk-0", 2181)]


async def test_client_port_is_read_from_zoo_cfg_when_manifest_has_none(make_server: ServerFactory) -> None:
    executor = FakeExecutor()
    executor.files = {"zk-0": "clientPort=2191\nadmin.enableServer=false\nserver.1=zk-0:2888:3888\n"}
    ensemble: Ensemble = make_ensemble()
    with open_harness(make_server, Container("zookeeper", "zookeeper:3.9"), executor) as harness:
        harness.serve("zk-0", 2191, {b"srvr": load_reply("srvr-3.9.4-leader")})
        report = (await harness.members.poll_for_display(ensemble, harness.pods[0], detail=False)).report
        assert report.mode is ServerMode.LEADER
        await harness.poll(harness.pods[0])
        assert sorted(set(harness.dialer.dialed)) == [("zk-0", 2181), ("zk-0", 2191)]
        assert len([command for command in executor.commands if "processes()" in command[-1]]) == 1


class FakeServerLogs:
    """A log source with each server's log in the format of ZooKeeper 3.9.4."""

    def __init__(self) -> None:
        self.followed: list[str] = []

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncGenerator[LogBatch]:
        self.followed.append(pod.name)
        thread = f"QuorumPeer[myid={NAMES.index(pod.name) + 1}](plain=0.0.0.0:2181)(secure=disabled)"
        text = f"[myid:] - INFO  [{thread}:o.a.z.s.q.QuorumPeer@1471] - LOOKING"
        yield LogBatch((LogLine(pod.name, pod.uid, "", "My id = 9"), LogLine(pod.name, pod.uid, "", text)), None)
        await asyncio.Event().wait()


class StubLogs:
    """A log source with fixed lines. Without lines, reading is forbidden."""

    def __init__(self, *lines: str) -> None:
        self._lines = lines

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncGenerator[LogBatch]:
        end_reason = "" if self._lines else "not permitted: pods/log is forbidden"
        yield LogBatch(tuple(LogLine(pod.name, pod.uid, "", line) for line in self._lines), None, end_reason)


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (("- LOOKING", "- FOLLOWING", "Peer state changed: following - broadcast"), "follower"),
        (("[myid:1] - INFO  [QuorumPeer[myid=1]/0.0.0.0:2181:QuorumPeer@865] - LEADING",), "leader"),
        (('{"level":"INFO","message":"OBSERVING"}', "Processing ruok command"), "observer"),
        (("- LEADING", "- LOOKING"), "looking"),
        (("LOOKING for trouble",), "in the log"),
        ((), "pods/log is forbidden"),
    ],
)
async def test_unqueryable_member_shows_last_role_from_log(
    make_server: ServerFactory, lines: tuple[str, ...], expected: str
) -> None:
    """Clients need certificates, and there is no AdminServer. The role is for display and never counts as serving."""
    server = FakeTlsServer({b"srvr": ""}, CertificateAuthority())
    with open_harness(make_server, TLS_CONTAINER) as harness:
        harness.members.close(1.0)
        harness.members = PodMemberClient(harness.dialer, RealClock(), logs=StubLogs(*lines))
        harness.ensemble = replace(harness.ensemble, client_port=3181)
        harness.dialer.addresses["zk-0", 3181] = server.address
        report = await harness.poll(harness.pods[0])
    server.close()
    assert report.mode is ServerMode.UNKNOWN
    assert report.error.endswith(expected)


async def test_server_id_is_read_from_log_without_quorum(make_server: ServerFactory) -> None:
    logs = FakeServerLogs()
    with open_harness(make_server, PLAIN_CONTAINER, FakeExecutor()) as harness:
        harness.members.close(1.0)
        harness.members = PodMemberClient(harness.dialer, RealClock(), executor=harness.executor, logs=logs)
        for name in NAMES:
            harness.serve(name, 2181, {b"srvr": NOT_SERVING, b"conf": NOT_SERVING})
        for _ in range(2):
            assert (await harness.read_config()).server_ids == {"uid-zk-0": 1, "uid-zk-1": 2, "uid-zk-2": 3}
        assert sorted(logs.followed) == list(NAMES)


def test_admin_server_that_was_missed_during_the_start_gets_one_more_chance():
    endpoint = Endpoint(2181, admin_port=9000)
    for port_after_serving in (9000, None):
        endpoint.record_admin_miss(0.0)
        endpoint.record_admin_miss(3.0)
        assert endpoint.admin_port is None
        endpoint.record_serving()
        assert endpoint.admin_port == port_after_serving
