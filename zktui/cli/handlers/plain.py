"""`zktui --plain`: a line-based interface that prints each change as a sentence, and runs each input as a command."""

import asyncio
import os
import shlex
import signal
import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from zktui.cli.handlers.console import handle_interrupts, read_line
from zktui.cli.handlers.output import echo
from zktui.cli.handlers.status_text import format_quorum
from zktui.cli.handlers.sync import sync_or_warn
from zktui.config.settings import READ_ONLY_REASON_VARIABLE
from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.diagnosis.problem import Problem, SubjectKind
from zktui.core.diagnosis.repetitions import drop_repetitions
from zktui.core.diagnosis.rules.quorum_loss import QUORUM_CODES
from zktui.core.health.unmeasured import find_counter_gap
from zktui.core.zookeeper.types import EnsembleKey, Member, ServerMode
from zktui.monitoring.live_diagnosis import LiveDiagnosis
from zktui.readers.waits import wait_for_fresh_view
from zktui.session import Session
from zktui.util.errors import EXIT_INTERRUPTED, EXIT_OK
from zktui.util.structs import replace
from zktui.util.text import capitalize_first, format_time, sanitize, to_sentence

POLL_INTERVAL = 1.0
"""Seconds between checks for changes."""
PROBLEM_DELAY = 3.0
"""Seconds for which a problem must last. A normal restart or election passes through several that need no advice."""
USAGE_HINT = "Type a command, or ? for help. Press Enter to repeat the state."
HELP_TEXT = """\
Changes in the cluster are printed as they happen. Type one of these, then Enter:
  (empty line)    Repeat the current state.
  status          Show members, quorum and PDBs as a table.
  check           Check the configuration and health of the ensemble.
  logs            Show the members' logs.
  znode ls /      List znodes.
  maintain NODE   Drain a node safely. Add --plan for a dry run.
  where           Show unfinished runs and cordoned nodes.
  help            List all commands. help COMMAND shows the flags of one.
  quit            Exit."""


def describe_cluster(view: ClusterView, diagnosis: Diagnosis) -> Iterator[str]:
    """Yield sentences that describe the cluster. A sentence stays identical until its subject changes."""
    for kind in view.list_stale_sources():
        yield f"Data on {kind.label} is stale or missing: {view.sources[kind].error.rstrip('.')}."

    if not view.ensembles:
        yield "No ZooKeeper ensemble found."
    for ensemble_view in view.ensembles:
        name = f"{ensemble_view.ensemble.namespace}/{ensemble_view.ensemble.name}"
        yield f"Ensemble {name}. {format_quorum(ensemble_view)}."
        problems = drop_repetitions(diagnosis[ensemble_view.key])
        prefix = f"In {name}: " if len(view.ensembles) > 1 else ""
        for problem in problems:
            yield prefix + _describe_problem(problem)
        for member in ensemble_view.members:
            yield _describe_member(member, view.at)
        for budget in ensemble_view.budgets:
            yield f"PDB {budget.namespace}/{budget.name} allows {budget.describe_allowed()}."
        if (gap := find_counter_gap(ensemble_view.members)) is not None:
            yield f"{gap.describe(name)}."

    cordoned = ", ".join(node.name for node in view.nodes if node.unschedulable) or "none"
    yield f"Cordoned nodes: {cordoned}."
    if not view.list_stale_sources():
        yield "All data is current."


def _describe_problem(problem: Problem) -> str:
    """Leave out a member's evidence, whose times and counts would have the problem printed again and again."""
    sentences = [] if problem.code in QUORUM_CODES else [problem.message]
    if problem.kind is not SubjectKind.MEMBER:
        sentences += problem.evidence
    if problem.quote is not None:
        sentences.append(capitalize_first(problem.quote.describe()))

    parts = [*map(to_sentence, sentences), f"Next: {problem.next_step}"]
    if problem.caution is not None:
        parts.append(problem.caution)
    if problem.command is not None:
        parts.append(f"Run: {problem.command}")
    return " ".join(parts)


def _describe_member(member: Member, now: float) -> str:
    pod = member.pod
    is_role_known = member.report.is_fresh(now) or member.role is ServerMode.UNREACHABLE
    role = member.role if is_role_known else ServerMode.UNKNOWN
    state = "ready" if pod.ready and not pod.is_terminating else f"{pod.status}, not ready"
    node = pod.node or "no node"
    return f"Member {pod.namespace}/{pod.name}: {role.label}, {state}, on {node}."


class _SeenProblem(NamedTuple):
    due: float
    """When it has lasted long enough to be printed."""
    figure: str | None
    """The figure with which it was printed, so that a new measurement does not print it again."""


