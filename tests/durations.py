"""Seconds that each test took when they were last measured: what `make test` begins with, and `make quick` leaves out.

To measure them again: `make test-all ARGS=--junitxml=times.xml`, then `.venv/bin/python -m tests.durations times.xml`.
"""

from __future__ import annotations

import functools
import json
import sys
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from xml.etree import ElementTree

TABLE = Path(__file__).with_suffix(".json")
SHORT = 2.0
"""Tests below it are kept as one sum for their file, under REST."""
REST = ""

Durations = dict[str, dict[str, float]]
"""Seconds by file, from the repository's root, and by name."""


@functools.cache
def measured() -> Durations:
    return json.loads(TABLE.read_text())


def of_tests(path: str, names: Iterable[str]) -> float:
    """Return the seconds that these tests of a file take, or zero for a file that is newer than the table."""
    table = measured().get(path, {})
    return sum(table.get(name, 0.0) for name in {REST, *names})


def read(report: Path) -> Durations:
    """From a JUnit report of pytest's."""
    found: defaultdict[str, defaultdict[str, float]] = defaultdict(lambda: defaultdict(float))
    for case in ElementTree.parse(report).iter("testcase"):
        seconds, name = float(case.attrib["time"]), case.attrib["name"]
        path = case.attrib["classname"].replace(".", "/") + ".py"
        found[path][name if seconds >= SHORT else REST] += seconds
    return {
        path: {name: round(seconds, 1) for name, seconds in sorted(tests.items())}
        for path, tests in sorted(found.items())
    }


if __name__ == "__main__":
    TABLE.write_text(json.dumps(read(Path(sys.argv[1])), indent=1, ensure_ascii=False) + "\n")
