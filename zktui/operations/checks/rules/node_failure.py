"""Chapter 10: check what the loss of a node or a zone would do.

Sources: "Tolerating Node Failure" in the Kubernetes tutorial, core/v1 PodAntiAffinity and TopologySpreadConstraint, and
the well-known labels kubernetes.io/hostname and topology.kubernetes.io/zone. A term keeps a pod away from the pods that
its selector matches, so it has no effect unless it matches the template's labels.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import combinations_with_replacement

from msgspec import Struct

from zktui.core.diagnosis.voter_list import get_pod_name
from zktui.core.kube.labels import Selector
from zktui.core.kube.manager_profiles import Setting
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, AffinityTerm, Pod, SpreadConstraint
from zktui.core.kube.unstructured import get_nested, get_objects
from zktui.core.zookeeper.quorum_verifier import compute_margin, majority_size
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, ServerMode, VoterView
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import WHOLE_ENSEMBLE, Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.fixes import (
    build_template_patches,
    describe_fix,
    find_common_selector,
    list_group_pods,
)
from zktui.operations.checks.rules.missing_voters import MissingVoters, find_missing_voters
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.scheduling.placement import find_unfit_nodes
from zktui.safety.snapshot.scheduling.scheduling_state import build_scheduling_state
from zktui.util.structs import replace
from zktui.util.text import join_names, summarize_names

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
    nodes = inventory.nodes.value or ()
    zones = {node.name: node.labels.get(ZONE_LABEL) or node.labels.get(LEGACY_ZONE_LABEL) for node in nodes}
    return {name: zone for name, zone in zones.items() if zone}


def list_voter_pods(inventory: Inventory) -> tuple[Pod, ...] | None:
    """Return the pods whose server is a voter, or None if the configuration is unknown."""
    config = inventory.config.value
    if config is None:
        return None
    ids = {server.myid for server in config.voters}
    servers = ((pod, config.find_server(pod)) for pod in inventory.pods)
    return tuple(pod for pod, server in servers if server is not None and server.myid in ids)


def _list_pods_in_modes(inventory: Inventory, *modes: ServerMode) -> set[str]:
    return {member.pod.name for member in inventory.members if member.report.mode in modes}


def _check_placement(inventory: Inventory) -> Check:
    zone_by_node = get_node_zones(inventory)

    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            others = [other.name for other in inventory.pods if other.node == pod.node and other.name != pod.name]
            location = f"{pod.node}, zone {zone_by_node[pod.node]}" if pod.node in zone_by_node else pod.node
            if not pod.node:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, "not scheduled yet")
            elif others:
                yield CheckEvidence(pod.name, CheckResult.WARN, f"{location}, shared with {', '.join(others)}")
            else:
                yield CheckEvidence(pod.name, CheckResult.PASS, location)

    return Check(
        code="nodes.placement",
        chapter=Chapter.NODE_FAILURE,
        title="Member placement",
        evidence=tuple(iter_evidence()),
        advice=(
            "Members on the same node fail together. Add pod anti-affinity, which takes effect when the pods are "
            "recreated."
        ),
        manual_command="for i in 0 1 2; do kubectl get pod zk-$i --template {{.spec.nodeName}}; echo; done",
    )


def _check_domain_loss(inventory: Inventory, domain_kind: str, domain_by_pod: Mapping[str, str]) -> Check:
    """Check whether the loss of a single node or zone, as chosen by `domain_kind`, would break the quorum."""
    command = "kubectl get pods -l app=zk -o wide" if domain_kind == "node" else f"kubectl get nodes -L {ZONE_LABEL}"
    return Check(
        code=f"nodes.single-{domain_kind}",
        chapter=Chapter.NODE_FAILURE,
        title=f"{domain_kind.capitalize()} failure tolerance",
        evidence=tuple(_iter_domain_evidence(inventory, domain_kind, domain_by_pod)),
        advice=(
            f"If one {domain_kind} holds too many voters, its failure loses quorum. Spread the voters over at least "
            f"three {domain_kind}s."
        ),
        manual_command=command,
    )


def _iter_domain_evidence(
    inventory: Inventory, domain_kind: str, domain_by_pod: Mapping[str, str]
) -> Iterator[CheckEvidence]:
    config = inventory.config.value
    voter_pods = list_voter_pods(inventory)
    if config is None or voter_pods is None:
        yield CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, inventory.config.reason)
        return

    unplaced = [pod.name for pod in voter_pods if pod.name not in domain_by_pod]
    missing = find_missing_voters(inventory)
    if unplaced:
        yield CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, f"{domain_kind} unknown for {', '.join(unplaced)}")
    elif missing.external:
        names = ", ".join(server.host for server in missing.external)
        yield CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, f"{domain_kind} unknown for external voters: {names}")

    servers = {pod.name: config.find_server(pod) for pod in voter_pods}
    voters = _Voters(
        config=config,
        id_by_pod={name: server.myid for name, server in servers.items() if server is not None},
        not_serving=_list_pods_in_modes(inventory, ServerMode.LOOKING, ServerMode.READ_ONLY),
        unreachable=_list_pods_in_modes(inventory, ServerMode.UNREACHABLE, ServerMode.UNKNOWN),
        missing=missing,
    )
    domains = {domain_by_pod[pod.name] for pod in voter_pods if pod.name in domain_by_pod}
    for domain in sorted(domains):
        lost_pods = [pod.name for pod in voter_pods if domain_by_pod.get(pod.name) == domain]
        yield _evaluate_domain_loss(voters, domain_kind, domain, lost_pods)


class _Voters(Struct, frozen=True):
    """The state of the voters before any loss. Pods are given by name."""

    config: EnsembleConfig
    id_by_pod: Mapping[str, int]
    not_serving: set[str]
    unreachable: set[str]
    missing: MissingVoters

    def get_ids(self, pods: Iterable[str]) -> set[int]:
        return {self.id_by_pod[pod] for pod in pods if pod in self.id_by_pod}


def _evaluate_domain_loss(voters: _Voters, domain_kind: str, domain: str, lost_pods: Sequence[str]) -> CheckEvidence:
    voter_view = VoterView(voters.config.servers)
    scaled_away_ids = {server.myid for server in voters.missing.scaled_away}
    external_ids = {server.myid for server in voters.missing.external}
    possibly_up = voter_view.voters - scaled_away_ids - voters.get_ids(lost_pods) - voters.get_ids(voters.not_serving)
    certainly_up = possibly_up - external_ids - voters.get_ids(voters.unreachable)

    remaining = _describe_remaining(voters, lost_pods, possibly_up=len(possibly_up))
    message = f"losing {domain_kind} {domain} ({', '.join(lost_pods)}) leaves {remaining}"
    if compute_margin(voter_view, possibly_up) < 0:
        # Many clusters have only one zone, so that is a warning. A single node is a failure.
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.FAIL if domain_kind == "node" else CheckResult.WARN, message)
    if compute_margin(voter_view, certainly_up) < 0:
        # A member that does not respond to zktui may still be serving.
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, f"{message}; some voters did not respond")
    return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, message)


def _describe_remaining(voters: _Voters, lost_pods: Sequence[str], *, possibly_up: int) -> str:
    not_up = voters.not_serving | voters.unreachable
    down = [pod for pod in voters.id_by_pod if pod in not_up and pod not in lost_pods]
    down += [get_pod_name(server.host) for server in voters.missing.scaled_away]
    down += [server.host for server in voters.missing.external]

    total = len(voters.config.voters)
    remaining = total - len(lost_pods) - len(down)
    needed = "hierarchical quorum" if voters.config.is_hierarchical else f"quorum needs {majority_size(total)}"
    if not remaining and possibly_up:
        # Even if none of the others responds, some of them may be up.
        return f"0 to {possibly_up} of {total} up ({needed})"
    down_note = f"; not counting {', '.join(down)} (down or unknown)" if down else ""
    return f"{remaining}/{total} up ({needed}){down_note}"


def _check_zone_loss(inventory: Inventory) -> Check:
    zone_by_node = get_node_zones(inventory)
    if zone_by_node:
        zone_by_pod = {pod.name: zone_by_node[pod.node] for pod in inventory.pods if pod.node in zone_by_node}
        return _check_domain_loss(inventory, "zone", zone_by_pod)

    if inventory.nodes.value is None:
        evidence = CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, inventory.nodes.reason)
    else:
        message = f"no node has the label {ZONE_LABEL}; all nodes may be in one zone"
        evidence = CheckEvidence(WHOLE_ENSEMBLE, CheckResult.WARN, message)
    return Check(
        code="nodes.single-zone",
        chapter=Chapter.NODE_FAILURE,
        title="Zone failure tolerance",
        evidence=(evidence,),
        advice="If the nodes are in several zones, label them so that the scheduler can spread the members.",
        manual_command=f"kubectl get nodes -L {ZONE_LABEL}",
    )


def _check_anti_affinity(inventory: Inventory) -> Check:
    if len(inventory.ensemble.parts) > 1:
        evidence = _evaluate_group_pairs(inventory)
    else:
        evidence = _evaluate_single_group(inventory, inventory.ensemble)
    needs_fix = evidence.result in (CheckResult.WARN, CheckResult.FAIL)
    return Check(
        code="nodes.anti-affinity",
        chapter=Chapter.NODE_FAILURE,
        title="Pod anti-affinity",
        evidence=(evidence,),
        advice=describe_fix(
            inventory,
            Setting.PLACEMENT,
            "Add a required anti-affinity rule whose selector matches the members' labels.",
        ),
        fix_commands=_build_anti_affinity_commands(inventory) if needs_fix else (),
        manual_command="kubectl get sts zk -o jsonpath='{.spec.template.spec.affinity}'",
    )


def _evaluate_group_pairs(inventory: Inventory) -> CheckEvidence:
    """Evaluate anti-affinity between all pairs of groups. A rule on either of two pods is enough for the scheduler."""
    unseparated: list[str] = []
    for group, other in combinations_with_replacement(inventory.ensemble.parts, 2):
        if group is other and group.statefulset.replicas <= 1:
            continue
        if not _repels(group, other) and not _repels(other, group):
            unseparated += [*group.owner_names, *other.owner_names]

    if not unseparated:
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, "required: at most one member per node")
    owners = dict.fromkeys(unseparated)
    return CheckEvidence(
        WHOLE_ENSEMBLE, CheckResult.WARN, f"no required rule keeps the pods of {join_names(owners)} on separate nodes"
    )


def _repels(group: Ensemble, other: Ensemble) -> bool:
    """Return whether a required rule keeps the group's pods off the nodes of the other group's."""
    by_host = (term for term in _list_required_terms(group) if term.topology_key == HOSTNAME_TOPOLOGY)
    return any(_selects(term.selector, other) for term in by_host)


def _list_required_terms(group: Ensemble) -> list[AffinityTerm]:
    """Return the group's required anti-affinity terms, unless they are known to exclude its own namespace."""
    namespace = group.statefulset.namespace
    return [term for term in group.statefulset.template.anti_affinity if term.covers(namespace, namespace) is not False]


