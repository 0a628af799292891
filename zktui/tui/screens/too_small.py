"""The screen that is shown while the terminal is too small to be read safely."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.geometry import Size
from textual.screen import ModalScreen
from textual.widgets import Static

from zktui.session import Session
from zktui.tui.ensemble.health_bar import get_health_mark
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, to_content
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
lazy from zktui.tui.maintenance.panels.safety import build_run_headline, build_safety_indicator
lazy from zktui.tui.maintenance.panels.status_banner import SEVERITY_TONES

MIN_TERMINAL_SIZE = Size(60, 20)
"""About half of a window that is split by tmux."""


def is_too_small(size: Size) -> bool:
    return size.width < MIN_TERMINAL_SIZE.width or size.height < MIN_TERMINAL_SIZE.height


class TooSmallScreen(ErrorBoundaryMixin, ModalScreen[None]):
    """Covers the app until the terminal is large enough. A run in progress is not affected.

    The screen still shows whether each ensemble is safe, and what the run is doing.
    """

    ERROR_SUBJECT = "This screen"
    is_dialog = False
    BINDINGS: ClassVar[list[BindingType]] = [Binding("q", "app.quit", "Quit")]
    DEFAULT_CSS = """
    TooSmallScreen { background: $background; }
    TooSmallScreen Static { height: auto; padding: 0 1; }
    """

    def __init__(self, session: Session) -> None:
        super().__init__()
        self._session = session

    def compose(self) -> ComposeResult:
        yield Static(self._build_text())

    def on_mount(self) -> None:
        self.set_interval(1.0, self.guard_callback(self._update_text))

    def on_resize(self) -> None:
        self._check_size()

    def on_screen_resume(self) -> None:
        # The terminal may have grown while a dialog covered this screen.
        self._check_size()

    def _check_size(self) -> None:
        if is_too_small(get_app(self).size):
            self._update_text()
        elif self.is_active:
            self.dismiss()

    def _update_text(self) -> None:
        self.query_one(Static).update(self._build_text())

    def _build_text(self) -> Content:
        size = get_app(self).size
        minimum = MIN_TERMINAL_SIZE
        lines = [
            to_content(Span(f"Terminal too small: {size.width}x{size.height}.")),
            to_content(Span(f"zktui needs {minimum.width}x{minimum.height}. Enlarge it, or press q to quit.")),
            Content(""),
            *_build_status_lines(self._session),
        ]
        return Content("\n").join(lines)


def _build_status_lines(session: Session) -> list[Content]:
    """Build a line for each ensemble, and one for the run in progress."""
    view = session.store.rebuild_view()
    engine = session.engine
    run = engine.run if engine is not None and not engine.run.status.has_ended else None

    lines: list[Content] = []
    for ensemble_view in view.ensembles:
        quorum = ensemble_view.quorum
        sign, tone = get_health_mark(quorum)
        if run is not None and ensemble_view.key in run.plan.ensembles:
            indicator = build_safety_indicator(run, ensemble_view.key, quorum)
            sign = f"{indicator.sign} {indicator.label}"
            tone = SEVERITY_TONES[indicator.severity]
        lines.append(to_content(Span(sign, tone), Span(f"  {ensemble_view.ensemble.name}: {quorum.describe()}")))

    if run is not None:
        first_quorum = next(
            (ensemble_view.quorum for ensemble_view in view.ensembles if ensemble_view.key in run.plan.ensembles), None
        )
        headline = build_run_headline(run, first_quorum, session.clock.now())
        status = Span(f"{headline.sign} {headline.label}", SEVERITY_TONES[headline.severity])
        label = f"  maintenance, {run.node.name}" if run.node is not None else "  maintenance"
        lines.append(to_content(status, Span(label)))
    return lines
