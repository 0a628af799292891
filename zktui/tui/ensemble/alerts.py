"""Builds the banner's alerts, worst first. Each has a message, a start time and a suggested key."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.diagnosis.quorum_loss import QuorumAdvice, advise_on_quorum_loss
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.standalone import describe_separate_data, describe_separate_servers
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.run import Run
from zktui.tui.ensemble.alarm import list_voters_taken_down
from zktui.tui.ensemble.other_runs import OtherRun
from zktui.tui.support.member_problems import (
    CROWDED_NODE,
    SEPARATE_DATA,
    VOTER_MISMATCH,
    FirstSeen,
    FirstSeenTracker,
    KeySuggestion,
    MemberProblem,
    describe_problems,
    find_member_problems,
)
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


class Alert(Struct, frozen=True):
    """A problem to show in the banner. It began at the latest start among its `subjects`."""

    message: str
    subjects: tuple[Hashable, ...]
    critical: bool = True
    suggestion: KeySuggestion | None = None
    show_in_full: bool = False
    """Whether the message must not be truncated. An auth plugin's error may end with where to log in again."""


class RunActivity(Struct, frozen=True):
    """The runs that may have taken members down: the one in progress here, unfinished ones, and those of others."""

    run: Run | None = None
    in_unfinished_run: Collection[str] = ()
    other_runs: Sequence[OtherRun] = ()


class DatedAlert(NamedTuple):
    alert: Alert
    since: str
    """The formatted time at which the problem began."""


def find_worst_alert(
    view: ClusterView, displayed: EnsembleView, activity: RunActivity, first_seen: FirstSeenTracker
) -> DatedAlert | None:
    """Return the worst alert that is critical or has lasted long enough, with its start time, or None."""
    for alert in iter_alerts(view, displayed, activity):
        start = _find_latest_start(alert.subjects, first_seen)
        if start is None:
            continue
        if alert.critical or view.at - start.at >= MINOR_ALERT_DELAY:
            return DatedAlert(alert, start.format(view.timestamp))
    return None


def find_advice(
    view: ClusterView, displayed: EnsembleView, first_seen: FirstSeenTracker, causes: Mapping[str, str] | None = None
) -> QuorumAdvice | None:
    """Return the advice for a lost quorum, unless the loss began so recently that it may be an ordinary election."""
    start = first_seen.get(displayed.key)
    if start is None or (start.exact and view.at - start.at < MINOR_ALERT_DELAY):
        return None
    return advise_on_quorum_loss(displayed, view, causes)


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


def iter_alerts(view: ClusterView, displayed: EnsembleView, activity: RunActivity) -> Iterator[Alert]:
    """Yield all alerts, worst first. Within each kind, the displayed ensemble comes before the others."""
    others = [ensemble for ensemble in view.ensembles if ensemble.key != displayed.key]
    yield from _iter_quorum_alerts(view, displayed, others, activity)
    yield from _iter_source_alerts(view)

    ensembles = (displayed, *others)
    yield from _iter_separate_data_alerts(view, displayed, ensembles)
    yield from _iter_unknown_quorum_alerts(view, displayed, ensembles)
    yield from _iter_member_alerts(view, displayed, ensembles, activity)
    yield from _iter_voter_conflict_alerts(view, displayed, ensembles)
    yield from _iter_crowded_node_alerts(view, displayed, ensembles)


def _iter_separate_data_alerts(
    view: ClusterView, displayed: EnsembleView, ensembles: Sequence[EnsembleView]
) -> Iterator[Alert]:
    for ensemble in ensembles:
        if warning := describe_separate_data(ensemble.members):
            prefix = "" if ensemble is displayed else f"{format_ensemble_name(ensemble, view)}: "
            suggestion = KeySuggestion.LOGS if ensemble is displayed else KeySuggestion.ENSEMBLES
            yield Alert(prefix + warning, ((ensemble.key, SEPARATE_DATA),), suggestion=suggestion)


def _iter_unknown_quorum_alerts(
    view: ClusterView, displayed: EnsembleView, ensembles: Sequence[EnsembleView]
) -> Iterator[Alert]:
    for ensemble in ensembles:
        if ensemble.quorum.health is not QuorumHealth.UNKNOWN or describe_separate_servers(ensemble.members):
            continue

        if ensemble is displayed:
            message = "Quorum unknown"
            suggestion = KeySuggestion.LOGS
        else:
            message = f"Quorum of {format_ensemble_name(ensemble, view)} unknown"
            suggestion = KeySuggestion.ENSEMBLES
        if ensemble.quorum.reason:
            message += f": {ensemble.quorum.reason}"
        yield Alert(message, (ensemble.key,), critical=False, suggestion=suggestion)


def _iter_member_alerts(
    view: ClusterView, displayed: EnsembleView, ensembles: Sequence[EnsembleView], activity: RunActivity
) -> Iterator[Alert]:
    """Yield an alert for each ensemble that has a quorum, but also members that are not serving."""
    for ensemble in ensembles:
        if ensemble.quorum.health is not QuorumHealth.QUORUM:
            continue
        problems = _find_problems(ensemble, view, activity)
        if not problems:
            continue

        message = describe_problems(problems, len(ensemble.members))
        if ensemble is displayed:
            suggestion = _choose_suggestion(problems)
        else:
            message += f" ({format_ensemble_name(ensemble, view)}: {ensemble.quorum.describe()})"
            suggestion = KeySuggestion.ENSEMBLES
        subjects = tuple((ensemble.key, problem.name) for problem in problems)
        yield Alert(message, subjects, critical=False, suggestion=suggestion)


