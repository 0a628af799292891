"""Tests that the terminal is updated below the banner when the banner's height changes."""

from textual._compositor import CompositorUpdate

from tests.ui.helpers import get_main_screen, read_screen, wait_for_paint, wait_until
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.alerts import MINOR_ALERT_DELAY


async def test_tabs_replace_a_cleared_alert_after_a_scroll(world, session, monkeypatch):
    app, written = ZktuiApp(session), []

    def record_update(screen, update):
        if isinstance(update, CompositorUpdate):
            written.append(update.render_segments(app.console))

    async with app.run_test(size=(80, 23)) as pilot:
        for _ in range(2):
            world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE)
            await wait_for_paint(pilot)
            world.clock.advance(MINOR_ALERT_DELAY)
        await wait_until(pilot, lambda: "1 Ensemble" in read_screen(pilot).splitlines()[5])
        await wait_for_paint(pilot)
        screen = get_main_screen(pilot)
        monkeypatch.setattr(app, "_display", record_update)
        screen._refresh_layout(scroll=True)
        written.clear()
        banner = screen.query_one("#banner")
        banner.show(*banner.lines[:2])
        # Another widget asks for a layout first. Measuring a hidden pane before that hides the moves from Textual.
        screen._clear_arrangement_cache()
        assert not screen.query_one("#logs").region
        screen._refresh_layout()
        await wait_for_paint(pilot)
        assert "1 Ensemble" in "".join(written)
