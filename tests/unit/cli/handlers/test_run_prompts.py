"""A headless run explains how to continue whenever it pauses."""

import asyncio

import pytest

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.plan_helpers import AUTOSCALER_TAINT
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.cli.handlers import run_prompts
from zktui.safety.lease.run_header import RunStatus


@pytest.fixture
async def paused_run(tmp_path):
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-2",))
    harness.world.nodes["node-3"].taints = (AUTOSCALER_TAINT,)
    await harness.clock.advance_until(lambda: engine.run.status is RunStatus.PAUSED)
    assert engine.run.reason_code == "disruption"
    harness.world.nodes["node-3"].taints = ()
    prompt_task = asyncio.create_task(run_prompts.prompt_user(engine))
    yield harness, engine
    prompt_task.cancel()
    await asyncio.wait({prompt_task})
    await harness.run_until_complete(harness.service.detach())


@pytest.fixture
def input_lines(monkeypatch):
    lines = asyncio.Queue()
    monkeypatch.setattr(run_prompts, "is_interactive", lambda: True)
    monkeypatch.setattr(run_prompts, "read_line", lines.get)
    return lines


async def test_paused_run_resumes_only_when_resume_is_typed(input_lines, capsys, paused_run):
    harness, engine = paused_run
    input_lines.put_nowait("")
    await harness.run_until_complete(harness.clock.sleep(5))
    assert engine.run.status is RunStatus.PAUSED
    assert run_prompts.find_prompt(engine.run).text in capsys.readouterr().out
    input_lines.put_nowait("resume")
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_paused_run_without_terminal_prints_instructions_once(capsys, paused_run):
    harness, _ = paused_run
    await harness.run_until_complete(harness.clock.sleep(5))
    assert capsys.readouterr().err.count("SIGTERM") == 1
