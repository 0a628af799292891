"""The resources in a member's details."""

from dataclasses import replace

import pytest

from tests.ui.ensemble.running_member import start_container
from tests.ui.helpers import read_screen, wait_for_paint
from zktui.core.interfaces import ExecResult, Rejection, Success
from zktui.core.zookeeper.types import Disk, MemberStorage
from zktui.tui.app import ZktuiApp

MIB = 1 << 20
HEAP = {"os.memory.free": "20MB", "os.memory.max": "128MB", "os.memory.total": "52MB"}


def format_reading(usage, periods, throttled, memory):
    lines = [f"memory.current:{memory * MIB}", f"memory.max:{1000 * MIB}", "cpu.max:50000 100000"]
    lines += [f"cpu.stat:usage_usec {usage}", f"cpu.stat:nr_periods {periods}", f"cpu.stat:nr_throttled {throttled}"]
    return "".join(f"/sys/fs/cgroup/{line}\n" for line in lines)


class FakeContainer:
    def __init__(self, clock):
        self.clock = clock
        self.memory = 400
        self.is_forbidden = False
        self.execs = 0

    async def run(self, *_, **__):
        self.execs += 1
        if self.is_forbidden:
            return Rejection(403, "Forbidden", "forbidden", self.clock.now())
        first = format_reading(0, 90, 8, self.memory)
        second = format_reading(125_000, 100, 10, self.memory)
        return Success(ExecResult(f"{first}again\n{second}"), self.clock.now())

    async def read_environment(self, *_):
        return Success(HEAP, self.clock.now())

    async def read_storage(self, *_):
        self.execs += 1
        data = Disk("/data", "/data", total=1000 * MIB, used=90 * MIB, free=810 * MIB, percent=10)
        log = Disk("/txn", "/txn", total=200 * MIB, used=100 * MIB, free=100 * MIB, percent=50)
        return MemberStorage(self.clock.now(), data, log)


@pytest.fixture
def container(world):
    start_container(world)
    return FakeContainer(world.clock)


@pytest.fixture
def app(session, container):
    session.members.read_environment = container.read_environment
    session.members.read_storage = container.read_storage
    return ZktuiApp(replace(session, executor=container))


async def read_details(app):
    async with app.run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("enter")
        await pilot.pause(3)
        return " ".join(read_screen(pilot).replace("┃", "").split())


async def test_each_resource_is_shown_against_its_limit(app):
    screen = await read_details(app)
    assert "CPU 125m of 500m (25%)" in screen
    assert "in 2 of the last 10 periods; in 10% since its start" in screen
    assert "memory 400 MiB of 1000 MiB (40%)" in screen
    assert "heap 32 MiB of 128 MiB (25%)" in screen
    assert "data volume 90 MiB of 900 MiB (10%)" in screen
    assert "log volume 100 MiB of 200 MiB (50%)" in screen


async def test_missing_permission_takes_one_line_and_leaves_the_heap(app, container):
    container.is_forbidden = True
    screen = await read_details(app)
    assert screen.count("pods/exec") == 1
    assert "heap 32 MiB" in screen
    assert "loading" not in screen


async def test_volume_of_a_struggling_server_is_not_read(app, container):
    container.memory = 950
    assert "data volume Not read" in await read_details(app)
    assert container.execs == 1


@pytest.mark.parametrize("key", ["escape", "p"], ids=["closed", "covered"])
async def test_nothing_is_read_unless_the_page_is_shown(world, app, container, key):
    async def count_execs_after(seconds):
        world.clock.advance(seconds)
        await pilot.pause(3)
        return container.execs

    async with app.run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        assert await count_execs_after(0) == 0
        await pilot.press("enter")
        assert await count_execs_after(0) == 2
        assert await count_execs_after(10) == 3
        await pilot.press(key)
        assert await count_execs_after(100) == 3
