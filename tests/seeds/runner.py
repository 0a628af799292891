"""Drains a seed's nodes with zktui, and if that does not finish, with kubectl."""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from tests.deadline import DEADLINE
from tests.e2e.cluster import REPO_ROOT
from tests.e2e.drain_methods import POD_FLAGS, DrainHarness
from tests.e2e.measure import monitor_ensemble
from tests.scenarios.cluster import CLUSTER_KIND, ScenarioCluster
from tests.scenarios.extra_ensembles import NODES, run_kubectl
from tests.scenarios.latency_proxy import LatencyProxy
from tests.seeds.deploy import DeployedSeed, deploy_seed
from tests.seeds.generate import SeedSpec
from tests.seeds.verdict import Attempt, DrainResult, SeedResult, describe_records

# Only the real cluster caches DNS records. A rejoin takes longer there, and --dwell would turn off a necessary wait.
DEFAULT_TIMEOUT = round(3 * DEADLINE if CLUSTER_KIND == "real" else 1.5 * DEADLINE)
DWELL_FLAGS = () if CLUSTER_KIND == "real" else ("--dwell=1s",)


@dataclass(frozen=True)
class DrainContext:
    """The conditions of a drain, which are the same for both tools."""

    deployed: DeployedSeed
    environment: Mapping[str, str]
    flags: Sequence[str]
    deadline: float
    """The monotonic time of the hard limit."""
    folder: Path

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


def drain_with_zktui(context: DrainContext) -> DrainResult:
    deployed = context.deployed
    arguments = ["-n", deployed.namespace, "maintain", *deployed.spec.selection, "--yes", *context.flags, *DWELL_FLAGS]
    if deployed.spec.ensemble.budget is None:
        arguments.append("--acknowledge=no-budget")  # or the seed would test nothing but this refusal
    output_flags = ["-o", "jsonl", "--debug-log", str(context.folder / "debug.log")]
    stdout = context.folder / "output.jsonl"
    stderr = context.folder / "stderr.txt"
    exit_code = context.run([sys.executable, "-m", "zktui", *arguments, *output_flags], stdout=stdout, stderr=stderr)

    *complete_lines, _cut_off = stdout.read_text().split("\n")
    lines = list(describe_records([json.loads(line) for line in complete_lines]))
    output = [f"$ zktui {shlex.join(arguments)}", *(line.text for line in lines), stderr.read_text()]
    codes = sorted({line.code for line in lines if line.code})
    return DrainResult(exit_code, "\n".join(output), codes)


def drain_with_kubectl(context: DrainContext) -> DrainResult:
    kubectl = DrainHarness(context.deployed.cluster).kubectl_path
    log = context.folder / "output.txt"
    for node in context.deployed.spec.drained_nodes:
        for command in ([kubectl, "drain", node, *context.flags], [kubectl, "uncordon", node]):
            exit_code = context.run(command, stdout=log, stderr=log)
            if exit_code != 0:
                return DrainResult(exit_code, log.read_text())
    return DrainResult(0, log.read_text())


DRAINS: dict[str, Callable[[DrainContext], DrainResult]] = {"zktui": drain_with_zktui, "kubectl": drain_with_kubectl}


def run_seed(
    cluster: ScenarioCluster, spec: SeedSpec, folder: Path, *, timeout: int = DEFAULT_TIMEOUT, compare: bool = False
) -> SeedResult:
    """Run the seed on an empty cluster, and keep the output in `folder`. With `compare`, kubectl always runs."""
    zktui = _run_attempt("zktui", cluster, spec, folder / "zktui", timeout)
    kubectl = None
    if compare or not zktui.has_finished:
        kubectl = _run_attempt("kubectl", cluster, spec, folder / "kubectl", timeout)
    result = SeedResult(spec, zktui, kubectl)
    (folder / "verdict.txt").write_text(result.describe())
    return result


def _run_attempt(tool: str, cluster: ScenarioCluster, spec: SeedSpec, folder: Path, timeout: int) -> Attempt:
    folder.mkdir(parents=True)
    with ExitStack() as stack:
        deployed = stack.enter_context(deploy_seed(cluster, spec, folder))
        _save_state(cluster, folder / "before.txt")

        environment = {**cluster.build_env(), "XDG_STATE_HOME": str(folder / "state")}
        if spec.round_trip:
            proxy = stack.enter_context(LatencyProxy(cluster.kubeconfig, cluster.folder / "slow-link", spec.round_trip))
            environment["KUBECONFIG"] = str(proxy.kubeconfig)

        monitor_flags = [f"--namespace={deployed.namespace}", f"--members={len(spec.ensemble.nodes)}"]
        monitoring = stack.enter_context(monitor_ensemble(DrainHarness(cluster), folder / "client.log", *monitor_flags))
        started_at = time.monotonic()
        context = DrainContext(
            deployed=deployed,
            environment=environment,
            flags=(*POD_FLAGS, f"--timeout={timeout}s"),
            deadline=started_at + _compute_hard_limit(spec, timeout),
            folder=folder,
        )
        drain = DRAINS[tool](context)
        seconds = time.monotonic() - started_at
        _save_state(cluster, folder / "after.txt")
        deployed.make_room()

    assert monitoring.stats is not None
    (folder / "quorum.json").write_text(json.dumps(monitoring.stats.to_dict(), indent=1))
    return Attempt(tool, drain, seconds, monitoring.stats)


def _compute_hard_limit(spec: SeedSpec, timeout: int) -> float:
    """Return the seconds for a whole drain: enough for slow progress on every node, and a wait that times out."""
    nodes = NODES if spec.uses_ensemble_nodes else spec.drained_nodes
    return 3 * DEADLINE * len(nodes) + 2 * timeout


def _save_state(cluster: ScenarioCluster, path: Path) -> None:
    path.write_text(run_kubectl(cluster, "get", "nodes,pods,pdb,events", "--all-namespaces", "-o", "wide"))
