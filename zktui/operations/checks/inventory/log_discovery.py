"""Find out how a server logs.

If no logging configuration is beside zoo.cfg, the class path is searched. The last resort is the tail of the log.
"""

import asyncio
from collections.abc import AsyncGenerator, Mapping, Sequence

from zktui.core.interfaces import LogSource
from zktui.core.kube.objects import Pod
from zktui.operations.checks.inventory.hbase import HBASE_SITE_FILE
from zktui.operations.checks.inventory.member_paths import MemberPaths
from zktui.operations.checks.inventory.model import CommandResults, ContainerInspection, Lookup
from zktui.util.structs import replace

LOG_CONFIG_FILES = ("logback.xml", "log4j.properties")
LOG4J2_CONFIG_FILES = ("log4j2.xml", "log4j2.properties")
"""The files that HBase ships, and ZooKeeper's own releases never do."""
TAIL_LINES = 300
TAIL_TIMEOUT = 1.0
"""The seconds to wait for the tail of a log."""


def build_log_config_commands(paths: MemberPaths) -> dict[str, tuple[str, ...]]:
    """Return commands that read the logging configuration that the process names, and those beside zoo.cfg."""
    files: dict[str, str] = {name: f"{paths.config_dir}/{name}" for name in LOG_CONFIG_FILES if paths.config_dir}
    if paths.config_file.endswith(HBASE_SITE_FILE):
        files.update({name: f"{paths.config_dir}/{name}" for name in LOG4J2_CONFIG_FILES})

    for name in LOG_CONFIG_FILES:
        extension = name.rpartition(".")[2]
        if paths.log_config_file.endswith(extension):
            files[name] = paths.log_config_file
    return {name: ("cat", path) for name, path in files.items()}


def build_class_path_commands(inspection: ContainerInspection) -> dict[str, tuple[str, ...]]:
    """Return commands that read logging configurations from the class path, or none if they cannot be needed.

    The keys have the form "NAME INDEX", in class path order.
    """
    if not lacks_log_config(inspection):
        return {}
    directories = [path for path in inspection.paths.class_path_dirs if path != inspection.paths.config_dir]
    return {
        f"{name} {index}": ("cat", f"{directory}/{name}")
        for index, directory in enumerate(directories)
        for name in (*LOG_CONFIG_FILES, *LOG4J2_CONFIG_FILES)
    }


def lacks_log_config(inspection: ContainerInspection) -> bool:
    return all(inspection.get_output(name).value is None for name in (*LOG_CONFIG_FILES, *LOG4J2_CONFIG_FILES))


def with_class_path_config(inspection: ContainerInspection, results: CommandResults) -> ContainerInspection:
    """Return the inspection with the first file found on the class path in place of the missing one beside zoo.cfg."""
    class_path = ContainerInspection(results)
    for name, result in results.items():
        output = class_path.get_output(name)
        if output.value is not None or output.unanswered:
            file_name = name.partition(" ")[0]
            return replace(inspection, commands={**inspection.commands, file_name: result})
    return inspection


async def read_log_tails(
    logs: LogSource, containers: Sequence[tuple[Pod, str]]
) -> Mapping[str, Lookup[tuple[str, ...]]]:
    """Return the last lines of each container's log, by pod name."""
    tails = await asyncio.gather(*(_read_log_tail(logs, pod, container) for pod, container in containers))
    return {pod.name: lines for (pod, _), lines in zip(containers, tails, strict=True)}


async def _read_log_tail(logs: LogSource, pod: Pod, container: str) -> Lookup[tuple[str, ...]]:
    lines: list[str] = []
    end_reason = ""
    stream = logs.follow(pod.key, container, tail=TAIL_LINES)
    try:
        async with asyncio.timeout(TAIL_TIMEOUT):
            while len(lines) < TAIL_LINES and not end_reason:
                batch = await anext(stream)
                lines += [line.text for line in batch.lines]
                end_reason = batch.end_reason
    except TimeoutError, StopAsyncIteration:
        pass  # A followed log never ends by itself.
    finally:
        if isinstance(stream, AsyncGenerator):
            await stream.aclose()

    if lines:
        return Lookup(tuple(lines), reason="")
    reason = end_reason or f"no output in {TAIL_TIMEOUT:g}s"
    return Lookup(None, f"cannot read the log: {reason}")
