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

from zktui.core.diagnosis.log_quotes import QuoteReader
from zktui.core.interfaces import Clock, DynamicClient, KubeClient, LogSource, Rejection, Success
from zktui.core.kube.api_resources import (
    EVENTS,
)
from zktui.core.kube.events import ObservedEvent, decode_event
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.log_quote import LogQuote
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

_SETUP_FAILURE_REASONS = ("FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedCreatePodSandBox")
_SETUP_SUCCESS_REASONS = ("Pulling", "Pulled", "Created", "Started")
_EVENT_SOURCE = "Kubernetes"
_NUMBER_PATTERN = re.compile(r"0x[0-9a-f]+|\d+")


class Absence(Struct, frozen=True):
    """A member that is down, or a pod that its owner has not created."""

    owner_group: Ensemble
    name: str
    """The pod's name, or the owner's (`deployment/zk`) if the name of a missing pod is unknown."""
    pod: Pod | None = None
    is_electing: bool = False
    """Whether the server responds, but has no leader."""


class AbsenceCause(Struct, frozen=True):
    """An absence with its cause, which is one printable line, and the source of that cause."""

    absence: Absence
    cause: str
    source: str
    quote: LogQuote | None = None
    """The lines that `cause` quotes, if its source is a log."""


def find_absences(ensemble: Ensemble, members: Sequence[Member], config: EnsembleConfig | None) -> list[Absence]:
    """Return the members that are down and the pods that are missing. `members` must come from a successful list."""
    absences = [to_absence(ensemble, member) for member in members if member.is_down]

    for group in ensemble.parts:
        owner = group.statefulset
        names = {member.pod.name for member in members if group.owns(member.pod)}
        if group.is_statefulset:
            ordinals = range(owner.first_ordinal, owner.first_ordinal + owner.replicas)
            expected_names = [f"{owner.name}-{ordinal}" for ordinal in ordinals]
            absences += [Absence(group, name) for name in expected_names if name not in names]
        elif len(names) < owner.replicas or find_voters_without_pod(members, config):
            absences.append(Absence(group, group.owner_names[0]))
    return absences[:MAX_ABSENCES]


def to_absence(ensemble: Ensemble, member: Member) -> Absence:
    pod = member.pod
    return Absence(ensemble.get_owner_group(pod), pod.name, pod, is_electing=member.role is ServerMode.LOOKING)


class CauseFinder:
    """Reads Events through `objects` and nodes through `cluster`. Without one of them it skips that source."""

    def __init__(
        self, logs: LogSource, clock: Clock, objects: DynamicClient | None = None, cluster: KubeClient | None = None
    ) -> None:
        self._logs = logs
        self._clock = clock
        self._objects = objects
        self._cluster = cluster
        self._forbidden: set[str] = set()
        """The namespaces in which listing Events is forbidden, so that the request is not repeated."""

    async def explain_all(self, absences: Iterable[Absence]) -> list[AbsenceCause]:
        """Look up all absences concurrently, and return those that have a known cause."""
        causes = await asyncio.gather(*map(self.explain, absences))
        return [cause for cause in causes if cause is not None]

    async def explain(self, absence: Absence) -> AbsenceCause | None:
        """Return the cause of an absence, or None if none is found within `LOOKUP_TIMEOUT` seconds."""
        cause: str | LogQuote = ""
        with suppress(TimeoutError):
            async with asyncio.timeout(LOOKUP_TIMEOUT):
                cause = await self._read_cause(absence)
        if isinstance(cause, LogQuote):
            source = "previous container log" if cause.is_previous else "container log"
            return AbsenceCause(absence, cause.describe(), source, quote=cause)

        cause = sanitize(" ".join(cause.split())).rstrip(".")
        if len(cause) > MAX_CAUSE_LENGTH:
            cause = f"{cause[: MAX_CAUSE_LENGTH - 1]}…"
        return AbsenceCause(absence, cause, _EVENT_SOURCE) if cause else None

    async def _read_cause(self, absence: Absence) -> str | LogQuote:
        """Return what Kubernetes says, a quote from the log, or ""."""
        pod = absence.pod
        if pod is None:
            return await self._read_creation_failure(absence)
        if not pod.node:
            if pod.reason == "Unschedulable":  # The condition has the text of the latest event, and is never stale.
                return f"FailedScheduling: {pod.message}"
            return _quote_latest(await self._list_events(pod.namespace, pod.uid), ("FailedScheduling",))

        node = await self._cluster.get_node(pod.node) if self._cluster is not None else None
        if isinstance(node, Success) and node.value.ready is not True:
            return f"{pod.node} is NotReady"
        if pod.is_terminating:
            return ""

        if pod.phase == "Running" or pod.init_container is not None:
            reader = QuoteReader(self._logs, pod, absence.owner_group.container, self._clock.timestamp())
            if quote := await reader.read_quote(is_electing=absence.is_electing):
                return quote
        if pod.phase == "Running":
            return ""

        if pod.reason and pod.message:
            return f"{pod.reason}: {pod.message}"
        events = await self._list_events(pod.namespace, pod.uid)
        return _quote_latest(events, _SETUP_FAILURE_REASONS, _SETUP_SUCCESS_REASONS)

    async def _read_creation_failure(self, absence: Absence) -> str:
        group = absence.owner_group
        events = await self._list_events(group.namespace, group.statefulset.uid)
        if group.is_statefulset:
            this_pod = re.compile(rf"\bPod {re.escape(absence.name)} ", re.IGNORECASE)
            events = [event for event in events if this_pod.search(event.message)]
        # A PVC is created before its pod, so its success does not end the pod's failure.
        events = [e for e in events if not re.fullmatch(r"(?i)create claim .* success", e.message)]
        return _quote_latest(events, ("FailedCreate",), ("SuccessfulCreate", "SuccessfulDelete"))

    async def _list_events(self, namespace: str, uid: str) -> list[ObservedEvent]:
        """List an object's Events by UID, which excludes those of an earlier pod with the same name."""
        if self._objects is None or namespace in self._forbidden:
            return []
        reply = await self._objects.list(EVENTS, namespace, fields=f"involvedObject.uid={uid}")
        if isinstance(reply, Rejection) and reply.is_forbidden:
            self._forbidden.add(namespace)
        return list(map(decode_event, reply.value)) if isinstance(reply, Success) else []


