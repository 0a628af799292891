"""The banner that shows the headline of a review or of an unfinished run."""

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.content import Content
from textual.widget import Widget
from textual.widgets import Static

from zktui.tui.maintenance.panels.safety import Headline, Severity
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone

SEVERITY_TONES = {
    Severity.SAFE: Tone.SAFE,
    Severity.WAITING: Tone.WAITING,
    Severity.BLOCKED: Tone.BLOCKED,
    Severity.IDLE: Tone.STRONG,
}


def build_badge(text: str, severity: Severity) -> Content:
    """Build a label in reverse video. `text` must not come from the cluster."""
    return Content.styled(f" {text} ", f"bold reverse {SEVERITY_TONES[severity].value}")


class StatusBanner(Horizontal):
    """Shows a headline's label in full color, and its message beside it."""

    DEFAULT_CSS = """
    StatusBanner { height: 3; background: $panel; }
    StatusBanner Static { height: 100%; padding: 0 1; }
    StatusBanner #safety {
        width: auto; min-width: 19; content-align: center middle; text-align: center; text-style: bold;
    }
    StatusBanner #message { width: 1fr; content-align: left middle; text-overflow: ellipsis; }
    StatusBanner #safety.safe { background: $success; color: $background; }
    StatusBanner #safety.waiting { background: $warning; color: $background; }
    StatusBanner #safety.blocked { background: $error; color: $background; }
    StatusBanner #safety.idle { background: $secondary; color: $background; }
    StatusBanner.safe { background: $success 14%; }
    StatusBanner.waiting { background: $warning 14%; }
    StatusBanner.blocked { background: $error 18%; }
    StatusBanner:ansi { background: $background !important; }
    StatusBanner:ansi #safety { color: ansi_black !important; }
    """

    def __init__(self) -> None:
        super().__init__(id="status-banner")
        self.headline = Headline(Severity.IDLE, sign="…", label="", message="")

    def compose(self) -> ComposeResult:
        yield Static(id="safety")
        yield Static(id="message")

    def show(self, headline: Headline) -> None:
        if headline == self.headline:
            return
        self.headline = headline
        label = self.query_one("#safety", Static)
        set_severity_class(self, headline.severity)
        set_severity_class(label, headline.severity)
        label.update(to_content(f"{headline.sign} {headline.label}"))
        self.query_one("#message", Static).update(to_content(Span(headline.message, Tone.STRONG)))


def set_severity_class(widget: Widget, severity: Severity) -> None:
    for candidate in Severity:
        widget.set_class(candidate is severity, candidate.value)