def _selects(selector: Selector | None, group: Ensemble) -> bool:
    return selector is not None and selector.matches(group.statefulset.template_labels)


def _spreads_members(rule: SpreadConstraint, group: Ensemble) -> bool:
    counts_pods = rule.counted is not None or bool(rule.match_label_keys)
    return counts_pods and _selects(rule.selector, group)


def _evaluate_single_group(inventory: Inventory, group: Ensemble) -> CheckEvidence:
    """Evaluate the anti-affinity of an ensemble whose members all have the same controller."""
    terms = _list_required_terms(group)
    effective = [term for term in terms if _selects(term.selector, group)]
    if any(term.topology_key == HOSTNAME_TOPOLOGY for term in effective):
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, "required: at most one member per node")
    if effective:
        return _evaluate_topology_keys(inventory, sorted({term.topology_key for term in effective}))

    spread = [rule for rule in group.statefulset.template.spread if _spreads_members(rule, group)]
    skews = [rule.max_skew for rule in spread if rule.topology_key == HOSTNAME_TOPOLOGY]
    if skews:
        skew = min(skews)
        message = f"topology spread over nodes with maxSkew {skew}; members can share a node if nodes are scarce"
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS if skew == 1 else CheckResult.WARN, message)

    if terms:
        message = _describe_selector_mismatch(terms, group.statefulset.template_labels)
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.FAIL, message)
    return _evaluate_preferred_rules(inventory, group)


