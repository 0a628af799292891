"""Discovery of unfinished runs, and of ended runs that left a node cordoned, from their Leases.

A run can be taken over by the rule of client-go's leader election, once its Lease has been observed unchanged for its
whole duration by the local clock. It can be taken over immediately if its journal is in the local state folder, was
written on this machine and is no longer locked, because its process has then exited.
"""

from __future__ import annotations

import asyncio
import contextlib
import shlex
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from msgspec import Struct

from zktui.core import command_hints
from zktui.core.interfaces import Clock, ClusterContext, KubeClient, Rejection, Reply, Success
from zktui.core.kube.objects import Lease, Node
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.engine.exec_steps import describe_result
from zktui.maintenance.model.node_work import ExecResult, ExecStatus
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.read_errors import ReadFailure, to_read_failure
from zktui.maintenance.model.run import (
    LEASE_NAME,
    PRIMARY_NAMESPACE_ANNOTATION,
    RUN_ANNOTATION,
    STATE_ANNOTATION,
    JournalEvent,
    JournalKind,
    NodeRun,
    RunStatus,
    UnfinishedRun,
)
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
from zktui.maintenance.state.journal import (
    JournalError,
    find_last_state,
    group_journals,
    has_holder,
    has_live_writer,
    list_run_journals,
    read_journal,
)
from zktui.maintenance.state.journal_metadata import is_same_context
from zktui.maintenance.state.lease import LEASE_SECONDS, parse_holder, parse_operation_kind
from zktui.maintenance.state.lease_record import LeaseRecord, LeaseRecordError, NewerRecordError, decode_record
from zktui.maintenance.state.next_steps import UNCORDON_CONDITION, format_protection_removal, format_uncordon_commands
from zktui.maintenance.state.node_annotations import may_have_run_cordon
from zktui.maintenance.state.stored_ensemble import list_workloads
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
    command: ExecResult | None = None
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


