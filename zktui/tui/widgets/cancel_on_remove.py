"""A mixin that cancels a widget's workers and subscriptions before Textual removes its children."""

from collections.abc import Callable

from textual import on
from textual.dom import DOMNode
from textual.messages import Prune

from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin


class CancelOnRemoveMixin(ErrorBoundaryMixin):
    """A mixin for a widget or screen that is updated from outside its message loop: by a worker, stream or painter.

    Textual removes a widget in this order: it sends Prune, ends the message loop, does the same for each child (which
    leaves the DOM), sends Unmount, and only then cancels the workers. An update in between would find the widget
    without children, and the resulting error would end the program. This mixin therefore stops all such updates on
    Prune.

    The widget's own handlers and timers end with its message loop and need no such care. Errors in the meantime are
    caught by `ErrorBoundaryMixin`.
    """

    is_being_removed = False
    """Whether removal has begun.

    Only `call_after_refresh` callbacks need to check this. Textual passes them to the screen that is on top by then,
    whose message loop keeps running.
    """
    _cleanups: tuple[Callable[[], object], ...] = ()

    def add_cleanup(self, cleanup: Callable[[], object]) -> None:
        """Call `cleanup` when removal begins, while the widget still has its children."""
        self._cleanups = (*self._cleanups, cleanup)

    @on(Prune)
    def _stop_updates(self) -> None:
        assert isinstance(self, DOMNode)
        self.is_being_removed = True
        self.workers.cancel_node(self)  # pyright: ignore[reportUnknownMemberType]  # Worker[Unknown]
        cleanups = self._cleanups
        self._cleanups = ()
        for cleanup in cleanups:
            cleanup()
