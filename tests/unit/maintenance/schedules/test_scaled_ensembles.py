"""Random schedules of ensembles whose members count different voters, and that a wrong count is found by them."""

from __future__ import annotations

from collections.abc import Collection, Iterator

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.schedules.runner import Schedule
from tests.unit.maintenance.schedules.test_schedules import schedule
from zktui.core.zookeeper import quorum, quorum_verifier
from zktui.core.zookeeper.types import EnsembleConfig, Member, VoterView
from zktui.maintenance.gates import evaluate as gates
from zktui.maintenance.model.run import RunStatus

MIXES = ("calm", "lossy", "stormy", "worst")


def grown(seeds: range) -> Iterator[Schedule]:
    """Each is made when it is its turn: a test that has found what it looks for needs no more."""
    made = (schedule(MIXES[seed % len(MIXES)], seed) for seed in seeds)
    return (each for each in made if any(pod.counts for world in each.worlds for pod in world.members()))


@pytest.mark.slow
def test_nobody_is_left_without_a_quorum_by_its_own_count() -> None:
    played = list(grown(range(600)))
    for each in played:
        each.play()
    members = {pod.uid for each in played for world in each.worlds for pod in world.members()}
    assert len(played) > 20 and members


@pytest.mark.slow
def test_nobody_is_left_without_a_quorum_by_weight() -> None:
    made = (schedule(MIXES[seed % len(MIXES)], seed) for seed in range(300))
    played = [each for each in made if any(world.weights for world in each.worlds)]
    for each in played:
        each.play()
    assert len(played) > 10 and sum(len(each.judge.moved) for each in played) > 5


def weighed(*nodes: str) -> Schedule:
    """zk-2 weighs ten times as much as each of the others."""
    made = Schedule(8, nodes=len(nodes), replicas=3, ordered=False, spare=1, horizon=200)
    made.world.weights = (1, 1, 10)
    made.operators.clear()
    made.pick = lambda _: [*nodes]
    made.join("run-1")
    return made


def test_by_weight_the_light_ones_move_and_the_heavy_one_stays() -> None:
    made = weighed("node-1", "node-2")
    made.play()
    assert made.state.run.status is RunStatus.DONE
    assert [set(moved) for moved in made.judge.moved.values()] == [{"zk-0", "zk-1"}]
    assert "no quorum without zk-2" in weighed("node-3").refused


def test_counting_heads_where_weights_decide_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    weighing = quorum_verifier.compute_margin

    def heads(count: VoterView, ids: Collection[int]) -> int:
        return weighing(VoterView(tuple(replace(server, group=None) for server in count.servers)), ids)

    for module in (quorum_verifier, quorum, gates):
        monkeypatch.setattr(module, "compute_margin", heads)
    with pytest.raises(AssertionError, match="zk-2 goes, and those who stay and serve weigh 2 of 12"):
        weighed("node-3").play()


@pytest.mark.parametrize("mute", [True, False])
def test_a_leader_that_keeps_the_others_from_going_goes_first(mute: bool) -> None:
    """Nobody knows what it counts; whoever leads after it tells."""
    played = Schedule(7, nodes=3, replicas=3, ordered=False, spare=1, horizon=200)
    leader = next(pod for pod in played.world.members() if pod.name == "zk-1")
    played.world.leader, leader.mute = leader.uid, mute
    played.operators.clear()
    played.pick = lambda _: ["node-1", "node-2", "node-3"]
    made = played.join("run-1")
    assert made is not None
    assert [node.name for node in made.plan.nodes].index("node-2") == (0 if mute else 2)
    assert made.plan.elections == (2 if mute else 1)
    played.play()
    assert made.state.run.status is RunStatus.DONE
    assert [node.name for node in made.state.run.nodes].index("node-2") == (0 if mute else 2)


@pytest.mark.slow
def test_taking_every_member_for_one_that_counts_all_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    def smallest(_: Member, config: EnsembleConfig) -> VoterView:
        counts = [count for count in (config.voter_views or {}).values() if count.servers]
        return min(counts, key=lambda count: len(count.voters), default=VoterView(config.servers))

    monkeypatch.setattr(quorum, "resolve_voter_view", smallest)
    for each in grown(range(1500)):
        try:
            each.play()
        except AssertionError as found:
            assert "counts" in str(found)
            return
    pytest.fail("one member's count was taken for everybody's, and no schedule found it")
