"""Fakes that extend the maintenance tests' simulated ensemble with the clients that drills need, in virtual time."""

import asyncio
import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.maintenance.sim.fakes import FakeKubeClient, FakeMemberClient, VirtualClock
from zktui.core.interfaces import ClusterContext, ExecResult, NoResponse, Rejection, Reply, Success
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.objects import Lease, OwnerReference, Pod, PodKey, StatefulSet
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.processes import PROCESSES_COMMAND
from zktui.core.zookeeper.types import Ensemble, Zxid
from zktui.core.zookeeper.write_check import SyncedZnode, WriteCheckResult
from zktui.operations.drills.model import DrillClients
from zktui.operations.drills.service import DrillService
from zktui.safety.journal.event import JournalEvent
from zktui.safety.model.options import StopOptions

PS_OUTPUT = (
    "UID          PID    PPID  C STIME TTY          TIME CMD\n"
    "zookeep+       1       0  1 20:00 ?        00:00:09 java "
    "org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg\n"
)
CLUSTER_CONTEXT = ClusterContext(
    "prod", "prod", "https://prod:6443", "ann", "default", str(Path.home() / ".kube" / "config")
)
ORIGINAL_UID = "sts-zk"


@dataclass
class FakeDrillCluster(FakeKubeClient):
    """A fake cluster whose StatefulSet can be deleted. `statefulset_uid` is "" while there is no StatefulSet."""

    statefulset_uid: str = ORIGINAL_UID
    renewing_holder: str = ""
    """The holder that renews the Lease before each read of it."""

    def _with_owner(self, pod: Pod) -> Pod:
        owner = OwnerReference("StatefulSet", "zk", self.statefulset_uid) if self.statefulset_uid else None
        return replace(pod, owner=owner)

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        reply = await super().list_pods(namespace, selector)
        return replace(reply, value=tuple(map(self._with_owner, reply.value))) if isinstance(reply, Success) else reply

    async def get_lease(self, namespace: str, name: str) -> Reply[Lease]:
        current = self.world.leases.get(namespace)
        if current is not None and current.holder == self.renewing_holder:
            self.world.put_lease(current, create=False)
        return await super().get_lease(namespace, name)

    async def get_statefulset(self, namespace: str, name: str) -> Reply[StatefulSet]:
        if not self.statefulset_uid:
            return Rejection(404, "NotFound", "not found", self.clock.now())
        reply = await super().get_statefulset(namespace, name)
        return (
            replace(reply, value=replace(reply.value, uid=self.statefulset_uid))
            if isinstance(reply, Success)
            else reply
        )

    async def list_statefulsets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[StatefulSet, ...]]:
        reply = await self.get_statefulset(namespace, "zk")
        return Success((reply.value,), reply.at) if isinstance(reply, Success) else Success((), reply.at)


