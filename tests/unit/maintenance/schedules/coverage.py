"""Coverage of the random schedules: the inputs, replies, gates, transitions and final statuses that they reach.

A generator that never brings a run into a state proves nothing about that state, so missing points are reported by
name.
"""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from tests.unit.maintenance.schedules.faults import COMMAND_KINDS
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state.effects import (
    CommandInput,
    CordonNode,
    EvictionRepliesInput,
    EvictPod,
    Input,
    JournalFailureInput,
    ReplyInput,
    SnapshotInput,
)
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.eviction_result import EvictionOutcome, classify_reply
from zktui.safety.model.gate import GateName, GateStatus

if TYPE_CHECKING:
    from tests.unit.maintenance.schedules.sim_engine import SimEngine

CoveragePoint = tuple[str, ...]
ACTIVE_STEPS = (
    NodeStep.ACQUIRE,
    NodeStep.CORDON,
    NodeStep.DRAIN,
    NodeStep.DRAINED,
    NodeStep.HOLD,
    NodeStep.UNCORDON,
    NodeStep.REJOIN,
)
"""The steps in which a run waits or works, so that any input can arrive."""


@dataclass
class Coverage:
    hits: Counter[CoveragePoint] = field(default_factory=Counter[CoveragePoint])
    final_statuses: Counter[RunStatus] = field(default_factory=Counter[RunStatus])

    def record_step(self, engine: SimEngine, before: MachineState, event: Input) -> None:
        """Record one step of a state machine."""
        node = before.run.node
        step_name = node.step.value if node is not None else "ended"
        self.hits["input", step_name, _label_input(event)] += 1
        if isinstance(event, ReplyInput):
            self._record_reply(event)
        elif isinstance(event, EvictionRepliesInput):
            for reply in event.replies.values():
                self.hits["evicted together", classify_reply(reply, 1).outcome.value] += 1
        run = engine.state.run
        if run is not before.run:
            self._record_transitions(before, engine.state)
        if run.status.has_ended and not before.run.status.has_ended:
            self.final_statuses[run.status] += 1

    def _record_reply(self, event: ReplyInput) -> None:
        change, reply = event.change, event.reply
        if isinstance(change, EvictPod):
            self.hits["evicted", classify_reply(reply, 1).outcome.value] += 1  # pyright: ignore[reportArgumentType]
        elif isinstance(change, CordonNode):
            verb = "cordoned" if change.unschedulable else "uncordoned"
            reply_label = str(reply.code) if isinstance(reply, Rejection) else _label_reply(reply)
            self.hits[verb, reply_label] += 1

    def _record_transitions(self, before: MachineState, after: MachineState) -> None:
        old_nodes = {n.name: n for n in before.run.nodes}
        for node in after.run.nodes:
            old_node = old_nodes.get(node.name)
            if old_node is None or old_node is node:
                continue
            if old_node.step is not node.step:
                self.hits["node", old_node.step.value, node.step.value] += 1
            old_pods = {p.key.uid: p for p in old_node.pods}
            for pod in node.pods:
                old_pod = old_pods.get(pod.key.uid)
                if old_pod is not None and old_pod.step is not pod.step:
                    self.hits["pod", old_pod.step.value, pod.step.value] += 1
                for gate in pod.gates if old_pod is None or old_pod.gates is not pod.gates else ():
                    self.hits["gate", gate.name.value, gate.status.value] += 1
                    if gate.overridden:
                        self.hits["overridden", gate.name.value] += 1

    def list_missing(self) -> list[CoveragePoint]:
        """Return the required coverage points that were not reached."""
        return [point for point in iter_required_points() if point not in self.hits]


def _label_input(event: Input) -> str:
    match event:
        case CommandInput(command):
            return command.kind.value
        case ReplyInput(change, reply):
            return f"{type(change).__name__} {_label_reply(reply)}"
        case _:
            return type(event).__name__


def _label_reply(reply: Reply[Any]) -> str:
    return "succeeded" if isinstance(reply, Success) else "rejected" if isinstance(reply, Rejection) else "no response"


def iter_required_points() -> Iterable[CoveragePoint]:
    """Yield every command and kind of input in every active step, and every reply, gate status and transition."""
    for step in ACTIVE_STEPS:
        for command in COMMAND_KINDS:
            yield "input", step.value, command.value
        yield "input", step.value, SnapshotInput.__name__
        yield "input", step.value, JournalFailureInput.__name__
        yield from (
            ("input", step.value, f"UpdateLease {reply_label}")
            for reply_label in ("succeeded", "rejected", "no response")
        )
    for outcome in EvictionOutcome:
        yield "evicted", outcome.value
        yield "evicted together", outcome.value
    for reply_label in ("succeeded", "no response", "403", "404", "409", "429", "500"):
        yield "cordoned", reply_label
        yield "uncordoned", reply_label
    for gate in GateName:
        yield from (("gate", gate.value, status.value) for status in GateStatus)
        yield "overridden", gate.value
    yield from _iter_transitions()


def _iter_transitions() -> Iterable[CoveragePoint]:
    for old, new in (
        (NodeStep.PENDING, NodeStep.ACQUIRE),
        (NodeStep.ACQUIRE, NodeStep.CORDON),
        (NodeStep.ACQUIRE, NodeStep.DRAIN),
        (NodeStep.ACQUIRE, NodeStep.SKIPPED),
        (NodeStep.CORDON, NodeStep.ACQUIRE),
        (NodeStep.CORDON, NodeStep.DRAIN),
        (NodeStep.DRAIN, NodeStep.ACQUIRE),
        (NodeStep.DRAIN, NodeStep.DRAINED),
        (NodeStep.DRAINED, NodeStep.HOLD),
        (NodeStep.DRAINED, NodeStep.LEFT_CORDONED),
        (NodeStep.HOLD, NodeStep.UNCORDON),
        (NodeStep.UNCORDON, NodeStep.REJOIN),
        (NodeStep.REJOIN, NodeStep.VERIFIED),
        (NodeStep.REJOIN, NodeStep.SKIPPED),
        *((step, NodeStep.STOPPED) for step in ACTIVE_STEPS),
    ):
        yield "node", old.value, new.value
    for old_pod_step, new_pod_step in (
        (PodStep.PENDING, PodStep.GATE),
        (PodStep.PENDING, PodStep.TERMINATING),
        (PodStep.PENDING, PodStep.SKIPPED),
        (PodStep.GATE, PodStep.EVICT),
        (PodStep.GATE, PodStep.DELETED),
        (PodStep.GATE, PodStep.TERMINATING),
        (PodStep.EVICT, PodStep.GATE),
        (PodStep.EVICT, PodStep.TERMINATING),
        (PodStep.EVICT, PodStep.DELETED),
        (PodStep.TERMINATING, PodStep.DELETED),
        (PodStep.TERMINATING, PodStep.SKIPPED),
        (PodStep.DELETED, PodStep.SCHEDULED),
        (PodStep.DELETED, PodStep.UNSCHEDULABLE),
        (PodStep.UNSCHEDULABLE, PodStep.SCHEDULED),
        (PodStep.SCHEDULED, PodStep.REJOINED),
        (PodStep.SCHEDULED, PodStep.DELETED),
    ):
        yield "pod", old_pod_step.value, new_pod_step.value
