"""Every ensemble in view with its health, in one line: in their order where all fit, else the worst first."""

from __future__ import annotations

from textual.content import Content

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.tui.support.text import Piece, fit, sanitize, width
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.status_line import GAP, Line, Part, laid_out

LONGEST = 32
"""Cells for a name: the worst one always fits."""


def mark(quorum: QuorumStatus) -> tuple[str, Tone]:
    """One sign for the ensemble, and its colour."""
    match quorum.health:
        case QuorumHealth.QUORUM:
            return ("●", Tone.SAFE) if quorum.failure_tolerance else ("▲", Tone.WAITING)
        case QuorumHealth.NO_QUORUM:
            return "✗", Tone.BLOCKED
        case QuorumHealth.UNKNOWN:
            return "?", Tone.WAITING


def figures(quorum: QuorumStatus) -> str:
    """` 2/3`: voters that serve, of all; empty where that is not known."""
    if quorum.health is QuorumHealth.UNKNOWN:
        return ""
    if quorum.health is QuorumHealth.NO_QUORUM and quorum.voters and quorum.has_enough_voters:
        return " no leader"  # enough of them answer: 2/3 would look like a quorum
    return f" {quorum.serving}/{quorum.voters}" if quorum.voters else ""


def rank(quorum: QuorumStatus) -> int:
    """Orders ensembles, the worst first."""
    order = (QuorumHealth.NO_QUORUM, QuorumHealth.UNKNOWN, QuorumHealth.QUORUM)
    return 2 * order.index(quorum.health) + bool(quorum.failure_tolerance)


class Healths(Line, frozen=True):
    """`ensembles` are labels and quorums, in their order; `shown` is the label of the one on the screen."""

    ensembles: tuple[tuple[str, QuorumStatus], ...] = ()
    shown: str = ""
    keys: bool = True
    """Whether the key that lists them works here, and is named."""

    def within(self, room: int) -> Content:
        key = Part((Piece("e", Tone.KEY), Piece(" ensembles", Tone.DIM)) if self.keys else ())
        parts = [self._part(label, quorum) for label, quorum in self.ensembles]
        if sum(part.cells + GAP for part in parts) + key.cells <= room:
            return laid_out(Line(tuple(parts), (key,)), room)
        worst = sorted(self.ensembles, key=lambda one: rank(one[1]))
        shown, left = list[Part](), room - key.cells - GAP - len(f"+{len(worst)} more")
        for part in (self._part(label, quorum) for label, quorum in worst):
            left -= part.cells + GAP
            if left < 0:
                break
            shown.append(part)
        more = Part((Piece(f"+{len(worst) - len(shown)} more", Tone.DIM),))
        return laid_out(Line((*shown, more), (key,)), room)

    def _part(self, label: str, quorum: QuorumStatus) -> Part:
        sign, tone = mark(quorum)
        name = sanitize(label)
        name = fit(name, min(LONGEST, width(name)))
        weight = Tone.STRONG if label == self.shown else Tone.PLAIN
        return Part((Piece(f"{sign} ", tone), Piece(name, weight), Piece(figures(quorum), tone)))
