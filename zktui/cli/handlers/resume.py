"""`zktui resume` and `zktui abort`: take over an unfinished run, to continue it or to end it."""

from __future__ import annotations

import asyncio
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import is_interactive, read_line
from zktui.cli.handlers.maintain import follow_run
from zktui.cli.handlers.output import echo, warn
from zktui.cli.handlers.unfinished import UnfinishedOverview, read_overview
from zktui.cli.handlers.where import describe_lease, describe_run, format_headline
from zktui.core import command_hints
from zktui.maintenance.model.errors import CommandMissingError, RunStartError
from zktui.maintenance.model.options import OptionChanges
from zktui.maintenance.model.run import HoldKind, RunStatus, UnfinishedRun
from zktui.maintenance.resume.takeover import require_command
from zktui.maintenance.service import MaintenanceService
from zktui.session import Session
from zktui.util.errors import EXIT_FAILED, EXIT_OK, BlockedError, NotPermittedError, UsageError
from zktui.util.redact import redact_secrets
from zktui.util.text import sanitize

LEASE_POLL_INTERVAL = 1.0
"""Seconds between reads of a Lease while waiting for it to expire."""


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


async def run_resume(session: Session, request: ResumeRequest) -> int:
    """Find the run, confirm, wait until its Lease is free, and resume or abort it.

    Return the exit code. Raises ZktuiError.
    """
    overview = await read_overview(session)
    if not overview.runs or (request.run and all(candidate.run_id != request.run for candidate in overview.runs)):
        _check_absent_run(overview, request)
    run = select_run(overview.runs, request)
    if run is None:
        echo(f"Nothing is unfinished in context {sanitize(session.context.context)}.")
        return EXIT_OK
    _check_resumable(run, request)
    if request.output == "text":
        echo(describe_run(run, session.clock.timestamp()))
        command = request.changes.apply(run.options).exec
        if command is not None and command.template and not request.abort:
            echo(f"  Command: {sanitize(redact_secrets(command.template))}")
    confirmation = request.confirmation or await _prompt_takeover(run)
    if not request.yes and not confirmation and not await _confirm(run, request):
        warn("Nothing was changed.")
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
    code = await follow_run(engine, jsonl=request.output != "text")
    aborted = request.abort and engine.run.status is RunStatus.ABORTED
    return EXIT_OK if aborted else code


def _check_absent_run(overview: UnfinishedOverview, request: ResumeRequest) -> None:
    """Raise an error if a run that was not found here may still exist.

    Raises BlockedError if the run is known to be in another cluster. If some reads failed, its absence proves nothing,
    and this raises BlockedError or NotPermittedError.
    """
    context = sanitize(overview.context.context)
    journal_runs = [run for run in overview.journal_runs if request.run in ("", run.run_id)]
    remote_run = next((run for run in journal_runs if not run.in_this_cluster), None)
    if remote_run is not None:
        location = f"context {remote_run.context.context}" if remote_run.context is not None else "another cluster"
        verb = "abort" if request.abort else "resume"
        command = remote_run.connection_flags.format_zktui(verb, remote_run.run_id, namespace=remote_run.namespace)
        raise BlockedError(
            f"No such run is unfinished in context {context}; {remote_run.run_id} is of {location}.",
            f"There: {command}",
        )
    if overview.read_failures:
        problem = (
            f"Run {journal_runs[0].run_id} can't be resumed"
            if journal_runs
            else "Whether anything is unfinished is not known"
        )
        reasons = "; ".join(str(failure) for failure in overview.read_failures)
        denied = not journal_runs and any(failure.denied for failure in overview.read_failures)
        error_type = NotPermittedError if denied else BlockedError
        raise error_type(sanitize(f"{problem}: {reasons}."), "Ask for a role that allows it.")


