"""When the health monitor makes requests of its own, and which difference stands after a new comparison."""

import asyncio

import pytest

from tests.tables import for_each, row
from tests.unit.readers.health.servers import Servers
from zktui.core.health.model import MemberHealth, Signal, SignalLevel
from zktui.core.zookeeper.data_comparison import DataVerdict, Streak
from zktui.readers.health import monitor as monitor_module
from zktui.readers.health.data_reader import DataReader
from zktui.readers.health.monitor import HealthMonitor
from zktui.util.structs import replace

HIGH = Signal(SignalLevel.HIGH, "9")
UNDECIDED = Signal(SignalLevel.UNDECIDED, "9")

PROVEN = {"streaks": {"zk-0": Streak(length=3, exact_length=3)}}
SUSPECT = {"streaks": {"zk-0": Streak(length=20)}}
LAGGING = {"streaks": {"zk-0": Streak(undecided=5)}}
EXACT = {"streaks": {}}
INEXACT = {"streaks": {}, "is_exact": False}


class Bench:
    """A monitor whose signals and comparisons have the results that a test sets."""

    def __init__(self, monkeypatch):
        self.servers = Servers()
        self.servers.round_trip = 0
        self.monitor = HealthMonitor(self.servers, self.servers, self.servers.clock)
        self.signals = MemberHealth()
        """The signals of zk-0."""
        self.results = []
        """The fields of the next comparisons. The last of them ends its test."""
        self.slices = []
        """When each slice of a comparison began, and the members that it had to compare."""
        self.undecided = set()
        monkeypatch.setattr(monitor_module, "assess_members", self._assess_members)
        monkeypatch.setattr(DataReader, "advance", self._advance)
        monkeypatch.setattr(self.monitor.load, "update", self._update_load)
        self._update_real_load = type(self.monitor.load).update

    def _assess_members(self, _history, _now):
        return {"zk-0": self.signals, "zk-1": MemberHealth()}

    async def _advance(self, comparison, _pods, _seconds):
        self.slices.append((self.servers.clock.now(), sorted(comparison.streaks)))
        fields = self.results.pop(0) if self.results else EXACT
        return replace(comparison, **fields, is_over=not self.results)

    def _update_load(self, view, displayed, undecided):
        self.undecided = undecided
        self._update_real_load(self.monitor.load, view, displayed)

    async def update(self, *times):
        """Poll and update at each time, and return the last health."""
        for at in times:
            await self.servers.sleep_until(at)
            await self.servers.read_view()
            healths = self.monitor.update(self.servers.world.store.get_view())
        await self.servers.sleep_until(times[-1])
        return healths[self.servers.world.key]


@pytest.fixture
async def bench(monkeypatch):
    bench = Bench(monkeypatch)
    yield bench
    await bench.monitor.close()


@pytest.mark.parametrize(("seconds", "fsync_time"), [(0.5, None), (0.9, HIGH)])
async def test_signals_are_judged_about_once_a_second(bench, seconds, fsync_time):
    await bench.update(0)
    bench.signals = MemberHealth(fsync_time=HIGH)
    assert (await bench.update(seconds)).members["zk-0"].fsync_time == fsync_time


@pytest.mark.parametrize(("seconds", "is_read_often"), [(17.5, True), (18, False)])
async def test_undecided_signal_asks_for_readings_only_for_a_while(bench, seconds, is_read_often):
    await bench.update(0)
    bench.signals = MemberHealth(fsync_time=UNDECIDED)
    await bench.update(1, seconds)
    assert bool(bench.undecided) is is_read_often


@for_each(
    {
        "equal counts": row(slices=[]),
        "unequal counts": row(missing_znodes=1, slices=[(0, ["zk-0"]), (10, ["zk-0"])]),
        "digest mismatches": row(signals=MemberHealth(mismatches=HIGH), slices=[(0, []), (10, [])]),
    },
    missing_znodes=0,
    signals=MemberHealth(),
)
async def test_reasons_for_a_comparison(bench, missing_znodes, signals, slices):
    bench.servers.change("zk-0", missing_znodes=missing_znodes)
    bench.signals = signals
    await bench.update(0, 9, 10)
    assert bench.slices == slices


async def test_slices_of_a_comparison_do_not_follow_each_other_at_once(bench):
    bench.servers.change("zk-0", missing_znodes=1)
    bench.results = [{"streaks": {"zk-0": Streak()}}, EXACT]
    await bench.update(0, 1)
    assert [at for at, _ in bench.slices] == [0, 0.2]


@for_each(
    {
        "proven, then exactly equal": row(earlier=PROVEN, later=EXACT, verdict=None),
        "proven, then equal under writes": row(earlier=PROVEN, later=INEXACT, verdict=DataVerdict.DIFFERS),
        "proven, then only suspect": row(earlier=PROVEN, later=SUSPECT, verdict=DataVerdict.DIFFERS),
        "proven, then lagging": row(earlier=PROVEN, later=LAGGING, verdict=DataVerdict.DIFFERS),
        "suspect, then equal under writes": row(earlier=SUSPECT, later=INEXACT, verdict=None),
        "suspect, then proven": row(earlier=SUSPECT, later=PROVEN, verdict=DataVerdict.DIFFERS),
    }
)
async def test_difference_is_compared_again_although_the_counts_are_equal(bench, earlier, later, verdict):
    bench.servers.change("zk-0", missing_znodes=1)
    bench.results = [earlier]
    await bench.update(0)

    bench.servers.change("zk-0", missing_znodes=0)
    bench.results = [later]
    data = (await bench.update(10, 11)).data
    assert (data and data.verdict, bench.slices[-1]) == (verdict, (10, ["zk-0", "zk-2"]))


async def test_refusing_member_is_asked_for_its_clients_at_once_and_then_every_20_seconds(bench):
    bench.servers.change("zk-0", clients={"10.9.0.7": 60})
    await bench.update(0)
    bench.signals = MemberHealth(refusals=HIGH)
    assert list((await bench.update(1, 20)).clients_at_limit) == ["zk-0"]
    assert bench.servers.requests["cons"] == 1

    await bench.update(21)
    assert bench.servers.requests["cons"] == 2

    bench.signals = MemberHealth()
    assert (await bench.update(22)).clients_at_limit == {}


async def test_closing_ends_a_comparison_in_progress(bench):
    bench.servers.change("zk-0", missing_znodes=1)
    bench.results = [{"streaks": {"zk-0": Streak()}}, EXACT]
    await bench.update(0)
    await bench.monitor.close()
    assert asyncio.all_tasks() == {asyncio.current_task()}
