"""The scores of kube-scheduler's InterPodAffinity and PodTopologySpread plugins, which have the same weight."""

import math
from collections import Counter
from collections.abc import Iterator

from zktui.demo.controllers.scheduler_filters import (
    NodeInfo,
    TopologyPair,
    count_pods_by_domain,
    get_required_terms,
    get_spread_constraints,
    has_topology_keys,
    matches_term,
)
from zktui.demo.storage.unstructured import JsonObject, get_labels, get_list, get_map, get_name

MAX_SCORE = 100
HARD_AFFINITY_WEIGHT = 1


def find_preferred_nodes(pod: JsonObject, feasible: list[NodeInfo], node_infos: list[NodeInfo]) -> list[NodeInfo]:
    """Return the feasible nodes that have the highest score."""
    nodes = [node_info.node for node_info in feasible]
    scores = Counter(_score_pod_affinity(pod, nodes, node_infos))
    scores.update(_score_spread(pod, nodes, node_infos))
    best = max(scores.values(), default=0)
    return [node_info for node_info in feasible if scores[get_name(node_info.node)] == best]


def _score_pod_affinity(pod: JsonObject, nodes: list[JsonObject], node_infos: list[NodeInfo]) -> dict[str, int]:
    weights = Counter[TopologyPair]()
    for node_info in node_infos:
        labels = get_labels(node_info.node)
        for other in node_info.pods:
            for key, weight in _weigh_pair(pod, other):
                if key in labels:
                    weights[key, labels[key]] += weight

    totals = {get_name(node): sum(weights[pair] for pair in get_labels(node).items()) for node in nodes}
    lowest = min(totals.values())
    highest = max(totals.values())
    if lowest == highest:
        return {}
    return {name: MAX_SCORE * (total - lowest) // (highest - lowest) for name, total in totals.items()}


def _weigh_pair(pod: JsonObject, other: JsonObject) -> Iterator[tuple[str, int]]:
    """Yield the topology key and the weight of each term that draws the pod to an existing one, or away from it."""
    yield from _weigh_preferences(pod, other)
    yield from _weigh_preferences(other, pod)
    for term in get_required_terms(other, "podAffinity"):
        if matches_term(term, other, pod):
            yield term["topologyKey"], HARD_AFFINITY_WEIGHT


def _weigh_preferences(owner: JsonObject, target: JsonObject) -> Iterator[tuple[str, int]]:
    affinity = get_map(owner, "spec", "affinity")
    for affinity_type, sign in (("podAffinity", 1), ("podAntiAffinity", -1)):
        for preference in get_list(affinity, affinity_type, "preferredDuringSchedulingIgnoredDuringExecution"):
            term = get_map(preference, "podAffinityTerm")
            if matches_term(term, owner, target):
                yield term.get("topologyKey", ""), sign * preference.get("weight", 0)


def _score_spread(pod: JsonObject, nodes: list[JsonObject], node_infos: list[NodeInfo]) -> dict[str, int]:
    """Score the nodes that have the topology keys of all soft constraints."""
    constraints = get_spread_constraints(pod, "ScheduleAnyway")
    labelled = [node for node in nodes if has_topology_keys(node, constraints)]
    if not constraints or not labelled:
        return {}

    costs = {get_name(node): 0.0 for node in labelled}
    for constraint in constraints:
        counts = count_pods_by_domain(pod, constraint, node_infos)
        domains = {get_name(node): get_labels(node)[constraint["topologyKey"]] for node in labelled}
        weight = math.log(len(set(domains.values())) + 2)
        for name, domain in domains.items():
            costs[name] += counts[domain] * weight + constraint["maxSkew"] - 1

    lowest = round(min(costs.values()))
    highest = round(max(costs.values()))
    if highest == 0:
        return dict.fromkeys(costs, MAX_SCORE)
    return {name: MAX_SCORE * (highest + lowest - round(cost)) // highest for name, cost in costs.items()}
