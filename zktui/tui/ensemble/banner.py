"""The banner, which shows the context, the quorum, the PDBs, any run in progress, and the worst alert."""

from __future__ import annotations

from textwrap import wrap

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.deltas import SourceKind
from zktui.core.interfaces import ClusterContext
from zktui.core.kube.objects import DisruptionBudget
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.maintenance.model.run import Run, RunStatus
from zktui.tui.ensemble.alerts import Alert, RunActivity, find_worst_alert, format_ensemble_name
from zktui.tui.ensemble.health_bar import HealthLine, format_voter_count, get_health_mark
from zktui.tui.ensemble.pdb import budgets_unknown_reason, build_allowed_span, build_tolerance_span
from zktui.tui.support import timezone
from zktui.tui.support.member_problems import FirstSeenTracker, KeySuggestion
from zktui.tui.support.run_attention import describe_work
from zktui.tui.support.text import Span, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.status_line import PART_GAP, StatusBar, StatusLine, StatusPart

MAX_ALERT_LINES = 8
MIN_WRAP_WIDTH = 20
"""The minimum width in cells at which an alert is wrapped rather than truncated."""


def build_location_parts(
    context: ClusterContext, ensemble: EnsembleView | None, read_only: bool
) -> tuple[StatusPart, ...]:
    """Build the parts for the program name, context, namespace and ensemble, and the demo and read-only labels."""
    names = (context.context, ensemble.ensemble.namespace, ensemble.ensemble.name) if ensemble else (context.context,)
    spans = [Span("zktui  ", Tone.KEY)]
    for i, name in enumerate(names):
        spans += [Span(" / ", Tone.DIM)] if i else []
        spans.append(Span(name, Tone.STRONG if i == len(names) - 1 else Tone.PLAIN))
    # A context name can be long, such as a cloud's full resource path. It is truncated so that the quorum is not.
    parts = [StatusPart(tuple(spans), truncatable=True)]
    if context.demo:
        parts.append(StatusPart((Span("rehearsal", Tone.DIM),), 6))
    if read_only:
        parts.append(StatusPart((Span("READ-ONLY", Tone.WAITING),)))
    return tuple(parts)


def build_quorum_parts(quorum: QuorumStatus) -> tuple[StatusPart, ...]:
    sign, tone = get_health_mark(quorum)
    labels = {
        QuorumHealth.QUORUM: "quorum",
        QuorumHealth.NO_QUORUM: "NO QUORUM",
        QuorumHealth.UNKNOWN: "quorum not known",
    }
    parts = [StatusPart((Span(f"{sign} {labels[quorum.health]}{format_voter_count(quorum)}", tone),))]
    if quorum.leader:
        parts.append(StatusPart((Span(f"★ {quorum.leader}", Tone.LEADER),), 1))
    if quorum.epoch is not None:
        parts.append(StatusPart((Span(f"epoch {quorum.epoch}", Tone.DIM),), 4))
    return tuple(parts)


def build_budget_parts(budget: DisruptionBudget, stale: bool, *, detailed: bool) -> tuple[StatusPart, ...]:
    """Build the parts for one PDB. The tabbed layout shows its counts only here, so `detailed` never drops them."""
    allowed_part = StatusPart((Span(budget.name), Span(" allows ", Tone.DIM), build_allowed_span(budget, stale)))
    if detailed:
        counts = f"current {budget.current_healthy}  desired {budget.desired_healthy}  expected {budget.expected_pods}"
        return (allowed_part, StatusPart((Span(counts, Tone.DIM),)))
    return (
        allowed_part,
        StatusPart((Span(f"({budget.current_healthy} healthy, {budget.desired_healthy} needed)", Tone.DIM),), 3),
    )


def build_budget_summary(view: ClusterView, ensemble: EnsembleView, *, detailed: bool) -> tuple[StatusPart, ...]:
    """Build the parts for the first two PDBs that cover the ensemble, or a warning if none is known."""
    stale = SourceKind.BUDGETS in view.list_stale_sources()
    if ensemble.budgets:
        return tuple(
            part for budget in ensemble.budgets[:2] for part in build_budget_parts(budget, stale, detailed=detailed)
        )
    if budgets_unknown_reason(view):
        return (StatusPart((Span("? budget not known", Tone.WAITING),)),)
    return (StatusPart((Span("⚠ no budget", Tone.BLOCKED),)),)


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
    if not alert.show_in_full or message_part.width <= available or available < MIN_WRAP_WIDTH:
        return [line]
    ((text, tone),) = ((sanitize(span.text), span.tone) for span in message_part.spans)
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


def build_run_parts(run: Run | None, unfinished_count: int = 0) -> tuple[StatusPart, ...]:
    """Build the part for a run that is in progress or unfinished, with the key that opens it."""
    if run is None or run.status.has_ended or run.status is RunStatus.READY:
        if not unfinished_count:
            return ()
        label = "unfinished run" if unfinished_count == 1 else f"{unfinished_count} unfinished runs"
        return (StatusPart((Span(f"⚠ {label}", Tone.BLOCKED), Span(" u", Tone.KEY))),)
    position = f"maintenance {run.current + 1}/{len(run.nodes)}"
    step = f" {run.node.step}" if run.node is not None else ""
    work = run.node.active_work if run.node is not None else None
    if run.blocked_gates:
        span = Span(f"✗ {position} blocked", Tone.BLOCKED)
    elif run.status is RunStatus.PAUSED or run.pausing:
        span = Span(f"‖ {position} paused", Tone.WAITING)
    elif work is not None:
        sign, tone = ("✗", Tone.BLOCKED) if work.problem else ("▸", Tone.WAITING)
        span = Span(f"{sign} {position} {describe_work(work, run.plan.options)}", tone)
    else:
        span = Span(f"▸ {position}{step}", Tone.WAITING)
    return (StatusPart((span, Span(" m", Tone.KEY))),)


class Banner(StatusBar):
    """Shows the location, the quorum and the PDBs at the top of a screen.

    They take one line, or two in the tabbed layout, where the panes with the details may be hidden. Further lines show
    the health of each ensemble, if there are several, and the worst alert, if there is one.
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
    ) -> None:
        """Update the banner from a view, with which `first_seen` must already have been updated.

        Pass None for `activity` where the main screen's keys do not work, so that no key is suggested.
        """
        run = activity.run if activity is not None else None
        location = (*build_location_parts(context, ensemble, read_only), *build_run_parts(run, unfinished_count))
        location += (StatusPart((Span(timezone.get_zone_abbreviation(view.timestamp), Tone.DIM),), 2),)
        if ensemble is None:
            self.show(StatusLine(location))
            return
        quorum = build_quorum_parts(ensemble.quorum)
        budgets = build_budget_summary(view, ensemble, detailed=tabbed)
        lines = [StatusLine(location, quorum if tabbed else (*quorum, *budgets))]
        if tabbed:
            lines.append(StatusLine(budgets, (StatusPart((build_tolerance_span(ensemble.quorum),), 1),)))
        worst = find_worst_alert(view, ensemble, activity or RunActivity(), first_seen)
        if len(view.ensembles) > 1:
            # Do not show the key twice: the alert below may suggest it too.
            show_key = activity is not None and not (worst and worst[0].suggestion is KeySuggestion.ENSEMBLES)
            healths = tuple((format_ensemble_name(other, view), other.quorum) for other in view.ensembles)
            lines.append(
                HealthLine(ensembles=healths, selected=format_ensemble_name(ensemble, view), show_key=show_key)
            )
        if worst:
            lines += build_alert_lines(*worst, show_keys=activity is not None, width=self.content_size.width)
        self.show(*lines)
