"""Tests for the benchmark's helpers: the results page, the simulated link, the terminal and resource usage."""

import sys
import time

import pytest

from tests.bench import resource_usage
from tests.bench.page import (
    ResultsPage,
    describe_background_load,
    format_number,
    format_ratio,
    format_spread,
    format_table,
)
from tests.bench.terminal import TerminalProgram, VirtualScreen
from tests.scenarios.latency_proxy import SimulatedLink
from tests.unit.docs.pages import ROOT


@pytest.mark.parametrize(
    ("value", "expected"), [(0.004, "0.00"), (1.234, "1.23"), (9.996, "10.0"), (12.34, "12.3"), (1210.4, "1,210")]
)
def test_format_number(value: float, expected: str) -> None:
    assert format_number(value) == expected


def test_spread_shows_range_only_if_visible() -> None:
    assert format_spread([3.0, 1.0, 2.0], "s") == "2.00 s (1.00 to 3.00)"
    assert format_spread([1.001, 1.002], "s") == "1.00 s"


def test_ratio_compares_medians() -> None:
    assert format_ratio([1.0, 2.0, 100.0], [4.0, 4.0, 0.1]) == "0.50"
    assert format_ratio([1.0], [0.0]) == "–"


def test_page_has_one_row_per_tool() -> None:
    page = ResultsPage(omitted=["stern left out: no Go"])
    page.add("Start", "first byte", "s", [1.0], {"k9s": [2.0], "stern": "left out: no Go"})
    page.add("Start", "alone", "MB", [60.0])
    assert format_table(page.rows["Start"]).splitlines()[2:] == [
        "| first byte | 1.00 s | k9s: 2.00 s | 0.50 |",
        "| first byte | 1.00 s | stern: left out: no Go | |",
        "| alone | 60.0 MB | | |",
    ]
    assert format_table(page.rows["Start"]) in page.render()
    assert "- stern left out: no Go" in page.render()


def test_background_load_is_described_if_measured() -> None:
    assert "20% of the CPU during a test (10% to 50%)" in describe_background_load([0.5, 0.1, 0.2])
    assert describe_background_load([]) == ""


OLD_ROW = "| time | 9.00 s | k9s: 3.00 s | 3.00 |"
NEW_ROW = "| time | 1.00 s | k9s: 2.00 s | 0.50 |"


def make_section(title: str, *rows: str) -> str:
    table = "\n".join(["| Metric | zktui | Compared with | Ratio |", "|---|---|---|---|", *rows])
    return f"\n## {title}\n\n{table}\n"


def make_origins(*rows: str) -> str:
    table = "\n".join(["| Measured with | Sections |", "|---|---|", *rows])
    return f"\n## Versions and dates\n\n{table}\n"


def make_results(*titles: str) -> ResultsPage:
    page = ResultsPage()
    for title in titles:
        page.add(title, "time", "s", [1.0], {"stern": [4.0], "k9s": [2.0]})
    return page


def test_update_replaces_only_the_rows_of_the_page_and_only_whole_sections() -> None:
    page = make_results("Start", "Partly measured", "Not on the page")
    kept = make_section("Partly measured", OLD_ROW, "| memory | 9 MB | | |") + make_section("Idle", OLD_ROW)
    old = "# Title\n" + make_section("Start", OLD_ROW) + kept + make_origins("| old | All |")
    origins = make_origins("| new | Start |", "| old | Partly measured; Idle |")
    assert page.update(old, "new") == "# Title\n" + make_section("Start", NEW_ROW) + kept + origins


def test_update_names_a_common_origin_once() -> None:
    sections = make_section("Start", NEW_ROW) + make_section("Idle", NEW_ROW)
    old = sections + make_origins("| new | Start |", "| old | Idle |")
    assert make_results("Idle").update(old, "new") == sections + make_origins("| new | All |")


def test_published_page_has_an_origin_for_every_section() -> None:
    published = (ROOT / "docs" / "benchmarks.md").read_text("utf-8")
    assert ResultsPage().update(published, "new") == published


def test_simulated_link_serializes_transfers() -> None:
    link = SimulatedLink(0.1, bits_per_second=8000)
    assert link.schedule(10.0, 500) == pytest.approx(10.6)
    assert link.schedule(10.0, 500) == pytest.approx(11.1), "a transfer queues behind the previous one"
    assert link.schedule(20.0, 1000) == pytest.approx(21.1), "an idle link adds no queueing delay"
    assert link.bytes_carried == 2000


def test_screen_renders_program_output() -> None:
    screen = VirtualScreen(20, 3)
    screen.feed(b"\x1b[?2026h\x1b[2;3H\x1b[31mlea")
    screen.feed("der ★\x1b[0m\x1b[?2026l".encode())
    assert [line.rstrip() for line in screen.get_text().splitlines()] == ["", "  leader ★", ""]


def test_program_runs_in_its_own_terminal() -> None:
    script = "open('/dev/tty').close(); print('ready', flush=True); print('got', input())"
    program = TerminalProgram([sys.executable, "-c", script], {"PATH": "/usr/bin:/bin"})
    assert program.wait("the first output", lambda screen: "ready" in screen) > program.started_at
    pressed_at = program.press("x\r")
    assert program.wait("the echoed input", lambda screen: "got x" in screen) > pressed_at
    program.close()
    with pytest.raises(AssertionError, match="waited in vain for a word"):
        program.wait("a word", lambda screen: "never" in screen, 0.1)


@pytest.mark.slow
def test_cpu_time_and_memory_are_measured() -> None:
    start, cpu_before = time.monotonic(), resource_usage.read_tree_cpu_time(resource_usage.os.getpid())
    usage = resource_usage.measure_command([sys.executable, "-c", "sum(range(20_000_000))"], {})
    assert 0 < usage.cpu <= (time.monotonic() - start) * 2
    assert resource_usage.read_tree_cpu_time(resource_usage.os.getpid()) >= cpu_before + usage.cpu - 0.05
    assert 5 < usage.megabytes < 100
    with pytest.raises(AssertionError, match="no such thing"):
        resource_usage.measure_command([sys.executable, "-c", "raise SystemExit('no such thing')"], {})
