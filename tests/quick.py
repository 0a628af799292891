"""`make quick`: the tests that a change can touch, in under two minutes. It says which it left out for want of time.

A change is what differs from the commit at which this branch left the main one, in commits and in the working tree
(`make quick ARGS=HEAD~3`: from that commit). By the graph of imports it touches each test that imports what has
changed, directly or through others; the nearest are played first. A file that is no Python counts for the modules that
name it, and for its folder.
"""

from __future__ import annotations

import subprocess
import sys
import time
from collections import deque
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

import grimp

from tests import durations, workers
from tests.durations import REST

ROOT = Path(__file__).parents[1]
MAIN = ("origin/main", "main")
SECONDS = 75.0
"""For tests alone: importing and collecting them, and the start of clusters, take the rest of two minutes."""
EVERYTHING = frozenset({"pyproject.toml", "requirements.lock", "requirements-dev.lock", "tests/conftest.py"})
STARTED = {"tests.scenarios.cluster": ("zktui.__main__", "zktui.demo.__main__")}
"""Programs that a module starts, which is as good as an import."""
LONGEST = SECONDS / 2
"""A test that takes longer is left out."""
NAMED = 12
"""Tests left out that are named one by one."""


@dataclass(frozen=True)
class Part:
    """One long test, or all short ones of a file."""

    file: str
    test: str
    seconds: float
    distance: int
    """Imports between it and what has changed."""

    def __str__(self) -> str:
        return f"{self.file}::{self.test}" if self.test else f"{self.file}, its short ones"


def say(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


def git(*words: str) -> str:
    done = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SystemExit(f"make quick needs git to know what has changed: {done.stderr.strip()}")
    return done.stdout


def base() -> str:
    known = git("for-each-ref", "--format=%(refname:short)", "refs/heads", "refs/remotes").split()
    main = next((name for name in MAIN if name in known), "HEAD")
    return git("merge-base", "HEAD", main).strip()


def changed(since: str) -> set[str]:
    """Paths from the root of what differs from that commit, new files with it."""
    listed = git("diff", "--name-only", "-z", since, "--") + git("ls-files", "--others", "--exclude-standard", "-z")
    return set(filter(None, listed.split("\0")))


def module_of(path: str) -> str:
    return path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def file_of(module: str) -> str:
    return module.replace(".", "/") + ".py"


def imports() -> dict[str, set[str]]:
    """Module to those that import it, by whatever way."""
    graph = grimp.build_graph("zktui", "tests", cache_dir=None)
    found = {module: graph.find_modules_that_directly_import(module) for module in graph.modules}
    for module in graph.modules:
        folder = module.rpartition(".")[0]
        while _is_test(module) and folder not in ("tests", ""):
            if f"{folder}.conftest" in found:
                found[f"{folder}.conftest"].add(module)
            folder = folder.rpartition(".")[0]
    for module, programs in STARTED.items():
        for program in programs:
            found[program].add(module)
    # What all tests share starts clusters: through it, each would depend on everything.
    return {module: importers - {"tests.conftest"} for module, importers in found.items()}


def modules(paths: Iterable[str], known: Collection[str]) -> set[str]:
    """Those that have changed with these files."""
    found = set[str]()
    for path in paths:
        if path.endswith(".py"):
            found.add(module_of(path))
            continue
        name, folder = Path(path).name, module_of(str(Path(path).parent))
        while folder and not any(module.startswith(f"{folder}.") for module in known):
            folder = folder.rpartition(".")[0]
        found |= {module for module in known if folder and module.rpartition(".")[0] == folder}
        found |= {module for module in known if _names(module, name)}
    return found & set(known)


def _names(module: str, name: str) -> bool:
    source = ROOT / file_of(module)
    return source.exists() and name in source.read_text()


def _is_test(module: str) -> bool:
    return module.rpartition(".")[2].startswith("test_")


def distances(importers: Mapping[str, set[str]], origins: Iterable[str]) -> dict[str, int]:
    """How many imports away from the origins each module is that they can touch."""
    found = dict.fromkeys(origins, 0)
    waiting = deque(found)
    while waiting:
        module = waiting.popleft()
        for importer in importers.get(module, ()):
            if importer not in found:
                found[importer] = found[module] + 1
                waiting.append(importer)
    return found


def parts(touched: Mapping[str, int], measured: durations.Durations) -> list[Part]:
    """The tests in them, the nearest first and of those the shortest."""
    found = [
        Part(file, test, seconds, distance)
        for module, distance in touched.items()
        if _is_test(module) and not module.startswith(("tests.e2e.", "tests.bench.", "tests.tour."))
        for file in [file_of(module)]
        for test, seconds in ({REST: 0.0} | measured.get(file, {})).items()
    ]
    return sorted(found, key=lambda part: (part.distance, part.seconds, str(part)))


def choose(touched: Iterable[Part], seconds: float) -> tuple[list[Part], list[Part]]:
    """What fits into so many seconds of work, and what is left out."""
    chosen, left = list[Part](), list[Part]()
    for part in touched:
        if part.seconds <= min(seconds, LONGEST):
            seconds -= part.seconds
            chosen.append(part)
        else:
            left.append(part)
    return chosen, left


def arguments(chosen: Collection[Part], left: Collection[Part]) -> list[str]:
    """For pytest: whole files, without the long tests that are left out, and single long tests of others."""
    whole = {part.file for part in chosen if part.test == REST}
    single = [f"{part.file}::{part.test}" for part in chosen if part.file not in whole]
    return [*sorted(whole), *single, *(f"--deselect={part.file}::{part.test}" for part in left if part.file in whole)]


def told(left: Collection[Part]) -> str:
    longest = sorted(left, key=lambda part: -part.seconds)
    lines = [f"  {part.seconds:4.0f} s  {part}" for part in longest[:NAMED]]
    more = [f"          and {len(left) - NAMED} shorter ones"] if len(left) > NAMED else []
    return "\n".join(
        ["Left out for want of time, though the change can touch them (make test-all runs them):", *lines, *more]
    )


def main() -> int:
    began = time.monotonic()
    since = sys.argv[1] if len(sys.argv) > 1 else base()
    files = changed(since)
    if not files:
        say(f"Nothing has changed since {since[:12]}. make quick ARGS=HEAD~1 compares with the commit before.")
        return 0
    importers = imports()
    origins = set(importers) if files & EVERYTHING else modules(files, importers)
    chosen, left = choose(parts(distances(importers, origins), durations.measured()), SECONDS * workers.count() / 2)
    touched = {part.file for part in (*chosen, *left)}
    say(f"{len(files)} files changed since {since[:12]}; they can touch {len(touched)} files of tests.")
    if not chosen:
        say(told(left) if left else "No test can be touched by that.")
        return 0
    options = ["-q", "-n", "auto", "--dist", "loadfile", "-m", "not explore"]
    command = [sys.executable, "-m", "pytest", *options, *arguments(chosen, left)]
    code = subprocess.run(command, cwd=ROOT, check=False).returncode
    if left:
        say(told(left))
    say(f"Played {len({part.file for part in chosen})} files of tests in {time.monotonic() - began:.0f} s.")
    return code


if __name__ == "__main__":
    sys.exit(main())
