"""Tests for `LogView`: following, the ring buffer, filtering and rendering."""

import asyncio
from typing import cast

import pytest
from textual.pilot import Pilot
from textual.signal import Signal

from tests.ui.helpers import read_screen
from tests.ui.pane_app import PaneApp, make_log_line, read_lines
from tests.waiting import wait_until
from zktui.logs.query import SearchQuery
from zktui.logs.sort_keys import stamp_sort_key
from zktui.tui.logs import base_view
from zktui.tui.logs.line_renderer import TimestampFormat
from zktui.tui.logs.view import LogView

WIDTH, HEIGHT = 80, 12


class LogViewDriver:
    """A `LogView` on a small screen, of which the footer takes one line."""

    def __init__(self, capacity: int = 1000) -> None:
        self.view = LogView(capacity)
        self.app = PaneApp(self.view)

    def read_messages(self) -> list[str]:
        """Return the messages of the visible lines, without timestamp and pod name."""
        return [row.split(None, 2)[2] for row in read_lines(self.view) if len(row.split(None, 2)) == 3]


async def focus_view(driver: LogViewDriver, pilot: Pilot[None]) -> None:
    driver.view.focus()
    await pilot.pause()


async def test_scrollbar_appears_at_the_end() -> None:
    driver = LogViewDriver()
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        driver.view.extend([make_log_line(n) for n in range(100)])
        await pilot.pause()
        assert driver.view.vertical_scrollbar.position == driver.view.max_scroll_y > 0


async def test_row_that_turns_out_to_be_a_path_test_makes_room_for_the_next() -> None:
    driver = LogViewDriver()
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        driver.view.extend([make_log_line(0, text="INFO Received connection request /10.0.0.2:5")])
        await wait_until(lambda: "Received" in read_screen(pilot))
        failure = "WARN Exception reading or writing challenge: java.io.EOFException"
        driver.view.extend([make_log_line(1, text=failure), make_log_line(2, text="INFO Snapshotting")])
        await wait_until(lambda: "Snapshotting" in read_screen(pilot))
        assert "Received" not in read_screen(pilot)


async def test_scrolling_up_stops_following_and_end_resumes() -> None:
    driver = LogViewDriver()
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(n) for n in range(100)])
        await pilot.pause()
        assert driver.read_messages()[-1] == "line 99"
        await pilot.press("up", "up")
        assert not driver.view.follow
        driver.view.extend([make_log_line(n) for n in range(100, 105)])
        await pilot.pause()
        assert driver.read_messages()[-1] == "line 97", "the scroll position is kept"
        assert driver.view.unseen_count == 5
        await pilot.press("end")
        await pilot.pause()
        assert driver.view.follow
        assert driver.view.unseen_count == 0
        assert driver.read_messages()[-1] == "line 104"


async def test_scroll_position_is_kept_while_ring_drops_lines() -> None:
    driver = LogViewDriver(capacity=50)
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(n) for n in range(50)])
        await pilot.pause()
        driver.view.set_follow(False)
        driver.view.scroll_to(y=20, animate=False)
        await pilot.pause()
        before = driver.read_messages()
        assert before[0] == "line 20"
        driver.view.extend([make_log_line(n) for n in range(50, 60)])
        await pilot.pause()
        assert driver.view.ring.dropped == 10
        assert driver.read_messages() == before
        driver.view.extend([make_log_line(n) for n in range(60, 90)])
        await pilot.pause()
        assert driver.read_messages()[0] == "line 40", "the view moves to the oldest retained line"


def add_keys(lines):
    return [(stamp_sort_key(line.stamp), line) for line in lines]


async def test_cursor_and_search_follow_their_lines_when_late_lines_are_inserted() -> None:
    driver = LogViewDriver()
    view = driver.view
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        view.extend([make_log_line(n, text="needle" if n == 50 else "") for n in range(0, 100, 2)])
        await pilot.pause()
        view.find(SearchQuery("needle"))
        view.insert(add_keys(make_log_line(n, "zk-1", "late needle") for n in (1, 51)))
        await wait_until(lambda: len(view) == 52)
        assert view.match_position == (2, 3)
        assert [line.text for line in view.get_selected_lines()] == ["needle"]


