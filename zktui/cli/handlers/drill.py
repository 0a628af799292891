"""`zktui drill process` and `zktui drill storage`: cause a failure on purpose, and follow the recovery."""

from collections.abc import Awaitable, Callable
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import handle_interrupts, is_interactive, read_line
from zktui.cli.handlers.document import format_for_stdout
from zktui.cli.handlers.output import echo, echo_event, echo_json, echo_prose, warn
from zktui.cli.handlers.rollout_common import check_findings
from zktui.cli.handlers.select_ensemble import build_ambiguity_error, find_ensembles, is_selected, select_ensemble
from zktui.cli.handlers.where import format_unfinished_drill
from zktui.operations.drills.documents import (
    build_process_preview,
    build_process_result,
    build_storage_preview,
    build_storage_result,
    format_event,
)
from zktui.operations.drills.service import DrillService
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.operations.summary import OperationPreview, OperationResult
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import to_json
from zktui.safety.model.errors import RunStartError
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_OK, BlockedError, UsageError, ZktuiError
from zktui.util.text import join_names, sanitize, to_sentence

OutputFormat = Literal["text", "jsonl"]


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
    _check_preview(build_process_preview(review), request)

    question = f"\nType {sanitize(request.member)} to kill its ZooKeeper process: "
    confirmation = await prompt_confirmation(question, review.confirmation, yes=request.yes)
    if confirmation is None:
        return EXIT_FAILED

    outcome = await run_uninterrupted(
        lambda: drills.run_process_drill(
            review, confirmation, build_event_printer(request.output), acknowledged=request.acknowledged
        )
    )
    return _report_result(build_process_result(outcome), request.output)


def _check_preview(preview: OperationPreview, request: ProcessDrillRequest | StorageDrillRequest) -> None:
    """Print the preview. Raises BlockedError if the drill cannot start, or if a stop was not acknowledged."""
    if request.output == "text":
        echo(format_for_stdout(preview.document))
    if not preview.can_start:
        obstacle = preview.obstacles[0]
        message = f"Cannot start the drill. {to_sentence(obstacle.text)} Nothing was changed."
        raise BlockedError(sanitize(message), sanitize(obstacle.hint))
    check_findings(preview.findings, request.acknowledged, previewed=request.output == "text")


def _report_result(result: OperationResult, output: OutputFormat) -> int:
    if output == "text":
        echo(f"\n{format_for_stdout(result.document)}")
    return EXIT_OK if result.succeeded else EXIT_FAILED


def require_drills(session: Session) -> DrillService:
    if session.drills is None:
        raise ZktuiError("Drills need a connection to a Kubernetes cluster.")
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
        raise UsageError(
            "Cannot ask for confirmation without a terminal.", "Nothing was changed. Add --yes to confirm."
        )
    echo_prose(question)
    answer = (await read_line() or "").strip()
    if answer != expected:
        echo("Nothing was changed.")
        return None
    return answer


async def run_uninterrupted[T](work: Callable[[], Awaitable[T]]) -> T:
    """Run the drill to its end and return its outcome. Ctrl-C only prints a notice. Raises BlockedError."""

    def on_interrupt(_: object) -> None:
        warn("A drill cannot be interrupted. It continues until the ensemble recovers or the drill times out.")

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
        echo_event(event.timestamp, format_event(event))

    return print_event


# --- storage drill ----------------------------------------------------------------------------------------------------


class StorageDrillRequest(Struct, frozen=True):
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
        return await _finish_interrupted(session, drills, unfinished, request)
    if unfinished:
        for drill in unfinished:
            warn(format_unfinished_drill(drill))
        return EXIT_BLOCKED

    view = await select_ensemble(session)
    review = await drills.review_storage(view.ensemble, orphan=request.orphan, accept_outage=request.accept_outage)
    _check_preview(build_storage_preview(review), request)

    question = f"\nType {sanitize(review.confirmation)} to delete and recreate this StatefulSet: "
    confirmation = await prompt_confirmation(question, review.confirmation, yes=request.yes)
    if confirmation is None:
        return EXIT_FAILED

    on_event = build_event_printer(request.output)
    outcome = await run_uninterrupted(
        lambda: drills.run_storage_drill(
            review, confirmation, on_event, accept_outage=request.accept_outage, acknowledged=request.acknowledged
        )
    )
    return _report_result(build_storage_result(outcome), request.output)


async def _finish_interrupted(
    session: Session, drills: DrillService, unfinished: tuple[DrillRecovery, ...], request: StorageDrillRequest
) -> int:
    settings = session.settings
    # A drill may have deleted its StatefulSet, so the cluster is needed only for the ensemble's other names.
    found = await find_ensembles(session) if settings.ensemble else ()
    matching = [
        drill
        for drill in unfinished
        if settings.statefulset in ("", drill.name) and is_selected(session, found, drill.namespace, drill.name)
    ]
    names = sorted({f"{drill.namespace}/{drill.name}" for drill in matching})
    if len(names) > 1 and (settings.statefulset or settings.ensemble):
        raise build_ambiguity_error(join_names(names))

    if not matching:
        report = echo if request.output == "text" else warn
        scope = "ensemble" if unfinished else "cluster"
        report(f"No unfinished storage drill found for this {scope}.")
        for drill in unfinished:
            warn(format_unfinished_drill(drill))
        return EXIT_OK

    codes: list[int] = []
    for drill in matching:
        outcome = await run_uninterrupted(lambda drill=drill: drills.finish(drill, build_event_printer(request.output)))
        codes.append(_report_result(build_storage_result(outcome), request.output))
    return max(codes)
