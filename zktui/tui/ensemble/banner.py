"""The banner: where am I, is there quorum, may I disrupt, how old is what I see, and does a run go on."""

from __future__ import annotations

from textwrap import wrap

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.deltas import SourceKind
from zktui.core.interfaces import ClusterContext
from zktui.core.kube.objects import DisruptionBudget
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.maintenance.model.run import Run, RunStatus
from zktui.tui.ensemble.alerts import Helpers, Trouble, label, worst
from zktui.tui.ensemble.health_bar import Healths, figures, mark
from zktui.tui.ensemble.pdb import allows_piece, lose_piece, unread
from zktui.tui.support import timezone
from zktui.tui.support.member_problems import Help, Onsets
from zktui.tui.support.text import Piece, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.status_line import GAP, Line, Lines, Part

MOST = 8
"""Lines of one trouble."""
SHORTEST = 20
"""Cells that a sentence needs to be broken into lines."""


def where(place: ClusterContext, ensemble: EnsembleView | None, read_only: bool) -> tuple[Part, ...]:
    """Program, context, namespace and ensemble, and whether anything can be changed from here."""
    names = (place.context, ensemble.ensemble.namespace, ensemble.ensemble.name) if ensemble else (place.context,)
    pieces = [Piece("zktui  ", Tone.KEY)]
    for n, name in enumerate(names):
        pieces += [Piece(" / ", Tone.DIM)] if n else []
        pieces.append(Piece(name, Tone.STRONG if n == len(names) - 1 else Tone.PLAIN))
    # Names of contexts can be long (a cloud's whole path): they give way, quorum does not.
    parts = [Part(tuple(pieces), cut=True)]
    if place.demo:
        parts.append(Part((Piece("rehearsal", Tone.DIM),), 6))
    if read_only:
        parts.append(Part((Piece("READ-ONLY", Tone.WAITING),)))
    return tuple(parts)


def quorum_parts(quorum: QuorumStatus) -> tuple[Part, ...]:
    sign, tone = mark(quorum)
    words = {
        QuorumHealth.QUORUM: "quorum",
        QuorumHealth.NO_QUORUM: "NO QUORUM",
        QuorumHealth.UNKNOWN: "quorum not known",
    }
    parts = [Part((Piece(f"{sign} {words[quorum.health]}{figures(quorum)}", tone),))]
    if quorum.leader:
        parts.append(Part((Piece(f"★ {quorum.leader}", Tone.LEADER),), 1))
    if quorum.epoch is not None:
        parts.append(Part((Piece(f"epoch {quorum.epoch}", Tone.DIM),), 4))
    return tuple(parts)


def parts_of(budget: DisruptionBudget, stale: bool, *, long: bool) -> tuple[Part, ...]:
    """What the budget allows, and its figures: in the tabbed layout they stand nowhere else, and are never dropped."""
    allows = Part((Piece(budget.name), Piece(" allows ", Tone.DIM), allows_piece(budget, stale)))
    if long:
        words = f"current {budget.current_healthy}  desired {budget.desired_healthy}  expected {budget.expected_pods}"
        return (allows, Part((Piece(words, Tone.DIM),)))
    return (allows, Part((Piece(f"({budget.current_healthy} healthy, {budget.desired_healthy} needed)", Tone.DIM),), 3))


def budget_parts(view: ClusterView, ensemble: EnsembleView, *, long: bool) -> tuple[Part, ...]:
    """The first two budgets that cover the ensemble, or what is known instead."""
    stale = SourceKind.BUDGETS in view.list_stale_sources()
    if ensemble.budgets:
        return tuple(part for budget in ensemble.budgets[:2] for part in parts_of(budget, stale, long=long))
    if unread(view):
        return (Part((Piece("? budget not known", Tone.WAITING),)),)
    return (Part((Piece("⚠ no budget", Tone.BLOCKED),)),)


def trouble_line(trouble: Trouble, since: str, *, keys: bool) -> Line:
    """What is wrong, since when, and the key that helps."""
    sign, tone = ("✗", Tone.BLOCKED) if trouble.grave else ("▲", Tone.WAITING)
    what = Part((Piece(f"{sign} {trouble.what}", tone),), cut=True)
    right = [Part((Piece(f"since {since}", Tone.DIM),))]
    if keys and trouble.help is not None:
        key, opens = trouble.help.value
        right.append(Part((Piece(key, Tone.KEY), Piece(f" {opens}"))))
    return Line((what,), tuple(right))


