"""Carries the comparison of the members' data from one snapshot to the next.

The members are compared once at the start, and again whenever a server that has started since is in sync.
"""

from collections.abc import Mapping

from zktui.core.interfaces import Clock, MemberClient
from zktui.core.zookeeper.data_comparison import (
    DataComparison,
    DataVerdict,
    begin_comparison,
    identify_servers,
    list_comparable,
)
from zktui.core.zookeeper.quorum import is_caught_up
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Member
from zktui.readers.health.data_reader import DataReader
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, gather_by_key
from zktui.safety.snapshot.scope import SnapshotScope

SLICE_SECONDS = 2.5
"""How long the comparisons may delay one snapshot. That is enough for three at equal zxids."""

Comparisons = Mapping[EnsembleKey, DataComparison]


async def advance_comparisons(
    members: MemberClient, clock: Clock, scope: SnapshotScope, previous: ClusterSnapshot
) -> Comparisons:
    """Continue the open comparisons of the previous snapshot. For the others, this makes no request."""
    advances = {
        ensemble.key: DataReader(members, clock, ensemble).advance(
            comparison, previous.get_member_pods(ensemble), SLICE_SECONDS
        )
        for ensemble in scope.ensembles
        if (comparison := previous.comparisons.get(ensemble.key)) is not None and comparison.is_open
    }
    return {**previous.comparisons, **await gather_by_key(advances)}


def begin_due_comparisons(scope: SnapshotScope, snapshot: ClusterSnapshot, known: Comparisons) -> Comparisons:
    comparisons = dict(known)
    for ensemble in scope.ensembles:
        in_sync = _list_in_sync(scope, snapshot, ensemble)
        if not _is_due(known.get(ensemble.key), ensemble, in_sync):
            continue
        if comparison := begin_comparison(ensemble, in_sync, snapshot.at):
            comparisons[ensemble.key] = comparison
    return comparisons


def _list_in_sync(scope: SnapshotScope, snapshot: ClusterSnapshot, ensemble: Ensemble) -> list[Member]:
    """Return the members whose stabilization period has begun. One that still lags could not be compared."""
    leader = snapshot.find_leader(ensemble)

    def is_in_sync(member: Member) -> bool:
        uid = member.pod.uid
        if uid in scope.caught_up:
            return True
        if leader is None:
            return False
        return uid == leader.pod.uid or is_caught_up(member.report, leader, synced_read=uid in snapshot.synced)

    return list(filter(is_in_sync, list_comparable(snapshot.list_members(ensemble))))


def _is_due(last: DataComparison | None, ensemble: Ensemble, in_sync: list[Member]) -> bool:
    if last is None or not identify_servers(ensemble, in_sync) <= last.servers:
        return True
    has_lost_reference = all(member.pod.name != last.reference for member in in_sync)
    return has_lost_reference and last.verdict is DataVerdict.UNDECIDED
