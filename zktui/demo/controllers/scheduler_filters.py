"""The scheduler's filters, which explain why a node cannot run a pod in the wording of Kubernetes' plugins."""

from collections import Counter
from collections.abc import Sequence, Set
from dataclasses import dataclass
from decimal import Decimal

from zktui.demo.storage.quantity import parse_quantity
from zktui.demo.storage.selectors import matches_selector
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_labels,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_terminating,
)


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


@dataclass(frozen=True)
class SpreadLimit:
    """The domains in which a pod would exceed the maxSkew of one of its hard spread constraints."""

    topology_key: str
    full_domains: Set[str]


TopologyPair = tuple[str, str]
"""A topology key and a node's value for that label."""


def run_filters(
    pod: JsonObject,
    node_info: NodeInfo,
    node_infos: list[NodeInfo],
    volumes: Sequence[JsonObject | None],
    excluded_domains: Set[TopologyPair],
    spread_limits: Sequence[SpreadLimit],
) -> FilterFailure | None:
    """Run the filters in the order of the scheduler's plugins. Return the first failure, or None if the pod fits.

    `volumes` are those that the pod's PVCs are bound to, with None for a deleted volume. `excluded_domains` comes from
    `find_anti_affinity_domains`, and `spread_limits` from `find_spread_limits`. Both are the same for all nodes.
    """
    spec = get_map(pod, "spec")
    node = node_info.node
    tolerations = get_list(spec, "tolerations")
    if get_map(node, "spec").get("unschedulable") and not _tolerates_cordon(tolerations):
        return FilterFailure(("node(s) were unschedulable",), resolvable=False)
    if taint := _find_untolerated_taint(node, tolerations):
        value = taint.get("value") or ""
        reason = f"node(s) had untolerated taint {{{taint['key']}: {value}}}"
        return FilterFailure((reason,), resolvable=False)

    if not _matches_node_affinity(spec, node):
        return FilterFailure(("node(s) didn't match Pod's node affinity/selector",), resolvable=False)
    insufficient = _find_insufficient_resources(pod, node_info)
    if insufficient:
        return FilterFailure(tuple(insufficient), resolvable=True)
    return (
        _check_volumes(volumes, node)
        or _check_spread(node, spread_limits)
        or _check_pod_affinity(pod, node_info, node_infos, excluded_domains)
    )


def _check_volumes(volumes: Sequence[JsonObject | None], node: JsonObject) -> FilterFailure | None:
    if None in volumes:
        reason = "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)"
        return FilterFailure((reason,), resolvable=False)
    for volume in volumes:
        selector = get_map(volume or {}, "spec", "nodeAffinity").get("required")
        if not _matches_node_selector(selector, node):
            return FilterFailure(("node(s) didn't match PersistentVolume's node affinity",), resolvable=False)
    return None


def _check_spread(node: JsonObject, limits: Sequence[SpreadLimit]) -> FilterFailure | None:
    reason = "node(s) didn't match pod topology spread constraints"
    for limit in limits:
        domain = get_labels(node).get(limit.topology_key)
        if domain is None:
            return FilterFailure((f"{reason} (missing required label)",), resolvable=False)
        if domain in limit.full_domains:
            return FilterFailure((reason,), resolvable=True)
    return None


def find_spread_limits(pod: JsonObject, node_infos: list[NodeInfo]) -> list[SpreadLimit]:
    limits: list[SpreadLimit] = []
    for constraint in get_spread_constraints(pod, "DoNotSchedule"):
        counts = count_pods_by_domain(pod, constraint, node_infos)
        has_enough_domains = len(counts) >= constraint.get("minDomains", 1)
        fewest = min(counts.values(), default=0) if has_enough_domains else 0
        added = 1 if matches_selector(constraint.get("labelSelector"), get_labels(pod)) else 0
        full_domains = {domain for domain, count in counts.items() if count + added - fewest > constraint["maxSkew"]}
        limits.append(SpreadLimit(constraint["topologyKey"], full_domains))
    return limits


def get_spread_constraints(pod: JsonObject, when_unsatisfiable: str) -> list[JsonObject]:
    """Return the hard or the soft constraints, without incomplete ones, which a real API server would reject."""
    constraints = get_list(pod, "spec", "topologySpreadConstraints")
    complete = [entry for entry in constraints if entry.get("topologyKey") and entry.get("maxSkew")]
    return [entry for entry in complete if entry.get("whenUnsatisfiable") == when_unsatisfiable]


