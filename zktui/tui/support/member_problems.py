"""Finds the members of an ensemble that are not serving, the reason for each, and when each problem began.

A problem's start time is recorded when it is first observed, so that the displayed text stays stable.
"""

from __future__ import annotations

import enum
import time
from collections.abc import Collection, Hashable, Iterator, Sequence
from itertools import groupby

from msgspec import Struct

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth, find_voters_without_pod
from zktui.core.zookeeper.standalone import describe_separate_data
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.util.text import format_count, format_time, join_names


class KeySuggestion(enum.Enum):
    """A key of the main screen to suggest to the user, with the name of what it opens."""

    MAINTENANCE = ("m", "maintenance")
    UNFINISHED = ("u", "unfinished run")
    OTHER_RUN = ("u", "show run")
    ENSEMBLES = ("e", "ensembles")
    NODES = ("n", "nodes")
    LOGS = ("2", "logs")


class MemberProblem(Struct, frozen=True):
    """A member that is not serving. `singular` and `plural` give the reason, worded for one member and for several."""

    name: str
    singular: str
    plural: str
    suggestion: KeySuggestion = KeySuggestion.LOGS
    node: str = ""
    """The node that the reason refers to, if the fault is the node's rather than the member's."""
    looking: bool = False
    """Whether the member is looking for a leader. Such members are listed after those that may be the cause."""


def find_member_problems(
    ensemble: EnsembleView,
    view: ClusterView,
    in_maintenance: Collection[str] = (),
    in_unfinished_run: Collection[str] = (),
    in_other_run: Collection[str] = (),
) -> tuple[MemberProblem, ...]:
    """Return a problem for each member that is not serving and each voter that has no pod.

    `in_maintenance` names the members that the current run has taken down, `in_unfinished_run` the members that an
    unfinished run has moved, and `in_other_run` the members that a run in another terminal has taken down.
    """
    problems: list[MemberProblem] = []
    for name, member in iter_member_slots(ensemble):
        if member is not None and member.report.mode.is_serving:
            continue
        if name in in_maintenance or name in in_other_run:
            suggestion = KeySuggestion.MAINTENANCE if name in in_maintenance else KeySuggestion.OTHER_RUN
            problems.append(MemberProblem(name, "is down for maintenance", "are down for maintenance", suggestion))
        elif name in in_unfinished_run:
            singular = "was evicted by an unfinished run and has not rejoined"
            plural = "were evicted by an unfinished run and have not rejoined"
            problems.append(MemberProblem(name, singular, plural, KeySuggestion.UNFINISHED))
        else:
            problems.append(_diagnose_member(name, member, view))
    return tuple(problems)


def iter_member_slots(ensemble: EnsembleView) -> Iterator[tuple[str, Member | None]]:
    """Yield the newest member for each pod name, and then each voter that has no pod anywhere, with None."""
    members = {member.pod.name: member for member in ensemble.members}
    yield from members.items()
    remote_ids = {voter.server.myid for voter in ensemble.remote_voters}
    for server in find_voters_without_pod(ensemble.members, ensemble.config):
        if server.myid in remote_ids:
            continue
        yield server.host.partition(".")[0], None


def _diagnose_member(name: str, member: Member | None, view: ClusterView) -> MemberProblem:
    if member is None:
        return MemberProblem(name, "has no pod", "have no pods", KeySuggestion.NODES)
    pod = member.pod
    if not pod.node:
        return MemberProblem(name, "is Pending", "are Pending", KeySuggestion.NODES)
    node = view.get_node(pod.node)
    if node is not None and not node.ready:
        return MemberProblem(name, "is NotReady", "are NotReady", KeySuggestion.NODES, node=node.name)

    if not _is_running(pod):
        return MemberProblem(name, f"is down ({pod.status})", f"are down ({pod.status})")
    match member.role:
        case ServerMode.LOOKING:
            return MemberProblem(name, "is looking for a leader", "are looking for a leader", looking=True)
        case ServerMode.READ_ONLY:
            return MemberProblem(name, "is read-only", "are read-only")
        case ServerMode.UNKNOWN:
            return MemberProblem(name, "cannot be queried", "cannot be queried")
        case _:
            return MemberProblem(name, "is unreachable", "are unreachable")


def _is_running(pod: Pod) -> bool:
    return pod.status == "Running"


def describe_problems(problems: Sequence[MemberProblem], member_count: int) -> str:
    """Describe the problems in one phrase, such as `zk-0 and zk-2 are unreachable, zk-1 is Pending`."""
    affects_all = member_count > 1 and len(problems) == member_count
    has_one_reason = len({problem.plural for problem in problems}) == 1
    if affects_all and has_one_reason and not problems[0].node:
        return f"all {format_count(member_count, 'member')} {problems[0].plural}"

    phrases: list[str] = []
    ordered = sorted(problems, key=lambda problem: (problem.looking, problem.plural))
    for _, group in groupby(ordered, key=lambda problem: problem.plural):
        by_subject = {problem.node or problem.name: problem for problem in group}
        first = next(iter(by_subject.values()))
        reason = first.singular if len(by_subject) == 1 else first.plural
        phrases.append(f"{join_names(by_subject)} {reason}")
    return ", ".join(phrases)


SHOW_DATE_AFTER = 20 * 3600.0
"""The age in seconds after which a time without a date would be mistaken for today's."""
VOTER_MISMATCH = ("voter mismatch",)
"""With an ensemble's key, the subject for members that have different voter lists."""
CROWDED_NODE = "crowded node"
"""With an ensemble's key, the subject for a node whose failure would lose quorum."""
SEPARATE_DATA = "separate data"
"""With an ensemble's key, the subject for standalone members that hold separate data."""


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

    A subject is an ensemble's key, that key paired with a member's pod name, or the kind of a source.
    """

    def __init__(self) -> None:
        self._first_seen: dict[Hashable, FirstSeen | None] = {}

    def update(self, view: ClusterView) -> None:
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

        for ensemble in view.ensembles:
            record(ensemble.key, healthy=ensemble.quorum.health is QuorumHealth.QUORUM)
            record((ensemble.key, VOTER_MISMATCH), healthy=not ensemble.voter_conflicts)
            record((ensemble.key, CROWDED_NODE), healthy=not ensemble.crowded_nodes)
            record((ensemble.key, SEPARATE_DATA), healthy=not describe_separate_data(ensemble.members))
            for name, member in iter_member_slots(ensemble):
                record((ensemble.key, name), healthy=member is not None and member.report.mode.is_serving)

    def get(self, subject: Hashable) -> FirstSeen | None:
        """Return when the subject's problem was first seen, or None if it has no problem."""
        return self._first_seen.get(subject)
