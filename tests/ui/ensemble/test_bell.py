"""The bell of a run: when it rings, and when it must not."""

from __future__ import annotations

from msgspec.structs import replace

from tests.ui.fakes import NOW, World
from tests.ui.maintenance import run_states as states
from zktui.core.cache.view import ClusterView
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.maintenance.model.run import PodStep, Run, RunStatus
from zktui.tui.ensemble.bell import ALARM_DELAY, ELECTION_GRACE_PERIOD, QuorumAlarm, has_unplanned_loss


class Listener:
    """An alarm that is told how many voters serve, moment by moment."""

    def __init__(self, run: Run | None, voters: int = 3) -> None:
        world = World()
        world.ensemble()
        self._view = world.store.get_view()
        self._voters = voters
        self._rung: list[float] = []
        self.alarm = QuorumAlarm(lambda: self._rung.append(self._now))
        self.run = run
        self._now = NOW

    def hear(self, serving: int, after: float = 0.0, health: QuorumHealth = QuorumHealth.QUORUM) -> int:
        """How often it has rung by now, `after` seconds later."""
        self._now += after
        quorum = QuorumStatus(health, self._voters, serving, "zk-1", 12)
        seen = replace(self._view.ensembles[0], quorum=quorum)
        view: ClusterView = replace(self._view, ensembles=(seen,), at=self._now)
        self.alarm.update(self.run, view)
        return len(self._rung)


def test_it_rings_once_when_none_may_be_lost_that_we_did_not_take() -> None:
    listener = Listener(states.STATES["gates"]())
    assert listener.hear(3) == 0
    assert listener.hear(2) == 0
    assert listener.hear(2, ALARM_DELAY) == 1
    assert listener.hear(2, 60) == 1


def test_one_failed_poll_does_not_ring() -> None:
    listener = Listener(states.STATES["gates"]())
    assert listener.hear(2) == 0
    assert listener.hear(3, 1) == 0
    assert listener.hear(2, 1) == 0
    assert listener.hear(3, ALARM_DELAY) == 0


def test_it_rings_again_the_next_time() -> None:
    listener = Listener(states.STATES["gates"]())
    listener.hear(2)
    assert listener.hear(2, ALARM_DELAY) == 1
    assert listener.hear(3, 1) == 1
    assert listener.hear(2, 1) == 1
    assert listener.hear(2, ALARM_DELAY) == 2


def test_what_the_run_takes_away_is_planned() -> None:
    listener = Listener(states.away(PodStep.DELETED))
    assert listener.hear(2) == 0
    assert listener.hear(2, 600) == 0


def test_a_second_member_that_is_lost_rings_though_one_is_away() -> None:
    listener = Listener(states.away(PodStep.UNSCHEDULABLE))
    listener.hear(2)
    assert listener.hear(1, 60, QuorumHealth.NO_QUORUM) == 0
    assert listener.hear(1, ALARM_DELAY, QuorumHealth.NO_QUORUM) == 1


def test_the_election_that_an_eviction_brings_about_does_not_ring() -> None:
    run = states.away(PodStep.TERMINATING, evicted_at=NOW)
    listener = Listener(run)
    assert listener.hear(0, 0.5, QuorumHealth.NO_QUORUM) == 0
    assert listener.hear(0, ELECTION_GRACE_PERIOD - 1, QuorumHealth.NO_QUORUM) == 0
    assert listener.hear(2, 0.2) == 0
    lasting = Listener(run)
    lasting.hear(0, 0.5, QuorumHealth.NO_QUORUM)
    assert lasting.hear(0, ELECTION_GRACE_PERIOD + ALARM_DELAY, QuorumHealth.NO_QUORUM) == 1


def test_five_voters_can_spare_one_more_than_is_away() -> None:
    listener = Listener(states.away(PodStep.DELETED), voters=5)
    listener.hear(4)
    assert listener.hear(4, 600) == 0
    listener.hear(3)
    assert listener.hear(3, ALARM_DELAY) == 1


def test_unknown_counts_as_lost() -> None:
    assert has_unplanned_loss(states.STATES["gates"](), states.KEY, QuorumStatus(QuorumHealth.UNKNOWN, 3, 2))
    listener = Listener(states.STATES["gates"]())
    listener.hear(0, 0, QuorumHealth.UNKNOWN)
    assert listener.hear(0, ALARM_DELAY, QuorumHealth.UNKNOWN) == 1


def test_an_observer_that_is_away_is_not_one_of_the_voters() -> None:
    run = states.away(PodStep.DELETED)
    nodes = list(run.plan.nodes)
    nodes[1] = replace(nodes[1], members=(replace(nodes[1].members[0], voter=False),))
    run = replace(run, plan=replace(run.plan, nodes=tuple(nodes)))
    assert has_unplanned_loss(run, states.KEY, QuorumStatus(QuorumHealth.QUORUM, 3, 2))


def test_without_a_run_under_way_it_is_silent() -> None:
    for run in (None, states.ended(RunStatus.FAILED), replace(states.STATES["gates"](), started_at=None)):
        listener = Listener(run)
        listener.hear(1, 0, QuorumHealth.NO_QUORUM)
        assert listener.hear(1, 600, QuorumHealth.NO_QUORUM) == 0
