"""Discovery of unfinished runs, and of ended runs that left a node cordoned, from their Leases.

A run can be taken over by the rule of client-go's leader election, once its Lease has been observed unchanged for its
whole duration by the local clock. It can be taken over immediately if its journal is in the local state folder, was
written on this machine and is no longer locked, because its process has then exited.
"""

import asyncio
import contextlib
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.interfaces import Clock, ClusterContext, KubeClient, Rejection, Reply, Success
from zktui.core.kube.objects import Lease, Node
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.engine.hold.exec_steps import describe_result
from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.outcome import RestoredValues
from zktui.maintenance.model.read_errors import ReadFailure, to_read_failure
from zktui.maintenance.model.run import NodeRun, UnfinishedRun
from zktui.maintenance.resume.from_journals import JournaledRun, list_journaled_runs, list_last_records, mark_ended
from zktui.maintenance.resume.restore import (
    describe_next_step,
    list_members_down,
    list_remaining_nodes,
    may_be_cordoned_by_run,
)
from zktui.maintenance.resume.restore_work import is_command_needed, may_be_running, restore_work
from zktui.maintenance.resume.stopped_runs import skip_finished_nodes
from zktui.maintenance.state.exec_files import load_command
from zktui.maintenance.state.exec_process import NOT_FOUND, read_attempt_result
from zktui.maintenance.state.journal import find_last_state, group_journals, has_holder, list_run_journals, read_journal
from zktui.maintenance.state.journal_metadata import is_same_context
from zktui.maintenance.state.lease_record import LeaseRecord, decode_record
from zktui.maintenance.state.next_steps import UNCORDON_CONDITION, format_protection_removal
from zktui.maintenance.state.node_annotations import find_restored_values, may_have_run_cordon
from zktui.maintenance.state.stored_ensemble import list_workloads
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import JournalError, has_live_writer
from zktui.safety.lease.holder import LEASE_SECONDS, parse_holder, parse_operation_kind
from zktui.safety.lease.run_header import LeaseRecordError, NewerRecordError, RunStatus
from zktui.safety.model.object_names import LEASE_NAME, PRIMARY_NAMESPACE_ANNOTATION, RUN_ANNOTATION, STATE_ANNOTATION
from zktui.util.structs import replace

MAX_LOCAL_RUNS = 5
"""The number of recent runs whose journals are searched for namespaces, and for the state of a deleted Lease."""


class LeasedRun(Struct, frozen=True):
    """A run found in a Lease, together with its local journal."""

    lease: Lease
    """The run's primary Lease. It has no resourceVersion if it was deleted, or if another operation has it now."""
    run_id: str
    record: LeaseRecord | None
    error: str
    """The reason why there is no record."""
    nodes: tuple[Node, ...] | None
    """All nodes of the cluster as just read, or None if they could not be read."""
    events: tuple[JournalEvent, ...] = ()
    """All parts of the run's journal if the Lease's last writer wrote it locally, else empty."""
    process_dead: bool = False
    """Whether the run's process ran on this machine and has exited."""
    process_alive: bool = False
    """Whether the run's process is running on this machine, or may be."""
    from_newer_version: bool = False
    """Whether the record is missing because a newer zktui wrote it."""
    from_journal: bool = False
    """Whether the record comes from the local journal, because no Lease has it any more."""
    command: NodeCommandResult | None = None
    """The state of the --exec command according to its files, if the record shows it as running."""
    lease_records: Mapping[str, str] = {}
    """By namespace, the record that each Lease held. Set only by `find_run`."""


class LeaseScan(Struct, frozen=True):
    """The runs found by one scan of the Leases, and the reads that failed."""

    runs: tuple[LeasedRun, ...]
    nodes: tuple[Node, ...] | None
    """All nodes of the cluster, or None if they could not be read."""
    read_failures: tuple[ReadFailure, ...] = ()
    """The failed reads. If there are any, an empty `runs` does not prove that no run is unfinished."""
    journaled_runs: tuple[JournaledRun, ...] = ()
    """The runs that only local journals show as unfinished, in other clusters or with unreadable Leases."""
    leases: Mapping[str, Lease | None] = {}
    """The Leases that were read, by namespace. None means that there is none."""


