"""Checks that the unfinished runs that earlier releases left are found and resumed, on a simulated cluster."""

import json
import shutil

import pytest
from msgspec.structs import replace

from tests.golden.samples import STORED_CLUSTER, V0_2, V0_3, V0_4, V0_5, V0_6, V0_7, read_object
from tests.unit.maintenance.engine.helpers import wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    advance_time,
    is_cordoned,
    list_started,
    make_work_harness,
    read_record,
    resume_by_id,
    wait_for_command,
)
from tests.unit.maintenance.sim.controllers import EPOCH, SimPod
from tests.unit.maintenance.sim.workloads import add_workload
from zktui.cli.handlers.runs import RunsRequest, show_runs
from zktui.cli.handlers.unfinished import UnfinishedOverview
from zktui.cli.handlers.where import build_overview_document
from zktui.clients.kube.api.resources import LEASES, NODES
from zktui.maintenance.model.node_checks import CheckStatus
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.state.exec_process import ShellLauncher
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.object_names import STATE_ANNOTATION
from zktui.util.system_clock import SystemClock

HOLDER = "operator@workstation/1"
WORDING_KEYS = ("message", "next", "byHand")
for_each_release = pytest.mark.parametrize(
    "release", [V0_2, V0_3, V0_4, V0_5, V0_6, V0_7], ids=lambda release: release.name
)
since_0_5 = pytest.mark.parametrize("release", [V0_5, V0_6, V0_7], ids=lambda release: release.name)


def read_stored_run(release, name):
    """Return the run's ID and its first node."""
    state = json.loads(read_object(LEASES, release / f"cluster/lease-{name}.json").annotations[STATE_ANNOTATION])
    return state["run"], state["nodes"][0]["node"]


def restore_cluster(release, name, tmp_path):
    """Return a harness on the run's own machine, with the stored state folder, Lease and nodes.

    The simulation chooses the UIDs of its StatefulSet and pods, so they replace the stored ones in the copies.
    """
    folder = shutil.copytree(release / f"state-{name}/zktui", tmp_path / "zktui")
    lease = read_object(LEASES, release / f"cluster/lease-{name}.json")
    state = json.loads(lease.annotations[STATE_ANNOTATION])
    harness = make_work_harness(folder)
    harness.service = harness.create_service(folder, harness.launcher, HOLDER)
    world = harness.world
    world.clock_offset = lease.renewed_at + 60 - EPOCH

    for stored in state["nodes"]:
        world.nodes[stored["node"]].uid = stored["uid"]
    drained = state["nodes"][0]
    node = world.nodes[drained["node"]]
    if drained.get("cordoned"):
        stored = read_object(NODES, release / f"cluster/node-{name}.json")
        node.unschedulable, node.annotations, node.info = stored.unschedulable, dict(stored.annotations), stored.info
        node.cordoned_by_engine = True
    members = [(n["node"], pod) for n in state["nodes"] for pod in n.get("pods", ()) if "ensemble" in pod]
    places = {pod["pod"]: pod.get("on", planned) for planned, pod in members}
    free = iter(sorted(world.nodes.keys() - {node.name, *places.values()}, reverse=True))
    for member in ("zk-0", "zk-1", "zk-2"):
        world.find_pod(member).node = places.get(member) or next(free)
    _, first_member = members[0]
    stored_uid = first_member.get("successor", first_member["uid"])
    for pod in [pod for pod in world.pods.values() if not pod.is_member]:
        del world.pods[pod.uid]  # a test adds the other pods that its run had

    def replace_uids(text):
        text = text.replace(state["ensembles"][0][2], world.get_statefulset().uid)
        return text.replace(stored_uid, world.find_pod(first_member["pod"]).uid)

    for journal in folder.glob("runs/*.jsonl"):
        journal.write_text(replace_uids(journal.read_text("utf-8")), "utf-8")
    annotations = {key: replace_uids(value) for key, value in lease.annotations.items()}
    world.leases[lease.namespace] = replace(lease, annotations=annotations)
    return harness


