"""Stop members of clusters that are generated from seeds, and judge whether zktui keeps the data and its word.

Each seed gets a new demo cluster. With ZKTUI_CLUSTER=real, the seeds take turns on one real cluster.
"""

import argparse
import sys
import tempfile
import time
import traceback
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path

from tests.e2e import requirements
from tests.e2e.__main__ import EXIT_SKIPPED, log_progress, print_stderr, print_stdout
from tests.e2e.scenario_cluster import RealCluster
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CLUSTER_KIND, find_kubectl
from tests.seeds.generate import generate, restrict_to_real
from tests.seeds.machines import MachineProvider, RealMachines, count_real_machines, provide_demo
from tests.seeds.runner import DEFAULT_TIMEOUT, run_seed
from tests.seeds.spec import Operation, Owner, SeedSpec
from tests.seeds.verdict import Verdict


class EmptyRealCluster(RealCluster):
    def deploy(self) -> None:
        """Deploy nothing, because each seed brings its own ensemble."""


@contextmanager
def start_real_machines(count: int) -> Generator[RealMachines]:
    with tempfile.TemporaryDirectory(prefix="zktui-seed-") as folder, ExitStack() as stack:
        cluster = EmptyRealCluster(Path(folder), count, 0)
        stack.callback(cluster.stop)
        machines = RealMachines(cluster, stack.enter_context(closing(RawApiClient(cluster.kubeconfig))))
        if cluster.attached:
            stack.callback(machines.restore)
        yield machines


def judge_seed(args: argparse.Namespace, provide: MachineProvider, spec: SeedSpec) -> Verdict:
    """Run one seed and print its result. An error of the harness does not keep the other seeds from running."""
    folder = args.output / f"seed-{spec.seed}"
    folder.mkdir()
    started_at = time.monotonic()
    try:
        result = run_seed(provide, spec, folder, timeout=args.timeout, compare=args.compare)
    except Exception as error:  # noqa: BLE001  reported as the verdict
        (folder / "error.txt").write_text(traceback.format_exc())
        _report(args.output, f"seed {spec.seed}: {Verdict.ERROR}\n  {error!r}")
        return Verdict.ERROR
    _report(args.output, f"{result.summarize()}\n  {time.monotonic() - started_at:.0f} s in all")
    return result.verdict


def judge_seeds(args: argparse.Namespace, specs: list[SeedSpec]) -> list[Verdict]:
    if CLUSTER_KIND == "real":
        with start_real_machines(max(map(count_real_machines, specs))) as machines:
            return [judge_seed(args, machines.provide, spec) for spec in specs]
    with ThreadPoolExecutor(args.jobs) as pool:
        return list(pool.map(partial(judge_seed, args, provide_demo), specs))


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
    parser.add_argument("--operation", type=Operation, choices=Operation, help="run this instead of the seed's own")
    parser.add_argument("--owner", type=Owner, choices=Owner, help="what owns the members (default: the seed's choice)")
    parser.add_argument("--jobs", type=int, default=3, help="demo clusters at a time (default: %(default)s)")
    parser.add_argument("--output", type=Path, help="a new directory for the output (default: a temporary one)")
    parser.add_argument(
        "--timeout", type=int, default=DEFAULT_TIMEOUT, help="seconds for both tools' --timeout (default: %(default)s)"
    )
    parser.add_argument("--compare", action="store_true", help="run kubectl even if zktui finishes a drain")
    parser.add_argument("--show", action="store_true", help="only describe the clusters")
    return parser


def main(argv: list[str]) -> int:
    parser = _build_parser()
    args = parser.parse_args(argv)
    seeds = sorted({seed for seed_range in args.seeds for seed in seed_range})
    if args.owner and args.operation and args.operation not in args.owner.operations:
        parser.error(f"zktui has no {args.operation} for {args.owner}")
    specs = [generate(seed, args.operation, args.owner) for seed in seeds]
    if CLUSTER_KIND == "real":
        specs = [restrict_to_real(spec) for spec in specs]
    if args.show:
        for spec in specs:
            print_stdout(f"seed {spec.seed}: {spec.describe()}\n")
        return 0

    if args.output and args.output.exists():
        parser.error(f"{args.output} already exists")
    if missing := _list_missing_requirements():
        print_stderr(f"this machine lacks {'; '.join(missing)}")
        return EXIT_SKIPPED
    args.output = Path(args.output or tempfile.mkdtemp(prefix="zktui-seeds-")).resolve()
    args.output.mkdir(parents=True, exist_ok=True)
    print_stdout(f"The output is in {args.output}")

    verdicts = dict(zip(seeds, judge_seeds(args, specs), strict=True))
    for verdict in Verdict:
        if matching := [str(seed) for seed in seeds if verdicts[seed] is verdict]:
            _report(args.output, f"{verdict}: {len(matching)} of {len(seeds)} (seeds {' '.join(matching)})")
    return 1 if any(verdict.is_failure for verdict in verdicts.values()) else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
