"""Collect the inventory for the checks concurrently. Every failure is recorded as an unknown value.

Nothing is changed, except by the write check if it is requested.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence

from msgspec import Struct

from zktui.core.diagnosis.diagnose import add_note, diagnose
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.suspects import find_suspects
from zktui.core.discovery.client_ports import parse_listen_ports
from zktui.core.discovery.client_services import find_tls_port, iter_links
from zktui.core.health.access import CertificateReading
from zktui.core.health.model import UNMEASURED
from zktui.core.interfaces import (
    Clock,
    DynamicClient,
    FourLetterClient,
    KubeClient,
    LogSource,
    MemberClient,
    PodExecutor,
    WriteChecker,
)
from zktui.core.interfaces.ports import PortInspector
from zktui.core.kube.api_resources import (
    BUDGETS,
    CLAIMS,
    DAEMONSETS,
    DEPLOYMENTS,
    ENDPOINT_SLICES,
    EVENTS,
    PODS,
    REPLICASETS,
    SERVICES,
    STATEFULSETS,
    VOLUMES,
    ApiResource,
)
from zktui.core.kube.objects import Pod
from zktui.core.kube.services import decode_service
from zktui.core.kube.unstructured import Unstructured, get_text
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.server_address import is_ip_address
from zktui.core.zookeeper.types import (
    Ensemble,
    EnsembleConfig,
    Member,
    MemberReport,
    Server,
    ServerMode,
    parse_ordinal,
)
from zktui.core.zookeeper.write_check import WriteCheckResult
from zktui.operations.checks.inventory.admin_ports import apply_admin_ports
from zktui.operations.checks.inventory.containers import ContainerInspector
from zktui.operations.checks.inventory.log_discovery import lacks_log_config, read_log_tails
from zktui.operations.checks.inventory.model import (
    STANDALONE_SOURCE,
    ContainerInspection,
    Documents,
    Inventory,
    Lookup,
    to_lookup,
)
from zktui.readers.access.certificates import read_certificates
from zktui.readers.failures.lookups import LookupReader
from zktui.readers.health.measure import measure_health
from zktui.safety.snapshot.cluster_snapshot import gather_by_key
from zktui.safety.snapshot.restart_facts import check_containers, list_inspectable, read_data_size
from zktui.safety.snapshot.server_files import read_server_files
from zktui.util.structs import replace

CONTROLLER_RESOURCES = {
    "StatefulSet": STATEFULSETS,
    "Deployment": DEPLOYMENTS,
    "ReplicaSet": REPLICASETS,
    "DaemonSet": DAEMONSETS,
}

FOUR_LETTER_WORDS = ("conf", "envi", "srvr")
FOUR_LETTER_TIMEOUT = 4.0
RETRY_POLL_TIMEOUT = 4.0
"""The seconds to wait for a member that did not reply within the usual timeout."""
WRITE_CHECK_SKIPPED_REASON = "skipped: needs writes"


class InventoryClients(Struct, frozen=True):
    """The clients through which an inventory is collected."""

    cluster: KubeClient
    members: MemberClient
    four_letter: FourLetterClient
    objects: DynamicClient
    executor: PodExecutor
    write_checker: WriteChecker
    clock: Clock
    logs: LogSource
    ports: PortInspector | None = None


async def collect_inventory(
    ensemble: Ensemble,
    clients: InventoryClients,
    *,
    writes: bool = False,
    tries_paths: bool = False,
    measures_health: bool = True,
    on_progress: Callable[[str], None] = lambda _: None,
) -> Inventory:
    """Collect the inventory of an ensemble. Never raises, and takes as long as the slowest container.

    With `writes`, the write check also runs, after everything else has been read. `tries_paths` adds the election
    paths among the voters that serve, which leave warnings in their logs. `on_progress` gets each step.
    """
    on_progress("querying the cluster and the members")
    pod_lookup = await _read_pods(ensemble, clients.cluster)
    owned = (pod for pod in pod_lookup.value or () if ensemble.owns(pod))
    pods = tuple(sorted(owned, key=lambda pod: pod.name))
    running = [pod for pod in pods if pod.phase == "Running" and not pod.is_terminating]

    async with asyncio.TaskGroup() as group:
        objects = group.create_task(_list_resources(ensemble, clients.objects))
        nodes = group.create_task(clients.cluster.list_nodes())
        probe_events = group.create_task(clients.objects.list(EVENTS, ensemble.namespace, fields="reason=Unhealthy"))
        kill_events = group.create_task(_list_kill_events(ensemble, pods, clients.objects))
        controllers = group.create_task(_read_controllers(ensemble, clients.objects))
        polls = group.create_task(_poll_members(ensemble, pods, clients.members))
        config_reply = group.create_task(clients.members.read_config(ensemble, running))
        word_replies = group.create_task(_send_four_letter_words(ensemble, running, clients.four_letter))
        synced = group.create_task(_check_synced_reads(ensemble, running, clients.members))
    reports = polls.result()
    resources = objects.result()

    # On a slow link, a session can time out while its connection waits behind all those queries.
    late = [pod for pod in running if synced.result()[pod.name].value is None and reports[pod.uid].mode.is_serving]
    synced_again = await _check_synced_reads(ensemble, late, clients.members)

    config = with_standalone_config(ensemble, pods, reports, to_lookup(config_reply.result(), "configuration"))
    members = assemble_members(pods, reports, config.value)
    members = await _add_notes(ensemble, members, config.value, clients)

    health = UNMEASURED
    certificates: Mapping[str, CertificateReading] = {}
    if measures_health:
        on_progress("measuring the members")
        facts = _build_facts(ensemble, members, config.value, clients.clock)
        health = await measure_health(clients.members, clients.cluster, clients.clock, facts.view)
        certificates = await _read_certificates(facts, resources["services"], word_replies.result(), clients)

    on_progress("inspecting the containers")
    services = {get_text(service, "metadata", "name") for service in resources["services"].value or ()}
    hosts = _list_peer_hosts(config.value, {pod.name for pod in pods} - services)
    documents = {get_text(document, "metadata", "name"): document for document in resources["pods"].value or ()}
    inspector = ContainerInspector(ensemble, clients.executor, clients.clock)

    async def inspect(pod: Pod) -> ContainerInspection:
        conf = word_replies.result()[pod.name, "conf"].value or ""
        return await inspector.inspect(pod, documents.get(pod.name, {}), conf, hosts)

    inspections, findings, server_files, data_bytes, paths = await asyncio.gather(
        gather_by_key({pod.name: inspect(pod) for pod in running}),
        check_containers(
            executor=inspector.reads,
            logs=clients.logs,
            ensemble=ensemble,
            pods=pods,
            reports=reports,
            timestamp=clients.clock.timestamp(),
            four_letter=clients.four_letter,
        ),
        read_server_files(inspector.reads, ensemble, list_inspectable(reports, pods)),
        read_data_size(clients.members, ensemble, pods, reports),
        inspector.try_paths(members, config.value, among_serving=tries_paths),
    )
    inspections = {name: _with_data_size(inspection, data_bytes) for name, inspection in inspections.items()}
    inspections = await _add_log_tails(ensemble, running, inspections, clients.logs)

    if health.gap is not None and apply_admin_ports(clients.members, ensemble, running, inspections):
        on_progress("measuring the members")
        facts = _build_facts(ensemble, members, config.value, clients.clock)
        health = await measure_health(clients.members, clients.cluster, clients.clock, facts.view)

    if writes:
        on_progress("testing writes")
        write_check = Lookup(await clients.write_checker.run_check(ensemble, running), reason="")
    else:
        write_check = Lookup[WriteCheckResult](None, WRITE_CHECK_SKIPPED_REASON)

    return Inventory(
        ensemble=ensemble,
        timestamp=clients.clock.timestamp(),
        pods=pods,
        pods_error=pod_lookup.reason if pod_lookup.value is None else "",
        reports=reports,
        members=members,
        config=config,
        inspections=inspections,
        container_findings=findings,
        server_files=server_files,
        paths=paths,
        health=health,
        certificates=certificates,
        word_replies=word_replies.result(),
        statefulset=controllers.result().get(f"statefulset/{ensemble.name}", Lookup[Unstructured]()),
        controllers=controllers.result(),
        pod_documents=documents,
        services=resources["services"],
        endpoint_slices=resources["slices"],
        claims=resources["claims"],
        volumes=resources["volumes"],
        budgets=resources["budgets"],
        nodes=to_lookup(nodes.result(), "nodes"),
        probe_events=to_lookup(probe_events.result(), "events"),
        kill_events=kill_events.result(),
        synced=synced.result() | synced_again,
        write_check=write_check,
    )


def _build_facts(ensemble: Ensemble, members: tuple[Member, ...], config: EnsembleConfig | None, clock: Clock) -> Facts:
    return Facts.from_members(ensemble, members, config, now=clock.now(), timestamp=clock.timestamp())


def with_standalone_config(
    ensemble: Ensemble, pods: Sequence[Pod], reports: Mapping[str, MemberReport], reported: Lookup[EnsembleConfig]
) -> Lookup[EnsembleConfig]:
    """Return the reported configuration, or one with a single voter for a standalone server, which reports none."""
    if reported.value is not None or len(pods) != 1:
        return reported
    (pod,) = pods
    report = reports.get(pod.uid)
    if report is None or report.mode is not ServerMode.STANDALONE:
        return reported

    service = ensemble.statefulset.service
    host = f"{pod.name}.{service}.{pod.namespace}.svc.cluster.local" if service else pod.ip
    myid = max(0, parse_ordinal(pod.name)) + 1
    return Lookup(EnsembleConfig((Server(myid, host),), source=STANDALONE_SOURCE, at=report.at), reason="")


async def _read_certificates(
    facts: Facts,
    services: Lookup[Documents],
    word_replies: Mapping[tuple[str, str], Lookup[str]],
    clients: InventoryClients,
) -> Mapping[str, CertificateReading]:
    if clients.ports is None:
        return {}
    ensemble = facts.ensemble
    pods = [member.pod for member in facts.members]
    replies = (reply.value or "" for (_, word), reply in word_replies.items() if word == "conf")
    reported = next(filter(None, (parse_listen_ports(reply).secure for reply in replies)), None)
    port = reported or find_tls_port(ensemble, iter_links(ensemble, pods, map(decode_service, services.value or ())))
    return await read_certificates(clients.ports, clients.clock, ensemble, facts.members, port)


def _with_data_size(inspection: ContainerInspection, data_bytes: int | None) -> ContainerInspection:
    if inspection.storage is None:
        return inspection
    return replace(inspection, storage=replace(inspection.storage, data_bytes=data_bytes))


async def _add_log_tails(
    ensemble: Ensemble, pods: Sequence[Pod], inspections: Mapping[str, ContainerInspection], logs: LogSource
) -> dict[str, ContainerInspection]:
    unknown = [pod for pod in pods if lacks_log_config(inspections[pod.name])]
    tails = await read_log_tails(logs, [(pod, ensemble.get_owner_group(pod).container) for pod in unknown])
    updated = {name: replace(inspections[name], log_tail=tail) for name, tail in tails.items()}
    return {**inspections, **updated}


async def _read_pods(ensemble: Ensemble, cluster: KubeClient) -> Lookup[tuple[Pod, ...]]:
    """Read the pods that match the selector of any of the ensemble's owner groups."""
    selectors = dict.fromkeys(str(group.statefulset.selector or "") for group in ensemble.parts)
    replies = await asyncio.gather(*(cluster.list_pods(ensemble.namespace, selector) for selector in selectors))

    pods_by_uid: dict[str, Pod] = {}
    for reply in replies:
        lookup = to_lookup(reply, "pods")
        if lookup.value is None:
            return lookup
        pods_by_uid.update({pod.uid: pod for pod in lookup.value})
    return Lookup(tuple(pods_by_uid.values()), reason="")


