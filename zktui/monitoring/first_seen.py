"""Records when each problem was first observed, so that the displayed start time stays stable."""

import time
from collections.abc import Hashable

from msgspec import Struct

from zktui.core.cache.view import ClusterView, SourceState
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.diagnosis.problem import Problem
from zktui.core.diagnosis.rules.clients import SLOWNESS_CODES
from zktui.core.diagnosis.rules.members import ABSENCE_CODES
from zktui.core.diagnosis.rules.quorum_loss import QUORUM_CODES
from zktui.core.zookeeper.types import EnsembleKey
from zktui.util.text import format_time

SHOW_DATE_AFTER = 20 * 3600.0
"""The age in seconds after which a time without a date would be mistaken for today's."""
DISCOVERY_SECONDS = 10.0
"""A problem that appears this soon after its ensemble may be older, because the reads that show it take a while."""


def identify_problem(key: EnsembleKey, problem: Problem) -> Hashable:
    """Return the subject under which a problem is tracked. An outage keeps its start time while its form changes."""
    if problem.code in QUORUM_CODES:
        return key
    if problem.code in ABSENCE_CODES:
        return key, problem.subject
    if problem.code in SLOWNESS_CODES:  # Slow requests take the place of their cause.
        return key, problem.subject, SLOWNESS_CODES
    return key, problem.subject, problem.code


class FirstSeen(Struct, frozen=True):
    """The time at which a subject's problem began, or was first observed."""

    at: float
    """Monotonic seconds."""
    timestamp: float
    exact: bool
    """False if the problem already existed when the subject was first observed."""

    def format(self, now: float) -> str:
        """Format the time as `14:03:12`, or with its date once it is 20 hours old. `now` is wall-clock time."""
        if now - self.timestamp > SHOW_DATE_AFTER:
            text = time.strftime("%d %b %H:%M", time.localtime(self.timestamp))
        else:
            text = format_time(self.timestamp)
        return text if self.exact else f"before {text}"


class FirstSeenTracker:
    """Tracks when each problem in the newest view began.

    A subject is a result of `identify_problem`, or the kind of a source.
    """

    def __init__(self) -> None:
        self._first_seen: dict[Hashable, FirstSeen | None] = {}
        self._watched_since: dict[EnsembleKey, float] = {}

    def update(self, view: ClusterView, diagnosis: Diagnosis) -> None:
        """Record the problems in a view, and forget the subjects that it no longer contains."""
        previous = self._first_seen
        self._first_seen = {}

        def record(subject: Hashable, *, healthy: bool, last_seen: float | None = None) -> None:
            start = previous.get(subject)
            if not healthy and start is None:
                at = view.at if last_seen is None else last_seen
                is_exact = subject in previous or last_seen is not None
                start = FirstSeen(at, timestamp=view.timestamp - (view.at - at), exact=is_exact)
            self._first_seen[subject] = None if healthy else start

        for kind, freshness in view.sources.items():
            last_seen = freshness.last_seen_at if freshness.last_seen_at > float("-inf") else None
            record(kind, healthy=freshness.state is SourceState.LIVE, last_seen=last_seen)

        self._watched_since = {key: self._watched_since.get(key, view.at) for key in diagnosis}
        for ensemble in view.ensembles:
            record(ensemble.key, healthy=True)
            for member in ensemble.members:
                record((ensemble.key, member.pod.name), healthy=True)

            is_discovered = view.at - self._watched_since[ensemble.key] >= DISCOVERY_SECONDS
            for problem in diagnosis[ensemble.key]:
                subject = identify_problem(ensemble.key, problem)
                record(subject, healthy=False, last_seen=view.at if is_discovered else None)

    def get(self, subject: Hashable) -> FirstSeen | None:
        """Return when the subject's problem was first seen, or None if it has no problem."""
        return self._first_seen.get(subject)