class TakeoverStatus(NamedTuple):
    """Whether and when a run can be taken over."""

    free: bool
    wait: float | None
    """The seconds until the run is free, or None while its process is alive on this machine."""
    confirmation: str
    """What the user must type to take the run over, or "" if nothing is required."""


class _DecodedRecord(NamedTuple):
    """A record, or the reason why it cannot be read."""

    record: LeaseRecord | None
    error: str = ""
    from_newer_version: bool = False


class _CachedJournal(NamedTuple):
    size: int
    events: tuple[JournalEvent, ...]


class LeaseObserver:
    """Scans the Leases for runs. Only repeated scans can show that a Lease is no longer being renewed."""

    def __init__(
        self, cluster: KubeClient, clock: Clock, folder: Path, holder: str, context: ClusterContext | None = None
    ) -> None:
        """Create the observer. `context` identifies `cluster`, to tell its journals from those of other clusters."""
        self._context = context
        self._cluster = cluster
        self._clock = clock
        self._folder = folder
        self._machine = parse_holder(holder).machine
        self._observations: dict[str, tuple[str, float]] = {}
        """By namespace, the Lease's resourceVersion and the time since which it has been unchanged."""
        self._journal_cache: dict[Path, _CachedJournal] = {}
        """The size and the events of each journal. Journals only grow, so a changed size marks a stale entry."""
        self.read_failures: tuple[ReadFailure, ...] = ()
        """The reads that failed in the last call of `find_runs`."""

    async def find_runs(self, namespaces: Iterable[str]) -> tuple[LeasedRun, ...]:
        """Return the runs in the Leases of these namespaces, and in the Leases of the runs with local journals."""
        scan = await self._scan_leases(namespaces)
        self.read_failures = scan.read_failures
        return scan.runs

    async def find_run(self, run_id: str, namespaces: Iterable[str]) -> LeasedRun | None:
        """Return the run from its Lease or else from its journal, without the nodes that others have finished since."""
        scan = await self._scan_leases(namespaces, wanted=run_id)
        self.read_failures = scan.read_failures
        run = next((run for run in scan.runs if run.run_id == run_id), None)
        if run is None or run.record is None:
            return run

        leases = [lease for lease in scan.leases.values() if lease is not None]
        record = skip_finished_nodes(run.record, leases, list_last_records(self._folder, since=run_id), run.nodes)
        records = {
            namespace: lease.annotations.get(STATE_ANNOTATION, "") if lease else ""
            for namespace, lease in scan.leases.items()
        }
        return replace(run, record=record, lease_records=records)

    async def scan(self, namespaces: Iterable[str]) -> LeaseScan:
        """Like `find_runs`, but include the failed reads and the runs known only from journals.

        This reads all journals, so do not call it in a loop. A run that ended elsewhere is marked as ended next to its
        journal.
        """
        journaled = list_journaled_runs(self._folder)
        nodes = await self._cluster.list_nodes()
        in_cluster = {run.run_id for run in journaled if self._is_in_this_cluster(run, nodes)}

        all_namespaces = set(namespaces)
        for run in journaled:
            if run.run_id in in_cluster:
                all_namespaces |= run.namespaces
        scan = await self._scan_leases(all_namespaces, nodes)

        leased = {run.run_id: run for run in scan.runs}
        unfinished: list[JournaledRun] = []
        for run in journaled:
            if run.run_id in leased:
                found = leased[run.run_id]
                is_uncertain = found.from_journal and scan.read_failures
                ended = not needs_attention(found) and not is_uncertain
            else:
                # The Lease now belongs to another run, or was deleted along with the run's nodes.
                is_here = run.run_id in in_cluster
                ended = is_here and not scan.read_failures
                is_demo = run.context is not None and run.context.demo
                if not ended and (is_here or not is_demo):  # a demo cluster ends with its process
                    unfinished.append(replace(run, in_this_cluster=is_here))
            if ended and not run.in_progress:
                mark_ended(run)
        return replace(scan, journaled_runs=tuple(unfinished))

    def _is_in_this_cluster(self, run: JournaledRun, nodes: Reply[tuple[Node, ...]]) -> bool:
        """Match the run by its node UIDs or, since nodes may be replaced or unreadable, by its recorded context."""
        uids = {node.uid for node in nodes.value} if isinstance(nodes, Success) else set[str]()
        return is_same_context(run.context, self._context) or any(node.uid in uids for node in run.nodes)

    async def _scan_leases(
        self, namespaces: Iterable[str], nodes: Reply[tuple[Node, ...]] | None = None, wanted: str = ""
    ) -> LeaseScan:
        """Find the runs in the Leases, and the runs in local journals whose Lease was deleted.

        The `wanted` run is taken from its journal however old it is, and even if another run has its Lease.
        """
        local = self._load_local_journals(wanted)
        needed = {*namespaces, *_list_lease_namespaces(local.get(wanted, ()))}
        leases, failures = await self._read_related_leases(needed, local.values())

        nodes = nodes or await self._cluster.list_nodes()
        cluster_nodes = tuple(nodes.value) if isinstance(nodes, Success) else None
        if (failure := to_read_failure(nodes, "nodes")) is not None:
            failures.append(failure)

        runs = [self._build_run(lease, local, cluster_nodes) for lease in leases.values() if _is_primary_lease(lease)]
        leased_ids = {run.run_id for run in runs}
        for run_id, events in local.items():
            if run_id not in leased_ids:
                orphan = self._recover_from_journal(run_id, events, leases, cluster_nodes, is_wanted=run_id == wanted)
                if orphan is not None:
                    runs.append(orphan)

        return LeaseScan(
            runs=tuple(self._add_local_command(run) for run in runs),
            nodes=cluster_nodes,
            read_failures=tuple(failures),
            leases=leases,
        )

    async def _read_related_leases(
        self, needed: set[str], journals: Iterable[Sequence[JournalEvent]]
    ) -> tuple[dict[str, Lease | None], list[ReadFailure]]:
        """Read the Leases of the needed namespaces, those that the journals name, and the primary Leases of both."""
        leases, failures = await self._read_leases(needed)

        others: set[str] = set()
        for events in journals:
            others |= _list_lease_namespaces(events) - needed
        other_leases, _ = await self._read_leases(others)  # these were not requested, so ignore failed reads
        leases |= other_leases

        primary_namespaces = {
            lease.annotations.get(PRIMARY_NAMESPACE_ANNOTATION, "") for lease in leases.values() if lease is not None
        }
        primary_leases, primary_failures = await self._read_leases(primary_namespaces - needed - others - {""})
        return leases | primary_leases, failures + primary_failures

    def _add_local_command(self, run: LeasedRun) -> LeasedRun:
        """Add the text and the state of the --exec command from this machine's files, never from the cluster."""
        if run.record is None or run.record.options.exec is None:
            return run

        options = replace(run.record.options, exec=load_command(self._folder, run.run_id))
        command = None
        for node in run.record.nodes:
            work = restore_work(run.record, node, run.events)
            if work is not None and work.is_running:
                command = read_attempt_result(self._folder, run.run_id, node.name, work.attempts)
        return replace(run, record=replace(run.record, options=options), command=command)

    async def _read_leases(self, namespaces: Iterable[str]) -> tuple[dict[str, Lease | None], list[ReadFailure]]:
        """Return the Leases by namespace, with None for a missing one, and the failed reads."""
        names = sorted(namespaces)
        replies = await asyncio.gather(*(self._cluster.get_lease(name, LEASE_NAME) for name in names))

        leases: dict[str, Lease | None] = {}
        failures: list[ReadFailure] = []
        for name, reply in zip(names, replies, strict=True):
            if isinstance(reply, Success):
                leases[name] = reply.value
                version, _ = self._observations.get(name, ("", 0.0))
                if version != reply.value.resource_version:
                    self._observations[name] = (reply.value.resource_version, self._clock.now())
            elif isinstance(reply, Rejection) and reply.is_not_found:
                leases[name] = None
            elif (failure := to_read_failure(reply, f"Lease {name}/{LEASE_NAME}")) is not None:
                failures.append(failure)
        return leases, failures

    def _load_local_journals(self, wanted: str) -> dict[str, tuple[JournalEvent, ...]]:
        """Return all events of the newest runs and of the wanted one, skipping invalid journals."""
        events_by_run: dict[str, tuple[JournalEvent, ...]] = {}
        for index, (run_id, paths) in enumerate(group_journals(self._folder)):
            if index < MAX_LOCAL_RUNS or run_id == wanted:
                with contextlib.suppress(JournalError, OSError):
                    events_by_run[run_id] = tuple(event for path in paths for event in self._read_events(path))
        return events_by_run

    def _read_events(self, path: Path) -> tuple[JournalEvent, ...]:
        size = path.stat().st_size
        cached = self._journal_cache.get(path)
        if cached is None or cached.size != size:
            cached = _CachedJournal(size, read_journal(path))
            self._journal_cache[path] = cached
        return cached.events

    def _build_run(
        self, lease: Lease | None, local: dict[str, tuple[JournalEvent, ...]], nodes: tuple[Node, ...] | None
    ) -> LeasedRun:
        assert lease is not None, "every run has a primary Lease"
        run_id = lease.annotations[RUN_ANNOTATION]
        events = local.get(run_id, ())
        decoded = _decode_lease(lease, events)

        writer = decoded.record.holder if decoded.record is not None else lease.holder
        if not has_holder(events, writer):
            events = ()
        ran_here = bool(events) and parse_holder(writer).machine == self._machine
        paths = list_run_journals(self._folder, run_id) if ran_here else ()
        alive = any(has_live_writer(path) for path in paths)

        if parse_operation_kind(lease.holder) is not None:  # any other operation leaves the record in place
            lease = replace(lease, holder="", resource_version="")
        return LeasedRun(
            lease=lease,
            run_id=run_id,
            record=decoded.record,
            error=decoded.error,
            nodes=nodes,
            events=events,
            process_dead=bool(paths) and not alive,
            process_alive=alive,
            from_newer_version=decoded.from_newer_version,
        )

    def _recover_from_journal(
        self,
        run_id: str,
        events: tuple[JournalEvent, ...],
        leases: Mapping[str, Lease | None],
        nodes: tuple[Node, ...] | None,
        *,
        is_wanted: bool,
    ) -> LeasedRun | None:
        """Use the journal to rebuild a run of this cluster whose Lease was deleted or, if it is wanted, reused."""
        _, text = find_last_state(events)
        record = _try_decode(text).record if text else None
        if record is None or nodes is None:
            return None

        namespaces = _list_lease_namespaces(events)
        if is_wanted:
            has_lost_lease = bool(namespaces) and namespaces <= leases.keys()
        else:
            has_lost_lease = any(namespace in leases and leases[namespace] is None for namespace in namespaces)
        common_uids = {node.uid for node in record.nodes} & {node.uid for node in nodes}
        if not has_lost_lease or not common_uids:
            return None

        alive = any(has_live_writer(path) for path in list_run_journals(self._folder, run_id))
        lease = Lease(
            min(namespaces), LEASE_NAME, holder=record.holder if alive else "", renewed_at=events[-1].timestamp
        )
        return LeasedRun(
            lease=lease,
            run_id=run_id,
            record=record,
            error="",
            nodes=nodes,
            events=events,
            process_dead=not alive,
            process_alive=alive,
            from_journal=True,
        )

    def get_takeover_status(self, run: LeasedRun) -> TakeoverStatus:
        """Return whether and when a run from `find_runs` can be taken over."""
        lease = run.lease
        if not lease.holder or run.process_dead:
            return TakeoverStatus(free=True, wait=0.0, confirmation="")
        if run.process_alive:
            return TakeoverStatus(free=False, wait=None, confirmation=run.run_id)

        version, since = self._observations.get(lease.namespace, ("", self._clock.now()))
        unchanged = self._clock.now() - since if version == lease.resource_version else 0.0
        remaining = max(0.0, (lease.duration or LEASE_SECONDS) - unchanged)
        return TakeoverStatus(free=remaining <= 0, wait=remaining, confirmation=run.run_id)


