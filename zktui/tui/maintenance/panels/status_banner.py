"""The wizard's status banner, with a large safety indicator on the left and the run's headline beside it.

It also shows statistics: the quorum, the PDB, how long the ensemble has been degraded, and the client impact.
"""

from __future__ import annotations

from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widget import Widget
from textual.widgets import Static

from zktui.core.interfaces import ProbeSummary
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.maintenance.model.run import BudgetSample, Run
from zktui.tui.maintenance.panels.safety import Headline, SafetyIndicator, Severity
from zktui.tui.support.format import format_stopwatch
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.util.text import format_duration

BIG_GLYPHS = {
    "0": "┏━┓┃ ┃┗━┛",
    "1": "╺┓  ┃ ╺┻╸",
    "2": "╺━┓┏━┛┗━╸",
    "3": "╺━┓ ━┫╺━┛",
    "4": "╻ ╻┗━┫  ╹",
    "5": "┏━╸┗━┓╺━┛",
    "6": "┏━╸┣━┓┗━┛",
    "7": "╺━┓  ┃  ╹",
    "8": "┏━┓┣━┫┗━┛",
    "9": "┏━┓┗━┫╺━┛",
    "?": "╺━┓ ┏┛ ╹ ",
    "x": "╲ ╱ ╳ ╱ ╲",
}
"""Each glyph has three lines of three cells."""
MIN_WIDE_WIDTH = 100
"""The width from which the statistics fit beside the headline."""
SEVERITY_TONES = {
    Severity.SAFE: Tone.SAFE,
    Severity.WAITING: Tone.WAITING,
    Severity.BLOCKED: Tone.BLOCKED,
    Severity.IDLE: Tone.STRONG,
}


def render_big_text(text: str) -> list[str]:
    """Render text in three lines of big glyphs. Characters without a glyph are omitted."""
    return [
        "".join(BIG_GLYPHS[char][3 * line : 3 * line + 3] for char in text if char in BIG_GLYPHS) for line in range(3)
    ]


class StatusBanner(Vertical):
    """Shows the ensemble's safety in full color, the run's headline, and statistics.

    The statistics are stacked on the right, or joined in one line below on a narrow terminal.
    """

    DEFAULT_CSS = """
    StatusBanner { height: auto; background: $panel; }
    StatusBanner #overview { height: 3; }
    StatusBanner Static { height: 100%; content-align: center middle; text-align: center; }
    StatusBanner.with-safety Static { content-align: left top; text-align: left; }
    StatusBanner #safety { width: auto; min-width: 19; padding: 0 1; text-style: bold; }
    StatusBanner #message {
        width: 1fr; padding: 0 1; content-align: left middle; text-align: left; text-overflow: ellipsis;
    }
    StatusBanner.with-safety #stats { width: auto; padding: 0 1; content-align: right top; text-align: right; }
    StatusBanner #stats { width: auto; }
    StatusBanner #stats-line { height: 1; padding: 0 1; display: none; text-wrap: nowrap; text-overflow: ellipsis; }
    StatusBanner #safety.safe { background: $success; color: $background; }
    StatusBanner #safety.waiting { background: $warning; color: $background; }
    StatusBanner #safety.blocked { background: $error; color: $background; }
    StatusBanner #safety.idle { background: $secondary; color: $background; }
    StatusBanner.safe { background: $success 14%; }
    StatusBanner.waiting { background: $warning 14%; }
    StatusBanner.blocked { background: $error 18%; }
    StatusBanner:ansi { background: $background !important; }
    StatusBanner:ansi #safety { color: ansi_black !important; }
    StatusBanner.narrow #stats { display: none; }
    StatusBanner.narrow.with-safety #stats-line { display: block; }
    """

    def __init__(self) -> None:
        super().__init__(id="status-banner")
        self.headline = Headline(Severity.IDLE, "…", "", "")
        self.safety: SafetyIndicator | None = None
        """The ensemble's safety, or None if only the headline is shown, as in a review."""
        self._stats: tuple[tuple[Span, ...], ...] = ()

    def compose(self) -> ComposeResult:
        with Horizontal(id="overview"):
            yield Static(id="safety")
            yield Static(id="message")
            yield Static(id="stats")
        yield Static(id="stats-line")

    def on_resize(self) -> None:
        self.set_class(self.size.width < MIN_WIDE_WIDTH, "narrow")

    def show(
        self, headline: Headline, safety: SafetyIndicator | None = None, stats: Sequence[Sequence[Span]] = ()
    ) -> None:
        """Update the banner. Each item of `stats` is one line."""
        self._set_stats(stats)
        if (headline, safety) == (self.headline, self.safety):
            return
        self.headline, self.safety = headline, safety
        _set_severity_class(self, headline.severity)
        label = to_content(Span(f"{headline.sign} {headline.label}", SEVERITY_TONES[headline.severity]))
        message = to_content(Span(headline.message, Tone.STRONG))
        self.set_class(safety is not None, "with-safety")
        safety_widget, message_widget = self.query_one("#safety", Static), self.query_one("#message", Static)
        if safety is None:
            _set_severity_class(safety_widget, headline.severity)
            safety_widget.update(to_content(f"{headline.sign} {headline.label}"))
            message_widget.update(message)
            return
        _set_severity_class(safety_widget, safety.severity)
        captions = (f"{safety.sign} {safety.label}", *safety.caption)
        lines = zip(render_big_text(safety.big_text), captions, strict=True)
        safety_widget.update(Content("\n").join([to_content(f"{glyphs}  {caption}") for glyphs, caption in lines]))
        message_widget.update(Content("\n").join([label, message]))

    def _set_stats(self, stats: Sequence[Sequence[Span]]) -> None:
        """Update the statistics only if they have changed, because each update lays out the whole screen again."""
        lines = tuple(tuple(line) for line in stats)
        if lines == self._stats:
            return
        self._stats = lines
        self.query_one("#stats", Static).update(Content("\n").join([to_content(*line) for line in stats]))
        joined: list[Span] = []
        for line in stats:
            joined += [Span(" · ", Tone.DIM)] * bool(joined) + list(line)
        self.query_one("#stats-line", Static).update(to_content(*joined))


