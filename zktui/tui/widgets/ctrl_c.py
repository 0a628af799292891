"""Ctrl-C, which copies a selection, or else backs out of wherever the user is."""

from typing import Literal, Protocol, runtime_checkable

from textual.app import App
from textual.widgets import Input, TextArea


@runtime_checkable
class MayBeDialog(Protocol):
    """A screen or widget that says whether it is a dialog. Otherwise, modal screens and text fields count as such."""

    is_dialog: bool


def resolve_ctrl_c(app: App[None]) -> Literal["escape", "q"] | None:
    """Copy the selection if there is one. Otherwise return the key that Ctrl-C stands for."""
    screen = app.screen
    focused = app.focused
    is_typing = isinstance(focused, Input | TextArea)
    if is_typing and focused.selected_text:
        is_secret = isinstance(focused, Input) and focused.password
        if not is_secret:
            app.copy_to_clipboard(focused.selected_text)
        return None
    if screen.selections:
        app.copy_to_clipboard(screen.get_selected_text() or "")
        screen.clear_selection()  # so that the next Ctrl-C backs out
        return None

    for node in (focused, screen):
        if isinstance(node, MayBeDialog):
            return "escape" if node.is_dialog else "q"
    return "escape" if is_typing or screen.is_modal else "q"
