"""Screens of a change: how far it is, and the difference that it makes."""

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
from zktui.tui.support.app_access import app_of
from zktui.tui.support.text import Piece, content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import Contained
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, row
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.subscriptions import Fed
from zktui.util.concurrency import DaemonThreadPool
from zktui.znodes.errors import ChangeRefusedError, InvalidExportError, StorageError
from zktui.znodes.progress import Progress, StoppedError

T = TypeVar("T")
SHOW = 0.3
"""Seconds after which it is said what is being done."""
MOST = 5_000
"""Lines of a difference that are shown."""


class Task(Protocol):
    """What work in a thread can ask of the screen that shows its progress."""

    def start_phase(self, label: str, rate: float, total: int = 0) -> Progress:
        """Show progress under this label from now on, and return its counter."""
        ...

    def ask(self, build_dialog: Callable[[], ModalScreen[bool]]) -> bool:
        """Show a dialog and wait for the answer. Raises Stopped if the screen is closed first."""
        ...


class DialogRequested(Message):
    def __init__(self, build_dialog: Callable[[], ModalScreen[bool]]) -> None:
        super().__init__()
        self.build_dialog = build_dialog
        self.answer = queue.SimpleQueue[bool]()


class Doing(Fed, ModalScreen[T | str], Generic[T]):
    """Does one thing in a thread. Its result is what that returned, or a sentence on why there is none."""

    SUBJECT = "This work"
    REMEDY = "x stops it."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("x,escape", "stop", "Stop", key_display="x")]
    DEFAULT_CSS = """
    Doing { align: center middle; background: transparent; }
    Doing > Vertical {
        width: 74; max-width: 95%; height: auto; background: $surface; border: round $primary; padding: 0 2;
    }
    Doing > Vertical.-early { display: none; }
    """

    def __init__(self, what: str, work: Callable[[Task], T]) -> None:
        """`what` labels the progress until the work starts a phase."""
        super().__init__()
        self._what, self._work, self._total = what, work, 0
        self._pace = Progress()
        self._threads = DaemonThreadPool("znode-change", 1)

    def compose(self) -> ComposeResult:
        with Vertical(classes="-early"):
            yield Static(id="far")
        yield KeyBar()

    def on_mount(self) -> None:
        self.until_removed(self._pace.stop.set)
        self.set_interval(SHOW, self.guarded(self._tell))
        self.run_worker(self._run, name=self._what)

    def start_phase(self, label: str, rate: float, total: int = 0) -> Progress:
        self._what, self._total, self._pace = label, total, Progress(rate, self._pace.stop)
        return self._pace

    def ask(self, build_dialog: Callable[[], ModalScreen[bool]]) -> bool:
        request = DialogRequested(build_dialog)
        self.post_message(request)
        while True:
            with suppress(queue.Empty):
                return request.answer.get(timeout=SHOW)
            if self.leaving:
                raise StoppedError

    def on_dialog_requested(self, request: DialogRequested) -> None:
        request.stop()
        self.query_one(Vertical).add_class("-early")
        self.query_one(KeyBar).display = False

        def resume(answer: bool | None) -> None:
            self.query_one(KeyBar).display = True
            request.answer.put(bool(answer))

        app_of(self).push_screen(request.build_dialog(), resume)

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
        except Exception as error:  # noqa: BLE001  # whatever it is, nobody may be left in front of a work that is over
            self.dismiss(f"zktui failed ({type(error).__name__}). {self.keep(error)}")
        finally:
            self._threads.close()

    def _tell(self) -> None:
        self.query_one(Vertical).set_class(not self.is_active, "-early")
        of = f" of {self._total:,}" if self._total else ""
        stopping = " · stopping" if self._pace.stop.is_set() else ""
        self.query_one("#far", Static).update(content(f"{self._what}: {self._pace.znode_count:,}{of} znodes{stopping}"))

    def action_stop(self) -> None:
        self._pace.stop.set()


Answer = Literal["write", "edit"]


class DifferenceScreen(Contained, Screen[Answer | None]):
    """Shows what a change would do to a value, and asks whether it is to be done."""

    SUBJECT = "This difference"
    REMEDY = "esc leaves it; nothing has been written."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("y", "answer('write')", "Write"),
        Binding("e,E", "answer('edit')", "Edit again", key_display="e"),
        Binding("escape", "dismiss(None)", "Leave it as it is"),
    ]

    def __init__(self, title: Sequence[Piece | str], old: str, new: str, warning: str = "") -> None:
        super().__init__()
        self._title, self._old, self._new, self._warning = tuple(title), old, new, warning
        self._page = Page()
        self._pane = Pane(self._page)

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        self._pane.titled(*self._title)
        rows = [row("", Piece(self._warning, Tone.BLOCKED)), row()] if self._warning else []
        self._page.show([*rows, *(row("", Piece(line, tone)) for line, tone in difference(self._old, self._new))])
        self._page.focus()

    def action_answer(self, answer: Answer) -> None:
        self.dismiss(answer)


def difference(old: str, new: str) -> Iterator[tuple[str, Tone]]:
    """Lines of a unified difference, each with its tone."""
    tones = {"+": Tone.SAFE, "-": Tone.BLOCKED, "@": Tone.DIM}
    lines = difflib.unified_diff(old.split("\n"), new.split("\n"), lineterm="", n=3)
    for number, line in enumerate(lines):
        if number > MOST:
            yield "… and more", Tone.DIM
            return
        if number > 1:  # two lines name files, of which there are none
            yield line, tones.get(line[:1], Tone.PLAIN)


OURS, BETWEEN, THEIRS = "<<<<<<< yours", "=======", ">>>>>>> theirs"


def merged(ours: str, theirs: str) -> str:
    """Both, with marks where they differ, for a person to choose."""
    mine, other = ours.split("\n"), theirs.split("\n")
    made: list[str] = []
    for same, a, b, c, d in difflib.SequenceMatcher(None, mine, other, autojunk=False).get_opcodes():
        made += mine[a:b] if same == "equal" else [OURS, *mine[a:b], BETWEEN, *other[c:d], THEIRS]
    return "\n".join(made)


def unresolved(text: str) -> bool:
    lines = set(text.split("\n"))
    return OURS in lines or THEIRS in lines
