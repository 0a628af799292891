"""`zktui maintain`: run the engine without the UI, and print its journal as it is written."""

from __future__ import annotations

import asyncio
import signal
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from zktui.cli.handlers import plan_explain, plan_format
from zktui.cli.handlers.console import handle_interrupts, is_interactive, read_line
from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.run_prompts import prompt_user
from zktui.cli.handlers.status import build_no_ensemble_error, wait_for_sync
from zktui.core import command_hints
from zktui.maintenance.engine.finish import describe_command
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.options import NO_HOLD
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

STATUS_INTERVAL = 10.0
"""Seconds without an event after which the run's current message is printed."""

OutputFormat = Literal["text", "json", "jsonl"]


class MaintainRequest(Struct, frozen=True):
    """The arguments of `zktui maintain`.

    If `hold` is None, the run prompts at the terminal or, with --yes, --exec or --until, continues immediately.
    """

    nodes: tuple[str, ...]
    options: Options
    selector: str = ""
    ensemble_nodes: bool = False
    plan_only: bool = False
    explain: bool = False
    yes: bool = False
    hold: Hold | None = None
    output: OutputFormat = "text"
    note: str = ""


async def run_maintain(session: Session, request: MaintainRequest) -> int:
    """Plan, confirm and run a maintenance, and return the exit code. Raises ZktuiError if planning is impossible."""
    await wait_for_sync(session, "the review says what is not known")
    if not session.store.get_view().ensembles:
        raise build_no_ensemble_error(session)
    nodes = await _select_nodes(session, request)
    plan = await session.maintenance.review(nodes, resolve_options(request, len(nodes)))
    _print_plan(plan, request)
    if request.plan_only or not plan.can_start:
        return get_plan_exit_code(plan)
    if plan.unacknowledged:
        finding = plan.unacknowledged[0]
        raise BlockedError(f"{finding.text}. Nothing was changed.", f"If you accept that: --acknowledge {finding.code}")
    if not request.yes and not await _confirm_plan(plan):
        warn("Nothing was changed.")
        return EXIT_FAILED
    try:
        engine = session.maintenance.start(plan, request.note)
    except RunStartError as error:
        raise BlockedError(error.message, error.hint) from error
    return await _RunFollower(engine, jsonl=request.output != "text").follow()


async def follow_run(engine: Engine, *, jsonl: bool) -> int:
    """Follow a run in a plain terminal from its first event to its end, and return its exit code."""
    return await _RunFollower(engine, jsonl=jsonl).follow()


async def attach_to_run(engine: Engine) -> int:
    """Follow a run that the UI started to its end in a plain terminal, and return its exit code."""
    warn("The run continues here. Ctrl-C stops it after the current request.")
    return await _RunFollower(engine, jsonl=False, last_seq=len(engine.journal.events)).follow()


async def detach_from_run(service: MaintenanceService, run: Run) -> int:
    """Stop driving a run that the UI started, and leave it unattended in its current state."""
    warn("Waiting for the request already sent.")
    await service.detach()
    where_command, resume_command = command_hints.format_zktui("where"), command_hints.format_zktui("resume")
    warn(
        f"The run is unattended.{sanitize(describe_command(run))} {_describe_cordoned(run)}\n"
        f"To see its progress: {where_command}. To continue: {resume_command}"
    )
    return EXIT_INTERRUPTED


def get_plan_exit_code(plan: Plan) -> int:
    """Return 0 if the plan can start, 4 if only missing permissions block it, and 3 if anything else does."""
    if plan.can_start:
        return EXIT_BLOCKED if plan.closed_gate or plan.unacknowledged else EXIT_OK
    return EXIT_FORBIDDEN if all(stop.code == "permission" for stop in plan.stops) else EXIT_BLOCKED


async def _select_nodes(session: Session, request: MaintainRequest) -> tuple[str, ...]:
    """Return the named nodes, plus those selected by --selector or --ensemble-nodes."""
    if not (request.selector or request.ensemble_nodes):
        return request.nodes
    try:
        selected = await session.maintenance.select_nodes(request.selector, ensemble_nodes=request.ensemble_nodes)
    except RunStartError as error:
        raise BlockedError(error.message, error.hint) from error
    return tuple(dict.fromkeys((*request.nodes, *selected)))


def resolve_options(request: MaintainRequest, node_count: int) -> Options:
    hold = request.hold
    if hold is None:
        hold = NO_HOLD if request.yes or request.options.has_work else Hold(HoldKind.ASK)
    if hold.kind is HoldKind.LEAVE and node_count > 1:
        raise UsageError(
            "--hold leave takes one node: the members of a second one would have nowhere to go.",
            "Run it for one node after another.",
        )
    if hold.kind is HoldKind.ASK and not request.plan_only and not is_interactive():
        raise UsageError(
            "There is no terminal to ask whether to begin, or when to uncordon.",
            "Give --yes, and with it --hold SECONDS or --hold leave.",
        )
    if request.options.has_work and not request.yes and not request.plan_only and not is_interactive():
        raise UsageError("There is no terminal to confirm the run. Nothing was changed.", "Give --yes.")
    implied = {BUDGET_NEVER_CODE} if request.yes else set[str]()
    return replace(request.options, hold=hold, acknowledged=request.options.acknowledged | implied)


def _print_plan(plan: Plan, request: MaintainRequest) -> None:
    if request.output == "text":
        sections = [plan_format.format_plan(plan)]
        if request.explain:
            sections.insert(0, plan_explain.format_explanation(plan).lstrip())
        echo("\n\n".join(sections))
    elif request.output == "json":
        echo_json(plan_format.build_plan_document(plan), indent=2)
    else:
        echo_json(plan_format.build_plan_document(plan))


