"""Reads the membership that a server was started with from its zoo.cfg, for servers that report it nowhere else.

ZooKeeper 3.4 reads that file at startup and has no dynamic configuration. It has neither `/zookeeper/config` nor server
lines in `conf` (see its Administrator's Guide).
"""

from __future__ import annotations

import re

from msgspec.structs import replace

from zktui.clients.zookeeper.admin.parsers import ConfigParseError, parse_config, with_own_host
from zktui.clients.zookeeper.admin.server_id import UNKNOWN_IDENTITY, ServerIdentity
from zktui.core.discovery.client_ports import ListenPorts, parse_listen_ports
from zktui.core.interfaces import NoResponse, PodExecutor, Rejection, Reply, Success, failure_reason
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.processes import (
    PROC_LISTING_COMMAND,
    PS_COMMAND,
    Process,
    filter_server_processes,
    parse_processes,
)
from zktui.core.zookeeper.timing import parse_timing
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig

SOURCE = "zoo.cfg"
EXEC_TIMEOUT = 4.0
"""Seconds for each command in a container."""
STARTUP_WRITE_WINDOW = 30.0
"""Seconds after the container's start within which a startup script writes the file.

A later change, such as an update of a mounted ConfigMap, has not been read by the server.
"""

_DATA_DIR_PATTERN = re.compile(r"^\s*dataDir\s*=\s*(?P<path>/\S+)\s*$", re.MULTILINE)
_DYNAMIC_FILE_PATTERN = re.compile(r"^\s*dynamicConfigFile\s*=\s*(?P<path>/\S+)\s*$", re.MULTILINE)


class ZooCfgReader:
    """Reads zoo.cfg in a container. Requires the `pods/exec` permission."""

    def __init__(self, executor: PodExecutor) -> None:
        self._executor = executor

    async def read_membership(
        self, ensemble: Ensemble, pod: Pod, started_at: float | None, identity: ServerIdentity = UNKNOWN_IDENTITY
    ) -> EnsembleConfig | str:
        """Return the membership in zoo.cfg, or an error message.

        If `identity` does not determine the server's id, it is read from the `myid` file.
        """
        server = await self.find_process(ensemble, pod)
        if isinstance(server, str):
            return f"{SOURCE}: {server}"
        content = await self._read_file(ensemble, pod, server.resolve_path(server.config_file), started_at)
        data_dir = _DATA_DIR_PATTERN.search(content.value) if isinstance(content, Success) else None
        timing = parse_timing(content.value).with_defaults() if isinstance(content, Success) else None
        if isinstance(content, Success) and (dynamic := _DYNAMIC_FILE_PATTERN.search(content.value)) is not None:
            # The server keeps the dynamic file up to date, so it is the voter list in use regardless of its age.
            content = await self._read_file(ensemble, pod, dynamic["path"], None)
        if not isinstance(content, Success):
            return f"{SOURCE}: {failure_reason(content)}"
        try:
            config = replace(parse_config(content.value), timing=timing)
        except ConfigParseError as error:
            return f"{SOURCE}: {error}"
        if not config.servers:
            return f"{SOURCE}: no server lines"
        ids: dict[str, int] = {}
        if identity.resolve(config.servers) is None and data_dir is not None:
            myid = await self._read_file(ensemble, pod, f"{data_dir['path']}/myid", started_at)
            if isinstance(myid, Success) and myid.value.strip().isdecimal():
                ids[pod.uid] = int(myid.value)
        return replace(with_own_host(config, pod), source=SOURCE, server_ids=ids)

    async def read_ports(self, ensemble: Ensemble, pod: Pod) -> ListenPorts | None:
        """Return the server's ports according to zoo.cfg and the JVM options, or None if they cannot be read."""
        server = await self.find_process(ensemble, pod)
        if isinstance(server, str):
            return None
        content = await self._run(ensemble, pod, "cat", server.resolve_path(server.config_file))
        return parse_listen_ports(f"{content.value}\n{server.command}") if isinstance(content, Success) else None

    async def read_config_file(self, ensemble: Ensemble, pod: Pod) -> str:
        """Return the zoo.cfg that the server was started with, or "" if it cannot be read or has changed since."""
        server = await self.find_process(ensemble, pod)
        if isinstance(server, str):
            return ""
        path = server.resolve_path(server.config_file)
        content = await self._read_file(ensemble, pod, path, pod.get_start_time(ensemble.container))
        return content.value if isinstance(content, Success) else ""

    async def find_process(self, ensemble: Ensemble, pod: Pod) -> Process | str:
        """Return the server process whose command line names a zoo.cfg, or an error message."""
        listing = await self._run(ensemble, pod, *PS_COMMAND)
        if not isinstance(listing, Success) and not _is_forbidden(listing):
            listing = await self._run(ensemble, pod, *PROC_LISTING_COMMAND)
        if not isinstance(listing, Success):
            return failure_reason(listing)
        servers = filter_server_processes(parse_processes(listing.value))
        server = next((process for process in servers if process.config_file), None)
        return server or "no ZooKeeper process with a configuration file found"

    async def _read_file(self, ensemble: Ensemble, pod: Pod, path: str, started_at: float | None) -> Reply[str]:
        """Read a file. If `started_at` is given, fail unless the file is unchanged since the server read it."""
        if started_at is not None:
            mtime = await self._run(ensemble, pod, "stat", "-L", "-c", "%Y", path)
            if not isinstance(mtime, Success):
                return mtime
            if not mtime.value.strip().isdecimal():
                return NoResponse("modification time unknown", mtime.at)
            if int(mtime.value) > started_at + STARTUP_WRITE_WINDOW:
                return NoResponse("modified after the server started", mtime.at)
        return await self._run(ensemble, pod, "cat", path)

    async def _run(self, ensemble: Ensemble, pod: Pod, *command: str) -> Reply[str]:
        reply = await self._executor.run(pod.key, ensemble.container, command, timeout=EXEC_TIMEOUT)
        if not isinstance(reply, Success):
            return reply
        if reply.value.exit_code != 0:
            error = reply.value.stderr.strip() or f"{command[0]} exited with code {reply.value.exit_code}"
            return NoResponse(error, reply.at)
        return Success(reply.value.stdout, reply.at)


def _is_forbidden(reply: Reply[str]) -> bool:
    return isinstance(reply, Rejection) and reply.is_forbidden
