"""Chapter 1: check that the tutorial's four objects exist and match each other.

Sources: "Creating a ZooKeeper ensemble" in the Kubernetes tutorial (two Services, a PDB and a StatefulSet), and
docs/guides/deploy.md on making a PDB count serving members.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Sequence

from zktui.core import command_hints
from zktui.core.diagnosis.voter_list import UNLISTED_STATE, find_unlisted_members, get_pod_name
from zktui.core.discovery.client_ports import infer_listen_ports
from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.manager_profiles import Setting
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_int, get_mapping, get_nested, get_objects, get_strings, get_text
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.quorum_verifier import compute_margin, format_voters, majority_size
from zktui.core.zookeeper.server_address import is_ip_address
from zktui.core.zookeeper.standalone import describe_separate_servers
from zktui.core.zookeeper.types import Ensemble, Member, VoterView
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.inventory.peer_dns import (
    find_route_error,
    find_service,
    is_headless,
    list_peer_services,
    list_selected_pods,
    list_server_hosts,
    provides_pod_names,
)
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.fixes import (
    build_patch_command,
    can_patch,
    describe_fix,
    find_common_selector,
    format_owners,
    is_operator_managed,
    is_ordered,
    list_groups_by_kind,
    list_patchable_groups,
)
from zktui.operations.checks.rules.missing_voters import advise_on_leftovers, find_missing_voters
from zktui.util.text import format_count, join_names


def check_deployment(inventory: Inventory) -> Iterable[Check]:
    yield _check_members(inventory)
    yield _check_services(inventory)
    yield _check_budget(inventory)
    yield _check_pod_management(inventory)


def _check_members(inventory: Inventory) -> Check:
    """Check that all the desired replicas exist and are serving."""

    def iter_evidence() -> Iterator[CheckEvidence]:
        desired = inventory.ensemble.statefulset.replicas
        existing = len(inventory.pods)
        result = CheckResult.PASS if existing == desired else CheckResult.FAIL
        yield CheckEvidence("", result, f"{existing}/{desired} pods exist")
        config = inventory.config.value
        voters = len(config.voters) if config is not None else 0
        if config is not None and config.is_hierarchical:
            voter_view = VoterView(config.servers)
            tolerance = compute_margin(voter_view, voter_view.voters)
            message = f"{format_count(voters, 'voter')} in a hierarchical quorum ({format_voters(voter_view)}); "
            message += (
                f"tolerates {format_count(tolerance, 'failure')}" if tolerance > 0 else "one failure can lose quorum"
            )
            yield CheckEvidence("", CheckResult.PASS if tolerance > 0 else CheckResult.WARN, message)
        elif not voters:
            separate = describe_separate_servers(assemble_members(inventory.pods, inventory.reports, config))
            reason = separate or inventory.config.reason or "the configuration lists no voters"
            yield CheckEvidence("", CheckResult.UNKNOWN, reason)
        else:
            even = voters % 2 == 0
            message = f"{format_count(voters, 'voter')} (quorum needs {majority_size(voters)})"
            message += f"; an even number tolerates no more failures than {voters - 1}" if even else ""
            yield CheckEvidence("", CheckResult.WARN if even else CheckResult.PASS, message)
        yield from _report_missing_voters(inventory)
        for member in inventory.members:
            yield _evaluate_member(member)
        yield from (CheckEvidence(member.pod.name, CheckResult.WARN, UNLISTED_STATE) for member in unlisted)

    unlisted = find_unlisted_members(inventory.members, inventory.config.value)
    advice, commands = advise_on_leftovers(inventory)
    if unlisted:
        advice += (
            " A PDB counts a Ready pod even if it is no voter. Add its server to the voter list, or scale it away."
        )
    return Check(
        "deploy.members",
        Chapter.DEPLOY,
        "Members and voters",
        tuple(iter_evidence()),
        advice.lstrip()
        or "Each member that is down reduces the number of failures that the ensemble tolerates. Keep an odd number "
        "of voters, all of them up.",
        fix_commands=commands,
        manual_command="kubectl get pods -w -l app=zk",
    )


def _report_missing_voters(inventory: Inventory) -> Iterator[CheckEvidence]:
    absent = find_missing_voters(inventory)
    for server in absent.scaled_away:
        message = (
            f"voter {server.myid} ({get_pod_name(server.host)}) has no pod, but still counts toward the quorum size"
        )
        yield CheckEvidence("", CheckResult.FAIL, message)
    for server in absent.external:
        message = f"voter {server.myid} ({server.host}) is not a pod of this ensemble; its state is unknown"
        yield CheckEvidence("", CheckResult.UNKNOWN, message)


def _evaluate_member(member: Member) -> CheckEvidence:
    """Evaluate one member. One that cannot be reached (no permission, no API server) may still be serving."""
    report, pod = member.report, member.pod
    ready = "Ready" if pod.ready else "not Ready"
    error = f": {report.error}" if report.error else ""
    cause = f"; {report.note}" if report.note and not report.mode.is_serving else ""
    message = f"{pod.status}, {ready}, {report.mode.label}{error}{cause}"
    if not pod.ready:
        return CheckEvidence(pod.name, CheckResult.FAIL, message)
    if member.is_unknown:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, message)
    return CheckEvidence(pod.name, CheckResult.PASS if report.mode.is_serving else CheckResult.FAIL, message)


def _check_services(inventory: Inventory) -> Check:
    """Check the Services through which members find each other, and those through which clients connect."""

    def iter_evidence() -> Iterator[CheckEvidence]:
        if inventory.services.value is None:
            yield CheckEvidence("", CheckResult.UNKNOWN, inventory.services.reason)
            return
        by_service: dict[str, list[Pod]] = {}
        for pod in inventory.pods:
            for name in list_peer_services(inventory, pod) or ("",):
                by_service.setdefault(name, []).append(pod)
        for name, pods in by_service.items():
            yield _evaluate_peer_service(inventory, name, pods)
        yield _evaluate_client_services(inventory, inventory.services.value)

    return Check(
        "deploy.services",
        Chapter.DEPLOY,
        "Peer and client Services",
        tuple(iter_evidence()),
        "Members need a Service to find each other. Clients need one that is not headless: with the pods' own "
        "addresses, they try deleted pods during a maintenance, and can lose their sessions.",
        manual_command="kubectl get svc zk-hs zk-cs",
    )


def _evaluate_peer_service(inventory: Inventory, name: str, pods: Sequence[Pod]) -> CheckEvidence:
    """Evaluate whether the Service selects the members that are addressed through it."""
    service = find_service(inventory, name)
    missing = [pod.name for pod in pods if service is None or pod not in list_selected_pods(service, inventory.pods)]
    if not name:
        hosts = {host for pod in pods for host in list_server_hosts(inventory, pod)}
        if hosts and all(map(is_ip_address, hosts)):
            return CheckEvidence(
                "",
                CheckResult.WARN,
                f"no peer Service; members are configured by IP address ({', '.join(sorted(hosts))})",
            )
        if reason := find_route_error(inventory):
            return CheckEvidence("", CheckResult.UNKNOWN, reason)
        prefix = "the StatefulSet has no serviceName; " if inventory.ensemble.is_statefulset else ""
        return CheckEvidence("", CheckResult.FAIL, f"{prefix}no Service selects {join_names(missing)}")
    if service is None or len(missing) == len(pods):
        return CheckEvidence(
            "", CheckResult.FAIL, f"Service {name} is missing or does not select {_describe_pods(inventory, pods)}"
        )
    if missing:
        return CheckEvidence("", CheckResult.FAIL, f"Service {name} does not select {join_names(missing)}")
    if is_headless(service):
        return CheckEvidence("", CheckResult.PASS, f"headless Service {name} selects {_describe_pods(inventory, pods)}")
    if inventory.config.value is None:
        return CheckEvidence("", CheckResult.UNKNOWN, inventory.config.reason)
    if provides_pod_names(inventory, name):
        return CheckEvidence("", CheckResult.FAIL, f"Service {name} is not headless, so members have no DNS names")
    return CheckEvidence("", CheckResult.PASS, f"Service {name} selects {_describe_pods(inventory, pods)}")


def _evaluate_client_services(inventory: Inventory, services: Iterable[Document]) -> CheckEvidence:
    """Evaluate whether Services that are not headless reach every member's client port. One for each member counts."""
    ports = _list_client_ports(inventory)
    reached = {
        get_text(service, "metadata", "name"): {pod.name for pod in pods}
        for service in services
        if not is_headless(service)
        and (pods := [p for p in list_selected_pods(service, inventory.pods) if ports & _list_target_ports(service, p)])
    }
    missing = [pod.name for pod in inventory.pods if not any(pod.name in names for names in reached.values())]
    if reached and not missing:
        return CheckEvidence("", CheckResult.PASS, f"clients can connect through {', '.join(reached)}")
    members, port = join_names(missing) if reached else "the members", " or ".join(map(str, sorted(ports)))
    return CheckEvidence("", CheckResult.WARN, f"no Service with a cluster IP selects {members} on port {port}")


