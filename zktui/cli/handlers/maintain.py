"""`zktui maintain`: the engine without a screen, its journal printed as it is written."""

from __future__ import annotations

import asyncio
import signal
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from zktui.cli.handlers import plan as plans
from zktui.cli.handlers import plan_explain as explain
from zktui.cli.handlers.console import interactive, interrupts, read_line
from zktui.cli.handlers.output import say, say_json, warn
from zktui.cli.handlers.run_prompts import prompt_operator
from zktui.cli.handlers.status import nothing_found, settle
from zktui.core import command_hints
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import (
    CommandKind,
    Hold,
    HoldKind,
    JournalEvent,
    Options,
    Plan,
    Run,
    RunCommand,
    RunStatus,
)
from zktui.maintenance.model.unknown_servers import get_confirmation
from zktui.maintenance.service import MaintenanceService
from zktui.maintenance.snapshot.drain_filters import BUDGET_NEVER_CODE
from zktui.maintenance.state.journal import to_json
from zktui.session import Session
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_FAILED,
    EXIT_FORBIDDEN,
    EXIT_INTERRUPTED,
    EXIT_OK,
    BlockedError,
    UsageError,
)
from zktui.util.text import format_time, sanitize

QUIET = 10.0
"""Seconds without an event after which the run says what it waits for."""

Output = Literal["text", "json", "jsonl"]


class Request(Struct, frozen=True):
    """What the command line asked for. `hold` None: ask where there is a terminal, with --yes go on at once."""

    nodes: tuple[str, ...]
    options: Options
    selector: str = ""
    ensemble_nodes: bool = False
    plan_only: bool = False
    explain: bool = False
    yes: bool = False
    hold: Hold | None = None
    output: Output = "text"
    note: str = ""


async def maintain(session: Session, request: Request) -> int:
    """Review, ask, run. Returns the exit code; raises ZktuiError for what can't even be reviewed."""
    await settle(session, "the review says what is not known")
    if not session.store.get_view().ensembles:
        raise nothing_found(session)
    nodes = await _nodes(session, request)
    plan = await session.maintenance.review(nodes, options_of(request, len(nodes)))
    _print_plan(plan, request)
    if request.plan_only or not plan.can_start:
        return go_or_no_go(plan)
    if plan.unacknowledged:
        asked = plan.unacknowledged[0]
        raise BlockedError(f"{asked.text}. Nothing was changed.", f"If you accept that: --acknowledge {asked.code}")
    if not request.yes and not await _confirmed(plan):
        warn("Nothing was changed.")
        return EXIT_FAILED
    try:
        engine = session.maintenance.start(plan, request.note)
    except RunStartError as refused:
        raise BlockedError(refused.message, refused.hint) from refused
    return await _Attendant(engine, jsonl=request.output != "text").attend()


async def watch(engine: Engine, *, jsonl: bool) -> int:
    """Watch a run from a plain terminal, from its first line to its end. Returns its exit code."""
    return await _Attendant(engine, jsonl=jsonl).attend()


async def attend(engine: Engine) -> int:
    """Watch a run that somebody else began, from a plain terminal, to its end. Returns its exit code."""
    warn("The run continues here. Ctrl-C stops it after the current request.")
    return await _Attendant(engine, jsonl=False, printed=len(engine.journal.events)).attend()


async def leave(desk: MaintenanceService, run: Run) -> int:
    """Leave a run that somebody else began as it stands: nobody drives it from now on."""
    warn("Waiting for the request already sent.")
    await desk.detach()
    look, onward = command_hints.format_zktui("where"), command_hints.format_zktui("resume")
    warn(f"The run is unattended. {_leftovers(run)}\nTo see its progress: {look}. To continue: {onward}")
    return EXIT_INTERRUPTED


def go_or_no_go(plan: Plan) -> int:
    """0 go; 4 when all that says stop is a missing permission; 3 for every other no-go."""
    if plan.can_start:
        return EXIT_BLOCKED if plan.closed_gate or plan.unacknowledged else EXIT_OK
    return EXIT_FORBIDDEN if all(stop.code == "permission" for stop in plan.stops) else EXIT_BLOCKED


async def _nodes(session: Session, request: Request) -> tuple[str, ...]:
    """The named nodes, and those that were described."""
    if not (request.selector or request.ensemble_nodes):
        return request.nodes
    try:
        found = await session.maintenance.select_nodes(request.selector, ensemble_nodes=request.ensemble_nodes)
    except RunStartError as refused:
        raise BlockedError(refused.message, refused.hint) from refused
    return tuple(dict.fromkeys((*request.nodes, *found)))


