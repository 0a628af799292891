"""Tests for the main screen: its content, layout, keys and ensemble selection."""

import dataclasses
from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace
from textual import events
from textual.pilot import Pilot

from tests.ui.fakes import TIMESTAMP, FakeWorld, make_node
from tests.ui.helpers import get_app, get_main_screen, read_screen, record_exits, wait_for_paint, wait_until
from tests.ui.znodes.shared_tree import FakeSharedClient, make_shared_session
from zktui.config.settings import UserConfig
from zktui.core.interfaces.deltas import Reset, SourceKind
from zktui.core.kube.objects import ContainerExit, StatefulSet
from zktui.core.zookeeper.types import ServerMode
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.alerts import MINOR_ALERT_DELAY
from zktui.tui.ensemble.members import build_detail_line
from zktui.tui.ensemble.picker import EnsemblesScreen
from zktui.tui.screens.help import HelpScreen
from zktui.tui.screens.too_small import TooSmallScreen
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.table import Grid
from zktui.util.errors import UsageError

WIDE = (120, 36)
NARROW = (80, 24)


def get_grid(pilot: Pilot[None], pane: str) -> Grid:
    return get_main_screen(pilot).query_one(f"#{pane} Grid", Grid)


def list_visible_panes(pilot: Pilot[None], *panes: str) -> list[str]:
    return [name for name in panes if get_main_screen(pilot).query_one(f"#{name}").region.area > 0]


async def test_streams_start_once_after_first_frame(world: FakeWorld, session: Session) -> None:
    app = ZktuiApp(session)
    assert world.stream_starts == 0
    async with app.run_test(size=WIDE) as pilot:
        await wait_until(pilot, lambda: world.stream_starts == 1)


async def test_config_file_warnings_are_shown(session: Session) -> None:
    config = UserConfig(warnings=("config.toml line 3: [red]", "config.toml line 7: oops"))
    app = ZktuiApp(dataclasses.replace(session, config=config))
    async with app.run_test(size=WIDE, notifications=True) as pilot:
        await wait_until(pilot, lambda: "config.toml line 3: [red]" in read_screen(pilot))
        assert "1 more" in read_screen(pilot)


