"""Tests of Deployments, ReplicaSets, custom sets and their PDBs, with pod readiness set by the test."""

from typing import Any

import pytest

from tests.unit.demo.conftest import PDB
from zktui.demo.controllers.base import Controller
from zktui.demo.controllers.custom_sets import CustomSetController
from zktui.demo.controllers.deployment import TEMPLATE_HASH_LABEL, DeploymentController
from zktui.demo.controllers.disruption import DisruptionController
from zktui.demo.controllers.replicaset import ReplicaSetController
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_controller_ref,
    get_labels,
    get_map,
    get_meta,
    get_name,
    is_ready,
)

DEPLOYMENTS, REPLICA_SETS = "deployments.apps", "replicasets.apps"
LABELS = {"app": "zoo"}


class WorkloadHarness:
    """Controllers over a store, with methods that do the kubelet's work."""

    def __init__(self) -> None:
        self.store = ObjectStore()
        self.store.create("namespaces", {"metadata": {"name": "default"}})
        controller_types = (DeploymentController, ReplicaSetController, CustomSetController, DisruptionController)
        self.controllers: list[Controller] = [
            controller_type(self.store, EventRecorder(self.store)) for controller_type in controller_types
        ]

    def sync(self) -> None:
        """Reconcile until nothing but events is written."""
        changes = [""]
        remove_listener = self.store.add_listener(lambda _kind, resource, _obj: changes.append(resource))
        while set(changes) - {"events"}:
            changes.clear()
            for controller in self.controllers:
                controller.reconcile()
        remove_listener()

    def list_pods(self) -> list[JsonObject]:
        return self.store.list("pods")[0]

    def list_active_pods(self) -> list[JsonObject]:
        return [pod for pod in self.list_pods() if not get_meta(pod).get("deletionTimestamp")]

    def start_pods(self, *pods: JsonObject) -> None:
        """Bind the given pods, or else all unready ones, and mark them as Ready."""
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        for pod in pods or [pod for pod in self.list_active_pods() if not is_ready(pod)]:
            self.store.modify("pods", "default", get_name(pod), lambda obj: obj["spec"].update(nodeName="node-1"))
            self.store.modify("pods", "default", get_name(pod), lambda obj: obj["status"].update(status), status=True)
        self.sync()

    def finish_deletions(self) -> None:
        """Remove all terminating pods."""
        for pod in self.list_pods():
            if get_meta(pod).get("deletionTimestamp"):
                self.store.finish_deletion("pods", "default", get_name(pod))
        self.sync()

    def deploy(self, replicas: int = 1, image: str = "zoo:1", **spec: Any) -> None:
        template = {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "c", "image": image}]}}
        body = {"replicas": replicas, "selector": {"matchLabels": LABELS}, "template": template, **spec}
        if self.store.find(DEPLOYMENTS, "default", "zoo") is None:
            self.store.create(DEPLOYMENTS, {"metadata": {"name": "zoo"}, "spec": body})
        else:
            self.store.modify(DEPLOYMENTS, "default", "zoo", lambda obj: obj["spec"].update(body))
        self.sync()

    def get_status(self) -> JsonObject:
        return self.store.get(DEPLOYMENTS, "default", "zoo")["status"]

    def create_pdb(self, **spec: Any) -> JsonObject:
        """Create a PDB over all pods, and return the status that the controller computes."""
        body = {"metadata": {"name": "b"}, "spec": {"selector": {"matchLabels": LABELS}, **spec}}
        self.store.create(PDB, body)
        self.sync()
        return self.store.get(PDB, "default", "b")["status"]


@pytest.fixture
def cluster() -> WorkloadHarness:
    return WorkloadHarness()


def list_images(pods: list[JsonObject]) -> list[str]:
    return sorted(pod["spec"]["containers"][0]["image"] for pod in pods)


def test_deployment_replaces_terminating_pod_under_new_name(cluster: WorkloadHarness):
    cluster.deploy()
    cluster.start_pods()
    (first,) = cluster.list_pods()
    (replica_set,) = cluster.store.list(REPLICA_SETS)[0]
    assert get_labels(first)[TEMPLATE_HASH_LABEL] == get_labels(replica_set)[TEMPLATE_HASH_LABEL]
    assert get_name(replica_set) == f"zoo-{get_labels(replica_set)[TEMPLATE_HASH_LABEL]}"
    assert get_name(first).startswith(f"{get_name(replica_set)}-")
    assert (get_controller_ref(first) or {})["uid"] == get_meta(replica_set)["uid"]
    assert cluster.get_status()["availableReplicas"] == 1

    cluster.store.delete("pods", "default", get_name(first))
    cluster.sync()
    assert len(cluster.list_pods()) == 2
    (second,) = cluster.list_active_pods()
    assert get_name(second) != get_name(first)
    assert "availableReplicas" not in cluster.get_status()


