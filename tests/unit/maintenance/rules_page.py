"""The generator of docs/verification/rules.md.

``python -m tests.unit.maintenance.rules_page >docs/verification/rules.md``
"""

from __future__ import annotations

import sys

from tests.unit.maintenance.rules import (
    EVIDENCE_RULES,
    NODE_RULES,
    PRECONDITION_RULES,
    REPLY_RULES,
    RUN_RULES,
    SafetyRule,
)

SECTIONS = (
    ("Member state", EVIDENCE_RULES),
    ("Pre-eviction checks", PRECONDITION_RULES),
    ("Eviction replies", REPLY_RULES),
    ("Nodes", NODE_RULES),
    ("Runs", RUN_RULES),
)


def render_page() -> str:
    lines = [
        "# Safety rules and their tests",
        "",
        "This page lists every rule of [maintenance.md](../maintenance.md), its result on a real cluster (Kubernetes 1.37 "
        "with ZooKeeper 3.9, see tests/e2e), and the tests that enforce it. Test paths are relative to tests/. The "
        "page is generated from tests/unit/maintenance/rules.py, and a unit test checks that each listed test exists.",
        "",
        "| On the real cluster | Meaning |",
        "| --- | --- |",
        "| **observed** | The rule was derived from behavior observed on the real cluster. |",
        "| **scenario** | A scenario test covers the rule on both the real and the demo cluster. |",
        "| a description | The result of a trial of the rule. |",
        "| – | The rule is covered only by unit tests or on the demo cluster. |",
    ]
    for title, rules in SECTIONS:
        lines += ["", f"## {title}", "", "| Rule | On the real cluster | Tests |", "| --- | --- | --- |"]
        lines += [f"| {rule.text} | {_format_evidence(rule)} | {_format_tests(rule)} |" for rule in rules]
    return "\n".join(lines) + "\n"


def _format_evidence(rule: SafetyRule) -> str:
    parts = ["**observed**"] if rule.observed else []
    if rule.trial:
        parts.append(rule.trial)
    elif not rule.observed and any(test.startswith(("/scenarios/", "/e2e/")) for test in rule.tests):
        parts.append("**scenario**")
    return "; ".join(parts) or "–"


def _format_tests(rule: SafetyRule) -> str:
    return "<br>".join(f"`{test.lstrip('/') if test.startswith('/') else f'unit/{test}'}`" for test in rule.tests)


if __name__ == "__main__":
    sys.stdout.write(render_page())
