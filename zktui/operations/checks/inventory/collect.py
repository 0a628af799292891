"""Gathering what the checks look at: everything at once, every failure kept as not knowing. Nothing is changed, save by
a round, where one is asked for.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Collection, Iterable, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.diagnosis.absences import CauseFinder, add_notes, find_absences
from zktui.core.interfaces import (
    ApiResource,
    Clock,
    DynamicClient,
    ExecResult,
    FourLetterClient,
    KubeClient,
    LogSource,
    MemberClient,
    PodExecutor,
    WriteChecker,
)
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_int, get_strings, get_text
from zktui.core.kube.unstructured import get_objects as objects_in
from zktui.core.zookeeper.processes import PROC_LISTING_COMMAND, PS_COMMAND
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport, Server, ServerMode, parse_ordinal
from zktui.core.zookeeper.write_check import WriteCheckResult
from zktui.operations.checks.inventory.hbase import SITE, zoo_cfg
from zktui.operations.checks.inventory.log_files import elsewhere, has_file, logging_files, printed, with_found
from zktui.operations.checks.inventory.member_paths import Places, places
from zktui.operations.checks.inventory.model import STANDALONE, Commands, Documents, Inside, Inventory, Known, known
from zktui.operations.checks.inventory.peer_dns import is_address
from zktui.operations.checks.inventory.probes import script_of
from zktui.operations.checks.inventory.run_as_user import server_in

CORE, APPS = "/api/v1", "/apis/apps/v1"
STATEFULSETS = ApiResource(APPS, "statefulsets")
MAKERS = {
    "StatefulSet": STATEFULSETS,
    "Deployment": ApiResource(APPS, "deployments"),
    "ReplicaSet": ApiResource(APPS, "replicasets"),
    "DaemonSet": ApiResource(APPS, "daemonsets"),
}
REVISIONS = ApiResource(APPS, "controllerrevisions")
PODS = ApiResource(CORE, "pods")
SERVICES = ApiResource(CORE, "services")
CLAIMS = ApiResource(CORE, "persistentvolumeclaims")
VOLUMES = ApiResource(CORE, "persistentvolumes", namespaced=False)
NODES = ApiResource(CORE, "nodes", namespaced=False)
SLICES = ApiResource("/apis/discovery.k8s.io/v1", "endpointslices")
CLASSES = ApiResource("/apis/storage.k8s.io/v1", "storageclasses", namespaced=False)
BUDGETS = ApiResource("/apis/policy/v1", "poddisruptionbudgets")

WORDS = ("conf", "envi", "srvr")
WORD_TIMEOUT = 4.0
COMMAND_TIMEOUT = 8.0
PATIENT = 4.0
"""Seconds for a member that did not answer within the usual time."""
NOT_PLAYED = "not played: it writes"
AT_ONCE = 6
"""Commands in containers at one time, over all members: each is a process beside a server that has work to do."""


class Ports(Struct, frozen=True):
    """What gathering asks."""

    cluster: KubeClient
    members: MemberClient
    words: FourLetterClient
    objects: DynamicClient
    executor: PodExecutor
    rounds: WriteChecker
    clock: Clock
    logs: LogSource


async def gather(ensemble: Ensemble, ports: Ports, *, writes: bool = False) -> Inventory:
    """One reading of an ensemble and all around it. Never raises; takes as long as its slowest container.

    With `writes` a round is played as well, once everything else has been read.
    """
    listed = await _pods(ensemble, ports.cluster)
    pods = tuple(sorted((p for p in listed.value or () if ensemble.owns(p)), key=lambda p: p.name))
    running = [p for p in pods if p.phase == "Running" and not p.is_terminating]
    look = _Look(ensemble, ports.executor)
    async with asyncio.TaskGroup() as group:
        objects = group.create_task(_objects(ensemble, ports.objects))
        makers = group.create_task(_makers(ensemble, ports.objects))
        reports = group.create_task(_reports(ensemble, pods, ports.members))
        asked = group.create_task(ports.members.read_config(ensemble, running))
        words = group.create_task(_words(ensemble, running, ports.words))
        first = group.create_task(_first_look(look, running))
        synced = group.create_task(_synced(ensemble, running, ports.members))
    # On a slow line a session spends its time waiting for a connection behind all those questions.
    late = [p for p in running if synced.result()[p.name].value is None and reports.result()[p.uid].mode.is_serving]
    synced_again = await _synced(ensemble, late, ports.members)
    config = configured(ensemble, pods, reports.result(), known(asked.result(), "configuration"))
    services = {get_text(service, "metadata", "name") for service in objects.result()["services"].value or ()}
    hosts = _hosts(config.value, {pod.name for pod in pods} - services)
    members = assemble_members(pods, reports.result(), config.value)
    down = [a for a in find_absences(ensemble, members, config.value) if a.pod in running]
    members = add_notes(members, await CauseFinder(ports.logs).explain_all(down))
    found = objects.result()
    documents = {get_text(document, "metadata", "name"): document for document in found["pods"].value or ()}
    scripts = {
        pod.name: _scripts(documents[pod.name], ensemble.get_owner_group(pod).container)
        for pod in pods
        if pod.name in documents
    }
    inside = await _look_further(ensemble, look, running, first.result(), words.result(), hosts, scripts)
    inside = await _look_for_logging(ensemble, look, running, inside, ports.logs)
    played = (
        Known(await ports.rounds.run_check(ensemble, running), "")
        if writes
        else Known[WriteCheckResult](None, NOT_PLAYED)
    )
    return Inventory(
        ensemble=ensemble,
        wall=ports.clock.timestamp(),
        pods=pods,
        pods_unread=listed.why if listed.value is None else "",
        reports=reports.result(),
        members=members,
        config=config,
        inside=inside,
        words=words.result(),
        statefulset=makers.result().get(f"statefulset/{ensemble.name}", Known[Document]()),
        makers=makers.result(),
        pod_documents=documents,
        services=found["services"],
        slices=found["slices"],
        claims=found["claims"],
        volumes=found["volumes"],
        classes=found["classes"],
        revisions=_owned(found["revisions"], ensemble),
        budgets=found["budgets"],
        nodes=found["nodes"],
        synced=synced.result() | synced_again,
        sanity=played,
    )


def configured(
    ensemble: Ensemble, pods: Sequence[Pod], reports: Mapping[str, MemberReport], told: Known[EnsembleConfig]
) -> Known[EnsembleConfig]:
    """A server that stands alone has no membership to tell: it is its ensemble's one voter."""
    if told.value is not None or len(pods) != 1:
        return told
    (pod,) = pods
    report = reports.get(pod.uid)
    if report is None or report.mode is not ServerMode.STANDALONE:
        return told
    sts = ensemble.statefulset
    host = f"{pod.name}.{sts.service}.{pod.namespace}.svc.cluster.local" if sts.service else pod.ip
    number = max(0, parse_ordinal(pod.name)) + 1
    return Known(EnsembleConfig((Server(number, host),), source=STANDALONE, at=report.at), "")


