"""Tests of each demo fault in isolation. tests/embedded/test_demo_break.py injects faults into a whole cluster."""

import asyncio
import json
import os
import socket
import sys
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import yaml

from tests.deadline import DEADLINE
from zktui.cli.demo_launcher import DemoFaultInjector
from zktui.demo import __main__ as demo_main
from zktui.demo import fault_client
from zktui.demo.apiserver.server import ApiServer
from zktui.demo.cluster import make_fault_handler
from zktui.demo.controllers.node_heartbeat import LEASE_NAMESPACE, LEASES
from zktui.demo.controllers.node_lifecycle import OUT_OF_SERVICE_TAINT, NodeLifecycleController
from zktui.demo.fault_client import CONTROL_PATH
from zktui.demo.faults import FaultManager
from zktui.demo.kubelet import network_partition
from zktui.demo.kubelet.process import ProcessSupervisor
from zktui.demo.node_faults import NodeFaults
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import find_condition, get_list
from zktui.demo.workloads.controller import ClientController
from zktui.util.errors import ZktuiError

# -- network partitions --

CLIENT_SCRIPT = """
import socket, sys, time
connections = [socket.create_connection(("127.0.0.1", int(port))) for port in sys.argv[1:]]
print("connected", flush=True)
time.sleep(60)
"""
SERVER_SCRIPT = """
import socket
listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
connection, _ = listener.accept()
print("cut" if connection.recv(1) == b"" else "data", flush=True)
"""


@pytest.mark.skipif(not network_partition.is_supported(), reason="access to a child's sockets needs Linux 5.6")
async def test_cut_connections_closes_all_except_those_to_this_process() -> None:
    supervisor = ProcessSupervisor()
    listener = socket.create_server(("127.0.0.1", 0))
    try:
        server = await supervisor.spawn([sys.executable, "-c", SERVER_SCRIPT])
        lines = aiter(server.iter_lines())
        port = (await anext(lines)).decode()
        client = await supervisor.spawn([sys.executable, "-c", CLIENT_SCRIPT, port, str(listener.getsockname()[1])])
        assert await anext(aiter(client.iter_lines())) == b"connected"
        own_connection, _ = listener.accept()
        assert network_partition.cut_connections(client.pid) == 1
        assert await asyncio.wait_for(anext(lines), DEADLINE) == b"cut"
        own_connection.setblocking(False)
        with pytest.raises(BlockingIOError):
            own_connection.recv(1)
        # A connection that was already cut is counted only until it is fully closed.
        assert network_partition.cut_connections(client.pid) in (0, 1)
        own_connection.close()
    finally:
        listener.close()
        await supervisor.close()


async def test_cut_connections_raises_for_exited_process() -> None:
    supervisor = ProcessSupervisor()
    child = await supervisor.spawn(["true"])
    await child.wait()
    with pytest.raises(OSError):
        network_partition.cut_connections(child.pid)
    await supervisor.close()


# -- unreachable nodes --


def renew_lease(store: ObjectStore, seconds_ago: float) -> None:
    renew_time = (datetime.now(UTC) - timedelta(seconds=seconds_ago)).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    spec = {"holderIdentity": "node-1", "renewTime": renew_time, "leaseDurationSeconds": 40}
    if store.find(LEASES, LEASE_NAMESPACE, "node-1") is None:
        metadata = {"name": "node-1", "namespace": LEASE_NAMESPACE}
        store.create(LEASES, {"metadata": metadata, "spec": spec})
    else:
        store.modify(LEASES, LEASE_NAMESPACE, "node-1", lambda lease: lease.update(spec=spec))


@pytest.fixture
def node_lifecycle(store: ObjectStore) -> NodeLifecycleController:
    store.create("namespaces", {"metadata": {"name": LEASE_NAMESPACE}})
    return NodeLifecycleController(store, EventRecorder(store))


def get_taints(store: ObjectStore) -> set[tuple[str, str]]:
    return {(taint["key"], taint["effect"]) for taint in get_list(store.get("nodes", "", "node-1"), "spec", "taints")}


def get_ready_status(store: ObjectStore, resource: str, namespace: str, name: str) -> str:
    condition = find_condition(store.get(resource, namespace, name), "Ready")
    assert condition is not None
    return condition["status"]


async def test_node_with_stale_lease_is_unknown_and_its_pods_are_unready(
    store: ObjectStore, node_lifecycle: NodeLifecycleController
) -> None:
    renew_lease(store, 49)
    node_lifecycle.reconcile()
    assert get_ready_status(store, "nodes", "", "node-1") == "True"
    renew_lease(store, 51)
    node_lifecycle.reconcile()
    node_lifecycle.reconcile()
    assert get_ready_status(store, "nodes", "", "node-1") == "Unknown"
    assert get_taints(store) == {("node.kubernetes.io/unreachable", effect) for effect in ("NoSchedule", "NoExecute")}
    assert get_ready_status(store, "pods", "default", "zk-0") == "False"
    assert get_ready_status(store, "pods", "default", "zk-1") == "True"
    assert "deletionTimestamp" not in store.get("pods", "default", "zk-0")["metadata"], "tolerated for five minutes"
    renew_lease(store, 1)
    node_lifecycle.reconcile()
    assert get_ready_status(store, "nodes", "", "node-1") == "True"
    assert get_taints(store) == set()


