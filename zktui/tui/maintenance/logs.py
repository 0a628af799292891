"""The screen that shows the members' logs on top of a run."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session
from zktui.tui.logs.pane import LogPane
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import KeyBar


class LogsScreen(ErrorBoundaryMixin, Screen[None]):
    """Shows one ensemble's merged logs in full screen."""

    ERROR_SUBJECT = "This screen"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "back", "Back to the run")]

    def __init__(self, session: Session, ensemble_key: EnsembleKey | None) -> None:
        super().__init__()
        self._session = session
        self._ensemble_key = ensemble_key

    def compose(self) -> ComposeResult:
        yield LogPane(self._session, id="logs")
        yield KeyBar()

    def on_mount(self) -> None:
        self._update_pane()
        self.query_one(LogPane).focus()
        self.set_interval(1.0, self.guard_callback(self._update_pane))

    def _update_pane(self) -> None:
        self.query_one(LogPane).show(self._session.store.get_view().get_ensemble(self._ensemble_key))

    def action_back(self) -> None:
        self.dismiss()