async def _confirm_plan(plan: Plan) -> bool:
    names = ", ".join(sanitize(node.name) for node in plan.nodes)
    for other in (other for node in plan.nodes for other in node.others):
        for finding in (finding for finding in other.findings if get_confirmation(finding.code)):
            echo(f"\n{sanitize(f'{other.pod.namespace}/{other.pod.name} {finding.text}')}.")
    action = " and run the command for each" if plan.options.exec is not None else ""
    echo(f"\nDrain {names}{action}? Type yes to begin: ")
    return (await read_line() or "").strip().lower() == "yes"


class _RunFollower:
    """Drives one run to its end, and prints its events to a plain terminal."""

    def __init__(self, engine: Engine, *, jsonl: bool, last_seq: int = 0) -> None:
        self._engine = engine
        self._jsonl = jsonl
        self._last_seq = last_seq
        self._output_position = ("", 0, 0)
        """The node, the attempt and the number of lines of the command's output that were printed."""
        self._interrupt_count = 0
        self._force_quit = asyncio.Event()

    async def follow(self) -> int:
        with handle_interrupts(self._on_interrupt):
            drive_task = asyncio.ensure_future(self._engine.drive())
            print_task = asyncio.create_task(self._print_progress())
            prompt_task = asyncio.create_task(prompt_user(self._engine))
            quit_task = asyncio.create_task(self._force_quit.wait())
            # The run itself is never cancelled, because a request in flight must be awaited and reported.
            await asyncio.wait({drive_task, quit_task}, return_when=asyncio.FIRST_COMPLETED)
            for task in (print_task, prompt_task, quit_task):
                task.cancel()
        self._print_new_events()
        run = self._engine.run
        if not run.status.has_ended:
            warn(f"Left before the run had ended.{sanitize(describe_command(run))} {_describe_cordoned(run)}")
            return EXIT_INTERRUPTED
        return self._report_result(run)

    def _report_result(self, run: Run) -> int:
        code = get_exit_code(run, interrupted=self._interrupt_count > 0)
        if self._jsonl:
            cordoned = list(run.cordoned)
            echo_json({"kind": "result", "status": run.status.value, "message": run.message, "cordoned": [*cordoned]})
        else:
            echo(sanitize(run.message))
        if run.cordoned:
            warn(_describe_cordoned(run))
        return code

    async def _print_progress(self) -> None:
        loop = asyncio.get_running_loop()
        printed_at = loop.time()
        async with self._engine.subscribe() as changed:
            while True:
                if self._print_new_events():
                    printed_at = loop.time()
                elif loop.time() - printed_at > STATUS_INTERVAL and not self._jsonl:
                    # During a long wait, periodically print what the run is waiting for.
                    printed_at = loop.time()
                    echo(f"          {sanitize(self._engine.run.message)}")
                await changed.wait()
                changed.clear()

    def _print_new_events(self) -> bool:
        """Print the new journal events, and return whether any were printed. Text output omits renewals and polls."""
        printed = False
        for event in self._engine.journal.tail(self._last_seq):
            self._last_seq = event.seq
            if event.kind == "exec-result":
                self._print_new_output()
            if self._jsonl:
                echo_json(to_json(event))
            elif event.kind in ("renew", "poll"):
                continue
            else:
                echo(format_event(event))
            printed = True
        return self._print_new_output() or printed

    def _print_new_output(self) -> bool:
        """Print the command's new lines, and return whether there were any. With JSON they go to standard error."""
        output = self._engine.exec_output
        node, attempt, printed = self._output_position
        new_count = output.total - (printed if (node, attempt) == (output.node, output.attempt) else 0)
        self._output_position = (output.node, output.attempt, output.total)
        if new_count:
            prefix = f"{sanitize(output.node)} | "
            (warn if self._jsonl else echo)("\n".join(prefix + line for line in output.lines[-new_count:]))
        return new_count > 0

    def _on_interrupt(self, signum: signal.Signals) -> None:
        self._interrupt_count += 1
        if signum is signal.SIGHUP and self._engine.run.has_running_command:
            # A lost terminal is not a decision to interrupt an upgrade. The command survives, and a resume awaits it.
            self._force_quit.set()
        elif self._interrupt_count == 1:
            warn(f"\n{signum.name}: stopping after what is in flight. Once more leaves at once.")
            self._engine.send_command(RunCommand(CommandKind.ABORT))
        else:
            self._force_quit.set()


def get_exit_code(run: Run, *, interrupted: bool = False) -> int:
    """Return 0 if the run is done, 130 if interrupted, 3 if it was waiting on a gate or a node, and otherwise 1."""
    if run.status is RunStatus.DONE:
        return EXIT_OK
    if interrupted:
        return EXIT_INTERRUPTED
    if run.blocked or run.awaiting_node or any(not gate.is_open for gate in run.gates):
        return EXIT_BLOCKED
    return EXIT_FAILED


def _describe_cordoned(run: Run) -> str:
    if not run.cordoned:
        return "Nothing stays cordoned by this run."
    uncordon_command = sanitize(command_hints.format_kubectl("uncordon", *run.cordoned))
    return f"Still cordoned by this run: {sanitize(' '.join(run.cordoned))}. When you are done: {uncordon_command}"


def format_event(event: JournalEvent) -> str:
    """Format a journal event as one line, in local time."""
    return f"{format_time(event.timestamp)}  {sanitize(event.text)}"
