"""How long an ensemble's ticks are. Where neither `conf` nor its manifest says it, its servers' zoo.cfg is read."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.timing import UNKNOWN_TIMING, ServerTiming, find_slowest_timing, infer_timing
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig
from zktui.util.concurrency import spawn_task

PATIENCE = 1.0
"""Seconds for which anyone who wants to know is kept waiting; it is known the next time."""
AGAIN = 300.0
"""Seconds until a file that could not be read is tried again."""
WHOLE = ("conf", "zoo.cfg")
"""Sources of a membership that tell a server's other settings as well."""

Start = tuple[int, float | None]
"""Of a pod's container: how often it had restarted, and when it began."""
File = Callable[[Ensemble, Pod, float | None], Awaitable[EnsembleConfig | str]]
"""Reads the zoo.cfg that a pod's server was started with, or says why not."""


class Timings:
    """Each start of a server is looked at once: it reads these settings when it starts."""

    def __init__(self, file: File) -> None:
        self._file = file
        self._told: dict[str, tuple[Start, ServerTiming, float]] = {}
        """By pod UID, with when it may be asked again."""
        self._asking: dict[tuple[str, Start], asyncio.Task[None]] = {}
        self._closed = False

    def close(self) -> None:
        """Cancel the reads that are in flight, and start no more."""
        self._closed = True
        for task in self._asking.values():
            task.cancel()

    async def read(self, ensemble: Ensemble, pods: Sequence[Pod], config: EnsembleConfig) -> ServerTiming | None:
        """The slowest that these have told; None where the manifest tells, or nobody does."""
        template = ensemble.statefulset.template
        own = next((c for c in template.containers if c.name == ensemble.container), None)
        if config.source in WHOLE or (own is not None and infer_timing(own.command, own.env).has_stabilization_period):
            return config.timing
        asked: list[asyncio.Task[None]] = []
        for pod in pods:
            start = (pod.restarts, pod.get_start_time(ensemble.container))
            known, key = self._told.get(pod.uid), (pod.uid, start)
            due = known is None or known[0] != start or known[2] <= time.monotonic()
            if due and key not in self._asking and not self._closed:
                self._asking[key] = spawn_task(self._ask(ensemble, pod, start), f"timing of {pod.name}")
            if key in self._asking:
                asked.append(self._asking[key])
        if asked and self._known(pods) is None:
            await asyncio.wait(asked, timeout=PATIENCE, return_when=asyncio.FIRST_COMPLETED)
        return self._known(pods)

    def _known(self, pods: Sequence[Pod]) -> ServerTiming | None:
        return find_slowest_timing(self._told[pod.uid][1] for pod in pods if pod.uid in self._told)

    async def _ask(self, ensemble: Ensemble, pod: Pod, start: Start) -> None:
        try:
            written = await self._file(ensemble, pod, start[1])
        finally:
            self._asking.pop((pod.uid, start), None)
        told = written.timing if isinstance(written, EnsembleConfig) else None
        self._told[pod.uid] = (start, told or UNKNOWN_TIMING, float("inf") if told else time.monotonic() + AGAIN)
