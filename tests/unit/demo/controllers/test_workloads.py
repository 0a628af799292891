"""Deployments, ReplicaSets and pods of custom sets, with pods whose readiness the test decides; and their budgets."""

from __future__ import annotations

from typing import Any

import pytest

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

DEPLOYMENTS, SETS, BUDGETS = "deployments.apps", "replicasets.apps", "poddisruptionbudgets.policy"
LABELS = {"app": "zoo"}


class Cluster:
    """Controllers over a store, and what a kubelet would do, by hand."""

    def __init__(self) -> None:
        self.store = ObjectStore()
        self.store.create("namespaces", {"metadata": {"name": "default"}})
        kinds = (DeploymentController, ReplicaSetController, CustomSetController, DisruptionController)
        self.controllers: list[Controller] = [kind(self.store, EventRecorder(self.store)) for kind in kinds]

    def sync(self) -> None:
        """Reconcile until nothing but events is written."""
        changes = [""]
        undo = self.store.add_listener(lambda _kind, resource, _obj: changes.append(resource))
        while set(changes) - {"events"}:
            changes.clear()
            for controller in self.controllers:
                controller.reconcile()
        undo()

    def pods(self) -> list[JsonObject]:
        return self.store.list("pods")[0]

    def staying(self) -> list[JsonObject]:
        return [pod for pod in self.pods() if not get_meta(pod).get("deletionTimestamp")]

    def run(self, *pods: JsonObject) -> None:
        """Bind these pods, or all that wait, and make them Ready."""
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        for pod in pods or [pod for pod in self.staying() if not is_ready(pod)]:
            self.store.modify("pods", "default", get_name(pod), lambda one: one["spec"].update(nodeName="node-1"))
            self.store.modify("pods", "default", get_name(pod), lambda one: one["status"].update(status), status=True)
        self.sync()

    def gone(self) -> None:
        """End all pods that leave."""
        for pod in self.pods():
            if get_meta(pod).get("deletionTimestamp"):
                self.store.finish_deletion("pods", "default", get_name(pod))
        self.sync()

    def deploy(self, replicas: int = 1, image: str = "zoo:1", **spec: Any) -> None:
        template = {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "c", "image": image}]}}
        body = {"replicas": replicas, "selector": {"matchLabels": LABELS}, "template": template, **spec}
        if self.store.find(DEPLOYMENTS, "default", "zoo") is None:
            self.store.create(DEPLOYMENTS, {"metadata": {"name": "zoo"}, "spec": body})
        else:
            self.store.modify(DEPLOYMENTS, "default", "zoo", lambda one: one["spec"].update(body))
        self.sync()

    def status(self) -> JsonObject:
        return self.store.get(DEPLOYMENTS, "default", "zoo")["status"]

    def budget(self, **spec: Any) -> JsonObject:
        """The status that the controller gives to a budget over all pods."""
        body = {"metadata": {"name": "b"}, "spec": {"selector": {"matchLabels": LABELS}, **spec}}
        self.store.create(BUDGETS, body)
        self.sync()
        return self.store.get(BUDGETS, "default", "b")["status"]


@pytest.fixture
def cluster() -> Cluster:
    return Cluster()


def images(pods: list[JsonObject]) -> list[str]:
    return sorted(pod["spec"]["containers"][0]["image"] for pod in pods)


def test_an_evicted_pod_of_a_deployment_comes_back_under_a_new_name_before_it_is_gone(cluster: Cluster):
    cluster.deploy()
    cluster.run()
    (first,) = cluster.pods()
    (one,) = cluster.store.list(SETS)[0]
    assert get_labels(first)[TEMPLATE_HASH_LABEL] == get_labels(one)[TEMPLATE_HASH_LABEL]
    assert get_name(one) == f"zoo-{get_labels(one)[TEMPLATE_HASH_LABEL]}"
    assert get_name(first).startswith(f"{get_name(one)}-")
    assert (get_controller_ref(first) or {})["uid"] == get_meta(one)["uid"]
    assert cluster.status()["availableReplicas"] == 1

    cluster.store.delete("pods", "default", get_name(first))
    cluster.sync()
    assert len(cluster.pods()) == 2
    (second,) = cluster.staying()
    assert get_name(second) != get_name(first)
    assert "availableReplicas" not in cluster.status()


