"""Runs that were stopped with nodes left to do. They block nothing, and continue only when the user names them."""

from collections.abc import Collection, Iterable, Iterator, Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Lease, Node
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.run import NodeRun, NodeStep
from zktui.maintenance.resume.restore import list_remaining_nodes, may_be_cordoned_by_run
from zktui.maintenance.state.lease_record import LeaseRecord, decode_record
from zktui.maintenance.state.run_history import find_finished_since, list_maintained_nodes
from zktui.safety.lease.run_header import LeaseRecordError, RunStatus
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.object_names import STATE_ANNOTATION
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
    finished_by = _find_finished_elsewhere(record, leases, local)
    remaining = record.nodes[record.current :]
    skipped: dict[str, NodeRun] = {}
    for node in remaining:
        if node.uid in finished_by and not may_be_cordoned_by_run(record, node, nodes):
            run_id = finished_by[node.uid]
            note = f"finished by run {run_id}"
            skipped[node.uid] = NodeRun(node.name, node.uid, NodeStep.SKIPPED, note=note, finished_by=run_id)
    if not skipped:
        return record

    still_remaining = [node for node in remaining if node.uid not in skipped]
    updated = replace(
        record,
        nodes=(*record.nodes[: record.current], *skipped.values(), *still_remaining),
        current=record.current + len(skipped),
    )
    is_current_skipped = remaining[0].uid in skipped
    if is_current_skipped:
        return replace(updated, stopped_step=None, intent=None, skipping="")
    return updated


def _find_finished_elsewhere(
    record: LeaseRecord, leases: Iterable[Lease], local: Iterable[LeaseRecord]
) -> dict[str, str]:
    """Return, by node UID, the run that has finished each node since this one started, except for the record's own."""
    finished_by: dict[str, str] = {}
    for other in local:
        for node in list_maintained_nodes(other):
            finished_at = node.since or other.started
            if finished_at >= record.started:
                finished_by[node.uid] = other.run_id
    for lease in leases:
        finished_by |= find_finished_since(lease, record.run_id)

    own = {node.uid for node in list_maintained_nodes(record)}
    return {uid: run_id for uid, run_id in finished_by.items() if uid not in own}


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
        if (finding := _check_stopped_run(record, planned)) is not None:
            yield finding


def _check_stopped_run(record: LeaseRecord, planned_uids: Collection[str]) -> Finding | None:
    remaining = list_remaining_nodes(record)
    if not remaining:
        return None

    planned_again = [node for node in record.nodes if node.uid in planned_uids]
    maintained = {node.uid for node in list_maintained_nodes(record)}
    finished = [node.name for node in planned_again if node.uid in maintained or node.finished_by]
    has_begun = any(node.work is not None and node.work.attempts for node in planned_again)
    is_whole_run = len(planned_again) == len(record.nodes)
    if not (finished or has_begun or is_whole_run):
        return None

    text = f"This plan repeats run {record.run_id}, which stopped with {format_count(len(remaining), 'node')} left"
    if finished:
        text += f". The command would also run on the finished {summarize_names(finished)}"
    namespace = min((key.namespace for key in record.ensembles), default="")
    command = command_hints.format_zktui("resume", record.run_id, namespace=namespace)
    return Finding(FindingLevel.WARN, f"{text}. Continue that run instead", command, REPEAT_CODE, command=command)


def _decode_records(leases: Iterable[Lease]) -> Iterator[LeaseRecord]:
    for lease in leases:
        try:
            yield decode_record(lease.annotations.get(STATE_ANNOTATION, ""))
        except LeaseRecordError:
            continue
