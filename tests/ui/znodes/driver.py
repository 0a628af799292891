"""A driver for the znode pane in a single-pane app, backed by in-memory znodes."""

from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager

import pytest
from textual import events
from textual.keys import _character_to_key  # Textual has no public API for key names
from textual.pilot import Pilot
from textual.widgets._toast import Toast  # Textual does not export the toast widget

from tests.ui.fakes import FakeWorld
from tests.ui.pane_app import PaneApp, get_border_title, read_lines
from tests.waiting import wait_until
from zktui.session import Session
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.znodes import edit
from zktui.tui.znodes.pane import ZnodePane
from zktui.tui.znodes.tree import ZnodeTree
from zktui.tui.znodes.value import LAYOUT_WORKER, DataView


class ZnodePaneDriver:
    """Drives a `ZnodePane` in a single-pane app, backed by a `FakeWorld`."""

    def __init__(self, world: FakeWorld, session: Session) -> None:
        self.world = world
        self.pane = ZnodePane(session)
        self.app = PaneApp(self.pane)

    @property
    def tree(self) -> ZnodeTree:
        return self.pane.query_one(ZnodeTree)

    @property
    def data_view(self) -> DataView:
        return self.pane.query_one(DataView)

    def show(self) -> None:
        self.pane.show(self.world.store.get_view().ensembles[0])

    def read_rows(self) -> list[str]:
        """Return the rendered rows of the tree, with their indentation."""
        return [row[1:] for row in read_lines(self.tree) if row]

    def read_screen(self) -> str:
        """Return all the text on the screen."""
        strips = self.app.screen._compositor.render_strips(self.app.size)
        return "\n".join(strip.text for strip in strips)

    def list_footer_hints(self) -> list[str]:
        """Return the descriptions of the footer's keys, in lower case."""
        return [key.description.lower() for key in self.app.query_one(KeyBar).hints]

    def get_title(self, side: str) -> str:
        return get_border_title(self.pane.query_one(f"#znode-{side}"))

    def read_notice(self) -> str:
        """Return the message that the data view shows in place of a document."""
        return "\n".join(read_lines(self.data_view)).strip()

    def _is_busy(self) -> bool:
        pane = self.pane
        is_preparing = any(worker.group == LAYOUT_WORKER and not worker.is_finished for worker in pane.workers)
        return pane._debounce_timer is not None or bool(pane._controller._tasks) or is_preparing

    async def wait_for_idle(self, pilot: Pilot[None]) -> None:
        """Wait until no read is in progress or pending."""
        for _ in range(2):
            await pilot.pause()
            await wait_until(lambda: not self._is_busy(), "all reads to finish")

    async def press(self, pilot: Pilot[None], *keys: str) -> None:
        for key in keys:
            await pilot.press(key)
            await self.wait_for_idle(pilot)


@asynccontextmanager
async def open_znode_pane(
    world: FakeWorld, session: Session, *paths: str, size: tuple[int, int] = (120, 20)
) -> AsyncGenerator[tuple[ZnodePaneDriver, Pilot[None]]]:
    """Create the znodes in `paths`, each given as "path" or "path=data", and open the pane on them."""
    for path in paths:
        name, _, data = path.partition("=")
        world.znodes.put(name, data.encode())
    driver = ZnodePaneDriver(world, session)
    async with driver.app.run_test(size=size, notifications=True) as pilot:
        driver.show()
        driver.pane.focus()
        await driver.wait_for_idle(pilot)
        yield driver, pilot


async def wait_for_toasts(pilot: Pilot[None]) -> list[str]:
    """Wait until a toast is on the screen, and return the text of all toasts."""
    await wait_until(lambda: pilot.app.screen.query(Toast), "a toast")
    return [str(toast.render()) for toast in pilot.app.screen.query(Toast)]


def send_burst(pilot: Pilot[None], text: str) -> None:
    """Post all keys before the app handles the first, as a terminal does with input that arrives in one chunk.

    The newline, tab and escape characters stand for the Enter, Tab and Escape keys.
    """
    key_names = {"\n": "enter", "\t": "tab", "\x1b": "escape"}
    for char in text:
        pilot.app.post_message(events.Key(key_names.get(char) or _character_to_key(char), char))


def stub_editor(monkeypatch: pytest.MonkeyPatch, *edits: Callable[[str], str]) -> list[str]:
    """Replace the editor with a stub that applies the next of `edits` each time it opens.

    Return the list of its inputs.
    """
    editor_inputs: list[str] = []

    async def fake_edit_text(_app: object, text: str, _name: str) -> str:
        editor_inputs.append(text)
        return edits[len(editor_inputs) - 1](text)

    monkeypatch.setattr(edit, "edit_text", fake_edit_text)
    return editor_inputs


async def wait_for_texts(driver: ZnodePaneDriver, *texts: str) -> None:
    await wait_until(lambda: all(text in driver.read_screen() for text in texts), f"{texts} in\n{driver.read_screen()}")
