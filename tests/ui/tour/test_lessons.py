"""Tests that a lesson step completes when the cluster shows its effect.

tests/tour runs every lesson on real servers.
"""

from __future__ import annotations

from dataclasses import replace

from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.app import ZktuiApp


class FakeFaultInjector:
    def __init__(self):
        self.applied = []

    async def apply(self, choice):
        self.applied.append((choice.name, choice.target))
        return "done"


async def test_incident_lesson_resumes_from_saved_progress_and_follows_cluster(world, session):
    (session.settings.state_dir / "lesson").write_text("11")
    injector, lesson_session = FakeFaultInjector(), replace(session, settings=replace(session.settings, lessons=True))
    async with ZktuiApp(lesson_session, fault_injector=injector).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        assert "Lesson 12 of 15: Incident: a frozen leader" in read_screen(pilot)
        await pilot.press("!", "!")
        await wait_until(pilot, lambda: injector.applied)
        assert "▸ 1/2" in read_screen(pilot), "the key press alone does not complete the step"
        world.poll(ServerMode.LEADER, ServerMode.UNREACHABLE, ServerMode.FOLLOWER)
        await wait_until(pilot, lambda: "▸ 2/2" in read_screen(pilot))
        await pilot.press("!")
        world.poll(ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.FOLLOWER)
        await wait_until(pilot, lambda: "✓ Done" in read_screen(pilot))
        assert injector.applied == [("freeze-member", "zk-1"), ("nothing", "")]
        await pilot.press("<")
        await wait_until(pilot, lambda: "Lesson 11 of" in read_screen(pilot))
        await pilot.press("ctrl+t")
        await wait_until(pilot, lambda: "Lesson 11 of" not in read_screen(pilot))


async def test_lessons_are_unavailable_outside_demo(session):
    async with ZktuiApp(replace(session, settings=replace(session.settings, lessons=True))).run_test() as pilot:
        await wait_for_paint(pilot)
        assert "exclamation_mark" not in pilot.app.screen.active_bindings