class LeaseObserver:
    """Scans the Leases for runs. Only repeated scans can show that a Lease is no longer being renewed."""

    def __init__(
        self, cluster: KubeClient, clock: Clock, folder: Path, holder: str, context: ClusterContext | None = None
    ) -> None:
        """`context` identifies `cluster`, to distinguish its journals from those of other clusters."""
        self._context = context
        self._cluster = cluster
        self._clock = clock
        self._folder = folder
        self._machine = parse_holder(holder).machine
        self._observations: dict[str, tuple[str, float]] = {}
        """By namespace, the Lease's resourceVersion and the time since which it has been unchanged."""
        self._journal_cache: dict[Path, tuple[int, tuple[JournalEvent, ...]]] = {}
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
        records = {n: lease.annotations.get(STATE_ANNOTATION, "") if lease else "" for n, lease in scan.leases.items()}
        return replace(run, record=record, lease_records=records)

    async def scan(self, namespaces: Iterable[str]) -> LeaseScan:
        """Like `find_runs`, but include the failed reads and the runs known only from journals.

        This reads all journals, so do not call it in a loop. A run that ended elsewhere is marked as ended next to its
        journal.
        """
        journaled = list_journaled_runs(self._folder)
        nodes = await self._cluster.list_nodes()
        in_cluster = {run.run_id for run in journaled if self._is_in_this_cluster(run, nodes)}
        all_namespaces = {
            *namespaces,
            *(name for run in journaled if run.run_id in in_cluster for name in run.namespaces),
        }
        scan = await self._scan_leases(all_namespaces, nodes)
        leased = {run.run_id: run for run in scan.runs}
        unfinished: list[JournaledRun] = []
        for run in journaled:
            if run.run_id in leased:
                found = leased[run.run_id]
                ended = not needs_attention(found) and not (found.from_journal and scan.read_failures)
            else:
                # The Lease now belongs to another run, or was deleted along with the run's nodes.
                ended = run.run_id in in_cluster and not scan.read_failures
                demo = run.context is not None and run.context.demo
                if not ended and (run.run_id in in_cluster or not demo):  # a demo cluster ends with its process
                    unfinished.append(replace(run, in_this_cluster=run.run_id in in_cluster))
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
        """The `wanted` run is taken from its journal however old it is, and even if another run has its Lease."""
        local = self._load_local_journals(wanted)
        needed = {*namespaces, *_list_lease_namespaces(local.get(wanted, ()))}
        others = {n for events in local.values() for n in _list_lease_namespaces(events)} - needed
        leases, failures = await self._read_leases(needed)
        other_leases, _ = await self._read_leases(others)  # these were not requested, so ignore failed reads
        leases |= other_leases
        primary_namespaces = {
            lease.annotations.get(PRIMARY_NAMESPACE_ANNOTATION, "") for lease in leases.values() if lease is not None
        }
        primary_leases, primary_failures = await self._read_leases(primary_namespaces - needed - others - {""})
        leases |= primary_leases
        nodes = nodes or await self._cluster.list_nodes()
        cluster_nodes = tuple(nodes.value) if isinstance(nodes, Success) else None
        runs = [self._build_run(lease, local, cluster_nodes) for lease in leases.values() if _is_primary_lease(lease)]
        run_ids = {run.run_id for run in runs}
        orphans = (
            self._recover_from_journal(run_id, events, leases, cluster_nodes, is_wanted=run_id == wanted)
            for run_id, events in local.items()
            if run_id not in run_ids
        )
        all_failures = (*failures, *primary_failures, to_read_failure(nodes, "nodes"))
        return LeaseScan(
            tuple(self._add_local_command(run) for run in (*runs, *orphans) if run is not None),
            cluster_nodes,
            tuple(failure for failure in all_failures if failure is not None),
            leases=leases,
        )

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
        if self._journal_cache.get(path, (-1, ()))[0] != size:
            self._journal_cache[path] = (size, read_journal(path))
        return self._journal_cache[path][1]

    def _build_run(
        self, lease: Lease | None, local: dict[str, tuple[JournalEvent, ...]], nodes: tuple[Node, ...] | None
    ) -> LeasedRun:
        assert lease is not None, "every run has a primary Lease"
        run_id = lease.annotations[RUN_ANNOTATION]
        record, error, newer = _try_decode(lease.annotations[STATE_ANNOTATION])
        events = local.get(run_id, ())
        if record is None and not newer and events:
            # If the annotation is corrupted, the same holder's journal still has the record.
            holder, text = find_last_state(events)
            if holder == lease.holder:
                record, error, newer = _try_decode(text)
        writer = record.holder if record is not None else lease.holder
        if not has_holder(events, writer):
            events = ()
        paths = (
            list_run_journals(self._folder, run_id) if events and parse_holder(writer).machine == self._machine else ()
        )
        alive = any(has_live_writer(path) for path in paths)
        if parse_operation_kind(lease.holder) is not None:  # a rollout, drill or repair leaves the record in place
            lease = replace(lease, holder="", resource_version="")
        return LeasedRun(
            lease,
            run_id,
            record,
            error,
            nodes,
            events,
            process_dead=bool(paths) and not alive,
            process_alive=alive,
            from_newer_version=newer,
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
        record, error, _ = _try_decode(text) if text else (None, "", False)
        namespaces = _list_lease_namespaces(events)
        is_deleted = any(n in leases and leases[n] is None for n in namespaces)
        is_reused = is_wanted and bool(namespaces) and namespaces <= leases.keys()
        if record is None or nodes is None or not (is_reused if is_wanted else is_deleted):
            return None
        if not {n.uid for n in record.nodes} & {n.uid for n in nodes}:
            return None
        alive = any(has_live_writer(path) for path in list_run_journals(self._folder, run_id))
        lease = Lease(
            min(namespaces), LEASE_NAME, holder=record.holder if alive else "", renewed_at=events[-1].timestamp
        )
        return LeasedRun(
            lease, run_id, record, error, nodes, events, process_dead=not alive, process_alive=alive, from_journal=True
        )

    def get_takeover_status(self, run: LeasedRun) -> tuple[bool, float | None, str]:
        """Return (can be taken over, seconds until then, required confirmation) for a run from `find_runs`."""
        lease = run.lease
        if not lease.holder or run.process_dead:
            return True, 0.0, ""
        if run.process_alive:
            return False, None, run.run_id
        version, since = self._observations.get(lease.namespace, ("", self._clock.now()))
        unchanged = self._clock.now() - since if version == lease.resource_version else 0.0
        remaining = max(0.0, (lease.duration or LEASE_SECONDS) - unchanged)
        return remaining <= 0, remaining, run.run_id


def _is_primary_lease(lease: Lease | None) -> bool:
    return lease is not None and RUN_ANNOTATION in lease.annotations and STATE_ANNOTATION in lease.annotations


def _try_decode(text: str) -> tuple[LeaseRecord | None, str, bool]:
    """Return (record, error, whether the error is due to a newer zktui). The record is None on an error."""
    try:
        return decode_record(text), "", False
    except LeaseRecordError as error:
        return None, str(error), isinstance(error, NewerRecordError)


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
    status, is_active = run.record.status, run.process_alive or run.command == ExecResult(ExecStatus.RUNNING)
    is_open = not status.has_ended and (is_active or not run.from_journal)
    return is_open or (status is not RunStatus.DONE and bool(list_cordoned_nodes(run)))


def to_unfinished_run(
    run: LeasedRun, takeover: tuple[bool, float | None, str], selectors: dict[EnsembleKey, str]
) -> UnfinishedRun:
    """Summarize the run for the user. `selectors` has the known ensembles' label selectors, for kubectl's -l."""
    record, lease = run.record, run.lease
    free, wait, confirmation = takeover
    cordoned = list_cordoned_nodes(run)
    nodes = record.nodes if record is not None else ()
    nodes = tuple(replace(n, cordoned_by_us=n.name in cordoned) for n in nodes)
    return UnfinishedRun(
        run_id=run.run_id,
        namespace=lease.namespace,
        holder=lease.holder,
        started=record.started if record is not None else lease.acquired_at or 0.0,
        renewed=lease.renewed_at or 0.0,
        status=record.status if record is not None else RunStatus.RUNNING,
        message=_describe_status(record, run.command) if record is not None else run.error,
        nodes=nodes,
        cordoned=cordoned,
        members_down=list_members_down(record) if record is not None else (),
        note=record.note if record is not None else "",
        options=record.options if record is not None else Options(),
        free=free,
        wait=wait,
        confirmation=confirmation,
        next_step=describe_next_step(record, run.command) if record is not None else "",
        manual_commands=build_manual_commands(run, nodes, cordoned, selectors),
        blocking_reason=_blocking_reason(run),
        needs_command=record is not None and is_command_needed(record, run.events),
        workloads=list_workloads(record.ensembles, record.owner_groups) if record is not None else frozenset(),
        not_ready=tuple(node.name for node in run.nodes or () if node.name in cordoned and node.ready is not True),
    )


def _describe_status(record: LeaseRecord, command: ExecResult | None) -> str:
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
    for index, key in enumerate(record.ensembles if record is not None else ()):
        selector = selectors.get(key, "")
        is_statefulset = record is not None and not any(record.owner_groups[index : index + 1])
        target = ("pods", "-l", selector, "-o", "wide") if selector else ("statefulset", key.name)
        target = target if selector or is_statefulset else ("pods", "-o", "wide")
        lines.append(command_hints.format_kubectl("get", *target, namespace=key.namespace))
    flags = command_hints.get_connection_flags()
    keep_node = record is not None and record.options.keep_node and run.nodes is None
    has_exited = run.command is not None and run.command.exit_code is not None
    lines += [
        f"# The --exec command for {shlex.quote(node.name)}, or work that it began, may still be in progress."
        for node in nodes
        if record is not None and may_be_running(record, node) and not has_exited
    ]
    lines += [f"# Uncordon {UNCORDON_CONDITION}."] if cordoned else []
    lines += format_uncordon_commands(cordoned, flags, keep_node=keep_node)
    lines += filter(None, (format_protection_removal(node, flags) for node in run.nodes or () if node.name in cordoned))
    if run.lease.resource_version:
        lines.append(command_hints.format_kubectl("delete", "lease", LEASE_NAME, namespace=run.lease.namespace))
    remaining = list_remaining_nodes(record) if record is not None else ()
    untouched = [n.name for n in nodes if n.name in remaining and n.step.is_untouched]
    return (*lines, *(f"# Not started: {shlex.quote(name)}" for name in untouched))
