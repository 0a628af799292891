"""What is fed from outside stops being fed before it is taken down."""

from __future__ import annotations

from collections.abc import Callable

from textual import on
from textual.dom import DOMNode
from textual.messages import Prune

from zktui.tui.widgets.error_boundary import Contained


class Fed(Contained):
    """Mixed into a widget or screen that something else than its own message loop paints into.

    That is a worker, a stream, or the painter. Textual takes a widget down in this order: a Prune message; the end of
    its message loop; the same for each of its children, which leave the DOM; Unmount, and only with that the cancelling
    of its workers. Whatever still painted in between would find a widget without children, and its error would end the
    whole program. So all of it ends here with Prune. Its own handlers and timers need no such care: they end with the
    message loop. What fails in the meantime stays in it, see Contained.
    """

    leaving = False
    """It is being taken down. Only what `call_after_refresh` calls needs to ask: Textual hands that to the screen that
    is on top by then, whose message loop goes on."""
    _ends: tuple[Callable[[], object], ...] = ()

    def until_removed(self, end: Callable[[], object]) -> None:
        """Call `end` when the widget begins to be taken down, while it still has its children."""
        self._ends = (*self._ends, end)

    @on(Prune)
    def _stop_updates(self) -> None:
        assert isinstance(self, DOMNode)
        self.leaving = True
        self.workers.cancel_node(self)  # pyright: ignore[reportUnknownMemberType]  # Worker's result is left open
        ends, self._ends = self._ends, ()
        for end in ends:
            end()
