"""`make quick`: run the tests that a change can affect in under two minutes, and list those that did not fit.

The change is every difference, committed or not, from the commit at which this branch left the main branch (`make quick
ARGS=HEAD~3` compares with that commit instead). It affects each test that imports a changed module, directly or
indirectly, and the nearest tests are selected first. A changed file that is not Python counts as a change to the
modules that mention its name and to the modules in its folder.
"""

import subprocess
import sys
import time
from collections import deque
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

import grimp

from tests import durations, workers
from tests.durations import SHORT_TESTS_KEY

ROOT = Path(__file__).parents[1]
MAIN_BRANCHES = ("origin/main", "main")
TIME_BUDGET = 75.0
"""Seconds for the tests alone. Imports, collection and cluster startup take the rest of the two minutes."""
GLOBAL_FILES = frozenset({"pyproject.toml", "requirements.lock", "requirements-dev.lock", "tests/conftest.py"})
SUBPROCESS_IMPORTS = {"tests.scenarios.cluster": ("zktui.__main__", "zktui.demo.__main__")}
"""The programs that a module starts as subprocesses, which count as its imports."""
MAX_TEST_SECONDS = TIME_BUDGET / 2
MAX_LISTED_OMISSIONS = 12


@dataclass(frozen=True)
class WorkUnit:
    """One long test, or all the short tests of a file."""

    file: str
    test: str
    seconds: float
    distance: int
    """The number of imports between the test and the nearest changed module."""

    def __str__(self) -> str:
        return f"{self.file}::{self.test}" if self.test else f"{self.file}, its short ones"


