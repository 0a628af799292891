"""The znode browser's pane on a screen of its own, over znodes in memory."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

from textual import events
from textual.keys import _character_to_key  # Textual offers its names of keys no other way
from textual.pilot import Pilot
from textual.widgets._toast import Toast  # nor the notices

from tests.ui.fakes import World
from tests.ui.pane_app import PaneApp, seen, title, until
from zktui.session import Session
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.znodes.pane import ZnodePane
from zktui.tui.znodes.tree import ZnodeTree
from zktui.tui.znodes.value import DataView


class Desk:
    """The pane on a screen, and the znodes behind it."""

    def __init__(self, world: World, session: Session) -> None:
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

    def rows(self) -> list[str]:
        """The tree as painted, indents kept."""
        return [row[1:] for row in seen(self.tree) if row]

    def screen_text(self) -> str:
        """All that is on the screen."""
        strips = self.app.screen._compositor.render_strips(self.app.size)
        return "\n".join(strip.text for strip in strips)

    def offered(self) -> list[str]:
        """What the footer offers, in lower case."""
        return [key.description.lower() for key in self.app.query_one(KeyBar).hints]

    def title(self, side: str) -> str:
        return title(self.pane.query_one(f"#znode-{side}"))

    async def settle(self, pilot: Pilot[None]) -> None:
        """Wait until nothing is being read any more, nor about to be."""
        for _ in range(2):
            await pilot.pause()
            await until(lambda: not self.pane.is_busy, "the end of all reading")

    async def press(self, pilot: Pilot[None], *keys: str) -> None:
        for key in keys:
            await pilot.press(key)
            await self.settle(pilot)


@asynccontextmanager
async def desk(
    world: World, session: Session, *paths: str, size: tuple[int, int] = (120, 20)
) -> AsyncGenerator[tuple[Desk, Pilot[None]]]:
    for path in paths:
        name, _, data = path.partition("=")
        world.trees.put(name, data.encode())
    made = Desk(world, session)
    async with made.app.run_test(size=size, notifications=True) as pilot:
        made.show()
        made.pane.focus()
        await made.settle(pilot)
        yield made, pilot


async def told(pilot: Pilot[None]) -> list[str]:
    """The notices on screen, as soon as there is one."""
    await until(lambda: pilot.app.screen.query(Toast), "a notice")
    return [str(toast.render()) for toast in pilot.app.screen.query(Toast)]


def burst(pilot: Pilot[None], text: str) -> None:
    """Type all of it before the program has seen the first key, as a terminal hands over what came in one piece.

    A new line is Enter, a tab Tab, an escape Escape.
    """
    names = {"\n": "enter", "\t": "tab", "\x1b": "escape"}
    for char in text:
        pilot.app.post_message(events.Key(names.get(char) or _character_to_key(char), char))
