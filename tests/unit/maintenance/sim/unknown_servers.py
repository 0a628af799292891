"""ZooKeeper servers of no known ensemble in the simulated cluster: who makes them again, and what they answer.

Written from Kubernetes' behaviour: the next pod of a ReplicaSet has another name, that of a custom set the same one,
and a bare pod is made again by a person or by nobody.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from tests.unit.maintenance.sim.cluster import World
from tests.unit.maintenance.sim.controllers import EPOCH, PROBE_FAILS
from tests.unit.maintenance.sim.servers import SimPod
from zktui.core.interfaces import NoResponse, Reply, Success
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodKey, PodSpec
from zktui.core.zookeeper.types import MemberReport, ServerMode

if TYPE_CHECKING:
    from tests.unit.maintenance.schedules.runner import Schedule

SHARE = 0.2
"""Of the worlds that have such servers."""
SPECS = (
    PodSpec(containers=(Container("main", "zookeeper:3.9"),), grace_period=10),
    PodSpec(containers=(Container("main", "acme/kafka:3", ("start-zookeeper",)),), grace_period=10),
)
"""Known by its image, and by its command."""


@dataclass
class Crew:
    """Servers that one controller makes, or that nobody does where `kind` is empty."""

    world: World
    rng: random.Random
    name: str
    kind: str
    replicas: int
    namespace: str
    askable: bool = True
    """Its clients' port answers."""
    hushed: bool = False
    """Until a server serves it does not listen at all."""
    joins: float = 2.0
    """Seconds from Ready until it serves, at most."""
    pods: list[SimPod] = field(default_factory=list[SimPod])
    ever: dict[str, str] = field(default_factory=dict[str, str])
    """UID to name of all that there ever were."""
    ready_since: dict[str, float] = field(default_factory=dict[str, float])
    """UID to when it was Ready for the first time."""
    served_since: dict[str, float] = field(default_factory=dict[str, float])
    """UID to when it served for the first time."""
    owed: list[tuple[float, str]] = field(default_factory=list[tuple[float, str]])
    """(when, name) of those that are to be made."""
    revision: int = 1
    spec: PodSpec = SPECS[0]

    def __post_init__(self) -> None:
        self.spec = self.rng.choice(SPECS)
        for index in range(self.replicas):
            pod = self._make(f"{self.name}-{index}")
            pod.node = self.rng.choice(sorted(self.world.nodes))
            pod.run_at = pod.up_at = pod.true_since = -999.0
            pod.last_true, pod.join_delay = 0.0, 0.0
            self.ready_since[pod.uid] = self.served_since[pod.uid] = -999.0
        self.world.crews.append(self)

    @property
    def now(self) -> float:
        return self.world.now

    # -- pods come and go --

    def _make(self, name: str) -> SimPod:
        pod = SimPod(name, self.world.new_uid("pod"), member=False, created=self.world.wall, set=self.name, crew=self)
        pod.join_delay = self.rng.uniform(0.0, self.joins)
        self.ever[pod.uid] = name
        self.pods.append(pod)
        self.world.pods_add(pod)
        return pod

    def lost(self, pod: SimPod) -> None:
        """It is gone."""
        self.pods.remove(pod)
        if self.kind == "ReplicaSet":
            self.revision += self.rng.random() < 0.3  # its Deployment was changed meanwhile
            self.owed.append((self.now + self.rng.uniform(0.0, 1.5), f"{self.name}-{self.world.new_uid('x')}"))
        elif self.kind:
            self.owed.append((self.now + self.rng.uniform(0.0, 1.5), pod.name))
        elif self.rng.random() < 0.5:
            self.owed.append((self.now + self.rng.uniform(10, 40), pod.name))  # by hand

    def tick(self) -> None:
        for due in [due for due in self.owed if due[0] <= self.now]:
            self.owed.remove(due)
            self._make(due[1])
        for pod in self.pods:
            if not pod.node and pod.deleting is None:
                self._schedule(pod)
            if self.ready(pod):
                self.ready_since.setdefault(pod.uid, self.now)
            if self.serves(pod):
                pod.last_true = self.now
                self.served_since.setdefault(pod.uid, self.now)

    def _schedule(self, pod: SimPod) -> None:
        free = [node.name for node in self.world.nodes.values() if node.open]
        if free:
            pod.node = self.rng.choice(free)
            pod.run_at = self.now + self.rng.uniform(0.3, 1.5)
            pod.up_at = pod.run_at + self.rng.uniform(0.3, 2)

    # -- what they are --

    def ready(self, pod: SimPod) -> bool:
        """Whether its process runs, long before it serves."""
        frozen = pod.frozen_at + PROBE_FAILS <= self.now < pod.frozen_until
        return pod.node in self.world.nodes and self.now >= pod.up_at and not frozen

    def serves(self, pod: SimPod) -> bool:
        return pod.up(self.now) and self.now >= max(pod.up_at, pod.frozen_until) + pod.join_delay

    def answer(self, pod: SimPod) -> Reply[MemberReport]:
        """To `srvr`."""
        if not self.askable:
            return NoResponse("connection refused", 0.0)
        if not pod.up(self.now):
            return NoResponse("timed out", 0.0)
        serves = self.serves(pod)
        if self.hushed and not serves:
            return NoResponse("connection refused", 0.0)
        key = PodKey(self.namespace, pod.name, pod.uid)
        return Success(
            MemberReport(key, self.now, ServerMode.FOLLOWER if serves else ServerMode.LOOKING, source="srvr"), 0.0
        )

    def shown(self, pod: SimPod) -> Pod:
        """As the API has it."""
        owner = (
            OwnerReference(self.kind, self.name, f"{self.kind}-{self.name}", "example.com/v1") if self.kind else None
        )
        labels: dict[str, str] = {}
        if self.kind == "ReplicaSet":
            made = f"r{self.revision}"
            labels = {"pod-template-hash": made}
            owner = OwnerReference(self.kind, f"{self.name}-{made}", f"rs-{self.name}-{made}", "apps/v1")
        return Pod(
            self.namespace,
            pod.name,
            pod.uid,
            node=pod.node,
            phase="Running" if pod.running(self.now) else "Pending",
            ready=self.ready(pod),
            ready_since=EPOCH + pod.up_at if pod.up_at > 0 else EPOCH - 999,
            created_at=pod.created,
            deleting_since=pod.deleting,
            labels=labels,
            owner=owner,
            ip=f"10.0.0.{pod.uid.partition('-')[2]}",
            spec=self.spec,
        )


