"""Keeps the results of the election paths current, with as few connections as possible."""

import asyncio
from collections.abc import Collection, Iterable, Sequence

from zktui.core.inspection.member_storage import NO_EXEC_REASON
from zktui.core.interfaces import Clock, MemberClient
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.peer_paths import (
    PathKind,
    PathResult,
    PathStatus,
    PathTrial,
    PeerPath,
    iter_paths,
    keep_failures,
    list_up_voters,
)
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace

PATH_MAX_AGE = 30.0
"""The seconds until a connection is repeated. Each one leaves a warning in the log of the server that accepts it."""
NEW_ADDRESS_WINDOW = 60.0
"""The seconds after a pod's creation in which DNS caches may not have its address yet."""
NEW_ADDRESS_RETRY_INTERVAL = 5.0
"""The seconds until a failed path to such a pod is tried again."""


def has_new_address(snapshot: ClusterSnapshot, pod: Pod) -> bool:
    return snapshot.timestamp - (pod.created_at or 0.0) < NEW_ADDRESS_WINDOW


def list_paths(snapshot: ClusterSnapshot, ensemble: Ensemble, draining: Sequence[str] = ()) -> list[PeerPath]:
    """Return the paths among the voters that are up.

    Of a voter that is alone on a `draining` node, only the paths to the leader's election port decide anything.
    """
    config = snapshot.get_config(ensemble)
    if config is None:
        return []
    voters = list_up_voters(snapshot.list_members(ensemble), config)
    paths = list(iter_paths(voters, config))
    leaving = [voter.pod.key for voter in voters if voter.pod.node in draining]
    if len(leaving) != 1:
        return paths

    leaders = [voter.pod.key for voter in voters if voter.role is ServerMode.LEADER]

    def is_decisive(path: PeerPath) -> bool:
        if path.source.pod in leaving:
            return path.kind is PathKind.ELECTION and path.target.pod in leaders
        return path.target.pod not in leaving

    return list(filter(is_decisive, paths))


def list_known_names(snapshot: ClusterSnapshot, ensemble: Ensemble) -> list[PeerPath]:
    """Return the lookups that were tried before among the members that still run. This needs no configuration."""
    running = {(pod.key, pod.restarts) for pod in snapshot.get_member_pods(ensemble) if not pod.is_terminating}

    def has_running_ends(path: PeerPath) -> bool:
        return all((end.pod, end.restarts) in running for end in (path.source, path.target))

    return [path for path in snapshot.paths if path.kind is PathKind.NAME and has_running_ends(path)]


def list_due(
    snapshot: ClusterSnapshot, paths: Iterable[PeerPath], now: float, names_since: float | None = None
) -> list[PeerPath]:
    """Return the paths that have no current result. A lookup is also due if it was made before `names_since`."""
    new_pods: set[str] = set()
    for members in snapshot.pods.values():
        new_pods.update(pod.uid for pod in members.value or () if has_new_address(snapshot, pod))

    def is_due(path: PeerPath, result: PathResult | None) -> bool:
        if result is None or now - result.at >= PATH_MAX_AGE:
            return True
        may_be_cached = result.status is PathStatus.FAILED and path.target.pod.uid in new_pods
        if may_be_cached and now - result.at >= NEW_ADDRESS_RETRY_INTERVAL:
            return True
        return path.kind is PathKind.NAME and names_since is not None and result.at < names_since

    denied = {path.source.pod.namespace for path, result in snapshot.paths.items() if result.reason == NO_EXEC_REASON}
    allowed = (path for path in paths if path.source.pod.namespace not in denied)
    return [path for path in allowed if is_due(path, snapshot.paths.get(path))]


