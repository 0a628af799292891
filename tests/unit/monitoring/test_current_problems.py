import asyncio

from tests.ui.fakes import FOLLOWER, LEADER
from tests.unit.core.diagnosis.faults import make_world
from zktui.core.health.model import UNMEASURED
from zktui.monitoring import current_problems


async def test_reports_that_aged_during_the_measurement_are_no_problem(tmp_path, monkeypatch):
    world = make_world()
    world.poll(FOLLOWER, LEADER, FOLLOWER)

    async def measure_over_a_slow_link(*_):
        world.clock.advance(3)
        asyncio.get_running_loop().call_later(0.05, world.poll, FOLLOWER, LEADER, FOLLOWER)
        return UNMEASURED

    monkeypatch.setattr(current_problems, "measure_health", measure_over_a_slow_link)

    assert await current_problems.measure_problems(world.make_session(tmp_path), world.key) == ()
