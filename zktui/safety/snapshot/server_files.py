"""Reads when the files were last changed that a server loads only at its start."""

import asyncio
import enum
import re
from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath

from msgspec import Struct

from zktui.core.interfaces import PodExecutor, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.snapshot.certificates import compute_load_deadline
from zktui.safety.snapshot.cluster_snapshot import gather_by_key
from zktui.safety.snapshot.keystore import EXEC_TIMEOUT, GREP_ARGUMENTS_SCRIPT

_JAAS_PATTERN = r"-Djava\.security\.auth\.login\.config==?(/[^ ]+)"


class FileKind(enum.Enum):
    CONFIG_MAP = enum.auto()
    JAAS = enum.auto()


class ServerFile(Struct, frozen=True):
    """A ConfigMap's volume or a JAAS file, as one member has it. Its times are on the clock of the member's node."""

    kind: FileKind
    name: str
    """The ConfigMap's name, or the file's path."""
    modified_at: float
    server_started_at: float
    is_newer: bool
    """Whether it was changed after the server had read it."""


ServerFiles = Mapping[str, tuple[ServerFile, ...]]
"""By pod UID, the files whose time could be read."""


async def read_server_files(executor: PodExecutor | None, ensemble: Ensemble, pods: Sequence[Pod]) -> ServerFiles:
    """Return the files of these running pods. This takes two rounds of commands, and never raises."""
    if executor is None:
        return {}
    readers = {pod.uid: _FileReader(executor, pod, ensemble.get_owner_group(pod).container) for pod in pods}
    return await gather_by_key({uid: reader.read() for uid, reader in readers.items()})


class _FileReader:
    """Reads one container. Only a path or a time leaves it."""

    def __init__(self, executor: PodExecutor, pod: Pod, container: str) -> None:
        self._executor = executor
        self._pod = pod
        self._spec = pod.spec.get_container(container)

    async def read(self) -> tuple[ServerFile, ...]:
        """The kubelet replaces a volume's `..data` only if the content changes. A subPath mount has none."""
        config_maps = dict(self._pod.spec.config_map_volumes)
        reads = [
            self._read_file(FileKind.CONFIG_MAP, config_maps[volume], str(PurePosixPath("/", path, "..data")))
            for volume, path in self._pod.spec.get_mounts(self._spec.name)
            if volume in config_maps
        ]
        files = await asyncio.gather(*reads, self._read_jaas_file())
        return tuple(file for file in files if file is not None)

    async def _read_jaas_file(self) -> ServerFile | None:
        arguments = await self._run("sh", "-c", GREP_ARGUMENTS_SCRIPT, "zktui", _JAAS_PATTERN)
        # JAVA_TOOL_OPTIONS sets properties without showing on the command line. The last value wins.
        tool_options = dict(self._spec.env).get("JAVA_TOOL_OPTIONS", "")
        words = tool_options.split() + arguments.split()
        paths = re.findall(_JAAS_PATTERN, " ".join(words))
        if not paths:
            return None
        return await self._read_file(FileKind.JAAS, paths[-1], paths[-1])

    async def _read_file(self, kind: FileKind, name: str, path: str) -> ServerFile | None:
        modified = (await self._run("stat", "-L", "-c", "%Y", path)).strip()
        started_at = self._pod.get_start_time(self._spec.name)
        loaded_by = compute_load_deadline(self._pod, self._spec)
        if not modified.isdecimal() or started_at is None or loaded_by is None:
            return None
        modified_at = int(modified)
        return ServerFile(kind, name, modified_at, server_started_at=started_at, is_newer=modified_at > loaded_by)

    async def _run(self, *command: str) -> str:
        reply = await self._executor.run(self._pod.key, self._spec.name, command, timeout=EXEC_TIMEOUT)
        return reply.value.stdout if isinstance(reply, Success) else ""