def _describe_pods(inventory: Inventory, pods: Sequence[Pod]) -> str:
    return "the members" if len(pods) == len(inventory.pods) else join_names([pod.name for pod in pods])


def _list_client_ports(inventory: Inventory) -> set[int]:
    """Return the ensemble's client ports, with and without TLS."""
    ports = {group.client_port for group in inventory.ensemble.parts}
    for group in inventory.ensemble.parts:
        for container in group.statefulset.template.containers:
            if container.name == group.container:
                ports |= {port for port in infer_listen_ports(container)[:2] if port is not None}
    return ports


def _list_target_ports(service: Document, pod: Pod) -> set[int | None]:
    """Return the pod's TCP ports to which the Service forwards. A name that the pod does not have gives None."""
    named = {name: number for c in (*pod.spec.containers, *pod.spec.sidecars) for name, number in c.ports}
    entries = (entry for entry in get_objects(service, "spec", "ports") if get_text(entry, "protocol") in ("", "TCP"))
    targets = (get_nested(entry, "targetPort") or get_int(entry, "port") for entry in entries)
    return {target if isinstance(target, int) else named.get(str(target)) for target in targets}


def _check_budget(inventory: Inventory) -> Check:
    """Check that exactly one PDB covers the members, and allows no more disruptions than the quorum tolerates."""
    template_labels = inventory.ensemble.statefulset.template_labels
    labels_by_pod = {pod.name: pod.labels for pod in inventory.pods} or {"": template_labels}
    all_budgets = inventory.budgets.value
    budgets_by_pod = {
        name: [b for b in all_budgets or () if _covers(b, dict(labels))] for name, labels in labels_by_pod.items()
    }

    def iter_evidence() -> Iterator[CheckEvidence]:
        if all_budgets is None:
            yield CheckEvidence("", CheckResult.UNKNOWN, inventory.budgets.reason)
            return
        budgets = {get_text(b, "metadata", "name"): b for covering in budgets_by_pod.values() for b in covering}
        overlapping = next((covering for covering in budgets_by_pod.values() if len(covering) > 1), None)
        uncovered = [name for name, covering in budgets_by_pod.items() if not covering]
        if overlapping is not None:
            names = ", ".join(get_text(b, "metadata", "name") for b in overlapping)
            yield CheckEvidence("", CheckResult.FAIL, f"PDBs {names} overlap, so the API server rejects evictions")
        elif not budgets:
            yield CheckEvidence("", CheckResult.FAIL, "no PDB covers the members")
        elif uncovered:
            yield CheckEvidence(
                "",
                CheckResult.FAIL,
                f"no PDB covers {join_names(uncovered)}; the others are covered by {', '.join(budgets)}",
            )
        elif len(budgets) > 1:
            message = f"PDBs {join_names(budgets)} each cover only some members, and allow disruptions independently"
            yield CheckEvidence("", CheckResult.FAIL, message)
        else:
            yield CheckEvidence("", *_evaluate_budget_limit(next(iter(budgets.values())), inventory))

    evidence = tuple(iter_evidence())
    covering = {tuple(get_text(b, "metadata", "name") for b in budgets) for budgets in budgets_by_pod.values()}
    remedy = describe_fix(inventory, Setting.BUDGET, "Cover all members with exactly one that allows one disruption.")
    if all(covering) and _count_tolerance(inventory)[1] < 1:
        remedy = "No limit both allows a drain and protects quorum until the ensemble tolerates a failure."
    needs_fix = evidence[0].result in (CheckResult.WARN, CheckResult.FAIL) and len(covering) == 1
    return Check(
        "deploy.budget",
        Chapter.DEPLOY,
        "PodDisruptionBudget",
        evidence,
        f"Other tools' drains obey only the PDB. {remedy}",
        fix_commands=_build_budget_commands(inventory, covering.pop()) if needs_fix else (),
        manual_command="kubectl get pdb zk-pdb",
    )


