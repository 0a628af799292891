"""`zktui probe`: measure the interruptions that clients see, with one session for each member."""

import asyncio
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import handle_interrupts
from zktui.cli.handlers.output import TextColumn, echo, echo_json, format_table
from zktui.cli.handlers.select_ensemble import require_ensembles
from zktui.cli.handlers.sync import sync_or_warn
from zktui.core.interfaces import ClientProbe, ProbeGap, ProbeSession, ProbeSummary
from zktui.maintenance.report.probe_gaps import describe_unmeasured, list_open_gaps
from zktui.safety.journal.event import JsonValue
from zktui.session import Session
from zktui.util import terminal
from zktui.util.errors import EXIT_BLOCKED, EXIT_OK, BlockedError, UsageError, ZktuiError
from zktui.util.text import format_age, format_count, format_duration, format_time, sanitize

POLL_INTERVAL = 0.5
"""Seconds between checks of the probe's results and of the current pods."""
STATUS_INTERVAL = 10.0
"""Seconds without output after which a status line is printed."""

OutputFormat = Literal["text", "jsonl"]
JsonObject = dict[str, JsonValue]


class ProbeRequest(Struct, frozen=True):
    """The arguments of `zktui probe`. If `seconds` is None, the probe runs until it is interrupted."""

    seconds: float | None = None
    writes: bool = False
    output: OutputFormat = "text"


async def run_probe(session: Session, request: ProbeRequest) -> int:
    """Probe until the time is up or Ctrl-C. Return 0 if operations ran throughout and none failed, otherwise 3.

    Raises ZktuiError if there is no ensemble.
    """
    if request.writes and session.settings.read_only:
        raise UsageError(session.settings.read_only_reason, "Nothing was changed. Omit --writes to measure only reads.")
    if session.make_probe is None:
        raise ZktuiError("The probe is not available without a cluster connection.")

    await sync_or_warn(session, "probing the members found so far", lambda view: view.is_loaded)
    await require_ensembles(session, writes=request.writes)
    summary = await _ProbeRunner(session, session.make_probe(request.writes), request).run()
    _print_summary(summary, request)
    return EXIT_BLOCKED if summary.failures or summary.unmeasured or not summary.operations else EXIT_OK


class _ProbeRunner:
    """Runs one probe, and tracks which of its results have been printed."""

    def __init__(self, session: Session, probe: ClientProbe, request: ProbeRequest) -> None:
        self._session = session
        self._probe = probe
        self._request = request
        self._interrupted = asyncio.Event()
        self._printed_gaps: set[tuple[str, float]] = set()
        self._session_names: tuple[str, ...] = ()

    async def run(self) -> ProbeSummary:
        with handle_interrupts(lambda _: self._interrupted.set()):
            try:
                await self._poll()
            finally:
                summary = await self._probe.stop()
        return summary

    async def _poll(self) -> None:
        """Print the probe's results until the time is up, Ctrl-C, or standard output is closed."""
        clock = self._session.clock
        started_at = printed_at = clock.now()
        while not (self._interrupted.is_set() or terminal.is_stdout_lost()):
            self._update_pods()
            summary = self._probe.summarize()
            if summary.off and not summary.sessions:
                raise BlockedError(sanitize(summary.off), "Raise maxClientCnxns to 4 or more to use the probe.")

            if self._print_updates():
                printed_at = clock.now()
            elif clock.now() - printed_at >= STATUS_INTERVAL:
                printed_at = clock.now()
                self._print_status(clock.now() - started_at)

            duration = self._request.seconds
            remaining = POLL_INTERVAL if duration is None else started_at + duration - clock.now()
            if remaining <= 0:
                return
            await self._wait(min(POLL_INTERVAL, remaining))

    async def _wait(self, seconds: float) -> None:
        try:
            async with asyncio.timeout(seconds):
                await self._interrupted.wait()
        except TimeoutError:
            pass

    def _update_pods(self) -> None:
        for view in self._session.store.get_view().ensembles:
            self._probe.start(view.ensemble, tuple(member.pod for member in view.members))

    def _print_updates(self) -> bool:
        """Print the sessions started and the gaps ended since the last call. Return whether there were any."""
        summary = self._probe.summarize()
        session_names = tuple(sanitize(session.home) for session in summary.sessions)
        new_gaps = [
            gap for gap in summary.gaps if gap.next_member and (gap.session, gap.timestamp) not in self._printed_gaps
        ]
        self._printed_gaps.update((gap.session, gap.timestamp) for gap in new_gaps)
        sessions_changed = session_names != self._session_names
        self._session_names = session_names

        if self._request.output == "jsonl":
            for gap in new_gaps:
                echo_json(build_gap_document(gap))
            return bool(new_gaps)
        if sessions_changed:
            time_text = format_time(self._session.clock.timestamp())
            echo(f"{time_text}  {format_count(len(session_names), 'session')}: {', '.join(session_names)}")
        for gap in new_gaps:
            echo(format_gap(gap))
        return bool(new_gaps) or sessions_changed

    def _print_status(self, seconds: float) -> None:
        summary = self._probe.summarize()
        now = self._session.clock.timestamp()
        if self._request.output == "jsonl":
            echo_json({"kind": "felt", "time": now, **_build_totals(summary)})
            return
        unresponsive = ", ".join(sanitize(gap.session) for gap in list_open_gaps(summary))
        failed = f"{summary.failures} failed" if summary.failures else "none failed"
        operations = f"{summary.operations} operations in {format_age(seconds)}"
        message = f"{operations}, {failed}, longest gap {format_duration(summary.longest_gap)}"
        if summary.unmeasured:
            message += f"; {describe_unmeasured(summary)}"
        if unresponsive:
            message += f"; unresponsive sessions: {unresponsive}"
        echo(f"{format_time(now)}  {message}")


