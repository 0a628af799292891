"""`zktui logs`: the members' logs merged, as the screen shows them, printed."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import aclosing, suppress
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import interrupts
from zktui.cli.handlers.log_format import Printer, as_documents, as_text, coloured
from zktui.cli.handlers.output import say, warn
from zktui.cli.handlers.select_ensemble import chosen
from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import LogRange
from zktui.core.kube.objects import Pod
from zktui.core.log_buffer import LogCursor, LogLine
from zktui.logs.filter import LogFilter, StreamFilter, is_poll
from zktui.logs.history import LogHistoryReader
from zktui.logs.merge import stamp_sort_key
from zktui.logs.parser import LogLevel
from zktui.logs.pattern import SearchQuery
from zktui.logs.stream import LogFeed, has_log
from zktui.logs.timestamps import format_log_stamp, parse_time
from zktui.session import Session
from zktui.util import terminal
from zktui.util.concurrency import report_handled_error
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_INTERRUPTED, EXIT_OK, UsageError, ZktuiError
from zktui.util.text import join_names, sanitize

STEP = 0.5
"""Seconds between two looks at which pods there are."""
COUNTED = 2_000
"""Lines of each member up to which --tail counts only those that are shown."""
POLLS = 20
"""Lines that are read for each of them: many tell only of health checks."""
MARGIN = 5.0
"""Seconds before and after a run whose lines are shown with it."""

Output = Literal["text", "json"]


class LogsRequest(Struct, frozen=True):
    """What the command line asked for."""

    follow: bool = False
    since: str = ""
    tail: int | None = None
    previous: bool = False
    members: tuple[str, ...] = ()
    """Names of pods, or their numbers; none means all."""
    level: LogLevel = LogLevel.NONE
    grep: str = ""
    around: int = 0
    polls: bool = False
    utc: bool = False
    run: str = ""
    output: Output = "text"


class _Span(Struct, frozen=True):
    """What is wanted of the past."""

    since: str = ""
    until: str = ""
    """RFC 3339; empty for no bound."""
    markers: tuple[LogLine, ...] = ()


async def logs(session: Session, request: LogsRequest) -> int:
    """Print them. 0 when all could be read, 1 when not, 4 where a right is missing; 130 for Ctrl-C.

    Raises ZktuiError for what can't be followed, and where there is no ensemble.
    """
    needle = SearchQuery(f"~{request.grep}" if request.grep else "")
    span = await _span(session, request)
    if request.follow and (request.previous or span.until):
        raise UsageError("What is over can't be followed.", "Leave out --follow.")
    view = await chosen(session)
    members = _wanted(view, request.members)
    hidden = frozenset(member.pod.name for member in view.members) - {pod.name for pod in members}
    out = _Out(view, request, needle, hidden, span.until)
    pods = [pod for pod in members if has_log(pod) and (not request.previous or pod.restarts)]
    if request.previous and not pods:
        raise ZktuiError("No container of these members was restarted: there is no log before the present one.")
    _tell_missing(members, pods, span, request)
    if span.since and not request.previous:
        _warn_of_restarts(view, pods, span.since)
    history = LogHistoryReader(session.logs)
    tail = request.tail
    counted = tail is not None and not request.polls and tail <= COUNTED
    past = LogRange(max(tail * POLLS, COUNTED) if counted and tail is not None else tail, span.since, request.previous)
    containers = [(pod, view.ensemble.get_owner_group(pod).container) for pod in pods]
    begins = LogCursor(format_log_stamp(session.clock.timestamp()), 0)
    async with aclosing(history.read(containers, past, span.markers)) as batches:
        async for lines in _last_of(batches, tail) if counted and tail is not None else batches:
            if not out.put(lines):
                break
    for name, why in history.errors.items():
        warn(f"The log of {sanitize(name)} is not whole: {sanitize(why)}.")
    if request.follow and not out.over:
        # Of a member that had nothing to say only what is to come is wanted.
        cursors = {pod.uid: begins for pod in pods} | history.cursors
        await _follow(session, view, out, cursors)
        return EXIT_INTERRUPTED
    if needle.has_timed_out:
        warn("That regular expression takes too long on these lines, so that not all were searched. Use a simpler one.")
    if history.denied:
        return EXIT_FORBIDDEN
    return EXIT_FAILED if history.errors or needle.has_timed_out else EXIT_OK


async def _last_of(batches: AsyncIterator[list[LogLine]], tail: int) -> AsyncIterator[list[LogLine]]:
    """The last lines of each member that tell of more than health checks, still merged."""
    lines = [line async for batch in batches for line in batch if line.marker or not is_poll(line.text)]
    left = dict[str, int]()
    kept: list[LogLine] = []
    for line in reversed(lines):
        left[line.uid] = left.get(line.uid, tail) - 1
        if line.marker or left[line.uid] >= 0:
            kept.append(line)
    yield kept[::-1]


class _Out:
    """Chooses lines and prints them."""

    def __init__(
        self, view: EnsembleView, request: LogsRequest, needle: SearchQuery, hidden: frozenset[str], until: str
    ) -> None:
        self.over = False
        """Nothing more is wanted, or nobody reads it."""
        self._until = stamp_sort_key(until)
        self._sifter = StreamFilter(LogFilter(needle, request.level, hidden, request.polls), request.around)
        names = [member.pod.name for member in view.members if member.pod.name not in hidden]
        self._print: Printer = (
            as_documents(view.ensemble.namespace)
            if request.output == "json"
            else as_text(names, needle, utc=request.utc, colour=coloured())
        )

    def put(self, lines: Sequence[LogLine]) -> bool:
        """False once `over`."""
        if self._until:
            kept = [line for line in lines if stamp_sort_key(line.stamp) <= self._until]
            self.over, lines = bool(lines) and not kept, kept
        text = "\n".join(filter(None, map(self._print, self._sifter.feed(lines))))
        if text:
            say(text)
        self.over = self.over or terminal.is_stdout_lost()
        return not self.over


async def _follow(session: Session, view: EnsembleView, out: _Out, cursors: Mapping[str, LogCursor]) -> None:
    """Until Ctrl-C, or until nobody reads any more."""
    ended = asyncio.Event()

    def deliver(lines: list[LogLine]) -> None:
        if not out.put(lines):
            ended.set()

    def keep(error: Exception) -> str:
        return report_handled_error(error, "a member's log")

    feed = LogFeed(session.logs, session.clock, deliver, keep, cursors)
    with interrupts(lambda _: ended.set()):
        try:
            while not ended.is_set():
                now = session.store.get_view().get_ensemble(view.key)
                if now is not None:
                    feed.set_pods(now.ensemble, [member.pod for member in now.members])
                with suppress(TimeoutError):
                    async with asyncio.timeout(STEP):
                        await ended.wait()
        finally:
            await feed.close()


def _wanted(view: EnsembleView, names: Sequence[str]) -> list[Pod]:
    pods = [member.pod for member in view.members]
    if not names:
        return pods
    found: list[Pod] = []
    for name in names:
        mine = [pod for pod in pods if name == pod.name or (name.isdecimal() and pod.name.endswith(f"-{name}"))]
        if not mine:
            known = sanitize(join_names([pod.name for pod in pods]))
            raise UsageError(f"There is no member {sanitize(name)}.", f"There are {known}.")
        found += [pod for pod in mine if pod not in found]
    return found


def _tell_missing(members: Sequence[Pod], pods: Sequence[Pod], span: _Span, request: LogsRequest) -> None:
    """Whatever can't be shown of what was asked for."""
    if not request.previous:
        for pod in members:
            if pod not in pods:
                warn(f"{sanitize(pod.name)} has no log yet: it is {sanitize(pod.status)}.")
    for pod in pods:
        if (
            span.since
            and pod.created_at is not None
            and stamp_sort_key(format_log_stamp(pod.created_at)) > stamp_sort_key(span.since)
        ):
            born = format_log_stamp(pod.created_at)[:19]
            warn(f"The pod of {sanitize(pod.name)} is from {born}Z: what an earlier one logged is gone with it.")


