"""The alarm that rings during a run when no further voter can be lost and the run is not the cause."""

from collections.abc import Callable, Sequence

from zktui.core.cache.view import ClusterView
from zktui.core.zookeeper.quorum import QuorumStatus
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.run import PodRun, Run
from zktui.monitoring.run_activity import list_voters_taken_down

ALARM_DELAY = 2.0
"""The seconds for which the condition must hold. One poll may fail, and an observation stays valid this long."""
ELECTION_GRACE_PERIOD = 5.0
"""The seconds after an eviction during which members may be down because of the election that it caused.

Such an election took half a second on ZooKeeper 3.9.4.
"""


def has_unplanned_loss(run: Run, key: EnsembleKey, quorum: QuorumStatus) -> bool:
    """Return whether no further voter can be lost and more are down than the run explains. Unknown counts as down."""
    return quorum.failure_tolerance == 0 and quorum.voters - quorum.serving > len(list_voters_taken_down(run, key))


class QuorumAlarm:
    """Rings once when an unplanned loss begins, and is armed again as soon as the loss ends."""

    def __init__(self, ring: Callable[[], object]) -> None:
        self._ring = ring
        self._since: dict[EnsembleKey, float] = {}
        self._rung: set[EnsembleKey] = set()

    def update(self, run: Run | None, view: ClusterView) -> None:
        """Check a new view. A run that has ended or has not started never rings the alarm."""
        if run is None or run.status.has_ended or run.started_at is None:
            self._since.clear()
            self._rung.clear()
            return

        should_ring = False
        for ensemble in view.ensembles:
            if ensemble.key in run.plan.ensembles:
                should_ring |= self._update_ensemble(run, ensemble.key, ensemble.quorum, view.at)
        if should_ring:
            self._ring()

    def _update_ensemble(self, run: Run, key: EnsembleKey, quorum: QuorumStatus, now: float) -> bool:
        """Update the state of one ensemble, and return whether the alarm should ring for it."""
        if not has_unplanned_loss(run, key, quorum):
            self._since.pop(key, None)
            self._rung.discard(key)
            return False
        since = self._since.setdefault(key, now)
        if key in self._rung or now - since < _choose_alarm_delay(list_voters_taken_down(run, key), now):
            return False
        self._rung.add(key)
        return True


def _choose_alarm_delay(taken_down: Sequence[PodRun], now: float) -> float:
    """Return the seconds to wait before ringing. An election that the run caused is no reason for alarm."""
    last_evicted_at = max((pod.evicted_at for pod in taken_down if pod.evicted_at is not None), default=None)
    recently_evicted = last_evicted_at is not None and now - last_evicted_at < ELECTION_GRACE_PERIOD
    return ELECTION_GRACE_PERIOD if recently_evicted else ALARM_DELAY
