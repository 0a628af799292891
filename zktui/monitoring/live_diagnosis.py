"""Keeps the diagnosis of all ensembles current, for the UI and --plain."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.diagnose import Diagnosis, diagnose_all
from zktui.core.diagnosis.facts import Lookup, NamespacedName
from zktui.core.health.model import Health
from zktui.core.kube.events import ObservedEvent
from zktui.core.zookeeper.types import EnsembleKey
from zktui.monitoring.activity import READ_TIMEOUT
from zktui.monitoring.client_access import AccessMonitor
from zktui.monitoring.combined_health import combine_healths
from zktui.monitoring.first_seen import FirstSeenTracker
from zktui.monitoring.investigator import Investigator
from zktui.monitoring.member_lookups import MemberLookups
from zktui.monitoring.other_runs import RunScanner
from zktui.monitoring.recent_history import HistoryMonitor
from zktui.monitoring.run_activity import RunActivity
from zktui.readers.failures.evictions import EvictionReader
from zktui.readers.health.monitor import HealthMonitor
from zktui.session import Session
from zktui.util.structs import replace
lazy from zktui.monitoring.member_resources import ResourceMonitor


class LiveDiagnosis:
    """Owns the monitors whose facts the diagnosis needs. A front end has one, so that nothing is requested twice.

    One caller drives it with `update`, and any number of screens read the result. The caller also starts the scans
    for other runs, because the first one imports the maintenance code and must not delay the UI's first frame.
    """

    def __init__(
        self, session: Session, health_boundary: Callable[[], AbstractContextManager[None]] = nullcontext
    ) -> None:
        """The health is measured inside `health_boundary()`. If that suppresses an error, the last health is used."""
        self._session = session
        self._health_boundary = health_boundary
        self._health_monitor = HealthMonitor(session.members, session.cluster, session.clock)
        self._healths: Mapping[EnsembleKey, Health] = {}
        self._access_monitor = AccessMonitor(session)
        self._history_monitor = HistoryMonitor(session)
        self._evictions = EvictionReader(session.objects, session.clock)
        self._investigator = Investigator(session)
        self._lookups = MemberLookups(session)
        self._resources: ResourceMonitor | None = None

        self.load = self._health_monitor.load
        self.run_scanner = RunScanner(session)
        self.first_seen = FirstSeenTracker()
        self.problems: Diagnosis = {}
        """The result of the last `update`."""
        self.pod_events: Mapping[str, Sequence[ObservedEvent]] = {}
        """By pod UID, the Events of the last lookup. They still explain an exit once the member has recovered."""

    @property
    def activity(self) -> RunActivity:
        engine = self._session.engine
        return RunActivity(engine.run if engine is not None else None, self.run_scanner.activity)

    @property
    def resources(self) -> ResourceMonitor:
        """The monitor for a member's details, which drive it themselves."""
        if self._resources is None:
            self._resources = ResourceMonitor(self._session)
        return self._resources

    def update(
        self, view: ClusterView, displayed: EnsembleKey | None = None, restarting: NamespacedName | None = None
    ) -> Diagnosis:
        """Start the reads that are due, and diagnose what is known. Call it at least once a second. It never waits.

        The `displayed` ensemble is read first. `restarting` is the member that this process's rollout is replacing.
        """
        activity = replace(self.activity.combine(), restarting=restarting)
        with self._health_boundary():
            self._healths = combine_healths(
                view,
                healths=self._health_monitor.update(view, displayed),
                accesses=self._access_monitor.update(view, displayed),
                histories=self._history_monitor.update(view, displayed, activity),
                evictions=self._evictions.update(view),
                investigations=self._investigator.update(view, displayed, self.problems, self._healths, activity),
            )
        lookups = self._lookups.update(view, displayed)

        self.problems = diagnose_all(view, lookups, activity, self._healths)
        self.first_seen.update(view, self.problems)
        self._keep_events(view, lookups)
        return self.problems

    def _keep_events(self, view: ClusterView, lookups: Sequence[Lookup]) -> None:
        events = dict(self.pod_events)
        for lookup in lookups:
            if lookup.pod is not None and lookup.events:
                events[lookup.pod.uid] = lookup.events
        if events:
            self.pod_events = {pod.uid: events[pod.uid] for pod in view.pods if pod.uid in events}

    async def read_first_facts(self) -> None:
        """Wait for the lookups and the runs, so that the first `update` already knows the causes."""
        await self._lookups.read(self._session.store.get_view())
        await self.scan_if_due()

    async def scan_if_due(self) -> None:
        view = self._session.store.get_view()
        if view.ensembles and self.run_scanner.claim_scan(view):
            with suppress(TimeoutError):
                await asyncio.wait_for(self.run_scanner.scan(), 2 * READ_TIMEOUT)

    async def close(self) -> None:
        if self._resources is not None:
            await self._resources.close()
        await self._lookups.close()
        await self._investigator.close()
        await self._evictions.close()
        await self._history_monitor.close()
        await self._access_monitor.close()
        await self._health_monitor.close()
