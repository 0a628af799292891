"""The menu for injecting faults into a demo cluster, and for repairing them."""

from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import ModalScreen
from textual.timer import Timer

from zktui.core.interfaces import FaultChoice, FaultInjector
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.pane import GridPane
from zktui.tui.widgets.table import Grid, TableLayout, TableRow, build_cell
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.util.errors import ZktuiError

REFRESH_SECONDS = 1.0
"""The interval at which the menu is reloaded while a fault is active. Some, such as a reboot, end by themselves."""

FAULTS_TABLE = TableLayout[FaultChoice](
    (Column("ACTION", min_width=13), lambda choice: build_cell(choice.name, Tone.STRONG)),
    (Column("TARGET", min_width=8, max_width=16), lambda choice: build_cell(choice.target)),
    (Column("DESCRIPTION", min_width=20, max_width=24, drop_priority=1), lambda choice: build_cell(choice.description)),
)


def build_fault_row(choice: FaultChoice) -> TableRow:
    return FAULTS_TABLE.build_row(f"{choice.name}={choice.target}", choice)


class FaultMenuScreen(TypeAheadGuardMixin, ErrorBoundaryMixin, ModalScreen[None]):
    """A menu that stays open so that several faults can be injected. It shows each result and the active faults.

    It takes the lower part of the screen, so that the effect on the members and the alerts stays in view.
    """

    GUARDED_KEYS = frozenset({"enter"})
    ERROR_SUBJECT = "This menu"
    ERROR_HINT = "Press esc, then b to reload it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,b", "dismiss(None)", "Back"),
        Binding("enter", "choose", "Apply"),
    ]
    DEFAULT_CSS = """
    FaultMenuScreen { align: center bottom; background: transparent; }
    FaultMenuScreen > #dialog { height: 40%; min-height: 8; background: $surface; border: heavy $primary; }
    """

    def __init__(self, injector: FaultInjector) -> None:
        super().__init__()
        self._injector = injector
        self._choices: dict[str, FaultChoice] = {}
        self._grid = Grid(FAULTS_TABLE.columns, empty_message="Loading…", name_column=1)
        self._pane = GridPane(self._grid, id="dialog")
        self._refresh_timer: Timer | None = None

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        self._update_title(active_faults="")
        self._grid.focus()
        self._reload()

    def _reload(self) -> None:
        if self._refresh_timer is not None:
            self._refresh_timer.stop()
        self.run_worker(self._load_choices, name="list faults", group="list faults", exclusive=True)

    def _update_title(self, active_faults: str) -> None:
        if active_faults:
            note = Span(f"· active: {active_faults}", Tone.BLOCKED)
        else:
            note = Span("· demo cluster only", Tone.DIM)
        self._pane.set_title_spans("Inject a fault ", note)

    async def _load_choices(self) -> None:
        try:
            choices, active_faults = await self._injector.list_choices()
        except ZktuiError as error:
            self._grid.set_empty_message(str(error))
            self._grid.set_rows(())
            return

        rows = [build_fault_row(choice) for choice in choices]
        self._choices = {row.uid: choice for row, choice in zip(rows, choices, strict=True)}
        self._grid.set_rows(rows)
        self._update_title(active_faults)
        if active_faults:
            self._refresh_timer = self.set_timer(REFRESH_SECONDS, self._reload)

    def action_choose(self) -> None:
        self._grid.action_choose()

    def on_grid_row_chosen(self, event: Grid.RowChosen) -> None:
        event.stop()
        choice = self._choices.get(event.uid)
        if choice is not None:
            self.run_worker(partial(self._inject_fault, choice), name="break", exclusive=True)

    async def _inject_fault(self, choice: FaultChoice) -> None:
        try:
            message = await self._injector.apply(choice)
        except ZktuiError as error:
            self.notify(str(error), severity="warning", markup=False)
        else:
            self.notify(message, markup=False)
        self._reload()
