"""A simulated StatefulSet in virtual time, with its controller, pods that take time to restart, and their servers."""

import copy
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from msgspec import convert
from msgspec.structs import replace

from tests.unit.core.builders import make_budget, make_config, make_pod, make_statefulset
from tests.unit.maintenance.sim.fakes import wait_until_idle
from zktui.clients.kube.codec.pod import decode_template
from zktui.clients.kube.codec.structs import PodTemplateSpec
from zktui.core.interfaces import (
    DynamicClient,
    EvictionReceipt,
    KubeClient,
    MemberClient,
    NoResponse,
    Rejection,
    Reply,
    Success,
)
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.objects import DisruptionBudget, Lease, Node, Pod, PodKey, PodSpec, PodTemplate, StatefulSet
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.types import (
    DataDirs,
    Ensemble,
    EnsembleConfig,
    MemberDetail,
    MemberReport,
    MemberSessions,
    MemberStorage,
    ServerMode,
    VoterView,
    Zxid,
    parse_ordinal,
)
from zktui.operations.rollout.snapshot import RolloutClients

OLD_REVISION, NEW_REVISION = "zk-old", "zk-new"
REPLACE_DELAY, READY_DELAY = 2.0, 5.0
"""The seconds until a deleted pod is replaced, and from then until its replacement is serving."""


def make_node(name: str, **changes: Any) -> Node:
    labels = {"kubernetes.io/hostname": name}
    node = Node(name, f"uid-{name}", ready=True, labels=labels, cpu=4000, memory=8 << 30, pod_limit=110)
    return replace(node, **changes)


@dataclass
class FakeServer:
    uid: str
    revision: str
    created_at: float = -1000.0
    deleted_at: float | None = None
    broken: bool = False
    standalone: bool = False