async def _first_look(look: _Look, pods: Sequence[Pod]) -> dict[str, Commands]:
    found = await look.at([(pod, FIRST) for pod in pods])
    without = [pod for pod in pods if Inside(found[pod.name]).output("processes").value is None]
    again = await look.at([(pod, {"processes": PROC_LISTING_COMMAND}) for pod in without])
    for name, listed in again.items():
        if Inside(listed).output("processes").value:
            found[name] = {**found[name], **listed}
    return found


async def _look_further(
    ensemble: Ensemble,
    look: _Look,
    pods: Sequence[Pod],
    first: Mapping[str, Commands],
    words: Mapping[tuple[str, str], Known[str]],
    hosts: Sequence[str],
    scripts: Mapping[str, Mapping[str, tuple[str, ...]]],
) -> dict[str, Inside]:
    """With what the process said of itself: its configuration, its folders, and the names it has to resolve; and with
    the scripts of its probes."""
    where: dict[str, Places] = {}
    for pod in pods:
        processes = Inside(first[pod.name]).output("processes").value or ""
        conf = words.get((pod.name, "conf"), Known[str]()).value or ""
        where[pod.name] = places(ensemble.get_owner_group(pod), conf, processes)
    read = await look.at([(pod, _configuration(where[pod.name], first[pod.name])) for pod in pods])
    files = {name: _as_zoo_cfg(commands, where[name]) for name, commands in read.items()}
    for pod in pods:
        written = Inside(files[pod.name]).output("config").value or ""
        conf = words.get((pod.name, "conf"), Known[str]()).value or ""
        processes = Inside(first[pod.name]).output("processes").value or ""
        where[pod.name] = places(ensemble.get_owner_group(pod), conf, processes, written)
    rest = await look.at(
        [(pod, {**_folders(where[pod.name]), **_names(hosts), **scripts.get(pod.name, {})}) for pod in pods]
    )
    return {pod.name: Inside({**first[pod.name], **files[pod.name], **rest[pod.name]}, where[pod.name]) for pod in pods}


