"""`zktui drill process` and `zktui drill storage`: something is broken on purpose, and followed until it is well."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Literal, TypeVar

from msgspec import Struct

from zktui.cli.handlers.console import interactive, interrupts, read_line
from zktui.cli.handlers.output import say, say_json, warn
from zktui.cli.handlers.rollout_common import check_findings
from zktui.cli.handlers.select_ensemble import chosen
from zktui.cli.handlers.where import left_words
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import GateStatus, JournalEvent
from zktui.maintenance.state.journal import to_json
from zktui.operations.drills.model import ProcessOutcome, ProcessReview, StorageOutcome, StorageReview
from zktui.operations.drills.service import DrillService
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_OK, BlockedError, UsageError, ZktuiError
from zktui.util.text import format_time, sanitize

MARKS = {GateStatus.OK: "✓", GateStatus.WAITING: "…", GateStatus.BLOCKED: "✗"}

Output = Literal["text", "jsonl"]
T = TypeVar("T")


class ProcessRequest(Struct, frozen=True):
    member: str
    yes: bool = False
    output: Output = "text"
    acknowledged: frozenset[str] = frozenset()


async def drill_process(session: Session, request: ProcessRequest) -> int:
    """End one member's server and follow it. 0 when it is back, 1 when it is not. Raises ZktuiError."""
    drills = drills_of(session)
    view = await chosen(session, member=request.member)
    reviewed = await drills.review_process(view.ensemble, request.member)
    if request.output == "text":
        say(review_words(reviewed))
    if not reviewed.can_start:
        raise BlockedError(f"The server of {sanitize(request.member)} was not ended.", _closed(reviewed))
    check_findings(reviewed.findings, request.acknowledged)
    question = f"\nThis ends the ZooKeeper server in {sanitize(request.member)}. Type its name to go on: "
    typed = await confirmed(question, reviewed.confirmation, yes=request.yes)
    if typed is None:
        return EXIT_FAILED
    outcome = await told(
        lambda: drills.run_process_drill(reviewed, typed, teller(request.output), acknowledged=request.acknowledged)
    )
    if request.output == "text":
        say(outcome_words(outcome))
    return EXIT_OK if outcome.succeeded else EXIT_FAILED


def drills_of(session: Session) -> DrillService:
    if session.drills is None:
        raise ZktuiError("There is no way to drill here.")
    if session.settings.read_only:
        raise UsageError(session.settings.read_only_reason, "The drill was not started.")
    return session.drills


async def confirmed(question: str, word: str, *, yes: bool) -> str | None:
    """What was typed, or the word itself for --yes; None when it is something else. Raises UsageError."""
    if yes:
        return word
    if not interactive():
        raise UsageError("There is no terminal to ask whether to begin.", "Give --yes.")
    say(question)
    typed = (await read_line() or "").strip()
    if typed != word:
        say("Nothing was changed.")
        return None
    return typed


async def told(work: Callable[[], Awaitable[T]]) -> T:
    """The drill's outcome. It can't be broken off: Ctrl-C is answered, and it goes on to its end. Raises Blocked."""

    def heard(_: object) -> None:
        warn("A drill can't be interrupted: it runs until what it broke works again.")

    with interrupts(heard):
        try:
            return await work()
        except RunStartError as refused:
            raise BlockedError(sanitize(refused.message), sanitize(refused.hint)) from refused


def teller(output: Output) -> Callable[[JournalEvent], None]:
    """Prints each event as it happens."""

    def tell(event: JournalEvent) -> None:
        if output == "jsonl":
            say_json(to_json(event))
            return
        seconds = event.data.get("seconds")
        after = f"   +{seconds:.1f} s" if isinstance(seconds, int | float) else ""
        say(f"{format_time(event.timestamp)}  {sanitize(event.text)}{after}")

    return tell


def review_words(reviewed: ProcessReview) -> str:
    who = f"{reviewed.ensemble.namespace}/{reviewed.ensemble.name}"
    role = "the leader: an election follows" if reviewed.is_leader else "no leader"
    lines = [f"{sanitize(who)}: end the server of {sanitize(reviewed.member)} ({role})"]
    if reviewed.process is not None:
        lines.append(f"  process {reviewed.process.pid}, {sanitize(reviewed.process.program)}, by SIGTERM")
    lines += [f"  {MARKS[g.status]} {g.name}: {sanitize(g.evidence)}" for g in reviewed.gates]
    return "\n".join([*lines, *(f"  ✗ {sanitize(why)}" for why in reviewed.blockers)])


