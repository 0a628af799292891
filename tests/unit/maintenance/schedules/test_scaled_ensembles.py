"""Random schedules with differing voter lists or weights, and tests that they detect a wrong quorum rule."""

from collections.abc import Collection, Iterator

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.schedules.mixes import make_schedule
from tests.unit.maintenance.schedules.runner import Schedule
from zktui.core.zookeeper import quorum, quorum_verifier
from zktui.core.zookeeper.types import EnsembleConfig, Member, VoterView
from zktui.safety.gates import evaluate, quorum_rule, splits
from zktui.safety.lease.run_header import RunStatus

MIXES = ("calm", "lossy", "stormy", "worst")


def iter_scaled_schedules(seeds: range) -> Iterator[Schedule]:
    """Yield the schedules with a scaled-up ensemble lazily, so that a test can stop at its first match."""
    schedules = (make_schedule(MIXES[seed % len(MIXES)], seed) for seed in seeds)
    return (
        schedule
        for schedule in schedules
        if any(pod.configured_voters for world in schedule.worlds for pod in world.list_members())
    )


@pytest.fixture
def acknowledged_lists(monkeypatch: pytest.MonkeyPatch) -> None:
    """Accept the assumed voter lists, as the review would ask for, so that the quorum rule decides."""

    def find_gate(snapshot, ensemble, pod, restart, _acknowledged):
        return splits.find_split_gate(snapshot, ensemble, pod, restart, {splits.ASSUMED_SPLIT_CODE})

    monkeypatch.setattr(evaluate, "find_split_gate", find_gate)


@pytest.mark.slow
@pytest.mark.usefixtures("acknowledged_lists")
def test_remaining_voters_keep_quorum_under_every_voter_list() -> None:
    schedules = list(iter_scaled_schedules(range(600)))
    for schedule in schedules:
        schedule.run()
    members = {pod.uid for schedule in schedules for world in schedule.worlds for pod in world.list_members()}
    assert len(schedules) > 20 and members


@pytest.mark.slow
def test_remaining_voters_keep_quorum_by_weight() -> None:
    candidates = (make_schedule(MIXES[seed % len(MIXES)], seed) for seed in range(300))
    schedules = [schedule for schedule in candidates if any(world.weights for world in schedule.worlds)]
    for schedule in schedules:
        schedule.run()
    assert len(schedules) > 10 and sum(len(schedule.checker.evicted_members) for schedule in schedules) > 5


def make_weighted_schedule(*nodes: str) -> Schedule:
    """Return a schedule in which zk-2 has ten times the weight of each other voter."""
    schedule = Schedule(8, node_count=len(nodes), replicas=3, ordered=False, spare_nodes=1, horizon=200)
    schedule.world.weights = (1, 1, 10)
    schedule.engines.clear()
    schedule.pick_nodes = lambda _: [*nodes]
    schedule.add_engine("run-1")
    return schedule


def test_light_voters_are_evicted_and_heavy_voter_blocks_plan() -> None:
    schedule = make_weighted_schedule("node-1", "node-2")
    schedule.run()
    assert schedule.state.run.status is RunStatus.DONE
    assert [set(moved) for moved in schedule.checker.evicted_members.values()] == [{"zk-0", "zk-1"}]
    assert "zk-2" in make_weighted_schedule("node-3").blocking_reason


def test_schedules_detect_ignored_weights(monkeypatch: pytest.MonkeyPatch) -> None:
    compute_margin = quorum_verifier.compute_margin

    def compute_unweighted_margin(voter_view: VoterView, ids: Collection[int]) -> int:
        return compute_margin(VoterView(tuple(replace(server, group=None) for server in voter_view.servers)), ids)

    for module in (quorum_verifier, quorum, quorum_rule):
        monkeypatch.setattr(module, "compute_margin", compute_unweighted_margin)
    with pytest.raises(AssertionError, match="zk-2 goes, and those who stay and serve weigh 2 of 12"):
        make_weighted_schedule("node-3").run()


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("hides_voters", [True, False])
def test_leader_with_unknown_voter_list_is_drained_first(hides_voters: bool) -> None:
    """The leader's voter list is unknown, but the next leader reports its own."""
    schedule = Schedule(7, node_count=3, replicas=3, ordered=False, spare_nodes=1, horizon=200)
    leader = next(pod for pod in schedule.world.list_members() if pod.name == "zk-1")
    schedule.world.leader, leader.hides_voters = leader.uid, hides_voters
    schedule.engines.clear()
    schedule.pick_nodes = lambda _: ["node-1", "node-2", "node-3"]
    engine = schedule.add_engine("run-1")
    assert engine is not None
    assert [node.name for node in engine.plan.nodes].index("node-2") == (0 if hides_voters else 2)
    assert engine.plan.elections == (2 if hides_voters else 1)
    schedule.run()
    assert engine.state.run.status is RunStatus.DONE
    assert [node.name for node in engine.state.run.nodes].index("node-2") == (0 if hides_voters else 2)


@pytest.mark.slow
@pytest.mark.usefixtures("acknowledged_lists")
def test_schedules_detect_one_voter_list_assumed_for_all_members(monkeypatch: pytest.MonkeyPatch) -> None:
    def resolve_smallest_view(_: Member, config: EnsembleConfig) -> VoterView:
        views = [view for view in (config.voter_views or {}).values() if view.servers]
        return min(views, key=lambda view: len(view.voters), default=VoterView(config.servers))

    monkeypatch.setattr(quorum, "resolve_voter_view", resolve_smallest_view)
    for schedule in iter_scaled_schedules(range(1500)):
        try:
            schedule.run()
        except AssertionError as error:
            assert "counts" in str(error)
            return
    pytest.fail("no schedule detected that one voter list was assumed for all members")
