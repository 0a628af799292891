"""Drain clusters that are generated from seeds, and compare zktui with kubectl where zktui does not finish.

Each seed gets a new demo cluster. With ZKTUI_CLUSTER=real, the seeds take turns on one real cluster.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
import traceback
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from tests.e2e import requirements
from tests.e2e.__main__ import EXIT_SKIPPED, log_progress, print_stderr, print_stdout
from tests.e2e.scenario_cluster import RealCluster
from tests.scenarios.cluster import CLUSTER_KIND, FAST_HEARTBEAT, ScenarioCluster, find_kubectl, wait_for
from tests.scenarios.extra_ensembles import NODES
from tests.seeds.generate import generate
from tests.seeds.runner import DEFAULT_TIMEOUT, run_seed
from tests.seeds.verdict import Verdict


class EmptyRealCluster(RealCluster):
    def deploy(self) -> None:
        """Deploy nothing, because each seed brings its own ensemble."""


@contextmanager
def start_empty_cluster() -> Generator[ScenarioCluster]:
    with tempfile.TemporaryDirectory(prefix="zktui-seed-") as folder:
        if CLUSTER_KIND == "real":
            cluster = EmptyRealCluster(Path(folder), len(NODES), 0)
        else:
            cluster = ScenarioCluster(Path(folder), len(NODES), 0, *FAST_HEARTBEAT)
        try:
            wait_for("the kubeconfig", cluster.kubeconfig.exists)
            yield cluster
        finally:
            cluster.stop()


def judge_seed(args: argparse.Namespace, seed: int, shared_cluster: ScenarioCluster | None = None) -> Verdict:
    """Run one seed and print its result. An error of the harness does not keep the other seeds from running."""
    folder = args.output / f"seed-{seed}"
    folder.mkdir()
    try:
        with ExitStack() as stack:
            cluster = shared_cluster or stack.enter_context(start_empty_cluster())
            result = run_seed(cluster, generate(seed), folder, timeout=args.timeout, compare=args.compare)
    except Exception as error:  # noqa: BLE001  reported as the verdict
        (folder / "error.txt").write_text(traceback.format_exc())
        _report(args.output, f"seed {seed}: {Verdict.ERROR}\n  {error!r}")
        return Verdict.ERROR
    _report(args.output, result.summarize())
    return result.verdict


def judge_seeds(args: argparse.Namespace, seeds: list[int]) -> dict[int, Verdict]:
    if CLUSTER_KIND == "real":
        with start_empty_cluster() as cluster:
            return {seed: judge_seed(args, seed, cluster) for seed in seeds}
    with ThreadPoolExecutor(args.jobs) as pool:
        return dict(zip(seeds, pool.map(partial(judge_seed, args), seeds), strict=True))


def _report(folder: Path, text: str) -> None:
    print_stdout(text)
    sys.stdout.flush()
    with (folder / "summary.txt").open("a") as summary:
        summary.write(f"{text}\n")


def _list_missing_requirements() -> list[str]:
    if CLUSTER_KIND == "real":
        return list(requirements.check_real_nodes(log_progress).missing)
    return [] if find_kubectl() else ["kubectl"]


def parse_seeds(text: str) -> range:
    first, _, last = text.partition("-")
    seeds = range(int(first), int(last or first) + 1)
    if not seeds:
        raise argparse.ArgumentTypeError(f"the range {text} is empty")
    return seeds


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.seeds", description=__doc__)
    parser.add_argument("seeds", nargs="+", type=parse_seeds, metavar="SEEDS", help="a seed, or a range such as 1-30")
    parser.add_argument("--jobs", type=int, default=3, help="demo clusters at a time (default: %(default)s)")
    parser.add_argument("--output", type=Path, help="a new directory for the output (default: a temporary one)")
    parser.add_argument(
        "--timeout", type=int, default=DEFAULT_TIMEOUT, help="seconds for both tools' --timeout (default: %(default)s)"
    )
    parser.add_argument("--compare", action="store_true", help="run kubectl even if zktui finishes")
    parser.add_argument("--show", action="store_true", help="only describe the clusters")
    return parser


def main(argv: list[str]) -> int:
    parser = _build_parser()
    args = parser.parse_args(argv)
    seeds = sorted({seed for seed_range in args.seeds for seed in seed_range})
    if args.show:
        for seed in seeds:
            print_stdout(f"seed {seed}: {generate(seed).describe()}\n")
        return 0

    if args.output and args.output.exists():
        parser.error(f"{args.output} already exists")
    if missing := _list_missing_requirements():
        print_stderr(f"this machine lacks {'; '.join(missing)}")
        return EXIT_SKIPPED
    args.output = Path(args.output or tempfile.mkdtemp(prefix="zktui-seeds-")).resolve()
    args.output.mkdir(parents=True, exist_ok=True)
    print_stdout(f"The output is in {args.output}")

    verdicts = judge_seeds(args, seeds)
    for verdict in Verdict:
        if matching := [str(seed) for seed in seeds if verdicts[seed] is verdict]:
            _report(args.output, f"{verdict}: {len(matching)} of {len(seeds)} (seeds {' '.join(matching)})")
    return 1 if any(verdict.is_failure for verdict in verdicts.values()) else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
