"""Reads the members' recent logs for their elections and syncs."""

import asyncio
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import aclosing
from typing import cast

from zktui.core.cache.view import EnsembleView
from zktui.core.diagnosis.suspects import MAX_SUSPECTS
from zktui.core.health.history import HISTORY_SECONDS, SyncState
from zktui.core.interfaces import Clock, LogBatch, LogRange, LogSource
from zktui.core.kube.objects import Pod
from zktui.core.logs.advice import KnownError, find_known_error
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import Member
from zktui.incident.from_logs import IncidentScanner
from zktui.incident.log_scan import CHUNK_LINES
from zktui.incident.model import EventKind
from zktui.incident.sync_attempts import judge_syncs
from zktui.incident.unexplained_elections import list_unexplained_elections
from zktui.logs.sort_keys import stamp_sort_key
from zktui.logs.timestamps import format_log_stamp

TAIL_LINES = 20_000
"""The most lines of one read. A server without a leader logs a stack trace for each client that it turns away."""
READ_TIMEOUT = 3.0
_FATAL_KINDS = (EventKind.OUT_OF_MEMORY, EventKind.DISK_FULL)


class _RoleLog:
    """The log of one container. Each read continues the one before."""

    def __init__(self, logs: LogSource, pod: Pod, container: str, since: float) -> None:
        self.pod = pod
        self.scanner = IncidentScanner()
        self.is_current = False
        """Whether the last read reached the end of the log."""
        self.has_timed_out = False
        self._logs = logs
        self._container = container
        self._last_stamp = format_log_stamp(since)
        self._is_denied = False

    async def read(self) -> None:
        if self._is_denied:
            return
        lines = await self._fetch()
        last_key = stamp_sort_key(self._last_stamp)
        new_lines = [line for line in lines if stamp_sort_key(line.stamp) > last_key]
        if len(new_lines) >= TAIL_LINES:  # The lines in between may have ended the last role.
            self.scanner = IncidentScanner()
        if new_lines:
            self._last_stamp = new_lines[-1].stamp

        for start in range(0, len(new_lines), CHUNK_LINES):
            self.scanner.feed(new_lines[start : start + CHUNK_LINES])
            await asyncio.sleep(0)

    async def _fetch(self) -> list[LogLine]:
        log_range = LogRange(tail=TAIL_LINES, since=self._last_stamp)
        stream = cast("AsyncGenerator[LogBatch]", self._logs.read(self.pod.key, self._container, log_range))
        lines: list[LogLine] = []
        self.is_current = False
        self.has_timed_out = False
        try:
            async with asyncio.timeout(READ_TIMEOUT), aclosing(stream) as batches:
                async for batch in batches:
                    lines += batch.lines
                    self.is_current = batch.complete
                    self._is_denied = batch.denied
        except TimeoutError:
            self.has_timed_out = True
        return lines


class RoleLogs:
    """The logs of some members of one ensemble. A log that cannot be read shows nothing."""

    def __init__(self, logs: LogSource, clock: Clock) -> None:
        self._source = logs
        self._clock = clock
        self._logs: dict[tuple[str, float | None], _RoleLog] = {}
        """By the pod's UID and the start of its container."""

    async def read(self, view: EnsembleView, members: Sequence[Member]) -> None:
        """Bring the logs of these members up to date, and forget the others."""
        since = self._clock.timestamp() - HISTORY_SECONDS
        earlier = self._logs
        self._logs = {}
        for member in members[:MAX_SUSPECTS]:
            pod = member.pod
            container = view.ensemble.get_owner_group(pod).container
            key = (pod.uid, pod.get_start_time(container))
            self._logs[key] = earlier.get(key) or _RoleLog(self._source, pod, container, since)
        await asyncio.gather(*(log.read() for log in self._logs.values()))

    @property
    def has_timed_out(self) -> bool:
        """Whether the last read left lines that another one would get."""
        return any(log.has_timed_out for log in self._logs.values())

    def list_elections(self, view: EnsembleView) -> list[float]:
        """Return the times of the elections that no restart explains."""
        logs = self._logs.values()
        events = [event for log in logs for event in log.scanner.list_events()]
        changes = {log.pod.name: log.scanner.list_current_changes(log.pod.uid) for log in logs}
        return list_unexplained_elections(view, events, changes)

    def find_fatal_errors(self) -> Mapping[str, KnownError]:
        """Return the last exhausted heap or full volume of each member that has logged one."""
        errors: dict[str, KnownError] = {}
        for log in self._logs.values():
            for event in log.scanner.list_events():
                text = "\n".join(line.text for line in event.lines)
                if event.kind in _FATAL_KINDS and (error := find_known_error(text)):
                    errors[log.pod.name] = error
        return errors

    def judge_syncs(self, view: EnsembleView) -> Mapping[str, SyncState]:
        """Return the states by pod UID."""
        logs = (log for log in self._logs.values() if log.is_current)
        changes = {log.pod.uid: log.scanner.list_current_changes(log.pod.uid) for log in logs}
        return judge_syncs(view, changes, self._clock.timestamp())
