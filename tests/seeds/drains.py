"""Drains a seed's nodes with zktui or with kubectl, under the same conditions."""

import json
import shlex
import sys
import time
from collections.abc import Sequence
from functools import partial

from tests.e2e.drain_methods import POD_FLAGS, DrainHarness
from tests.scenarios.cluster import wait_for
from tests.seeds.attempt import RunResult
from tests.seeds.commands import find_commands
from tests.seeds.context import DWELL_FLAGS, SeedContext
from tests.seeds.plans import PlanReply, parse_reply
from tests.seeds.records import describe_records
from tests.seeds.spec import Autoscaler, LateChange, SeedSpec, Work

HOLD_SECONDS = 5
WORK_FLAGS = {
    Work.HOLD: (f"--hold={HOLD_SECONDS}s",),
    Work.LEAVE: ("--hold=leave",),
    Work.REBOOT: ("--until=rebooted",),
    Work.REPLACE: ("--until=replaced",),
}


def plan_with_zktui(context: SeedContext, accepted: Sequence[str]) -> PlanReply:
    return parse_reply(context.query_zktui(*_list_arguments(context, accepted), "--plan", "-o", "json"))


def drain_with_zktui(context: SeedContext, accepted: Sequence[str], deadline: float) -> RunResult:
    arguments = _list_arguments(context, accepted)
    output_flags = ["-o", "jsonl", "--debug-log", str(context.folder / "debug.log")]
    stdout = context.folder / "output.jsonl"
    stderr = context.folder / "stderr.txt"
    command = [sys.executable, "-m", "zktui", *arguments, *output_flags]
    exit_code = context.run(command, stdout=stdout, stderr=stderr, deadline=deadline)

    *complete_lines, _cut_off = stdout.read_text().split("\n")
    records = [json.loads(line) for line in complete_lines]
    lines = list(describe_records(records))
    failure = next((record for record in records if record["kind"] == "failed"), {})
    return RunResult(
        exit_code=exit_code,
        output="\n".join([f"$ zktui {shlex.join(arguments)}", *(line.text for line in lines), stderr.read_text()]),
        codes=sorted({line.code for line in lines if line.code}),
        failure_code=failure.get("data", {}).get("code"),
        failure_text=failure.get("text", ""),
        commands=find_commands(stderr.read_text()),
    )


def _has_unknown_autoscaler(spec: SeedSpec) -> bool:
    """Return whether the run would wait for a replacement node, although only the user can know that none comes."""
    has_next_node = spec.uses_ensemble_nodes or len(spec.drained_nodes) > 1
    return spec.work is Work.REPLACE and spec.autoscaler is Autoscaler.UNLABELED and has_next_node


def _list_arguments(context: SeedContext, accepted: Sequence[str]) -> list[str]:
    spec = context.deployed.spec
    arguments = ["-n", context.deployed.namespace, "maintain", *spec.selection, "--yes"]
    arguments += [*POD_FLAGS, context.timeout_flag, *DWELL_FLAGS]
    arguments += WORK_FLAGS.get(spec.work, ())
    if _has_unknown_autoscaler(spec):
        arguments.append("--no-wait-for=capacity")
    if spec.work.has_command:
        arguments += [f"--exec={context.surroundings.command}", f"--hold-timeout={context.timeout}s"]
    return [*arguments, *accepted]


def drain_with_kubectl(context: SeedContext, deadline: float) -> RunResult:
    spec = context.deployed.spec
    kubectl = DrainHarness(context.deployed.cluster).kubectl_path
    log = context.folder / "kubectl.txt"
    run = partial(context.run, stdout=log, stderr=log, deadline=deadline)
    for node in spec.drained_nodes:
        exit_code = run([kubectl, "drain", node, *POD_FLAGS, context.timeout_flag])
        if exit_code != 0:
            return RunResult(exit_code, log.read_text())

        _work_by_hand(context, node)
        stays_cordoned = spec.work is Work.LEAVE or spec.late_changes.get(node) is LateChange.CORDON
        if not stays_cordoned and spec.work is not Work.REPLACE:
            exit_code = run([kubectl, "uncordon", node])
        if exit_code != 0:
            return RunResult(exit_code, log.read_text())
    return RunResult(0, log.read_text())


def _work_by_hand(context: SeedContext, node: str) -> None:
    machines = context.deployed.machines
    work = context.deployed.spec.work

    def read_boot_id() -> str:
        return machines.list_nodes()[node]["status"]["nodeInfo"]["bootID"]

    first_boot_id = read_boot_id()
    if work is Work.HOLD:
        time.sleep(HOLD_SECONDS)
    if work.has_command:
        context.surroundings.request_work(node)
        wait_for(f"the work on {node}", lambda: node in context.surroundings.worked_nodes)
    if work is Work.REBOOT:
        wait_for(f"{node} to reboot", lambda: read_boot_id() != first_boot_id and machines.has_started(node))