def _closed(reviewed: ProcessReview) -> str:
    if reviewed.blockers:
        return f"{sanitize(reviewed.blockers[0])}."
    gate = reviewed.blocked_gates[0]
    needs = f"; it takes: {sanitize(gate.remedy)}" if gate.remedy else ""
    return f"The {gate.name} gate is closed: {sanitize(gate.evidence)}{needs}."


def outcome_words(outcome: ProcessOutcome) -> str:
    steps = (
        ("silent", outcome.stopped),
        ("another led", outcome.elected),
        ("started again", outcome.restarted),
        ("Ready", outcome.ready),
        ("rejoined", outcome.rejoined),
    )
    times = ", ".join(f"{what} after {at:.1f} s" for what, at in steps if at is not None)
    lines = ["", f"{sanitize(outcome.member)}: {times or 'nothing was observed'}"]
    lines.append(f"without a quorum: {outcome.outage_seconds:.1f} s; leader now: {sanitize(outcome.leader) or 'none'}")
    if outcome.error:
        lines.append(f"{sanitize(outcome.error)}.")
    return "\n".join([*lines, f"journal: {sanitize(str(outcome.journal))}"])


# --- the StatefulSet deleted and applied again ------------------------------------------------------------------------


class StorageRequest(Struct, frozen=True):
    name: str = ""
    orphan: bool = True
    accept_outage: bool = False
    finish: bool = False
    yes: bool = False
    output: Output = "text"
    acknowledged: frozenset[str] = frozenset()


async def drill_storage(session: Session, request: StorageRequest) -> int:
    """Delete, apply again, find the data. 0 when it is all there, 1 when not, 3 while an earlier one waits for its end.

    Raises ZktuiError.
    """
    drills = drills_of(session)
    left = drills.list_unfinished()
    if request.finish:
        return await _finish(drills, left, request)
    if left:
        for which in left:
            warn(left_words(which))
        return EXIT_BLOCKED
    view = await chosen(session, name=request.name)
    reviewed = await drills.review_storage(view.ensemble, orphan=request.orphan, accept_outage=request.accept_outage)
    if request.output == "text":
        say(_review(reviewed))
    if not reviewed.can_start:
        raise BlockedError("Nothing was deleted.", f"Not now: {sanitize(reviewed.blockers[0])}.")
    check_findings(reviewed.findings, request.acknowledged)
    question = f"\nThis deletes the StatefulSet {sanitize(reviewed.confirmation)} and creates it again. Type its name to go on: "
    typed = await confirmed(question, reviewed.confirmation, yes=request.yes)
    if typed is None:
        return EXIT_FAILED
    tell = teller(request.output)
    outcome = await told(
        lambda: drills.run_storage_drill(
            reviewed, typed, tell, accept_outage=request.accept_outage, acknowledged=request.acknowledged
        )
    )
    return _conclude(outcome, request)


async def _finish(drills: DrillService, left: tuple[DrillRecovery, ...], request: StorageRequest) -> int:
    mine = [which for which in left if request.name in ("", which.name, f"{which.namespace}/{which.name}")]
    if not mine:
        say("No storage drill of this cluster waits for its end.")
        return EXIT_OK
    codes = [
        _conclude(await told(lambda which=which: drills.finish(which, teller(request.output))), request)
        for which in mine
    ]
    return max(codes)


def _review(reviewed: StorageReview) -> str:
    ensemble = reviewed.ensemble
    cascade = "orphan" if reviewed.orphan else "background"
    who = f"{sanitize(ensemble.namespace)}/{sanitize(ensemble.name)}"
    lines = [f"{who}: delete the StatefulSet (--cascade={cascade}), and create it again as it was"]
    lines += [f"  · {sanitize(text)}" for text in reviewed.remarks]
    return "\n".join([*lines, *(f"  ✗ {sanitize(why)}" for why in reviewed.blockers)])


def _conclude(outcome: StorageOutcome, request: StorageRequest) -> int:
    if request.output == "text":
        steps = (("gone", outcome.deleted), ("there again", outcome.recreated), ("whole", outcome.recovered))
        times = ", ".join(f"{what} after {at:.1f} s" for what, at in steps if at is not None)
        say(f"\n{sanitize(outcome.name)}: {times or 'nothing was observed'}")
        if outcome.verified and not outcome.data_checked:
            say("nothing was left to find; what the drill had written is cleared up")
        elif outcome.verified:
            say(f"the data written before is on {', '.join(map(sanitize, outcome.verified))}")
        for line in (*outcome.missing, *((outcome.error,) if outcome.error else ())):
            say(f"✗ {sanitize(line)}")
        say(f"kept in {sanitize(str(outcome.folder))}")
    return EXIT_OK if outcome.succeeded else EXIT_FAILED
