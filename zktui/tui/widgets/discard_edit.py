"""The question that protects an edit which has not been written."""

from collections.abc import Callable
from typing import Protocol, runtime_checkable

from textual.dom import DOMNode

from zktui.tui.support.app_access import get_app
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import build_row


@runtime_checkable
class HoldsEdit(Protocol):
    """A screen with text that would be lost if it closed."""

    @property
    def has_edit(self) -> bool: ...


def confirm_discard(node: DOMNode, discard: Callable[[], object], yes_label: str = "discard") -> ConfirmScreen:
    """Open a dialog that calls `discard` if the user confirms, and return it."""

    def on_answered(confirmed: bool | None) -> None:
        if confirmed:
            discard()

    lines = [build_row("", "Your changes have not been written, and will be lost.")]
    dialog = ConfirmScreen("Discard your edit?", lines, yes_label, "keep it", unguarded=True)
    get_app(node).push_screen(dialog, on_answered)
    return dialog
