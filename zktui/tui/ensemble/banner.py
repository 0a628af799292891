"""The banner, which shows the context, the quorum, the PDBs, any run in progress, and the worst alert."""

from __future__ import annotations

import enum
from collections.abc import Sequence
from textwrap import wrap
from typing import TYPE_CHECKING

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.diagnosis.quorum_loss import QuorumAdvice
from zktui.core.interfaces import ClusterContext
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import DisruptionBudget
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.maintenance.model.run import Run, RunStatus
from zktui.tui.ensemble.alerts import (
    Alert,
    DatedAlert,
    RunActivity,
    find_advice,
    find_worst_alert,
    format_ensemble_name,
)
from zktui.tui.ensemble.health_bar import HealthLine, format_voter_count, get_health_mark
from zktui.tui.ensemble.other_runs import OtherRun
from zktui.tui.ensemble.pdb import budgets_unknown_reason, build_allowed_part, build_tolerance_span
from zktui.tui.support import timezone
from zktui.tui.support.app_access import get_context_names, get_short_names
from zktui.tui.support.member_problems import FirstSeenTracker, KeySuggestion
from zktui.tui.support.run_attention import describe_work
from zktui.tui.support.text import Span, elide_middle, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.status_line import PART_GAP, StatusBar, StatusLine, StatusPart, chain_parts
from zktui.util.short_names import COMPACT_WIDTH, ShortNames
from zktui.util.structs import replace
from zktui.util.text import summarize_names

if TYPE_CHECKING:
    from zktui.core.diagnosis.absences import AbsenceCause

MAX_OTHER_RUNS = 2
MAX_ALERT_LINES = 8
MAX_ADVICE_LINES = 3
"""The most lines for one sentence of the advice on a lost quorum."""
MIN_MESSAGE_WIDTH = 48
"""The cells that an alert's message gets before its start time is shown."""
MIN_WRAP_WIDTH = 20
"""The minimum width in cells at which an alert is wrapped rather than truncated."""


class Drop(enum.IntEnum):
    """What the banner gives up for space, the highest value first. The context and the quorum state always stay."""

    LAST_RESORT = enum.auto()
    BUDGET = enum.auto()
    ENSEMBLE = enum.auto()
    LEADER = enum.auto()
    NAMESPACE = enum.auto()
    PROGRAM = enum.auto()
    LEADER_PREFIX = enum.auto()
    TIME_ZONE = enum.auto()
    DEMO = enum.auto()
    CONTEXT_PREFIX = enum.auto()
    BUDGET_NAME = enum.auto()
    BUDGET_COUNTS = enum.auto()
    EPOCH = enum.auto()


def build_location_parts(
    context: ClusterContext, ensemble_view: EnsembleView | None, read_only: bool, contexts: ShortNames
) -> tuple[StatusPart, ...]:
    """Build the parts for the program name, context, namespace and ensemble, and the demo and read-only labels."""
    path = (ensemble_view.ensemble.namespace, ensemble_view.ensemble.name) if ensemble_view else ()

    def build_part(context_width: int, rest: tuple[str, ...], priority: int) -> StatusPart:
        spans = [Span("zktui  ", Tone.KEY)] if priority >= Drop.PROGRAM else []
        spans.append(Span(contexts.shorten(context.name, context_width), Tone.STRONG))
        for name in rest:
            spans += [Span(" / ", Tone.DIM), Span(name)]
        return StatusPart(tuple(spans), priority)

    parts = [
        chain_parts(
            build_part(2 * len(context.name), path, Drop.CONTEXT_PREFIX),
            build_part(24, path, Drop.PROGRAM),
            build_part(24, path, Drop.NAMESPACE),
            build_part(24, path[1:], Drop.ENSEMBLE),
            build_part(24, (), Drop.LAST_RESORT),
            build_part(COMPACT_WIDTH, (), 0),
        )
    ]
    if context.demo:
        parts.append(StatusPart((Span("demo", Tone.DIM),), Drop.DEMO))
    if read_only:
        abbreviated = StatusPart((Span("RO", Tone.WAITING),))
        parts.append(StatusPart((Span("READ-ONLY", Tone.WAITING),), Drop.LAST_RESORT, fallback=abbreviated))
    return tuple(parts)


