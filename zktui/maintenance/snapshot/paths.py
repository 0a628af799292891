"""Keeps the results of the election paths current, with as few connections as possible."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence

from zktui.core.interfaces import Clock, MemberClient
from zktui.core.member_storage import NO_EXEC_REASON
from zktui.core.zookeeper.peer_paths import (
    PathKind,
    PathResult,
    PathStatus,
    Peer,
    PeerPath,
    iter_paths,
    list_up_voters,
)
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.snapshot.scope import SnapshotScope
from zktui.util.structs import replace

PATH_MAX_AGE = 30.0
"""The seconds until a connection is repeated. Each one leaves a warning in the log of the server that accepts it."""


def list_paths(snapshot: ClusterSnapshot, ensemble: Ensemble, draining: Sequence[str] = ()) -> list[PeerPath]:
    """Return the paths among the voters that are up, without those of a voter that is alone on a `draining` node.

    Its paths decide nothing, and resolving its name would keep its old address in DNS caches while it moves.
    """
    config = snapshot.get_config(ensemble)
    voters = list_up_voters(snapshot.list_members(ensemble), config)
    staying = [voter for voter in voters if voter.pod.node not in draining]
    return list(iter_paths(staying if len(voters) - len(staying) == 1 else voters, config)) if config else []


def list_known_names(snapshot: ClusterSnapshot, ensemble: Ensemble) -> list[PeerPath]:
    """Return the lookups that were tried before among the members that still run. This needs no configuration."""
    running = {(p.key, p.restarts) for p in snapshot.get_member_pods(ensemble) if not p.is_terminating}
    return [
        path
        for path in snapshot.paths
        if path.kind is PathKind.NAME and all((end.pod, end.restarts) in running for end in (path.source, path.target))
    ]


def list_due(
    snapshot: ClusterSnapshot, paths: Iterable[PeerPath], now: float, names_since: float | None = None
) -> list[PeerPath]:
    """Return the paths that have no current result. A lookup is also due if it was made before `names_since`."""

    def is_due(path: PeerPath, result: PathResult | None) -> bool:
        if result is None or now - result.at >= PATH_MAX_AGE:
            return True
        return path.kind is PathKind.NAME and names_since is not None and result.at < names_since

    denied = {path.source.pod.namespace for path, result in snapshot.paths.items() if result.reason == NO_EXEC_REASON}
    return [p for p in paths if p.source.pod.namespace not in denied and is_due(p, snapshot.paths.get(p))]


def list_due_in_scope(
    scope: SnapshotScope, snapshot: ClusterSnapshot, ensemble: Ensemble, now: float
) -> list[PeerPath]:
    paths = list_paths(snapshot, ensemble, scope.nodes[:1]) if scope.storage_max_age is not None else []
    if not paths and scope.names_since is not None:
        paths = list_known_names(snapshot, ensemble)
    return list_due(snapshot, paths, now, scope.names_since)


async def try_paths(
    members: MemberClient, clock: Clock, snapshot: ClusterSnapshot, ensemble: Ensemble, paths: Sequence[PeerPath]
) -> dict[PeerPath, PathResult]:
    """Try the paths from all their sources at the same time. Never raises."""
    by_source: dict[Peer, list[PeerPath]] = {}
    for path in paths:
        by_source.setdefault(path.source, []).append(path)
    pods = {pod.key: pod for pod in snapshot.get_member_pods(ensemble)}
    replies = await asyncio.gather(*(members.try_paths(ensemble, pods[s.pod], own) for s, own in by_source.items()))
    was_open = {path for path, result in snapshot.paths.items() if result.was_open or result.status is PathStatus.OPEN}
    return {
        path: replace(result, at=clock.now(), was_open=path in was_open)
        for results in replies
        for path, result in results.items()
    }
