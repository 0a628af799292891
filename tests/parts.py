"""`pytest --part K/N`: split the selected tests into N parts of about equal duration, and run one of them.

A file is never split, because its tests share fixtures that are slow to set up.
"""

import argparse
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import pytest

from tests import durations

UNMEASURED_FILE_SECONDS = 60.0
"""The estimate for a file without a duration. If it were zero, all such files would end up in one part."""


class Part(NamedTuple):
    number: int
    total: int


def parse_part(text: str) -> Part:
    if match := re.fullmatch(r"(\d+)/(\d+)", text):
        part = Part(number=int(match[1]), total=int(match[2]))
        if 1 <= part.number <= part.total:
            return part
    raise argparse.ArgumentTypeError(f"expected K/N with K from 1 to N, such as 2/3, but got {text!r}")


def split_files(tests_by_file: Mapping[str, Sequence[str]], total: int) -> list[list[str]]:
    """Return the files of each part. Starting with the longest, each file joins the part that is shortest so far."""
    seconds = {file: _estimate_seconds(file, tests) for file, tests in tests_by_file.items()}
    parts: list[list[str]] = [[] for _ in range(total)]
    for file in sorted(seconds, key=lambda file: (-seconds[file], file)):
        shortest = min(parts, key=lambda part: sum(seconds[name] for name in part))
        shortest.append(file)
    return parts


def _estimate_seconds(file: str, tests: Sequence[str]) -> float:
    if file not in durations.load_durations():
        return UNMEASURED_FILE_SECONDS
    return durations.estimate_seconds(file, tests)


@pytest.hookimpl(trylast=True)  # after -m and -k have selected the tests
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    part: Part | None = config.getoption("part")
    if part is None:
        return

    tests_by_file: defaultdict[str, list[str]] = defaultdict(list)
    for item in items:
        tests_by_file[_get_file(item)].append(item.name)
    files = set(split_files(tests_by_file, part.total)[part.number - 1])

    config.hook.pytest_deselected(items=[item for item in items if _get_file(item) not in files])
    items[:] = [item for item in items if _get_file(item) in files]


def _get_file(item: pytest.Item) -> str:
    return item.nodeid.partition("::")[0]
