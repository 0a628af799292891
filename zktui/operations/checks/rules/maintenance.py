"""Chapter 11: check whether a maintenance could start now, and on which node, using the maintenance review.

Source: "Surviving Maintenance" in the Kubernetes tutorial, which drains node by node until the PDB rejects an eviction.
The rules are those of docs/maintenance.md. Nothing is evaluated again here: the review's findings and gates are
reported as they are.
"""

import math
from collections.abc import Iterable

from zktui.core.advice import command_hints
from zktui.core.diagnosis.rules.clients import CLIENT_CODES
from zktui.core.diagnosis.rules.data import DATA_MAY_DIFFER, DIGEST_MISMATCH
from zktui.core.zookeeper.data_comparison import DATA_DIFFERS
from zktui.maintenance.service import NodePlan, Plan
from zktui.operations.checks.inventory.drain_preview import DrainPreview
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import WHOLE_ENSEMBLE, Chapter, Check, CheckEvidence, CheckResult, find_worst_result
from zktui.safety.gates.restart_checks import RESTART_CODES
from zktui.safety.gates.unchecked import UNCHECKED_CODE, UNINSPECTED_CODE
from zktui.safety.model.client_impact import LINGERING_WORST_GAP
from zktui.safety.model.finding import GATE_CLOSED_CODE, Finding, FindingLevel, RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.placement import PlannedMember
from zktui.safety.snapshot.certificates import UNKNOWN_CODE as UNKNOWN_CERTIFICATE_CODE
from zktui.util.text import format_count

BUDGET_COMMAND = "kubectl get pdb zk-pdb"
DRAIN_COMMAND = (
    "kubectl drain $(kubectl get pod zk-0 --template {{.spec.nodeName}}) "
    "--ignore-daemonsets --force --delete-emptydir-data"
)


def check_maintenance(inventory: Inventory) -> Iterable[Check]:
    preview = inventory.drain_preview
    reason = preview.reason if preview.value is None else _find_blind_spot(inventory, preview.value)
    if preview.value is None or reason:
        evidence = (CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, reason),)
        yield Check("maintenance.start", Chapter.MAINTENANCE, _START_TITLE, evidence, manual_command=BUDGET_COMMAND)
        yield Check("maintenance.order", Chapter.MAINTENANCE, _ORDER_TITLE, evidence, manual_command=DRAIN_COMMAND)
        return

    start = _check_start(preview.value, inventory)
    yield start
    yield _check_order(preview.value, inventory.ensemble.namespace, start.result)


_START_TITLE = "Maintenance preconditions"
_ORDER_TITLE = "Drain order and rescheduling"


def _find_blind_spot(inventory: Inventory, preview: DrainPreview) -> str:
    """Return why the review had to guess about the whole ensemble, or "" if it did not."""
    if inventory.members and all(member.is_unknown for member in inventory.members):
        error = inventory.members[0].report.error or "no reply"
        return f"the state of every member is unknown: {error}"
    if inventory.config.unanswered and not any(node.members for node in preview.combined.nodes):
        return inventory.config.reason
    if inventory.nodes.unanswered:
        return inventory.nodes.reason
    return ""


def _list_uninspected(inventory: Inventory) -> list[CheckEvidence]:
    """Report the serving members whose disks were not read in time. That is no pass."""
    serving = (member.pod.name for member in inventory.members if member.report.mode.is_serving)
    reasons = {name: inventory.get_inspection(name).find_unanswered("data-folder", "processes") for name in serving}
    return [
        CheckEvidence(name, CheckResult.UNKNOWN, f"disk space and mount points were not checked: {reason}")
        for name, reason in reasons.items()
        if reason
    ]


def _check_start(preview: DrainPreview, inventory: Inventory) -> Check:
    """Report the findings about the whole ensemble, and the gates at which the first member would wait."""
    plan = preview.combined
    problems = _list_ensemble_problems(plan)
    evidence = [
        CheckEvidence(WHOLE_ENSEMBLE, _rate_problem(finding, plan, inventory), finding.text) for finding in problems
    ]

    first = _find_first_drainable(preview)
    closed_gates: list[Gate] = []
    if first is not None:
        reported = {finding.text for finding in problems}
        is_incomplete = any(_to_check_result(finding) is CheckResult.UNKNOWN for finding in problems)
        for member, gate in _list_closed_gates(preview.by_node[first.name]):
            if gate.evidence not in reported:
                closed_gates.append(gate)
                evidence.append(_gate_to_evidence(member, gate, is_incomplete=is_incomplete))
    elif all(item.result is CheckResult.WARN for item in evidence):
        evidence.append(_report_all_nodes_blocked(preview))

    if not any(finding.code == UNCHECKED_CODE for finding in problems):
        evidence += _list_uninspected(inventory)
    if not evidence and first is not None:
        evidence.append(_report_drainable(first, plan))

    blockers = [*problems, *closed_gates]
    return Check(
        code="maintenance.start",
        chapter=Chapter.MAINTENANCE,
        title=_START_TITLE,
        evidence=tuple(evidence),
        advice=_build_advice("A drain started now could put the ensemble at risk or be blocked", blockers),
        fix_commands=_list_fix_commands(blockers),
        manual_command=BUDGET_COMMAND,
        unknown_advice=_build_advice("Whether a drain is safe now is unknown", blockers),
    )


