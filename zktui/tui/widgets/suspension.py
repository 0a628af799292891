"""What the app does while another program has its terminal."""

import asyncio
from collections.abc import Generator
from contextlib import contextmanager

from textual import events

from zktui.tui.widgets.ordered_keys import OrderedKeysApp
from zktui.util.terminal import write_stderr


class SuspendableApp(OrderedKeysApp):
    """An app that keeps running while it is suspended. It then ignores input, and can still ring the bell."""

    is_suspended = False

    @contextmanager
    def suspend(self) -> Generator[None]:
        self.is_suspended = True
        try:
            with super().suspend():
                yield
        finally:
            self.is_suspended = False

    async def on_event(self, event: events.Event) -> None:
        # Keys that were typed during the hand-over were meant for the other program.
        if self.is_suspended and isinstance(event, events.InputEvent | events.Paste):
            return
        await super().on_event(event)

    def bell(self) -> None:
        if self.is_suspended:
            # In a thread, because the other program may have filled or stopped the terminal's output.
            asyncio.get_running_loop().run_in_executor(None, write_stderr, "\a")
        else:
            super().bell()
