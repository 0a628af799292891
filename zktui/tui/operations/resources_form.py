"""The form for the members' CPU and memory."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from zktui.operations.rollout.resources import InvalidQuantityError, ResourceRequirements, parse_resources
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin


class ResourcesFormScreen(ErrorBoundaryMixin, ModalScreen[ResourceRequirements | None]):
    """Asks for requests and limits in the syntax of kubectl set resources. The result is None if the user cancels."""

    ERROR_SUBJECT = "The resources form"
    ERROR_HINT = "Press esc to close it. Nothing was changed."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "dismiss(None)", "Back")]
    DEFAULT_CSS = """
    ResourcesFormScreen { align: center middle; background: $background 60%; }
    ResourcesFormScreen > Vertical {
        width: 74; max-width: 95%; height: auto; background: $surface; border: round $primary;
        border-title-style: bold; padding: 1 2;
    }
    ResourcesFormScreen Input { margin: 0 0 1 0; padding: 0 1; background: $panel; }
    ResourcesFormScreen Static { height: auto; }
    """

    def compose(self) -> ComposeResult:
        with Vertical() as box:
            box.border_title = to_content("CPU and memory of each member")
            yield Static(to_content(Span("requests", Tone.STRONG)))
            yield Input(placeholder="e.g. cpu=300m,memory=1Gi", compact=True, id="requests")
            yield Static(to_content(Span("limits", Tone.STRONG)))
            yield Input(placeholder="e.g. memory=1Gi", compact=True, id="limits")
            yield Static(id="status")

    def on_mount(self) -> None:
        self._show_status("")

    def _show_status(self, error: str) -> None:
        keys = [
            Span("enter ", Tone.KEY),
            Span("preview   "),
            Span("esc ", Tone.KEY),
            Span("back"),
        ]
        spans = [Span(f"✗ {error}", Tone.BLOCKED)] if error else keys
        self.query_one("#status", Static).update(to_content(*spans))

    def on_input_changed(self) -> None:
        self._show_status("")

    def on_input_submitted(self) -> None:
        """Validate and submit the form. An empty field leaves those resources unchanged."""
        requests = self.query_one("#requests", Input).value.strip()
        limits = self.query_one("#limits", Input).value.strip()
        try:
            resources = ResourceRequirements(parse_resources(requests), parse_resources(limits))
        except InvalidQuantityError as error:
            self._show_status(str(error))
            return
        if resources:
            self.dismiss(resources)
        else:
            self._show_status("Enter requests, limits or both.")