def test_rolling_update_respects_max_surge_and_max_unavailable(cluster: WorkloadHarness):
    cluster.deploy(4)
    cluster.start_pods()
    cluster.deploy(4, "zoo:2")  # 25% allows one pod more or one pod fewer
    min_ready, max_pods = 4, 0
    for _ in range(10):
        min_ready = min(min_ready, sum(map(is_ready, cluster.list_active_pods())))
        max_pods = max(max_pods, len(cluster.list_active_pods()))
        cluster.finish_deletions()
        waiting = [pod for pod in cluster.list_active_pods() if not is_ready(pod)]
        if waiting:
            cluster.start_pods(waiting[0])
    assert (min_ready, max_pods) == (3, 5)
    assert list_images(cluster.list_pods()) == ["zoo:2"] * 4
    assert cluster.get_status()["updatedReplicas"] == 4
    replicas = [get_map(replica_set, "spec")["replicas"] for replica_set in cluster.store.list(REPLICA_SETS)[0]]
    assert replicas.count(0) == 1

    old = {"metadata": {"labels": LABELS, "creationTimestamp": None}}  # as `kubectl rollout undo` writes it
    container = {"name": "c", "image": "zoo:1", "resources": {}}
    cluster.deploy(4, template={**old, "spec": {"containers": [container]}})
    assert len(cluster.store.list(REPLICA_SETS)[0]) == 2, "an earlier template must reuse its ReplicaSet"
    annotations = get_meta(cluster.store.get(DEPLOYMENTS, "default", "zoo"))["annotations"]
    assert annotations == {"deployment.kubernetes.io/revision": "3"}


def test_recreate_waits_until_old_pods_are_deleted(cluster: WorkloadHarness):
    cluster.deploy(2, strategy={"type": "Recreate"})
    cluster.start_pods()
    cluster.deploy(2, "zoo:2", strategy={"type": "Recreate"})
    assert list_images(cluster.list_pods()) == ["zoo:1", "zoo:1"]
    assert not cluster.list_active_pods()
    cluster.finish_deletions()
    assert list_images(cluster.list_pods()) == ["zoo:2", "zoo:2"]


def test_scale_down_deletes_unready_pods_first(cluster: WorkloadHarness):
    cluster.deploy(3)
    ready_pod = cluster.list_pods()[1]
    cluster.start_pods(ready_pod)
    cluster.deploy(1)
    assert [get_name(pod) for pod in cluster.list_active_pods()] == [get_name(ready_pod)]


def test_pdb_counts_deployment_once_during_rollout(cluster: WorkloadHarness):
    cluster.deploy(4)
    cluster.start_pods()
    cluster.deploy(4, "zoo:2")
    assert len({(get_controller_ref(pod) or {})["uid"] for pod in cluster.list_pods()}) == 2
    assert cluster.create_pdb(maxUnavailable="50%")["expectedPods"] == 4


# -- custom sets --


def create_custom_set_pod(cluster: WorkloadHarness, name: str) -> JsonObject:
    owner = {"apiVersion": "core.strimzi.io/v1beta2", "kind": "StrimziPodSet", "name": "set", "uid": "u"}
    metadata = {"name": name, "labels": LABELS, "ownerReferences": [{**owner, "controller": True}]}
    spec = {"hostname": name, "containers": [{"name": "c", "image": "zoo:1"}]}
    return cluster.store.create("pods", {"metadata": metadata, "spec": spec})


def test_custom_set_pod_is_recreated_under_same_name(cluster: WorkloadHarness):
    before = create_custom_set_pod(cluster, "set-0")
    bare = {"metadata": {"name": "bare"}, "spec": {"containers": [{"name": "c", "image": "zoo:1"}]}}
    cluster.store.create("pods", bare)
    cluster.start_pods()
    for name in ("set-0", "bare"):
        cluster.store.delete("pods", "default", name)
    cluster.sync()
    terminating = cluster.store.get("pods", "default", "set-0")
    assert get_meta(terminating)["uid"] == get_meta(before)["uid"], "a terminating pod must not be replaced yet"
    cluster.finish_deletions()
    (after,) = cluster.list_pods()
    assert (get_name(after), get_meta(after)["ownerReferences"]) == ("set-0", get_meta(before)["ownerReferences"])
    assert get_meta(after)["uid"] != get_meta(before)["uid"]
    assert "nodeName" not in after["spec"]
    assert after["spec"]["hostname"] == "set-0"


def test_pod_released_by_custom_set_is_not_recreated(cluster: WorkloadHarness):
    create_custom_set_pod(cluster, "set-0")
    cluster.sync()
    cluster.store.modify("pods", "default", "set-0", lambda pod: get_meta(pod).update(ownerReferences=[]))
    cluster.sync()
    cluster.store.delete("pods", "default", "set-0")
    cluster.sync()
    assert not cluster.list_pods()


def test_custom_set_pod_is_not_recreated_in_deleted_namespace(cluster: WorkloadHarness):
    create_custom_set_pod(cluster, "set-0")
    cluster.sync()
    cluster.store.delete("namespaces", "", "default")
    cluster.store.delete("pods", "default", "set-0")
    cluster.sync()
    assert not cluster.list_pods()


def test_pdb_over_custom_set_supports_only_integer_min_available(cluster: WorkloadHarness):
    for number in range(3):
        create_custom_set_pod(cluster, f"set-{number}")
    cluster.start_pods()
    status = cluster.create_pdb(minAvailable=2)
    assert (status["expectedPods"], status["disruptionsAllowed"]) == (3, 1)
    for spec in ({"minAvailable": "50%"}, {"minAvailable": None, "maxUnavailable": 1}):
        cluster.store.modify(PDB, "default", "b", lambda obj, spec=spec: obj["spec"].update(spec))
        cluster.sync()
        status = cluster.store.get(PDB, "default", "b")["status"]
        (condition,) = status["conditions"]
        assert (status["disruptionsAllowed"], condition["reason"]) == (0, "SyncFailed")
        assert condition["message"] == 'no matches for kind "StrimziPodSet" in version "core.strimzi.io/v1beta2"'
