"""The scheduler's filters, which explain why a node cannot run a pod in the wording of Kubernetes' plugins."""

from __future__ import annotations

from collections.abc import Sequence, Set
from dataclasses import dataclass
from decimal import Decimal

from zktui.demo.storage.quantity import parse_quantity
from zktui.demo.storage.selectors import matches_selector
from zktui.demo.storage.unstructured import JsonObject, get_labels, get_list, get_map, get_meta, get_name, get_namespace


def sum_requests(pod: JsonObject, resource: str) -> Decimal:
    """Return the sum of the containers' requests for one resource."""
    containers = get_list(pod, "spec", "containers")
    requests = (get_map(container, "resources", "requests").get(resource, 0) for container in containers)
    return sum(map(parse_quantity, requests), Decimal(0))


@dataclass(frozen=True)
class FilterFailure:
    """The reasons why a node does not fit a pod. Preemption is tried only if `resolvable`: removing pods could help."""

    reasons: tuple[str, ...]
    resolvable: bool


@dataclass(frozen=True)
class NodeInfo:
    """A node and its pods, including terminating pods, which use their resources until they are deleted."""

    node: JsonObject
    pods: list[JsonObject]


TopologyPair = tuple[str, str]
"""A topology key and a node's value for that label."""


def run_filters(
    pod: JsonObject,
    node_info: NodeInfo,
    node_infos: list[NodeInfo],
    volumes: Sequence[JsonObject | None],
    excluded_domains: Set[TopologyPair],
) -> FilterFailure | None:
    """Run the filters in the order of the scheduler's plugins. Return the first failure, or None if the pod fits.

    `volumes` are those that the pod's PVCs are bound to, with None for a deleted volume. `excluded_domains` comes from
    `find_anti_affinity_domains`, and is the same for all nodes.
    """
    spec = get_map(pod, "spec")
    node = node_info.node
    tolerations = get_list(spec, "tolerations")
    if get_map(node, "spec").get("unschedulable") and not _tolerates_cordon(tolerations):
        return FilterFailure(("node(s) were unschedulable",), resolvable=False)
    for taint in get_list(node, "spec", "taints"):
        if taint["effect"] in ("NoSchedule", "NoExecute") and not is_tolerated(taint, tolerations):
            value = taint.get("value") or ""
            reason = f"node(s) had untolerated taint {{{taint['key']}: {value}}}"
            return FilterFailure((reason,), resolvable=False)

    if not _matches_node_affinity(spec, node):
        return FilterFailure(("node(s) didn't match Pod's node affinity/selector",), resolvable=False)
    insufficient = _find_insufficient_resources(pod, node_info)
    if insufficient:
        return FilterFailure(tuple(insufficient), resolvable=True)
    return _check_volumes(volumes, node) or _check_pod_affinity(pod, node_info, node_infos, excluded_domains)


def _check_volumes(volumes: Sequence[JsonObject | None], node: JsonObject) -> FilterFailure | None:
    if None in volumes:
        reason = "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)"
        return FilterFailure((reason,), resolvable=False)
    for volume in volumes:
        selector = get_map(volume or {}, "spec", "nodeAffinity").get("required")
        if not _matches_node_selector(selector, node):
            return FilterFailure(("node(s) didn't match PersistentVolume's node affinity",), resolvable=False)
    return None


