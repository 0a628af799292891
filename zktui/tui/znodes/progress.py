"""The screens that show a change's progress and its diff, and the merge of conflicting edits."""

from __future__ import annotations

import difflib
import queue
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import ClassVar, Generic, Literal, Protocol, TypeVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.message import Message
from textual.screen import ModalScreen, Screen
from textual.widgets import Static

from zktui.core.interfaces import BrowserError
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, build_row
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.util.concurrency import DaemonThreadPool
from zktui.znodes.errors import ChangeRefusedError, InvalidExportError, StorageError
from zktui.znodes.progress import Progress, StoppedError

T = TypeVar("T")
PROGRESS_INTERVAL = 0.3
"""Seconds before the progress first appears, and between its updates."""
MAX_DIFF_LINES = 5_000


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


class ProgressScreen(CancelOnRemoveMixin, ModalScreen[T | str], Generic[T]):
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
        self._label, self._work, self._total = label, work, 0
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
        self._label, self._total, self._progress = label, total, Progress(rate, self._progress.stop)
        return self._progress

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
            self.dismiss(f"{error.filename or 'A file'}: {error.strerror or error}.")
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
        self.query_one("#progress", Static).update(
            to_content(f"{self._label}: {self._progress.znode_count:,}{of_total} znodes{stopping}")
        )

    def action_stop(self) -> None:
        self._progress.stop.set()


DiffAnswer = Literal["write", "edit"]


class DiffScreen(TypeAheadGuardMixin, ErrorBoundaryMixin, Screen[DiffAnswer | None]):
    """Shows the diff of a change to a value, and asks whether to write it."""

    ERROR_SUBJECT = "The diff"
    ERROR_HINT = "Nothing was changed. Press esc to close it."
    GUARDED_KEYS: ClassVar[frozenset[str]] = frozenset({"y"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("y", "answer('write')", "Write"),
        Binding("e,E", "answer('edit')", "Edit again", key_display="e"),
        Binding("escape", "dismiss(None)", "Discard"),
    ]

    def __init__(self, title: Sequence[Span | str], old: str, new: str, warning: str = "") -> None:
        super().__init__()
        self._title, self._old, self._new, self._warning = tuple(title), old, new, warning
        self._page = Page()
        self._pane = Pane(self._page)

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        self._pane.set_title_spans(*self._title)
        rows = [build_row("", Span(self._warning, Tone.BLOCKED)), build_row()] if self._warning else []
        self._page.show(
            [*rows, *(build_row("", Span(line, tone)) for line, tone in build_diff_lines(self._old, self._new))]
        )
        self._page.focus()

    def action_answer(self, answer: DiffAnswer) -> None:
        self.dismiss(answer)


def build_diff_lines(old: str, new: str) -> Iterator[tuple[str, Tone]]:
    """Yield the lines of a unified diff, each with its tone."""
    tones = {"+": Tone.SAFE, "-": Tone.BLOCKED, "@": Tone.DIM}
    lines = difflib.unified_diff(old.split("\n"), new.split("\n"), lineterm="", n=3)
    for number, line in enumerate(lines):
        if number > MAX_DIFF_LINES:
            yield "… diff truncated", Tone.DIM
            return
        if number > 1:  # the first two lines are file headers
            yield line, tones.get(line[:1], Tone.PLAIN)


OURS_MARKER, SEPARATOR_MARKER, THEIRS_MARKER = "<<<<<<< yours", "=======", ">>>>>>> theirs"


def merge_with_markers(ours: str, theirs: str) -> str:
    """Merge two texts, with conflict markers for the user to resolve wherever they differ."""
    our_lines, their_lines = ours.split("\n"), theirs.split("\n")
    merged: list[str] = []
    for tag, i1, i2, j1, j2 in difflib.SequenceMatcher(None, our_lines, their_lines, autojunk=False).get_opcodes():
        merged += (
            our_lines[i1:i2]
            if tag == "equal"
            else [OURS_MARKER, *our_lines[i1:i2], SEPARATOR_MARKER, *their_lines[j1:j2], THEIRS_MARKER]
        )
    return "\n".join(merged)


def has_conflict_markers(text: str) -> bool:
    lines = set(text.split("\n"))
    return OURS_MARKER in lines or THEIRS_MARKER in lines
