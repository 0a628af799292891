"""What the pods that run elsewhere mean for one more pod: affinity, anti-affinity, topology spread.

Source: the scheduler's filters InterPodAffinity and PodTopologySpread. All pods are looked at once; each node is then
judged by its labels alone.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping

from msgspec import Struct

from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, AffinityTerm, Node, Pod, SpreadConstraint
from zktui.maintenance.snapshot.node_filters import is_domain
from zktui.maintenance.snapshot.scheduling_state import Ask, Terrain

Domain = tuple[str, str]
"""A topology key, and the value that its nodes have in common."""


class Spread(Struct, frozen=True):
    rule: SpreadConstraint
    counts: Mapping[str, int]
    """Matching pods by domain."""
    own: int
    """1 when the pod itself is one of them."""

    def skewed(self, domain: str) -> bool:
        least = min(self.counts.values(), default=0) if len(self.counts) >= self.rule.min_domains else 0
        return self.counts.get(domain, 0) + self.own - least > self.rule.max_skew


class Company(Struct, frozen=True):
    pod: Pod
    kept_apart: Mapping[Domain, Pod]
    """Where a pod is that the pod's own anti-affinity is about; one of each domain."""
    guarded: Mapping[Domain, Pod]
    """Where a pod is whose anti-affinity is about this pod."""
    beside: frozenset[Domain]
    """Where a pod is that all terms of its affinity are about."""
    first: bool
    """No such pod is anywhere, and it is one itself: the first of its group starts wherever the labels are."""
    spreads: tuple[Spread, ...]
    unseen: Mapping[Domain, str]
    """Domains with pods that were not read although its anti-affinity is about them, and why."""
    blind: str
    """Why pods were not read that its affinity or topology spread is about; empty when all were."""

    def objection(self, node: Node) -> str:
        """Why the node can't take the pod, by the pods that were read; empty when it can."""
        return self._anti_affinity(node) or self._affinity(node) or self._spread(node)

    def _anti_affinity(self, node: Node) -> str:
        here = [domain for domain in node.labels.items() if domain in self.kept_apart]
        if here:
            other = self.kept_apart[here[0]]
            where = "" if other.node == node.name else f" on {other.node}"
            return f"{other.name} is there{where}, and anti-affinity keeps them apart"
        guards = (self.guarded[domain] for domain in node.labels.items() if domain in self.guarded)
        return next((f"{other.name}'s anti-affinity keeps the pod away" for other in guards), "")

    def _affinity(self, node: Node) -> str:
        for term in self.pod.spec.affinity:
            value = node.labels.get(term.topology_key)
            if value is None or (not self.first and (term.topology_key, value) not in self.beside):
                return self.blind or "a pod that it must run beside is not there"
        return ""

    def _spread(self, node: Node) -> str:
        for spread in self.spreads:
            key = spread.rule.topology_key
            if key not in node.labels:
                return f"it has no label {key} to spread over"
            if spread.skewed(node.labels[key]):
                return f"topology spread over {key}: more than {spread.rule.max_skew} apart"
        return ""

    def gap(self, node: Node) -> str:
        """Why what was read does not suffice to say that the node can take the pod; empty when it does."""
        if self.blind and (self.spreads or self.first):
            return self.blind
        return next((self.unseen[domain] for domain in node.labels.items() if domain in self.unseen), "")


def company_of(pod: Pod, terrain: Terrain) -> Company:
    kept_apart: dict[Domain, Pod] = {}
    guarded: dict[Domain, Pod] = {}
    beside: set[Domain] = set()
    first = bool(pod.spec.affinity) and all(_reaches(term, pod, pod) for term in pod.spec.affinity)
    others = [(p, terrain.nodes[p.node]) for p in terrain.pods if p.uid != pod.uid and p.node in terrain.nodes]
    for other, home in others:
        for term in pod.spec.anti_affinity:
            if _reaches(term, pod, other) is not False:
                kept_apart.update(_domain(term.topology_key, home, other))
        for term in other.spec.anti_affinity:
            if _reaches(term, other, pod) is not False:
                guarded.update(_domain(term.topology_key, home, other))
        if pod.spec.affinity:
            found = [_reaches(term, pod, other) for term in pod.spec.affinity]
            near = {domain for term in pod.spec.affinity for domain in _domain(term.topology_key, home, other)}
            first = first and (False in found or not near)
            beside |= near if all(found) else set()
    spreads = _spreads(pod, others, terrain)
    return Company(pod, kept_apart, guarded, frozenset(beside), first, spreads, *_unseen(pod, terrain))


