"""The first line of a plan: whether the run can start, and what it costs."""

import enum

from msgspec import Struct

from zktui.maintenance.model.plan import CONTROL_PLANE_WAIT_CODE, Plan
from zktui.maintenance.planner.document.findings import group_findings, list_findings
from zktui.safety.model.finding import FindingLevel
from zktui.util.document import TextStyle
from zktui.util.text import format_count


class VerdictKind(enum.Enum):
    READY = enum.auto()
    READY_WITH_WARNINGS = enum.auto()
    WOULD_WAIT = enum.auto()
    """The run can start, but it would evict no member until something changes."""
    UNACKNOWLEDGED = enum.auto()
    BLOCKED = enum.auto()

    @property
    def style(self) -> TextStyle:
        if self is VerdictKind.READY:
            return TextStyle.GOOD
        return TextStyle.BAD if self is VerdictKind.BLOCKED else TextStyle.WARNING


class PlanVerdict(Struct, frozen=True):
    kind: VerdictKind
    summary: str
    """The answer, such as "OK to drain" or "Blocked: 1 problem"."""


def build_verdict(plan: Plan, *, can_confirm: bool = False) -> PlanVerdict:
    """Judge the plan. With `can_confirm`, a gate that only waits for the user's decision is no obstacle."""
    if not plan.can_start:
        problems = count_problems(plan, FindingLevel.STOP)
        return PlanVerdict(VerdictKind.BLOCKED, f"Blocked: {format_count(problems, 'problem')}")
    if pending := plan.unacknowledged:
        summary = f"Blocked: {format_count(len(pending), 'warning')} to acknowledge"
        return PlanVerdict(VerdictKind.UNACKNOWLEDGED, summary)

    closed = plan.closed_gate
    if closed is not None and not (can_confirm and closed.remedy_kind.is_user_choice):
        cause = "for the control plane" if closed.code == CONTROL_PLANE_WAIT_CODE else "before it evicts a member"
        return PlanVerdict(VerdictKind.WOULD_WAIT, f"Blocked for now: the run would wait {cause}")

    if warnings := count_problems(plan, FindingLevel.WARN):
        return PlanVerdict(VerdictKind.READY_WITH_WARNINGS, f"OK to drain, with {format_count(warnings, 'warning')}")
    return PlanVerdict(VerdictKind.READY, "OK to drain")


def count_problems(plan: Plan, level: FindingLevel) -> int:
    """Count the findings of one level. One that repeats for many nodes or pods counts once."""
    return len(group_findings(list_findings(plan, level)))


def describe_cost(plan: Plan) -> str:
    """Return a phrase such as "4 nodes (3 member evictions, 1 election)". Unknown counts are left out."""
    nodes = "1 node" if len(plan.nodes) == 1 else f"{len(plan.nodes)} nodes"
    if not all(node.has_known_pods for node in plan.nodes):
        return nodes
    return f"{nodes} ({format_count(plan.evictions, 'member eviction')}, {format_count(plan.elections, 'election')})"
