"""Simulated ZooKeeper servers of no known ensemble: how they are recreated and how they respond.

They are modeled on the behavior of Kubernetes. A ReplicaSet's successor pod has a new name, and a custom set's has the
same name. A bare pod is recreated manually or not at all.
"""

import random
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.maintenance.sim.controllers import EPOCH, PROBE_FAILURE_DELAY
from tests.unit.maintenance.sim.servers import SimPod
from zktui.core.interfaces import NoResponse, Reply, Success
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodKey, PodSpec
from zktui.core.zookeeper.types import MemberReport, ServerMode

if TYPE_CHECKING:
    from tests.unit.maintenance.schedules.runner import Schedule

UNKNOWN_SERVER_PROBABILITY = 0.2
"""The probability that a world has unknown servers."""
POD_SPECS = (
    PodSpec(containers=(Container("main", "zookeeper:3.9"),), grace_period=10),
    PodSpec(containers=(Container("main", "acme/kafka:3", ("start-zookeeper",)),), grace_period=10),
)
"""One spec that is detected by its image, and one that is detected by its command."""


@dataclass
class UnknownServerGroup:
    """The servers that one controller owns, or bare pods if `kind` is empty."""

    world: SimWorld
    rng: random.Random
    name: str
    kind: str
    replicas: int
    namespace: str
    reachable: bool = True
    """Whether the client port responds."""
    closed_until_serving: bool = False
    """Whether a server refuses connections until it is serving."""
    max_join_delay: float = 2.0
    """The maximum number of seconds from Ready until a server is serving."""
    pods: list[SimPod] = field(default_factory=list[SimPod])
    names_by_uid: dict[str, str] = field(default_factory=dict[str, str])
    """The name of every pod that has ever existed, by UID."""
    first_ready_at: dict[str, float] = field(default_factory=dict[str, float])
    """When each pod was first Ready, by UID."""
    first_served_at: dict[str, float] = field(default_factory=dict[str, float])
    """When each pod was first serving, by UID."""
    pending_creations: list[tuple[float, str]] = field(default_factory=list[tuple[float, str]])
    """The due time and the name of each pod that is still to be created."""
    revision: int = 1
    spec: PodSpec = POD_SPECS[0]

    def __post_init__(self) -> None:
        self.spec = self.rng.choice(POD_SPECS)
        for index in range(self.replicas):
            pod = self._create_pod(f"{self.name}-{index}")
            pod.node = self.rng.choice(sorted(self.world.nodes))
            pod.running_at = pod.up_at = pod.serving_since = -999.0
            pod.last_serving_at, pod.join_delay = 0.0, 0.0
            self.first_ready_at[pod.uid] = self.first_served_at[pod.uid] = -999.0
        self.world.unknown_groups.append(self)

    @property
    def now(self) -> float:
        return self.world.now

    # -- pod lifecycle --

    def _create_pod(self, name: str) -> SimPod:
        pod = SimPod(
            name,
            self.world.new_uid("pod"),
            is_member=False,
            created_at=self.world.timestamp,
            owner_name=self.name,
            unknown_group=self,
        )
        pod.join_delay = self.rng.uniform(0.0, self.max_join_delay)
        self.names_by_uid[pod.uid] = name
        self.pods.append(pod)
        self.world.add_pod(pod)
        return pod

    def on_pod_removed(self, pod: SimPod) -> None:
        """Forget a deleted pod, and schedule its successor if it gets one."""
        self.pods.remove(pod)
        if self.kind == "ReplicaSet":
            self.revision += self.rng.random() < 0.3  # its Deployment changed in the meantime
            self.pending_creations.append(
                (self.now + self.rng.uniform(0.0, 1.5), f"{self.name}-{self.world.new_uid('x')}")
            )
        elif self.kind:
            self.pending_creations.append((self.now + self.rng.uniform(0.0, 1.5), pod.name))
        elif self.rng.random() < 0.5:
            self.pending_creations.append((self.now + self.rng.uniform(10, 40), pod.name))  # recreated manually

    def tick(self) -> None:
        for due in [due for due in self.pending_creations if due[0] <= self.now]:
            self.pending_creations.remove(due)
            self._create_pod(due[1])
        for pod in self.pods:
            if not pod.node and pod.deletion_timestamp is None:
                self._schedule(pod)
            if self.is_ready(pod):
                self.first_ready_at.setdefault(pod.uid, self.now)
            if self.is_serving(pod):
                pod.last_serving_at = self.now
                self.first_served_at.setdefault(pod.uid, self.now)

    def _schedule(self, pod: SimPod) -> None:
        schedulable = [node.name for node in self.world.nodes.values() if node.is_schedulable]
        if schedulable:
            pod.node = self.rng.choice(schedulable)
            pod.running_at = self.now + self.rng.uniform(0.3, 1.5)
            pod.up_at = pod.running_at + self.rng.uniform(0.3, 2)

    # -- pod status --

    def is_ready(self, pod: SimPod) -> bool:
        """Return whether the pod's process is running, which happens long before it is serving."""
        frozen = pod.frozen_at + PROBE_FAILURE_DELAY <= self.now < pod.frozen_until
        return pod.node in self.world.nodes and self.now >= pod.up_at and not frozen

    def is_serving(self, pod: SimPod) -> bool:
        return pod.is_up(self.now) and self.now >= max(pod.up_at, pod.frozen_until) + pod.join_delay

    def poll(self, pod: SimPod) -> Reply[MemberReport]:
        """Return the server's reply to `srvr`."""
        if not self.reachable:
            return NoResponse("connection refused", 0.0)
        if not pod.is_up(self.now):
            return NoResponse("timed out", 0.0)
        serving = self.is_serving(pod)
        if self.closed_until_serving and not serving:
            return NoResponse("connection refused", 0.0)
        key = PodKey(self.namespace, pod.name, pod.uid)
        return Success(
            MemberReport(key, self.now, ServerMode.FOLLOWER if serving else ServerMode.LOOKING, source="srvr"), 0.0
        )

    def to_api_pod(self, pod: SimPod) -> Pod:
        owner = (
            OwnerReference(self.kind, self.name, f"{self.kind}-{self.name}", "example.com/v1") if self.kind else None
        )
        labels: dict[str, str] = {}
        if self.kind == "ReplicaSet":
            template_hash = f"r{self.revision}"
            labels = {"pod-template-hash": template_hash}
            owner = OwnerReference(
                self.kind, f"{self.name}-{template_hash}", f"rs-{self.name}-{template_hash}", "apps/v1"
            )
        return Pod(
            self.namespace,
            pod.name,
            pod.uid,
            node=pod.node,
            phase="Running" if pod.is_running(self.now) else "Pending",
            ready=self.is_ready(pod),
            ready_since=EPOCH + pod.up_at if pod.up_at > 0 else EPOCH - 999,
            created_at=pod.created_at,
            deleting_since=pod.deletion_timestamp,
            labels=labels,
            owner=owner,
            ip=f"10.0.0.{pod.uid.partition('-')[2]}",
            spec=self.spec,
        )


