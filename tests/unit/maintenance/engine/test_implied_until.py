"""What a run waits for if its command reboots the node, and --until is not given."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    EXEC,
    advance_time,
    is_cordoned,
    list_started,
    make_work_harness,
    read_record,
    resume_by_id,
    wait_for_choices,
    wait_for_command,
)
from zktui.cli.handlers.maintain import format_plan
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.options import ExecCommand, OptionChanges, Until
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import PlanBlockedError, RunStartError

DELAYED = ExecCommand("ssh {node} sudo shutdown -r +1")
CONDITIONAL = ExecCommand("ssh {node} 'needs-restarting -r || sudo reboot'")


async def review(harness, **options):
    return await harness.run_until_complete(harness.service.review(("node-4",), replace(EXEC, **options)))


async def interrupt_command(harness, **options):
    engine = await start_run(harness, ("node-4",), replace(EXEC, **options))
    await wait_for_command(harness)
    await advance_time(harness, 5)
    await harness.run_until_complete(harness.service.detach())
    return engine.run.id


async def test_node_stays_cordoned_until_its_delayed_reboot(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    plan = await review(harness, exec=DELAYED)
    assert "implies --until rebooted" in format_plan(plan)

    harness.service.start(plan)
    await advance_time(harness, 90)
    assert is_cordoned(harness, "node-4") and read_record(harness)["options"]["until"] == "rebooted"
    harness.world.boot_node("node-4")
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("command", [DELAYED, CONDITIONAL], ids=["delayed", "conditional"])
async def test_until_exited_waits_only_for_the_command(tmp_path, command):
    harness = make_work_harness(tmp_path, reboots=False)
    plan = await review(harness, exec=command, until=Until.EXITED)
    assert not any("until" in finding.code for finding in plan.findings)
    harness.service.start(plan)
    assert (await wait_for_run_end(harness, timeout=90)).status is RunStatus.DONE


async def test_until_exited_does_not_excuse_a_failed_command(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False, code=255)
    engine = await start_run(harness, ("node-4",), replace(EXEC, exec=DELAYED, until=Until.EXITED))
    assert (await wait_for_choices(harness, engine)).problem


@pytest.mark.parametrize(
    ("options", "code"),
    [({"exec": CONDITIONAL}, "until-required"), ({"exec": None, "until": Until.EXITED}, "until-without-exec")],
)
async def test_run_does_not_start_without_a_fitting_until(tmp_path, options, code):
    harness = make_work_harness(tmp_path)
    plan = await review(harness, **options)
    assert [stop.code for stop in plan.stops] == [code]
    with pytest.raises(PlanBlockedError):
        harness.service.start(plan)


@pytest.mark.parametrize(
    ("stored", "until", "given", "expected"),
    [
        (EXEC.exec, None, DELAYED, Until.REBOOTED),
        (ExecCommand(), None, DELAYED, Until.REBOOTED),
        (EXEC.exec, Until.EXITED, DELAYED, Until.EXITED),
        (DELAYED, None, None, None),
        (DELAYED, None, DELAYED, None),
    ],
    ids=["new command", "other machine", "chosen", "earlier release", "earlier release, same command"],
)
def test_only_a_new_command_implies_until_in_a_resume(stored, until, given, expected):
    assert OptionChanges(exec=given).apply(replace(EXEC, exec=stored, until=until)).until is expected


async def test_resume_with_a_conditional_reboot_asks_for_until(tmp_path):
    harness = make_work_harness(tmp_path, seconds=60)
    run_id = await interrupt_command(harness)
    with pytest.raises(RunStartError) as raised:
        await resume_by_id(harness, run_id, exec=CONDITIONAL)
    assert "--until" in raised.value.hint

    await resume_by_id(harness, run_id, exec=CONDITIONAL, until=Until.EXITED)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_resume_with_until_exited_does_not_repeat_a_command_that_a_reboot_may_have_cut_off(tmp_path):
    harness = make_work_harness(tmp_path, code=255)
    run_id = await interrupt_command(harness, exec=DELAYED)
    engine = await resume_by_id(harness, run_id, until=Until.EXITED)
    await advance_time(harness, 60)
    assert (engine.run.node.work.result.status, list_started(harness)) == (ExecStatus.UNKNOWN, ["node-4"])
