"""Tests for the details screens of members, nodes and PDBs."""

import re
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, cast

import pytest
from textual.pilot import Pilot

from tests.ui.fakes import TIMESTAMP, FakeWorld, make_node
from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.unstructured import Unstructured
from zktui.safety.model.errors import LeaseHeldError
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.describe import sanitize_document

WIDE = (120, 60)


def format_time_ago(seconds: float) -> str:
    return datetime.fromtimestamp(TIMESTAMP - seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def make_pod_document(uid: str) -> Any:
    probe = {"exec": {"command": ["zookeeper-ready", "2181"]}, "periodSeconds": 2, "timeoutSeconds": 5}
    container = {
        "name": "server",
        "image": "zookeeper:3.9",
        "env": [{"name": "ZOO_PASSWORD", "value": "hunter2"}, {"name": "ZOO_TICK_TIME", "value": "2000"}],
        "readinessProbe": {**probe, "failureThreshold": 3},
        "resources": {"requests": {"cpu": "500m", "memory": "1Gi"}},
    }
    terminated = {"reason": "OOMKilled", "exitCode": 137, "finishedAt": format_time_ago(600)}
    status = {
        "name": "server",
        "restartCount": 2,
        "state": {"running": {"startedAt": format_time_ago(590)}},
        "lastState": {"terminated": terminated},
    }
    ready = {
        "type": "Ready",
        "status": "False",
        "reason": "ContainersNotReady",
        "lastTransitionTime": format_time_ago(30),
    }
    volumes = [{"name": "datadir", "persistentVolumeClaim": {"claimName": "datadir-zk-0"}}]
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": "{}", "team": "storage"}
    owner = {"kind": "StatefulSet", "name": "zk", "controller": True}
    return {
        "kind": "Pod",
        "metadata": {
            "name": "zk-0",
            "uid": uid,
            "annotations": annotations,
            "managedFields": [{"manager": "kubelet"}],
            "ownerReferences": [owner],
        },
        "spec": {"nodeName": "node-1", "containers": [container], "volumes": volumes},
        "status": {"phase": "Running", "conditions": [ready], "containerStatuses": [status]},
    }


def make_node_document(uid: str) -> Any:
    managed_fields = {
        "manager": "kubectl-cordon",
        "time": format_time_ago(300),
        "fieldsV1": {"f:spec": {"f:unschedulable": {}}},
    }
    taint = {"key": "disk", "value": "slow", "effect": "NoSchedule"}
    return {
        "kind": "Node",
        "metadata": {
            "name": "node-1",
            "uid": uid,
            "labels": {"topology.kubernetes.io/zone": "eu-1a"},
            "managedFields": [managed_fields],
        },
        "spec": {"unschedulable": True, "taints": [taint]},
        "status": {"allocatable": {"cpu": "4", "memory": "16Gi", "pods": "110"}},
    }


class FakeObjects:
    """An object client that serves documents by name. Underscores in the keyword names stand for hyphens."""

    def __init__(self, **documents: Any) -> None:
        self.documents = {name.replace("_", "-"): document for name, document in documents.items()}
        self.events: list[Unstructured] = []

    async def read(self, _resource: ApiResource, _namespace: str, name: str) -> Reply[Unstructured]:
        if name not in self.documents:
            return Rejection(404, "NotFound", f'"{name}" not found', 0.0)
        return Success(self.documents[name], 0.0)

    async def list(
        self, _resource: ApiResource, _namespace: str = "", _selector: str = ""
    ) -> Reply[tuple[Unstructured, ...]]:
        return Success(tuple(self.events), 0.0)


def get_uid(world: FakeWorld, name: str) -> str:
    view = world.store.get_view()
    return next(obj.uid for obj in (*view.pods, *view.nodes) if obj.name == name)


def with_objects(session: Session, api: FakeObjects) -> Session:
    return replace(session, objects=cast(Any, api))


async def open_details(pilot: Pilot[None], *keys: str) -> None:
    await wait_for_paint(pilot)
    await pilot.press(*keys, "enter")
    await wait_until(pilot, lambda: "Events" in read_screen(pilot))


async def test_member_details_show_pod_status_events_and_sanitized_yaml(world: FakeWorld, session: Session) -> None:
    uid = get_uid(world, "zk-0")
    api = FakeObjects(zk_0=make_pod_document(uid), node_1=make_node_document(get_uid(world, "node-1")))
    base_event = {"involvedObject": {"uid": uid}, "type": "Warning", "lastTimestamp": format_time_ago(40), "count": 7}
    api.events = [
        {**base_event, "reason": "Unhealthy", "message": "Readiness probe failed"},
        {"involvedObject": {"uid": "another"}, "reason": "Other", "message": "not mine"},
    ]
    async with ZktuiApp(with_objects(session, api)).run_test(size=WIDE) as pilot:
        await open_details(pilot, "1")
        text = read_screen(pilot)
        assert "node-1  eu-1a" in text
        assert "StatefulSet zk" in text
        assert "OOMKilled, exit code 137, 10m ago" in text
        assert "cpu 500m, memory 1Gi" in text
        assert re.search(r"zookeeper-ready 2181 .*2s.*5s.*3", text)
        assert "PVC datadir-zk-0" in text
        assert "False  for 30s  ContainersNotReady" in text
        assert "Unhealthy: Readiness probe failed  (x7)" in text
        assert "not mine" not in text

        await pilot.press("x")
        await wait_until(pilot, lambda: "kind: Pod" in read_screen(pilot))
        raw = read_screen(pilot)
        assert "value: '2000'" in raw and "team: storage" in raw
        assert "hunter2" not in raw and "managedFields" not in raw and "last-applied" not in raw

        await pilot.press("escape")
        await wait_until(pilot, lambda: "quorum 3/3" in read_screen(pilot))


@pytest.mark.slow
async def test_node_details_show_who_cordoned_node(world: FakeWorld, session: Session) -> None:
    api = FakeObjects(node_1=make_node_document(get_uid(world, "node-1")))
    async with ZktuiApp(with_objects(session, api)).run_test(size=WIDE) as pilot:
        await open_details(pilot, "n")
        text = read_screen(pilot)
    assert "by kubectl-cordon, 5m ago" in text
    assert "disk=slow:NoSchedule" in text
    assert "cpu 4, memory 16Gi, pods 110" in text
    assert "zk-0  Running" in text


@pytest.mark.slow
async def test_uncordon_asks_for_confirmation_and_names_who_cordoned(world: FakeWorld, session: Session) -> None:
    world.upsert(SourceKind.NODES, make_node("node-1", unschedulable=True))
    api = FakeObjects(node_1=make_node_document(get_uid(world, "node-1")))
    async with ZktuiApp(with_objects(session, api)).run_test(size=WIDE) as pilot:
        await open_details(pilot, "n")
        await pilot.press("c")
        await wait_until(pilot, lambda: "Uncordon node-1?" in read_screen(pilot))
        assert "cordoned by kubectl-cordon, 5m ago." in read_screen(pilot)
        await pilot.press("n")
        assert is_cordoned(world)
        await pilot.press("c", "y")
        await wait_until(pilot, lambda: not is_cordoned(world))


@pytest.mark.slow
async def test_refused_cordon_is_reported_with_its_hint(world: FakeWorld, session: Session, monkeypatch) -> None:
    async def refuse(node, *, unschedulable):
        raise LeaseHeldError("Lease held by ann.", "Try later.")

    monkeypatch.setattr(session.maintenance, "set_cordon", refuse)
    api = FakeObjects(node_1=make_node_document(get_uid(world, "node-1")))
    async with ZktuiApp(with_objects(session, api)).run_test(size=WIDE, notifications=True) as pilot:
        await open_details(pilot, "n")
        await pilot.press("c", "y")
        await wait_until(pilot, lambda: "Lease held by ann. Try later." in read_screen(pilot))
        assert LeaseHeldError.__name__ not in read_screen(pilot), "a refusal is not an internal error"


def is_cordoned(world: FakeWorld) -> bool:
    return next(node.unschedulable for node in world.store.get_view().nodes if node.name == "node-1")


async def test_deleted_or_replaced_pod_is_reported_as_deleted(world: FakeWorld, session: Session) -> None:
    api = FakeObjects(zk_0=make_pod_document("of-its-successor"))
    async with ZktuiApp(with_objects(session, api)).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("1", "enter")
        await wait_until(pilot, lambda: "recreated" in read_screen(pilot))
        del api.documents["zk-0"]
        await pilot.press("r")
        await wait_until(pilot, lambda: "deleted" in read_screen(pilot) and "recreated" not in read_screen(pilot))


def test_secret_env_values_are_redacted_at_any_depth() -> None:
    document = {"metadata": {"name": "a"}, "spec": {"x": [{"y": {"name": "API_TOKEN", "value": "abc"}}]}}
    sanitized = sanitize_document(document)
    assert "abc" not in str(sanitized)
    assert document["spec"]["x"][0]["y"]["value"] == "abc"  # pyright: ignore[reportArgumentType, reportIndexIssue]


async def test_pdb_details_show_spec_status_and_pods(world, session):
    status = {"disruptionsAllowed": 0, "currentHealthy": 2, "desiredHealthy": 2, "expectedPods": 3}
    status["disruptedPods"] = {"zk-2": format_time_ago(20)}
    api = FakeObjects(zk_pdb={"metadata": {"uid": "pdb-zk"}, "spec": {"maxUnavailable": 1}, "status": status})
    async with ZktuiApp(with_objects(session, api)).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("B")
        await wait_until(pilot, lambda: "3 expected" in read_screen(pilot))
        for expected in ("maxUnavailable 1", "0 disruptions", "2 healthy", "zk-0, zk-1 and zk-2", "zk-2, 20s ago"):
            assert expected in read_screen(pilot)


@pytest.mark.slow
async def test_owner_chain_is_followed_by_uid(world, session):
    def make_owned_document(uid, kind, name):
        owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": True}
        return {"metadata": {"uid": uid, "ownerReferences": [owner]}}

    pod = make_owned_document(get_uid(world, "zk-0"), "ReplicaSet", "a")
    api = FakeObjects(
        zk_0=pod, a=make_owned_document("a", "Deployment", "b"), b=make_owned_document("a later b", "Stranger", "c")
    )
    async with ZktuiApp(with_objects(session, api)).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("enter")
        await wait_until(pilot, lambda: "ReplicaSet a ← Deployment b" in read_screen(pilot))
        assert "Stranger" not in read_screen(pilot)


def test_passwords_inside_values_are_redacted():
    flags = '-Xmx1g -Dzookeeper.ssl.keyStore.password=hunter2 -Dx.superDigest=super:hunter2 user_ann="my hunter2"'
    sanitized = str(sanitize_document({"spec": {"env": [{"name": "JVMFLAGS", "value": flags}], "args": [flags]}}))
    assert "-Xmx1g" in sanitized
    assert "hunter2" not in sanitized
