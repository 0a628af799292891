"""Turns the ensembles' problems and the failed watches into the banner's alerts, with a start time and a key."""

import enum
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.diagnosis.problem import Place, Problem, Severity, SubjectKind
from zktui.core.diagnosis.repetitions import drop_repetitions
from zktui.core.diagnosis.rules.quorum_loss import QUORUM_UNKNOWN
from zktui.core.diagnosis.rules.topology import BUDGET_CODES
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode
from zktui.monitoring.first_seen import FirstSeen, FirstSeenTracker, identify_problem
from zktui.monitoring.run_activity import RunActivity
from zktui.util.text import join_names

MINOR_ALERT_DELAY = 3.0
"""The seconds for which a non-critical problem must last, so that a single lost reply does not move any line."""
API_SOURCES = (
    SourceKind.STATEFULSETS,
    SourceKind.PODS,
    SourceKind.NODES,
    SourceKind.BUDGETS,
    SourceKind.CLAIMS,
    SourceKind.VOLUMES,
    SourceKind.OTHER_PODS,
)
"""The sources that come from the API server."""


class KeySuggestion(enum.Enum):
    """A key of the main screen to suggest to the user, with the name of what it opens."""

    MAINTENANCE = ("m", "maintenance")
    UNFINISHED = ("u", "unfinished run")
    OTHER_RUN = ("u", "show run")
    ENSEMBLES = ("e", "ensembles")
    NODES = ("n", "nodes")
    LOGS = ("2", "logs")
    DASHBOARD = ("H", "dashboard")
    PROBLEMS = ("V", "problems")


class Alert(Struct, frozen=True):
    """A line of the banner. It began at the latest start among its `subjects`."""

    message: str
    subjects: tuple[Hashable, ...]
    severity: Severity = Severity.WARNING
    suggestion: KeySuggestion | None = None
    problem: Problem | None = None
    """The problem, if it is one of the displayed ensemble."""
    next_step: str | None = None
    show_in_full: bool = False
    """Whether the message must not be truncated. An auth plugin's error may end with where to log in again."""

    @property
    def has_cause(self) -> bool:
        return self.problem is not None and self.problem.cause is not None


class DatedAlert(NamedTuple):
    alert: Alert
    since: str
    """The formatted time at which the problem began."""
    is_brief: bool
    """Whether it began so recently that it may be an ordinary election, which needs no advice."""


def date_alerts(alerts: Iterable[Alert], view: ClusterView, first_seen: FirstSeenTracker) -> list[DatedAlert]:
    """Return the alerts that are critical, have a known cause, or have lasted long enough."""
    dated: list[DatedAlert] = []
    for alert in alerts:
        start = _find_latest_start(alert.subjects, first_seen)
        if start is None:
            continue
        has_lasted = view.at - start.at >= MINOR_ALERT_DELAY
        if alert.severity is Severity.CRITICAL or alert.has_cause or has_lasted:
            dated.append(DatedAlert(alert, start.format(view.timestamp), is_brief=start.exact and not has_lasted))
    return dated


def describe_logs_stale_since(view: ClusterView, first_seen: FirstSeenTracker) -> str:
    """Return the time since which logs cannot be streamed because the API server is unavailable, or ""."""
    stale, unavailable = _find_stale_sources(view)
    return _format_latest_start(stale, view, first_seen) if unavailable else ""


def describe_znodes_stale_since(view: ClusterView, displayed: EnsembleView, first_seen: FirstSeenTracker) -> str:
    """Return the time since which znodes cannot be read for lack of a quorum or of the API server, or ""."""
    subjects = (displayed.key,) if displayed.quorum.health is QuorumHealth.NO_QUORUM else ()
    return _format_latest_start(subjects, view, first_seen) or describe_logs_stale_since(view, first_seen)


def describe_unresponsive_since(
    view: ClusterView, displayed: EnsembleView | None, first_seen: FirstSeenTracker
) -> Mapping[str, str]:
    """Map each unresponsive member's name to the time since which it has not responded.

    If all members are unresponsive, only the last one has an entry.
    """
    if displayed is None:
        return {}

    unresponsive = [member.pod.name for member in displayed.members if member.role is ServerMode.UNREACHABLE]
    if len(unresponsive) == len(displayed.members) > 1:
        subjects = [(displayed.key, name) for name in unresponsive]
        return {unresponsive[-1]: _format_latest_start(subjects, view, first_seen)}
    return {name: _format_latest_start([(displayed.key, name)], view, first_seen) for name in unresponsive}


def _format_latest_start(subjects: Sequence[Hashable], view: ClusterView, first_seen: FirstSeenTracker) -> str:
    start = _find_latest_start(subjects, first_seen)
    return start.format(view.timestamp) if start is not None else ""


