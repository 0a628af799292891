"""Simulated ZooKeeper servers that no StatefulSet owns, running next to the simulated cluster's ensemble."""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from tests.unit.maintenance.sim.fakes import FakeKubeClient, FakeMemberClient, Harness, make_harness
from zktui.core.interfaces import EvictionReceipt, Reply, Success
from zktui.core.kube.labels import Labels
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodKey, PodSpec
from zktui.core.zookeeper.types import Ensemble, MemberReport, ServerMode
from zktui.maintenance.service import MaintenanceService
from zktui.safety.model.unknown_servers import format_unknown_server_code

WORKLOAD_NAMESPACE = "podset"
POD_SPEC = PodSpec(containers=(Container("main", "acme/kafka:3", ("start-zookeeper",)),))
TERMINATION_DELAY, RECREATION_DELAY, READY_DELAY, JOIN_DELAY = 1.0, 1.5, 1.0, 4.0
"""The seconds until a pod is deleted, its owner recreates it, the new pod is Ready, and its server is serving."""


@dataclass
class CustomWorkload:
    """A set of ZooKeeper pods without a StatefulSet, with the time at which each starts serving."""

    now: Callable[[], float]
    list_schedulable_nodes: Callable[[], list[str]]
    reachable: bool = True
    """Whether the client port responds."""
    join_delay: float = JOIN_DELAY
    """The seconds from Ready until a server is serving."""
    closed_until_serving: bool = False
    """Whether a server refuses connections until it is serving."""
    renames_pods: bool = False
    """Whether a successor gets a new name and possibly a new ReplicaSet, as in a Deployment."""
    pods: dict[str, Pod] = field(default_factory=dict[str, Pod])
    serves_at: dict[str, float] = field(default_factory=dict[str, float])
    pending_actions: list[tuple[float, Callable[[], None]]] = field(
        default_factory=list[tuple[float, Callable[[], None]]]
    )
    evicted: list[str] = field(default_factory=list[str])
    created_count: int = 0

    def add_pod(
        self, name: str, node: str, owner: OwnerReference | None, serves_at: float = -99.0, labels: Labels | None = None
    ) -> None:
        self.created_count += 1
        uid = f"{name}#{self.created_count}"
        self.pods[uid] = Pod(
            WORKLOAD_NAMESPACE, name, uid, node=node, phase="Running", labels=labels or {}, owner=owner, spec=POD_SPEC
        )
        self.serves_at[uid] = serves_at

    def list_pods(self) -> tuple[Pod, ...]:
        """Run the actions that are due, and return the pods as the API server would list them."""
        for when, action in sorted(self.pending_actions, key=lambda item: item[0]):
            if when <= self.now():
                self.pending_actions.remove((when, action))
                action()
        return tuple(
            replace(p, ready=self.now() >= self.serves_at[p.uid] - self.join_delay) for p in self.pods.values()
        )

    def list_serving(self) -> list[str]:
        return [p.name for p in self.list_pods() if not p.is_terminating and self.now() >= self.serves_at[p.uid]]

    def evict(self, key: PodKey) -> Reply[EvictionReceipt] | None:
        if key.uid not in {pod.uid for pod in self.list_pods()}:
            return None
        not_serving = {p.name for p in self.pods.values()} - set(self.list_serving())
        assert not not_serving, f"{key.name} is evicted while {not_serving} are not serving"
        pod = self.pods[key.uid]
        self.evicted.append(key.name)
        self.pods[key.uid] = replace(pod, deleting_since=self.now())
        self.pending_actions.append((self.now() + TERMINATION_DELAY, lambda: self._remove_pod(pod)))
        return Success(EvictionReceipt(), self.now())

    def _remove_pod(self, pod: Pod) -> None:
        del self.pods[pod.uid]
        if pod.owner is not None:
            self.pending_actions.append((self.now() + RECREATION_DELAY, lambda: self.recreate_pod(pod)))

    def recreate_pod(self, pod: Pod) -> None:
        name, owner, labels = pod.name, pod.owner, dict(pod.labels)
        if self.renames_pods and owner is not None:
            base = owner.name.rpartition("-")[0]
            labels["pod-template-hash"] = f"h{self.created_count}"
            name, owner = (
                f"{base}-h{self.created_count}-x",
                replace(owner, name=f"{base}-h{self.created_count}", uid=f"rs-{self.created_count}"),
            )
        self.add_pod(name, self.list_schedulable_nodes()[-1], owner, self.now() + READY_DELAY + self.join_delay, labels)


@dataclass
class FakeWorkloadKubeClient(FakeKubeClient):
    workload: CustomWorkload | None = None

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        if namespace != WORKLOAD_NAMESPACE or self.workload is None:
            return await super().list_pods(namespace, selector)
        return await self._reply(self.workload.list_pods)

    async def list_pods_on_node(self, node: str, *, allow_cached: bool = True) -> Reply[tuple[Pod, ...]]:
        reply = await super().list_pods_on_node(node)
        assert isinstance(reply, Success) and self.workload is not None
        return replace(reply, value=(*reply.value, *(p for p in self.workload.list_pods() if p.node == node)))


@dataclass
class FakeWorkloadMemberClient(FakeMemberClient):
    workload: CustomWorkload | None = None

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        if pod.namespace != WORKLOAD_NAMESPACE or self.workload is None:
            return await super().poll(ensemble, pod, timeout, detail=detail)
        at = self.clock.now()
        await self.clock.sleep(0.01)
        serving = at >= self.workload.serves_at.get(pod.uid, at + 1)
        if not self.workload.reachable or (self.workload.closed_until_serving and not serving):
            return MemberReport(pod.key, at, ServerMode.UNREACHABLE, error="connection refused")
        return MemberReport(pod.key, at, ServerMode.FOLLOWER if serving else ServerMode.LOOKING, source="srvr")


def make_workload_harness(folder: Path) -> tuple[Harness, CustomWorkload]:
    """Return a harness and an initially empty workload that the harness's service can also see."""
    harness = make_harness(folder)
    world, clock = harness.world, harness.clock
    workload = CustomWorkload(clock.now, lambda: [name for name, node in world.nodes.items() if node.is_schedulable])
    harness.cluster = FakeWorkloadKubeClient(world, clock, workload.evict, workload=workload)
    harness.members = FakeWorkloadMemberClient(world, clock, workload=workload)
    harness.service = make_service(harness)
    return harness, workload


def make_service(harness: Harness) -> MaintenanceService:
    dependencies = (harness.cluster, harness.members, harness.clock, harness.build_view)
    return MaintenanceService(*dependencies, state_folder=harness.state_dir, holder="ann@laptop", read_only=False)


def get_acknowledgement_codes(workload: CustomWorkload) -> frozenset[str]:
    """Return the finding codes that acknowledge the eviction of each of the workload's pods."""
    return frozenset(format_unknown_server_code(pod) for pod in workload.list_pods())
