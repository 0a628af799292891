"""A run without a screen says how to continue whenever it pauses."""

import asyncio

import pytest

from tests.unit.maintenance.engine.test_runner import begun, ended
from tests.unit.maintenance.planner.test_verdict import AUTOSCALER
from tests.unit.maintenance.sim.fakes import bench
from zktui.cli.handlers import run_prompts
from zktui.maintenance.model.run import RunStatus


@pytest.fixture
async def paused(tmp_path):
    table = bench(tmp_path)
    engine = await begun(table, ("node-2",))
    table.world.nodes["node-3"].taints = (AUTOSCALER,)
    await table.clock.until(lambda: engine.run.status is RunStatus.PAUSED)
    assert engine.run.message.endswith("Resume when that disruption is over")
    table.world.nodes["node-3"].taints = ()
    prompting = asyncio.create_task(run_prompts.prompt_user(engine))
    yield table, engine
    prompting.cancel()
    await asyncio.wait({prompting})
    await table.finish(table.desk.detach())


@pytest.fixture
def terminal(monkeypatch):
    lines = asyncio.Queue()
    monkeypatch.setattr(run_prompts, "is_interactive", lambda: True)
    monkeypatch.setattr(run_prompts, "read_line", lines.get)
    return lines


async def test_at_a_terminal_only_the_word_resumes(terminal, capsys, paused):
    table, engine = paused
    terminal.put_nowait("")
    await table.finish(table.clock.sleep(5))
    assert engine.run.status is RunStatus.PAUSED
    assert "Type resume to continue" in capsys.readouterr().out
    terminal.put_nowait("resume")
    assert (await ended(table)).status is RunStatus.DONE


async def test_without_a_terminal_it_says_what_to_run(capsys, paused):
    table, _ = paused
    await table.finish(table.clock.sleep(5))
    assert capsys.readouterr().err.count("Stop it (SIGTERM), then run the same command again") == 1
