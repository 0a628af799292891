"""Drains a seed's nodes with zktui or with kubectl, under the same conditions."""

import json
import shlex
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.e2e.cluster import REPO_ROOT
from tests.e2e.drain_methods import POD_FLAGS, DrainHarness
from tests.scenarios.cluster import CLUSTER_KIND, wait_for
from tests.seeds.attempt import DrainResult
from tests.seeds.deploy import DeployedSeed
from tests.seeds.plans import Plan
from tests.seeds.records import describe_records
from tests.seeds.spec import Autoscaler, LateChange, SeedSpec, Work
from tests.seeds.surroundings import Surroundings

# Only the real cluster caches DNS records, and --dwell would turn off a wait that is necessary there.
DWELL_FLAGS = () if CLUSTER_KIND == "real" else ("--dwell=1s",)
HOLD_SECONDS = 5
WORK_FLAGS = {
    Work.HOLD: (f"--hold={HOLD_SECONDS}s",),
    Work.LEAVE: ("--hold=leave",),
    Work.REBOOT: ("--until=rebooted",),
    Work.REPLACE: ("--until=replaced",),
}


@dataclass(frozen=True)
class DrainContext:
    deployed: DeployedSeed
    surroundings: Surroundings
    environment: Mapping[str, str]
    timeout: int
    deadline: float
    """The monotonic time of the hard limit."""
    folder: Path

    @property
    def flags(self) -> tuple[str, ...]:
        """The options that both tools take."""
        return (*POD_FLAGS, f"--timeout={self.timeout}s")

    def run(self, command: Sequence[str], *, stdout: Path, stderr: Path) -> int | None:
        """Append the command's output to the files. Return its exit code, or None if it reached the hard limit."""
        remaining = self.deadline - time.monotonic()
        with stdout.open("ab") as out, stderr.open("ab") as err:
            try:
                return subprocess.call(
                    command,
                    cwd=REPO_ROOT,
                    env=self.environment,
                    stdin=subprocess.DEVNULL,
                    stdout=out,
                    stderr=err,
                    timeout=remaining,
                )
            except subprocess.TimeoutExpired:
                return None


def plan_with_zktui(context: DrainContext, accepted: Sequence[str]) -> Plan:
    arguments = _list_arguments(context, accepted)
    plan = context.deployed.cluster.zktui(*arguments, "--plan", "-o", "json", **context.environment).json()
    assert plan["kind"] == "Plan", plan
    with (context.folder / "plans.jsonl").open("a") as plans:
        plans.write(f"{json.dumps(plan)}\n")
    return plan


def drain_with_zktui(context: DrainContext, accepted: Sequence[str]) -> DrainResult:
    arguments = _list_arguments(context, accepted)
    output_flags = ["-o", "jsonl", "--debug-log", str(context.folder / "debug.log")]
    stdout = context.folder / "output.jsonl"
    stderr = context.folder / "stderr.txt"
    exit_code = context.run([sys.executable, "-m", "zktui", *arguments, *output_flags], stdout=stdout, stderr=stderr)

    *complete_lines, _cut_off = stdout.read_text().split("\n")
    records = [json.loads(line) for line in complete_lines]
    lines = list(describe_records(records))
    failure = next((record for record in records if record["kind"] == "failed"), {})
    return DrainResult(
        exit_code=exit_code,
        output="\n".join([f"$ zktui {shlex.join(arguments)}", *(line.text for line in lines), stderr.read_text()]),
        codes=sorted({line.code for line in lines if line.code}),
        failure_code=failure.get("data", {}).get("code"),
        failure_text=failure.get("text", ""),
    )


def _has_unknown_autoscaler(spec: SeedSpec) -> bool:
    """Return whether the run would wait for a replacement node, although only the user can know that none comes."""
    has_next_node = spec.uses_ensemble_nodes or len(spec.drained_nodes) > 1
    return spec.work is Work.REPLACE and spec.autoscaler is Autoscaler.UNLABELED and has_next_node


def _list_arguments(context: DrainContext, accepted: Sequence[str]) -> list[str]:
    spec = context.deployed.spec
    arguments = ["-n", context.deployed.namespace, "maintain", *spec.selection, "--yes", *context.flags, *DWELL_FLAGS]
    arguments += WORK_FLAGS.get(spec.work, ())
    if _has_unknown_autoscaler(spec):
        arguments.append("--no-wait-for=capacity")
    if spec.work.has_command:
        arguments += [f"--exec={context.surroundings.command}", f"--hold-timeout={context.timeout}s"]
    return [*arguments, *accepted]


def drain_with_kubectl(context: DrainContext) -> DrainResult:
    spec = context.deployed.spec
    kubectl = DrainHarness(context.deployed.cluster).kubectl_path
    log = context.folder / "kubectl.txt"
    for node in spec.drained_nodes:
        exit_code = context.run([kubectl, "drain", node, *context.flags], stdout=log, stderr=log)
        if exit_code != 0:
            return DrainResult(exit_code, log.read_text())

        _work_by_hand(context, node)
        stays_cordoned = spec.work is Work.LEAVE or spec.late_changes.get(node) is LateChange.CORDON
        if not stays_cordoned and spec.work is not Work.REPLACE:
            exit_code = context.run([kubectl, "uncordon", node], stdout=log, stderr=log)
        if exit_code != 0:
            return DrainResult(exit_code, log.read_text())
    return DrainResult(0, log.read_text())


def _work_by_hand(context: DrainContext, node: str) -> None:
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
