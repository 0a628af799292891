"""Whole runs in which a member is evicted without room, so that an autoscaler adds a node for it."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import list_member_evictions, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    EXEC,
    REPLACE,
    advance_time,
    list_started,
    make_work_harness,
    resume_by_id,
)
from tests.unit.maintenance.resume.interrupted_runs import kill_run
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.core.kube.objects import Taint
from zktui.safety.lease.holder import RENEW_INTERVAL
from zktui.safety.lease.run_header import RunStatus

pytestmark = pytest.mark.slow

PROTECTION = "karpenter.sh/do-not-disrupt"
TWO_WAITING = replace(EXEC, acknowledged=frozenset({"two-waiting"}))


def make_karpenter_harness(state_dir):
    """Return three members on three nodes, with a command that deletes its node."""
    harness = make_work_harness(state_dir, spare_nodes=0)
    for node in harness.world.nodes.values():
        node.labels = {"karpenter.sh/nodepool": "default"}

    async def delete(name):
        harness.world.delete_node(name, replaced=False)
        return 0

    harness.launcher.script = delete
    return harness


def make_shared_node_harness(state_dir):
    """Return a cluster in which zk-0 and zk-1 run on node-1, and no other node takes pods."""
    harness = make_work_harness(state_dir, reboots=False, spare_nodes=0, anti_affinity=False)
    for name, node in {"zk-0": "node-1", "zk-1": "node-1", "zk-2": "node-2"}.items():
        harness.world.find_pod(name).node = node
    for name in ("node-2", "node-3"):
        harness.world.nodes[name].taints = (Taint("full", "NoSchedule"),)
    return harness


async def wait_for_pending_member(harness):
    await harness.clock.advance_until(lambda: any(not pod.node for pod in harness.world.list_members()))


@pytest.mark.smoke
async def test_command_waits_for_the_member_while_its_old_node_is_kept(tmp_path):
    harness = make_karpenter_harness(tmp_path)
    old_node = harness.world.nodes["node-1"]
    await start_run(harness, ("node-1",), REPLACE)
    await harness.clock.advance_until(lambda: bool(list_member_evictions(harness)))
    assert PROTECTION in old_node.annotations

    await advance_time(harness, 300)
    assert not list_started(harness)

    harness.world.join_node("node-9")
    await harness.clock.advance_until(lambda: bool(list_started(harness)))
    assert harness.world.find_pod("zk-0").joined
    assert PROTECTION not in old_node.annotations
    assert get_exit_code(await wait_for_run_end(harness)) == 0


async def test_node_is_protected_first_if_the_room_vanishes_after_the_cordon(tmp_path):
    harness = make_karpenter_harness(tmp_path)
    harness.world.join_node("node-9")
    await start_run(harness, ("node-1",), REPLACE)
    await harness.clock.advance_until(lambda: harness.world.nodes["node-1"].unschedulable)
    assert PROTECTION not in harness.world.nodes["node-1"].annotations

    harness.world.delete_node("node-9", replaced=False)
    await harness.clock.advance_until(lambda: bool(list_member_evictions(harness)))
    assert PROTECTION in harness.world.nodes["node-1"].annotations


@pytest.mark.parametrize(("timeout", "limit"), [(0, 600), (45, 45), (3600, 600)])
async def test_node_is_given_back_if_no_new_one_joins(tmp_path, timeout, limit):
    harness = make_karpenter_harness(tmp_path)
    await start_run(harness, ("node-1",), replace(REPLACE, timeout=timeout))
    await wait_for_pending_member(harness)
    pending_since = harness.clock.now()

    run = await wait_for_run_end(harness, 700)
    assert (run.reason_code, get_exit_code(run)) == ("node-given-back", 3)
    assert harness.clock.now() - pending_since == pytest.approx(limit, abs=10)
    assert not list_started(harness)
    assert not harness.world.nodes["node-1"].annotations
    await advance_time(harness, 30)
    assert harness.world.find_pod("zk-0").joined


@pytest.mark.parametrize("timeout", [0, 45, RENEW_INTERVAL], ids=["default", "between-renewals", "during-a-renewal"])
async def test_resumed_run_still_waits_and_gives_the_node_back(tmp_path, timeout):
    harness = make_karpenter_harness(tmp_path)
    engine = await start_run(harness, ("node-1",), REPLACE)
    await wait_for_pending_member(harness)
    await kill_run(harness, engine)

    await resume_by_id(harness, engine.run.id, timeout=timeout)
    run = await wait_for_run_end(harness, 700)
    assert (run.reason_code, run.cordoned) == ("node-given-back", ())
    assert not list_started(harness)


async def test_second_member_leaves_only_after_the_first_has_rejoined(tmp_path):
    harness = make_shared_node_harness(tmp_path)
    await start_run(harness, ("node-1",), TWO_WAITING)
    await wait_for_pending_member(harness)
    await advance_time(harness, 300)
    assert len(list_member_evictions(harness)) == 1
    assert PROTECTION in harness.world.nodes["node-1"].annotations

    harness.world.join_node("node-9")
    await harness.clock.advance_until(lambda: len(list_member_evictions(harness)) == 2)
    assert all(pod.joined for pod in harness.world.list_members() if pod.node != "node-1")
    assert get_exit_code(await wait_for_run_end(harness)) == 0


async def test_timeout_of_the_second_member_gives_the_node_back(tmp_path):
    harness = make_shared_node_harness(tmp_path)
    await start_run(harness, ("node-1",), replace(TWO_WAITING, timeout=30))
    run = await wait_for_run_end(harness)
    assert (run.reason_code, run.cordoned) == ("node-given-back", ())
    assert len(list_member_evictions(harness)) == 1


async def test_two_waiting_still_applies_after_a_resume(tmp_path):
    harness = make_shared_node_harness(tmp_path)
    harness.world.crash(harness.world.find_pod("zk-2"), 20)  # so that the first process evicts nothing
    engine = await start_run(harness, ("node-1",), replace(TWO_WAITING, exec=None, timeout=5))
    assert (await wait_for_run_end(harness)).status is RunStatus.FAILED

    await resume_by_id(harness, engine.run.id, timeout=120)
    await wait_for_run_end(harness)
    assert len(list_member_evictions(harness)) == 1