def echo(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


def run_git(*args: str) -> str:
    result = subprocess.run(["git", *args], cwd=ROOT, capture_output=True, text=True, check=False)
    if result.returncode:
        raise SystemExit(f"make quick needs git to find the changed files: {result.stderr.strip()}")
    return result.stdout


def find_merge_base() -> str:
    branches = run_git("for-each-ref", "--format=%(refname:short)", "refs/heads", "refs/remotes").split()
    main = next((name for name in MAIN_BRANCHES if name in branches), "HEAD")
    return run_git("merge-base", "HEAD", main).strip()


def list_changed_files(since: str) -> set[str]:
    """Return the paths, relative to the root, of the files that differ from the commit or are untracked."""
    modified = run_git("diff", "--name-only", "-z", since, "--")
    untracked = run_git("ls-files", "--others", "--exclude-standard", "-z")
    return set(filter(None, (modified + untracked).split("\0")))


def to_module(path: str) -> str:
    return path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def to_path(module: str) -> str:
    return module.replace(".", "/") + ".py"


def build_importer_graph() -> dict[str, set[str]]:
    """Map each module to those that depend on it directly: by an import, as a conftest, or as a subprocess."""
    graph = grimp.build_graph("zktui", "tests", cache_dir=None)
    importers_by_module = {module: graph.find_modules_that_directly_import(module) for module in graph.modules}
    for module in graph.modules:
        folder = module.rpartition(".")[0]
        while _is_test(module) and folder not in ("tests", ""):
            if f"{folder}.conftest" in importers_by_module:
                importers_by_module[f"{folder}.conftest"].add(module)
            folder = folder.rpartition(".")[0]
    for module, programs in SUBPROCESS_IMPORTS.items():
        for program in programs:
            importers_by_module[program].add(module)
    for command in graph.find_children("zktui.cli.commands"):  # The registry imports them by name.
        importers_by_module[command].add("zktui.cli.registry")
    # The root conftest starts clusters, so through it every test would depend on everything.
    return {module: importers - {"tests.conftest"} for module, importers in importers_by_module.items()}


def find_changed_modules(paths: Iterable[str], all_modules: Collection[str]) -> set[str]:
    """Return the modules that count as changed when these files change."""
    changed = set[str]()
    for path in paths:
        if path.endswith(".py"):
            changed.add(to_module(path))
            continue
        name, folder = Path(path).name, to_module(str(Path(path).parent))
        while folder and not any(module.startswith(f"{folder}.") for module in all_modules):
            folder = folder.rpartition(".")[0]
        changed |= {module for module in all_modules if folder and module.rpartition(".")[0] == folder}
        changed |= {module for module in all_modules if _mentions(module, name)}
    return changed & set(all_modules)


def _mentions(module: str, name: str) -> bool:
    source = ROOT / to_path(module)
    return source.exists() and name in source.read_text()


def _is_test(module: str) -> bool:
    return module.rpartition(".")[2].startswith("test_")


def compute_distances(importers: Mapping[str, set[str]], origins: Iterable[str]) -> dict[str, int]:
    """Return each module that the origins can affect, with its distance from them in imports."""
    distances = dict.fromkeys(origins, 0)
    queue = deque(distances)
    while queue:
        module = queue.popleft()
        for importer in importers.get(module, ()):
            if importer not in distances:
                distances[importer] = distances[module] + 1
                queue.append(importer)
    return distances


def list_work_units(distances: Mapping[str, int], measured: durations.Durations) -> list[WorkUnit]:
    """Return the tests of the affected modules, sorted by distance and then by duration."""
    units = [
        WorkUnit(file, test, seconds, distance)
        for module, distance in distances.items()
        if _is_test(module) and not module.startswith(("tests.e2e.", "tests.bench.", "tests.tour.", "tests.packages."))
        for file in [to_path(module)]
        for test, seconds in ({SHORT_TESTS_KEY: 0.0} | measured.get(file, {})).items()
    ]
    return sorted(units, key=lambda unit: (unit.distance, unit.seconds, str(unit)))


def select_within_budget(units: Iterable[WorkUnit], seconds: float) -> tuple[list[WorkUnit], list[WorkUnit]]:
    """Return the units that fit into the given seconds of work, and the units that do not."""
    selected, omitted = list[WorkUnit](), list[WorkUnit]()
    for unit in units:
        if unit.seconds <= min(seconds, MAX_TEST_SECONDS):
            seconds -= unit.seconds
            selected.append(unit)
        else:
            omitted.append(unit)
    return selected, omitted


def build_pytest_args(selected: Collection[WorkUnit], omitted: Collection[WorkUnit]) -> list[str]:
    """Return pytest arguments for whole files without their omitted long tests, and for long tests of other files."""
    whole_files = {unit.file for unit in selected if unit.test == SHORT_TESTS_KEY}
    single_tests = [f"{unit.file}::{unit.test}" for unit in selected if unit.file not in whole_files]
    return [
        *sorted(whole_files),
        *single_tests,
        *(f"--deselect={unit.file}::{unit.test}" for unit in omitted if unit.file in whole_files),
    ]


def format_omitted(omitted: Collection[WorkUnit]) -> str:
    longest = sorted(omitted, key=lambda unit: -unit.seconds)
    lines = [f"  {unit.seconds:4.0f} s  {unit}" for unit in longest[:MAX_LISTED_OMISSIONS]]
    if len(omitted) > MAX_LISTED_OMISSIONS:
        lines.append(f"          and {len(omitted) - MAX_LISTED_OMISSIONS} shorter ones")
    return "\n".join(["Affected tests omitted to save time (make test-all runs them):", *lines])


def main() -> int:
    started_at = time.monotonic()
    since = sys.argv[1] if len(sys.argv) > 1 else find_merge_base()
    files = list_changed_files(since)
    if not files:
        echo(f"Nothing has changed since {since[:12]}. make quick ARGS=HEAD~1 compares with the commit before.")
        return 0
    importers = build_importer_graph()
    origins = set(importers) if files & GLOBAL_FILES else find_changed_modules(files, importers)
    selected, omitted = select_within_budget(
        list_work_units(compute_distances(importers, origins), durations.load_durations()),
        TIME_BUDGET * workers.count_workers() / 2,
    )
    affected_files = {unit.file for unit in (*selected, *omitted)}
    echo(f"{len(files)} files changed since {since[:12]}, which can affect {len(affected_files)} test files.")
    if not selected:
        echo(format_omitted(omitted) if omitted else "No test is affected.")
        return 0
    options = ["-q", "-n", "auto", "--dist", "loadfile", "-m", "not explore"]
    command = [sys.executable, "-m", "pytest", *options, *build_pytest_args(selected, omitted)]
    code = subprocess.run(command, cwd=ROOT, check=False).returncode
    if omitted:
        echo(format_omitted(omitted))
    echo(f"Ran {len({unit.file for unit in selected})} test files in {time.monotonic() - started_at:.0f} s.")
    return code


if __name__ == "__main__":
    sys.exit(main())