def reboot(harness, name):
    node = harness.world.nodes[name]
    node.info = replace(node.info, boot_id="rebooted")


def reboot_on_command(harness):
    async def patch_node(name):
        reboot(harness, name)
        return 0

    harness.launcher.script = patch_node


async def resume(harness):
    (run,) = await harness.run_until_complete(harness.service.list_unfinished())
    return await harness.run_until_complete(harness.service.resume(run))


async def assert_finishes(harness, node, capsys):
    """Check that the run ends without another eviction, and that its report spans both releases' journals."""
    run = await wait_for_run_end(harness)
    assert (run.status, is_cordoned(harness, node), harness.world.evicted) == (RunStatus.DONE, False, [])
    show_runs(harness.state_dir, RunsRequest(output="json"))
    (listed,) = json.loads(capsys.readouterr().out)["runs"]
    assert (listed["run"], listed["status"], listed["problem"], listed["cordoned"]) == (run.id, "done", None, [])
    assert (len(listed["journals"]), listed["membersMoved"]) == (2, 1)


@for_each_release
@pytest.mark.parametrize(("name", "count"), [("exec-killed", 1), ("exec-failed", 1), ("exec-stopped", 0)])
async def test_unfinished_runs_are_those_that_the_release_listed(release, name, count, tmp_path):
    harness = restore_cluster(release, name, tmp_path)
    runs = await harness.run_until_complete(harness.service.list_unfinished())
    actual = build_overview_document(UnfinishedOverview(STORED_CLUSTER, runs))["runs"]
    printed = json.loads((release / f"printed/{name}.where.json").read_text("utf-8"))["runs"]
    assert len(actual) == count
    for found, stored in zip(actual, printed, strict=True):
        keys = stored.keys() - WORDING_KEYS
        assert {key: found[key] for key in keys} == {key: stored[key] for key in keys}


@for_each_release
async def test_killed_run_waits_for_the_reboot_and_does_not_repeat_the_command(release, tmp_path, capsys):
    harness = restore_cluster(release, "exec-killed", tmp_path)
    _, node = read_stored_run(release, "exec-killed")
    await resume(harness)
    await advance_time(harness)
    assert is_cordoned(harness, node)
    reboot(harness, node)
    await assert_finishes(harness, node, capsys)
    assert not harness.launcher.processes


@for_each_release
async def test_failed_run_retries_the_stored_command(release, tmp_path, capsys):
    harness = restore_cluster(release, "exec-failed", tmp_path)
    _, node = read_stored_run(release, "exec-failed")
    reboot_on_command(harness)
    await resume(harness)
    await assert_finishes(harness, node, capsys)
    started = {attempt: process.line for attempt, process in harness.launcher.processes.items()}
    assert started == {(node, 2): f"./patch-node.sh {node}"}


@pytest.mark.parametrize("release", [V0_3, V0_4, V0_5, V0_6, V0_7], ids=lambda release: release.name)
async def test_killed_run_checks_the_workload_that_it_evicted(release, tmp_path, capsys):
    harness = restore_cluster(release, "checks-killed", tmp_path)
    _, node = read_stored_run(release, "checks-killed")
    add_workload(harness.world, name="web", creates_pods=False).replicas = 1
    reboot(harness, node)
    engine = await resume(harness)
    await assert_finishes(harness, node, capsys)
    assert "ReplicaSet apps/web has 0 of 1 Ready pods" in engine.run.message


@since_0_5
async def test_killed_run_waits_for_the_daemonset_that_it_recorded(release, tmp_path):
    harness = restore_cluster(release, "agents-killed", tmp_path)
    _, node = read_stored_run(release, "agents-killed")
    reboot(harness, node)

    engine = await resume(harness)
    await advance_time(harness, 30)

    assert is_cordoned(harness, node)
    (agents,) = (result for result in engine.run.node.checks if result.check is NodeCheck.AGENTS)
    assert agents.status is CheckStatus.UNMET
    assert "apps/agent" in agents.detail


