"""What the benchmark makes of what it measured."""

from __future__ import annotations

import sys
import time

import pytest

from tests.bench import resource_usage
from tests.bench.page import Page, busy, number, ratio, spread, table
from tests.bench.terminal import Screen, Watched
from tests.scenarios.latency_proxy import Line


@pytest.mark.parametrize(
    ("value", "shown"), [(0.004, "0.00"), (1.234, "1.23"), (9.996, "10.0"), (12.34, "12.3"), (1210.4, "1,210")]
)
def test_number(value: float, shown: str) -> None:
    assert number(value) == shown


def test_spread_is_told_where_it_shows() -> None:
    assert spread([3.0, 1.0, 2.0], "s") == "2.00 s (1.00 to 3.00)"
    assert spread([1.001, 1.002], "s") == "1.00 s"


def test_ratio_is_of_medians() -> None:
    assert ratio([1.0, 2.0, 100.0], [4.0, 4.0, 0.1]) == "0.50"
    assert ratio([1.0], [0.0]) == "–"


def test_a_line_for_each_tool() -> None:
    page = Page(others=[0.5, 0.1, 0.2], left_out=["stern left out: no Go"])
    page.add("Start", "first byte", "s", [1.0], {"k9s": [2.0], "stern": "left out: no Go"})
    page.add("Start", "alone", "MB", [60.0])
    assert table(page.rows["Start"]).splitlines()[2:] == [
        "| first byte | 1.00 s | k9s: 2.00 s | 0.50 |",
        "|  |  | stern: left out: no Go | |",
        "| alone | 60.0 MB | | |",
    ]
    text = page.text("Measured here.")
    assert "Measured here. Other programs took 20% of its processors meanwhile (10% to 50%, by part)." in text
    assert "- stern left out: no Go" in text
    assert busy([]) == ""


def test_a_line_carries_one_after_the_other() -> None:
    line = Line(0.1, bits=8000)
    assert line.arrival(10.0, 500) == pytest.approx(10.6)
    assert line.arrival(10.0, 500) == pytest.approx(11.1), "it waits for what was sent before"
    assert line.arrival(20.0, 1000) == pytest.approx(21.1), "the line was free again"
    assert line.carried == 2000


def test_a_screen_is_drawn_from_what_a_program_writes() -> None:
    screen = Screen(20, 3)
    screen.feed(b"\x1b[?2026h\x1b[2;3H\x1b[31mlea")
    screen.feed("der ★\x1b[0m\x1b[?2026l".encode())
    assert [line.rstrip() for line in screen.text().splitlines()] == ["", "  leader ★", ""]


def test_a_program_is_watched_in_a_terminal_of_its_own() -> None:
    script = "open('/dev/tty').close(); print('ready', flush=True); print('got', input())"
    program = Watched([sys.executable, "-c", script], {"PATH": "/usr/bin:/bin"})
    assert program.wait("its first word", lambda screen: "ready" in screen) > program.begun
    pressed = program.press("x\r")
    assert program.wait("its answer", lambda screen: "got x" in screen) > pressed
    program.close()
    with pytest.raises(AssertionError, match="waited in vain for a word"):
        program.wait("a word", lambda screen: "never" in screen, 0.1)


def test_processor_time_is_counted() -> None:
    begun, used = time.monotonic(), resource_usage.family(resource_usage.os.getpid())
    spent = resource_usage.command([sys.executable, "-c", "sum(range(20_000_000))"], {})
    assert 0 < spent.processor <= (time.monotonic() - begun) * 2
    assert resource_usage.family(resource_usage.os.getpid()) >= used + spent.processor - 0.05
    assert 5 < spent.megabytes < 100
    with pytest.raises(AssertionError, match="no such thing"):
        resource_usage.command([sys.executable, "-c", "raise SystemExit('no such thing')"], {})
