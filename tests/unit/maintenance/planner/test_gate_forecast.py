"""Tests that the plan's verdict agrees with the requests that the run sends."""

import math
import random

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plan_helpers import ALL_NODES, AUTOSCALER_TAINT, PLAN_OPTIONS, make_drain_plan, make_world
from tests.unit.maintenance.sim.cluster import EPOCH, NAMESPACE, SimWorld
from tests.unit.maintenance.sim.fakes import Harness
from zktui.cli.handlers.maintain import get_plan_exit_code
from zktui.core.kube.objects import Lease, Taint
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.gate import GateName

KURED_TAINT = Taint("weave.works/kured-node-reboot", "PreferNoSchedule")
OPTIONS = Options(ignore_daemonsets=True, dwell=1.0, hold=Hold(HoldKind.SECONDS, 0.0), delete_emptydir_data=True)


def make_cluster(rng):
    """Return a cluster with a few lasting problems, after it has settled."""
    cluster = SimWorld(
        rng,
        rng.choice((3, 3, 5)),
        ordered=rng.random() < 0.3,
        spare_nodes=rng.choice((0, 1, 2)),
        local_volumes=rng.random() < 0.2,
        anti_affinity=rng.random() < 0.8,
        data_on_empty_dir=rng.random() < 0.05,
        max_unavailable=rng.choice((1, 1, 2)),
        web_budget=rng.choice((None,) * 8 + (0, 1)),
        mntr_enabled=False,
    )
    followers = [pod for pod in cluster.list_members() if pod.uid != cluster.leader]
    for pod in rng.sample(followers, rng.choice((0, 1, 1, 1, 2)) if len(followers) > 2 else rng.choice((0, 1))):
        match rng.choice(("frozen", "crash-looping", "partitioned")):
            case "frozen":
                cluster.freeze(pod, math.inf)
            case "crash-looping":
                cluster.crash(pod, math.inf)
            case _:
                pod.joined, pod.join_delay = False, math.inf
    for taint, chance in ((KURED_TAINT, 0.3), (AUTOSCALER_TAINT, 0.15)):
        if rng.random() < chance:
            cluster.nodes[rng.choice(sorted(cluster.nodes))].taints += (taint,)
    if rng.random() < 0.1:
        cluster.strategy, cluster.update_revision = "OnDelete", "zk-2"
        for pod in rng.sample(cluster.list_members(), 2):
            pod.revision = "zk-2"
    return cluster


@pytest.mark.sweep(keep=4)
@pytest.mark.parametrize("seed", [*range(60), 132, 555])
async def test_go_completes_and_no_go_evicts_no_member(tmp_path, seed):
    rng = random.Random(seed)
    harness = Harness(make_cluster(rng), tmp_path)
    await harness.run_until_complete(harness.clock.sleep(5))
    nodes = rng.sample(sorted(harness.world.nodes), rng.choice((1, 1, 2, 3)))
    plan = await harness.run_until_complete(harness.service.review(nodes, OPTIONS))
    is_go = get_plan_exit_code(plan) == 0
    try:
        engine = harness.service.start(plan)
    except RunStartError:
        assert not is_go
        assert not harness.cluster.calls
        return

    def list_member_evictions():
        return [call for call in harness.cluster.calls if call.startswith("evict zk-")]

    def has_finished():
        closed = [gate for gate in engine.run.gates if not gate.is_open and gate.name is not GateName.ALONE]
        assert not (is_go and (engine.run.status is RunStatus.PAUSED or engine.run.blocked_gates)), engine.run.message
        assert not (is_go and closed and not list_member_evictions()), closed
        return engine.run.status.has_ended or (not is_go and harness.clock.now() > 30)

    await harness.clock.advance_until(has_finished)
    if is_go:
        assert engine.run.status is RunStatus.DONE, engine.run.message
    else:
        assert not list_member_evictions(), plan.findings
    await harness.run_until_complete(harness.service.detach())


def index_findings(plan):
    return {finding.code: finding for finding in plan.findings}


