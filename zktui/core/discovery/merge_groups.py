"""Merges the owner groups that form one ensemble, which are those whose servers list a common server.

A server belongs to only one ensemble, so one shared server line is enough. The full lists cannot be required to match,
because they differ while servers are added or removed. Hosts are qualified with the namespace of the pod that reported
them, because two ensembles of `zk1`, `zk2` and `zk3` in different namespaces report the same text.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import compress, groupby, takewhile
from typing import NamedTuple

from zktui.core.kube.labels import Labels, Selector
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.zookeeper.server_address import is_wildcard_host, normalize_host
from zktui.core.zookeeper.timing import find_slowest_timing
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Server, ServerRole, VoterView
from zktui.util.structs import replace

_INSTANCE_LABEL = "app.kubernetes.io/instance"


class OwnerGroup(NamedTuple):
    """The current pods of one owner, and the configuration that their servers reported."""

    ensemble: Ensemble
    pods: tuple[Pod, ...] = ()
    config: EnsembleConfig | None = None
    """None if no membership was reported. Such a group is merged with others only by a user override."""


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
    partitions = [
        partition
        for _, same_namespace in groupby(ordered, key=lambda group: group.ensemble.namespace)
        for partition in _partition_groups(same_namespace)
    ]
    ensembles = [
        MergedEnsemble(_build_merged_ensemble(partition), tuple(partition), merge_configs(partition))
        for partition in partitions
    ]
    return tuple(sorted(ensembles, key=lambda merged: (merged.ensemble.namespace, merged.ensemble.name)))


def _sort_key(group: OwnerGroup) -> tuple[str, str]:
    return group.ensemble.namespace, group.ensemble.name


def _partition_groups(groups: Iterable[OwnerGroup]) -> list[list[OwnerGroup]]:
    """Partition the owner groups of one namespace into ensembles."""
    partitions: list[list[OwnerGroup]] = []
    for group in groups:
        related = [any(_belong_together(group, other) for other in partition) for partition in partitions]
        merged = [other for partition in compress(partitions, related) for other in partition]
        partitions = [partition for partition, is_related in zip(partitions, related, strict=True) if not is_related]
        partitions.append(sorted([*merged, group], key=_sort_key))
    return partitions


def _belong_together(first: OwnerGroup, second: OwnerGroup) -> bool:
    overrides = first.ensemble.statefulset.override.ensemble, second.ensemble.statefulset.override.ensemble
    if overrides[0] is not None and overrides[1] is not None:
        return overrides[0].value == overrides[1].value
    if first.config is None or second.config is None:
        return False
    return _is_same_membership(_get_addresses(first, first.config), _get_addresses(second, second.config))


def is_same_ensemble(first: MergedEnsemble, second: MergedEnsemble) -> bool:
    """Return whether ensembles in two namespaces are one. Each qualifies its hosts with its own namespace."""

    def iter_addresses(merged: MergedEnsemble) -> Iterable[tuple[int, _ServerAddress]]:
        for group in merged.owner_groups:
            addresses = _get_addresses(group, group.config) if group.config is not None else {}
            yield from ((myid, address) for myid, address in addresses.items() if address is not None)

    if first.config is None or second.config is None:
        return _lists_pod_of(first, second) or _lists_pod_of(second, first)
    first_addresses = [*iter_addresses(first)]
    return any(
        myid == other_id and address.matches(other_address)
        for other_id, other_address in iter_addresses(second)
        for myid, address in first_addresses
    )


def _lists_pod_of(first: MergedEnsemble, second: MergedEnsemble) -> bool:
    """Return whether a server line of `first` names a pod of `second` together with its namespace."""
    servers = first.config.servers if first.config is not None else ()
    names = (normalize_host(server.host, first.ensemble.namespace).split(".") for server in servers)
    qualified = {(labels[0], labels[2]) for labels in names if len(labels) == 3}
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
    return first.keys() == second.keys() and all((a is None) is not (b is None) for a, b in shared)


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
    return parts[0] if len(parts) == 1 and parts[0].is_statefulset else combine_ensembles(parts, _choose_name(parts))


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
        selector=Selector.from_labels(labels),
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
    overrides = (group.statefulset.override.ensemble for group in groups)
    override_name = next((override.value for override in overrides if override is not None), "")
    if override_name:
        return override_name
    instances = {group.statefulset.template_labels.get(_INSTANCE_LABEL, "") for group in groups}
    if len(instances) == 1 and (instance := instances.pop()):
        return instance
    names = [group.name for group in groups]
    if len(names) == 1:
        return names[0]
    common_prefix = takewhile(lambda chars: len(set(chars)) == 1, zip(*names, strict=False))
    return "".join(chars[0] for chars in common_prefix).rstrip("0123456789").rstrip("-._") or names[0]


def merge_configs(groups: Sequence[OwnerGroup]) -> EnsembleConfig | None:
    """Merge the groups' configurations, or return None if none was reported.

    Groups that have pods take precedence, and only the newest configuration version contributes servers.
    """
    reported = [(group, group.config) for group in groups if group.config is not None]
    reported = [(group, config) for group, config in reported if group.pods] or reported
    if len(reported) < 2:
        return reported[0][1] if reported else None
    newest = max(config.version_number for _, config in reported)
    servers: dict[int, Server] = {}
    voter_views: dict[str, VoterView] = {}
    for group, config in reported:
        if config.version_number == newest:
            _merge_servers(servers, group, config)
        voter_views.update(
            config.voter_views or {pod.uid: VoterView(config.servers, config.source) for pod in group.pods}
        )
    return EnsembleConfig(
        tuple(servers[myid] for myid in sorted(servers)),
        next(config.version for _, config in reported if config.version_number == newest),
        reported[0][1].source,
        min(config.at for _, config in reported),
        voter_views,
        settling=any(config.settling for _, config in reported),
        server_ids={uid: myid for _, config in reported for uid, myid in config.server_ids.items()},
        slot_ids={slot: myid for _, config in reported for slot, myid in config.slot_ids.items()},
        timing=find_slowest_timing(config.timing for _, config in reported if config.timing is not None),
    )


def _merge_servers(servers: dict[int, Server], group: OwnerGroup, config: EnsembleConfig) -> None:
    """Merge one group's server lines into `servers`.

    A server is a voter if any member lists it as one, and a group or weight that any member reports applies. The host
    that other members report takes precedence over the server's own.
    """
    addresses = _get_addresses(group, config)
    for server in config.servers:
        existing = servers.get(server.myid, server)
        weight_source = server if (server.group, server.weight) != (None, 1) else existing
        host_source = server if addresses[server.myid] is not None else existing
        role = ServerRole.PARTICIPANT if ServerRole.PARTICIPANT in (existing.role, server.role) else ServerRole.OBSERVER
        servers[server.myid] = replace(host_source, role=role, group=weight_source.group, weight=weight_source.weight)
