"""What the commands print on a color terminal, and that pipes and NO_COLOR get none of it."""

import pytest

from tests.ui.fakes import FakeWorld
from tests.unit.cli.terminals import (
    GREEN,
    RED,
    VIOLET,
    YELLOW,
    list_colored,
    measure_longest_line,
    strip_colors,
    use_terminal,
)
from tests.unit.maintenance.engine.helpers import start_run
from tests.unit.maintenance.engine.work_helpers import REBOOT, make_work_harness
from tests.unit.maintenance.plan_helpers import make_drain_plan, make_world
from zktui.cli.handlers.maintain import format_plan
from zktui.cli.handlers.run_follower import RunFollower
from zktui.cli.handlers.runs import RunsRequest, show_runs
from zktui.cli.handlers.status import run_status


async def test_status_colors_the_quorum_and_the_roles(tmp_path, capsys, monkeypatch):
    world = FakeWorld()
    world.set_ensemble()

    async def print_status():
        await run_status(world.make_session(tmp_path))
        return capsys.readouterr().out

    piped = await print_status()
    use_terminal(monkeypatch, columns=50)
    styled = await print_status()
    monkeypatch.setenv("NO_COLOR", "1")

    assert await print_status() == piped
    assert "\x1b" not in piped
    assert list_colored(styled, VIOLET) == ["leader"]
    assert list_colored(styled, GREEN)[0].startswith("Quorum")
    assert measure_longest_line(styled) <= 50 < measure_longest_line(piped)


@pytest.mark.parametrize(("node", "color"), [("node-1", YELLOW), ("node-9", RED)])
def test_plan_starts_with_its_verdict_in_color(node, color):
    plan = make_drain_plan(make_world(), (node,))
    styled = format_plan(plan, width=60, styled=True)
    assert list_colored(styled, color)[0] == format_plan(plan).split("\n")[0]
    assert measure_longest_line(styled) <= 60


async def test_run_and_its_report_are_colored_and_wrapped(tmp_path, capsys, monkeypatch):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-2",), REBOOT)
    use_terminal(monkeypatch, columns=50)
    monkeypatch.setattr("zktui.util.terminal.get_status_width", lambda _: 0)

    await harness.run_until_complete(RunFollower(engine, jsonl=False).follow(), 3000)
    progress = capsys.readouterr().out
    assert any("rejoined" in words for words in list_colored(progress, GREEN))
    assert list_colored(progress, GREEN)[-1] in engine.outcome.headline
    assert measure_longest_line(progress) <= 50

    state_dir = engine.journal.path.parents[1]
    show_runs(state_dir, RunsRequest("last"))
    report = capsys.readouterr().out
    assert "Summary" in strip_colors(report).splitlines()
    assert measure_longest_line(report) <= 50

    monkeypatch.setenv("NO_COLOR", "1")
    show_runs(state_dir, RunsRequest("last"))
    assert "## Summary" in capsys.readouterr().out.splitlines()
