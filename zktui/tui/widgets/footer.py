"""The footer, a single line of clickable hints for the keys that work at the current focus."""

from collections.abc import Iterable, Sequence
from typing import cast

from msgspec import Struct
from textual import events
from textual.binding import ActiveBinding, Binding
from textual.content import Content
from textual.screen import Screen
from textual.signal import Signal
from textual.widget import Widget

from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.util.cells import measure_width
from zktui.util.structs import replace

KEY_LABELS = {
    "slash": "/",
    "colon": ":",
    "question_mark": "?",
    "escape": "esc",
    "enter": "⏎",
    "left_square_bracket": "[",
    "right_square_bracket": "]",
    "exclamation_mark": "!",
    "up": "↑",
    "down": "↓",
    "left": "←",
    "right": "→",
    "pageup": "PgUp",
    "pagedown": "PgDn",
    "plus": "+",
    "minus": "-",
    "full_stop": ".",
    "comma": ",",
    "asterisk": "*",
    "backspace": "⌫",
    "delete": "del",
    "equals_sign": "=",
    "greater_than_sign": ">",
    "less_than_sign": "<",
    "vertical_line": "|",
}

SECONDARY = Binding.Group("Secondary")
"""The group for keys of little use. The footer shows them last, even if they belong to the focused widget."""
PINNED_ACTIONS = ("help", "quit")


class KeyHint(Struct, frozen=True):
    """An action and the keys that trigger it."""

    keys: str
    """The keys as displayed, such as `/` or `space`."""
    description: str
    click_key: str
    """The key to simulate for a click."""
    enabled: bool
    owner: type[object]
    """The class of the widget or screen that has the binding."""
    action: str
    show: bool
    group: str = ""
    """The footer merges the hints of a group into one entry with this name."""
    is_secondary: bool = False


def format_key(key: str) -> str:
    if "+" in key and key != "+":
        *modifiers, last = key.split("+")
        return "+".join([*modifiers, format_key(last)]).replace("ctrl+", "^")
    return KEY_LABELS.get(key, key)


def build_key_hints(bindings: Iterable[ActiveBinding], *, every_key: bool = False) -> tuple[KeyHint, ...]:
    """Build one hint for each action, in the order of the bindings: the focused widget's come first."""
    by_action: dict[tuple[type[object], str], list[ActiveBinding]] = {}
    for active in bindings:
        is_common = not active.binding.key.startswith("super+")  # few terminals send it
        if active.binding.description and is_common and not active.binding.system:
            by_action.setdefault((type(active.node), active.binding.action), []).append(active)

    return tuple(_build_key_hint(owner, group, every_key=every_key) for (owner, _), group in by_action.items())


def _build_key_hint(owner: type[object], same_action: Sequence[ActiveBinding], *, every_key: bool) -> KeyHint:
    # The app's ctrl+q binding is hidden, so prefer a binding with `show` to represent the action.
    bindings = sorted((active.binding for active in same_action), key=lambda binding: not binding.show)
    first = bindings[0]
    labels = (format_key(binding.key) for binding in bindings if every_key or binding.show == first.show)
    keys = " ".join(dict.fromkeys(labels))
    is_secondary = first.group == SECONDARY
    return KeyHint(
        keys=keys if every_key else first.key_display or keys,
        description=first.description,
        click_key=first.key,
        enabled=same_action[0].enabled,
        owner=owner,
        action=first.action,
        show=first.show,
        group="" if first.group is None or is_secondary else first.group.description,
        is_secondary=is_secondary,
    )


def merge_groups(hints: Sequence[KeyHint]) -> tuple[KeyHint, ...]:
    """Merge each group of several hints into one, at the position of its first member."""
    merged: dict[str, KeyHint] = {}
    for hint in hints:
        name = f"group {hint.group}" if hint.group else f"{hint.owner} {hint.description}"
        existing = merged.get(name)
        if existing is None:
            merged[name] = hint
        else:
            merged[name] = replace(
                existing, keys=f"{existing.keys} {hint.keys}", description=hint.group or hint.description
            )
    return tuple(
        replace(hint, keys=collapse_digit_ranges(hint.keys)) if hint.group else hint for hint in merged.values()
    )


def collapse_digit_ranges(keys: str) -> str:
    """Collapse three or more consecutive digits into a range, so that `1 2 3 n` becomes `1-3 n`."""
    runs: list[list[str]] = []
    for key in keys.split():
        last = runs[-1][-1] if runs else ""
        if key.isdecimal() and last.isdecimal() and int(key) == int(last) + 1:
            runs[-1].append(key)
        else:
            runs.append([key])
    return " ".join(f"{run[0]}-{run[-1]}" if len(run) > 2 else " ".join(run) for run in runs)


class KeyBar(Widget):
    """The footer of every screen. It follows the order of the bindings, so list those by their use."""

    DEFAULT_CSS = """
    KeyBar { dock: bottom; height: 1; width: 1fr; background: $footer-background; padding: 0 1; text-wrap: nowrap; }
    """

    def __init__(self) -> None:
        super().__init__()
        self._hints: tuple[KeyHint, ...] = ()

    def on_mount(self) -> None:
        self._get_bindings_signal().subscribe(self, self._update_hints)
        self._update_hints(self.screen)

    def on_unmount(self) -> None:
        self._get_bindings_signal().unsubscribe(self)

    def _get_bindings_signal(self) -> Signal[Screen[object]]:
        # Textual does not specify the screen's type parameter.
        return cast("Signal[Screen[object]]", self.screen.bindings_updated_signal)  # pyright: ignore[reportUnknownMemberType]

    @property
    def hints(self) -> Sequence[KeyHint]:
        """The hints that fit and are displayed, from left to right."""
        return self._fit_hints(self.content_size.width)

    def _update_hints(self, screen: Screen[object]) -> None:
        hints = tuple(hint for hint in build_key_hints(screen.active_bindings.values()) if hint.show)
        if hints != self._hints:
            self._hints = hints
            self.refresh()

    def _fit_hints(self, width: int) -> tuple[KeyHint, ...]:
        """Return the first hints that fit into `width` cells, and always Quit and Help, which lists every key."""
        pinned = [hint for action in PINNED_ACTIONS for hint in self._hints if hint.action == action]
        others = merge_groups([hint for hint in self._hints if hint not in pinned])
        hints = sorted(others, key=lambda hint: hint.is_secondary)
        while hints and _measure_hints((*hints, *pinned)) > width:
            hints.pop()
        return (*hints, *pinned)

    def render(self) -> Content:
        spans: list[Span] = []
        for hint in self.hints:
            if spans:
                spans.append(Span("  "))
            spans.append(Span(hint.keys, Tone.KEY if hint.enabled else Tone.STALE))
            spans.append(Span(f" {hint.description.lower()}", Tone.PLAIN if hint.enabled else Tone.STALE))
        return to_content(*spans)

    def on_click(self, event: events.Click) -> None:
        left = self.styles.padding.left
        for hint in self.hints:
            right = left + _measure_hints((hint,))
            if left <= event.x < right:
                get_app(self).simulate_key(hint.click_key)
                return
            left = right + 2


def _measure_hints(hints: Sequence[KeyHint]) -> int:
    return sum(measure_width(f"{hint.keys} {hint.description}") for hint in hints) + 2 * max(0, len(hints) - 1)