def _tolerates_cordon(tolerations: list[JsonObject]) -> bool:
    return is_tolerated({"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}, tolerations)


def is_tolerated(taint: JsonObject, tolerations: list[JsonObject]) -> bool:
    """Return whether any of the tolerations matches the taint."""
    for toleration in tolerations:
        if toleration.get("effect") not in (None, "", taint["effect"]):
            continue
        accepts_any_value = toleration.get("operator") == "Exists"
        if accepts_any_value and not toleration.get("key"):
            return True
        has_same_value = (toleration.get("value") or "") == (taint.get("value") or "")
        if toleration.get("key") == taint["key"] and (accepts_any_value or has_same_value):
            return True
    return False


def _matches_node_affinity(spec: JsonObject, node: JsonObject) -> bool:
    """Return whether the node matches both the nodeSelector and the required node affinity."""
    labels = get_labels(node)
    if any(labels.get(key) != value for key, value in get_map(spec, "nodeSelector").items()):
        return False
    return _matches_node_selector(
        get_map(spec, "affinity", "nodeAffinity").get("requiredDuringSchedulingIgnoredDuringExecution"), node
    )


def _matches_node_selector(selector: JsonObject | None, node: JsonObject) -> bool:
    """Return whether a `v1.NodeSelector` matches the node. Terms are ORed, and an empty term matches nothing."""
    if selector is None:
        return True
    return any(_matches_node_selector_term(term, node) for term in get_list(selector, "nodeSelectorTerms"))


def _matches_node_selector_term(term: JsonObject, node: JsonObject) -> bool:
    on_labels = get_list(term, "matchExpressions")
    on_fields = get_list(term, "matchFields")
    if not on_labels and not on_fields:
        return False
    if not matches_selector({"matchExpressions": on_labels}, get_labels(node)):
        return False
    return matches_selector({"matchExpressions": on_fields}, {"metadata.name": get_name(node)})


def _find_insufficient_resources(pod: JsonObject, node_info: NodeInfo) -> list[str]:
    allocatable = get_map(node_info.node, "status", "allocatable")
    insufficient: list[str] = []
    if len(node_info.pods) >= int(allocatable.get("pods", 110)):
        insufficient.append("Too many pods")
    for name in ("cpu", "memory"):
        request = sum_requests(pod, name)
        used = sum((sum_requests(other, name) for other in node_info.pods), Decimal(0))
        if request and used + request > parse_quantity(allocatable.get(name, 0)):
            insufficient.append(f"Insufficient {name}")
    return insufficient


def _get_required_terms(pod: JsonObject, affinity_type: str) -> list[JsonObject]:
    return get_list(pod, "spec", "affinity", affinity_type, "requiredDuringSchedulingIgnoredDuringExecution")


def _matches_term(term: JsonObject, owner: JsonObject, other: JsonObject) -> bool:
    """Return whether an affinity term of `owner` matches `other`. Namespaces default to that of `owner`."""
    namespaces = get_list(term, "namespaces") or [get_namespace(owner)]
    return get_namespace(other) in namespaces and matches_selector(term.get("labelSelector"), get_labels(other))


def find_anti_affinity_domains(pod: JsonObject, node_infos: list[NodeInfo]) -> set[TopologyPair]:
    """Return the topology domains from which the anti-affinity of existing pods excludes this pod."""
    domains: set[TopologyPair] = set()
    for node_info in node_infos:
        labels = get_labels(node_info.node)
        for other in node_info.pods:
            for term in _get_required_terms(other, "podAntiAffinity"):
                key = term["topologyKey"]
                if key in labels and get_meta(other)["uid"] != get_meta(pod)["uid"] and _matches_term(term, other, pod):
                    domains.add((key, labels[key]))
    return domains


def _check_pod_affinity(
    pod: JsonObject, node_info: NodeInfo, node_infos: list[NodeInfo], excluded_domains: Set[TopologyPair]
) -> FilterFailure | None:
    """Check inter-pod affinity and anti-affinity for any topology key. Return None if the pod fits."""
    node_labels = get_labels(node_info.node)

    def list_domain_pods(key: str) -> list[JsonObject]:
        if key not in node_labels:
            return []
        domain_nodes = [entry for entry in node_infos if get_labels(entry.node).get(key) == node_labels[key]]
        return [other for entry in domain_nodes for other in entry.pods]

    for term in _get_required_terms(pod, "podAffinity"):
        domain_pods = list_domain_pods(term["topologyKey"])
        all_pods = [other for entry in node_infos for other in entry.pods]
        # The first pod of a group with affinity to itself may be scheduled anywhere.
        matches_itself = _matches_term(term, pod, pod)
        first_of_group = matches_itself and not any(_matches_term(term, pod, other) for other in all_pods)
        if not first_of_group and not any(_matches_term(term, pod, other) for other in domain_pods):
            return FilterFailure(("node(s) didn't match pod affinity rules",), resolvable=False)

    for term in _get_required_terms(pod, "podAntiAffinity"):
        if any(_matches_term(term, pod, other) for other in list_domain_pods(term["topologyKey"])):
            return FilterFailure(("node(s) didn't match pod anti-affinity rules",), resolvable=True)
    if excluded_domains & node_labels.items():
        return FilterFailure(("node(s) didn't satisfy existing pods anti-affinity rules",), resolvable=True)
    return None
