"""Tests for folded stack traces and wrapped lines in the log pane."""

import random
from contextlib import asynccontextmanager

import pytest
from rich.segment import Segment

from tests.ui.pane_app import PaneApp, make_log_line, read_lines
from tests.waiting import wait_until
from zktui.tui.logs import wrapping
from zktui.tui.logs.pane import LogPane
from zktui.tui.widgets.page import Page

EVENT = [
    "2026-09-21 14:00:00,123 [myid:1] - WARN  [sender:Link@1] - Peer is gone",
    "java.io.IOException: " + "very " * 30 + "broken",
    "\tat a.very.long.package.before.a.Link.open(Link.java:1)",
    "\tat a.Link.run(Link.java:2)",
    "Caused by: a.PipeException: closed",
    "\tat a.Pipe.flush(Pipe.java:3)",
]


@asynccontextmanager
async def open_trace(session):
    pane = LogPane(session)
    async with PaneApp(pane).run_test(size=(80, 14)) as pilot:
        pane.focus()
        for text in EVENT:
            pane.log_view.extend([make_log_line(1, text=text)])
            await pilot.pause()
        yield pane, pilot


def read_rows(pane):
    return [row.split(None, 2)[2].strip() for row in read_lines(pane.log_view) if row.strip()]


async def test_frames_and_source_are_folded_until_o(session):
    async with open_trace(session) as (pane, pilot):
        folded = read_rows(pane)
        message, exception, cause = folded
        assert message == "WARN  Peer is gone"
        assert exception.startswith("IOException: very")
        assert exception.endswith("… [2 frames]")
        assert cause == "Caused by: a.PipeException: closed [1 frame]"
        await pilot.press("o")
        assert len(read_rows(pane)) == len(EVENT)
        assert read_rows(pane)[0].endswith("sender:Link@1")
        await pilot.press("o")
        assert read_rows(pane) == folded


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("key", ["slash", "ctrl+f"])
@pytest.mark.parametrize("word", ["flush", "open", "sender"])
async def test_search_and_filter_show_a_folded_match(session, key, word):
    async with open_trace(session) as (pane, pilot):
        folded = read_rows(pane)
        await pilot.press(key, *word, "enter")
        await wait_until(lambda: word in "".join(read_rows(pane)))
        assert "Link.run" not in "".join(read_rows(pane))
        await pilot.press("escape", "escape")
        assert read_rows(pane) == folded


async def test_dialog_and_saved_file_have_the_whole_event(session, tmp_path):
    file = tmp_path / "saved"
    async with open_trace(session) as (pane, pilot):
        pane.save_to(str(file))
        await pilot.press("enter")
        assert pilot.app.screen.query_one(Page).text.split() == " ".join(EVENT).split()
        await pilot.app.workers.wait_for_complete()
    assert [line.split(" ", 2)[2] for line in file.read_text().splitlines()] == EVENT


async def test_only_what_is_on_screen_is_wrapped(session, monkeypatch):
    starts = []
    take_cells = wrapping._take_cells

    def record_start(text, start, cells):
        starts.append(start)
        return take_cells(text, start, cells)

    monkeypatch.setattr(wrapping, "_take_cells", record_start)
    async with open_trace(session) as (pane, pilot):
        pane.log_view.extend([make_log_line(2, text="/節点, " * 50_000)])
        await pilot.press("W")
        assert 80 < max(starts) < 80 * 14


@pytest.mark.parametrize("seed", range(20))
def test_wrapping_loses_no_character(seed):
    rng = random.Random(seed)
    texts = ["".join(rng.choices(["a", "節", "e\u0301"], k=rng.randrange(60))) for _ in range(5)]
    width = rng.randrange(4, 30)
    lines = list(wrapping.iter_wrapped_lines(map(Segment, texts), width, Segment("  ")))
    assert "".join(line.text.lstrip() for line in lines) == "".join(texts)
    assert all(width - 1 <= line.cell_length <= width for line in lines[:-1])
