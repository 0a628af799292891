"""Looks up a server's dataDir and dataLogDir: by `conf`, then the AdminServer, then its zoo.cfg."""

from __future__ import annotations

import contextlib
import math
from functools import partial

import msgspec

from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.four_letter import NoAnswer, ask
from zktui.clients.zookeeper.admin.zoo_cfg import WrittenMembership
from zktui.clients.zookeeper.connection.endpoints import Approach, Approaches, Start, start_of
from zktui.core.discovery.data_volumes import parse_data_dirs
from zktui.core.interfaces import Clock, Dialer
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import DataDirs, Ensemble
from zktui.util.concurrency import DaemonThreadPool

TIMEOUT = 2.0
"""Seconds for each request to the server."""
RETRY_INTERVAL = 60.0
"""Seconds before a failed lookup is repeated."""


class _AdminConfiguration(msgspec.Struct):
    data_dir: str
    data_log_dir: str


class DataDirReader:
    """Caches the result for each start of a server, because the directories cannot change while it runs."""

    def __init__(
        self,
        dialer: Dialer,
        clock: Clock,
        threads: DaemonThreadPool,
        approaches: Approaches,
        files: WrittenMembership | None,
    ) -> None:
        self._dialer = dialer
        self._clock = clock
        self._threads = threads
        self._approaches = approaches
        self._files = files
        self._cache: dict[tuple[str, str], tuple[Start, DataDirs, float]] = {}
        """Maps a pod's namespace and name to the server start, the result and its expiry time."""

    async def read(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        """Return the server's directories. They are empty if no source reports them."""
        start = start_of(ensemble, pod)
        cached = self._cache.get((pod.namespace, pod.name))
        if cached is not None and cached[0] == start and self._clock.now() < cached[2]:
            return cached[1]
        dirs = await self._threads.run(partial(self._ask_server, pod, self._approaches.to(ensemble, pod)))
        if not dirs.data and self._files is not None:
            dirs = parse_data_dirs(await self._files.read_config_file(ensemble, pod))
        expires = math.inf if dirs.data else self._clock.now() + RETRY_INTERVAL
        self._cache[pod.namespace, pod.name] = start, dirs, expires
        return dirs

    def _ask_server(self, pod: Pod, endpoint: Approach) -> DataDirs:
        if endpoint.stranger:
            return DataDirs()
        if not endpoint.secured:
            with contextlib.suppress(NoAnswer, OSError):
                dirs = parse_data_dirs(ask(self._dialer, pod.key, endpoint.port, "conf", TIMEOUT))
                if dirs.data:
                    return dirs
        try:
            reply, _ = adminserver.ask(self._dialer, self._clock, pod.key, endpoint, "configuration", TIMEOUT)
            configuration = msgspec.json.decode(reply, type=_AdminConfiguration)
        except (adminserver.Mute, msgspec.DecodeError, UnicodeDecodeError):
            return DataDirs()
        return parse_data_dirs(f"dataDir={configuration.data_dir}\ndataLogDir={configuration.data_log_dir}")
