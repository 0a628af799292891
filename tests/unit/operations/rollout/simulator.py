"""A StatefulSet with its controller in virtual time: pods that take a while, and servers that answer for them."""

from __future__ import annotations

import copy
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from msgspec.structs import replace

from tests.unit.core.builders import config, pod, statefulset
from zktui.core.interfaces import (
    ApiResource,
    DynamicClient,
    EvictionReceipt,
    KubeClient,
    MemberClient,
    NoResponse,
    Rejection,
    Reply,
    Success,
)
from zktui.core.kube.objects import Lease, Node, Pod, PodKey, PodSpec, StatefulSet
from zktui.core.kube.unstructured import Document
from zktui.core.zookeeper.types import (
    DataDirs,
    Ensemble,
    EnsembleConfig,
    MemberDetail,
    MemberReport,
    ServerMode,
    Zxid,
    parse_ordinal,
)
from zktui.operations.rollout.snapshot import RolloutClients

OLD, NEW = "zk-old", "zk-new"
GONE, READY = 2.0, 5.0
"""Seconds after which a deleted pod is another one, and after which that one serves."""


@dataclass
class Server:
    uid: str
    revision: str
    since: float = -1000.0
    dying_at: float | None = None
    broken: bool = False
    standalone: bool = False


@dataclass
class World:
    """`strategy` and `partition` are the StatefulSet's; `patches` what it was sent, in order."""

    strategy: str = "RollingUpdate"
    partition: int | None = 0
    """None: its strategy has no `rollingUpdate`."""
    leader: str = "zk-2"
    epoch: int = 1
    time: float = 1000.0
    generation: int = 1
    newest: str = OLD
    annotations: dict[str, str] = field(default_factory=dict[str, str])
    beside: dict[str, int] = field(default_factory=dict[str, int])
    """What else the strategy's `rollingUpdate` has."""
    patches: list[Any] = field(default_factory=list[Any])
    evicted: list[str] = field(default_factory=list[str])
    born: list[str] = field(default_factory=list[str])
    """Members in the order in which they were made anew."""
    hooks: list[Callable[[World], object]] = field(default_factory=list[Callable[["World"], object]])
    """Called at each tick."""
    lease: Lease | None = None
    renews: str = ""
    """Who writes the lease anew before each look at it."""
    on_lease: Rejection | None = None
    """What becomes of every write of the lease."""
    versions: int = 0
    on_evict: list[Rejection] = field(default_factory=list[Rejection])
    on_patch: list[Rejection | NoResponse] = field(default_factory=list["Rejection | NoResponse"])
    carried_out: bool = True
    """Whether a patch whose answer is lost was carried out."""
    comes_back: bool = True
    acts: bool = True
    """Whether the controller is there to replace anybody."""
    min_ready: int = 0
    nodes: tuple[Node, ...] = ()
    replicas: int = 3
    management: str = "Parallel"
    fails_on: tuple[str, str] = ("", "")
    """A member, and the revision on which it does not start."""
    spec: PodSpec = field(default_factory=PodSpec)
    synced_followers: int | None = None
    """What the leader's `mntr` reports."""
    counter: int = 5
    """The low half of every server's zxid."""

    def __post_init__(self) -> None:
        self.servers = {f"zk-{n}": Server(f"uid-{n}", OLD) for n in range(self.replicas)}

    # -- time and controller

    def now(self) -> float:
        return self.time

    def timestamp(self) -> float:
        return 1_700_000_000.0 + self.time

    async def sleep(self, seconds: float) -> None:
        self.time += seconds
        for hook in self.hooks:
            hook(self)
        self._reconcile()

    def _reconcile(self) -> None:
        for name, server in self.servers.items():
            if server.dying_at is not None and self.time >= server.dying_at + GONE:
                held = self.strategy == "RollingUpdate" and parse_ordinal(name) < (self.partition or 0)
                revision = OLD if held else self.newest
                broken = not self.comes_back or (name, revision) == self.fails_on
                self.servers[name] = Server(f"{server.uid}'", revision, self.time, broken=broken)
                self.born.append(name)
                if name == self.leader and self.replicas > 1:
                    self.leader = next(n for n in self.servers if n != name and self.serves(n))
                    self.epoch += 1
        whole = all(self.serves(name) and self.available(name) for name in self.servers)
        if self.strategy == "RollingUpdate" and self.acts and whole:
            for number in reversed(range(self.replicas)):
                server = self.servers[f"zk-{number}"]
                if server.revision != self.newest and number >= (self.partition or 0):
                    server.dying_at = self.time
                    break

    def serves(self, name: str) -> bool:
        server = self.servers[name]
        return not server.broken and server.dying_at is None and self.time - server.since >= READY

    def put_lease(self, lease: Lease) -> Lease:
        self.versions += 1
        self.lease = replace(lease, uid="lease", resource_version=f"v{self.versions}")
        return self.lease

    def available(self, name: str) -> bool:
        return self.time - self.servers[name].since >= READY + self.min_ready

    # -- what the API server tells

    def sts(self) -> StatefulSet:
        updated = sum(s.revision == self.newest for s in self.servers.values())
        return statefulset(
            generation=self.generation,
            observed_generation=self.generation,
            update_revision=self.newest,
            current_revision=OLD,
            updated_replicas=updated,
            replicas=self.replicas,
            ready_replicas=self.replicas,
            pod_management=self.management,
            available_replicas=sum(self.serves(name) and self.available(name) for name in self.servers),
            min_ready_seconds=self.min_ready,
            update_strategy=self.strategy,
            partition=self.partition or 0,
        )

    def pods(self) -> tuple[Pod, ...]:
        made: list[Pod] = []
        for name, server in self.servers.items():
            labels = {"app": "zk", "controller-revision-hash": server.revision}
            dying = None if server.dying_at is None else self.timestamp()
            ready, since = self.serves(name), self.timestamp() - self.time + server.since + READY
            made.append(
                pod(
                    name,
                    server.uid,
                    labels=labels,
                    ready=ready,
                    ready_since=since,
                    deleting_since=dying,
                    spec=self.spec,
                )
            )
        return tuple(made)

    def document(self) -> Document:
        has = self.strategy == "RollingUpdate" and self.partition is not None
        rolling = {"rollingUpdate": {"partition": self.partition, **self.beside}} if has else {}
        spec = {"replicas": self.replicas, "updateStrategy": {"type": self.strategy, **rolling}}
        metadata = {"name": "zk", "uid": "sts-zk", "generation": self.generation, "annotations": {**self.annotations}}
        return {"metadata": metadata, "spec": spec}

    def change(self, patch: Any) -> None:
        self.patches.append(copy.deepcopy(patch))
        for key, value in patch.get("metadata", {}).get("annotations", {}).items():
            if value is None:
                self.annotations.pop(key, None)
            else:
                self.annotations[key] = value
        spec = patch.get("spec", {})
        if "updateStrategy" in spec:
            rolling = spec["updateStrategy"]["rollingUpdate"]
            if rolling is None:
                self.partition, self.beside = None, {}
            else:  # as the server fills in what is not there
                self.partition = rolling["partition"] or 0
                self.beside.setdefault("maxUnavailable", 1)
        if "template" in spec:
            self.newest = spec["template"].get("revision", NEW)
            self.generation += 1

    @property
    def partitions(self) -> list[int | None]:
        """What the partition was set to, in order; None: `rollingUpdate` was taken away."""
        found = [p["spec"]["updateStrategy"]["rollingUpdate"] for p in self.patches if "spec" in p]
        return cast("list[int | None]", [rolling["partition"] if rolling else None for rolling in found])

    def ensemble(self) -> Ensemble:
        return Ensemble(self.sts(), "zookeeper")

    def ports(self) -> RolloutClients:
        cluster, members = cast(KubeClient, _Cluster(self)), cast(MemberClient, _Members(self))
        return RolloutClients(cluster, members, cast(DynamicClient, _Objects(self)), self, "ann@laptop/1")