def _evaluate_preferred_rules(inventory: Inventory, group: Ensemble) -> CheckEvidence:
    controller = inventory.get_controller(group)
    pod_document = inventory.pod_documents.get(inventory.pods[0].name) if inventory.pods else None
    if controller.value is not None:
        template = get_nested(controller.value, "spec", "template")
    elif group.controller is not None and pod_document is not None:
        # An operator's custom controller is not read, but its pods have the same rules.
        template = pod_document
    else:
        message = f"no required rule; cannot read the preferred rules: {controller.reason}"
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, message)

    if get_objects(template, *_ANTI_AFFINITY_PATH, "preferredDuringSchedulingIgnoredDuringExecution"):
        return CheckEvidence(
            WHOLE_ENSEMBLE, CheckResult.WARN, "preferred only; members can share a node if nodes are scarce"
        )
    return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.WARN, "no anti-affinity rule; members can share a node")


def _evaluate_topology_keys(inventory: Inventory, keys: Sequence[str]) -> CheckEvidence:
    """Evaluate anti-affinity by labels other than the hostname. A term has no effect on nodes without its label."""
    nodes = inventory.nodes.value
    message = f"required: at most one member per {', '.join(keys)}"
    if nodes is None:
        return CheckEvidence(
            WHOLE_ENSEMBLE, CheckResult.UNKNOWN, f"{message}; cannot read the node labels: {inventory.nodes.reason}"
        )
    unlabeled = [node.name for node in nodes if not any(node.labels.get(key) for key in keys)]
    if unlabeled:
        return CheckEvidence(
            WHOLE_ENSEMBLE,
            CheckResult.WARN,
            f"{message}; no effect on nodes without the label: {summarize_names(unlabeled)}",
        )
    return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, message)


