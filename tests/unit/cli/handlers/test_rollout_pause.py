"""`zktui rollout pause` patches exactly the StatefulSet that it read."""

from __future__ import annotations

from typing import Any, cast
from unittest.mock import Mock

from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.cli.commands.rollout import build_request
from zktui.cli.handlers import rollout
from zktui.cli.parser import build_parser
from zktui.operations.rollout.service import RolloutService
from zktui.session import Session


async def test_pause_patch_includes_statefulset_uid(monkeypatch: Any) -> None:
    world = RolloutSimulator()
    monkeypatch.setattr(rollout, "select_statefulset", _make_async_stub(world.make_ensemble()))
    session = cast(Session, Mock(rollouts=RolloutService(world.make_clients(), read_only=False)))
    request = build_request(build_parser().parse_args(["rollout", "pause", "zk"]), "pause")
    assert await rollout.run_rollout(session, request) == 0
    (patch,) = world.patches
    assert patch["metadata"]["uid"] == "sts-zk" and world.partition == 3


def _make_async_stub(value: object) -> Any:
    async def stub(*_: object) -> object:
        return value

    return stub
