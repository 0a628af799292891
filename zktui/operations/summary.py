"""The preview and the result of an operation other than a maintenance, for the command line and the screen."""

import enum
from collections.abc import Iterator

from msgspec import Struct

from zktui.core.diagnosis.facts import NamespacedName
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.gate import GateStatus
from zktui.safety.model.review import NO_REVIEW, Review
from zktui.safety.review.gate_findings import describe_remedy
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
from zktui.util.text import capitalize_first, format_count, to_sentence

WAITING = Styled("…", TextStyle.WARNING)
READ_ONLY_CODE = "read-only"
INVALID_REQUEST_CODE = "invalid-request"
NOT_FOUND_CODE = "not-found"
READ_FAILED_CODE = "read-failed"
CONFLICT_CODE = "conflict"
"""The request cannot be applied to the objects as they are."""


def build_read_only_stop(reason: str) -> Finding:
    return Finding.to_block(READ_ONLY_CODE, reason.removesuffix("."))


class OperationPreview(Struct, frozen=True):
    """What the user reads before confirming an operation."""

    summary: str
    """One sentence that says what the operation does, with full names."""
    details: Document = ()
    review: Review = NO_REVIEW
    confirmation: str = ""
    """The text that the user must type, or "" if a key press is enough."""
    has_change: bool = True
    """False if there is nothing to start."""

    @property
    def can_start(self) -> bool:
        """Whether the operation can start once its stops are acknowledged."""
        return self.has_change and not self.review.blockers

    @property
    def is_view_only(self) -> bool:
        """Whether there is nothing to start, although nothing is wrong."""
        return not self.has_change and not self.review.blockers

    @property
    def verdict(self) -> Paragraph:
        """The answer to the question whether the operation can start."""
        review = self.review
        if self.is_view_only:
            return Paragraph(Styled(self.summary, TextStyle.STRONG))

        problems = format_count(len(review.problems), "problem")
        if review.blockers:
            return Paragraph(Styled(f"Blocked: {problems}.", TextStyle.BAD), FAILED)
        if review.problems:
            return Paragraph(Styled(f"Needs an acknowledgment: {problems}.", WARNING.style), WARNING)
        if review.waiting_gates:
            text = f"Can start, but will wait for {format_count(len(review.waiting_gates), 'check')} to pass."
            return Paragraph(Styled(text, TextStyle.WARNING), WAITING)

        count = sum(finding.level is not FindingLevel.INFO for finding in review.findings)
        warnings = f", with {format_count(count, 'warning')}" if count else ""
        return Paragraph(Styled(f"Ready to start{warnings}.", TextStyle.GOOD), PASSED)

    @property
    def document(self) -> Document:
        """The verdict and its reasons, then the summary, then the details."""
        has_summary = bool(self.summary) and not self.is_view_only
        summary = Paragraph(Styled(self.summary, TextStyle.STRONG)) if has_summary else None
        return (build_section("", self.verdict, self._iter_reasons()), build_section("", summary), *self.details)

    def _iter_reasons(self) -> Iterator[Paragraph | Command]:
        """Yield all that holds the operation back, and then the warnings. A front end says how to accept a stop."""
        review = self.review
        for blocker in review.blockers:
            yield Paragraph(
                f"{to_sentence(blocker.text)} {capitalize_first(blocker.advice)}".rstrip(), FAILED, indent=1
            )
            if blocker.command:
                yield Command(blocker.command, indent=3)
        for stop in review.unacknowledged:
            yield from _describe_finding(stop, FAILED)
        for gate in review.waiting_gates:
            remedy = describe_remedy(gate) if gate.status is GateStatus.BLOCKED or gate.resume_flags else ""
            yield Paragraph(f"{to_sentence(gate.summary)} {remedy}".rstrip(), WAITING, indent=1)

        for finding in review.findings:
            if finding in review.problems:
                continue
            if finding.needs_acknowledgment:
                yield Paragraph(f"{finding.text} (acknowledged).", WARNING, indent=1)
            else:
                yield from _describe_finding(finding, BULLET if finding.level is FindingLevel.INFO else WARNING)


def _describe_finding(finding: Finding, mark: Styled) -> Iterator[Paragraph | Command]:
    yield Paragraph(to_sentence(finding.text), mark, indent=1)
    if finding.command:
        if finding.advice:
            yield Paragraph(finding.advice, indent=2)
        yield Command(finding.command, indent=3)


def build_checks_section(review: Review) -> Section:
    """List the gates of a single member that are open. The verdict has the others."""
    waiting = {gate.name for gate in review.waiting_gates}
    reported = tuple(finding.text for finding in review.findings)
    passed = (gate for gate in review.gates if gate.is_open and gate.name not in waiting)
    gates = () if review.blockers else (gate for gate in passed if not gate.evidence.startswith(reported))
    return build_section("Checks", (Paragraph(gate.summary, PASSED) for gate in gates))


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