def _list_ensemble_problems(plan: Plan) -> list[Finding]:
    # A closed gate is reported separately, with the member that it holds back.
    omitted_codes = {GATE_CLOSED_CODE}
    omitted_codes |= {*CLIENT_CODES, DATA_MAY_DIFFER, DIGEST_MISMATCH}  # Each has a check of its own.
    if plan.session_timeout is not None and plan.session_timeout >= math.ceil(LINGERING_WORST_GAP):
        # Such sessions are at risk only because the pods do not linger, which has its own check.
        omitted_codes.add("session-timeout")
    problems = (finding for finding in plan.findings if _to_check_result(finding) is not CheckResult.PASS)
    return [finding for finding in problems if finding.code not in omitted_codes]


def _rate_problem(finding: Finding, plan: Plan, inventory: Inventory) -> CheckResult:
    # A down voter only prevents a start if its own node cannot go first.
    if finding.code == "degraded" and plan.closed_gate is not None:
        return CheckResult.FAIL
    if finding.code == UNKNOWN_CERTIFICATE_CODE:
        inspections = inventory.inspections.values()
        if any(inspection.find_unanswered("processes", "config", "data-folder") for inspection in inspections):
            return CheckResult.UNKNOWN
    return _to_check_result(finding)


def _report_all_nodes_blocked(preview: DrainPreview) -> CheckEvidence:
    stops = [stop for node_plan in preview.by_node.values() for stop in _list_node_stops(node_plan)]
    result = find_worst_result(map(_to_check_result, stops))
    state = "may be blocked" if result is CheckResult.UNKNOWN else "is blocked"
    return CheckEvidence(WHOLE_ENSEMBLE, result, f"every node with a member {state}")


def _report_drainable(node: NodePlan, plan: Plan) -> CheckEvidence:
    member = _find_first_member(plan)
    if member is None or member.allowed_before is None:
        budget = "no PDB"
    else:
        budget = f"PDB allows {format_count(member.allowed_before, 'disruption')}"

    evictions = format_count(plan.evictions, "eviction")
    elections = format_count(plan.elections, "election")
    cost = f"draining all member nodes takes {evictions} and {elections}"
    return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, f"OK to drain {node.name}; {budget}; {cost}")


def _check_order(preview: DrainPreview, namespace: str, start: CheckResult) -> Check:
    """Report the plan's node order, and what blocks draining each node alone. Other namespaces' members are omitted."""
    problems: list[Finding] = []
    evidence: list[CheckEvidence] = []
    member_nodes = [node for node in preview.combined.nodes if node.members]
    for number, node in enumerate(member_nodes, 1):
        stops = _list_node_stops(preview.by_node[node.name])
        problems += stops
        prefix = f"{number}. {node.name}: "
        for member in node.members:
            if member.pod.namespace != namespace:
                continue
            if stops:
                evidence += [_finding_to_evidence(member.pod.name, stop, prefix) for stop in stops]
            else:
                evidence.append(_placement_to_evidence(member, prefix))

    summary = _summarize_order(preview, evidence, namespace, start)
    return Check(
        code="maintenance.order",
        chapter=Chapter.MAINTENANCE,
        title=_ORDER_TITLE,
        evidence=(summary, *evidence),
        advice=_build_advice(
            "A member that no other node can take stays Pending until its node is uncordoned", problems
        ),
        fix_commands=_list_fix_commands(problems),
        manual_command=DRAIN_COMMAND,
        unknown_advice=_build_advice("Whether each node can be drained is unknown", problems),
    )


def _summarize_order(
    preview: DrainPreview, evidence: Iterable[CheckEvidence], namespace: str, start: CheckResult
) -> CheckEvidence:
    """Report the node to drain first. `start` is the result of the check of the preconditions."""
    first = _find_first_drainable(preview)
    if first is None:
        result = find_worst_result(item.result for item in evidence)
        message = "no node is known to be drainable" if result is CheckResult.UNKNOWN else "no node can be drained now"
        return CheckEvidence(WHOLE_ENSEMBLE, result, message)

    reasons = "".join(f". {reason}" for reason in preview.combined.order_reasons)
    command = command_hints.format_zktui("maintain", first.name, namespace=namespace)
    message = f"drain {first.name} first ({command}){reasons}"
    if start is CheckResult.UNKNOWN:
        return CheckEvidence(WHOLE_ENSEMBLE, start, f"if maintenance can start, which is unknown, {message}")
    if start is CheckResult.FAIL:
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.WARN, f"maintenance cannot start now; when it can, {message}")
    return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, message)