@dataclass
class _Cluster:
    world: World

    async def list_statefulsets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[StatefulSet, ...]]:
        return Success((self.world.sts(),), self.world.time)

    async def list_nodes(self) -> Reply[tuple[Node, ...]]:
        return Success(self.world.nodes, self.world.time)

    async def _list_nothing(self, namespace: str = "", *, allow_cached: bool = False) -> Reply[tuple[()]]:
        return Success((), self.world.time)

    list_budgets = list_claims = list_volumes = _list_nothing

    async def get_statefulset(self, namespace: str, name: str) -> Reply[StatefulSet]:
        return Success(self.world.sts(), self.world.time)

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        return Success(self.world.pods(), self.world.time)

    async def get_lease(self, namespace: str, name: str) -> Reply[Lease]:
        if self.world.lease is None:
            return Rejection(404, "NotFound", "not found", self.world.time)
        if self.world.lease.holder == self.world.renews:
            self.world.put_lease(self.world.lease)
        return Success(self.world.lease, self.world.time)

    async def create_lease(self, lease: Lease) -> Reply[Lease]:
        return await self.update_lease(lease)

    async def update_lease(self, lease: Lease) -> Reply[Lease]:
        if self.world.on_lease is not None:
            return self.world.on_lease
        held = self.world.lease
        if held is not None and held.resource_version != lease.resource_version:
            return Rejection(409, "Conflict", "the object has been modified", self.world.time)
        return Success(self.world.put_lease(lease), self.world.time)

    async def evict(self, key: PodKey, grace: int | None = None) -> Reply[EvictionReceipt]:
        if self.world.on_evict:
            return self.world.on_evict.pop(0)
        assert self.world.servers[key.name].uid == key.uid, "an eviction names the very pod"
        self.world.evicted.append(key.name)
        self.world.servers[key.name].dying_at = self.world.time
        return Success(EvictionReceipt(), self.world.time)