async def _read_controllers(ensemble: Ensemble, objects: DynamicClient) -> dict[str, Lookup[Unstructured]]:
    """Read the pods' controllers, keyed by their kubectl names. Custom resources are not read."""

    async def read(group: Ensemble) -> Lookup[Unstructured]:
        kind = group.controller.kind if group.controller is not None else "StatefulSet"
        name = group.owner_names[0].partition("/")[2]
        if kind not in CONTROLLER_RESOURCES:
            return Lookup(None, f"zktui does not read the custom resource {kind} {name}")
        return to_lookup(await objects.read(CONTROLLER_RESOURCES[kind], group.namespace, name), f"{kind} {name}")

    documents = await asyncio.gather(*(read(group) for group in ensemble.parts))
    return {group.owner_names[0]: document for group, document in zip(ensemble.parts, documents, strict=True)}


async def _add_notes(
    ensemble: Ensemble, members: tuple[Member, ...], config: EnsembleConfig | None, clients: InventoryClients
) -> tuple[Member, ...]:
    """Return the members, with the reason why each is down in its note."""
    facts = _build_facts(ensemble, members, config, clients.clock)
    down = [suspect for suspect in find_suspects(facts) if suspect.member is not None and suspect.member.is_down]
    lookups = await LookupReader(clients.logs, clients.clock, clients.objects).read_all(down)
    problems = diagnose(replace(facts, lookups=lookups))
    return tuple(add_note(member, problems) for member in members)


