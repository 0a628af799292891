"""``python -m tests.e2e.measure``: measure a rolling maintenance of all four nodes of the real cluster.

Every run starts from the same state: node-4 has no member, every member is serving, and the healthy workloads of
busy_cluster.py are spread over the nodes. Before a zktui run, every member has also been Ready for over a minute. A
separate process (quorum_monitor.py) observes the ensemble, and kazoo and Java clients hold sessions (clients/fleet.py).
The results of all runs are saved in measured.jsonl next to this file, and docs/measurements.md is generated from them.

Exit codes: 0 success; 1 a run failed, and the reason is printed; 75 a requirement is missing on this machine.
"""

import argparse
import dataclasses
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import msgspec

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e import measurement_report, requirements
from tests.e2e.__main__ import EXIT_SKIPPED, log_progress, print_stderr
from tests.e2e.busy_cluster import list_budgets, list_healthy_workloads, run_workloads
from tests.e2e.clients.fleet import run_clients
from tests.e2e.cluster import REPO_ROOT
from tests.e2e.drain_methods import METHODS, DrainHarness, DrainTiming
from tests.e2e.measurement_report import MeasuredRun
from tests.e2e.neighbours import run_neighbours
from tests.e2e.quorum_monitor import READY_MESSAGE
from tests.e2e.quorum_stats import QuorumStats
from tests.e2e.scenario_cluster import RealCluster
from tests.e2e.shapes import SHAPES, ShapedCluster

SETTLE_SECONDS = 65.0
"""How long members must have been Ready before a zktui run.

If a member has been Ready for under a minute, zktui waits out its stabilization period before it evicts another. The
other methods do not wait.
"""
MAX_IDLE_CPU_USAGE = 0.4
"""The share of all CPUs that an idle cluster may use. A higher load distorts the measurements."""
MONITOR_TIMEOUT = 2 * CLUSTER_DEADLINE


@dataclass
class MonitorResult:
    """The result of `monitor_ensemble`. `stats` is set when the `with` block exits."""

    stats: QuorumStats | None = None


