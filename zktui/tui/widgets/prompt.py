"""A one-line question at the foot of a pane: a filter, or a path to go to."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.message import Message
from textual.widget import Widget
from textual.widgets import Input, Label

from zktui.tui.support.app_access import app_of

Completer = Callable[[str], Awaitable[Sequence[str]]]
"""Given what was typed, all that it can go on to."""


class Field(Input):
    """The line that is typed into. With `rooted` it holds a path, and what begins with a slash begins it anew."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "submit", "Done")]  # Textual hides it from the footer
    rooted = False

    def validate_value(self, value: str) -> str:
        return value[value.rindex("//") + 1 :] if self.rooted and "//" in value else value

    async def action_submit(self) -> None:
        """At once, so that what is typed behind it is a key again."""
        prompt = self.parent
        assert isinstance(prompt, Prompt)
        prompt.enter()


class Prompt(Horizontal):
    """Hidden until `ask`. Says what is typed as it is typed, and what ended it.

    Enter and escape give the focus back to what had it.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "cancel", "Cancel"),
        Binding("tab", "complete(1)", "Complete"),
        Binding("shift+tab", "complete(-1)", "Complete", show=False),
        Binding("up", "offer(1)", "Known places", key_display="↑↓"),
        Binding("down", "offer(-1)", "Known places", show=False),
    ]
    DEFAULT_CSS = """
    Prompt {
        height: 1; display: none; background: $panel;
        &.-open { display: block; }
        & > Label { width: auto; color: $text-primary; text-style: bold; padding: 0 1; }
        & > Input { width: 1fr; background: $panel; border: none; padding: 0; height: 1; }
    }
    """

    class Typed(Message):
        """The text is another one."""

        def __init__(self, prompt: Prompt, text: str) -> None:
            super().__init__()
            self.prompt = prompt
            self.asked = prompt.asked
            """What was asked; `prompt` may ask something else by now."""
            self.text = text

        @property
        def control(self) -> Prompt:
            return self.prompt

    class Entered(Typed):
        """Enter: this is the answer."""

    class Cancelled(Typed):
        """Escape: there is none."""

    class Left(Typed):
        """The focus went elsewhere, by Tab or the mouse: there is no answer, and nothing is taken back."""

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self.asked = ""
        """What is asked, by the name that `ask` was given."""
        self._offers: Sequence[str] = ()
        self._offered = 0
        self._completer: Completer | None = None
        self._choices: Sequence[str] = ()
        """What Tab turns through."""
        self._before: Widget | None = None
        """What had the focus."""

    def compose(self) -> ComposeResult:
        yield Label("/", markup=False)
        yield Field(compact=True, select_on_focus=False)

    @property
    def is_open(self) -> bool:
        """It takes what is typed."""
        return self.has_class("-open") and self.screen.focused in (None, self.query_one(Field))

    def ask(
        self,
        asked: str,
        label: str,
        hint: str,
        text: str = "",
        *,
        rooted: bool = False,
        offers: Sequence[str] = (),
        completer: Completer | None = None,
    ) -> None:
        """Show up, take the keys, and begin with `text`; see Field for `rooted`.

        The arrows turn through `offers`; Tab completes by what `completer` says of the text.
        """
        self.asked = asked
        self._offers, self._offered, self._completer, self._choices = (text, *offers), 0, completer, ()
        self.query_one(Label).update(label)
        field = self.query_one(Field)
        field.placeholder, field.rooted = hint, rooted
        with field.prevent(Input.Changed):
            field.value = text
        field.cursor_position = len(text)
        self.add_class("-open")
        if self.screen.focused is not field:
            self._before = self.screen.focused
        # Widget.focus waits for its turn, and what is typed fast would go to where the focus was.
        self.screen.set_focus(field)

    def label(self, label: str) -> None:
        """Another question, with the same answer so far."""
        self.query_one(Label).update(label)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  # overrides
        match action:
            case "complete":
                return self._completer is not None
            case "offer":
                return len(self._offers) > 1
            case _:
                return True

    def action_offer(self, by: int) -> None:
        self._offered = (self._offered + by) % len(self._offers)
        self._write(self._offers[self._offered])

    def action_complete(self, by: int) -> None:
        """What all choices begin with; once that stands there, one choice after the other."""
        text = self.query_one(Field).value
        if text in self._choices and len(self._choices) > 1:
            self._write(self._choices[(self._choices.index(text) + by) % len(self._choices)])
        elif self._completer is not None:
            self.run_worker(partial(self._complete, self._completer, text), name="complete", exclusive=True)

    async def _complete(self, completer: Completer, text: str) -> None:
        choices = await completer(text)
        if not choices or not self.is_open or self.query_one(Field).value != text:
            return  # more was typed in the meantime
        shared = os.path.commonprefix(list(choices))  # noqa: RUF071  # of texts, not of paths
        self._choices = choices
        self._write(shared if len(shared) > len(text) else choices[0])

    def _write(self, text: str) -> None:
        field = self.query_one(Field)
        field.value = text
        field.cursor_position = len(text)

    def enter(self) -> None:
        """What stands there is the answer."""
        self._end(self.Entered)

    def action_cancel(self) -> None:
        self._end(self.Cancelled)

    def _end(self, how: type[Typed]) -> None:
        text = self.query_one(Field).value
        self.remove_class("-open")
        if self._before is not None and self._before.is_attached:
            self.screen.set_focus(self._before)
        self.post_message(how(self, text))

    def on_descendant_blur(self, event: events.DescendantBlur) -> None:
        event.stop()
        # Where the terminal itself lost the focus, it comes back.
        if self.has_class("-open") and not self.is_open and app_of(self).app_focus:
            self.remove_class("-open")
            self.post_message(self.Left(self, self.query_one(Field).value))

    def on_input_changed(self, event: Input.Changed) -> None:
        event.stop()
        if self.has_class("-open"):
            self.post_message(self.Typed(self, event.value))
