"""Tests of generic ephemeral volumes, through the controllers that take part."""

from pathlib import Path

from zktui.demo.controllers.ephemeral_volumes import EphemeralVolumeController
from zktui.demo.controllers.garbage_collector import GarbageCollector
from zktui.demo.controllers.node_heartbeat import register_node
from zktui.demo.controllers.pv_binder import CLAIMS, PersistentVolumeController
from zktui.demo.controllers.scheduler import Scheduler
from zktui.demo.kubelet.network import ClusterNetwork
from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore

CLAIM_SPEC = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
CONTAINER = {"name": "c", "image": "x:1", "volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}]}


def create_pod(store: ObjectStore) -> None:
    volume = {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": CLAIM_SPEC}}}
    store.create("pods", {"metadata": {"name": "p"}, "spec": {"containers": [CONTAINER], "volumes": [volume]}})


def mount_file(store: ObjectStore, root: Path) -> Path:
    files = PodFileSystem(root, store.get("pods", "default", "p"))
    files.mount_volumes(store)
    return files.to_host_path(CONTAINER, "/scratch/file")


def test_successor_waits_for_its_own_empty_volume(tmp_path: Path):
    store = ObjectStore()
    store.create("namespaces", {"metadata": {"name": "default"}})
    network = ClusterNetwork(tmp_path / "run")
    register_node(store, network, 1, "v1")
    network.close()
    events = EventRecorder(store)
    scheduler = Scheduler(store, events)
    binder = PersistentVolumeController(store, events, tmp_path)
    controllers = [scheduler, EphemeralVolumeController(store, events), binder, scheduler]

    def schedule() -> str | None:
        for controller in controllers:
            controller.reconcile()
        return store.get("pods", "default", "p")["spec"].get("nodeName")

    create_pod(store)
    assert schedule() == "node-1"
    (owner,) = store.get(CLAIMS, "default", "p-scratch")["metadata"]["ownerReferences"]
    assert (owner["apiVersion"], owner["kind"], owner["name"]) == ("v1", "Pod", "p")
    mount_file(store, tmp_path).touch()

    store.delete("pods", "default", "p", grace_seconds=0)
    create_pod(store)
    assert schedule() is None, "the PVC still belongs to the first pod"

    GarbageCollector(store, events).reconcile()
    binder.reconcile()
    assert schedule() == "node-1"
    assert not mount_file(store, tmp_path).exists()