@dataclass
class FakeDynamicClient:
    cluster: FakeDrillCluster
    restarts: dict[str, int] = field(default_factory=dict[str, int])
    """The restart counts, by pod UID."""
    spec: dict[str, Any] = field(default_factory=lambda: {"replicas": 3})
    metadata: dict[str, Any] = field(default_factory=dict[str, Any])
    changes: list[str] = field(default_factory=list[str])
    bodies: list[Unstructured] = field(default_factory=list[Unstructured])
    on_delete: Callable[[], Reply[Unstructured] | None] = lambda: None
    on_create: Callable[[], Reply[Unstructured] | None] = lambda: None

    def make_document(self) -> dict[str, Any]:
        server_fields = {
            "name": "zk",
            "namespace": "default",
            "uid": self.cluster.statefulset_uid,
            "resourceVersion": "7",
        }
        return {"metadata": {**server_fields, **self.metadata}, "spec": self.spec, "status": {"replicas": 3}}

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Unstructured]:
        at = self.cluster.clock.now()
        await self.cluster.clock.sleep(0.02)
        if resource.plural == "pods":
            return Success(self._make_pod_document(name), at)
        if not self.cluster.statefulset_uid:
            return Rejection(404, "NotFound", "not found", at)
        return Success(self.make_document(), at)

    def _make_pod_document(self, name: str) -> dict[str, Any]:
        world = self.cluster.world
        pod = world.find_pod(name)
        assert pod is not None
        restart_count = self.restarts.get(pod.uid, 0)
        terminated: dict[str, Any] = {"terminated": {"exitCode": 143, "reason": "Error"}}
        running = world.now >= pod.unready_until
        state: dict[str, Any] = {"running": {}} if running else terminated
        status: dict[str, Any] = {
            "name": "zk",
            "restartCount": restart_count if running else max(0, restart_count - 1),
            "state": state,
        }
        status |= {"containerID": f"c-{restart_count}", "lastState": terminated if restart_count else {}}
        ready = {"type": "Ready", "status": str(world.is_ready(pod))}
        return {"metadata": {"uid": pod.uid}, "status": {"containerStatuses": [status], "conditions": [ready]}}

    async def list(
        self, resource: ApiResource, namespace: str = "", selector: str = ""
    ) -> Reply[tuple[Unstructured, ...]]:
        raise AssertionError("unexpected list request")

    async def apply(
        self, resource: ApiResource, document: Unstructured, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Unstructured]:
        self.changes.append("apply")
        return await self._create_statefulset(document)

    async def patch(
        self, resource: ApiResource, namespace: str, name: str, patch: Unstructured | Sequence[Unstructured]
    ) -> Reply[Unstructured]:
        raise AssertionError("unexpected patch request")

    async def create(self, resource: ApiResource, document: Unstructured, *, dry_run=False) -> Reply[Unstructured]:
        if dry_run:
            return Rejection(409, "AlreadyExists", "exists", self.cluster.clock.now())
        self.changes.append("create")
        return await self._create_statefulset(document)

    async def _create_statefulset(self, document: Unstructured) -> Reply[Unstructured]:
        at = self.cluster.clock.now()
        await self.cluster.clock.sleep(0.02)
        self.bodies.append(document)
        if (reply := self.on_create()) is not None:
            return reply
        if self.cluster.statefulset_uid:
            return Rejection(409, "AlreadyExists", "exists", at)
        self.cluster.statefulset_uid = f"sts-{len(self.changes)}"
        return Success(self.make_document(), at)

    async def delete(
        self, resource: ApiResource, namespace: str, name: str, *, uid: str, orphan: bool = False
    ) -> Reply[Unstructured]:
        at = self.cluster.clock.now()
        self.changes.append(f"delete{' orphan' if orphan else ''}")
        await self.cluster.clock.sleep(0.02)
        if (reply := self.on_delete()) is not None:
            return reply
        if uid != self.cluster.statefulset_uid:
            return Rejection(409, "Conflict", "another uid", at)
        self.cluster.statefulset_uid = ""
        for pod in () if orphan else self.cluster.world.list_members():
            self.cluster.world.delete_pod(pod)
        return Success({}, at)


@dataclass
class FakeExecutor:
    objects: FakeDynamicClient
    downtime: float = 8.0
    """The seconds until a killed server is serving again. Infinity means that it never rejoins."""
    ps_output: str = PS_OUTPUT
    kill_delay: float = 0.0
    """The seconds from the server's exit until the kill command returns."""
    commands: list[tuple[str, ...]] = field(default_factory=list[tuple[str, ...]])
    containers: set[str] = field(default_factory=set[str])
    """The names of the containers in which commands were run."""
    on_kill: Callable[[], Reply[ExecResult] | None] = lambda: None

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        clock = self.objects.cluster.clock
        at = clock.now()
        self.commands.append((pod.name, *command))
        self.containers.add(container)
        await clock.sleep(0.05)
        if command == PROCESSES_COMMAND:
            return Success(ExecResult(self.ps_output), at)
        if command[0] != "kill":
            return Success(ExecResult("", f"{command[0]}: not found", 127), at)
        if (reply := self.on_kill()) is not None:
            return reply
        target = self.objects.cluster.world.pods[pod.uid]
        self.objects.cluster.world.crash(target, self.downtime)
        self.objects.restarts[pod.uid] = self.objects.restarts.get(pod.uid, 0) + 1
        await clock.sleep(self.kill_delay)
        return NoResponse("the connection to the container was cut", at)


