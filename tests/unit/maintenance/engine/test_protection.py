"""--until rebooted keeps autoscalers away from a node only while the node has to come back."""

import json
import shlex

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    REBOOT,
    advance_time,
    is_cordoned,
    make_work_harness,
    resume_by_id,
    wait_for_command,
)
from zktui.core.interfaces import Rejection
from zktui.maintenance.model.options import Hold, HoldKind, Until
from zktui.maintenance.model.run import CommandKind, RunCommand, RunStatus

pytestmark = pytest.mark.slow

SCALE_DOWN, DISRUPT = "cluster-autoscaler.kubernetes.io/scale-down-disabled", "karpenter.sh/do-not-disrupt"
OWN = {DISRUPT: "true"}
"""An annotation that the user has set, and that must survive."""
PROTECTED = {SCALE_DOWN: "true", DISRUPT: "true", "zktui/kept": json.dumps({SCALE_DOWN: None, DISRUPT: "true"})}


async def start_reboot(tmp_path, options=REBOOT, annotations=OWN, **script):
    harness = make_work_harness(tmp_path, **script)
    harness.world.nodes["node-4"].annotations.update(annotations)
    engine = await start_run(harness, ("node-4",), options)
    await wait_for_command(harness)
    return harness, engine


def get_annotations(harness):
    return {key: value for key, value in harness.world.nodes["node-4"].annotations.items() if key != "zktui/run"}


@pytest.mark.smoke
@pytest.mark.parametrize("before", [OWN, PROTECTED], ids=["untouched", "left by another run"])
async def test_node_is_protected_during_its_reboot_and_restored_after_it(tmp_path, before):
    harness, _ = await start_reboot(tmp_path, annotations=before)
    assert get_annotations(harness) == PROTECTED
    await wait_for_run_end(harness)
    assert get_annotations(harness) == OWN


@pytest.mark.parametrize("hold", [Hold(), Hold(HoldKind.LEAVE)])
@pytest.mark.parametrize("keep_node", [False, True])
async def test_only_keep_node_outlasts_the_verified_reboot(tmp_path, hold, keep_node):
    harness, _ = await start_reboot(tmp_path, replace(REBOOT, hold=hold, keep_node=keep_node))
    await advance_time(harness, 60)
    assert is_cordoned(harness, "node-4")
    assert get_annotations(harness) == (PROTECTED if keep_node else OWN)


@pytest.mark.parametrize("ending", ["abort", "timeout"])
async def test_protection_ends_with_the_run_and_returns_with_its_resume(tmp_path, ending):
    harness, engine = await start_reboot(tmp_path, replace(REBOOT, hold_timeout=60), reboots=False)
    if ending == "abort":
        engine.send_command(RunCommand(CommandKind.ABORT))
    run = await wait_for_run_end(harness)
    assert (get_annotations(harness), run.cordoned, harness.world.leases["default"].holder) == (OWN, ("node-4",), "")
    await resume_by_id(harness, run.id)
    await advance_time(harness, 5)
    assert get_annotations(harness) == PROTECTED


async def test_run_that_has_lost_its_lease_leaves_the_protection_alone(tmp_path):
    harness, engine = await start_reboot(tmp_path, reboots=False)
    await advance_time(harness, 5)
    harness.world.put_lease(replace(harness.world.leases["default"], holder="bob@desk (other)"), create=False)
    engine.send_command(RunCommand(CommandKind.ABORT))
    await wait_for_run_end(harness)
    assert get_annotations(harness) == PROTECTED


async def test_rejected_removal_is_tried_once_and_names_the_command(tmp_path):
    harness, engine = await start_reboot(tmp_path, reboots=False)
    harness.world.annotate = lambda *_: Rejection(500, "InternalError", "etcd is down", 0.0)
    engine.send_command(RunCommand(CommandKind.ABORT))
    assert (await wait_for_run_end(harness)).status is RunStatus.ABORTED
    (warning,) = (event for event in engine.journal.events if event.code == "protection-failed")
    assert warning.text.endswith(f"nodes node-4 zktui/kept- {SCALE_DOWN}- {DISRUPT}=true")
    assert harness.cluster.calls.count("annotate node-4") == 1


async def test_killed_run_suggests_restoring_the_annotations_and_a_replacement_ends_the_protection(tmp_path):
    harness, engine = await start_reboot(tmp_path, reboots=False)
    await harness.run_until_complete(harness.service.detach())
    (run,) = await harness.run_until_complete(harness.service.list_unfinished())
    (command,) = (shlex.split(line) for line in run.manual_commands if " annotate " in line)
    assert command[-3:] == ["zktui/kept-", f"{SCALE_DOWN}-", f"{DISRUPT}=true"]
    await resume_by_id(harness, engine.run.id, until=Until.REPLACED)
    await advance_time(harness, 5)
    assert get_annotations(harness) == OWN
