"""The rules that, over new connections, the voters that stay up can elect a leader and a member can rejoin it."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.peer_paths import PathKind, PathResult, PathStatus, PeerPath, list_failures, list_up_voters
from zktui.core.zookeeper.quorum import resolve_voter_view
from zktui.core.zookeeper.quorum_verifier import is_quorum
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, ServerMode
from zktui.safety.gates.quorum_rule import list_remaining_members
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.addresses import is_service_missing
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.paths import has_new_address, list_paths
from zktui.util.structs import replace
from zktui.util.text import format_count, join_names

PEER_CONNECTIONS_CODE = "peer-connections"
BROKEN_PATH_CODE = "broken-path"
"""A code of its own, so that accepting one member's risk does not also accept the loss of the quorum."""
MAX_NAMED_PAIRS = 2


class _UnreachableLeader(NamedTuple):
    pod: Pod
    failures: Sequence[PeerPath]


def find_link_stop(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, moved: Collection[str] = ()
) -> Finding | None:
    """Return the stop if the paths rule out a restart of this pod. The `moved` pods (UIDs) count as linked to all."""
    config = snapshot.get_config(ensemble)
    if config is None:
        return None
    snapshot = _fail_names_without_service(snapshot, ensemble)
    unlinked = _find_unlinked_voters(snapshot, ensemble, config, pod, moved)
    unreachable = _find_unreachable_leader(snapshot, ensemble, config, pod, moved)
    if unreachable is None:
        return unlinked

    leader, failures = unreachable
    outlook = f"{pod.name} could not rejoin {ensemble.namespace}/{ensemble.name}, whose leader no follower reaches"
    stop = _build_finding(FindingLevel.STOP, snapshot, outlook, failures)
    is_name_lost = failures[0].kind is PathKind.NAME
    if is_name_lost or _find_unlinked_voters(snapshot, ensemble, config, leader, moved=()):
        return unlinked or stop

    command = command_hints.format_restart(leader.namespace, leader.name)
    remedy = f"Unless a NetworkPolicy or firewall blocks that port, restart the leader first: {command}"
    return replace(stop, remedy=remedy, command=command)


def _fail_names_without_service(snapshot: ClusterSnapshot, ensemble: Ensemble) -> ClusterSnapshot:
    """Count each name under a missing Service as failed, even if it was not looked up or a cache still has it."""
    orphans = {pod.key: pod for pod in snapshot.get_member_pods(ensemble) if is_service_missing(snapshot, pod)}
    results = dict(snapshot.paths)
    for path in list_paths(snapshot, ensemble):
        target = orphans.get(path.target.pod)
        if target is not None and path.kind is PathKind.NAME and path.uses_pod_name(target):
            results[path] = PathResult(PathStatus.FAILED, missing_service=target.subdomain)
    return replace(snapshot, paths=results)


def _find_unreachable_leader(
    snapshot: ClusterSnapshot, ensemble: Ensemble, config: EnsembleConfig, pod: Pod, moved: Collection[str]
) -> _UnreachableLeader | None:
    """Find a leader that stays, and whose election port nobody reaches. A server learns who leads only through it."""
    staying = list_up_voters(list_remaining_members(snapshot, ensemble, pod), config)
    leader = next((voter for voter in staying if voter.role is ServerMode.LEADER), None)
    if leader is None or leader.pod.uid in moved:
        return None
    if not is_quorum(resolve_voter_view(leader, config), {voter.myid or 0 for voter in staying}):
        return None  # The quorum rule decides on an outage.

    paths = [path for path in list_paths(snapshot, ensemble) if path.target.pod == leader.pod.key]
    tried = [path for path in paths if path.kind is PathKind.ELECTION and path in snapshot.paths]
    if any(snapshot.paths[path].status is PathStatus.OPEN for path in tried):
        return None
    # If only the member's own path fails, its node may be broken, which is a reason to drain it.
    if all(path.source.pod == pod.key for path in list_failures(tried, snapshot.paths)):
        return None
    return _UnreachableLeader(leader.pod, list_failures(paths, snapshot.paths))


