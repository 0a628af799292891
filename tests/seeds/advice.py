"""Runs the commands that zktui prints as the way on."""

import json
import sys
import time
from collections.abc import Iterable, Sequence
from random import Random

from tests.deadline import DEADLINE
from tests.scenarios.cluster import find_kubectl
from tests.seeds.commands import PrintedCommand, Trial
from tests.seeds.context import SeedContext
from tests.seeds.plans import would_start

PATIENCE = DEADLINE * 2 / 3
"""The seconds after which a command that still runs counts as accepted, and is interrupted."""
READ_PATIENCE = DEADLINE / 4
"""The same for a read, which has no review to wait for. `rollout status` watches for minutes."""


def rehearse_commands(context: SeedContext, commands: Iterable[PrintedCommand]) -> list[Trial]:
    """Try the commands without changing the cluster: a read as printed, and a change in its dry form."""
    trials: list[Trial] = []
    for command in _list_runnable(commands):
        if not command.is_change:
            trials.append(_run(context, command, command.argv))
        elif argv := command.dry_argv:
            trials.append(_plan(context, argv) if command.is_zktui else _run(context, command, argv))
    return trials


def follow_commands(context: SeedContext, commands: Iterable[PrintedCommand]) -> list[Trial]:
    """Make one of the changes as printed. The other commands were meant for the state before it, so rehearse them."""
    runnable = _list_runnable(commands)
    changes = [command for command in runnable if command.is_change]
    if not changes:
        return rehearse_commands(context, runnable)

    chosen = Random(context.deployed.spec.seed).choice(changes)
    runnable.remove(chosen)
    return [*rehearse_commands(context, runnable), _run(context, chosen, chosen.confirmed_argv)]


def _list_runnable(commands: Iterable[PrintedCommand]) -> list[PrintedCommand]:
    return [command for command in dict.fromkeys(commands) if not command.needs_person]


def _plan(context: SeedContext, argv: Sequence[str]) -> Trial:
    reply = context.query_zktui(*argv[1:])
    is_accepted = bool(reply.out) and would_start(json.loads(reply.out))
    return Trial(tuple(argv), is_accepted, reply.out + reply.err)


def _run(context: SeedContext, command: PrintedCommand, argv: Sequence[str]) -> Trial:
    program = [sys.executable, "-m", "zktui"] if command.is_zktui else [find_kubectl() or "kubectl"]
    log = context.folder / "last-command.txt"
    log.write_text("")
    deadline = time.monotonic() + (PATIENCE if command.is_change else READ_PATIENCE)
    exit_code = context.run([*program, *argv[1:]], stdout=log, stderr=log, deadline=deadline, interrupts=True)
    output = log.read_text()
    return Trial(tuple(argv), not command.is_refusal(exit_code, output), output)
