"""Tests of the controllers for PDBs, endpoints, PVCs, nodes and garbage collection."""

import asyncio
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.unit.demo.conftest import PDB
from zktui.demo.controllers.base import Controller
from zktui.demo.controllers.disruption import DisruptionController
from zktui.demo.controllers.endpoints import EndpointsController
from zktui.demo.controllers.garbage_collector import GarbageCollector
from zktui.demo.controllers.node_heartbeat import NodeHeartbeatController, register_node
from zktui.demo.controllers.pv_binder import PersistentVolumeController
from zktui.demo.kubelet.network import ClusterNetwork, list_dns_records
from zktui.demo.storage.errors import new_forbidden
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.quantity import resolve_percentage
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import get_meta, is_ready


@pytest.fixture
def store() -> ObjectStore:
    store = ObjectStore()
    for name in ("default", "kube-node-lease"):
        store.create("namespaces", {"metadata": {"name": name}})
    return store


@pytest.fixture
def events(store: ObjectStore) -> EventRecorder:
    return EventRecorder(store)


def create_stateful_set(store: ObjectStore, replicas: int = 3) -> dict[str, Any]:
    template = {"metadata": {"labels": {"app": "zk"}}, "spec": {"containers": [{"name": "c", "image": "zk:1"}]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "zk"}}, "template": template}
    return store.create("statefulsets.apps", {"metadata": {"name": "zk"}, "spec": spec})


def create_pod(
    store: ObjectStore, name: str, *, ready: bool = True, owner: dict[str, Any] | None = None, ip: str = ""
) -> None:
    if store.find("nodes", "", "node-1") is None:
        store.create("nodes", {"metadata": {"name": "node-1"}})
    metadata: dict[str, Any] = {"name": name, "labels": {"app": "zk"}}
    if owner is not None:
        reference = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "zk", "uid": get_meta(owner)["uid"]}
        metadata["ownerReferences"] = [{**reference, "controller": True}]
    status: dict[str, Any] = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(ready)}]}
    if ip:
        status["podIP"] = ip
    spec = {
        "nodeName": "node-1",
        "hostname": name,
        "subdomain": "zk-hs",
        "containers": [{"name": "c", "image": "zk:1"}],
    }
    store.create("pods", {"metadata": metadata, "spec": spec, "status": status})


def create_pdb(store: ObjectStore, **spec: Any) -> None:
    body = {"selector": {"matchLabels": {"app": "zk"}}, **spec}
    store.create(PDB, {"metadata": {"name": "zk-pdb"}, "spec": body})


def get_pdb_counts(store: ObjectStore) -> tuple[int, int, int, int]:
    """Return the PDB's expected, desired and healthy pod counts, and its allowed disruptions."""
    status = store.get(PDB, "default", "zk-pdb")["status"]
    assert status["observedGeneration"] == store.get(PDB, "default", "zk-pdb")["metadata"]["generation"]
    names = ("expectedPods", "desiredHealthy", "currentHealthy", "disruptionsAllowed")
    return tuple(status[name] for name in names)  # type: ignore[return-value] # four names above


# -- PDBs --


@pytest.mark.parametrize(
    ("spec", "unready", "expected"),
    [
        ({"maxUnavailable": 1}, 0, (3, 2, 3, 1)),
        ({"maxUnavailable": 1}, 1, (3, 2, 2, 0)),
        ({"maxUnavailable": 1}, 2, (3, 2, 1, 0)),
        ({"maxUnavailable": 5}, 0, (3, 0, 3, 3)),
        ({"maxUnavailable": "34%"}, 0, (3, 1, 3, 2)),
        ({"maxUnavailable": "33%"}, 0, (3, 2, 3, 1)),
        ({"minAvailable": 2}, 0, (3, 2, 3, 1)),
        ({"minAvailable": "50%"}, 0, (3, 2, 3, 1)),
        ({"minAvailable": "67%"}, 0, (3, 3, 3, 0)),
    ],
)
def test_pdb_status_counts(
    store: ObjectStore, events: EventRecorder, spec: dict[str, Any], unready: int, expected: tuple[int, ...]
):
    owner = create_stateful_set(store)
    for number in range(3):
        create_pod(store, f"zk-{number}", ready=number >= unready, owner=owner)
    create_pdb(store, **spec)
    DisruptionController(store, events).reconcile()
    assert get_pdb_counts(store) == expected