@dataclass
class RolloutSimulator:
    """The simulated cluster, which is also the clock.

    `strategy` and `partition` belong to the StatefulSet. `patches` lists the patches that it received, in order.
    """

    strategy: str = "RollingUpdate"
    partition: int | None = 0
    """The partition, or None if the strategy has no `rollingUpdate`."""
    leader: str = "zk-2"
    epoch: int = 1
    time: float = 1000.0
    generation: int = 1
    update_revision: str = OLD_REVISION
    annotations: dict[str, str] = field(default_factory=dict[str, str])
    rolling_update_fields: dict[str, int] = field(default_factory=dict[str, int])
    """The fields of the strategy's `rollingUpdate` other than `partition`."""
    patches: list[Any] = field(default_factory=list[Any])
    evicted: list[str] = field(default_factory=list[str])
    recreated: list[str] = field(default_factory=list[str])
    """The names of the members, in the order in which they were recreated."""
    hooks: list[Callable[[RolloutSimulator], object]] = field(
        default_factory=list[Callable[["RolloutSimulator"], object]]
    )
    """Callbacks that run on each tick."""
    storage: dict[str, MemberStorage] = field(default_factory=dict)
    """What an inspection finds, by pod name."""
    missing: set[str] = field(default_factory=set)
    """The names of the ConfigMaps and Secrets that do not exist."""
    publishes_unready_addresses: bool = True
    znodes: dict[str, int] = field(default_factory=dict)
    """The znode count that each member reports, by pod name."""
    expired: dict[str, int] = field(default_factory=dict)
    """The sessions that each server has expired, by pod UID."""
    lease: Lease | None = None
    renewing_holder: str = ""
    """The holder that renews the Lease before each read of it."""
    lease_rejection: Rejection | None = None
    """If set, the reply to every write of the Lease."""
    lease_version: int = 0
    eviction_rejections: list[Rejection] = field(default_factory=list[Rejection])
    patch_failures: list[Rejection | NoResponse] = field(default_factory=list["Rejection | NoResponse"])
    applies_lost_patch: bool = True
    """Whether a patch is applied even though its reply is lost."""
    replacements_start: bool = True
    controller_running: bool = True
    """Whether the controller replaces outdated pods."""
    min_ready_seconds: int = 0
    nodes: dict[str, Node] = field(default_factory=dict)
    """The nodes by name. `zk-N` runs on `node-N`, which is added unless it is given."""
    max_unavailable: int | None = 1
    """The limit of the members' PDB, or None if they have none."""
    forbidden: set[str] = field(default_factory=set)
    """The resources for which the user has no permission."""
    replicas: int = 3
    pod_management: str = "Parallel"
    fails_on: tuple[str, str] = ("", "")
    """A member, and the revision on which it fails to start."""
    spec: PodSpec = field(default_factory=PodSpec)
    synced_followers: int | None = None
    """The value that the leader's `mntr` reports."""
    zxid_counter: int = 5
    """The low 32 bits of every server's zxid."""
    metadata: dict[str, Any] = field(default_factory=dict)
    """Further metadata of the StatefulSet, such as its owner."""
    template: dict[str, Any] = field(default_factory=dict)
    list_sizes: dict[str, int] = field(default_factory=dict)
    """The number of voters that the members of each revision list, if it is not `replicas`."""
    second_leader: str = ""

    def __post_init__(self) -> None:
        self.servers = {f"zk-{n}": FakeServer(f"uid-{n}", OLD_REVISION) for n in range(self.replicas)}
        self.nodes = {f"node-{n}": make_node(f"node-{n}") for n in range(self.replicas)} | self.nodes

    def change_node(self, name: str, **changes: Any) -> None:
        self.nodes[name] = replace(self.nodes[name], **changes)

    # Clock and controller

    def now(self) -> float:
        return self.time

    def timestamp(self) -> float:
        return 1_700_000_000.0 + self.time

    async def sleep(self, seconds: float) -> None:
        await wait_until_idle()  # Concurrent requests take no time, so they end first.
        self.time += seconds
        for hook in self.hooks:
            hook(self)
        self._reconcile()

    def _reconcile(self) -> None:
        for name, server in self.servers.items():
            if server.deleted_at is not None and self.time >= server.deleted_at + REPLACE_DELAY:
                below_partition = self.strategy == "RollingUpdate" and parse_ordinal(name) < (self.partition or 0)
                revision = OLD_REVISION if below_partition else self.update_revision
                broken = not self.replacements_start or (name, revision) == self.fails_on
                self.servers[name] = FakeServer(f"{server.uid}'", revision, self.time, broken=broken)
                self.recreated.append(name)
                if name == self.leader and self.replicas > 1:
                    self.leader = next(n for n in self.servers if n != name and self.is_serving(n))
                    self.epoch += 1
        all_available = all(self.is_serving(name) and self.is_available(name) for name in self.servers)
        if self.strategy == "RollingUpdate" and self.controller_running and all_available:
            for ordinal in reversed(range(self.replicas)):
                server = self.servers[f"zk-{ordinal}"]
                if server.revision != self.update_revision and ordinal >= (self.partition or 0):
                    server.deleted_at = self.time
                    break

    def is_serving(self, name: str) -> bool:
        server = self.servers[name]
        return not server.broken and server.deleted_at is None and self.time - server.created_at >= READY_DELAY

    def put_lease(self, lease: Lease) -> Lease:
        self.lease_version += 1
        self.lease = replace(lease, uid="lease", resource_version=f"v{self.lease_version}")
        return self.lease

    def is_available(self, name: str) -> bool:
        return self.time - self.servers[name].created_at >= READY_DELAY + self.min_ready_seconds

    # API objects

    def make_statefulset(self) -> StatefulSet:
        updated = sum(s.revision == self.update_revision for s in self.servers.values())
        return make_statefulset(
            generation=self.generation,
            observed_generation=self.generation,
            update_revision=self.update_revision,
            current_revision=OLD_REVISION,
            updated_replicas=updated,
            replicas=self.replicas,
            pod_management=self.pod_management,
            available_replicas=sum(self.is_serving(name) and self.is_available(name) for name in self.servers),
            min_ready_seconds=self.min_ready_seconds,
            update_strategy=self.strategy,
            partition=self.partition or 0,
            template=replace(make_statefulset().template, required_objects=self.spec.required_objects),
        )

    def make_pods(self) -> tuple[Pod, ...]:
        pods: list[Pod] = []
        for name, server in self.servers.items():
            labels = {"app": "zk", "controller-revision-hash": server.revision}
            deleting_since = None if server.deleted_at is None else self.timestamp()
            ready, ready_since = self.is_serving(name), self.timestamp() - self.time + server.created_at + READY_DELAY
            pods.append(
                make_pod(
                    name,
                    server.uid,
                    node=f"node-{parse_ordinal(name)}",
                    labels=labels,
                    ready=ready,
                    ready_since=ready_since,
                    deleting_since=deleting_since,
                    spec=self.spec,
                )
            )
        return tuple(pods)

    def make_budgets(self) -> tuple[DisruptionBudget, ...]:
        if self.max_unavailable is None:
            return ()
        healthy = sum(pod.ready for pod in self.make_pods())
        desired = self.replicas - self.max_unavailable
        budget = make_budget(
            max_unavailable=str(self.max_unavailable),
            disruptions_allowed=max(0, healthy - desired),
            current_healthy=healthy,
            desired_healthy=desired,
            expected_pods=self.replicas,
        )
        return (budget,)

    def refuse_pod(self, pod: Unstructured) -> str:
        """Return why admission refuses the pod. A test replaces this."""
        return ""

    def make_document(self) -> Unstructured:
        has_rolling_update = self.strategy == "RollingUpdate" and self.partition is not None
        rolling = (
            {"rollingUpdate": {"partition": self.partition, **self.rolling_update_fields}} if has_rolling_update else {}
        )
        spec = {"replicas": self.replicas, "updateStrategy": {"type": self.strategy, **rolling}}
        metadata = {"name": "zk", "uid": "sts-zk", "generation": self.generation, "annotations": {**self.annotations}}
        template = {"template": self.template} if self.template else {}
        status = {"currentRevision": OLD_REVISION, "updateRevision": self.update_revision}
        return {"metadata": metadata | self.metadata, "spec": spec | template, "status": status}

    def apply_patch(self, patch: Any) -> None:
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
                self.partition, self.rolling_update_fields = None, {}
            else:  # The API server fills in the defaults.
                self.partition = rolling["partition"] or 0
                self.rolling_update_fields.setdefault("maxUnavailable", 1)
        if "template" in spec:
            self.update_revision = spec["template"].get("revision", NEW_REVISION)
            self.template = spec["template"]
            self.generation += 1

    @property
    def partitions(self) -> list[int | None]:
        """The values that the partition was set to, in order. None means that `rollingUpdate` was removed."""
        rolling_updates = [p["spec"]["updateStrategy"]["rollingUpdate"] for p in self.patches if "spec" in p]
        return cast("list[int | None]", [rolling["partition"] if rolling else None for rolling in rolling_updates])

    def make_ensemble(self) -> Ensemble:
        return Ensemble(self.make_statefulset(), "zookeeper")

    def make_clients(self) -> RolloutClients:
        cluster, members = cast(KubeClient, _FakeKubeClient(self)), cast(MemberClient, _FakeMemberClient(self))
        return RolloutClients(cluster, members, cast(DynamicClient, _FakeDynamicClient(self)), self, "ann@laptop/1")


