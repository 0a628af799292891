"""`zktui probe`: what clients feel right now, by one session at each member, for as long as it is asked to look."""

from __future__ import annotations

import asyncio
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import interrupts
from zktui.cli.handlers.output import TextColumn, say, say_json, table
from zktui.cli.handlers.status import nothing_found, settle
from zktui.core.interfaces import ClientProbe, ProbeGap, ProbeSession, ProbeSummary
from zktui.maintenance.model.run import JsonValue
from zktui.maintenance.report.probe_gaps import list_open_gaps
from zktui.session import Session
from zktui.util import terminal
from zktui.util.errors import EXIT_BLOCKED, EXIT_OK, BlockedError, UsageError, ZktuiError
from zktui.util.text import format_age, format_count, format_time, sanitize

STEP = 0.5
"""Seconds between two looks at what was felt, and at the pods as they are now."""
QUIET = 10.0
"""Seconds without news after which it says that there is none."""

Output = Literal["text", "jsonl"]
Document = dict[str, JsonValue]


class ProbeRequest(Struct, frozen=True):
    """What the command line asked for. `seconds` None: until it is interrupted."""

    seconds: float | None = None
    writes: bool = False
    output: Output = "text"


async def probe(session: Session, request: ProbeRequest) -> int:
    """Look until the time is over or Ctrl-C. 0 when no operation failed, else 3. Raises ZktuiError for no ensemble."""
    if request.writes and session.settings.read_only:
        raise UsageError(session.settings.read_only_reason, "Nothing was changed. Omit --writes to only read.")
    if session.make_probe is None:
        raise ZktuiError("There is no way to probe here.")
    await settle(session, "what is there is probed", lambda view: view.is_loaded)
    if not session.store.get_view().ensembles:
        raise nothing_found(session)
    felt = await _Watch(session, session.make_probe(request.writes), request).watch()
    _conclude(felt, request)
    return EXIT_BLOCKED if felt.failures or not felt.operations else EXIT_OK


class _Watch:
    """One probe, and what of it has been printed."""

    def __init__(self, session: Session, probe: ClientProbe, request: ProbeRequest) -> None:
        self._session = session
        self._probe = probe
        self._request = request
        self._over = asyncio.Event()
        self._printed: set[tuple[str, float]] = set()
        self._known: tuple[str, ...] = ()

    async def watch(self) -> ProbeSummary:
        clock = self._session.clock
        began = told = clock.now()
        with interrupts(lambda _: self._over.set()):
            try:
                while not (self._over.is_set() or terminal.is_stdout_lost()):
                    self._tell_pods()
                    if (summary := self._probe.summarize()).off and not summary.sessions:
                        raise BlockedError(sanitize(summary.off), "Raise maxClientCnxns to 4 or more to use the probe.")
                    if self._print():
                        told = clock.now()
                    elif clock.now() - told >= QUIET:
                        told = clock.now()
                        self._say_quiet(clock.now() - began)
                    left = STEP if self._request.seconds is None else began + self._request.seconds - clock.now()
                    if left <= 0:
                        break
                    await self._wait(min(STEP, left))
            finally:
                felt = await self._probe.stop()
        return felt

    async def _wait(self, seconds: float) -> None:
        try:
            async with asyncio.timeout(seconds):
                await self._over.wait()
        except TimeoutError:
            pass

    def _tell_pods(self) -> None:
        for shown in self._session.store.get_view().ensembles:
            self._probe.start(shown.ensemble, tuple(member.pod for member in shown.members))

    def _print(self) -> bool:
        """Sessions that began, and gaps that are over since the last look; whether there was anything."""
        felt = self._probe.summarize()
        known = tuple(sanitize(session.home) for session in felt.sessions)
        new = [gap for gap in felt.gaps if gap.found and (gap.session, gap.wall) not in self._printed]
        self._printed.update((gap.session, gap.wall) for gap in new)
        began = known != self._known
        self._known = known
        if self._request.output == "jsonl":
            for gap in new:
                say_json(gap_document(gap))
            return bool(new)
        if began:
            say(
                f"{format_time(self._session.clock.timestamp())}  {format_count(len(known), 'session')}: {', '.join(known)}"
            )
        for gap in new:
            say(gap_line(gap))
        return bool(new) or began

    def _say_quiet(self, seconds: float) -> None:
        felt = self._probe.summarize()
        now = self._session.clock.timestamp()
        if self._request.output == "jsonl":
            say_json({"kind": "felt", "time": now, **_figures(felt)})
            return
        lasting = ", ".join(sanitize(gap.session) for gap in list_open_gaps(felt))
        failed = f"{felt.failures} failed" if felt.failures else "none failed"
        words = f"{felt.operations} operations in {format_age(seconds)}, {failed}, longest gap {felt.longest_gap:.1f} s"
        say(f"{format_time(now)}  {words}{f'; no answer in the session of {lasting}' if lasting else ''}")


def gap_line(gap: ProbeGap) -> str:
    """One line for people, in local time."""
    then = f", then {sanitize(gap.found)} answered" if gap.found else ", and it lasts"
    return (
        f"{format_time(gap.wall)}  session of {sanitize(gap.session)}: {gap.seconds:.1f} s without an answer from "
        f"{sanitize(gap.lost) or 'any member'} ({sanitize(gap.why)}){then}"
    )


def gap_document(gap: ProbeGap) -> Document:
    found: Document = {"kind": "gap", "time": gap.wall, "seconds": round(gap.seconds, 3), "session": gap.session}
    return {**found, "lost": gap.lost, "found": gap.found, "message": gap.why}


def _figures(felt: ProbeSummary) -> Document:
    return {
        "operations": felt.operations,
        "failures": felt.failures,
        "longestGap": round(felt.longest_gap, 3),
        "openGaps": [gap_document(gap) for gap in list_open_gaps(felt)],
    }


def _conclude(felt: ProbeSummary, request: ProbeRequest) -> None:
    sessions = felt.sessions
    if request.output == "jsonl":
        rows: list[JsonValue] = [
            {
                "namespace": s.namespace,
                "session": s.home,
                "through": s.through,
                "operations": s.operations,
                "failures": s.failures,
                "longestGap": round(s.longest_gap, 3),
                "expired": s.expired,
                "writes": s.writes if request.writes else None,
                "lostWrites": s.lost_writes if request.writes else None,
                "refused": s.refused,
            }
            for s in sessions
        ]
        say_json({"kind": "result", **_figures(felt), "sessions": rows})
        return
    columns: list[TextColumn[ProbeSession]] = [
        TextColumn("SESSION", lambda session: session.home),
        TextColumn("THROUGH", lambda session: session.through or "none"),
        TextColumn("OPERATIONS", lambda session: str(session.operations), align_right=True),
        TextColumn("FAILED", lambda session: str(session.failures), align_right=True),
        TextColumn("LONGEST GAP", lambda session: f"{session.longest_gap:.1f} s", align_right=True),
        TextColumn("EXPIRED", lambda session: str(session.expired), align_right=True),
    ]
    if request.writes:
        columns.append(TextColumn("WRITES", lambda session: session.refused or str(session.writes)))
        columns.append(TextColumn("LOST", lambda session: str(session.lost_writes)))
    for gap in list_open_gaps(felt):
        say(gap_line(gap))
    say("")
    say(table(sessions, *columns))
