"""What the review of a restart allows, refuses, and asks to have acknowledged."""

import math

import pytest

from tests.unit.operations.restart.harness import RestartHarness, list_stop_codes
from zktui.core.kube.objects import Taint
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.restart.model import RestartStatus
from zktui.safety.model.errors import ReadOnlyError, RunStartError
from zktui.safety.model.gate import GateName


def list_closed_gates(review):
    return [gate.name for gate in review.safety.gates if not gate.is_open]


async def test_healthy_member_passes_all_six_gates_without_a_change(tmp_path):
    harness = RestartHarness(tmp_path)
    review = await harness.review("zk-1")
    assert review.safety.is_clear
    assert [gate.name for gate in review.safety.gates] == list(GateName)
    assert harness.cluster.calls == []
    assert harness.world.leases == {}


@pytest.mark.parametrize("seed", range(4))
async def test_leader_names_the_current_leader(tmp_path, seed):
    harness = RestartHarness(tmp_path, seed=seed)
    review = await harness.review("leader")
    assert review.name == harness.leader.name
    assert review.member.role is ServerMode.LEADER


async def test_leader_is_refused_without_one(tmp_path):
    harness = RestartHarness(tmp_path)
    for pod in harness.followers:
        harness.world.crash(pod, math.inf)
    await harness.let_pass(30)
    review = await harness.review("leader")
    assert review.member is None
    assert review.safety.blockers


@pytest.mark.parametrize("world", [{"spare_nodes": 0}, {"local_volumes": True}])
async def test_own_node_is_a_place_to_land(tmp_path, world):
    assert (await RestartHarness(tmp_path, **world).review("zk-1")).safety.is_clear


@pytest.mark.parametrize("change", [{"unschedulable": True}, {"taints": (Taint("dedicated", "NoSchedule"),)}])
async def test_node_that_would_not_take_the_member_back_needs_acknowledgment(tmp_path, change):
    harness = RestartHarness(tmp_path, local_volumes=True)
    vars(harness.world.nodes["node-2"]).update(change)
    assert list_stop_codes(await harness.review("zk-1")) == ["no-return:default/zk-1"]
    assert (await harness.review("zk-1", "no-return:default/zk-1")).safety.is_clear


async def test_member_on_cordoned_node_may_land_on_another(tmp_path):
    harness = RestartHarness(tmp_path)
    harness.world.kubectl_cordon("node-2")
    result = await harness.restart("zk-1")
    assert result.status is RestartStatus.DONE
    assert harness.world.find_pod("zk-1").node == "node-4"


async def test_serving_member_is_refused_while_another_is_down(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False)
    down, healthy = harness.followers
    harness.world.crash(down, math.inf)
    await harness.let_pass(5)

    review = await harness.review(healthy.name, f"silent-member:default/{healthy.name}", "outage")
    assert down.name in review.safety.blockers[0].text
    assert all(not blocker.command for blocker in review.safety.blockers)
    with pytest.raises(RunStartError):
        await harness.run(review)
    assert harness.evicted == []


async def test_five_voters_keep_a_spare_unless_it_is_waived(tmp_path):
    harness = RestartHarness(tmp_path, replicas=5, max_unavailable=2, ordered=False)
    down, healthy, *_ = harness.followers
    harness.world.crash(down, math.inf)
    await harness.let_pass(5)
    assert "--spare 0" in (await harness.review(healthy.name)).safety.blockers[0].remedy
    assert (await harness.review(healthy.name, spare=0)).safety.is_clear


@pytest.mark.parametrize("replicas", [1, 2])
async def test_outage_needs_acceptance(tmp_path, replicas):
    harness = RestartHarness(tmp_path, replicas=replicas)
    review = await harness.review("zk-0")
    assert list_stop_codes(review) == ["outage"]
    assert "--accept-outage" in review.safety.unacknowledged[0].remedy
    assert (await harness.restart("zk-0", "outage")).status is RestartStatus.DONE


async def test_other_revision_needs_acknowledgment(tmp_path):
    harness = RestartHarness(tmp_path, strategy="OnDelete")
    harness.world.change_template()
    review = await harness.review("zk-1")
    assert list_stop_codes(review) == ["upgrade"]
    with pytest.raises(RunStartError):
        await harness.run(review)

    assert (await harness.restart("zk-1", "upgrade")).status is RestartStatus.DONE
    assert harness.world.find_pod("zk-1").revision == harness.world.update_revision


