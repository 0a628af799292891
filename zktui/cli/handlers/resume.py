"""`zktui resume` and `zktui abort`: take over an unfinished run, to continue it or to end it."""

import asyncio
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import is_interactive, read_line
from zktui.cli.handlers.document import format_for_stdout
from zktui.cli.handlers.output import echo, echo_prose, warn
from zktui.cli.handlers.run_follower import RunFollower
from zktui.cli.handlers.select_ensemble import filter_runs
from zktui.cli.handlers.unfinished import LEASE_POLL_INTERVAL, UnfinishedOverview, read_overview
from zktui.core.advice import command_hints
from zktui.maintenance.model.options import HoldKind, OptionChanges
from zktui.maintenance.model.run import UnfinishedRun
from zktui.maintenance.resume.document import (
    build_discard_confirmation,
    build_resume_confirmation,
    build_unfinished_document,
    get_owner,
)
from zktui.maintenance.resume.takeover import (
    PERMISSION_HINT,
    describe_active_run,
    require_command,
    require_fitting_until,
)
from zktui.maintenance.service import MaintenanceService
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import CommandMissingError, RunStartError
from zktui.session import Session
from zktui.util.errors import EXIT_FAILED, EXIT_OK, BlockedError, NotPermittedError, UsageError
from zktui.util.structs import replace
from zktui.util.text import format_duration, sanitize, summarize_names


class ResumeRequest(Struct, frozen=True):
    """The arguments of `zktui resume` and `zktui abort`.

    `confirmation` is the run id given with --take-over. `run` may be empty if only one run is unfinished.
    """

    run: str = ""
    confirmation: str = ""
    abort: bool = False
    yes: bool = False
    changes: OptionChanges = OptionChanges()
    output: Literal["text", "jsonl"] = "text"
    verbose: bool = False

    @property
    def verb(self) -> str:
        return "abort" if self.abort else "resume"


async def run_resume(session: Session, request: ResumeRequest) -> int:
    """Find the run, confirm, wait until its Lease is free, and resume or abort it.

    Return the exit code. Raises ZktuiError.
    """
    run = await _find_run(session, request)
    if run is None:
        report = echo if request.output == "text" else warn
        report(f"No unfinished runs in context {sanitize(session.context.name)}.")
        return EXIT_OK
    _check_resumable(run, request)

    if request.output == "text":
        _print_run(session, run, request)
    confirmation = request.confirmation or await _prompt_takeover(run, session.context.name)
    if not request.yes and not confirmation and not await _confirm(run, request, session.context.name):
        warn("Canceled. Nothing was changed.")
        return EXIT_FAILED

    run = await _wait_until_free(session.maintenance, run)
    try:
        if request.abort:
            engine = await session.maintenance.abandon(run, confirmation)
        else:
            engine = await session.maintenance.resume(run, confirmation, changes=request.changes)
    except CommandMissingError as error:
        raise UsageError(error.message, error.hint) from error
    except RunStartError as error:
        raise BlockedError(error.message, error.hint) from error

    code = await RunFollower(engine, jsonl=request.output != "text", verbose=request.verbose).follow()
    aborted = request.abort and engine.run.status is RunStatus.ABORTED
    return EXIT_OK if aborted else code


async def _find_run(session: Session, request: ResumeRequest) -> UnfinishedRun | None:
    """Return the run that the request selects, or None if nothing is unfinished. Raises ZktuiError."""
    overview = await read_overview(session)
    runs = overview.runs
    if request.run and all(candidate.run_id != request.run for candidate in runs):
        stopped = await session.maintenance.find_stopped(request.run)
        runs = (stopped,) if stopped is not None else ()
        failures = (*overview.read_failures, *session.maintenance.read_failures)
        overview = replace(overview, read_failures=tuple(dict.fromkeys(failures)))

    if not runs:
        _check_absent_run(overview, request)
    return select_run(filter_runs(session, runs, request.run, request.verb), request)


def _print_run(session: Session, run: UnfinishedRun, request: ResumeRequest) -> None:
    """Print the run with the options that it would continue with, and what the command is about to do."""
    options = request.changes.apply(run.options)
    if options != run.options:  # the next step was derived from the recorded options
        run = replace(run, options=options, next_step="Continue the run with the changed options.")
    details = build_unfinished_document(
        replace(run, next_step=""), session.clock.timestamp(), session.store.get_view(), with_actions=False
    )
    confirmation = build_discard_confirmation(run) if request.abort else build_resume_confirmation(run)
    echo(format_for_stdout((*details, *confirmation)))


def _check_absent_run(overview: UnfinishedOverview, request: ResumeRequest) -> None:
    """Raise an error if a run that was not found here may still exist.

    Raises BlockedError if the run is known to be in another cluster. If some reads failed, its absence proves nothing,
    and this raises BlockedError or NotPermittedError.
    """
    context = sanitize(overview.context.name)
    journal_runs = [run for run in overview.journal_runs if request.run in ("", run.run_id)]
    remote_run = next((run for run in journal_runs if not run.in_this_cluster), None)
    if remote_run is not None:
        location = f"context {remote_run.context.name}" if remote_run.context is not None else "another cluster"
        command = remote_run.connection_flags.format_zktui(
            request.verb, remote_run.run_id, namespace=remote_run.namespace
        )
        raise BlockedError(
            sanitize(f"Run {remote_run.run_id} belongs to {location}, not to context {context}. Nothing was changed."),
            sanitize(f"To {request.verb} it: {command}"),
        )

    if overview.read_failures:
        problem = f"Cannot read run {journal_runs[0].run_id}" if journal_runs else "Cannot check for unfinished runs"
        reasons = "; ".join(str(failure) for failure in overview.read_failures)
        is_forbidden = any(failure.denied for failure in overview.read_failures)
        error_type = NotPermittedError if is_forbidden and not journal_runs else BlockedError
        hint = PERMISSION_HINT if is_forbidden else "Check the connection to the API server and try again."
        raise error_type(sanitize(f"{problem}: {reasons}. Nothing was changed."), hint)


