"""Records the decisions of a maintenance in the debug log: plans, gate verdicts, and the engine's inputs and effects.

Only names, codes and enum values are recorded. Texts can quote a server or a plugin, and --exec can hold a secret.
"""

from collections.abc import Sequence

from zktui.core.interfaces import NoResponse, Rejection
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.run import Run
from zktui.maintenance.state.effects import (
    AnnotateNode,
    AppendEvent,
    CommandInput,
    CordonNode,
    DeletePod,
    Effect,
    EvictionRepliesInput,
    EvictPod,
    EvictPods,
    ExecEndedInput,
    Input,
    QuestionInput,
    ReadSnapshot,
    ReplyInput,
    SetTimer,
    SnapshotInput,
    StartExec,
    TaintNode,
    TimerInput,
)
from zktui.safety.monitor.gate_log import GateLog
from zktui.util.debug_log import engine_log, is_enabled


class RunLog:
    """Records the steps of one run, except for the timers and reads that repeat every second."""

    def __init__(self) -> None:
        self._gates = GateLog()
        self._state = ""

    def record_step(self, event: Input, run: Run, effects: Sequence[Effect]) -> None:
        """Record an input, the state that it led to, and the effects that are about to be carried out."""
        if not is_enabled():
            return
        if not isinstance(event, TimerInput | SnapshotInput):
            engine_log.debug("input %s", _describe_input(event))

        state = f"{run.status}"
        if run.node is not None:
            state += f" node={run.node.name} step={run.node.step}"
            for pod in run.node.pods:
                self._gates.update(pod.key, pod.gates)
        if state != self._state:
            self._state = state
            engine_log.debug("run %s: %s", run.id, state)

        for effect in effects:
            if not isinstance(effect, SetTimer | ReadSnapshot):
                engine_log.debug("effect %s", _describe_effect(effect))


def log_plan(plan: Plan) -> None:
    if is_enabled():
        findings = ",".join(f"{finding.level}:{finding.code or '-'}" for finding in plan.list_findings())
        engine_log.debug("plan: nodes=%s findings=%s", ",".join(node.name for node in plan.nodes), findings or "-")
        for node in plan.nodes:
            for member in node.members:
                gates = " ".join(f"{gate.name}={gate.status}" for gate in member.gates)
                engine_log.debug("plan for %s on %s: %s", member.pod.name, node.name, gates or "no gates")


def _describe_input(event: Input) -> str:
    match event:
        case ReplyInput(change, reply):
            return f"reply to {_describe_effect(change)}: {_describe_reply(reply)}"
        case EvictionRepliesInput(replies):
            return "; ".join(_describe_input(ReplyInput(eviction, reply)) for eviction, reply in replies.items())
        case CommandInput(command):
            return " ".join(filter(None, ("command", command.kind, command.gate, command.node, command.choice)))
        case QuestionInput(is_open):
            return "question opened" if is_open else "question closed"
        case ExecEndedInput(result):
            return f"exec {result.status}: exit code {result.exit_code}"
        case _:
            return type(event).__name__


def _describe_reply(reply: object) -> str:
    if isinstance(reply, NoResponse):
        return "unknown"
    if isinstance(reply, Rejection):
        return f"rejected with {reply.code}"
    return "ok"


def _describe_effect(effect: Effect) -> str:
    name = type(effect).__name__
    match effect:
        case AppendEvent(event):
            return " ".join(filter(None, (name, event.kind, event.node, event.pod)))
        case CordonNode():
            return f"{name} {effect.node.name} unschedulable={effect.unschedulable}"
        case AnnotateNode() | TaintNode() | StartExec():
            return f"{name} {effect.node.name}"
        case EvictPods(evictions):
            return " ".join((name, *(eviction.pod.name for eviction in evictions)))
        case EvictPod() | DeletePod():
            return f"{name} {effect.pod.name}"
        case _:
            return name