async def test_all_stops_are_listed_at_once(tmp_path):
    harness = RestartHarness(tmp_path, strategy="OnDelete", data_on_empty_dir=True, spare_nodes=0, budget_count=0)
    harness.world.change_template()
    harness.world.kubectl_cordon("node-2")
    codes = list_stop_codes(await harness.review("zk-1"))
    assert sorted(codes) == ["emptydir-data", "no-budget", "no-return:default/zk-1", "upgrade"]

    for missing in codes:
        others = [code for code in codes if code != missing]
        assert list_stop_codes(await harness.review("zk-1", *others)) == [missing]
    assert (await harness.review("zk-1", *codes)).safety.is_clear


async def test_rolling_update_blocks(tmp_path):
    harness = RestartHarness(tmp_path, startup_factor=20)
    harness.world.change_template()
    await harness.let_pass(2)
    assert (await harness.review("zk-0", "upgrade")).safety.blockers


async def test_member_that_would_not_be_recreated_is_refused(tmp_path):
    harness = RestartHarness(tmp_path, replicas=5, max_unavailable=2)
    harness.world.crash(harness.world.find_pod("zk-0"), math.inf)
    await harness.let_pass(30)
    review = await harness.review("zk-3", spare=0)
    assert review.safety.blockers
    assert list_closed_gates(review) == [GateName.NO_ROLLOUT]


async def lose_quorum(harness, *, by):
    """Stop both followers, and return them."""
    followers = harness.followers
    for pod in followers:
        by(pod, math.inf)
    await harness.let_pass(1 if by == harness.world.freeze else 30)
    return followers


async def test_member_that_is_down_needs_no_quorum(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False, unhealthy_policy="AlwaysAllow")
    first, _ = await lose_quorum(harness, by=harness.world.crash)
    result = await harness.restart(first.name)
    assert result.status is RestartStatus.DONE
    assert result.elections == 1
    assert harness.world.has_quorum()


async def test_refusal_by_the_pdb_alone_prints_the_kubectl_command(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False)
    first, _ = await lose_quorum(harness, by=harness.world.crash)
    (blocker,) = (await harness.review(first.name)).safety.blockers
    assert blocker.command == f"kubectl -n default delete pod {first.name}"


async def test_way_around_the_pdb_is_withheld_while_anything_else_objects(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False, strategy="OnDelete")
    harness.world.change_template()
    first, _ = await lose_quorum(harness, by=harness.world.crash)
    review = await harness.review(first.name)
    assert list_stop_codes(review) == ["upgrade"]
    assert [blocker.command for blocker in review.safety.blockers] == [""]


async def test_data_checks_apply_to_a_member_that_is_down(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False, data_on_empty_dir=True, unhealthy_policy="AlwaysAllow")
    first, _ = await lose_quorum(harness, by=harness.world.crash)
    review = await harness.review(first.name, "emptydir-data")
    assert not review.safety.is_clear
    assert list_closed_gates(review) == [GateName.SCHEDULABLE]
    assert all(not blocker.command for blocker in review.safety.blockers)


async def test_silent_member_passes_on_the_quorum_of_the_others(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False)
    frozen, _ = harness.followers
    harness.world.freeze(frozen, math.inf)
    assert (await harness.review(frozen.name)).safety.is_clear


async def test_silent_member_needs_acknowledgment_without_that_quorum(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False)
    harness.world.is_ready = lambda pod: pod.is_running(harness.world.now)  # as under a TCP probe
    first, _ = await lose_quorum(harness, by=harness.world.freeze)
    await harness.let_pass(30)
    code = f"silent-member:default/{first.name}"
    assert list_stop_codes(await harness.review(first.name)) == [code]

    result = await harness.restart(first.name, code)
    assert result.status is RestartStatus.DONE
    assert harness.evicted == [first.name]


@pytest.mark.parametrize("permission", ["create pods", "update leases.coordination.k8s.io"])
async def test_missing_permission_blocks(tmp_path, permission):
    harness = RestartHarness(tmp_path)
    harness.cluster.denied = frozenset({permission})
    assert {blocker.code for blocker in (await harness.review("zk-1")).safety.blockers} == {"permission"}


async def test_restart_needs_no_permission_to_change_nodes(tmp_path):
    harness = RestartHarness(tmp_path)
    harness.cluster.denied = frozenset({"patch nodes"})
    assert (await harness.review("zk-1")).safety.is_clear


async def test_read_only_service_reviews_and_does_not_run(tmp_path):
    harness = RestartHarness(tmp_path, read_only=True)
    review = await harness.review("zk-1")
    assert review.safety.is_clear
    with pytest.raises(ReadOnlyError):
        await harness.run(review)
    assert harness.world.leases == {}