def _is_primary_lease(lease: Lease | None) -> bool:
    return lease is not None and RUN_ANNOTATION in lease.annotations and STATE_ANNOTATION in lease.annotations


def _decode_lease(lease: Lease, events: Sequence[JournalEvent]) -> _DecodedRecord:
    """Decode the Lease's record. If the annotation is corrupted, the same holder's journal still has the record."""
    decoded = _try_decode(lease.annotations[STATE_ANNOTATION])
    is_corrupted = decoded.record is None and not decoded.from_newer_version
    if is_corrupted and events:
        holder, text = find_last_state(events)
        if holder == lease.holder:
            return _try_decode(text)
    return decoded


def _try_decode(text: str) -> _DecodedRecord:
    try:
        return _DecodedRecord(decode_record(text))
    except LeaseRecordError as error:
        return _DecodedRecord(record=None, error=str(error), from_newer_version=isinstance(error, NewerRecordError))


def _list_lease_namespaces(events: Sequence[JournalEvent]) -> set[str]:
    return {str(e.data["namespace"]) for e in events if e.kind == JournalKind.ACQUIRE and "namespace" in e.data}


# --- describing -------------------------------------------------------------------------------------------------------


def list_cordoned_nodes(run: LeasedRun) -> tuple[str, ...]:
    """Return the nodes that the run cordoned and that are still cordoned with its id."""
    if run.record is None:
        return tuple(node.name for node in run.nodes or () if may_have_run_cordon(node, run.run_id))
    return tuple(n.name for n in run.record.nodes if may_be_cordoned_by_run(run.record, n, run.nodes))


