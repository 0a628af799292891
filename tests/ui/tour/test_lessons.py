"""Tests that a lesson step completes when the cluster shows its effect.

tests/tour runs every lesson on real servers.
"""

import re
from dataclasses import replace

import pytest
from msgspec import structs

from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from tests.ui.maintenance import work_states
from tests.ui.maintenance.fake_service import FakeMaintenanceService
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.options import ExecCommand
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.alerts import MINOR_ALERT_DELAY
from zktui.tui.tour.lessons import LESSONS
from zktui.tui.tour.panel import LessonPanel


class FakeFaultInjector:
    def __init__(self):
        self.applied = []

    async def apply(self, choice):
        self.applied.append((choice.name, choice.target))
        return "done"

    def build_node_command(self, fault):
        return f"break {fault}={{node}}"


def run_lesson(session, number, injector=None, **options):
    """Start the app at 80x23 with the stored progress at this lesson."""
    (session.settings.state_dir / "lesson").write_text(str(number - 1))
    session = replace(session, settings=replace(session.settings, lessons=True))
    return ZktuiApp(session, fault_injector=injector or FakeFaultInjector()).run_test(size=(80, 23), **options)


def read_panel(pilot):
    region = pilot.app.screen.query_one(LessonPanel).region
    return "\n".join(line.rstrip() for line in read_screen(pilot).splitlines()[region.y : region.bottom])


@pytest.mark.slow
async def test_every_step_fits_in_six_lines(session, snapshot, monkeypatch):
    # Some steps are already complete in this healthy ensemble, so any repaint would move on to the next.
    lessons = [
        lesson._replace(steps=[structs.replace(step, is_done=lambda _: False) for step in lesson.steps])
        for lesson in LESSONS
    ]
    monkeypatch.setattr("zktui.tui.tour.panel.LESSONS", lessons)
    panels = []
    async with run_lesson(session, 1) as pilot:
        await wait_for_paint(pilot)
        panel = pilot.app.screen.query_one(LessonPanel)
        for lesson in LESSONS:
            for panel._step_index in range(len(lesson.steps) + (lesson is LESSONS[-1])):
                panel._paint()
                await wait_for_paint(pilot)
                panels.append(read_panel(pilot))
            await pilot.press(">")
    assert max(len(text.splitlines()) for text in panels) <= 6
    assert "\n".join(panels) == snapshot


async def test_process_failure_lesson_names_the_killed_member_and_waits_until_it_is_ready(world, session):
    injector = FakeFaultInjector()
    async with run_lesson(session, 9, injector) as pilot:
        await wait_until(pilot, lambda: "exec zk-0 " in read_panel(pilot))
        world.poll(ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.FOLLOWER)
        await wait_until(pilot, lambda: "exec zk-1 " in read_panel(pilot))
        await pilot.press("!")
        await wait_until(pilot, lambda: injector.applied == [("kill-member", "zk-1")])
        world.poll(ServerMode.LEADER, ServerMode.UNREACHABLE, ServerMode.FOLLOWER)
        await wait_until(pilot, lambda: "quorum 2/3" in read_screen(pilot))
        assert "exec zk-1 " in read_panel(pilot)
        for ready, mark in ((False, "▸ 1/1"), (True, "✓ Done")):
            world.upsert(SourceKind.PODS, world.make_pod(1, "node-2", restarts=1, ready=ready))
            world.poll(ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.FOLLOWER)
            await wait_until(pilot, lambda: "quorum 3/3" in read_screen(pilot))
            await wait_for_paint(pilot)
            assert mark in read_panel(pilot)


async def test_quorum_loss_lesson_leaves_the_advice_and_the_members_in_view(world, session):
    injector = FakeFaultInjector()
    async with run_lesson(session, 15, injector) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("!")
        await wait_until(pilot, lambda: len(injector.applied) == 2)
        world.poll(ServerMode.UNREACHABLE, ServerMode.LOOKING, ServerMode.UNREACHABLE)
        await wait_until(pilot, lambda: "▸ 2/3" in read_panel(pilot))
        world.clock.advance(MINOR_ALERT_DELAY)
        world.poll(ServerMode.UNREACHABLE, ServerMode.LOOKING, ServerMode.UNREACHABLE)
        await wait_until(pilot, lambda: "Next: bring back zk-" in read_screen(pilot))
        await wait_for_paint(pilot)
        assert len(re.findall(r"zk-\d +(✗ unreachable|◌ looking)", read_screen(pilot))) == 3
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE)
        await wait_until(pilot, lambda: "▸ 3/3" in read_panel(pilot))


async def test_toast_does_not_cover_the_lesson(session):
    async with run_lesson(session, 1, notifications=True) as pilot:
        await wait_for_paint(pilot)
        panel = pilot.app.screen.query_one(LessonPanel)
        await pilot.press("ctrl+y")
        await wait_until(pilot, lambda: any(toast.region for toast in pilot.app.screen.query("Toast")))
        toast, top = pilot.app.screen.query_one("Toast"), panel.region.y
        assert toast.region.bottom <= top
        await pilot.press("ctrl+t")
        await wait_until(pilot, lambda: toast.region.bottom > top)


@pytest.mark.slow
async def test_incident_lesson_resumes_from_saved_progress_and_follows_cluster(world, session):
    injector = FakeFaultInjector()
    async with run_lesson(session, 12, injector) as pilot:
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


@pytest.mark.slow
async def test_reboot_lesson_presets_the_wizard_and_needs_a_reboot_for_each_member(world, tmp_path):
    service = FakeMaintenanceService()
    session = world.make_session(tmp_path, maintenance=service)

    async def finish_run(rebooted_nodes):
        run = work_states.make_done_run()
        service.engine = work_states.make_engine(structs.replace(run, nodes=run.nodes[:1] * rebooted_nodes))
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
        await wait_for_paint(pilot)

    async with run_lesson(session, 16) as pilot:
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
