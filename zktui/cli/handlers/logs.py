"""`zktui logs`: print the members' logs, merged as in the log pane."""

from __future__ import annotations  # Otherwise the types of fields would load their lazy imports.

import asyncio
import sys
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import aclosing, suppress
from pathlib import Path
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import handle_interrupts
from zktui.cli.handlers.log_format import LinesFormatter, TextFormatter, build_json_formatter
from zktui.cli.handlers.output import echo, echo_utf8, warn
from zktui.cli.handlers.select_ensemble import find_ensembles, select_ensemble
from zktui.cli.styled_text import should_use_color
from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import LogRange
from zktui.core.kube.objects import Pod
from zktui.core.logs.log_buffer import LogCursor, LogLine
from zktui.core.logs.parser import LogLevel
from zktui.core.logs.polls import PollTraceFinder
from zktui.core.logs.redaction import redact_lines
from zktui.incident.step_markers import to_step_marker
from zktui.logs.filter import LogFilter, StreamFilter
from zktui.logs.history import LogHistoryReader
from zktui.logs.query import SearchQuery
from zktui.logs.sort_keys import stamp_sort_key
from zktui.logs.stream import LogFeed
from zktui.logs.timestamps import format_log_stamp, parse_time
from zktui.session import Session
from zktui.util import terminal
from zktui.util.concurrency import report_handled_error
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_INTERRUPTED, EXIT_OK, UsageError, ZktuiError
from zktui.util.text import join_names, sanitize
lazy from zktui.maintenance.report.archive import select_past_run
lazy from zktui.maintenance.report.log_markers import drop_other_pods, load_markers
lazy from zktui.safety.journal.event import JournalEvent

POD_POLL_INTERVAL = 0.5
"""Seconds between checks for new or replaced pods."""
MAX_FILTERED_TAIL = 2_000
"""The largest --tail for which hidden health-check lines are left out of the count."""
TAIL_READ_FACTOR = 20
"""The number of lines read for each line of --tail, because many lines are only about health checks."""
RUN_MARGIN = 5.0
"""Seconds of log shown before and after a run."""

OutputFormat = Literal["text", "json"]


class LogsRequest(Struct, frozen=True):
    """The arguments of `zktui logs`."""

    follow: bool = False
    since: str = ""
    tail: int | None = None
    previous: bool = False
    members: tuple[str, ...] = ()
    """Pod names or ordinals. Empty means all members."""
    level: LogLevel = LogLevel.NONE
    grep: str = ""
    around: int = 0
    health_checks: bool = False
    utc: bool = False
    run: str = ""
    output: OutputFormat = "text"


class _TimeRange(Struct, frozen=True):
    """The time range to print, and the steps of the run that it belongs to."""

    since: str = ""
    until: str = ""
    """An RFC 3339 time, or "" for no bound."""
    run_id: str = ""
    steps: tuple[JournalEvent, ...] = ()


async def run_logs(session: Session, request: LogsRequest) -> int:
    """Print the logs and return the exit code. Raises ZktuiError for an invalid request or if there is no ensemble.

    The code is 0 if everything was read, 1 if not, 4 if a permission is missing, and 130 after Ctrl-C.
    """
    pattern = SearchQuery(f"~{request.grep}" if request.grep else "")
    time_range = await _resolve_time_range(session, request)
    if request.follow and (request.previous or time_range.until):
        raise UsageError("Cannot follow a previous container or a finished run.", "Remove --follow.")

    view = await select_ensemble(session, member=await _find_named_member(session, request.members))
    members = _select_pods(view, request.members)
    hidden = frozenset(member.pod.name for member in view.members) - {pod.name for pod in members}
    printer = _LogPrinter(view, request, pattern, hidden=hidden, until=time_range.until)
    pods = _select_readable_pods(view, members, time_range, request)

    history = LogHistoryReader(session.logs)
    filtered_tail = _get_filtered_tail(request)
    read_tail = request.tail if filtered_tail is None else max(filtered_tail * TAIL_READ_FACTOR, MAX_FILTERED_TAIL)
    log_range = LogRange(tail=read_tail, since=time_range.since, previous=request.previous)
    containers = [(pod, view.ensemble.get_log_container(pod)) for pod in pods]
    start_cursor = LogCursor(format_log_stamp(session.clock.timestamp()), 0)
    markers = _build_run_markers(time_range, view) if time_range.steps else []

    async with aclosing(history.read(containers, log_range, markers)) as batches:
        selected = batches if filtered_tail is None else _take_tail(batches, filtered_tail, pattern)
        async for lines in selected:
            if not printer.print_lines(lines):
                break
    for name, reason in history.errors.items():
        warn(f"The log of {sanitize(name)} is incomplete: {sanitize(reason)}.")

    if request.follow and not printer.done:
        # For a member that had no lines to print, follow only new lines.
        cursors = {pod.uid: start_cursor for pod in pods} | history.cursors
        await _follow(session, view, printer, cursors)
        return EXIT_INTERRUPTED

    if pattern.has_timed_out:
        warn("The regular expression timed out, and some lines were not searched. Use a simpler expression.")
    if history.denied:
        return EXIT_FORBIDDEN
    return EXIT_FAILED if history.errors or pattern.has_timed_out else EXIT_OK


