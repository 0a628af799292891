"""The nodes that earlier runs have finished, kept in the Lease when a run replaces another run's record.

A stopped run can be continued from its journal after other runs, on any machine, have used the Lease. This history
tells it which nodes they have finished. It follows the order in which the runs held the Lease, so it needs no clock.
"""

import contextlib
from collections.abc import Mapping

import msgspec
from msgspec import Struct

from zktui.core.kube.objects import Lease
from zktui.maintenance.model.node_work import WorkOutcome
from zktui.maintenance.model.options import HoldKind
from zktui.maintenance.model.run import NodeRun, NodeStep
from zktui.maintenance.state.lease_record import LeaseRecord, decode_record
from zktui.safety.lease.run_header import LeaseRecordError
from zktui.safety.model.object_names import RUN_ANNOTATION, STATE_ANNOTATION

HISTORY_ANNOTATION = "zktui/finished"
MAX_ENTRIES = 20
MAX_HISTORY_BYTES = 45_000
"""With the largest record, this stays below the 256 KiB that Kubernetes allows for annotations."""


class _Entry(Struct, frozen=True):
    run: str
    nodes: tuple[str, ...]
    """The UIDs of the nodes that the run finished since its previous entry."""


def list_maintained_nodes(record: LeaseRecord) -> tuple[NodeRun, ...]:
    """Return the nodes on which the run itself has completed its maintenance."""
    return tuple(node for node in record.nodes if _is_maintained(record, node))


def _is_maintained(record: LeaseRecord, node: NodeRun) -> bool:
    is_left_as_planned = node.step is NodeStep.LEFT_CORDONED and record.options.hold.kind is HoldKind.LEAVE
    is_work_complete = node.work is not None and node.work.outcome is WorkOutcome.COMPLETED
    return node.step is NodeStep.VERIFIED or is_left_as_planned or is_work_complete


def _read_history(lease: Lease) -> list[_Entry]:
    """Return the entries, oldest first, including one for the Lease's current record. Invalid data is ignored."""
    entries: list[_Entry] = []
    with contextlib.suppress(msgspec.MsgspecError, RecursionError):
        entries = msgspec.json.decode(lease.annotations.get(HISTORY_ANNOTATION, "[]"), type=list[_Entry])

    with contextlib.suppress(LeaseRecordError):
        record = decode_record(lease.annotations.get(STATE_ANNOTATION, ""))
        known = {uid for entry in entries if entry.run == record.run_id for uid in entry.nodes}
        new_uids = tuple(node.uid for node in list_maintained_nodes(record) if node.uid not in known)
        entries.append(_Entry(record.run_id, new_uids))
    return entries


def archive_previous_run(lease: Lease, run_id: str) -> Mapping[str, str]:
    """Return the Lease's annotations, with the record of any other run added to the history."""
    if lease.annotations.get(RUN_ANNOTATION) == run_id or STATE_ANNOTATION not in lease.annotations:
        return lease.annotations
    entries = _read_history(lease)[-MAX_ENTRIES:]
    while len(encoded := msgspec.json.encode(entries)) > MAX_HISTORY_BYTES:
        del entries[0]
    return {**lease.annotations, HISTORY_ANNOTATION: encoded.decode()}


def find_finished_since(lease: Lease, run_id: str) -> dict[str, str]:
    """Return, by node UID, the id of the run that finished the node after run `run_id` had started."""
    entries = _read_history(lease)
    first = next((index for index, entry in enumerate(entries) if entry.run == run_id), None)
    # If the history lacks the run, only the date at the start of each id can show the order.
    later = entries[first:] if first is not None else [entry for entry in entries if entry.run > run_id]
    return {uid: entry.run for entry in later for uid in entry.nodes}