def has_topology_keys(node: JsonObject, constraints: list[JsonObject]) -> bool:
    return all(constraint["topologyKey"] in get_labels(node) for constraint in constraints)


def count_pods_by_domain(pod: JsonObject, constraint: JsonObject, node_infos: list[NodeInfo]) -> Counter[str]:
    """Return the number of pods that a spread constraint of `pod` selects in each domain, including the empty ones."""
    counts = Counter[str]()
    for node_info in node_infos:
        if _is_spread_node(pod, constraint, node_info.node):
            domain = get_labels(node_info.node)[constraint["topologyKey"]]
            counts[domain] += sum(_is_spread_peer(pod, constraint, other) for other in node_info.pods)
    return counts


def _is_spread_node(pod: JsonObject, constraint: JsonObject, node: JsonObject) -> bool:
    """Return whether the node counts for the constraint. By default, a cordoned or tainted node does."""
    spec = get_map(pod, "spec")
    if not has_topology_keys(node, get_spread_constraints(pod, constraint["whenUnsatisfiable"])):
        return False
    if constraint.get("nodeAffinityPolicy") != "Ignore" and not _matches_node_affinity(spec, node):
        return False
    if constraint.get("nodeTaintsPolicy") == "Honor":
        return _find_untolerated_taint(node, get_list(spec, "tolerations")) is None
    return True


def _is_spread_peer(pod: JsonObject, constraint: JsonObject, other: JsonObject) -> bool:
    """Return whether `other` counts for the constraint. Unlike with anti-affinity, a terminating pod does not."""
    if is_terminating(other) or get_namespace(other) != get_namespace(pod):
        return False
    own_labels = get_labels(pod)
    shared_labels = {key: own_labels[key] for key in get_list(constraint, "matchLabelKeys") if key in own_labels}
    if not shared_labels and not any(get_map(constraint, "labelSelector").values()):
        return False  # here, an empty selector counts nothing
    labels = get_labels(other)
    return shared_labels.items() <= labels.items() and matches_selector(constraint.get("labelSelector"), labels)


def _find_untolerated_taint(node: JsonObject, tolerations: list[JsonObject]) -> JsonObject | None:
    for taint in get_list(node, "spec", "taints"):
        if taint["effect"] in ("NoSchedule", "NoExecute") and not is_tolerated(taint, tolerations):
            return taint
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


def get_required_terms(pod: JsonObject, affinity_type: str) -> list[JsonObject]:
    return get_list(pod, "spec", "affinity", affinity_type, "requiredDuringSchedulingIgnoredDuringExecution")


def matches_term(term: JsonObject, owner: JsonObject, other: JsonObject) -> bool:
    """Return whether an affinity term of `owner` matches `other`. Namespaces default to that of `owner`."""
    namespaces = get_list(term, "namespaces") or [get_namespace(owner)]
    return get_namespace(other) in namespaces and matches_selector(term.get("labelSelector"), get_labels(other))


def find_anti_affinity_domains(pod: JsonObject, node_infos: list[NodeInfo]) -> set[TopologyPair]:
    """Return the topology domains from which the anti-affinity of existing pods excludes this pod."""
    domains: set[TopologyPair] = set()
    for node_info in node_infos:
        labels = get_labels(node_info.node)
        for other in node_info.pods:
            for term in get_required_terms(other, "podAntiAffinity"):
                key = term["topologyKey"]
                if key in labels and get_meta(other)["uid"] != get_meta(pod)["uid"] and matches_term(term, other, pod):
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

    for term in get_required_terms(pod, "podAffinity"):
        domain_pods = list_domain_pods(term["topologyKey"])
        all_pods = [other for entry in node_infos for other in entry.pods]
        # The first pod of a group with affinity to itself may be scheduled anywhere.
        matches_itself = matches_term(term, pod, pod)
        first_of_group = matches_itself and not any(matches_term(term, pod, other) for other in all_pods)
        if not first_of_group and not any(matches_term(term, pod, other) for other in domain_pods):
            return FilterFailure(("node(s) didn't match pod affinity rules",), resolvable=False)

    for term in get_required_terms(pod, "podAntiAffinity"):
        if any(matches_term(term, pod, other) for other in list_domain_pods(term["topologyKey"])):
            return FilterFailure(("node(s) didn't match pod anti-affinity rules",), resolvable=True)
    if excluded_domains & node_labels.items():
        return FilterFailure(("node(s) didn't satisfy existing pods anti-affinity rules",), resolvable=True)
    return None
