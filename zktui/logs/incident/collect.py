"""Collects an ensemble's recent logs, Events and maintenance runs for the incident timeline."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from msgspec import Struct

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import DynamicClient, LogRange, LogSource, Rejection, Success
from zktui.core.kube.unstructured import Document
from zktui.core.log_buffer import LogLine
from zktui.logs.history import LogHistoryReader
from zktui.logs.incident.from_events import EVENTS, NODE_EVENTS_NAMESPACE, convert_kube_events
from zktui.logs.incident.from_logs import IncidentScanner
from zktui.logs.incident.model import EXIT_KIND, IncidentEvent
from zktui.logs.incident.timeline import build_timeline, convert_run_steps
from zktui.logs.sort_keys import stamp_sort_key
from zktui.logs.stream import has_log
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.report.archive import list_runs
from zktui.maintenance.report.log_markers import load_markers
from zktui.maintenance.state.journal_metadata import parse_context

CHUNK_LINES = 5_000
"""The number of lines that are scanned before yielding to the event loop, which a screen may be waiting for."""
MAX_RUNS = 50
"""The number of past maintenance runs that are searched."""
NO_PREVIOUS_LOG_TEXT = "previous terminated container"
"""Part of the kubelet's error message for a container that has never been restarted."""


class IncidentSources(Struct, frozen=True):
    """The sources from which an incident timeline is read."""

    logs: LogSource
    objects: DynamicClient | None
    state_dir: Path
    """The directory that holds the journals of maintenance runs."""
    server: str
    """The API server's address, which is used to exclude the runs of other clusters."""


@dataclass(slots=True)
class IncidentEvidence:
    """The collected events, and a message for each source that could not be read."""

    events: list[IncidentEvent] = field(default_factory=list[IncidentEvent])
    missing: list[str] = field(default_factory=list[str])
    denied: bool = False
    """Whether a source is missing because of a missing permission."""
    timeline: tuple[IncidentEvent, ...] = ()
    """The events in chronological order."""


async def collect_evidence(
    sources: IncidentSources, view: EnsembleView, since: float, until: float
) -> IncidentEvidence:
    """Collect the events between two times in epoch seconds. This only reads, and a failed read raises nothing."""
    evidence = IncidentEvidence(list(_iter_exits(view, since)))
    await asyncio.gather(
        _read_logs(sources, view, since, evidence),
        _read_events(sources, view, since, until, evidence),
        _read_runs(sources, since, evidence),
    )
    evidence.timeline = build_timeline(event for event in evidence.events if event.until >= since)
    return evidence


def _iter_exits(view: EnsembleView, since: float) -> Iterator[IncidentEvent]:
    for pod in (member.pod for member in view.members):
        for last in pod.list_exits(since):
            text = last.describe(view.ensemble.get_owner_group(pod).container)
            text += f"; the pod has {pod.restarts} restarts" if pod.restarts > 1 else ""
            at = last.finished_at
            yield IncidentEvent(at, at, EXIT_KIND, pod.name, text[0].upper() + text[1:], severe=True, source="pod")


async def _read_logs(sources: IncidentSources, view: EnsembleView, since: float, evidence: IncidentEvidence) -> None:
    pods = [member.pod for member in view.members if has_log(member.pod)]
    containers = [(pod, view.ensemble.get_owner_group(pod).container) for pod in pods]
    restarted = [
        (pod, name) for pod, name in containers if pod.restarts and (pod.get_start_time(name) or since) >= since
    ]
    scanner = IncidentScanner()
    previous, current = LogHistoryReader(sources.logs), LogHistoryReader(sources.logs)
    async for lines in previous.read(restarted, LogRange(since=format_log_stamp(since), previous=True)):
        await _scan_lines(scanner, lines)
    # During CrashLoopBackOff, the kubelet serves the same container's log as the previous and the current one.
    scanned = {uid: stamp_sort_key(cursor.stamp) for uid, cursor in previous.cursors.items() if cursor.skip}
    async for lines in current.read(containers, LogRange(since=format_log_stamp(since))):
        await _scan_lines(scanner, [line for line in lines if stamp_sort_key(line.stamp) > scanned.get(line.uid, "")])
    evidence.denied = evidence.denied or previous.denied or current.denied
    evidence.missing += [f"the log of {name}: {reason}" for name, reason in current.errors.items()]
    for name, reason in previous.errors.items():
        # A pod's restarts include its sidecars', so the server's container may have no predecessor.
        if reason != current.errors.get(name) and NO_PREVIOUS_LOG_TEXT not in reason:
            evidence.missing.append(f"the previous log of {name}: {reason}")
    evidence.events += scanner.list_events()
    for pod in pods:
        if pod.created_at is not None and pod.created_at > since:
            location = f" on {pod.node}" if pod.node else ""
            message = f"Pod created{location}; earlier logs unavailable"
            event = IncidentEvent(pod.created_at, pod.created_at, "reborn", pod.name, message, source="pod")
            evidence.events.append(event)


async def _scan_lines(scanner: IncidentScanner, lines: Sequence[LogLine]) -> None:
    for start in range(0, len(lines), CHUNK_LINES):
        scanner.feed(lines[start : start + CHUNK_LINES])
        await asyncio.sleep(0)


async def _read_events(
    sources: IncidentSources, view: EnsembleView, since: float, until: float, evidence: IncidentEvidence
) -> None:
    if sources.objects is None:
        return
    documents: list[Document] = []
    for namespace in dict.fromkeys((view.ensemble.namespace, NODE_EVENTS_NAMESPACE)):
        reply = await sources.objects.list(EVENTS, namespace)
        if isinstance(reply, Success):
            documents += reply.value
            continue
        reason = reply.message if isinstance(reply, Rejection) else reply.error
        evidence.missing.append(f"Kubernetes Events in {namespace}: {reason}")
        evidence.denied = evidence.denied or (isinstance(reply, Rejection) and reply.is_forbidden)
    pods = {member.pod.name for member in view.members}
    nodes = {member.pod.node for member in view.members}
    evidence.events += convert_kube_events(documents, pods, nodes, since, until)


async def _read_runs(sources: IncidentSources, since: float, evidence: IncidentEvidence) -> None:
    for run in await asyncio.to_thread(list_runs, sources.state_dir, MAX_RUNS):
        if run.report is None or run.report.ended_at < since:
            continue
        context = parse_context(run.report.plan)
        if context is None or context.server == sources.server:
            steps = await asyncio.to_thread(load_markers, run.paths)
            evidence.events += convert_run_steps(run.id, run.report.user.partition(" ")[0], steps)