@dataclass
class _FakeKubeClient:
    sim: RolloutSimulator

    async def list_statefulsets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[StatefulSet, ...]]:
        return Success((self.sim.make_statefulset(),), self.sim.time)

    async def list_nodes(self) -> Reply[tuple[Node, ...]]:
        return self._answer("nodes", tuple(self.sim.nodes.values()))

    async def get_node(self, name: str) -> Reply[Node]:
        return self._answer("nodes", self.sim.nodes[name])

    async def list_pods_on_node(self, node: str, *, allow_cached: bool = False) -> Reply[tuple[Pod, ...]]:
        return Success(tuple(pod for pod in self.sim.make_pods() if pod.node == node), self.sim.time)

    async def list_budgets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[DisruptionBudget, ...]]:
        return self._answer("poddisruptionbudgets", self.sim.make_budgets())

    def _answer[T](self, resource: str, value: T) -> Reply[T]:
        if resource in self.sim.forbidden:
            return Rejection(403, "Forbidden", f"{resource} is forbidden", self.sim.time)
        return Success(value, self.sim.time)

    async def _list_nothing(self, namespace: str = "", *, allow_cached: bool = False) -> Reply[tuple[()]]:
        return Success((), self.sim.time)

    list_claims = list_volumes = _list_nothing

    async def check_access(self, verb: str, resource: str, *_: str, name: str = "") -> Reply[bool]:
        return Success(resource not in self.sim.forbidden, self.sim.time)

    async def get_revision_template(self, namespace: str, name: str) -> Reply[PodTemplate]:
        statefulset = self.sim.make_statefulset()
        return Success(PodTemplate(statefulset.template_labels, statefulset.template), self.sim.time)

    async def object_exists(self, namespace: str, kind: str, api_version: str, name: str) -> Reply[bool]:
        return Success(name not in self.sim.missing, self.sim.time)

    def decode_template(self, template: Unstructured) -> PodTemplate:
        return decode_template(convert(template, PodTemplateSpec))

    async def get_service(self, namespace: str, name: str) -> Reply[Unstructured]:
        return Success({"spec": {"publishNotReadyAddresses": self.sim.publishes_unready_addresses}}, self.sim.time)

    async def get_config_map(self, namespace: str, name: str) -> Reply[Unstructured]:
        return Success({}, self.sim.time)

    async def get_statefulset(self, namespace: str, name: str) -> Reply[StatefulSet]:
        return Success(self.sim.make_statefulset(), self.sim.time)

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        return Success(self.sim.make_pods(), self.sim.time)

    async def get_lease(self, namespace: str, name: str) -> Reply[Lease]:
        if self.sim.lease is None:
            return Rejection(404, "NotFound", "not found", self.sim.time)
        if self.sim.lease.holder == self.sim.renewing_holder:
            self.sim.put_lease(self.sim.lease)
        return Success(self.sim.lease, self.sim.time)

    async def create_lease(self, lease: Lease) -> Reply[Lease]:
        return await self.update_lease(lease)

    async def update_lease(self, lease: Lease) -> Reply[Lease]:
        if self.sim.lease_rejection is not None:
            return self.sim.lease_rejection
        current = self.sim.lease
        if current is not None and current.resource_version != lease.resource_version:
            return Rejection(409, "Conflict", "the object has been modified", self.sim.time)
        return Success(self.sim.put_lease(lease), self.sim.time)

    async def evict(self, key: PodKey, grace: int | None = None) -> Reply[EvictionReceipt]:
        if self.sim.eviction_rejections:
            return self.sim.eviction_rejections.pop(0)
        assert self.sim.servers[key.name].uid == key.uid, "an eviction must carry the current pod's UID"
        self.sim.evicted.append(key.name)
        self.sim.servers[key.name].deleted_at = self.sim.time
        return Success(EvictionReceipt(), self.sim.time)


