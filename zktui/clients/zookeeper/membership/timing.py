"""Finds an ensemble's tick settings. If neither `conf` nor the manifest has them, the servers' zoo.cfg is read."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence

from msgspec import Struct

from zktui.clients.zookeeper.connection.endpoints import ServerStart, get_server_start
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.timing import UNKNOWN_TIMING, ServerTiming, find_slowest_timing
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig
from zktui.util.concurrency import spawn_task

WAIT_TIMEOUT = 1.0
"""Seconds that a caller waits for a read. A later result is cached for the next call."""
RETRY_INTERVAL = 300.0
"""Seconds until a file that could not be read is tried again."""
FULL_CONFIG_SOURCES = ("conf", "zoo.cfg")
"""The membership sources that also contain a server's other settings."""

ReadZooCfg = Callable[[Ensemble, Pod, float | None], Awaitable[EnsembleConfig | str]]
"""A function that returns the zoo.cfg that a pod's server was started with, or an error message."""


class _CachedTiming(Struct, frozen=True):
    start: ServerStart
    timing: ServerTiming
    expires_at: float


class TimingReader:
    """Reads the tick settings once per server start, because a server loads them only at startup."""

    def __init__(self, read_zoo_cfg: ReadZooCfg) -> None:
        self._read_zoo_cfg = read_zoo_cfg
        self._cache: dict[str, _CachedTiming] = {}
        """The last result, by pod UID."""
        self._tasks: dict[ServerStart, asyncio.Task[None]] = {}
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
        if config.source in FULL_CONFIG_SOURCES or ensemble.declared_timing.has_stabilization_period:
            return config.timing

        tasks: list[asyncio.Task[None]] = []
        for pod in pods:
            start = get_server_start(ensemble, pod)
            if self._is_due(start) and start not in self._tasks and not self._closed:
                self._tasks[start] = spawn_task(self._load(ensemble, pod, start), f"timing of {pod.name}")
            if start in self._tasks:
                tasks.append(self._tasks[start])

        if tasks and self._get_slowest(pods) is None:
            await asyncio.wait(tasks, timeout=WAIT_TIMEOUT, return_when=asyncio.FIRST_COMPLETED)
        return self._get_slowest(pods)

    def _is_due(self, start: ServerStart) -> bool:
        cached = self._cache.get(start.pod_uid)
        return cached is None or cached.start != start or cached.expires_at <= time.monotonic()

    def _get_slowest(self, pods: Sequence[Pod]) -> ServerTiming | None:
        return find_slowest_timing(self._cache[pod.uid].timing for pod in pods if pod.uid in self._cache)

    async def _load(self, ensemble: Ensemble, pod: Pod, start: ServerStart) -> None:
        try:
            config = await self._read_zoo_cfg(ensemble, pod, start.started_at)
        finally:
            self._tasks.pop(start, None)
        timing = config.timing if isinstance(config, EnsembleConfig) else None
        expires_at = float("inf") if timing else time.monotonic() + RETRY_INTERVAL
        self._cache[pod.uid] = _CachedTiming(start, timing or UNKNOWN_TIMING, expires_at)
