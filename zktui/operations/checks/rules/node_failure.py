"""Chapter 10: what the loss of a node, or of a zone, would do.

Sources: Kubernetes' tutorial "Tolerating Node Failure"; core/v1 PodAntiAffinity and TopologySpreadConstraint (a term
keeps a pod away from pods that its selector matches, so one that does not match the template's labels keeps nothing
away); well-known labels kubernetes.io/hostname and topology.kubernetes.io/zone.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, AffinityTerm, Pod, Taint
from zktui.core.kube.unstructured import Document, get_bool, get_nested, get_objects, get_text
from zktui.core.zookeeper.quorum_verifier import compute_margin, majority_size
from zktui.core.zookeeper.types import Ensemble, ServerMode, VoterView
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import Chapter, Check, Evidence, Result
from zktui.operations.checks.rules.fixes import mending, patches, selector_of_all
from zktui.operations.checks.rules.missing_voters import absent_voters, pod_of
from zktui.util.text import join_names

ZONE = "topology.kubernetes.io/zone"
OLD_ZONE = "failure-domain.beta.kubernetes.io/zone"
"""Before Kubernetes 1.17."""
_RULES = ("spec", "affinity", "podAntiAffinity")


def nodes(inventory: Inventory) -> Iterable[Check]:
    yield _placement(inventory)
    yield _lost(inventory, "node", {pod.name: pod.node for pod in inventory.pods if pod.node})
    yield _zones(inventory)
    yield _anti_affinity(inventory)
    yield _spare(inventory)


def zones(inventory: Inventory) -> Mapping[str, str]:
    """Node to zone; nodes that name none are left out."""
    told = ((n, get_text(n, "metadata", "labels", ZONE)) for n in inventory.nodes.value or ())
    found = {get_text(n, "metadata", "name"): zone or get_text(n, "metadata", "labels", OLD_ZONE) for n, zone in told}
    return {name: zone for name, zone in found.items() if zone}


def voters(inventory: Inventory) -> tuple[Pod, ...] | None:
    """Pods whose server votes; None when the configuration is not known."""
    config = inventory.config.value
    if config is None:
        return None
    ids = {server.myid for server in config.voters}
    servers = ((pod, config.find_server(pod)) for pod in inventory.pods)
    return tuple(pod for pod, server in servers if server is not None and server.myid in ids)


def _not_serving(inventory: Inventory) -> tuple[frozenset[str], frozenset[str]]:
    """Members that say themselves that they do not serve, and those that say nothing. By pod name."""
    told = {member.pod.name: member.report.mode for member in inventory.members}
    stopped = (name for name, mode in told.items() if mode in (ServerMode.LOOKING, ServerMode.READ_ONLY))
    return frozenset(stopped), frozenset(
        n for n, mode in told.items() if mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)
    )


def _placement(inventory: Inventory) -> Check:
    zone_of = zones(inventory)

    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            others = [p.name for p in inventory.pods if p.node == pod.node and p.name != pod.name]
            place = f"{pod.node}, zone {zone_of[pod.node]}" if pod.node in zone_of else pod.node
            if not pod.node:
                yield Evidence(pod.name, Result.UNKNOWN, "it is on no node yet")
            elif others:
                yield Evidence(pod.name, Result.WARN, f"{place}, together with {', '.join(others)}")
            else:
                yield Evidence(pod.name, Result.PASS, place)

    return Check(
        "nodes.placement",
        Chapter.NODE_FAILURE,
        "Each member has a node of its own",
        tuple(seen()),
        "Members of one node go together. Anti-affinity keeps them apart from their next start on.",
        by_hand="for i in 0 1 2; do kubectl get pod zk-$i --template {{.spec.nodeName}}; echo; done",
    )


def _lost(inventory: Inventory, what: str, place: Mapping[str, str]) -> Check:
    """Which single node (or zone) would take quorum. `place` is pod name to where it is."""
    # All in one zone is how many clusters are made; all on one node is a fault.
    bad = Result.FAIL if what == "node" else Result.WARN

    def seen() -> Iterator[Evidence]:
        config, voting = inventory.config.value, voters(inventory)
        if config is None or voting is None:
            yield Evidence("", Result.UNKNOWN, inventory.config.why)
            return
        everyone, total = VoterView(config.servers), len(config.voters)
        ids = {pod.name: server.myid for pod in voting if (server := config.find_server(pod)) is not None}
        needed = "a quorum by groups and weights is" if config.is_hierarchical else f"{majority_size(total)} are"
        elsewhere = [pod.name for pod in voting if pod.name not in place]
        absent = absent_voters(inventory)
        if elsewhere:
            yield Evidence("", Result.UNKNOWN, f"of no known {what}: {', '.join(elsewhere)}")
        elif absent.elsewhere:
            names = ", ".join(server.host for server in absent.elsewhere)
            yield Evidence(
                "", Result.UNKNOWN, f"no {'pods' if len(absent.elsewhere) > 1 else 'pod'} of this ensemble: {names}"
            )
        stopped, silent = _not_serving(inventory)
        away = [pod_of(server.host) for server in absent.scaled_away]
        unheard = [server.host for server in absent.elsewhere]
        nowhere, far = ({server.myid for server in some} for some in (absent.scaled_away, absent.elsewhere))
        for name in sorted({place[pod.name] for pod in voting if pod.name in place}):
            there = [pod.name for pod in voting if place.get(pod.name) == name]
            gone = [pod.name for pod in voting if pod.name in stopped | silent and pod.name not in there]
            perhaps = everyone.voters - nowhere - {ids[pod] for pod in ids.keys() & {*there, *stopped}}
            surely = perhaps - far - {ids[pod] for pod in ids.keys() & silent}
            gone += [*away, *unheard]
            heard = total - len(there) - len(gone)
            now = f", since {', '.join(gone)} {'does' if len(gone) == 1 else 'do'} not serve now" if gone else ""
            words = f"without {what} {name} ({', '.join(there)}) {heard} of {total} voters are left{now}"
            if not heard and perhaps:
                # No answer from any of the others does not mean that none of them is up.
                words = f"without {what} {name} ({', '.join(there)}) 0 to {len(perhaps)} voters are left"
            if compute_margin(everyone, perhaps) < 0:
                yield Evidence("", bad, f"{words}; {needed} needed")
            elif compute_margin(everyone, surely) < 0:
                # One that does not answer us may serve all the same.
                yield Evidence("", Result.UNKNOWN, f"{words}, as far as they can be heard; {needed} needed")
            elif config.is_hierarchical:
                yield Evidence("", Result.PASS, f"{words}, and they are a quorum by groups and weights")
            else:
                yield Evidence("", Result.PASS, f"{words}, {needed} enough")

    return Check(
        f"nodes.single-{what}",
        Chapter.NODE_FAILURE,
        f"No single {what} takes quorum with it",
        tuple(seen()),
        f"When that {what} fails, the ensemble is down until it is back. Spread the voters over three {what}s.",
        by_hand="kubectl get pods -l app=zk -o wide" if what == "node" else f"kubectl get nodes -L {ZONE}",
    )


def _zones(inventory: Inventory) -> Check:
    zone_of = zones(inventory)
    if not zone_of:
        found = Evidence("", Result.WARN, f"no node has the label {ZONE}: all of them may be one zone")
        if inventory.nodes.value is None:
            found = Evidence("", Result.UNKNOWN, inventory.nodes.why)
        advice = (
            "Where the nodes are of several zones, the scheduler and this check need their labels to tell them apart."
        )
        title = "No single zone takes quorum with it"
        return Check(
            "nodes.single-zone", Chapter.NODE_FAILURE, title, (found,), advice, by_hand=f"kubectl get nodes -L {ZONE}"
        )
    return _lost(inventory, "zone", {p.name: zone_of[p.node] for p in inventory.pods if p.node in zone_of})


def _anti_affinity(inventory: Inventory) -> Check:
    crews = inventory.ensemble.parts
    found = _together(inventory) if len(crews) > 1 else _rule_of(inventory, inventory.ensemble)
    return Check(
        "nodes.anti-affinity",
        Chapter.NODE_FAILURE,
        "The scheduler has to keep members apart",
        (found,),
        "Only a required rule whose selector matches the pods' own labels guarantees it. A change of the template "
        "begins a rolling update, which asks no budget." + mending(inventory, "placing"),
        patch=_patches(inventory) if found.result in (Result.WARN, Result.FAIL) else (),
        by_hand="kubectl get sts zk -o jsonpath='{.spec.template.spec.affinity}'",
    )


def _together(inventory: Inventory) -> Evidence:
    """The scheduler heeds the rules of either of two pods: one that selects the other is enough."""
    crews = inventory.ensemble.parts
    pairs = [(a, b) for n, a in enumerate(crews) for b in crews[n:] if a is not b or a.statefulset.replicas > 1]
    loose = [(a, b) for a, b in pairs if not (_keeps_away(a, b) or _keeps_away(b, a))]
    if not loose:
        return Evidence("", Result.PASS, "required: no two members on one node, and one that finds none waits")
    whom = dict.fromkeys(owner for a, b in loose for owner in (*a.owner_names, *b.owner_names))
    return Evidence(
        "", Result.WARN, f"no required rule keeps pods of {join_names(whom)} apart: where they are is chance"
    )


def _keeps_away(crew: Ensemble, other: Ensemble) -> bool:
    sts = crew.statefulset
    terms = [t for t in sts.template.anti_affinity if t.covers(sts.namespace, sts.namespace) is not False]
    by_host = (term for term in terms if term.topology_key == HOSTNAME_TOPOLOGY and term.selector is not None)
    return any(t.selector.matches(other.statefulset.template_labels) for t in by_host if t.selector is not None)


def _rule_of(inventory: Inventory, crew: Ensemble) -> Evidence:
    """Of the one object that makes all members."""
    sts = crew.statefulset
    terms = [t for t in sts.template.anti_affinity if t.covers(sts.namespace, sts.namespace) is not False]
    effective = [t for t in terms if t.selector is not None and t.selector.matches(sts.template_labels)]
    spread = [s for s in sts.template.spread if s.selector is not None and s.selector.matches(sts.template_labels)]
    by_host = [s for s in spread if s.topology_key == HOSTNAME_TOPOLOGY]
    if any(term.topology_key == HOSTNAME_TOPOLOGY for term in effective):
        return Evidence("", Result.PASS, "required: no two members on one node, and one that finds none waits")
    if effective:
        return _by_label(inventory, sorted({term.topology_key for term in effective}))
    if by_host:
        skew = min(s.max_skew for s in by_host)
        words = f"spread over nodes, at most {skew} apart: two on one node only where no eligible node has fewer"
        return Evidence("", Result.PASS if skew == 1 else Result.WARN, words)
    if terms:
        return Evidence("", Result.FAIL, _mismatch(terms, sts.template_labels))
    made = inventory.document_of(crew)
    template = get_nested(made.value, "spec", "template")
    if made.value is None:
        # What an operator has in place of a StatefulSet is not read: its pods tell the same.
        told = next((inventory.pod_documents.get(pod.name) for pod in inventory.pods), None)
        template = told if crew.controller is not None else None
        if template is None:
            return Evidence("", Result.UNKNOWN, f"no rule is required; of preferred ones: {made.why}")
    if get_objects(template, *_RULES, "preferredDuringSchedulingIgnoredDuringExecution"):
        return Evidence("", Result.WARN, "only preferred: where room is short two members share a node")
    return Evidence("", Result.WARN, "no rule keeps members apart: where they are is chance")


def _by_label(inventory: Inventory, keys: Sequence[str]) -> Evidence:
    """A term says nothing of nodes that lack its label: there it keeps nothing apart."""
    named = inventory.nodes.value
    words = f"required: no two members of one {', '.join(keys)}"
    if named is None:
        return Evidence("", Result.UNKNOWN, f"{words}; whether the nodes have that label: {inventory.nodes.why}")
    bare = [
        get_text(n, "metadata", "name") for n in named if not any(get_text(n, "metadata", "labels", k) for k in keys)
    ]
    if bare:
        return Evidence("", Result.WARN, f"{words}, but nothing apart on nodes without that label: {', '.join(bare)}")
    return Evidence("", Result.PASS, words)


def _mismatch(terms: Iterable[AffinityTerm], labels: Mapping[str, str]) -> str:
    wanted = "; ".join(str(term.selector) if term.selector is not None else "nothing" for term in terms)
    own = ", ".join(f"{key}={value}" for key, value in sorted(labels.items()))
    return f"required, but it keeps nothing apart: it selects {wanted}, and the members' labels are {own}"


def _patches(inventory: Inventory) -> tuple[str, ...]:
    """With a selector that finds all members, whatever makes them."""
    selector = selector_of_all(inventory)
    if selector is None:
        return ()
    several = [r for r in selector.requirements if len(r.values) > 1]
    one = {"matchLabels": {r.key: r.values[0] for r in selector.requirements if r.operator == "In"}}
    any_of = {"matchExpressions": [{"key": r.key, "operator": r.operator, "values": [*r.values]} for r in several]}
    term = {"labelSelector": any_of if several else one, "topologyKey": HOSTNAME_TOPOLOGY}
    rule = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return patches(inventory, lambda _: {"affinity": rule})


def _spare(inventory: Inventory) -> Check:
    """Is there a node for the member of one that is lost? Room and volumes are the maintenance review's."""
    taken = {pod.node for pod in inventory.pods}
    if inventory.nodes.value is None:
        found = Evidence("", Result.UNKNOWN, inventory.nodes.why)
    else:
        free = [get_text(n, "metadata", "name") for n in inventory.nodes.value if _takes(n, inventory)]
        free = [name for name in free if name not in taken]
        words = f"{', '.join(free)} could take one" if free else "every node that takes pods has a member already"
        unscheduled = inventory.ensemble.statefulset.replicas - sum(bool(pod.node) for pod in inventory.pods)
        if free and len(free) <= unscheduled:
            words = f"members that are not scheduled yet need {', '.join(free)}, so no node is spare"
        found = Evidence("", Result.PASS if len(free) > max(0, unscheduled) else Result.WARN, words)
    return Check(
        "nodes.spare",
        Chapter.NODE_FAILURE,
        "A lost node's member finds another",
        (found,),
        "With members kept apart, the member of a lost or drained node stays Pending until the node is back: one more "
        "node lets it move.",
        by_hand="kubectl get nodes",
    )


def _takes(node: Document, inventory: Inventory) -> bool:
    ready = any(
        get_text(c, "type") == "Ready" and get_text(c, "status") == "True"
        for c in get_objects(node, "status", "conditions")
    )
    taints = (
        Taint(get_text(t, "key"), get_text(t, "effect"), get_text(t, "value"))
        for t in get_objects(node, "spec", "taints")
    )
    tolerated = inventory.ensemble.statefulset.template.tolerations
    barred = (t for t in taints if t.effect in ("NoSchedule", "NoExecute"))
    shut = any(not any(t.tolerates(taint) for t in tolerated) for taint in barred)
    return ready and not shut and not get_bool(node, "spec", "unschedulable")
