"""How often the details of a member run commands in its container."""

import asyncio

import pytest

from tests.tables import for_each
from tests.ui.fakes import NOW, TIMESTAMP
from tests.unit.core.diagnosis.faults import SERVER
from tests.unit.monitoring.troubled_cluster import THROTTLED, TroubledCluster, format_cgroup
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.zookeeper.types import MemberStorage
from zktui.monitoring.member_resources import ResourceMonitor


class OpenPage:
    def __init__(self, state_dir):
        self.cluster = TroubledCluster(state_dir)
        self.cluster.session.members.read_storage = self._read_storage
        self.monitor = ResourceMonitor(self.cluster.session)
        self.storage_reads = []
        self.pod = None

    async def _read_storage(self, *_):
        self.storage_reads.append(self.cluster.world.clock.now() - NOW)
        return MemberStorage(0.0)

    async def watch(self, seconds, ordinal=0):
        resources = None
        for _ in range(seconds):
            view = self.cluster.poll()
            (ensemble,) = view.ensembles
            self.pod = ensemble.members[ordinal].pod
            resources = self.monitor.update(view, ensemble.ensemble, self.pod)
            await asyncio.sleep(0)
            await asyncio.sleep(0)
            self.cluster.world.clock.advance(1)
        return resources


@pytest.fixture
async def page(tmp_path):
    page = OpenPage(tmp_path)
    yield page
    await page.monitor.close()


async def test_rate_for_a_healthy_server_is_not_raised_by_retries(page):
    page.cluster.heaps["zk-0"] = iter(range(100))
    for _ in range(120):
        await page.watch(1)
        page.monitor.retry(page.pod)
    assert len(page.cluster.execs) == 12
    assert len(page.cluster.words) == 12
    assert page.storage_reads == [1, 61]


@for_each(
    {
        "short of memory": {"case": format_cgroup(memory=950)},
        "throttled": {"case": THROTTLED},
        "no answer": {"case": NoResponse("the command timed out after 20s", 0.0)},
        "no sh": {"case": Rejection(500, "", 'exec: "sh": executable file not found', 0.0)},
    }
)
async def test_troubled_container_gets_three_execs_a_minute_apart(page, case):
    page.cluster.cgroups["zk-0"] = case
    await page.watch(60)
    assert len(page.cluster.execs) == 1
    resources = await page.watch(300)
    assert len(page.cluster.execs) == 3
    assert resources.is_left_alone
    assert page.storage_reads == []

    del page.cluster.cgroups["zk-0"]
    page.monitor.retry(page.pod)
    await page.watch(2)
    assert len(page.cluster.execs) == 4
    assert len(page.storage_reads) == 1


async def test_namespace_that_forbids_exec_is_asked_again_only_on_request(page):
    page.cluster.cgroups["zk-0"] = Rejection(403, "Forbidden", "forbidden", 0.0)
    await page.watch(100)
    resources = await page.watch(100, ordinal=1)
    assert resources.is_exec_forbidden
    assert len(page.cluster.execs) == 1
    assert page.storage_reads == []

    page.monitor.retry(page.pod)
    resources = await page.watch(1, ordinal=1)
    assert resources.can_take_exec


async def test_no_exec_starts_while_one_hangs(page):
    async def hang(*_):
        await asyncio.Event().wait()

    page.cluster.session.members.read_storage = hang
    await page.watch(100)
    assert len(page.cluster.execs) == 1


async def test_readings_end_with_their_container(page):
    before = await page.watch(2)
    assert before.storage is not None

    page.cluster.change_pod(0, start_times=())
    assert await page.watch(30) is None
    assert len(page.cluster.execs) == 1

    page.cluster.change_pod(0, start_times=((SERVER, TIMESTAMP),))
    after = await page.watch(1)
    assert after.storage is None