def _find_latest_start(subjects: Sequence[Hashable], first_seen: FirstSeenTracker) -> FirstSeen | None:
    starts = [start for start in map(first_seen.get, subjects) if start is not None]
    return max(starts, key=lambda start: start.at, default=None)


def iter_alerts(
    view: ClusterView, displayed: EnsembleView, activity: RunActivity, diagnosis: Diagnosis
) -> Iterator[Alert]:
    """Yield all alerts, worst first, and those of the displayed ensemble before equally bad ones of the others."""
    _, is_api_unavailable = _find_stale_sources(view)
    is_blind = is_api_unavailable or SourceKind.MEMBERS in view.list_stale_sources()

    alerts: list[Alert] = []
    for ensemble in sorted(view.ensembles, key=lambda ensemble: ensemble.key != displayed.key):
        for problem in drop_repetitions(filter(_needs_alert, diagnosis[ensemble.key])):
            if is_blind and problem.code == QUORUM_UNKNOWN:
                continue  # The alert of the source says why.
            subjects = (identify_problem(ensemble.key, problem),)
            if ensemble.key == displayed.key:
                key = _suggest_key(problem, ensemble, activity)
                alerts.append(Alert(problem.message, subjects, problem.severity, key, problem, problem.next_step))
            else:
                message = f"{format_ensemble_name(ensemble, view)}: {problem.message}"
                key = KeySuggestion.ENSEMBLES
                alerts.append(Alert(message, subjects, problem.severity, key, next_step=problem.next_step))

    alerts.sort(key=lambda alert: alert.severity.rank)
    yield from (alert for alert in alerts if alert.severity is Severity.CRITICAL)
    yield from iter_source_alerts(view)
    yield from (alert for alert in alerts if alert.severity is not Severity.CRITICAL)


def _needs_alert(problem: Problem) -> bool:
    """Return whether the problem gets a line. Runs and PDBs have their own places on the main screen."""
    is_shown_elsewhere = problem.kind is SubjectKind.RUN or problem.code in BUDGET_CODES
    is_symptom = problem.kind is SubjectKind.MEMBER and problem.severity is Severity.INFO
    return not (is_shown_elsewhere or is_symptom)


def _suggest_key(problem: Problem, ensemble: EnsembleView, activity: RunActivity) -> KeySuggestion | None:
    match problem.place:
        case Place.LOGS:
            return KeySuggestion.LOGS
        case Place.DASHBOARD:
            return KeySuggestion.DASHBOARD
        case Place.NODES:
            return KeySuggestion.NODES
        case Place.RUN if (ensemble.key.namespace, problem.subject) in activity.combine().taken_down:
            return KeySuggestion.MAINTENANCE
        case Place.RUN:
            # The line of another terminal's run already shows its key.
            return None if activity.others.active_runs else KeySuggestion.UNFINISHED
        case None:
            return KeySuggestion.PROBLEMS


def format_ensemble_name(ensemble_view: EnsembleView, view: ClusterView) -> str:
    """Return the ensemble's name, with its namespace if the view has ensembles in several namespaces."""
    multi_namespace = len({other.ensemble.namespace for other in view.ensembles}) > 1
    return (
        f"{ensemble_view.ensemble.namespace}/{ensemble_view.ensemble.name}"
        if multi_namespace
        else ensemble_view.ensemble.name
    )


def _find_stale_sources(view: ClusterView) -> tuple[tuple[SourceKind, ...], bool]:
    """Return the API server's stale sources, and whether it is unavailable altogether."""
    states = {kind: view.sources[kind].state for kind in API_SOURCES if kind in view.sources}
    stale = tuple(kind for kind, state in states.items() if state is SourceState.STALE)
    is_unavailable = bool(stale) and SourceState.LIVE not in states.values()
    return stale, is_unavailable


def iter_source_alerts(view: ClusterView) -> Iterator[Alert]:
    """Yield alerts for the API server, for its individual lists, and for the connection to the members."""
    stale, unavailable = _find_stale_sources(view)
    error = view.sources[stale[0]].error if stale else ""
    if unavailable:
        yield Alert(
            f"Cannot read from the API server. Pod and node data is stale: {error}",
            stale,
            Severity.CRITICAL,
            show_in_full=True,
        )
        return
    if stale:
        message = f"Cannot refresh {join_names(kind.label for kind in stale)}: {error}"
        yield Alert(message, stale, show_in_full=True)

    member_source = view.sources.get(SourceKind.MEMBERS)
    if member_source is not None and member_source.state is SourceState.STALE:
        yield Alert(f"Cannot query any member: {member_source.error}", (SourceKind.MEMBERS,), show_in_full=True)
