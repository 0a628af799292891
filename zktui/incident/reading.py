"""Reads everything that tells of an ensemble's last hour."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from pathlib import Path

from msgspec import Struct

from zktui.core.documents import Document
from zktui.core.ports import Answer, LogSource, Objects, Past, Refused
from zktui.core.view import EnsembleView
from zktui.incident.fromevents import EVENTS, HOME, from_events
from zktui.incident.fromlogs import LogReader
from zktui.incident.model import Happening
from zktui.incident.timeline import from_run, timeline
from zktui.logs.feed import has_log
from zktui.logs.history import History
from zktui.logs.moments import stamp
from zktui.maintenance.record.places import place_in
from zktui.maintenance.report.runs import list_runs
from zktui.maintenance.report.steps import steps_in

SLICE = 5_000
"""Lines between two turns of the event loop: a screen may be waiting for it."""
RUNS = 50
"""Past maintenances that are looked through."""


class Sources(Struct, frozen=True):
    """Who is asked."""

    logs: LogSource
    objects: Objects | None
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
    containers = [(pod, view.ensemble.crew_of(pod).container) for pod in pods]
    reader = LogReader()
    for previous in (True, False):
        mine = [each for each in containers if each[0].restarts or not previous]
        history = History(sources.logs)
        async for lines in history.read(mine, Past(since=stamp(since), previous=previous)):
            for at in range(0, len(lines), SLICE):
                reader.read(lines[at : at + SLICE])
                await asyncio.sleep(0)
        evidence.denied = evidence.denied or history.denied
        for name, why in history.failed.items():
            if not previous:  # there may be none any more
                evidence.missing.append(f"the log of {name}: {why}")
    evidence.found += reader.happenings()
    for pod in pods:
        if pod.created_at is not None and pod.created_at > since:
            words = f"got this pod, on {pod.node}: what an earlier one logged is gone with it"
            evidence.found.append(Happening(pod.created_at, pod.created_at, "reborn", pod.name, words, source="pod"))


async def _read_events(sources: Sources, view: EnsembleView, since: float, until: float, evidence: Evidence) -> None:
    if sources.objects is None:
        return
    documents: list[Document] = []
    for namespace in dict.fromkeys((view.ensemble.namespace, HOME)):
        reply = await sources.objects.list(EVENTS, namespace)
        if isinstance(reply, Answer):
            documents += reply.value
            continue
        why = reply.message if isinstance(reply, Refused) else reply.why
        evidence.missing.append(f"Kubernetes' Events in {namespace}: {why}")
        evidence.denied = evidence.denied or (isinstance(reply, Refused) and reply.forbidden)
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
