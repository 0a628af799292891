"""Chapter 11: whether a maintenance could start now, and on which node first, by the maintenance engine's own review.

Source: Kubernetes' tutorial "Surviving Maintenance", which drains node by node until the budget refuses; the rules are
those of docs/maintenance.md. Nothing is judged here a second time: findings and gates are told in the review's words.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from zktui.core import command_hints
from zktui.maintenance.model.plan import GATE_CLOSED_CODE
from zktui.maintenance.model.run import (
    Finding,
    FindingLevel,
    Gate,
    GateName,
    GateStatus,
    NodePlan,
    Plan,
    PlannedMember,
    RemedyKind,
)
from zktui.operations.checks.inventory.drain_preview import Foresight
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import Chapter, Check, Evidence, Result
from zktui.util.text import format_count

BUDGET = "kubectl get pdb zk-pdb"
DRAIN = (
    "kubectl drain $(kubectl get pod zk-0 --template {{.spec.nodeName}}) "
    "--ignore-daemonsets --force --delete-emptydir-data"
)


def maintenance(inventory: Inventory) -> Iterable[Check]:
    seen = inventory.foresight
    if seen.value is None:
        for code, title, by_hand in (("start", _START, BUDGET), ("order", _ORDER, DRAIN)):
            why = Evidence("", Result.UNKNOWN, seen.why)
            yield Check(f"maintenance.{code}", Chapter.MAINTENANCE, title, (why,), by_hand=by_hand)
        return
    start = _start(seen.value)
    yield start
    yield _order(seen.value, inventory.ensemble.namespace, could_start=start.result in (Result.PASS, Result.WARN))


_START = "A maintenance could start now"
_ORDER = "Each member's node can be drained"


def _start(seen: Foresight) -> Check:
    """What speaks against the ensemble as a whole, and what the first member's gates would wait for."""
    plan = seen.whole
    # The closed gate is listed below, with the member that it holds back.
    against = [f for f in plan.findings if _weight(f) is not Result.PASS and f.code != GATE_CLOSED_CODE]
    found = [_evidence("", finding) for finding in against]
    if plan.closed_gate is not None:  # A voter that is down only prevents a start if its own node cannot go first.
        found = [
            replace(e, result=Result.FAIL) if f.code == "degraded" else e for f, e in zip(against, found, strict=True)
        ]
    first = _first(seen)
    closed = _closed(seen.alone[first.name]) if first is not None else ()
    found += [_gate(*each) for each in closed]
    if first is None and all(each.result is Result.WARN for each in found):
        stops = [_weight(stop) for alone in seen.alone.values() for stop in _stops(alone)]
        result = max(stops, key=lambda each: each.rank, default=Result.UNKNOWN)
        found.append(Evidence("", result, "not on any of its nodes: each has something that stops it"))
    if not found:
        name = first.name if first is not None else ""
        allowed = next((m.allowed_before for n in plan.nodes for m in n.members), None)
        budget = (
            f"its budget allows {format_count(allowed, 'disruption')}" if allowed is not None else "no budget covers it"
        )
        cost = f"{format_count(plan.evictions, 'eviction')} and {format_count(plan.elections, 'election')} for all of its nodes"
        found.append(Evidence("", Result.PASS, f"go: nothing in the review of {name} says stop; {budget}; {cost}"))
    needed = [*against, *(gate for _, gate in closed)]
    return Check(
        "maintenance.start",
        Chapter.MAINTENANCE,
        _START,
        tuple(found),
        _advice("Until then a drain takes the ensemble's safety away, or waits in vain", needed),
        patch=_lines(needed),
        by_hand=BUDGET,
    )


