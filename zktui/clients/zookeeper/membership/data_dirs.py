"""Looks up a server's dataDir and dataLogDir (by `conf`, the AdminServer or its zoo.cfg), and inspects them."""

import contextlib
import math
from functools import partial

import msgspec

from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.four_letter import NoReplyError, send_word
from zktui.clients.zookeeper.admin.zoo_cfg import ZooCfgReader
from zktui.clients.zookeeper.connection.endpoints import Endpoint, EndpointCache, ServerStart, get_server_start
from zktui.core.discovery.data_volumes import parse_data_dirs, resolve_data_dirs
from zktui.core.interfaces import Clock, Dialer, PodExecutor
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import DataDirs, Ensemble, MemberStorage
from zktui.readers.containers.exec_batch import BatchingExecutor
from zktui.readers.containers.storage import read_storage
from zktui.util.concurrency import DaemonThreadPool

REQUEST_TIMEOUT = 2.0
"""Seconds for each request to the server."""
RETRY_INTERVAL = 60.0
"""Seconds before a failed lookup is repeated."""


class _AdminConfiguration(msgspec.Struct):
    data_dir: str
    data_log_dir: str


_CONFIGURATION_DECODER = msgspec.json.Decoder(_AdminConfiguration)
"""A decoder that is built on import, because msgspec can crash if two threads build the same one."""


class _CachedDirs(msgspec.Struct, frozen=True):
    start: ServerStart
    dirs: DataDirs
    expires_at: float


class DataDirReader:
    """Caches the result for each start of a server, because the directories cannot change while it runs."""

    def __init__(
        self,
        dialer: Dialer,
        clock: Clock,
        threads: DaemonThreadPool,
        endpoints: EndpointCache,
        zoo_cfg: ZooCfgReader | None,
        executor: PodExecutor | None,
    ) -> None:
        self._dialer = dialer
        self._clock = clock
        self._threads = threads
        self._endpoints = endpoints
        self._zoo_cfg = zoo_cfg
        self._executor = BatchingExecutor(executor) if executor is not None else None
        self._cache: dict[tuple[str, str], _CachedDirs] = {}
        """The last result, by the pod's namespace and name."""

    async def read(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        """Return the server's directories. They are empty if no source reports them."""
        start = get_server_start(ensemble, pod)
        cached = self._cache.get((pod.namespace, pod.name))
        if cached is not None and cached.start == start and self._clock.now() < cached.expires_at:
            return cached.dirs

        dirs = await self._threads.run(partial(self._query_server, pod, self._endpoints.get(ensemble, pod)))
        if not dirs.data and self._zoo_cfg is not None:
            dirs = parse_data_dirs(await self._zoo_cfg.read_config_file(ensemble, pod))
        expires_at = math.inf if dirs.data else self._clock.now() + RETRY_INTERVAL
        self._cache[pod.namespace, pod.name] = _CachedDirs(start, dirs, expires_at)
        return dirs

    async def read_storage(self, ensemble: Ensemble, pod: Pod, reported: DataDirs) -> MemberStorage:
        """Inspect the reported directories, or else those that the pod's spec implies. The result is not cached."""
        if self._executor is None:
            return MemberStorage(self._clock.now(), error="this session runs no commands in containers")
        dirs = resolve_data_dirs(pod, ensemble.container, reported)
        return await read_storage(self._executor, pod, ensemble.container, dirs, self._clock.now())

    def _query_server(self, pod: Pod, endpoint: Endpoint) -> DataDirs:
        if endpoint.foreign_reason:
            return DataDirs()
        if not endpoint.tls_only:
            with contextlib.suppress(NoReplyError, OSError):
                dirs = parse_data_dirs(send_word(self._dialer, pod.key, endpoint.port, "conf", REQUEST_TIMEOUT))
                if dirs.data:
                    return dirs

        try:
            reply, _ = adminserver.query(self._dialer, self._clock, pod.key, endpoint, "configuration", REQUEST_TIMEOUT)
            configuration = _CONFIGURATION_DECODER.decode(reply)
        except adminserver.AdminServerError, msgspec.DecodeError, UnicodeDecodeError, RecursionError:
            return DataDirs()
        return parse_data_dirs(f"dataDir={configuration.data_dir}\ndataLogDir={configuration.data_log_dir}")
