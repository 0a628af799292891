"""`zktui resume` and `zktui abort`: take an unfinished run up, to go on with it or to end it."""

from __future__ import annotations

import asyncio
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import interactive, read_line
from zktui.cli.handlers.maintain import watch
from zktui.cli.handlers.output import say, warn
from zktui.cli.handlers.unfinished import Overview, overview
from zktui.cli.handlers.where import describe, headline, standing
from zktui.core import command_hints
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import Hold, HoldKind, RunStatus, UnfinishedRun
from zktui.maintenance.service import MaintenanceService
from zktui.session import Session
from zktui.util.errors import EXIT_FAILED, EXIT_OK, BlockedError, NotPermittedError, UsageError
from zktui.util.text import sanitize

LOOK_EVERY = 1.0
"""Seconds between two looks at a lease that is watched until it has expired."""


class Taking(Struct, frozen=True):
    """What the command line asked for. `typed` is the id given with --take-over; `run` may be empty if there is one."""

    run: str = ""
    typed: str = ""
    ending: bool = False
    yes: bool = False
    hold: Hold | None = None
    """In place of the run's own; None keeps that."""
    output: Literal["text", "jsonl"] = "text"


async def take_up(session: Session, taking: Taking) -> int:
    """Find it, ask, wait until it is free, and go on with it. Returns the exit code; raises ZktuiError."""
    found = await overview(session)
    if not found.runs or (taking.run and all(each.run_id != taking.run for each in found.runs)):
        _not_here(found, taking)
    which = chosen(found.runs, taking)
    if which is None:
        say(f"Nothing is unfinished in context {sanitize(session.context.context)}.")
        return EXIT_OK
    _refuse(which, taking)
    if taking.output == "text":
        say(describe(which, session.clock.timestamp()))
    typed = taking.typed or await _typed(which)
    if not taking.yes and not typed and not await _confirmed(which, taking):
        warn("Nothing was changed.")
        return EXIT_FAILED
    which = await _free(session.maintenance, which)
    try:
        if taking.ending:
            engine = await session.maintenance.abandon(which, typed)
        else:
            engine = await session.maintenance.resume(which, typed, hold=taking.hold)
    except RunStartError as refused:
        raise BlockedError(refused.message, refused.hint) from refused
    code = await watch(engine, jsonl=taking.output != "text")
    ended = taking.ending and engine.run.status is RunStatus.ABORTED
    return EXIT_OK if ended else code


def _not_here(found: Overview, taking: Taking) -> None:
    """No such run is seen here. Raises Blocked where it is known to be elsewhere, and that or NotPermitted where not to
    see it says nothing, since not everything could be read."""
    context = sanitize(found.place.context)
    told = [each for each in found.remembered if taking.run in ("", each.run_id)]
    away = next((each for each in told if not each.in_this_cluster), None)
    if away is not None:
        where = f"context {away.context.context}" if away.context is not None else "another cluster"
        verb = "abort" if taking.ending else "resume"
        line = away.connection_flags.format_zktui(verb, away.run_id, namespace=away.namespace)
        raise BlockedError(
            f"No such run is unfinished in context {context}; {away.run_id} is of {where}.", f"There: {line}"
        )
    if found.unread:
        what = f"Run {told[0].run_id} can't be resumed" if told else "Whether anything is unfinished is not known"
        why = "; ".join(str(each) for each in found.unread)
        error = NotPermittedError if not told and any(each.denied for each in found.unread) else BlockedError
        raise error(sanitize(f"{what}: {why}."), "Ask for a role that allows it.")


def chosen(found: tuple[UnfinishedRun, ...], taking: Taking) -> UnfinishedRun | None:
    """The run that is meant; None when there is none. Raises UsageError when that is not clear."""
    if taking.run:
        named = next((each for each in found if each.run_id == taking.run), None)
        if named is None:
            raise UsageError(f"There is no unfinished run {taking.run}.", f"See {command_hints.format_zktui('where')}")
        return named
    if len(found) > 1:
        names = ", ".join(each.run_id for each in found)
        raise UsageError(f"Several runs are unfinished: {names}.", "Name one of them.")
    return found[0] if found else None


def _refuse(which: UnfinishedRun, taking: Taking) -> None:
    verb = "abort" if taking.ending else "resume"
    if which.blocking_reason and not taking.ending:
        raise BlockedError(which.blocking_reason, f"How to finish it by hand: {command_hints.format_zktui('where')}")
    if which.wait is None:
        raise BlockedError(f"Run {which.run_id} is under way: {which.holder} is alive on this machine.", "Go there.")
    if which.confirmation and not taking.typed and not interactive():
        line = command_hints.format_zktui(verb, "--take-over", which.confirmation, namespace=which.namespace)
        hint = f"If it is no longer active: {line}"
        raise BlockedError(f"Run {which.run_id} is {which.holder}'s: {headline(which)}.", hint)
    if not taking.yes and not taking.typed and not interactive():
        raise UsageError("There is no terminal to ask whether to resume it.", "Give --yes.")
    hold = taking.hold if taking.hold is not None else which.options.hold
    if not taking.ending and hold.kind is HoldKind.ASK and not interactive():
        hint = "Give --hold SECONDS or --hold leave, or resume it in a terminal."
        raise UsageError("This run asks before it uncordons a node, and there is no terminal.", hint)


async def _typed(which: UnfinishedRun) -> str:
    """The word that another's run takes, from the terminal; a wrong one is refused where the run is taken."""
    if not which.confirmation:
        return ""
    say(f"\nIt is {sanitize(which.holder)}'s. If they no longer work on it, type {sanitize(which.confirmation)}: ")
    return (await read_line() or "").strip()


async def _confirmed(which: UnfinishedRun, taking: Taking) -> bool:
    if which.confirmation:
        return False  # what was typed was empty
    verb = "End" if taking.ending else "Go on with"
    say(f"\n{verb} run {sanitize(which.run_id)}? Type yes: ")
    return (await read_line() or "").strip().lower() == "yes"


async def _free(desk: MaintenanceService, which: UnfinishedRun) -> UnfinishedRun:
    """Watch the lease until it is seen to be expired. Raises Blocked when somebody renews it."""
    told = unread = False
    while not which.free:
        if not told:
            wait = f"{which.wait:.0f} s" if which.wait is not None else "a while"
            warn(f"Watching its lease for {wait}, to make sure that it is not renewed.")
            told = True
        await asyncio.sleep(LOOK_EVERY)
        newest = next((each for each in await desk.list_unfinished() if each.run_id == which.run_id), None)
        if newest is None and desk.read_failures:
            if any(each.denied for each in desk.read_failures):
                text = f"Whether run {which.run_id} is under way is not known: {desk.read_failures[0]}."
                raise NotPermittedError(sanitize(text), "Nothing was changed. Ask for a role that allows it.")
            if not unread:
                warn(sanitize(f"Can't be read now, and is tried again: {desk.read_failures[0]}"))
                unread = True
            continue
        if newest is None:
            raise BlockedError(f"Run {which.run_id} has ended.", "Nothing was changed.")
        if newest.renewed != which.renewed or newest.holder != which.holder:
            text = f"Run {which.run_id} is under way: {standing(newest, newest.renewed)}"
            raise BlockedError(f"{text}.", f"{newest.holder or 'Somebody'} is at it.")
        which = newest
    return which
