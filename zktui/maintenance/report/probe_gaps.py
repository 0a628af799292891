"""Describe the client probe's gaps. A gap that was open when the probe stopped is only a lower bound."""

from zktui.core.interfaces import ProbeGap, ProbeSummary
from zktui.util.text import format_duration


def list_open_gaps(probe: ProbeSummary) -> list[ProbeGap]:
    """Return the gaps that no response had ended when the summary was taken."""
    return [gap for gap in probe.gaps if not gap.next_member]


def describe_longest_gap(probe: ProbeSummary) -> str:
    """Return the longest gap, marked as a lower bound if any gap was still open, and the time that it omits."""
    duration = format_duration(probe.longest_gap)
    if list_open_gaps(probe):
        duration = f"at least {duration} (ongoing when the probe stopped)"
    return f"{duration}; {describe_unmeasured(probe)}" if probe.unmeasured else duration


def describe_unmeasured(probe: ProbeSummary) -> str:
    return f"not measured for {format_duration(probe.unmeasured)} (zktui was suspended or had no port-forward)"