@dataclass
class FakeWriteChecker:
    """A fake that stores written znodes, each with its zxid, in `znodes`.

    Reads fail on the members in `members_without_data`.
    """

    clock: VirtualClock
    znodes: dict[str, SyncedZnode] = field(default_factory=dict[str, SyncedZnode])
    members_without_data: frozenset[str] = frozenset()
    create_error: str = ""

    async def run_check(self, ensemble: Ensemble, pods: Sequence[Pod], timeout: float = 10.0) -> WriteCheckResult:
        raise AssertionError("unexpected write check")

    async def create(
        self, ensemble: Ensemble, pod: Pod, path: str, data: bytes, timeout: float = 10.0
    ) -> Reply[SyncedZnode]:
        await self.clock.sleep(0.02)
        if self.create_error:
            return Rejection(403, "", self.create_error, self.clock.now())
        self.znodes[path] = SyncedZnode(data, Zxid(0x100000007))
        return Success(self.znodes[path], self.clock.now())

    async def read(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[SyncedZnode]:
        await self.clock.sleep(0.02)
        if path not in self.znodes or pod.name in self.members_without_data:
            return Rejection(404, "", "it is gone", self.clock.now())
        return Success(self.znodes[path], self.clock.now())

    async def delete(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[bool]:
        await self.clock.sleep(0.02)
        return Success(self.znodes.pop(path, None) is not None, self.clock.now())


class DrillHarness:
    """A simulated ensemble with one leader, its fake clients and a `DrillService`."""

    def __init__(self, state_dir: Path, *, read_only: bool = False, seed: int = 1, replicas: int = 3) -> None:
        self.world = SimWorld(random.Random(seed), ordered=False, local_volumes=True, replicas=replicas)
        self.state_dir = state_dir
        self.clock = VirtualClock(self.world)
        self.cluster = FakeDrillCluster(self.world, self.clock)
        self.members = FakeMemberClient(self.world, self.clock)
        self.objects = FakeDynamicClient(self.cluster)
        self.executor = FakeExecutor(self.objects)
        self.write_checker = FakeWriteChecker(self.clock)
        self.clients = DrillClients(
            self.cluster, self.members, self.objects, self.executor, self.write_checker, self.clock
        )
        self.drills = DrillService(
            self.clients, state_dir=state_dir, holder="ann@laptop/1", context=CLUSTER_CONTEXT, read_only=read_only
        )
        self.events: list[JournalEvent] = []

    @property
    def leader(self) -> str:
        return self.world.pods[self.world.leader].name

    @property
    def follower(self) -> str:
        return next(p.name for p in self.world.list_members() if p.uid != self.world.leader)

    @property
    def event_kinds(self) -> list[str]:
        return [event.kind for event in self.events]

    async def wait_for(self, awaitable: Any, timeout: float = 900.0) -> Any:
        """Advance virtual time until the awaitable completes, and return its result."""
        task = asyncio.ensure_future(awaitable)
        await self.clock.advance_until(task.done, timeout)
        return task.result()


async def run_process_drill(harness: DrillHarness, member: str, *acknowledged: str) -> Any:
    options = StopOptions().acknowledge(acknowledged)
    review = await harness.wait_for(harness.drills.review_process(harness.world.get_ensemble(), member, options))
    return await harness.wait_for(harness.drills.run_process_drill(review, member, harness.events.append))
