"""Why a server does not serve, where the end of its log names a cause that its data or its identity is to blame for."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from msgspec.structs import replace

from zktui.core.logend import read_end
from zktui.core.ports import LogSource
from zktui.core.zookeeper import Ensemble, Member, Mode

if TYPE_CHECKING:
    from zktui.core.kube import Pod

SOURCE = "its log"
PATIENCE = 1.5
"""Seconds for a log's end."""
_TAIL = 300
MOST = 9
"""Logs that are read at once."""

_MYID = "is the myid on its volume another member's, as after a restore?"
_CAUSES = {
    r"No snapshot found, but there are log entries\. Something is broken": (
        "its data has transactions and no snapshot. ZooKeeper 3.4 left it so: then start it once with "
        "-Dzookeeper.snapshot.trust.empty=true. Else snapshots are lost: it must not start so"
    ),
    r"Log directory has snapshot files|Snapshot directory has log files": (
        "dataDir and dataLogDir are exchanged, or were one before"
    ),
    r"The current epoch, \S+ is older than the last zxid": "its file currentEpoch is older than its data",
    r"The accepted epoch, \S+ is less than the current epoch": "its files acceptedEpoch and currentEpoch contradict",
    r"(?:My id|No QuorumServer correspoding to myid) (?P<id>\d+)": (
        f"no server line names server {{id}}, as which it starts: {_MYID}"
    ),
    r"BindException: (?:Cannot assign requested address|Address already in use)": (
        f"the address in its own server line is not its pod's: {_MYID}"
    ),
    r"myid file is missing": "its data folder has no myid",
    r"No space left on device": "its disk is full",
    r"java\.lang\.OutOfMemoryError": "it ran out of memory",
}
"""As ZooKeeper 3.4 to 3.9 log them, the misspelt one too."""
_KNOWN = [(re.compile(pattern), words) for pattern, words in _CAUSES.items()]
_BEGINS = re.compile(r"Starting quorum peer|Reading configuration from|binding to port")
"""What is before that belongs to an earlier start."""


def cause_in(lines: Iterable[str]) -> str:
    """The cause that was named first since the last start: what follows follows from it. Empty where none is known."""
    found = ""
    for line in lines:
        if _BEGINS.search(line):
            found = ""
        elif not found:
            told = ((known.search(line), words) for known, words in _KNOWN)
            found = next((words.format(**match.groupdict()) for match, words in told if match is not None), "")
    return found


async def with_causes(logs: LogSource, ensemble: Ensemble, members: Sequence[Member]) -> tuple[Member, ...]:
    """Those that run and do not serve with a note of the cause, where their logs name one."""
    out = [m.pod for m in members if m.pod.phase == "Running" and m.role in (Mode.SILENT, Mode.LOOKING)][:MOST]
    read = await asyncio.gather(*(_last(logs, pod, ensemble.crew_of(pod).container) for pod in out))
    found = {pod.uid: cause for pod, lines in zip(out, read, strict=True) if (cause := cause_in(lines))}
    return tuple(_noted(member, found[member.pod.uid]) if member.pod.uid in found else member for member in members)


def _noted(member: Member, cause: str) -> Member:
    return replace(member, report=replace(member.report, note=cause, source=SOURCE))


async def _last(logs: LogSource, pod: Pod, container: str) -> list[str]:
    batches = await read_end(logs, pod.key, container, _TAIL, PATIENCE)
    return [line.text for batch in batches for line in batch.lines if not line.marker]
