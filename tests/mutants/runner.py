"""The pytest plugin that tries mutants. It collects the tests once, and forks a process for each mutant."""

import enum
import gc
import hashlib
import json
import multiprocessing
import os
import resource
import signal
import tempfile
import time
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from importlib import import_module
from multiprocessing.connection import Connection, wait
from pathlib import Path
from types import CodeType, FunctionType
from typing import Any

import coverage
import pytest

from tests.mutants.population import Function, Mutant

Send = Callable[[Any], None]
MEMORY_LIMIT = 3 * 2**30
MIN_TEST_TIMEOUT = 5.0
TIMEOUT_FACTOR = 10
"""A test that takes this many times as long as it did without the mutant is taken to hang."""


class Outcome(enum.StrEnum):
    CAUGHT = "caught"
    HANGS = "caught by a time limit"
    SURVIVED = "survived"
    UNFINISHED = "survived the tests that fit in its time"
    UNCOVERED = "not covered"


@dataclass(frozen=True)
class Result:
    mutant: Mutant
    outcome: Outcome
    test: str = ""
    """The test that caught the mutant."""


def fork_each[Job](jobs: Iterable[Job], work: Callable[[Job, Send], None]) -> Iterator[tuple[Job, Any]]:
    """Do each job in a new process, one for each core at a time, and yield the last message that it sent."""
    context, waiting = multiprocessing.get_context("fork"), deque(jobs)
    running: dict[Connection, tuple[Job, Any, tempfile.TemporaryDirectory[str]]] = {}
    messages: dict[Connection, Any] = {}

    def stop(reader: Connection) -> Job:
        job, process, folder = running.pop(reader)
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.kill()
        process.join()
        reader.close()
        folder.cleanup()
        return job

    try:
        while waiting or running:
            while waiting and len(running) < (os.cpu_count() or 1):
                job, (reader, writer) = waiting.popleft(), context.Pipe(duplex=False)
                folder = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
                process = context.Process(target=_run_confined, args=(partial(work, job, writer.send), folder.name))
                process.start()
                writer.close()
                running[reader] = job, process, folder
            for reader in wait(list(running)):
                try:
                    messages[reader] = reader.recv()
                except EOFError:
                    yield stop(reader), messages.pop(reader, None)
    finally:
        for reader in list(running):
            stop(reader)


def _run_confined(work: Callable[[], None], folder: str) -> None:
    os.setsid()
    resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_LIMIT, MEMORY_LIMIT))
    os.environ["PYTEST_DEBUG_TEMPROOT"] = folder
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    work()
    os._exit(0)  # a test that failed may have left threads behind


