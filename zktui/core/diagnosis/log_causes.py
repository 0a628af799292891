"""Find in the end of a server's log why it does not start or does not join its ensemble."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncGenerator, Iterable
from contextlib import aclosing, suppress
from typing import TYPE_CHECKING, cast

from zktui.core.diagnosis.log_tail import read_end
from zktui.core.interfaces import LogBatch, LogSource, Past

if TYPE_CHECKING:
    from zktui.core.kube.objects import Pod

PATIENCE = 1.5
"""Seconds for a log's end."""
_TAIL = 300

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
    r"(?P<error>Certificate(?:Expired|NotYetValid)Exception(?:: Not\w+: [\w :+-]{1,40})?)": "{error}",
    r"(?P<error>Received fatal alert: certificate_expired)": "{error}",
}
"""As ZooKeeper 3.4 to 3.9 log them, the misspelt one too."""
_KNOWN = [(re.compile(pattern), words) for pattern, words in _CAUSES.items()]
_BEGINS = re.compile(r"Starting quorum peer|Reading configuration from|binding to port|state changed: \w+ - broadcast")
"""What is before that belongs to an earlier start, or to a failure that the server has recovered from."""
_DATABASE = "Unable to load database on disk"
_EXCEPTION = re.compile(r"(?:[a-z]\w*\.)+\w*(?:Exception|Error)\b.*")
_STARTED = re.compile(r"\b(?:LOOKING|FOLLOWING|LEADING|OBSERVING)\b")


def cause_in(lines: Iterable[str]) -> str:
    """The cause that was named first since the last start: what follows follows from it. Empty where none is known."""
    cause, is_damaged, exception = "", False, ""
    for line in lines:
        if _BEGINS.search(line):
            cause, is_damaged, exception = "", False, ""
        elif not cause:
            matches = ((pattern.search(line), template) for pattern, template in _KNOWN)
            cause = next((template.format(**match.groupdict()) for match, template in matches if match), "")
            is_damaged = is_damaged or _DATABASE in line
            if is_damaged and not exception and (match := _EXCEPTION.search(line)):
                exception = match[0]
    if not is_damaged:
        return cause
    return f"{_DATABASE}: {cause or exception}" if cause or exception else _DATABASE


async def read_logged_cause(logs: LogSource, pod: Pod, container: str) -> tuple[str, str]:
    """Return the cause, or "" if none is logged, and the name of the log that shows it.

    A container that crashes repeatedly may not have reached its error yet, so the previous container's log is read too.
    That log is ignored once the current container has finished starting, because its failure is over.
    """
    lines = await _last(logs, pod, container)
    cause = cause_in(lines)
    has_started = pod.started(container) is not None and (pod.ready or any(map(_STARTED.search, lines)))
    if cause or has_started or not (pod.restarts or pod.reason == "CrashLoopBackOff"):
        return cause, "its log"
    return cause_in(await _read_previous(logs, pod, container)), "its previous container's log"


async def _read_previous(logs: LogSource, pod: Pod, container: str) -> list[str]:
    lines: list[str] = []
    stream = cast("AsyncGenerator[LogBatch]", logs.read(pod.key, container, Past(tail=_TAIL, previous=True)))
    with suppress(TimeoutError):
        async with asyncio.timeout(PATIENCE), aclosing(stream):
            async for batch in stream:
                lines += [line.text for line in batch.lines if not line.marker]
    return lines


async def _last(logs: LogSource, pod: Pod, container: str) -> list[str]:
    batches = await read_end(logs, pod.key, container, _TAIL, PATIENCE)
    return [line.text for batch in batches for line in batch.lines if not line.marker]