def select_run(runs: tuple[UnfinishedRun, ...], request: ResumeRequest) -> UnfinishedRun | None:
    """Return the requested run, or None if there is none. Raises UsageError for an unknown or ambiguous run."""
    if request.run:
        named = next((run for run in runs if run.run_id == request.run), None)
        if named is None:
            hint = f"To list unfinished runs: {command_hints.format_zktui('where')}"
            raise UsageError(f"Unfinished run {sanitize(request.run)} not found.", hint)
        return named
    if len(runs) > 1:
        names = sanitize(summarize_names((run.run_id for run in runs), 10))
        raise UsageError(f"{len(runs)} runs are unfinished: {names}.", "Specify a run ID.")
    return runs[0] if runs else None


def _check_resumable(run: UnfinishedRun, request: ResumeRequest) -> None:
    if run.blocking_reason and not request.abort:
        hint = f"For the commands to finish it manually: {command_hints.format_zktui('where')}"
        raise BlockedError(f"Cannot resume the run. {run.blocking_reason}", hint)
    if run.wait is None:
        raise BlockedError(*describe_active_run(run.run_id, run.holder))

    try:
        require_fitting_until(run.options, request.changes)
    except RunStartError as error:
        raise BlockedError(error.message, error.hint) from error

    options = request.changes.apply(run.options)
    if run.needs_command and not request.abort:
        try:
            require_command(run.run_id, options)
        except CommandMissingError as error:
            raise UsageError(error.message, error.hint) from error

    if not is_interactive():
        _check_needs_no_terminal(run, request, options.hold.kind)


def _check_needs_no_terminal(run: UnfinishedRun, request: ResumeRequest, hold: HoldKind) -> None:
    """Raise ZktuiError if the takeover, the confirmation or the hold would prompt the user."""
    if run.confirmation and not request.confirmation:
        command = command_hints.format_zktui(request.verb, "--take-over", run.confirmation, namespace=run.namespace)
        hint = f"If the run is no longer active, take it over: {command}"
        raise BlockedError(f"Run {run.run_id} is owned by {get_owner(run)}. Nothing was changed.", hint)
    if not request.yes and not request.confirmation:
        raise UsageError("Cannot ask for confirmation without a terminal. Nothing was changed.", "Add --yes.")
    if not request.abort and hold is HoldKind.ASK:
        hint = "Add --hold SECONDS or --hold leave, or resume the run in a terminal."
        raise UsageError("The run uses a manual hold, which needs a terminal. Nothing was changed.", hint)


async def _prompt_takeover(run: UnfinishedRun, context: str) -> str:
    """Prompt for the confirmation that another user's run requires. The service rejects a wrong one later."""
    if not run.confirmation:
        return ""
    echo_prose(
        "\n" + sanitize(f"Take over the run from {get_owner(run)} in context {context}? Type {run.confirmation}: ")
    )
    return (await read_line() or "").strip()


async def _confirm(run: UnfinishedRun, request: ResumeRequest, context: str) -> bool:
    if run.confirmation:
        return False  # the takeover prompt was left empty
    verb = "Discard" if request.abort else "Resume"
    echo_prose(f"\n{verb} run {sanitize(run.run_id)} in context {sanitize(context)}? Type yes: ")
    return (await read_line() or "").strip().lower() == "yes"


async def _wait_until_free(service: MaintenanceService, run: UnfinishedRun) -> UnfinishedRun:
    """Watch the Lease until it is seen to have expired. Raises BlockedError if it is renewed."""
    if run.free:
        return run
    wait = f" {format_duration(run.wait)}" if run.wait is not None else ""
    warn(f"Waiting{wait} for the run's Lease to expire…")

    warned_unreadable = False
    while not run.free:
        await asyncio.sleep(LEASE_POLL_INTERVAL)
        runs = await service.list_unfinished()
        latest = next((candidate for candidate in runs if candidate.run_id == run.run_id), None)
        if latest is None and service.read_failures:
            if any(failure.denied for failure in service.read_failures):
                text = f"Cannot check whether run {run.run_id} is active: {service.read_failures[0]}."
                raise NotPermittedError(sanitize(text), f"Nothing was changed. {PERMISSION_HINT}")
            if not warned_unreadable:
                warn(sanitize(f"Read failed; retrying: {service.read_failures[0]}"))
                warned_unreadable = True
            continue

        if latest is None:
            raise BlockedError(f"Run {run.run_id} has already ended.", "Nothing was changed.")
        if latest.renewed != run.renewed or latest.holder != run.holder:
            text = f"Run {run.run_id} is still active: its Lease was renewed. Nothing was changed."
            raise BlockedError(sanitize(text), sanitize(f"Contact its owner: {get_owner(latest)}"))
        run = latest
    return run