def _select_readable_pods(
    view: EnsembleView, members: Sequence[Pod], time_range: _TimeRange, request: LogsRequest
) -> list[Pod]:
    """Return the members that have the requested log, and warn of what is missing. Raises ZktuiError."""
    pods = [pod for pod in members if pod.has_log]
    if request.previous:
        pods = [pod for pod in pods if pod.has_previous_log]
        if not pods:
            raise ZktuiError("No previous logs: the selected members have not restarted.")

    _warn_of_missing_logs(members, pods, time_range, request)
    if time_range.since and not request.previous:
        _warn_of_restarts(view, pods, time_range.since)
    return pods


def _get_filtered_tail(request: LogsRequest) -> int | None:
    """Return --tail if it is counted here, without the health-check lines. Otherwise return None."""
    if request.tail is None or request.health_checks or request.tail > MAX_FILTERED_TAIL:
        return None
    return request.tail


async def _take_tail(
    batches: AsyncIterator[list[LogLine]], tail: int, query: SearchQuery
) -> AsyncIterator[list[LogLine]]:
    """Yield the last `tail` lines of each member in merged order, leaving out health-check lines."""
    drop_traces = PollTraceFinder().drop
    is_hidden = LogFilter(query).hides_poll
    lines: list[LogLine] = []
    async for batch in batches:
        lines += [line for line in drop_traces(batch) if line.marker or not is_hidden(line.text)]

    remaining = dict[str, int]()
    selected: list[LogLine] = []
    for line in reversed(lines):
        remaining[line.uid] = remaining.get(line.uid, tail) - 1
        if line.marker or remaining[line.uid] >= 0:
            selected.append(line)
    yield selected[::-1]


class _LogPrinter:
    """Filters log lines and prints them."""

    def __init__(
        self, view: EnsembleView, request: LogsRequest, pattern: SearchQuery, hidden: frozenset[str], until: str
    ) -> None:
        self.done = False
        """Whether the end of the time range was reached, or standard output is closed."""
        self._until = stamp_sort_key(until)
        log_filter = LogFilter(pattern, level=request.level, hidden_pods=hidden, show_polls=request.health_checks)
        self._filter = StreamFilter(log_filter, request.around)
        names = [member.pod.name for member in view.members if member.pod.name not in hidden]
        self._echo = echo_utf8 if request.output == "json" else echo
        self._format_lines: LinesFormatter = (
            build_json_formatter(view.ensemble.namespace)
            if request.output == "json"
            else TextFormatter(names, pattern, utc=request.utc, use_color=should_use_color(sys.stdout)).format_lines
        )

    def print_lines(self, lines: Sequence[LogLine]) -> bool:
        """Print the lines that pass the filter. Return False once `done` is set."""
        if self._until:
            in_range = [line for line in lines if stamp_sort_key(line.stamp) <= self._until]
            self.done = bool(lines) and not in_range
            lines = in_range
        if output := self._format_lines(self._filter.feed(redact_lines(lines))):
            self._echo("\n".join(output))
        self.done = self.done or terminal.is_stdout_lost()
        return not self.done


async def _follow(session: Session, view: EnsembleView, printer: _LogPrinter, cursors: Mapping[str, LogCursor]) -> None:
    """Print new lines until Ctrl-C, or until standard output is closed."""
    ended = asyncio.Event()

    def deliver(lines: list[LogLine]) -> None:
        if not printer.print_lines(lines):
            ended.set()

    def report_error(error: Exception) -> str:
        return report_handled_error(error, "a member's log")

    feed = LogFeed(session.logs, session.clock, on_lines=deliver, report_error=report_error, cursors=cursors)
    with handle_interrupts(lambda _: ended.set()):
        try:
            while not ended.is_set():
                latest = session.store.get_view().get_ensemble(view.key)
                if latest is not None:
                    feed.set_pods(latest.ensemble, [member.pod for member in latest.members])
                with suppress(TimeoutError):
                    async with asyncio.timeout(POD_POLL_INTERVAL):
                        await ended.wait()
        finally:
            await feed.close()