async def test_first_screen_shows_members_nodes_quorum_and_budget(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        text = read_screen(pilot)
    banner, *rest = text.splitlines()
    assert "prod-eu1 / default / zk" in banner
    assert "● quorum 3/3" in banner
    assert "★ zk-1" in banner
    assert "zk-pdb allows 1  (3 healthy, minimum 2)" in banner
    body = "\n".join(rest)
    assert "★ leader" in body
    assert body.count("● follower") == 2
    assert "c:00001f3a" in body
    assert "writes/s" in body
    assert "Tolerates 1 failure" in body
    leader_line = next(line for line in body.splitlines() if "zk-1 ★" in line)
    assert leader_line.split("│")[-2].split()[:3] == ["node-2", "zk-1", "★"]


async def test_crowded_node_is_a_warning_that_fits_a_narrow_screen(world: FakeWorld, session: Session) -> None:
    node = "ip-10-0-188-80.eu-west-1.compute.internal"
    async with ZktuiApp(session).run_test(size=NARROW) as pilot:
        await wait_for_paint(pilot)
        assert "Tolerates" in read_screen(pilot)
        world.upsert(SourceKind.NODES, make_node(node))
        for ordinal in (0, 2):
            world.upsert(SourceKind.PODS, world.make_pod(ordinal, node))
        await wait_for_paint(pilot)
        world.clock.advance(MINOR_ALERT_DELAY)
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
        await wait_for_paint(pilot)
        _, tolerance, alert, *_ = read_screen(pilot).splitlines()
    assert "▲" in tolerance and "Tolerates" not in tolerance
    assert "ip-10-0-188-80" in alert and "loses quorum" in alert


async def test_cluster_changes_are_painted(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        world.upsert(SourceKind.NODES, make_node("node-3", unschedulable=True, pressures=("DiskPressure",)))
        world.upsert(
            SourceKind.PODS, world.make_pod(2, "node-3", ready=False, containers_ready=0, deleting_since=TIMESTAMP - 5)
        )
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE, errors={2: "connection refused"})
        world.set_budget(disruptions_allowed=0, current_healthy=2)
        await wait_for_paint(pilot)
        text = read_screen(pilot)
    assert "▲ quorum 2/3" in text
    assert "zk-pdb allows 0  (2 healthy, minimum 2)" in text
    assert "Tolerates" not in text
    assert "✗ unreachable" in text
    assert "0/1 Terminating" in text
    assert "⊘ cordoned ⚠ Disk" in text
    assert "1 cordoned" in text


async def test_selected_member_shows_why_it_is_unreachable(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        world.poll(
            ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE, errors={2: "dial \x1b[31m[/red] refused"}
        )
        await wait_for_paint(pilot)
        await pilot.press("down", "down")
        await pilot.pause()
        assert "zk-2  ✗ dial ␛[31m[/red] refused" in read_screen(pilot)


async def test_replacement_pod_gets_new_row_and_cursor_keeps_position(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("down", "down")
        assert get_grid(pilot, "ensemble").cursor_uid == "uid-zk-2"
        world.remove(SourceKind.PODS, "uid-zk-2")
        world.upsert(SourceKind.PODS, world.make_pod(2, "node-4", uid="uid-new"))
        await wait_for_paint(pilot)
        assert get_grid(pilot, "ensemble").cursor_uid == "uid-new"
        assert "? unknown" in read_screen(pilot)


async def test_stale_reports_are_shown_as_unknown(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        world.clock.advance(9)
        get_app(pilot).painter.paint(world.store.rebuild_view())
        await pilot.pause()
        text = read_screen(pilot)
    assert "? leader" in text
    assert "? quorum unknown" in text
    assert "quorum 3/3" not in text


async def test_failed_source_is_named_and_keeps_its_rows(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        world.fail_source(SourceKind.PODS, "connection reset")
        world.clock.advance(42)
        get_app(pilot).painter.paint(world.store.rebuild_view())
        await pilot.pause()
        text = read_screen(pilot)
    assert "pods: connection reset" in text
    assert "zk-2" in text


async def test_unreachable_member_row_is_stable_during_retry(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE, errors={2: "no answer in 1.5 s"})
        await wait_for_paint(pilot)
        before = get_grid(pilot, "ensemble").rows[2]
        assert before.cells[1].text == "✗ unreachable"
        world.clock.advance(2.9)  # the retry starts at once, and takes as long as the first request
        get_app(pilot).painter.paint(world.store.rebuild_view())
        assert get_grid(pilot, "ensemble").rows[2] == before


async def test_identical_poll_leaves_rows_unchanged(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        before = tuple(get_grid(pilot, "ensemble").rows)
        world.clock.advance(1)
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
        await wait_for_paint(pilot)
        assert tuple(get_grid(pilot, "ensemble").rows) == before


@pytest.mark.parametrize("config_known", [True, False])
def test_member_is_flagged_as_unconfigured_only_if_config_is_known(world: FakeWorld, config_known: bool) -> None:
    view = world.store.get_view()
    member = replace(view.ensembles[0].members[0], server=None)
    text = build_detail_line(member, view, config_known=config_known).render(120).plain
    assert ("not in the running configuration" in text) == config_known


@pytest.mark.parametrize(
    ("exit_age", "report_age", "expected"),
    [
        (30, 0, "zk-0  exited with code 137 (OOMKilled) 30s ago  myid 1  ZooKeeper"),
        (7200, 0, "zk-0  myid 1  ZooKeeper"),
        (7200, 3, "zk-0  myid 1  last response 3s ago"),
    ],
)
def test_detail_line_has_a_recent_exit_and_the_age_of_a_stale_report(world, exit_age, report_age, expected):
    view = world.store.get_view()
    member = view.ensembles[0].members[0]
    pod = replace(member.pod, exits=(ContainerExit("zk", 137, 0, view.timestamp - exit_age, "OOMKilled"),))
    member = replace(member, pod=pod, report=replace(member.report, source="srvr", at=view.at - report_age))
    assert build_detail_line(member, view, config_known=True, container="zk").render(120).plain.startswith(expected)


def remove_budgets(world: FakeWorld) -> None:
    world.store.apply((Reset(SourceKind.BUDGETS, (), 1.0),))


def make_budget_status_stale(world: FakeWorld) -> None:
    world.set_budget(disruptions_allowed=1, generation=2)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    ("break_budget", "expected"),
    [(remove_budgets, "No PDB"), (make_budget_status_stale, "stale")],
)
async def test_budget_problems_are_shown(
    world: FakeWorld, session: Session, break_budget: Callable[[FakeWorld], None], expected: str
) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        break_budget(world)
        await wait_for_paint(pilot)
        assert expected in read_screen(pilot)


async def test_forbidden_budgets_are_shown_as_unknown_not_absent(tmp_path: Path) -> None:
    world = FakeWorld()
    world.set_ensemble(budgets=False)
    world.fail_source(SourceKind.BUDGETS, "poddisruptionbudgets is forbidden", permanent=True)
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        text = read_screen(pilot)
    assert "? PDB unknown" in text.splitlines()[0]
    assert ": poddisruptionbudgets is forbidden" in text
    assert "no pdb" not in text.lower()


async def test_banner_shows_read_only_mode(world: FakeWorld, tmp_path: Path) -> None:
    async with ZktuiApp(world.make_session(tmp_path, read_only=True)).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        assert "READ-ONLY" in read_screen(pilot).splitlines()[0]


# -- layout


async def test_keys_focus_and_zoom_each_pane(world: FakeWorld, session: Session) -> None:
    names = ("ensemble", "nodes", "logs", "znodes")
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        assert list_visible_panes(pilot, *names) == list(names)
        for key, pane in (("2", "logs"), ("3", "znodes"), ("n", "nodes"), ("1", "ensemble")):
            await pilot.press(key, "z")
            await pilot.pause()
            assert list_visible_panes(pilot, *names) == [pane]
            await pilot.press("z")
            await pilot.pause()
            assert list_visible_panes(pilot, *names) == list(names)


async def test_focusing_other_pane_while_zoomed_switches_zoom(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await pilot.press("z", "2")
        await pilot.pause()
        assert list_visible_panes(pilot, "ensemble", "nodes", "logs", "znodes") == ["logs"]


async def test_at_80x24_panes_are_tabs_and_banner_keeps_quorum_and_budget(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=NARROW) as pilot:
        await wait_for_paint(pilot)
        assert list_visible_panes(pilot, "ensemble", "nodes", "logs", "znodes") == ["ensemble", "nodes"]
        await pilot.press("2")
        await pilot.pause()
        assert list_visible_panes(pilot, "ensemble", "nodes", "logs", "znodes") == ["logs"]
        top = read_screen(pilot).splitlines()[:3]
        assert "● quorum 3/3" in top[0]
        assert "zk-pdb allows 1  (3 healthy, minimum 2)" in top[1]
        assert "Tolerates 1 failure" in top[1]
        assert "▸2 Logs" in top[2]


@pytest.mark.slow
async def test_growing_terminal_restores_all_panes(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=NARROW) as pilot:
        await pilot.press("3")
        await pilot.resize_terminal(*WIDE)
        await pilot.pause()
        names = ("ensemble", "nodes", "logs", "znodes")
        assert list_visible_panes(pilot, *names) == list(names)


async def test_too_small_screen_is_shown_below_60x20(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await pilot.resize_terminal(70, 19)
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, TooSmallScreen))
        await pilot.pause()
        assert "70x19" in read_screen(pilot)
        assert "60x20" in read_screen(pilot)
        await pilot.resize_terminal(60, 20)
        await wait_until(pilot, lambda: not isinstance(pilot.app.screen, TooSmallScreen))


async def test_q_quits_when_terminal_starts_too_small(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with ZktuiApp(session).run_test(size=(59, 20)) as pilot:
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, TooSmallScreen))
        exit_calls = record_exits(pilot, monkeypatch)
        await pilot.press("q")
        await wait_until(pilot, lambda: exit_calls == [True])


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("size", [WIDE, NARROW, (100, 30), (200, 60), (81, 50)])
async def test_no_line_is_wider_than_terminal(world: FakeWorld, session: Session, size: tuple[int, int]) -> None:
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        lines = read_screen(pilot).splitlines()
    assert len(lines) == size[1]
    assert max(len(line) for line in lines) <= size[0]


# -- keys


async def test_footer_lists_available_keys_by_their_use(world: FakeWorld, tmp_path: Path) -> None:
    session = make_shared_session(world, FakeSharedClient(), tmp_path)
    async with ZktuiApp(session).run_test(size=(200, 36)) as pilot:
        await wait_for_paint(pilot)
        footer = read_screen(pilot).splitlines()[-1]
        expected = (
            "V problems",
            "m maintain",
            "⏎ details",
            "H dashboard",
            "1-5 n panes",
            "/ filter",
            "? help",
            "q quit",
        )
        positions = [footer.index(hint) for hint in expected]
        assert positions == sorted(positions)
        assert "ensembles" not in footer  # there is only one ensemble
        for key, own_hint in (("2", "space pause"), ("3", "F search")):
            await pilot.press(key)
            footer = read_screen(pilot).splitlines()[-1]
            assert all(hint in footer for hint in (own_hint, "V problems", "i incident"))


async def test_narrow_footer_has_the_main_tasks(world: FakeWorld, tmp_path: Path) -> None:
    session = make_shared_session(world, FakeSharedClient(), tmp_path)
    async with ZktuiApp(session).run_test(size=NARROW) as pilot:
        await wait_for_paint(pilot)
        assert "V problems  i incident  m maintain" in read_screen(pilot).splitlines()[-1]
        await pilot.press("3")
        await wait_until(pilot, lambda: "F search  E edit  C create  D delete" in read_screen(pilot).splitlines()[-1])


async def test_click_on_footer_key_presses_it(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        footer = read_screen(pilot).splitlines()[-1]
        await pilot.click(KeyBar, offset=(footer.index("? help"), 0))
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, HelpScreen))


@pytest.mark.slow
async def test_filter_narrows_nodes_and_escape_shows_all(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await pilot.press("n", "slash", *"zk-1", "enter")
        await pilot.pause()
        assert [row.uid for row in get_grid(pilot, "nodes").rows] == ["uid-node-2"]
        await pilot.press("slash", "escape")
        await pilot.pause()
        assert len(get_grid(pilot, "nodes").rows) == 4
        assert get_grid(pilot, "nodes").has_focus


@pytest.mark.slow
async def test_command_palette_offers_available_commands(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        titles = [command.title for command in get_app(pilot).get_system_commands(pilot.app.screen)]
        assert {"Maintain", "Zoom", "Theme", "Help", "Quit"} <= set(titles)
        await pilot.press("colon", *"zoom")
        await pilot.press("enter")
        await wait_until(pilot, lambda: get_main_screen(pilot).has_class("-zoomed"))


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(("keys", "outcome"), [(["alt+q"], "quits"), (["escape", "q"], "quits"), (["alt+3"], "znodes")])
async def test_key_right_after_escape_is_not_lost(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch, keys: list[str], outcome: str
) -> None:
    """When Escape and another key are pressed quickly, a terminal sends the same bytes as for Alt with that key."""
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        exit_calls = record_exits(pilot, monkeypatch)
        await wait_for_paint(pilot)
        await pilot.press("question_mark")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, HelpScreen))
        for key in keys:
            pilot.app.post_message(events.Key(key, key[-1] if key != "escape" else "\x1b"))
        if outcome == "quits":
            await wait_until(pilot, lambda: len(exit_calls) == 1)
        else:
            await wait_until(pilot, lambda: get_main_screen(pilot).query_one("#znodes").has_focus_within)
        assert not isinstance(pilot.app.screen, HelpScreen)


@pytest.mark.slow
async def test_every_theme_paints(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        for name in pilot.app.available_themes:
            pilot.app.theme = name
            await pilot.pause()
            assert "● quorum 3/3" in read_screen(pilot)


def test_unknown_theme_raises_usage_error_listing_themes(world: FakeWorld, session: Session) -> None:
    settings = dataclasses.replace(session.settings, theme="nope")
    with pytest.raises(UsageError, match="zktui-light"):
        ZktuiApp(dataclasses.replace(session, settings=settings))


# -- ensemble selection


@pytest.mark.slow
async def test_selected_ensemble_is_kept_when_statefulset_is_recreated(world: FakeWorld, session: Session) -> None:
    first = world.list_objects(SourceKind.STATEFULSETS)[0]
    other = replace(first, name="zoo", uid="sts-zoo", selector=None)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        world.upsert(SourceKind.STATEFULSETS, other)
        await wait_for_paint(pilot)
        await wait_until(pilot, lambda: "e ensembles" in read_screen(pilot))
        await pilot.press("e")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, EnsemblesScreen))
        await pilot.press("up", "enter")  # the least healthy is listed first, and zoo has no pods
        await wait_until(pilot, lambda: not isinstance(pilot.app.screen, EnsemblesScreen))
        assert get_main_screen(pilot).ensemble is not None
        assert "default / zoo" in read_screen(pilot)
        recreated: StatefulSet = replace(other, uid="sts-zoo-2")
        world.store.apply((Reset(SourceKind.STATEFULSETS, (first, recreated), 1.0),))
        await wait_for_paint(pilot)
        assert "default / zoo" in read_screen(pilot)


async def test_empty_state_is_shown_until_ensemble_appears(tmp_path: Path) -> None:
    world = FakeWorld()
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=WIDE) as pilot:
        assert "Connecting to prod-eu1" in read_screen(pilot)
        world.store.apply(
            tuple(Reset(k, (), 1.0) for k in (SourceKind.STATEFULSETS, SourceKind.PODS, SourceKind.OTHER_PODS))
        )
        await wait_for_paint(pilot)
        text = read_screen(pilot)
        assert "namespace default" in text
        assert "m maintain" not in text
        world.set_ensemble()
        await wait_for_paint(pilot)
        await wait_until(pilot, lambda: "★ leader" in read_screen(pilot))
        assert get_grid(pilot, "ensemble").has_focus
