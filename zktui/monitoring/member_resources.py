"""Measures a member's CPU, memory, heap and volumes for its details. SECURITY.md has the limits of the execs."""

import asyncio
import math
from collections.abc import Coroutine
from dataclasses import dataclass

from zktui.core.cache.view import ClusterView
from zktui.core.health.cgroup import CgroupSample, is_struggling
from zktui.core.health.heap import HeapReading
from zktui.core.interfaces import PodExecutor, Rejection, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, MemberStorage
from zktui.monitoring.inquiry import MAX_ROUNDS, ROUND_INTERVAL
from zktui.monitoring.investigation_rounds import CGROUP_TIMEOUT, GUARD_SECONDS
from zktui.readers.containers.cgroup import sample_cgroup
from zktui.readers.health.heap import read_heap
from zktui.session import Session
from zktui.util.concurrency import TaskSet

READ_INTERVAL = 10.0
"""The seconds from one reading of the cgroup or the heap to the next."""
STORAGE_INTERVAL = 60.0


@dataclass
class MemberResources:
    """The newest readings of one run of a container. Each is None until it has been read."""

    cgroup: Reply[CgroupSample] | None = None
    heap: Reply[HeapReading | None] | None = None
    storage: MemberStorage | None = None
    is_exec_forbidden: bool = False
    troubled_samples: int = 0
    """The samples in a row after which the container could take no further exec."""

    @property
    def can_take_exec(self) -> bool:
        return isinstance(self.cgroup, Success) and not is_struggling(self.cgroup.value)

    @property
    def is_left_alone(self) -> bool:
        """Whether the container gets no more execs until the user asks."""
        return self.troubled_samples >= MAX_ROUNDS


@dataclass
class _Schedule:
    """When each reading of one run of a container is due. It is never due while it is in flight."""

    started_at: float
    resources: MemberResources
    cgroup_due: float = -math.inf
    heap_due: float = -math.inf
    storage_due: float = -math.inf
    exec_task: asyncio.Task[None] | None = None
    """A container has one exec at a time."""


class ResourceMonitor:
    """Starts a reading only within `update`, so nothing is read for a page that is closed.

    It outlives the pages, so that opening one again and again does not raise the rate.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._schedules: dict[str, _Schedule] = {}
        """By pod UID."""
        self._forbidden_namespaces: set[str] = set()
        self._tasks = TaskSet()

    def update(self, view: ClusterView, ensemble: Ensemble, pod: Pod) -> MemberResources | None:
        """Start the readings that are due, and return what is known, or None if no container runs. Never waits."""
        executor = self._session.executor
        started_at = pod.get_start_time(ensemble.get_owner_group(pod).container)
        if executor is None or started_at is None:
            return None

        schedule = self._get_schedule(view, pod, started_at)
        resources = schedule.resources
        resources.is_exec_forbidden = pod.namespace in self._forbidden_namespaces
        if self._session.clock.now() >= schedule.heap_due:
            schedule.heap_due = math.inf
            self._spawn(self._read_heap(schedule, ensemble, pod))

        is_busy = schedule.exec_task is not None and not schedule.exec_task.done()
        if not (is_busy or resources.is_exec_forbidden or resources.is_left_alone):
            self._start_due_exec(executor, schedule, ensemble, pod)
        return resources

    def retry(self, pod: Pod) -> None:
        """Take up the execs again that were forbidden or given up. Their intervals still apply."""
        self._forbidden_namespaces.discard(pod.namespace)
        if (schedule := self._schedules.get(pod.uid)) is not None:
            schedule.resources.troubled_samples = 0

    async def close(self) -> None:
        await self._tasks.close()

    def _get_schedule(self, view: ClusterView, pod: Pod, started_at: float) -> _Schedule:
        schedule = self._schedules.get(pod.uid)
        if schedule is None or schedule.started_at != started_at:
            existing = {other.uid for other in view.pods}
            self._schedules = {uid: kept for uid, kept in self._schedules.items() if uid in existing}
            schedule = _Schedule(started_at, MemberResources())
            self._schedules[pod.uid] = schedule
        return schedule

    def _start_due_exec(self, executor: PodExecutor, schedule: _Schedule, ensemble: Ensemble, pod: Pod) -> None:
        """The cgroup comes first, so that a recent sample decides whether the volumes can be read."""
        now = self._session.clock.now()
        if now >= schedule.cgroup_due:
            schedule.cgroup_due = math.inf
            schedule.exec_task = self._spawn(self._sample_cgroup(executor, schedule, ensemble, pod))
        elif now >= schedule.storage_due and schedule.resources.can_take_exec:
            schedule.storage_due = math.inf
            schedule.exec_task = self._spawn(self._read_storage(schedule, ensemble, pod))

    def _spawn(self, reading: Coroutine[object, object, None]) -> asyncio.Task[None]:
        return self._tasks.spawn(reading, "reading a member's resources")

    async def _read_heap(self, schedule: _Schedule, ensemble: Ensemble, pod: Pod) -> None:
        reply = await read_heap(self._session.members, ensemble, pod)
        schedule.resources.heap = reply
        interval = READ_INTERVAL if isinstance(reply, Success) else ROUND_INTERVAL
        schedule.heap_due = self._session.clock.now() + interval

    async def _sample_cgroup(self, executor: PodExecutor, schedule: _Schedule, ensemble: Ensemble, pod: Pod) -> None:
        container = ensemble.get_owner_group(pod).container
        reply = await sample_cgroup(executor, pod.key, container, seconds=GUARD_SECONDS, timeout=CGROUP_TIMEOUT)
        resources = schedule.resources
        interval = READ_INTERVAL

        if isinstance(reply, Rejection) and reply.is_forbidden:
            self._forbidden_namespaces.add(pod.namespace)
            resources.cgroup = None
        else:
            resources.cgroup = reply
            if resources.can_take_exec:
                resources.troubled_samples = 0
            else:
                resources.troubled_samples += 1
                interval = ROUND_INTERVAL
        schedule.cgroup_due = self._session.clock.now() + interval

    async def _read_storage(self, schedule: _Schedule, ensemble: Ensemble, pod: Pod) -> None:
        schedule.resources.storage = await self._session.members.read_storage(ensemble, pod)
        schedule.storage_due = self._session.clock.now() + STORAGE_INTERVAL
