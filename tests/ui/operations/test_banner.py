"""The operation screen's banner shows the same diagnosis as the main screen's."""

import dataclasses
from contextlib import asynccontextmanager

import pytest

from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP, UNREACHABLE
from tests.ui.helpers import get_app, read_screen, wait_for_paint
from tests.ui.operations.driver import FakeOperation, open_operation
from tests.unit.core.diagnosis.faults import back_off, hold_partition
from tests.unit.readers.health.servers import Servers
from zktui.core.diagnosis.facts import RolloutLease
from zktui.operations.summary import ProgressEvent
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.alerts import MINOR_ALERT_DELAY
from zktui.tui.ensemble.banner import Banner

pytestmark = pytest.mark.slow

SIZE = (80, 23)
MEASURING_SECONDS = 30


def read_alerts(pilot):
    """Return the lines of the top screen's banner below the quorum and the PDB."""
    banner = pilot.app.screen.query_one(Banner)
    lines = read_screen(pilot).splitlines()[: banner.size.height]
    return "\n".join(line for line in lines if "quorum" not in line and "PDB" not in line)


@asynccontextmanager
async def open_app(servers, state_dir):
    session = dataclasses.replace(servers.world.make_session(state_dir), members=servers)
    await servers.read_view()
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        yield pilot


async def measure(pilot, servers, until=lambda: False):
    """Poll the servers once a second. Return whether the condition has come true in time."""
    for _ in range(MEASURING_SECONDS):
        await servers.sleep_until(servers.clock.now() + 1)
        await servers.read_view()
        await wait_for_paint(pilot)
        if until():
            return True
    return False


@pytest.mark.parametrize(
    ("fault", "message"),
    [({"fsync_time": 800}, "zk-0 has a slow disk"), ({"missing_znodes": 26}, "different data")],
    ids=["slow disk", "different data"],
)
async def test_fault_that_begins_under_the_screen_is_shown(tmp_path, fault, message):
    servers = Servers(write_rate=20)
    async with open_app(servers, tmp_path) as pilot:
        await open_operation(pilot, FakeOperation())
        servers.change("zk-0", **fault)
        assert await measure(pilot, servers, until=lambda: message in read_alerts(pilot)), read_screen(pilot)


@pytest.mark.smoke
async def test_known_problem_is_shown_as_soon_as_the_screen_opens(tmp_path):
    servers = Servers(write_rate=20)
    servers.change("zk-0", fsync_time=800)
    async with open_app(servers, tmp_path) as pilot:
        assert await measure(pilot, servers, until=lambda: "slow disk" in read_alerts(pilot))
        await open_operation(pilot, FakeOperation())
        assert "slow disk" in read_alerts(pilot)


async def test_healthy_busy_ensemble_gets_no_alert_and_no_further_request(tmp_path):
    async def count_requests(*, is_covered):
        servers = Servers(write_rate=900)
        async with open_app(servers, tmp_path) as pilot:
            if is_covered:
                await open_operation(pilot, FakeOperation())
            assert not await measure(pilot, servers, until=lambda: read_alerts(pilot))
        return servers.requests

    requests = await count_requests(is_covered=True)
    assert requests["mntr"] > 0
    assert requests == await count_requests(is_covered=False)


async def start_restart(pilot, member):
    operation = FakeOperation()
    get_app(pilot).operation_runner.start(operation, "")
    await open_operation(pilot, operation)
    operation.on_progress(ProgressEvent(TIMESTAMP, "Restarting", member, restarting=("default", member)))
    return operation


async def keep_polling(pilot, world, *modes):
    for _ in range(2):
        world.clock.advance(MINOR_ALERT_DELAY)
        world.poll(*modes)
        await wait_for_paint(pilot)


async def test_member_that_the_rollout_restarts_gets_an_alert_only_after_the_rollout(world, session):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        operation = await start_restart(pilot, "zk-2")
        await keep_polling(pilot, world, FOLLOWER, LEADER, UNREACHABLE)
        assert "quorum 2/3" in read_screen(pilot)
        assert read_alerts(pilot) == ""

        operation.stop()
        await keep_polling(pilot, world, FOLLOWER, LEADER, UNREACHABLE)
        assert "zk-2 is unreachable" in read_alerts(pilot)


async def test_other_member_gets_an_alert_during_a_rollout(world, session):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        operation = await start_restart(pilot, "zk-2")
        await keep_polling(pilot, world, UNREACHABLE, LEADER, FOLLOWER)
        assert "zk-0 is unreachable" in read_alerts(pilot)
        operation.stop()


async def test_replacement_that_crashes_gets_an_alert_during_the_rollout(world, session):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        operation = await start_restart(pilot, "zk-0")
        back_off(world)
        await wait_for_paint(pilot)
        assert "OOMKilled" in read_alerts(pilot)
        operation.stop()


async def test_only_the_main_screen_says_that_the_rollout_is_in_progress(world, session, monkeypatch):
    async def read_rollouts(*_):
        return {"default": RolloutLease(owner="ann@desk")}

    monkeypatch.setattr("zktui.monitoring.other_runs.read_rollouts", read_rollouts)
    hold_partition(world)
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        operation = await start_restart(pilot, "zk-2")
        await keep_polling(pilot, world, FOLLOWER, LEADER, FOLLOWER)
        assert read_alerts(pilot) == ""

        await pilot.press("escape")
        assert "rollout by ann@desk" in read_alerts(pilot)
        operation.stop()
