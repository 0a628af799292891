"""Runs command lines that change the simulated StatefulSet, as a script does."""

import json
import shlex
from dataclasses import dataclass
from typing import NamedTuple
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.helpers import FakeApplyClient
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.cli.commands import deploy, rollout
from zktui.cli.handlers.deploy import run_deploy
from zktui.cli.handlers.rollout import run_rollout
from zktui.cli.parser import build_parser
from zktui.config.settings import Settings
from zktui.operations.rollout.service import RolloutService
from zktui.util.errors import ZktuiError


class Outcome(NamedTuple):
    code: int
    out: str
    err: str

    def json(self):
        return json.loads(self.out)


@dataclass
class Terminal:
    monkeypatch: pytest.MonkeyPatch
    capsys: pytest.CaptureFixture[str]

    async def run(self, sim: RolloutSimulator, command: str, *, read_only: bool = False) -> Outcome:
        """Run `zktui rollout`, `set-resources` or `deploy`. An error is part of the outcome."""
        error_text = ""
        try:
            code = await self._dispatch(sim, shlex.split(command)[1:], read_only=read_only)
        except ZktuiError as error:
            code = error.exit_code
            error_text = f"{error.message}\n{error.hint}\n"
        output = self.capsys.readouterr()
        return Outcome(code, output.out, output.err + error_text)

    async def _dispatch(self, sim: RolloutSimulator, arguments: list[str], *, read_only: bool) -> int:
        args = build_parser().parse_args(arguments)
        clients = replace(sim.make_clients(), objects=FakeApplyClient(sim))
        session = Mock(rollouts=RolloutService(clients, read_only=read_only), settings=Settings())
        session.configure_mock(**{"context.namespace": "default", "context.name": "c"})
        if arguments[0] == "deploy":
            return await run_deploy(session, deploy.build_request(args))

        selection = AsyncMock(return_value=sim.make_ensemble())
        self.monkeypatch.setattr("zktui.cli.handlers.rollout.select_statefulset", selection)
        verb = args.verb if arguments[0] == "rollout" else arguments[0]
        return await run_rollout(session, rollout.build_request(args, verb))
