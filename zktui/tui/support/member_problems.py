"""Which members of an ensemble do not serve, and what keeps each of them from it.

Since when something is wrong: noted at its first sight, so that what is said of it stands still.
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
from zktui.core.zookeeper.separate_data import describe_separate_data
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.util.text import format_count, format_time, join_names

"""Told last: they do it because of what is told before."""


class Help(enum.Enum):
    """A key of the main screen, and what it opens."""

    MAINTENANCE = ("m", "maintenance")
    UNFINISHED = ("u", "unfinished run")
    ENSEMBLES = ("e", "ensembles")
    NODES = ("n", "nodes")
    LOGS = ("2", "logs")


class Missing(Struct, frozen=True):
    """A member that does not serve. `one` and `many` say why, of it alone and of several."""

    name: str
    one: str
    many: str
    help: Help = Help.LOGS
    node: str = ""
    """The node of which that is said, where the member itself is not to blame."""
    looks: bool = False
    """It looks for a leader: named after those that may be why."""


def missing(
    ensemble: EnsembleView, view: ClusterView, taken: Collection[str] = (), left: Collection[str] = ()
) -> tuple[Missing, ...]:
    """Members that are out, and voters without a pod.

    `taken` are the names of those that the run under way has out; `left`, of those that an unfinished run has moved.
    """
    found: list[Missing] = []
    for name, member in seats(ensemble):
        if member is not None and member.report.mode.is_serving:
            continue
        if name in taken:
            found.append(Missing(name, "is out for maintenance", "are out for maintenance", Help.MAINTENANCE))
        elif name in left:
            words = "out by an unfinished run"
            found.append(Missing(name, f"is {words}", f"are {words}", Help.UNFINISHED))
        else:
            found.append(_why(name, member, view))
    return tuple(found)


def seats(ensemble: EnsembleView) -> Iterator[tuple[str, Member | None]]:
    """Every member by its pod's name, the newest of one name; then the voters that have no pod anywhere."""
    members = {member.pod.name: member for member in ensemble.members}
    yield from members.items()
    elsewhere = {each.server.myid for each in ensemble.remote_voters}
    for server in find_voters_without_pod(ensemble.members, ensemble.config):
        if server.myid in elsewhere:
            continue
        yield server.host.partition(".")[0], None


def _why(name: str, member: Member | None, view: ClusterView) -> Missing:
    if member is None:
        return Missing(name, "has no pod", "have no pods", Help.NODES)
    pod = member.pod
    if not pod.node:
        return Missing(name, "waits for a node", "wait for a node", Help.NODES)
    node = view.get_node(pod.node)
    if node is not None and not node.ready:
        return Missing(name, "is not ready", "are not ready", Help.NODES, node.name)
    if not _runs(pod):
        return Missing(name, f"does not run: {pod.status}", f"do not run: {pod.status}")
    match member.role:
        case ServerMode.LOOKING:
            return Missing(name, "is looking for a leader", "are looking for a leader", looks=True)
        case ServerMode.READ_ONLY:
            return Missing(name, "is read-only", "are read-only")
        case ServerMode.UNKNOWN:
            return Missing(name, "can't be asked", "can't be asked")
        case _:
            return Missing(name, "is silent", "are silent")


def _runs(pod: Pod) -> bool:
    return pod.status == "Running"


def told(out: Sequence[Missing], members: int) -> str:
    """Who is out and why, in one phrase: `zk-0 and zk-2 are silent, zk-1 waits for a node`."""
    if members > 1 and len(out) == members and len({each.many for each in out}) == 1 and not out[0].node:
        return f"all {format_count(members, 'member')} {out[0].many}"
    phrases: list[str] = []
    ordered = sorted(out, key=lambda each: (each.looks, each.many))
    for _, group in groupby(ordered, key=lambda each: each.many):
        alike = {each.node or each.name: each for each in group}
        first = next(iter(alike.values()))
        phrases.append(f"{join_names(alike)} {first.one if len(alike) == 1 else first.many}")
    return ", ".join(phrases)


LONG = 20 * 3600.0
"""Seconds after which a time of day alone would be taken for today's."""
COUNTS = ("counts",)
"""With an ensemble's key: its members count different voters."""
SEPARATE_DATA = "separate data"
"""With an ensemble's key, the subject for standalone members that hold separate data."""


class Onset(Struct, frozen=True):
    """When a subject was last well, or was first seen."""

    at: float
    """Monotonic seconds."""
    wall: float
    exact: bool
    """False when it was wrong already when it was first looked at."""

    def told(self, now: float) -> str:
        """`14:03:12`, with the date once that is a day ago. `now` is wall time."""
        old = now - self.wall > LONG
        when = time.strftime("%d %b %H:%M", time.localtime(self.wall)) if old else format_time(self.wall)
        return when if self.exact else f"before {when}"


class Onsets:
    """The onset of whatever is not well in the newest view.

    Subjects are ensembles by their key, members by that and their pod's name, and sources by their kind.
    """

    def __init__(self) -> None:
        self._known: dict[Hashable, Onset | None] = {}

    def see(self, view: ClusterView) -> None:
        """Look at a view. What is in it no more is forgotten."""
        before, self._known = self._known, {}

        def note(subject: Hashable, well: bool, last_word: float | None = None) -> None:
            onset = before.get(subject)
            if not well and onset is None:
                at = view.at if last_word is None else last_word
                onset = Onset(at, view.timestamp - (view.at - at), subject in before or last_word is not None)
            self._known[subject] = None if well else onset

        for kind, fresh in view.sources.items():
            note(
                kind,
                fresh.state is SourceState.LIVE,
                fresh.last_seen_at if fresh.last_seen_at > float("-inf") else None,
            )
        for ensemble in view.ensembles:
            note(ensemble.key, ensemble.quorum.health is QuorumHealth.QUORUM)
            note((ensemble.key, COUNTS), not ensemble.voter_conflicts)
            note((ensemble.key, SEPARATE_DATA), not describe_separate_data(ensemble.members))
            for name, member in seats(ensemble):
                note((ensemble.key, name), member is not None and member.report.mode.is_serving)

    def of(self, subject: Hashable) -> Onset | None:
        """Since when it is not well; None while it is."""
        return self._known.get(subject)
