"""Tests for `Page`: wrapping, following the end, and updating rows."""

from textual.app import App, ComposeResult

from tests.ui.pane_app import read_lines
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Page, build_row, wrap_row


class PageApp(App[None]):
    def __init__(self, *, follow: bool = False) -> None:
        super().__init__()
        self.page = Page(follow=follow)

    def compose(self) -> ComposeResult:
        yield self.page


def test_body_wraps_beside_its_head() -> None:
    wrapped = [line.plain for line in wrap_row(build_row(" ok  ", "one two three four"), 14)]
    assert wrapped == [" ok  one two", "     three", "     four"]


def test_head_wider_than_page_wraps_with_body() -> None:
    wrapped = [line.plain for line in wrap_row(build_row("a head of many words", "body"), 9)]
    assert "".join(wrapped).replace(" ", "") == "aheadofmanywordsbody"
    assert max(len(line) for line in wrapped) <= 9


def test_markup_and_control_characters_are_escaped() -> None:
    wrapped = wrap_row(build_row([Span("[bold]", Tone.KEY)], "\x1b[31m[/x]\u202e"), 60)
    assert [line.plain for line in wrapped] == ["[bold]␛[31m[/x]\\u202e"]


async def test_page_follows_end_until_user_scrolls_away() -> None:
    app = PageApp(follow=True)
    async with app.run_test(size=(20, 5)) as pilot:
        app.page.extend(build_row(f"line {n}") for n in range(30))
        await pilot.pause()
        assert read_lines(app.page)[-1] == "line 29"
        app.page.focus()
        await pilot.press("home")
        await pilot.pause()
        app.page.extend([build_row("line 30")])
        await pilot.pause()
        assert read_lines(app.page)[0] == "line 0"
        await pilot.press("end")
        await pilot.pause()
        app.page.extend([build_row("line 31")])
        await pilot.pause()
        assert read_lines(app.page)[-1] == "line 31"


async def test_page_stays_at_end_when_shrunk() -> None:
    app = PageApp(follow=True)
    async with app.run_test(size=(20, 30)) as pilot:
        app.page.extend(build_row(f"line {n}") for n in range(20))
        await pilot.resize_terminal(20, 6)
        await pilot.pause()
        assert read_lines(app.page)[-1] == "line 19"


async def test_show_replaces_rows_and_resize_rewraps() -> None:
    app = PageApp()
    async with app.run_test(size=(30, 6)) as pilot:
        app.page.show([build_row("a ", "one two three four"), build_row("b ", "x")])
        await pilot.pause()
        assert read_lines(app.page)[:2] == ["a one two three four", "b x"]
        app.page.show([build_row("a ", "one two three four"), build_row("b ", "y"), build_row("c")])
        assert read_lines(app.page)[:3] == ["a one two three four", "b y", "c"]
        app.page.show([build_row("c")])
        assert read_lines(app.page)[:2] == ["c", ""]
        app.page.show([build_row("a ", "one two three four")])
        await pilot.resize_terminal(12, 6)
        await pilot.pause()
        assert read_lines(app.page)[:3] == ["a one two", "  three", "  four"]


async def test_style_change_alone_updates_line() -> None:
    app = PageApp()
    async with app.run_test(size=(30, 6)):
        app.page.show([build_row([Span("same", Tone.PLAIN)])])
        plain = app.page.render_line(0)
        app.page.show([build_row([Span("same", Tone.STRONG)])])
        assert app.page.render_line(0) != plain
