"""Reads everything that tells of an ensemble's last hour."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from msgspec import Struct

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import DynamicClient, LogRange, LogSource, Rejection, Success
from zktui.core.kube.unstructured import Document
from zktui.core.log_buffer import LogLine
from zktui.logs.history import History
from zktui.logs.incident.from_events import EVENTS, HOME, from_events
from zktui.logs.incident.from_logs import LogReader
from zktui.logs.incident.model import Happening
from zktui.logs.incident.timeline import from_run, timeline
from zktui.logs.merge import sort_key
from zktui.logs.stream import has_log
from zktui.logs.timestamps import stamp
from zktui.maintenance.report.archive import list_runs
from zktui.maintenance.report.log_markers import steps_in
from zktui.maintenance.state.journal_header import place_in

SLICE = 5_000
"""Lines between two turns of the event loop: a screen may be waiting for it."""
RUNS = 50
"""Past maintenances that are looked through."""
NO_PREVIOUS = "previous terminated container"
"""Part of the kubelet's refusal when a container has never been restarted."""


class Sources(Struct, frozen=True):
    """Who is asked."""

    logs: LogSource
    objects: DynamicClient | None
    state: Path
    """The folder in which maintenances leave their journals."""
    server: str
    """Address of the API server: maintenances of other clusters are left out."""


@dataclass(slots=True)
class Evidence:
    """What was read, and what could not be."""

    found: list[Happening] = field(default_factory=list[Happening])
    missing: list[str] = field(default_factory=list[str])
    denied: bool = False
    """Something is missing for want of a right."""
    told: tuple[Happening, ...] = ()
    """In the order in which it happened."""


async def gather(sources: Sources, view: EnsembleView, since: float, until: float) -> Evidence:
    """Everything between these wall seconds. Changes nothing, and raises nothing for what can't be read."""
    evidence = Evidence()
    await asyncio.gather(
        _read_logs(sources, view, since, evidence),
        _read_events(sources, view, since, until, evidence),
        _read_runs(sources, since, evidence),
    )
    evidence.told = timeline(each for each in evidence.found if each.until >= since)
    return evidence


async def _read_logs(sources: Sources, view: EnsembleView, since: float, evidence: Evidence) -> None:
    pods = [member.pod for member in view.members if has_log(member.pod)]
    containers = [(pod, view.ensemble.get_owner_group(pod).container) for pod in pods]
    restarted = [
        (pod, name) for pod, name in containers if pod.restarts and (pod.get_start_time(name) or since) >= since
    ]
    reader = LogReader()
    previous, current = History(sources.logs), History(sources.logs)
    async for lines in previous.read(restarted, LogRange(since=stamp(since), previous=True)):
        await _scan_lines(reader, lines)
    # During CrashLoopBackOff, the kubelet serves the same container's log as the previous and the current one.
    scanned = {uid: sort_key(cursor.stamp) for uid, cursor in previous.cursors.items() if cursor.skip}
    async for lines in current.read(containers, LogRange(since=stamp(since))):
        await _scan_lines(reader, [line for line in lines if sort_key(line.stamp) > scanned.get(line.uid, "")])
    evidence.denied = evidence.denied or previous.denied or current.denied
    evidence.missing += [f"the log of {name}: {reason}" for name, reason in current.failed.items()]
    for name, reason in previous.failed.items():
        # A pod's restarts include its sidecars', so the server's container may have no predecessor.
        if reason != current.failed.get(name) and NO_PREVIOUS not in reason:
            evidence.missing.append(f"the previous log of {name}: {reason}")
    evidence.found += reader.happenings()
    for pod in pods:
        if pod.created_at is not None and pod.created_at > since:
            words = f"got this pod, on {pod.node}: what an earlier one logged is gone with it"
            evidence.found.append(Happening(pod.created_at, pod.created_at, "reborn", pod.name, words, source="pod"))


async def _scan_lines(reader: LogReader, lines: Sequence[LogLine]) -> None:
    for at in range(0, len(lines), SLICE):
        reader.read(lines[at : at + SLICE])
        await asyncio.sleep(0)


async def _read_events(sources: Sources, view: EnsembleView, since: float, until: float, evidence: Evidence) -> None:
    if sources.objects is None:
        return
    documents: list[Document] = []
    for namespace in dict.fromkeys((view.ensemble.namespace, HOME)):
        reply = await sources.objects.list(EVENTS, namespace)
        if isinstance(reply, Success):
            documents += reply.value
            continue
        why = reply.message if isinstance(reply, Rejection) else reply.error
        evidence.missing.append(f"Kubernetes' Events in {namespace}: {why}")
        evidence.denied = evidence.denied or (isinstance(reply, Rejection) and reply.is_forbidden)
    pods = {member.pod.name for member in view.members}
    nodes = {member.pod.node for member in view.members}
    evidence.found += from_events(documents, pods, nodes, since, until)


async def _read_runs(sources: Sources, since: float, evidence: Evidence) -> None:
    for run in await asyncio.to_thread(list_runs, sources.state, RUNS):
        if run.report is None or run.report.ended < since:
            continue
        place = place_in(run.report.plan)
        if place is None or place.server == sources.server:
            steps = await asyncio.to_thread(steps_in, run.paths)
            evidence.found += from_run(run.id, run.report.who.partition(" ")[0], steps)
