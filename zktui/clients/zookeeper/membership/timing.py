"""Finds an ensemble's tick settings. If neither `conf` nor the manifest has them, the servers' zoo.cfg is read."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.timing import UNKNOWN_TIMING, ServerTiming, find_slowest_timing, infer_timing
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig
from zktui.util.concurrency import spawn_task

WAIT_TIMEOUT = 1.0
"""Seconds that a caller waits for a read. A later result is cached for the next call."""
RETRY_INTERVAL = 300.0
"""Seconds until a file that could not be read is tried again."""
FULL_CONFIG_SOURCES = ("conf", "zoo.cfg")
"""The membership sources that also contain a server's other settings."""

ContainerStart = tuple[int, float | None]
"""A container's restart count and start time."""
ReadZooCfg = Callable[[Ensemble, Pod, float | None], Awaitable[EnsembleConfig | str]]
"""A function that returns the zoo.cfg that a pod's server was started with, or an error message."""


class TimingReader:
    """Reads the tick settings once per server start, because a server loads them only at startup."""

    def __init__(self, read_zoo_cfg: ReadZooCfg) -> None:
        self._read_zoo_cfg = read_zoo_cfg
        self._cache: dict[str, tuple[ContainerStart, ServerTiming, float]] = {}
        """The start, its timing, and when to read again, by pod UID."""
        self._tasks: dict[tuple[str, ContainerStart], asyncio.Task[None]] = {}
        self._closed = False

    def close(self) -> None:
        """Cancel the reads that are in flight, and start no more."""
        self._closed = True
        for task in self._tasks.values():
            task.cancel()

    async def read(self, ensemble: Ensemble, pods: Sequence[Pod], config: EnsembleConfig) -> ServerTiming | None:
        """Return the slowest timing of these pods, or None if none is known.

        If the membership's source or the manifest already has the settings, return `config.timing` without a read.
        """
        template = ensemble.statefulset.template
        container = next((c for c in template.containers if c.name == ensemble.container), None)
        if config.source in FULL_CONFIG_SOURCES or (
            container is not None and infer_timing(container.command, container.env).has_stabilization_period
        ):
            return config.timing
        tasks: list[asyncio.Task[None]] = []
        for pod in pods:
            start = (pod.restarts, pod.get_start_time(ensemble.container))
            cached, key = self._cache.get(pod.uid), (pod.uid, start)
            due = cached is None or cached[0] != start or cached[2] <= time.monotonic()
            if due and key not in self._tasks and not self._closed:
                self._tasks[key] = spawn_task(self._load(ensemble, pod, start), f"timing of {pod.name}")
            if key in self._tasks:
                tasks.append(self._tasks[key])
        if tasks and self._get_slowest(pods) is None:
            await asyncio.wait(tasks, timeout=WAIT_TIMEOUT, return_when=asyncio.FIRST_COMPLETED)
        return self._get_slowest(pods)

    def _get_slowest(self, pods: Sequence[Pod]) -> ServerTiming | None:
        return find_slowest_timing(self._cache[pod.uid][1] for pod in pods if pod.uid in self._cache)

    async def _load(self, ensemble: Ensemble, pod: Pod, start: ContainerStart) -> None:
        try:
            config = await self._read_zoo_cfg(ensemble, pod, start[1])
        finally:
            self._tasks.pop((pod.uid, start), None)
        timing = config.timing if isinstance(config, EnsembleConfig) else None
        expires_at = float("inf") if timing else time.monotonic() + RETRY_INTERVAL
        self._cache[pod.uid] = start, timing or UNKNOWN_TIMING, expires_at
