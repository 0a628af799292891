"""When the load monitor reads a server's counters, polls it, and takes a sample."""

import asyncio
from collections import defaultdict
from types import SimpleNamespace

import pytest

from tests.tables import for_each, row
from tests.ui.fakes import FakeClock
from tests.unit.core.builders import make_statefulset
from tests.unit.core.load.replies import ENSEMBLE, basic_mntr, looking, lost, make_view, mntr, refused, srvr, timed_out
from zktui.core.zookeeper.metrics import ServerMetrics
from zktui.core.zookeeper.types import MemberDetail, ServerMode
from zktui.readers.load.monitor import LoadMonitor
from zktui.util.structs import replace

LEADER = ServerMode.LEADER
OTHER = replace(ENSEMBLE, statefulset=make_statefulset("other"))


def idle(at):
    return [srvr(at), srvr(at, mode=LEADER)]


def idle_with_counters(at):
    detail = MemberDetail(metrics=ServerMetrics(), at=at // 60 * 60)
    return [srvr(at, detail=detail), srvr(at, mode=LEADER, detail=detail)]


def idle_with_old_statistics(_at):
    return idle(0)


def busy(at):
    """Only the leader shows work."""
    return [srvr(at), srvr(at, writes=int(10 * at), mode=LEADER)]


def stalled(at):
    return [srvr(at, outstanding=2), srvr(at, mode=LEADER)]


def silent_leader(at):
    return [srvr(at), timed_out(at)]


def election(at):
    return [looking(at), looking(at)]


class Bench:
    """A member client with two members in each ensemble, which notes when each request was sent."""

    def __init__(self):
        self.clock = FakeClock()
        self.clock.time = 0
        self.monitor = LoadMonitor(self, self.clock)
        self.replies = defaultdict(lambda: mntr)
        self.delays = defaultdict(float)
        self.reads = defaultdict(list)
        """When zk-0 of each ensemble was asked for its counters."""
        self.polls = []
        """When zk-0 was polled beyond the usual polls."""

    async def read_counters(self, ensemble, pod):
        sent_at = self.clock.now()
        if pod.name == "zk-0":
            self.reads[ensemble.name].append(sent_at)
        await self.clock.sleep(self.delays[pod.name])
        return self.replies[pod.name](sent_at)

    async def poll(self, _ensemble, pod, *, detail):
        assert not detail
        sent_at = self.clock.now()
        if pod.name == "zk-0":
            self.polls.append(sent_at)
        await self.clock.sleep(self.delays["poll"])
        return srvr(sent_at, mode=LEADER if pod.name == "zk-1" else ServerMode.FOLLOWER)

    async def run(self, state, seconds, *, step=1, ensembles=(ENSEMBLE,), displayed=ENSEMBLE, undecided=()):
        while self.clock.now() <= seconds:
            await _let_tasks_run()
            view = make_view(*state(self.clock.now()))
            views = [replace(view, ensemble=ensemble) for ensemble in ensembles]
            self.monitor.update(SimpleNamespace(ensembles=views), displayed.key, undecided)
            await _let_tasks_run()
            self.clock.advance(step)

    def list_sample_times(self):
        return [sample.at for sample in self.monitor.get_history(ENSEMBLE.key).samples]


async def _let_tasks_run():
    for _ in range(4):
        await asyncio.sleep(0)


@pytest.fixture
async def bench():
    bench = Bench()
    yield bench
    await bench.monitor.close()


@for_each(
    {
        "idle": row(idle, seconds=80, reads=[10, 73]),
        "idle, and the polls bring the counters": row(idle_with_counters, seconds=80, reads=[]),
        "idle, without a source of counters": row(idle, reply=refused, seconds=80, reads=[10]),
        "idle, on the dashboard": row(idle, is_watched=True, seconds=6, reads=[0, 2, 4, 6]),
        "idle, beside another's dashboard": row(idle, is_watched=True, displayed=OTHER, seconds=9, reads=[]),
        "idle, with an undecided signal": row(idle, undecided=[ENSEMBLE.key], seconds=17, reads=[0, 2, 7, 12, 17]),
        "busy and steady": row(busy, seconds=31, reads=[1, 3, 8, 17, 26]),
        "busy, and the replies are lost": row(busy, reply=lost, seconds=12, reads=[1, 3, 8]),
        "busy, with only the file descriptors": row(busy, reply=basic_mntr, seconds=50, reads=[1, 26]),
        "busy, without a source of counters": row(busy, reply=refused, seconds=70, reads=[1, 62]),
        "possibly stalled": row(stalled, seconds=7, reads=[1, 3, 5, 7]),
        "a silent leader": row(silent_leader, seconds=6, reads=[0, 2, 4, 6]),
    },
    reply=mntr,
    is_watched=False,
    displayed=ENSEMBLE,
    undecided=(),
)
async def test_times_of_reads(bench, case, reply, is_watched, displayed, undecided, seconds, reads):
    bench.replies["zk-0"] = reply
    if is_watched:
        bench.monitor.watchers.add("dashboard")
    await bench.run(case, seconds, displayed=displayed, undecided=undecided)
    assert bench.reads["zk"] == reads


@for_each(
    {
        "the file descriptors": row(reply=basic_mntr, reads=[0, 20, 40, 60]),
        "no source of counters": row(reply=refused, reads=[0, 60]),
    }
)
async def test_dashboard_does_not_keep_asking_a_server_for_what_it_lacks(bench, reply, reads):
    bench.replies["zk-0"] = reply
    bench.monitor.watchers.add("dashboard")
    await bench.run(idle, 70)
    assert bench.reads["zk"] == reads


@for_each(
    {
        "a slow link": row(delays={"zk-0": 1, "zk-1": 1}, reads=[0, 6, 12]),
        "one slow server": row(delays={"zk-1": 3}, reads=[0, 3, 6, 9, 12]),
        "a slow link, and a refusal that needs no request": row(delays={"zk-0": 2}, reply=refused, reads=[0, 6, 12]),
        "a very slow link": row(delays={"zk-0": 20, "zk-1": 20}, seconds=70, reads=[0, 70]),
    },
    reply=mntr,
    seconds=12,
)
async def test_pause_after_a_round_of_reads(bench, delays, reply, seconds, reads):
    bench.delays.update(delays)
    bench.replies["zk-1"] = reply
    bench.monitor.watchers.add("dashboard")
    await bench.run(idle, seconds)
    assert bench.reads["zk"] == reads


@for_each(
    {
        "the first is displayed": row(displayed=ENSEMBLE, reads={"zk": [10], "other": [10]}),
        "neither is displayed": row(
            displayed=replace(ENSEMBLE, statefulset=make_statefulset("third")), reads={"zk": [10], "other": [11]}
        ),
    }
)
async def test_ensembles_take_turns_unless_they_are_displayed(bench, displayed, reads):
    await bench.run(idle, 12, ensembles=(ENSEMBLE, OTHER), displayed=displayed)
    assert bench.reads == reads


@for_each(
    {
        "the usual polls are current": row(idle, polls=[]),
        "they repeat old statistics": row(idle_with_old_statistics, polls=[2, 4, 6]),
        "a poll is not answered": row(idle_with_old_statistics, delay=60, polls=[2]),
    },
    delay=0,
)
async def test_polls_for_the_dashboard(bench, case, delay, polls):
    bench.delays["poll"] = delay
    bench.monitor.watchers.add("dashboard")
    await bench.run(case, 6, step=0.25)
    assert bench.polls == polls


async def test_statistics_of_exactly_the_greatest_age_need_no_poll(bench):
    bench.monitor.watchers.add("dashboard")
    await bench.run(lambda at: idle(at - 1.5), 4)
    assert bench.polls == []


async def test_steady_member_is_still_polled_every_five_seconds(bench):
    await bench.run(lambda at: [srvr(0), busy(at)[1]], 40, step=0.5)
    assert bench.polls[-3:] == [27.5, 32.5, 37.5]


@for_each(
    {
        "idle": row(idle_with_counters, samples=[0, 5, 10]),
        "busy, after each round of reads": row(busy, samples=[0, 1, 3, 8]),
        "no member serves, on the dashboard": row(election, is_watched=True, samples=[0, 5, 10]),
    },
    is_watched=False,
)
async def test_times_of_samples(bench, case, is_watched, samples):
    if is_watched:
        bench.monitor.watchers.add("dashboard")
    await bench.run(case, 10)
    assert bench.list_sample_times() == samples


async def test_closing_ends_a_read_in_progress(bench):
    bench.delays["zk-0"] = 60
    await bench.run(busy, 1)
    await bench.monitor.close()
    assert asyncio.all_tasks() == {asyncio.current_task()}
