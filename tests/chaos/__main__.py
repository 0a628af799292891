"""`make chaos`: run every workload under every fault, a soak test, or a test for false alarms."""

import argparse
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.chaos.faults import FAULTS
from tests.chaos.silence import run_silence
from tests.chaos.soak import run_soak
from tests.chaos.workloads import WORKLOADS, WorkloadResult, run_workload
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.waits import restore_cluster

PARALLEL_CLUSTERS = 4
"""Several clusters run in parallel, because a workload spends most of its time waiting for members."""


def main() -> int:
    parser = argparse.ArgumentParser(prog="make chaos ARGS=")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--play", action="append", choices=WORKLOADS, help="run only this workload")
    parser.add_argument("--fault", action="append", choices=FAULTS, help="run only this fault")
    parser.add_argument("--soak", type=float, metavar="SECONDS", help="run a soak test of this length instead")
    parser.add_argument("--healthy", type=float, metavar="SECONDS", help="look for false alarms for this long instead")
    args = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="zktui-chaos-"))
    if args.soak:
        soak_result = run_soak(folder, args.soak, args.seed)
        sys.stdout.write(str(soak_result))
        return 1 if soak_result.problems else 0
    if args.healthy:
        done, alarms = run_silence(folder, args.healthy, args.seed)
        sys.stdout.writelines(f"{count} {what}\n" for what, count in sorted(done.items()))
        sys.stdout.writelines(f"{line}\n" for line in (*alarms, f"{len(alarms)} alarms"))
        return 1 if alarms else 0
    started_at = time.monotonic()
    # The longest workloads are listed last, so start from the end.
    jobs = iter([(name, fault) for name in reversed(args.play or [*WORKLOADS]) for fault in args.fault or FAULTS])
    with ThreadPoolExecutor(PARALLEL_CLUSTERS) as executor:
        futures = [
            executor.submit(_run_worker, folder / f"{number}", jobs, args.seed) for number in range(PARALLEL_CLUSTERS)
        ]
        results = [result for future in futures for result in future.result()]
    failures = [result for result in results if result.problems]
    sys.stdout.write(f"{len(results)} runs in {time.monotonic() - started_at:.0f} s, {len(failures)} failed\n")
    return 1 if failures else 0


def _run_worker(folder: Path, jobs: Iterator[tuple[str, str]], seed: int) -> list[WorkloadResult]:
    """Run jobs from the shared iterator on a new cluster. If it does not start, leave them to the other workers."""
    folder.mkdir()
    cluster = ScenarioCluster(folder)
    results: list[WorkloadResult] = []
    try:
        try:
            cluster.wait_for_quorum()
        except AssertionError as error:
            sys.stdout.write(f"{error}\n")
            return results
        while (job := next(jobs, None)) is not None:
            name, fault = job
            try:
                results.append(run_workload(cluster, name, fault, seed, folder))
            except (AssertionError, subprocess.TimeoutExpired) as error:
                results.append(WorkloadResult(name, fault, seed, 0.0, 0, 1, "", (f"the run did not finish: {error}",)))
                restore_cluster(cluster)
            sys.stdout.write(f"{results[-1]}\n")
            sys.stdout.flush()
    finally:
        cluster.stop()
    return results


if __name__ == "__main__":
    sys.exit(main())
