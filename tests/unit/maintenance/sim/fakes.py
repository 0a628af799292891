"""Async fakes of the clients, backed by the simulated cluster. They run in virtual time, without threads."""

import asyncio
import heapq
import math
import random
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import NAMESPACE, SimWorld
from tests.unit.maintenance.sim.commands import FakeLauncher
from tests.unit.maintenance.sim.workloads import WORKLOAD_NAMESPACE
from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.interfaces import EvictionReceipt, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import (
    HOSTNAME_TOPOLOGY,
    AttachLimits,
    DisruptionBudget,
    Lease,
    Node,
    PersistentVolume,
    Pod,
    PodKey,
    PodSpec,
    PodTemplate,
    ReplicaCounts,
    StatefulSet,
    Taint,
    VolumeClaim,
)
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.metrics import ServerMetrics
from zktui.core.zookeeper.peer_paths import PathResults, PeerPath
from zktui.core.zookeeper.quorum import assemble_members, evaluate_quorum
from zktui.core.zookeeper.types import (
    DataDirs,
    Ensemble,
    EnsembleConfig,
    MemberDetail,
    MemberReport,
    MemberSessions,
    MemberStorage,
    ServerMode,
)
from zktui.maintenance.service import MaintenanceService
from zktui.safety.snapshot.capacity import NODE_BATCH_SIZE

MAX_LOOP_ITERATIONS = 60
"""A task that never waits must not stop the clock."""


async def wait_until_idle() -> None:
    ready = asyncio.get_running_loop()._ready  # asyncio has no public way to tell that no callback is due
    for _ in range(MAX_LOOP_ITERATIONS):
        await asyncio.sleep(0)
        if not ready:
            return


class InlineExecutor(ThreadPoolExecutor):
    """Runs the calls of `asyncio.to_thread` at once, because virtual time would not wait for a thread."""

    def submit(self, fn, /, *args, **kwargs):
        future = Future()
        try:
            future.set_result(fn(*args, **kwargs))
        except Exception as error:  # noqa: BLE001  # passed on to the caller
            future.set_exception(error)
        return future


class VirtualClock:
    """A clock that wakes sleepers in deadline order whenever all tasks are waiting."""

    def __init__(self, world: SimWorld) -> None:
        self.world = world
        self._sleepers: list[tuple[float, int, asyncio.Future[None]]] = []
        self._now = 0.0
        self._sequence = 0

    def now(self) -> float:
        return self._now

    def timestamp(self) -> float:
        return self.world.timestamp

    async def sleep(self, seconds: float) -> None:
        future = asyncio.get_running_loop().create_future()
        self._sequence += 1
        heapq.heappush(self._sleepers, (self._now + seconds, self._sequence, future))
        await future

    def call_later(self, seconds: float, action: Callable[[], None]) -> None:
        future = asyncio.get_running_loop().create_future()
        future.add_done_callback(lambda _: action())
        self._sequence += 1
        heapq.heappush(self._sleepers, (self._now + seconds, self._sequence, future))

    async def advance_until(self, condition: Callable[[], bool], timeout: float = 600.0) -> None:
        """Advance virtual time until `condition` holds. Raise AssertionError after `timeout` virtual seconds."""
        asyncio.get_running_loop().set_default_executor(InlineExecutor())
        deadline = self._now + timeout
        while not condition():
            await wait_until_idle()
            if condition():
                return
            for _ in range(MAX_LOOP_ITERATIONS if not self._sleepers else 0):  # several batches of commands in a row
                await wait_until_idle()
            if condition():
                return
            assert self._sleepers, "deadlock: all tasks are waiting and none is sleeping"
            at, _, future = heapq.heappop(self._sleepers)
            if future.done():
                continue
            self._now = max(self._now, at)
            assert self._now < deadline, f"condition not met within {timeout} virtual seconds"
            self.world.advance(self._now)
            future.set_result(None)


