"""Makes keys take effect in the order in which they were typed, however fast they arrive."""

import asyncio
import math
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import cached_property
from typing import Any

from textual import events
from textual.binding import Binding
from textual.errors import NoWidget
from textual.screen import Screen
from textual.widgets import Input

from zktui.tui.support.clipboard import copy_to_desktop
from zktui.tui.support.textual_internals import type_into
from zktui.tui.widgets.form import OneLineInput
from zktui.tui.widgets.line_view import LineView
from zktui.tui.widgets.screen_stack import SafeDismissalApp
from zktui.tui.widgets.type_ahead import KeyRepeatTracker, TypeAheadGuardMixin
lazy from zktui.tui.widgets.ctrl_c import resolve_ctrl_c

INPUT_APPLY_TIMEOUT = 1.0
"""The longest time in seconds that the next key waits until the text of a closed input has been applied."""


class OrderedKeysApp(SafeDismissalApp):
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
        return build_key_event(_get_key_name(target) if len(target) == 1 else target, target, event.time)

    @cached_property
    def _key_repeats(self) -> KeyRepeatTracker:
        return KeyRepeatTracker()

    def record_full_frame(self, screen: Screen[Any]) -> None:
        if isinstance(screen, TypeAheadGuardMixin):
            screen.record_paint()

    def _is_for_previous_screen(self, event: events.Key) -> bool:
        """Return whether the top screen's guard rejects the key. A key that bubbles back is checked a second time."""
        pressed_at = event.time if event.is_forwarded else self._key_repeats.record(event.key, event.time)
        screen = next(reversed(self.screen_stack), None)
        if isinstance(screen, TypeAheadGuardMixin) and screen.is_guarded_key(event.key):
            return pressed_at <= screen.painted_at and pressed_at != math.inf
        return False

    def _has_no_target(self, event: events.Event) -> bool:
        """Return whether the input comes after the exit, or points at a widget that is removed but still displayed."""
        if self.is_exiting:
            return isinstance(event, events.InputEvent | events.Paste)
        if isinstance(event, events.MouseDown | events.MouseMove) and not event.is_forwarded:
            with suppress(NoWidget):
                widget, _ = self.screen.get_widget_at(event.x, event.y)
                return not widget.is_attached
        return False

    def simulate_key(self, key: str) -> None:
        """Press a key for a click or a palette command. It never counts as typed ahead."""
        self.post_message(build_key_event(key, key, math.inf))

    async def on_event(self, event: events.Event) -> None:
        if self._has_no_target(event):
            return
        if self.aliases and isinstance(event, events.Key) and not event.is_forwarded:
            event = self._resolve_alias(event)
        if isinstance(event, events.Key) and event.key == "ctrl+c" and not event.is_forwarded:
            key = resolve_ctrl_c(self)
            if key is None:
                return
            event = build_key_event(key, key, event.time)
        if isinstance(event, events.Key) and self._is_for_previous_screen(event):
            return
        if isinstance(event, events.Paste) and isinstance(self.focused, OneLineInput):
            self.focused.paste(event.text)  # at once, so that an Enter cannot overtake it
            return
        self._pending_key = event if isinstance(event, events.Key) and not event.is_forwarded else None
        await super().on_event(event)

    async def intercept_key(self, key: str) -> bool:
        event = self._pending_key
        self._pending_key = None
        if event is None:
            return False
        focused = self.focused
        if isinstance(focused, Input) and event.is_printable:
            await type_into(focused, event)
            return True
        if not isinstance(focused, Input | LineView) or (key == "escape" and self.screen.selections):
            return False  # let the screen clear its selection
        is_bound = await self.run_binding(key)
        if isinstance(focused, Input) and self.focused is not focused and self.screen in focused.ancestors:
            await self._wait_until_applied(focused)
        return is_bound

    async def _wait_until_applied(self, field: Input) -> None:
        """Wait until the input's messages have bubbled up, so that the next key acts on the row that it selects."""
        with suppress(TimeoutError):
            async with asyncio.timeout(INPUT_APPLY_TIMEOUT):
                for node in field.ancestors_with_self:
                    handled = asyncio.Event()
                    if node is not self and node.call_later(handled.set):
                        await handled.wait()

    def copy_to_clipboard(self, text: str) -> None:
        """Copy the text, but leave the clipboard unchanged if the text is empty."""
        if not text:
            return
        super().copy_to_clipboard(text)
        if not self.is_web and not self.is_headless:
            self._clipboard_thread.submit(copy_to_desktop, text)

    @cached_property
    def _clipboard_thread(self) -> ThreadPoolExecutor:
        """A single thread, so that the last copy is the one that stays."""
        return ThreadPoolExecutor(max_workers=1, thread_name_prefix="zktui-clipboard")


def build_key_event(key: str, text: str, pressed_at: float) -> events.Key:
    """Build an event for a key that was pressed earlier. It types `text` if that is a single character."""
    event = events.Key(key, text if len(text) == 1 else None)
    event.time = pressed_at
    return event


def _get_key_name(character: str) -> str:
    """Return Textual's name for the key that types a non-whitespace character, such as "slash" for "/"."""
    if character == ",":  # separates keys in a binding
        return "comma"
    (binding,) = Binding.make_bindings([Binding(character, "")])
    return binding.key
