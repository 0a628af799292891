"""Tests for what a run prints by default, and for its short report."""

import math
from functools import partial

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run
from tests.unit.maintenance.engine.work_helpers import REBOOT, advance_time, make_work_harness, wait_for_choices
from zktui.cli.handlers import run_follower
from zktui.cli.handlers.output import ProgressPrinter, warn
from zktui.cli.handlers.run_prompts import find_prompt
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import build_report
from zktui.util import terminal


@pytest.fixture
def follow(monkeypatch, capsys):
    async def follow(harness, engine, *, verbose=False):
        """Return the lines that the run prints into a pipe, without their times. Those of waits start with "…"."""
        monkeypatch.setattr(run_follower, "ProgressPrinter", partial(ProgressPrinter, harness.clock.now))
        await harness.run_until_complete(run_follower.RunFollower(engine, jsonl=False, verbose=verbose).follow(), 3000)
        progress = capsys.readouterr().out.partition("\n\n")[0]
        return ["…" * line.startswith(" ") + line[10:] for line in progress.splitlines() if " | " not in line]

    return follow


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
async def test_healthy_reboot_prints_each_action_and_result_once(tmp_path, follow, seed):
    harness = make_work_harness(tmp_path, seed=seed)
    engine = await start_run(harness, tuple(harness.world.nodes), REBOOT)
    lines = await follow(harness, engine)
    evictions = len(harness.world.evicted)
    expected = {"Starting": 4, " cordoned": 4, "Evicting": evictions, "rejoined": 3, "Leader changed": 1}
    expected |= {"command": 4, "reboot": 4, "uncordoned": 4}
    assert {word: sum(word in line for line in lines) for word in expected} == expected
    assert len(lines) == sum(expected.values())
    assert all("PDB allows" in line for line in lines if line.startswith(("Evicting zk", "zk-")))
    report = to_markdown(build_report(engine.journal.events), verbose=False)
    assert report.count("\n") <= 45
    assert (report.count("| rebooted |"), report.count("Sessions expired")) == (4, 1)


@pytest.mark.parametrize(
    ("changes", "is_announced"),
    [
        pytest.param({"exec": None}, True, id="someone else reboots it"),
        pytest.param({"exec": None, "until": None, "hold": Hold(HoldKind.SECONDS, 9)}, True, id="timed hold"),
        pytest.param({"exec": None, "until": None}, False, id="only a drain"),
    ],
)
async def test_node_is_announced_as_ready_if_someone_waits_for_it(tmp_path, follow, changes, is_announced):
    harness = make_work_harness(tmp_path)
    lines = await follow(harness, await start_run(harness, ("node-4",), replace(REBOOT, hold_timeout=60, **changes)))
    assert any("ready for maintenance" in line for line in lines) == is_announced
    assert ("node-4 drained" in lines) != is_announced


async def test_verbose_has_the_steps_but_no_check_of_nothing(tmp_path, follow):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-1",), REBOOT)
    text = "\n".join(await follow(harness, engine, verbose=True))
    assert all(step in text for step in ("Acquiring", "accepted", "agents passed", "…Waiting for node-1"))
    assert "volumes" not in text
    assert any(event.data.get("check") == "volumes" for event in engine.journal.events)


@pytest.mark.slow
async def test_reboot_that_never_comes_is_printed_rarely(tmp_path, follow):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, ("node-1",), replace(REBOOT, hold_timeout=700))
    waits = [line for line in await follow(harness, engine) if line.startswith("…")]
    assert waits == ["…Waiting for node-1 to reboot: its boot ID has not changed"] * 2
    report = to_markdown(build_report(engine.journal.events), verbose=False)
    assert "| node-1 | drained, cordoned |" in report and "boot ID unchanged" in report


@pytest.mark.slow
async def test_blocked_eviction_is_printed_once_with_its_remedy(tmp_path, follow):
    harness = make_work_harness(tmp_path, spare_nodes=0, ordered=False)
    harness.world.nodes["node-2"].unschedulable = True
    harness.world.delete_pod(harness.world.find_pod("zk-1"))
    await advance_time(harness, 10)
    lines = await follow(harness, await start_run(harness, ("node-3",), replace(REBOOT, timeout=100)))
    assert lines.count("…Waiting to evict zk-2.") == 1
    assert any("→" in line and "node-2" in line for line in lines)


@pytest.mark.slow
async def test_lasting_loss_of_quorum_and_its_end_are_printed(tmp_path, follow):
    harness = make_work_harness(tmp_path, seconds=200, reboots=False)
    engine = await start_run(harness, ("node-4",), replace(REBOOT, until=None))
    await harness.clock.advance_until(lambda: engine.run.has_running_command)
    for node in ("node-1", "node-2"):
        harness.world.kubectl_cordon(node)
        harness.clock.call_later(30, partial(harness.world.kubectl_cordon, node, unschedulable=False))
    for name in ("zk-0", "zk-1"):
        harness.world.delete_pod(harness.world.find_pod(name))
    states = [line.partition(" ")[0] for line in await follow(harness, engine) if "/3 up" in line]
    assert states in (["No", "2/3"], ["No", "3/3"])


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("reboots", [True, False])
async def test_cut_ssh_connection_prompts_only_if_the_node_stays_up(tmp_path, follow, reboots):
    harness = make_work_harness(tmp_path, code=255, reboots=reboots)
    engine = await start_run(harness, ("node-4",), replace(REBOOT, hold_timeout=100))
    await wait_for_choices(harness, engine)
    prompt = find_prompt(engine.run)
    assert not prompt.text and "retry" in prompt.answers
    assert any("still up" in line for line in await follow(harness, engine)) != reboots


def test_updating_line_fits_the_terminal_and_is_erased_by_any_output(monkeypatch, capsys):
    monkeypatch.setattr(terminal, "get_status_width", lambda _: 20)
    printer = ProgressPrinter(lambda: 0.0)
    for text in ("short", "short", "\x1b" + "漢" * 30):
        printer.show_wait([text], "topic", math.inf)
    warn("stop")
    assert capsys.readouterr().out.split("\r\x1b[K") == ["      0s  short", "      0s  ␛漢漢漢漢…", ""]
