"""What a check is. All immutable; judged by pure functions over an `Inventory`, so that each rule is tested alone."""

from __future__ import annotations

import enum
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from msgspec import Struct

if TYPE_CHECKING:
    from zktui.operations.checks.inventory.model import Inventory


class Chapter(enum.IntEnum):
    """The tutorial's chapters, in its order; the numbers are those of the README's table."""

    DEPLOY = 1
    IDENTITY = 2
    DISCOVERY = 3
    SANITY = 4
    STORAGE = 5
    CONFIGURATION = 6
    LOGGING = 7
    PROCESS = 8
    PROCESS_FAILURE = 9
    NODE_FAILURE = 10
    MAINTENANCE = 11

    @property
    def title(self) -> str:
        return _TITLES[self]


_TITLES = {
    Chapter.DEPLOY: "Deploy",
    Chapter.IDENTITY: "Identity",
    Chapter.DISCOVERY: "Discovery",
    Chapter.SANITY: "Sanity",
    Chapter.STORAGE: "Durable storage",
    Chapter.CONFIGURATION: "Consistent configuration",
    Chapter.LOGGING: "Logging",
    Chapter.PROCESS: "Managing the process",
    Chapter.PROCESS_FAILURE: "Process failure",
    Chapter.NODE_FAILURE: "Node failure",
    Chapter.MAINTENANCE: "Maintenance",
}


class Result(enum.StrEnum):
    PASS = "pass"  # noqa: S105 - a verdict
    WARN = "warn"
    """It works, and will hurt one day; the advice says how to repair it."""
    FAIL = "fail"
    UNKNOWN = "unknown"
    """It could not be told, and the evidence says why. Never taken for a pass."""

    @property
    def rank(self) -> int:
        """The higher, the worse: of several members' results the worst is the check's. Unknown is worse than a warning,
        since a failure may hide behind it."""
        return ("pass", "warn", "unknown", "fail").index(self.value)


class Evidence(Struct, frozen=True):
    """What was seen of one member, or (member empty) of the ensemble as a whole."""

    member: str
    result: Result
    text: str
    """One line: the value that was found, and against what it was held."""


class Check(Struct, frozen=True):
    code: str
    """Stable, for programs: `identity.myid`, `discovery.publish-not-ready`."""
    chapter: Chapter
    title: str
    evidence: tuple[Evidence, ...]
    advice: str = ""
    """What its absence costs and what repairs it, in a sentence or two; empty for a pass."""
    patch: tuple[str, ...] = ()
    """Exact kubectl lines that repair it, where there are such."""
    by_hand: str = ""
    """The tutorial's own command for this check."""
    inapplicable: str = ""
    """Why it says nothing of this ensemble, which no evidence is then needed for; empty where it does."""

    @property
    def result(self) -> Result:
        return max((e.result for e in self.evidence), key=lambda r: r.rank, default=Result.UNKNOWN)


def next_step(lines: tuple[str, ...]) -> tuple[str, ...]:
    """As many of a check's lines as can be given at once: no further than the first that replaces members."""
    rolling = (n for n, line in enumerate(lines, 1) if '"template":' in line or " set resources " in line)
    return lines[: next(rolling, len(lines))]


Rule = Callable[["Inventory"], Iterable[Check]]
"""Judges one subject of one chapter. Pure."""


class Skipped(Struct, frozen=True):
    """A check that was not made, and is therefore neither passed nor failed."""

    code: str
    chapter: Chapter
    title: str
    why: str
    """Why not, and what makes it: one sentence."""
    applies: bool = True
    """False: it says nothing of an ensemble like this one."""


class Report(Struct, frozen=True):
    """All checks of one ensemble, in the order of the chapters."""

    namespace: str
    name: str
    checks: tuple[Check, ...] = ()
    skipped: tuple[Skipped, ...] = ()
    """Checks of these chapters that were not made; they count for nothing in `result`."""

    @property
    def result(self) -> Result:
        return max((c.result for c in self.checks), key=lambda r: r.rank, default=Result.UNKNOWN)

    def of(self, chapter: Chapter) -> tuple[Check, ...]:
        return tuple(c for c in self.checks if c.chapter is chapter)

    def skipped_of(self, chapter: Chapter) -> tuple[Skipped, ...]:
        return tuple(s for s in self.skipped if s.chapter is chapter)