def _iter_voter_conflict_alerts(
    view: ClusterView, displayed: EnsembleView, ensembles: Sequence[EnsembleView]
) -> Iterator[Alert]:
    for ensemble in ensembles:
        if ensemble.voter_conflicts:
            name = format_ensemble_name(ensemble, view)
            message = f"Members of {name} have different voter lists: {'; '.join(ensemble.voter_conflicts)}"
            suggestion = KeySuggestion.MAINTENANCE if ensemble is displayed else KeySuggestion.ENSEMBLES
            yield Alert(message, ((ensemble.key, VOTER_MISMATCH),), critical=False, suggestion=suggestion)


def _iter_crowded_node_alerts(
    view: ClusterView, displayed: EnsembleView, ensembles: Sequence[EnsembleView]
) -> Iterator[Alert]:
    for ensemble in ensembles:
        for crowded in ensemble.crowded_nodes:
            prefix = "" if ensemble is displayed else f"{format_ensemble_name(ensemble, view)}: "
            suggestion = KeySuggestion.NODES if ensemble is displayed else KeySuggestion.ENSEMBLES
            # The consequence comes first, because a narrow screen cuts the end.
            message = f"Losing {crowded.node} loses quorum: it has {len(crowded.pods)} of {crowded.voters} voters"
            yield Alert(prefix + message, ((ensemble.key, CROWDED_NODE),), critical=False, suggestion=suggestion)


def format_ensemble_name(ensemble_view: EnsembleView, view: ClusterView) -> str:
    """Return the ensemble's name, with its namespace if the view has ensembles in several namespaces."""
    multi_namespace = len({other.ensemble.namespace for other in view.ensembles}) > 1
    return (
        f"{ensemble_view.ensemble.namespace}/{ensemble_view.ensemble.name}"
        if multi_namespace
        else ensemble_view.ensemble.name
    )


def _iter_quorum_alerts(
    view: ClusterView, displayed: EnsembleView, others: Sequence[EnsembleView], activity: RunActivity
) -> Iterator[Alert]:
    def describe_loss(ensemble: EnsembleView, problems: Sequence[MemberProblem]) -> str:
        reasons = [describe_problems(problems, len(ensemble.members))] if problems else []
        if not problems or (ensemble.quorum.voters and ensemble.quorum.has_enough_voters):
            reasons = [ensemble.quorum.reason, *reasons]  # the members that are down do not explain the loss
        subject = "No quorum" if ensemble is displayed else f"{format_ensemble_name(ensemble, view)} has no quorum"
        return f"{subject}: {', '.join(reasons)}"

    if displayed.quorum.health is QuorumHealth.NO_QUORUM:
        problems = _find_problems(displayed, view, activity)
        yield Alert(describe_loss(displayed, problems), (displayed.key,), suggestion=_choose_suggestion(problems))

    lost = [ensemble for ensemble in others if ensemble.quorum.health is QuorumHealth.NO_QUORUM]
    if len(lost) == 1:
        yield Alert(
            describe_loss(lost[0], _find_problems(lost[0], view, activity)),
            (lost[0].key,),
            suggestion=KeySuggestion.ENSEMBLES,
        )
    elif lost:
        names = join_names(format_ensemble_name(ensemble, view) for ensemble in lost)
        yield Alert(
            f"{names} have no quorum", tuple(ensemble.key for ensemble in lost), suggestion=KeySuggestion.ENSEMBLES
        )


def _find_stale_sources(view: ClusterView) -> tuple[tuple[SourceKind, ...], bool]:
    """Return the API server's stale sources, and whether it is unavailable altogether."""
    states = {kind: view.sources[kind].state for kind in API_SOURCES if kind in view.sources}
    stale = tuple(kind for kind, state in states.items() if state is SourceState.STALE)
    is_unavailable = bool(stale) and SourceState.LIVE not in states.values()
    return stale, is_unavailable


def _iter_source_alerts(view: ClusterView) -> Iterator[Alert]:
    """Yield alerts for the API server, for its individual lists, and for the connection to the members."""
    stale, unavailable = _find_stale_sources(view)
    error = view.sources[stale[0]].error if stale else ""
    if unavailable:
        yield Alert(f"Cannot read from the API server. Pod and node data is stale: {error}", stale, show_in_full=True)
    elif stale:
        message = f"Cannot refresh {join_names(kind.label for kind in stale)}: {error}"
        yield Alert(message, stale, critical=False, show_in_full=True)

    member_source = view.sources.get(SourceKind.MEMBERS)
    if member_source is not None and member_source.state is SourceState.STALE:
        yield Alert(
            f"Cannot query any member: {member_source.error}", (SourceKind.MEMBERS,), critical=False, show_in_full=True
        )


def _find_problems(ensemble: EnsembleView, view: ClusterView, activity: RunActivity) -> tuple[MemberProblem, ...]:
    run = activity.run
    in_maintenance: set[str] = set()
    if run is not None and not run.status.has_ended:
        in_maintenance = {pod.key.name for pod in list_voters_taken_down(run, ensemble.key)}

    in_other_run: set[str] = set()
    for other in activity.other_runs:
        in_other_run |= {name for namespace, name in other.members_down if namespace == ensemble.key.namespace}
    return find_member_problems(
        ensemble, view, in_maintenance, in_unfinished_run=activity.in_unfinished_run, in_other_run=in_other_run
    )


def _choose_suggestion(problems: Sequence[MemberProblem]) -> KeySuggestion:
    """Suggest the run that has taken members down, or else the nodes if pods cannot run, or else the logs."""
    suggestions = {problem.suggestion for problem in problems}
    preferred = (KeySuggestion.MAINTENANCE, KeySuggestion.OTHER_RUN, KeySuggestion.UNFINISHED, KeySuggestion.NODES)
    return next((key for key in preferred if key in suggestions), KeySuggestion.LOGS)
