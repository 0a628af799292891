"""Makes a run or an operation wait while a dialog asks whether to abort, stop, quit or skip."""

from collections.abc import Callable
from typing import Protocol, runtime_checkable

from textual.dom import DOMNode
from textual.screen import Screen

from zktui.tui.support.app_access import get_app

RUN_WAITS = "Until you answer, the run starts no cordon, eviction or command."
OPERATION_WAITS = "Until you answer, no further member is restarted."


@runtime_checkable
class WaitingApp(Protocol):
    """An app that holds back further changes while any question about stopping is open."""

    def count_open_questions(self, change: int) -> None: ...


def ask_whether_to_stop[T](node: DOMNode, dialog: Screen[T], on_answered: Callable[[T | None], None]) -> None:
    """Open the dialog. The wait ends only after `on_answered`, so that no change can overtake the answer."""
    app = get_app(node)

    def count(change: int) -> None:
        if isinstance(app, WaitingApp):
            app.count_open_questions(change)

    def on_closed(answer: T | None) -> None:
        try:
            on_answered(answer)
        finally:
            count(-1)

    count(+1)
    app.push_screen(dialog, on_closed)
