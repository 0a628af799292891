"""Simulated StatefulSet, ReplicaSet and disruption controllers and a scheduler, which run once per tick.

They are modeled on the behavior of Kubernetes. Pods are created one at a time, and in order under OrderedReady. A
rolling update ignores PDBs. The disruption controller may lag behind the pods.
"""

import math
from dataclasses import dataclass, field

from tests.unit.maintenance.sim.servers import SimPod, SimServers
from zktui.core.kube.objects import NodeInfo, Taint
from zktui.core.zookeeper.types import parse_ordinal

EPOCH = 1_800_000_000.0
PROBE_FAILURE_DELAY = 3.0
"""The seconds that a readiness probe takes to detect a frozen process."""
DISRUPTED_POD_TIMEOUT = 120.0
"""The seconds for which the disruption controller counts a granted eviction whose pod still exists."""


FIRST_BOOT = NodeInfo("boot-1", "6.1.0-1", "v1.37.2")


def parse_uid_serial(uid: str) -> int:
    """Return the serial number in a UID from `SimControllers.new_uid`. Newer objects have higher numbers."""
    return int(uid.rpartition("-")[2])


@dataclass
class SimNode:
    name: str
    uid: str
    version: int = 1
    unschedulable: bool = False
    ready: bool = True
    powered_off_at: float = math.inf
    """When the node was powered off. Its kubelet stops renewing its Lease at once, while `ready` lags behind."""
    info: NodeInfo = FIRST_BOOT
    cordoned_by_engine: bool = False
    has_merged_managers: bool = False
    """Whether the API server has merged the managedFields entry of the cordon into `ancient-changes`."""
    taints: tuple[Taint, ...] = ()
    annotations: dict[str, str] = field(default_factory=dict[str, str])
    labels: dict[str, str] = field(default_factory=dict[str, str])
    conditions: tuple[str, ...] = ()
    volumes_in_use: tuple[str, ...] = ()

    @property
    def cordon_manager(self) -> str:
        return "ancient-changes" if self.has_merged_managers else "zktui" if self.cordoned_by_engine else "kubectl"

    @property
    def is_schedulable(self) -> bool:
        return self.ready and not self.unschedulable and all(t.effect == "PreferNoSchedule" for t in self.taints)


