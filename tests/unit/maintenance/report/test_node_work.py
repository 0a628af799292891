"""The report proves what happened to each drained node."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import REBOOT, REPLACE, make_work_harness, wait_for_command
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.report.archive import list_runs
from zktui.maintenance.report.as_json import encode_report
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import build_report
from zktui.safety.journal.event import JournalEvent


def read_evidence(state_dir):
    (run,) = list_runs(state_dir)
    return encode_report(run.report)["nodes"][0]["maintenance"], to_markdown(run.report)


async def test_reboot_is_recorded_across_a_resume(tmp_path):
    harness = make_work_harness(tmp_path, code=255)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.UNCORDON))
    await harness.run_until_complete(harness.service.detach())
    (unfinished,) = await harness.run_until_complete(harness.service.list_unfinished())
    await harness.run_until_complete(harness.service.resume(unfinished))
    await wait_for_run_end(harness)
    evidence, markdown = read_evidence(tmp_path)
    assert evidence.pop("heartbeatAge") < 1
    checks = {check["check"]: check["status"] for check in evidence.pop("checks")}
    assert checks == dict.fromkeys(("volumes", "agents", "workloads"), "passed")
    assert evidence == {
        "outcome": "completed",
        "exec": {"attempts": 1, "status": "failed", "exitCode": 255},
        "ready": True,
        "deleted": False,
        "bootIdChanged": True,
        "before": {"bootId": "boot-1", "kernelVersion": "6.1.0-1", "kubeletVersion": "v1.37.2"},
        "after": {"bootId": "boot-2", "kernelVersion": "6.1.0-2", "kubeletVersion": "v1.37.2"},
    }
    assert "6.1.0-1 → 6.1.0-2" in markdown and "hunter2" not in markdown


async def test_node_that_never_returns(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    await start_run(harness, ("node-4",), replace(REBOOT, hold_timeout=60.0))
    await wait_for_command(harness)
    node = harness.world.nodes["node-4"]
    node.ready, node.powered_off_at = False, harness.clock.now()
    await wait_for_run_end(harness)
    evidence, _ = read_evidence(tmp_path)
    assert (evidence["outcome"], evidence["ready"], evidence["bootIdChanged"]) == (None, False, False)


async def test_replaced_node_has_no_values_after(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    await start_run(harness, ("node-4",), REPLACE)
    await wait_for_command(harness)
    harness.world.delete_node("node-4", replaced=True)
    await wait_for_run_end(harness)
    evidence, _ = read_evidence(tmp_path)
    assert (evidence["outcome"], evidence["deleted"], evidence["after"]) == ("completed", True, None)


@pytest.mark.parametrize("seconds", [0.0, 20.0])
async def test_plain_hold_is_recorded_too(tmp_path, seconds):
    harness = make_work_harness(tmp_path)
    harness.clock.call_later(10.0, lambda: harness.world.boot_node("node-4"))
    await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, seconds)))
    await wait_for_run_end(harness)
    evidence, _ = read_evidence(tmp_path)
    assert (evidence["bootIdChanged"], evidence["exec"]) == (True, None) if seconds else evidence is None


@pytest.mark.parametrize("value", [None, "x", 1.5, [], {"bootId": 3}])
def test_damaged_events_still_give_a_report(value):
    keys = ("attempt", "status", "exitCode", "outcome", "before", "after", "ready", "gone", "heartbeatAge")
    kinds = ("hold", "exec", "exec-end", "node", "work")
    events = [JournalEvent(1, 1.0, kind, "", "node-1", data=dict.fromkeys(keys, value)) for kind in kinds]
    assert "node-1: command" in to_markdown(build_report(events))
