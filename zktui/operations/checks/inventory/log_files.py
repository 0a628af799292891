"""What a server logs, where no file of its logging is beside its configuration: the folders of its class path may have
one, and else its last lines show what it prints.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Mapping, Sequence

from msgspec.structs import replace

from zktui.core.interfaces import LogSource
from zktui.core.kube.objects import Pod
from zktui.operations.checks.inventory.hbase import SITE
from zktui.operations.checks.inventory.member_paths import Places
from zktui.operations.checks.inventory.model import Commands, Inside, Known

FILES = ("logback.xml", "log4j.properties")
LATER = ("log4j2.xml", "log4j2.properties")
"""What ZooKeeper's own releases never have, and HBase's do."""
TAIL = 300
"""Lines."""
WAIT = 1.0
"""Seconds for them."""


def logging_files(where: Places) -> dict[str, tuple[str, ...]]:
    """The one that the process names, and those beside its configuration."""
    found: dict[str, str] = {name: f"{where.config_folder}/{name}" for name in FILES if where.config_folder}
    if where.config_file.endswith(SITE):
        found.update({name: f"{where.config_folder}/{name}" for name in LATER})
    found.update({name: where.logging for name in FILES if where.logging.endswith(name.rpartition(".")[2])})
    return {name: ("cat", path) for name, path in found.items()}


def elsewhere(inside: Inside) -> dict[str, tuple[str, ...]]:
    """By "NAME NUMBER" in the order of the class path; nothing where a file is known."""
    if has_file(inside):
        return {}
    folders = [folder for folder in inside.places.classes if folder != inside.places.config_folder]
    return {f"{name} {n}": ("cat", f"{folder}/{name}") for n, folder in enumerate(folders) for name in (*FILES, *LATER)}


def has_file(inside: Inside) -> bool:
    return any(inside.output(name).value is not None for name in (*FILES, *LATER))


def with_found(inside: Inside, found: Commands) -> Inside:
    """The first file that was found elsewhere takes the place of the one that is not beside the configuration."""
    ran = Inside(found)
    name = next((name for name in found if ran.output(name).value is not None), "")
    return replace(inside, commands={**inside.commands, name.partition(" ")[0]: found[name]}) if name else inside


async def printed(logs: LogSource, wanted: Sequence[tuple[Pod, str]]) -> Mapping[str, Known[tuple[str, ...]]]:
    """By pod name, the last lines of this container's log."""
    found = await asyncio.gather(*(_last(logs, pod, container) for pod, container in wanted))
    return {pod.name: lines for (pod, _), lines in zip(wanted, found, strict=True)}


async def _last(logs: LogSource, pod: Pod, container: str) -> Known[tuple[str, ...]]:
    lines: list[str] = []
    ended = ""
    following = logs.follow(pod.key, container, tail=TAIL)
    try:
        async with asyncio.timeout(WAIT):
            while len(lines) < TAIL and not ended:
                batch = await anext(following)
                lines += [line.text for line in batch.lines]
                ended = batch.end_reason
    except (TimeoutError, StopAsyncIteration):
        pass  # a log that is followed has no end
    finally:
        if isinstance(following, AsyncGenerator):
            await following.aclose()
    return Known(None, f"its log: {ended}") if ended and not lines else Known(tuple(lines), "")
