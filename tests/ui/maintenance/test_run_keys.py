"""Tests for the run screen's navigation, its key guard, the uncordon after an abort, and pod activity."""

import asyncio
import dataclasses

import pytest
from msgspec.structs import replace
from textual import events

from tests.real_names import GKE
from tests.ui.fakes import make_node
from tests.ui.helpers import list_notifications, read_screen, shows_run
from tests.ui.maintenance import run_states, work_states
from tests.ui.maintenance.fake_service import FakeMaintenanceService
from tests.ui.maintenance.run_scenes import add_nodes, get_pod, make_engine, make_world, open_run_screen, rename
from tests.ui.maintenance.run_states import STATES
from zktui.core.interfaces import Rejection, Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.logs.log_buffer import LogLine
from zktui.maintenance.model.run import CommandKind, NodeStep
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.object_names import RUN_ANNOTATION
from zktui.tui.maintenance import key_guard
from zktui.tui.maintenance.logs import LogsScreen
from zktui.tui.maintenance.panels import pod_activity
from zktui.tui.maintenance.review import ReviewScreen
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.table import Grid
from zktui.tui.widgets.type_ahead import REPEAT_INTERVAL
from zktui.util.short_names import ShortNames


def open_run(folder, run, names=None, **options):
    return open_run_screen(folder, make_engine(run, names), make_world(run, names), **options)


async def show_run(wizard, run):
    screen = next(screen for screen in wizard.app.screen_stack if isinstance(screen, RunScreen))
    wizard.engine.set_run(run)
    await wizard.wait_until(lambda: shows_run(screen, run))


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    ("state", "key"), [("hold", "u"), ("gates", "s"), ("paused", "space"), ("blocked-quorum", "o"), ("dead-node", "f")]
)
async def test_key_meant_for_the_previous_screen_does_nothing(tmp_path, state, key):
    async with open_run(tmp_path, STATES[state]()) as wizard:
        await wizard.press("l")
        await wizard.wait_for_screen(LogsScreen)
        await wizard.pilot.press("escape", key)
        assert isinstance(wizard.app.screen, RunScreen)
        assert wizard.engine.commands == []
        await wizard.press(key)
        assert wizard.engine.commands or isinstance(wizard.app.screen, ConfirmScreen)


async def test_held_key_stays_rejected_until_it_is_released():
    guard = key_guard.KeyGuard()
    assert not guard.admit_press()
    guard.on_screen_shown()
    for _ in range(100):
        assert not guard.admit_press()
        await asyncio.sleep(0.03)
    await asyncio.sleep(key_guard.REPEAT_GAP)
    assert guard.admit_press()


@pytest.mark.slow
async def test_held_uncordon_key_is_rejected_even_if_it_repeats_after_the_guard_has_opened(tmp_path):
    async with open_run(tmp_path, STATES["hold"]()) as wizard:
        await wizard.press("l")
        await wizard.wait_for_screen(LogsScreen)
        for key in ("escape", "u"):
            wizard.app.post_message(events.Key(key, None))
        for delay in (0.66, 0.03, 0.03):
            await asyncio.sleep(delay)
            wizard.app.post_message(events.Key("u", None))
        await asyncio.sleep(2 * REPEAT_INTERVAL)
        assert wizard.engine.commands == []
        await wizard.press("u")
        assert [command.kind for command in wizard.engine.commands] == [CommandKind.UNCORDON]


async def test_pause_never_waits(tmp_path):
    async with open_run(tmp_path, STATES["gates"]()) as wizard:
        wizard.app.screen.key_guard.on_screen_shown()
        await wizard.pilot.press("space")
        assert [command.kind for command in wizard.engine.commands] == [CommandKind.PAUSE]


@pytest.mark.slow
async def test_advertised_skip_key_is_unused_on_the_previous_screens(tmp_path):
    async with open_run(tmp_path, STATES["gates"]()) as wizard:
        hint = next(hint for hint in wizard.app.screen.query_one(KeyBar).hints if hint.description == "Skip")
    taken = {
        key for owner in (SelectNodesScreen, ReviewScreen, Grid) for b in owner.BINDINGS for key in b.key.split(",")
    }
    assert "s" in taken
    assert not {hint.keys, hint.click_key} & taken


@pytest.mark.slow
async def test_skip_is_dropped_if_the_run_has_reached_another_node(tmp_path):
    run = STATES["gates"]()
    async with open_run(tmp_path, run) as wizard:
        await wizard.press("s")
        await wizard.wait_for_screen(ConfirmScreen)
        await show_run(wizard, replace(run, current=2))
        await wizard.press("y")
        assert wizard.engine.commands == []