def _find_first_member(plan: Plan) -> PlannedMember | None:
    return next((node.members[0] for node in plan.nodes if node.members), None)


def _find_first_drainable(preview: DrainPreview) -> NodePlan | None:
    """Return the first node of the plan that could be drained by itself."""
    for node in preview.combined.nodes:
        if node.members and not _is_blocked(preview.by_node[node.name]):
            return node
    return None


def _is_blocked(node_plan: Plan) -> bool:
    return any(_to_check_result(finding) is not CheckResult.WARN for finding in _list_node_stops(node_plan))


def _list_node_stops(node_plan: Plan) -> tuple[Finding, ...]:
    """Return the STOP findings of this node, without the ensemble's, which are reported once and separately."""
    general = set(node_plan.findings)
    return tuple(dict.fromkeys(finding for finding in node_plan.stops if finding not in general))


def _list_closed_gates(node_plan: Plan) -> tuple[tuple[PlannedMember, Gate], ...]:
    """Return the gates that would be closed for the first member to be evicted.

    The Lease gate is omitted if the Lease was read: a run acquires it when it starts, and another holder is among the
    findings.
    """
    member = _find_first_member(node_plan)
    if member is None:
        return ()
    closed = [gate for gate in member.gates if not gate.is_open]
    return tuple((member, gate) for gate in closed if gate.name is not GateName.ALONE or _is_unread(gate))


def _is_unread(gate: Gate) -> bool:
    return gate.status is GateStatus.WAITING and gate.is_unread


def _to_check_result(finding: Finding) -> CheckResult:
    if finding.level is FindingLevel.INFO:
        return CheckResult.PASS
    if finding.code in (UNCHECKED_CODE, UNINSPECTED_CODE):
        return CheckResult.UNKNOWN
    if finding.level is FindingLevel.WARN:
        return CheckResult.WARN
    if finding.code.endswith("-unknown") or finding.remedy_kind is RemedyKind.PERMISSION:
        return CheckResult.UNKNOWN
    if finding.code in RESTART_CODES:
        return CheckResult.FAIL
    # An option or more permissions would let the run start, so neither case is a fault of the ensemble.
    if finding.remedy_kind.is_user_choice or finding.code == "permission":
        return CheckResult.WARN
    return CheckResult.FAIL


def _finding_to_evidence(member: str, finding: Finding, prefix: str) -> CheckEvidence:
    return CheckEvidence(member, _to_check_result(finding), f"{prefix}{finding.text}")


def _gate_to_evidence(member: PlannedMember, gate: Gate, *, is_incomplete: bool) -> CheckEvidence:
    """Report a closed gate. If the review could not read something, that may be all that the gate waits for."""
    is_waiting = gate.status is GateStatus.WAITING
    lacks_data = is_waiting and (gate.is_unread or is_incomplete)
    if lacks_data or gate.remedy_kind is RemedyKind.PERMISSION:
        result = CheckResult.UNKNOWN
    elif is_waiting or gate.remedy_kind.is_user_choice:
        result = CheckResult.WARN
    else:
        result = CheckResult.FAIL
    return CheckEvidence(
        member.pod.name, result, f"pre-eviction check '{gate.name.label}' does not pass: {gate.evidence}"
    )


def _placement_to_evidence(member: PlannedMember, prefix: str) -> CheckEvidence:
    if member.placement.needs_uncordon:
        text = next((f.text for f in member.findings if f.code == "no-landing"), "no other node can take the member")
        return CheckEvidence(member.pod.name, CheckResult.WARN, f"{prefix}{text}")
    if member.placement.caveat:
        return CheckEvidence(member.pod.name, CheckResult.UNKNOWN, f"{prefix}{member.placement.caveat}")
    return CheckEvidence(member.pod.name, CheckResult.PASS, f"{prefix}can move to {', '.join(member.placement.nodes)}")


def _build_advice(consequence: str, blockers: Iterable[Finding | Gate]) -> str:
    remedies = "; ".join(dict.fromkeys(blocker.remedy.removesuffix(".") for blocker in blockers if blocker.remedy))
    return f"{consequence}. Next: {remedies}." if remedies else f"{consequence}."


def _list_fix_commands(blockers: Iterable[Finding | Gate]) -> tuple[str, ...]:
    # The command for different data only compares it.
    fixable = (blocker for blocker in blockers if isinstance(blocker, Gate) or blocker.code != DATA_DIFFERS)
    return tuple(dict.fromkeys(blocker.command for blocker in fixable if blocker.command))