def _build_budget_commands(inventory: Inventory, budgets: Sequence[str]) -> tuple[str, ...]:
    """Return the command that sets the limit of the members' only PDB, or that creates one for all of them."""
    if budgets:
        is_safe = inventory.ensemble.is_statefulset and _count_tolerance(inventory)[1] > 0
        change = {"spec": {"maxUnavailable": 1, "minAvailable": None}}
        patch = build_patch_command(inventory.ensemble.namespace, "pdb", budgets[0], change)
        return (patch,) if is_safe and len(budgets) == 1 and can_patch(inventory, Setting.BUDGET) else ()
    if is_operator_managed(inventory):
        return ()  # The operator may create one, and two PDBs block every eviction.
    name, selector = inventory.ensemble.name, str(find_common_selector(inventory) or "")
    argv = ("create", "pdb", f"{name}-pdb", "--max-unavailable=1", f"--selector={selector}")
    return (command_hints.format_kubectl(*argv, namespace=inventory.ensemble.namespace),) if selector else ()


def _covers(budget: Document, labels: dict[str, str]) -> bool:
    """Return whether the PDB selects these labels. A missing selector matches nothing, and an empty one everything."""
    selector = get_nested(budget, "spec", "selector")
    if not isinstance(selector, dict):
        return False
    match_labels = get_mapping(budget, "spec", "selector", "matchLabels")
    expressions = get_objects(budget, "spec", "selector", "matchExpressions")
    requirements = [Requirement(key, "In", (str(value),)) for key, value in match_labels.items()]
    requirements += [
        Requirement(get_text(e, "key"), get_text(e, "operator"), get_strings(e, "values")) for e in expressions
    ]
    return Selector(tuple(requirements)).matches(labels)


