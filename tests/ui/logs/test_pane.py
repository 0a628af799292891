"""Tests for the log pane: merging, filtering, member selection, and its title and footer."""

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace
from textual.geometry import Region
from textual.widget import Widget

from tests.ui.fakes import FakeWorld
from tests.ui.logs.driver import open_log_pane
from tests.ui.pane_app import PaneApp, read_lines, type_text
from tests.waiting import wait_until
from zktui.core.interfaces.deltas import SourceKind
from zktui.logs.stream import END_MARKER_DELAY
from zktui.session import Session
from zktui.tui.logs.pane import LogPane


class RefreshRecorder:
    """Records the regions that the given widgets ask to repaint from now on."""

    def __init__(self, *widgets: Widget) -> None:
        self.regions: list[Region] = []
        for widget in widgets:
            widget.refresh = partial(self._refresh, widget, widget.refresh)  # pyright: ignore[reportAttributeAccessIssue]

    def _refresh(self, widget: Widget, refresh: Callable[..., Widget], *regions: Region, **kwargs: bool) -> Widget:
        self.regions += regions or [widget.outer_size.region]
        return refresh(*regions, **kwargs)


async def test_member_logs_are_merged_and_title_shows_state(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, _):
        assert driver.texts == [f"{word} zk-{n}" for n in range(3) for word in ("from", "again")]
        assert driver.title == "Logs  zk-0 zk-1 zk-2 · follow · 6 lines, health checks hidden"
        assert driver.app.focused is driver.pane.log_view