async def _look_for_logging(
    ensemble: Ensemble, look: _Look, pods: Sequence[Pod], inside: Mapping[str, Inside], logs: LogSource
) -> dict[str, Inside]:
    found = await look.at([(pod, elsewhere(inside[pod.name])) for pod in pods])
    whole = {name: with_found(each, found[name]) for name, each in inside.items()}
    unknown = [pod for pod in pods if not has_file(whole[pod.name])]
    lines = await printed(logs, [(pod, ensemble.get_owner_group(pod).container) for pod in unknown])
    return {**whole, **{name: replace(whole[name], printed=told) for name, told in lines.items()}}


FIRST: Mapping[str, tuple[str, ...]] = {
    "hostname": ("hostname",),
    "fqdn": ("hostname", "-f"),
    "id": ("id",),
    "processes": PS_COMMAND,
}


def _configuration(where: Places, first: Commands) -> dict[str, tuple[str, ...]]:
    asked: dict[str, tuple[str, ...]] = {}
    if (server := server_in(Inside(first))) is not None:
        asked["server"] = ("cat", f"/proc/{server.pid}/status")
    if where.config_file:
        asked["config"] = ("cat", where.config_file)
        if where.security:
            asked["security"] = ("cat", where.security)
    return asked


def _as_zoo_cfg(found: Commands, where: Places) -> Commands:
    """With what HBase's file says in ZooKeeper's own words."""
    site = found.get("config", Known[ExecResult]()).value
    if site is None or site.exit_code != 0 or not where.config_file.endswith(SITE):
        return found
    return {**found, "config": Known(replace(site, stdout=zoo_cfg(site.stdout)), "")}


def _folders(where: Places) -> dict[str, tuple[str, ...]]:
    asked: dict[str, tuple[str, ...]] = {}
    if where.dynamic:
        asked["dynamic"] = ("cat", where.dynamic)
    if where.data:
        asked["myid"] = ("cat", f"{where.data}/myid")
        asked["data-folder"] = ("ls", "-ld", where.data)
        asked["data-owner"] = ("ls", "-ldn", where.data)
        asked["snapshots"] = ("ls", "-l", f"{where.data}/version-2")
        asked["data-room"] = ("df", "-Pk", where.data)
    if where.log and where.log != where.data:
        asked["transactions"] = ("ls", "-l", f"{where.log}/version-2")
        asked["log-room"] = ("df", "-Pk", where.log)
    return {**asked, **logging_files(where)}


def _scripts(pod: Document, container: str) -> dict[str, tuple[str, ...]]:
    """The programs that its probes start, where they are named by their path; and what those probes say now that the
    kubelet starts again and again."""
    own = [c for c in objects_in(pod, "spec", "containers") if get_text(c, "name") == container]
    paths = {script_of(c, which) for c in own for which in ("startupProbe", "readinessProbe", "livenessProbe")}
    commands = {get_strings(c, which, "exec", "command") for c in own for which in ("readinessProbe", "livenessProbe")}
    tried = {f"try {' '.join(command)}": command for command in sorted(commands) if command}
    return {**{f"probe {path}": ("cat", path) for path in sorted(paths) if path}, **tried}


