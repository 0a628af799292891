"""Writes docs/verification/mutants.md: the published draw, and the equivalent mutants (`make docs`)."""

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

`make mutants ARGS='--seed 20261229 --count 200'` drew 200 of 5,860 mutants, once. Each ran against the unit tests that
cover its line, for up to 60 s. It counts as caught if a test failed. [Tests](../../tests/README.md#mutants) describes
the scope and the operators.

## Result

These are the counts of that draw, before any test was added for it.

| Mutants | Drawn | Caught | Equivalent | Survived | Caught, of those not equivalent |
|---|--:|--:|--:|--:|--:|
| All | 200 | 192 | 1 | 7 | 96.5% |
| Tried before | 165 | 164 | 1 | 0 | 100% |
| Never tried before | 35 | 28 | 0 | 7 | 80% |

The first row is not a blind estimate. Most mutants had been tried in earlier draws, and tests had been written for
those that survived. The last row counts those in rewritten code or in files that no earlier draw had covered, and is
the better guide to new code.

The equivalent one is `_get_cordons: True to False: is_settled=True` in `check_waits.py`. Each survivor now has a test,
so the same command catches it:

| File | Survivor | Its effect |
|---|---|---|
| `quorum.py` | `_find_ambiguity`: `all` to `any` | Another reason for an unknown quorum |
| `pod_list.py` | `_acknowledge_successors`: `and` to `or` | Another server is acknowledged too early |
| `pod_list.py` | `_build_other_run`: without `tolerates_cordon` | The replacement of any evicted pod is tracked |
| `node_order.py` | `order_nodes`: without `MAX_PERMUTED_NODES` | Every order of any number of nodes is tried |
| `node_order.py` | `_iter_reasons`: `and` to `or` | A reason for the order that does not apply |
| `node_order.py` | `_iter_reasons`: always `is_unknown` | A member that is down is called unknown |
| `node_order.py` | `count_elections`: `is` to `is not` | A voter without weight is expected to lead |

## Equivalent mutants

No input can tell these from the original, or they change only a message. The list covers the whole scope, not only the
draw. A name has the function, the change and the start of the changed code.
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
