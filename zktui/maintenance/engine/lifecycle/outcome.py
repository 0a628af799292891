"""Derives the outcome of a run from its state."""

from zktui.core.zookeeper.data_comparison import DATA_DIFFERS
from zktui.maintenance.model.node_checks import CheckStatus
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.options import CheckPhase
from zktui.maintenance.model.outcome import MAX_LISTED_NODES, EnsembleCondition, RestoredValues, RunOutcome
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, Run
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.lease.run_header import RunStatus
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
    run = state.run
    is_done = state.closing is RunStatus.DONE
    if run.reason_code == TAKEN_OVER_CODE:
        # The cordons and the remaining nodes belong to the new owner.
        leftovers = f"{_describe_members_down(run)} {_describe_command(run)}".strip()
        sessions = tuple(replace(count, is_partial=True) for count in run.sessions)
        return RunOutcome(f"{reason}.", leftovers=leftovers, sessions=sessions)

    conditions = _list_conditions(state, now)
    degraded = [condition.name for condition in conditions if condition.is_degraded] if is_done else []
    headline = f"{reason}, all uncordoned" if _is_all_uncordoned(run) else reason
    if degraded:
        verb = "are" if len(degraded) > 1 else "is"
        headline += f", but {summarize_names(degraded)} {verb} degraded"

    sessions = run.sessions
    if run.reason_code == DATA_DIFFERS:  # The members would not agree on the number.
        sessions = tuple(replace(count, ephemerals_after=None) for count in sessions)

    remaining = tuple(node.name for node in run.nodes if not node.step.is_finished)
    return RunOutcome(
        f"{headline}.",
        finished=tuple(node.name for node in run.nodes if node.is_maintained),
        remaining=remaining,
        cordoned=run.cordoned,
        protected=find_protected_nodes(run),
        leftovers=_describe_leftovers(state, now),
        ensembles=conditions,
        unplanned=run.unplanned,
        is_degraded=bool(degraded),
        is_resumable=_is_resumable(state, has_nodes_left=bool(remaining)),
        resume_flags=run.resume_flags,
        namespace=state.primary_namespace,
        not_back=_list_not_back(run) if is_done else (),
        crowded=tuple(node for condition in conditions for node in condition.crowded),
        sessions=sessions,
    )


def _is_all_uncordoned(run: Run) -> bool:
    return run.node is None and not run.cordoned and all(node.uncordoned for node in run.nodes)


def _is_resumable(state: MachineState, *, has_nodes_left: bool) -> bool:
    has_record = state.start.part > 1 or bool(state.leases.acquired)
    if not has_record or state.start.abandoning or state.run.reason_code in _NEEDS_NEW_PLAN:
        return False
    return has_nodes_left or state.closing is None


def _describe_leftovers(state: MachineState, now: float) -> str:
    run = state.run
    sentences = (
        "" if _is_all_uncordoned(run) else describe_cordons(run, now),
        _describe_foreign_cordons(state),
        _describe_members_down(run),
        _describe_command(run),
    )
    return " ".join(filter(None, sentences))


def _list_not_back(run: Run) -> tuple[str, ...]:
    sentences: list[str] = []
    for node in run.nodes:
        for result in node.checks:
            if result.check.spec.phase is CheckPhase.BEFORE_NEXT_NODE and result.status is CheckStatus.UNMET:
                sentences.append(f"Not back yet: {result.detail}.")
    return tuple(sentences)


def find_protected_nodes(run: Run) -> dict[str, RestoredValues]:
    if run.reason_code == TAKEN_OVER_CODE:
        return {}
    return {node.name: node.protection for node in run.nodes if node.protection is not None}


def _list_conditions(state: MachineState, now: float) -> tuple[EnsembleCondition, ...]:
    if state.snapshot is not None and now - state.snapshot.at <= MAX_CONDITION_AGE:
        return state.observed.conditions
    return tuple(
        EnsembleCondition(condition.name, "state unknown", is_degraded=True) for condition in state.observed.conditions
    )


def describe_cordons(run: Run, now: float) -> str:
    nodes = [f"{node.name} ({_describe_node(node, now)})" for node in run.nodes if node.cordoned_by_us]
    if nodes:
        return f"Still cordoned: {summarize_names(nodes, MAX_LISTED_NODES)}."
    if any(node.has_unknown_cordon for node in run.nodes):
        return ""
    return "No nodes left cordoned by this run."


def _describe_node(node: NodeRun, now: float) -> str:
    step = node.step
    if step is NodeStep.STOPPED and node.durations:
        step, _ = node.durations[-1]
    parts = ["drained" if step in _DRAINED_STEPS else "not drained"]

    health = node.health
    if health is not None and health.read_error:
        parts.append("state unknown")
    elif health is not None and (step in (NodeStep.HOLD, NodeStep.UNCORDON) or health.ready is not True):
        if health.has_rebooted:
            parts.append("rebooted")
        parts.append("Ready" if health.ready else "NotReady")
        if health.heartbeat_at is not None:
            age = max(1, round(now - health.heartbeat_at))
            parts.append(f"last heartbeat {format_duration(age)} earlier")
    return ", ".join(parts)


def _describe_foreign_cordons(state: MachineState) -> str:
    foreign = state.cordon.foreign | (state.cordon.initial or frozenset())
    unknown = [node.name for node in state.run.nodes if node.has_unknown_cordon]
    others = [n.name for n in state.run.nodes if n.name in foreign and not n.cordoned_by_us and n.name not in unknown]

    sentences: list[str] = []
    if others:
        sentences.append(f"Cordoned by someone else: {summarize_names(others, MAX_LISTED_NODES)}.")
    if unknown:
        sentences.append(f"Still cordoned, owner unknown: {summarize_names(unknown, MAX_LISTED_NODES)}.")
    return " ".join(sentences)


def _describe_members_down(run: Run) -> str:
    names: list[str] = []
    for node in run.nodes:
        names += [_describe_member(run, pod) for pod in node.pods if pod.member and pod.step.is_possibly_down]
    return f"Not rejoined: {', '.join(names)}." if names else ""


def _describe_member(run: Run, pod: PodRun) -> str:
    name = run.plan.name_pod(pod.key)
    # A scheduled member may already be up, but still in its stabilization period. Its note shows that.
    if pod.note and (pod.step is PodStep.SCHEDULED or pod.cause):
        return f"{name} ({pod.note})"
    return name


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