def _names(hosts: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """What each server's name resolves to inside the pod: what its process would get, short of the JVM's own cache."""
    return {f"resolve {host}": ("getent", "hosts", host) for host in hosts}


class _Look:
    """Runs commands in the members' containers, a few at a time."""

    def __init__(self, ensemble: Ensemble, executor: PodExecutor) -> None:
        self._ensemble = ensemble
        self._executor = executor
        self._room = asyncio.Semaphore(AT_ONCE)

    async def at(self, asked: Sequence[tuple[Pod, Mapping[str, tuple[str, ...]]]]) -> dict[str, Commands]:
        """By pod name, each command's outcome by its name."""
        wanted = [(pod, name, command) for pod, commands in asked for name, command in commands.items()]
        outcomes = await asyncio.gather(*(self._run(pod, command) for pod, _, command in wanted))
        found: dict[str, dict[str, Known[ExecResult]]] = {pod.name: {} for pod, _ in asked}
        for (pod, name, _), outcome in zip(wanted, outcomes, strict=True):
            found[pod.name][name] = outcome
        return {**found}

    async def _run(self, pod: Pod, command: tuple[str, ...]) -> Known[ExecResult]:
        async with self._room:
            container = self._ensemble.get_owner_group(pod).container
            reply = await self._executor.run(pod.key, container, command, timeout=COMMAND_TIMEOUT)
        return known(reply, " ".join(command))


async def _pods(ensemble: Ensemble, cluster: KubeClient) -> Known[tuple[Pod, ...]]:
    """Those that the selector of any crew finds."""
    selectors = dict.fromkeys(str(crew.statefulset.selector or "") for crew in ensemble.parts)
    told = [
        known(r, "pods") for r in await asyncio.gather(*(cluster.list_pods(ensemble.namespace, s) for s in selectors))
    ]
    unread = next((each for each in told if each.value is None), None)
    if unread is not None:
        return unread
    return Known(tuple({pod.uid: pod for each in told for pod in each.value or ()}.values()), "")


async def _makers(ensemble: Ensemble, objects: DynamicClient) -> dict[str, Known[Document]]:
    """What makes the pods, by its name as kubectl has it. An operator's own kinds are not read."""

    async def read(crew: Ensemble) -> Known[Document]:
        kind, name = (
            crew.controller.kind if crew.controller is not None else "StatefulSet",
            crew.owner_names[0].partition("/")[2],
        )
        if kind not in MAKERS:
            return Known(None, f"{kind} {name} is not one of Kubernetes' own kinds")
        return known(await objects.read(MAKERS[kind], crew.namespace, name), f"{kind} {name}")

    found = await asyncio.gather(*(read(crew) for crew in ensemble.parts))
    return {crew.owner_names[0]: document for crew, document in zip(ensemble.parts, found, strict=True)}


def _hosts(config: EnsembleConfig | None, pods: Collection[str]) -> tuple[str, ...]:
    """The names in the server lines. One that all give as 0.0.0.0 stands there by the name of its pod alone."""
    found = (host for server in config.servers for host in (server.host, *server.extra_hosts)) if config else ()
    named = (host for host in found if host not in pods and not is_address(host))
    return tuple(dict.fromkeys(named))


async def _objects(ensemble: Ensemble, objects: DynamicClient) -> dict[str, Known[Documents]]:
    namespace = ensemble.namespace
    selectors = {str(crew.statefulset.selector or "") for crew in ensemble.parts}
    selector = selectors.pop() if len(selectors) == 1 else ""

    async def many(where: ApiResource, namespace: str = namespace, selector: str = "") -> Known[Documents]:
        return known(await objects.list(where, namespace, selector), where.plural)

    asked: dict[str, Awaitable[Known[Documents]]] = {
        "pods": many(PODS, selector=selector),
        "services": many(SERVICES),
        "slices": many(SLICES),
        "claims": many(CLAIMS),
        "volumes": many(VOLUMES, ""),
        "classes": many(CLASSES, ""),
        "revisions": many(REVISIONS),
        "budgets": many(BUDGETS),
        "nodes": many(NODES, ""),
    }
    return dict(zip(asked.keys(), await asyncio.gather(*asked.values()), strict=True))


async def _reports(ensemble: Ensemble, pods: Iterable[Pod], members: MemberClient) -> dict[str, MemberReport]:
    asked = tuple(pods)
    reports = await asyncio.gather(*(members.poll(ensemble, pod) for pod in asked))
    found = {report.pod.uid: report for report in reports}
    # What is looked at beside it keeps a small container busy: who is late is asked once more, and waited for.
    late = [pod for pod in asked if pod.phase == "Running" and not found[pod.uid].source]
    again = await asyncio.gather(*(members.poll(ensemble, pod, PATIENT) for pod in late))
    return {**found, **{report.pod.uid: report for report in again}}


async def _synced(ensemble: Ensemble, pods: Sequence[Pod], members: MemberClient) -> dict[str, Known[bool]]:
    replies = await asyncio.gather(*(members.check_synced_read(ensemble, pod) for pod in pods))
    return {pod.name: known(reply, "a synced read") for pod, reply in zip(pods, replies, strict=True)}


async def _words(
    ensemble: Ensemble, pods: Sequence[Pod], server: FourLetterClient
) -> dict[tuple[str, str], Known[str]]:
    wanted = [(pod, word) for pod in pods for word in WORDS]
    replies = await asyncio.gather(*(server.send_command(ensemble, pod, word, WORD_TIMEOUT) for pod, word in wanted))
    return {(pod.name, word): known(reply, word) for (pod, word), reply in zip(wanted, replies, strict=True)}


def _owned(found: Known[Documents], ensemble: Ensemble) -> Known[Documents]:
    """Revisions of these very StatefulSets, oldest first."""
    if found.value is None:
        return found
    owners = {crew.key.uid for crew in ensemble.parts}
    mine = [
        d
        for d in found.value
        if any(get_text(o, "uid") in owners for o in objects_in(d, "metadata", "ownerReferences"))
    ]
    return Known(tuple(sorted(mine, key=lambda d: get_int(d, "revision") or 0)), "")
