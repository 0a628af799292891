"""The invariants for ZooKeeper servers of no known ensemble, checked against the simulated cluster's state."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.maintenance.sim.controllers import parse_uid_serial
from tests.unit.maintenance.sim.servers import SimPod
from tests.unit.maintenance.sim.unknown_servers import UnknownServerGroup
from zktui.maintenance.model.plan import Plan

MIN_READY_SECONDS = 10.0
"""How long an unreachable server must have been Ready, according to docs/reference/planning.md."""


def format_finding_code(group: UnknownServerGroup, name: str) -> str:
    return f"unknown-zookeeper:{group.namespace}/{name}"


@dataclass
class UnknownServerChecker:
    """Checks evictions of unknown servers. An observation may be up to `window` seconds out of date."""

    world: SimWorld
    window: float
    evicted: dict[str, list[SimPod]] = field(default_factory=dict[str, list[SimPod]])
    """The evicted servers, by run ID."""

    def check_plan(self, plan: Plan, names: Iterable[str]) -> None:
        """Assert that the plan cannot start while an unknown server on its nodes is not acknowledged by name."""
        for group in self.world.unknown_groups:
            for pod in group.pods:
                affected = pod.node in names and pod.deletion_timestamp is None
                accepted = format_finding_code(group, pod.name) in plan.options.acknowledged
                assert not affected or accepted or not plan.can_start, (
                    f"the plan can start, but the eviction of {pod.name} was not accepted"
                )

    def on_evicted(self, run_id: str, pod: SimPod) -> None:
        self.evicted.setdefault(run_id, []).append(pod)

    def check_eviction(
        self, run_id: str, group: UnknownServerGroup, pod: SimPod, accepted: frozenset[str], *, overridden: bool
    ) -> None:
        assert self._is_acknowledged(group, pod, accepted), f"{pod.name} goes, and nobody has accepted it by its name"
        if overridden:
            return
        for other in self.evicted.get(run_id, ()):
            assert other.unknown_group is not None
            if other is not pod:
                assert self._is_replaced(other.unknown_group, other), (
                    f"{pod.name} goes, and {other.name} is not replaced"
                )
        for other in group.pods if group.kind else ():  # Bare pods have no owner, so nothing relates them.
            available = other is pod or self._is_available(group, other)
            assert available, f"{pod.name} goes, and {other.name}, of the same owner, does not serve"

    def _is_acknowledged(self, group: UnknownServerGroup, pod: SimPod, accepted: frozenset[str]) -> bool:
        """Return whether the pod or one of its deleted predecessors is acknowledged."""
        if format_finding_code(group, pod.name) in accepted:
            return True
        older_pods = [
            (uid, name) for uid, name in group.names_by_uid.items() if parse_uid_serial(uid) < parse_uid_serial(pod.uid)
        ]
        return any(
            format_finding_code(group, name) in accepted and uid not in self.world.pods for uid, name in older_pods
        )

    def _is_replaced(self, group: UnknownServerGroup, evicted_pod: SimPod) -> bool:
        """Return whether the pod is deleted and a newer pod of its group is serving or has been Ready long enough."""
        if evicted_pod.uid in self.world.pods:
            return False
        newer_pods = [pod for pod in group.pods if parse_uid_serial(pod.uid) > parse_uid_serial(evicted_pod.uid)]
        return any(self._is_available(group, pod, MIN_READY_SECONDS) for pod in newer_pods)

    def _is_available(self, group: UnknownServerGroup, pod: SimPod, min_ready_seconds: float = 0.0) -> bool:
        window_start = self.world.now - self.window
        if pod.deletion_timestamp is not None and pod.deleting_at < window_start:
            return False
        if group.reachable:
            return pod.last_serving_at >= window_start
        return group.first_ready_at.get(pod.uid, float("inf")) <= self.world.now - min_ready_seconds + self.window
