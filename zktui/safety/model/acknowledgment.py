"""Turns a finding into one that `--acknowledge` must name."""

from collections.abc import Collection

from zktui.safety.model.finding import Finding, FindingLevel
from zktui.util.structs import replace


def require_acknowledgment(finding: Finding, acknowledged: Collection[str]) -> Finding:
    """Return the finding as one that keeps an operation from starting. Once acknowledged, it is only a warning."""
    if finding.code in acknowledged:
        return replace(finding, level=FindingLevel.WARN, needs_acknowledgment=True)
    required = Finding.to_acknowledge(finding.level, finding.text, add_acceptance(finding, "use"), finding.code)
    return replace(required, command=finding.command)


def add_acceptance(finding: Finding, verb: str) -> str:
    """Return the remedy with the way to acknowledge the finding. A command stays last, so that it can be copied."""
    acceptance = f"To accept the risk, {verb} --acknowledge {finding.code}"
    return f"{acceptance}. {finding.remedy}" if finding.command else f"{finding.remedy}. {acceptance}"
