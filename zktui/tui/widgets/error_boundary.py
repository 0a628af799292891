"""Confines an unexpected error to the pane in which it occurred, which reports it while the rest keeps running."""

from collections.abc import Callable, Generator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import ClassVar, Protocol, cast, runtime_checkable

from textual import events
from textual.message import Message
from textual.screen import Screen
from textual.widget import Widget
from textual.widgets import Static
from textual.worker import Worker, WorkerState

from zktui.tui.support.text import Span, to_content
from zktui.tui.support.textual_internals import HookedMessagePump
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.footer import KeyBar


@runtime_checkable
class CrashReportingApp(Protocol):
    """An app that writes crash reports."""

    def report_error(self, error: Exception) -> str:
        """Write a crash report and return a sentence with its location. Re-raise the error if there is no reporter."""
        ...


class ErrorNotice(Static):
    """The error message that is shown at the bottom of a pane until the failed operation succeeds."""

    DEFAULT_CSS = """
    ErrorNotice { height: auto; max-height: 4; padding: 0 1; background: $panel; }
    """


class ErrorBoundaryMixin(HookedMessagePump):
    """A mixin that catches the errors of a pane or screen. List it before Textual's class in the bases.

    Errors in handlers and workers are caught automatically. Other code must run inside `catch_errors`: timers,
    callbacks after a refresh, tasks, and anything else that paints into the widget. The nearest enclosing pane with an
    `ERROR_SUBJECT` shows the error for as long as the same operation keeps failing.

    Errors in Textual's compositor are not caught. A screen that cannot be drawn cannot show an error, so the program
    exits.
    """

    ERROR_SUBJECT: ClassVar[str] = ""
    """The name that the error notice uses for the stale content. If empty, the enclosing pane shows the notice."""
    ERROR_HINT: ClassVar[str] = "Retrying."
    """A sentence that tells the user what to do after an error."""
    _failed_operations = frozenset[str]()
    """The operations of this widget whose last attempt failed."""
    _error_messages: tuple[tuple[str, str], ...] = ()
    """The key and message of each operation that is failing in this pane."""

    @contextmanager
    def catch_errors(self, operation: str) -> Generator[None]:
        """Catch any error in the block, and show it in the pane until the same `operation` succeeds."""
        try:
            yield
        except Exception as error:  # noqa: BLE001  # this is the error boundary
            self.record_failure(operation, error)
        else:
            self.record_success(operation)

    def guard_callback[**P](self, callback: Callable[P, object]) -> Callable[P, None]:
        """Wrap a callback for a timer, a refresh or the painter, where an uncaught error would end the program."""

        def guarded(*args: P.args, **kwargs: P.kwargs) -> None:
            with self.catch_errors(callback.__name__):
                callback(*args, **kwargs)

        return guarded

    def report_error(self, error: Exception) -> str:
        """Write a crash report for an error that is shown elsewhere, and return a sentence with its location."""
        app = self.app  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]  # App[Unknown]
        if not isinstance(app, CrashReportingApp):
            raise error
        return app.report_error(error)

    def record_failure(self, operation: str, error: Exception) -> None:
        """Report an error and show it in the pane. Re-raise it if it cannot be reported or shown."""
        pane = self._error_pane
        if pane is None:
            raise error
        report_location = self.report_error(error)
        self._failed_operations |= {operation}
        # The error's text may quote data or credentials, so it appears only in the crash report.
        summary = f"{pane.ERROR_SUBJECT} may be stale: internal error ({type(error).__name__})."
        pane._set_error_message(self._build_error_key(operation), f"{summary} {pane.ERROR_HINT} {report_location}")

    def record_success(self, operation: str) -> None:
        """Clear the operation's error notice. This is cheap while nothing is failing."""
        if operation in self._failed_operations:
            self._failed_operations -= {operation}
            if (pane := self._error_pane) is not None:
                pane._set_error_message(self._build_error_key(operation), message="")

    def on_worker_state_changed(self, event: Worker.StateChanged) -> None:
        if event.state is WorkerState.SUCCESS:
            worker = cast("Worker[object]", event.worker)  # pyright: ignore[reportUnknownMemberType]  # untyped
            self.record_success(worker.name)

    @property
    def has_errors(self) -> bool:
        """Whether the pane has an error notice."""
        return bool(self._error_messages)

    def dispatch_context(self, message: Message) -> AbstractContextManager[None]:
        if isinstance(self, Screen) and isinstance(message, events.Callback):
            return nullcontext()  # these include the compositor's callbacks
        return self.catch_errors(type(message).__name__)

    @property
    def _error_pane(self) -> ErrorBoundaryMixin | None:
        assert isinstance(self, Widget)
        for node in self.ancestors_with_self:
            if isinstance(node, ErrorBoundaryMixin) and node.ERROR_SUBJECT:
                return node
        return None

    def _build_error_key(self, operation: str) -> str:
        return f"{id(self)} {operation}"

    def _set_error_message(self, key: str, message: str) -> None:
        """Set the message for an operation, or clear it if `message` is empty."""
        others = tuple((other_key, text) for other_key, text in self._error_messages if other_key != key)
        messages = (*others, (key, message)) if message else others
        if messages != self._error_messages:
            self._error_messages = messages
            self.call_later(self._update_error_notice)

    async def _update_error_notice(self) -> None:
        assert isinstance(self, Widget)
        notices = [child for child in self.children if isinstance(child, ErrorNotice)]
        if not self._error_messages:
            for notice in notices:
                await notice.remove()
            return

        _, newest_message = self._error_messages[-1]
        text = to_content(Span(f"⚠ {newest_message}", Tone.BLOCKED))
        if notices:
            notices[0].update(text)
            return

        if not self.is_attached:
            return
        notice = ErrorNotice(text)
        if isinstance(self, Screen):  # the key bar is already docked at the bottom
            key_bar = next((child for child in self.children if isinstance(child, KeyBar)), None)
            await self.mount(notice, before=key_bar)
        else:
            notice.styles.dock = "bottom"
            await self.mount(notice)
