"""Tests of stopped, rebooted and replaced nodes, on a demo cluster without members and through its API."""

import asyncio
import uuid
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from tests.deadline import DEADLINE
from tests.unit.demo.conftest import create_client_context, find_stub_distribution
from tests.waiting import wait_until
from zktui.demo import node_faults
from zktui.demo.cluster import DemoCluster
from zktui.demo.fault_client import CONTROL_PATH
from zktui.demo.kubelet import zk_distribution
from zktui.demo.storage.unstructured import is_ready

NODES, PODS = "/api/v1/nodes", "/api/v1/namespaces/default/pods"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"


class Client:
    def __init__(self, http: aiohttp.ClientSession) -> None:
        self._http = http

    async def send(self, method: str, path: str, body: Any = None, code: int = 200) -> Any:
        headers = {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else None
        async with self._http.request(method, path, json=body, headers=headers) as reply:
            assert reply.status == code, await reply.text()
            return await reply.json()

    async def get(self, path: str) -> Any:
        return await self.send("GET", path)

    async def list_names(self, path: str) -> list[str]:
        return [item["metadata"]["name"] for item in (await self.get(path))["items"]]

    async def wait_for(self, path: str, predicate: Any) -> Any:
        async with asyncio.timeout(DEADLINE):
            while not predicate(obj := await self.get(path)):  # noqa: ASYNC110 - the state can only be polled
                await asyncio.sleep(0.01)
        return obj

    async def inject(self, fault: str, node: str, code: int = 200) -> str:
        reply = await self.send("POST", CONTROL_PATH, {"break": fault, "target": node}, code)
        return reply["done" if code == 200 else "message"]

    async def heal(self) -> None:
        await self.send("POST", CONTROL_PATH, {"mend": True})

    async def read_faults(self) -> Any:
        return {kind: names for kind, names in (await self.get(CONTROL_PATH))["broken"].items() if names}

    async def create_pod(self, name: str, node: str) -> None:
        spec = {"nodeName": node, "containers": [{"name": "c", "image": "busybox:1", "command": ["sleep", "600"]}]}
        await self.send(
            "POST", PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}, 201
        )

    async def run_pod(self, name: str, node: str) -> Any:
        await self.create_pod(name, node)
        return await self.wait_for(f"{PODS}/{name}", is_ready)


