"""Chapter 1: are the tutorial's four objects there, and do they fit each other?

Sources: Kubernetes' tutorial "Creating a ZooKeeper ensemble" (two services, a budget, a StatefulSet);
docs/maintenance.md on what makes a budget count members that serve.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from zktui.core import command_hints
from zktui.core.discovery.client_ports import infer_listen_ports
from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_int, get_mapping, get_nested, get_objects, get_strings, get_text
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.quorum_verifier import compute_margin, format_voters, majority_size
from zktui.core.zookeeper.separate_data import describe_separate_servers
from zktui.core.zookeeper.types import Member, ServerMode, VoterView
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.inventory.peer_dns import (
    hosts_of,
    is_address,
    is_headless,
    names_pods,
    selects,
    service_named,
    services_of,
)
from zktui.operations.checks.model import Chapter, Check, Evidence, Result
from zktui.operations.checks.rules.fixes import crews_of, mending, operated, owners_of, selector_of_all
from zktui.operations.checks.rules.missing_voters import absent_voters, pod_of
from zktui.util.text import format_count, join_names


def deployed(inventory: Inventory) -> Iterable[Check]:
    yield _members(inventory)
    yield _services(inventory)
    yield _budget(inventory)
    yield _management(inventory)


def _members(inventory: Inventory) -> Check:
    """As many as the StatefulSet asks for, all of them serving."""

    def seen() -> Iterator[Evidence]:
        wanted = inventory.ensemble.statefulset.replicas
        there = len(inventory.pods)
        yield Evidence("", Result.PASS if there == wanted else Result.FAIL, f"{there} of {wanted} pods exist")
        config = inventory.config.value
        voters = len(config.voters) if config is not None else 0
        if config is not None and config.is_hierarchical:
            everyone = VoterView(config.servers)
            spared = compute_margin(everyone, everyone.voters)
            words = f"{format_count(voters, 'voter')} by groups and weights ({format_voters(everyone)}): "
            words += f"any {spared} may be lost" if spared > 0 else "there is one that can't be spared"
            yield Evidence("", Result.PASS if spared > 0 else Result.WARN, words)
        elif not voters:
            separate = describe_separate_servers(assemble_members(inventory.pods, inventory.reports, config))
            yield Evidence("", Result.UNKNOWN, separate or inventory.config.why or "the configuration names no voter")
        else:
            even = voters % 2 == 0
            words = f"{format_count(voters, 'voter')}, {majority_size(voters)} {'is' if voters < 2 else 'are'} a quorum"
            yield Evidence("", Result.WARN if even else Result.PASS, words + (", as with one fewer" if even else ""))
        yield from _not_there(inventory)
        for member in inventory.members:
            yield _member(member)

    return Check(
        "deploy.members",
        Chapter.DEPLOY,
        "Every member is up and serves",
        tuple(seen()),
        "An ensemble with a member missing can lose one fewer.",
        by_hand="kubectl get pods -w -l app=zk",
    )


def _not_there(inventory: Inventory) -> Iterator[Evidence]:
    absent = absent_voters(inventory)
    for server in absent.scaled_away:
        words = f"voter {server.myid} ({pod_of(server.host)}) has no pod: the quorum is counted with it all the same"
        yield Evidence("", Result.FAIL, words)
    for server in absent.elsewhere:
        words = f"voter {server.myid} ({server.host}) is none of these pods: whether it serves is not known"
        yield Evidence("", Result.UNKNOWN, words)


def _member(member: Member) -> Evidence:
    """One that we have no way to (no permission, no API server) may serve all the same."""
    report, pod = member.report, member.pod
    ready = "Ready" if pod.ready else "not Ready"
    why = f": {report.error}" if report.error else ""
    cause = f"; {report.note}" if report.note and not report.mode.is_serving else ""
    words = f"{pod.status}, {ready}, {report.mode.value}{why}{cause}"
    if not pod.ready:
        return Evidence(pod.name, Result.FAIL, words)
    if report.mode is ServerMode.UNKNOWN:
        return Evidence(pod.name, Result.UNKNOWN, words)
    return Evidence(pod.name, Result.PASS if report.mode.is_serving else Result.FAIL, words)


def _services(inventory: Inventory) -> Check:
    """Those by which members find each other; another one, or these, take clients in."""

    def seen() -> Iterator[Evidence]:
        if inventory.services.value is None:
            yield Evidence("", Result.UNKNOWN, inventory.services.why)
            return
        by_service: dict[str, list[Pod]] = {}
        for pod in inventory.pods:
            for name in services_of(inventory, pod) or ("",):
                by_service.setdefault(name, []).append(pod)
        for name, pods in by_service.items():
            yield _leads(inventory, name, pods)
        ports = _client_ports(inventory)
        mine = [s for s in inventory.services.value if selects(s, inventory.pods) and ports & _ports(s)]
        # A headless one of all members is for the members; those of one member each are the clients' way as well.
        clients = [get_text(s, "metadata", "name") for s in mine if not _of_peers(inventory, s, by_service)]
        words = f"no service for clients on port {' or '.join(map(str, sorted(ports)))}"
        if clients:
            words = f"{', '.join(clients)} {'takes' if len(clients) == 1 else 'take'} clients in"
        yield Evidence("", Result.PASS if clients else Result.WARN, words)

    return Check(
        "deploy.services",
        Chapter.DEPLOY,
        "The services select the members",
        tuple(seen()),
        "Without a service that leads to it no member is found by another; without one for clients each of them names "
        "members.",
        by_hand="kubectl get svc zk-hs zk-cs",
    )


def _leads(inventory: Inventory, name: str, pods: Sequence[Pod]) -> Evidence:
    """Whether this service leads to those of the members that are named by it."""
    service = service_named(inventory, name)
    missing = [pod.name for pod in pods if service is None or pod not in selects(service, inventory.pods)]
    if not name:
        hosts = {host for pod in pods for host in hosts_of(inventory, pod)}
        if hosts and all(map(is_address, hosts)):
            return Evidence(
                "", Result.WARN, f"no service: the members are named by address ({', '.join(sorted(hosts))})"
            )
        by_set = "the StatefulSet names no service: " if inventory.ensemble.is_statefulset else ""
        return Evidence("", Result.FAIL, f"{by_set}no service leads to {join_names(missing)}")
    if service is None or len(missing) == len(pods):
        return Evidence("", Result.FAIL, f"no service {name} selects {_whom(inventory, pods)}")
    if missing:
        return Evidence("", Result.FAIL, f"{name} does not select {join_names(missing)}")
    if is_headless(service):
        return Evidence("", Result.PASS, f"{name} is headless and selects {_whom(inventory, pods)}")
    if names_pods(inventory, name):
        return Evidence("", Result.FAIL, f"{name} is not headless: no member has a name of its own")
    return Evidence("", Result.PASS, f"{name} selects {_whom(inventory, pods)}")


def _whom(inventory: Inventory, pods: Sequence[Pod]) -> str:
    return "the members" if len(pods) == len(inventory.pods) else join_names([pod.name for pod in pods])


def _client_ports(inventory: Inventory) -> set[int]:
    """With and without TLS."""
    found = {crew.client_port for crew in inventory.ensemble.parts}
    for crew in inventory.ensemble.parts:
        for container in crew.statefulset.template.containers:
            if container.name == crew.container:
                found |= {port for port in infer_listen_ports(container)[:2] if port is not None}
    return found


def _of_peers(inventory: Inventory, service: Document, by_service: Mapping[str, Sequence[Pod]]) -> bool:
    name = get_text(service, "metadata", "name")
    return name in by_service and names_pods(inventory, name)


def _ports(service: Document) -> set[int]:
    found = (get_int(port, name) for port in get_objects(service, "spec", "ports") for name in ("port", "targetPort"))
    return {port for port in found if port is not None}


def _budget(inventory: Inventory) -> Check:
    """Exactly one covers the members, and it lets no more go than quorum can lose."""

    each = {pod.name: pod.labels for pod in inventory.pods} or {"": inventory.ensemble.statefulset.template_labels}
    known = inventory.budgets.value
    mine = {name: [b for b in known or () if _covers(b, dict(labels))] for name, labels in each.items()}

    def seen() -> Iterator[Evidence]:
        if known is None:
            yield Evidence("", Result.UNKNOWN, inventory.budgets.why)
            return
        budgets = {get_text(b, "metadata", "name"): b for found in mine.values() for b in found}
        doubly = next((found for found in mine.values() if len(found) > 1), None)
        bare = [name for name, found in mine.items() if not found]
        if doubly is not None:
            names = ", ".join(get_text(b, "metadata", "name") for b in doubly)
            yield Evidence("", Result.FAIL, f"{names} both cover them: the server refuses every eviction")
        elif not budgets:
            yield Evidence("", Result.FAIL, "no budget covers them")
        elif bare:
            yield Evidence("", Result.FAIL, f"no budget covers {join_names(bare)}; {', '.join(budgets)} the others")
        elif len(budgets) > 1:
            words = f"{join_names(budgets)} cover some of the members each: none counts the others' disruptions"
            yield Evidence("", Result.FAIL, words)
        else:
            yield Evidence("", *_bound(next(iter(budgets.values())), inventory))

    missing = known is not None and not any(mine.values())
    return Check(
        "deploy.budget",
        Chapter.DEPLOY,
        "One budget covers the members",
        tuple(seen()),
        "Without a budget, a drain may stop all members at once; with two, none at all." + mending(inventory, "budget"),
        patch=_made(inventory) if missing and not operated(inventory) else (),
        by_hand="kubectl get pdb zk-pdb",
    )


def _made(inventory: Inventory) -> tuple[str, ...]:
    """The line that makes one budget for all members; none where no selector finds just them."""
    name, selector = inventory.ensemble.name, str(selector_of_all(inventory) or "")
    words = ("create", "pdb", f"{name}-pdb", "--max-unavailable=1", f"--selector={selector}")
    return (command_hints.format_kubectl(*words, namespace=inventory.ensemble.namespace),) if selector else ()


def _covers(budget: Document, labels: dict[str, str]) -> bool:
    """A budget without any selector covers nothing, one with an empty selector everything."""
    selector = get_nested(budget, "spec", "selector")
    if not isinstance(selector, dict):
        return False
    wanted = get_mapping(budget, "spec", "selector", "matchLabels")
    more = get_objects(budget, "spec", "selector", "matchExpressions")
    requirements = [Requirement(key, "In", (str(value),)) for key, value in wanted.items()]
    requirements += [Requirement(get_text(e, "key"), get_text(e, "operator"), get_strings(e, "values")) for e in more]
    return Selector(tuple(requirements)).matches(labels)


def _bound(budget: Document, inventory: Inventory) -> tuple[Result, str]:
    """Whether the number that may be away leaves a majority, if all of them are voters."""
    replicas = inventory.ensemble.statefulset.replicas
    there, spared = replicas, replicas - majority_size(replicas)
    if (config := inventory.config.value) is not None and config.voters:
        everyone = VoterView(config.servers)
        here = everyone.voters - {server.myid for server in absent_voters(inventory).scaled_away}
        there, spared = len(here), compute_margin(everyone, here)
    name, version = get_text(budget, "metadata", "name"), get_text(budget, "apiVersion")
    most, least = get_text(budget, "spec", "maxUnavailable"), get_text(budget, "spec", "minAvailable")
    told = f"{name} ({version or 'policy/v1'}): " + (f"maxUnavailable {most}" if most else f"minAvailable {least}")
    away = _share(most, replicas) if most else replicas - (_share(least, replicas) or 0)
    if away is None:
        return Result.UNKNOWN, told
    if away < 1:
        return Result.WARN, f"{told}: no member may ever go, and no node can be drained"
    if away > spared:
        rest = "the rest may be no quorum" if config is not None and config.is_hierarchical else "the rest is no quorum"
        return Result.FAIL, f"{told}: {away} of {there} may be away, and {rest}"
    return Result.PASS, told


def _share(value: str, replicas: int) -> int | None:
    """Pods of a number or a percentage, which is rounded up."""
    if value.endswith("%") and value[:-1].isdecimal():
        return -(-replicas * int(value[:-1]) // 100)
    return int(value) if value.isdecimal() else None


def _management(inventory: Inventory) -> Check:
    """A readiness that asks for serving can't be waited for one member after another."""
    sets = crews_of(inventory, "StatefulSet")

    def seen() -> Iterator[Evidence]:
        for crew in sets:
            document = inventory.document_of(crew)
            which = f"{crew.owner_names[0]}: " if len(sets) > 1 else ""
            if document.value is None:
                yield Evidence("", Result.UNKNOWN, document.why)
                continue
            policy = get_text(document.value, "spec", "podManagementPolicy") or "OrderedReady"
            words = "all members start at once" if policy == "Parallel" else "one member starts after another"
            result = Result.PASS if policy == "Parallel" else Result.WARN
            yield Evidence("", result, f"{which}{policy}: {words}")

    return Check(
        "deploy.management",
        Chapter.DEPLOY,
        "Members start side by side",
        tuple(seen()),
        "Under OrderedReady the first member must be Ready before the second is made: readiness can't ask for serving, "
        "and a broken member keeps those above it from coming back."
        + (
            f" {_OWNED}"
            if operated(inventory)
            else " It can't be changed in place: delete the StatefulSet with --cascade=orphan and apply it again with "
            "podManagementPolicy Parallel."
        ),
        by_hand="kubectl get sts zk -o yaml",
        inapplicable="" if sets else f"no pod of {owners_of(inventory.ensemble.parts)} waits for another to start",
    )


_OWNED = "It is its operator's choice: if the StatefulSet is deleted, the operator recreates it."