def select_run(runs: tuple[UnfinishedRun, ...], request: ResumeRequest) -> UnfinishedRun | None:
    """Return the requested run, or None if there is none. Raises UsageError for an unknown or ambiguous run."""
    if request.run:
        named = next((run for run in runs if run.run_id == request.run), None)
        if named is None:
            raise UsageError(f"There is no unfinished run {request.run}.", f"See {command_hints.format_zktui('where')}")
        return named
    if len(runs) > 1:
        names = ", ".join(run.run_id for run in runs)
        raise UsageError(f"Several runs are unfinished: {names}.", "Name one of them.")
    return runs[0] if runs else None


def _check_resumable(run: UnfinishedRun, request: ResumeRequest) -> None:
    verb = "abort" if request.abort else "resume"
    if run.blocking_reason and not request.abort:
        raise BlockedError(run.blocking_reason, f"How to finish it by hand: {command_hints.format_zktui('where')}")
    if run.wait is None:
        raise BlockedError(f"Run {run.run_id} is under way: {run.holder} is alive on this machine.", "Go there.")
    options = request.changes.apply(run.options)
    if run.needs_command and not request.abort:
        try:
            require_command(run.run_id, options)
        except CommandMissingError as error:
            raise UsageError(error.message, error.hint) from error
    if run.confirmation and not request.confirmation and not is_interactive():
        command = command_hints.format_zktui(verb, "--take-over", run.confirmation, namespace=run.namespace)
        hint = f"If it is no longer active: {command}"
        raise BlockedError(f"Run {run.run_id} is {run.holder}'s: {format_headline(run)}.", hint)
    if not request.yes and not request.confirmation and not is_interactive():
        raise UsageError("There is no terminal to ask whether to resume it.", "Give --yes.")
    if not request.abort and options.hold.kind is HoldKind.ASK and not is_interactive():
        hint = "Give --hold SECONDS or --hold leave, or resume it in a terminal."
        raise UsageError("This run asks before it uncordons a node, and there is no terminal.", hint)


async def _prompt_takeover(run: UnfinishedRun) -> str:
    """Prompt for the confirmation that another user's run requires. The service rejects a wrong one later."""
    if not run.confirmation:
        return ""
    echo(f"\nIt is {sanitize(run.holder)}'s. If they no longer work on it, type {sanitize(run.confirmation)}: ")
    return (await read_line() or "").strip()


async def _confirm(run: UnfinishedRun, request: ResumeRequest) -> bool:
    if run.confirmation:
        return False  # the takeover prompt was left empty
    verb = "End" if request.abort else "Go on with"
    echo(f"\n{verb} run {sanitize(run.run_id)}? Type yes: ")
    return (await read_line() or "").strip().lower() == "yes"


async def _wait_until_free(service: MaintenanceService, run: UnfinishedRun) -> UnfinishedRun:
    """Watch the Lease until it is seen to have expired. Raises BlockedError if it is renewed."""
    announced = warned_unreadable = False
    while not run.free:
        if not announced:
            wait = f"{run.wait:.0f} s" if run.wait is not None else "a while"
            warn(f"Watching its lease for {wait}, to make sure that it is not renewed.")
            announced = True
        await asyncio.sleep(LEASE_POLL_INTERVAL)
        runs = await service.list_unfinished()
        latest = next((candidate for candidate in runs if candidate.run_id == run.run_id), None)
        if latest is None and service.read_failures:
            if any(failure.denied for failure in service.read_failures):
                text = f"Whether run {run.run_id} is under way is not known: {service.read_failures[0]}."
                raise NotPermittedError(sanitize(text), "Nothing was changed. Ask for a role that allows it.")
            if not warned_unreadable:
                warn(sanitize(f"Can't be read now, and is tried again: {service.read_failures[0]}"))
                warned_unreadable = True
            continue
        if latest is None:
            raise BlockedError(f"Run {run.run_id} has ended.", "Nothing was changed.")
        if latest.renewed != run.renewed or latest.holder != run.holder:
            text = f"Run {run.run_id} is under way: {describe_lease(latest, latest.renewed)}"
            raise BlockedError(f"{text}.", f"{latest.holder or 'Somebody'} is at it.")
        run = latest
    return run