@pytest.fixture(autouse=True)
def stub_distribution(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Also make a boot last until the test ends it, unless the test uses `fast_boot`."""
    monkeypatch.setattr(zk_distribution, "find_distribution", find_stub_distribution)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setattr(node_faults, "BOOT_SECONDS", 3600.0)


@pytest.fixture
def fast_boot(stub_distribution: None, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(node_faults, "BOOT_SECONDS", 0.05)


@pytest.fixture
async def cluster(request: pytest.FixtureRequest) -> AsyncIterator[DemoCluster]:
    options: Any = {"nodes": 2, "heartbeat_seconds": 3600.0, **getattr(request, "param", {})}
    async with DemoCluster(members=0, isolation="emulation", **options) as cluster:
        yield cluster


@pytest.fixture
async def api(cluster: DemoCluster) -> AsyncIterator[Client]:
    connector = aiohttp.TCPConnector(ssl=create_client_context(cluster.server.certificate))
    headers = {"Authorization": f"Bearer {cluster.server.token}"}
    async with aiohttp.ClientSession(cluster.server.url, connector=connector, headers=headers) as http:
        yield Client(http)


def get_boot_id(node: Any) -> str:
    return node["status"]["nodeInfo"]["bootID"]


async def test_boot_and_provider_ids_are_unique_across_nodes_and_restarts(tmp_path: Path):
    nodes: list[Any] = []
    for _ in range(2):
        async with DemoCluster(nodes=2, members=0, isolation="emulation", keep_dir=tmp_path / "kept") as cluster:
            nodes += cluster.store.list("nodes")[0]
    assert len({uuid.UUID(get_boot_id(node)) for node in nodes}) == 4
    assert len({node["spec"]["providerID"] for node in nodes}) == 4


async def test_reboot_keeps_node_and_pod_but_changes_boot_id_and_kernel(api: Client, fast_boot: None):
    pod = await api.run_pod("p", "node-1")
    cordon = {"metadata": {"annotations": {"a": "b"}}, "spec": {"unschedulable": True}}
    before, lease = await api.send("PATCH", f"{NODES}/node-1", cordon), await api.get(f"{LEASES}/node-1")
    await api.inject("reboot-node", "node-1")
    after = await api.wait_for(f"{NODES}/node-1", lambda node: get_boot_id(node) != get_boot_id(before))
    assert (await api.get(f"{LEASES}/node-1"))["spec"]["renewTime"] > lease["spec"]["renewTime"]
    assert (after["metadata"]["uid"], after["metadata"]["annotations"]) == (before["metadata"]["uid"], {"a": "b"})
    assert after["spec"]["unschedulable"] and after["spec"]["providerID"] == before["spec"]["providerID"]
    assert [node["status"]["nodeInfo"]["kernelVersion"] for node in (before, after)] == ["6.12.40-demo", "6.12.41-demo"]
    restarted = await api.wait_for(
        f"{PODS}/p", lambda pod: is_ready(pod) and pod["status"]["containerStatuses"][0]["restartCount"] == 1
    )
    assert restarted["metadata"]["uid"] == pod["metadata"]["uid"]
    assert "Rebooted" in [event["reason"] for event in (await api.get("/api/v1/events"))["items"]]
    assert await api.read_faults() == {}


@pytest.mark.parametrize("cluster", [{"heartbeat_seconds": 0.02}], indirect=True)
async def test_rebooting_node_runs_nothing_and_sends_no_heartbeat(api: Client, cluster: DemoCluster):
    await api.run_pod("p", "node-1")
    process = cluster.kubelet.get_main_container("default", "p").main_process
    before = await api.get(f"{NODES}/node-1")
    await api.inject("reboot-node", "node-1")
    lease = await api.get(f"{LEASES}/node-1")
    await wait_until(lambda: not process.is_running)
    for _ in range(3):
        other = await api.get(f"{LEASES}/node-2")
        await api.wait_for(f"{LEASES}/node-2", lambda latest, other=other: latest != other)
    assert await api.get(f"{LEASES}/node-1") == lease
    assert await api.get(f"{NODES}/node-1") == before, "the node must still read Ready, with its old boot ID"
    assert await api.read_faults() == {"rebooting": ["node-1"]}


async def test_container_that_is_starting_dies_with_its_node(api: Client, cluster: DemoCluster):
    def power_off_before_spawn(_type: str, _resource: str, obj: Any) -> None:
        if obj.get("reason") == "Pulled" and obj["count"] == 1:
            cluster.kubelet.set_node_power("node-1", on=False)

    cluster.store.add_listener(power_off_before_spawn)
    await api.create_pod("p", "node-1")
    await api.wait_for("/api/v1/events", lambda events: "Started" in [item["reason"] for item in events["items"]])
    await api.inject("start-node", "node-1")
    await api.wait_for(f"{PODS}/p", lambda pod: pod["status"]["containerStatuses"][0]["restartCount"] == 1)


async def test_replacement_has_new_identity_and_same_labels_and_runs_pods(api: Client, fast_boot: None):
    await api.run_pod("old", "node-1")
    metadata = {"labels": {"pool": "zk"}, "annotations": {"a": "b"}, "finalizers": ["example.com/keep"]}
    old = await api.send("PATCH", f"{NODES}/node-1", {"metadata": metadata, "spec": {"unschedulable": True}})
    await api.inject("replace-node", "node-1")
    await api.wait_for(CONTROL_PATH, lambda status: status["nodes"] == ["node-2", "node-3"])
    new = await api.get(f"{NODES}/node-3")
    assert await api.list_names(LEASES) == ["node-2", "node-3"]
    assert new["metadata"]["labels"] == old["metadata"]["labels"] | {"kubernetes.io/hostname": "node-3"}
    assert new["metadata"]["uid"] != old["metadata"]["uid"] and get_boot_id(new) != get_boot_id(old)
    assert new["spec"]["providerID"] != old["spec"]["providerID"]
    assert is_ready(new) and not {"unschedulable", "taints"} & new["spec"].keys()
    assert "annotations" not in new["metadata"]
    await api.run_pod("new", "node-3")
    assert await api.list_names(PODS) == ["new"]
    assert await api.read_faults() == {}


@pytest.mark.parametrize("cluster", [{"nodes": 251}], indirect=True)
async def test_replacement_in_large_cluster_runs_pods_only_if_the_old_node_did(api: Client):
    for name in ("node-1", "node-251"):
        await api.inject("replace-node", name)
    await api.heal()
    assert "taints" not in (await api.get(f"{NODES}/node-252"))["spec"]
    assert (await api.get(f"{NODES}/node-253"))["spec"]["taints"]
    await api.run_pod("p", "node-252")


async def test_names_are_never_reused(api: Client):
    await api.send("POST", NODES, {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-4"}}, 201)
    for name in ("node-2", "node-3", "node-4"):
        await api.inject("replace-node", name)
        await api.heal()
    assert await api.list_names(NODES) == ["node-1", "node-5", "node-6"]


async def test_overlapping_faults(api: Client):
    boot_id = get_boot_id(await api.get(f"{NODES}/node-1"))
    await api.inject("reboot-node", "node-1")
    assert "already rebooting" in await api.inject("reboot-node", "node-1", 400)
    assert "is rebooting" in await api.inject("start-node", "node-1", 400)
    await api.inject("stop-node", "node-1")
    assert await api.read_faults() == {"stopped": ["node-1"]}
    assert "start-node=node-1" in await api.inject("reboot-node", "node-1", 400)
    await api.inject("start-node", "node-1")
    assert get_boot_id(await api.get(f"{NODES}/node-1")) != boot_id
    for name, fault in (("node-1", "reboot-node"), ("node-2", "stop-node")):
        await api.inject(fault, name)
        await api.inject("replace-node", name)
        assert "not found" in await api.inject("replace-node", name, 404)
    assert await api.read_faults() == {"replacing": ["node-1", "node-2"]}
    assert await api.list_names(NODES) == await api.list_names(LEASES) == []
    await api.heal()
    assert await api.list_names(NODES) == ["node-3", "node-4"]
    assert await api.read_faults() == {}


async def test_heal_finishes_reboots_even_of_a_deleted_node(api: Client):
    boot_id = get_boot_id(await api.get(f"{NODES}/node-2"))
    for name in ("node-1", "node-2"):
        await api.inject("reboot-node", name)
    await api.send("DELETE", f"{NODES}/node-1")
    await api.heal()
    assert get_boot_id(await api.get(f"{NODES}/node-2")) != boot_id
    assert await api.read_faults() == {}


async def test_reboot_ends_the_freeze_of_its_pods_only(api: Client):
    for pod, node in (("p", "node-1"), ("q", "node-2")):
        await api.run_pod(pod, node)
        await api.inject("freeze-member", pod)
    await api.inject("reboot-node", "node-1")
    assert await api.read_faults() == {"rebooting": ["node-1"], "frozen": ["q"]}


@pytest.mark.parametrize("fault", ["reboot-node", "replace-node"])
async def test_unknown_and_missing_node_names_are_rejected(api: Client, fault: str):
    assert await api.inject(fault, "node-9", 404) == 'nodes "node-9" not found'
    assert "needs a node name" in await api.inject(fault, "", 400)
    assert await api.read_faults() == {}


async def test_stopping_the_cluster_abandons_boots(cluster: DemoCluster, fast_boot: None):
    before = cluster.store.get("nodes", "", "node-1")
    await cluster.faults.inject("reboot-node", "node-1")
    await cluster.faults.inject("replace-node", "node-2")
    await cluster.stop()
    await asyncio.sleep(2 * node_faults.BOOT_SECONDS)  # timers fire in order, so a leftover one would fire first
    assert cluster.store.list("nodes")[0] == [before]
