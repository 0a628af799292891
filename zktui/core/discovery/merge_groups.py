"""Merges the owner groups that form one ensemble, which are those whose servers list a common server.

A server belongs to only one ensemble, so one shared server line is enough. The full lists cannot be required to match,
because they differ while servers are added or removed. Hosts are qualified with the namespace of the pod that reported
them, because two ensembles of `zk1`, `zk2` and `zk3` in different namespaces report the same text.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from zktui.core.kube.labels import Labels
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.kube.pod_labels import build_lasting_selector
from zktui.core.zookeeper.server_address import host_names_pod, is_wildcard_host, normalize_host
from zktui.core.zookeeper.timing import find_slowest_timing
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberSlot, Server, ServerRole, VoterView
from zktui.util.structs import replace
from zktui.util.text import find_common_prefix

_INSTANCE_LABEL = "app.kubernetes.io/instance"


class OwnerGroup(NamedTuple):
    """The current pods of one owner, and the configuration that their servers reported."""

    ensemble: Ensemble
    pods: tuple[Pod, ...] = ()
    config: EnsembleConfig | None = None
    """None if no membership was reported. Such a group joins the one whose server lines name its pods."""


class MergedEnsemble(NamedTuple):
    """An ensemble with all its owner groups and their merged configuration."""

    ensemble: Ensemble
    owner_groups: tuple[OwnerGroup, ...]
    config: EnsembleConfig | None

    @property
    def pods(self) -> tuple[Pod, ...]:
        return tuple(pod for group in self.owner_groups for pod in group.pods)


def merge_owner_groups(groups: Iterable[OwnerGroup]) -> tuple[MergedEnsemble, ...]:
    """Return the ensembles that the owner groups form, sorted by namespace and name."""
    ordered = sorted(groups, key=_sort_key)
    ensembles: list[MergedEnsemble] = []
    for _, same_namespace in groupby(ordered, key=lambda group: group.ensemble.namespace):
        for partition in _partition_groups(same_namespace):
            ensemble = _build_merged_ensemble(partition)
            ensembles.append(MergedEnsemble(ensemble, tuple(partition), merge_configs(partition)))
    return tuple(sorted(ensembles, key=lambda merged: (merged.ensemble.namespace, merged.ensemble.name)))


def _sort_key(group: OwnerGroup) -> tuple[str, str]:
    return group.ensemble.namespace, group.ensemble.name


def _partition_groups(groups: Iterable[OwnerGroup]) -> list[list[OwnerGroup]]:
    """Partition the owner groups of one namespace into ensembles."""
    partitions: list[list[OwnerGroup]] = []
    for group in groups:
        related: list[OwnerGroup] = []
        unrelated: list[list[OwnerGroup]] = []
        for partition in partitions:
            if any(_belong_together(group, other) for other in partition):
                related += partition
            else:
                unrelated.append(partition)
        partitions = [*unrelated, sorted([*related, group], key=_sort_key)]
    return partitions


def _belong_together(first: OwnerGroup, second: OwnerGroup) -> bool:
    first_override = first.ensemble.statefulset.override.ensemble
    second_override = second.ensemble.statefulset.override.ensemble
    if first_override is not None and second_override is not None:
        return first_override.value == second_override.value
    if first.config is None or second.config is None:
        return _names_pod_of(first, second) or _names_pod_of(second, first)
    return _is_same_membership(_get_addresses(first, first.config), _get_addresses(second, second.config))


def _names_pod_of(first: OwnerGroup, second: OwnerGroup) -> bool:
    """An IP address would prove nothing: with hostNetwork, the members of several ensembles share it."""
    servers = first.config.servers if first.config is not None else ()
    return any(host_names_pod(server.host, pod) for server in servers for pod in second.pods)


def is_same_ensemble(first: MergedEnsemble, second: MergedEnsemble) -> bool:
    """Return whether ensembles in two namespaces are one. Each qualifies its hosts with its own namespace."""
    if first.config is None or second.config is None:
        return _lists_pod_of(first, second) or _lists_pod_of(second, first)

    first_addresses = list(_iter_known_addresses(first))
    for other_id, other_address in _iter_known_addresses(second):
        if any(myid == other_id and address.matches(other_address) for myid, address in first_addresses):
            return True
    return False


def _iter_known_addresses(merged: MergedEnsemble) -> Iterable[tuple[int, _ServerAddress]]:
    """Yield the id and the address of each server that an owner group reported, except wildcards."""
    for group in merged.owner_groups:
        if group.config is None:
            continue
        for myid, address in _get_addresses(group, group.config).items():
            if address is not None:
                yield myid, address


def _lists_pod_of(first: MergedEnsemble, second: MergedEnsemble) -> bool:
    """Return whether a server line of `first` names a pod of `second` together with its namespace."""
    if first.config is None:
        return False
    qualified: set[tuple[str, str]] = set()
    for server in first.config.servers:
        labels = normalize_host(server.host, first.ensemble.namespace).split(".")
        if len(labels) == 3:
            pod_name, _service, namespace = labels
            qualified.add((pod_name, namespace))
    return any((pod.name, pod.namespace) in qualified for pod in second.pods)


class _ServerAddress(NamedTuple):
    """The normalized host and the client port of one server."""

    host: str
    port: int | None

    def matches(self, other: _ServerAddress) -> bool:
        """Return whether both are the same address. A missing port matches any, because not every source reports it."""
        return self.host == other.host and (self.port == other.port or None in (self.port, other.port))


def _is_same_membership(
    first: Mapping[int, _ServerAddress | None], second: Mapping[int, _ServerAddress | None]
) -> bool:
    """Return whether both have a server in common, or have the same ids and each lists only itself as 0.0.0.0."""
    shared = [(first[myid], second[myid]) for myid in first.keys() & second.keys()]
    if any(a is not None and b is not None and a.matches(b) for a, b in shared):
        return True
    is_wildcard_on_one_side = all((a is None) != (b is None) for a, b in shared)
    return first.keys() == second.keys() and is_wildcard_on_one_side


def _get_addresses(group: OwnerGroup, config: EnsembleConfig) -> dict[int, _ServerAddress | None]:
    """Return the address of each server by id. It is None if only the server itself reported it, as a wildcard."""
    names = {config.server_ids[pod.uid]: pod.name for pod in group.pods if pod.uid in config.server_ids}

    def get_address(server: Server) -> _ServerAddress | None:
        # A server that lists itself as 0.0.0.0 has its pod's name here. See `clients.zookeeper.membership.voters`.
        if is_wildcard_host(server.host) or server.host == names.get(server.myid):
            return None
        return _ServerAddress(normalize_host(server.host, group.ensemble.namespace), server.client_port)

    return {server.myid: get_address(server) for server in config.servers}


# --- merging ---


def _build_merged_ensemble(groups: Sequence[OwnerGroup]) -> Ensemble:
    """Return the ensemble that the groups form. A single StatefulSet is returned unchanged."""
    parts = [group.ensemble for group in groups]
    if len(parts) == 1 and parts[0].is_statefulset:
        return parts[0]
    return combine_ensembles(parts, _choose_name(parts))


def combine_ensembles(groups: Sequence[Ensemble], name: str) -> Ensemble:
    """Combine owner groups into one ensemble, which has the timing of the slowest group."""
    first, *others = groups
    if not others:
        return replace(first, statefulset=replace(first.statefulset, name=name))

    statefulsets = [group.statefulset for group in groups]
    labels = _intersect_labels([statefulset.template_labels for statefulset in statefulsets])
    placeholder = StatefulSet(
        first.namespace,
        name,
        first.key.uid,
        labels=labels,
        replicas=sum(statefulset.replicas for statefulset in statefulsets),
        pod_management="Parallel",
        selector=build_lasting_selector(labels),
        template_labels=labels,
        template=first.statefulset.template,
    )
    slowest = max(groups, key=lambda group: group.stabilization_period)
    return replace(slowest, statefulset=placeholder, controller=None, owner_groups=tuple(groups))


def _intersect_labels(labels: Sequence[Labels]) -> Labels:
    first, *others = labels
    return {key: value for key, value in first.items() if all(other.get(key) == value for other in others)}


def _choose_name(groups: Sequence[Ensemble]) -> str:
    """Return the name from an override, else from the instance label, else the common prefix of the owners' names."""
    for group in groups:
        override = group.statefulset.override.ensemble
        if override is not None:
            return override.value

    instances = {group.statefulset.template_labels.get(_INSTANCE_LABEL, "") for group in groups}
    if len(instances) == 1 and (instance := instances.pop()):
        return instance

    names = [group.name for group in groups]
    if len(names) == 1:
        return names[0]
    prefix = find_common_prefix(names).rstrip("0123456789").rstrip("-._")
    return prefix or names[0]


