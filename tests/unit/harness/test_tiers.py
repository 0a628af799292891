"""Tests for the default selection of tests."""

import argparse
import shlex
from types import SimpleNamespace

import pytest

from tests import tiers

ROOT = tiers.TESTS.parent


@pytest.mark.parametrize(
    ("command_line", "markers"),
    [
        ("", tiers.DEFAULT_MARKERS),
        ("-k drain", tiers.DEFAULT_MARKERS),
        ("tests", tiers.DEFAULT_MARKERS),
        (".", tiers.DEFAULT_MARKERS),
        ("tests/tour", ""),
        ("tests/scenarios/test_drain.py::test_leader", ""),
        ("-m slow", "slow"),
        ("-mslow", "slow"),
        ("-m slow tests/unit", "slow"),
        ("-m ''", ""),
    ],
)
def test_default_applies_without_marker_or_path(command_line: str, markers: str) -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("-m", dest="markexpr", default="")
    parser.add_argument("-k")
    parser.add_argument("file_or_dir", nargs="*")
    args = shlex.split(command_line)
    config = SimpleNamespace(option=parser.parse_args(args), invocation_params=SimpleNamespace(args=args, dir=ROOT))

    tiers.pytest_configure(config)

    assert config.option.markexpr == markers


def test_default_is_selection_of_make_test() -> None:
    assert f"FAST := {tiers.DEFAULT_MARKERS}" in (ROOT / "Makefile").read_text().splitlines()


def test_heavy_paths_exist() -> None:
    assert [name for name in tiers.HEAVY_PATHS if not (tiers.TESTS / name).exists()] == []


@pytest.mark.parametrize(
    ("count", "keep", "expected"),
    [(9, 1, {0}), (9, 2, {0, 8}), (9, 3, {0, 4, 8}), (2, 5, {0, 1})],
)
def test_kept_cases_span_the_sweep(count, keep, expected):
    assert tiers.choose_kept_cases(count, keep=keep) == expected


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("position", ["first", "middle", "last"])
def test_only_the_other_cases_of_a_sweep_are_slow(request, position):
    is_slow = request.node.get_closest_marker("slow") is not None
    assert is_slow == (position == "middle")
