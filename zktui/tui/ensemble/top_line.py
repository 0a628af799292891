"""The banner's first line, which the app adds to every screen and dialog that covers the main screen."""

from typing import Protocol, runtime_checkable

from zktui.core.cache.view import ClusterView
from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session
from zktui.tui.ensemble.banner import build_budget_summary, build_location_parts, build_quorum_parts, build_zone_part
from zktui.tui.support.app_access import get_context_names, get_short_names
from zktui.tui.support.repaint import Painter
from zktui.tui.support.theme import apply_context_color
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.status_line import StatusBar, StatusLine


@runtime_checkable
class HasOwnTopLine(Protocol):
    """A screen whose own first line shows the context and its color."""

    has_own_top_line: bool


class TopLine(CancelOnRemoveMixin, StatusBar):
    """Shows the context, the quorum and the allowed disruptions, and keeps them current."""

    ERROR_SUBJECT = "The top line"
    DEFAULT_CSS = "TopLine { dock: top; background: $panel; }"

    def __init__(self, session: Session, painter: Painter, key: EnsembleKey | None) -> None:
        super().__init__()
        self._session = session
        self._painter = painter
        self._ensemble_key = key
        apply_context_color(self, session.config.resolve_context(session.context.name).banner)

    def on_mount(self) -> None:
        self.add_cleanup(self._painter.subscribe(self.guard_callback(self._paint)))

    def _paint(self, view: ClusterView) -> None:
        session = self._session
        ensemble = view.get_ensemble(self._ensemble_key)
        location = build_location_parts(session.context, ensemble, session.settings.read_only, get_context_names(self))
        location += (build_zone_part(view),)
        if ensemble is None:
            self.show(StatusLine(location))
            return
        quorum = build_quorum_parts(ensemble.quorum, get_short_names(self))
        self.show(StatusLine(location, (*quorum, *build_budget_summary(view, ensemble, detailed=False))))
