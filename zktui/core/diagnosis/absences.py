"""Looks up why a member is down or has no pod, for `status` and for code that waits for a member to rejoin.

No cause lets a member be stopped, so a source that cannot be read is skipped silently.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from msgspec import Struct

from zktui.core.diagnosis.log_causes import read_logged_cause
from zktui.core.interfaces import ApiResource, Clock, DynamicClient, KubeClient, LogSource, Rejection, Success
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, find_timestamp, get_text
from zktui.core.zookeeper.quorum import find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, ServerMode
from zktui.util.concurrency import report_handled_error
from zktui.util.structs import replace
from zktui.util.text import sanitize

LOOKUP_TIMEOUT = 5.0
"""The time limit in seconds for one member's lookup."""
FIRST_LOOKUP_DELAY = 3.0
"""A monitor waits this many seconds before its first lookup, because every restart takes a member down briefly."""
LOOKUP_INTERVAL = 5.0
"""A monitor waits this many seconds between two lookups for one member."""
MAX_ABSENCES = 9
MAX_CAUSE_LENGTH = 600

EVENTS = ApiResource("/api/v1", "events")
_SETUP_FAILURE_REASONS = ("FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedCreatePodSandBox")
_SETUP_SUCCESS_REASONS = ("Pulling", "Pulled", "Created", "Started")
_EVENT_SOURCE = "Kubernetes"


class Absence(Struct, frozen=True):
    """A member that is down, or a pod that its owner has not created."""

    owner_group: Ensemble
    name: str
    """The pod's name, or the owner's (`deployment/zk`) if the name of a missing pod is unknown."""
    pod: Pod | None = None


class AbsenceCause(Struct, frozen=True):
    """An absence with its cause, which is one printable line, and the source of that cause."""

    absence: Absence
    cause: str
    source: str


def find_absences(ensemble: Ensemble, members: Sequence[Member], config: EnsembleConfig | None) -> list[Absence]:
    """Return the members that are down and the pods that are missing. `members` must come from a successful list."""
    absences = [Absence(ensemble.get_owner_group(m.pod), m.pod.name, m.pod) for m in members if _is_down(m)]
    for group in ensemble.parts:
        owner, names = group.statefulset, {member.pod.name for member in members if group.owns(member.pod)}
        if group.is_statefulset:
            ordinals = range(owner.first_ordinal, owner.first_ordinal + owner.replicas)
            absences += [Absence(group, name) for n in ordinals if (name := f"{owner.name}-{n}") not in names]
        elif len(names) < owner.replicas or find_voters_without_pod(members, config):
            absences.append(Absence(group, group.owner_names[0]))
    return absences[:MAX_ABSENCES]


def _is_down(member: Member) -> bool:
    role = member.role
    return role in (ServerMode.UNREACHABLE, ServerMode.LOOKING) or not (role.is_serving or member.pod.ready)


class CauseFinder:
    """Reads Events through `objects` and nodes through `cluster`. Without one of them it skips that source."""

    def __init__(
        self, logs: LogSource, objects: DynamicClient | None = None, cluster: KubeClient | None = None
    ) -> None:
        self._logs = logs
        self._objects = objects
        self._cluster = cluster
        self._forbidden: set[str] = set()
        """The namespaces in which listing Events is forbidden, so that the request is not repeated."""

    async def explain_all(self, absences: Iterable[Absence]) -> list[AbsenceCause]:
        """Look up all absences concurrently, and return those that have a known cause."""
        return [explained for explained in await asyncio.gather(*map(self.explain, absences)) if explained]

    async def explain(self, absence: Absence) -> AbsenceCause | None:
        """Return the cause of an absence, or None if none is found within `LOOKUP_TIMEOUT` seconds."""
        cause, source = "", ""
        with suppress(TimeoutError):
            async with asyncio.timeout(LOOKUP_TIMEOUT):
                cause, source = await self._read_cause(absence)
        cause = sanitize(" ".join(cause.split())).rstrip(".")
        if len(cause) > MAX_CAUSE_LENGTH:
            cause = f"{cause[: MAX_CAUSE_LENGTH - 1]}…"
        return AbsenceCause(absence, cause, source) if cause else None

    async def _read_cause(self, absence: Absence) -> tuple[str, str]:
        pod = absence.pod
        if pod is None:
            return await self._read_creation_failure(absence), _EVENT_SOURCE
        if not pod.node:
            if pod.reason == "Unschedulable":  # The condition has the text of the latest event, and is never stale.
                return f"FailedScheduling: {pod.message}", _EVENT_SOURCE
            return _quote_latest(await self._list_events(pod.namespace, pod.uid), ("FailedScheduling",)), _EVENT_SOURCE
        node = await self._cluster.get_node(pod.node) if self._cluster is not None else None
        if isinstance(node, Success) and node.value.ready is not True:
            return f"{pod.node} is NotReady", _EVENT_SOURCE
        if pod.is_terminating:
            return "", ""
        if pod.phase == "Running":
            return await read_logged_cause(self._logs, pod, absence.owner_group.container)
        if pod.reason and pod.message:
            return f"{pod.reason}: {pod.message}", _EVENT_SOURCE
        events = await self._list_events(pod.namespace, pod.uid)
        return _quote_latest(events, _SETUP_FAILURE_REASONS, _SETUP_SUCCESS_REASONS), _EVENT_SOURCE

    async def _read_creation_failure(self, absence: Absence) -> str:
        group = absence.owner_group
        events = await self._list_events(group.namespace, group.statefulset.uid)
        if group.is_statefulset:
            this_pod = re.compile(rf"\bPod {re.escape(absence.name)} ", re.IGNORECASE)
            events = [event for event in events if this_pod.search(get_text(event, "message"))]
        # A PVC is created before its pod, so its success does not end the pod's failure.
        events = [e for e in events if not re.fullmatch(r"(?i)create claim .* success", get_text(e, "message"))]
        return _quote_latest(events, ("FailedCreate",), ("SuccessfulCreate", "SuccessfulDelete"))

    async def _list_events(self, namespace: str, uid: str) -> list[Document]:
        """List an object's Events by UID, which excludes those of an earlier pod with the same name."""
        if self._objects is None or namespace in self._forbidden:
            return []
        reply = await self._objects.list(EVENTS, namespace, fields=f"involvedObject.uid={uid}")
        if isinstance(reply, Rejection) and reply.is_forbidden:
            self._forbidden.add(namespace)
        return list(reply.value) if isinstance(reply, Success) else []