def _list_peer_hosts(config: EnsembleConfig | None, pod_names: Collection[str]) -> tuple[str, ...]:
    """Return the host names in the server lines, without IP addresses and `pod_names`.

    A server that every member lists as 0.0.0.0 appears in the configuration under its bare pod name.
    """
    if config is None:
        return ()
    hosts = (host for server in config.servers for host in (server.host, *server.extra_hosts))
    named = (host for host in hosts if host not in pod_names and not is_ip_address(host))
    return tuple(dict.fromkeys(named))


async def _list_kill_events(ensemble: Ensemble, pods: Sequence[Pod], objects: DynamicClient) -> Lookup[Documents]:
    if not any(pod.list_exits(0.0) for pod in pods):
        return Lookup((), reason="")
    return to_lookup(await objects.list(EVENTS, ensemble.namespace, fields="reason=Killing"), "events")


async def _list_resources(ensemble: Ensemble, objects: DynamicClient) -> dict[str, Lookup[Documents]]:
    namespace = ensemble.namespace
    selectors = {str(group.statefulset.selector or "") for group in ensemble.parts}
    selector = selectors.pop() if len(selectors) == 1 else ""

    async def list_resource(resource: ApiResource, namespace: str = namespace, selector: str = "") -> Lookup[Documents]:
        return to_lookup(await objects.list(resource, namespace, selector), resource.plural)

    requests: dict[str, Awaitable[Lookup[Documents]]] = {
        "pods": list_resource(PODS, selector=selector),
        "services": list_resource(SERVICES),
        "slices": list_resource(ENDPOINT_SLICES),
        "claims": list_resource(CLAIMS),
        "volumes": list_resource(VOLUMES, namespace=""),
        "budgets": list_resource(BUDGETS),
    }
    return dict(zip(requests.keys(), await asyncio.gather(*requests.values()), strict=True))


