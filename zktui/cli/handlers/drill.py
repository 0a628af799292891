"""`zktui drill process` and `zktui drill storage`: cause a failure on purpose, and follow the recovery."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Literal, TypeVar

from msgspec import Struct

from zktui.cli.handlers.console import handle_interrupts, is_interactive, read_line
from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.rollout_common import check_findings
from zktui.cli.handlers.select_ensemble import select_ensemble
from zktui.cli.handlers.where import format_unfinished_drill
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

OutputFormat = Literal["text", "jsonl"]
T = TypeVar("T")


class ProcessDrillRequest(Struct, frozen=True):
    member: str
    yes: bool = False
    output: OutputFormat = "text"
    acknowledged: frozenset[str] = frozenset()


async def run_process_drill(session: Session, request: ProcessDrillRequest) -> int:
    """Stop one member's server and follow its recovery. Return 0 if it rejoins, otherwise 1. Raises ZktuiError."""
    drills = require_drills(session)
    view = await select_ensemble(session, member=request.member)
    review = await drills.review_process(view.ensemble, request.member)
    if request.output == "text":
        echo(format_process_review(review))
    if not review.can_start:
        raise BlockedError(f"The server of {sanitize(request.member)} was not ended.", _describe_blocker(review))
    check_findings(review.findings, request.acknowledged)
    question = f"\nThis ends the ZooKeeper server in {sanitize(request.member)}. Type its name to go on: "
    confirmation = await prompt_confirmation(question, review.confirmation, yes=request.yes)
    if confirmation is None:
        return EXIT_FAILED
    outcome = await run_uninterrupted(
        lambda: drills.run_process_drill(
            review, confirmation, build_event_printer(request.output), acknowledged=request.acknowledged
        )
    )
    if request.output == "text":
        echo(format_process_outcome(outcome))
    return EXIT_OK if outcome.succeeded else EXIT_FAILED


def require_drills(session: Session) -> DrillService:
    if session.drills is None:
        raise ZktuiError("There is no way to drill here.")
    if session.settings.read_only:
        raise UsageError(session.settings.read_only_reason, "The drill was not started.")
    return session.drills


async def prompt_confirmation(question: str, expected: str, *, yes: bool) -> str | None:
    """Prompt the user to type `expected`, and return it, or None if the input differs. `yes` skips the prompt.

    Raises UsageError if there is no terminal.
    """
    if yes:
        return expected
    if not is_interactive():
        raise UsageError("There is no terminal to ask whether to begin.", "Give --yes.")
    echo(question)
    answer = (await read_line() or "").strip()
    if answer != expected:
        echo("Nothing was changed.")
        return None
    return answer


async def run_uninterrupted(work: Callable[[], Awaitable[T]]) -> T:
    """Run the drill to its end and return its outcome. Ctrl-C only prints a notice. Raises BlockedError."""

    def on_interrupt(_: object) -> None:
        warn("A drill can't be interrupted: it runs until what it broke works again.")

    with handle_interrupts(on_interrupt):
        try:
            return await work()
        except RunStartError as error:
            raise BlockedError(sanitize(error.message), sanitize(error.hint)) from error


def build_event_printer(output: OutputFormat) -> Callable[[JournalEvent], None]:
    """Return a callback that prints each event as it happens."""

    def print_event(event: JournalEvent) -> None:
        if output == "jsonl":
            echo_json(to_json(event))
            return
        seconds = event.data.get("seconds")
        elapsed = f"   +{seconds:.1f} s" if isinstance(seconds, int | float) else ""
        echo(f"{format_time(event.timestamp)}  {sanitize(event.text)}{elapsed}")

    return print_event


def format_process_review(review: ProcessReview) -> str:
    ensemble_name = f"{review.ensemble.namespace}/{review.ensemble.name}"
    role = "the leader: an election follows" if review.is_leader else "no leader"
    lines = [f"{sanitize(ensemble_name)}: end the server of {sanitize(review.member)} ({role})"]
    if review.process is not None:
        lines.append(f"  process {review.process.pid}, {sanitize(review.process.program)}, by SIGTERM")
    lines += [f"  {MARKS[g.status]} {g.name}: {sanitize(g.evidence)}" for g in review.gates]
    return "\n".join([*lines, *(f"  ✗ {sanitize(reason)}" for reason in review.blockers)])


def _describe_blocker(review: ProcessReview) -> str:
    if review.blockers:
        return f"{sanitize(review.blockers[0])}."
    gate = review.blocked_gates[0]
    remedy = f"; it takes: {sanitize(gate.remedy)}" if gate.remedy else ""
    return f"The {gate.name} gate is closed: {sanitize(gate.evidence)}{remedy}."