def _reaches(term: AffinityTerm, owner: Pod, other: Pod) -> bool | None:
    """Whether the term of `owner` selects `other`; None when that is not known. A null selector selects nothing."""
    if term.selector is None or not term.selector.matches(other.labels):
        return False
    return term.covers(other.namespace, owner.namespace)


def _domain(key: str, home: Node, pod: Pod) -> dict[Domain, Pod]:
    return {(key, home.labels[key]): pod} if key in home.labels else {}


def _spreads(pod: Pod, others: Iterable[tuple[Pod, Node]], terrain: Terrain) -> tuple[Spread, ...]:
    """Domains are those of nodes that have all the constraints' keys and that the constraint's policies let count."""
    rules = pod.spec.spread
    if not rules:
        return ()
    mine = [(p, home) for p, home in others if p.namespace == pod.namespace and not p.is_terminating]
    whole = [node for node in terrain.nodes.values() if all(rule.topology_key in node.labels for rule in rules)]
    found: list[Spread] = []
    for rule in rules:
        policies = {"honours_affinity": rule.honours_affinity, "honours_taints": rule.honours_taints}
        counted = {node.name for node in whole if is_domain(pod, node, terrain, **policies)}
        counts = Counter({terrain.nodes[name].labels[rule.topology_key]: 0 for name in counted})
        for other, home in mine:
            if home.name in counted and rule.selector is not None and rule.selector.matches(other.labels):
                counts[home.labels[rule.topology_key]] += 1
        own = int(rule.selector is not None and rule.selector.matches(pod.labels))
        found.append(Spread(rule, counts, own))
    return tuple(found)


# -- what has to be read --


def wanted_lists(pod: Pod, terrain: Terrain) -> frozenset[Ask]:
    """Which pods the pod's rules are about, wherever they are, as far as not all of them were read.

    Anti-affinity by node needs none: the pods of a node that may take it are read anyway.
    """
    return frozenset(ask for ask, _ in _missing(pod, terrain))


def _missing(pod: Pod, terrain: Terrain) -> list[tuple[Ask, str]]:
    if terrain.nodes.keys() - terrain.known <= {terrain.drained}:
        return []
    return [(ask, key) for ask, key in _asks(pod) if not _listed(ask, terrain)]


def _unseen(pod: Pod, terrain: Terrain) -> tuple[dict[Domain, str], str]:
    """See `Company.unseen` and `blind`."""
    missing = _missing(pod, terrain)
    if not missing:
        return {}, ""
    whys = {key: terrain.unlisted.get(ask) or f"pods with {ask[1]} were not looked at" for ask, key in missing}
    hidden = [terrain.nodes[name].labels for name in terrain.nodes.keys() - terrain.known - {terrain.drained}]
    domains = {(key, labels[key]): why for key, why in whys.items() for labels in hidden if key in labels}
    return domains, whys.get("", "")


def _asks(pod: Pod) -> Iterable[tuple[Ask, str]]:
    """Each with the topology key whose domains it decides; empty where it decides all nodes."""
    terms = [(term, "") for term in pod.spec.affinity]
    terms += [(term, term.topology_key) for term in pod.spec.anti_affinity]
    for term, key in terms:
        if term.selector is not None and key != HOSTNAME_TOPOLOGY:
            anywhere = term.all_namespaces or term.namespace_selector is not None
            for namespace in ("",) if anywhere else (term.namespaces or (pod.namespace,)):
                yield (namespace, term.selector), key
    for rule in pod.spec.spread:
        if rule.selector is not None:
            yield (pod.namespace, rule.selector), ""


def _listed(ask: Ask, terrain: Terrain) -> bool:
    """Anyone who has more labels to match is among those that match fewer."""
    namespace, selector = ask
    return any(
        space in ("", namespace) and set(read.requirements) <= set(selector.requirements)
        for space, read in terrain.listed
    )
