"""Random schedules on busy nodes, some of whose pods are behind a closed PDB."""

from dataclasses import dataclass, field

from msgspec.structs import replace

from tests.unit.maintenance.schedules.runner import FaultProfile, Schedule
from tests.unit.maintenance.sim.guarded_pods import GuardKind, add_guarded_pod

BUSY_FAULTS = FaultProfile(
    reject_rate=0.03,
    loss_rate=0.03,
    slow_rate=0.02,
    read_error_rate=0.005,
    events=3,
    kinds=("kill", "kill", "pause", "skip", "thief", "stop-process", "uncordon-ours", "freeze", "delete", "web-budget"),
)


@dataclass
class BusySchedule(Schedule):
    faults: FaultProfile = field(default_factory=lambda: BUSY_FAULTS)
    node_count: int = 1
    randomized: bool = True

    def make_world(self):
        world = super().make_world()
        for node in world.nodes:
            for kind in self.rng.sample(list(GuardKind), self.rng.choice((1, 1, 2))):
                guard = add_guarded_pod(world, node, kind)
                if kind is GuardKind.BROKER:
                    guard.opens_at = self.rng.uniform(5, 40)
        return world

    def make_options(self):
        return replace(super().make_options(), timeout=self.rng.choice((0.0, 25.0, 40.0)))

    def pick_nodes(self, count):
        """Fill the chosen nodes with more pods than can be evicted at once, and aim one fault at their eviction."""
        nodes = super().pick_nodes(count)
        for node in nodes:
            for _ in range(self.rng.randrange(40)):
                self.world.add_web_pod("web", node)
        if self.faults.events:
            self.call_at(self.rng.uniform(0.8, 3), lambda: self.inject_fault(self.rng.choice(self.faults.kinds)))
        return nodes