@dataclass(eq=False)
class MutantRunner:
    """Measures which tests cover each line, and then runs those tests on each mutant until one fails."""

    package: Path
    files: Sequence[str]
    """The files whose coverage is measured, relative to `package`."""
    mutants: Sequence[Mutant]
    cache: Path
    time_limit: float
    on_result: Callable[[Result], None]
    _items: dict[str, pytest.Item] = field(default_factory=dict)
    _seconds: dict[str, float] = field(default_factory=dict)
    _covering: defaultdict[tuple[str, int], list[str]] = field(default_factory=lambda: defaultdict(list))
    _functions: dict[Function, list[FunctionType]] = field(default_factory=dict)
    _catches: defaultdict[Function, Counter[str]] = field(default_factory=lambda: defaultdict(Counter))
    _failures: list[str] = field(default_factory=list)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self._failures.append(report.nodeid)

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            raise session.Interrupted("the tests could not be collected")
        self._items = {item.nodeid: item for item in session.items}
        self._find_functions()
        self._load_coverage()
        catching_tests: set[str] = set()
        for mutant, (outcome, test) in fork_each(self.mutants, self._try_mutant):
            if test:
                self._catches[mutant.function][test] += 1
                catching_tests.add(test)
            self.on_result(Result(mutant, outcome, test))
        # A test that fails by itself, or depends on the tests before it, would seem to catch every mutant.
        for test, passed in fork_each(catching_tests, lambda test, send: send(all(self._run_tests([test], None)))):
            if not passed:
                pytest.exit(f"{test} also fails without a mutant, so these results do not count", 2)
        return True

    def _find_functions(self) -> None:
        for file in self.files:
            import_module(f"{self.package.name}.{file.removesuffix('.py').replace('/', '.')}")
        gc.unfreeze()
        loaded: defaultdict[tuple[str, str], list[FunctionType]] = defaultdict(list)
        for function in (o for o in gc.get_objects() if type(o) is FunctionType):
            loaded[function.__code__.co_filename, function.__code__.co_qualname].append(function)
        gc.freeze()
        for function in {mutant.function for mutant in self.mutants}:
            self._functions[function] = loaded[str(self.package / function.file), function.name]
            if not self._functions[function]:
                pytest.exit(f"The tests do not use {function.name} from {self.package / function.file}", 2)

    def _load_coverage(self) -> None:
        """Measure the test files that have changed since the last run, or all of them if the source has."""
        sources = b"".join((self.package / file).read_bytes() for file in self.files)
        tests: defaultdict[Path, list[str]] = defaultdict(list)
        for item in self._items.values():
            tests[item.path].append(item.nodeid)
        entries = {
            self.cache / hashlib.sha256(sources + path.read_bytes() + repr(names).encode()).hexdigest(): names
            for path, names in tests.items()
        }
        self.cache.mkdir(parents=True, exist_ok=True)
        missing = [entry for entry in entries if not entry.exists()]
        for entry, measured in fork_each(missing, lambda entry, send: send(self._measure(entries[entry]))):
            if not isinstance(measured, dict):
                pytest.exit(f"{measured or entries[entry][0].partition('::')[0]} fails without a mutant", 2)
            entry.write_text(json.dumps(measured))
        for stale in set(self.cache.iterdir()) - set(entries):
            stale.unlink()
        for entry in entries:
            for test, (seconds, covered) in json.loads(entry.read_text()).items():
                self._seconds[test] = seconds
                for key in ((file, line) for file, lines in covered.items() for line in lines):
                    self._covering[key].append(test)

    def _measure(self, tests: list[str]) -> dict[str, tuple[float, dict[str, list[int]]]] | str:
        """Return each test's seconds and the lines that it covers by file, or the name of a test that fails."""
        paths = {str(self.package / file): file for file in self.files}
        tracer = coverage.Coverage(data_file=None, config_file=False, include=list(paths))
        tracer.set_option("run:disable_warnings", ["no-data-collected"])
        tracer.set_option("run:core", "ctrace")  # sys.monitoring reports a line only for the first test that runs it
        measured: dict[str, tuple[float, dict[str, list[int]]]] = {}
        results = self._run_tests(tests, None)
        with tracer.collect():
            for test in tests:
                tracer.switch_context(test)
                started_at = time.monotonic()
                if not next(results):
                    return test
                measured[test] = time.monotonic() - started_at, defaultdict(list)
        data = tracer.get_data()
        for path, file in paths.items():
            for line, contexts in data.contexts_by_lineno(path).items():
                for test in filter(None, contexts):
                    measured[test][1][file].append(line)
        return measured

    def _run_tests(self, tests: Sequence[str], on_start: Callable[[str], None] | None) -> Iterator[bool]:
        """Run the tests one by one, and yield whether all have passed so far. One that hangs ends the process."""
        for test, following in zip(tests, [*tests[1:], ""], strict=True):
            item = self._items[test]
            if test in self._seconds:
                limit = max(MIN_TEST_TIMEOUT, TIMEOUT_FACTOR * self._seconds[test])
                item.add_marker(pytest.mark.timeout(limit, method="thread"), append=False)
            if on_start is not None:
                on_start(test)
            item.config.hook.pytest_runtest_protocol(item=item, nextitem=self._items.get(following))
            yield not self._failures

    def _try_mutant(self, mutant: Mutant, send: Send) -> None:
        tests, deadline = self._select_tests(mutant), time.monotonic() + self.time_limit
        if not tests:
            return send((Outcome.UNCOVERED, ""))
        self._activate(mutant)
        for test, passed in zip(tests, self._run_tests(tests, lambda test: send((Outcome.HANGS, test))), strict=True):
            if not passed:
                return send((Outcome.CAUGHT, test))
            if time.monotonic() > deadline:
                return send((Outcome.UNFINISHED, ""))
        return send((Outcome.SURVIVED, ""))

    def _select_tests(self, mutant: Mutant) -> list[str]:
        """Return the tests that cover the mutated line, those most likely to fail soon first."""
        file = mutant.function.file
        covering = dict.fromkeys(test for line in mutant.lines for test in self._covering[file, line])
        tests = covering or self._covering[file, mutant.statement_line]  # a constant on its own line is never traced
        catches, cases = self._catches[mutant.function], Counter[str]()

        def get_rank(test: str) -> tuple[bool, float]:
            cases[test.partition("[")[0]] += 1
            distance = 1 if Path(file).stem in test.partition("::")[0] else 3
            distance *= 1 if f"/{Path(file).parent}/" in test else 3
            return not catches[test], distance * self._seconds[test] * cases[test.partition("[")[0]] ** 0.5

        return sorted(tests, key=get_rank)

    def _activate(self, mutant: Mutant) -> None:
        """Give the function its mutated code in this process, so that nothing has to be imported again."""
        path = self.package / mutant.function.file
        mutated = _find_code(compile(mutant.apply(path.read_text()), str(path), "exec"), mutant.function.name)
        for function in self._functions[mutant.function]:
            function.__code__ = mutated


def _find_code(code: CodeType, qualified_name: str) -> CodeType:
    for name in qualified_name.split("."):
        code = next(inner for inner in code.co_consts if isinstance(inner, CodeType) and inner.co_name == name)
    return code
