"""An unexpected error stays in the pane that it came up in: it is told there, and everything else goes on."""

from __future__ import annotations

from collections.abc import Callable, Generator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import ClassVar, ParamSpec, Protocol, cast, runtime_checkable

from textual import events
from textual.message import Message
from textual.screen import Screen
from textual.widget import Widget
from textual.widgets import Static
from textual.worker import Worker, WorkerState

from zktui.tui.support.text import Piece, content
from zktui.tui.support.textual_internals import HookedMessagePump
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.footer import KeyBar

P = ParamSpec("P")


@runtime_checkable
class Keeper(Protocol):
    """The app of a program that writes faults down."""

    def keep(self, error: Exception) -> str:
        """Returns the sentence that says where its details are. Raises the error where nobody would write it down."""
        ...


class FaultNote(Static):
    """What failed, below the rows of its pane until it works again."""

    DEFAULT_CSS = """
    FaultNote { height: auto; max-height: 4; padding: 0 1; background: $panel; }
    """


class Contained(HookedMessagePump):
    """Mixed into a pane or a screen, before Textual's own class.

    Errors of its handlers and workers stay in it by themselves. What else works for it runs within `containing`:
    timers, callbacks after a refresh, tasks, and whatever paints into it. A fault is told by the nearest pane around it
    that has a SUBJECT, for as long as the same thing goes on failing.

    Textual's compositor is left alone: a screen that can't be drawn can tell of nothing, so that ends the program.
    """

    SUBJECT: ClassVar[str] = ""
    """What a fault leaves as it was; empty where the pane around it says so."""
    REMEDY: ClassVar[str] = "It tries again."
    """What there is to do, in a sentence."""
    _faulty = frozenset[str]()
    """What of its own work failed the last time."""
    _faults: tuple[tuple[str, str], ...] = ()
    """What failed in this pane, each with what is said of it."""

    @contextmanager
    def containing(self, what: str) -> Generator[None]:
        """An error in here is told in the pane, until the same `what` succeeds."""
        try:
            yield
        except Exception as error:  # noqa: BLE001  # whatever it is
            self.failed(what, error)
        else:
            self.succeeded(what)

    def guarded(self, call: Callable[P, object]) -> Callable[P, None]:
        """The call as timers, refreshes and the painter are to have it: what fails in them would end the program."""

        def guarded(*args: P.args, **options: P.kwargs) -> None:
            with self.containing(call.__name__):
                call(*args, **options)

        return guarded

    def keep(self, error: Exception) -> str:
        """Write down an error that is told elsewhere. Returns the sentence that says where its details are."""
        app = self.app  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]  # App[Unknown]
        if not isinstance(app, Keeper):
            raise error
        return app.keep(error)

    def failed(self, what: str, error: Exception) -> None:
        """Tell of an error. Raises it where nobody would write it down or show it."""
        pane = self._fault_pane
        if pane is None:
            raise error
        kept = self.keep(error)
        self._faulty |= {what}
        # The error's own words may quote data or credentials: they stand in the file alone.
        fault = f"{pane.SUBJECT} may be old: zktui failed ({type(error).__name__})."
        pane._tell_fault(self._fault_of(what), f"{fault} {pane.REMEDY} {kept}")

    def succeeded(self, what: str) -> None:
        """Take back what was told of it. Costs nothing while nothing fails."""
        if what in self._faulty:
            self._faulty -= {what}
            if (pane := self._fault_pane) is not None:
                pane._tell_fault(self._fault_of(what), "")

    def on_worker_state_changed(self, event: Worker.StateChanged) -> None:
        if event.state is WorkerState.SUCCESS:
            worker = cast("Worker[object]", event.worker)  # pyright: ignore[reportUnknownMemberType]  # left open
            self.succeeded(worker.name)

    @property
    def faulty(self) -> bool:
        """There is a note on a fault."""
        return bool(self._faults)

    def dispatch_context(self, message: Message) -> AbstractContextManager[None]:
        if isinstance(self, Screen) and isinstance(message, events.Callback):
            return nullcontext()  # these include the compositor's callbacks
        return self.containing(type(message).__name__)

    @property
    def _fault_pane(self) -> Contained | None:
        assert isinstance(self, Widget)
        return next((one for one in self.ancestors_with_self if isinstance(one, Contained) and one.SUBJECT), None)

    def _fault_of(self, what: str) -> str:
        return f"{id(self)} {what}"

    def _tell_fault(self, name: str, said: str) -> None:
        """Say this of that work; nothing when `said` is empty."""
        others = tuple(one for one in self._faults if one[0] != name)
        told = (*others, (name, said)) if said else others
        if told != self._faults:
            self._faults = told
            self.call_later(self._show_faults)

    async def _show_faults(self) -> None:
        assert isinstance(self, Widget)
        notes = [child for child in self.children if isinstance(child, FaultNote)]
        if not self._faults:
            for note in notes:
                await note.remove()
            return
        said = content(Piece(f"⚠ {self._faults[-1][1]}", Tone.BLOCKED))
        if notes:
            notes[0].update(said)
            return
        note = FaultNote(said)
        if isinstance(self, Screen):  # where the keys are docked already
            await self.mount(note, before=next((child for child in self.children if isinstance(child, KeyBar)), None))
        else:
            note.styles.dock = "bottom"
            await self.mount(note)
