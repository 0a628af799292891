"""Reads the membership that a server was started with from its zoo.cfg, for servers that report it nowhere else.

ZooKeeper 3.4 reads that file at startup and has no dynamic configuration. It has neither `/zookeeper/config` nor server
lines in `conf` (see its Administrator's Guide).
"""

import asyncio
import time

from msgspec import Struct

from zktui.clients.zookeeper.admin.parsers import ConfigParseError, parse_config, with_own_host
from zktui.clients.zookeeper.admin.server_id import UNKNOWN_IDENTITY, ServerIdentity
from zktui.clients.zookeeper.connection.endpoints import EndpointCache, ServerStart, get_server_start
from zktui.core.discovery.client_ports import ListenPorts, parse_listen_ports
from zktui.core.interfaces import ExecResult, NoResponse, PodExecutor, Reply, Success, failure_reason
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.config_file import PRINT_CONFIG_SCRIPT, SEPARATOR_PATTERN, find_dynamic_file
from zktui.core.zookeeper.processes import (
    FIND_CONFIG_SCRIPT,
    PROCESS_FUNCTIONS,
    Process,
    filter_server_processes,
    parse_processes,
)
from zktui.core.zookeeper.timing import parse_timing
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig
from zktui.readers.containers.exec_batch import run_steps
from zktui.util.structs import replace

SOURCE = "zoo.cfg"
EXEC_TIMEOUT = 4.0
REUSE_SECONDS = 30.0
"""How long one exec serves all readers. Ports, limits, timing and voters are each looked up once, close together."""
STARTUP_WRITE_WINDOW = 30.0
"""Seconds after the container's start within which a startup script writes the file.

A later change, such as an update of a mounted ConfigMap, has not been read by the server.
"""


def _build_lookup(key: str) -> str:
    """Return a pipeline that prints the absolute path that zoo.cfg has for this key."""
    pattern = rf"^[[:space:]]*{key}{SEPARATOR_PATTERN}(\/[^[:space:]]*).*"
    keep_last = r"tr '\n' ' ' | sed -E -e 's/ $//' -e 's/.* //'"  # The container need not have tail.
    return rf"""config "$f" 2>/dev/null | sed -n -E -e 's/{pattern}/\1/p' | {keep_last}"""


_SETUP_SCRIPT = f"""{PROCESS_FUNCTIONS}
config() {{ {PRINT_CONFIG_SCRIPT}; }}
f=$({FIND_CONFIG_SCRIPT})
dynamic=$({_build_lookup("dynamicConfigFile")})
data=$({_build_lookup("dataDir")})"""
_STEPS = (
    "processes",
    'config "$f"',
    'stat -L -c %Y "$f"',
    'config "$dynamic"',
    'cat "$data/myid"',
    'stat -L -c %Y "$data/myid"',
)


class _File(Struct, frozen=True):
    content: Reply[str]
    modified: Reply[str]

    def read(self, started_at: float | None) -> Reply[str]:
        """Return the content. If `started_at` is given, fail unless the file is unchanged since the server read it."""
        if started_at is None or not isinstance(self.content, Success):
            return self.content
        if not isinstance(self.modified, Success):
            return self.modified
        if not self.modified.value.strip().isdecimal():
            return NoResponse("modification time unknown", self.modified.at)
        if int(self.modified.value) > started_at + STARTUP_WRITE_WINDOW:
            return NoResponse("modified after the server started", self.modified.at)
        return self.content


class _Server(Struct, frozen=True):
    """A server's process and its files."""

    process: Process
    config: _File
    dynamic: Reply[str]
    myid: _File

    @property
    def ports(self) -> ListenPorts | None:
        content = self.config.content
        return parse_listen_ports(content.value, self.process.command) if isinstance(content, Success) else None


class _SharedExec(Struct, frozen=True):
    task: asyncio.Task[_Server | str]
    expires_at: float