async def test_unreachable_node_pods_terminate_after_five_minutes(
    store: ObjectStore, node_lifecycle: NodeLifecycleController
) -> None:
    renew_lease(store, 400)
    node_lifecycle.reconcile()
    time_added = (datetime.now(UTC) - timedelta(seconds=301)).strftime("%Y-%m-%dT%H:%M:%SZ")

    def backdate_taints(node: dict[str, Any]) -> None:
        for taint in node["spec"]["taints"]:
            taint["timeAdded"] = time_added

    store.modify("nodes", "", "node-1", backdate_taints)
    node_lifecycle.reconcile()
    assert "deletionTimestamp" in store.get("pods", "default", "zk-0")["metadata"]
    reasons = [event["reason"] for event in store.list("events", "default")[0]]
    assert reasons.count("TaintManagerEviction") == 1
    # The out-of-service taint declares that the machine is off, so the pod is removed without its kubelet.
    out_of_service = {"key": OUT_OF_SERVICE_TAINT, "value": "x", "effect": "NoExecute"}
    store.modify("nodes", "", "node-1", lambda node: node["spec"]["taints"].append(out_of_service))
    node_lifecycle.reconcile()
    assert store.find("pods", "default", "zk-0") is None


# -- the API server --


class FakeKubelet:
    """A kubelet that runs no pods and only tracks stopped nodes."""

    def __init__(self) -> None:
        self.stopped_nodes: set[str] = set()

    def set_node_power(self, node: str, *, on: bool) -> None:
        (self.stopped_nodes.discard if on else self.stopped_nodes.add)(node)

    def runs_zookeeper(self, _namespace: str, _pod: Any) -> bool:
        return False


@pytest.fixture
async def faults(store: ObjectStore, server: ApiServer) -> FaultManager:
    store.create("namespaces", {"metadata": {"name": LEASE_NAMESPACE}})
    kubelet: Any = FakeKubelet()
    no_network: Any = None  # only replace-node needs one: see test_node_faults.py
    events = EventRecorder(store)
    nodes = NodeFaults(store, events, kubelet, no_network, "v1")
    clients = ClientController(store, events, service="zk-cs", stopped_nodes=())
    manager = FaultManager(store, kubelet, server, nodes, clients)
    server.control_handler = make_fault_handler(manager)
    return manager


async def test_fail_api_and_stall_api_until_repaired(
    faults: FaultManager, api_call: Callable[..., Any], http: aiohttp.ClientSession
) -> None:
    assert "60s" in await faults.inject("fail-api", "60")
    code, status = await api_call("GET", "/api/v1/nodes")
    assert (code, status["reason"]) == (500, "InternalError")
    await faults.inject("stall-api", "60")
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0.3):
            await api_call("GET", "/api/v1/nodes")
    async with http.post(CONTROL_PATH, json={"mend": True}) as reply:
        assert await reply.json() == {"done": "all faults are cleared"}
    assert (await api_call("GET", "/api/v1/nodes"))[0] == 200


async def test_restart_api_drops_connections_and_watch_history(
    faults: FaultManager, api_call: Callable[..., Any], store: ObjectStore
) -> None:
    before = store.version
    store.modify("nodes", "", "node-1", lambda node: node["metadata"].update(labels={"a": "b"}))
    await faults.inject("restart-api", "0.2")
    await asyncio.sleep(0)
    with pytest.raises(aiohttp.ClientError):
        while True:
            await api_call("GET", "/api/v1/nodes")
    async with asyncio.timeout(DEADLINE):
        while True:
            try:
                code, _ = await api_call("GET", "/api/v1/nodes")
            except aiohttp.ClientError:
                await asyncio.sleep(0.05)
                continue
            break
    assert code == 200
    code, status = await api_call("GET", f"/api/v1/nodes?resourceVersion={before}&resourceVersionMatch=Exact")
    assert (code, status["reason"]) == (410, "Expired")
    await faults.close()


