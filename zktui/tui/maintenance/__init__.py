"""The maintenance wizard, in which the user chooses nodes, reviews the plan, and runs it."""

from typing import Any

from textual.app import App

from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.options import Options
from zktui.session import Session
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen


def open_wizard(
    app: App[Any],
    session: Session,
    ensemble_key: EnsembleKey | None,
    options: Options | None = None,
    cursor_node: str = "",
) -> None:
    """Open the run screen if a run is in progress, and otherwise the node selection, with `options` preset."""
    engine = session.maintenance.engine
    if engine is not None and not engine.run.status.has_ended:
        app.push_screen(RunScreen(session, engine))
    else:
        app.push_screen(SelectNodesScreen(session, ensemble_key, options, cursor_node))
