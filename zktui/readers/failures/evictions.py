"""Reads the kubelet's evictions of the pods that came before a member's current one."""

import asyncio
from collections.abc import Mapping

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.evictions import may_follow_eviction
from zktui.core.diagnosis.suspects import MAX_SUSPECTS
from zktui.core.interfaces import Clock, DynamicClient, Rejection, Success
from zktui.core.kube.api_resources import EVENTS
from zktui.core.kube.events import EVICTED, ObservedEvent, decode_event
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import EnsembleKey
from zktui.util.concurrency import TaskSet, report_handled_error

READ_TIMEOUT = 5.0
RETRY_INTERVAL = 30.0

Evictions = Mapping[EnsembleKey, Mapping[str, tuple[ObservedEvent, ...]]]
"""By ensemble and the pod's name."""


class EvictionReader:
    """Lists Events once for each pod that may follow an eviction. An ensemble with old pods costs no request."""

    def __init__(self, objects: DynamicClient | None, clock: Clock) -> None:
        self._objects = objects
        self._clock = clock
        self._events: dict[EnsembleKey, dict[str, tuple[ObservedEvent, ...]]] = {}
        self._due: dict[tuple[str, bool], float] = {}
        """When to read for a pod, by its UID and whether it is evicted itself."""
        self._tasks = TaskSet()

    def update(self, view: ClusterView) -> Evictions:
        """Start the reads that are due, and return what is known. This never waits."""
        if self._objects is None:
            return {}

        now = self._clock.now()
        earlier = self._due
        self._due = {}
        self._events = {ensemble.key: self._events.get(ensemble.key, {}) for ensemble in view.ensembles}

        for ensemble in view.ensembles:
            for member in ensemble.members:
                pod = member.pod
                if not may_follow_eviction(pod, ensemble.ensemble, view.timestamp):
                    continue
                identity = _identify(pod)
                self._due[identity] = earlier.get(identity, now)
                if now >= self._due[identity] and len(self._tasks) < MAX_SUSPECTS:
                    self._due[identity] = now + RETRY_INTERVAL
                    self._tasks.add(asyncio.create_task(self._read(self._objects, ensemble.key, pod)))
        return self._events

    async def read(self, view: ClusterView) -> Evictions:
        self.update(view)
        await asyncio.gather(*self._tasks)
        return self._events

    async def close(self) -> None:
        await self._tasks.close()

    async def _read(self, objects: DynamicClient, key: EnsembleKey, pod: Pod) -> None:
        fields = f"involvedObject.kind=Pod,involvedObject.name={pod.name},reason={EVICTED}"
        try:
            async with asyncio.timeout(READ_TIMEOUT):
                reply = await objects.list(EVENTS, pod.namespace, fields=fields)
            if isinstance(reply, Success) and key in self._events:
                self._events[key][pod.name] = tuple(map(decode_event, reply.value))
        except TimeoutError:
            return
        except Exception as error:  # noqa: BLE001 - a failed explanation must not end the front end
            report_handled_error(error, f"the lookup of the evictions of {pod.name}")
            return

        is_forbidden = isinstance(reply, Rejection) and reply.is_forbidden
        if isinstance(reply, Success) or is_forbidden:
            self._due[_identify(pod)] = float("inf")


def _identify(pod: Pod) -> tuple[str, bool]:
    return pod.uid, pod.reason == EVICTED
