"""One line with the health of every ensemble: in their normal order if all fit, and otherwise worst first."""

from textual.content import Content

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.styles import get_quorum_style
from zktui.tui.support.app_access import NO_NAMES
from zktui.tui.support.text import Span, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.document import STYLE_TONES
from zktui.tui.widgets.status_line import PART_GAP, StatusLine, StatusPart, layout_line
from zktui.util.cells import measure_width
from zktui.util.short_names import ShortNames

MAX_NAME_WIDTH = 32
"""The maximum width of a name in cells, so that the worst ensemble always fits."""


def get_health_mark(quorum: QuorumStatus) -> tuple[str, Tone]:
    """Return the symbol and tone for an ensemble's health."""
    tone = STYLE_TONES[get_quorum_style(quorum)]
    match quorum.health:
        case QuorumHealth.QUORUM:
            return ("●" if quorum.failure_tolerance else "▲"), tone
        case QuorumHealth.NO_QUORUM:
            return "✗", tone
        case QuorumHealth.UNKNOWN:
            return "?", tone


def format_voter_count(quorum: QuorumStatus) -> str:
    """Format the serving and total voters as ` 2/3`, or return "" if they are unknown."""
    if quorum.health is QuorumHealth.UNKNOWN:
        return ""
    if quorum.health is QuorumHealth.NO_QUORUM and quorum.voters and quorum.has_enough_voters:
        return " no leader"  # enough voters respond, so 2/3 would look like a quorum
    return f" {quorum.serving}/{quorum.voters}" if quorum.voters else ""


def rank_health(quorum: QuorumStatus) -> int:
    """Return a sort key that puts the least healthy ensemble first."""
    order = (QuorumHealth.NO_QUORUM, QuorumHealth.UNKNOWN, QuorumHealth.QUORUM)
    return 2 * order.index(quorum.health) + bool(quorum.failure_tolerance)


class HealthLine(StatusLine, frozen=True):
    """A status line with the health of several ensembles.

    `ensembles` holds each one's label and quorum, and `selected` is the label of the displayed one.
    """

    ensembles: tuple[tuple[str, QuorumStatus], ...] = ()
    selected: str = ""
    show_key: bool = True
    """Whether to show the key that lists the ensembles. It does not work on every screen."""

    def render(self, width: int, names: ShortNames = NO_NAMES) -> Content:
        key_hint = StatusPart((Span("e", Tone.KEY), Span(" ensembles", Tone.DIM)) if self.show_key else ())
        parts = [self._build_part(label, quorum) for label, quorum in self.ensembles]
        if sum(part.width + PART_GAP for part in parts) + key_hint.width <= width:
            return layout_line(StatusLine(tuple(parts), (key_hint,)), width, names)

        worst_first = sorted(self.ensembles, key=lambda entry: rank_health(entry[1]))
        visible = list[StatusPart]()
        remaining = width - key_hint.width - PART_GAP - len(f"+{len(worst_first)} more")
        for label, quorum in worst_first:
            part = self._build_part(label, quorum)
            remaining -= part.width + PART_GAP
            if remaining < 0:
                break
            visible.append(part)
        more = StatusPart((Span(f"+{len(worst_first) - len(visible)} more", Tone.DIM),))
        return layout_line(StatusLine((*visible, more), (key_hint,)), width, names)

    def _build_part(self, label: str, quorum: QuorumStatus) -> StatusPart:
        sign, tone = get_health_mark(quorum)
        name = sanitize(label)
        if measure_width(name) > MAX_NAME_WIDTH:
            name = ShortNames(sanitize(other) for other, _ in self.ensembles).shorten(name, MAX_NAME_WIDTH)
        name_tone = Tone.STRONG if label == self.selected else Tone.PLAIN
        return StatusPart((Span(f"{sign} ", tone), Span(name, name_tone), Span(format_voter_count(quorum), tone)))