def _quote_latest(events: Sequence[ObservedEvent], failures: Sequence[str], successes: Sequence[str] = ()) -> str:
    """Quote the latest failure that no success has followed. The cluster's own timestamps are compared."""
    recovered_at = max((e.timestamp for e in events if e.reason in successes), default=-1.0)
    current = [e for e in events if e.reason in failures and e.timestamp > recovered_at]

    # The kubelet's periodic summary is less specific than the failure that precedes it.
    specific = [event for event in current if "timed out waiting for the condition" not in event.message]
    latest = max(specific or current, key=lambda event: event.timestamp, default=None)
    if latest is None:
        return ""
    return f"{latest.reason}: {latest.message}"


def add_notes(members: Sequence[Member], causes: Iterable[AbsenceCause]) -> tuple[Member, ...]:
    """Return the members with each cause in the note of its report."""
    by_uid = {explained.absence.pod.uid: explained for explained in causes if explained.absence.pod is not None}

    def add_note(member: Member) -> Member:
        explained = by_uid.get(member.pod.uid)
        if explained is None:
            return member
        report = replace(member.report, note=explained.cause, source=explained.source, quote=explained.quote)
        return replace(member, report=report)

    return tuple(map(add_note, members))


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
        now = self._clock.now()
        earlier = self._lookups
        self._lookups = {}
        for absence in absences:
            pod = absence.pod
            if pod is None:
                key = (absence.owner_group.namespace, absence.name)
            else:
                key = (pod.uid, pod.node, pod.phase, pod.get_log_container(""))
            lookup = earlier.pop(key, None) or _Lookup(due=now + FIRST_LOOKUP_DELAY)
            self._lookups[key] = lookup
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
            result = await self._finder.explain(absence)
            if not _repeats_quote(result, lookup.result):
                lookup.result = result
        except Exception as error:  # noqa: BLE001 - a failed explanation must not end the operation that waits
            report_handled_error(error, f"the lookup of why {absence.name} is down")
        lookup.task = None
        lookup.due = self._clock.now() + LOOKUP_INTERVAL


def _repeats_quote(new: AbsenceCause | None, old: AbsenceCause | None) -> bool:
    """Return whether two quotes differ only in numbers, as those of each retry do. A run would report every one."""
    if new is None or old is None or new.quote is None or old.quote is None:
        return False
    new_words = {_NUMBER_PATTERN.sub("", line) for line in new.quote.lines}
    old_words = {_NUMBER_PATTERN.sub("", line) for line in old.quote.lines}
    return new_words == old_words
