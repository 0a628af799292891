"""The last measured duration of each test, which orders `make test` and limits `make quick`.

To measure again, run `make test-all ARGS=--junitxml=times.xml`, then `.venv/bin/python -m tests.durations times.xml`.
"""

from __future__ import annotations

import functools
import json
import sys
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from xml.etree import ElementTree

DURATIONS_FILE = Path(__file__).with_suffix(".json")
SHORT_TEST_SECONDS = 2.0
"""Shorter tests are stored as one sum for their file, under `SHORT_TESTS_KEY`."""
SHORT_TESTS_KEY = ""

Durations = dict[str, dict[str, float]]
"""Seconds by file path (relative to the repository root) and test name."""


@functools.cache
def load_durations() -> Durations:
    return json.loads(DURATIONS_FILE.read_text())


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


if __name__ == "__main__":
    DURATIONS_FILE.write_text(json.dumps(parse_junit_report(Path(sys.argv[1])), indent=1, ensure_ascii=False) + "\n")
