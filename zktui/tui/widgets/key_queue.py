"""Keys take effect in the order in which they were typed, however fast they came."""

from __future__ import annotations

from collections.abc import Mapping

from textual import events
from textual.binding import Binding
from textual.widgets import Input

from zktui.tui.support.textual_internals import HookedApp, type_into
from zktui.tui.widgets.line_view import LineView


class Keyboard(HookedApp):
    """The program's keys.

    Textual hands a key to the widget that has the focus, and carries it out only when it comes back from there. Of what
    is typed in one burst, or pasted by a terminal that does not mark a paste, all keys are on their way by then, and
    those behind a key that opens a question miss it. So where nothing else wants a key it is carried out at once.
    """

    _typed: events.Key | None = None
    aliases: Mapping[str, str] = {}
    """The user's own keys, each with the one that it stands for."""

    def _meant(self, event: events.Key) -> events.Key:
        """What is typed into a line or an editor stays what it is."""
        meant = self.aliases.get(event.key) or self.aliases.get(event.character or "")
        if meant is None or (self.focused is not None and self.focused.check_consume_key("a", "a")):
            return event
        return events.Key(_key_name(meant), meant) if len(meant) == 1 else events.Key(meant, None)

    async def on_event(self, event: events.Event) -> None:
        if self.aliases and isinstance(event, events.Key) and not event.is_forwarded:
            event = self._meant(event)
        self._typed = event if isinstance(event, events.Key) and not event.is_forwarded else None
        await super().on_event(event)

    async def intercept_key(self, key: str) -> bool:
        event, self._typed = self._typed, None
        if event is None:
            return False
        focused = self.focused
        if isinstance(focused, Input) and event.is_printable:
            await type_into(focused, event)
            return True
        if not isinstance(focused, Input | LineView) or (key == "escape" and self.screen.selections):
            return False  # the screen takes back its selection
        return await self.run_binding(key)

    def copy_to_clipboard(self, text: str) -> None:
        """Nothing selected is nothing to copy: what the clipboard holds stays."""
        if text:
            super().copy_to_clipboard(text)


def _key_name(character: str) -> str:
    """Return Textual's name for the key that types a non-whitespace character, such as "slash" for "/"."""
    if character == ",":  # separates keys in a binding
        return "comma"
    (binding,) = Binding.make_bindings([Binding(character, "")])
    return binding.key