def test_a_rolling_update_never_has_fewer_than_it_may(cluster: Cluster):
    cluster.deploy(4)
    cluster.run()
    cluster.deploy(4, "zoo:2")  # 25 %: one more, or one less
    fewest, most = 4, 0
    for _ in range(10):
        fewest = min(fewest, sum(map(is_ready, cluster.staying())))
        most = max(most, len(cluster.staying()))
        cluster.gone()
        waiting = [pod for pod in cluster.staying() if not is_ready(pod)]
        if waiting:
            cluster.run(waiting[0])
    assert (fewest, most) == (3, 5)
    assert images(cluster.pods()) == ["zoo:2"] * 4
    assert cluster.status()["updatedReplicas"] == 4
    assert [get_map(one, "spec")["replicas"] for one in cluster.store.list(SETS)[0]].count(0) == 1

    old = {"metadata": {"labels": LABELS, "creationTimestamp": None}}  # as `kubectl rollout undo` writes it
    container = {"name": "c", "image": "zoo:1", "resources": {}}
    cluster.deploy(4, template={**old, "spec": {"containers": [container]}})
    assert len(cluster.store.list(SETS)[0]) == 2, "a template that was there before has its set"
    revision = get_meta(cluster.store.get(DEPLOYMENTS, "default", "zoo"))["annotations"]
    assert revision == {"deployment.kubernetes.io/revision": "3"}


def test_recreate_waits_until_the_old_pods_are_gone(cluster: Cluster):
    cluster.deploy(2, strategy={"type": "Recreate"})
    cluster.run()
    cluster.deploy(2, "zoo:2", strategy={"type": "Recreate"})
    assert images(cluster.pods()) == ["zoo:1", "zoo:1"]
    assert not cluster.staying()
    cluster.gone()
    assert images(cluster.pods()) == ["zoo:2", "zoo:2"]


def test_fewer_replicas_let_the_pods_go_that_are_not_ready(cluster: Cluster):
    cluster.deploy(3)
    served = cluster.pods()[1]
    cluster.run(served)
    cluster.deploy(1)
    assert [get_name(pod) for pod in cluster.staying()] == [get_name(served)]


def test_a_budget_counts_a_deployment_once_while_it_is_rolled(cluster: Cluster):
    cluster.deploy(4)
    cluster.run()
    cluster.deploy(4, "zoo:2")
    assert len({(get_controller_ref(pod) or {})["uid"] for pod in cluster.pods()}) == 2
    assert cluster.budget(maxUnavailable="50%")["expectedPods"] == 4


# -- custom sets -------------------------------------------------------------------------------------------


def owned(cluster: Cluster, name: str) -> JsonObject:
    owner = {"apiVersion": "core.strimzi.io/v1beta2", "kind": "StrimziPodSet", "name": "set", "uid": "u"}
    metadata = {"name": name, "labels": LABELS, "ownerReferences": [{**owner, "controller": True}]}
    spec = {"hostname": name, "containers": [{"name": "c", "image": "zoo:1"}]}
    return cluster.store.create("pods", {"metadata": metadata, "spec": spec})


def test_a_pod_of_a_custom_set_is_made_again_under_its_name(cluster: Cluster):
    before = owned(cluster, "set-0")
    bare = {"metadata": {"name": "bare"}, "spec": {"containers": [{"name": "c", "image": "zoo:1"}]}}
    cluster.store.create("pods", bare)
    cluster.run()
    for name in ("set-0", "bare"):
        cluster.store.delete("pods", "default", name)
    cluster.sync()
    assert get_meta(cluster.store.get("pods", "default", "set-0"))["uid"] == get_meta(before)["uid"], (
        "it has not gone yet"
    )
    cluster.gone()
    (after,) = cluster.pods()
    assert (get_name(after), get_meta(after)["ownerReferences"]) == ("set-0", get_meta(before)["ownerReferences"])
    assert get_meta(after)["uid"] != get_meta(before)["uid"]
    assert "nodeName" not in after["spec"]
    assert after["spec"]["hostname"] == "set-0"


def test_a_pod_that_its_set_lets_go_stays_away(cluster: Cluster):
    owned(cluster, "set-0")
    cluster.sync()
    cluster.store.modify("pods", "default", "set-0", lambda pod: get_meta(pod).update(ownerReferences=[]))
    cluster.sync()
    cluster.store.delete("pods", "default", "set-0")
    cluster.sync()
    assert not cluster.pods()


def test_a_custom_set_ends_with_its_namespace(cluster: Cluster):
    owned(cluster, "set-0")
    cluster.sync()
    cluster.store.delete("namespaces", "", "default")
    cluster.store.delete("pods", "default", "set-0")
    cluster.sync()
    assert not cluster.pods()


def test_a_budget_over_a_custom_set_counts_pods_and_knows_no_share(cluster: Cluster):
    for number in range(3):
        owned(cluster, f"set-{number}")
    cluster.run()
    status = cluster.budget(minAvailable=2)
    assert (status["expectedPods"], status["disruptionsAllowed"]) == (3, 1)
    for spec in ({"minAvailable": "50%"}, {"minAvailable": None, "maxUnavailable": 1}):
        cluster.store.modify(BUDGETS, "default", "b", lambda one, spec=spec: one["spec"].update(spec))
        cluster.sync()
        status = cluster.store.get(BUDGETS, "default", "b")["status"]
        (said,) = status["conditions"]
        assert (status["disruptionsAllowed"], said["reason"]) == (0, "SyncFailed")
        assert said["message"] == 'no matches for kind "StrimziPodSet" in version "core.strimzi.io/v1beta2"'
