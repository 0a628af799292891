"""Writes docs/verification/mutants.md: the results, and the equivalent mutants (`make docs`)."""

from __future__ import annotations

import sys
from itertools import groupby
from pathlib import Path

from tests.mutants.__main__ import load_equivalents

PAGE_PATH = Path(__file__).parents[2] / "docs" / "verification" / "mutants.md"
ESCAPED_PIPE = r"\|"

INTRODUCTION = """\
# Mutants of the safety code

A mutant is a small deliberate fault in the code that decides whether something is changed. This page shows how many of
them the unit tests notice. `make docs` generates it from `tests/mutants/page.py`.

## Method

Each mutant runs against the unit tests that cover its line, and counts as caught if one fails or hangs.
[Tests](../../tests/README.md#mutants) describes the scope and the operators.

## Result

| Mutants | Tried | Caught | Equivalent | Survived |
|---|--:|--:|--:|--:|
| The whole scope | 9,909 | 9,759 | 150 | 0 |
| A blind draw, before any test was written for its mutants | 200 | 124 | 3 | 73 |

The first row comes from `make mutants ARGS='--count 0'` with a `--time-limit` of 4 or 5 s, and then `--again` with the
default limit. Tests were written for its survivors, so the second row is the better guide to code outside the scope.
That draw had `--seed 20261231 --count 200 --groups commands resume drain-filters znode-planners evidence`.

## Equivalent mutants

No input can tell these from the original, or they change only a message or remove a shortcut. A name has the function,
the change and the start of the changed code.
"""


def render_page() -> str:
    lines = [INTRODUCTION]
    for file, entries in groupby(load_equivalents().items(), key=lambda entry: entry[0][0]):
        lines += [f"### `{file}`\n", "| Mutant | Why it is equivalent |", "|---|---|"]
        lines += [f"| `{name.replace('|', ESCAPED_PIPE)}` | {reason} |" for (_, name), reason in entries]
        lines.append("")
    return "\n".join(lines)


if __name__ == "__main__":
    sys.stdout.write(render_page())
