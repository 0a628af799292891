"""The band: what a person sees who looks up. Large on the left whether it is safe, beside it what the run does.

The band's figures: quorum and budget, how long the ensemble has been exposed, and what clients felt.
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
from zktui.tui.maintenance.panels.safety import Answer, Light, Safety
from zktui.tui.support.format import format_duration, stopwatch
from zktui.tui.support.text import Piece, content
from zktui.tui.support.theme import Tone

LARGE = {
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
"""Three lines of three cells."""
ROOM = 100
"""Cells from which the figures have room beside the sentence."""
TONES = {Light.SAFE: Tone.SAFE, Light.WAITING: Tone.WAITING, Light.BLOCKED: Tone.BLOCKED, Light.IDLE: Tone.STRONG}


def large(figure: str) -> list[str]:
    """A figure in three lines; what has no large form is left out."""
    return ["".join(LARGE[sign][3 * line : 3 * line + 3] for sign in figure if sign in LARGE) for line in range(3)]


class Band(Vertical):
    """The safety of the ensemble in full colour, the run's word and sentence, and figures.

    The figures stand on the right, one below the other; on a narrow terminal in one line below.
    """

    DEFAULT_CSS = """
    Band { height: auto; background: $panel; }
    Band #glance { height: 3; }
    Band Static { height: 100%; content-align: center middle; text-align: center; }
    Band.judged Static { content-align: left top; text-align: left; }
    Band #safety { width: auto; min-width: 19; padding: 0 1; text-style: bold; }
    Band #said { width: 1fr; padding: 0 1; content-align: left middle; text-align: left; text-overflow: ellipsis; }
    Band.judged #figures { width: auto; padding: 0 1; content-align: right top; text-align: right; }
    Band #figures { width: auto; }
    Band #line { height: 1; padding: 0 1; display: none; text-wrap: nowrap; text-overflow: ellipsis; }
    Band #safety.safe { background: $success; color: $background; }
    Band #safety.waiting { background: $warning; color: $background; }
    Band #safety.blocked { background: $error; color: $background; }
    Band #safety.idle { background: $secondary; color: $background; }
    Band.safe { background: $success 14%; }
    Band.waiting { background: $warning 14%; }
    Band.blocked { background: $error 18%; }
    Band:ansi { background: $background !important; }
    Band:ansi #safety { color: ansi_black !important; }
    Band.narrow #figures { display: none; }
    Band.narrow.judged #line { display: block; }
    """

    def __init__(self) -> None:
        super().__init__(id="band")
        self.answer = Answer(Light.IDLE, "…", "", "")
        self.safety: Safety | None = None
        """What is said of the ensemble; None where only a word is said, as in a review."""
        self._figures: tuple[tuple[Piece, ...], ...] = ()

    def compose(self) -> ComposeResult:
        with Horizontal(id="glance"):
            yield Static(id="safety")
            yield Static(id="said")
            yield Static(id="figures")
        yield Static(id="line")

    def on_resize(self) -> None:
        self.set_class(self.size.width < ROOM, "narrow")

    def tell(self, answer: Answer, safety: Safety | None = None, figures: Sequence[Sequence[Piece]] = ()) -> None:
        """`figures` are lines of pieces."""
        self._set_figures(figures)
        if (answer, safety) == (self.answer, self.safety):
            return
        self.answer, self.safety = answer, safety
        _shine(self, answer.light)
        word = content(Piece(f"{answer.sign} {answer.word}", TONES[answer.light]))
        sentence = content(Piece(answer.sentence, Tone.STRONG))
        self.set_class(safety is not None, "judged")
        block, said = self.query_one("#safety", Static), self.query_one("#said", Static)
        if safety is None:
            _shine(block, answer.light)
            block.update(content(f"{answer.sign} {answer.word}"))
            said.update(sentence)
            return
        _shine(block, safety.light)
        words = (f"{safety.sign} {safety.word}", *safety.lines)
        lines = zip(large(safety.figure), words, strict=True)
        block.update(Content("\n").join([content(f"{figure}  {word}") for figure, word in lines]))
        said.update(Content("\n").join([word, sentence]))

    def _set_figures(self, figures: Sequence[Sequence[Piece]]) -> None:
        """Each update is a new layout of the whole screen: only what has changed is one."""
        told = tuple(tuple(line) for line in figures)
        if told == self._figures:
            return
        self._figures = told
        self.query_one("#figures", Static).update(Content("\n").join([content(*line) for line in figures]))
        joined: list[Piece] = []
        for line in figures:
            joined += [Piece(" · ", Tone.DIM)] * bool(joined) + list(line)
        self.query_one("#line", Static).update(content(*joined))


def _shine(widget: Widget, light: Light) -> None:
    for each in Light:
        widget.set_class(each is light, each.value)


LONG_GAP = 0.5
"""Seconds from which a gap is one that a person may ask about."""


def figures(
    run: Run,
    quorum: QuorumStatus | None,
    budget: BudgetSample | None,
    probe: ProbeSummary | None,
    now: float,
    *,
    short: bool = False,
) -> list[list[Piece]]:
    """Lines of pieces, each always in the same place; `short` so that all of them fit into one line of 78 cells."""
    lines = [_counts(quorum, budget, short=short), [exposure(run, now)]]
    return [line for line in (*lines, felt(probe)) if line]


def _counts(quorum: QuorumStatus | None, budget: BudgetSample | None, *, short: bool) -> list[Piece]:
    if quorum is None:
        return []
    # Of voters that were not heard nobody knows whether they serve: a count of the others is no answer.
    serving = "?" if quorum.health is QuorumHealth.UNKNOWN else quorum.serving
    allowed = budget.allowed if budget else None
    words = "budget" if short else "budget allows"
    return [
        Piece(f"quorum {serving}/{quorum.voters or '?'}", Tone.SAFE if quorum.failure_tolerance else Tone.WAITING),
        Piece(" · ", Tone.DIM),
        Piece(f"{words} {'–' if allowed is None else allowed}", Tone.SAFE if allowed else Tone.WAITING),
    ]


def exposure(run: Run, now: float) -> Piece:
    """For how long fewer than all voters have served by the run's doing."""
    if run.degraded_since is None:
        return Piece("no member out", Tone.DIM)
    end = run.ended_at if run.ended_at is not None else now
    return Piece(f"exposed {stopwatch(end - run.degraded_since)}", Tone.WAITING)


def felt(probe: ProbeSummary | None) -> list[Piece]:
    """What the probe's sessions lost, and the longest time that one of them was without an answer."""
    if probe is None or not probe.operations:
        return []
    writes = sum(session.writes for session in probe.sessions)
    lost = sum(session.lost_writes for session in probe.sessions)
    worst = Tone.WAITING if probe.longest_gap >= LONG_GAP else Tone.DIM
    what = Piece(f"writes lost {lost}", Tone.BLOCKED if lost else Tone.SAFE)
    if not writes and not lost:
        what = Piece(f"reads failed {probe.failures}", Tone.WAITING if probe.failures else Tone.DIM)
    return [what, Piece(" · ", Tone.DIM), Piece(f"longest gap {format_duration(probe.longest_gap)}", worst)]