@dataclass
class FakeKubeClient:
    """A client whose requests each take a little virtual time. The `on_` hooks can reply in place of the API server."""

    world: SimWorld
    clock: VirtualClock
    on_evict: Callable[[PodKey], Reply[EvictionReceipt] | None] = lambda _: None
    delay: float = 0.02
    evict_delay: float = 0.05
    calls: list[str] = field(default_factory=list[str])
    denied: frozenset[str] = frozenset()
    watch_lag: float = 0.0
    """The seconds for which the cached list of a node's pods lacks a new web pod, unless an uncached list had it."""
    _listed_at: float = -math.inf
    on_lease_write: Callable[[], Reply[Lease] | None] = lambda: None
    on_replica_read: Callable[[], Reply[ReplicaCounts] | None] = lambda: None
    reads: list[str] = field(default_factory=list[str])
    """The reads of other workloads."""
    deleted_objects: set[str] = field(default_factory=set[str])
    publishes_unready_addresses: bool = True
    unavailable_until: float = -math.inf
    """Until when the API server rejects the requests for lists."""

    async def _reply[T](self, get_value: Callable[[], T]) -> Reply[T]:
        at = self.clock.now()
        await self.clock.sleep(self.delay)
        if at < self.unavailable_until:
            return Rejection(503, "ServiceUnavailable", "the server is shutting down", at)
        return Success(get_value(), at)

    async def get_node(self, name: str) -> Reply[Node]:
        at = self.clock.now()
        await self.clock.sleep(self.delay)
        node = self.world.nodes.get(name)
        return Success(self.world.to_api_node(node), at) if node else Rejection(404, "NotFound", "not found", at)

    async def list_nodes(self) -> Reply[tuple[Node, ...]]:
        return await self._reply(lambda: tuple(self.world.to_api_node(n) for n in self.world.nodes.values()))

    async def get_pod(self, namespace: str, name: str) -> Reply[Pod]:
        pod = self.world.find_pod(name)
        if pod is None:
            return Rejection(404, "NotFound", "not found", self.clock.now())
        return await self._reply(lambda: self.world.to_api_pod(pod))

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        if namespace == WORKLOAD_NAMESPACE:
            self.reads.append(f"pods in {namespace}")
            workloads = [w for w in self.world.workloads.values() if selector in ("", f"app={w.name}")]
            return await self._reply(lambda: tuple(w.to_api_pod(pod) for w in workloads for pod in w.list_pods()))
        if not namespace and len(self.world.nodes) > NODE_BATCH_SIZE:
            self.reads.append("all pods")
            return await self._reply(lambda: tuple(map(self.world.to_api_pod, self.world.pods.values())))
        assert (namespace, selector) == (NAMESPACE, "app=zk"), "only the ensemble's pods may be listed"
        return await self._reply(lambda: tuple(self.world.to_api_pod(p) for p in self.world.list_members()))

    async def list_pods_on_node(self, node: str, *, allow_cached: bool = True) -> Reply[tuple[Pod, ...]]:
        def list_pods() -> tuple[Pod, ...]:
            if not allow_cached:
                self._listed_at = self.world.now
            seen_until = max(self._listed_at, self.world.now - self.watch_lag) if self.watch_lag else math.inf
            pods = (
                p for p in self.world.pods.values() if p.node == node and (p.is_member or p.running_at <= seen_until)
            )
            return tuple(map(self.world.to_api_pod, pods))

        return await self._reply(list_pods)

    async def list_budgets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[DisruptionBudget, ...]]:
        return await self._reply(self.world.list_budgets)

    async def get_statefulset(self, namespace: str, name: str) -> Reply[StatefulSet]:
        return await self._reply(self.world.get_statefulset)

    async def list_statefulsets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[StatefulSet, ...]]:
        return await self._reply(lambda: (self.world.get_statefulset(),))

    async def get_replica_counts(self, namespace: str, kind: str, name: str) -> Reply[ReplicaCounts]:
        self.reads.append(f"{kind} {name}")
        await self.clock.sleep(self.delay)
        if (reply := self.on_replica_read()) is not None:
            return reply
        if name not in self.world.workloads:
            return Rejection(404, "NotFound", "not found", self.clock.now())
        return Success(self.world.workloads[name].get_counts(), self.clock.now())

    async def get_daemonset_template(self, namespace: str, name: str) -> Reply[PodSpec]:
        if name in self.deleted_objects:
            return Rejection(404, "NotFound", "not found", self.clock.now())
        selector = {HOSTNAME_TOPOLOGY: name.replace("daemon", "node")} if name.startswith("daemon-") else {}
        return await self._reply(lambda: PodSpec(node_selector=selector))

    async def get_revision_template(self, namespace: str, name: str) -> Reply[PodTemplate]:
        return Rejection(404, "NotFound", "not found", self.clock.now())

    async def list_claims(self, namespace: str) -> Reply[tuple[VolumeClaim, ...]]:
        return await self._reply(self.world.list_claims)

    async def list_volumes(self) -> Reply[tuple[PersistentVolume, ...]]:
        return await self._reply(self.world.list_volumes)

    async def list_attach_limits(self) -> Reply[tuple[AttachLimits, ...]]:
        return await self._reply(tuple[AttachLimits, ...])

    async def object_exists(self, namespace: str, kind: str, api_version: str, name: str) -> Reply[bool]:
        self.reads += [f"{kind} {name}"] if kind in ("ConfigMap", "Secret") else []
        return await self._reply(lambda: name not in self.deleted_objects)

    async def get_service(self, namespace: str, name: str) -> Reply[Unstructured]:
        if name in self.deleted_objects:
            return Rejection(404, "NotFound", "not found", self.clock.now())
        return await self._reply(lambda: {"spec": {"publishNotReadyAddresses": self.publishes_unready_addresses}})

    async def get_config_map(self, namespace: str, name: str) -> Reply[Unstructured]:
        if name in self.deleted_objects:
            return Rejection(404, "NotFound", "not found", self.clock.now())
        return await self._reply(lambda: {"data": {}})

    async def cordon(
        self, node: Node, unschedulable: bool, annotations: Mapping[str, str | None] | None = None
    ) -> Reply[Node]:
        self.calls.append(f"{'cordon' if unschedulable else 'uncordon'} {node.name}")
        await self.clock.sleep(self.delay)
        return self.world.cordon(node, unschedulable, annotations)

    async def annotate_node(self, node: Node, annotations: Mapping[str, str | None]) -> Reply[Node]:
        self.calls.append(f"annotate {node.name}")
        await self.clock.sleep(self.delay)
        return self.world.annotate(node, annotations)

    async def taint_node(
        self, node: Node, taint: Taint, *, present: bool = True, annotations: Mapping[str, str | None] | None = None
    ) -> Reply[Node]:
        self.calls.append(f"taint {node.name} {taint.key}{'' if present else '-'}")
        return await self._reply(lambda: node)

    async def create_budget(self, budget: DisruptionBudget) -> Reply[DisruptionBudget]:
        self.calls.append(f"create budget {budget.name}")
        return await self._reply(lambda: budget)

    async def delete_claim(self, claim: VolumeClaim) -> Reply[bool]:
        self.calls.append(f"delete claim {claim.name}")
        return await self._reply(lambda: True)

    async def delete_pod(self, pod: PodKey) -> Reply[bool]:
        self.calls.append(f"delete pod {pod.name}")
        return await self._reply(lambda: True)

    async def evict(self, pod: PodKey, grace: int | None = None) -> Reply[EvictionReceipt]:
        self.calls.append(f"evict {pod.name}")
        await self.clock.sleep(self.evict_delay)
        return self.on_evict(pod) or self.world.evict(pod)

    async def get_lease(self, namespace: str, name: str) -> Reply[Lease]:
        at = self.clock.now()
        await self.clock.sleep(self.delay)
        if namespace == "kube-node-lease":
            return self.world.get_node_lease(name)
        lease = self.world.leases.get(namespace)
        return Success(lease, at) if lease else Rejection(404, "NotFound", "not found", at)

    async def create_lease(self, lease: Lease) -> Reply[Lease]:
        await self.clock.sleep(self.delay)
        return self.on_lease_write() or self.world.put_lease(lease, create=True)

    async def update_lease(self, lease: Lease) -> Reply[Lease]:
        await self.clock.sleep(self.delay)
        return self.on_lease_write() or self.world.put_lease(lease, create=False)

    async def check_access(
        self, verb: str, resource: str, namespace: str = "", subresource: str = "", name: str = ""
    ) -> Reply[bool]:
        return await self._reply(lambda: f"{verb} {resource}" not in self.denied)