def options_of(request: Request, nodes: int) -> Options:
    hold = request.hold
    if hold is None:
        hold = Hold(HoldKind.SECONDS, 0.0) if request.yes else Hold(HoldKind.ASK)
    if hold.kind is HoldKind.LEAVE and nodes > 1:
        raise UsageError(
            "--hold leave takes one node: the members of a second one would have nowhere to go.",
            "Run it for one node after another.",
        )
    if hold.kind is HoldKind.ASK and not request.plan_only and not interactive():
        raise UsageError(
            "There is no terminal to ask whether to begin, or when to uncordon.",
            "Give --yes, and with it --hold SECONDS or --hold leave.",
        )
    accepted = {BUDGET_NEVER_CODE} if request.yes else set[str]()
    return replace(request.options, hold=hold, acknowledged=request.options.acknowledged | accepted)


def _print_plan(plan: Plan, request: Request) -> None:
    if request.output == "text":
        said = [plans.text(plan)]
        if request.explain:
            said.insert(0, explain.text(plan).lstrip())
        say("\n\n".join(said))
    elif request.output == "json":
        say_json(plans.document(plan), indent=2)
    else:
        say_json(plans.document(plan))


async def _confirmed(plan: Plan) -> bool:
    names = ", ".join(sanitize(node.name) for node in plan.nodes)
    for other in (other for node in plan.nodes for other in node.others):
        for finding in (finding for finding in other.findings if get_confirmation(finding.code)):
            say(f"\n{sanitize(f'{other.pod.namespace}/{other.pod.name} {finding.text}')}.")
    say(f"\nDrain {names}? Type yes to begin: ")
    return (await read_line() or "").strip().lower() == "yes"


class _Attendant:
    """Watches one run from a plain terminal until it ends."""

    def __init__(self, engine: Engine, *, jsonl: bool, printed: int = 0) -> None:
        self._engine = engine
        self._jsonl = jsonl
        self._printed = printed
        self._interrupts = 0
        self._gone = asyncio.Event()

    async def attend(self) -> int:
        with interrupts(self._interrupted):
            driving = asyncio.ensure_future(self._engine.drive())
            watching = asyncio.create_task(self._watch())
            asking = asyncio.create_task(prompt_operator(self._engine))
            leaving = asyncio.create_task(self._gone.wait())
            # The run itself is never cancelled: a change on its way must be awaited and told.
            await asyncio.wait({driving, leaving}, return_when=asyncio.FIRST_COMPLETED)
            for task in (watching, asking, leaving):
                task.cancel()
        self._print_new()
        run = self._engine.run
        if not run.status.has_ended:
            warn(f"Left before the run had ended. {_leftovers(run)}")
            return EXIT_INTERRUPTED
        return self._finish(run)

    def _finish(self, run: Run) -> int:
        code = exit_code(run, interrupted=self._interrupts > 0)
        if self._jsonl:
            cordoned = list(run.cordoned)
            say_json({"kind": "result", "status": run.status.value, "message": run.message, "cordoned": [*cordoned]})
        else:
            say(sanitize(run.message))
        if run.cordoned:
            warn(_leftovers(run))
        return code

    async def _watch(self) -> None:
        loop = asyncio.get_running_loop()
        told_at = loop.time()
        async with self._engine.subscribe() as changed:
            while True:
                if self._print_new():
                    told_at = loop.time()
                elif loop.time() - told_at > QUIET and not self._jsonl:
                    # Anyone who waits is told what for, now and then.
                    told_at = loop.time()
                    say(f"          {sanitize(self._engine.run.message)}")
                await changed.wait()
                changed.clear()

    def _print_new(self) -> bool:
        """Print what the journal has got since; whether that was anything. People are not told of each renewal."""
        news = False
        for event in self._engine.journal.tail(self._printed):
            self._printed = event.seq
            if self._jsonl:
                say_json(to_json(event))
            elif event.kind in ("renew", "poll"):
                continue
            else:
                say(line(event))
            news = True
        return news

    def _interrupted(self, number: signal.Signals) -> None:
        self._interrupts += 1
        if self._interrupts == 1:
            warn(f"\n{number.name}: stopping after what is in flight. Once more leaves at once.")
            self._engine.send_command(RunCommand(CommandKind.ABORT))
        else:
            self._gone.set()


def exit_code(run: Run, *, interrupted: bool = False) -> int:
    """0 done; 130 interrupted; 3 a gate was closed or something not known; else 1."""
    if run.status is RunStatus.DONE:
        return EXIT_OK
    if interrupted:
        return EXIT_INTERRUPTED
    if run.awaiting_node or any(not gate.is_open for gate in run.gates):
        return EXIT_BLOCKED
    return EXIT_FAILED


def _leftovers(run: Run) -> str:
    if not run.cordoned:
        return "Nothing stays cordoned by this run."
    undo = sanitize(command_hints.format_kubectl("uncordon", *run.cordoned))
    return f"Still cordoned by this run: {sanitize(' '.join(run.cordoned))}. When you are done: {undo}"


def line(event: JournalEvent) -> str:
    """One line of the journal for people, in local time."""
    return f"{format_time(event.timestamp)}  {sanitize(event.text)}"
