"""Reads the log of a member that is down, and decides whether its state calls for a quote."""

import asyncio
import re
from collections.abc import Callable, Sequence
from functools import partial

from zktui.core.diagnosis.exits import judge_exit
from zktui.core.interfaces import LogSource
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import ContainerExit, Pod
from zktui.core.logs.excerpts import Excerpt
from zktui.core.logs.parser import LogLevel
from zktui.core.logs.quote_selection import (
    MAX_CURRENT_AGE,
    MAX_WARNING_AGE,
    is_side_effect,
    list_since_recovery,
    select_quote,
)
from zktui.core.zookeeper.log_quote import LogQuote, QuoteKind
from zktui.readers.failures.log_digest import DigestCache, LogDigest
from zktui.util.structs import replace
from zktui.util.text import sanitize

DEFAULT_TIME_LIMIT = 3.0
"""The seconds after which a reader without a deadline stops reading back."""
DEADLINE_MARGIN = 0.3
"""Reading back ends this many seconds before the deadline, so that the quote is still returned."""
DETECTION_DELAY = 60.0
"""Probes take up to this many seconds to notice a failure, so lines from that time are not older than it."""
GRACE_PERIOD = 30.0
"""The seconds for which a start or an election counts as normal, although it logs errors about absent peers."""
MAX_NORMAL_ELECTIONS = 3
"""A member that has begun more elections than this without serving is in a loop."""

_ELECTION_PATTERN = re.compile(r"^LOOKING$")
_STARTED_PATTERN = re.compile(r"\b(?:LOOKING|FOLLOWING|LEADING|OBSERVING)\b|Peer state changed: ")
_LOADING_PATTERN = re.compile(r"Reading snapshot |Getting a snapshot from leader|Snapshotting: |^Using config: ")
"""A server with much data can be silent for minutes after such a line."""
_KILL_NOTICE_PATTERN = re.compile(r"(?:\S+: line \d+: +\d+ )?(?:Killed|Terminated)(?:$|  )")
"""What a shell prints when its child gets SIGKILL or SIGTERM."""


