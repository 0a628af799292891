"""Enter on a member or a node: all that the API server tells of it, on a screen of its own."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, cast

from textual.pilot import Pilot

from tests.ui.fakes import WALL, World, node
from tests.ui.pilots import painted, screen_text, until
from zktui.core.deltas import SourceKind
from zktui.core.interfaces import ApiResource, Rejection, Reply, Success
from zktui.core.kube.unstructured import Document
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.describe import sanitize_document

WIDE = (120, 60)


def ago(seconds: float) -> str:
    from datetime import UTC, datetime

    return datetime.fromtimestamp(WALL - seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def pod_document(uid: str) -> Any:
    probe = {"exec": {"command": ["zookeeper-ready", "2181"]}, "periodSeconds": 2, "timeoutSeconds": 5}
    container = {
        "name": "server",
        "image": "zookeeper:3.9",
        "env": [{"name": "ZOO_PASSWORD", "value": "hunter2"}, {"name": "ZOO_TICK_TIME", "value": "2000"}],
        "readinessProbe": {**probe, "failureThreshold": 3},
        "resources": {"requests": {"cpu": "500m", "memory": "1Gi"}},
    }
    ended = {"reason": "OOMKilled", "exitCode": 137, "finishedAt": ago(600)}
    status = {
        "name": "server",
        "restartCount": 2,
        "state": {"running": {"startedAt": ago(590)}},
        "lastState": {"terminated": ended},
    }
    ready = {"type": "Ready", "status": "False", "reason": "ContainersNotReady", "lastTransitionTime": ago(30)}
    volumes = [{"name": "datadir", "persistentVolumeClaim": {"claimName": "datadir-zk-0"}}]
    notes = {"kubectl.kubernetes.io/last-applied-configuration": "{}", "team": "storage"}
    owner = {"kind": "StatefulSet", "name": "zk", "controller": True}
    return {
        "kind": "Pod",
        "metadata": {
            "name": "zk-0",
            "uid": uid,
            "annotations": notes,
            "managedFields": [{"manager": "kubelet"}],
            "ownerReferences": [owner],
        },
        "spec": {"nodeName": "node-1", "containers": [container], "volumes": volumes},
        "status": {"phase": "Running", "conditions": [ready], "containerStatuses": [status]},
    }


def node_document(uid: str) -> Any:
    entry = {"manager": "kubectl-cordon", "time": ago(300), "fieldsV1": {"f:spec": {"f:unschedulable": {}}}}
    taint = {"key": "disk", "value": "slow", "effect": "NoSchedule"}
    return {
        "kind": "Node",
        "metadata": {
            "name": "node-1",
            "uid": uid,
            "labels": {"topology.kubernetes.io/zone": "eu-1a"},
            "managedFields": [entry],
        },
        "spec": {"unschedulable": True, "taints": [taint]},
        "status": {"allocatable": {"cpu": "4", "memory": "16Gi", "pods": "110"}},
    }


class Api:
    """Objects by their names."""

    def __init__(self, **documents: Any) -> None:
        self.documents = {name.replace("_", "-"): found for name, found in documents.items()}
        self.events: list[Document] = []

    async def read(self, _where: ApiResource, _namespace: str, name: str) -> Reply[Document]:
        if name not in self.documents:
            return Rejection(404, "NotFound", f'"{name}" not found', 0.0)
        return Success(self.documents[name], 0.0)

    async def list(self, _where: ApiResource, _namespace: str = "", _selector: str = "") -> Reply[tuple[Document, ...]]:
        return Success(tuple(self.events), 0.0)


def uid_of(world: World, name: str) -> str:
    view = world.store.get_view()
    return next(each.uid for each in (*view.pods, *view.nodes) if each.name == name)


def over(session: Session, api: Api) -> Session:
    return replace(session, objects=cast(Any, api))


async def opened(pilot: Pilot[None], *keys: str) -> None:
    await painted(pilot)
    await pilot.press(*keys, "enter")
    await until(pilot, lambda: "reading …" not in screen_text(pilot) and "Events" in screen_text(pilot))


async def test_a_member_in_full(world: World, session: Session) -> None:
    uid = uid_of(world, "zk-0")
    api = Api(zk_0=pod_document(uid), node_1=node_document(uid_of(world, "node-1")))
    about = {"involvedObject": {"uid": uid}, "type": "Warning", "lastTimestamp": ago(40), "count": 7}
    api.events = [
        {**about, "reason": "Unhealthy", "message": "Readiness probe failed"},
        {"involvedObject": {"uid": "another"}, "reason": "Other", "message": "not mine"},
    ]
    async with ZktuiApp(over(session, api)).run_test(size=WIDE) as pilot:
        await opened(pilot, "1")
        text = screen_text(pilot)
        assert "node-1  eu-1a" in text
        assert "StatefulSet zk" in text
        assert "OOMKilled, exit code 137, 10m ago" in text
        assert "cpu 500m, memory 1Gi" in text
        assert "zookeeper-ready 2181  every 2 s, 5 s to answer, 3 failures" in text
        assert "claim datadir-zk-0" in text
        assert "False  for 30s  ContainersNotReady" in text
        assert "Unhealthy: Readiness probe failed  7 times" in text
        assert "not mine" not in text

        await pilot.press("x")
        await until(pilot, lambda: "kind: Pod" in screen_text(pilot))
        raw = screen_text(pilot)
        assert "value: '2000'" in raw and "team: storage" in raw
        assert "hunter2" not in raw and "managedFields" not in raw and "last-applied" not in raw

        await pilot.press("escape")
        await until(pilot, lambda: "quorum 3/3" in screen_text(pilot))


async def test_a_node_and_who_cordoned_it(world: World, session: Session) -> None:
    api = Api(node_1=node_document(uid_of(world, "node-1")))
    async with ZktuiApp(over(session, api)).run_test(size=WIDE) as pilot:
        await opened(pilot, "n")
        text = screen_text(pilot)
    assert "by kubectl-cordon, 5m ago" in text
    assert "disk=slow:NoSchedule" in text
    assert "cpu 4, memory 16Gi, pods 110" in text
    assert "zk-0  Running" in text


async def test_a_cordon_is_taken_off_after_a_question_that_names_whose_it_is(world: World, session: Session) -> None:
    world.upsert(SourceKind.NODES, node("node-1", unschedulable=True))
    api = Api(node_1=node_document(uid_of(world, "node-1")))
    async with ZktuiApp(over(session, api)).run_test(size=WIDE) as pilot:
        await opened(pilot, "n")
        await pilot.press("c")
        await until(pilot, lambda: "Uncordon node-1?" in screen_text(pilot))
        assert "It was cordoned by kubectl-cordon, 5m ago." in screen_text(pilot)
        await pilot.press("n")
        assert closed(world)
        await pilot.press("c", "y")
        await until(pilot, lambda: not closed(world))


def closed(world: World) -> bool:
    return next(each.unschedulable for each in world.store.get_view().nodes if each.name == "node-1")


async def test_what_is_gone_or_another_by_now_is_not_shown_as_this_one(world: World, session: Session) -> None:
    api = Api(zk_0=pod_document("of-its-successor"))
    async with ZktuiApp(over(session, api)).run_test(size=WIDE) as pilot:
        await painted(pilot)
        await pilot.press("1", "enter")
        await until(pilot, lambda: "it is gone; another one has its name now" in screen_text(pilot))
        del api.documents["zk-0"]
        await pilot.press("r")
        await until(pilot, lambda: "it is gone" in screen_text(pilot) and "another" not in screen_text(pilot))


def test_values_of_secret_variables_are_hidden_at_any_depth() -> None:
    document = {"metadata": {"name": "a"}, "spec": {"x": [{"y": {"name": "API_TOKEN", "value": "abc"}}]}}
    shown = sanitize_document(document)
    assert "abc" not in str(shown)
    assert document["spec"]["x"][0]["y"]["value"] == "abc"  # pyright: ignore[reportArgumentType, reportIndexIssue]


async def test_a_budget_in_full(world, session):
    status = {"disruptionsAllowed": 0, "currentHealthy": 2, "desiredHealthy": 2, "expectedPods": 3}
    status["disruptedPods"] = {"zk-2": ago(20)}
    api = Api(zk_pdb={"metadata": {"uid": "pdb-zk"}, "spec": {"maxUnavailable": 1}, "status": status})
    async with ZktuiApp(over(session, api)).run_test(size=WIDE) as pilot:
        await painted(pilot)
        await pilot.press("B")
        await until(pilot, lambda: "2 healthy, 2 needed, 3 expected" in screen_text(pilot))
        for words in ("maxUnavailable 1", "no disruptions", "zk-0, zk-1 and zk-2", "zk-2, 20s ago"):
            assert words in screen_text(pilot)


async def test_owners_are_followed_by_their_uids(world, session):
    def owned(uid, kind, name):
        owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": True}
        return {"metadata": {"uid": uid, "ownerReferences": [owner]}}

    pod = owned(uid_of(world, "zk-0"), "ReplicaSet", "a")
    api = Api(zk_0=pod, a=owned("a", "Deployment", "b"), b=owned("a later b", "Stranger", "c"))
    async with ZktuiApp(over(session, api)).run_test(size=WIDE) as pilot:
        await painted(pilot)
        await pilot.press("enter")
        await until(pilot, lambda: "ReplicaSet a ← Deployment b" in screen_text(pilot))
        assert "Stranger" not in screen_text(pilot)


def test_passwords_within_a_value_are_hidden():
    flags = '-Xmx1g -Dzookeeper.ssl.keyStore.password=hunter2 -Dx.superDigest=super:hunter2 user_ann="my hunter2"'
    shown = str(sanitize_document({"spec": {"env": [{"name": "JVMFLAGS", "value": flags}], "args": [flags]}}))
    assert "-Xmx1g" in shown
    assert "hunter2" not in shown
