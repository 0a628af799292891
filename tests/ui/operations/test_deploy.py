"""Deploying from the command palette: the form, what would be made, what stands in the way, and the applying."""

from __future__ import annotations

import dataclasses
from pathlib import Path
from typing import Any, cast

import pytest
from msgspec.structs import replace

from tests.ui.fakes import World
from tests.ui.pilots import main_screen, painted, screen_text, until
from tests.unit.core.builders import statefulset
from tests.unit.operations.rollout import simulator as workload
from zktui.core.interfaces import ApiResource, Rejection, Reply, StatusCause, Success
from zktui.core.kube.objects import Container, PodSpec, StatefulSet
from zktui.core.kube.unstructured import Document, get_text
from zktui.operations.rollout.manifest import DeploySpec
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.operations.deploy import DeployOperation
from zktui.tui.operations.deploy_form import DeployFormScreen, parse_deploy_form
from zktui.tui.operations.task_screen import OperationScreen

WANTED = DeploySpec("default", "zk", 3)


class Api:
    """Nothing is there; what is applied is kept, but for what is refused."""

    def __init__(self, refused: Rejection | None = None) -> None:
        self.refused = refused
        self.applied: list[str] = []

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Document]:
        return Rejection(404, "NotFound", "not found", 0.0)

    async def apply(
        self, resource: ApiResource, document: Document, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Document]:
        if self.refused is not None and resource.plural == "poddisruptionbudgets":
            return self.refused
        if not dry_run:
            self.applied.append(get_text(document, "metadata", "name"))
        return Success(document, 0.0, 201)


@pytest.fixture
def session(tmp_path: Path) -> Session:
    return World().session(tmp_path)


def work(session: Session, wanted: DeploySpec = WANTED) -> DeployOperation:
    assert session.workloads is not None
    return DeployOperation(session.workloads, wanted)


def over(session: Session, api: Api) -> Session:
    """A session on a StatefulSet world in which that of this name comes up by itself."""
    ports = workload.World().ports()
    fields: dict[str, Any] = {"cluster": ports.cluster, "members": ports.members, "clock": ports.clock}
    return dataclasses.replace(session, objects=cast(Any, api), **fields)


async def test_what_would_be_made_and_then_made(session: Session) -> None:
    api = Api()
    deployment = work(over(session, api))
    prepared = await deployment.prepare()
    assert prepared.can_start
    assert api.applied == []
    said: list[str] = []
    ending = await deployment.execute("", lambda _, line: said.append(line))
    assert ending.succeeded, ending
    assert api.applied == ["zk-hs", "zk-cs", "zk-pdb", "zk-scripts", "zk"]
    assert said[0] == "service/zk-hs created"
    assert ending.text.startswith("zk is in quorum: 3 members, leader zk-2")


async def test_another_s_field_stands_in_the_way(session: Session) -> None:
    causes = (StatusCause("FieldManagerConflict", 'conflict with "somebody"', ".spec.maxUnavailable"),)
    api = Api(Rejection(409, "Conflict", "Apply failed", 0.0, causes))
    prepared = await work(over(session, api)).prepare()
    assert not prepared.can_start
    assert prepared.obstacles == (
        'poddisruptionbudget.policy/zk-pdb: .spec.maxUnavailable is set otherwise by "somebody"',
    )


async def test_another_size_and_read_only(session: Session, tmp_path: Path) -> None:
    prepared = await work(over(session, Api()), replace(WANTED, members=5)).prepare()
    assert not prepared.can_start
    assert "has 3 members, not 5" in prepared.obstacles[0]
    closed = World().session(tmp_path / "closed", read_only=True)
    prepared = await work(over(closed, Api())).prepare()
    assert (prepared.can_start, prepared.obstacles) == (False, (closed.settings.read_only_reason.removesuffix("."),))


@pytest.mark.parametrize(
    ("field", "value", "words"),
    [
        ("name", "Zoo!", "small letters"),
        ("members", "4", "is odd"),
        ("members", "x", "is odd"),
        ("size", "big", "big"),
        ("size", "10", "too small for a volume"),
        ("class", "fast disk", "no name of a storage class"),
        ("image", "zookeeper 3.9", "no image"),
    ],
)
def test_what_can_t_be_deployed(field: str, value: str, words: str) -> None:
    given = {"name": "", "members": "", "size": "", "class": "", "image": ""}
    assert parse_deploy_form("default", given) == DeploySpec("default", "zk", 3)
    assert words in str(parse_deploy_form("default", {**given, field: value}))


async def test_a_statefulset_of_something_else_is_left_alone(session: Session) -> None:
    class Databases:
        async def get_statefulset(self, namespace: str, name: str) -> Reply[StatefulSet]:
            template = PodSpec(containers=(Container("db", "postgres:17"),))
            return Success(
                statefulset(name, namespace=namespace, labels={}, template_labels={}, template=template), 0.0
            )

    other = dataclasses.replace(over(session, Api()), cluster=cast(Any, Databases()))
    prepared = await work(other).prepare()
    assert (prepared.can_start, prepared.obstacles) == (
        False,
        ("StatefulSet zk exists and does not run ZooKeeper: choose another name",),
    )


async def test_the_palette_opens_the_form_and_then_what_would_be_made(session: Session) -> None:
    async with ZktuiApp(dataclasses.replace(session, objects=cast(Any, Api()))).run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        commands = {c.title: c for c in main_screen(pilot).get_palette_commands()}
        commands["Deploy an ensemble"].callback()
        await until(pilot, lambda: isinstance(pilot.app.screen, DeployFormScreen))
        await pilot.press("tab", "4", "enter")
        await until(pilot, lambda: "✗ the number of members is odd" in screen_text(pilot))
        await pilot.press("backspace", "3", "enter")
        await until(pilot, lambda: isinstance(pilot.app.screen, OperationScreen))
        await until(pilot, lambda: "+ statefulset.apps/zk" in screen_text(pilot))