def format_process_outcome(outcome: ProcessOutcome) -> str:
    steps = (
        ("silent", outcome.stopped),
        ("another led", outcome.elected),
        ("started again", outcome.restarted),
        ("Ready", outcome.ready),
        ("rejoined", outcome.rejoined),
    )
    times = ", ".join(f"{label} after {seconds:.1f} s" for label, seconds in steps if seconds is not None)
    lines = ["", f"{sanitize(outcome.member)}: {times or 'nothing was observed'}"]
    lines.append(f"without a quorum: {outcome.outage_seconds:.1f} s; leader now: {sanitize(outcome.leader) or 'none'}")
    if outcome.error:
        lines.append(f"{sanitize(outcome.error)}.")
    return "\n".join([*lines, f"journal: {sanitize(str(outcome.journal))}"])


# --- storage drill ----------------------------------------------------------------------------------------------------


class StorageDrillRequest(Struct, frozen=True):
    name: str = ""
    orphan: bool = True
    accept_outage: bool = False
    finish: bool = False
    yes: bool = False
    output: OutputFormat = "text"
    acknowledged: frozenset[str] = frozenset()


async def run_storage_drill(session: Session, request: StorageDrillRequest) -> int:
    """Delete the StatefulSet, apply it again, and verify the data. Raises ZktuiError.

    Return 0 if all data is present, 1 if not, and 3 while an earlier drill is unfinished.
    """
    drills = require_drills(session)
    unfinished = drills.list_unfinished()
    if request.finish:
        return await _finish_interrupted(drills, unfinished, request)
    if unfinished:
        for drill in unfinished:
            warn(format_unfinished_drill(drill))
        return EXIT_BLOCKED
    view = await select_ensemble(session, name=request.name)
    review = await drills.review_storage(view.ensemble, orphan=request.orphan, accept_outage=request.accept_outage)
    if request.output == "text":
        echo(_format_storage_review(review))
    if not review.can_start:
        raise BlockedError("Nothing was deleted.", f"Not now: {sanitize(review.blockers[0])}.")
    check_findings(review.findings, request.acknowledged)
    name = sanitize(review.confirmation)
    question = f"\nThis deletes the StatefulSet {name} and creates it again. Type its name to go on: "
    confirmation = await prompt_confirmation(question, review.confirmation, yes=request.yes)
    if confirmation is None:
        return EXIT_FAILED
    on_event = build_event_printer(request.output)
    outcome = await run_uninterrupted(
        lambda: drills.run_storage_drill(
            review, confirmation, on_event, accept_outage=request.accept_outage, acknowledged=request.acknowledged
        )
    )
    return _report_storage_outcome(outcome, request)


async def _finish_interrupted(
    drills: DrillService, unfinished: tuple[DrillRecovery, ...], request: StorageDrillRequest
) -> int:
    matching = [drill for drill in unfinished if request.name in ("", drill.name, f"{drill.namespace}/{drill.name}")]
    if not matching:
        echo("No storage drill of this cluster waits for its end.")
        return EXIT_OK
    codes = [
        _report_storage_outcome(
            await run_uninterrupted(lambda drill=drill: drills.finish(drill, build_event_printer(request.output))),
            request,
        )
        for drill in matching
    ]
    return max(codes)


def _format_storage_review(review: StorageReview) -> str:
    ensemble = review.ensemble
    cascade = "orphan" if review.orphan else "background"
    ensemble_name = f"{sanitize(ensemble.namespace)}/{sanitize(ensemble.name)}"
    lines = [f"{ensemble_name}: delete the StatefulSet (--cascade={cascade}), and create it again as it was"]
    lines += [f"  · {sanitize(text)}" for text in review.remarks]
    return "\n".join([*lines, *(f"  ✗ {sanitize(reason)}" for reason in review.blockers)])


def _report_storage_outcome(outcome: StorageOutcome, request: StorageDrillRequest) -> int:
    if request.output == "text":
        steps = (("gone", outcome.deleted), ("there again", outcome.recreated), ("whole", outcome.recovered))
        times = ", ".join(f"{label} after {seconds:.1f} s" for label, seconds in steps if seconds is not None)
        echo(f"\n{sanitize(outcome.name)}: {times or 'nothing was observed'}")
        if outcome.verified and not outcome.data_checked:
            echo("nothing was left to find; what the drill had written is cleared up")
        elif outcome.verified:
            echo(f"the data written before is on {', '.join(map(sanitize, outcome.verified))}")
        for line in (*outcome.missing, *((outcome.error,) if outcome.error else ())):
            echo(f"✗ {sanitize(line)}")
        echo(f"kept in {sanitize(str(outcome.folder))}")
    return EXIT_OK if outcome.succeeded else EXIT_FAILED
