"""The last measured duration of each test, which orders the files, balances `--part` and limits `make quick`.

`python -m tests.durations REPORT` records the durations in a JUnit report. tests/README.md has the commands.
"""

import functools
import json
import sys
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from xml.etree import ElementTree

from tests.scenarios.cluster import CLUSTER_KIND

ROOT = Path(__file__).parents[1]
DEFAULT_TABLE = ROOT / "tests/durations.json"
REAL_CLUSTER_TABLE = ROOT / "tests/e2e/durations.json"
SHORT_TEST_SECONDS = 2.0
"""Shorter tests are stored as one sum for their file, under `SHORT_TESTS_KEY`."""
SHORT_TESTS_KEY = ""

Durations = dict[str, dict[str, float]]
"""Seconds by file path (relative to the repository root) and test name."""


@functools.cache
def load_durations() -> Durations:
    """Return the durations on the chosen cluster. A scenario that was not measured there has that of the demo."""
    durations: Durations = json.loads(DEFAULT_TABLE.read_text())
    if CLUSTER_KIND == "real":
        for path, tests in json.loads(REAL_CLUSTER_TABLE.read_text()).items():
            durations.setdefault(path, {}).update(tests)
    return durations


def estimate_seconds(path: str, names: Iterable[str]) -> float:
    """Return the seconds that these tests of a file take, or zero for a file that is newer than the table."""
    table = load_durations().get(path, {})
    return sum(table.get(name, 0.0) for name in {SHORT_TESTS_KEY, *names})


def parse_junit_report(report: Path) -> Durations:
    """Return the durations in a JUnit report written by pytest."""
    durations: defaultdict[str, defaultdict[str, float]] = defaultdict(lambda: defaultdict(float))
    for case in ElementTree.parse(report).iter("testcase"):
        seconds, name = float(case.attrib["time"]), case.attrib["name"]
        path = case.attrib["classname"].replace(".", "/") + ".py"
        durations[path][name if seconds >= SHORT_TEST_SECONDS else SHORT_TESTS_KEY] += seconds
    return {
        path: {name: round(seconds, 1) for name, seconds in sorted(tests.items())}
        for path, tests in sorted(durations.items())
    }


def record_report(report: Path, table: Path) -> None:
    """Replace the durations of the files in the report, and drop those of files that no longer exist."""
    durations = json.loads(table.read_text()) | parse_junit_report(report)
    current = {path: tests for path, tests in sorted(durations.items()) if (ROOT / path).exists()}
    table.write_text(json.dumps(current, indent=1, ensure_ascii=False) + "\n")


if __name__ == "__main__":
    record_report(Path(sys.argv[1]), REAL_CLUSTER_TABLE if CLUSTER_KIND == "real" else DEFAULT_TABLE)