def test_max_unavailable_uses_scale_not_existing_pod_count(store: ObjectStore, events: EventRecorder):
    owner = create_stateful_set(store)
    create_pod(store, "zk-0", owner=owner)
    create_pod(store, "zk-1", owner=owner)
    create_pdb(store, maxUnavailable=1)
    DisruptionController(store, events).reconcile()
    assert get_pdb_counts(store) == (3, 2, 2, 0)


def test_terminating_pod_is_not_healthy(store: ObjectStore, events: EventRecorder):
    owner = create_stateful_set(store)
    for number in range(3):
        create_pod(store, f"zk-{number}", owner=owner)
    create_pdb(store, maxUnavailable=1)
    store.delete("pods", "default", "zk-1")
    DisruptionController(store, events).reconcile()
    assert get_pdb_counts(store) == (3, 2, 2, 0)


def test_disrupted_pod_counts_until_deleted_or_two_minutes_pass(store: ObjectStore, events: EventRecorder):
    owner = create_stateful_set(store)
    for number in range(3):
        create_pod(store, f"zk-{number}", owner=owner)
    create_pdb(store, maxUnavailable=1)
    controller = DisruptionController(store, events)

    def disrupt(seconds_ago: float) -> None:
        timestamp = (datetime.now(UTC) - timedelta(seconds=seconds_ago)).strftime("%Y-%m-%dT%H:%M:%SZ")
        change = {"disruptedPods": {"zk-2": timestamp}}
        store.modify(PDB, "default", "zk-pdb", lambda obj: obj["status"].update(change), status=True)

    disrupt(5)
    requeue_after = controller.reconcile()
    assert get_pdb_counts(store) == (3, 2, 2, 0)
    assert requeue_after is not None and 110 < requeue_after <= 116
    disrupt(121)
    assert controller.reconcile() is None
    assert get_pdb_counts(store) == (3, 2, 3, 1)
    assert "disruptedPods" not in store.get(PDB, "default", "zk-pdb")["status"]
    assert store.list("events", field_selector="reason=NotDeleted")[0]
    disrupt(5)
    store.delete("pods", "default", "zk-2")
    controller.reconcile()
    assert "disruptedPods" not in store.get(PDB, "default", "zk-pdb")["status"]
    assert get_pdb_counts(store) == (3, 2, 2, 0)


def test_pdb_without_pods_allows_no_disruptions(store: ObjectStore, events: EventRecorder):
    create_pdb(store, maxUnavailable=1)
    DisruptionController(store, events).reconcile()
    assert get_pdb_counts(store) == (0, 0, 0, 0)


def test_pdb_with_unknown_scale_allows_no_disruptions_and_stays_stale(store: ObjectStore, events: EventRecorder):
    create_pod(store, "zk-0", owner={"metadata": {"uid": "of-another-set"}})
    create_pdb(store, minAvailable=0)
    controller = DisruptionController(store, events)
    controller.reconcile()
    assert get_pdb_counts(store) == (1, 0, 1, 1)
    spec = {"minAvailable": None, "maxUnavailable": 1}
    store.modify(PDB, "default", "zk-pdb", lambda obj: obj["spec"].update(spec))
    controller.reconcile()
    controller.reconcile()
    pdb = store.get(PDB, "default", "zk-pdb")
    assert (pdb["status"]["currentHealthy"], pdb["status"]["disruptionsAllowed"]) == (1, 0)
    assert (pdb["metadata"]["generation"], pdb["status"]["observedGeneration"]) == (2, 1)
    (condition,) = pdb["status"]["conditions"]
    assert (condition["status"], condition["reason"]) == ("False", "SyncFailed")
    assert condition["message"] == 'found no controllers for pod "zk-0"'


@pytest.mark.parametrize(("value", "total", "expected"), [(2, 3, 2), ("50%", 3, 2), ("100%", 3, 3), ("1%", 3, 1)])
def test_percentages_round_up(value: Any, total: int, expected: int):
    assert resolve_percentage(value, total) == expected


# -- endpoints --


