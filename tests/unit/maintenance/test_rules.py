"""Tests that every safety rule names existing tests."""

from __future__ import annotations

import ast
import re
from functools import cache
from pathlib import Path

import pytest

from tests.unit.maintenance.rules import RULES, SafetyRule

TESTS_DIR = Path(__file__).parents[2]


@cache
def _list_test_names(path: Path) -> frozenset[str]:
    tree = ast.parse(path.read_text())
    functions = (node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef))
    return frozenset(node.name for node in functions if node.name.startswith("test_"))


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: re.sub(r"\W+", "-", rule.text)[:60])
def test_each_rule_names_existing_tests(rule: SafetyRule) -> None:
    assert rule.tests
    for name in rule.tests:
        file, _, test = name.partition("::")
        path = TESTS_DIR / file.removeprefix("/") if file.startswith("/") else TESTS_DIR / "unit" / file
        assert path.exists(), name
        assert not test or test in _list_test_names(path), name


def test_rules_are_unique() -> None:
    texts = [rule.text for rule in RULES]
    assert len(texts) == len(set(texts))
