"""Directed schedules, which reach states that random schedules rarely do.

Each scripts one path, and its seed decides the rest.
"""

from collections.abc import Callable
from dataclasses import dataclass, field

from tests.unit.maintenance.schedules.faults import AUTOSCALER_TAINT
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS, Schedule
from tests.unit.maintenance.schedules.sim_engine import SimEngine
from tests.unit.maintenance.sim.cluster import SimWorld
from zktui.maintenance.engine.state_machine import step
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep
from zktui.maintenance.state.effects import EvictPod, Input, SnapshotInput
from zktui.safety.model.gate import GateName


@dataclass
class DirectedSchedule(Schedule):
    """A schedule with three members, fast options and no faults except the scripted one."""

    node_count: int = 1
    randomized: bool = True
    unknown_server_rate: float = 0.0
    triggered: bool = field(default=False, init=False)
    """Whether the scripted fault has been injected."""

    def make_world(self) -> SimWorld:
        return SimWorld(self.rng, 3, ordered=False, spare_nodes=1)

    def make_options(self) -> Options:
        return FAST_OPTIONS


@dataclass
class DiskFullInRejoin(DirectedSchedule):
    """A schedule with a repair request, a note and failing journal writes while an unschedulable member rejoins."""

    def make_world(self) -> SimWorld:
        return SimWorld(self.rng, 3, ordered=False, spare_nodes=0)

    def pick_nodes(self, count: int) -> list[str]:
        return [f"node-{self.rng.randrange(3) + 1}"]

    def pick_targeted_faults(self) -> list[tuple[NodeStep, str]]:
        return [(NodeStep.REJOIN, "act"), (NodeStep.REJOIN, "note"), (NodeStep.REJOIN, "disk-full")]


@dataclass
class DiskFullInHold(DirectedSchedule):
    """A schedule in which journal writes fail during the hold, and the user adds a note."""

    def pick_nodes(self, count: int) -> list[str]:
        return [f"node-{self.rng.randrange(3) + 1}"]

    def pick_targeted_faults(self) -> list[tuple[NodeStep, str]]:
        return [(NodeStep.HOLD, "disk-full"), (NodeStep.HOLD, "note")]


@dataclass
class NoCapacity(DirectedSchedule):
    """A schedule with two members on one node, in which no other node is Ready for a while after the first eviction.

    The evicted member's successor stays Pending during that time.
    """

    def make_world(self) -> SimWorld:
        world = SimWorld(self.rng, 3, ordered=False, spare_nodes=1, anti_affinity=False)
        for pod in world.list_members():
            pod.node = "node-2" if pod.name == "zk-2" else "node-1"
        return world

    def pick_nodes(self, count: int) -> list[str]:
        return ["node-1"]

    def deliver(self, engine: SimEngine, event: Input) -> None:
        super().deliver(engine, event)
        pods = [pod for node in engine.state.run.nodes for pod in node.pods if pod.member]
        if not self.triggered and any(pod.step is PodStep.TERMINATING for pod in pods):
            self.triggered = True
            others = [node for node in self.world.nodes.values() if node.name != "node-1"]
            for node in others:
                node.ready = False
                self.call_at(self.now + self.rng.uniform(10, 20), lambda node=node: setattr(node, "ready", True))


@dataclass
class AutoscalerTaint(DirectedSchedule):
    """A schedule in which an autoscaler taints the current node, and the user resumes and overrides the gate."""

    def pick_nodes(self, count: int) -> list[str]:
        return [f"node-{self.rng.randrange(3) + 1}"]

    def deliver(self, engine: SimEngine, event: Input) -> None:
        super().deliver(engine, event)
        node = engine.state.run.node
        if not self.triggered and node is not None and node.step is NodeStep.DRAIN:
            self.triggered = True
            self.world.nodes[node.name].taints = (AUTOSCALER_TAINT,)
            self.world.nodes[node.name].version += 1
        blocked_pod = engine.find_blocked_pod(GateName.ALONE)
        if blocked_pod is not None and self.triggered and not engine.is_finished:
            overridden = (blocked_pod.uid, GateName.ALONE) in engine.state.drain.overrides
            if not overridden:
                engine.send_command(CommandKind.OVERRIDE, gate=GateName.ALONE, confirmation=blocked_pod.name)


@dataclass
class ProcessSuspension(DirectedSchedule):
    """A schedule that suspends the engine just before an eviction, and meanwhile freezes another member."""

    def pick_nodes(self, count: int) -> list[str]:
        return [f"node-{self.rng.randrange(3) + 1}"]

    def deliver(self, engine: SimEngine, event: Input) -> None:
        evicted_uid = self._predict_eviction(engine, event)
        if not self.triggered and evicted_uid:
            self.triggered = True
            self.write_log("-- the engine is suspended, and another member freezes")
            engine.suspended_until = self.now + self.rng.uniform(2.5, 20)
            others = [pod for pod in self.world.list_members() if pod.uid != evicted_uid]
            self.world.freeze(self.rng.choice(others), 90)
            engine.call_in_process(self.now, lambda: self.deliver(engine, event))
        else:
            super().deliver(engine, event)

    def _predict_eviction(self, engine: SimEngine, event: Input) -> str:
        """Return the UID of the member that this input would evict now, or "" if there is none."""
        if not isinstance(event, SnapshotInput) or engine.is_finished:
            return ""
        _, effects = step(engine.state, event, engine.now)
        uids = {effect.pod.uid for effect in effects if isinstance(effect, EvictPod)}
        return next((pod.uid for pod in self.world.list_members() if pod.uid in uids), "")


DIRECTED_SCHEDULES: tuple[Callable[[int], DirectedSchedule], ...] = (
    DiskFullInRejoin,
    DiskFullInHold,
    NoCapacity,
    AutoscalerTaint,
    ProcessSuspension,
)
