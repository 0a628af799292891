"""ZooKeeper servers that no StatefulSet makes, and that tell nobody who votes: never two of them away at once."""

from __future__ import annotations

import copy
import threading
from collections.abc import Generator
from dataclasses import dataclass, field
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.api import Api
from tests.scenarios.cluster import Stage, eventually
from tests.scenarios.waits import STATEFUL_SET, is_ready, restore, whole

SPACE = "podset"
PODS = f"/api/v1/namespaces/{SPACE}/pods"
NAMES = tuple(f"my-zk-{number}" for number in range(3))
OWNER = {
    "apiVersion": "core.strimzi.io/v1beta2",
    "kind": "StrimziPodSet",
    "name": "my-zk",
    "uid": "0f1e2d3c-0000-4000-8000-000000000001",
    "controller": True,
}
CONFIG = "/opt/zookeeper/conf/zoo.cfg"
CLOSED = ("enforce.auth.enabled=true", "enforce.auth.schemes=digest", "admin.enableServer=false")
"""No session without a password, and no AdminServer."""


@dataclass
class PodSet:
    """Makes each missing pod again, as its operator would, and counts who is Ready: their probe asks for serving."""

    api: Api
    spec: Any
    fewest: int = 3
    uids: list[str] = field(default_factory=list[str])
    """Of every pod that there was, in the order in which they were seen."""
    _over: threading.Event = field(default_factory=threading.Event)

    def __post_init__(self) -> None:
        self._thread = threading.Thread(target=self._work, name="podset")

    def create(self, name: str, node: str = "") -> None:
        spec = {**copy.deepcopy(self.spec), "hostname": name, "subdomain": "nodes"}
        if node:
            spec["nodeName"] = node
        about = {"name": name, "namespace": SPACE, "labels": {"set": "my-zk"}, "ownerReferences": [OWNER]}
        self.api.create(PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": about, "spec": spec})

    def ready(self) -> bool:
        return sum(self._serves(pod) for pod in self.pods()) == len(NAMES)

    def pods(self) -> list[Any]:
        return self.api.get(PODS)["items"]

    def _serves(self, pod: Any) -> bool:
        return is_ready(pod) and "deletionTimestamp" not in pod["metadata"]

    def start(self) -> None:
        self._thread.start()

    def _work(self) -> None:
        while not self._over.wait(0.1):
            there = self.pods()
            self.uids += [uid for pod in there if (uid := pod["metadata"]["uid"]) not in self.uids]
            self.fewest = min(self.fewest, sum(self._serves(pod) for pod in there))
            for name in {*NAMES} - {pod["metadata"]["name"] for pod in there}:
                self.create(name)

    def stop(self) -> None:
        self._over.set()
        if self._thread.is_alive():
            self._thread.join(DEADLINE)


@pytest.fixture
def podset(stage: Stage, api: Api) -> Generator[PodSet]:
    """Three servers like those of the stage's own ensemble, but close-mouthed: two on one node, one on another."""
    whole(stage)
    spec = api.get(STATEFUL_SET)["spec"]["template"]["spec"]
    spec.pop("affinity", None)
    spec["terminationGracePeriodSeconds"] = 5
    (server,) = spec["containers"]
    server["resources"] = {}
    server["command"] = [word.replace("srvr,mntr,ruok,conf", "srvr,ruok") for word in server["command"]]
    server["env"][0]["value"] += "".join(f" -Dzookeeper.{setting}" for setting in CLOSED)
    spec["volumes"] = [*spec.get("volumes", ()), {"name": "datadir", "emptyDir": {}}]
    ports = [{"name": "election", "port": 3888}]
    service = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": {"set": "my-zk"}, "ports": ports}
    api.create("/api/v1/namespaces", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SPACE}})
    made = PodSet(api, spec)
    try:
        for volume in spec["volumes"]:
            if "configMap" in volume:
                name = volume["configMap"]["name"]
                kept = api.get(f"/api/v1/namespaces/default/configmaps/{name}")
                copied = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": kept["data"]}
                api.create(f"/api/v1/namespaces/{SPACE}/configmaps", copied)
        about = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "nodes"}, "spec": service}
        api.create(f"/api/v1/namespaces/{SPACE}/services", about)
        for name, node in zip(NAMES, ("node-4", "node-4", "node-1"), strict=True):
            made.create(name, node)
        eventually("three servers of the pod set", made.ready)
        for name in NAMES:  # nor does the file that they were started with tell
            assert api.exec(SPACE, name, "rm", CONFIG).code == 0
        yield made
    finally:
        made.stop()
        for name in NAMES:
            api.delete(f"{PODS}/{name}", grace=0)
        api.delete(f"/api/v1/namespaces/{SPACE}")
        api.gone(f"/api/v1/namespaces/{SPACE}")
        restore(stage)


def test_they_go_by_their_names_alone_and_one_at_a_time(stage: Stage, podset: PodSet) -> None:
    run = ("maintain", "node-4", "node-1", "--yes", "--dwell", "2s", "--delete-emptydir-data")
    podset.start()

    refused = stage.zktui(*run, "--force")
    assert refused.code == 3, refused
    for name in NAMES:
        assert f"--acknowledge unknown-zookeeper:{SPACE}/{name}" in refused.out
    assert len(podset.uids) == 3, "nothing was evicted"

    words = [word for name in NAMES for word in ("--acknowledge", f"unknown-zookeeper:{SPACE}/{name}")]
    ended = stage.zktui(*run, *words, "-o", "jsonl")
    assert ended.code == 0, ended
    evicted = [event["pod"].rpartition("/")[2] for event in ended.documents() if event["kind"] == "evict"]
    assert {*NAMES} <= {*evicted}
    assert podset.fewest == 2, "one was away at a time, and never two"
    assert podset.ready(), "the last one was awaited"
