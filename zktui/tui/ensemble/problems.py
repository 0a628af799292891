"""The screen that lists all problems, with their evidence and next steps."""

from collections.abc import Callable
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.diagnosis.document import iter_problem_blocks
from zktui.core.zookeeper.types import EnsembleKey
from zktui.tui.ensemble.alerts import format_ensemble_name, iter_source_alerts
from zktui.tui.support.repaint import Painter
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.document import build_document_rows
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page
from zktui.tui.widgets.pane import Pane
from zktui.util.document import UNKNOWN, Document, Paragraph, build_section


class ProblemsScreen(CancelOnRemoveMixin, Screen[None]):
    """A live list of the displayed ensemble's problems, followed by those of the others."""

    ERROR_SUBJECT = "The problem list"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,V", "dismiss", "Back", key_display="esc")]

    def __init__(self, painter: Painter, displayed: EnsembleKey | None, get_diagnosis: Callable[[], Diagnosis]) -> None:
        super().__init__()
        self._painter = painter
        self._displayed = displayed
        self._get_diagnosis = get_diagnosis
        self._document: Document = ()
        self._page = Page()

    def compose(self) -> ComposeResult:
        pane = Pane(self._page)
        pane.set_title_spans("Problems ", Span("· worst first", Tone.DIM))
        yield pane
        yield KeyBar()

    def on_mount(self) -> None:
        self.add_cleanup(self._painter.subscribe(self.guard_callback(self._paint)))
        self._page.focus()

    def _paint(self, view: ClusterView) -> None:
        document = _build_document(view, self._displayed, self._get_diagnosis())
        if document != self._document:
            self._document = document
            self._page.show(build_document_rows(document, full_names=True))


def _build_document(view: ClusterView, displayed: EnsembleKey | None, diagnosis: Diagnosis) -> Document:
    sections = [build_section("", (Paragraph(alert.message, UNKNOWN) for alert in iter_source_alerts(view)))]
    for ensemble in sorted(view.ensembles, key=lambda ensemble: ensemble.key != displayed):
        title = format_ensemble_name(ensemble, view) if len(view.ensembles) > 1 else ""
        sections.append(build_section(title, iter_problem_blocks(diagnosis.get(ensemble.key, ()))))

    if any(section.blocks for section in sections):
        return tuple(sections)
    return (build_section("", Paragraph("No problem found. The checks (4) also inspect the configuration.")),)