def _count_tolerance(inventory: Inventory) -> tuple[int, int]:
    """Return the number of voters that are not scaled away, and how many of them can be down."""
    replicas, config = inventory.ensemble.statefulset.replicas, inventory.config.value
    if config is None or not config.voters:
        return replicas, replicas - majority_size(replicas)
    present = config.voter_ids - {server.myid for server in find_missing_voters(inventory).scaled_away}
    return len(present), compute_margin(VoterView(config.servers), present)


def _evaluate_budget_limit(budget: Document, inventory: Inventory) -> tuple[CheckResult, str]:
    """Evaluate whether the allowed disruptions leave a quorum, assuming that they all hit voters."""
    replicas, config = inventory.ensemble.statefulset.replicas, inventory.config.value
    voter_count, tolerance = _count_tolerance(inventory)
    name, version = get_text(budget, "metadata", "name"), get_text(budget, "apiVersion")
    max_unavailable = get_text(budget, "spec", "maxUnavailable")
    min_available = get_text(budget, "spec", "minAvailable")
    limit = f"maxUnavailable {max_unavailable}" if max_unavailable else f"minAvailable {min_available}"
    summary = f"{name} ({version or 'policy/v1'}): {limit}"
    allowed = (
        _resolve_pod_count(max_unavailable, replicas)
        if max_unavailable
        else replicas - (_resolve_pod_count(min_available, replicas) or 0)
    )
    if allowed is None:
        return CheckResult.UNKNOWN, summary
    if allowed < 1:
        return CheckResult.WARN, f"{summary}; allows 0 disruptions, which blocks every drain"
    if config is None and inventory.config.unanswered and replicas > 1:
        return CheckResult.UNKNOWN, f"{summary}; the voters are unknown: {inventory.config.reason}"
    if allowed > tolerance:
        verb = "can lose" if config is not None and config.is_hierarchical else "loses"
        return (
            CheckResult.FAIL,
            f"{summary}; allows {allowed} of {voter_count} voters to be evicted, which {verb} quorum",
        )
    return CheckResult.PASS, summary