def _order(seen: Foresight, namespace: str, *, could_start: bool) -> Check:
    """The plan's own order, and of each node what stands against draining it alone. Others' members are not told of."""
    first = _first(seen)
    against: list[Finding] = []
    found: list[Evidence] = []
    for number, node in enumerate((n for n in seen.whole.nodes if n.members), 1):
        stops = _stops(seen.alone[node.name])
        against += stops
        for member in (m for m in node.members if m.pod.namespace == namespace):
            place = f"{number}. {node.name}: "
            if stops:
                found += [_evidence(member.pod.name, stop, place) for stop in stops]
            else:
                found.append(_landing(member, place))
    if first is None:
        found.insert(0, Evidence("", _worst(found), "no node can be drained now"))
    else:
        why = "".join(f"; {reason}" for reason in seen.whole.order_reasons)
        begin = command_hints.format_zktui("maintain", first.name, namespace=namespace)
        words = f"{first.name} first: {begin}{why}"
        if could_start:
            found.insert(0, Evidence("", Result.PASS, words))
        else:
            found.insert(0, Evidence("", Result.WARN, f"none now; once it could start, {words}"))
    return Check(
        "maintenance.order",
        Chapter.MAINTENANCE,
        _ORDER,
        tuple(found),
        _advice("A member with nowhere to land stays Pending until its node is uncordoned", against),
        patch=_lines(against),
        by_hand=DRAIN,
    )


def _first(seen: Foresight) -> NodePlan | None:
    """The first node of the plan that could be drained by itself."""
    return next((n for n in seen.whole.nodes if n.members and not _barred(seen.alone[n.name])), None)


def _barred(alone: Plan) -> bool:
    return any(_weight(finding) is not Result.WARN for finding in _stops(alone))


def _stops(alone: Plan) -> tuple[Finding, ...]:
    """What stops this one node; what stops the ensemble as a whole is told once, beside it."""
    general = set(alone.findings)
    return tuple(dict.fromkeys(finding for finding in alone.stops if finding not in general))


def _closed(alone: Plan) -> tuple[tuple[PlannedMember, Gate], ...]:
    """Gates that the first member to go would find closed.

    Without the one of the lease: a run takes it as it begins, and another's is among the findings.
    """
    member = next((m for n in alone.nodes for m in n.members), None)
    gates = member.gates if member is not None else ()
    return tuple((member, gate) for gate in gates if member and not gate.is_open and gate.name is not GateName.ALONE)


def _weight(finding: Finding) -> Result:
    if finding.level is FindingLevel.INFO:
        return Result.PASS
    if finding.level is FindingLevel.WARN:
        return Result.WARN
    if finding.code.endswith("-unknown") or finding.remedy_kind is RemedyKind.PERMISSION:
        return Result.UNKNOWN
    # An option lets the run go, and somebody else's rights would: neither is a fault of the ensemble's.
    return Result.WARN if finding.remedy_kind.is_user_choice or finding.code == "permission" else Result.FAIL


def _evidence(member: str, finding: Finding, place: str = "") -> Evidence:
    unblock = f" → {finding.remedy}" if finding.remedy else ""
    return Evidence(member, _weight(finding), f"{place}{finding.text}{unblock}")


def _gate(member: PlannedMember, gate: Gate) -> Evidence:
    result = Result.WARN if gate.remedy_kind.is_user_choice or gate.status is GateStatus.WAITING else Result.FAIL
    result = Result.UNKNOWN if gate.remedy_kind is RemedyKind.PERMISSION else result
    unblock = f" → {gate.remedy}" if gate.remedy else ""
    return Evidence(member.pod.name, result, f"its gate {gate.name.value} is closed: {gate.evidence}{unblock}")


def _landing(member: PlannedMember, place: str) -> Evidence:
    if member.placement.needs_uncordon:
        text = next((f.text for f in member.findings if f.code == "no-landing"), "nowhere to land")
        return Evidence(member.pod.name, Result.WARN, f"{place}{text}")
    if member.placement.caveat:
        return Evidence(member.pod.name, Result.UNKNOWN, f"{place}{member.placement.caveat}")
    return Evidence(member.pod.name, Result.PASS, f"{place}lands on {', '.join(member.placement.nodes)}")


def _worst(found: Iterable[Evidence]) -> Result:
    return max((each.result for each in found), key=lambda result: result.rank, default=Result.UNKNOWN)


def _advice(cost: str, against: Iterable[Finding | Gate]) -> str:
    needed = "; ".join(dict.fromkeys(each.remedy for each in against if each.remedy))
    return f"{cost}. What would unblock it: {needed}." if needed else f"{cost}."


def _lines(against: Iterable[Finding | Gate]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(each.command for each in against if each.command))
