"""The immutable types of checks and their results.

Rules are pure functions of an `Inventory`, so that each can be tested alone.
"""

import enum
from collections.abc import Callable, Iterable

from msgspec import Struct

lazy from zktui.operations.checks.inventory.model import Inventory


class Chapter(enum.IntEnum):
    """The tutorial's chapters in order. The numbers match the table in docs/guides/checks.md."""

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

    @property
    def heading(self) -> str:
        """The number and the title, such as `10 Node failure`."""
        return f"{int(self)} {self.title}"

    @property
    def cli_name(self) -> str:
        """The name on the command line, such as `node-failure`."""
        return self.name.lower().replace("_", "-")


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


class CheckResult(enum.StrEnum):
    PASS = "pass"  # noqa: S105 - a verdict
    WARN = "warn"
    """The ensemble works, but is at risk. The advice explains the fix."""
    FAIL = "fail"
    UNKNOWN = "unknown"
    """The result could not be determined, and the evidence explains why. This never counts as a pass."""

    @property
    def severity(self) -> int:
        """The sort key, where higher is worse. A check takes the worst result of its evidence.

        UNKNOWN is worse than WARN, because it can hide a failure.
        """
        return ("pass", "warn", "unknown", "fail").index(self.value)


WHOLE_ENSEMBLE = ""
"""The `member` of evidence that is about no single member."""


class CheckEvidence(Struct, frozen=True):
    """An observation about one member, or about the `WHOLE_ENSEMBLE`."""

    member: str
    result: CheckResult
    text: str
    """One line with the observed value and what it was compared with."""


class Check(Struct, frozen=True):
    code: str
    """A stable identifier for scripts, such as `identity.myid` or `discovery.publish-not-ready`."""
    chapter: Chapter
    title: str
    """A noun phrase that names what is checked, so that it reads correctly beside any result."""
    evidence: tuple[CheckEvidence, ...]
    advice: str = ""
    """The consequences of failing and the remedy, in a sentence or two. Empty for a pass."""
    fix_commands: tuple[str, ...] = ()
    """The exact kubectl commands that fix the problem, if there are any."""
    manual_command: str = ""
    """The tutorial's own command for this check."""
    inapplicable_reason: str = ""
    """Why the check does not apply to this ensemble, in which case it needs no evidence, or "" if it applies."""
    next_command: str | None = None
    """A command that shows more of the problem, or that restarts a member under zktui's checks."""
    unmeasured_reason: str | None = None
    """Why its signal is unavailable or undecided, in which case the check is skipped."""
    unknown_advice: str = ""
    """What replaces `advice` if nothing is known to be wrong, but the result is unknown."""
    guard_commands: tuple[str, str] | None = None
    """The commands before and after the fix, which let zktui check each restart that it causes."""
    revert_note: str = ""
    """A sentence on what can undo the fix. It is the same for all checks of an ensemble."""

    @property
    def fix_steps(self) -> tuple[str, ...]:
        """The fix commands within their guard."""
        if self.guard_commands is None:
            return self.fix_commands
        before, after = self.guard_commands
        return (before, *self.fix_commands, after)

    @property
    def result(self) -> CheckResult:
        return find_worst_result(item.result for item in self.evidence)


def find_worst_result(results: Iterable[CheckResult]) -> CheckResult:
    return max(results, key=lambda result: result.severity, default=CheckResult.UNKNOWN)


def changes_template(command: str) -> bool:
    """Return whether a fix command changes a pod template, and therefore replaces members."""
    return '"template":' in command or " set resources " in command


def take_next_commands(commands: tuple[str, ...]) -> tuple[str, ...]:
    """Return the fix commands that are safe to run together: up to and including the first that replaces members."""
    for index, command in enumerate(commands):
        if changes_template(command):
            return commands[: index + 1]
    return commands


CheckRule = Callable[["Inventory"], Iterable[Check]]
"""A pure function that evaluates the checks of one chapter."""


class SkippedCheck(Struct, frozen=True):
    """A check that was not run, and therefore neither passed nor failed."""

    code: str
    chapter: Chapter
    title: str
    reason: str
    """Why the check was skipped and how to run it, in full sentences."""
    applies: bool = True
    """Whether the check applies to this kind of ensemble at all."""
    needs_writes: bool = False


class CheckReport(Struct, frozen=True):
    """All checks of one ensemble, in chapter order."""

    namespace: str
    name: str
    checks: tuple[Check, ...] = ()
    skipped: tuple[SkippedCheck, ...] = ()
    """The checks of the requested chapters that were not run. They do not affect `result`."""

    @property
    def result(self) -> CheckResult:
        return find_worst_result(check.result for check in self.checks)

    def list_checks(self, chapter: Chapter) -> tuple[Check, ...]:
        return tuple(check for check in self.checks if check.chapter is chapter)

    def list_skipped(self, chapter: Chapter) -> tuple[SkippedCheck, ...]:
        return tuple(item for item in self.skipped if item.chapter is chapter)
