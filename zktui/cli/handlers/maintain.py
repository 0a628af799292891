"""`zktui maintain`: run the engine without the UI, and print its journal as it is written."""

from __future__ import annotations

import asyncio
import signal
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from zktui.cli.handlers.console import handle_interrupts, is_interactive, read_line
from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.plan_format import format_plan
from zktui.cli.handlers.plan_json import plan_to_json
from zktui.cli.handlers.run_prompts import prompt_user
from zktui.cli.handlers.select_ensemble import require_ensembles
from zktui.cli.handlers.status import wait_for_sync
from zktui.core import command_hints
from zktui.maintenance.engine.finish import describe_command
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.options import NO_HOLD
from zktui.maintenance.model.run import (
    ActionKind,
    CommandKind,
    Hold,
    HoldKind,
    JournalEvent,
    Options,
    Plan,
    PodStep,
    Run,
    RunCommand,
    RunStatus,
)
from zktui.maintenance.model.unknown_servers import get_confirmation
from zktui.maintenance.service import MaintenanceService
from zktui.maintenance.snapshot.drain_filters import BUDGET_NEVER_CODE
from zktui.maintenance.state.exec_files import get_output_path
from zktui.maintenance.state.journal import FileJournal, to_json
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
from zktui.util.text import format_time, sanitize, summarize_names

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
    await wait_for_sync(session, "the plan may be incomplete")
    await require_ensembles(session, writes=True)
    nodes = await _select_nodes(session, request)
    plan = await session.maintenance.review(nodes, resolve_options(request, len(nodes)))
    _print_plan(plan, request)
    if request.plan_only or not plan.can_start:
        return get_plan_exit_code(plan)
    if plan.unacknowledged:
        finding = plan.unacknowledged[0]
        raise BlockedError(f"{finding.text}. Nothing was changed.", f"To accept this, add --acknowledge {finding.code}")
    if not request.yes and not await _confirm_plan(plan):
        warn("Nothing was changed.")
        return EXIT_FAILED
    try:
        engine = session.maintenance.start(plan, request.note)
    except RunStartError as error:
        raise BlockedError(error.message, error.hint) from error
    return await _RunFollower(engine, jsonl=request.output != "text").follow()


async def follow_run(engine: Engine, *, jsonl: bool, suggest_resume: bool) -> int:
    """Follow a run in a plain terminal from its first event to its end, and return its exit code."""
    return await _RunFollower(engine, jsonl=jsonl, suggest_resume=suggest_resume).follow()


async def attach_to_run(engine: Engine) -> int:
    """Follow a run that the UI started to its end in a plain terminal, and return its exit code."""
    warn("The run continues in this terminal. Press Ctrl-C to abort it after the current request.")
    return await _RunFollower(engine, jsonl=False, last_seq=len(engine.journal.events)).follow()


async def detach_from_run(service: MaintenanceService, run: Run) -> int:
    """Stop driving a run that the UI started, and leave it unattended in its current state."""
    warn("Waiting for the current request to finish.")
    await service.detach()
    where_command, resume_command = command_hints.format_zktui("where"), command_hints.format_zktui("resume")
    warn(
        f"The run is unattended.{sanitize(describe_command(run))} {_describe_cordoned(run)}\n"
        f"To see its status: {where_command}\nTo continue: {resume_command}"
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
            "--hold leave supports only one node, because the next node's members may have nowhere to run.",
            "Run the command once for each node.",
        )
    if hold.kind is HoldKind.ASK and not request.plan_only and not is_interactive():
        raise UsageError(
            "Cannot ask for confirmation: no terminal. Nothing was changed.",
            "Add --yes. To keep a drained node cordoned, also add --hold SECONDS or --hold leave.",
        )
    if request.options.has_work and not request.yes and not request.plan_only and not is_interactive():
        raise UsageError("Cannot ask for confirmation: no terminal. Nothing was changed.", "Add --yes.")
    implied = {BUDGET_NEVER_CODE} if request.yes else set[str]()
    return replace(request.options, hold=hold, acknowledged=request.options.acknowledged | implied)


