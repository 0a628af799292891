"""The application of the table of rules to one stop of members."""

from collections.abc import Iterable, Iterator

from msgspec import Struct

from zktui.safety.model.acknowledgment import require_acknowledgment, to_warning
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.ways import Case, Effect, Rule, Way, find_rule
from zktui.util.structs import replace


class Stop(Struct, frozen=True):
    """A way of stopping members, and the circumstances that hold for them."""

    way: Way
    cases: frozenset[Case] = frozenset()

    def get_effect(self, rule: Rule) -> Effect | None:
        """Return what is left of the rule, or None if it applies in full."""
        for exemption in rule.spec.exemptions:
            if self.way in exemption.ways and (exemption.case is None or exemption.case in self.cases):
                return exemption.effect
        return None

    def applies(self, rule: Rule) -> bool:
        return self.get_effect(rule) is not Effect.SKIP

    @property
    def waived_codes(self) -> frozenset[str]:
        """The codes that only warn, so that no gate closes for them."""
        return frozenset(code for rule in Rule if self.get_effect(rule) is Effect.WARN for code in rule.spec.codes)

    def adapt(self, findings: Iterable[Finding]) -> Iterator[Finding]:
        """Yield the findings as the exemptions leave them."""
        for finding in findings:
            rule = find_rule(finding.code)
            match self.get_effect(rule) if rule is not None else None:
                case None:
                    yield finding
                case Effect.WARN:
                    yield to_warning(finding)
                case Effect.ACKNOWLEDGE:
                    yield require_acknowledgment(replace(finding, level=FindingLevel.STOP), acknowledged=())
                case Effect.SKIP:
                    pass
