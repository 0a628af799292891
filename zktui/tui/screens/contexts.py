"""The screen for switching to another kubeconfig context or namespace."""

import re
from dataclasses import replace
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import ModalScreen

from zktui.config.settings import Settings
from zktui.core.advice.command_hints import ALL_NAMESPACES
from zktui.core.interfaces import ClusterContext
from zktui.tui.support.app_access import get_app
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.form import FormField, FormScreen, FormValues
from zktui.tui.widgets.pane import GridPane
from zktui.tui.widgets.table import Grid, TableRow, build_cell
from zktui.util.short_names import ShortNames


class ContextsScreen(ErrorBoundaryMixin, ModalScreen[Settings | None]):
    """A picker that returns the settings for the chosen context. The kubeconfig's current context is not changed."""

    ERROR_SUBJECT = "The context list"
    CURRENT_MARK = build_cell("● current", Tone.SAFE)
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "choose", "Switch"),
        Binding("n", "namespace", "Namespace"),
        Binding("escape", "dismiss(None)", "Back"),
    ]
    DEFAULT_CSS = """
    ContextsScreen { align: center middle; }
    ContextsScreen > #dialog { width: 96%; max-width: 110; height: 60%; border: heavy $primary; }
    """

    def __init__(
        self, settings: Settings, cluster: ClusterContext, names: ShortNames, *, asks_namespace: bool = False
    ) -> None:
        super().__init__()
        self._asks_namespace = asks_namespace
        self._settings = settings
        self._cluster = cluster
        self._grid = Grid(
            (Column("CONTEXT", min_width=20, max_width=90), Column("", min_width=9)), name_column=0, names=names
        )

    def compose(self) -> ComposeResult:
        pane = GridPane(self._grid, id="dialog")
        pane.set_title_spans("Contexts")
        yield from (pane, KeyBar())

    def on_mount(self) -> None:
        current = self._cluster.name
        names = self._cluster.contexts or (current,)
        marks = {current: self.CURRENT_MARK}
        self._grid.set_rows([TableRow(name, (build_cell(name), marks.get(name, build_cell("")))) for name in names])
        self._grid.move_to(current)
        self._grid.focus()
        if self._asks_namespace:
            self.action_namespace()

    def on_grid_row_chosen(self) -> None:
        self.action_choose()

    def action_choose(self) -> None:
        if context := self._grid.cursor_uid:
            self.dismiss(self.build_settings(context))

    def build_settings(self, context: str) -> Settings:
        """Return the settings for a context that was chosen without a namespace."""
        return build_switch_settings(self._settings, self._cluster, context, namespace="")

    def action_namespace(self) -> None:
        def on_chosen(settings: Settings | None) -> None:
            if settings is not None or self._asks_namespace:
                self.dismiss(settings)

        if context := self._grid.cursor_uid:
            field = FormField("namespace", "namespace", f"empty for the context's default, {ALL_NAMESPACES} for all")
            get_app(self).push_screen(
                FormScreen(context, (field,), "switch", partial(self._parse_namespace_form, context)), on_chosen
            )

    def _parse_namespace_form(self, context: str, values: FormValues) -> Settings | str:
        namespace = values["namespace"]
        return find_namespace_error(namespace) or build_switch_settings(
            self._settings, self._cluster, context, namespace
        )


def find_namespace_error(namespace: str) -> str | None:
    if re.fullmatch(r"\*|[a-z0-9-]{0,63}", namespace):
        return None
    return "Invalid namespace. Use lowercase letters, digits and hyphens."


def build_switch_settings(settings: Settings, cluster: ClusterContext, context: str, namespace: str) -> Settings:
    """Return the settings for another context and namespace. An empty namespace is the context's default."""
    return replace(
        settings,
        context=context if cluster.contexts else None,  # None for in-cluster credentials
        namespace=None if namespace in ("", ALL_NAMESPACES) else namespace,
        all_namespaces=namespace == ALL_NAMESPACES,
        ensemble=None,
    )