def _set_severity_class(widget: Widget, severity: Severity) -> None:
    for candidate in Severity:
        widget.set_class(candidate is severity, candidate.value)


LONG_GAP_SECONDS = 0.5
"""The duration from which a gap in the clients' service is highlighted."""


def build_stats(
    run: Run,
    quorum: QuorumStatus | None,
    budget: BudgetSample | None,
    probe: ProbeSummary | None,
    now: float,
    *,
    short: bool = False,
) -> list[list[Span]]:
    """Build the lines of statistics, in a fixed order. With `short`, they all fit into one line of 78 cells."""
    lines = [_format_quorum_and_budget(quorum, budget, short=short), [format_degraded_time(run, now)]]
    return [line for line in (*lines, format_client_impact(probe)) if line]


def _format_quorum_and_budget(quorum: QuorumStatus | None, budget: BudgetSample | None, *, short: bool) -> list[Span]:
    if quorum is None:
        return []
    # Voters that did not respond may or may not be serving, so a count of the others would mislead.
    serving = "?" if quorum.health is QuorumHealth.UNKNOWN else quorum.serving
    allowed = budget.allowed if budget else None
    label = "budget" if short else "budget allows"
    return [
        Span(f"quorum {serving}/{quorum.voters or '?'}", Tone.SAFE if quorum.failure_tolerance else Tone.WAITING),
        Span(" · ", Tone.DIM),
        Span(f"{label} {'–' if allowed is None else allowed}", Tone.SAFE if allowed else Tone.WAITING),
    ]


def format_degraded_time(run: Run, now: float) -> Span:
    """Format how long the run has kept fewer than all voters serving."""
    if run.degraded_since is None:
        return Span("no member out", Tone.DIM)
    end = run.ended_at if run.ended_at is not None else now
    return Span(f"exposed {format_stopwatch(end - run.degraded_since)}", Tone.WAITING)


def format_client_impact(probe: ProbeSummary | None) -> list[Span]:
    """Format the probe's lost writes or failed reads, and the longest time that a session went without a response."""
    if probe is None or not probe.operations:
        return []
    writes = sum(session.writes for session in probe.sessions)
    lost = sum(session.lost_writes for session in probe.sessions)
    gap_tone = Tone.WAITING if probe.longest_gap >= LONG_GAP_SECONDS else Tone.DIM
    losses = Span(f"writes lost {lost}", Tone.BLOCKED if lost else Tone.SAFE)
    if not writes and not lost:
        losses = Span(f"reads failed {probe.failures}", Tone.WAITING if probe.failures else Tone.DIM)
    return [losses, Span(" · ", Tone.DIM), Span(f"longest gap {format_duration(probe.longest_gap)}", gap_tone)]
