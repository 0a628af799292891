"""Accounts for voters that run in another namespace, so that they are not reported as lost."""

from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec import Struct

from zktui.core.discovery.merge_groups import MergedEnsemble, is_same_ensemble, merge_configs
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, assemble_members, evaluate_quorum
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.quorum_verifier import compute_margin
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, MemberReport, Server, VoterView
from zktui.util.structs import replace
from zktui.util.text import join_names


class RemoteVoter(Struct, frozen=True):
    """A voter of this ensemble whose pod runs in another namespace."""

    server: Server
    namespace: str
    member: Member | None = None
    """None if that namespace is not watched."""


def evaluate_with_remote_voters(
    merged: MergedEnsemble, all_ensembles: Sequence[MergedEnsemble], reports: Mapping[str, MemberReport], now: float
) -> tuple[tuple[RemoteVoter, ...], QuorumStatus] | None:
    """Return the ensemble's remote voters and its quorum including them, or None if it has no remote voters."""
    config = merged.config
    if config is None or not _has_remote_voters(merged):
        return None

    parts = [merged, *find_remote_parts(merged, all_ensembles)]
    merged_config = merge_configs([group for part in parts for group in part.owner_groups]) or config
    members = assemble_members([pod for part in parts for pod in part.pods], reports, merged_config)
    remote_voters = _list_remote_voters(merged, config, members)
    if not remote_voters:
        return None

    unseen = {voter.server.myid for voter in remote_voters if voter.member is None}
    quorum = evaluate_quorum(members, merged_config, now)
    return remote_voters, _adjust_for_unseen(quorum, members, merged_config, unseen=unseen, now=now)


def _list_remote_voters(
    merged: MergedEnsemble, config: EnsembleConfig, members: Sequence[Member]
) -> tuple[RemoteVoter, ...]:
    """Return the voters whose host names another namespace, or whose pod was found in one."""
    voters: dict[int, RemoteVoter] = {}
    for server, namespace in _iter_voter_namespaces(config):
        if namespace != merged.ensemble.namespace:
            voters[server.myid] = RemoteVoter(server, namespace)

    local_uids = {pod.uid for pod in merged.pods}
    remote_members = {member.myid: member for member in members if member.pod.uid not in local_uids}
    for server in config.voters:
        member = remote_members.get(server.myid)
        if member is not None:
            voters[server.myid] = RemoteVoter(server, member.pod.namespace, member)
    return tuple(voters.values())


def find_remote_parts(merged: MergedEnsemble, all_ensembles: Iterable[MergedEnsemble]) -> list[MergedEnsemble]:
    """Return the ensembles of other namespaces whose servers are voters of this one."""
    if not _has_remote_voters(merged):
        return []
    namespace = merged.ensemble.namespace
    return [
        other for other in all_ensembles if other.ensemble.namespace != namespace and is_same_ensemble(merged, other)
    ]


def allow_for_unseen_voters(
    quorum: QuorumStatus, ensemble: Ensemble, members: Iterable[Member], config: EnsembleConfig | None, now: float
) -> QuorumStatus:
    """Turn "no quorum" into "unknown" if voters in namespaces that were not read could make up the quorum."""
    if config is None:
        return quorum
    namespaces = {part.namespace for part in ensemble.parts}
    unseen = {server.myid for server, namespace in _iter_voter_namespaces(config) if namespace not in namespaces}
    return _adjust_for_unseen(quorum, members, config, unseen=unseen, now=now)


def _has_remote_voters(merged: MergedEnsemble) -> bool:
    """Return whether a voter's host names another namespace, or there are more voters than replicas."""
    if merged.config is None:
        return False
    if len(merged.config.voters) > merged.ensemble.statefulset.replicas:
        return True
    return any(namespace != merged.ensemble.namespace for _, namespace in _iter_voter_namespaces(merged.config))


def describe_remote_voters(remote_voters: Iterable[RemoteVoter]) -> list[str]:
    """Return messages that describe the remote voters, grouped by namespace."""
    by_namespace: dict[str, list[RemoteVoter]] = {}
    for voter in remote_voters:
        by_namespace.setdefault(voter.namespace, []).append(voter)

    messages: list[str] = []
    for namespace, voters in by_namespace.items():
        unseen = [str(voter.server.myid) for voter in voters if voter.member is None]
        members = [voter.member for voter in voters if voter.member is not None]
        observed = [f"{member.pod.name} (server {member.myid}, {member.role.label})" for member in members]
        location = f"in namespace {namespace}"
        if observed:
            messages.append(f"{join_names(observed)} of this ensemble {_conjugate_run(observed)} {location}")
        if unseen:
            hint = "Use --all-namespaces to query all voters."
            messages.append(f"{_format_servers(unseen)} {_conjugate_run(unseen)} {location}. {hint}")
    return messages


def _iter_voter_namespaces(config: EnsembleConfig) -> Iterable[tuple[Server, str]]:
    """Yield each voter whose host names a namespace, with that namespace."""
    for server in config.voters:
        labels = server.host.lower().split(".")
        if "svc" in labels[2:]:
            yield server, labels[labels.index("svc", 2) - 1]


def _adjust_for_unseen(
    quorum: QuorumStatus, members: Iterable[Member], config: EnsembleConfig, unseen: Collection[int], now: float
) -> QuorumStatus:
    """Turn "no quorum" into "unknown" if the `unseen` voters, which may be serving and leading, could complete it."""
    if not unseen or quorum.health is not QuorumHealth.NO_QUORUM:
        return quorum
    serving = {member.myid for member in members if member.myid is not None and member.report.is_serving(now)}
    if compute_margin(VoterView(config.servers), serving.union(unseen)) < 0:
        return quorum

    ids = [str(myid) for myid in sorted(unseen)]
    problem = QuorumReason(QuorumCause.VOTERS_UNSEEN, servers=f"{_format_servers(ids)} {_conjugate_run(ids)}")
    return replace(quorum, health=QuorumHealth.UNKNOWN, problem=problem)


def _format_servers(ids: Sequence[str]) -> str:
    noun = "servers" if len(ids) > 1 else "server"
    return f"{noun} {join_names(ids)}"


def _conjugate_run(subjects: Sequence[str]) -> str:
    return "run" if len(subjects) > 1 else "runs"
