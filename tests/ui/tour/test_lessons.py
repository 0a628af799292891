"""Tests that a lesson step completes when the cluster shows its effect.

tests/tour runs every lesson on real servers.
"""

from __future__ import annotations

from dataclasses import replace

from msgspec import structs

from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from tests.ui.maintenance import work_states
from tests.ui.maintenance.test_wizard import FakeMaintenanceService
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.options import ExecCommand
from zktui.tui.app import ZktuiApp


class FakeFaultInjector:
    def __init__(self):
        self.applied = []

    async def apply(self, choice):
        self.applied.append((choice.name, choice.target))
        return "done"

    def build_node_command(self, fault):
        return f"break {fault}={{node}}"


async def test_incident_lesson_resumes_from_saved_progress_and_follows_cluster(world, session):
    (session.settings.state_dir / "lesson").write_text("11")
    injector, lesson_session = FakeFaultInjector(), replace(session, settings=replace(session.settings, lessons=True))
    async with ZktuiApp(lesson_session, fault_injector=injector).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        assert "Lesson 12 of 16: Incident: a frozen leader" in read_screen(pilot)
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


async def test_reboot_lesson_presets_the_wizard_and_needs_a_reboot_for_each_member(world, tmp_path):
    (tmp_path / "lesson").write_text("15")
    service = FakeMaintenanceService()
    session = world.make_session(tmp_path, maintenance=service)
    session = replace(session, settings=replace(session.settings, lessons=True))

    async def finish_run(rebooted_nodes):
        run = work_states.make_done_run()
        service.engine = work_states.make_engine(structs.replace(run, nodes=run.nodes[:1] * rebooted_nodes))
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
        await wait_for_paint(pilot)

    async with ZktuiApp(session, fault_injector=FakeFaultInjector()).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        assert "Lesson 16 of 16: Reboot every node" in read_screen(pilot)
        await pilot.press("!", "escape", "!", "enter")
        await wait_until(pilot, lambda: service.reviews)
        assert service.reviews[0][1] == structs.replace(
            work_states.OPTIONS, exec=ExecCommand("break reboot-node={node}")
        )
        await pilot.press("escape", "escape")
        await finish_run(2)
        assert "▸ 1/1" in read_screen(pilot)
        await finish_run(3)
        assert "✓ Done" in read_screen(pilot)


async def test_lessons_are_unavailable_outside_demo(session):
    async with ZktuiApp(replace(session, settings=replace(session.settings, lessons=True))).run_test() as pilot:
        await wait_for_paint(pilot)
        assert "exclamation_mark" not in pilot.app.screen.active_bindings
