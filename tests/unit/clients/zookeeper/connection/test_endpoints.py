"""How a server is asked that serves clients in an unusual way, and what is asked once and never again."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
import threading
from collections.abc import AsyncGenerator, AsyncIterator, Generator

import pytest
from msgspec.structs import replace

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.admin.test_zoo_cfg import Containers
from tests.unit.clients.zookeeper.adminservers import NOT_SERVING, VOTERS, Make, Ports, admin, stats
from tests.unit.clients.zookeeper.servers import RealClock, Scripted, make_ensemble, make_pod
from tests.unit.clients.zookeeper.status.test_member_client import closed, recorded, saying
from zktui.clients.zookeeper.connection.endpoints import UnusablePortError
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import LogBatch, NoResponse, Reply, Success
from zktui.core.kube.objects import Container, Pod, PodKey, PodSpec
from zktui.core.log_buffer import LogCursor, LogLine
from zktui.core.zookeeper.quorum import assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport, ServerMode
from zktui.demo.certificates import CertificateAuthority, KeyPair

NAMES: tuple[str, ...] = ("zk-0", "zk-1", "zk-2")
ROLES: dict[str, str] = dict(zip(NAMES, ("follower", "leader", "follower"), strict=True))


class Bench:
    def __init__(self, scripted: Make, container: Container, containers: Containers | None) -> None:
        self.scripted = scripted
        self.ports = Ports()
        self.containers = containers
        self.members = PodMemberClient(self.ports, RealClock(), executor=containers)
        self.pods = [replace(make_pod(name, started=998.0), spec=PodSpec((container,))) for name in NAMES]
        self.ensemble = make_ensemble()
        self.commands: dict[str, list[str]] = {name: [] for name in NAMES}

    def serve(self, name: str, port: int, replies: dict[bytes, str]) -> Scripted:
        server = self.scripted(saying(replies))
        self.ports.open[name, port] = server.address
        return server

    def admin(self, name: str, **replies: dict[str, object]) -> None:
        told: dict[str, dict[str, object]] = {
            "configuration": {"server_id": NAMES.index(name) + 1},
            "voting_view": {"current_config": VOTERS},
            "server_stats": stats(ROLES[name]),
            **replies,
        }
        self.ports.open[name, 8080] = self.scripted(admin(told, self.commands[name])).address

    async def look(self, pod: Pod) -> MemberReport:
        return (await self.members.poll_for_display(self.ensemble, pod, detail=False)).report

    async def config(self) -> EnsembleConfig:
        reply = await self.members.read_config(self.ensemble, self.pods)
        assert isinstance(reply, Success), reply
        return reply.value

    async def may_go(self) -> list[str]:
        """Why each of them may not."""
        config = await self.config()
        reports = {pod.uid: await self.look(pod) for pod in self.pods}
        members = assemble_members(self.pods, reports, config)
        now = RealClock().now()
        assert evaluate_quorum(members, config, now).leader == "zk-1"
        return [check_removal(members, config, pod.uid, now).reason for pod in self.pods]


@contextlib.contextmanager
def made(scripted: Make, container: Container, containers: Containers | None = None) -> Generator[Bench]:
    bench = Bench(scripted, container, containers)
    try:
        yield bench
    finally:
        bench.members.close(1.0)


PLAIN = Container("zookeeper", "zookeeper:3.9", ports=(("client", 2181),))
SECURED = Container("zookeeper", "zookeeper:3.9", ports=(("client-tls", 3181), ("server", 2888)))


@pytest.fixture
async def plain(scripted: Make) -> AsyncIterator[Bench]:
    with made(scripted, PLAIN) as bench:
        yield bench


async def test_what_is_no_zookeeper_is_asked_once(plain: Bench) -> None:
    keeper = recorded("srvr-3.9.4-leader").replace("Zookeeper version: ", "ClickHouse Keeper version: v")
    server = plain.serve("zk-0", 2181, {b"srvr": keeper, b"conf": "server_id=1\n"})
    for _ in range(3):
        report = await plain.look(plain.pods[0])
        assert report.mode is ServerMode.UNKNOWN
        assert report.error.startswith("what answers on port 2181 is no ZooKeeper server: ClickHouse Keeper")
    assert not isinstance(await plain.members.read_config(plain.ensemble, plain.pods[:1]), Success)
    with pytest.raises(UnusablePortError):
        plain.members.session_dialer.dial(plain.pods[0].key, 2181, 1.0)
    assert server.asked == [b"srvr"]
    assert set(plain.ports.dialled) == {("zk-0", 2181)}, "nor is its port 8080 tried"
    again = replace(plain.pods[0], restarts=1)
    plain.serve("zk-0", 2181, {b"srvr": recorded("srvr-3.9.4-leader")})
    assert (await plain.look(again)).mode is ServerMode.LEADER


@pytest.mark.parametrize("groups", ["", "group.1=1:2:3\nweight.1=10\nweight.2=1\nweight.3=1\n"])
async def test_where_clients_need_tls_admin_server_tells(scripted: Make, groups: str) -> None:
    containers = Containers()
    containers.files = {name: text.replace(":observer", "") + groups for name, text in containers.files.items()}
    with made(scripted, SECURED, containers) as bench:
        bench.ensemble = replace(bench.ensemble, client_port=3181)
        for name in NAMES:
            bench.admin(name)
        report = await bench.look(bench.pods[1])
        assert (report.mode, report.source, str(report.zxid)) == (ServerMode.LEADER, "AdminServer", "1:00000002")
        assert report.note == "clients are served by TLS only, on port 3181"
        blocked = [why != "" for why in await bench.may_go()]
        assert blocked == ([True, False, False] if groups else [False] * 3)
        assert {port for _, port in bench.ports.dialled} == {8080}
        read = [ran for ran in containers.ran if ran[2] == "ps"]
        await bench.config()
        assert [ran for ran in containers.ran if ran[2] == "ps"] == read, "a file is read once"


async def test_without_a_word_of_weights_nobody_may_go(scripted: Make) -> None:
    containers = Containers()
    containers.denied = True
    with made(scripted, SECURED, containers) as bench:
        bench.ensemble = replace(bench.ensemble, client_port=3181)
        for name in NAMES:
            bench.admin(name)
        for why in await bench.may_go():
            assert "AdminServer reports no groups and weights; zoo.cfg: pods/exec is forbidden" in why


class Tls:
    """A port that speaks TLS alone. With `wanted` it lets nobody in without a certificate of that authority."""

    def __init__(self, replies: dict[bytes, str], wanted: CertificateAuthority | None) -> None:
        self._context = KeyPair.create_self_signed("127.0.0.1").create_server_context()
        if wanted is not None:
            self._context.verify_mode = ssl.CERT_REQUIRED
            self._context.load_verify_locations(cadata=wanted.certificate)
        self._replies = replies
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = self._listener.getsockname()[:2]
        self.hellos: list[bool] = []
        """Of each connection, whether it began with TLS."""
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def _serve(self) -> None:
        while True:
            try:
                plain, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._answer, args=(plain,), daemon=True).start()

    def _answer(self, plain: socket.socket) -> None:
        with plain, contextlib.suppress(OSError):
            plain.settimeout(5.0)
            # Four letters are no record of TLS yet: it waits for more, as Netty does.
            first = plain.recv(5, socket.MSG_PEEK)
            self.hellos.append(first[:1] == b"\x16")
            if not self.hellos[-1]:
                while plain.recv(1024):
                    pass
                return
            with self._context.wrap_socket(plain, server_side=True) as tls:
                tls.sendall(self._replies[tls.recv(4)].encode())

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self._thread.join(DEADLINE)


@pytest.mark.parametrize("certificates", [False, True])
async def test_a_port_that_turns_out_to_speak_tls_is_asked_so(plain: Bench, certificates: bool) -> None:
    server = Tls({b"srvr": recorded("srvr-3.9.4-leader")}, CertificateAuthority() if certificates else None)
    plain.ports.open["zk-0", 2181] = server.address
    try:
        first = (await plain.members.poll_for_display(plain.ensemble, plain.pods[0], 0.3, detail=False)).report
        second = await plain.look(plain.pods[0])
    finally:
        server.close()
    assert server.hellos[:2] == [False, True] and server.hellos.count(False) <= 1 + certificates * 2
    for report in (first, second):
        if certificates:
            assert (report.mode, report.note) == (ServerMode.UNKNOWN, "")
            assert report.error.startswith("clients are served by TLS only, on port 2181, and AdminServer does not")
        else:
            assert (report.mode, report.source) == (ServerMode.LEADER, "srvr")
            assert report.note == "clients are served by TLS only, on port 2181"
    gone = await plain.look(plain.pods[0])
    assert (gone.mode, gone.error) == (ServerMode.UNREACHABLE, "connection refused")


async def test_a_leader_that_serves_no_clients_leads(plain: Bench) -> None:
    """`leaderServes=no`: its client port says what it says without a quorum."""
    for name in ("zk-0", "zk-2"):
        conf = recorded("conf-3.9.4").replace("serverId=1", f"serverId={NAMES.index(name) + 1}")
        plain.serve(name, 2181, {b"srvr": recorded("srvr-3.9.4-follower"), b"conf": conf})
    plain.serve("zk-1", 2181, {b"srvr": NOT_SERVING, b"conf": closed("conf")})
    plain.admin("zk-1")
    report = await plain.look(plain.pods[1])
    assert (report.mode, report.source) == (ServerMode.LEADER, "AdminServer")
    assert "leaderServes=no" in report.note
    assert await plain.may_go() == [""] * 3
    plain.admin("zk-1", server_stats={"error": NOT_SERVING})
    assert (await plain.look(plain.pods[1])).mode is ServerMode.LOOKING


async def test_a_follower_that_has_just_begun_hides_no_leader(plain: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    """The leader serves no clients: it is asked for through the follower that knew it before."""
    for name in ("zk-0", "zk-2"):
        plain.serve(name, 2181, {b"srvr": recorded("srvr-3.9.4-follower")})
    plain.serve("zk-1", 2181, {b"srvr": NOT_SERVING})
    through: list[str] = []

    async def led(ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> Reply[float]:
        through.append(pod.name)
        now = RealClock().now()
        return Success(now, now) if pod.name == "zk-0" else NoResponse("no session in 1 s", now)

    monkeypatch.setattr(plain.members, "check_leader", led)
    old, leader, new = plain.pods
    reports = [await plain.look(pod) for pod in (leader, old)]
    while len(through) < 3:
        reports = [await plain.look(pod) for pod in (leader, new, old)]
    assert through == ["zk-0"] * 3
    assert all(report.has_live_leader(RealClock().now()) for report in reports[1:])
    leaving = replace(old, deleting_since=1.0)
    while through[-1] != "zk-2":
        await plain.look(leaving)
        await plain.look(new)


async def test_who_gives_no_session_names_the_word_to_open(plain: Bench) -> None:
    for name in NAMES:
        plain.serve(name, 2181, {b"srvr": recorded("srvr-3.9.4-follower"), b"conf": closed("conf")})
    reply = await plain.members.read_config(plain.ensemble, plain.pods)
    assert "conf is closed (4lw.commands.whitelist opens it)" in str(reply)


async def test_the_port_of_another_container_is_not_admin_server_s(plain: Bench) -> None:
    other = Container("web", ports=(("http", 8080),))
    pod = replace(plain.pods[0], spec=PodSpec((PLAIN, other)))
    plain.serve("zk-0", 2181, {b"srvr": NOT_SERVING})
    assert (await plain.look(pod)).mode is ServerMode.LOOKING
    assert plain.ports.dialled == [("zk-0", 2181)]


async def test_zoo_cfg_names_the_port_where_the_manifest_does_not(scripted: Make) -> None:
    containers = Containers()
    containers.files = {"zk-0": "clientPort=2191\nadmin.enableServer=false\nserver.1=zk-0:2888:3888\n"}
    ensemble: Ensemble = make_ensemble()
    with made(scripted, Container("zookeeper", "zookeeper:3.9"), containers) as bench:
        bench.serve("zk-0", 2191, {b"srvr": recorded("srvr-3.9.4-leader")})
        report = (await bench.members.poll_for_display(ensemble, bench.pods[0], detail=False)).report
        assert report.mode is ServerMode.LEADER
        await bench.look(bench.pods[0])
        assert sorted(set(bench.ports.dialled)) == [("zk-0", 2181), ("zk-0", 2191)]
        assert len([ran for ran in containers.ran if ran[2] == "ps"]) == 1


class Logs:
    """Each server's log, as ZooKeeper 3.9.4 writes it."""

    def __init__(self) -> None:
        self.read: list[str] = []

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncGenerator[LogBatch]:
        self.read.append(pod.name)
        thread = f"QuorumPeer[myid={NAMES.index(pod.name) + 1}](plain=0.0.0.0:2181)(secure=disabled)"
        text = f"[myid:] - INFO  [{thread}:o.a.z.s.q.QuorumPeer@1471] - LOOKING"
        yield LogBatch((LogLine(pod.name, pod.uid, "", "My id = 9"), LogLine(pod.name, pod.uid, "", text)), None)
        await asyncio.Event().wait()