async def test_space_pauses_and_counts_new_lines_until_f_resumes(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await pilot.press("space")
        driver.write(0, "one more", "and one", second=9)
        await wait_until(lambda: len(driver.texts) == 8)
        await pilot.pause()
        assert driver.title == "Logs  zk-0 zk-1 zk-2 · paused, 2 new below · 8 lines, health checks hidden"
        await pilot.press("f")
        await pilot.pause()
        assert driver.title == "Logs  zk-0 zk-1 zk-2 · follow · 8 lines, health checks hidden"


async def test_title_gives_no_total_below_the_hidden_lines_that_a_filter_finds(
    world: FakeWorld, session: Session
) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        pod = session.store.get_view().pods[0]
        world.logs.write(pod.key, *(f"INFO Committing global session 0x7{number}" for number in range(9)))
        await pilot.press("slash")
        await type_text(pilot, "0x7")
        await pilot.press("enter")
        await wait_until(lambda: len(driver.texts) == 9)
        await pilot.pause()
        assert driver.title.endswith("· 9 lines, health checks hidden")


async def test_filter_is_applied_while_typing_kept_by_enter_cleared_by_escape(
    world: FakeWorld, session: Session
) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await pilot.press("slash")
        await type_text(pilot, "again !zk-1")
        await pilot.pause()
        assert driver.texts == ["again zk-0", "again zk-2"]
        await pilot.press("enter")
        assert driver.app.focused is driver.pane.log_view
        await pilot.pause()
        assert driver.title == "Logs  zk-0 zk-1 zk-2 · follow · /again !zk-1 · 2 of 6 lines, health checks hidden"
        await pilot.press("escape")
        assert len(driver.texts) == 6


async def test_escape_while_typing_clears_filter(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await pilot.press("slash", "x", "y", "escape")
        await pilot.pause()
        assert len(driver.texts) == 6
        assert driver.app.focused is driver.pane.log_view


async def test_letters_typed_into_filter_trigger_no_bindings(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await pilot.press("slash", "f", "x", "t", "s", "space")
        await pilot.pause()
        assert driver.pane.log_view.line_filter.query.text == "fxts "
        assert not driver.pane.log_view.raw


async def test_footer_lists_available_keys(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session, (136, 20)) as (driver, pilot):
        common_hints = ["level", "members", "one member", "health checks"]
        assert driver.list_footer_hints() == [
            "pause",
            "filter",
            "search",
            "whole event",
            "unfold",
            *common_hints,
            "time",
            "raw",
        ]
        await pilot.press("space", "slash")
        await pilot.pause()
        assert driver.list_footer_hints() == ["done", "cancel"]
        await pilot.press("x", "enter")
        await pilot.pause()
        assert driver.list_footer_hints() == [
            "follow",
            "filter",
            "search",
            "whole event",
            "unfold",
            "clear filter",
            *common_hints,
        ]
        await pilot.press("s")
        await pilot.pause()
        assert driver.list_footer_hints() == ["select", "show or hide", "all", "done"]


async def test_member_picker_hides_and_shows_members(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await pilot.press("s", "right", "space")
        await pilot.pause()
        assert {line.split()[1] for line in driver.texts} == {"zk-0", "zk-2"}
        assert driver.title.endswith("· 4 of 6 lines, health checks hidden")
        await pilot.press("a", "escape")
        await pilot.pause()
        assert len(driver.texts) == 6
        assert driver.app.focused is driver.pane.log_view


async def test_brackets_cycle_through_single_members_and_all(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        shown: list[set[str]] = []
        for _ in range(4):
            await pilot.press("right_square_bracket")
            await pilot.pause()
            shown.append({line.split()[1] for line in driver.texts})
        assert shown == [{"zk-0"}, {"zk-1"}, {"zk-2"}, {"zk-0", "zk-1", "zk-2"}]
        await pilot.press("left_square_bracket")
        assert {line.split()[1] for line in driver.texts} == {"zk-2"}


async def test_health_checks_are_hidden_until_toggled(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        health_check = "2026-09-21 14:00:09,001 [myid:1] - INFO  [N:NIO@532] - Processing srvr command from /1.2.3.4:5"
        driver.write(0, health_check, "told", second=9)
        await wait_until(lambda: driver.texts[-1] == "told")
        assert health_check not in driver.texts
        await pilot.pause()
        assert driver.title == "Logs  zk-0 zk-1 zk-2 · follow · 7 lines, health checks hidden"
        await pilot.press("p")
        await pilot.pause()
        assert driver.texts[-2:] == [health_check, "told"]
        assert driver.title == "Logs  zk-0 zk-1 zk-2 · follow · 8 lines"


async def test_replacement_pod_is_followed_automatically(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        old = driver.view.members[1].pod
        world.logs.end_stream(old.key, "the pod is gone")
        world.remove(SourceKind.PODS, old.uid)
        driver.show()
        world.upsert(SourceKind.PODS, replace(old, uid="uid-second", node="node-4"))
        driver.show()
        world.logs.write(driver.view.members[1].pod.key, "hello again", stamp="2026-09-21T14:00:30Z")
        await wait_until(lambda: "hello again" in driver.texts)
        await wait_until(lambda: any("node-4" in text and "uid-seco" in text for text in driver.texts))
        await pilot.pause()
        styles = {driver.pane.log_view.get_pod_style(pod) for pod in ("zk-1", "zk-0", "zk-2")}
        assert len(styles) == 3, "each member has its own color"


async def test_interrupted_stream_is_marked(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        world.logs.end_stream(driver.view.members[0].pod.key, "gave up after 120 s: connection refused")
        await pilot.pause()
        world.clock.advance(END_MARKER_DELAY)
        await wait_until(lambda: len(driver.texts) == 7)
        await pilot.pause()
        assert any("gave up after 120 s: connection refused ──" in row for row in read_lines(driver.pane.log_view))


async def test_switching_ensemble_clears_log(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await pilot.press("slash", "x", "enter")
        driver.pane.show(None)
        await pilot.pause()
        assert driver.texts == []
        assert driver.title == "Logs "
        assert "ensemble" in read_lines(driver.pane.log_view)[0]
        driver.show()
        driver.write(2, "x back", second=40)
        await wait_until(lambda: driver.texts == ["x back"])


async def test_empty_log_shows_that_it_is_waiting(world: FakeWorld, session: Session) -> None:
    pane = LogPane(session)
    app = PaneApp(pane)
    async with app.run_test(size=(80, 12)) as pilot:
        pane.show(world.store.get_view().ensembles[0])
        await pilot.pause()
        assert "Waiting" in read_lines(pane.log_view)[0]


async def test_pod_names_are_escaped_in_title(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        pod = replace(driver.view.members[0].pod, name="zk-[bold]\x1b", uid="odd")
        world.upsert(SourceKind.PODS, pod)
        driver.show()
        await pilot.pause()
        assert "zk-[bold]␛" in driver.title


async def test_hidden_health_checks_are_neither_counted_nor_painted(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        health_check = "2026-09-21 14:00:09,001 [myid:1] - INFO  [N:NIO@532] - Processing srvr command from /1.2.3.4:5"
        recorder = RefreshRecorder(driver.pane, driver.pane.log_view)
        driver.write(0, health_check, health_check, second=9)
        await wait_until(lambda: driver.pane.log_view.ring.total == 8)
        await pilot.pause()
        assert driver.title == "Logs  zk-0 zk-1 zk-2 · follow · 6 lines, health checks hidden"
        assert not recorder.regions


async def test_title_change_repaints_only_title_line(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        driver.pane.log_view.set_follow(False)
        await pilot.pause()
        recorder = RefreshRecorder(driver.pane)
        driver.write(0, "one more", second=9)
        await wait_until(lambda: "1 new below" in driver.title)
        assert {region.height for region in recorder.regions} == {1}
        await pilot.pause()
        assert "1 new below" in driver.pane.render_lines(Region(0, 0, 100, 1))[0].text
