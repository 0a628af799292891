"""Reads the Events, the node and the log of a member that fails, for the diagnosis.

No lookup lets a member be stopped, so a source that cannot be read is skipped silently.
"""

import asyncio
from collections.abc import Awaitable, Iterable, Sequence
from dataclasses import dataclass

from zktui.core.diagnosis.facts import Lookup
from zktui.core.diagnosis.suspects import Suspect
from zktui.core.interfaces import Clock, DynamicClient, KubeClient, LogSource, Rejection, Success
from zktui.core.kube.api_resources import EVENTS
from zktui.core.kube.events import ObservedEvent, decode_event
from zktui.core.kube.objects import ContainerExit, Node, Pod
from zktui.core.zookeeper.log_quote import LogQuote
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.readers.failures.log_digest import DigestCache
from zktui.readers.failures.log_quotes import QuoteReader
from zktui.util.concurrency import TaskSet, report_handled_error
from zktui.util.structs import replace

LOOKUP_TIMEOUT = 5.0
"""The time limit in seconds for a member's Events and node, and then again for its log."""
FIRST_LOOKUP_DELAY = 3.0
"""A monitor waits this many seconds before its first lookup, because every restart takes a member down briefly."""
LOOKUP_INTERVAL = 5.0
"""A monitor waits this many seconds between two lookups for one member."""


class LookupReader:
    """Reads Events through `objects` and nodes through `cluster`. Without one of them it skips that source."""

    def __init__(
        self, logs: LogSource, clock: Clock, objects: DynamicClient | None = None, cluster: KubeClient | None = None
    ) -> None:
        self._logs = logs
        self._clock = clock
        self._objects = objects
        self._cluster = cluster
        self._digests = DigestCache()
        self._forbidden: set[str] = set()
        """The namespaces in which listing Events is forbidden, so that the request is not repeated."""

    async def read_all(self, suspects: Iterable[Suspect]) -> list[Lookup]:
        return await asyncio.gather(*map(self.read, suspects))

    async def read(self, suspect: Suspect) -> Lookup:
        group = suspect.owner_group
        member = suspect.member
        if member is None:
            events = await self._list_events(group.namespace, group.statefulset.uid)
            return Lookup(namespace=group.namespace, name=suspect.name, events=events)

        pod = member.pod
        events, node = await asyncio.gather(self._list_pod_events(pod), self._get_node(pod))
        is_node_dead = node is not None and not node.ready
        has_log = not pod.is_terminating and (pod.phase == "Running" or pod.init_container is not None)
        quote = None
        if suspect.wants_quote and has_log and not is_node_dead:
            quote = await _limit_time(self._read_quote(member, group.container, events))
        return Lookup(namespace=pod.namespace, name=pod.name, pod=pod, events=events, node=node, quote=quote)

    async def _read_quote(self, member: Member, server: str, events: tuple[ObservedEvent, ...]) -> LogQuote | None:
        pod = member.pod
        reader = QuoteReader(
            self._logs,
            pod,
            server,
            self._clock.timestamp(),
            events=events,
            deadline=asyncio.get_running_loop().time() + LOOKUP_TIMEOUT,
            digests=self._digests,
        )
        if member.is_down:
            return await reader.read_quote(is_electing=member.role is ServerMode.LOOKING)
        return await reader.read_previous_quote()

    async def _get_node(self, pod: Pod) -> Node | None:
        if self._cluster is None or not pod.node:
            return None
        reply = await _limit_time(self._cluster.get_node(pod.node))
        return reply.value if isinstance(reply, Success) else None

    async def _list_pod_events(self, pod: Pod) -> tuple[ObservedEvent, ...]:
        """List the pod's Events, unless they can add nothing to its status."""
        has_never_failed = pod.ready and not pod.list_exits(0.0)
        if has_never_failed or pod.is_terminating or pod.reason == "Unschedulable":
            return ()
        return await self._list_events(pod.namespace, pod.uid)

    async def _list_events(self, namespace: str, uid: str) -> tuple[ObservedEvent, ...]:
        """List an object's Events by UID, which excludes those of an earlier pod with the same name."""
        if self._objects is None or namespace in self._forbidden:
            return ()
        reply = await _limit_time(self._objects.list(EVENTS, namespace, fields=f"involvedObject.uid={uid}"))
        if isinstance(reply, Rejection) and reply.is_forbidden:
            self._forbidden.add(namespace)
        return tuple(map(decode_event, reply.value)) if isinstance(reply, Success) else ()


