"""`zktui rollout pause` and `resume` on a simulated cluster."""

import json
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


async def test_resume_without_update_prints_json_document(monkeypatch: Any, capsys: Any) -> None:
    world = RolloutSimulator()
    monkeypatch.setattr(rollout, "select_statefulset", _make_async_stub(world.make_ensemble()))
    session = cast(Session, Mock(rollouts=RolloutService(world.make_clients(), read_only=False)))
    request = build_request(build_parser().parse_args(["rollout", "resume", "zk", "-o", "json"]), "resume")
    assert await rollout.run_rollout(session, request) == 0
    document = json.loads(capsys.readouterr().out)
    assert (document["kind"], document["status"], document["replaced"]) == ("Rollout", "done", [])
    assert not world.patches


def _make_async_stub(value: object) -> Any:
    async def stub(*_: object) -> object:
        return value

    return stub