async def test_late_lines_are_inserted_in_time_order() -> None:
    driver = LogViewDriver()
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(n) for n in range(0, 100, 2)])
        driver.view.insert(add_keys(make_log_line(n, "zk-1") for n in range(1, 100, 2)))
        await pilot.pause()
        assert [driver.view.get_line(row).text for row in range(100)] == [f"line {n}" for n in range(100)]
        assert driver.read_messages()[-1] == "line 99"
        await pilot.press("pageup", "pageup")
        before = driver.read_messages()
        driver.view.insert(add_keys(make_log_line(n, "zk-2", f"third {n}") for n in range(40)))
        await wait_until(lambda: len(driver.view) == 140)
        await pilot.pause()
        assert driver.read_messages() == before, "the scroll position is kept"


async def test_overflow_of_batch_larger_than_ring_is_counted_as_dropped() -> None:
    driver = LogViewDriver(capacity=10)
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(n) for n in range(35)])
        await pilot.pause()
        assert (len(driver.view), driver.view.ring.dropped, driver.view.ring.total) == (10, 25, 35)
        assert driver.read_messages()[0] == "line 25"


async def test_filter_applies_to_existing_and_new_lines() -> None:
    driver = LogViewDriver()
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(n, text=f"{'Session' if n % 10 == 0 else 'other'} {n}") for n in range(50)])
        driver.view.update_filter(query=SearchQuery("session"))
        await pilot.pause()
        assert driver.read_messages() == [f"Session {n}" for n in (0, 10, 20, 30, 40)]
        driver.view.extend(
            [
                make_log_line(50, text="SESSION 50"),
                make_log_line(51, text="other 51"),
                make_log_line(52, text="cut", marker=True),
            ]
        )
        await pilot.pause()
        assert [driver.view.get_line(row).text for row in range(len(driver.view))][-2:] == ["SESSION 50", "cut"]
        driver.view.update_filter(query=SearchQuery("nowhere to be found"))
        await pilot.pause()
        assert [driver.view.get_line(row).text for row in range(len(driver.view))] == ["cut"], "markers always show"
        driver.view.update_filter(query=SearchQuery(""))
        await pilot.pause()
        assert len(driver.view) == 53


async def test_filtering_many_lines_yields_to_event_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(base_view, "SCAN_BATCH_SIZE", 100)
    driver = LogViewDriver(capacity=5000)
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(n, text=f"number {n}") for n in range(5000)])
        driver.view.update_filter(query=SearchQuery("7"))
        assert driver.view.is_filtering
        assert 0 < len(driver.view) <= 100, "the newest batch is filtered immediately"
        newest = driver.view.get_line(len(driver.view) - 1).text
        driver.view.extend([make_log_line(5000, text="number 7000")])
        iterations = 0
        while driver.view.is_filtering:
            await asyncio.sleep(0)
            iterations += 1
        assert iterations >= 40, "the scan yields between its 50 batches"
        rows = [driver.view.get_line(row).text for row in range(len(driver.view))]
        assert rows == [f"number {n}" for n in range(5000) if "7" in str(n)] + ["number 7000"]
        assert newest == rows[-2]


async def test_filtered_lines_are_released_when_ring_drops_them() -> None:
    driver = LogViewDriver(capacity=20)
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.update_filter(query=SearchQuery("even"))
        for number in range(100):
            driver.view.extend([make_log_line(number, text=f"{'even' if number % 2 == 0 else 'odd'} {number}")])
        await pilot.pause()
        assert [driver.view.get_line(row).text for row in range(len(driver.view))] == [
            f"even {n}" for n in range(80, 100, 2)
        ]