async def _limit_time[T](read: Awaitable[T]) -> T | None:
    try:
        async with asyncio.timeout(LOOKUP_TIMEOUT):
            return await read
    except TimeoutError:
        return None


@dataclass(slots=True)
class _Schedule:
    due: float
    task: asyncio.Task[None] | None = None
    result: Lookup | None = None
    exits: Sequence[ContainerExit] = ()
    """The exits that were known when the last lookup began."""
    unready_since: float | None = None
    """Since when the pod was not Ready, as was known then."""


class LookupMonitor:
    """Keeps lookups up to date in the background, for a loop that watches members. The loop must call `close`."""

    def __init__(self, reader: LookupReader, clock: Clock) -> None:
        self._reader = reader
        self._clock = clock
        self._schedules: dict[tuple[str, ...], _Schedule] = {}
        self._tasks = TaskSet()

    def update(self, suspects: Iterable[Suspect]) -> tuple[Lookup, ...]:
        """Start the lookups that are due, and return those that have finished. This never waits.

        Pass all current suspects each time. A lookup is dropped as soon as its pod is replaced or makes progress.
        """
        now = self._clock.now()
        earlier = self._schedules
        self._schedules = {}
        for suspect in suspects:
            key = _identify(suspect)
            schedule = earlier.pop(key, None) or _Schedule(due=now + FIRST_LOOKUP_DELAY)
            self._schedules[key] = schedule
            # An exit is looked up at once, because only the Events show whether a probe has caused it.
            exits = _list_exits(suspect)
            has_new_exit = any(ended not in schedule.exits for ended in exits)
            # So is a quote whose pod is no longer Ready, because its age counts up to that time.
            unready_since = suspect.member.pod.unready_since if suspect.member is not None else None
            has_quote = schedule.result is not None and schedule.result.quote is not None
            has_new_age = has_quote and unready_since != schedule.unready_since
            if schedule.task is None and (has_new_exit or has_new_age or now >= schedule.due):
                schedule.exits = exits
                schedule.unready_since = unready_since
                schedule.task = self._tasks.add(asyncio.create_task(self._look_up(suspect, schedule)))

        for schedule in earlier.values():
            if schedule.task is not None:
                schedule.task.cancel()
        return self._list_results()

    def _list_results(self) -> tuple[Lookup, ...]:
        return tuple(schedule.result for schedule in self._schedules.values() if schedule.result is not None)

    async def read_now(self, suspects: Iterable[Suspect]) -> tuple[Lookup, ...]:
        """Make the first lookups without their delay, and wait for them."""
        by_key = {_identify(suspect): suspect for suspect in suspects}
        for key in by_key:
            self._schedules.setdefault(key, _Schedule(due=self._clock.now()))
        self.update(by_key.values())
        await self._tasks.wait()
        return self._list_results()

    async def close(self) -> None:
        """Cancel the lookups that are in progress, and wait for them to end."""
        self.update(())
        await self._tasks.wait()

    async def _look_up(self, suspect: Suspect, schedule: _Schedule) -> None:
        try:
            result = await self._reader.read(suspect)
            if schedule.result is not None and _repeats_quote(result.quote, schedule.result.quote):
                result = replace(result, quote=schedule.result.quote)
            schedule.result = result
        except Exception as error:  # noqa: BLE001 - a failed explanation must not end the operation that waits
            report_handled_error(error, f"the lookup of why {suspect.name} is down")
        schedule.task = None
        schedule.due = self._clock.now() + LOOKUP_INTERVAL


def _identify(suspect: Suspect) -> tuple[str, ...]:
    if suspect.member is None:
        return suspect.owner_group.namespace, suspect.name
    pod = suspect.member.pod
    return pod.uid, pod.node, pod.phase, pod.get_log_container("")


def _list_exits(suspect: Suspect) -> Sequence[ContainerExit]:
    if suspect.member is None or suspect.member.pod.is_terminating:
        return ()
    return suspect.member.pod.list_exits(0.0)


def _repeats_quote(new: LogQuote | None, old: LogQuote | None) -> bool:
    """Return whether two quotes differ only in numbers, as those of each retry do. A run would report every one.

    A new age is a difference. It is often known only after the first lookup, once the pod is no longer Ready.
    """
    if new is None or old is None or new.age_note != old.age_note:
        return False
    return new.wording == old.wording