@pytest.mark.slow
async def test_selected_node_is_shown_and_copied_in_full_and_the_cursor_follows_the_run(tmp_path):
    run = rename(add_nodes(STATES["gates"](), 30), GKE)
    async with open_run(tmp_path, run, GKE) as wizard:
        await wizard.press("y")
        assert wizard.app.clipboard == run.node.name
        await wizard.press("end")
        assert run.nodes[-1].name in read_screen(wizard.pilot)
        await wizard.press("y")
        assert wizard.app.clipboard == run.nodes[-1].name
        nodes = tuple(replace(n, step=NodeStep.ACQUIRE) if i == 15 else n for i, n in enumerate(run.nodes))
        await show_run(wizard, replace(run, nodes=nodes, current=15))
        table = wizard.app.screen.query_one(Grid)
        assert table.cursor_uid == table.rows[15].uid
        assert table.scroll_offset.y <= 15 < table.scroll_offset.y + table.size.height - 1


@pytest.mark.slow
async def test_number_keys_zoom_panes_on_a_small_terminal(tmp_path):
    async with open_run(tmp_path, STATES["scheduled"]()) as wizard:
        screen, overview = wizard.app.screen, ["now", "steps", "budget", "output"]

        def list_panes():
            return [pane.id for pane in screen.query("Page, Grid") if pane.region.area]

        assert list_panes() == overview
        for key, pane in (("2", "steps"), ("3", "budget"), ("4", "journal"), ("5", "output")):
            await wizard.press(key)
            assert (list_panes(), screen.focused.id, screen.focused.region.width) == ([pane], pane, 80)
        await wizard.press("1")
        assert list_panes() == overview
        await wizard.press("4")
        await wizard.pilot.resize_terminal(140, 40)
        await wizard.wait_until(lambda: list_panes() == ["now", "steps", "budget", "journal", "output"])


@pytest.mark.slow
async def test_zoom_ends_when_the_run_needs_the_user(tmp_path):
    async with open_run(tmp_path, STATES["gates"]()) as wizard:
        await wizard.press("4")
        await show_run(wizard, STATES["waiting"]())
        assert "WAITING" not in read_screen(wizard.pilot)
        await show_run(wizard, STATES["blocked-quorum"]())
        assert "BLOCKED" in read_screen(wizard.pilot)


def make_run_with_two_cordons():
    return replace(run_states.make_run_blocked_by_own_cordon(), status=RunStatus.ABORTED)


async def open_uncordon_dialog(wizard):
    await wizard.press("u")
    await wizard.wait_for_screen(ConfirmScreen)
    return wizard.app.screen


@pytest.mark.slow
async def test_uncordon_after_abort_is_confirmed_and_continues_past_a_failure(tmp_path):
    async with open_run(tmp_path, make_run_with_two_cordons()) as wizard:
        wizard.service.cordon_errors["node-3"] = RunStartError("forbidden")
        await open_uncordon_dialog(wizard)
        await wizard.press("n")
        assert wizard.service.cordon_calls == []
        await open_uncordon_dialog(wizard)
        await wizard.press("y")
        await wizard.wait_until(lambda: bool(list_notifications(wizard.pilot)))
        assert wizard.service.cordon_calls == [("node-3", False), ("node-1", False)]
        assert list_notifications(wizard.pilot) == ["forbidden"]


@pytest.mark.slow
async def test_cordon_that_changed_hands_during_the_dialog_is_kept(tmp_path):
    async with open_run(tmp_path, make_run_with_two_cordons()) as wizard:
        await open_uncordon_dialog(wizard)
        node = make_node("node-3", unschedulable=True, annotations={RUN_ANNOTATION: "another-run"})
        wizard.world.upsert(SourceKind.NODES, node)
        await wizard.press("y")
        await wizard.wait_until(lambda: bool(wizard.service.cordon_calls))
        assert wizard.service.cordon_calls == [("node-1", False)]


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("risk", ["held-lease", "unread-lease", "not-ready", "incomplete-work"])
async def test_risky_uncordon_needs_the_typed_name(tmp_path, risk):
    run = work_states.STATES["running"]() if risk == "incomplete-work" else STATES["aborted"]()
    async with open_run(tmp_path, replace(run, status=RunStatus.FAILED)) as wizard:
        if risk == "held-lease":
            wizard.service.unfinished_runs = (run_states.UNFINISHED["held"](),)
        elif risk == "unread-lease":
            wizard.service.read_failures = ("forbidden",)
        elif risk == "not-ready":
            wizard.world.upsert(
                SourceKind.NODES, replace(wizard.world.store.get_view().get_node("node-3"), ready=False)
            )
        assert (await open_uncordon_dialog(wizard)).confirmation == "node-3"
        await wizard.press(*"node-3", "enter")
        await wizard.wait_until(lambda: wizard.service.cordon_calls == [("node-3", False)])