@dataclass
class _FakeMemberClient:
    sim: RolloutSimulator

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        sim = self.sim
        if not sim.is_serving(pod.name):
            return MemberReport(pod.key, sim.time, ServerMode.UNREACHABLE, error="refused")
        mode = ServerMode.LEADER if pod.name in (sim.leader, sim.second_leader) else ServerMode.FOLLOWER
        if sim.servers[pod.name].standalone or sim.replicas == 1:
            mode = ServerMode.STANDALONE
        mntr = MemberDetail(synced_followers=sim.synced_followers)
        zxid = Zxid(sim.epoch << 32 | sim.zxid_counter)
        return MemberReport(pod.key, sim.time, mode, zxid, znodes=sim.znodes.get(pod.name), detail=mntr)

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        if self.sim.replicas == 1:
            return NoResponse("a standalone server has no membership", self.sim.time)
        if sizes := self.sim.list_sizes:
            views = {pod.uid: VoterView(make_config(sizes[pod.revision]).servers) for pod in pods}
            config = make_config(max(sizes[pod.revision] for pod in pods))
            return Success(replace(config, voter_views=views), self.sim.time)
        return Success(make_config(self.sim.replicas), self.sim.time)

    async def read_metrics(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberDetail:
        is_up = self.sim.is_serving(pod.name) and self.sim.servers[pod.name].uid == pod.uid
        return (
            MemberDetail(ephemerals=12, expired_sessions=self.sim.expired.get(pod.uid, 0)) if is_up else MemberDetail()
        )

    async def read_sessions(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberSessions:
        return MemberSessions()

    async def send_command(self, ensemble: Ensemble, pod: Pod, command: str, timeout: float = 4.0) -> Reply[str]:
        return Rejection(403, "Forbidden", f"{command} is not enabled", 0.0)

    async def search_script(self, ensemble: Ensemble, pod: Pod, path: str) -> Reply[str]:
        return Rejection(404, "NotFound", f"{path} is not a file", 0.0)

    async def read_data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        return DataDirs("/data", "/data")

    async def read_storage(self, ensemble: Ensemble, pod: Pod) -> MemberStorage:
        return replace(self.sim.storage.get(pod.name, MemberStorage(0.0)), at=self.sim.time)

    async def check_synced_read(self, ensemble: Ensemble, pod: Pod, timeout: float = 5.0) -> Reply[bool]:
        return Success(self.sim.is_serving(pod.name), self.sim.time)


@dataclass
class _FakeDynamicClient:
    sim: RolloutSimulator

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Unstructured]:
        return Success(self.sim.make_document(), self.sim.time)

    async def patch(
        self,
        resource: ApiResource,
        namespace: str,
        name: str,
        patch: Unstructured | Sequence[Unstructured],
        *,
        dry_run=False,
    ) -> Reply[Unstructured]:
        if dry_run:
            return Success({**self.sim.make_document(), **patch}, self.sim.time)
        if self.sim.patch_failures:
            failure = self.sim.patch_failures.pop(0)
            if isinstance(failure, NoResponse) and self.sim.applies_lost_patch:
                self.sim.apply_patch(patch)
            return failure
        self.sim.apply_patch(patch)
        return Success(self.sim.make_document(), self.sim.time)

    async def create(self, resource: ApiResource, document: Unstructured, *, dry_run: bool) -> Reply[Unstructured]:
        assert dry_run
        if refusal := self.sim.refuse_pod(document):
            return Rejection(403, "Forbidden", f'pods "zk-0" is forbidden: {refusal}', self.sim.time)
        return Rejection(409, "AlreadyExists", "exists", self.sim.time)

    async def list(
        self, resource: ApiResource, namespace: str = "", selector: str = "", *, fields: str = ""
    ) -> Reply[tuple[Unstructured, ...]]:
        """Return the ControllerRevisions. The older one is `NEW_REVISION`."""
        return Success(
            tuple(_make_revision(*revision) for revision in ((1, NEW_REVISION, "3.8"), (2, OLD_REVISION, "3.9"))),
            self.sim.time,
        )


def _make_revision(number: int, name: str, version: str) -> Unstructured:
    template = {"spec": {"containers": [{"name": "zookeeper", "image": f"zookeeper:{version}"}]}}
    metadata = {"name": name, "ownerReferences": [{"uid": "sts-zk"}]}
    return {"metadata": metadata, "revision": number, "data": {"spec": {"template": template}}}
