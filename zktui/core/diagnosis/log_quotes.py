"""Reads the log of a member that is down, and decides whether its state calls for a quote."""

from __future__ import annotations

import re
from collections.abc import Sequence

from zktui.core.diagnosis.log_tail import read_last_lines
from zktui.core.interfaces import LogRange, LogSource
from zktui.core.kube.objects import ContainerExit, Pod
from zktui.core.logs.events import is_trace_line
from zktui.core.logs.excerpts import Excerpt, list_excerpts
from zktui.core.logs.parser import LogLevel
from zktui.core.logs.quote_selection import MAX_CURRENT_AGE, MAX_WARNING_AGE, list_since_recovery, select_quote
from zktui.core.zookeeper.log_quote import LogQuote, QuoteKind
from zktui.util.structs import replace
from zktui.util.text import sanitize

TAIL_LINES = 1_000
"""The number of lines that are read from the end of a log. Most of them may only log polls."""
GRACE_PERIOD = 30.0
"""The seconds for which a start or an election counts as normal, although it logs errors about absent peers."""
MAX_NORMAL_ELECTIONS = 3
"""A member that has begun more elections than this without serving is in a loop."""

_ELECTION_PATTERN = re.compile(r"^LOOKING$")
_STARTED_PATTERN = re.compile(r"\b(?:LOOKING|FOLLOWING|LEADING|OBSERVING)\b")
_LOADING_PATTERN = re.compile(r"Reading snapshot |Getting a snapshot from leader|Snapshotting: |^Using config: ")
"""A server with much data can be silent for minutes after such a line."""
_KILLED_EXIT_CODES = (137, 143)


class QuoteReader:
    """Quotes one pod's server, or the init container that the pod waits for."""

    def __init__(self, logs: LogSource, pod: Pod, server_container: str, now: float) -> None:
        """`now` is in seconds since the epoch."""
        self._logs = logs
        self._pod = pod
        self._container = pod.get_log_container(server_container)
        self._now = now

    async def read_quote(self, *, is_electing: bool) -> LogQuote | None:
        """Return the quote for a member that is down, or None if it is starting or electing normally."""
        init = self._pod.init_container
        running_since = init.running_since if init else self._pod.get_start_time(self._container)
        excerpts = await self._read_excerpts(previous=False)
        quote = select_quote(excerpts)
        if running_since is None:
            # Until a container is restarted, the kubelet serves the log of the one that has exited.
            return self._add_label(quote, self._exited_at) if quote else await self.read_previous_quote()
        if quote is not None and self._is_stuck(quote, excerpts, running_since, is_electing=is_electing):
            return self._add_label(quote, self._now)

        # A container in a crash loop may not have reached its error yet.
        has_started = self._pod.ready or any(excerpt.matches(_STARTED_PATTERN) for excerpt in excerpts)
        return None if has_started else await self.read_previous_quote()

    async def read_previous_quote(self) -> LogQuote | None:
        """Return the quote for the container before the last restart, or None if it was killed without an error."""
        if not self._pod.has_previous_log:
            return None
        quote = select_quote(await self._read_excerpts(previous=True))
        was_killed = self._last_exit is not None and self._last_exit.code in _KILLED_EXIT_CODES
        if quote is None or (was_killed and quote.kind is not QuoteKind.ERROR):
            return None
        return self._add_label(replace(quote, is_previous=True), self._exited_at)

    def has_exited_since(self, timestamp: float) -> bool:
        return self._last_exit is not None and self._last_exit.finished_at >= timestamp

    @property
    def _last_exit(self) -> ContainerExit | None:
        exits = [last for last in self._pod.list_exits(0.0) if last.container == self._container]
        return exits[-1] if exits else None

    @property
    def _exited_at(self) -> float:
        return self._last_exit.finished_at if self._last_exit is not None else self._now

    async def _read_excerpts(self, *, previous: bool) -> list[Excerpt]:
        log_range = LogRange(tail=TAIL_LINES, previous=previous)
        lines = await read_last_lines(self._logs, self._pod.key, self._container, log_range)
        if len(lines) >= TAIL_LINES:
            # The rest of an event whose message was cut off would look like an uncaught exception.
            first_whole = next((index for index, line in enumerate(lines) if not is_trace_line(line.text)), 0)
            del lines[:first_whole]
        return list_excerpts(lines)

    def _is_stuck(
        self, quote: LogQuote, excerpts: Sequence[Excerpt], running_since: float, *, is_electing: bool
    ) -> bool:
        """Return whether a running container has failed, rather than being busy with a normal start or election."""
        is_current = self._now - quote.timestamp <= MAX_CURRENT_AGE
        if quote.advice and is_current:
            return True  # No normal start or election logs one of the well-known errors.
        if self._now - running_since < GRACE_PERIOD or excerpts[-1].matches(_LOADING_PATTERN):
            return False
        if is_electing:
            return not self._is_short_election(list_since_recovery(excerpts))
        if quote.kind is not QuoteKind.LINES:
            return is_current or not self._pod.ready

        last = excerpts[-1]
        is_progressing = last.level is LogLevel.INFO and self._now - last.timestamp < GRACE_PERIOD
        return not self._pod.ready and not is_progressing

    def _is_short_election(self, excerpts: Sequence[Excerpt]) -> bool:
        starts = [excerpt.timestamp for excerpt in excerpts if excerpt.matches(_ELECTION_PATTERN)]
        if starts:
            recent_starts = [start for start in starts if self._now - start <= MAX_WARNING_AGE]
            return self._now - starts[-1] < GRACE_PERIOD and len(recent_starts) <= MAX_NORMAL_ELECTIONS

        # The start is before these lines, or the log level hides it.
        if not self._pod.ready:
            return False
        ages = [self._now - excerpt.timestamp for excerpt in excerpts]
        return not any(GRACE_PERIOD <= age <= MAX_WARNING_AGE for age in ages)

    def _add_label(self, quote: LogQuote, failed_at: float) -> LogQuote:
        if self._pod.init_container is not None:
            quote = replace(quote, init_container=sanitize(self._container))
        return replace(quote, is_old=0 < quote.timestamp < failed_at - MAX_CURRENT_AGE)