def maybe_add_unknown_servers(world: SimWorld, seed: int, probability: float = UNKNOWN_SERVER_PROBABILITY) -> None:
    """Add unknown servers to the world with the given probability.

    This uses its own random generator, so that other schedules do not change.
    """
    rng = random.Random(seed * 104_729 + 17)
    if rng.random() >= probability:
        return
    namespace = rng.choice(("default", "beside"))
    reachable, closed_until_serving, max_join_delay = (
        rng.random() < 0.7,
        rng.random() < 0.3,
        rng.choice((1.0, 3.0, 12.0)),
    )
    match rng.randrange(4):
        case 0:  # three Deployments, one server each
            shapes = [(f"zoo{n}", "ReplicaSet", 1) for n in range(3)]
        case 1:
            shapes = [("zoo", "ReplicaSet", 3)]
        case 2:
            shapes = [("podset", "StrimziPodSet", 3)]
        case _:
            shapes = [("alone", "", 2)]
    for name, kind, replicas in shapes:
        UnknownServerGroup(world, rng, name, kind, replicas, namespace, reachable, closed_until_serving, max_join_delay)


def add_unknown_server_faults(schedule: Schedule) -> None:
    """Schedule external deletions and freezes of unknown servers at random times."""
    if not schedule.world.unknown_groups:
        return
    rng = schedule.world.unknown_groups[0].rng
    for _ in range(min(2, schedule.faults.events)):
        schedule.call_at(rng.uniform(0, schedule.horizon * 0.6), lambda: _disrupt_random_server(schedule, rng))


def _disrupt_random_server(schedule: Schedule, rng: random.Random) -> None:
    candidates = [
        pod
        for group in schedule.world.unknown_groups
        for pod in group.pods
        if pod.deletion_timestamp is None and pod.node
    ]
    if not candidates:
        return
    pod = rng.choice(candidates)
    if rng.random() < 0.5:
        schedule.write_log(f"-- {pod.name} is deleted")
        schedule.world.delete_pod(pod)
    else:
        schedule.write_log(f"-- {pod.name} freezes")
        pod.frozen_at, pod.frozen_until = schedule.now, schedule.now + rng.uniform(1, 30)
