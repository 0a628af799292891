"""Tests for deploying from the command palette: the form, the preview, blockers, and applying the objects."""

import dataclasses
from pathlib import Path
from typing import Any, cast

import pytest
from msgspec.structs import replace

from tests.ui.fakes import FakeWorld
from tests.ui.helpers import get_main_screen, read_screen, wait_for_paint, wait_until
from tests.ui.operations.driver import list_codes
from tests.unit.core.builders import make_statefulset
from tests.unit.operations.rollout import simulator
from zktui.core.interfaces import Rejection, Reply, StatusCause, Success
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.objects import Container, PodSpec, StatefulSet
from zktui.core.kube.unstructured import Unstructured, get_text
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.summary import CONFLICT_CODE, READ_ONLY_CODE
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.operations.deploy import DeployFormScreen, DeployOperation, parse_deploy_form
from zktui.tui.operations.operation_screen import OperationScreen

SPEC = DeploySpec("default", "zk", 3)


class FakeObjects:
    """An object client with no existing objects that records applied names. It rejects the PDB with `pdb_rejection`."""

    def __init__(self, pdb_rejection: Rejection | None = None) -> None:
        self.pdb_rejection = pdb_rejection
        self.applied: list[str] = []

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Unstructured]:
        return Rejection(404, "NotFound", "not found", 0.0)

    async def apply(
        self, resource: ApiResource, document: Unstructured, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Unstructured]:
        if self.pdb_rejection is not None and resource.plural == "poddisruptionbudgets":
            return self.pdb_rejection
        if not dry_run:
            self.applied.append(get_text(document, "metadata", "name"))
        return Success(document, 0.0)


@pytest.fixture
def session(tmp_path: Path) -> Session:
    return FakeWorld().make_session(tmp_path)


def make_operation(session: Session, spec: DeploySpec = SPEC) -> DeployOperation:
    assert session.rollouts is not None
    return DeployOperation(session.rollouts, spec)


def with_simulator(session: Session, api: FakeObjects) -> Session:
    """Return a session on a simulated cluster in which the StatefulSet `zk` becomes ready by itself."""
    clients = simulator.RolloutSimulator().make_clients()
    fields: dict[str, Any] = {"cluster": clients.cluster, "members": clients.members, "clock": clients.clock}
    return dataclasses.replace(session, objects=cast(Any, api), **fields)


async def test_preview_applies_nothing_and_execute_applies_all_objects(session: Session) -> None:
    api = FakeObjects()
    operation = make_operation(with_simulator(session, api))
    preview = await operation.prepare()
    assert preview.can_start
    assert api.applied == []
    lines: list[str] = []
    result = await operation.execute("", lambda event: lines.append(event.text))
    assert result.succeeded, result
    assert api.applied == ["zk-hs", "zk-cs", "zk-pdb", "zk-scripts", "zk"]
    assert lines[0] == "service/zk-hs created"
    assert "3/3" in result.text and "zk-2" in result.text


async def test_field_manager_conflict_blocks_deploy(session: Session) -> None:
    causes = (StatusCause("FieldManagerConflict", 'conflict with "somebody"', ".spec.maxUnavailable"),)
    api = FakeObjects(Rejection(409, "Conflict", "Apply failed", 0.0, causes))
    preview = await make_operation(with_simulator(session, api)).prepare()
    assert not preview.can_start
    assert list_codes(preview) == [CONFLICT_CODE]
    assert all(part in preview.review.blockers[0].text for part in ("zk-pdb", ".spec.maxUnavailable", "somebody"))


async def test_size_mismatch_and_read_only_mode_block_deploy(session: Session, tmp_path: Path) -> None:
    preview = await make_operation(with_simulator(session, FakeObjects()), replace(SPEC, members=5)).prepare()
    assert not preview.can_start
    assert list_codes(preview) == [CONFLICT_CODE] and "5" in preview.review.blockers[0].text
    read_only_session = FakeWorld().make_session(tmp_path / "closed", read_only=True)
    preview = await make_operation(with_simulator(read_only_session, FakeObjects())).prepare()
    assert (preview.can_start, list_codes(preview)) == (False, [READ_ONLY_CODE])


@pytest.mark.parametrize(
    ("field", "value", "expected"),
    [
        ("name", "Zoo!", "'Zoo!'"),
        ("members", "4", "odd"),
        ("members", "x", "odd"),
        ("size", "big", "'big'"),
        ("size", "10", "64 MiB"),
        ("class", "fast disk", "storageclass"),
        ("image", "zookeeper 3.9", "REGISTRY"),
    ],
)
def test_deploy_form_rejects_invalid_values(field: str, value: str, expected: str) -> None:
    defaults = {"name": "", "members": "", "size": "", "class": "", "image": ""}
    assert parse_deploy_form("default", defaults) == DeploySpec("default", "zk")
    error = parse_deploy_form("default", {**defaults, field: value})
    assert isinstance(error, str) and expected in error


async def test_non_zookeeper_statefulset_blocks_deploy(session: Session) -> None:
    class FakePostgresCluster:
        async def get_statefulset(self, namespace: str, name: str) -> Reply[StatefulSet]:
            template = PodSpec(containers=(Container("db", "postgres:17"),))
            return Success(
                make_statefulset(name, namespace=namespace, labels={}, template_labels={}, template=template), 0.0
            )

    postgres_session = dataclasses.replace(
        with_simulator(session, FakeObjects()), cluster=cast(Any, FakePostgresCluster())
    )
    preview = await make_operation(postgres_session).prepare()
    assert (preview.can_start, list_codes(preview)) == (False, [CONFLICT_CODE])


async def test_palette_opens_deploy_form_then_preview(session: Session) -> None:
    session = dataclasses.replace(session, objects=cast(Any, FakeObjects()))
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        commands = {c.title: c for c in get_main_screen(pilot).get_palette_commands()}
        commands["Deploy an ensemble"].callback()
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, DeployFormScreen))
        await pilot.press("tab", "4", "enter")
        await wait_until(pilot, lambda: "odd" in read_screen(pilot))
        await pilot.press("backspace", "3", "enter")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, OperationScreen))
        await wait_until(pilot, lambda: "+ statefulset.apps/zk" in read_screen(pilot))
