"""The scheduler filters that depend on other pods: affinity, anti-affinity and topology spread.

Source: the scheduler's filters InterPodAffinity and PodTopologySpread. The pods are scanned once. Each node is then
evaluated by its labels alone.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from itertools import chain

from msgspec import Struct

from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, AffinityTerm, Node, Pod, SpreadConstraint
from zktui.safety.snapshot.scheduling.node_filters import is_in_spread_domain
from zktui.safety.snapshot.scheduling.scheduling_state import PodQuery, SchedulingState

Domain = tuple[str, str]
"""A topology key and the value that the domain's nodes share."""
_ALL_NODES = ""
"""Takes the place of the topology key for a query that affects every node."""
_ALL_NAMESPACES = ""


class SpreadCounts(Struct, frozen=True):
    """The distribution of the pods that one topology spread constraint selects."""

    constraint: SpreadConstraint
    counts: Mapping[str, int]
    """The number of matching pods, by domain."""
    self_match: int
    """1 if the pod itself matches the constraint's selector, or else 0."""

    def exceeds_max_skew(self, domain: str) -> bool:
        min_count = min(self.counts.values(), default=0) if len(self.counts) >= self.constraint.min_domains else 0
        return self.counts.get(domain, 0) + self.self_match - min_count > self.constraint.max_skew


class AffinityState(Struct, frozen=True):
    """The precomputed affinity, anti-affinity and topology spread constraints on one pod."""

    pod: Pod
    avoided_pods: Mapping[Domain, Pod]
    """For each domain that has one, a pod that this pod's anti-affinity selects."""
    repelling_pods: Mapping[Domain, Pod]
    """For each domain that has one, a pod whose anti-affinity selects this pod."""
    affinity_domains: frozenset[Domain]
    """The domains with a pod that all of this pod's affinity terms select."""
    is_first_in_group: bool
    """Whether only the pod itself matches its affinity terms. It can then start on any node with the topology keys."""
    spreads: tuple[SpreadCounts, ...]
    unread_domains: Mapping[Domain, str]
    """The domains with unread pods that its anti-affinity may select, each with the reason."""
    unread_reason: str
    """Why the pods that its affinity or topology spread selects were not all read, or "" if they were."""

    def rejection_reason(self, node: Node) -> str:
        """Return why the pods that were read keep the pod off this node, or "" if they do not."""
        return self.anti_affinity_reason(node) or self._affinity_reason(node) or self._spread_reason(node)

    def anti_affinity_reason(self, node: Node) -> str:
        conflicts = [domain for domain in node.labels.items() if domain in self.avoided_pods]
        if conflicts:
            other = self.avoided_pods[conflicts[0]]
            where = "" if other.node == node.name else f" on {other.node}"
            return f"anti-affinity with {other.name}{where}"
        repelling = (self.repelling_pods[domain] for domain in node.labels.items() if domain in self.repelling_pods)
        return next((f"anti-affinity of {other.name}" for other in repelling), "")

    def _affinity_reason(self, node: Node) -> str:
        for term in self.pod.spec.affinity:
            value = node.labels.get(term.topology_key)
            is_matched = self.is_first_in_group or (term.topology_key, value) in self.affinity_domains
            if value is None or not is_matched:
                return self.unread_reason or "pod affinity does not match"
        return ""

    def _spread_reason(self, node: Node) -> str:
        for spread in self.spreads:
            key = spread.constraint.topology_key
            if key not in node.labels:
                return f"missing topology spread label {key}"
            if spread.exceeds_max_skew(node.labels[key]):
                return f"topology spread over {key} would exceed maxSkew {spread.constraint.max_skew}"
        return ""

    def unknown_reason(self, node: Node) -> str:
        """Return why too few pods were read to accept this node, or "" if enough were."""
        if self.unread_reason and (self.spreads or self.is_first_in_group):
            return self.unread_reason
        reasons = (self.unread_domains[domain] for domain in node.labels.items() if domain in self.unread_domains)
        return next(reasons, "")


def build_affinity_state(pod: Pod, state: SchedulingState) -> AffinityState:
    has_rules = pod.spec.affinity or pod.spec.anti_affinity or pod.spec.spread
    relevant = chain.from_iterable(state.pods_by_node.values()) if has_rules else state.repelling_pods
    others = [
        (other, state.nodes[other.node]) for other in relevant if other.uid != pod.uid and other.node in state.nodes
    ]

    # An unknown match counts as a conflict.
    avoided_pods: dict[Domain, Pod] = {}
    repelling_pods: dict[Domain, Pod] = {}
    for other, node in others:
        for term in pod.spec.anti_affinity:
            if _selects(term, pod, other) is not False:
                avoided_pods.update(_map_domain_to_pod(term.topology_key, node, other))
        for term in other.spec.anti_affinity:
            if _selects(term, other, pod) is not False:
                repelling_pods.update(_map_domain_to_pod(term.topology_key, node, other))

    affinity_domains, is_first_in_group = _match_affinity(pod, others)
    unread_domains, unread_reason = _describe_unread(pod, state)
    return AffinityState(
        pod=pod,
        avoided_pods=avoided_pods,
        repelling_pods=repelling_pods,
        affinity_domains=affinity_domains,
        is_first_in_group=is_first_in_group,
        spreads=_count_spreads(pod, others, state),
        unread_domains=unread_domains,
        unread_reason=unread_reason,
    )


