"""Tests for the filter that writes only changed segments to the terminal."""

import random

import pytest
from rich.console import Console
from rich.segment import Segment
from rich.style import Style
from textual._compositor import ChopsUpdate, Compositor, LayoutUpdate
from textual.geometry import Region
from textual.strip import Strip

from tests.waiting import wait_until
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.support.terminal_diff import TerminalDiffFilter
from zktui.tui.support.textual_internals import filter_update

RED, GREEN = Style(color="red"), Style(color="green")


def make_strip(*parts: tuple[str, Style]) -> Strip:
    return Strip([Segment(text, style) for text, style in parts])


def make_partial_update(*strips: Strip, y: int = 0, spans: list[tuple[int, int]] | None = None) -> ChopsUpdate:
    """Return an update with the strips side by side on line `y`. `spans` are dirty, by default the whole line."""
    chops: dict[int, Strip | None] = {}
    ends: list[int] = []
    x = 0
    for strip in strips:
        chops[x] = strip
        x += strip.cell_length
        ends.append(x)
    empty_lines: list[dict[int, Strip | None]] = [{}] * y
    return ChopsUpdate([*empty_lines, chops], [(y, *span) for span in spans or [(0, x)]], [*([[]] * y), ends])


def render_update(terminal: TerminalDiffFilter, update: ChopsUpdate | LayoutUpdate) -> str:
    reduced = filter_update(update, terminal)
    return reduced.render_segments(Console(color_system="truecolor")) if reduced is not None else ""


def test_unchanged_content_is_not_rewritten() -> None:
    terminal = TerminalDiffFilter()
    assert "zk-0" in render_update(terminal, make_partial_update(make_strip(("zk-0", RED))))
    assert not render_update(terminal, make_partial_update(make_strip(("zk-0", RED))))
    assert "zk-0" in render_update(terminal, make_partial_update(make_strip(("zk-0", GREEN))))
    assert "zk-0" in render_update(terminal, make_partial_update(make_strip(("zk-0", GREEN)), y=1))


def test_only_changed_segments_are_written_at_their_position() -> None:
    terminal = TerminalDiffFilter()
    render_update(terminal, make_partial_update(make_strip(("zk-0 ", RED), ("58s", GREEN), (" ready", RED))))
    output = render_update(terminal, make_partial_update(make_strip(("zk-0 ", RED), ("59s", GREEN), (" ready", RED))))
    assert "59s" in output
    assert "zk-0" not in output
    assert "ready" not in output
    assert output.startswith("\x1b[1;6H")
    shifted_output = render_update(
        terminal, make_partial_update(make_strip(("zk-0 ", RED), ("1m", GREEN), ("  ready", RED)))
    )
    assert "1m" in shifted_output
    assert "  ready" in shifted_output, "a shifted segment is rewritten"


def test_full_update_is_always_written_and_remembered() -> None:
    terminal = TerminalDiffFilter()
    left, right = make_strip(("members", RED)), make_strip(("nodes", GREEN))
    full_update = LayoutUpdate([[left, right]], Region(0, 0, 12, 1))
    assert "members" in render_update(terminal, full_update)
    assert "members" in render_update(terminal, full_update)
    assert not render_update(terminal, make_partial_update(left, right))


def test_partly_overwritten_segment_is_rewritten() -> None:
    terminal = TerminalDiffFilter()
    render_update(terminal, make_partial_update(make_strip(("a long line", RED))))
    assert "menu" in render_update(
        terminal, make_partial_update(make_strip(("a l", RED)), make_strip(("menu", GREEN)), spans=[(3, 7)])
    )
    assert "a long line" in render_update(terminal, make_partial_update(make_strip(("a long line", RED))))


def test_update_that_is_never_rendered_is_not_remembered() -> None:
    """Textual drops an update that arrives while it is batching updates."""
    terminal = TerminalDiffFilter()
    filter_update(make_partial_update(make_strip(("zk-0", RED))), terminal)
    assert "zk-0" in render_update(terminal, make_partial_update(make_strip(("zk-0", RED))))


def test_everything_is_rewritten_after_forget() -> None:
    terminal = TerminalDiffFilter()
    render_update(terminal, make_partial_update(make_strip(("zk-0", RED))))
    terminal.forget()
    assert "zk-0" in render_update(terminal, make_partial_update(make_strip(("zk-0", RED))))


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("trigger", ["resume", "ctrl+l"])
async def test_full_screen_is_redrawn_after_resume_or_ctrl_l(
    session: Session, monkeypatch: pytest.MonkeyPatch, trigger: str
) -> None:
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await pilot.pause()
        updates: list[object] = []
        monkeypatch.setattr(pilot.app, "_display", lambda _, update: updates.append(update))  # pyright: ignore[reportUnknownLambdaType, reportUnknownArgumentType]
        if trigger == "resume":
            pilot.app.app_resume_signal.publish(pilot.app)  # pyright: ignore[reportUnknownMemberType]
        else:
            await pilot.press(trigger)
        await wait_until(lambda: any(isinstance(update, LayoutUpdate) for update in updates), "a full redraw")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(("size", "keys"), [((160, 48), ""), ((120, 36), "3"), ((80, 23), "2"), ((120, 36), "4")])
async def test_main_screen_renders_any_region_as_textual_does(
    session: Session, size: tuple[int, int], keys: str
) -> None:
    async with ZktuiApp(session).run_test(size=size, notifications=True) as pilot:
        await pilot.press(*keys)
        pilot.app.notify("A toast lies above the panes.")
        await pilot.pause()
        ours, textuals = pilot.app.screen._compositor, Compositor()
        vars(textuals).update(vars(ours))
        rng = random.Random(1)
        for _ in range(30):
            x, y = rng.randrange(size[0]), rng.randrange(size[1])
            region = Region(x, y, rng.randint(1, size[0] - x), rng.randint(1, size[1] - y))
            outputs = set()
            for compositor in (ours, textuals):
                compositor._dirty_regions.add(region)
                outputs.add(compositor.render_partial_update().render_segments(pilot.app.console))
            assert len(outputs) == 1, region