@dataclass
class FakeMemberClient:
    world: SimWorld
    clock: VirtualClock
    polls: list[tuple[float, str]] = field(default_factory=list[tuple[float, str]])
    """The time and the pod name of every poll."""
    storage: dict[str, MemberStorage] = field(default_factory=dict)
    """What an inspection finds, by pod name."""
    inspections: list[str] = field(default_factory=list)
    has_counter: bool = True
    expired: Counter[str] = field(default_factory=Counter)
    """The sessions that each server has expired, by pod UID."""
    ephemerals: int = 12
    local_sessions: int = 0
    tried: list[tuple[float, PeerPath]] = field(default_factory=list)
    data_bytes: int | None = None
    znodes: dict[str, int] = field(default_factory=dict)
    """The znode count that each member reports, by pod name."""

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        at = self.clock.now()
        self.polls.append((at, pod.name))
        sim_pod = self.world.pods.get(pod.uid)
        if sim_pod is None or self.world.get_mode(sim_pod) is ServerMode.UNREACHABLE:
            await self.clock.sleep(timeout)
            return MemberReport(pod.key, at, ServerMode.UNREACHABLE, error="timed out")
        report = self.world.get_report(sim_pod)
        await self.clock.sleep(0.01)
        return MemberReport(pod.key, at, report.mode, report.zxid, znodes=self.znodes.get(pod.name), source="srvr")

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        at = self.clock.now()
        await self.clock.sleep(0.01)
        # Servers that are not in the world never report their membership, so they belong to no known ensemble.
        in_world = any(pod.uid in self.world.pods for pod in pods)
        return Success(self.world.get_config(), at) if in_world else NoResponse("no pod tells it", at)

    async def check_synced_read(self, ensemble: Ensemble, pod: Pod, timeout: float = 5.0) -> Reply[bool]:
        await self.clock.sleep(0.01)
        sim_pod = self.world.pods.get(pod.uid)
        return Success(sim_pod is not None and sim_pod.joined, self.clock.now())

    async def read_metrics(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberDetail:
        sim_pod = self.world.pods.get(pod.uid)
        if not self.has_counter or sim_pod is None or not self.world.get_mode(sim_pod).is_serving:
            return MemberDetail()
        return MemberDetail(
            ephemerals=self.ephemerals,
            expired_sessions=self.expired[pod.uid],
            data_bytes=self.data_bytes,
            local_sessions=self.local_sessions,
        )

    async def read_counters(self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0) -> Reply[ServerMetrics]:
        return Success(ServerMetrics(), self.clock.now())

    def expire_sessions(self, count: int) -> None:
        """Let the leader expire sessions that have one ephemeral znode each."""
        (leader,) = (uid for uid, pod in self.world.pods.items() if self.world.get_mode(pod) is ServerMode.LEADER)
        self.expired[leader] += count
        self.ephemerals -= count

    async def send_command(self, ensemble: Ensemble, pod: Pod, command: str, timeout: float = 4.0) -> Reply[str]:
        return Rejection(403, "Forbidden", f"{command} is not enabled", 0.0)

    async def search_script(self, ensemble: Ensemble, pod: Pod, path: str) -> Reply[str]:
        return Rejection(404, "NotFound", f"{path} is not a file", 0.0)

    async def read_data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        return DataDirs("/data", "/data")

    async def read_storage(self, ensemble: Ensemble, pod: Pod) -> MemberStorage:
        self.inspections.append(pod.name)
        return replace(self.storage.get(pod.name, MemberStorage(0.0)), at=self.clock.now())

    async def try_paths(self, ensemble: Ensemble, pod: Pod, paths: Sequence[PeerPath]) -> PathResults:
        self.tried += [(self.clock.now(), path) for path in paths]
        results = {path: self.world.try_path(path) for path in paths}
        if any(result.reason == "timed out" for result in results.values()):
            await self.clock.sleep(6.0)
        return results

    async def read_sessions(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberSessions:
        await self.clock.sleep(0.01)
        return MemberSessions()


class FakeQuorumBoundMemberClient(FakeMemberClient):
    """A client whose configuration read times out without a quorum, because no real session can be opened then."""

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        if self.world.has_quorum():
            return await super().read_config(ensemble, pods)
        at = self.clock.now()
        await self.clock.sleep(5.0)
        return NoResponse("no configuration in 5 s", at)


@dataclass
class Harness:
    """A simulated world with its fake clients and a maintenance service."""

    world: SimWorld
    state_dir: Path
    read_only: bool = False

    def __post_init__(self) -> None:
        self.clock = VirtualClock(self.world)
        self.cluster = FakeKubeClient(self.world, self.clock)
        self.members = FakeMemberClient(self.world, self.clock)
        self.launcher = FakeLauncher(self.clock)
        self.service = self.create_service(self.state_dir, self.launcher)

    def create_service(self, state_dir: Path, launcher: FakeLauncher | None, holder: str = "ann@laptop", **options):
        return MaintenanceService(
            self.cluster,
            self.members,
            self.clock,
            self.build_view,
            state_folder=state_dir,
            holder=holder,
            read_only=self.read_only,
            launcher=launcher,
            **options,
        )

    def build_view(self) -> ClusterView:
        world = self.world
        pods = tuple(world.to_api_pod(p) for p in world.list_members())
        reports = {p.uid: world.get_report(p) for p in world.list_members()}
        members = assemble_members(pods, reports, world.get_config())
        quorum = evaluate_quorum(members, world.get_config(), world.now)
        ensemble_view = EnsembleView(world.get_ensemble(), members, quorum, (world.get_budget(),), world.get_config())
        return ClusterView(1, world.now, world.timestamp, {}, (ensemble_view,), (), pods, ())

    async def run_until_complete[T](self, awaitable: Awaitable[T], timeout: float = 600.0) -> T:
        """Advance virtual time until the awaitable completes, and return its result."""
        task = asyncio.ensure_future(awaitable)
        await self.clock.advance_until(task.done, timeout)
        return task.result()


def make_harness(state_dir: Path, seed: int = 1, *, read_only: bool = False, **world) -> Harness:
    return Harness(SimWorld(random.Random(seed), **world), state_dir, read_only)
