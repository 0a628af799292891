"""`make mutants`: try a seeded sample of mutants on a copy of the tree, and list those that no test catches."""

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.mutants.population import Mutant, list_mutants
from tests.mutants.runner import MutantRunner, Outcome, Result
from tests.mutants.scope import GROUPS, SCOPE, TEST_MARKERS, TEST_PATHS

ROOT = Path(__file__).parents[2]
CACHE_VARIABLE = "ZKTUI_MUTANTS_CACHE"
"""Set for the process that runs in the copy. It names the folder in which the original tree keeps the coverage."""


def parse_args(argv: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="make mutants ARGS=", description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the seed of the sample (default: 1)")
    parser.add_argument("--count", type=int, default=300, help="the size of the sample, or 0 for all (default: 300)")
    parser.add_argument("--groups", nargs="+", choices=GROUPS, default=GROUPS, help="draw only from these")
    parser.add_argument("--only", type=re.compile, default="", help="draw only from the mutants that match this regex")
    parser.add_argument("--again", type=Path, help="try only the mutants that this saved output lists")
    parser.add_argument("--time-limit", type=float, default=60, help="seconds for each mutant (default: 60)")
    parser.add_argument("--list", action="store_true", help="list the sample, and run no test")
    return parser.parse_args(argv)


def load_equivalents() -> dict[tuple[str, str], str]:
    """Return why a mutant behaves like the original, by its file and name."""
    files = tomllib.loads(Path(__file__).with_name("equivalent.toml").read_text())
    return {(file, name): reason for file, reasons in files.items() for name, reason in reasons.items()}


def draw_sample(args: argparse.Namespace) -> tuple[list[Mutant], int]:
    """Return the sample in source order, and the number of mutants that it was drawn from."""
    files = [file for name, group in GROUPS.items() if name in args.groups for file in group]
    population = [mutant for file in files for mutant in list_mutants(ROOT / "zktui", file, SCOPE[file])]
    population = [mutant for mutant in population if args.only.search(str(mutant))]
    if args.again is not None:
        listed = set(re.findall(r"(?m)^zktui/(\S+):\d+: (.*?)(?:  \[[a-z ]+\])?$", args.again.read_text()))
        return [mutant for mutant in population if (mutant.function.file, mutant.name) in listed], len(population)
    # Each mutant draws its own lot, so that a change to one file leaves the rest of the sample as it was.
    by_lot = sorted(population, key=lambda m: random.Random(f"{args.seed} {m.function.file} {m.name}").random())
    chosen = set(by_lot[: args.count or None])
    return [mutant for mutant in population if mutant in chosen], len(population)


def echo(text: str) -> None:
    os.write(1, f"{text}\n".encode())  # pytest captures sys.stdout


def try_mutants(sample: Sequence[Mutant], time_limit: float) -> int:
    """Print each mutant that no test catches, and the totals. Return 1 unless exactly the equivalent ones survive."""
    equivalents, totals, unexplained = load_equivalents(), Counter[str](), list[Mutant]()

    def on_result(result: Result) -> None:
        mutant = result.mutant
        is_equivalent = (mutant.function.file, mutant.name) in equivalents
        totals["equivalent" if is_equivalent and not result.test else result.outcome] += 1
        if is_equivalent == bool(result.test):
            unexplained.append(mutant)
            echo(f"{mutant}  [{'caught but listed as equivalent' if is_equivalent else result.outcome}]")
        elif is_equivalent:
            echo(f"  equivalent: {mutant}: {equivalents[mutant.function.file, mutant.name]}")

    runner = MutantRunner(ROOT / "zktui", list(SCOPE), sample, Path(os.environ[CACHE_VARIABLE]), time_limit, on_result)
    options = ["-qq", "--capture=sys", "--tb=no", "-p", "no:cacheprovider", "-m", TEST_MARKERS]
    if code := pytest.main([*options, *(str(ROOT / path) for path in TEST_PATHS)], plugins=[runner]):
        return max(2, code)
    echo(", ".join(f"{totals[outcome]} {outcome}" for outcome in (*Outcome, "equivalent") if totals[outcome]))
    return 1 if unexplained else 0


def run_in_copy(argv: Sequence[str]) -> int:
    """Run this program in a copy of the tree, so that no mutant can touch the original, and no edit the run."""
    with tempfile.TemporaryDirectory(prefix="zktui-mutants-") as folder:
        copy = Path(folder, "tree")
        shutil.copytree(ROOT, copy, symlinks=True, ignore=shutil.ignore_patterns(".*", "__pycache__", "dist"))
        env = {**os.environ, CACHE_VARIABLE: str(ROOT / ".pytest_cache" / "mutants")}
        return subprocess.run([sys.executable, "-m", __package__, *argv], cwd=copy, env=env, check=False).returncode


def main(argv: Sequence[str]) -> int:
    args = parse_args(argv)
    if CACHE_VARIABLE not in os.environ and not args.list:
        return run_in_copy([*argv, *(["--again", str(args.again.resolve())] if args.again else [])])
    sample, population = draw_sample(args)
    if args.list:
        echo("\n".join(map(str, sample)))
        return 0
    echo(f"Trying {len(sample)} of {population} mutants. Those that no test catches are listed as they are found.")
    return try_mutants(sample, args.time_limit)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