def trouble_lines(trouble: Trouble, since: str, *, keys: bool, room: int) -> list[Line]:
    """One, or as many as a trouble needs that is to be read whole; MOST at the most."""
    line = trouble_line(trouble, since, keys=keys)
    (what,) = line.left
    beside = room - sum(part.cells + GAP for part in line.right)
    if not trouble.whole or what.cells <= beside or beside < SHORTEST:
        return [line]
    ((text, tone),) = ((sanitize(piece.text), piece.tone) for piece in what.pieces)
    first = wrap(text, beside, break_on_hyphens=False)[0]  # flags and names are to be typed
    rest = wrap(
        text[len(first) :].lstrip(),
        room,
        initial_indent="  ",
        subsequent_indent="  ",
        max_lines=MOST - 1,
        placeholder="…",
        break_on_hyphens=False,
    )
    lines = [Line((Part((Piece(part, tone),), cut=True),)) for part in rest]
    return [Line((Part((Piece(first, tone),), cut=True),), line.right), *lines]


def run_part(run: Run | None, unfinished: int = 0) -> tuple[Part, ...]:
    """A run that goes on while the wizard is closed, or that nobody drives, with the key that opens it again."""
    if run is None or run.status.has_ended or run.status is RunStatus.READY:
        if not unfinished:
            return ()
        words = "unfinished run" if unfinished == 1 else f"{unfinished} unfinished runs"
        return (Part((Piece(f"⚠ {words}", Tone.BLOCKED), Piece(" u", Tone.KEY))),)
    at = f"maintenance {run.current + 1}/{len(run.nodes)}"
    step = f" {run.node.step}" if run.node is not None else ""
    if run.blocked_gates:
        piece = Piece(f"✗ {at} blocked", Tone.BLOCKED)
    elif run.status is RunStatus.PAUSED or run.pausing:
        piece = Piece(f"‖ {at} paused", Tone.WAITING)
    else:
        piece = Piece(f"▸ {at}{step}", Tone.WAITING)
    return (Part((piece, Piece(" m", Tone.KEY))),)


class Banner(Lines):
    """Where, what may be lost and what may be evicted: in one line, or two in the tabbed layout, where the panes with
    the figures may be hidden. Below them every ensemble's health, where there are several, and what is wrong, if
    anything is."""

    DEFAULT_CSS = """
    Banner { background: $panel; }
    """

    def paint(
        self,
        view: ClusterView,
        ensemble: EnsembleView | None,
        place: ClusterContext,
        helpers: Helpers | None,
        onsets: Onsets,
        *,
        read_only: bool,
        tabbed: bool,
        unfinished: int = 0,
    ) -> None:
        """`helpers` is None where the main screen's keys do not work: none of them is named then.

        `onsets` have seen the view; `unfinished` is how many runs nobody drives here.
        """
        run = helpers.run if helpers is not None else None
        here = (*where(place, ensemble, read_only), *run_part(run, unfinished))
        here += (Part((Piece(timezone.label(view.timestamp), Tone.DIM),), 2),)
        if ensemble is None:
            self.show(Line(here))
            return
        quorum = quorum_parts(ensemble.quorum)
        budgets = budget_parts(view, ensemble, long=tabbed)
        lines = [Line(here, quorum if tabbed else (*quorum, *budgets))]
        if tabbed:
            lines.append(Line(budgets, (Part((lose_piece(ensemble.quorum),), 1),)))
        found = worst(view, ensemble, helpers or Helpers(), onsets)
        if len(view.ensembles) > 1:
            # Once is enough: the line below may name the same key.
            named = helpers is not None and not (found and found[0].help is Help.ENSEMBLES)
            healths = tuple((label(each, view), each.quorum) for each in view.ensembles)
            lines.append(Healths(ensembles=healths, shown=label(ensemble, view), keys=named))
        if found:
            lines += trouble_lines(*found, keys=helpers is not None, room=self.content_size.width)
        self.show(*lines)