class ZooCfgReader:
    """Reads zoo.cfg in a container, without its secrets. Requires the `pods/exec` permission."""

    def __init__(self, executor: PodExecutor, endpoints: EndpointCache | None = None) -> None:
        """The `endpoints` learn the AdminServer's port from every read, because no four-letter word reports it."""
        self._executor = executor
        self._endpoints = endpoints or EndpointCache()
        self._execs: dict[ServerStart, _SharedExec] = {}

    async def read_membership(
        self, ensemble: Ensemble, pod: Pod, started_at: float | None, identity: ServerIdentity = UNKNOWN_IDENTITY
    ) -> EnsembleConfig | str:
        """Return the membership in zoo.cfg, or an error message.

        If `identity` does not determine the server's id, it is read from the `myid` file.
        """
        server = await self._read(ensemble, pod)
        if isinstance(server, str):
            return f"{SOURCE}: {server}"

        content = server.config.read(started_at)
        if not isinstance(content, Success):
            return f"{SOURCE}: {failure_reason(content)}"
        timing = parse_timing(content.value).with_defaults()
        if find_dynamic_file(content.value):
            # The server keeps the dynamic file up to date, so it is the voter list in use regardless of its age.
            content = server.dynamic
            if not isinstance(content, Success):
                return f"{SOURCE}: {failure_reason(content)}"

        try:
            config = replace(parse_config(content.value), timing=timing)
        except ConfigParseError as error:
            return f"{SOURCE}: {error}"
        if not config.servers:
            return f"{SOURCE}: no server lines"

        ids: dict[str, int] = {}
        myid = server.myid.read(started_at)
        if identity.resolve(config.servers) is None and isinstance(myid, Success) and myid.value.strip().isdecimal():
            ids[pod.uid] = int(myid.value)
        return replace(with_own_host(config, pod), source=SOURCE, server_ids=ids)

    async def read_ports(self, ensemble: Ensemble, pod: Pod) -> ListenPorts | None:
        """Return the server's ports according to zoo.cfg and the JVM options, or None if they cannot be read."""
        server = await self._read(ensemble, pod)
        return None if isinstance(server, str) else server.ports

    async def read_config_file(self, ensemble: Ensemble, pod: Pod) -> str:
        """Return the zoo.cfg that the server was started with, or "" if it cannot be read or has changed since."""
        server = await self._read(ensemble, pod)
        if isinstance(server, str):
            return ""
        content = server.config.read(pod.get_start_time(ensemble.container))
        return content.value if isinstance(content, Success) else ""

    async def find_process(self, ensemble: Ensemble, pod: Pod) -> Process | str:
        """Return the server process whose command line names a zoo.cfg, or an error message."""
        server = await self._read(ensemble, pod)
        return server if isinstance(server, str) else server.process

    async def wait_for_read(self, ensemble: Ensemble, pod: Pod) -> None:
        """Wait for an exec that is in flight. This never starts one."""
        shared = self._execs.get(get_server_start(ensemble, pod))
        if shared is not None and not shared.task.done():
            await asyncio.wait((shared.task,))

    async def _read(self, ensemble: Ensemble, pod: Pod) -> _Server | str:
        """Share an exec that is in flight or has just succeeded, or else start one."""
        now = time.monotonic()
        self._execs = {
            start: shared
            for start, shared in self._execs.items()
            if now < shared.expires_at and not _has_failed(shared.task)
        }

        start = get_server_start(ensemble, pod)
        if start not in self._execs:
            task = asyncio.create_task(self._run(ensemble, pod))
            self._execs[start] = _SharedExec(task, expires_at=now + REUSE_SECONDS)
        return await asyncio.shield(self._execs[start].task)

    async def _run(self, ensemble: Ensemble, pod: Pod) -> _Server | str:
        endpoint = self._endpoints.get(ensemble, pod)  # The container may restart during the exec.
        server = await self._inspect(ensemble, pod)
        ports = None if isinstance(server, str) else server.ports
        endpoint.record_zoo_cfg(ports.admin if ports is not None else None)
        return server

    async def _inspect(self, ensemble: Ensemble, pod: Pod) -> _Server | str:
        replies = await run_steps(
            self._executor, pod.key, ensemble.container, _STEPS, timeout=EXEC_TIMEOUT, setup=_SETUP_SCRIPT
        )
        listing, config, config_modified, dynamic, myid, myid_modified = map(_to_output, replies)
        if not isinstance(listing, Success):
            return failure_reason(listing)

        servers = filter_server_processes(parse_processes(listing.value))
        process = next((server for server in servers if server.config_file), None)
        if process is None:
            return "no ZooKeeper process with a configuration file found"
        return _Server(process, config=_File(config, config_modified), dynamic=dynamic, myid=_File(myid, myid_modified))


def _has_failed(task: asyncio.Task[_Server | str]) -> bool:
    return task.done() and (task.cancelled() or task.exception() is not None or isinstance(task.result(), str))


def _to_output(reply: Reply[ExecResult]) -> Reply[str]:
    if not isinstance(reply, Success):
        return reply
    if reply.value.exit_code != 0:
        error = reply.value.stderr.strip().rpartition("\n")[2]
        return NoResponse(error or f"the command exited with code {reply.value.exit_code}", reply.at)
    return Success(reply.value.stdout, reply.at)
