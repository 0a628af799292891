"""The ways to a member's ports: the API server's port-forward, as zktui and as kubectl use it."""

from __future__ import annotations

import re
import socket
import subprocess
from collections.abc import Generator
from contextlib import closing
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.cluster import Stage, eventually
from tests.scenarios.fault_proxy import Between
from tests.scenarios.waits import needs_kubectl, whole
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.core.interfaces import DialError, Success
from zktui.core.kube.objects import PodKey


@pytest.fixture
def connection(stage: Stage) -> Generator[ClusterConnection]:
    opened = connect(str(stage.kubeconfig))
    yield opened
    opened.close()


def ask(sock: socket.socket, word: bytes) -> bytes:
    """A four-letter word's answer: all that comes until the server closes."""
    sock.settimeout(DEADLINE)
    sock.sendall(word)
    said = b""
    while part := sock.recv(4096):
        said += part
    return said


@pytest.mark.e2e_smoke
def test_every_members_port(stage: Stage, connection: ClusterConnection) -> None:
    for member in whole(stage)["members"]:
        with connection.dialer.dial(PodKey("default", member["pod"], member["uid"]), 2181, 10.0) as sock:
            assert ask(sock, b"ruok") == b"imok"
        with connection.dialer.dial(PodKey("default", member["pod"], member["uid"]), 2181, 10.0) as sock:
            assert f"Mode: {member['role']}".encode() in ask(sock, b"srvr").splitlines()


@pytest.mark.parametrize("refused", [1, 1000], ids=["the first WebSocket", "every WebSocket"])
@pytest.mark.e2e_smoke
async def test_by_spdy(stage: Stage, folder: Path, refused: int) -> None:
    """Within a WebSocket where the server speaks that, and bare: a short answer, a long one, and a command."""
    member = whole(stage)["members"][0]
    pod = PodKey("default", member["pod"], member["uid"])
    fates = [(f"^GET .*/{what}", "forbidden") for what in ("portforward", "exec")] * refused
    with (
        Between(stage.kubeconfig, folder / "between", fates) as between,
        closing(connect(str(between.kubeconfig))) as connection,
    ):
        for word, said in ((b"ruok", b"imok"), (b"mntr", b"zk_server_state")):
            with connection.dialer.dial(pod, 2181, 10.0) as sock:
                assert said in ask(sock, word)
        ran = await connection.executor.run(pod, "kubernetes-zookeeper", ["cat", "/var/lib/zookeeper/data/myid", "/no"])
    assert isinstance(ran, Success), ran
    assert (ran.value.exit_code, ran.value.stdout, ran.value.stderr) == (
        1,
        f"{member['myid']}\n",
        "cat: /no: No such file or directory\n",
    )
    assert between.came("^POST .*/exec")
    assert refused == 1 or len(between.came("^POST .*/portforward")) == 2


def test_many_at_once(stage: Stage, connection: ClusterConnection) -> None:
    member = whole(stage)["members"][0]
    pod = PodKey("default", member["pod"], member["uid"])
    opened = [connection.dialer.dial(pod, 2181, 10.0) for _ in range(8)]
    try:
        assert [ask(sock, b"ruok") for sock in reversed(opened)] == [b"imok"] * 8
    finally:
        for sock in opened:
            sock.close()


def test_a_large_answer(stage: Stage, connection: ClusterConnection) -> None:
    """mntr tells some 17 kB, in several messages of the forwarded stream."""
    member = whole(stage)["members"][0]
    with connection.dialer.dial(PodKey("default", member["pod"], member["uid"]), 2181, 10.0) as sock:
        said = ask(sock, b"mntr").decode()
    assert len(said) > 8000
    assert said.startswith("zk_version\t3.9.")
    assert said.endswith("\n")


def test_a_port_that_nobody_listens_on(stage: Stage, connection: ClusterConnection) -> None:
    """Told as an error, or as an end without a byte: never as an answer."""
    member = whole(stage)["members"][0]
    try:
        with connection.dialer.dial(PodKey("default", member["pod"], member["uid"]), 2999, 10.0) as sock:
            said = ask(sock, b"ruok")
    except (DialError, ConnectionError):
        return
    assert said == b""


def test_a_pod_that_is_not_there(stage: Stage, connection: ClusterConnection) -> None:
    whole(stage)
    with pytest.raises(DialError, match="zk-7"):
        connection.dialer.dial(PodKey("default", "zk-7", ""), 2181, 10.0)


def test_port_forward_by_kubectl(stage: Stage) -> None:
    needs_kubectl()
    whole(stage)
    environment = dict(stage.environment())
    process = subprocess.Popen(
        ["kubectl", "port-forward", "pod/zk-0", ":2181"],
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    try:
        assert process.stdout is not None
        found = re.search(r"127\.0\.0\.1:(\d+) -> 2181", process.stdout.readline())
        assert found is not None

        def answer() -> bytes | None:
            with socket.create_connection(("127.0.0.1", int(found[1])), 5.0) as sock:
                return ask(sock, b"ruok")

        assert eventually("an answer through kubectl", answer, DEADLINE) == b"imok"
    finally:
        process.terminate()
        process.communicate(timeout=DEADLINE)