async def _poll_members(ensemble: Ensemble, pods: Iterable[Pod], members: MemberClient) -> dict[str, MemberReport]:
    targets = tuple(pods)
    reports = await asyncio.gather(*(members.poll(ensemble, pod) for pod in targets))
    reports_by_uid = {report.pod.uid: report for report in reports}
    # The other queries keep a small container busy, so a late member is polled again with a longer timeout.
    late = [pod for pod in targets if pod.phase == "Running" and not reports_by_uid[pod.uid].source]
    retried = await asyncio.gather(*(members.poll(ensemble, pod, RETRY_POLL_TIMEOUT) for pod in late))
    return reports_by_uid | {report.pod.uid: report for report in retried}


async def _check_synced_reads(
    ensemble: Ensemble, pods: Sequence[Pod], members: MemberClient
) -> dict[str, Lookup[bool]]:
    replies = await asyncio.gather(*(members.check_synced_read(ensemble, pod) for pod in pods))
    return {pod.name: to_lookup(reply, "sync and read") for pod, reply in zip(pods, replies, strict=True)}


async def _send_four_letter_words(
    ensemble: Ensemble, pods: Sequence[Pod], client: FourLetterClient
) -> dict[tuple[str, str], Lookup[str]]:
    requests = [(pod, word) for pod in pods for word in FOUR_LETTER_WORDS]
    replies = await asyncio.gather(
        *(client.send_command(ensemble, pod, word, FOUR_LETTER_TIMEOUT) for pod, word in requests)
    )
    return {(pod.name, word): to_lookup(reply, word) for (pod, word), reply in zip(requests, replies, strict=True)}