def _warn_of_restarts(view: EnsembleView, pods: Sequence[Pod], since: str) -> None:
    """Name the members whose log begins with a restart after the requested time."""
    for pod in pods:
        started = pod.get_start_time(view.ensemble.get_owner_group(pod).container)
        if pod.restarts and started is not None and stamp_sort_key(format_log_stamp(started)) > stamp_sort_key(since):
            warn(
                f"{sanitize(pod.name)} was restarted at {format_log_stamp(started)[:19]}Z. Add --previous for the lines before."
            )


async def _span(session: Session, request: LogsRequest) -> _Span:
    if not request.run:
        if not request.since:
            return _Span()
        try:
            return _Span(format_log_stamp(parse_time(request.since, session.clock.timestamp())))
        except ValueError as error:
            raise UsageError(f"--since: {error}.") from None
    if request.since or request.tail is not None:
        raise UsageError("--run says itself which time is meant.", "Leave out --since and --tail.")
    from zktui.cli.handlers.run_logs import time_of_run  # noqa: PLC0415  # nobody else reads journals here

    began, ended, markers = await asyncio.to_thread(time_of_run, session.settings.state_dir, request.run)
    return _Span(
        format_log_stamp(began - MARGIN), format_log_stamp(ended + MARGIN) if ended is not None else "", markers
    )
