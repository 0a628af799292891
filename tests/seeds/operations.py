"""Reviews each operation for a member, and runs a restart, a rolling restart or a process drill."""

import shlex
import sys
from collections.abc import Sequence
from functools import partial

from tests.e2e.drain_methods import POD_FLAGS
from tests.seeds.attempt import RunResult
from tests.seeds.commands import find_commands, get_ending
from tests.seeds.context import DWELL_FLAGS, SeedContext
from tests.seeds.plans import PlanReply, Review, accept_offers, parse_reply
from tests.seeds.spec import Operation


class Reviewer:
    """Reviews what it is asked for, and each thing only once. The cluster must not change meanwhile."""

    def __init__(self, context: SeedContext) -> None:
        self._context = context
        self.reviews: dict[str, Review] = {}
        """By the subcommand and its first argument, such as `restart zk-0`."""

    def review(self, operation: Operation, member: str) -> Review:
        name, flags = _build_command(self._context, operation, member)
        if name not in self.reviews:
            self.reviews[name] = accept_offers(partial(self._plan, operation, (*name.split(), *flags)))
        return self.reviews[name]

    def _plan(self, operation: Operation, arguments: Sequence[str], accepted: Sequence[str]) -> PlanReply:
        output = "jsonl" if operation is Operation.DRILL else "json"
        # A seed's own drain has a review of its own, with its nodes and its work.
        is_only_compared = operation is Operation.DRAIN or operation is not self._context.deployed.spec.operation
        reply = self._context.query_zktui(*arguments, *accepted, "--plan", "-o", output, is_direct=is_only_compared)
        return parse_reply(reply)


def run_operation(context: SeedContext, accepted: Sequence[str], deadline: float) -> RunResult:
    """Run the seed's operation. Its output is text, because only that has the next steps."""
    spec = context.deployed.spec
    name, flags = _build_command(context, spec.operation, spec.target_member)
    arguments = [*name.split(), *flags, *accepted]
    command = [sys.executable, "-m", "zktui", *arguments, "--debug-log", str(context.folder / "debug.log")]
    log = context.folder / "output.txt"
    exit_code = context.run(command, stdout=log, stderr=log, deadline=deadline)

    output = log.read_text()
    return RunResult(
        exit_code=exit_code,
        output=f"$ zktui {shlex.join(arguments)}\n{output}",
        commands=find_commands(get_ending(output)),
    )


def _build_command(context: SeedContext, operation: Operation, member: str) -> tuple[str, tuple[str, ...]]:
    """Return the subcommand that stops this member, and its flags. A drain is that of its node, without any work."""
    deployed = context.deployed
    spec = deployed.spec
    flags = ("-n", deployed.namespace, "--yes")
    match operation:
        case Operation.DRAIN:
            return f"maintain {spec.members[member]}", (*flags, *POD_FLAGS, context.timeout_flag, *DWELL_FLAGS)
        case Operation.RESTART:
            names_role = spec.names_role and member == spec.target_member
            name = "leader" if names_role else deployed.find_pod_name(member)
            return f"restart {name}", (*flags, context.timeout_flag)
        case Operation.ROLLOUT:
            return "rollout restart", (*flags, context.timeout_flag, *DWELL_FLAGS)
        case Operation.DRILL:
            return f"drill process {deployed.find_pod_name(member)}", flags
