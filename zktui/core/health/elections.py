"""Finds the elections that no restart explains, from the roles that the members report.

An election is unexplained if the old leader and enough of its followers for a quorum serve again afterwards, in the
same containers. No restart or eviction can then have cost the quorum. Failed attempts raise the epoch too, but nobody
serves in them, so they do not count.
"""

from collections.abc import Collection

from msgspec import Struct, field

from zktui.core.cache.view import EnsembleView
from zktui.core.health.history import HISTORY_SECONDS
from zktui.core.zookeeper.data_comparison import ServerStart, identify_servers
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode

_VOTER_ROLES = (ServerMode.LEADER, ServerMode.FOLLOWER)


def is_unexplained(view: EnsembleView, old_leader: str, survivors: Collection[str]) -> bool:
    """Judge an election by the voters that served before it, and have lived through it."""
    return old_leader in survivors and len(survivors) >= max(view.quorum.majority, 2)


class _Term(Struct):
    epoch: int
    leader: str
    servers: frozenset[ServerStart]
    """The voters that served when the term was last seen."""
    has_planned_end: bool = False


class _Election(Struct):
    timestamp: float
    ended_term: _Term
    survivors: set[str] = field(default_factory=set[str])
    is_unexplained: bool = False


class ElectionWatch:
    """Follows one ensemble's terms. It needs no log, and so works at every log level."""

    def __init__(self) -> None:
        self._term: _Term | None = None
        self._elections: list[_Election] = []

    def list_unexplained(self) -> list[float]:
        return [election.timestamp for election in self._elections if election.is_unexplained]

    def observe(self, view: EnsembleView, timestamp: float, *, is_moving_member: bool) -> None:
        """Take the ensemble's current state, and whether a run or a rollout has taken one of its members down."""
        self._elections = [election for election in self._elections if timestamp - election.timestamp < HISTORY_SECONDS]
        quorum = view.quorum
        if quorum.health is QuorumHealth.QUORUM and quorum.epoch is not None:
            self._observe_term(view, _Term(quorum.epoch, quorum.leader, _identify_voters(view)), timestamp)
        if is_moving_member and self._term is not None:
            self._term.has_planned_end = True

    def _observe_term(self, view: EnsembleView, term: _Term, timestamp: float) -> None:
        previous = self._term
        if previous is not None and term.epoch < previous.epoch and term.servers & previous.servers:
            return  # A leader that was frozen has not noticed yet that it was replaced.
        if previous is not None and term.epoch > previous.epoch and not previous.has_planned_end:
            self._elections.append(_Election(timestamp, previous))
        self._term = term

        for election in self._elections:
            ended = election.ended_term
            election.survivors.update(server.pod_name for server in ended.servers & term.servers)
            election.is_unexplained = is_unexplained(view, ended.leader, election.survivors)


def _identify_voters(view: EnsembleView) -> frozenset[ServerStart]:
    voters = (member for member in view.members if member.role in _VOTER_ROLES and not member.pod.is_terminating)
    return identify_servers(view.ensemble, voters)
