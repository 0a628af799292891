"""The demo's sample znodes and client pods, as kazoo and the servers see them."""

import json
import re
import urllib.request
from contextlib import closing, contextmanager

import pytest
from kazoo.client import KazooClient

from tests.deadline import DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import FAST_HEARTBEAT, ScenarioCluster, wait_for


@contextmanager
def run_demo(folder, *options, members=3):
    demo = ScenarioCluster(folder, 4, members, *FAST_HEARTBEAT, *options)
    try:
        wait_for("the demo to start", lambda: "members up after" in demo.log_path.read_text())
        yield demo
    finally:
        demo.stop()
    assert "Traceback" not in demo.log_path.read_text()


def list_pods(demo, namespace):
    """Return the running pods by their address."""
    with closing(RawApiClient(demo.kubeconfig)) as api:
        pods = api.get(f"/api/v1/namespaces/{namespace}/pods")["items"]
    return {pod["status"]["podIP"]: pod for pod in pods if pod["status"].get("podIP")}


def read_connections(demo):
    """Return each client pod's connection by the pod's name."""
    pods = list_pods(demo, "shop")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    connections = {}
    for server in list_pods(demo, "default"):
        with opener.open(f"http://{server}:8080/commands/connections", timeout=DEADLINE) as reply:
            for connection in json.load(reply)["connections"]:
                address = connection["remote_socket_address"].rpartition("/")[2].partition(":")[0]
                if address in pods:
                    connections[pods[address]["metadata"]["name"]] = connection
    return connections


@contextmanager
def connect(demo):
    client = KazooClient(",".join(list_pods(demo, "default")))
    client.start(DEADLINE)
    try:
        yield client
    finally:
        client.stop()
        client.close()


@pytest.mark.sample
def test_clients_survive_a_drain_of_the_leaders_node(tmp_path):
    with run_demo(tmp_path, "--clients") as demo:
        before = read_connections(demo)
        assert len(before) == 5
        assert "warning" not in demo.zktui("maintain", "--ensemble-nodes", "--plan").out
        incident = demo.zktui("incident", "-o", "json").json()
        assert [event for event in incident["events"] if event["grave"] or event["kind"] == "repeated"] == []

        node = demo.find_member("leader")["node"]
        result = demo.zktui("maintain", node, "--yes", "--hold", "1")
        assert result.code == 0, result
        summary = demo.zktui("incident").out
        assert f"Planned maintenance of {node}, with 1 leader election." in summary.splitlines()[0], summary
        assert "failed probe" not in summary
        assert not re.search("Evicting .*(orders|billing)", summary)

        after = read_connections(demo)
        survivors = before.keys() & after.keys()
        assert 0 < len(survivors) < len(after) == 5
        assert all(before[name]["session_id"] == after[name]["session_id"] for name in survivors)
        with connect(demo) as client:
            # An evicted pod's znode would still be there if its session had been left to expire.
            assert {*client.get_children("/services/orders"), *client.get_children("/services/billing")} == {*after}
            assert len(client.get_children("/locks/billing")) == 2


def test_restart_from_a_keep_directory_changes_no_value_and_restores_no_znode(tmp_path):
    options = ("--clients", "--keep", str(tmp_path / "keep"))
    with run_demo(tmp_path, *options, members=1) as demo, connect(demo) as client:
        client.set("/config/features", b"mine")
        client.delete("/brokers", recursive=True)

    with run_demo(tmp_path, *options, members=1) as demo, connect(demo) as client:
        assert client.get("/config/features")[0] == b"mine"
        assert client.exists("/brokers") is None
        assert len(client.get_children("/services/orders")) == 3


def test_flood_adds_the_only_client_of_a_served_demo_and_ends(tmp_path):
    with run_demo(tmp_path, members=1) as demo, connect(demo) as client:
        assert client.get_children("/") == ["zookeeper"]
        assert list_pods(demo, "shop") == {}

        assert demo.zktui("demo", "--break", "flood=600").code == 0
        wait_for("the flood", lambda: any(c["packets_received"] > 3000 for c in read_connections(demo).values()))
        assert "flooding shop/indexer" in demo.zktui("demo", "--break", "list").out

        assert demo.zktui("demo", "--break", "nothing").code == 0
        wait_for("its session to close", lambda: not client.get_children("/services/indexer"))
        assert "Active faults: none" in demo.zktui("demo", "--break", "list").out