def build_zone_part(view: ClusterView) -> StatusPart:
    return StatusPart((Span(timezone.get_zone_abbreviation(view.timestamp), Tone.DIM),), Drop.TIME_ZONE)


def build_quorum_parts(quorum: QuorumStatus, names: ShortNames) -> tuple[StatusPart, ...]:
    sign, tone = get_health_mark(quorum)
    labels = {
        QuorumHealth.QUORUM: "quorum",
        QuorumHealth.NO_QUORUM: "NO QUORUM",
        QuorumHealth.UNKNOWN: "quorum unknown",
    }
    parts = [StatusPart((Span(f"{sign} {labels[quorum.health]}{format_voter_count(quorum)}", tone),))]

    if quorum.leader:
        short = StatusPart((Span(f"★ {names.shorten(quorum.leader)}", Tone.LEADER),), Drop.LEADER)
        parts.append(StatusPart((Span(f"★ {quorum.leader}", Tone.LEADER),), Drop.LEADER_PREFIX, fallback=short))
    if quorum.epoch is not None:
        parts.append(StatusPart((Span(f"epoch {quorum.epoch}", Tone.DIM),), Drop.EPOCH))
    return tuple(parts)


def build_budget_parts(budget: DisruptionBudget, stale: bool, *, detailed: bool) -> tuple[StatusPart, ...]:
    """Build the parts for one PDB. The tabbed layout has a line for them, so `detailed` drops the counts last."""
    allowed = build_allowed_part(budget, stale, Drop.BUDGET_NAME)
    counts = (Span(f"({budget.current_healthy} healthy, minimum {budget.desired_healthy})", Tone.DIM),)
    if detailed:
        return allowed, StatusPart(counts, Drop.LAST_RESORT)
    return allowed, StatusPart(counts, Drop.BUDGET_COUNTS)


def build_budget_summary(view: ClusterView, ensemble: EnsembleView, *, detailed: bool) -> tuple[StatusPart, ...]:
    """Build the parts for the first two PDBs that cover the ensemble, or a warning if none is known."""
    if not ensemble.budgets:
        if budgets_unknown_reason(view):
            warning = Span("? PDB unknown", Tone.WAITING)
        else:
            warning = Span("⚠ no PDB", Tone.BLOCKED)
        return (StatusPart((warning,), Drop.BUDGET),)

    stale = SourceKind.BUDGETS in view.list_stale_sources()
    parts: list[StatusPart] = []
    for budget in ensemble.budgets[:2]:
        parts += build_budget_parts(budget, stale, detailed=detailed)
    return tuple(parts)


def build_alert_line(alert: Alert, since: str, *, show_keys: bool) -> StatusLine:
    """Build a line with the alert's message, its start time and its suggested key."""
    sign, tone = ("✗", Tone.BLOCKED) if alert.critical else ("▲", Tone.WAITING)
    message_part = StatusPart((Span(f"{sign} {alert.message}", tone),), truncatable=True)
    right = [StatusPart((Span(f"since {since}", Tone.DIM),))]
    if show_keys and alert.suggestion is not None:
        key, description = alert.suggestion.value
        right.append(StatusPart((Span(key, Tone.KEY), Span(f" {description}"))))
    return StatusLine((message_part,), tuple(right))


def build_alert_lines(alert: Alert, since: str, *, show_keys: bool, width: int) -> list[StatusLine]:
    """Build one line for the alert, or up to `MAX_ALERT_LINES` if it must be shown in full."""
    line = build_alert_line(alert, since, show_keys=show_keys)
    (message_part,) = line.left
    available = width - sum(part.width + PART_GAP for part in line.right)
    if not alert.show_in_full:
        has_room_for_time = available >= min(message_part.width, MIN_MESSAGE_WIDTH)
        return [line] if has_room_for_time else [replace(line, right=line.right[1:])]
    if message_part.width <= available or available < MIN_WRAP_WIDTH:
        return [line]

    (message,) = message_part.spans
    text = sanitize(message.text)
    tone = message.tone
    first = wrap(text, available, break_on_hyphens=False)[0]  # keep flags and names in one piece
    rest = wrap(
        text[len(first) :].lstrip(),
        width,
        initial_indent="  ",
        subsequent_indent="  ",
        max_lines=MAX_ALERT_LINES - 1,
        placeholder="…",
        break_on_hyphens=False,
    )
    lines = [StatusLine((StatusPart((Span(chunk, tone),), truncatable=True),)) for chunk in rest]
    return [StatusLine((StatusPart((Span(first, tone),), truncatable=True),), line.right), *lines]


