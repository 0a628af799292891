"""Problems that keep clients from reaching members that serve."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Problem


def find_access_problems(facts: Facts) -> Iterator[Problem]:
    yield from ()