class PlainShell:
    """Prints changes of the cluster, and runs each input line as a zktui command in a child process."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._printed = set[str]()
        self._seen: dict[tuple[EnsembleKey, str], _SeenProblem] = {}
        self._troubled = set[EnsembleKey]()
        """The ensembles for which a problem was printed, and not yet that it has cleared."""
        self._diagnosis = LiveDiagnosis(session)
        self._child: asyncio.subprocess.Process | None = None
        self._interrupted = False

    async def run(self) -> int:
        """Run until `quit`, the end of the input, or Ctrl-C, and return the exit code."""
        session = self._session
        mode = ", read-only" if session.settings.read_only else ""
        echo(sanitize(f"Context {session.context.name}{mode}."))
        await sync_or_warn(session, "missing data is shown as unknown")
        await self._diagnosis.read_first_facts()
        await wait_for_fresh_view(session.store, session.clock)
        self._print_changes(prefix="")
        echo(USAGE_HINT)

        scans = asyncio.create_task(self._follow_runs())
        try:
            return await self._serve_commands()
        finally:
            scans.cancel()
            await self._diagnosis.close()
            with suppress(asyncio.CancelledError):
                await scans

    async def _follow_runs(self) -> None:
        while True:
            await asyncio.sleep(POLL_INTERVAL)
            await self._diagnosis.scan_if_due()

    async def _serve_commands(self) -> int:
        with handle_interrupts(self._on_interrupt):
            while not self._interrupted:
                line = await self._read_command()
                if line is None or line.strip() in ("q", "quit", "exit"):
                    break
                if line.strip() == "?":
                    echo(HELP_TEXT)
                elif line.strip():
                    await self._run_command(line)
                else:
                    self._printed.clear()
                    self._print_changes(prefix="")
        return EXIT_INTERRUPTED if self._interrupted else EXIT_OK

    async def _read_command(self) -> str | None:
        read_task = asyncio.ensure_future(read_line())
        while not self._interrupted:
            await asyncio.wait({read_task}, timeout=POLL_INTERVAL)
            if read_task.done():
                return read_task.result()
            self._print_changes(f"{format_time(self._session.clock.timestamp())} ")
        read_task.cancel()
        return None

    def _print_changes(self, prefix: str) -> None:
        view = self._session.store.rebuild_view()
        diagnosis = self._diagnosis.update(view)
        lasting = self._drop_brief_problems(diagnosis, view.at)

        sentences = list(describe_cluster(view, lasting))
        for sentence in sentences:
            if sentence not in self._printed:
                echo(sanitize(prefix + sentence))
        self._printed = set(sentences)

        self._troubled |= {key for key, problems in lasting.items() if problems}
        for key, problems in diagnosis.items():
            if key in self._troubled and not problems:
                self._troubled.remove(key)
                echo(sanitize(f"{prefix}The problems of {key.namespace}/{key.name} have cleared."))

    def _drop_brief_problems(self, diagnosis: Diagnosis, now: float) -> Diagnosis:
        """Return the problems that have lasted, or all of them if the whole state is being printed."""
        earlier = self._seen
        self._seen = {}
        lasting: dict[EnsembleKey, tuple[Problem, ...]] = {}
        for key, problems in diagnosis.items():
            shown: list[Problem] = []
            for problem in problems:
                seen = _SeenProblem(now, problem.figure)
                if self._printed:
                    seen = earlier.get((key, problem.stable_message), seen._replace(due=now + PROBLEM_DELAY))
                self._seen[key, problem.stable_message] = seen
                if now >= seen.due:
                    shown.append(replace(problem, figure=seen.figure))
            lasting[key] = tuple(shown)
        return lasting

    def _on_interrupt(self, signum: signal.Signals) -> None:
        """Handle a signal. While a command runs, Ctrl-C is left to it, because it gets the signal from the terminal."""
        if self._child is None or signum != signal.SIGINT:
            self._interrupted = True
        if self._child is not None and signum == signal.SIGTERM:
            with suppress(ProcessLookupError):
                self._child.terminate()

    async def _run_command(self, line: str) -> None:
        try:
            argv = shlex.split(line)
        except ValueError as error:
            echo(f"Invalid command line: {str(error).lower()}. Nothing was run.")
            return
        if argv[0] == "zktui":
            argv = argv[1:]
        if not argv or argv[0] in ("help", "?"):
            argv = [*argv[1:], "--help"]

        flags = self._session.settings.to_flags(self._session.context)
        environment = {**os.environ, READ_ONLY_REASON_VARIABLE: self._session.settings.read_only_reason}
        self._child = await asyncio.create_subprocess_exec(
            sys.executable, "-P", "-m", "zktui", "--plain", *flags, *argv, env=environment
        )
        code = await self._child.wait()
        self._child = None
        echo(f"Command exited with code {code}.")
        self._diagnosis.run_scanner.request_scan()
