"""Makes keys take effect in the order in which they were typed, however fast they arrive."""

from __future__ import annotations

from collections.abc import Mapping

from textual import events
from textual.binding import Binding
from textual.widgets import Input

from zktui.tui.support.textual_internals import HookedApp, type_into
from zktui.tui.widgets.line_view import LineView


class OrderedKeysApp(HookedApp):
    """An app that applies key aliases and runs key bindings in typing order.

    Textual sends a key to the focused widget, and runs its binding only when the key bubbles back. In a burst of
    typing, or a paste without bracketed paste mode, all keys have been dispatched by then, so the keys that follow one
    that opens a dialog miss the dialog. This app therefore runs a binding at once if nothing else needs the key.
    """

    _pending_key: events.Key | None = None
    aliases: Mapping[str, str] = {}
    """Maps each user-defined key to the key that it stands for."""

    def _resolve_alias(self, event: events.Key) -> events.Key:
        """Return the event for the key's target. Aliases do not apply while an input or an editor has the focus."""
        target = self.aliases.get(event.key) or self.aliases.get(event.character or "")
        if target is None or (self.focused is not None and self.focused.check_consume_key("a", "a")):
            return event
        return events.Key(_get_key_name(target), target) if len(target) == 1 else events.Key(target, None)

    async def on_event(self, event: events.Event) -> None:
        if self.aliases and isinstance(event, events.Key) and not event.is_forwarded:
            event = self._resolve_alias(event)
        self._pending_key = event if isinstance(event, events.Key) and not event.is_forwarded else None
        await super().on_event(event)

    async def intercept_key(self, key: str) -> bool:
        event, self._pending_key = self._pending_key, None
        if event is None:
            return False
        focused = self.focused
        if isinstance(focused, Input) and event.is_printable:
            await type_into(focused, event)
            return True
        if not isinstance(focused, Input | LineView) or (key == "escape" and self.screen.selections):
            return False  # let the screen clear its selection
        return await self.run_binding(key)

    def copy_to_clipboard(self, text: str) -> None:
        """Copy the text, but leave the clipboard unchanged if the text is empty."""
        if text:
            super().copy_to_clipboard(text)


def _get_key_name(character: str) -> str:
    """Return Textual's name for the key that types a non-whitespace character, such as "slash" for "/"."""
    if character == ",":  # separates keys in a binding
        return "comma"
    (binding,) = Binding.make_bindings([Binding(character, "")])
    return binding.key