def settle(world: World, seed: int, share: float = SHARE) -> None:
    """Let such servers live in a share of the worlds. Its own numbers: other schedules stay."""
    rng = random.Random(seed * 104_729 + 17)
    if rng.random() >= share:
        return
    namespace = rng.choice(("default", "beside"))
    askable, hushed, joins = rng.random() < 0.7, rng.random() < 0.3, rng.choice((1.0, 3.0, 12.0))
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
        Crew(world, rng, name, kind, replicas, namespace, askable, hushed, joins)


def trouble(play: Schedule) -> None:
    """What others do to such servers, at random moments."""
    if not play.world.crews:
        return
    rng = play.world.crews[0].rng
    for _ in range(min(2, play.faults.events)):
        play.at(rng.uniform(0, play.horizon * 0.6), lambda: _strike(play, rng))


def _strike(play: Schedule, rng: random.Random) -> None:
    there = [pod for crew in play.world.crews for pod in crew.pods if pod.deleting is None and pod.node]
    if not there:
        return
    pod = rng.choice(there)
    if rng.random() < 0.5:
        play.note(f"-- {pod.name} is deleted")
        play.world.delete(pod)
    else:
        play.note(f"-- {pod.name} freezes")
        pod.frozen_at, pod.frozen_until = play.now, play.now + rng.uniform(1, 30)