def _describe_selector_mismatch(terms: Iterable[AffinityTerm], labels: Mapping[str, str]) -> str:
    selectors = "; ".join(str(term.selector) if term.selector is not None else "nothing" for term in terms)
    pod_labels = ", ".join(f"{key}={value}" for key, value in sorted(labels.items()))
    return f"the required rule has no effect: it selects {selectors}, but the members have {pod_labels}"


def _build_anti_affinity_commands(inventory: Inventory) -> tuple[str, ...]:
    """Return the commands that add a required anti-affinity rule, with a selector that matches all members."""
    selector = find_common_selector(inventory)
    if selector is None:
        return ()
    term = {"labelSelector": _to_label_selector(selector), "topologyKey": HOSTNAME_TOPOLOGY}
    rule = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return build_template_patches(inventory, lambda _: {"affinity": rule})


def _to_label_selector(selector: Selector) -> Mapping[str, object]:
    expressions = [
        {"key": requirement.key, "operator": requirement.operator, "values": list(requirement.values)}
        for requirement in selector.requirements
    ]
    if any(len(requirement.values) > 1 for requirement in selector.requirements):
        return {"matchExpressions": expressions}
    equalities = (requirement for requirement in selector.requirements if requirement.operator == "In")
    return {"matchLabels": {requirement.key: requirement.values[0] for requirement in equalities}}


def _check_spare_node(inventory: Inventory) -> Check:
    """Check that another node could take a lost node's member. The maintenance review checks capacity and volumes."""
    return Check(
        code="nodes.spare",
        chapter=Chapter.NODE_FAILURE,
        title="Spare node",
        evidence=(_evaluate_spare_nodes(inventory),),
        advice=(
            "With anti-affinity and no spare node, the member of a failed or drained node stays Pending until that "
            "node returns. Add a node that the members' selectors, affinity and tolerations allow."
        ),
        manual_command="kubectl get nodes",
    )


def _evaluate_spare_nodes(inventory: Inventory) -> CheckEvidence:
    if inventory.nodes.value is None:
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, inventory.nodes.reason)
    free = _list_spare_nodes(inventory)
    if not free:
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.WARN, "no other node can take a member")

    unscheduled = inventory.ensemble.statefulset.replicas - sum(bool(pod.node) for pod in inventory.pods)
    if len(free) <= unscheduled:
        message = f"no spare node: {summarize_names(free)} needed for members that are not scheduled yet"
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.WARN, message)
    return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, f"spare: {summarize_names(free)}")


def _list_spare_nodes(inventory: Inventory) -> list[str]:
    """Return the nodes without a member on which the planner's rules allow the replacement of at least one."""
    snapshot = ClusterSnapshot(
        at=0.0,
        timestamp=inventory.timestamp,
        pods={inventory.ensemble.key: Observation(value=inventory.pods)},
        nodes=Observation(value=inventory.nodes.value),
    )
    state = build_scheduling_state(snapshot)

    allowed: set[str] = set()
    for pod in _iter_replacements(inventory):
        allowed |= state.nodes.keys() - find_unfit_nodes(pod, state.drain(pod.node))
    allowed -= {pod.node for pod in inventory.pods}
    return [name for name in state.nodes if name in allowed]


def _iter_replacements(inventory: Inventory) -> Iterator[Pod]:
    """Yield the members with their templates' rules, except those that depend on volumes or on other workloads."""
    for group in inventory.ensemble.parts:
        owner = group.statefulset
        spec = replace(owner.template, claims=(), affinity=())
        first_pod = Pod(owner.namespace, owner.name, uid="", labels=owner.template_labels)
        for pod in list_group_pods(inventory, group) or [first_pod]:
            spread = tuple(rule.with_own_labels(pod.labels) for rule in spec.spread)
            yield replace(pod, spec=replace(spec, spread=spread))
