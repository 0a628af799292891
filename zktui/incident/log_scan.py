"""Reads one member's previous and current log for the incident timeline."""

import asyncio
from collections.abc import Sequence
from contextlib import aclosing, suppress
from itertools import dropwhile

from zktui.core.interfaces import LogRange, LogSource
from zktui.core.kube.objects import Pod
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import is_server_info
from zktui.incident.from_logs import IncidentScanner
from zktui.incident.model import EventKind, IncidentEvent
from zktui.incident.signatures import SNAP_TEXT
from zktui.logs.history import LogHistoryReader
from zktui.logs.sort_keys import stamp_sort_key
from zktui.logs.timestamps import format_log_stamp
from zktui.readers.failures.log_tail import read_last_lines
from zktui.util.structs import replace
from zktui.util.text import parse_timestamp

CHUNK_LINES = 1_000
"""The number of lines that are scanned before yielding to the event loop, which a screen may be waiting for."""
LEVEL_TAIL_LINES = 200
LEVEL_TIMEOUT = 2.0
"""The time limit in seconds for reading the end of a log to learn its level."""
SYNC_SECONDS = 120.0
SYNC_BURST_SECONDS = 30.0
"""A healthy follower logs digest mismatches for up to this long, within `SYNC_SECONDS` of a SNAP sync's start."""
NO_PREVIOUS_LOG_TEXT = "previous terminated container"
"""Part of the kubelet's error message for a container that has never been restarted."""


class LogScan:
    """Scans the logs of one container. Its attributes hold the results once `run` has returned."""

    def __init__(self, logs: LogSource, pod: Pod, container: str) -> None:
        self.pod = pod
        self.scanner = IncidentScanner()
        self.missing: list[str] = []
        self.denied = False
        self.is_quiet = False
        """Whether the server runs, and has logged nothing at the level INFO."""
        self._logs = logs
        self._container = container
        self._has_info = False
        self._first_key = ""
        """The sort key of the period's start. Earlier lines are only searched for a SNAP sync."""
        self._sync_times: list[float] = []

    def list_events(self) -> list[IncidentEvent]:
        events = [event for event in self.scanner.list_events() if not self._is_effect_of_sync(event)]
        return list(map(_mark_quiet, events)) if self.is_quiet else events

    def _is_effect_of_sync(self, event: IncidentEvent) -> bool:
        if event.kind is not EventKind.DIGEST_MISMATCH or event.until - event.timestamp > SYNC_BURST_SECONDS:
            return False
        times = list(self._sync_times)
        started_at = self.pod.get_start_time(self._container)
        if not self._has_info and started_at is not None:  # Such a log does not show the sync that follows a start.
            times.append(started_at)
        return any(time <= event.timestamp and event.until <= time + SYNC_SECONDS for time in times)

    async def run(self, since: float) -> None:
        self._first_key = stamp_sort_key(format_log_stamp(since))
        log_range = LogRange(since=format_log_stamp(since - SYNC_SECONDS))
        containers = [(self.pod, self._container)]
        previous = LogHistoryReader(self._logs)
        current = LogHistoryReader(self._logs)
        async with aclosing(current.read(containers, log_range)) as batches:
            # Both logs are requested at once, so that a dead node costs one timeout.
            async with asyncio.TaskGroup() as group:
                previous_scan = group.create_task(self._scan_previous(previous, since))
                first_lines = await anext(batches, None) or []
            await self._scan(first_lines, after=previous_scan.result())
            async for lines in batches:
                await self._scan(lines, after=previous_scan.result())

        self._record_errors(previous, current)
        started_at = self.pod.get_start_time(self._container)
        has_started = self.pod.ready or (started_at is not None and started_at < since)
        if has_started and not self._has_info and not current.errors:
            self.is_quiet = not await self._has_earlier_info()

    async def _scan_previous(self, reader: LogHistoryReader, since: float) -> str:
        """Return the sort key of the last line. In a crash loop, the current log has the same lines."""
        started_at = self.pod.get_start_time(self._container) or since
        if not self.pod.restarts or started_at < since:
            return ""
        log_range = LogRange(since=format_log_stamp(since), previous=True)
        async for lines in reader.read([(self.pod, self._container)], log_range):
            await self._scan(lines, after="")
        cursor = reader.cursors.get(self.pod.uid)
        return stamp_sort_key(cursor.stamp) if cursor is not None and cursor.skip else ""

    async def _scan(self, lines: Sequence[LogLine], *, after: str) -> None:
        for start in range(0, len(lines), CHUNK_LINES):
            chunk = [line for line in lines[start : start + CHUNK_LINES] if stamp_sort_key(line.stamp) > after]
            self._sync_times += [parse_timestamp(line.stamp) or 0 for line in chunk if SNAP_TEXT in line.text]
            self.scanner.feed(dropwhile(lambda line: stamp_sort_key(line.stamp) < self._first_key, chunk))
            self._has_info = self._has_info or any(is_server_info(line.text) for line in chunk)
            await asyncio.sleep(0)

    def _record_errors(self, previous: LogHistoryReader, current: LogHistoryReader) -> None:
        name = self.pod.name
        self.denied = previous.denied or current.denied
        if reason := current.errors.get(name):
            self.missing.append(f"the log of {name}: {reason}")
        # A pod's restarts include its sidecars', so the server's container may have no predecessor.
        previous_reason = previous.errors.get(name)
        if previous_reason and previous_reason != reason and NO_PREVIOUS_LOG_TEXT not in previous_reason:
            self.missing.append(f"the previous log of {name}: {previous_reason}")

    async def _has_earlier_info(self) -> bool:
        """Look before the period, because an idle server logs nothing at any level."""
        with suppress(TimeoutError):
            async with asyncio.timeout(LEVEL_TIMEOUT):
                log_range = LogRange(tail=LEVEL_TAIL_LINES)
                lines = await read_last_lines(self._logs, self.pod.key, self._container, log_range)
                return any(is_server_info(line.text) for line in lines)
        return False


def _mark_quiet(event: IncidentEvent) -> IncidentEvent:
    changes = (replace(change, is_from_quiet_log=True) for change in event.role_changes)
    return replace(event, role_changes=tuple(changes))
