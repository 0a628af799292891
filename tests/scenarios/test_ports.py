"""Reach a member's ports through the API server's port-forward, with zktui and with kubectl."""

import re
import socket
import subprocess
from collections.abc import Generator
from contextlib import closing
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.fault_proxy import FaultProxy
from tests.scenarios.waits import require_kubectl, wait_for_healthy
from tests.scenarios.znode_client import send_four_letter_word
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.core.interfaces import DialError, Success
from zktui.core.kube.objects import PodKey

pytestmark = pytest.mark.real


@pytest.fixture
def connection(cluster: ScenarioCluster) -> Generator[ClusterConnection]:
    connection = connect(str(cluster.kubeconfig))
    yield connection
    connection.close()


@pytest.mark.e2e_smoke
def test_port_forward_reaches_every_member(cluster: ScenarioCluster, connection: ClusterConnection) -> None:
    for member in wait_for_healthy(cluster)["members"]:
        with connection.dialer.dial(PodKey("default", member["pod"], member["uid"]), 2181, 10.0) as sock:
            assert send_four_letter_word(sock, b"ruok") == b"imok"
        with connection.dialer.dial(PodKey("default", member["pod"], member["uid"]), 2181, 10.0) as sock:
            assert f"Mode: {member['role']}".encode() in send_four_letter_word(sock, b"srvr").splitlines()


@pytest.mark.parametrize("rejections", [1, 1000], ids=["first WebSocket", "every WebSocket"])
@pytest.mark.e2e_smoke
async def test_falls_back_to_spdy_when_websocket_is_rejected(
    cluster: ScenarioCluster, folder: Path, rejections: int
) -> None:
    """Use SPDY within a WebSocket, where supported, and plain SPDY, for a short reply, a long reply and a command."""
    member = wait_for_healthy(cluster)["members"][0]
    pod = PodKey("default", member["pod"], member["uid"])
    rules = [(f"^GET .*/{subresource}", "forbidden") for subresource in ("portforward", "exec")] * rejections
    with (
        FaultProxy(cluster.kubeconfig, folder / "proxy", rules) as proxy,
        closing(connect(str(proxy.kubeconfig))) as connection,
    ):
        for word, expected in ((b"ruok", b"imok"), (b"mntr", b"zk_server_state")):
            with connection.dialer.dial(pod, 2181, 10.0) as sock:
                assert expected in send_four_letter_word(sock, word)
        result = await connection.executor.run(
            pod, "kubernetes-zookeeper", ["cat", "/var/lib/zookeeper/data/myid", "/no"]
        )
    assert isinstance(result, Success), result
    assert (result.value.exit_code, result.value.stdout) == (1, f"{member['myid']}\n")
    assert result.value.stderr == "cat: /no: No such file or directory\n"
    assert proxy.find_requests("^POST .*/exec")
    assert rejections == 1 or len(proxy.find_requests("^POST .*/portforward")) == 2


def test_concurrent_port_forwards_are_independent(cluster: ScenarioCluster, connection: ClusterConnection) -> None:
    member = wait_for_healthy(cluster)["members"][0]
    pod = PodKey("default", member["pod"], member["uid"])
    sockets = [connection.dialer.dial(pod, 2181, 10.0) for _ in range(8)]
    try:
        assert [send_four_letter_word(sock, b"ruok") for sock in reversed(sockets)] == [b"imok"] * 8
    finally:
        for sock in sockets:
            sock.close()


def test_large_reply_arrives_complete(cluster: ScenarioCluster, connection: ClusterConnection) -> None:
    """The `mntr` reply is about 17 kB, and spans several messages of the forwarded stream."""
    member = wait_for_healthy(cluster)["members"][0]
    with connection.dialer.dial(PodKey("default", member["pod"], member["uid"]), 2181, 10.0) as sock:
        reply = send_four_letter_word(sock, b"mntr").decode()
    assert len(reply) > 8000
    assert reply.startswith("zk_version\t3.9.")
    assert reply.endswith("\n")


def test_closed_port_gives_error_or_empty_stream(cluster: ScenarioCluster, connection: ClusterConnection) -> None:
    member = wait_for_healthy(cluster)["members"][0]
    try:
        with connection.dialer.dial(PodKey("default", member["pod"], member["uid"]), 2999, 10.0) as sock:
            reply = send_four_letter_word(sock, b"ruok")
    except DialError, ConnectionError:
        return
    assert reply == b""


def test_dial_to_missing_pod_raises(cluster: ScenarioCluster, connection: ClusterConnection) -> None:
    wait_for_healthy(cluster)
    with pytest.raises(DialError, match="zk-7"):
        connection.dialer.dial(PodKey("default", "zk-7", ""), 2181, 10.0)


def test_kubectl_port_forward_reaches_member(cluster: ScenarioCluster) -> None:
    require_kubectl()
    wait_for_healthy(cluster)
    environment = dict(cluster.build_env())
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
        match = re.search(r"127\.0\.0\.1:(\d+) -> 2181", process.stdout.readline())
        assert match is not None

        def query_ruok() -> bytes | None:
            with socket.create_connection(("127.0.0.1", int(match[1])), 5.0) as sock:
                return send_four_letter_word(sock, b"ruok")

        assert wait_for("a reply through kubectl", query_ruok, DEADLINE) == b"imok"
    finally:
        process.terminate()
        process.communicate(timeout=DEADLINE)
