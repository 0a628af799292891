"""Elections that repeat and log messages that keep coming, on real servers, in the UI, `--plain` and `status`."""

import json
import re
import socket
import struct
import sys
import threading
from contextlib import ExitStack, closing, contextmanager, suppress

import pytest
from kazoo.client import KazooClient

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.cluster import CLUSTER_KIND, ScenarioCluster, has_tool, wait_for
from tests.scenarios.extra_ensembles import delete_pods, run_kubectl
from tests.scenarios.terminal import Terminal
from zktui.monitoring.recent_history import MAX_LOOK_BACK_READS
from zktui.monitoring.role_logs import READ_TIMEOUT

ELECTIONS = "Leader elections keep repeating"
CLIENT_PORT = 2181
QUORUM_PORT = 2888


@pytest.fixture
def own_cluster(folder):
    """A cluster without a past, whose own past no other test inherits."""
    if CLUSTER_KIND != "embedded":
        pytest.skip("not on real nodes: the test needs the demo's faults")
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    cluster = ScenarioCluster(folder)
    try:
        yield cluster.wait_for_quorum()
    finally:
        cluster.stop()


@contextmanager
def open_front_end(cluster, *flags):
    command = [sys.executable, "-m", "zktui", *flags]
    with closing(Terminal(command, cluster.build_env(), cluster.folder, columns=250, rows=150)) as terminal:
        terminal.wait_for_text("3/3")
        yield terminal


def inject(cluster, fault):
    result = cluster.zktui("demo", "--break", fault)
    assert result.code == 0, result


def list_codes(cluster):
    return [problem["code"] for problem in cluster.read_ensemble()["problems"]]


def cut_off_leader(cluster):
    leader = cluster.read_ensemble()["leader"]
    inject(cluster, f"cut-member={leader}")

    def has_other_leader():
        (ensemble,) = cluster.zktui("status", "-o", "json").json()["ensembles"]
        return ensemble["leader"] and ensemble["leader"] != leader

    wait_for("another leader", has_other_leader)
    inject(cluster, f"join-member={leader}")
    cluster.wait_for_quorum()


def test_three_elections_without_a_restart_are_named(own_cluster):
    with open_front_end(own_cluster) as ui, open_front_end(own_cluster, "--plain") as plain:
        for _ in range(3):
            assert "repeated-elections" not in list_codes(own_cluster)
            cut_off_leader(own_cluster)
        ui.wait_for_text(f"{ELECTIONS}: 3 in")
        plain.wait_for_text(f"{ELECTIONS}: 3 in")

    assert "repeated-elections" in list_codes(own_cluster)
    with open_front_end(own_cluster) as late_ui:
        late_ui.wait_for_text(f"{ELECTIONS}: 3 in", deadline=MAX_LOOK_BACK_READS * READ_TIMEOUT + DEADLINE)


def test_restarts_under_load_raise_no_alarm(own_cluster):
    with open_front_end(own_cluster, "--plain") as plain, repeating(write_through_any(own_cluster)):
        run_kubectl(own_cluster, "rollout", "restart", "statefulset/zk")
        run_kubectl(own_cluster, "rollout", "status", "statefulset/zk")
        for _ in range(3):
            own_cluster.wait_for_quorum()
            leader = own_cluster.read_ensemble()["leader"]
            delete_pods(own_cluster, f"--field-selector=metadata.name={leader}")
        own_cluster.wait_for_quorum()

        plain.press("Enter")
        output = plain.wait_for_text(re.compile(r"(?ms)^Ensemble .*^Ensemble .*^All data is current"))
    assert not re.search("keep |Repeated", output), output
    assert list_codes(own_cluster) == []


def test_faults_of_clients_and_errors_are_named_while_they_keep_coming(own_cluster):
    run_kubectl(own_cluster, "set", "env", "statefulset/zk", "JAVA_TOOL_OPTIONS=-Dzookeeper.enforceQuota=true")
    delete_pods(own_cluster, "--selector=app=zk")
    own_cluster.wait_for_quorum()
    addresses = read_addresses(own_cluster)
    server = addresses[own_cluster.read_ensemble()["leader"]]

    def send(port, data):
        """Connect from a member's address, which stands for a client's pod."""
        with socket.create_connection((server, port), DEADLINE, source_address=(addresses["zk-0"], 0)) as sock:
            sock.sendall(data)
            sock.recv(1)

    def exceed_quota():
        with open_client(server) as client:
            client.create("/full/item-", sequence=True)

    def authenticate():
        with open_client(server) as client:
            client.add_auth("unknown", "ann:s3cret")

    with open_client(server) as client:
        client.create("/full")
        client.create("/zookeeper/quota/full/zookeeper_limits", b"count=1,bytes=-1", makepath=True)
        client.create("/zookeeper/quota/full/zookeeper_stats", b"count=0,bytes=0")

    connect_request = struct.pack("!iqiqi16s?", 0, 0x7F_0000_0000, 10_000, 0, 16, b"", False)
    actions = (
        lambda: send(CLIENT_PORT, struct.pack("!i", 2_000_000)),
        lambda: send(CLIENT_PORT, struct.pack("!i", len(connect_request)) + connect_request),
        lambda: send(QUORUM_PORT, struct.pack("!iqii", 99, 0, -1, -1)),
        exceed_quota,
        authenticate,
    )
    pod = f"pod default/zk-0 ({addresses['zk-0']})"
    expected = (
        f"Requests keep exceeding jute.maxbuffer: {pod}",
        f"Clients with a later zxid are refused: {pod}",
        "Writes keep exceeding a quota: /full",
        "Clients keep failing to authenticate",
        'Repeated ERROR: "First packet',
    )
    with ExitStack() as stack:
        ui = stack.enter_context(open_front_end(own_cluster))
        plain = stack.enter_context(open_front_end(own_cluster, "--plain"))
        for action in actions:
            stack.enter_context(repeating(action))
        assert "s3cret" not in plain.wait_for_text(*expected, deadline=CLUSTER_DEADLINE)
        ui.wait_for_text(expected[0])


def read_addresses(cluster):
    pods = json.loads(run_kubectl(cluster, "get", "pods", "--selector=app=zk", "-o", "json"))["items"]
    return {pod["metadata"]["name"]: pod["status"]["podIP"] for pod in pods if "podIP" in pod["status"]}


@contextmanager
def open_client(address):
    client = KazooClient(f"{address}:{CLIENT_PORT}")
    try:
        client.start(timeout=2)
        yield client
    finally:
        client.stop()
        client.close()


def write_through_any(cluster):
    def write():
        for address in read_addresses(cluster).values():
            with open_client(address) as client:
                for _ in range(20):
                    client.create_async("/load-", ephemeral=True, sequence=True).get(timeout=DEADLINE)

    return write


@contextmanager
def repeating(action):
    """Repeat an action during the block. The server is meant to refuse it, or is being restarted."""
    stopped = threading.Event()

    def repeat():
        while not stopped.wait(1.0):
            with suppress(Exception):
                action()

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join(CLUSTER_DEADLINE)