async def test_control_endpoint_injects_faults_and_rejects_bad_requests(
    faults: FaultManager, http: aiohttp.ClientSession
) -> None:
    async with http.get(CONTROL_PATH) as reply:
        status = await reply.json()
    assert status["nodes"] == ["node-1", "node-2", "node-3", "node-4"]
    assert {fault["name"] for fault in status["faults"]} >= {"stop-node", "cut-member", "kill-member", "restart-api"}
    async with http.post(CONTROL_PATH, json={"break": "stop-node", "target": "node-1"}) as reply:
        assert "node-1 is stopped" in (await reply.json())["done"]
    async with http.get(CONTROL_PATH) as reply:
        assert (await reply.json())["broken"]["stopped"] == ["node-1"]
    for body, message in (
        ({"break": "stop-node", "target": "node-1"}, "already stopped"),
        ({"break": "start-node", "target": "node-2"}, "already running"),
        ({"break": "nonsense"}, "unknown fault"),
        ({"break": "fail-api", "target": "long"}, "not a number"),
        ({"break": "kill-member", "target": "leader"}, "no leader"),
    ):
        async with http.post(CONTROL_PATH, json=body) as reply:
            assert reply.status == 400
            assert message in (await reply.json())["message"]
    with pytest.raises(ApiError, match="not found"):
        await faults.inject("stop-node", "node-9")
    async with http.get(CONTROL_PATH, headers={"Authorization": "Bearer wrong"}) as reply:
        assert reply.status == 401


async def test_fault_client_connects_through_kubeconfig(
    faults: FaultManager, kubeconfig: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert faults.build_status()["broken"]["api"] == ""
    status = await asyncio.to_thread(fault_client.call_fault_api, kubeconfig)
    assert status["nodes"][0] == "node-1"
    with pytest.raises(fault_client.FaultApiError, match="unknown fault"):
        await asyncio.to_thread(fault_client.call_fault_api, kubeconfig, {"break": "nonsense"})
    other = tmp_path / "other"
    other.write_text(json.dumps({"clusters": [], "users": []}))
    with pytest.raises(fault_client.FaultApiError, match=r"other is not .*--write-kubeconfig"):
        fault_client.call_fault_api(other)
    with pytest.raises(fault_client.FaultApiError, match=r"gone: No such file or directory.*--write-kubeconfig"):
        fault_client.call_fault_api(tmp_path / "gone")
    unreachable = yaml.safe_load(await asyncio.to_thread(kubeconfig.read_text))
    with socket.socket() as closed_port:
        closed_port.bind(("127.0.0.1", 0))
        unreachable["clusters"][0]["cluster"]["server"] = f"https://127.0.0.1:{closed_port.getsockname()[1]}"
        other.write_text(json.dumps(unreachable))
        with pytest.raises(fault_client.FaultApiError, match="Connection refused"):
            fault_client.call_fault_api(other)
    assert os.environ.get("KUBECONFIG") != str(other)
    monkeypatch.setenv("KUBECONFIG", f"{kubeconfig}{os.pathsep}{other}")
    assert await asyncio.to_thread(demo_main.main, ["--break", "list"]) == 0, "the first kubeconfig must be used"


async def test_fault_client_contacts_neither_a_proxy_nor_another_cluster_of_the_same_name(
    faults: FaultManager, server: ApiServer, kubeconfig: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with socket.create_server(("127.0.0.2", 0)) as listener:
        address = f"127.0.0.2:{listener.getsockname()[1]}"
        monkeypatch.setenv("https_proxy", f"http://{address}")
        monkeypatch.setenv("no_proxy", "")
        assert await asyncio.to_thread(fault_client.call_fault_api, kubeconfig) == faults.build_status()
        config = server.build_kubeconfig()
        config["clusters"][0]["cluster"]["server"] = f"https://{address}"
        await asyncio.to_thread(kubeconfig.write_text, json.dumps(config))
        with pytest.raises(fault_client.FaultApiError, match="does not point to a demo cluster, so nothing was sent"):
            fault_client.call_fault_api(kubeconfig, {"break": "reboot-node", "target": "node-1"})
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()


async def test_fault_injector_lists_and_applies_choices(faults: FaultManager, kubeconfig: Path) -> None:
    injector = DemoFaultInjector(kubeconfig)
    choices, active_faults = await injector.list_choices()
    assert active_faults == ""
    assert {choice.name for choice in choices} >= {"nothing", "stop-node", "kill-member", "restart-api"}
    for fault in ("reboot-node", "replace-node"):
        assert [choice.target for choice in choices if choice.name == fault] == ["node-1", "node-2", "node-3", "node-4"]
    assert "start-node" not in {choice.name for choice in choices}, "no node is stopped"
    stop_node = next(choice for choice in choices if (choice.name, choice.target) == ("stop-node", "node-1"))
    assert (await injector.apply(stop_node)).startswith("node-1 is stopped")
    choices, active_faults = await injector.list_choices()
    assert active_faults == "stopped node-1"
    assert [choice.target for choice in choices if choice.name == "start-node"] == ["node-1"]
    with pytest.raises(ZktuiError, match="already stopped"):
        await injector.apply(stop_node)
    repair = next(choice for choice in choices if choice.name == "nothing")
    assert await injector.apply(repair) == "all faults are cleared"
    assert faults.build_status()["broken"]["stopped"] == []
