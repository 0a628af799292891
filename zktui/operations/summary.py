"""The preview and the result of an operation other than a maintenance, for the command line and the screen."""

import enum
from collections.abc import Iterator

from msgspec import Struct

from zktui.core.diagnosis.facts import NamespacedName
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.gate import Gate, GateStatus
from zktui.util.document import (
    BULLET,
    FAILED,
    PASSED,
    UNKNOWN,
    WARNING,
    Command,
    Document,
    Paragraph,
    Section,
    Styled,
    TextStyle,
    build_section,
)
from zktui.util.text import format_count, to_sentence

WAITING = Styled("…", TextStyle.WARNING)
_GATE_MARKS = {GateStatus.OK: PASSED, GateStatus.WAITING: WAITING, GateStatus.BLOCKED: FAILED}


class ObstacleCode(enum.StrEnum):
    NO_CHANGE = "nothing"
    """The workload is already in the requested state."""
    INVALID_REQUEST = "request"
    READ_ONLY = "read-only"
    MISSING = "missing"
    FORBIDDEN = "forbidden"
    READ_FAILED = "unread"
    """Required information could not be read."""
    CONFLICT = "conflict"
    """Another workload has the same name, or the API server rejects an object."""
    MAINTENANCE = "maintenance"
    """Another run holds the Lease."""
    UNKNOWN = "unknown"
    QUORUM = "quorum"
    MEMBERS = "members"
    OUTAGE = "outage"
    UPDATE_IN_PROGRESS = "update"
    HELD = "held"
    DISRUPTED = "disrupted"
    """Another program is disrupting a member or its node, which closes the alone gate."""
    SPLIT = "split"
    """The ensemble has two leaders, or the change can give it two."""
    DRILL_BLOCKED = "drill"
    RESTART_BLOCKED = "restart"


OVERRIDABLE_CODES = frozenset(
    {
        ObstacleCode.UNKNOWN,
        ObstacleCode.QUORUM,
        ObstacleCode.MEMBERS,
        ObstacleCode.OUTAGE,
        ObstacleCode.UPDATE_IN_PROGRESS,
        ObstacleCode.HELD,
        ObstacleCode.DISRUPTED,
    }
)
"""The obstacles that the user can override by typing the ensemble's name."""


class Obstacle(Struct, frozen=True):
    """A reason why an operation cannot start, or starts only if the user types a name. Its code sets the exit code."""

    code: ObstacleCode
    text: str
    """The message, without a final period."""
    hint: str = ""
    subject: str = ""
    """For `DISRUPTED`, what tells this disruption from others."""
    command: str | None = None
    """The command that the hint introduces."""

    @property
    def is_fatal(self) -> bool:
        """Whether no confirmation can override this obstacle."""
        return self.code not in OVERRIDABLE_CODES


class OperationPreview(Struct, frozen=True):
    """What the user reads before confirming an operation."""

    summary: str
    """One sentence that says what the operation does, with full names."""
    details: Document = ()
    obstacles: tuple[Obstacle, ...] = ()
    findings: tuple[Finding, ...] = ()
    """The notes, warnings and stops. Each stop has to be acknowledged separately."""
    confirmation: str = ""
    """The text that the user must type, or "" if a key press is enough."""
    can_start: bool = True
    """False if there is nothing to do, or if no confirmation can override the obstacles."""
    waiting_checks: int = 0
    """The number of checks that the operation will wait for."""

    @property
    def stops(self) -> tuple[Finding, ...]:
        return tuple(finding for finding in self.findings if finding.needs_acknowledgment)

    @property
    def stop_codes(self) -> frozenset[str]:
        return frozenset(finding.code for finding in self.stops)

    @property
    def is_view_only(self) -> bool:
        """Whether there is nothing to start, although nothing is wrong."""
        return not self.can_start and not self.obstacles

    @property
    def verdict(self) -> Paragraph:
        """The answer to the question whether the operation can start."""
        if self.is_view_only:
            return Paragraph(Styled(self.summary, TextStyle.STRONG))

        count = len(self.obstacles) + len(self.stops)
        if not self.can_start:
            return Paragraph(Styled(f"Blocked: {format_count(count, 'problem')}.", TextStyle.BAD), FAILED)
        if count:
            consent = "an override" if self.obstacles else "an acknowledgment"
            return Paragraph(Styled(f"Needs {consent}: {format_count(count, 'problem')}.", WARNING.style), WARNING)
        if self.waiting_checks:
            text = f"Can start, but will wait for {format_count(self.waiting_checks, 'check')} to pass."
            return Paragraph(Styled(text, TextStyle.WARNING), WAITING)

        count = sum(finding.level is not FindingLevel.INFO for finding in self.findings)
        warnings = f", with {format_count(count, 'warning')}" if count else ""
        return Paragraph(Styled(f"Ready to start{warnings}.", TextStyle.GOOD), PASSED)

    @property
    def document(self) -> Document:
        """The verdict and its reasons, then the summary, then the details."""
        has_summary = bool(self.summary) and not self.is_view_only
        summary = Paragraph(Styled(self.summary, TextStyle.STRONG)) if has_summary else None
        return (build_section("", self.verdict, self._iter_reasons()), build_section("", summary), *self.details)

    def _iter_reasons(self) -> Iterator[Paragraph | Command]:
        for obstacle in self.obstacles:
            yield Paragraph(f"{to_sentence(obstacle.text)} {obstacle.hint}".rstrip(), FAILED, indent=1)
            if obstacle.command is not None:
                yield Command(obstacle.command, indent=3)

        stops_first = sorted(self.findings, key=lambda finding: not finding.needs_acknowledgment)
        for finding in stops_first:
            yield Paragraph(to_sentence(finding.text), _get_finding_mark(finding), indent=1)
            if finding.command:
                yield Paragraph(finding.remedy.removesuffix(finding.command).rstrip(), indent=2)
                yield Command(finding.command, indent=3)


def _get_finding_mark(finding: Finding) -> Styled:
    if finding.needs_acknowledgment:
        return FAILED
    return BULLET if finding.level is FindingLevel.INFO else WARNING


def build_gate_paragraph(gate: Gate) -> Paragraph:
    return Paragraph(gate.summary, _GATE_MARKS[gate.status])


class OperationResult(Struct, frozen=True):
    """How an operation ended."""

    succeeded: bool
    text: str
    """The answer, which is complete enough for a notification."""
    details: Document = ()
    is_unknown: bool = False
    """Whether a change was sent, and may or may not have been applied."""

    @property
    def document(self) -> Document:
        if self.succeeded:
            mark = PASSED
        elif self.is_unknown:
            mark = UNKNOWN
        else:
            mark = FAILED
        return (Section(title="", blocks=(Paragraph(Styled(self.text, mark.style), mark),)), *self.details)


class ProgressKind(enum.Enum):
    STEP = enum.auto()
    """A change that is about to be made, a result or a problem."""
    WARNING = enum.auto()
    """A line that must reach even a user who has turned progress off."""
    DETAIL = enum.auto()
    """A line that is shown only on request."""
    WAIT = enum.auto()
    """What the operation is waiting for now. The next event replaces it."""


class ProgressEvent(Struct, frozen=True):
    """One line of progress. `member` is "" if the line concerns the whole ensemble."""

    timestamp: float
    text: str
    member: str = ""
    kind: ProgressKind = ProgressKind.STEP
    restarting: NamespacedName | None = None
    """The member that a rollout has released for deletion, and has not yet seen rejoin."""
