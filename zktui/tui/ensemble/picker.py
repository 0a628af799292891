"""Choose the ensemble to look at."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import ModalScreen

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import EnsembleKey
from zktui.tui.ensemble.health_bar import rank
from zktui.tui.ensemble.pdb import lose_piece, unread
from zktui.tui.support.repaint import Painter
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.pane import GridPane
from zktui.tui.widgets.subscriptions import Fed
from zktui.tui.widgets.table import Cell, Grid, TableLayout, cell


def _build_members_cell(ensemble: EnsembleView, _view: ClusterView) -> Cell:
    return cell(str(len(ensemble.members)), rank=len(ensemble.members))


def _build_budget_cell(ensemble: EnsembleView, view: ClusterView) -> Cell:
    if ensemble.budgets:
        return cell(", ".join(f"{budget.name} allows {budget.disruptions_allowed}" for budget in ensemble.budgets))
    return cell("? not known") if unread(view) else cell("⚠ none", Tone.BLOCKED)


TABLE = TableLayout[EnsembleView, ClusterView](
    (Column("NAMESPACE", 9, 24), lambda ensemble, _: cell(ensemble.ensemble.namespace)),
    (Column("ENSEMBLE", 8, 30), lambda ensemble, _: cell(ensemble.ensemble.name, Tone.STRONG)),
    (Column("MEMBERS", 7, align="right"), _build_members_cell),
    (Column("BUDGET", 8, 26, priority=1), _build_budget_cell),
    (Column("QUORUM", 20, 44, priority=2), lambda ensemble, _: Cell((lose_piece(ensemble.quorum),))),
)


def _first(view: ClusterView, current: EnsembleKey | None) -> EnsembleKey | None:
    """Where the cursor begins: at the one on the screen, or at another that has no quorum while that one has."""
    shown = view.get_ensemble(current)
    if shown is None or shown.quorum.health is QuorumHealth.NO_QUORUM:
        return current
    return next((each.key for each in view.ensembles if each.quorum.health is QuorumHealth.NO_QUORUM), current)


class EnsemblesScreen(Fed, ModalScreen[EnsembleKey | None]):
    """All ensembles that were found, live. Ends with the chosen one, or None."""

    SUBJECT = "The list of ensembles"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,e", "dismiss(None)", "Back"),
        Binding("enter", "choose", "Show"),
    ]
    DEFAULT_CSS = """
    EnsemblesScreen { align: center middle; }
    EnsemblesScreen > GridPane { width: 90%; max-width: 110; height: 60%; border: solid $primary; }
    """

    def __init__(self, painter: Painter, current: EnsembleKey | None) -> None:
        super().__init__()
        self._painter = painter
        self._current = current
        self._keys: dict[str, EnsembleKey] = {}
        self._grid = Grid(TABLE.columns, empty="No ensemble is known.")

    def compose(self) -> ComposeResult:
        pane = GridPane(self._grid)
        pane.titled("Ensembles ", Piece("worst first", Tone.DIM))
        yield pane
        yield KeyBar()

    def on_mount(self) -> None:
        self.until_removed(self._painter.watch(self.guarded(self._paint)))
        if (first := _first(self._painter.view, self._current)) is not None:
            self._grid.move_to(first.uid)
        self._grid.focus()

    def _paint(self, view: ClusterView) -> None:
        self._keys = {ensemble.key.uid: ensemble.key for ensemble in view.ensembles}
        worst_first = sorted(view.ensembles, key=lambda each: rank(each.quorum))
        self._grid.set_rows([TABLE.build_row(ensemble.key.uid, ensemble, view) for ensemble in worst_first])

    def action_choose(self) -> None:
        self._grid.action_choose()

    def on_grid_chosen(self, event: Grid.Chosen) -> None:
        event.stop()
        self.dismiss(self._keys.get(event.uid))