def merge_configs(groups: Sequence[OwnerGroup]) -> EnsembleConfig | None:
    """Merge the groups' configurations, or return None if none was reported.

    Groups that have pods take precedence, and only the newest configuration version contributes servers.
    """
    reported = [(group, group.config) for group in groups if group.config is not None]
    if any(group.pods for group, _ in reported):
        reported = [(group, config) for group, config in reported if group.pods]
    configs = [config for _, config in reported]
    if not configs:
        return None
    if len(configs) == 1:
        return configs[0]

    newest = max(configs, key=lambda config: config.version_number)
    servers: dict[int, Server] = {}
    voter_views: dict[str, VoterView] = {}
    server_ids: dict[str, int] = {}
    slot_ids: dict[MemberSlot, int] = {}
    for group, config in reported:
        if config.version_number == newest.version_number:
            _merge_servers(servers, group, config)
        if config.voter_views:
            voter_views.update(config.voter_views)
        else:
            voter_views.update({pod.uid: VoterView(config.servers, config.source) for pod in group.pods})
        server_ids.update(config.server_ids)
        slot_ids.update(config.slot_ids)

    return EnsembleConfig(
        servers=tuple(servers[myid] for myid in sorted(servers)),
        version=newest.version,
        source=configs[0].source,
        at=min(config.at for config in configs),
        voter_views=voter_views,
        settling=any(config.settling for config in configs),
        server_ids=server_ids,
        slot_ids=slot_ids,
        timing=find_slowest_timing(config.timing for config in configs if config.timing is not None),
    )


def _merge_servers(servers: dict[int, Server], group: OwnerGroup, config: EnsembleConfig) -> None:
    """Merge one group's server lines into `servers`.

    A server is a voter if any member lists it as one, and a group or weight that any member reports applies. The host
    that other members report takes precedence over the server's own.
    """
    addresses = _get_addresses(group, config)
    for server in config.servers:
        existing = servers.get(server.myid, server)
        is_weighted = server.group is not None or server.weight != 1
        weight_source = server if is_weighted else existing
        host_source = server if addresses[server.myid] is not None else existing
        role = ServerRole.PARTICIPANT if ServerRole.PARTICIPANT in (existing.role, server.role) else ServerRole.OBSERVER
        servers[server.myid] = replace(host_source, role=role, group=weight_source.group, weight=weight_source.weight)