def _find_unlinked_voters(
    snapshot: ClusterSnapshot, ensemble: Ensemble, config: EnsembleConfig, pod: Pod, moved: Collection[str]
) -> Finding | None:
    """Return the stop if, without this pod, a voter is linked to too few others for a quorum.

    A linked majority is not enough, because one badly linked voter can keep it from electing. Voters that are too few
    even with all their links are left to the quorum rule.
    """
    staying = list_up_voters(list_remaining_members(snapshot, ensemble, pod), config)
    judged = {voter.pod.uid for voter in staying}.difference(moved)
    failures = list_failures(list_paths(snapshot, ensemble), snapshot.paths)
    broken = [path for path in failures if path.is_needed and {path.source.pod.uid, path.target.pod.uid} <= judged]

    ids = {voter.myid or 0 for voter in staying}
    decisive: list[PeerPath] = []
    for voter in staying:
        view = resolve_voter_view(voter, config)
        own = [path for path in broken if voter.myid in (path.source.myid, path.target.myid)]
        unlinked = {end.myid for path in own for end in (path.source, path.target)} - {voter.myid}
        if is_quorum(view, ids) and not is_quorum(view, ids - unlinked):
            decisive += own
    if not decisive:
        return None

    outlook = f"{ensemble.namespace}/{ensemble.name} may not form a quorum again without {pod.name}"
    return _build_finding(FindingLevel.STOP, snapshot, outlook, [path for path in broken if path in decisive])


def find_link_warning(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Finding | None:
    """Return the warning about any failed path. The quorum survives it, but the stopped member may not rejoin."""
    snapshot = _fail_names_without_service(snapshot, ensemble)
    failures = list_failures(list_paths(snapshot, ensemble), snapshot.paths)
    if not failures:
        return None
    name = f"{ensemble.namespace}/{ensemble.name}"
    outlook = f"Not all voters of {name} can reach each other, so a restarted member may not rejoin"
    return replace(_build_finding(FindingLevel.WARN, snapshot, outlook, failures), code=BROKEN_PATH_CODE)


def explain_dns_lag(snapshot: ClusterSnapshot, ensemble: Ensemble, stop: Finding) -> Finding:
    """Return the stop, with DNS caches as its likely cause if only paths to new pods fail."""
    pods = snapshot.get_member_pods(ensemble)
    if any(is_service_missing(snapshot, pod) for pod in pods):
        return stop

    targets = {path.target.pod for path in list_failures(list_paths(snapshot, ensemble), snapshot.paths)}
    unreached = [pod for pod in pods if pod.key in targets]
    if not unreached or not all(has_new_address(snapshot, pod) for pod in unreached):
        return stop

    names = join_names(pod.name for pod in unreached)
    text = f"{stop.text}. DNS caches may not have the new address of {names} yet"
    return Finding(stop.level, text, "Wait until the DNS caches expire", stop.code)


def _build_finding(
    level: FindingLevel, snapshot: ClusterSnapshot, outlook: str, failures: Sequence[PeerPath]
) -> Finding:
    """Name the first failure of each pair of voters, because one cause usually fails several of its paths."""
    if service := snapshot.paths[failures[0]].missing_service:
        text = f"{outlook}: the headless Service {service} does not exist"
        return Finding(level, text, "Restore the Service", PEER_CONNECTIONS_CODE)

    pairs: dict[frozenset[int], PeerPath] = {}
    for path in failures:
        pairs.setdefault(frozenset((path.source.myid, path.target.myid)), path)

    named = [_describe_failure(snapshot, path) for path in pairs.values()][:MAX_NAMED_PAIRS]
    rest = f" (and {format_count(len(pairs) - len(named), 'more pair')})" if len(pairs) > len(named) else ""
    if retry_error := snapshot.paths[failures[0]].retry_error:
        rest += f". The test could not be repeated ({retry_error})"
    remedy = "Check the NetworkPolicies and firewalls between the members"
    if failures[0].kind is PathKind.NAME:
        remedy = "Check the members' Services and the cluster's DNS"
    return Finding(level, f"{outlook}: {'; '.join(named)}{rest}", remedy, PEER_CONNECTIONS_CODE)


def _describe_failure(snapshot: ClusterSnapshot, path: PeerPath) -> str:
    source = path.source.pod
    reason = snapshot.paths[path].reason
    if path.kind is PathKind.NAME:
        suffix = f" ({reason})" if reason == "timed out" else ""
        return f"{source.name} cannot resolve {path.host}{suffix}"
    target = path.target.pod
    name = target.name if target.namespace == source.namespace else f"{target.namespace}/{target.name}"
    return f"{source.name} cannot connect to {name} on {path.kind} port {path.port} ({reason})"
