"""The banner, which shows the context, the quorum, the PDBs, any run in progress, and the worst alerts."""

import enum

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.diagnosis.facts import Maintenance
from zktui.core.interfaces import ClusterContext
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import DisruptionBudget
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.maintenance.model.run import Run
from zktui.monitoring.first_seen import FirstSeenTracker
from zktui.monitoring.run_activity import RunActivity
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.ensemble.alert_lines import build_alert_lines, build_key_part
from zktui.tui.ensemble.alerts import KeySuggestion, date_alerts, format_ensemble_name, iter_alerts
from zktui.tui.ensemble.health_bar import HealthLine, format_voter_count, get_health_mark
from zktui.tui.ensemble.pdb import budgets_unknown_reason, build_allowed_part, build_tolerance_span
from zktui.tui.support import timezone
from zktui.tui.support.app_access import get_app, get_context_names, get_short_names
from zktui.tui.support.run_attention import describe_work
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.status_line import StatusBar, StatusLine, StatusPart, chain_parts
from zktui.util.short_names import COMPACT_WIDTH, ShortNames

MAX_OTHER_RUNS = 2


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


def build_other_run_line(run: Maintenance) -> StatusLine:
    """Build the line for a run that is in progress in another terminal."""
    sign = "‖" if run.is_paused else "▸"
    message = Span(f"{sign} {run.describe_progress()}", Tone.WAITING)
    return StatusLine((StatusPart((message,), truncatable=True),), (build_key_part(KeySuggestion.OTHER_RUN),))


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
    the health of each ensemble, if there are several, and the worst alerts, with the next step for the first.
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
        diagnosis: Diagnosis,
    ) -> None:
        """Update the banner from a view and its diagnosis, with which `first_seen` must already have been updated.

        Pass None for `activity` where the main screen's keys do not work, so that no key is suggested.
        """
        has_keys = activity is not None
        activity = activity or RunActivity()
        location = build_location_parts(context, ensemble, read_only, get_context_names(self))
        location += build_run_parts(activity.run, len(activity.others.unfinished_runs))
        location += (build_zone_part(view),)
        if ensemble is None:
            self.show(StatusLine(location))
            return

        lines = _build_summary_lines(view, ensemble, location, get_short_names(self), tabbed=tabbed)
        lines += [build_other_run_line(other) for other in activity.others.active_runs[:MAX_OTHER_RUNS]]

        alerts = date_alerts(iter_alerts(view, ensemble, activity, diagnosis), view, first_seen)
        if len(view.ensembles) > 1:
            alert_shows_key = bool(alerts) and alerts[0].alert.suggestion is KeySuggestion.ENSEMBLES
            lines.append(_build_health_line(view, ensemble, show_key=has_keys and not alert_shows_key))
        screen_size = get_app(self).size
        # On a new screen, the banner is painted before it has a size.
        width = self.content_size.width or screen_size.width - self.styles.gutter.width
        lines += build_alert_lines(
            alerts,
            width=width,
            screen_height=screen_size.height,
            names=get_short_names(self),
            show_keys=has_keys,
        )
        self.show(*lines)
