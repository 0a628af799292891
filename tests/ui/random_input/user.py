"""A user who sends keys, clicks, pastes and resizes at random, without waiting for the screen."""

import asyncio
import string

from textual import events
from textual.geometry import Size
from textual.keys import _character_to_key, key_to_character  # Textual has no public API for key names
from textual.widgets import Input

from zktui.tui.widgets.confirm import ConfirmScreen

NAMED_KEYS = (
    *("enter", "escape", "tab", "shift+tab", "up", "down", "left", "right", "home", "end", "pageup", "pagedown"),
    *("backspace", "delete", "space", "ctrl+c", "ctrl+s", "ctrl+p", "ctrl+u", "shift+left", "alt+y", "f1"),
)
TEXTS = (
    "",
    "zk-1",
    "/app",
    "node-2",
    "[/red]",
    "\x1b[2J",
    "(",
    "*",
    "5m",
    "-1",
    "日本語",
    "a\nb",
    "x" * 300,
    "~none/x",
)
PHRASES = (
    *("m\n", "m\nsy", "m\nx", "ma", "m>", "mo", "mq", "K\n", "Knprod\n", "Kn\n/", "2/", "4", "H", "b"),
    *(
        "3j",
        "3jlj",
        "3jljEx\x13",
        "3jljEx\x1b",
        "3jjE{\x13y",
        "3jjD",
        "3jjc",
        "3jjC",
        "3jjF",
        "3jjT",
        "3jj=",
        "3jlj|x\n",
    ),
    *(":ns\n", ":ns prod\n", ":theme\n", ":drain\n", ":incident\n", ":cordon\n"),
)
"""Keys that lead deeper into the app, from its main screen, than single random ones would."""
CONTROL_KEYS = {"\n": "enter", "\x13": "ctrl+s", "\x1b": "escape"}
SIZES = ((80, 23), (80, 23), (160, 45), (120, 36), (120, 36), (100, 30), (60, 20), (250, 70), (59, 19), (8, 3))


def has_ended(app):
    """Return whether the app has exited or crashed."""
    return app.return_code is not None


class RandomUser:
    def __init__(self, rng):
        self.rng = rng
        self.inputs = []
        """A description of each input so far."""

    async def act(self, app):
        if self.rng.random() < 0.06:
            await self._go_elsewhere(app)
            return

        weights = {
            self._press_bound_key: 50,
            self._press_any_key: 20,
            self._type_phrase: 2,
            self._confirm: 6,
            self._click: 8,
            self._paste: 4,
            self._resize: 2,
        }
        (action,) = self.rng.choices(list(weights), list(weights.values()))
        action(app)

    async def _go_elsewhere(self, app):
        """Back out, and type a phrase slowly enough for its screens to accept the keys."""
        for character in "\x1b" * len(app.screen_stack) + self.rng.choice(PHRASES):
            if has_ended(app):
                return
            self._type(app, character)
            await asyncio.sleep(0.1)

    def _send(self, app, event, description):
        self.inputs.append(f"{description} on {type(app.screen).__name__}")
        app.post_message(event)

    def _press(self, app, key):
        self._send(app, events.Key(key, key_to_character(key)), key)

    def _type(self, app, text):
        for character in text:
            self._press(app, CONTROL_KEYS.get(character) or _character_to_key(character))

    def _press_bound_key(self, app):
        if isinstance(app.focused, Input) and self.rng.random() < 0.4:
            self._press(app, self.rng.choice(("enter", "escape")))
            return

        keys = sorted(key for key in app.screen.active_bindings if "+" not in key or self.rng.random() < 0.1)
        key = self.rng.choice(keys or NAMED_KEYS)
        quits = key in ("q", "ctrl+q", "ctrl+c")
        if not quits or self.rng.random() < 0.2:
            self._press(app, key)

    def _press_any_key(self, app):
        if self.rng.random() < 0.6:
            self._press(app, self.rng.choice(NAMED_KEYS))
        else:
            self._type(app, self.rng.choice(string.ascii_letters + string.digits + string.punctuation))

    def _type_phrase(self, app):
        self._type(app, self.rng.choice(PHRASES))

    def _confirm(self, app):
        screen = app.screen
        if isinstance(screen, ConfirmScreen):
            self._type(app, f"{screen.confirmation}\n" if screen.confirmation else "y")
        else:
            self._press(app, "enter")

    def _click(self, app):
        """Click, drag or scroll. The app makes a click of a press and a release on the same widget."""
        start, other = ((self.rng.randrange(app.size.width), self.rng.randrange(app.size.height)) for _ in range(2))
        gestures = (
            [(events.MouseDown, start), (events.MouseUp, start)],
            [(events.MouseDown, start), (events.MouseUp, start)] * 2,
            [(events.MouseDown, start), (events.MouseMove, other), (events.MouseUp, other)],
            [(events.MouseScrollDown, start)],
            [(events.MouseScrollUp, start)],
        )
        for event_type, (x, y) in self.rng.choice(gestures):
            event = event_type(None, x, y, 0, 0, button=1, shift=False, meta=False, ctrl=False)
            self._send(app, event, f"{event_type.__name__} at {x},{y}")

    def _paste(self, app):
        text = self.rng.choice(TEXTS)
        self._send(app, events.Paste(text), f"paste {text[:20]!r}")

    def _resize(self, app):
        self.resize(app, Size(*self.rng.choice(SIZES)))

    def resize(self, app, size):
        app._driver._size = size
        self._send(app, events.Resize(size, size), f"resize to {size.width}x{size.height}")