def build_advice_lines(advice: QuorumAdvice, width: int, names: ShortNames) -> list[StatusLine]:
    """Wrap the advice below its alert. A sentence that needs more than one line gets short names."""
    lines: list[StatusLine] = []
    width = max(MIN_WRAP_WIDTH, width - 2)
    for sentence, tone in zip(advice.sentences, (Tone.PLAIN, Tone.STRONG, Tone.WAITING), strict=False):
        (text,) = names.fit([sanitize(sentence)], width, can_wrap=True)
        chunks = wrap(text, width, max_lines=MAX_ADVICE_LINES, placeholder="…", break_on_hyphens=False)
        lines += [StatusLine((StatusPart((Span(f"  {chunk}", tone),)),)) for chunk in chunks]
    return lines


def build_quote_lines(
    causes: Sequence[AbsenceCause], advice: QuorumAdvice | None, width: int, names: ShortNames
) -> list[StatusLine]:
    """Quote the log of one member that is down. One that has failed comes before one that only has no leader."""
    quoted = [(entry.absence, entry.quote) for entry in causes if entry.quote is not None]
    if advice is not None and advice.to_restore:
        quoted = [(absence, quote) for absence, quote in quoted if absence.name in advice.down]
    if not quoted:
        return []

    absence, quote = min(quoted, key=lambda pair: pair[0].is_electing)
    spans = [Span(f"  {names.shorten(absence.name)}, {quote.label}:", Tone.DIM)]
    spans += [Span(elide_middle(f"  > {line}", width)) for line in quote.short_lines]
    # The advice on a lost quorum already takes much of a small screen.
    if quote.advice and advice is None:
        chunks = wrap(f"{quote.advice}.", max(MIN_WRAP_WIDTH, width - 2), break_on_hyphens=False)
        spans += [Span(f"  {chunk}", Tone.STRONG) for chunk in chunks]
    return [StatusLine((StatusPart((span,), truncatable=True),)) for span in spans]


def build_run_parts(run: Run | None, unfinished_count: int = 0) -> tuple[StatusPart, ...]:
    """Build the part for a run that is in progress or unfinished, with the key that opens it."""
    if run is None or run.status.has_ended or run.status is RunStatus.READY:
        if not unfinished_count:
            return ()
        label = "unfinished run" if unfinished_count == 1 else f"{unfinished_count} unfinished runs"
        return (_build_run_part(Span(f"⚠ {label}", Tone.BLOCKED), "⚠ run", "u"),)

    position = f"{run.current + 1}/{len(run.nodes)}"
    span = _build_run_state_span(run, f"maintenance {position}")
    sign = span.text[0]
    return (_build_run_part(span, f"{sign} run {position}", "m"),)


def _build_run_state_span(run: Run, label: str) -> Span:
    if run.blocked_gates:
        return Span(f"✗ {label} blocked", Tone.BLOCKED)
    if run.status is RunStatus.PAUSED or run.pausing:
        return Span(f"‖ {label} paused", Tone.WAITING)
    if run.node is None:
        return Span(f"▸ {label}", Tone.WAITING)

    work = run.node.active_work
    if work is None:
        return Span(f"▸ {label} {run.node.step}", Tone.WAITING)
    text = f"{label} {describe_work(work, run.plan.options)}"
    return Span(f"✗ {text}", Tone.BLOCKED) if work.problem else Span(f"▸ {text}", Tone.WAITING)


def _build_run_part(span: Span, short_text: str, key: str) -> StatusPart:
    short = StatusPart((Span(short_text, span.tone), Span(f" {key}", Tone.KEY)))
    return StatusPart((span, Span(f" {key}", Tone.KEY)), Drop.LAST_RESORT, fallback=short)


def build_other_run_line(run: OtherRun) -> StatusLine:
    """Build the line for a run that is in progress in another terminal."""
    sign = "‖" if run.is_paused else "▸"
    place = f" of {run.node}" if run.node else ""
    state = f": {run.state}" if run.state else ""
    message = Span(f"{sign} Maintenance{place} by {run.owner}{state}", Tone.WAITING)
    key, description = KeySuggestion.OTHER_RUN.value
    key_part = StatusPart((Span(key, Tone.KEY), Span(f" {description}")))
    return StatusLine((StatusPart((message,), truncatable=True),), (key_part,))


