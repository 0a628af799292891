"""A one-line prompt at the bottom of a pane, for example for a filter or a path."""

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

from zktui.tui.support.app_access import get_app
from zktui.util.text import find_common_prefix

Completer = Callable[[str], Awaitable[Sequence[str]]]
"""A function that returns all completions of the entered text."""


class PromptInput(Input):
    """The prompt's input line. With `is_path` it holds a path, which starts over when an absolute path is appended."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "submit", "Done")]  # Textual hides it from the footer
    is_path = False

    def validate_value(self, value: str) -> str:
        if self.is_path and "//" in value:
            return value[value.rindex("//") + 1 :]
        return value

    async def action_submit(self) -> None:
        """Submit at once, so that the keys that follow trigger bindings again."""
        prompt = self.parent
        assert isinstance(prompt, Prompt)
        prompt.submit()


class Prompt(Horizontal):
    """An input line that is hidden until `ask` is called. It posts a message for each edit and when it closes.

    Enter and Escape return the focus to the widget that had it.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "cancel", "Cancel"),
        Binding("tab", "complete(1)", "Complete"),
        Binding("shift+tab", "complete(-1)", "Complete", show=False),
        Binding("up", "suggest(1)", "Suggestions", key_display="↑↓"),
        Binding("down", "suggest(-1)", "Suggestions", show=False),
    ]
    DEFAULT_CSS = """
    Prompt {
        height: 1; display: none; background: $panel;
        &.-open { display: block; }
        & > Label { width: auto; color: $text-primary; text-style: bold; padding: 0 1; }
        & > Input { width: 1fr; background: $panel; border: none; padding: 0; height: 1; }
    }
    """

    class Changed(Message):
        """Posted when the text changes."""

        def __init__(self, prompt: Prompt, text: str) -> None:
            super().__init__()
            self.prompt = prompt
            self.purpose = prompt.purpose
            """The prompt's purpose when the message was created. The prompt may have been reused since."""
            self.text = text

        @property
        def control(self) -> Prompt:
            return self.prompt

    class Submitted(Changed):
        """Posted when the user presses Enter."""

    class Cancelled(Changed):
        """Posted when the user presses Escape."""

    class Blurred(Changed):
        """Posted when Tab or the mouse moves the focus away. Nothing is submitted, and nothing is reverted."""

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self.purpose = ""
        """The name that was passed to `ask`, which identifies the question."""
        self._suggestions: Sequence[str] = ()
        self._suggestion_index = 0
        self._completer: Completer | None = None
        self._completions: Sequence[str] = ()
        """The completions that Tab cycles through."""
        self._previous_focus: Widget | None = None

    def compose(self) -> ComposeResult:
        yield Label("/", markup=False)
        yield PromptInput(compact=True, select_on_focus=False)

    @property
    def is_open(self) -> bool:
        """Whether the prompt is visible and receives the keys."""
        return self.has_class("-open") and self.screen.focused in (None, self.query_one(PromptInput))

    def ask(
        self,
        purpose: str,
        label: str,
        placeholder: str,
        text: str = "",
        *,
        is_path: bool = False,
        suggestions: Sequence[str] = (),
        completer: Completer | None = None,
    ) -> None:
        """Open the prompt with `text` and focus it. See `PromptInput` for `is_path`.

        The arrow keys cycle through `suggestions`, and Tab completes the text with `completer`.
        """
        self.purpose = purpose
        self._suggestions = (text, *suggestions)
        self._suggestion_index = 0
        self._completer = completer
        self._completions = ()

        self.query_one(Label).update(label)
        field = self.query_one(PromptInput)
        field.placeholder = placeholder
        field.is_path = is_path
        with field.prevent(Input.Changed):
            field.value = text
        field.cursor_position = len(text)

        self.add_class("-open")
        if self.screen.focused is not field:
            self._previous_focus = self.screen.focused
        # Widget.focus is deferred, so fast typing would go to the previously focused widget.
        self.screen.set_focus(field)

    def set_label(self, text: str) -> None:
        """Change the label and keep the text."""
        self.query_one(Label).update(text)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  # overrides
        match action:
            case "complete":
                return self._completer is not None
            case "suggest":
                return len(self._suggestions) > 1
            case _:
                return True

    def action_suggest(self, step: int) -> None:
        self._suggestion_index = (self._suggestion_index + step) % len(self._suggestions)
        self._set_text(self._suggestions[self._suggestion_index])

    def action_complete(self, step: int) -> None:
        """Complete to the common prefix of the completions. After that, cycle through them."""
        text = self.query_one(PromptInput).value
        if text in self._completions and len(self._completions) > 1:
            index = (self._completions.index(text) + step) % len(self._completions)
            self._set_text(self._completions[index])
        elif self._completer is not None:
            self.run_worker(partial(self._complete, self._completer, text), name="complete", exclusive=True)

    async def _complete(self, completer: Completer, text: str) -> None:
        completions = await completer(text)
        if not completions or not self.is_open or self.query_one(PromptInput).value != text:
            return  # the user has typed more in the meantime
        prefix = find_common_prefix(completions)
        self._completions = completions
        self._set_text(prefix if len(prefix) > len(text) else completions[0])

    def _set_text(self, text: str) -> None:
        field = self.query_one(PromptInput)
        field.value = text
        field.cursor_position = len(text)

    def submit(self) -> None:
        """Close the prompt and submit its text."""
        self._close_prompt(self.Submitted)

    def action_cancel(self) -> None:
        self._close_prompt(self.Cancelled)

    def _close_prompt(self, message_type: type[Changed]) -> None:
        text = self.query_one(PromptInput).value
        self.remove_class("-open")
        if self._previous_focus is not None and self._previous_focus.is_attached:
            self.screen.set_focus(self._previous_focus)
        self.post_message(message_type(self, text))

    def on_descendant_blur(self, event: events.DescendantBlur) -> None:
        event.stop()
        # If the terminal itself lost the focus, the prompt gets it back later.
        if self.has_class("-open") and not self.is_open and get_app(self).app_focus:
            self.remove_class("-open")
            self.post_message(self.Blurred(self, self.query_one(PromptInput).value))

    def on_input_changed(self, event: Input.Changed) -> None:
        event.stop()
        if self.has_class("-open"):
            self.post_message(self.Changed(self, event.value))