class Said:
    """Logs with these lines, or none that may be read."""

    def __init__(self, *lines: str) -> None:
        self._lines = lines

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncGenerator[LogBatch]:
        ended = "" if self._lines else "not permitted: pods/log is forbidden"
        yield LogBatch(tuple(LogLine(pod.name, pod.uid, "", line) for line in self._lines), None, ended)


@pytest.mark.parametrize(
    ("lines", "said"),
    [
        (("- LOOKING", "- FOLLOWING", "Peer state changed: following - broadcast"), "it was follower last"),
        (("[myid:1] - INFO  [QuorumPeer[myid=1]/0.0.0.0:2181:QuorumPeer@865] - LEADING",), "it was leader last"),
        (('{"level":"INFO","message":"OBSERVING"}', "Processing ruok command"), "it was observer last"),
        (("- LEADING", "- LOOKING"), "it was looking last"),
        (("LOOKING for trouble",), "its log does not show its role"),
        ((), "its log, which shows its role, can't be read: not permitted: pods/log is forbidden"),
    ],
)
async def test_who_answers_nobody_has_said_its_role_in_its_log(
    scripted: Make, lines: tuple[str, ...], said: str
) -> None:
    """Clients need certificates, and there is no AdminServer. It is for people: nobody is counted as serving by it."""
    server = Tls({b"srvr": ""}, CertificateAuthority())
    with made(scripted, SECURED) as bench:
        bench.members.close(1.0)
        bench.members = PodMemberClient(bench.ports, RealClock(), logs=Said(*lines))
        bench.ensemble = replace(bench.ensemble, client_port=3181)
        bench.ports.open["zk-0", 3181] = server.address
        report = await bench.look(bench.pods[0])
    server.close()
    assert report.mode is ServerMode.UNKNOWN
    assert report.error.endswith(said)


async def test_without_a_quorum_its_log_tells_which_server_it_is(scripted: Make) -> None:
    logs = Logs()
    with made(scripted, PLAIN, Containers()) as bench:
        bench.members.close(1.0)
        bench.members = PodMemberClient(bench.ports, RealClock(), executor=bench.containers, logs=logs)
        for name in NAMES:
            bench.serve(name, 2181, {b"srvr": NOT_SERVING, b"conf": NOT_SERVING})
        for _ in range(2):
            assert (await bench.config()).server_ids == {"uid-zk-0": 1, "uid-zk-1": 2, "uid-zk-2": 3}
        assert sorted(logs.read) == list(NAMES)
