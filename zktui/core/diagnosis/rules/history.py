"""Problems that only the last ten minutes show."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Problem


def find_repeated_problems(facts: Facts) -> Iterator[Problem]:
    yield from ()
