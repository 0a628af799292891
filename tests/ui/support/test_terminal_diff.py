"""Only what looks different is written to the terminal."""

from __future__ import annotations

import pytest
from rich.console import Console
from rich.segment import Segment
from rich.style import Style
from textual._compositor import ChopsUpdate, LayoutUpdate
from textual.geometry import Region
from textual.strip import Strip

from tests.ui.pane_app import until
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.support.terminal_diff import TerminalDiffFilter
from zktui.tui.support.textual_internals import filter_update

RED, GREEN = Style(color="red"), Style(color="green")


def line(*parts: tuple[str, Style]) -> Strip:
    return Strip([Segment(text, style) for text, style in parts])


def partly(*strips: Strip, y: int = 0, spans: list[tuple[int, int]] | None = None) -> ChopsUpdate:
    """These strips beside each other in line `y`, of which the given spans are dirty: all of them, if none is given."""
    chops: dict[int, Strip | None] = {}
    ends: list[int] = []
    x = 0
    for strip in strips:
        chops[x] = strip
        x += strip.cell_length
        ends.append(x)
    nothing: list[dict[int, Strip | None]] = [{}] * y
    return ChopsUpdate([*nothing, chops], [(y, *span) for span in spans or [(0, x)]], [*([[]] * y), ends])


def written(terminal: TerminalDiffFilter, update: ChopsUpdate | LayoutUpdate) -> str:
    reduced = filter_update(update, terminal)
    return reduced.render_segments(Console(color_system="truecolor")) if reduced is not None else ""


def test_what_stands_there_is_not_written_again() -> None:
    terminal = TerminalDiffFilter()
    assert "zk-0" in written(terminal, partly(line(("zk-0", RED))))
    assert not written(terminal, partly(line(("zk-0", RED))))
    assert "zk-0" in written(terminal, partly(line(("zk-0", GREEN)))), "another colour looks different"
    assert "zk-0" in written(terminal, partly(line(("zk-0", GREEN)), y=1)), "nothing is known of that line"


def test_only_the_segments_that_differ_are_written_where_they_stand() -> None:
    terminal = TerminalDiffFilter()
    written(terminal, partly(line(("zk-0 ", RED), ("58s", GREEN), (" ready", RED))))
    told = written(terminal, partly(line(("zk-0 ", RED), ("59s", GREEN), (" ready", RED))))
    assert "59s" in told
    assert "zk-0" not in told
    assert "ready" not in told
    assert told.startswith("\x1b[1;6H")
    longer = written(terminal, partly(line(("zk-0 ", RED), ("1m", GREEN), ("  ready", RED))))
    assert "1m" in longer
    assert "  ready" in longer, "it has moved"


def test_a_whole_screen_is_always_written_and_then_known() -> None:
    terminal = TerminalDiffFilter()
    left, right = line(("members", RED)), line(("nodes", GREEN))
    whole = LayoutUpdate([[left, right]], Region(0, 0, 12, 1))
    assert "members" in written(terminal, whole)
    assert "members" in written(terminal, whole)
    assert not written(terminal, partly(left, right))


def test_what_was_overwritten_in_part_is_written_again() -> None:
    terminal = TerminalDiffFilter()
    written(terminal, partly(line(("a long line", RED))))
    assert "menu" in written(terminal, partly(line(("a l", RED)), line(("menu", GREEN)), spans=[(3, 7)]))
    assert "a long line" in written(terminal, partly(line(("a long line", RED))))


def test_what_is_not_displayed_after_all_is_not_taken_for_written() -> None:
    """Textual drops an update that comes while it batches several."""
    terminal = TerminalDiffFilter()
    filter_update(partly(line(("zk-0", RED))), terminal)
    assert "zk-0" in written(terminal, partly(line(("zk-0", RED))))


def test_everything_is_written_after_something_else_may_have_stood_there() -> None:
    terminal = TerminalDiffFilter()
    written(terminal, partly(line(("zk-0", RED))))
    terminal.forget()
    assert "zk-0" in written(terminal, partly(line(("zk-0", RED))))


@pytest.mark.parametrize("how", ["continued", "ctrl+l"])
async def test_the_whole_screen_is_drawn_when_another_program_may_have_had_it(
    session: Session, monkeypatch: pytest.MonkeyPatch, how: str
) -> None:
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await pilot.pause()
        shown: list[object] = []
        monkeypatch.setattr(pilot.app, "_display", lambda _, update: shown.append(update))  # pyright: ignore[reportUnknownLambdaType, reportUnknownArgumentType]
        if how == "continued":
            pilot.app.app_resume_signal.publish(pilot.app)  # pyright: ignore[reportUnknownMemberType]
        else:
            await pilot.press(how)
        await until(lambda: any(isinstance(update, LayoutUpdate) for update in shown), "a whole screen")
