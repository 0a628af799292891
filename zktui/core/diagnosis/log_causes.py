"""Searches the end of a server's log for the reason why it does not start or does not join its ensemble."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncGenerator, Iterable
from contextlib import aclosing, suppress
from typing import TYPE_CHECKING, cast

from zktui.core.diagnosis.log_tail import read_log_tail
from zktui.core.interfaces import LogBatch, LogRange, LogSource

if TYPE_CHECKING:
    from zktui.core.kube.objects import Pod

LOG_READ_TIMEOUT = 1.5
"""The time limit in seconds for reading the end of a log."""
_TAIL_LINES = 300

_MYID_HINT = "Check whether the volume has another member's myid, for example after a restore"
_CAUSES = {
    r"No snapshot found, but there are log entries\. Something is broken": (
        "transaction logs exist without a snapshot. After an upgrade from ZooKeeper 3.4, start once with "
        "-Dzookeeper.snapshot.trust.empty=true. Otherwise the snapshots are lost: do not use that flag"
    ),
    r"Log directory has snapshot files|Snapshot directory has log files": (
        "dataDir and dataLogDir are swapped, or used to be the same directory"
    ),
    r"The current epoch, \S+ is older than the last zxid": "the currentEpoch file is older than the data",
    r"The accepted epoch, \S+ is less than the current epoch": "acceptedEpoch is less than currentEpoch",
    r"(?:My id|No QuorumServer correspoding to myid) (?P<id>\d+)": (
        f"myid {{id}} matches no server.N line. {_MYID_HINT}"
    ),
    r"BindException: (?:Cannot assign requested address|Address already in use)": (
        f"cannot bind the address in its server.N line. {_MYID_HINT}"
    ),
    r"myid file is missing": "the myid file is missing from dataDir",
    r"No space left on device": "disk is full (No space left on device)",
    r"java\.lang\.OutOfMemoryError": "out of memory (OutOfMemoryError)",
    r"(?P<error>Certificate(?:Expired|NotYetValid)Exception(?:: Not\w+: [\w :+-]{1,40})?)": "{error}",
    r"(?P<error>Received fatal alert: certificate_expired)": "{error}",
    r"(?P<error>Failed to authenticate using SASL|Authentication failed against server)": (
        'quorum authentication failed ("{error}"). Check that its JAAS file has the credentials of the running members'
    ),
}
"""The messages as ZooKeeper 3.4 to 3.9 log them, including the misspelled one."""
_CAUSE_PATTERNS = [(re.compile(pattern), template) for pattern, template in _CAUSES.items()]
_RESET_PATTERN = re.compile(
    r"Starting quorum peer|Reading configuration from|binding to port|state changed: \w+ - broadcast"
)
"""Lines before a match belong to an earlier start, or to a failure that the server has recovered from."""
_DATABASE_ERROR = "Unable to load database on disk"
_EXCEPTION_PATTERN = re.compile(r"(?:[a-z]\w*\.)+\w*(?:Exception|Error)\b.*")
_STARTED_PATTERN = re.compile(r"\b(?:LOOKING|FOLLOWING|LEADING|OBSERVING)\b")


def find_log_cause(lines: Iterable[str]) -> str:
    """Return the first known cause since the last start, or "" if there is none. Later errors follow from the first."""
    cause, is_damaged, exception = "", False, ""
    for line in lines:
        if _RESET_PATTERN.search(line):
            cause, is_damaged, exception = "", False, ""
        elif not cause:
            matches = ((pattern.search(line), template) for pattern, template in _CAUSE_PATTERNS)
            cause = next((template.format(**match.groupdict()) for match, template in matches if match), "")
            is_damaged = is_damaged or _DATABASE_ERROR in line
            if is_damaged and not exception and (match := _EXCEPTION_PATTERN.search(line)):
                exception = match[0]
    if not is_damaged:
        return cause
    return f"{_DATABASE_ERROR}: {cause or exception}" if cause or exception else _DATABASE_ERROR


async def read_logged_cause(logs: LogSource, pod: Pod, container: str) -> tuple[str, str]:
    """Return the cause, or "" if none is logged, and the name of the log that shows it.

    A container that crashes repeatedly may not have reached its error yet, so the previous container's log is read too.
    That log is ignored once the current container has finished starting, because its failure is over.
    """
    lines = await _read_current(logs, pod, container)
    cause = find_log_cause(lines)
    has_started = pod.get_start_time(container) is not None and (pod.ready or any(map(_STARTED_PATTERN.search, lines)))
    if cause or has_started or not (pod.restarts or pod.reason == "CrashLoopBackOff"):
        return cause, "container log"
    return find_log_cause(await _read_previous(logs, pod, container)), "previous container log"


async def _read_previous(logs: LogSource, pod: Pod, container: str) -> list[str]:
    lines: list[str] = []
    stream = cast("AsyncGenerator[LogBatch]", logs.read(pod.key, container, LogRange(tail=_TAIL_LINES, previous=True)))
    with suppress(TimeoutError):
        async with asyncio.timeout(LOG_READ_TIMEOUT), aclosing(stream):
            async for batch in stream:
                lines += [line.text for line in batch.lines if not line.marker]
    return lines


async def _read_current(logs: LogSource, pod: Pod, container: str) -> list[str]:
    batches = await read_log_tail(logs, pod.key, container, _TAIL_LINES, LOG_READ_TIMEOUT)
    return [line.text for batch in batches for line in batch.lines if not line.marker]