@pytest.mark.parametrize(("publish", "names"), [(True, ["zk-0", "zk-1"]), (False, ["zk-0"])])
def test_headless_service_honors_publish_not_ready_addresses(
    store: ObjectStore, events: EventRecorder, publish: bool, names: list[str]
):
    spec = {
        "clusterIP": "None",
        "selector": {"app": "zk"},
        "publishNotReadyAddresses": publish,
        "ports": [{"port": 2888}],
    }
    store.create("services", {"metadata": {"name": "zk-hs"}, "spec": spec})
    create_pod(store, "zk-0", ip="127.9.1.2")
    create_pod(store, "zk-1", ip="127.9.2.2", ready=False)
    create_pod(store, "zk-2")
    EndpointsController(store, events).reconcile()
    pod_records = {name for _, name in list_dns_records(store)} - {"zk-hs.default.svc.cluster.local"}
    assert pod_records == {f"{name}.zk-hs.default.svc.cluster.local" for name in names}
    subsets = store.get("endpoints", "default", "zk-hs")["subsets"][0]
    assert [entry["hostname"] for entry in subsets["addresses"]] == names
    store.delete("pods", "default", "zk-0", grace_seconds=0)
    EndpointsController(store, events).reconcile()
    assert "zk-0.zk-hs.default.svc.cluster.local" not in {name for _, name in list_dns_records(store)}


def test_service_resolves_named_target_port(store: ObjectStore, events: EventRecorder):
    ports = [{"port": 80, "name": "web", "targetPort": "client"}, {"port": 81, "name": "lost", "targetPort": "nowhere"}]
    spec = {"clusterIP": "None", "selector": {"app": "zk"}, "ports": ports}
    store.create("services", {"metadata": {"name": "zk-cs"}, "spec": spec})
    container = {"name": "c", "image": "zk:1", "ports": [{"name": "client", "containerPort": 2181}]}
    body = {"metadata": {"name": "zk-0", "labels": {"app": "zk"}}, "spec": {"containers": [container]}}
    store.create("pods", {**body, "status": {"phase": "Running", "podIP": "127.9.1.2"}})
    EndpointsController(store, events).reconcile()
    published = store.list("endpointslices.discovery.k8s.io")[0][0]["ports"]
    assert published == [{"name": "web", "port": 2181, "protocol": "TCP"}]


# -- PVCs --


def test_pvc_is_provisioned_protected_while_in_use_and_reclaimed(
    store: ObjectStore, events: EventRecorder, tmp_path: Path
):
    controller = PersistentVolumeController(store, events, tmp_path)
    requests = {"requests": {"storage": "10Gi"}}
    body = {"accessModes": ["ReadWriteOnce"], "resources": requests}
    store.create("persistentvolumeclaims", {"metadata": {"name": "datadir-zk-0"}, "spec": body})
    controller.reconcile()
    claim = store.get("persistentvolumeclaims", "default", "datadir-zk-0")
    volume = store.get("persistentvolumes", "", claim["spec"]["volumeName"])
    disk = Path(volume["spec"]["hostPath"]["path"])
    assert claim["status"] == {"phase": "Bound", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "10Gi"}}
    assert disk.is_dir() and disk.is_relative_to(tmp_path)
    store.delete("persistentvolumes", "", volume["metadata"]["name"])
    controller.reconcile()
    terminating_volume = store.get("persistentvolumes", "", volume["metadata"]["name"])
    assert "deletionTimestamp" in terminating_volume["metadata"], "a bound volume must remain until its PVC is deleted"
    assert disk.is_dir()
    volumes = [{"name": "d", "persistentVolumeClaim": {"claimName": "datadir-zk-0"}}]
    containers = [{"name": "c", "image": "x:1"}]
    spec = {"containers": containers, "volumes": volumes}
    store.create("pods", {"metadata": {"name": "p"}, "spec": {**spec, "nodeName": "node-1"}})
    store.create("pods", {"metadata": {"name": "unscheduled"}, "spec": spec})
    store.delete("persistentvolumeclaims", "default", "datadir-zk-0")
    controller.reconcile()
    assert store.find("persistentvolumeclaims", "default", "datadir-zk-0") is not None
    store.delete("pods", "default", "p")
    store.finish_deletion("pods", "default", "p")
    controller.reconcile()
    assert store.find("persistentvolumeclaims", "default", "datadir-zk-0") is None
    assert store.list("persistentvolumes")[0] == []
    assert not disk.exists()


# -- nodes and garbage collection --


