"""The differences between an ensemble's voter list and its pods: voters without a pod, and servers in no list."""

import re
from collections.abc import Sequence

from zktui.core.advice import command_hints
from zktui.core.zookeeper.quorum import find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, Server, ServerMode, parse_ordinal
from zktui.util.text import join_names

UNLISTED_STATE = "runs, but is not in the voter list, so it does not count toward quorum"
_PEER_MODES = (ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.OBSERVER, ServerMode.LOOKING)


def is_group_host(group: Ensemble, host: str) -> bool:
    """Return whether the owner group would give a pod this host name, even if no such pod exists."""
    labels = host.split(".")  # POD.SERVICE.NAMESPACE
    _, _, owner_name = group.owner_names[0].partition("/")
    name_matches = re.fullmatch(rf"{re.escape(owner_name)}-\d+", labels[0]) is not None
    service_matches = len(labels) < 2 or labels[1] == group.statefulset.service or group.controller is not None
    namespace_matches = len(labels) < 3 or labels[2] == group.namespace
    return name_matches and service_matches and namespace_matches


def get_pod_name(host: str) -> str:
    return host.partition(".")[0]


def find_leftover_voters(
    ensemble: Ensemble, members: Sequence[Member], config: EnsembleConfig | None
) -> tuple[Server, ...]:
    """Return the voters without a pod whose ordinal is beyond their StatefulSet's replicas, as after a scale-down."""
    pod_names = {member.pod.name for member in members}
    voters = find_voters_without_pod(members, config)
    return tuple(voter for voter in voters if _was_scaled_away(voter, ensemble, pod_names))


def _was_scaled_away(voter: Server, ensemble: Ensemble, pod_names: set[str]) -> bool:
    name = get_pod_name(voter.host)
    if name in pod_names:
        return False
    for group in ensemble.parts:
        if group.controller is None and is_group_host(group, voter.host):
            return parse_ordinal(name) >= group.statefulset.first_ordinal + group.statefulset.replicas
    return False


def describe_removal(ensemble: Ensemble, leftovers: Sequence[Server]) -> tuple[str, str]:
    """Return the lowercase advice to remove these voters, which ends with its command, and that command."""
    command = command_hints.format_zktui("check", "deploy", "--ensemble", ensemble.name, namespace=ensemble.namespace)
    names = join_names(get_pod_name(server.host) for server in leftovers)
    pronoun = "them" if len(leftovers) > 1 else "it"
    advice = f"remove {names} from the voter list, because the StatefulSet will not create {pronoun}"
    return f"{advice}. To see how: {command}", command


def find_unlisted_members(members: Sequence[Member], config: EnsembleConfig | None) -> tuple[Member, ...]:
    """Return the members whose server runs as a peer, and is certain to have no line in the configuration."""
    if config is None:
        return ()
    listed = {server.myid for server in config.servers}
    unclaimed = listed - {member.myid for member in members}

    def is_unlisted(member: Member) -> bool:
        myid = config.server_ids.get(member.pod.uid)
        if myid is not None:
            return myid not in listed
        return not unclaimed and not config.find_ids_naming(member.pod)

    running = (m for m in members if m.server is None and m.role in _PEER_MODES and not m.pod.is_terminating)
    return tuple(filter(is_unlisted, running))