def _build_summary_lines(
    view: ClusterView, ensemble: EnsembleView, location: tuple[StatusPart, ...], names: ShortNames, *, tabbed: bool
) -> list[StatusLine]:
    """Build the line with the location, the quorum and the PDBs. The tabbed layout has the PDBs on a second line."""
    quorum = build_quorum_parts(ensemble.quorum, names)
    budgets = build_budget_summary(view, ensemble, detailed=tabbed)
    if not tabbed:
        return [StatusLine(location, (*quorum, *budgets))]

    has_quorum = ensemble.quorum.health is QuorumHealth.QUORUM  # otherwise the alert explains the state
    tolerance = (StatusPart((build_tolerance_span(ensemble),)),) if has_quorum else ()
    return [StatusLine(location, quorum), StatusLine(budgets, tolerance)]


def _build_health_line(view: ClusterView, displayed: EnsembleView, *, show_key: bool) -> HealthLine:
    healths = tuple((format_ensemble_name(ensemble, view), ensemble.quorum) for ensemble in view.ensembles)
    return HealthLine(ensembles=healths, selected=format_ensemble_name(displayed, view), show_key=show_key)


class Banner(StatusBar):
    """Shows the location, the quorum and the PDBs at the top of a screen.

    They take one line, or two in the tabbed layout, where the panes with the details may be hidden. Further lines show
    the health of each ensemble, if there are several, and the worst alert, with advice if the quorum is lost.
    """

    DEFAULT_CSS = """
    Banner { background: $panel; }
    """

    def paint(
        self,
        view: ClusterView,
        ensemble: EnsembleView | None,
        context: ClusterContext,
        activity: RunActivity | None,
        first_seen: FirstSeenTracker,
        *,
        read_only: bool,
        tabbed: bool,
        unfinished_count: int = 0,
        causes: Sequence[AbsenceCause] = (),
    ) -> None:
        """Update the banner from a view, with which `first_seen` must already have been updated.

        Pass None for `activity` where the main screen's keys do not work, so that no key is suggested. `causes`
        holds the reasons why members are down.
        """
        run = activity.run if activity is not None else None
        location = build_location_parts(context, ensemble, read_only, get_context_names(self))
        location += build_run_parts(run, unfinished_count)
        location += (build_zone_part(view),)
        if ensemble is None:
            self.show(StatusLine(location))
            return

        lines = _build_summary_lines(view, ensemble, location, get_short_names(self), tabbed=tabbed)
        if activity is not None:
            lines += [build_other_run_line(other) for other in activity.other_runs[:MAX_OTHER_RUNS]]

        has_keys = activity is not None
        worst = find_worst_alert(view, ensemble, activity or RunActivity(), first_seen)
        if len(view.ensembles) > 1:
            alert_shows_key = worst is not None and worst.alert.suggestion is KeySuggestion.ENSEMBLES
            lines.append(_build_health_line(view, ensemble, show_key=has_keys and not alert_shows_key))
        if worst is not None:
            event_causes = {entry.absence.name: entry.cause for entry in causes if entry.quote is None}
            advice = find_advice(view, ensemble, first_seen, event_causes)
            lines += self._build_problem_lines(worst, advice, causes, has_keys=has_keys)
        self.show(*lines)

    def _build_problem_lines(
        self, worst: DatedAlert, advice: QuorumAdvice | None, causes: Sequence[AbsenceCause], *, has_keys: bool
    ) -> list[StatusLine]:
        """Build the alert, followed by the advice and a quote from the log of a member that is down."""
        alert = worst.alert
        if advice is not None and advice.to_restore:  # the advice gives the reasons
            verb = "are" if len(advice.down) > 1 else "is"
            alert = replace(alert, message=f"No quorum: {summarize_names(sorted(advice.down), 2)} {verb} down")

        width = self.content_size.width
        names = get_short_names(self)
        # The line of another terminal's run already shows its key.
        show_keys = has_keys and alert.suggestion is not KeySuggestion.OTHER_RUN
        lines = build_alert_lines(alert, worst.since, show_keys=show_keys, width=width)
        if advice is not None:
            lines += build_advice_lines(advice, width, names)
        lines += build_quote_lines(causes, advice, width, names)
        return lines
