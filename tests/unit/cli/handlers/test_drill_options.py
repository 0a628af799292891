"""--plan, --accept-outage and --spare of `zktui drill`, on a simulated ensemble."""

import json
import math
from unittest.mock import AsyncMock, Mock

import pytest

from tests.unit.operations.drills.fakes import DrillHarness
from tests.unit.operations.drills.storage_runs import interrupt_drill
from zktui.cli.commands import drill as command
from zktui.cli.handlers import drill as handler
from zktui.cli.parser import build_parser
from zktui.config.settings import Settings
from zktui.core.interfaces import Rejection
from zktui.util.errors import BlockedError


@pytest.fixture
def run(monkeypatch):
    """Return a function that runs `zktui drill` with these arguments, and returns its exit code."""

    async def run_drill(harness, arguments):
        settings = Settings(read_only=harness.drills.read_only)
        session = Mock(settings=settings, drills=harness.drills)
        view = Mock(ensemble=harness.world.get_ensemble())
        monkeypatch.setattr(handler, "sync_or_warn", AsyncMock())
        monkeypatch.setattr(handler, "select_ensemble", AsyncMock(return_value=view))
        monkeypatch.setattr(handler, "is_selected", lambda *_: True)
        monkeypatch.setattr(command, "run_with_session", lambda _, work: work(session))
        args = build_parser().parse_args(["drill", *arguments.split()])
        return await harness.wait_for(command.run(args, settings))

    return run_drill


def crash_follower(harness):
    harness.world.crash(harness.world.find_pod(harness.follower), math.inf)
    harness.world.advance(harness.clock.now())


def was_killed(harness):
    return any(program == "kill" for _, program, *_ in harness.executor.commands)


def assert_unchanged(harness):
    assert not was_killed(harness)
    assert (harness.objects.changes, harness.world.leases, harness.write_checker.znodes) == ([], {}, {})
    assert not (harness.state_dir / "drills").exists()


@pytest.mark.parametrize("read_only", [False, True])
@pytest.mark.parametrize("drill", ["process zk-0", "storage", "storage --cascade background --accept-outage"])
async def test_clear_plan_exits_with_0_and_changes_nothing(tmp_path, run, capsys, drill, read_only):
    harness = DrillHarness(tmp_path, read_only=read_only)
    assert await run(harness, f"{drill} --plan --yes -o jsonl") == 0

    plan = json.loads(capsys.readouterr().out)
    assert (plan["kind"], plan["namespace"], plan["name"]) == ("DrillPlan", "default", "zk")
    assert (plan["go"], plan["blockers"], plan["unacknowledged"]) == (True, [], [])
    assert_unchanged(harness)


@pytest.mark.parametrize("drill", ["process zk-0", "storage"])
async def test_read_only_mode_refuses_the_drill_itself(tmp_path, run, drill):
    harness = DrillHarness(tmp_path, read_only=True)
    with pytest.raises(BlockedError, match="--plan"):
        await run(harness, f"{drill} --yes")
    assert_unchanged(harness)


@pytest.mark.parametrize(("drill", "code"), [("process {leader}", "too-few-voters"), ("storage", "degraded")])
async def test_blocked_plan_exits_with_3_and_names_the_member_that_is_down(tmp_path, run, capsys, drill, code):
    harness = DrillHarness(tmp_path)
    crash_follower(harness)
    arguments = f"{drill.format(leader=harness.leader)} --plan"
    assert await run(harness, arguments) == 3
    assert harness.follower in capsys.readouterr().out

    assert await run(harness, f"{arguments} -o jsonl") == 3
    plan = json.loads(capsys.readouterr().out)
    assert (plan["go"], [blocker["code"] for blocker in plan["blockers"]]) == (False, [code])


async def test_plan_exits_with_4_if_only_a_permission_is_missing(tmp_path, run):
    harness = DrillHarness(tmp_path)
    harness.executor.run = AsyncMock(return_value=Rejection(403, "Forbidden", "pods/exec is forbidden", 0.0))
    assert await run(harness, "process zk-0 --plan") == 4


async def test_plan_of_a_cascading_drill_asks_for_the_outage(tmp_path, run, capsys):
    assert await run(DrillHarness(tmp_path), "storage --cascade background --plan -o jsonl") == 3
    captured = capsys.readouterr()
    assert json.loads(captured.out)["unacknowledged"] == ["outage"]
    assert "--accept-outage" in captured.err


async def test_plan_does_not_finish_an_interrupted_drill(tmp_path, run):
    harness = DrillHarness(tmp_path)
    unfinished = await interrupt_drill(harness, "deleted")
    assert await run(harness, "storage --finish --plan") == 0
    assert (harness.cluster.statefulset_uid, harness.drills.list_unfinished()) == ("", (unfinished,))


async def test_only_voter_is_killed_once_the_outage_is_accepted(tmp_path, run):
    harness = DrillHarness(tmp_path, replicas=1)
    with pytest.raises(BlockedError, match="--accept-outage"):
        await run(harness, "process zk-0 --yes")
    assert_unchanged(harness)

    assert await run(harness, "process zk-0 --yes --accept-outage") == 0
    assert was_killed(harness)


async def test_accepted_outage_does_not_cover_a_member_that_is_down(tmp_path, run):
    harness = DrillHarness(tmp_path)
    crash_follower(harness)
    with pytest.raises(BlockedError):
        await run(harness, f"process {harness.leader} --yes --accept-outage")
    assert_unchanged(harness)


async def test_four_of_five_voters_need_a_spare_of_0(tmp_path, run):
    harness = DrillHarness(tmp_path, replicas=5)
    crash_follower(harness)
    arguments = f"process {harness.leader} --yes"
    with pytest.raises(BlockedError, match="--spare 0"):
        await run(harness, arguments)
    assert_unchanged(harness)

    assert await run(harness, f"{arguments} --spare 0") == 0
    assert was_killed(harness)
