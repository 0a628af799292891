"""The answer to the question whether members may be stopped now, outside a drain."""

from collections.abc import Iterable

from msgspec import Struct

from zktui.safety.model.errors import PlanBlockedError, UnacknowledgedFindingError
from zktui.safety.model.finding import DISRUPTION_CODE, Finding
from zktui.safety.model.gate import Gate
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions
from zktui.util.structs import replace
from zktui.util.text import capitalize_first, to_sentence


class Review(Struct, frozen=True):
    options: StopOptions = DEFAULT_OPTIONS
    findings: tuple[Finding, ...] = ()
    """The notes, warnings and stops. A stop is listed whether or not it is acknowledged."""
    gates: tuple[Gate, ...] = ()
    """The gates of the first member, as the options leave them."""
    waiting_gates: tuple[Gate, ...] = ()
    """The gates that the operation would wait for once no finding holds it back."""
    disruptions: frozenset[str] = frozenset()
    """The subjects of the disruptions by others that the findings show."""

    @property
    def blockers(self) -> tuple[Finding, ...]:
        return tuple(finding for finding in self.findings if finding.is_blocker)

    @property
    def unacknowledged(self) -> tuple[Finding, ...]:
        stops = (finding for finding in self.findings if finding.needs_acknowledgment)
        return tuple(stop for stop in stops if not self.options.accepts(stop.code))

    @property
    def missing_codes(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(stop.code for stop in self.unacknowledged))

    @property
    def problems(self) -> tuple[Finding, ...]:
        """Everything that keeps the operation from starting."""
        return (*self.blockers, *self.unacknowledged)

    @property
    def has_open_wait(self) -> bool:
        """Whether a gate waits for more than time to pass."""
        return any(gate.progress is None for gate in self.waiting_gates)

    @property
    def is_clear(self) -> bool:
        """Whether the first stop would follow at once, or after a wait whose end is known."""
        return not (self.problems or self.has_open_wait)

    @property
    def accepted_disruptions(self) -> frozenset[str]:
        return self.disruptions if self.options.accepts(DISRUPTION_CODE) else frozenset()

    def add(self, findings: Iterable[Finding]) -> Review:
        """Return the review with these findings before its own."""
        return replace(self, findings=(*findings, *self.findings))

    def acknowledge_all(self) -> Review:
        """Return the review with each of its stops acknowledged, for a front end that has asked about each."""
        return replace(self, options=self.options.acknowledge(self.missing_codes))

    def require_start(self) -> None:
        """Raise `PlanBlockedError` or `UnacknowledgedFindingError` if anything keeps the operation from starting."""
        if not self.problems:
            return
        message = " ".join(to_sentence(problem.text) for problem in self.problems)
        hint = "\n".join(dict.fromkeys(capitalize_first(problem.remedy) for problem in self.problems if problem.remedy))
        error_type = PlanBlockedError if self.blockers else UnacknowledgedFindingError
        raise error_type(f"{message} Nothing was changed.", hint)


NO_REVIEW = Review()
"""A review that has found nothing, and under which nothing is accepted."""