async def test_read_only_session_offers_no_uncordon(tmp_path):
    async with open_run(tmp_path, STATES["aborted"](), service=FakeMaintenanceService(read_only=True)) as wizard:
        await wizard.press("u")
        assert isinstance(wizard.app.screen, RunScreen)
        assert "kubectl uncordon node-3" in wizard.read_page("now")


class FakeEvents:
    def __init__(self, reply):
        self.reply, self.requests = reply, []

    async def list(self, _resource, namespace, *, fields):
        self.requests.append((namespace, fields))
        return self.reply if self.reply is not None else await asyncio.Future()


@pytest.mark.slow
async def test_events_and_log_follow_the_moving_pod_to_its_replacement(tmp_path):
    events = FakeEvents(Success(({"reason": "Killing", "message": "[red]x\x1b[2J"},), 0.0))
    poll = "Processing srvr command from /127.0.0.1:44402"
    with_events = {"prepare_session": lambda session: dataclasses.replace(session, objects=events)}
    async with open_run(tmp_path, STATES["terminating"](), **with_events) as wizard:
        for uid in ("uid-zk-2", "uid-new"):
            wizard.world.logs.history[uid] = [LogLine("zk-2", uid, "", text) for text in (f"line of {uid}", poll)]
        await wizard.wait_until(lambda: "line of uid-zk-2" in wizard.read_page("output"))
        assert "srvr" not in wizard.read_page("output")
        assert "Killing [red]x␛[2J" in read_screen(wizard.pilot)
        wizard.world.remove(SourceKind.PODS, "uid-zk-2")
        wizard.world.upsert(SourceKind.PODS, wizard.world.make_pod(2, "node-4", "uid-new"))
        await wizard.wait_until(lambda: "line of uid-new" in wizard.read_page("output"))
        assert "uid-zk-2" not in wizard.read_page("output")
        assert events.requests[-1] == ("default", "involvedObject.uid=uid-new")
        await show_run(wizard, STATES["hold"]())
        count = len(events.requests)
        await wizard.pilot.pause(10)
        assert len(events.requests) == count


async def test_forbidden_reads_are_shown_and_not_repeated():
    world = make_world(STATES["scheduled"]())
    pod, events, activity = get_pod(world, 2), FakeEvents(Rejection(403, "Forbidden", "no events", 0.0)), None
    world.logs.read_errors[pod.uid] = "not permitted"
    for _ in range(2):
        activity = await pod_activity.read_activity(events, world.logs, pod, "zookeeper", activity)
    assert (activity.events.error, activity.log.error) == ("no events", "not permitted")
    assert (len(events.requests), len(world.logs.read_calls)) == (1, 1)


async def test_read_without_a_response_times_out():
    world = make_world(STATES["scheduled"]())
    activity = await pod_activity.read_activity(FakeEvents(None), world.logs, get_pod(world, 2), "zookeeper", None)
    assert activity.events.error
    assert not activity.events.is_denied


def test_events_and_log_lines_are_in_time_order_and_start_with_the_run():
    def make_feed(*entries):
        return pod_activity.Feed(tuple(pod_activity.Entry(at, "INFO", text) for at, text in entries))

    events = make_feed((400.0, "old probe"), (1000.0, "first"), (1004.0, "third"))
    log = make_feed((999.0, "old line"), (1002.5, "second"), (1004.5, "fourth"))
    activity = pod_activity.PodActivity(STATES["scheduled"]().node.pods[-1].key, events, log)
    rows = pod_activity.build_rows(activity, 1000.4, 80, 10, ShortNames())
    assert [row.head.plain.split()[-1] for row in rows] == ["first", "second", "third", "fourth"]


async def test_footer_promises_no_uncordon_of_a_node_that_the_user_cordoned(tmp_path):
    run = STATES["hold"]()
    nodes = tuple(replace(node, cordoned_by_us=False) for node in run.nodes)
    planned = tuple(replace(node, was_cordoned=True) for node in run.plan.nodes)
    async with open_run(tmp_path, replace(run, nodes=nodes, plan=replace(run.plan, nodes=planned))) as wizard:
        offered = wizard.app.screen.active_bindings["u"].binding.description
        await wizard.press("u")

        assert offered == "End hold"
        assert [command.kind for command in wizard.engine.commands] == [CommandKind.UNCORDON]