@since_0_5
async def test_run_killed_in_a_batch_evicts_the_remaining_pods_and_then_the_member(release, tmp_path):
    harness = restore_cluster(release, "batch-killed", tmp_path)
    _, node = read_stored_run(release, "batch-killed")
    stored_pods = json.loads((release / "cluster/pods-batch-killed.json").read_text("utf-8"))["items"]
    remaining = [pod["metadata"] for pod in stored_pods if pod["metadata"]["namespace"] == "apps"]
    add_workload(harness.world, name="web", creates_pods=False)
    for pod in remaining:
        harness.world.add_pod(SimPod(pod["name"], pod["uid"], node, is_member=False, owner_name="web", running_at=-99))
    member = harness.world.find_pod("zk-0")

    await resume(harness)
    run = await wait_for_run_end(harness)

    assert (run.status, is_cordoned(harness, node)) == (RunStatus.DONE, False)
    assert [pod.uid for pod in harness.world.evicted] == [*(pod["uid"] for pod in remaining), member.uid]


@since_0_5
async def test_killed_replacement_runs_its_command_only_for_the_remaining_node(release, tmp_path):
    harness = restore_cluster(release, "replace-killed", tmp_path)
    first, second = (node["node"] for node in read_record(harness)["nodes"])

    async def replace_node(name):
        harness.world.delete_node(name, replaced=True)
        return 0

    harness.launcher.script = replace_node
    await resume(harness)
    await advance_time(harness)
    assert is_cordoned(harness, first)

    await replace_node(first)
    run = await wait_for_run_end(harness)
    assert (run.status, list_started(harness)) == (RunStatus.DONE, [second])


async def test_run_killed_in_the_wait_for_a_new_node_runs_its_command_after_the_member_has_rejoined(tmp_path):
    harness = restore_cluster(V0_7, "new-node-killed", tmp_path)
    _, node = read_stored_run(V0_7, "new-node-killed")
    world = harness.world
    member = world.find_pod("zk-0")
    world.nodes[member.node].unschedulable = True
    world.add_pod(SimPod(member.name, member.uid))

    await resume(harness)
    await advance_time(harness, 300)
    assert (is_cordoned(harness, node), list_started(harness)) == (True, [])

    world.join_node("node-9")
    await wait_for_command(harness)
    assert world.find_pod("zk-0").joined
    assert (list_started(harness), world.evicted) == ([node], [])


@for_each_release
@pytest.mark.parametrize(
    ("name", "status", "exit_code", "last_lines"),
    [
        ("exec-killed", ExecStatus.UNKNOWN, None, []),
        ("exec-failed", ExecStatus.FAILED, 7, ["error: no space left on device"]),
        ("exec-stopped", ExecStatus.SUCCEEDED, 0, ["rebooting {node}"]),
    ],
)
async def test_command_output_and_exit_code(release, name, status, exit_code, last_lines, tmp_path):
    run, node = read_stored_run(release, name)
    folder = shutil.copytree(release / f"state-{name}/zktui", tmp_path / "zktui")
    lines = []
    result = await ShellLauncher(folder, STORED_CLUSTER, SystemClock()).attach(run, node, 1).wait(lines.extend)
    assert (result.status, result.exit_code) == (status, exit_code)
    expected = ["upgrading {node}", "warning: 2 packages were kept back", *last_lines]
    assert lines == [line.format(node=node) for line in expected]


@for_each_release
async def test_run_stopped_between_two_nodes_continues_by_its_id(release, tmp_path):
    harness = restore_cluster(release, "exec-stopped", tmp_path)
    reboot_on_command(harness)
    record = read_record(harness)
    _, remaining = (node["node"] for node in record["nodes"])
    await resume_by_id(harness, record["run"])
    assert ((await wait_for_run_end(harness)).status, list_started(harness)) == (RunStatus.DONE, [remaining])
