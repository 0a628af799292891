"""`zktui drill process` and `zktui drill storage`: cause a failure on purpose, and follow the recovery."""

from collections.abc import Awaitable, Callable
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import handle_interrupts, is_interactive, read_line
from zktui.cli.handlers.document import format_for_stdout
from zktui.cli.handlers.output import echo, echo_event, echo_json, echo_prose, warn
from zktui.cli.handlers.rollout_common import build_json_object
from zktui.cli.handlers.select_ensemble import build_ambiguity_error, find_ensembles, is_selected, select_ensemble
from zktui.cli.handlers.stop_review import JsonFields, build_start_error, present_review
from zktui.cli.handlers.sync import sync_or_warn
from zktui.cli.handlers.where import format_unfinished_drill
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.drills.documents import (
    build_finish_preview,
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
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_OK, BlockedError, UsageError, ZktuiError
from zktui.util.text import join_names, sanitize

OutputFormat = Literal["text", "jsonl"]


class ProcessDrillRequest(Struct, frozen=True):
    member: str
    yes: bool = False
    output: OutputFormat = "text"
    plan_only: bool = False
    options: StopOptions = DEFAULT_OPTIONS


async def run_process_drill(session: Session, request: ProcessDrillRequest) -> int:
    """Stop one member's server and follow its recovery. Return 0 if it rejoins, otherwise 1. Raises ZktuiError."""
    drills = require_drills(session, plan_only=request.plan_only)
    await sync_or_warn(session, "the review may be incomplete")
    view = await select_ensemble(session, member=request.member)
    review = await drills.review_process(view.ensemble, request.member, request.options)
    if (exit_code := _present(build_process_preview(review), view.ensemble, request)) is not None:
        return exit_code

    question = f"Type {sanitize(request.member)} to kill its ZooKeeper process: "
    confirmation = await prompt_confirmation(question, review.confirmation, yes=request.yes)
    if confirmation is None:
        return EXIT_FAILED

    outcome = await run_uninterrupted(
        lambda: drills.run_process_drill(review, confirmation, build_event_printer(request.output))
    )
    return _report_result(build_process_result(outcome), request.output)


def _present(
    preview: OperationPreview, target: Ensemble | DrillRecovery, request: ProcessDrillRequest | StorageDrillRequest
) -> int | None:
    """Print the review, as `present_review` does."""

    def print_json(fields: JsonFields) -> None:
        echo_json(build_json_object("DrillPlan", target, message=preview.summary, **fields))

    is_json = request.output == "jsonl"
    return present_review(preview, plan_only=request.plan_only, print_json=print_json if is_json else None)


def _report_result(result: OperationResult, output: OutputFormat) -> int:
    if output == "text":
        echo(f"\n{format_for_stdout(result.document)}")
    return EXIT_OK if result.succeeded else EXIT_FAILED


def require_drills(session: Session, *, plan_only: bool) -> DrillService:
    if session.drills is None:
        raise ZktuiError("Drills need a connection to a Kubernetes cluster.")
    if session.settings.read_only and not plan_only:
        raise BlockedError(
            session.settings.read_only_reason, "The drill was not started. To see the review, add --plan."
        )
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
    """Run the drill to its end and return its outcome. Ctrl-C only prints a notice. Raises ZktuiError."""

    def on_interrupt(_: object) -> None:
        warn("A drill cannot be interrupted. It continues until the ensemble recovers or the drill times out.")

    with handle_interrupts(on_interrupt):
        try:
            return await work()
        except RunStartError as error:
            raise build_start_error(error) from error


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
    finish: bool = False
    yes: bool = False
    output: OutputFormat = "text"
    plan_only: bool = False
    options: StopOptions = DEFAULT_OPTIONS


async def run_storage_drill(session: Session, request: StorageDrillRequest) -> int:
    """Delete the StatefulSet, apply it again, and verify the data. Raises ZktuiError.

    Return 0 if all data is present, 1 if not, and 3 while an earlier drill is unfinished.
    """
    drills = require_drills(session, plan_only=request.plan_only)
    unfinished = drills.list_unfinished()
    if request.finish:
        return await _finish_interrupted(session, drills, unfinished, request)
    if unfinished:
        for drill in unfinished:
            warn(format_unfinished_drill(drill))
        return EXIT_BLOCKED

    await sync_or_warn(session, "the review may be incomplete")
    view = await select_ensemble(session)
    review = await drills.review_storage(view.ensemble, request.options, orphan=request.orphan)
    if (exit_code := _present(build_storage_preview(review), view.ensemble, request)) is not None:
        return exit_code

    question = f"Type {sanitize(review.confirmation)} to delete and recreate this StatefulSet: "
    confirmation = await prompt_confirmation(question, review.confirmation, yes=request.yes)
    if confirmation is None:
        return EXIT_FAILED

    on_event = build_event_printer(request.output)
    outcome = await run_uninterrupted(lambda: drills.run_storage_drill(review, confirmation, on_event))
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

    if request.plan_only:
        return max(_present(build_finish_preview(drill), drill, request) or EXIT_OK for drill in matching)

    codes: list[int] = []
    for drill in matching:
        outcome = await run_uninterrupted(lambda drill=drill: drills.finish(drill, build_event_printer(request.output)))
        codes.append(_report_result(build_storage_result(outcome), request.output))
    return max(codes)
