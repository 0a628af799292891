"""The members' logs over a run; escape goes back to it."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session
from zktui.tui.logs.pane import LogPane
from zktui.tui.widgets.error_boundary import Contained
from zktui.tui.widgets.footer import KeyBar


class LogsScreen(Contained, Screen[None]):
    """One ensemble's merged logs on the whole screen."""

    SUBJECT = "This screen"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "back", "Back to the run")]

    def __init__(self, session: Session, ensemble: EnsembleKey | None) -> None:
        super().__init__()
        self._session = session
        self._key = ensemble

    def compose(self) -> ComposeResult:
        yield LogPane(self._session, id="logs")
        yield KeyBar()

    def on_mount(self) -> None:
        self._show()
        self.query_one(LogPane).focus()
        self.set_interval(1.0, self.guarded(self._show))

    def _show(self) -> None:
        self.query_one(LogPane).show(self._session.store.get_view().get_ensemble(self._key))

    def action_back(self) -> None:
        self.dismiss()