@dataclass
class _Members:
    world: World

    async def poll(self, ensemble: Ensemble, one: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        world = self.world
        if not world.serves(one.name):
            return MemberReport(one.key, world.time, ServerMode.UNREACHABLE, error="refused")
        mode = ServerMode.LEADER if one.name == world.leader else ServerMode.FOLLOWER
        if world.servers[one.name].standalone or world.replicas == 1:
            mode = ServerMode.STANDALONE
        mntr = MemberDetail(synced_followers=world.synced_followers)
        return MemberReport(one.key, world.time, mode, Zxid(world.epoch << 32 | world.counter), detail=mntr)

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        if self.world.replicas == 1:
            return NoResponse("a standalone server has no membership", self.world.time)
        return Success(config(self.world.replicas), self.world.time)

    async def read_data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        return DataDirs()

    async def synced_read(self, ensemble: Ensemble, one: Pod, timeout: float = 5.0) -> Reply[bool]:
        return Success(self.world.serves(one.name), self.world.time)


@dataclass
class _Objects:
    world: World

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Document]:
        return Success(self.world.document(), self.world.time)

    async def patch(
        self, resource: ApiResource, namespace: str, name: str, patch: Document | Sequence[Document]
    ) -> Reply[Document]:
        if self.world.on_patch:
            lost = self.world.on_patch.pop(0)
            if isinstance(lost, NoResponse) and self.world.carried_out:
                self.world.change(patch)
            return lost
        self.world.change(patch)
        return Success(self.world.document(), self.world.time)

    async def list(
        self, resource: ApiResource, namespace: str = "", selector: str = "", *, fields: str = ""
    ) -> Reply[tuple[Document, ...]]:
        """Its revisions: the older one is that of NEW."""
        return Success(tuple(_revision(*each) for each in ((1, NEW, "3.8"), (2, OLD, "3.9"))), self.world.time)


def _revision(number: int, name: str, version: str) -> Document:
    template = {"spec": {"containers": [{"name": "zookeeper", "image": f"zookeeper:{version}"}]}}
    metadata = {"name": name, "ownerReferences": [{"uid": "sts-zk"}]}
    return {"metadata": metadata, "revision": number, "data": {"spec": {"template": template}}}