def needs_attention(run: LeasedRun) -> bool:
    """Return whether the run is unfinished, or failed or was aborted and left a node cordoned.

    A run without cordons whose process, command and Lease are all gone was finished by hand.
    """
    if run.record is None:
        return bool(run.lease.holder or list_cordoned_nodes(run))

    status = run.record.status
    is_active = run.process_alive or run.command == NodeCommandResult(ExecStatus.RUNNING)
    is_open = not status.has_ended and (is_active or not run.from_journal)
    return is_open or (status is not RunStatus.DONE and bool(list_cordoned_nodes(run)))


def to_unfinished_run(run: LeasedRun, takeover: TakeoverStatus, selectors: dict[EnsembleKey, str]) -> UnfinishedRun:
    """Summarize the run for the user. `selectors` has the known ensembles' label selectors, for kubectl's -l."""
    record = run.record
    lease = run.lease
    free, wait, confirmation = takeover
    cordoned = list_cordoned_nodes(run)
    recorded_nodes = record.nodes if record is not None else ()
    nodes = tuple(replace(node, cordoned_by_us=node.name in cordoned) for node in recorded_nodes)

    without_record = UnfinishedRun(
        run_id=run.run_id,
        namespace=lease.namespace,
        holder=lease.holder,
        started=lease.acquired_at or 0.0,
        renewed=lease.renewed_at or 0.0,
        status=RunStatus.RUNNING,
        message=run.error,
        nodes=nodes,
        cordoned=cordoned,
        members_down=(),
        note="",
        options=Options(),
        free=free,
        wait=wait,
        confirmation=confirmation,
        next_step="",
        manual_commands=build_manual_commands(run, nodes, cordoned, selectors),
        blocking_reason=_blocking_reason(run),
        not_ready=tuple(node.name for node in run.nodes or () if node.name in cordoned and node.ready is not True),
    )
    if record is None:
        return without_record

    return replace(
        without_record,
        started=record.started,
        status=record.status,
        message=_describe_status(record, run.command),
        members_down=list_members_down(record),
        note=record.note,
        options=record.options,
        next_step=describe_next_step(record, run.command),
        needs_command=is_command_needed(record, run.events),
        workloads=list_workloads(record.ensembles, record.owner_groups),
    )


