"""Measures an ensemble's health once, for a command or a review."""

import asyncio
import random

from zktui.core.cache.view import EnsembleView
from zktui.core.health.model import UNMEASURED, ClientAtLimit, Health, SignalLevel
from zktui.core.health.signals import assess_members
from zktui.core.health.unmeasured import find_counter_gap
from zktui.core.interfaces import Clock, MemberClient
from zktui.core.load.history import LoadHistory
from zktui.core.load.meter import MemberMeter
from zktui.core.zookeeper.quorum import assemble_members, evaluate_quorum
from zktui.core.zookeeper.types import Member, MemberReport
from zktui.readers.health.connection_limit import find_clients_at_limit, list_refusing
from zktui.readers.health.data_reader import DataReader
from zktui.readers.load.client_pods import ClientPods, PodLocator
from zktui.util.structs import replace

TIME_LIMIT = 4.8
"""The seconds for all signals. What is not decided by then stays undecided."""
IDLE_SECONDS = 1.0
"""How long an ensemble with clients is polled before it counts as idle."""
READING_INTERVAL = 2.0
POLL_INTERVAL = 0.5
POLL_TIMEOUT = 1.5


async def measure_health(client: MemberClient, cluster: PodLocator, clock: Clock, view: EnsembleView) -> Health:
    """Compare the members' data, and take the readings that the signals need. Never raises.

    Run no exec meanwhile, because that makes a small container answer late.
    """
    health, data = await asyncio.gather(
        _Measurement(client, cluster, clock, view).run(), DataReader(client, clock, view.ensemble).compare(view.members)
    )
    return replace(health, data=data)


class _Measurement:
    """Reads the counters once if the ensemble is idle, twice if it is busy, and a third time to confirm a signal."""

    def __init__(self, client: MemberClient, cluster: PodLocator, clock: Clock, view: EnsembleView) -> None:
        self._client = client
        self._pods = ClientPods(cluster)
        self._clock = clock
        self._view = view
        self._started_at = clock.now()
        self._clients_at_limit: dict[str, tuple[ClientAtLimit, ...]] = {}
        self._history = LoadHistory(view)
        self._history.update(view, self._started_at)
        self._first_reports: dict[str, MemberReport] = {}
        for _, meter in self._history.list_measured():
            meter.forget_readings(self._started_at)

    async def run(self) -> Health:
        if not self._history.list_serving():
            return UNMEASURED

        async with asyncio.TaskGroup() as group:
            reads = group.create_task(self._take_readings())
            limit = group.create_task(self._clock.sleep(TIME_LIMIT))
            polls = [group.create_task(self._keep_polling(member)) for member, _ in self._history.list_measured()]
            await asyncio.wait((reads, limit), return_when=asyncio.FIRST_COMPLETED)
            for task in (reads, limit, *polls):
                task.cancel()
        return self._assess()

    def _assess(self) -> Health:
        members = assess_members(self._history, self._clock.now())
        gap = find_counter_gap(self._history.ensemble.members)
        return Health(members=members, clients_at_limit=self._clients_at_limit, gap=gap)

    async def _take_readings(self) -> None:
        await self._read_counters()
        await self._confirm_gap()
        if not self._shows_activity() and self._may_have_clients():
            await self._sleep_until(IDLE_SECONDS)
        if not self._shows_activity():
            return

        await self._sleep_until(READING_INTERVAL)
        await self._read_counters()
        health = self._assess()
        if not health.has_level(SignalLevel.UNDECIDED):
            return

        refusing = [member for member in self._view.members if member.pod.name in list_refusing(health)]
        async with asyncio.TaskGroup() as group:
            for member in refusing:
                group.create_task(self._look_up_clients(member))
            await self._sleep_until(2 * READING_INTERVAL)
            await self._read_counters()

    async def _confirm_gap(self) -> None:
        """Renew the reports if counters may be missing. They say why, and the measurement may end before the next."""
        serving = self._history.list_serving()
        if any(not meter.can_report_metrics or member.report.counter_access.is_missing for member, meter in serving):
            await asyncio.gather(*(self._poll(member) for member, _ in serving))

    async def _sleep_until(self, seconds: float) -> None:
        await self._clock.sleep(max(0.0, self._started_at + seconds - self._clock.now()))

    def _may_have_clients(self) -> bool:
        return any(meter.connections != 0 for _, meter in self._history.list_serving())

    def _shows_activity(self) -> bool:
        """Return whether a second reading could show a problem."""
        now = self._clock.now()
        for member, meter in self._history.list_serving():
            report = member.report
            first = self._first_reports.get(member.pod.uid, report)
            latest = meter.recent.get_latest(now)
            has_refused = latest is not None and bool(latest.metrics.refused_connections)
            has_requests = meter.is_busy(now) or report.zxid != first.zxid or bool(report.outstanding)
            if has_refused or has_requests:
                return True
        return self._assess().has_level(SignalLevel.UNDECIDED)

    async def _read_counters(self) -> None:
        async def read(member: Member, meter: MemberMeter) -> None:
            reply = await self._client.read_counters(self._view.ensemble, member.pod, READING_INTERVAL)
            meter.add_counters(reply, self._clock.now())

        serving = self._history.list_serving()
        await asyncio.gather(*(read(member, meter) for member, meter in serving if meter.can_report_metrics))

    async def _keep_polling(self, member: Member) -> None:
        while True:
            await self._poll(member)
            await self._clock.sleep(POLL_INTERVAL * random.uniform(0.5, 1.5))  # noqa: S311 - no secret

    async def _poll(self, member: Member) -> None:
        report = await self._client.poll(self._view.ensemble, member.pod, POLL_TIMEOUT, detail=False)
        self._first_reports.setdefault(member.pod.uid, report)
        self._add_report(report)

    def _add_report(self, report: MemberReport) -> None:
        view = self._history.ensemble
        reports = {member.pod.uid: member.report for member in view.members} | {report.pod.uid: report}
        members = assemble_members([member.pod for member in view.members], reports, view.config)
        now = self._clock.now()
        self._history.update(replace(view, members=members, quorum=evaluate_quorum(members, view.config, now)), now)

    async def _look_up_clients(self, member: Member) -> None:
        clients = await find_clients_at_limit(self._client, self._pods, self._view.ensemble, member)
        self._clients_at_limit[member.pod.name] = clients