def list_due_in_scope(
    scope: SnapshotScope, snapshot: ClusterSnapshot, ensemble: Ensemble, now: float
) -> list[PeerPath]:
    paths = list_paths(snapshot, ensemble, draining=scope.nodes[:1]) if scope.storage_max_age is not None else []
    if not paths and scope.names_since is not None:
        paths = list_known_names(snapshot, ensemble)
    if scope.decides_eviction:
        paths = [path for path in paths if path not in snapshot.paths]
    elif has_expired_path(snapshot, paths, now):
        # Results that expire one after another could keep a run with slow execs from ever having all of them.
        now += PATH_MAX_AGE / 2
    return list_due(snapshot, paths, now, scope.names_since)


def has_expired_path(
    snapshot: ClusterSnapshot, paths: Iterable[PeerPath], now: float, names_since: float | None = None
) -> bool:
    """Return whether the result of one of the paths is too old to decide on, and can be renewed."""
    for path in list_due(snapshot, paths, now, names_since):
        result = snapshot.paths.get(path)
        if result is None:
            continue
        is_early_lookup = path.kind is PathKind.NAME and names_since is not None and result.at < names_since
        if is_early_lookup or now - result.at >= PATH_MAX_AGE:
            return True
    return False


async def try_paths(
    members: MemberClient,
    clock: Clock,
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    paths: Sequence[PeerPath],
    *,
    moving_nodes: Collection[str] | None,
) -> dict[PeerPath, PathResult]:
    """Try the paths from all their sources at the same time. Never raises.

    See `SnapshotScope` for `moving_nodes`.
    """
    pods = snapshot.get_member_pods(ensemble)
    outcomes = await _run_trial(members, ensemble, pods, PathTrial(paths, pods, moving_nodes), snapshot.paths)
    results = keep_failures(snapshot.paths, outcomes)
    was_open = {path for path, result in snapshot.paths.items() if result.was_open or result.status is PathStatus.OPEN}
    return {path: replace(result, at=clock.now(), was_open=path in was_open) for path, result in results.items()}


async def _run_trial(
    members: MemberClient,
    ensemble: Ensemble,
    pods: Sequence[Pod],
    trial: PathTrial,
    other_paths: Iterable[PeerPath] = (),
) -> dict[PeerPath, PathResult]:
    requests = [members.try_paths(ensemble, pod, attempts) for pod in pods if (attempts := trial.list_attempts(pod))]
    outcomes: dict[PeerPath, PathResult] = {}
    for reply in await asyncio.gather(*requests):
        outcomes.update(reply)
    return trial.judge(outcomes, other_paths)


async def mark_dns_lag(
    members: MemberClient, snapshot: ClusterSnapshot, ensemble: Ensemble, *, moving_nodes: Collection[str] | None
) -> dict[PeerPath, PathResult]:
    """Return the snapshot's results, after testing the failed paths to new pods again without the pods' names.

    Only a review needs this. A run waits in either case, and a second timeout would delay its other reads.
    """
    pods = snapshot.get_member_pods(ensemble)
    looked_up = (pod for pod in pods if moving_nodes is not None and pod.node not in moving_nodes)
    new_pods = {pod.key: pod for pod in looked_up if pod.ip and has_new_address(snapshot, pod)}

    def may_be_lag(path: PeerPath) -> bool:
        target = new_pods.get(path.target.pod)
        return target is not None and path.uses_pod_name(target)

    results = dict(snapshot.paths)
    failed = [path for path, result in results.items() if result.status is PathStatus.FAILED and not result.is_dns_lag]
    trial = PathTrial(filter(may_be_lag, failed), pods, moving_nodes=None)
    for path, outcome in (await _run_trial(members, ensemble, pods, trial)).items():
        if outcome.status is PathStatus.OPEN:
            results[path] = replace(results[path], is_dns_lag=True)
    return results


def ignore_dns_lag(snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Count the paths as open that will be so once the DNS caches have expired."""
    lagging = {path: PathResult(PathStatus.OPEN) for path, result in snapshot.paths.items() if result.is_dns_lag}
    return replace(snapshot, paths={**snapshot.paths, **lagging})