class QuoteReader:
    """Quotes one pod's server, or the init container that the pod waits for."""

    def __init__(
        self,
        logs: LogSource,
        pod: Pod,
        server_container: str,
        now: float,
        *,
        events: Sequence[ObservedEvent] = (),
        deadline: float | None = None,
        digests: DigestCache | None = None,
    ) -> None:
        """`now` is in seconds since the epoch.

        `events` are those of the pod. They show a kill by the kubelet, which a wrapper script's exit code may hide.
        `deadline` is the event loop's time at which the caller gives up. A caller that repeats its lookups should pass
        the same `digests` each time.
        """
        self._logs = logs
        self._pod = pod
        self._container = pod.get_log_container(server_container)
        self._now = now
        self._events = events
        self._deadline = deadline
        self._digests = digests or DigestCache()

    async def read_quote(self, *, is_electing: bool) -> LogQuote | None:
        """Return the quote for a member that is down, or None if it starts or elects normally, or was only killed."""
        running_since = self._running_since
        if running_since is None:
            # Until a container is restarted, the kubelet serves the log of the one that has exited.
            quote = await self._read_last_words(self._last_exit, previous=False)
            return self._quote_exit(quote, self._last_exit) if quote else await self.read_previous_quote()

        is_stuck = partial(self._is_stuck, running_since=running_since, is_electing=is_electing)

        def is_enough(excerpts: Sequence[Excerpt]) -> bool:
            quote = select_quote(excerpts)
            return quote is not None and quote.kind is not QuoteKind.LINES and is_stuck(quote, excerpts)

        excerpts = await self._read_excerpts(is_enough, is_electing=is_electing)
        quote = select_quote(excerpts)
        if quote is not None and is_stuck(quote, excerpts):
            election_start = _find_election_start(excerpts) if is_electing else None
            return self._add_label(quote, self._pod.unready_since or election_start)

        # A container in a crash loop may not have reached its error yet.
        return None if self._pod.ready or _has_started(excerpts) else await self.read_previous_quote()

    async def read_previous_quote(self) -> LogQuote | None:
        """Return the quote for the container before the last restart, or None if it was killed without an error."""
        if not self._pod.has_previous_log:
            return None
        ended = next((ended for ended in self._pod.exits if ended.container == self._container), self._last_exit)
        quote = await self._read_last_words(ended, previous=True)
        if quote is None:
            return None
        return self._quote_exit(replace(quote, is_previous=True), ended)

    def has_exited_since(self, timestamp: float) -> bool:
        return self._last_exit is not None and self._last_exit.finished_at >= timestamp

    @property
    def _running_since(self) -> float | None:
        init = self._pod.init_container
        return init.running_since if init else self._pod.get_start_time(self._container)

    @property
    def _last_exit(self) -> ContainerExit | None:
        return self._pod.get_last_exit(self._container)

    def _is_kill(self, ended: ContainerExit | None) -> bool:
        return ended is not None and judge_exit(ended, self._events).was_killed

    async def _read_last_words(self, ended: ContainerExit | None, *, previous: bool) -> LogQuote | None:
        """Select the quote of a container that has exited. A shell's "Killed" would only repeat a known kill."""
        was_killed = self._is_kill(ended)

        def select(excerpts: Sequence[Excerpt]) -> LogQuote | None:
            return select_quote(_drop_kill_notices(excerpts) if was_killed else excerpts)

        def has_failure(excerpts: Sequence[Excerpt]) -> bool:
            quote = select(excerpts)
            return quote is not None and quote.kind is not QuoteKind.LINES

        return select(await self._read_excerpts(has_failure, previous=previous))

    def _quote_exit(self, quote: LogQuote, ended: ContainerExit | None) -> LogQuote | None:
        """Label the quote of a container that has exited, or return None if a kill only interrupted these lines."""
        exited_at = ended.finished_at if ended is not None else None
        if self._is_kill(ended):
            is_recent = (exited_at or self._now) - quote.timestamp <= MAX_WARNING_AGE
            is_current_warning = quote.kind is QuoteKind.WARNING and is_recent
            if quote.kind is not QuoteKind.ERROR and not is_current_warning:
                return None
        known_times = filter(None, (exited_at, self._pod.unready_since))
        return self._add_label(quote, min(known_times, default=None))

    async def _read_excerpts(
        self, is_enough: Callable[[Sequence[Excerpt]], bool], *, previous: bool = False, is_electing: bool = False
    ) -> list[Excerpt]:
        loop = asyncio.get_running_loop()
        started_at = loop.time()
        if self._deadline is None:
            self._deadline = started_at + DEFAULT_TIME_LIMIT

        pod = self._pod
        key = (pod.uid, self._container, pod.init_container, self._running_since, self._last_exit, previous)
        digest = self._digests.take(key) or LogDigest(self._logs, pod.key, self._container, previous=previous)
        try:
            if not await digest.read_tail():
                return []

            # The node's clock may differ. A server that is turning clients away has logged its current time.
            if digest.end > self._now or (is_electing and digest.is_flooded):
                self._now = digest.end

            deadline = self._deadline - DEADLINE_MARGIN
            if pod.has_previous_log and not previous:
                deadline -= loop.time() - started_at  # The tail of the previous log may take as long.
            await digest.read_back(is_enough, deadline)
            return digest.excerpts
        finally:
            self._digests.put(key, digest)

    def _is_stuck(
        self, quote: LogQuote, excerpts: Sequence[Excerpt], running_since: float, *, is_electing: bool
    ) -> bool:
        """Return whether a running container has failed, rather than being busy with a normal start or election."""
        is_current = self._now - quote.timestamp <= MAX_CURRENT_AGE
        if quote.advice and is_current:
            return True  # No normal start or election logs one of the well-known errors.
        last = next(excerpt for excerpt in reversed(excerpts) if not is_side_effect(excerpt))
        if self._now - running_since < GRACE_PERIOD or last.matches(_LOADING_PATTERN):
            return False
        if is_electing:
            return not self._is_short_election(list_since_recovery(excerpts))
        if quote.kind is not QuoteKind.LINES:
            return is_current or not self._pod.ready
        if self._is_kill(self._last_exit) and _has_started(excerpts):
            return False  # These are the ordinary lines between two kills.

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

    def _add_label(self, quote: LogQuote, failed_at: float | None) -> LogQuote:
        if self._pod.init_container is not None:
            quote = replace(quote, init_container=sanitize(self._container))
        if failed_at is not None:
            old_before = failed_at - DETECTION_DELAY
        elif quote.kind is QuoteKind.ERROR:
            old_before = self._now - DETECTION_DELAY
        else:
            old_before = self._now - MAX_CURRENT_AGE  # A server that cannot join may wait a minute to warn again.
        return replace(quote, is_old=0 < quote.timestamp < old_before, failed_at=failed_at)


def _drop_kill_notices(excerpts: Sequence[Excerpt]) -> list[Excerpt]:
    kept: list[Excerpt] = []
    for excerpt in excerpts:
        texts = tuple(text for text in excerpt.texts if not _KILL_NOTICE_PATTERN.match(text))
        if texts:
            kept.append(replace(excerpt, texts=texts))
    return kept


def _has_started(excerpts: Sequence[Excerpt]) -> bool:
    return any(excerpt.matches(_STARTED_PATTERN) for excerpt in excerpts)


def _find_election_start(excerpts: Sequence[Excerpt]) -> float | None:
    """Return when the server stopped serving. A pod whose probe sends `ruok` stays Ready without a leader."""
    starts = (excerpt.timestamp for excerpt in list_since_recovery(excerpts) if excerpt.matches(_ELECTION_PATTERN))
    return next(starts, None)
