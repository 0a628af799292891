"""Sessions on a fake cluster for `zktui status`, and the capture of its output."""

import dataclasses
import json
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from tests.ui.fake_cluster import FakeCluster
from tests.ui.fakes import FakeWorld
from zktui.cli.handlers.status import run_status
from zktui.config.settings import UserConfig
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodSpec, StatefulSet
from zktui.core.kube.overrides import OverrideRule, parse_override_annotations
from zktui.session import Session

KAFKA = Container("broker", "apache/kafka:3.6", ("kafka-server-start.sh", "--override", "zookeeper.connect=zk:2181"))


async def capture_status(
    world: FakeWorld, folder: Path, capsys: pytest.CaptureFixture[str]
) -> tuple[int, str, str, Any]:
    """Run `zktui status` as text and as JSON. Return the exit code, stdout, stderr and JSON document."""
    code = await run_status(world.make_session(folder))
    out, err = capsys.readouterr()
    assert await run_status(world.make_session(folder), "json") == code
    return code, out, err, json.loads(capsys.readouterr().out)


def make_pod(name: str, container: Container, **annotations: str) -> Pod:
    owner = OwnerReference("ReplicaSet", f"{name}-5d", f"rs-{name}")
    override = parse_override_annotations(
        {f"zktui/{key.replace('_', '-')}": value for key, value in annotations.items()}
    )
    labels, spec = {"pod-template-hash": "5d"}, PodSpec(containers=(container,))
    return Pod("data", f"{name}-5d-x", f"uid-{name}", labels=labels, owner=owner, spec=spec, override=override)


OTHER_PODS = (
    make_pod("broker", KAFKA),
    make_pod("web", Container("web", "nginx:1.27")),
    make_pod("shop", Container("shop", "acme/shop:7")),
    make_pod("coordination", Container("main", "acme/coordination:3"), zookeeper="true", client_port="21x"),
    replace(make_pod("job", KAFKA), phase="Succeeded"),
)


class FakeClusterWithOtherPods(FakeCluster):
    """A cluster that also lists pods that the store does not cache."""

    forbidden: bool = False

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        if self.forbidden:
            return Rejection(403, "Forbidden", "pods is forbidden", self._world.clock.now())
        reply = await super().list_pods(namespace)
        assert isinstance(reply, Success)
        return Success((*reply.value, *OTHER_PODS), reply.at)

    async def list_statefulsets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[StatefulSet, ...]]:
        return Success(self._world.list_objects(SourceKind.STATEFULSETS), self._world.clock.now())


def make_session(world: FakeWorld, folder: Path, *rules: OverrideRule, forbidden: bool = False) -> Session:
    cluster = FakeClusterWithOtherPods(world)
    cluster.forbidden = forbidden
    return dataclasses.replace(world.make_session(folder), cluster=cluster, config=UserConfig(rules))
