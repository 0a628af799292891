"""The diff of long texts is correct, and no larger than the change."""

import difflib
import json
import random

import pytest

from zktui.util import line_diff
from zktui.util.line_diff import iter_unified_diff


def apply_patch(old, diff):
    result = []
    position = 0
    for line in diff:
        if line.startswith("@@"):
            first_line = int(line.split()[1][1:].partition(",")[0])
            start = max(0, first_line - 1)
            result += old[position:start]
            position = start
        if line[0] in " -":
            assert old[position] == line[1:]
            position += 1
        if line[0] in " +":
            result.append(line[1:])
    return result + old[position:]


def list_changes(old, new):
    return [line for line in iter_unified_diff(old, new) if line[0] in "+-"]


@pytest.mark.parametrize("time_limit", [0, 60])
def test_diff_turns_the_old_text_into_the_new_one(monkeypatch, time_limit):
    monkeypatch.setattr(line_diff, "TIME_LIMIT", time_limit)
    monkeypatch.setattr(line_diff, "_WINDOW", 8)
    rng = random.Random(1)
    for _ in range(1000):
        words = [str(number) for number in range(rng.choice([2, 20, 200]))]
        old = rng.choices(words, k=rng.randrange(80))
        new = list(old)
        for _ in range(rng.randrange(6)):
            start = rng.randint(0, len(new))
            new[start : start + rng.randrange(12)] = rng.choices(words, k=rng.randrange(12))
        assert apply_patch(old, iter_unified_diff(old, new)) == new


@pytest.mark.parametrize(("old", "new"), [("a", "b"), ("", "ab"), ("ab", ""), ("abcdefghijklm", "aXcdefghijkm")])
def test_format_is_that_of_difflib(old, new):
    assert list(iter_unified_diff(old, new)) == list(difflib.unified_diff(list(old), list(new), lineterm=""))[2:]


@pytest.mark.slow
def test_scattered_changes_among_repeated_lines_are_found():
    partitions = {str(number): [1, 2, 3] for number in range(30_000)}
    old = json.dumps(partitions, indent=0).split("\n")
    partitions.update({str(number): [1, 3, 3] for number in range(0, 30_000, 100)})
    assert list_changes(old, json.dumps(partitions, indent=0).split("\n")) == ["-2,", "+3,"] * 300


def test_distant_changes_are_found_without_any_unique_line():
    old = ["a", "b", "c"] * 50_000
    new = list(old)
    new[10] = new[70_000] = new[-11] = "x"
    assert list_changes(old, new) == ["-b", "+x"] * 3
