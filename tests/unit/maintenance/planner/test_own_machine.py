"""A run does not end its own process unless the user has acknowledged that."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import FAILED, THREE, make_other_pod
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
from zktui.core.kube.objects import NodeInfo
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.maintenance.planner.own_machine import OWN_MACHINE_CODE, OwnMachine, check_own_machine
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError, UnacknowledgedFindingError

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
        "reboot of zktui's node needs an acknowledgment": row(ON_NODE, options=REBOOT, finding="acknowledge"),
        "replacement of zktui's node by someone else needs an acknowledgment": row(
            ON_NODE, options=replace(REPLACE, exec=None), finding="acknowledge"
        ),
        "--exec on zktui's node is a warning": row(ON_NODE, options=EXEC, finding="warn"),
        "drain of zktui's node is harmless": row(ON_NODE, options=DRAIN, finding=""),
        "reboot of a node without zktui is harmless": row(ON_NODE, options=REBOOT, node="node-5", finding=""),
        "eviction of zktui's pod needs an acknowledgment": row(in_pod("web-4"), options=DRAIN, finding="acknowledge"),
        "eviction of the member in which zktui runs needs an acknowledgment": row(
            in_pod("zk-1"), options=DRAIN, node="node-2", finding="acknowledge"
        ),
        "zktui's DaemonSet pod survives a drain": row(in_pod("daemon-4"), options=DRAIN, finding=""),
        "reboot under zktui's DaemonSet pod needs an acknowledgment": row(
            in_pod("daemon-4"), options=REBOOT, finding="acknowledge"
        ),
        "unidentified machine is taken for no node": row(OwnMachine(), options=REBOOT, finding=""),
    },
    node="node-4",
)
async def test_review(tmp_path, case, options, node, finding):
    assert await judge(make(tmp_path, case), options, node) == finding


async def test_boot_id_that_several_nodes_share_identifies_none(tmp_path):
    assert await judge(make(tmp_path, ON_NODE, "node-4", "node-5"), REBOOT) == ""


ON_NODE_2 = THREE.node("node-2", info=NodeInfo("own-1")).at(name="node-2")


@for_each(
    {
        "run's nodes stand in for an unreadable list": (ON_NODE_2.read("nodes", FAILED), ["node-2"]),
        "deleted node is passed over": (ON_NODE_2.read("nodes", FAILED).remove("node-1"), ["node-2"]),
        "empty boot ID matches no node": row(THREE.node(info=NodeInfo()), machine=OwnMachine(), expected=[]),
        "each of two matching nodes gets a warning": row(
            ON_NODE_2, machine=replace(in_pod("zk-0"), boot_id="own-1"), expected=["node-1", "node-2"]
        ),
    },
    machine=ON_NODE,
)
def test_nodes_on_which_exec_gets_a_warning(case, machine, expected):
    findings = check_own_machine(machine, case.snapshot, case.context.run.plan.nodes, EXEC)
    assert [node.name for finding in findings for node in case.nodes if node.name in finding.text] == expected


@for_each(
    {
        "pod's name matches": row(hostname="job-x1", is_own=True),
        "pod's name with a domain matches": row(hostname="job-x1.jobs.default.svc.cluster.local", is_own=True),
        "spec.hostname matches": row(hostname="job-0", pod={"hostname": "job-0"}, is_own=True),
        "name shortened by the kubelet matches": row(hostname="j" * 62, pod={"name": f"{'j' * 62}-x1"}, is_own=True),
        "pod's name as a mere prefix does not match": row(hostname="job-x12", is_own=False),
        "pod in a different namespace does not match": row(hostname="job-x1", pod={"namespace": "other"}, is_own=False),
        "finished pod does not match": row(hostname="job-x1", pod={"phase": "Succeeded"}, is_own=False),
    },
    pod={},
)
def test_own_pod_is_recognized_by_its_host_name(hostname, pod, is_own):
    assert in_pod(hostname).is_in(replace(make_other_pod("job-x1"), **pod)) is is_own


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
