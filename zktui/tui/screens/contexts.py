"""Choose another context of the kubeconfig, or another namespace."""

from __future__ import annotations

import re
from dataclasses import replace
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import ModalScreen

from zktui.config.settings import Settings
from zktui.session import Session
from zktui.tui.support.app_access import app_of
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.error_boundary import Contained
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.form import Entry, Form, Given
from zktui.tui.widgets.pane import GridPane
from zktui.tui.widgets.table import Grid, Row, cell

ALL = "*"


class ContextsScreen(Contained, ModalScreen[Settings | None]):
    """Ends with the settings that lead there. The kubeconfig's current context stays as it is."""

    SUBJECT = "The list of contexts"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "choose", "Switch"),
        Binding("n", "namespace", "Another namespace"),
        Binding("escape", "dismiss(None)", "Back"),
    ]
    DEFAULT_CSS = """
    ContextsScreen { align: center middle; }
    ContextsScreen > GridPane { width: 90%; max-width: 110; height: 60%; border: solid $primary; }
    """

    def __init__(self, session: Session) -> None:
        super().__init__()
        self._session = session
        self._grid = Grid((Column("CONTEXT", 20, 90), Column("", 7)))

    def compose(self) -> ComposeResult:
        pane = GridPane(self._grid)
        pane.titled("Contexts")
        yield from (pane, KeyBar())

    def on_mount(self) -> None:
        here = self._session.context.context
        names = self._session.context.contexts or (here,)
        self._grid.set_rows([Row(name, (cell(name), cell("● here" * (name == here), Tone.SAFE))) for name in names])
        self._grid.move_to(here)
        self._grid.focus()

    def on_grid_chosen(self) -> None:
        self.action_choose()

    def action_choose(self) -> None:
        if context := self._grid.cursor_uid:
            self.dismiss(self._leading_to(context, ""))

    def action_namespace(self) -> None:
        def chosen(settings: Settings | None) -> None:
            if settings is not None:
                self.dismiss(settings)

        if context := self._grid.cursor_uid:
            entry = Entry("namespace", "namespace", f"the context's own; {ALL} for all")
            app_of(self).push_screen(Form(context, (entry,), "switch", partial(self._read, context)), chosen)

    def _read(self, context: str, given: Given) -> Settings | str:
        if not re.fullmatch(r"\*|[a-z0-9-]{0,63}", given["namespace"]):
            return "a namespace has small letters, digits and hyphens"
        return self._leading_to(context, given["namespace"])

    def _leading_to(self, context: str, namespace: str) -> Settings:
        return replace(
            self._session.settings,
            context=context if self._session.context.contexts else None,  # a pod's own account has none
            namespace=None if namespace in ("", ALL) else namespace,
            all_namespaces=namespace == ALL,
            ensemble=None,
        )
