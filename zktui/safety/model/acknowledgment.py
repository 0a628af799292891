"""Turns a finding into one that `--acknowledge` must name, or into a mere warning."""

from collections.abc import Collection

from zktui.safety.model.finding import Finding, FindingLevel, format_acknowledgment
from zktui.util.structs import replace
from zktui.util.text import capitalize_first


def require_acknowledgment(finding: Finding, acknowledged: Collection[str]) -> Finding:
    """Return the finding as one that keeps an operation from starting. Once acknowledged, it is only a warning."""
    if finding.code in acknowledged:
        return replace(finding, level=FindingLevel.WARN, needs_acknowledgment=True)
    required = Finding.to_acknowledge(finding.level, finding.text, add_acceptance(finding, "use"), finding.code)
    return replace(required, command=finding.command)


def add_acceptance(finding: Finding, verb: str) -> str:
    """Return the remedy with the way to acknowledge the finding. A command stays last, so that it can be copied."""
    acceptance = f"To accept the risk, {verb} {' '.join(format_acknowledgment(finding.code))}"
    remedy = capitalize_first(finding.remedy)
    if not remedy:
        return acceptance
    return f"{acceptance}. {remedy}" if finding.command else f"{remedy}. {acceptance}"


def to_warning(finding: Finding) -> Finding:
    """Return the finding as one that holds nothing back. A remedy that offers an acknowledgment is dropped."""
    if finding.needs_acknowledgment:
        return Finding(FindingLevel.WARN, finding.text, code=finding.code)
    return replace(finding, level=FindingLevel.WARN) if finding.level is FindingLevel.STOP else finding