def test_node_of_broken_member_is_go_and_comes_first():
    cluster = make_world(ordered=False)
    cluster.crash(cluster.find_pod("zk-2"), math.inf)
    cluster.advance(5)
    assert get_plan_exit_code(make_drain_plan(cluster, ("node-3",))) == 0
    assert get_plan_exit_code(make_drain_plan(cluster, ("node-2",))) == 3
    full_plan = make_drain_plan(cluster, ALL_NODES)
    assert [node.name for node in full_plan.nodes] == ["node-4", "node-3", "node-2", "node-1"]
    assert get_plan_exit_code(full_plan) == 0


def test_threat_to_quorum_is_reported_before_the_closed_pdb():
    cluster = make_world(ordered=False)
    cluster.crash(cluster.find_pod("zk-2"), math.inf)
    cluster.advance(30)
    plan = make_drain_plan(cluster, ("node-2",))
    assert f". {GateName.QUORUM.label}: " in index_findings(plan)["gate-closed"].text


def test_kured_taint_is_only_note():
    cluster = make_world()
    cluster.nodes["node-3"].taints = (KURED_TAINT,)
    plan = make_drain_plan(cluster, ("node-2",))
    assert get_plan_exit_code(plan) == 0
    assert index_findings(plan)["kured"].level is FindingLevel.INFO
    cluster.nodes["node-3"].taints = (replace(KURED_TAINT, effect="NoSchedule"),)
    assert get_plan_exit_code(make_drain_plan(cluster, ("node-2",))) == 0
    cluster.nodes["node-3"].taints = (AUTOSCALER_TAINT,)
    assert "would pause" in index_findings(make_drain_plan(cluster, ("node-2",)))["gate-closed"].text


def test_gate_closed_after_first_eviction_needs_acknowledgment():
    cluster = make_world(strategy="OnDelete")
    cluster.update_revision = cluster.find_pod("zk-1").revision = "zk-2"
    plan = make_drain_plan(cluster, ("node-2", "node-3"))
    assert [finding.code for finding in plan.unacknowledged] == ["later-gate-closed"]
    assert f"zk-2. {GateName.NO_ROLLOUT.label}: " in plan.unacknowledged[0].text
    accepted = replace(PLAN_OPTIONS, acknowledged=frozenset({"later-gate-closed"}))
    assert get_plan_exit_code(make_drain_plan(cluster, ("node-2", "node-3"), accepted)) == 0


@pytest.mark.parametrize(("renewed_at", "exit_code"), [(EPOCH, 3), (EPOCH - 60, 0)])
def test_held_lease_is_no_go_until_it_expires(renewed_at, exit_code):
    cluster = make_world()
    cluster.leases[NAMESPACE] = Lease(NAMESPACE, "zktui-maintenance", holder="bob", duration=30, renewed_at=renewed_at)
    assert get_plan_exit_code(make_drain_plan(cluster, ("node-2",))) == exit_code


def test_leftover_unschedulable_taint_does_not_block_placement():
    cluster = make_world()
    cluster.nodes["node-4"].taints = (Taint("node.kubernetes.io/unschedulable", "NoSchedule"),)
    assert make_drain_plan(cluster, ("node-2",)).nodes[0].members[0].placement.nodes == ("node-4",)


@pytest.mark.parametrize("is_degraded", [False, True])
async def test_plan_shows_its_closed_gate_before_a_risk_is_accepted(tmp_path, is_degraded):
    cluster = SimWorld(random.Random(1), 3, spare_nodes=0, mntr_enabled=False)
    first, second, _ = cluster.list_members()
    cluster.nodes[second.node].taints += (Taint("example.com/dedicated", "NoSchedule"),)
    if is_degraded:
        cluster.crash(first, math.inf)
    harness = Harness(cluster, tmp_path)
    await harness.run_until_complete(harness.clock.sleep(30))

    plan = await harness.run_until_complete(harness.service.review([second.node], OPTIONS))

    assert [stop.code for stop in plan.stops] == [f"no-return:{NAMESPACE}/{second.name}"]
    assert (plan.closed_gate is not None) is is_degraded
