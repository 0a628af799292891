"""Unfinished runs according to this machine's journals, in any cluster.

The Lease is authoritative, but it may be in another cluster or be unreadable. Once a Lease shows that a run has ended,
a marker file next to the journal (`RUN.over`) keeps the run from being reported again.
"""

import contextlib
import json
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from msgspec import Struct

from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.interfaces import ClusterContext
from zktui.maintenance.model.run import NodeRun
from zktui.maintenance.resume.restore import may_be_cordoned_by_run
from zktui.maintenance.state.journal import group_journals
from zktui.maintenance.state.journal_metadata import find_context, to_connection_flags
from zktui.maintenance.state.lease_record import LeaseRecord, decode_record
from zktui.safety.journal.context import CONTEXT_KEY
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import JournalError, has_live_writer, iter_journal_lines, parse_line
from zktui.safety.lease.run_header import LeaseRecordError, RunStatus

ENDED_MARKER_SUFFIX = ".over"
MAX_RECENT_RUNS = 20


class JournaledRun(Struct, frozen=True):
    """A run that is unfinished according to its local journal."""

    run_id: str
    context: ClusterContext | None
    """The run's cluster, or None if the journal does not record it."""
    holder: str
    status: RunStatus
    nodes: tuple[NodeRun, ...]
    cordoned: tuple[str, ...]
    """The nodes that the run had cordoned when its journal ended."""
    namespaces: frozenset[str]
    """The namespaces of the run's ensembles. One of them has its primary Lease."""
    last_event_time: float
    """The time of the journal's last line, in epoch seconds."""
    in_progress: bool
    """Whether a process on this machine is driving the run."""
    ended_marker: Path
    """The path of the file whose existence marks the run as ended, whatever the journal shows."""
    in_this_cluster: bool = False
    """Whether the run belongs to the scanned cluster, where its Lease could not be read."""

    @property
    def connection_flags(self) -> ConnectionFlags:
        """The flags that reach the run's cluster, whatever the shell's current context is."""
        return to_connection_flags(self.context)

    @property
    def namespace(self) -> str:
        """The namespace to pass to `zktui where`, which finds the run's other namespaces from there."""
        preferred = self.context.namespace if self.context is not None else ""
        return preferred if preferred in self.namespaces else min(self.namespaces, default=preferred)


def list_journaled_runs(folder: Path) -> tuple[JournaledRun, ...]:
    """Return the unfinished runs, newest first. Never raises, and ignores files that are not journals."""
    results = (_load_run(run_id, paths) for run_id, paths in group_journals(folder))
    return tuple(result for result in results if result is not None)


def list_last_records(folder: Path, since: str = "") -> tuple[LeaseRecord, ...]:
    """Return the last record of the newest runs, whether or not they have ended. Never raises.

    With `since`, return that run, all later ones, and as many earlier ones, which may have been resumed after it.
    """
    groups = group_journals(folder)
    limit = MAX_RECENT_RUNS
    if since:
        limit += sum(run_id >= since for run_id, _ in groups)
    records = (_find_last_record(_read_run_lines(paths)) for _, paths in groups[:limit])
    return tuple(record for record in records if record is not None)


def _read_run_lines(paths: Sequence[Path]) -> list[bytes]:
    return [line for path in paths for line in _read_lines(path)]


def _find_last_record(lines: Sequence[bytes]) -> LeaseRecord | None:
    for event in _iter_events_with_key(reversed(lines), "state"):
        record = _extract_record(event)
        if record is not None:
            return record
    return None


def _iter_events_with_key(lines: Iterable[bytes], key: str) -> Iterator[JournalEvent]:
    """Yield the events whose line mentions this JSON key. The other lines are not decoded."""
    quoted_key = f'"{key}"'.encode()
    for line in lines:
        if quoted_key in line and (event := _parse_event(line)) is not None:
            yield event


def mark_ended(run: JournaledRun) -> None:
    """Mark the run as ended. If the marker cannot be written, the run is checked again next time."""
    with contextlib.suppress(OSError):
        run.ended_marker.touch(mode=0o600)


def _load_run(run_id: str, paths: Sequence[Path]) -> JournaledRun | None:
    marker = paths[0].with_name(f"{run_id}{ENDED_MARKER_SUFFIX}")
    if marker.exists():
        return None

    lines = _read_run_lines(paths)
    record = _find_last_record(lines)
    if record is None:
        return None  # the run never held a Lease, or this version cannot read its record
    cordoned = tuple(node.name for node in record.nodes if may_be_cordoned_by_run(record, node, nodes=None))
    if record.status is RunStatus.DONE or (record.status.has_ended and not cordoned):
        return None

    context_events = list(_iter_events_with_key(lines, CONTEXT_KEY))
    last_event = _parse_event(lines[-1])
    return JournaledRun(
        run_id=run_id,
        context=find_context(context_events),
        holder=record.holder,
        status=record.status,
        nodes=record.nodes,
        cordoned=cordoned,
        namespaces=frozenset(key.namespace for key in record.ensembles),
        last_event_time=last_event.timestamp if last_event is not None else record.started,
        in_progress=any(has_live_writer(path) for path in paths),
        ended_marker=marker,
    )


def _read_lines(path: Path) -> list[bytes]:
    """Return the lines that may hold a state or the context, and the last line, as far as the file can be read."""
    keys = (b'"state"', f'"{CONTEXT_KEY}"'.encode())
    lines: list[bytes] = []
    last_line = None
    with contextlib.suppress(JournalError):
        for line in iter_journal_lines(path):
            last_line = line
            if any(key in line for key in keys):
                lines.append(line)
                last_line = None
    return lines if last_line is None else [*lines, last_line]


def _parse_event(line: bytes) -> JournalEvent | None:
    """Decode one line, or return None. A journal has thousands of lines, so callers decode only those they need."""
    try:
        return parse_line(line)
    except ValueError:
        return None


def _extract_record(event: JournalEvent) -> LeaseRecord | None:
    if "state" not in event.data:
        return None
    try:
        return decode_record(json.dumps(event.data["state"], ensure_ascii=False))
    except LeaseRecordError:
        return None
