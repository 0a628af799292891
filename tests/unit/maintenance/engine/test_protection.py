"""A run keeps autoscalers away from the nodes that it has cordoned, and afterwards only where a member is bound."""

import json
import shlex

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, list_advice, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    REBOOT,
    REPLACE,
    advance_time,
    is_cordoned,
    make_work_harness,
    resume_by_id,
    wait_for_command,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from zktui.core.interfaces import Rejection
from zktui.maintenance.model.options import Hold, HoldKind, Until
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.report.model import build_report
from zktui.safety.lease.run_header import RunStatus

pytestmark = pytest.mark.slow

SCALE_DOWN, DISRUPT = "cluster-autoscaler.kubernetes.io/scale-down-disabled", "karpenter.sh/do-not-disrupt"
OWN = {DISRUPT: "true"}
"""An annotation that the user has set, and that must survive."""
PROTECTED = {SCALE_DOWN: "true", DISRUPT: "true", "zktui/kept": json.dumps({SCALE_DOWN: None, DISRUPT: "true"})}
REMOVAL = f"kubectl annotate --overwrite nodes node-1 zktui/kept- {SCALE_DOWN}- {DISRUPT}=true"
HELD = replace(FAST_OPTIONS, hold=Hold(), acknowledged=frozenset({"no-landing"}))


async def hold_member_node(tmp_path, options=HELD, **world):
    """Hold node-1, which has a member."""
    harness = make_work_harness(tmp_path, **world)
    harness.world.nodes["node-1"].annotations.update(OWN)
    engine = await start_run(harness, ("node-1",), options)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    return harness, engine


async def abort(harness, engine):
    engine.send_command(RunCommand(CommandKind.ABORT))
    return await wait_for_run_end(harness)


async def discard(harness):
    (run,) = await harness.run_until_complete(harness.service.list_unfinished())
    await harness.run_until_complete(harness.service.abandon(run))
    return await wait_for_run_end(harness)


async def start_reboot(tmp_path, options=REBOOT, annotations=OWN, **script):
    harness = make_work_harness(tmp_path, **script)
    harness.world.nodes["node-4"].annotations.update(annotations)
    engine = await start_run(harness, ("node-4",), options)
    await wait_for_command(harness)
    return harness, engine


def get_annotations(harness, node="node-4"):
    return {key: value for key, value in harness.world.nodes[node].annotations.items() if key != "zktui/run"}


async def test_ordinary_run_protects_its_node_without_a_word_or_a_further_request(tmp_path):
    harness, engine = await hold_member_node(tmp_path)
    assert get_annotations(harness, "node-1") == PROTECTED
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    run = await wait_for_run_end(harness)
    assert (run.status, get_annotations(harness, "node-1"), list_advice(run)) == (RunStatus.DONE, OWN, [])
    assert "annotate node-1" not in harness.cluster.calls
    assert not any("autoscaler" in event.text for event in engine.journal.events)


@pytest.mark.parametrize(("keep_node", "expected"), [(None, OWN), (True, PROTECTED)])
async def test_node_that_is_to_be_replaced_is_protected_only_on_request(tmp_path, keep_node, expected):
    harness, _ = await start_reboot(tmp_path, replace(REPLACE, keep_node=keep_node), reboots=False)
    assert get_annotations(harness) == expected


async def test_no_keep_node_protects_nothing(tmp_path):
    harness, engine = await hold_member_node(tmp_path, replace(HELD, keep_node=False), local_volumes=True)
    assert get_annotations(harness, "node-1") == OWN
    await abort(harness, engine)
    assert get_annotations(harness, "node-1") == OWN


@pytest.mark.parametrize("ending", ["abort", "leave", "discard"])
@pytest.mark.parametrize("is_bound", [False, True])
async def test_node_that_is_left_cordoned_stays_protected_only_for_a_bound_member(tmp_path, ending, is_bound):
    harness, engine = await hold_member_node(tmp_path, local_volumes=is_bound)
    if ending == "abort":
        await abort(harness, engine)
    else:
        await harness.run_until_complete(harness.service.detach())
        assert REMOVAL in list_advice(engine.run)
    if ending == "discard":
        await discard(harness)
    elif ending == "leave":
        await resume_by_id(harness, engine.run.id, hold=Hold(HoldKind.LEAVE))
    run = await wait_for_run_end(harness)

    assert is_cordoned(harness, "node-1")
    assert get_annotations(harness, "node-1") == (PROTECTED if is_bound else OWN)
    assert (REMOVAL in list_advice(run)) is is_bound
    events = harness.service.engine.journal.events
    assert [event.code for event in events].count("protection-kept") == is_bound
    assert build_report(events).outcome.protected == run.outcome.protected


async def test_member_that_is_bound_to_another_node_keeps_no_protection(tmp_path):
    harness, engine = await start_reboot(tmp_path, reboots=False, local_volumes=True)
    harness.world.kubectl_cordon("node-1")
    harness.world.delete_pod(harness.world.find_pod("zk-0"))
    await advance_time(harness, 40)
    assert not harness.world.find_pod("zk-0").node
    await abort(harness, engine)
    assert get_annotations(harness) == OWN


async def test_discarding_a_run_cleans_a_node_that_kubectl_has_uncordoned(tmp_path):
    harness, _ = await hold_member_node(tmp_path, local_volumes=True)
    await harness.run_until_complete(harness.service.detach())
    harness.world.kubectl_uncordon("node-1")
    run = await discard(harness)
    assert (get_annotations(harness, "node-1"), run.outcome.protected) == (OWN, {})


@pytest.mark.parametrize(("before", "keep_node", "expected"), [(False, True, PROTECTED), (None, False, OWN)])
async def test_resume_can_change_the_protection(tmp_path, before, keep_node, expected):
    harness, engine = await hold_member_node(tmp_path, replace(HELD, keep_node=before))
    await harness.run_until_complete(harness.service.detach())
    await resume_by_id(harness, engine.run.id, keep_node=keep_node)
    await advance_time(harness, 5)
    assert get_annotations(harness, "node-1") == expected


@pytest.mark.smoke
@pytest.mark.parametrize("before", [OWN, PROTECTED], ids=["untouched", "left by another run"])
async def test_node_is_protected_during_its_reboot_and_restored_after_it(tmp_path, before):
    harness, _ = await start_reboot(tmp_path, annotations=before)
    assert get_annotations(harness) == PROTECTED
    await wait_for_run_end(harness)
    assert get_annotations(harness) == OWN


@pytest.mark.parametrize(
    ("hold", "keep_node", "expected"),
    [(Hold(), None, PROTECTED), (Hold(HoldKind.LEAVE), None, OWN), (Hold(HoldKind.LEAVE), True, PROTECTED)],
)
async def test_protection_outlasts_the_reboot_and_only_with_keep_node_the_run(tmp_path, hold, keep_node, expected):
    harness, _ = await start_reboot(tmp_path, replace(REBOOT, hold=hold, keep_node=keep_node))
    await advance_time(harness, 60)
    assert is_cordoned(harness, "node-4")
    assert get_annotations(harness) == expected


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
    assert [event.code for event in engine.journal.events].count("protection-failed") == 1
    assert list_advice(engine.run)[-1] == REMOVAL.replace("node-1", "node-4")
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
