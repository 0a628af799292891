"""Derives the outcome of a run from its state."""

from __future__ import annotations

from zktui.maintenance.engine.protection import is_temporary
from zktui.maintenance.model.node_checks import CheckStatus
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.options import CheckPhase
from zktui.maintenance.model.outcome import MAX_LISTED_NODES, EnsembleCondition, RunOutcome
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, Run, RunStatus
from zktui.maintenance.state.run_state import MachineState
from zktui.util.structs import replace
from zktui.util.text import format_duration, summarize_names

MAX_CONDITION_AGE = 15.0
"""Seconds after which the last snapshot no longer says anything about an ensemble's state."""
TAKEN_OVER_CODE = "taken-over"
_NEEDS_NEW_PLAN = ("unreviewed-ensemble", "state-too-large")
"""The failures that a resume would only repeat."""
_DRAINED_STEPS = (NodeStep.DRAINED, NodeStep.HOLD, NodeStep.UNCORDON, NodeStep.LEFT_CORDONED)


def build_outcome(state: MachineState, reason: str, now: float) -> RunOutcome:
    """Return what is true now. `reason` is a clause on why the run ends, and `state.closing` tells how."""
    run, is_done = state.run, state.closing is RunStatus.DONE
    if run.reason_code == TAKEN_OVER_CODE:
        # The cordons and the remaining nodes belong to the new owner.
        left = f"{_describe_members_down(run)} {_describe_command(run)}".strip()
        return RunOutcome(
            f"{reason}.", leftovers=left, sessions=tuple(replace(c, is_partial=True) for c in run.sessions)
        )
    conditions = _list_conditions(state, now)
    degraded = [condition.name for condition in conditions if condition.is_degraded] if is_done else []
    is_clean = run.node is None and not run.cordoned and all(node.uncordoned for node in run.nodes)
    headline = f"{reason}, all uncordoned" if is_clean else reason
    if degraded:
        headline += f", but {summarize_names(degraded)} {'are' if degraded[1:] else 'is'} degraded"
    leftovers = (
        "" if is_clean else describe_cordons(run, now),
        _describe_foreign_cordons(state),
        _describe_members_down(run),
        _describe_command(run),
        _describe_protection(state),
    )
    remaining = tuple(node.name for node in run.nodes if not node.step.is_finished)
    has_record = state.start.part > 1 or bool(state.leases.acquired)
    can_continue = has_record and not state.start.abandoning and run.reason_code not in _NEEDS_NEW_PLAN
    return RunOutcome(
        f"{headline}.",
        finished=tuple(node.name for node in run.nodes if node.is_maintained),
        remaining=remaining,
        cordoned=run.cordoned,
        leftovers=" ".join(filter(None, leftovers)),
        ensembles=conditions,
        unplanned=run.unplanned,
        is_degraded=bool(degraded),
        is_resumable=can_continue and (bool(remaining) or state.closing is None),
        namespace=state.primary_namespace,
        not_back=_list_not_back(run) if is_done else (),
        crowded=tuple(node for condition in conditions for node in condition.crowded),
        sessions=run.sessions,
    )


def _list_not_back(run: Run) -> tuple[str, ...]:
    results = (r for node in run.nodes for r in node.checks if r.check.spec.phase is CheckPhase.BEFORE_NEXT_NODE)
    return tuple(f"Not back yet: {result.detail}." for result in results if result.status is CheckStatus.UNMET)


def _describe_protection(state: MachineState) -> str:
    is_left = state.closing is None and bool(state.run.cordoned) and is_temporary(state.run.plan.options)
    return "Autoscalers leave those nodes alone until the run is resumed or discarded." if is_left else ""


def _list_conditions(state: MachineState, now: float) -> tuple[EnsembleCondition, ...]:
    if state.snapshot is not None and now - state.snapshot.at <= MAX_CONDITION_AGE:
        return state.observed.conditions
    return tuple(
        EnsembleCondition(condition.name, "state unknown", is_degraded=True) for condition in state.observed.conditions
    )


def describe_cordons(run: Run, now: float) -> str:
    nodes = [f"{node.name} ({_describe_node(node, now)})" for node in run.nodes if node.cordoned_by_us]
    return (
        f"Still cordoned: {summarize_names(nodes, MAX_LISTED_NODES)}."
        if nodes
        else "No nodes left cordoned by this run."
        if not any(node.has_unknown_cordon for node in run.nodes)
        else ""
    )


def _describe_node(node: NodeRun, now: float) -> str:
    step = node.durations[-1][0] if node.step is NodeStep.STOPPED and node.durations else node.step
    parts, health = ["drained" if step in _DRAINED_STEPS else "not drained"], node.health
    if health is not None and health.read_error:
        parts.append("state unknown")
    elif health is not None and (step in (NodeStep.HOLD, NodeStep.UNCORDON) or health.ready is not True):
        parts += ["rebooted"] if health.has_rebooted else []
        parts.append("Ready" if health.ready else "NotReady")
        if health.heartbeat_at is not None:
            parts.append(f"last heartbeat {format_duration(max(1, round(now - health.heartbeat_at)))} earlier")
    return ", ".join(parts)


def _describe_foreign_cordons(state: MachineState) -> str:
    foreign = state.cordon.foreign | (state.cordon.initial or frozenset())
    unknown = [node.name for node in state.run.nodes if node.has_unknown_cordon]
    others = [n.name for n in state.run.nodes if n.name in foreign and not n.cordoned_by_us and n.name not in unknown]
    groups = (("Cordoned by someone else", others), ("Still cordoned, owner unknown", unknown))
    return " ".join(f"{label}: {summarize_names(names, MAX_LISTED_NODES)}." for label, names in groups if names)


def _describe_members_down(run: Run) -> str:
    pods = [p for n in run.nodes for p in n.pods if p.member and p.step.is_possibly_down]
    # A scheduled member may already be up, but still in its stabilization period. Its note shows that.
    names = [run.plan.name_pod(p.pod) + (f" ({p.note})" if _is_note_useful(p) else "") for p in pods]
    return f"Not rejoined: {', '.join(names)}." if names else ""


def _is_note_useful(pod: PodRun) -> bool:
    return bool(pod.note) and (pod.step is PodStep.SCHEDULED or bool(pod.cause))


def _describe_command(run: Run) -> str:
    """Describe an --exec command that did not end by itself, in words that stay true after it has exited."""
    node = run.node
    if node is None or node.work is None or node.work.outcome is not None:
        return ""
    if node.work.is_running and not run.stopping_command:
        return f"zktui did not stop the command for {node.name}, which had not exited yet."
    if node.work.is_running or (node.work.result.status is ExecStatus.UNKNOWN and not node.work.problem):
        return f"The command for {node.name} was interrupted. Remote work may continue."
    return ""
