"""A run does not end its own process unless the user has acknowledged that."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import make_other_pod
from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    EXEC,
    REBOOT,
    REPLACE,
    list_started,
    make_work_harness,
    resume_by_id,
    wait_for_command,
)
from zktui.maintenance.model.errors import RunStartError, UnacknowledgedFindingError
from zktui.maintenance.model.run import CommandKind, RunCommand, RunStatus
from zktui.maintenance.planner.own_machine import OWN_MACHINE_CODE, OwnMachine

DRAIN = replace(EXEC, exec=None)
ON_NODE = OwnMachine(boot_id="own-1", hostname="web-4")
ACKNOWLEDGED = frozenset({OWN_MACHINE_CODE})


def in_pod(name):
    return OwnMachine(namespace="default", hostname=name)


def make(tmp_path, machine, *own_nodes):
    harness = make_work_harness(tmp_path, spare_nodes=2)
    for name in own_nodes or ("node-4",):
        node = harness.world.nodes[name]
        node.info = replace(node.info, boot_id="own-1")
    move_to(harness, machine)
    return harness


def move_to(harness, machine):
    harness.service = harness.create_service(harness.state_dir, harness.launcher, machine=machine)


async def judge(harness, options, node="node-4"):
    plan = await harness.run_until_complete(harness.service.review((node,), options))
    findings = (finding for finding in plan.findings if finding.code == OWN_MACHINE_CODE)
    return next(("acknowledge" if finding.needs_acknowledgment else "warn" for finding in findings), "")


@for_each(
    {
        "its node is rebooted": ((ON_NODE, REBOOT), "acknowledge"),
        "its node is replaced by someone else": ((ON_NODE, replace(REPLACE, exec=None)), "acknowledge"),
        "its node gets a command": ((ON_NODE, EXEC), "warn"),
        "its node is only drained": ((ON_NODE, DRAIN), ""),
        "another node is rebooted": ((ON_NODE, REBOOT, "node-5"), ""),
        "its pod is evicted": ((in_pod("web-4"), DRAIN), "acknowledge"),
        "it runs in a member": ((in_pod("zk-1"), DRAIN, "node-2"), "acknowledge"),
        "its DaemonSet pod stays during a drain": ((in_pod("daemon-4"), DRAIN), ""),
        "the node of its DaemonSet pod is rebooted": ((in_pod("daemon-4"), REBOOT), "acknowledge"),
        "nothing is known about the machine": ((OwnMachine(), REBOOT), ""),
    }
)
async def test_review(tmp_path, case, expected):
    assert await judge(make(tmp_path, case[0]), *case[1:]) == expected


async def test_boot_id_that_several_nodes_share_identifies_none(tmp_path):
    assert await judge(make(tmp_path, ON_NODE, "node-4", "node-5"), REBOOT) == ""


@for_each(
    {
        "the pod's name": (("job-x1", {}), True),
        "with a domain": (("job-x1.jobs.default.svc.cluster.local", {}), True),
        "spec.hostname": (("job-0", {"hostname": "job-0"}), True),
        "shortened by the kubelet": (("j" * 62, {"name": f"{'j' * 62}-x1"}), True),
        "a longer name": (("job-x12", {}), False),
        "another namespace": (("job-x1", {"namespace": "other"}), False),
    }
)
def test_own_pod_is_recognized_by_its_host_name(case, expected):
    assert in_pod(case[0]).is_in(replace(make_other_pod("job-x1"), **case[1])) is expected


async def test_run_starts_only_with_the_acknowledgment_and_resumes_without_another(tmp_path):
    harness = make(tmp_path, ON_NODE)
    with pytest.raises(UnacknowledgedFindingError):
        await start_run(harness, ("node-4",), REBOOT)
    engine = await start_run(harness, ("node-4",), replace(REBOOT, acknowledged=ACKNOWLEDGED))
    await wait_for_command(harness)
    engine.send_command(RunCommand(CommandKind.ABORT))
    await resume_by_id(harness, (await wait_for_run_end(harness)).id)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_resume_on_a_remaining_node_needs_the_acknowledgment(tmp_path):
    harness = make(tmp_path, OwnMachine(), "node-5")
    engine = await start_run(harness, ("node-4", "node-5"), REBOOT)
    await wait_for_command(harness)
    engine.send_command(RunCommand(CommandKind.ABORT))
    run = await wait_for_run_end(harness)
    move_to(harness, ON_NODE)
    with pytest.raises(RunStartError, check=lambda error: f"--acknowledge {OWN_MACHINE_CODE}" in error.hint):
        await resume_by_id(harness, run.id)
    await resume_by_id(harness, run.id, acknowledged=ACKNOWLEDGED)
    assert ((await wait_for_run_end(harness)).status, list_started(harness)[-1]) == (RunStatus.DONE, "node-5")


async def test_run_can_be_resumed_on_the_node_that_it_has_rebooted(tmp_path):
    harness = make(tmp_path, OwnMachine())
    await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    harness.service.engine.send_command(RunCommand(CommandKind.ABORT))
    run = await wait_for_run_end(harness)
    await harness.clock.advance_until(lambda: harness.world.nodes["node-4"].info.boot_id == "boot-2")
    move_to(harness, OwnMachine(boot_id="boot-2"))
    await resume_by_id(harness, run.id)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
