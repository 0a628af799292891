"""Tests for the load figures, and for what is read to get them."""

import asyncio
import random

import pytest

from tests.ui.fake_load import LoadedMembers
from tests.ui.fakes import FakeWorld
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.load.history import HISTORY_SECONDS, MarkKind
from zktui.core.zookeeper.metrics import Timing
from zktui.core.zookeeper.types import ServerMode
from zktui.readers.load.monitor import LoadMonitor


class Harness:
    def __init__(self):
        self.world = FakeWorld()
        self.world.set_ensemble()
        self.members = LoadedMembers(self.world)
        self.server = self.members.servers["zk-0"]
        self.monitor = LoadMonitor(self.members, self.world.clock)

    @property
    def history(self):
        return self.monitor.get_history(self.world.key)

    async def run(self, seconds, *, polls=True):
        """Return zk-0's load after that time."""
        for _ in range(seconds):
            self.members.advance(polls=polls)
            self.monitor.update(self.world.store.get_view(), self.world.key)
            for _ in range(3):
                await asyncio.sleep(0)
        return self.history.samples[-1].get_member("zk-0")

    def restart(self):
        """Give zk-0 a new container whose counters are higher, so that only the pod shows the restart."""
        start_times = (("kubernetes-zookeeper", self.world.clock.timestamp()),)
        self.world.upsert(SourceKind.PODS, self.world.make_pod(0, "node-1", start_times=start_times))
        self.server.received += 10**6
        self.server.writes += Timing(10**6, 0)

    def reset_statistics(self):
        self.server.received = 0
        self.server.reads = Timing()
        self.server.writes = Timing()


@pytest.fixture
async def harness():
    harness = Harness()
    yield harness
    await harness.monitor.close()


async def test_slow_writes_show_beside_many_fast_reads_and_own_requests(harness):
    vars(harness.server).update(read_rate=5000, write_rate=2, write_time=419, own_rate=300)
    harness.members.servers["zk-2"].read_rate = 100
    load = await harness.run(12)
    assert (load.latency, load.request_rate) == (419, 5002)
    assert harness.history.samples[-1].write_rate == 2
    assert harness.history.list_paths(harness.world.clock.now()) == [("/solr[b]", 5100, 0), ("/kafka", 0, 2)]


async def test_latency_and_reads_end_with_the_load(harness):
    harness.server.write_rate = 5
    assert (await harness.run(12)).latency == 3
    harness.server.write_rate = 0
    assert (await harness.run(10)).latency is None
    await harness.run(15)
    harness.members.requests.clear()
    assert (await harness.run(60)).request_rate == 0
    assert not harness.members.requests


async def test_pings_and_own_requests_do_not_make_an_ensemble_busy(harness):
    vars(harness.server).update(client_rates=dict.fromkeys(range(300), 0), read_rate=90, own_rate=500)
    assert (await harness.run(60)).request_rate == 90
    assert not harness.members.requests


async def test_own_sessions_at_startup_do_not_make_an_ensemble_busy(harness):
    harness.members.own_sessions = 4
    await harness.run(1)
    harness.members.zxid += 7
    await harness.run(30)
    assert not harness.members.requests


async def test_rate_stays_current_while_the_usual_polls_repeat_old_statistics(harness):
    harness.server.read_rate = 100
    await harness.run(10)
    harness.server.read_rate = 700
    assert (await harness.run(20, polls=False)).request_rate == 700


@pytest.mark.parametrize(("write_time", "rounds"), [(3, 10), (400, 18)])
async def test_steady_load_is_read_less_often_unless_it_is_slow(harness, write_time, rounds):
    vars(harness.server).update(write_rate=20, write_time=write_time)
    await harness.run(30)
    harness.members.requests.clear()
    await harness.run(90)
    assert harness.members.requests == {"mntr": 3 * rounds}


async def test_slow_link_is_left_free_for_two_thirds_of_the_time(harness):
    harness.server.write_rate = 5
    harness.members.read_seconds = 2
    assert (await harness.run(180)).latency == 3
    assert harness.members.requests["mntr"] * 2 <= 180 / 3


@pytest.mark.parametrize(
    ("changes", "is_stalled"),
    [
        pytest.param({}, True, id="nothing finishes"),
        pytest.param({"read_rate": 30}, True, id="only other sessions' pings finish"),
        pytest.param({"version": "3.4.14"}, True, id="nothing finishes on 3.4"),
        pytest.param({"write_rate": 1, "write_time": 900}, False, id="slow writes"),
        pytest.param({"read_rate": 1, "read_time": 900}, False, id="slow reads"),
        pytest.param({"read_rate": 9000}, False, id="a flood of reads"),
        pytest.param({"read_rate": 9000, "version": "3.4.14"}, False, id="a flood of reads on 3.4"),
    ],
)
async def test_outstanding_requests(harness, changes, is_stalled):
    vars(harness.server).update(changes, outstanding=2)
    assert not (await harness.run(2)).is_stalled
    assert (await harness.run(4)).is_stalled is is_stalled
    harness.server.outstanding = 0
    assert not (await harness.run(1)).is_stalled


async def test_frozen_leader_stalls_a_follower_that_still_serves_reads(harness):
    vars(harness.server).update(read_rate=9000, outstanding=2)
    assert not (await harness.run(10)).is_stalled
    harness.members.servers["zk-1"].mode = ServerMode.UNREACHABLE
    assert (await harness.run(1)).is_stalled
    assert harness.history.samples[-1].write_rate is None


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("seed", range(10))
async def test_no_figure_is_false_across_elections_restarts_and_resets(harness, seed):
    rng = random.Random(seed)
    vars(harness.server).update(read_rate=200, write_rate=60, write_time=150)
    for _ in range(20):
        await harness.run(rng.randint(2, 12))
        rng.choice((harness.members.elect, harness.restart, harness.reset_statistics))()
    samples = harness.history.samples
    assert {sample.write_rate for sample in samples} == {None, 60}
    assert {sample.get_member("zk-0").request_rate for sample in samples} == {None, 260}
    assert {sample.get_member("zk-0").latency for sample in samples} == {None, 150}


async def test_marks_and_samples_are_kept_for_an_hour(harness):
    await harness.run(2)
    harness.restart()
    harness.members.elect()
    await harness.run(10)
    assert [mark.kind for mark in harness.history.marks] == [MarkKind.RESTART, MarkKind.ELECTION]
    harness.world.clock.advance(HISTORY_SECONDS)
    await harness.run(1)
    assert not harness.history.marks
    assert len(harness.history.samples) == 1