def _match_affinity(pod: Pod, others: Iterable[tuple[Pod, Node]]) -> tuple[frozenset[Domain], bool]:
    """Return the domains that satisfy the pod's affinity, and whether it is the first pod of its group."""
    terms = pod.spec.affinity
    if not terms:
        return frozenset(), False

    keys = [term.topology_key for term in terms]
    affinity_domains: set[Domain] = set()
    is_first = all(_selects(term, pod, pod) for term in terms)
    for other, node in others:
        matches = [_selects(term, pod, other) for term in terms]
        domains = {(key, node.labels[key]) for key in keys if key in node.labels}
        may_match = False not in matches
        if may_match and domains:
            is_first = False
        if all(matches):
            affinity_domains |= domains
    return frozenset(affinity_domains), is_first


def _selects(term: AffinityTerm, owner: Pod, other: Pod) -> bool | None:
    """Return whether `owner`'s term selects `other`, or None if that is unknown. A null selector selects nothing."""
    covers = term.covers(other.namespace, owner.namespace)
    if covers is False or term.selector is None or not term.selector.matches(other.labels):
        return False
    return covers


def is_constrained_by(pod: Pod, other: Pod) -> bool:
    """Return whether the other pod's presence can decide where this one may run."""
    selectors = (rule.selector for rule in (*pod.spec.affinity, *pod.spec.anti_affinity, *pod.spec.spread))
    is_repelled = any(_selects(term, other, pod) is not False for term in other.spec.anti_affinity)
    return is_repelled or any(selector is not None and selector.matches(other.labels) for selector in selectors)


def _map_domain_to_pod(key: str, node: Node, pod: Pod) -> dict[Domain, Pod]:
    return {(key, node.labels[key]): pod} if key in node.labels else {}


def _count_spreads(pod: Pod, others: Iterable[tuple[Pod, Node]], state: SchedulingState) -> tuple[SpreadCounts, ...]:
    """Count the matching pods per domain for each of the pod's topology spread constraints.

    Only nodes that have the keys of all constraints and pass the constraint's policies form domains.
    """
    constraints = pod.spec.spread
    if not constraints:
        return ()

    namespace_pods = [
        (other, node) for other, node in others if other.namespace == pod.namespace and not other.is_terminating
    ]
    labeled_nodes = [
        node
        for node in state.nodes.values()
        if all(constraint.topology_key in node.labels for constraint in constraints)
    ]

    spreads: list[SpreadCounts] = []
    for constraint in constraints:
        counted = {
            node.name
            for node in labeled_nodes
            if is_in_spread_domain(
                pod, node, state, honors_affinity=constraint.honors_affinity, honors_taints=constraint.honors_taints
            )
        }
        counts = Counter({state.nodes[name].labels[constraint.topology_key]: 0 for name in counted})
        selector = constraint.counted
        for other, node in namespace_pods:
            if node.name in counted and selector is not None and selector.matches(other.labels):
                counts[node.labels[constraint.topology_key]] += 1
        self_match = int(constraint.selector is not None and constraint.selector.matches(pod.labels))
        spreads.append(SpreadCounts(constraint, counts, self_match))
    return tuple(spreads)


# --- pod queries ---


def list_required_queries(pod: Pod, state: SchedulingState) -> frozenset[PodQuery]:
    """Return the queries for the pods that the successor's rules select and that may not have been read yet.

    Anti-affinity by hostname needs no query, because the pods of each candidate node are read anyway.
    """
    return frozenset(query for query, _ in _list_missing_queries(state.build_successor(pod), state))


def _list_missing_queries(pod: Pod, state: SchedulingState) -> list[tuple[PodQuery, str]]:
    missing = [(query, key) for query, key in _iter_queries(pod) if not _is_covered(query, state)]
    return missing if missing and _find_unread_nodes(state) else []


def _find_unread_nodes(state: SchedulingState) -> set[str]:
    return state.nodes.keys() - state.read_nodes - {state.drained_node}


def _describe_unread(pod: Pod, state: SchedulingState) -> tuple[dict[Domain, str], str]:
    """Return the values of `AffinityState.unread_domains` and `AffinityState.unread_reason`."""
    missing = _list_missing_queries(pod, state)
    if not missing:
        return {}, ""

    reasons: dict[str, str] = {}
    for query, key in missing:
        _, selector = query
        reasons[key] = state.query_errors.get(query) or f"pods with {selector} were not read"

    unread_nodes = [state.nodes[name] for name in _find_unread_nodes(state)]
    domains: dict[Domain, str] = {}
    for key, reason in reasons.items():
        for node in unread_nodes:
            if key in node.labels:
                domains[key, node.labels[key]] = reason
    return domains, reasons.get(_ALL_NODES, "")


def _iter_queries(pod: Pod) -> Iterable[tuple[PodQuery, str]]:
    """Yield each query with the topology key whose domains it affects, or with `_ALL_NODES`."""
    terms = [(term, _ALL_NODES) for term in pod.spec.affinity]
    terms += [(term, term.topology_key) for term in pod.spec.anti_affinity]
    for term, key in terms:
        if term.selector is not None and key != HOSTNAME_TOPOLOGY:
            for namespace in _list_namespaces(term, pod):
                yield (namespace, term.selector), key

    for constraint in pod.spec.spread:
        if constraint.counted is not None:
            yield (pod.namespace, constraint.counted), _ALL_NODES


def _list_namespaces(term: AffinityTerm, owner: Pod) -> Iterable[str]:
    if term.all_namespaces or term.namespace_selector is not None:
        return (_ALL_NAMESPACES,)
    return term.namespaces or (owner.namespace,)


def _is_covered(query: PodQuery, state: SchedulingState) -> bool:
    """Return whether a completed query covers this one. A selector with fewer requirements matches a superset."""
    namespace, selector = query
    return any(
        read_namespace in (_ALL_NAMESPACES, namespace) and set(read_selector.requirements) <= set(selector.requirements)
        for read_namespace, read_selector in state.completed_queries
    )