@dataclass
class SimControllers(SimServers):
    """The StatefulSet and PDB of one ensemble, on nodes that are shared with other workloads."""

    ordered: bool = True
    max_unavailable: int = 1
    unhealthy_policy: str = "IfHealthyBudget"
    budget_count: int = 1
    """The number of PDBs that select the members."""
    ready_requires_serving: bool = False
    """Whether readiness requires serving. Otherwise, as in the tutorial, the process only has to respond."""
    startup_factor: float = 1.0
    """The multiplier for startup times."""
    random_placement: bool = False
    """Whether the scheduler picks a random feasible node instead of the first."""
    local_volumes: bool = False
    """Whether each member's volume can be mounted only on its original node."""
    anti_affinity: bool = True
    """Whether anti-affinity keeps the members on different nodes."""
    recreate_web_pods: bool = False
    """Whether a controller recreates deleted web pods, on another node if necessary."""
    budget_sync_interval: float = 0.0
    """The seconds between syncs of the disruption controller."""
    strategy: str = "RollingUpdate"
    partition: int = 0
    current_revision: str = "zk-1"
    update_revision: str = "zk-1"
    template_changed_at: float = -math.inf
    """When the pod template was last changed."""
    scaled_replicas: int | None = None
    """The value of spec.replicas if it was changed, otherwise None."""
    clock_offset: float = 0.0
    nodes: dict[str, SimNode] = field(default_factory=dict[str, SimNode])
    volume_nodes: dict[str, str] = field(default_factory=dict[str, str])
    """The node that each member's volume is bound to, by member name."""
    disrupted_pods: dict[str, float] = field(default_factory=dict[str, float])
    disruptions_allowed: int = 0
    current_healthy: int = 0
    budget_version: int = 1
    generation: int = 1
    observed_generation: int = 1
    budget_synced_at: float = -math.inf
    uid_counter: int = 0
    never_starting: set[str] = field(default_factory=set[str])
    """The names of the members whose next pod never starts serving."""
    missing_web_pods: list[str] = field(default_factory=list[str])

    @property
    def timestamp(self) -> float:
        return EPOCH + self.now + self.clock_offset

    @property
    def desired_replicas(self) -> int:
        return self.replicas if self.scaled_replicas is None else self.scaled_replicas

    def new_uid(self, kind: str) -> str:
        self.uid_counter += 1
        return f"{kind}-{self.uid_counter}"

    def is_ready(self, pod: SimPod) -> bool:
        """Return whether the pod is Ready.

        As in the tutorial, the probe uses `ruok` and passes long before the server is serving, unless
        `ready_requires_serving` is set.
        """
        if (
            pod.node not in self.nodes
            or not pod.is_running(self.now)
            or self.now < max(pod.running_at + 0.3, pod.unready_until)
        ):
            return False
        if pod.frozen_at + PROBE_FAILURE_DELAY <= self.now < pod.frozen_until:
            return False
        return pod.last_serving_at >= self.now - 1 if self.ready_requires_serving and pod.is_member else True

    # -- pod lifecycle --

    def remove_pod(self, pod: SimPod) -> None:
        """Remove a pod that has finished terminating."""
        del self.pods[pod.uid]
        if pod.unknown_group is not None:
            pod.unknown_group.on_pod_removed(pod)
        elif not pod.is_member and not pod.is_daemon and self.recreate_web_pods:
            self.missing_web_pods.append(pod.name)

    def sync_statefulset(self) -> None:
        """Create one missing pod per tick, in order under OrderedReady. Otherwise scale down or update one pod."""
        by_name = {p.name: p for p in self.list_members()}
        for index in range(self.desired_replicas):
            name = f"{self.name}-{index}"
            if name not in by_name:
                self.add_pod(self._make_successor(name, index))
                return
            if self.ordered and not self.is_ready(by_name[name]):
                return
        extra = [
            p
            for p in by_name.values()
            if parse_ordinal(p.name) >= self.desired_replicas and p.deletion_timestamp is None
        ]
        if extra:
            self.delete_pod(max(extra, key=lambda p: parse_ordinal(p.name)))
        elif self.current_revision != self.update_revision and self.strategy == "RollingUpdate":
            self._step_rolling_update(list(by_name.values()))

    def change_template(self) -> None:
        """Change the pod template, as `kubectl rollout restart` does."""
        self.update_revision = f"{self.update_revision}x"
        self.template_changed_at = self.now

    def get_next_revision(self, index: int) -> str:
        """Return the revision that the pod with this ordinal gets when it is recreated."""
        below_partition = self.strategy == "RollingUpdate" and index < self.partition
        return self.current_revision if below_partition else self.update_revision

    def _make_successor(self, name: str, index: int) -> SimPod:
        pod = SimPod(name, self.new_uid("pod"), created_at=self.timestamp, owner_name=self.name)
        pod.revision = self.get_next_revision(index)
        pod.join_delay = self.rng.uniform(0.3, 4) * self.startup_factor
        return pod

    def _step_rolling_update(self, members: list[SimPod]) -> None:
        if any(p.deletion_timestamp is not None or not self.is_ready(p) for p in members):
            return
        outdated = [
            p for p in members if p.revision != self.update_revision and parse_ordinal(p.name) >= self.partition
        ]
        if outdated:
            self.delete_pod(max(outdated, key=lambda p: parse_ordinal(p.name)))
        elif not self.partition:
            self.current_revision = self.update_revision

    def add_pod(self, pod: SimPod) -> None:
        self.pods[pod.uid] = pod

    def delete_pod(self, pod: SimPod) -> None:
        if pod.deletion_timestamp is None:
            pod.deletion_timestamp, pod.deleting_at = self.timestamp, self.now
            pod.deleted_at = self.now + (self.rng.uniform(0.2, 2) if pod.node else 0)

    def replace_web_pods(self) -> None:
        """Recreate each missing web pod under a new name on a schedulable node, as a ReplicaSet does."""
        schedulable = [n.name for n in self.nodes.values() if n.is_schedulable]
        while self.missing_web_pods and schedulable:
            base_name = self.missing_web_pods.pop().split(".")[0]
            uid = self.new_uid("pod")
            self.add_pod(
                SimPod(
                    f"{base_name}.{uid}", uid, self.rng.choice(schedulable), is_member=False, running_at=self.now + 0.5
                )
            )

    def schedule_pods(self) -> None:
        for pod in self.list_members():
            if pod.node or pod.deletion_timestamp is not None:
                continue
            taken = {p.node for p in self.list_members()} if self.anti_affinity else set[str]()
            feasible = [
                n.name
                for n in self.nodes.values()
                if n.is_schedulable and n.name not in taken and self._can_mount(pod, n)
            ]
            if feasible:
                pod.node = self.rng.choice(feasible) if self.random_placement else feasible[0]
                pod.running_at = self.now + self.rng.uniform(0.3, 1.5) * self.startup_factor
                pod.up_at = pod.running_at + self.rng.uniform(0.3, 2) * self.startup_factor
                if pod.name in self.never_starting:
                    pod.up_at = math.inf

    def _can_mount(self, pod: SimPod, node: SimNode) -> bool:
        return not self.local_volumes or self.volume_nodes[pod.name] in ("", node.name)

    # -- the PDB --

    def sync_budget(self) -> None:
        """Update the PDB's status from the pods, as the disruption controller does."""
        if self.now < self.budget_synced_at + self.budget_sync_interval:
            return
        self.budget_synced_at = self.now
        alive = {p.name for p in self.list_members() if p.deletion_timestamp is None}
        for name, at in list(self.disrupted_pods.items()):
            if self.timestamp - at > DISRUPTED_POD_TIMEOUT or name not in alive:
                self.disrupted_pods.pop(name)
        healthy = [
            p
            for p in self.list_members()
            if self.is_ready(p) and p.deletion_timestamp is None and p.name not in self.disrupted_pods
        ]
        allowed = max(0, len(healthy) - self.desired_healthy)
        status = (allowed, len(healthy), self.generation)
        if status != (self.disruptions_allowed, self.current_healthy, self.observed_generation):
            self.disruptions_allowed, self.current_healthy, self.observed_generation = status
            self.budget_version += 1

    @property
    def desired_healthy(self) -> int:
        """The number of healthy pods that the PDB requires."""
        return self.desired_replicas - self.max_unavailable

    def change_budget(self, max_unavailable: int) -> None:
        """Edit the PDB. Its status reflects the old spec until the disruption controller syncs."""
        self.max_unavailable = max_unavailable
        self.generation += 1
        self.budget_version += 1