async def _find_named_member(session: Session, names: Sequence[str]) -> str:
    """Return the first name that is a member's, which tells several ensembles apart, or else ""."""
    if not names:
        return ""
    known = {member.pod.name for view in await find_ensembles(session) for member in view.members}
    return next((name for name in names if name in known), "")


def _select_pods(view: EnsembleView, names: Sequence[str]) -> list[Pod]:
    pods = [member.pod for member in view.members]
    if not names:
        return pods
    selected: list[Pod] = []
    for name in names:
        matches = [pod for pod in pods if _has_name_or_ordinal(pod, name)]
        if not matches:
            available = sanitize(join_names([pod.name for pod in pods]))
            raise UsageError(f"Member {sanitize(name)} not found.", f"Members: {available}.")
        selected += [pod for pod in matches if pod not in selected]
    return selected


def _has_name_or_ordinal(pod: Pod, name: str) -> bool:
    return name == pod.name or (name.isdecimal() and pod.name.endswith(f"-{name}"))


def _warn_of_missing_logs(
    members: Sequence[Pod], pods: Sequence[Pod], time_range: _TimeRange, request: LogsRequest
) -> None:
    """Warn about members whose server has no log yet, or whose pod is newer than the start of the range."""
    if not request.previous:
        for pod in members:
            if pod not in pods:
                warn(f"{sanitize(pod.name)} has no logs yet (status: {sanitize(pod.status)}).")
    for pod in pods:
        if pod.init_container is not None:
            container = pod.init_container.name
            warn(sanitize(f"{pod.name} is in {pod.status}. Showing the log of its init container {container}."))
        if time_range.since and pod.created_at is not None and _is_after(pod.created_at, time_range.since):
            created = format_log_stamp(pod.created_at)[:19]
            warn(f"Pod {sanitize(pod.name)} was created at {created}Z; earlier logs are unavailable.")


def _warn_of_restarts(view: EnsembleView, pods: Sequence[Pod], since: str) -> None:
    """Name the members whose log begins with a restart after the requested time."""
    for pod in pods:
        started = pod.get_start_time(view.ensemble.get_owner_group(pod).container)
        if pod.restarts and started is not None and _is_after(started, since):
            restarted = format_log_stamp(started)[:19]
            warn(f"{sanitize(pod.name)} restarted at {restarted}Z. Add --previous for earlier logs.")


def _is_after(timestamp: float, stamp: str) -> bool:
    return stamp_sort_key(format_log_stamp(timestamp)) > stamp_sort_key(stamp)


async def _resolve_time_range(session: Session, request: LogsRequest) -> _TimeRange:
    if request.run:
        if request.since or request.tail is not None:
            raise UsageError("--run cannot be combined with --since or --tail.", "Remove --since and --tail.")
        return await asyncio.to_thread(_read_run_range, session.settings.state_dir, request.run)

    if not request.since:
        return _TimeRange()
    try:
        return _TimeRange(since=format_log_stamp(parse_time(request.since, session.clock.timestamp())))
    except ValueError as error:
        raise UsageError(f"--since: {error}.") from None


def _build_run_markers(time_range: _TimeRange, view: EnsembleView) -> list[LogLine]:
    names = {member.pod.name for member in view.members}
    steps = drop_other_pods(time_range.steps, view.ensemble.namespace, names)
    return [to_step_marker(time_range.run_id, step, names) for step in steps]


def _read_run_range(state_dir: Path, name: str) -> _TimeRange:
    """Return the time range and the steps of a run. Raises ZktuiError if it is unknown or unreadable."""
    run = select_past_run(state_dir, name)
    if run.report is None:
        raise ZktuiError(sanitize(f"Cannot read run {run.id}. {run.problem}"))
    until = "" if run.report.in_progress else format_log_stamp(run.report.ended_at + RUN_MARGIN)
    return _TimeRange(
        since=format_log_stamp(run.report.started_at - RUN_MARGIN),
        until=until,
        run_id=run.id,
        steps=tuple(load_markers(run.paths)),
    )