@contextmanager
def monitor_ensemble(harness: DrainHarness, log: Path, *options: str) -> Generator[MonitorResult]:
    """Monitor the ensemble from another process while the block runs, and then until all members are serving again.

    `options` are extra flags for the monitor, needed for an ensemble that is not from the project's manifest.
    """
    command = [sys.executable, "-m", "tests.e2e.quorum_monitor", "--kubectl", harness.kubectl_path, "--log", str(log)]
    monitor = subprocess.Popen(
        [*command, "--kubeconfig", str(harness.cluster.kubeconfig), *options],
        cwd=REPO_ROOT,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    result = MonitorResult()
    try:
        assert monitor.stdout is not None
        first_line = monitor.stdout.readline().strip()
        assert first_line == READY_MESSAGE, f"the monitor exited with code {monitor.wait(MONITOR_TIMEOUT)} at startup"
        yield result
        # Closing the monitor's stdin signals that the operation is over.
        output, _ = monitor.communicate(timeout=MONITOR_TIMEOUT)
        assert monitor.returncode == 0, f"the monitor exited with code {monitor.returncode}"
        result.stats = msgspec.json.decode(output, type=QuorumStats)
    finally:
        if monitor.poll() is None:
            monitor.kill()
            monitor.communicate()


def measure_once(
    harness: DrainHarness, shape: str, method: str, folder: Path, settle_seconds: float = SETTLE_SECONDS
) -> MeasuredRun:
    """Measure one maintenance of all nodes. Raises AssertionError if the maintenance fails."""
    folder.mkdir(parents=True)
    assert isinstance(harness.cluster, RealCluster)
    is_zktui = method in measurement_report.ZKTUI_METHODS
    with run_neighbours(harness, folder):
        harness.reset(settle_seconds if is_zktui else 0.0)
        cpu_usage = measure_cpu_usage()
        if cpu_usage > MAX_IDLE_CPU_USAGE:
            print_stderr(f"CPU usage is already {cpu_usage:.0%}, so this measurement is unreliable")
        with (
            run_clients(harness.cluster.backend, folder) as fleet,
            monitor_ensemble(harness, folder / "client.log") as result,
        ):
            timing = METHODS[method](harness, folder)
    assert result.stats is not None
    (folder / "verdict.json").write_text(json.dumps(result.stats.to_dict(), indent=1))
    run = _build_run(shape, method, timing, result.stats, cpu_usage)
    version = json.loads(harness.kubectl("get", "--raw", "/version"))["gitVersion"]
    return dataclasses.replace(run, clients=fleet.stats, kubernetes=version.removeprefix("v"))


def measure_cpu_usage(seconds: float = 3.0) -> float:
    """Return the machine's CPU usage over the next `seconds`, from 0 to 1."""
    idle_before, total_before = _read_cpu_ticks()
    time.sleep(seconds)
    idle, total = _read_cpu_ticks()
    return 1 - (idle - idle_before) / (total - total_before)


def _read_cpu_ticks() -> tuple[int, int]:
    """Return the idle and total ticks of all CPUs since boot, from the first line of /proc/stat."""
    cpu_line = Path("/proc/stat").read_text().splitlines()[0]
    ticks = [int(field) for field in cpu_line.split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def _build_run(shape: str, method: str, timing: DrainTiming, stats: QuorumStats, cpu_usage: float) -> MeasuredRun:
    assert stats.whole_since is not None, "a member is not serving at the end of the run"
    # A method may return before the last evicted member is serving again. That wait counts toward its time.
    ended_at = max(timing.ended_at, stats.began + stats.whole_since)
    return MeasuredRun(
        shape=shape,
        way=method,
        evictions=len(stats.evictions),
        elections=stats.elections,
        below_majority=round(stats.below_majority, 2),
        without_leader=round(stats.without_leader, 2),
        trouble=[[episode.serving_before, episode.epochs, round(episode.seconds, 2)] for episode in stats.episodes],
        acknowledged=stats.writes.acknowledged,
        lost=sum(len(names) for names in stats.writes.lost.values()),
        unchecked=len(stats.writes.unchecked),
        longest_gap=round(stats.writes.longest_gap, 2),
        seconds=round(ended_at - timing.started_at, 1),
        dwell=timing.stabilization_seconds,
        blind=round(stats.most_late, 2),
        busy=round(cpu_usage, 2),
    )


def _measure_with_workloads(harness: DrainHarness, shape: str, method: str, folder: Path) -> MeasuredRun:
    """Measure with workloads that are created for this run, because a maintenance leaves them unevenly spread."""
    # The reset can drain a node, so it comes before the workloads.
    harness.reset(settle_seconds=0.0)
    with run_workloads(harness, list_healthy_workloads(), list_budgets()):
        return measure_once(harness, shape, method, folder)


def measure_repeatedly(
    harness: DrainHarness, shape: str, methods: Iterable[str], run_count: int, folder: Path
) -> Iterator[MeasuredRun]:
    """Measure the methods in round-robin order, so that a temporary load on the machine affects all of them."""
    for number in range(1, run_count + 1):
        for method in methods:
            log_progress(f"{shape}, {method}, run {number} of {run_count}")
            try:
                run = _measure_with_workloads(harness, shape, method, folder / f"{shape}-{method}-{number}")
            except (AssertionError, TimeoutError, subprocess.SubprocessError) as error:
                print_stderr(f"{shape}, {method}, run {number} failed: {error}")
                run = measurement_report.make_failed_run(shape, method, str(error).partition("\n")[0])
            log_progress(json.dumps(dataclasses.asdict(run)))
            yield run


def main(argv: list[str]) -> int:
    args = _build_parser().parse_args(argv)
    requirement = requirements.check_real_nodes(log_progress)
    if requirement.missing:
        print_stderr(f"SKIPPED: {requirement.name}: this machine lacks {'; '.join(requirement.missing)}")
        return EXIT_SKIPPED
    folder: Path = args.folder or Path(tempfile.mkdtemp(prefix="zktui-measure-"))
    log_progress(f"logs and statistics: {folder}")
    shapes = [*SHAPES] if args.shape == "all" else [args.shape]
    methods = [*METHODS] if "all" in args.way else args.way
    runs: list[MeasuredRun] = []
    for shape in shapes:
        shape_dir = folder / f"{shape}-{time.strftime('%H%M%S')}"
        shape_dir.mkdir(parents=True)
        cluster = ShapedCluster(shape_dir, shape)
        try:
            cluster.wait_for_quorum()
            for run in measure_repeatedly(DrainHarness(cluster), shape, methods, args.runs, shape_dir):
                runs.append(run)
                if args.save:
                    measurement_report.save_runs(runs)
        finally:
            cluster.stop()
    sys.stdout.write(measurement_report.render_tables(runs))
    return 1 if any(run.failed for run in runs) else 0


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.e2e.measure", description=__doc__)
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.add_argument("--shape", choices=[*SHAPES, "all"], default="all")
    parser.add_argument("--way", nargs="+", choices=[*METHODS, "all"], default=["headless", "kubectl"])
    parser.add_argument("--runs", type=int, default=3, help="runs per shape and method (default: 3)")
    parser.add_argument("--folder", type=Path, help="directory for the cluster and the results (default: a new one)")
    parser.add_argument(
        "--print", dest="save", action="store_false", help="do not update measured.jsonl and docs/measurements.md"
    )
    return parser


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
