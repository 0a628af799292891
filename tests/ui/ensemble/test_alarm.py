"""Tests for the alarm that rings the terminal bell when voters are lost unexpectedly during a run."""

from msgspec.structs import replace

from tests.ui.fakes import NOW, FakeWorld
from tests.ui.maintenance import run_states
from zktui.core.cache.view import ClusterView
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.maintenance.model.run import PodStep, Run
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.ensemble.alarm import ALARM_DELAY, ELECTION_GRACE_PERIOD, QuorumAlarm, has_unplanned_loss


class AlarmDriver:
    """Feeds a `QuorumAlarm` the number of serving voters over time, and records when it rings."""

    def __init__(self, run: Run | None, voters: int = 3) -> None:
        world = FakeWorld()
        world.set_ensemble()
        self._view = world.store.get_view()
        self._voters = voters
        self._ring_times: list[float] = []
        self.alarm = QuorumAlarm(lambda: self._ring_times.append(self._now))
        self.run = run
        self._now = NOW

    def observe(self, serving: int, after: float = 0.0, health: QuorumHealth = QuorumHealth.QUORUM) -> int:
        """Advance by `after` seconds, update the alarm, and return how many times it has rung so far."""
        self._now += after
        quorum = QuorumStatus(health, self._voters, serving, "zk-1", 12)
        ensemble = replace(self._view.ensembles[0], quorum=quorum)
        view: ClusterView = replace(self._view, ensembles=(ensemble,), at=self._now)
        self.alarm.update(self.run, view)
        return len(self._ring_times)


def test_bell_rings_once_when_unplanned_loss_leaves_no_margin() -> None:
    driver = AlarmDriver(run_states.STATES["gates"]())
    assert driver.observe(3) == 0
    assert driver.observe(2) == 0
    assert driver.observe(2, ALARM_DELAY) == 1
    assert driver.observe(2, 60) == 1


def test_one_failed_poll_does_not_ring() -> None:
    driver = AlarmDriver(run_states.STATES["gates"]())
    assert driver.observe(2) == 0
    assert driver.observe(3, 1) == 0
    assert driver.observe(2, 1) == 0
    assert driver.observe(3, ALARM_DELAY) == 0


def test_bell_rings_again_after_recovery_and_new_loss() -> None:
    driver = AlarmDriver(run_states.STATES["gates"]())
    driver.observe(2)
    assert driver.observe(2, ALARM_DELAY) == 1
    assert driver.observe(3, 1) == 1
    assert driver.observe(2, 1) == 1
    assert driver.observe(2, ALARM_DELAY) == 2


def test_member_evicted_by_run_does_not_ring() -> None:
    driver = AlarmDriver(run_states.make_member_down_run(PodStep.DELETED))
    assert driver.observe(2) == 0
    assert driver.observe(2, 600) == 0


def test_second_lost_member_rings_during_eviction() -> None:
    driver = AlarmDriver(run_states.make_member_down_run(PodStep.UNSCHEDULABLE))
    driver.observe(2)
    assert driver.observe(1, 60, QuorumHealth.NO_QUORUM) == 0
    assert driver.observe(1, ALARM_DELAY, QuorumHealth.NO_QUORUM) == 1


def test_election_after_eviction_does_not_ring_within_grace_period() -> None:
    run = run_states.make_member_down_run(PodStep.TERMINATING, evicted_at=NOW)
    driver = AlarmDriver(run)
    assert driver.observe(0, 0.5, QuorumHealth.NO_QUORUM) == 0
    assert driver.observe(0, ELECTION_GRACE_PERIOD - 1, QuorumHealth.NO_QUORUM) == 0
    assert driver.observe(2, 0.2) == 0
    slow_election = AlarmDriver(run)
    slow_election.observe(0, 0.5, QuorumHealth.NO_QUORUM)
    assert slow_election.observe(0, ELECTION_GRACE_PERIOD + ALARM_DELAY, QuorumHealth.NO_QUORUM) == 1


def test_five_voters_ring_only_when_another_member_is_lost() -> None:
    driver = AlarmDriver(run_states.make_member_down_run(PodStep.DELETED), voters=5)
    driver.observe(4)
    assert driver.observe(4, 600) == 0
    driver.observe(3)
    assert driver.observe(3, ALARM_DELAY) == 1


def test_unknown_quorum_counts_as_loss() -> None:
    assert has_unplanned_loss(
        run_states.STATES["gates"](), run_states.ENSEMBLE_KEY, QuorumStatus(QuorumHealth.UNKNOWN, 3, 2)
    )
    driver = AlarmDriver(run_states.STATES["gates"]())
    driver.observe(0, 0, QuorumHealth.UNKNOWN)
    assert driver.observe(0, ALARM_DELAY, QuorumHealth.UNKNOWN) == 1


def test_evicted_observer_does_not_explain_lost_voter() -> None:
    run = run_states.make_member_down_run(PodStep.DELETED)
    nodes = list(run.plan.nodes)
    nodes[1] = replace(nodes[1], members=(replace(nodes[1].members[0], voter=False),))
    run = replace(run, plan=replace(run.plan, nodes=tuple(nodes)))
    assert has_unplanned_loss(run, run_states.ENSEMBLE_KEY, QuorumStatus(QuorumHealth.QUORUM, 3, 2))


def test_bell_does_not_ring_without_active_run() -> None:
    for run in (
        None,
        run_states.make_ended_run(RunStatus.FAILED),
        replace(run_states.STATES["gates"](), started_at=None),
    ):
        driver = AlarmDriver(run)
        driver.observe(1, 0, QuorumHealth.NO_QUORUM)
        assert driver.observe(1, 600, QuorumHealth.NO_QUORUM) == 0
