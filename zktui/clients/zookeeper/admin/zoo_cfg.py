"""The membership that a server was started with, from its zoo.cfg: for servers that tell it otherwise to nobody.

ZooKeeper 3.4 reads that file when it starts, has no dynamic configuration, and answers neither `/zookeeper/config` nor
a `conf` with server lines (its Administrator's Guide).
"""

from __future__ import annotations

import re

from msgspec.structs import replace

from zktui.clients.zookeeper.admin.parsers import Unreadable, named, parse_config
from zktui.clients.zookeeper.admin.server_id import UNTOLD, Identity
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
TIMEOUT = 4.0
"""Seconds for each command in a container."""
WRITTEN_LATE = 30.0
"""Seconds after its container's start within which a start script writes the file. Later it was changed, as a mounted
ConfigMap is, and the server has not read it."""

_DATA = re.compile(r"^\s*dataDir\s*=\s*(?P<path>/\S+)\s*$", re.MULTILINE)
_DYNAMIC = re.compile(r"^\s*dynamicConfigFile\s*=\s*(?P<path>/\S+)\s*$", re.MULTILINE)


class WrittenMembership:
    """Reads zoo.cfg in a container, which takes `pods/exec`."""

    def __init__(self, executor: PodExecutor) -> None:
        self._executor = executor

    async def read(
        self, ensemble: Ensemble, pod: Pod, started: float | None, who: Identity = UNTOLD
    ) -> EnsembleConfig | str:
        """Or why not. With the server's id from its file `myid`, where `who` does not tell it."""
        server = await self.server(ensemble, pod)
        if isinstance(server, str):
            return f"{SOURCE}: {server}"
        text = await self._text(ensemble, pod, server.resolve_path(server.config_file), started)
        data = _DATA.search(text.value) if isinstance(text, Success) else None
        timing = parse_timing(text.value).with_defaults() if isinstance(text, Success) else None
        if isinstance(text, Success) and (dynamic := _DYNAMIC.search(text.value)) is not None:
            # The server keeps this one up to date itself: it is what it counts by, whenever it was written.
            text = await self._text(ensemble, pod, dynamic["path"], None)
        if not isinstance(text, Success):
            return f"{SOURCE}: {failure_reason(text)}"
        try:
            config = replace(parse_config(text.value), timing=timing)
        except Unreadable as error:
            return f"{SOURCE}: {error}"
        if not config.servers:
            return f"{SOURCE}: it has no server lines"
        ids: dict[str, int] = {}
        if who.among(config.servers) is None and data is not None:
            myid = await self._text(ensemble, pod, f"{data['path']}/myid", started)
            if isinstance(myid, Success) and myid.value.strip().isdecimal():
                ids[pod.uid] = int(myid.value)
        return replace(named(config, pod), source=SOURCE, server_ids=ids)

    async def ports(self, ensemble: Ensemble, pod: Pod) -> ListenPorts | None:
        """Where its server listens, by zoo.cfg and the JVM's options. None where that can't be read."""
        server = await self.server(ensemble, pod)
        if isinstance(server, str):
            return None
        text = await self._run(ensemble, pod, "cat", server.resolve_path(server.config_file))
        return parse_listen_ports(f"{text.value}\n{server.command}") if isinstance(text, Success) else None

    async def read_config_file(self, ensemble: Ensemble, pod: Pod) -> str:
        """Return the zoo.cfg that the server was started with, or "" if it cannot be read or has changed since."""
        server = await self.server(ensemble, pod)
        if isinstance(server, str):
            return ""
        text = await self._text(
            ensemble, pod, server.resolve_path(server.config_file), pod.get_start_time(ensemble.container)
        )
        return text.value if isinstance(text, Success) else ""

    async def server(self, ensemble: Ensemble, pod: Pod) -> Process | str:
        """The process that names its zoo.cfg; or why there is none."""
        listed = await self._run(ensemble, pod, *PS_COMMAND)
        if not isinstance(listed, Success) and not _forbidden(listed):
            listed = await self._run(ensemble, pod, *PROC_LISTING_COMMAND)
        if not isinstance(listed, Success):
            return failure_reason(listed)
        server = next(
            (each for each in filter_server_processes(parse_processes(listed.value)) if each.config_file), None
        )
        return server or "no server among its processes names one"

    async def _text(self, ensemble: Ensemble, pod: Pod, path: str, started: float | None) -> Reply[str]:
        """The file, if it is the one that the server has read."""
        if started is not None:
            changed = await self._run(ensemble, pod, "stat", "-L", "-c", "%Y", path)
            if not isinstance(changed, Success):
                return changed
            if not changed.value.strip().isdecimal():
                return NoResponse("when it was written is not known", changed.at)
            if int(changed.value) > started + WRITTEN_LATE:
                return NoResponse("it was changed after the server had read it", changed.at)
        return await self._run(ensemble, pod, "cat", path)

    async def _run(self, ensemble: Ensemble, pod: Pod, *command: str) -> Reply[str]:
        ran = await self._executor.run(pod.key, ensemble.container, command, timeout=TIMEOUT)
        if not isinstance(ran, Success):
            return ran
        if ran.value.exit_code != 0:
            return NoResponse(ran.value.stderr.strip() or f"{command[0]} ended with {ran.value.exit_code}", ran.at)
        return Success(ran.value.stdout, ran.at)


def _forbidden(reply: Reply[str]) -> bool:
    return isinstance(reply, Rejection) and reply.is_forbidden
