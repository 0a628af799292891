"""The plan's verdict agrees with the run, judged by the requests that the run sends."""

import math
import random

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plans import ALL, DRAIN, planned, world
from tests.unit.maintenance.sim.cluster import EPOCH, NAMESPACE, World
from tests.unit.maintenance.sim.fakes import Bench
from zktui.cli.handlers.maintain import get_plan_exit_code
from zktui.core.kube.objects import Lease, Taint
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import FindingLevel, GateName, Hold, HoldKind, Options, RunStatus

KURED = Taint("weave.works/kured-node-reboot", "PreferNoSchedule")
AUTOSCALER = Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule")
OPTIONS = Options(ignore_daemonsets=True, dwell=1.0, hold=Hold(HoldKind.SECONDS, 0.0), delete_emptydir_data=True)


def make_cluster(rng):
    """Return a cluster with a few lasting problems, after it has settled."""
    cluster = World(
        rng,
        rng.choice((3, 3, 5)),
        ordered=rng.random() < 0.3,
        spare=rng.choice((0, 1, 2)),
        tied=rng.random() < 0.2,
        apart=rng.random() < 0.8,
        scratch=rng.random() < 0.05,
        max_unavailable=rng.choice((1, 1, 2)),
        web_budget=rng.choice((None,) * 8 + (0, 1)),
        mntr=False,
    )
    followers = [pod for pod in cluster.members() if pod.uid != cluster.leader]
    for pod in rng.sample(followers, rng.choice((0, 1, 1, 1, 2)) if len(followers) > 2 else rng.choice((0, 1))):
        match rng.choice(("frozen", "crash-looping", "partitioned")):
            case "frozen":
                cluster.freeze(pod, math.inf)
            case "crash-looping":
                cluster.crash(pod, math.inf)
            case _:
                pod.joined, pod.join_delay = False, math.inf
    for taint, chance in ((KURED, 0.3), (AUTOSCALER, 0.15)):
        if rng.random() < chance:
            cluster.nodes[rng.choice(sorted(cluster.nodes))].taints += (taint,)
    if rng.random() < 0.1:
        cluster.strategy, cluster.update_revision = "OnDelete", "zk-2"
        for pod in rng.sample(cluster.members(), 2):
            pod.revision = "zk-2"
    return cluster


@pytest.mark.parametrize("seed", [*range(60), 132, 555])
async def test_go_completes_and_no_go_evicts_no_member(tmp_path, seed):
    rng = random.Random(seed)
    bench = Bench(make_cluster(rng), tmp_path)
    await bench.finish(bench.clock.sleep(5))
    nodes = rng.sample(sorted(bench.world.nodes), rng.choice((1, 1, 2, 3)))
    plan = await bench.finish(bench.desk.review(nodes, OPTIONS))
    is_go = get_plan_exit_code(plan) == 0
    try:
        engine = bench.desk.start(plan)
    except RunStartError:
        assert not is_go
        assert not bench.cluster.calls
        return

    def evictions():
        return [call for call in bench.cluster.calls if call.startswith("evict zk-")]

    def is_over():
        closed = [gate for gate in engine.run.gates if not gate.is_open and gate.name is not GateName.ALONE]
        assert not (is_go and (engine.run.status is RunStatus.PAUSED or engine.run.blocked_gates)), engine.run.message
        assert not (is_go and closed and not evictions()), closed
        return engine.run.status.has_ended or (not is_go and bench.clock.now() > 30)

    await bench.clock.until(is_over)
    if is_go:
        assert engine.run.status is RunStatus.DONE, engine.run.message
    else:
        assert not evictions(), plan.findings
    await bench.finish(bench.desk.detach())


def findings(plan):
    return {finding.code: finding for finding in plan.findings}


def test_a_broken_members_own_node_is_a_go_and_comes_first():
    cluster = world(ordered=False)
    cluster.crash(cluster.named("zk-2"), math.inf)
    cluster.advance(5)
    assert get_plan_exit_code(planned(cluster, ("node-3",))) == 0
    assert get_plan_exit_code(planned(cluster, ("node-2",))) == 3
    whole = planned(cluster, ALL)
    assert [node.name for node in whole.nodes] == ["node-4", "node-3", "node-2", "node-1"]
    assert get_plan_exit_code(whole) == 0


def test_kureds_waiting_taint_is_only_a_note():
    cluster = world()
    cluster.nodes["node-3"].taints = (KURED,)
    plan = planned(cluster, ("node-2",))
    assert get_plan_exit_code(plan) == 0
    assert findings(plan)["kured"].level is FindingLevel.INFO
    cluster.nodes["node-3"].taints = (replace(KURED, effect="NoSchedule"),)
    assert "would pause" in findings(planned(cluster, ("node-2",)))["gate-closed"].text


def test_a_gate_that_is_closed_after_the_first_eviction_must_be_acknowledged():
    cluster = world(strategy="OnDelete")
    cluster.update_revision = cluster.named("zk-1").revision = "zk-2"
    plan = planned(cluster, ("node-2", "node-3"))
    assert [finding.code for finding in plan.unacknowledged] == ["later-gate-closed"]
    assert "before evicting zk-2: this drain will also upgrade" in plan.unacknowledged[0].text
    accepted = replace(DRAIN, acknowledged=frozenset({"later-gate-closed"}))
    assert get_plan_exit_code(planned(cluster, ("node-2", "node-3"), accepted)) == 0


@pytest.mark.parametrize(("renewed", "code"), [(EPOCH, 3), (EPOCH - 60, 0)])
def test_a_lease_that_is_held_is_a_no_go_until_it_expires(renewed, code):
    cluster = world()
    cluster.leases[NAMESPACE] = Lease(NAMESPACE, "zktui-maintenance", holder="bob", duration=30, renewed_at=renewed)
    assert get_plan_exit_code(planned(cluster, ("node-2",))) == code


def test_the_taint_that_outlasts_an_uncordon_does_not_keep_a_member_away():
    cluster = world()
    cluster.nodes["node-4"].taints = (Taint("node.kubernetes.io/unschedulable", "NoSchedule"),)
    assert planned(cluster, ("node-2",)).nodes[0].members[0].placement.nodes == ("node-4",)
