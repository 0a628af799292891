"""The screen that runs a read or a change in a thread, and shows its progress."""

import queue
from collections.abc import Callable
from contextlib import suppress
from typing import ClassVar, Protocol

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.message import Message
from textual.screen import ModalScreen
from textual.widgets import Static

from zktui.core.interfaces import BrowserError
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import to_content
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.util.concurrency import DaemonThreadPool
from zktui.znodes.errors import ChangeRefusedError, InvalidExportError, StorageError
from zktui.znodes.progress import Progress, StoppedError

PROGRESS_INTERVAL = 0.3
"""Seconds before the progress first appears, and between its updates."""


class ProgressTask(Protocol):
    """The interface through which a worker thread uses the screen that shows its progress."""

    def start_phase(self, label: str, rate: float, total: int = 0) -> Progress:
        """Show progress under this label from now on, and return its counter."""
        ...

    def ask(self, build_dialog: Callable[[], ModalScreen[bool]]) -> bool:
        """Show a dialog and wait for the answer. Raises StoppedError if the screen is closed first."""
        ...


class DialogRequested(Message):
    def __init__(self, build_dialog: Callable[[], ModalScreen[bool]]) -> None:
        super().__init__()
        self.build_dialog = build_dialog
        self.answer = queue.SimpleQueue[bool]()


class ProgressScreen[T](CancelOnRemoveMixin, ModalScreen[T | str]):
    """Runs one function in a thread. The result is its return value, or a message that explains its failure."""

    ERROR_SUBJECT = "The progress dialog"
    ERROR_HINT = "Press x to stop."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("x,escape", "stop", "Stop", key_display="x")]
    DEFAULT_CSS = """
    ProgressScreen { align: center middle; background: transparent; }
    ProgressScreen > Vertical {
        width: 74; max-width: 95%; height: auto; background: $surface; border: round $primary; padding: 0 2;
    }
    ProgressScreen > Vertical.-hidden { display: none; }
    """

    def __init__(self, label: str, work: Callable[[ProgressTask], T]) -> None:
        """`label` is shown with the progress until the work starts a phase."""
        super().__init__()
        self._label = label
        self._work = work
        self._total = 0
        self._progress = Progress()
        self._threads = DaemonThreadPool("znode-change", 1)

    def compose(self) -> ComposeResult:
        with Vertical(classes="-hidden"):
            yield Static(id="progress")
        yield KeyBar()

    def on_mount(self) -> None:
        self.add_cleanup(self._progress.stop.set)
        self.set_interval(PROGRESS_INTERVAL, self.guard_callback(self._update_progress))
        self.run_worker(self._run, name=self._label)

    def start_phase(self, label: str, rate: float, total: int = 0) -> Progress:
        progress = Progress(rate, self._progress.stop)
        self._label = label
        self._total = total
        self._progress = progress
        return progress

    def ask(self, build_dialog: Callable[[], ModalScreen[bool]]) -> bool:
        request = DialogRequested(build_dialog)
        self.post_message(request)
        while True:
            with suppress(queue.Empty):
                return request.answer.get(timeout=PROGRESS_INTERVAL)
            if self.is_being_removed:
                raise StoppedError

    def on_dialog_requested(self, request: DialogRequested) -> None:
        request.stop()
        self.query_one(Vertical).add_class("-hidden")
        self.query_one(KeyBar).display = False

        def resume(answer: bool | None) -> None:
            self.query_one(KeyBar).display = True
            request.answer.put(bool(answer))

        get_app(self).push_screen(request.build_dialog(), resume)

    async def _run(self) -> None:
        try:
            self.dismiss(await self._threads.run(lambda: self._work(self)))
        except StoppedError:
            self.dismiss("Stopped.")
        except ChangeRefusedError as error:
            self.dismiss(f"{error} Nothing was changed. {error.hint}".rstrip())
        except (InvalidExportError, StorageError) as error:
            self.dismiss(str(error))
        except OSError as error:
            file = error.filename or "A file"
            reason = error.strerror or error
            self.dismiss(f"{file}: {reason}.")
        except BrowserError as error:
            self.dismiss(f"{error.reason}.")
        except Exception as error:  # noqa: BLE001  # the screen must close after any error
            self.dismiss(f"Internal error ({type(error).__name__}). {self.report_error(error)}")
        finally:
            self._threads.close()

    def _update_progress(self) -> None:
        self.query_one(Vertical).set_class(not self.is_active, "-hidden")
        of_total = f" of {self._total:,}" if self._total else ""
        stopping = " · stopping" if self._progress.stop.is_set() else ""
        count = self._progress.znode_count
        state = f": {count:,}{of_total} znodes" if count or self._total else "…"
        self.query_one("#progress", Static).update(to_content(f"{self._label}{state}{stopping}"))

    def action_stop(self) -> None:
        self._progress.stop.set()
