"""A one-line bar for choosing which members' logs are shown."""

from collections.abc import Sequence
from typing import ClassVar

from textual.binding import Binding, BindingType
from textual.content import Content
from textual.message import Message
from textual.widget import Widget

from zktui.tui.support.app_access import get_app, get_short_names
from zktui.tui.support.text import sanitize
from zktui.tui.support.theme import Tone

MIN_LABEL_WIDTH = 4
"""The fewest cells that a member's name is shortened to, which fit an ordinal."""


class MemberBar(Widget, can_focus=True):
    """Lists the member names with a tick each. It is hidden until `open`, and Escape or Enter closes it.

    Each change applies at once.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("left,h", "move(-1)", "Left", show=False),
        Binding("right,l", "move(1)", "Select", key_display="← →"),
        Binding("space", "toggle_member", "Show or hide"),
        Binding("a", "show_all", "All"),
        Binding("escape,enter,s", "close", "Done", key_display="esc"),
    ]
    DEFAULT_CSS = """
    MemberBar { height: 1; display: none; background: $panel; padding: 0 1; }
    MemberBar.-open { display: block; }
    """
    is_dialog = True

    class Changed(Message):
        """Posted when the set of hidden names changes."""

        def __init__(self, hidden: frozenset[str]) -> None:
            super().__init__()
            self.hidden = hidden

    class Closed(Message):
        pass

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self._names: tuple[str, ...] = ()
        self._hidden: frozenset[str] = frozenset()
        self._cursor = 0
        self._previous_focus: Widget | None = None

    def set_names(self, names: Sequence[str], hidden: frozenset[str]) -> None:
        self._names = tuple(names)
        self._hidden = hidden
        self._cursor = max(0, min(self._cursor, len(self._names) - 1))
        self.refresh()

    @property
    def is_open(self) -> bool:
        """Whether the bar is visible and receives the keys."""
        return self.has_class("-open") and self.screen.focused in (None, self)

    def open(self) -> None:
        self.add_class("-open")
        self._previous_focus = self.screen.focused
        self.screen.set_focus(self)  # Widget.focus is deferred; see Prompt.ask

    def render(self) -> Content:
        parts: list[str | tuple[str, str]] = [("Show  ", Tone.KEY.value)]
        names = get_short_names(self).extend((), self._names)
        member_width = (self.size.width - len("Show  ")) // max(1, len(self._names))
        limit = max(MIN_LABEL_WIDTH, member_width - len("[✓]   "))

        for index, name in enumerate(self._names):
            tick = " " if name in self._hidden else "✓"
            style = Tone.DIM.value if name in self._hidden else ""
            if index == self._cursor:
                style = "reverse"
            parts += [(f"[{tick}] {sanitize(names.shorten(name, limit))}", style), "  "]
        return Content.assemble(*parts)

    def _set_hidden(self, hidden: frozenset[str]) -> None:
        self._hidden = hidden
        self.refresh()
        self.post_message(self.Changed(hidden))

    def action_move(self, step: int) -> None:
        if self._names:
            self._cursor = (self._cursor + step) % len(self._names)
            self.refresh()

    def action_toggle_member(self) -> None:
        if self._names:
            self._set_hidden(self._hidden ^ {self._names[self._cursor]})

    def action_show_all(self) -> None:
        self._set_hidden(frozenset())

    def action_close(self) -> None:
        self.remove_class("-open")
        if self._previous_focus is not None:
            self.screen.set_focus(self._previous_focus)
        self.post_message(self.Closed())

    def on_blur(self) -> None:
        if self.has_class("-open") and not self.is_open and get_app(self).app_focus:
            self.remove_class("-open")
            self.post_message(self.Closed())
