"""What a run's journal proves about each drained node: its command, its state before and after, and its node checks."""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from zktui.core.kube.objects import NodeInfo
from zktui.core.kube.unstructured import get_string
from zktui.maintenance.model.node_checks import CheckStatus, NodeCheckResult
from zktui.maintenance.model.node_work import ExecStatus, WorkOutcome, describe_node
from zktui.maintenance.model.options import NodeCheck
from zktui.safety.journal.event import JournalEvent, JournalKind, JsonValue
from zktui.util.structs import replace
from zktui.util.text import format_duration


class NodeEvidence(Struct, frozen=True):
    """The last recorded state of one node. A value is None if the journal does not have it."""

    attempts: int = 0
    exec_status: str = ""
    """The `ExecStatus` of the last attempt, or "" if the command was never started."""
    exit_code: int | None = None
    outcome: str = ""
    """The `WorkOutcome`, or "" if the run had no work for the node or did not finish it."""
    before: NodeInfo | None = None
    after: NodeInfo | None = None
    ready: bool | None = None
    gone: bool = False
    heartbeat_age: float | None = None
    checks: tuple[NodeCheckResult, ...] = ()
    """The last result of each node check."""

    @property
    def needs_attention(self) -> bool:
        """Whether the node was last seen NotReady, its work did not complete, or a node check did not pass."""
        has_work = bool(self.exec_status or self.outcome)
        has_failed_check = any(result.status is not CheckStatus.PASSED for result in self.checks)
        return self.ready is False or has_failed_check or (has_work and self.outcome != WorkOutcome.COMPLETED)

    @property
    def boot_id_changed(self) -> bool | None:
        if self.before is None or self.after is None or not (self.before.boot_id and self.after.boot_id):
            return None
        return self.before.boot_id != self.after.boot_id


def collect_evidence(events: Sequence[JournalEvent]) -> dict[str, NodeEvidence]:
    """Return the evidence by node name. Nodes that were never held have none."""
    evidence: dict[str, NodeEvidence] = {}
    for event in events:
        ends_work = event.kind == JournalKind.WORK and "outcome" in event.data
        if ends_work or event.kind in (JournalKind.EXEC, JournalKind.EXEC_END, JournalKind.NODE, JournalKind.CHECK):
            evidence[event.node] = _apply_event(evidence.get(event.node, NodeEvidence()), event)
    return evidence


def _apply_event(evidence: NodeEvidence, event: JournalEvent) -> NodeEvidence:
    data = event.data
    if event.kind == JournalKind.WORK:
        return replace(evidence, outcome=get_string(data, "outcome"))
    if event.kind == JournalKind.CHECK:
        return _apply_check(evidence, data)
    if event.kind == JournalKind.NODE:
        return _apply_node_state(evidence, data)
    return _apply_command(evidence, data)


def _apply_node_state(evidence: NodeEvidence, data: Mapping[str, JsonValue]) -> NodeEvidence:
    age = data.get("heartbeatAge")
    gone = data.get("gone") is True
    return replace(
        evidence,
        before=_parse_info(data.get("before")),
        after=_parse_info(data.get("after")),
        ready=None if gone else data.get("ready") is True,
        gone=gone,
        heartbeat_age=age if isinstance(age, int | float) else None,
    )


def _apply_command(evidence: NodeEvidence, data: Mapping[str, JsonValue]) -> NodeEvidence:
    attempt = data.get("attempt")
    exit_code = data.get("exitCode")
    return replace(
        evidence,
        attempts=attempt if isinstance(attempt, int) else evidence.attempts,
        exec_status=get_string(data, "status") or ExecStatus.UNKNOWN.value,  # until its end is journaled
        exit_code=exit_code if isinstance(exit_code, int) else None,
    )


def _apply_check(evidence: NodeEvidence, data: Mapping[str, JsonValue]) -> NodeEvidence:
    try:
        result = NodeCheckResult(
            NodeCheck(data.get("check")), CheckStatus(data.get("status")), get_string(data, "detail")
        )
    except ValueError:  # a check or a status that this version does not know
        return evidence
    others = (other for other in evidence.checks if other.check is not result.check)
    return replace(evidence, checks=(*others, result))


def _parse_info(fields: JsonValue) -> NodeInfo | None:
    if not isinstance(fields, Mapping):
        return None
    return NodeInfo(
        boot_id=get_string(fields, "bootId"),
        kernel_version=get_string(fields, "kernelVersion"),
        kubelet_version=get_string(fields, "kubeletVersion"),
    )


def describe_evidence(evidence: NodeEvidence) -> str:
    """Describe the node's command, its last recorded state and what has changed, in one line."""
    parts = [_describe_command(evidence)] if evidence.exec_status else []
    if evidence.gone:
        parts.append("node deleted")
    elif evidence.before is not None and evidence.after is not None:
        parts.append(describe_node(evidence.before, evidence.after, ready=evidence.ready is True))
    if evidence.heartbeat_age is not None:
        parts.append(f"last heartbeat {format_duration(max(0.1, evidence.heartbeat_age))} earlier")
    if evidence.outcome in _OUTCOME_TEXTS:
        parts.append(_OUTCOME_TEXTS[evidence.outcome])

    passed = [result.check for result in evidence.checks if result.status is CheckStatus.PASSED and not result.is_moot]
    if passed:
        parts.append(f"checks passed: {', '.join(passed)}")
    parts += [result.describe() for result in evidence.checks if result.status is not CheckStatus.PASSED]
    return "; ".join(parts)


_OUTCOME_TEXTS = {
    WorkOutcome.OVERRIDDEN.value: "continued by the user; completion not verified",
    WorkOutcome.LEFT_CORDONED.value: "left cordoned; maintenance incomplete",
    WorkOutcome.NODE_GONE.value: "command not run",
}


def _describe_command(evidence: NodeEvidence) -> str:
    if evidence.exit_code is not None:
        result = f"command exited with code {evidence.exit_code}"
    else:
        result = "command failed to start" if evidence.exec_status == ExecStatus.FAILED else "command result unknown"
    return f"{result} (attempt {evidence.attempts})" if evidence.attempts > 1 else result
