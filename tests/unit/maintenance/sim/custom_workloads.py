"""ZooKeeper servers that no StatefulSet makes, beside the simulated cluster's ensemble, and who makes them again."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from tests.unit.maintenance.sim.fakes import Bench, FakeCluster, FakeMembers, bench
from zktui.core.interfaces import EvictionReceipt, Reply, Success
from zktui.core.kube.labels import Labels
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodKey, PodSpec
from zktui.core.zookeeper.types import Ensemble, MemberReport, ServerMode
from zktui.maintenance.model.unknown_servers import format_unknown_server_code
from zktui.maintenance.service import MaintenanceService

SPACE = "podset"
SPEC = PodSpec(containers=(Container("main", "acme/kafka:3", ("start-zookeeper",)),))
LEAVES, COMES, STARTS, JOINS = 1.0, 1.5, 1.0, 4.0
"""Seconds that a pod takes to end, its owner to make the next one, that to be Ready, and then to serve."""


@dataclass
class Fleet:
    """Each pod with when its server serves. `askable`: whether a client's port answers."""

    now: Callable[[], float]
    open_nodes: Callable[[], list[str]]
    askable: bool = True
    joins: float = JOINS
    """Seconds from Ready until it serves."""
    hushed: bool = False
    """Until it serves it does not listen at all."""
    renames: bool = False
    """As a Deployment's: the next pod has another name, and its ReplicaSet may be another one."""
    pods: dict[str, Pod] = field(default_factory=dict[str, Pod])
    serves_at: dict[str, float] = field(default_factory=dict[str, float])
    due: list[tuple[float, Callable[[], None]]] = field(default_factory=list[tuple[float, Callable[[], None]]])
    evicted: list[str] = field(default_factory=list[str])
    made: int = 0

    def add(
        self, name: str, node: str, owner: OwnerReference | None, serves_at: float = -99.0, labels: Labels | None = None
    ) -> None:
        self.made += 1
        uid = f"{name}#{self.made}"
        self.pods[uid] = Pod(SPACE, name, uid, node=node, phase="Running", labels=labels or {}, owner=owner, spec=SPEC)
        self.serves_at[uid] = serves_at

    def seen(self) -> tuple[Pod, ...]:
        """As the API server tells it now."""
        for when, act in sorted(self.due, key=lambda item: item[0]):
            if when <= self.now():
                self.due.remove((when, act))
                act()
        return tuple(replace(p, ready=self.now() >= self.serves_at[p.uid] - self.joins) for p in self.pods.values())

    def serving(self) -> list[str]:
        return [p.name for p in self.seen() if not p.is_terminating and self.now() >= self.serves_at[p.uid]]

    def evict(self, key: PodKey) -> Reply[EvictionReceipt] | None:
        if key.uid not in {pod.uid for pod in self.seen()}:
            return None
        away = {p.name for p in self.pods.values()} - set(self.serving())
        assert not away, f"{key.name} is evicted while {away} are away"
        pod = self.pods[key.uid]
        self.evicted.append(key.name)
        self.pods[key.uid] = replace(pod, deleting_since=self.now())
        self.due.append((self.now() + LEAVES, lambda: self._gone(pod)))
        return Success(EvictionReceipt(), self.now())

    def _gone(self, pod: Pod) -> None:
        del self.pods[pod.uid]
        if pod.owner is not None:
            self.due.append((self.now() + COMES, lambda: self.again(pod)))

    def again(self, pod: Pod) -> None:
        name, owner, labels = pod.name, pod.owner, dict(pod.labels)
        if self.renames and owner is not None:
            base = owner.name.rpartition("-")[0]
            labels["pod-template-hash"] = f"h{self.made}"
            name, owner = f"{base}-h{self.made}-x", replace(owner, name=f"{base}-h{self.made}", uid=f"rs-{self.made}")
        self.add(name, self.open_nodes()[-1], owner, self.now() + STARTS + self.joins, labels)


@dataclass
class BesideCluster(FakeCluster):
    fleet: Fleet | None = None

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        if namespace != SPACE or self.fleet is None:
            return await super().list_pods(namespace, selector)
        return await self._give(self.fleet.seen)

    async def list_pods_on_node(self, node: str) -> Reply[tuple[Pod, ...]]:
        found = await super().list_pods_on_node(node)
        assert isinstance(found, Success) and self.fleet is not None
        return replace(found, value=(*found.value, *(p for p in self.fleet.seen() if p.node == node)))


@dataclass
class BesideMembers(FakeMembers):
    fleet: Fleet | None = None

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        if pod.namespace != SPACE or self.fleet is None:
            return await super().poll(ensemble, pod, timeout, detail=detail)
        at = self.clock.now()
        await self.clock.sleep(0.01)
        serves = at >= self.fleet.serves_at.get(pod.uid, at + 1)
        if not self.fleet.askable or (self.fleet.hushed and not serves):
            return MemberReport(pod.key, at, ServerMode.UNREACHABLE, error="connection refused")
        return MemberReport(pod.key, at, ServerMode.FOLLOWER if serves else ServerMode.LOOKING, source="srvr")


def beside(folder: Path) -> tuple[Bench, Fleet]:
    """A bench whose desk sees the fleet as well; it is empty as yet."""
    table = bench(folder)
    world, clock = table.world, table.clock
    fleet = Fleet(clock.now, lambda: [name for name, node in world.nodes.items() if node.open])
    table.cluster = BesideCluster(world, clock, fleet.evict, fleet=fleet)
    table.members = BesideMembers(world, clock, fleet=fleet)
    table.desk = another_desk(table)
    return table, fleet


def another_desk(table: Bench) -> MaintenanceService:
    ports = (table.cluster, table.members, table.clock, table.view)
    return MaintenanceService(*ports, state_folder=table.folder, holder="ann@laptop", read_only=False)


def words(fleet: Fleet) -> frozenset[str]:
    """What accepts each of them by name."""
    return frozenset(format_unknown_server_code(pod) for pod in fleet.seen())
