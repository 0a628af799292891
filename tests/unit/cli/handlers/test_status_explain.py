"""`zktui status --explain`: what each workload was taken for, and why."""

from __future__ import annotations

import dataclasses
import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.ui.fake_cluster import FakeCluster
from tests.ui.fakes import World
from zktui.cli.handlers.status import run_status
from zktui.config.settings import UserConfig
from zktui.core.deltas import Reset, SourceKind
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodSpec, StatefulSet
from zktui.core.kube.overrides import Override, OverrideRule, OverrideValue, parse_override_annotations
from zktui.session import Session
from zktui.util.errors import NoEnsembleError

KAFKA = Container("broker", "apache/kafka:3.6", ("kafka-server-start.sh", "--override", "zookeeper.connect=zk:2181"))


def made(name: str, container: Container, **annotations: str) -> Pod:
    owner = OwnerReference("ReplicaSet", f"{name}-5d", f"rs-{name}")
    said = parse_override_annotations({f"zktui/{key.replace('_', '-')}": value for key, value in annotations.items()})
    labels, spec = {"pod-template-hash": "5d"}, PodSpec(containers=(container,))
    return Pod("data", f"{name}-5d-x", f"uid-{name}", labels=labels, owner=owner, spec=spec, override=said)


OTHERS = (
    made("broker", KAFKA),
    made("web", Container("web", "nginx:1.27")),
    made("shop", Container("shop", "acme/shop:7")),
    made("coordination", Container("main", "acme/coordination:3"), zookeeper="true", client_port="21x"),
    replace(made("job", KAFKA), phase="Succeeded"),
)


class Whole(FakeCluster):
    """With pods that the store does not keep."""

    refused: bool = False

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        if self.refused:
            return Rejection(403, "Forbidden", "pods is forbidden", self._world.clock.now())
        kept = await super().list_pods(namespace)
        assert isinstance(kept, Success)
        return Success((*kept.value, *OTHERS), kept.at)

    async def list_statefulsets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[StatefulSet, ...]]:
        return Success(self._world.store.get_view().statefulsets, self._world.clock.now())


def session_of(world: World, folder: Path, *rules: OverrideRule, refused: bool = False) -> Session:
    cluster = Whole(world)
    cluster.refused = refused
    return dataclasses.replace(world.session(folder), cluster=cluster, config=UserConfig(rules))


def section(text: str, title: str) -> str:
    """What stands below this line, up to the next empty one."""
    return " ".join(text.partition(f"{title}\n")[2].partition("\n\n")[0].split())


async def test_it_says_what_was_taken_for_what(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = World()
    world.ensemble()
    said = Override(zookeeper=OverrideValue(True, "config.toml line 3: zookeeper = true"))
    rules = (
        OverrideRule(("deployment/nope",), said),
        OverrideRule(("nope",), said, context="another"),
        OverrideRule(("deployment/web",), said),
    )
    assert await run_status(session_of(world, tmp_path, *rules), explain=True) == 0
    out = capsys.readouterr().out
    assert max(map(len, out.partition("Recognised as")[2].splitlines())) <= 80
    servers = section(out, "Recognised as ZooKeeper servers:")
    assert "statefulset/zk, container" in servers and "zk-0: srvr says" in servers
    assert "data deployment/coordination, container main annotation zktui/zookeeper=true" in servers
    assert "annotation zktui/client-port=21x: expected a port from 1 to 65535" in servers
    near = section(out, "Left out, though something about them suggests ZooKeeper:")
    assert near == "data deployment/broker: image apache/kafka:3.6 runs kafka-server-start"
    others = section(out, "Left out, with no sign of ZooKeeper:")
    assert others == "data deployment/shop, data deployment/web"
    assert section(out, "Rules of yours that cover nothing here:") == said.sources[0]
    assert "deployment/job" not in out


async def test_its_document_only_adds_to_that_of_status(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = World()
    world.ensemble()
    session = session_of(world, tmp_path)
    await run_status(session, "json")
    plain = json.loads(capsys.readouterr().out)
    await run_status(session, "json", explain=True)
    explained = json.loads(capsys.readouterr().out)
    workloads = {each["name"]: each for each in explained.pop("workloads")}
    assert explained == plain
    assert {name for name, each in workloads.items() if each["zookeeper"]} == {"zk", "coordination"}
    assert workloads["web"]["why"] == ["image nginx:1.27 is not ZooKeeper's, by its name"]
    assert workloads["zk"]["pods"][0]["ensemble"] == "zk"
    assert workloads["zk"]["pods"][0]["myidKnownBy"] in ("server", "line")


async def test_where_nothing_is_found_it_says_why(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("zktui.cli.handlers.status.FIRST_POLL_TIMEOUT", 0.05)
    world = World()
    for kind in (SourceKind.NODES, SourceKind.PODS, SourceKind.STATEFULSETS, SourceKind.BUDGETS):
        world.store.apply((Reset(kind, (), world.clock.now()),))
    with pytest.raises(NoEnsembleError, match="zktui status --explain"):
        await run_status(session_of(world, tmp_path), explain=True)
    assert "deployment/broker: image apache/kafka:3.6 runs" in capsys.readouterr().out


async def test_what_may_not_be_read_is_not_explained(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = World()
    world.ensemble()
    await run_status(session_of(world, tmp_path, refused=True), explain=True)
    assert "can't be explained: pods can't be read: pods is forbidden" in capsys.readouterr().out
    await run_status(session_of(world, tmp_path, refused=True), "json", explain=True)
    assert json.loads(capsys.readouterr().out)["workloads"] is None
