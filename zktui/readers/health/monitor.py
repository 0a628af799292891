"""Keeps the health of every ensemble up to date, for the UI and --plain."""

import math
from collections.abc import Coroutine, Mapping
from dataclasses import dataclass, field

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.health.model import UNMEASURED, ClientAtLimit, Health, SignalLevel, is_high
from zktui.core.health.signals import QUIET_SECONDS, assess_members
from zktui.core.interfaces import Clock, MemberClient
from zktui.core.load.history import LoadHistory
from zktui.core.zookeeper.data_comparison import (
    DataComparison,
    DataVerdict,
    begin_comparison,
    has_unequal_counts,
    identify_servers,
    reopen,
)
from zktui.core.zookeeper.types import EnsembleKey
from zktui.readers.health.connection_limit import find_clients_at_limit, list_refusing
from zktui.readers.health.data_reader import DataReader
from zktui.readers.load.client_pods import ClientPods, PodLocator
from zktui.readers.load.monitor import LoadMonitor
from zktui.util.concurrency import TaskSet
from zktui.util.structs import replace

ASSESSMENT_INTERVAL = 0.9
COMPARISON_PAUSE = 10.0
"""The seconds between two comparisons of an ensemble's data. Under writes, the usual polls rarely show equal counts."""
COMPARISON_SLICE = 3.0
"""The seconds after which a comparison in progress shows what it has found."""
CLIENT_LOOKUP_INTERVAL = 20.0


@dataclass
class _Tracked:
    """What is known of one ensemble, and what is due next."""

    health: Health = UNMEASURED
    assessed_at: float = -math.inf
    decided_at: float = -math.inf
    """When no signal was undecided for the last time."""
    data: DataComparison | None = None
    """The last comparison that found a difference, while that stands."""
    comparison_due: float = -math.inf
    clients_at_limit: dict[str, tuple[ClientAtLimit, ...]] = field(default_factory=dict[str, tuple[ClientAtLimit, ...]])
    lookup_due: float = -math.inf


class HealthMonitor:
    """Judges what `load` measures. It makes requests of its own only for counts that differ, and for refusals."""

    def __init__(self, members: MemberClient, cluster: PodLocator, clock: Clock) -> None:
        self._members = members
        self._pods = ClientPods(cluster)
        self._clock = clock
        self._tracked: dict[EnsembleKey, _Tracked] = {}
        self._tasks = TaskSet()
        self.load = LoadMonitor(members, clock)

    def update(self, view: ClusterView, displayed: EnsembleKey | None = None) -> Mapping[EnsembleKey, Health]:
        """Start what is due, and return what is known. Call it at least once a second. It never waits."""
        now = self._clock.now()
        self._tracked = {ensemble.key: self._tracked.get(ensemble.key) or _Tracked() for ensemble in view.ensembles}
        undecided = {key for key, tracked in self._tracked.items() if _needs_readings(tracked, now)}
        self.load.update(view, displayed, undecided)

        for key, tracked in self._tracked.items():
            history = self.load.get_history(key)
            if history is not None and now - tracked.assessed_at >= ASSESSMENT_INTERVAL:
                self._assess(history, tracked, now)
        return {key: tracked.health for key, tracked in self._tracked.items()}

    async def close(self) -> None:
        self._tasks.cancel()
        await self.load.close()
        await self._tasks.wait()

    def _assess(self, history: LoadHistory, tracked: _Tracked, now: float) -> None:
        view = history.ensemble
        health = Health(members=assess_members(history, now))
        tracked.assessed_at = now
        if not health.has_level(SignalLevel.UNDECIDED):
            tracked.decided_at = now

        if tracked.data is not None and _has_lost_server(tracked.data, view):
            tracked.data = None
        if now >= tracked.comparison_due and _is_worth_comparing(view, health, tracked):
            tracked.comparison_due = math.inf
            self._start_task(self._compare_data(view, tracked))

        refusing = list_refusing(health)
        tracked.clients_at_limit = {name: found for name, found in tracked.clients_at_limit.items() if name in refusing}
        if refusing and now >= tracked.lookup_due:
            tracked.lookup_due = math.inf
            self._start_task(self._look_up_clients(view, refusing, tracked))

        tracked.health = replace(health, clients_at_limit=dict(tracked.clients_at_limit), data=tracked.data)

    def _start_task(self, work: Coroutine[None, None, None]) -> None:
        self._tasks.spawn(work, "measuring the health")

    async def _compare_data(self, view: EnsembleView, tracked: _Tracked) -> None:
        reader = DataReader(self._members, self._clock, view.ensemble)
        pods = [member.pod for member in view.members]
        comparison = begin_comparison(view.ensemble, view.members, self._clock.now())
        if comparison is not None and tracked.data is not None:
            comparison = reopen(comparison)
        while comparison is not None:
            comparison = await reader.advance(comparison, pods, COMPARISON_SLICE)
            tracked.data = _choose_standing(tracked.data, comparison)
            if not comparison.is_open:
                break
            await reader.wait_for_next_poll(comparison)
        tracked.comparison_due = self._clock.now() + COMPARISON_PAUSE

    async def _look_up_clients(self, view: EnsembleView, names: list[str], tracked: _Tracked) -> None:
        for member in view.members:
            if member.pod.name in names:
                clients = await find_clients_at_limit(self._members, self._pods, view.ensemble, member)
                tracked.clients_at_limit[member.pod.name] = clients
        tracked.lookup_due = self._clock.now() + CLIENT_LOOKUP_INTERVAL


def _needs_readings(tracked: _Tracked, now: float) -> bool:
    """Return whether a signal has recently become undecided. On an idle ensemble, it can stay so for minutes."""
    return tracked.health.has_level(SignalLevel.UNDECIDED) and now - tracked.decided_at < QUIET_SECONDS


def _is_worth_comparing(view: EnsembleView, health: Health, tracked: _Tracked) -> bool:
    has_mismatches = any(is_high(member.mismatches) for member in health.members.values())
    return tracked.data is not None or has_mismatches or has_unequal_counts(view.members)


def _has_lost_server(comparison: DataComparison, view: EnsembleView) -> bool:
    """Return whether one of the servers that differed has been stopped, and so may have been repaired."""
    involved = {comparison.reference, *comparison.differing, *comparison.suspects}
    stopped = comparison.servers - identify_servers(view.ensemble, view.members)
    return any(server.pod_name in involved for server in stopped)


def _choose_standing(earlier: DataComparison | None, latest: DataComparison) -> DataComparison | None:
    """Return the difference that stands. Writes can hide a proven one, so only an exact agreement refutes that."""
    is_proven = earlier is not None and earlier.verdict is DataVerdict.DIFFERS
    match latest.verdict:
        case DataVerdict.DIFFERS:
            return latest
        case DataVerdict.SUSPECT:
            return earlier if is_proven else latest
        case DataVerdict.UNDECIDED:
            return earlier
        case DataVerdict.AGREES:
            return earlier if is_proven and not latest.is_exact else None
