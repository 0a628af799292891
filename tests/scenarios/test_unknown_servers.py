"""ZooKeeper servers that have no StatefulSet and do not reveal their voters are evicted only one at a time."""

import copy
import threading
from collections.abc import Generator
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.waits import STATEFUL_SET_PATH, is_ready, restore_cluster, wait_for_healthy

NAMESPACE = "podset"
PODS_PATH = f"/api/v1/namespaces/{NAMESPACE}/pods"
POD_NAMES = tuple(f"my-zk-{ordinal}" for ordinal in range(3))
OWNER = {
    "apiVersion": "core.strimzi.io/v1beta2",
    "kind": "StrimziPodSet",
    "name": "my-zk",
    "uid": "0f1e2d3c-0000-4000-8000-000000000001",
    "controller": True,
}
ZOO_CFG_PATH = "/opt/zookeeper/conf/zoo.cfg"
LOCKDOWN_SETTINGS = ("enforce.auth.enabled=true", "enforce.auth.schemes=digest", "admin.enableServer=false")
"""Settings that require a password for sessions and disable the AdminServer."""


@dataclass
class FakePodSetOperator:
    """Recreates each missing pod as an operator would, and counts the Ready pods. Ready means serving here."""

    api: RawApiClient
    spec: Any
    min_ready: int = 3
    uids: list[str] = field(default_factory=list[str])
    """The UID of every pod so far, in the order first seen."""
    _stopped: threading.Event = field(default_factory=threading.Event)

    def __post_init__(self) -> None:
        self._thread = threading.Thread(target=self._reconcile, name="podset")

    def create_pod(self, name: str, node: str = "") -> None:
        spec = {**copy.deepcopy(self.spec), "hostname": name, "subdomain": "nodes"}
        if node:
            spec["nodeName"] = node
        metadata = {"name": name, "namespace": NAMESPACE, "labels": {"set": "my-zk"}, "ownerReferences": [OWNER]}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
        response = self.api.send("POST", PODS_PATH, pod)
        # The demo cluster recreates the pods of a custom set by itself, and may have been faster.
        assert response.code in (HTTPStatus.CREATED, HTTPStatus.CONFLICT), response

    def is_all_ready(self) -> bool:
        return sum(self._is_serving(pod) for pod in self.list_pods()) == len(POD_NAMES)

    def list_pods(self) -> list[Any]:
        return self.api.get(PODS_PATH)["items"]

    def _is_serving(self, pod: Any) -> bool:
        return is_ready(pod) and "deletionTimestamp" not in pod["metadata"]

    def start(self) -> None:
        self._thread.start()

    def _reconcile(self) -> None:
        while not self._stopped.wait(0.1):
            pods = self.list_pods()
            self.uids += [uid for pod in pods if (uid := pod["metadata"]["uid"]) not in self.uids]
            self.min_ready = min(self.min_ready, sum(self._is_serving(pod) for pod in pods))
            for name in {*POD_NAMES} - {pod["metadata"]["name"] for pod in pods}:
                self.create_pod(name)

    def stop(self) -> None:
        self._stopped.set()
        if self._thread.is_alive():
            self._thread.join(DEADLINE)


@pytest.fixture
def podset(cluster: ScenarioCluster, api: RawApiClient) -> Generator[FakePodSetOperator]:
    """Three servers like the cluster's own ensemble, but locked down. Two run on one node, and one on another."""
    wait_for_healthy(cluster)
    spec = api.get(STATEFUL_SET_PATH)["spec"]["template"]["spec"]
    spec.pop("affinity", None)
    spec["terminationGracePeriodSeconds"] = 5
    (server,) = spec["containers"]
    server["resources"] = {}
    server["command"] = [word.replace("srvr,mntr,ruok,conf", "srvr,ruok") for word in server["command"]]
    server["env"][0]["value"] += "".join(f" -Dzookeeper.{setting}" for setting in LOCKDOWN_SETTINGS)
    spec["volumes"] = [*spec.get("volumes", ()), {"name": "datadir", "emptyDir": {}}]
    ports = [{"name": "election", "port": 3888}]
    service = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": {"set": "my-zk"}, "ports": ports}
    api.create("/api/v1/namespaces", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}})
    operator = FakePodSetOperator(api, spec)
    try:
        for volume in spec["volumes"]:
            if "configMap" in volume:
                name = volume["configMap"]["name"]
                original = api.get(f"/api/v1/namespaces/default/configmaps/{name}")
                copied = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": original["data"]}
                api.create(f"/api/v1/namespaces/{NAMESPACE}/configmaps", copied)
        service_manifest = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "nodes"}, "spec": service}
        api.create(f"/api/v1/namespaces/{NAMESPACE}/services", service_manifest)
        for name, node in zip(POD_NAMES, ("node-4", "node-4", "node-1"), strict=True):
            operator.create_pod(name, node)
        wait_for("three servers of the pod set", operator.is_all_ready)
        for name in POD_NAMES:  # remove the last source of the voter list
            assert api.exec(NAMESPACE, name, "rm", ZOO_CFG_PATH).code == 0
        yield operator
    finally:
        operator.stop()
        for name in POD_NAMES:
            api.delete(f"{PODS_PATH}/{name}", grace=0)
        api.delete(f"/api/v1/namespaces/{NAMESPACE}")
        api.wait_for_deletion(f"/api/v1/namespaces/{NAMESPACE}")
        restore_cluster(cluster)


def test_unknown_servers_need_acknowledgment_and_are_evicted_one_at_a_time(
    cluster: ScenarioCluster, podset: FakePodSetOperator
) -> None:
    maintain = ("maintain", "node-4", "node-1", "--yes", "--dwell", "2s", "--delete-emptydir-data")
    podset.start()

    rejected = cluster.zktui(*maintain, "--force")
    assert rejected.code == 3, rejected
    for name in POD_NAMES:
        assert f"--acknowledge unknown-zookeeper:{NAMESPACE}/{name}" in rejected.out
    assert len(podset.uids) == 3, "no pod may be evicted without the acknowledgment"

    acknowledgments = [
        word for name in POD_NAMES for word in ("--acknowledge", f"unknown-zookeeper:{NAMESPACE}/{name}")
    ]
    result = cluster.zktui(*maintain, *acknowledgments, "-o", "jsonl")
    assert result.code == 0, result
    evicted = [event["pod"].rpartition("/")[2] for event in result.json_lines() if event["kind"] == "evict"]
    assert {*POD_NAMES} <= {*evicted}
    assert podset.min_ready == 2, "only one server may be down at a time"
    assert podset.is_all_ready(), "the run must wait for the last replacement"
