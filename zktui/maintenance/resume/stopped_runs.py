"""Runs that were stopped with nodes left to do. They block nothing, and continue only when the user names them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

from zktui.core import command_hints
from zktui.core.kube.objects import Lease, Node
from zktui.maintenance.model.plan import Finding, FindingLevel, Plan
from zktui.maintenance.model.run import STATE_ANNOTATION, NodeRun, NodeStep, RunStatus
from zktui.maintenance.resume.restore import list_remaining_nodes, may_be_cordoned_by_run
from zktui.maintenance.state.lease_record import LeaseRecord, LeaseRecordError, decode_record
from zktui.maintenance.state.run_history import find_finished_since, list_maintained_nodes
from zktui.util.structs import replace
from zktui.util.text import format_count, summarize_names

REPEAT_CODE = "repeats-stopped-run"


def can_be_continued(record: LeaseRecord) -> bool:
    """Return whether a run that needs no attention can still be resumed by its id."""
    return record.status is not RunStatus.DONE and not record.discarded


def skip_finished_nodes(
    record: LeaseRecord, leases: Iterable[Lease], local: Iterable[LeaseRecord], nodes: Sequence[Node] | None
) -> LeaseRecord:
    """Return the record with the remaining nodes skipped that another process has finished since the run started.

    `local` has the last record of each local journal. A node that still has the run's own cordon is never skipped.
    """
    finished_by = {
        node.uid: other.run_id
        for other in local
        for node in list_maintained_nodes(other)
        if (node.since or other.started) >= record.started
    }
    for lease in leases:
        finished_by |= find_finished_since(lease, record.run_id)
    remaining = record.nodes[record.current :]
    own = {node.uid for node in list_maintained_nodes(record)}
    skipped = {
        n.uid: n
        for n in remaining
        if n.uid in finished_by.keys() - own and not may_be_cordoned_by_run(record, n, nodes)
    }
    if not skipped:
        return record
    done = [
        NodeRun(n.name, uid, NodeStep.SKIPPED, note=f"finished by run {finished_by[uid]}", finished_by=finished_by[uid])
        for uid, n in skipped.items()
    ]
    updated = replace(
        record,
        nodes=(*record.nodes[: record.current], *done, *(node for node in remaining if node.uid not in skipped)),
        current=record.current + len(done),
    )
    return replace(updated, stopped_step=None, intent=None, skipping="") if remaining[0].uid in skipped else updated


def check_repeated_nodes(
    plan: Plan, leases: Collection[Lease], local: Collection[LeaseRecord], nodes: Sequence[Node] | None
) -> Iterator[Finding]:
    """Warn about each stopped run whose work the plan would start over. Taking on only its remaining nodes is fine."""
    records = {record.run_id: record for record in (*local, *_decode_records(leases))}
    planned = {node.uid for node in plan.nodes}
    for stored in sorted(records.values(), key=lambda record: record.run_id, reverse=True):
        if not stored.status.has_ended or not can_be_continued(stored):
            continue
        record = skip_finished_nodes(stored, leases, local, nodes)
        remaining = list_remaining_nodes(record)
        maintained = {node.uid for node in list_maintained_nodes(record)}
        finished = [n.name for n in record.nodes if n.uid in planned and (n.uid in maintained or n.finished_by)]
        has_begun = any(n.uid in planned and n.work is not None and n.work.attempts for n in record.nodes)
        if not remaining or not (finished or has_begun or all(node.uid in planned for node in record.nodes)):
            continue
        text = f"This plan repeats run {record.run_id}, which stopped with {format_count(len(remaining), 'node')} left"
        text += f". The command would also run on the finished {summarize_names(finished)}" if finished else ""
        namespace = min((key.namespace for key in record.ensembles), default="")
        command = command_hints.format_zktui("resume", record.run_id, namespace=namespace)
        yield Finding(FindingLevel.WARN, f"{text}. Continue that run instead", command, REPEAT_CODE, command=command)


def _decode_records(leases: Iterable[Lease]) -> Iterator[LeaseRecord]:
    for lease in leases:
        try:
            yield decode_record(lease.annotations.get(STATE_ANNOTATION, ""))
        except LeaseRecordError:
            continue
