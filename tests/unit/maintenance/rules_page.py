"""Prints docs/verification/rules.md, for `make docs`."""

from __future__ import annotations

import sys

from tests.unit.maintenance.rules import (
    EVIDENCE_RULES,
    NODE_RULES,
    PLAN_RULES,
    PRECONDITION_RULES,
    REPLY_RULES,
    RUN_RULES,
    SafetyRule,
)

SECTIONS = (
    ("Member state", EVIDENCE_RULES),
    ("Pre-eviction checks", PRECONDITION_RULES),
    ("The plan", PLAN_RULES),
    ("Evictions and their responses", REPLY_RULES),
    ("Nodes", NODE_RULES),
    ("Runs", RUN_RULES),
)
INTRO = """# Safety rules and their tests

This page shows which tests enforce each [safety rule](../maintenance.md); `make docs` generates it from
`tests/unit/maintenance/rules.py`. Paths are relative to `tests/`. Tests in `scenarios/` run on the demo cluster and on
a real Kubernetes, and tests in `e2e/` only on a real one."""


def render_page() -> str:
    lines = [INTRO]
    for title, rules in SECTIONS:
        lines += ["", f"## {title}", "", "| Rule | Tests |", "| --- | --- |"]
        lines += [f"| {rule.text} | {_format_tests(rule)} |" for rule in rules]
    return "\n".join(lines) + "\n"


def _format_tests(rule: SafetyRule) -> str:
    """Return a line for each file, with the names of its tests. A file without names stands for all its tests."""
    names_by_file: dict[str, list[str]] = {}
    for test in rule.tests:
        file, _, name = test.partition("::")
        names = names_by_file.setdefault(file[1:] if file.startswith("/") else f"unit/{file}", [])
        names += [f"`{name}`"] if name else []
    return "<br>".join(f"`{file}`: {', '.join(names) or 'all tests'}" for file, names in names_by_file.items())


if __name__ == "__main__":
    sys.stdout.write(render_page())
