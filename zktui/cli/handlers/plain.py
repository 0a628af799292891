"""`zktui --plain`: sentences in place of a screen. Each change is one new line, and what is typed is a command."""

from __future__ import annotations

import asyncio
import os
import shlex
import signal
import sys
from collections.abc import Iterator
from contextlib import suppress

from zktui.cli.handlers.console import interrupts, read_line
from zktui.cli.handlers.output import say
from zktui.cli.handlers.status import current, settle
from zktui.config.settings import READ_ONLY_REASON_VARIABLE
from zktui.core.cache.view import ClusterView
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode
from zktui.session import Session
from zktui.util.errors import EXIT_INTERRUPTED, EXIT_OK
from zktui.util.text import format_count, format_time, sanitize

EVERY = 1.0
"""Seconds between two looks."""
HINT = "Type a command, such as: maintain NODE, logs, znode ls /, help, quit. Enter alone repeats the state."


def sentences(view: ClusterView) -> Iterator[str]:
    """The state, in words that stay the same until something happens."""
    for kind in view.list_stale_sources():
        yield f"What is known of {kind.value} is old or missing: {view.sources[kind].error.rstrip('.')}."
    if not view.ensembles:
        yield "No ZooKeeper ensemble is in view."
    for each in view.ensembles:
        quorum, name = each.quorum, f"{each.ensemble.namespace}/{each.ensemble.name}"
        counted = quorum.voters and quorum.health is not QuorumHealth.UNKNOWN
        serving = f" {quorum.serving} of {quorum.voters} voters serve." if counted else ""
        yield f"Ensemble {name}: {quorum.describe()}.{serving}"
        for member in each.members:
            pod, report = member.pod, member.report
            role = (
                member.role if report.is_fresh(view.at) or member.role is ServerMode.UNREACHABLE else ServerMode.UNKNOWN
            )
            state = "ready" if pod.ready and not pod.is_terminating else f"{pod.status}, not ready"
            yield f"Member {pod.namespace}/{pod.name}: {role}, {state}, on {pod.node or 'no node'}."
        for budget in each.budgets:
            yield f"Budget {budget.namespace}/{budget.name} allows {format_count(budget.disruptions_allowed, 'disruption')}."
    yield f"Cordoned nodes: {', '.join(node.name for node in view.nodes if node.unschedulable) or 'none'}."
    if not view.list_stale_sources():
        yield "All of this is current."


class Dialogue:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._said = set[str]()
        self._child: asyncio.subprocess.Process | None = None
        self._ended = False

    async def hold(self) -> int:
        """Until `quit`, the end of the input, or Ctrl-C."""
        session = self._session
        say(sanitize(f"Context {session.context.context}{', read-only' if session.settings.read_only else ''}."))
        await settle(session, "what is missing is shown as unknown")
        await current(session)
        self._report("")
        say(HINT)
        with interrupts(self._interrupted):
            while not self._ended:
                typed = await self._next_line()
                if typed is None or typed.strip() in ("q", "quit", "exit"):
                    break
                if typed.strip():
                    await self._run(typed)
                else:
                    self._said.clear()
                    self._report("")
        return EXIT_INTERRUPTED if self._ended else EXIT_OK

    async def _next_line(self) -> str | None:
        typed = asyncio.ensure_future(read_line())
        while not self._ended:
            await asyncio.wait({typed}, timeout=EVERY)
            if typed.done():
                return typed.result()
            self._report(f"{format_time(self._session.clock.timestamp())} ")
        typed.cancel()
        return None

    def _report(self, when: str) -> None:
        now = list(sentences(self._session.store.rebuild_view()))
        for sentence in now:
            if sentence not in self._said:
                say(sanitize(when + sentence))
        self._said = set(now)

    def _interrupted(self, number: signal.Signals) -> None:
        """Ctrl-C is for the command that runs, which gets it from the terminal."""
        if self._child is None or number != signal.SIGINT:
            self._ended = True
        if self._child is not None and number == signal.SIGTERM:
            with suppress(ProcessLookupError):
                self._child.terminate()

    async def _run(self, typed: str) -> None:
        try:
            words = shlex.split(typed)
        except ValueError as error:
            say(f"Nothing was run: {str(error).lower()}.")
            return
        words = words[1:] if words[0] == "zktui" else words
        words = [*words[1:], "--help"] if words[:1] in ([], ["help"]) else words
        flags = self._session.settings.to_flags(self._session.context)
        environment = {**os.environ, READ_ONLY_REASON_VARIABLE: self._session.settings.read_only_reason}
        self._child = await asyncio.create_subprocess_exec(
            sys.executable, "-P", "-m", "zktui", "--plain", *flags, *words, env=environment
        )
        code, self._child = await self._child.wait(), None
        say(f"The command ended with exit code {code}.")