def test_cordon_adds_taint_and_uncordon_removes_it(store: ObjectStore, events: EventRecorder, tmp_path: Path):
    network = ClusterNetwork(tmp_path)
    try:
        register_node(store, network, 1, "v1.37.2")
    finally:
        network.close()
    controller = NodeHeartbeatController(store, events)
    controller.reconcile()
    assert is_ready(store.get("nodes", "", "node-1"))
    assert store.get("leases.coordination.k8s.io", "kube-node-lease", "node-1")["spec"]["holderIdentity"] == "node-1"
    store.modify("nodes", "", "node-1", lambda node: node["spec"].update(unschedulable=True))
    controller.reconcile()
    taints = store.get("nodes", "", "node-1")["spec"]["taints"]
    assert [(taint["key"], taint["effect"]) for taint in taints] == [("node.kubernetes.io/unschedulable", "NoSchedule")]
    store.modify("nodes", "", "node-1", lambda node: node["spec"].pop("unschedulable"))
    controller.reconcile()
    assert "taints" not in store.get("nodes", "", "node-1")["spec"]


def test_garbage_collector_deletes_only_pods_whose_owner_is_deleted(store: ObjectStore, events: EventRecorder):
    owner = create_stateful_set(store)
    create_pod(store, "owned", owner=owner)
    create_pod(store, "free")
    collector = GarbageCollector(store, events)
    collector.reconcile()
    assert len(store.list("pods")[0]) == 2
    store.delete("statefulsets.apps", "default", "zk")
    collector.reconcile()
    assert get_meta(store.get("pods", "default", "owned")).get("deletionTimestamp")
    assert not get_meta(store.get("pods", "default", "free")).get("deletionTimestamp")


def test_pods_of_deleted_node_are_removed_immediately(store: ObjectStore, events: EventRecorder):
    create_pod(store, "p")
    collector = GarbageCollector(store, events)
    collector.reconcile()
    assert store.find("pods", "default", "p") is not None
    store.delete("nodes", "", "node-1")
    collector.reconcile()
    assert store.find("pods", "default", "p") is None


def test_recreated_owner_with_same_name_does_not_own_old_pods(store: ObjectStore, events: EventRecorder):
    create_pod(store, "owned", owner=create_stateful_set(store))
    store.delete("statefulsets.apps", "default", "zk")
    create_stateful_set(store)
    GarbageCollector(store, events).reconcile()
    assert get_meta(store.get("pods", "default", "owned")).get("deletionTimestamp")


def test_namespace_gets_service_account_and_its_deletion_cascades(store: ObjectStore, events: EventRecorder):
    store.create("namespaces", {"metadata": {"name": "other"}})
    store.create("configmaps", {"metadata": {"name": "c", "namespace": "other"}})
    collector = GarbageCollector(store, events)
    collector.reconcile()
    assert store.find("serviceaccounts", "other", "default") is not None
    store.delete("namespaces", "", "other")
    assert store.get("namespaces", "", "other")["status"]["phase"] == "Terminating"
    collector.reconcile()
    assert store.list("configmaps", "other")[0] == []
    collector.reconcile()
    assert store.find("namespaces", "", "other") is None


# -- reconcile loop and events --


async def test_controller_reconciles_on_change_and_survives_api_error(store: ObjectStore, events: EventRecorder):
    observed_counts: list[int] = []
    reconciled = asyncio.Event()

    class ConfigMapController(Controller):
        watched_resources = frozenset({"configmaps"})

        def reconcile(self) -> float | None:
            observed_counts.append(len(self.store.list("configmaps")[0]))
            reconciled.set()
            if len(observed_counts) == 1:
                raise new_forbidden("configmaps", "c", "no")
            return None

    task = asyncio.ensure_future(ConfigMapController(store, events).run())
    async with asyncio.timeout(DEADLINE):
        await reconciled.wait()
        reconciled.clear()
        store.create("configmaps", {"metadata": {"name": "c"}})
        await reconciled.wait()
    task.cancel()
    assert observed_counts[:2] == [0, 1]


def test_identical_events_are_aggregated(store: ObjectStore, events: EventRecorder):
    create_pod(store, "zk-0")
    pod = store.get("pods", "default", "zk-0")
    for _ in range(3):
        events.record(pod, "Warning", "Unhealthy", "no", component="kubelet", host="node-1")
    recorded = store.list("events", field_selector="involvedObject.name=zk-0")[0]
    assert [event["count"] for event in recorded] == [3]