def _describe_status(record: LeaseRecord, command: NodeCommandResult | None) -> str:
    """Return the run's last message, unless the command that it shows as running has ended since."""
    remaining = list_remaining_nodes(record)
    if command is None or command.status is ExecStatus.RUNNING or record.status.has_ended or not remaining:
        return record.message
    if command is NOT_FOUND:
        return f"The command for {remaining[0]} was started. Its state is unknown on this machine"
    return describe_result(remaining[0], command)


def _blocking_reason(run: LeasedRun) -> str:
    if run.record is None:
        abort_command = command_hints.format_zktui("abort", run.run_id, namespace=run.lease.namespace)
        return f"{run.error} To discard the run: {abort_command}"
    if run.record.status is RunStatus.DONE:
        return "The run is already complete."
    return ""


def can_be_ended(run: LeasedRun) -> bool:
    """Return whether the run's state may be rewritten. A newer version's record is left to that version."""
    return run.record is not None or not run.from_newer_version


def build_manual_commands(
    run: LeasedRun, nodes: Sequence[NodeRun], cordoned: Sequence[str], selectors: dict[EnsembleKey, str]
) -> tuple[str, ...]:
    """Return the kubectl commands to inspect the pods, undo the cordons and delete the Lease.

    Comment lines at the end list the nodes that were not started.
    """
    record = run.record
    lines: list[str] = []
    if record is not None:
        lines += _iter_inspection_commands(record, selectors)
        lines += _iter_exec_warnings(record, nodes, run.command)
    lines += _iter_undo_commands(run, cordoned)

    remaining = list_remaining_nodes(record) if record is not None else ()
    for node in nodes:
        if node.name in remaining and node.step.is_untouched:
            lines.append(f"# Not started: {shlex.quote(node.name)}")
    return tuple(lines)