def _quote_latest(events: Sequence[Document], failures: Sequence[str], successes: Sequence[str] = ()) -> str:
    """Quote the latest failure that no success has followed. The cluster's own timestamps are compared."""
    recovered_at = max((parse_event_time(e) for e in events if get_text(e, "reason") in successes), default=-1.0)
    current = [e for e in events if get_text(e, "reason") in failures and parse_event_time(e) > recovered_at]
    # The kubelet's periodic summary is less specific than the failure that precedes it.
    specific = [event for event in current if "timed out waiting for the condition" not in get_text(event, "message")]
    latest = max(specific or current, key=parse_event_time, default=None)
    return f"{get_text(latest, 'reason')}: {get_text(latest, 'message')}" if latest is not None else ""


def parse_event_time(event: Document) -> float:
    paths = (("series", "lastObservedTime"), ("lastTimestamp",), ("eventTime",), ("metadata", "creationTimestamp"))
    return find_timestamp(event, *paths) or 0.0


def add_notes(members: Sequence[Member], causes: Iterable[AbsenceCause]) -> tuple[Member, ...]:
    """Return the members with each cause in the note of its report."""
    by_uid = {explained.absence.pod.uid: explained for explained in causes if explained.absence.pod is not None}
    return tuple(
        replace(member, report=replace(member.report, note=explained.cause, source=explained.source))
        if (explained := by_uid.get(member.pod.uid))
        else member
        for member in members
    )


@dataclass(slots=True)
class _Lookup:
    due: float
    task: asyncio.Task[None] | None = None
    result: AbsenceCause | None = None


class CauseMonitor:
    """Keeps causes up to date in the background, for a loop that waits for members. The loop must call `close`."""

    def __init__(self, finder: CauseFinder, clock: Clock) -> None:
        self._finder = finder
        self._clock = clock
        self._lookups: dict[tuple[str, ...], _Lookup] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def update(self, absences: Iterable[Absence]) -> tuple[AbsenceCause, ...]:
        """Start the lookups that are due, and return the causes that are known by now. This never waits.

        Pass all current absences each time. A cause is dropped as soon as its pod is replaced or makes progress.
        """
        now, earlier = self._clock.now(), self._lookups
        self._lookups = {}
        for absence in absences:
            pod = absence.pod
            key = (pod.uid, pod.node, pod.phase) if pod is not None else (absence.owner_group.namespace, absence.name)
            lookup = self._lookups[key] = earlier.pop(key, None) or _Lookup(now + FIRST_LOOKUP_DELAY)
            if lookup.task is None and now >= lookup.due:
                lookup.task = asyncio.create_task(self._look_up(absence, lookup))
                self._tasks.add(lookup.task)
                lookup.task.add_done_callback(self._tasks.discard)
        for lookup in earlier.values():
            if lookup.task is not None:
                lookup.task.cancel()
        return tuple(lookup.result for lookup in self._lookups.values() if lookup.result is not None)

    async def close(self) -> None:
        """Cancel the lookups that are in progress, and wait for them to end."""
        self.update(())
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _look_up(self, absence: Absence, lookup: _Lookup) -> None:
        try:
            lookup.result = await self._finder.explain(absence)
        except Exception as error:  # noqa: BLE001 - a failed explanation must not end the operation that waits
            report_handled_error(error, f"the lookup of why {absence.name} is down")
        lookup.task, lookup.due = None, self._clock.now() + LOOKUP_INTERVAL
