"""The warnings about files and probes that do no harm until a member restarts or leaves."""

import asyncio
import re
from collections.abc import Sequence
from pathlib import PurePosixPath

from zktui.core.interfaces import FourLetterClient, PodExecutor, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.plan import Finding, FindingLevel
from zktui.maintenance.snapshot.certificates import compute_load_deadline
from zktui.maintenance.snapshot.cluster_snapshot import gather_by_key
from zktui.maintenance.snapshot.keystore import EXEC_TIMEOUT, GREP_ARGUMENTS_SCRIPT
from zktui.maintenance.snapshot.liveness import check_liveness
from zktui.util.text import group_names

JAAS_CODE = "jaas-changed"

_JAAS_PATTERN = r"-Djava\.security\.auth\.login\.config==?(/[^ ]+)"


async def check_server_files(
    executor: PodExecutor | None, ensemble: Ensemble, pods: Sequence[Pod], four_letter: FourLetterClient | None = None
) -> list[Finding]:
    """Return the warnings about these running pods. This takes two rounds of commands, and never raises."""
    servers = [_ServerFiles(executor, pod, ensemble.get_owner_group(pod).container) for pod in pods]
    newer, probe_findings = await asyncio.gather(
        asyncio.gather(*(server.find_newer_jaas_file() for server in servers)),
        check_liveness(executor, ensemble, pods, four_letter),
    )

    name = f"{ensemble.namespace}/{ensemble.name}"
    findings: list[Finding] = []
    if changed := {pod.name: path for pod, path in zip(pods, newer, strict=True) if path}:
        text = (
            f"{name}: the JAAS file is newer than the running server: {group_names(changed)}. "
            "A restarted member loads it, and cannot rejoin if the quorum's credentials have changed"
        )
        findings.append(Finding(FindingLevel.WARN, text, "Check that the old credentials are still in it", JAAS_CODE))
    return findings + probe_findings


async def find_changed_config_maps(
    executor: PodExecutor | None, ensemble: Ensemble, pods: Sequence[Pod]
) -> dict[str, tuple[str, ...]]:
    """Return, by pod UID, the mounted ConfigMaps that are newer than the running server. This takes one round."""
    servers = {pod.uid: _ServerFiles(executor, pod, ensemble.get_owner_group(pod).container) for pod in pods}
    return await gather_by_key({uid: server.find_newer_config_maps() for uid, server in servers.items()})


class _ServerFiles:
    """Reads one container. Only a path or a time leaves it."""

    def __init__(self, executor: PodExecutor | None, pod: Pod, container: str) -> None:
        self._executor = executor
        self._pod = pod
        self._spec = pod.spec.get_container(container)

    async def find_newer_jaas_file(self) -> str:
        arguments = await self._run("sh", "-c", GREP_ARGUMENTS_SCRIPT, "zktui", _JAAS_PATTERN)
        # JAVA_TOOL_OPTIONS sets properties without showing on the command line. The last value wins.
        tool_options = dict(self._spec.env).get("JAVA_TOOL_OPTIONS", "")
        words = tool_options.split() + arguments.split()
        paths = re.findall(_JAAS_PATTERN, " ".join(words))
        return paths[-1] if paths and await self._is_newer_than_server(paths[-1]) else ""

    async def find_newer_config_maps(self) -> tuple[str, ...]:
        """Return the names of the mounted ConfigMaps that have changed since the server started.

        The kubelet replaces a volume's `..data` only if the content changes. A subPath mount has none.
        """
        config_maps = dict(self._pod.spec.config_map_volumes)
        mounts = self._pod.spec.get_mounts(self._spec.name)
        names = {PurePosixPath("/", path): config_maps[volume] for volume, path in mounts if volume in config_maps}
        is_newer = await gather_by_key({path: self._is_newer_than_server(str(path / "..data")) for path in names})
        return tuple(sorted({name for path, name in names.items() if is_newer[path]}))

    async def _is_newer_than_server(self, path: str) -> bool:
        modified = (await self._run("stat", "-L", "-c", "%Y", path)).strip()
        loaded_by = compute_load_deadline(self._pod, self._spec)
        return modified.isdecimal() and loaded_by is not None and int(modified) > loaded_by

    async def _run(self, *command: str) -> str:
        if self._executor is None:
            return ""
        reply = await self._executor.run(self._pod.key, self._spec.name, command, timeout=EXEC_TIMEOUT)
        return reply.value.stdout if isinstance(reply, Success) else ""