def _iter_inspection_commands(record: LeaseRecord, selectors: Mapping[EnsembleKey, str]) -> Iterator[str]:
    owner_groups = dict(enumerate(record.owner_groups))
    for index, key in enumerate(record.ensembles):
        if selector := selectors.get(key):
            target = ("pods", "-l", selector, "-o", "wide")
        elif owner_groups.get(index):
            target = ("pods", "-o", "wide")
        else:
            target = ("statefulset", key.name)
        yield command_hints.format_kubectl("get", *target, namespace=key.namespace)


def _iter_exec_warnings(
    record: LeaseRecord, nodes: Sequence[NodeRun], command: NodeCommandResult | None
) -> Iterator[str]:
    has_exited = command is not None and command.exit_code is not None
    for node in nodes:
        if may_be_running(record, node) and not has_exited:
            yield f"# The --exec command for {shlex.quote(node.name)}, or work that it began, may still be in progress."


def _find_protected_nodes(run: LeasedRun) -> dict[str, RestoredValues]:
    """Return the nodes that have the run's protection from autoscalers. If they were not read, the record tells."""
    if run.nodes is None:
        recorded = run.record.nodes if run.record is not None else ()
        protections = {node.name: node.protection for node in recorded}
    else:
        marked = (node for node in run.nodes if node.annotations.get(RUN_ANNOTATION) == run.run_id)
        protections = {node.name: find_restored_values(node) for node in marked}
    return {name: restored for name, restored in protections.items() if restored is not None}


def _iter_undo_commands(run: LeasedRun, cordoned: Sequence[str]) -> Iterator[str]:
    flags = command_hints.get_connection_flags()
    if cordoned:
        yield f"# Uncordon {UNCORDON_CONDITION}."
        yield flags.format_kubectl("uncordon", *cordoned)
    for name, restored in _find_protected_nodes(run).items():
        yield format_protection_removal(name, restored, flags)

    if run.lease.resource_version:
        yield command_hints.format_kubectl("delete", "lease", LEASE_NAME, namespace=run.lease.namespace)
