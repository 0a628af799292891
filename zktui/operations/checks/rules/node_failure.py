"""Chapter 10: check what the loss of a node or a zone would do.

Sources: "Tolerating Node Failure" in the Kubernetes tutorial, core/v1 PodAntiAffinity and TopologySpreadConstraint, and
the well-known labels kubernetes.io/hostname and topology.kubernetes.io/zone. A term keeps a pod away from the pods that
its selector matches, so it has no effect unless it matches the template's labels.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, AffinityTerm, Pod, Taint
from zktui.core.kube.unstructured import Document, get_bool, get_nested, get_objects, get_text
from zktui.core.zookeeper.quorum_verifier import compute_margin, majority_size
from zktui.core.zookeeper.types import Ensemble, ServerMode, VoterView
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.fixes import build_template_patches, describe_how_to_change, find_common_selector
from zktui.operations.checks.rules.missing_voters import find_missing_voters, get_pod_name
from zktui.util.text import join_names

ZONE_LABEL = "topology.kubernetes.io/zone"
LEGACY_ZONE_LABEL = "failure-domain.beta.kubernetes.io/zone"
"""The zone label before Kubernetes 1.17."""
_ANTI_AFFINITY_PATH = ("spec", "affinity", "podAntiAffinity")


def check_node_failure(inventory: Inventory) -> Iterable[Check]:
    yield _check_placement(inventory)
    yield _check_domain_loss(inventory, "node", {pod.name: pod.node for pod in inventory.pods if pod.node})
    yield _check_zone_loss(inventory)
    yield _check_anti_affinity(inventory)
    yield _check_spare_node(inventory)


def get_node_zones(inventory: Inventory) -> Mapping[str, str]:
    """Return the zone of each node that has a zone label."""
    labeled = ((n, get_text(n, "metadata", "labels", ZONE_LABEL)) for n in inventory.nodes.value or ())
    zones = {
        get_text(n, "metadata", "name"): zone or get_text(n, "metadata", "labels", LEGACY_ZONE_LABEL)
        for n, zone in labeled
    }
    return {name: zone for name, zone in zones.items() if zone}


def list_voter_pods(inventory: Inventory) -> tuple[Pod, ...] | None:
    """Return the pods whose server is a voter, or None if the configuration is unknown."""
    config = inventory.config.value
    if config is None:
        return None
    ids = {server.myid for server in config.voters}
    servers = ((pod, config.find_server(pod)) for pod in inventory.pods)
    return tuple(pod for pod, server in servers if server is not None and server.myid in ids)


def _list_not_serving(inventory: Inventory) -> tuple[frozenset[str], frozenset[str]]:
    """Return the pod names of the members that report that they are not serving, and of those that do not respond."""
    modes = {member.pod.name: member.report.mode for member in inventory.members}
    not_serving = (name for name, mode in modes.items() if mode in (ServerMode.LOOKING, ServerMode.READ_ONLY))
    unreachable = (name for name, mode in modes.items() if mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN))
    return frozenset(not_serving), frozenset(unreachable)


def _check_placement(inventory: Inventory) -> Check:
    zone_by_node = get_node_zones(inventory)

    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            others = [p.name for p in inventory.pods if p.node == pod.node and p.name != pod.name]
            location = f"{pod.node}, zone {zone_by_node[pod.node]}" if pod.node in zone_by_node else pod.node
            if not pod.node:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, "it is on no node yet")
            elif others:
                yield CheckEvidence(pod.name, CheckResult.WARN, f"{location}, together with {', '.join(others)}")
            else:
                yield CheckEvidence(pod.name, CheckResult.PASS, location)

    return Check(
        "nodes.placement",
        Chapter.NODE_FAILURE,
        "Each member has a node of its own",
        tuple(iter_evidence()),
        "Members of one node go together. Anti-affinity keeps them apart from their next start on.",
        manual_command="for i in 0 1 2; do kubectl get pod zk-$i --template {{.spec.nodeName}}; echo; done",
    )


def _check_domain_loss(inventory: Inventory, domain_kind: str, domain_by_pod: Mapping[str, str]) -> Check:
    """Check whether the loss of a single node or zone, as chosen by `domain_kind`, would break the quorum."""
    # Many clusters have only one zone, so that is a warning. A single node is a failure.
    loss_result = CheckResult.FAIL if domain_kind == "node" else CheckResult.WARN

    def iter_evidence() -> Iterator[CheckEvidence]:
        config, voting = inventory.config.value, list_voter_pods(inventory)
        if config is None or voting is None:
            yield CheckEvidence("", CheckResult.UNKNOWN, inventory.config.reason)
            return
        voter_view, total = VoterView(config.servers), len(config.voters)
        ids = {pod.name: server.myid for pod in voting if (server := config.find_server(pod)) is not None}
        needed = "a quorum by groups and weights is" if config.is_hierarchical else f"{majority_size(total)} are"
        unplaced = [pod.name for pod in voting if pod.name not in domain_by_pod]
        absent = find_missing_voters(inventory)
        if unplaced:
            yield CheckEvidence("", CheckResult.UNKNOWN, f"of no known {domain_kind}: {', '.join(unplaced)}")
        elif absent.external:
            names = ", ".join(server.host for server in absent.external)
            yield CheckEvidence(
                "", CheckResult.UNKNOWN, f"no {'pods' if len(absent.external) > 1 else 'pod'} of this ensemble: {names}"
            )
        not_serving, unreachable = _list_not_serving(inventory)
        scaled_away = [get_pod_name(server.host) for server in absent.scaled_away]
        external = [server.host for server in absent.external]
        scaled_away_ids, external_ids = (
            {server.myid for server in servers} for servers in (absent.scaled_away, absent.external)
        )
        for name in sorted({domain_by_pod[pod.name] for pod in voting if pod.name in domain_by_pod}):
            in_domain = [pod.name for pod in voting if domain_by_pod.get(pod.name) == name]
            down = [pod.name for pod in voting if pod.name in not_serving | unreachable and pod.name not in in_domain]
            possibly_up = (
                voter_view.voters - scaled_away_ids - {ids[pod] for pod in ids.keys() & {*in_domain, *not_serving}}
            )
            certainly_up = possibly_up - external_ids - {ids[pod] for pod in ids.keys() & unreachable}
            down += [*scaled_away, *external]
            remaining = total - len(in_domain) - len(down)
            down_note = f", since {', '.join(down)} {'does' if len(down) == 1 else 'do'} not serve now" if down else ""
            scenario = f"without {domain_kind} {name} ({', '.join(in_domain)})"
            message = f"{scenario} {remaining} of {total} voters are left{down_note}"
            if not remaining and possibly_up:
                # Even if none of the others responds, some of them may be up.
                message = f"{scenario} 0 to {len(possibly_up)} voters are left"
            if compute_margin(voter_view, possibly_up) < 0:
                yield CheckEvidence("", loss_result, f"{message}; {needed} needed")
            elif compute_margin(voter_view, certainly_up) < 0:
                # A member that does not respond to zktui may still be serving.
                yield CheckEvidence("", CheckResult.UNKNOWN, f"{message}, as far as they can be heard; {needed} needed")
            elif config.is_hierarchical:
                yield CheckEvidence("", CheckResult.PASS, f"{message}, and they are a quorum by groups and weights")
            else:
                yield CheckEvidence("", CheckResult.PASS, f"{message}, {needed} enough")

    command = "kubectl get pods -l app=zk -o wide" if domain_kind == "node" else f"kubectl get nodes -L {ZONE_LABEL}"
    return Check(
        f"nodes.single-{domain_kind}",
        Chapter.NODE_FAILURE,
        f"No single {domain_kind} takes quorum with it",
        tuple(iter_evidence()),
        f"When that {domain_kind} fails, the ensemble is down until it is back. "
        f"Spread the voters over three {domain_kind}s.",
        manual_command=command,
    )


def _check_zone_loss(inventory: Inventory) -> Check:
    zone_by_node = get_node_zones(inventory)
    if not zone_by_node:
        evidence = CheckEvidence(
            "", CheckResult.WARN, f"no node has the label {ZONE_LABEL}: all of them may be one zone"
        )
        if inventory.nodes.value is None:
            evidence = CheckEvidence("", CheckResult.UNKNOWN, inventory.nodes.reason)
        advice = (
            "Where the nodes are of several zones, the scheduler and this check need their labels to tell them apart."
        )
        title = "No single zone takes quorum with it"
        return Check(
            "nodes.single-zone",
            Chapter.NODE_FAILURE,
            title,
            (evidence,),
            advice,
            manual_command=f"kubectl get nodes -L {ZONE_LABEL}",
        )
    return _check_domain_loss(
        inventory, "zone", {p.name: zone_by_node[p.node] for p in inventory.pods if p.node in zone_by_node}
    )


def _check_anti_affinity(inventory: Inventory) -> Check:
    groups = inventory.ensemble.parts
    evidence = (
        _evaluate_group_pairs(inventory) if len(groups) > 1 else _evaluate_single_group(inventory, inventory.ensemble)
    )
    needs_fix = evidence.result in (CheckResult.WARN, CheckResult.FAIL)
    return Check(
        "nodes.anti-affinity",
        Chapter.NODE_FAILURE,
        "The scheduler has to keep members apart",
        (evidence,),
        "Only a required rule whose selector matches the pods' own labels guarantees it. A change of the template "
        "begins a rolling update, which asks no budget." + describe_how_to_change(inventory, "placement"),
        fix_commands=_build_anti_affinity_commands(inventory) if needs_fix else (),
        manual_command="kubectl get sts zk -o jsonpath='{.spec.template.spec.affinity}'",
    )


def _evaluate_group_pairs(inventory: Inventory) -> CheckEvidence:
    """Evaluate anti-affinity between all pairs of groups. A rule on either of two pods is enough for the scheduler."""
    groups = inventory.ensemble.parts
    pairs = [(a, b) for n, a in enumerate(groups) for b in groups[n:] if a is not b or a.statefulset.replicas > 1]
    unseparated = [(a, b) for a, b in pairs if not (_repels(a, b) or _repels(b, a))]
    if not unseparated:
        return CheckEvidence(
            "", CheckResult.PASS, "required: no two members on one node, and one that finds none waits"
        )
    owners = dict.fromkeys(owner for a, b in unseparated for owner in (*a.owner_names, *b.owner_names))
    return CheckEvidence(
        "", CheckResult.WARN, f"no required rule keeps pods of {join_names(owners)} apart: where they are is chance"
    )


def _repels(group: Ensemble, other: Ensemble) -> bool:
    sts = group.statefulset
    terms = [t for t in sts.template.anti_affinity if t.covers(sts.namespace, sts.namespace) is not False]
    by_host = (term for term in terms if term.topology_key == HOSTNAME_TOPOLOGY and term.selector is not None)
    return any(t.selector.matches(other.statefulset.template_labels) for t in by_host if t.selector is not None)


def _evaluate_single_group(inventory: Inventory, group: Ensemble) -> CheckEvidence:
    """Evaluate the anti-affinity of an ensemble whose members all have the same controller."""
    sts = group.statefulset
    terms = [t for t in sts.template.anti_affinity if t.covers(sts.namespace, sts.namespace) is not False]
    effective = [t for t in terms if t.selector is not None and t.selector.matches(sts.template_labels)]
    spread = [s for s in sts.template.spread if s.selector is not None and s.selector.matches(sts.template_labels)]
    by_host = [s for s in spread if s.topology_key == HOSTNAME_TOPOLOGY]
    if any(term.topology_key == HOSTNAME_TOPOLOGY for term in effective):
        return CheckEvidence(
            "", CheckResult.PASS, "required: no two members on one node, and one that finds none waits"
        )
    if effective:
        return _evaluate_topology_keys(inventory, sorted({term.topology_key for term in effective}))
    if by_host:
        skew = min(s.max_skew for s in by_host)
        message = f"spread over nodes, at most {skew} apart: two on one node only where no eligible node has fewer"
        return CheckEvidence("", CheckResult.PASS if skew == 1 else CheckResult.WARN, message)
    if terms:
        return CheckEvidence("", CheckResult.FAIL, _describe_selector_mismatch(terms, sts.template_labels))
    controller = inventory.get_controller(group)
    template = get_nested(controller.value, "spec", "template")
    if controller.value is None:
        # An operator's custom controller is not read, but its pods have the same rules.
        pod_document = next((inventory.pod_documents.get(pod.name) for pod in inventory.pods), None)
        template = pod_document if group.controller is not None else None
        if template is None:
            return CheckEvidence(
                "", CheckResult.UNKNOWN, f"no rule is required; of preferred ones: {controller.reason}"
            )
    if get_objects(template, *_ANTI_AFFINITY_PATH, "preferredDuringSchedulingIgnoredDuringExecution"):
        return CheckEvidence("", CheckResult.WARN, "only preferred: where room is short two members share a node")
    return CheckEvidence("", CheckResult.WARN, "no rule keeps members apart: where they are is chance")


def _evaluate_topology_keys(inventory: Inventory, keys: Sequence[str]) -> CheckEvidence:
    """Evaluate anti-affinity by labels other than the hostname. A term has no effect on nodes without its label."""
    nodes = inventory.nodes.value
    message = f"required: no two members of one {', '.join(keys)}"
    if nodes is None:
        return CheckEvidence(
            "", CheckResult.UNKNOWN, f"{message}; whether the nodes have that label: {inventory.nodes.reason}"
        )
    unlabeled = [
        get_text(n, "metadata", "name") for n in nodes if not any(get_text(n, "metadata", "labels", k) for k in keys)
    ]
    if unlabeled:
        return CheckEvidence(
            "", CheckResult.WARN, f"{message}, but nothing apart on nodes without that label: {', '.join(unlabeled)}"
        )
    return CheckEvidence("", CheckResult.PASS, message)


def _describe_selector_mismatch(terms: Iterable[AffinityTerm], labels: Mapping[str, str]) -> str:
    selectors = "; ".join(str(term.selector) if term.selector is not None else "nothing" for term in terms)
    pod_labels = ", ".join(f"{key}={value}" for key, value in sorted(labels.items()))
    return f"required, but it keeps nothing apart: it selects {selectors}, and the members' labels are {pod_labels}"


def _build_anti_affinity_commands(inventory: Inventory) -> tuple[str, ...]:
    """Return the commands that add a required anti-affinity rule, with a selector that matches all members."""
    selector = find_common_selector(inventory)
    if selector is None:
        return ()
    multi_valued = [r for r in selector.requirements if len(r.values) > 1]
    match_labels = {"matchLabels": {r.key: r.values[0] for r in selector.requirements if r.operator == "In"}}
    match_expressions = {
        "matchExpressions": [{"key": r.key, "operator": r.operator, "values": [*r.values]} for r in multi_valued]
    }
    term = {"labelSelector": match_expressions if multi_valued else match_labels, "topologyKey": HOSTNAME_TOPOLOGY}
    rule = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return build_template_patches(inventory, lambda _: {"affinity": rule})


def _check_spare_node(inventory: Inventory) -> Check:
    """Check that another node could take a lost node's member. The maintenance review checks capacity and volumes."""
    taken = {pod.node for pod in inventory.pods}
    if inventory.nodes.value is None:
        evidence = CheckEvidence("", CheckResult.UNKNOWN, inventory.nodes.reason)
    else:
        free = [get_text(n, "metadata", "name") for n in inventory.nodes.value if _is_schedulable(n, inventory)]
        free = [name for name in free if name not in taken]
        message = f"{', '.join(free)} could take one" if free else "every node that takes pods has a member already"
        unscheduled = inventory.ensemble.statefulset.replicas - sum(bool(pod.node) for pod in inventory.pods)
        if free and len(free) <= unscheduled:
            message = f"members that are not scheduled yet need {', '.join(free)}, so no node is spare"
        evidence = CheckEvidence("", CheckResult.PASS if len(free) > max(0, unscheduled) else CheckResult.WARN, message)
    return Check(
        "nodes.spare",
        Chapter.NODE_FAILURE,
        "A lost node's member finds another",
        (evidence,),
        "With members kept apart, the member of a lost or drained node stays Pending until the node is back: one more "
        "node lets it move.",
        manual_command="kubectl get nodes",
    )


def _is_schedulable(node: Document, inventory: Inventory) -> bool:
    ready = any(
        get_text(c, "type") == "Ready" and get_text(c, "status") == "True"
        for c in get_objects(node, "status", "conditions")
    )
    taints = (
        Taint(get_text(t, "key"), get_text(t, "effect"), get_text(t, "value"))
        for t in get_objects(node, "spec", "taints")
    )
    tolerations = inventory.ensemble.statefulset.template.tolerations
    blocking_taints = (t for t in taints if t.effect in ("NoSchedule", "NoExecute"))
    is_tainted = any(not any(t.tolerates(taint) for t in tolerations) for taint in blocking_taints)
    return ready and not is_tainted and not get_bool(node, "spec", "unschedulable")
