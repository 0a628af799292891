"""A step is done when the cluster shows it. tests/tour plays every lesson on real servers."""

from __future__ import annotations

from dataclasses import replace

from tests.ui.pilots import painted, screen_text, until
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.app import ZktuiApp


class Breaker:
    def __init__(self):
        self.broken = []

    async def apply(self, choice):
        self.broken.append((choice.name, choice.target))
        return "done"


async def test_an_incident_from_where_the_learner_stopped(world, session):
    (session.settings.state_dir / "lesson").write_text("11")
    breaker, learning = Breaker(), replace(session, settings=replace(session.settings, lessons=True))
    async with ZktuiApp(learning, fault_injector=breaker).run_test(size=(80, 23)) as pilot:
        await painted(pilot)
        assert "Lesson 12 of 15: Incident: a frozen leader" in screen_text(pilot)
        await pilot.press("!", "!")
        await until(pilot, lambda: breaker.broken)
        assert "▸ 1/2" in screen_text(pilot), "the key alone is not enough"
        world.poll(ServerMode.LEADER, ServerMode.UNREACHABLE, ServerMode.FOLLOWER)
        await until(pilot, lambda: "▸ 2/2" in screen_text(pilot))
        await pilot.press("!")
        world.poll(ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.FOLLOWER)
        await until(pilot, lambda: "✓ Done" in screen_text(pilot))
        assert breaker.broken == [("freeze-member", "zk-1"), ("nothing", "")]
        await pilot.press("<")
        await until(pilot, lambda: "Lesson 11 of" in screen_text(pilot))
        await pilot.press("ctrl+t")
        await until(pilot, lambda: "Lesson 11 of" not in screen_text(pilot))


async def test_there_are_none_on_a_cluster_that_is_no_rehearsal(session):
    async with ZktuiApp(replace(session, settings=replace(session.settings, lessons=True))).run_test() as pilot:
        await painted(pilot)
        assert "exclamation_mark" not in pilot.app.screen.active_bindings
