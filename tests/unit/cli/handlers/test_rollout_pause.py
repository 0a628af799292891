"""`zktui rollout pause` holds the very StatefulSet that it has read."""

from __future__ import annotations

from typing import Any, cast
from unittest.mock import Mock

from tests.unit.operations.rollout.simulator import World
from zktui.cli.commands.rollout import build_request
from zktui.cli.handlers import rollout
from zktui.cli.parser import build_parser
from zktui.operations.rollout.service import RolloutService
from zktui.session import Session


async def test_the_patch_names_its_uid(monkeypatch: Any) -> None:
    world = World()
    monkeypatch.setattr(rollout, "select_statefulset", _answers(world.ensemble()))
    session = cast(Session, Mock(workloads=RolloutService(world.ports(), read_only=False)))
    request = build_request(build_parser().parse_args(["rollout", "pause", "zk"]), "pause")
    assert await rollout.run_rollout(session, request) == 0
    (patch,) = world.patches
    assert patch["metadata"]["uid"] == "sts-zk" and world.partition == 3


def _answers(value: object) -> Any:
    async def answer(*_: object) -> object:
        return value

    return answer