async def test_lines_of_hidden_pod_are_kept_and_shown_again() -> None:
    driver = LogViewDriver()
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(n, pod=f"zk-{n % 2}") for n in range(10)])
        driver.view.update_filter(hidden_pods=frozenset({"zk-1"}))
        await pilot.pause()
        assert {driver.view.get_line(row).pod for row in range(len(driver.view))} == {"zk-0"}
        driver.view.update_filter(hidden_pods=frozenset())
        assert len(driver.view) == 10


async def test_markup_and_control_characters_in_lines_are_escaped() -> None:
    driver = LogViewDriver()
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(0, text="[bold]x[/y] \x1b[31mred\x1b[0m \x1b[2J\u202egnp.exe\rover\x07")])
        await pilot.pause()
        row = driver.view.render_line(0).text
        assert "[bold]x[/y] red ␛[2J\\u202egnp.exe␍over␇" in row
        assert not any(ord(char) < 32 for char in row)


async def test_long_lines_scroll_horizontally() -> None:
    driver = LogViewDriver()
    async with driver.app.run_test(size=(40, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(0, text="begin " + "·" * 60 + " 終わり")])
        await pilot.pause()
        assert "begin" in read_lines(driver.view)[0]
        await pilot.press(*["right"] * 8)
        await pilot.pause()
        assert "終わり" in read_lines(driver.view)[0]
        assert "begin" not in read_lines(driver.view)[0]
        await pilot.press(*["left"] * 8)
        await pilot.pause()
        assert "begin" in read_lines(driver.view)[0]


async def test_zookeeper_prefix_is_split_into_columns_unless_raw() -> None:
    driver = LogViewDriver()
    text = "2026-09-21 14:00:00,123 [myid:1] - WARN  [SyncThread:1:o.a.z.s.p.FileTxnLog@1] - fsync took 1210ms"
    async with driver.app.run_test(size=(150, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(0, text=text)])
        driver.view.update_filter(fold_frames=False)
        await pilot.pause()
        assert read_lines(driver.view)[0].split("  ") == [
            "14:00:00.000 zk-0 WARN",
            "fsync took 1210ms",
            "SyncThread:1:o.a.z.s.p.FileTxnLog@1",
        ]
        driver.view.toggle_raw()
        assert read_lines(driver.view)[0] == f"14:00:00.000 zk-0 {text}"
        driver.view.cycle_timestamp_format()
        assert read_lines(driver.view)[0].startswith("2026-09-21T14:00:00.000000000Z zk-0 2026")
        driver.view.cycle_timestamp_format()
        assert read_lines(driver.view)[0] == f"zk-0 {text}"


async def test_appending_causes_no_layout_while_scrollbar_is_unchanged() -> None:
    driver = LogViewDriver()
    layouts = 0
    async with driver.app.run_test(size=(WIDTH, HEIGHT)) as pilot:
        await focus_view(driver, pilot)
        driver.view.extend([make_log_line(n) for n in range(100)])
        await wait_until(lambda: driver.view.show_vertical_scrollbar)
        await pilot.pause()

        def count_layout(_: object) -> None:
            nonlocal layouts
            layouts += 1

        signal = cast("Signal[object]", driver.app.screen.screen_layout_refresh_signal)  # pyright: ignore[reportUnknownMemberType]
        signal.subscribe(driver.view, count_layout)
        for start in range(100, 200, 10):
            driver.view.extend([make_log_line(n) for n in range(start, start + 10)])
            await pilot.pause()
        assert driver.read_messages()[-1] == "line 199"
        assert layouts <= 1, "only the appearance of the scrollbar may cause a layout"


@pytest.mark.parametrize(
    ("stamp", "expected"),
    [
        ("2026-09-21T14:13:20.123456789Z", "14:13:20.123 "),
        ("2026-09-21T14:13:20Z", "14:13:20.000 "),
        ("2026-09-21T14:13:20.5Z", "14:13:20.500 "),
        ("", "             "),
        ("not a time", "             "),
    ],
)
def test_timestamps_have_fixed_width(stamp: str, expected: str) -> None:
    assert TimestampFormat.TIME.format(stamp) == expected
    assert len(TimestampFormat.FULL.format(stamp)) == 31
    assert TimestampFormat.NONE.format(stamp) == ""