def _print_plan(plan: Plan, request: MaintainRequest) -> None:
    if request.output == "text":
        echo(format_plan(plan, explain=request.explain))
    elif request.output == "json":
        echo_json(plan_to_json(plan), indent=2)
    else:
        echo_json(plan_to_json(plan))


async def _confirm_plan(plan: Plan) -> bool:
    names = sanitize(summarize_names(node.name for node in plan.nodes))
    context = command_hints.get_cluster_context()
    location = f" in context {sanitize(context.context)}" if context is not None and context.context else ""
    for other in (other for node in plan.nodes for other in node.others):
        for finding in (finding for finding in other.findings if get_confirmation(finding.code)):
            echo(f"\n{sanitize(f'{other.pod.namespace}/{other.pod.name} {finding.text}')}.")
    action = " and run the --exec command" if plan.options.exec is not None else ""
    echo(f"\nDrain {names}{location}{action}? Type yes to start: ")
    return (await read_line() or "").strip().lower() == "yes"


class _RunFollower:
    """Drives one run to its end, and prints its events to a plain terminal."""

    def __init__(self, engine: Engine, *, jsonl: bool, last_seq: int = 0, suggest_resume: bool = True) -> None:
        self._engine = engine
        self._suggest_resume = suggest_resume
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
            warn(f"The run is unfinished.{sanitize(describe_command(run))} {_describe_cordoned(run)}")
            self._print_next_steps(run)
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
        if run.cordoned and run.plan.options.has_work and run.status is not RunStatus.DONE:
            self._print_next_steps(run)
        return code

    def _print_next_steps(self, run: Run) -> None:
        """Print where the output of an unfinished command is, and how to continue the run."""
        node, journal = run.node, self._engine.journal
        work = node.work if node is not None and node.work is not None and node.work.outcome is None else None
        if node is not None and work is not None and isinstance(journal, FileJournal):
            path = get_output_path(journal.path.parents[1], run.id, node.name, work.attempts)
            if path.exists():
                warn(f"Command output: {sanitize(str(path))}")
        hint = f"To continue the run: {sanitize(command_hints.format_zktui('resume', run.id))}"
        if work is not None and work.result.status is ExecStatus.UNKNOWN and run.plan.options.until is None:
            hint += " (needs a terminal, to ask whether to repeat the command)"
        if self._suggest_resume:
            warn(hint)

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
                    echo("\n".join(f"          {line}" for line in format_status(self._engine.run)))
                await changed.wait()
                changed.clear()

    def _print_new_events(self) -> bool:
        """Print the new journal events, and return whether any were printed. Text output omits renewals and polls."""
        printed = False
        for event in self._engine.journal.tail(self._last_seq):
            self._last_seq = event.seq
            if event.kind == "exec-end":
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
            effect = "kill the command and exit" if self._engine.run.has_running_command else "exit without waiting"
            warn(f"\n{signum.name}: aborting the run. Press Ctrl-C again to {effect}.")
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
        return "No nodes left cordoned by this run."
    uncordon_command = sanitize(command_hints.format_kubectl("uncordon", *run.cordoned))
    return f"Still cordoned: {sanitize(summarize_names(run.cordoned))}. To uncordon: {uncordon_command}"


def format_status(run: Run) -> list[str]:
    """Return the lines that say what the run is waiting for: its message, or every failing pre-eviction check."""
    pods = run.node.pods if run.node is not None and run.status is RunStatus.RUNNING else ()
    pod = next((p for p in pods if p.step is PodStep.GATE and not all(gate.is_open for gate in p.gates)), None)
    if pod is None:
        return [sanitize(run.message)]
    lines = [f"Waiting to evict {pod.pod.name}. Failing checks:"]
    for gate in (gate for gate in pod.gates if not gate.is_open):
        lines.append(f"  {gate.summary}")
        # An override needs the interactive screen, so it is not a remedy here.
        override = gate.action.text if gate.action is not None and gate.action.kind is ActionKind.OVERRIDE else ""
        if gate.remedy not in ("", override):
            lines.append(f"    → {gate.remedy}")
    return [sanitize(line) for line in lines]


def format_event(event: JournalEvent) -> str:
    """Format a journal event as one line, in local time."""
    return f"{format_time(event.timestamp)}  {sanitize(event.text)}"
