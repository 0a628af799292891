"""Tests for splitting a run into parts."""

import argparse
import random

import pytest

from tests import durations, parts


@pytest.mark.parametrize("seed", range(5))
def test_parts_hold_each_file_once_and_differ_by_at_most_one_file(monkeypatch, seed):
    rng = random.Random(seed)
    seconds = {f"test_{number}.py": rng.randrange(1, 300) for number in range(40)}
    table = {file: {"test_selected": value, "test_deselected": rng.randrange(9000)} for file, value in seconds.items()}
    monkeypatch.setattr(durations, "load_durations", lambda: table)

    split = parts.split_files({file: ["test_selected"] for file in table}, total=3)

    assert sorted(file for part in split for file in part) == sorted(table)
    totals = [sum(seconds[file] for file in part) for part in split]
    assert max(totals) - min(totals) <= max(seconds.values())


def test_unmeasured_files_are_spread_over_the_parts():
    assert parts.split_files({"test_a.py": [], "test_b.py": []}, total=2) == [["test_a.py"], ["test_b.py"]]


@pytest.mark.parametrize("text", ["", "2", "0/3", "4/3", "1/0", "-1/3", "1/2/3"])
def test_impossible_part_is_rejected(text):
    with pytest.raises(argparse.ArgumentTypeError):
        parts.parse_part(text)
