"""Phrases that several gates and steps of a run share."""

from __future__ import annotations

from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.util.text import format_duration

_DOWN_MODES = {
    ServerMode.UNREACHABLE: "unreachable",
    ServerMode.UNKNOWN: "in an unknown state",
    ServerMode.LOOKING: "looking for a leader",
    ServerMode.READ_ONLY: "in read-only mode",
}


def describe_mode(report: MemberReport, now: float) -> str:
    """Describe why a report does not count as up, as a state that can follow "NAME is"."""
    if report.mode in _DOWN_MODES:
        return _DOWN_MODES[report.mode]
    return f"in {report.mode} mode" if report.is_fresh(now) else "slow to respond"


def describe_stabilization(elapsed: float, period: float) -> str:
    """Describe a member that is in its stabilization period, as a state that can follow "NAME is"."""
    return f"stabilizing: {format_duration(int(elapsed))} of {format_duration(period)}"


def describe_stale(subject: str) -> str:
    return f"{subject} data is stale; refreshing"


def describe_not_ready_node(name: str) -> str:
    return f"{name} is NotReady, so its kubelet cannot terminate evicted pods"