def _resolve_pod_count(value: str, replicas: int) -> int | None:
    """Convert a number or a percentage to a pod count, rounding up. Return None if it is neither."""
    if value.endswith("%") and value[:-1].isdecimal():
        return -(-replicas * int(value[:-1]) // 100)
    return int(value) if value.isdecimal() else None


def _check_pod_management(inventory: Inventory) -> Check:
    """Check for podManagementPolicy Parallel. A readiness probe that tests for serving blocks an ordered start."""
    groups = list_groups_by_kind(inventory, "StatefulSet")

    def iter_evidence() -> Iterator[CheckEvidence]:
        for group in groups:
            document = inventory.get_controller(group)
            prefix = f"{group.owner_names[0]}: " if len(groups) > 1 else ""
            if document.value is None:
                yield CheckEvidence("", CheckResult.UNKNOWN, document.reason)
                continue
            policy = get_text(document.value, "spec", "podManagementPolicy") or "OrderedReady"
            message = "all members start at once" if policy == "Parallel" else "members start one at a time"
            result = CheckResult.PASS if policy == "Parallel" else CheckResult.WARN
            yield CheckEvidence("", result, f"{prefix}{policy}: {message}")

    ordered = [g for g in list_patchable_groups(inventory) if g in groups and is_ordered(inventory, g)]
    commands = tuple(map(_build_parallel_command, ordered))
    remedy = "Set podManagementPolicy: Parallel" + (
        " in your manifest too. The field is immutable, so the fix recreates the StatefulSet. Its pods keep running."
        if commands
        else "."
    )
    inapplicable_reason = f"the pods of {format_owners(inventory.ensemble.parts)} start independently"
    return Check(
        "deploy.management",
        Chapter.DEPLOY,
        "Pod management policy",
        tuple(iter_evidence()),
        "With OrderedReady, one broken member blocks the start of all higher ordinals, and the readiness probe "
        f"cannot require quorum. {describe_fix(inventory, Setting.POD_MANAGEMENT, remedy)}",
        fix_commands=commands,
        manual_command="kubectl get sts zk -o yaml",
        inapplicable_reason="" if groups else inapplicable_reason,
    )


def _build_parallel_command(group: Ensemble) -> str:
    """Return the command that recreates the StatefulSet from a file, which remains if the creation fails."""
    file = f"{group.name}-parallel.yaml"
    patch = build_patch_command(
        group.namespace, "statefulset", group.name, {"spec": {"podManagementPolicy": "Parallel"}}
    )
    recreate = command_hints.format_kubectl(
        "replace", "--force", "--cascade=orphan", "-f", file, namespace=group.namespace
    )
    return f"{patch} --dry-run=client -o yaml > {shlex.quote(file)} && {recreate}"