def format_gap(gap: ProbeGap) -> str:
    """Format a gap as one line, in local time."""
    ending = f"recovered on {sanitize(gap.next_member)}" if gap.next_member else "not recovered"
    member = sanitize(gap.lost_member) or "any member"
    return (
        f"{format_time(gap.timestamp)}  Session {sanitize(gap.session)}: no response from {member} "
        f"for {format_duration(gap.seconds)} ({sanitize(gap.error)}); {ending}"
    )


def build_gap_document(gap: ProbeGap) -> JsonObject:
    return {
        "kind": "gap",
        "time": gap.timestamp,
        "seconds": round(gap.seconds, 3),
        "session": gap.session,
        "lost": gap.lost_member,
        "found": gap.next_member,
        "message": gap.error,
    }


def _build_session_document(session: ProbeSession, *, with_writes: bool) -> JsonObject:
    return {
        "namespace": session.namespace,
        "session": session.home,
        "through": session.through,
        "operations": session.operations,
        "failures": session.failures,
        "longestGap": round(session.longest_gap, 3),
        "expired": session.expired,
        "writes": session.writes if with_writes else None,
        "lostWrites": session.lost_writes if with_writes else None,
        "refused": session.refused,
    }


def _build_totals(summary: ProbeSummary) -> JsonObject:
    return {
        "operations": summary.operations,
        "failures": summary.failures,
        "longestGap": round(summary.longest_gap, 3),
        "unmeasuredSeconds": round(summary.unmeasured, 3),
        "openGaps": [build_gap_document(gap) for gap in list_open_gaps(summary)],
    }


def _print_summary(summary: ProbeSummary, request: ProbeRequest) -> None:
    sessions = summary.sessions
    if request.output == "jsonl":
        rows: list[JsonValue] = [_build_session_document(session, with_writes=request.writes) for session in sessions]
        echo_json({"kind": "result", **_build_totals(summary), "sessions": rows})
        return

    columns: list[TextColumn[ProbeSession]] = [
        TextColumn("SESSION", lambda session: session.home),
        TextColumn("CONNECTED TO", lambda session: session.through or "none"),
        TextColumn("OPERATIONS", lambda session: str(session.operations), align_right=True),
        TextColumn("FAILED", lambda session: str(session.failures), align_right=True),
        TextColumn("LONGEST GAP", lambda session: format_duration(session.longest_gap), align_right=True),
        TextColumn("EXPIRED", lambda session: str(session.expired), align_right=True),
    ]
    if request.writes:
        columns.append(TextColumn("WRITES", lambda session: session.refused or str(session.writes)))
        columns.append(TextColumn("LOST WRITES", lambda session: str(session.lost_writes)))

    for gap in list_open_gaps(summary):
        echo(format_gap(gap))
    if summary.unmeasured:
        echo(f"Gaps were {describe_unmeasured(summary)}.")
    echo("")
    echo(format_table(sessions, *columns))
