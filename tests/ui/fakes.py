"""Fakes for a session without a cluster: a real `Store` that the test feeds, a manual clock and in-memory clients."""

import asyncio
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from tests.ui.fake_cluster import FakeCluster, FakeMembers
from zktui.config.settings import Settings
from zktui.core.interfaces import BrowserError, ClusterContext, FaultChoice, LogBatch, LogRange, Znode
from zktui.core.interfaces.deltas import (
    ConfigUpdate,
    PollResult,
    Remove,
    Reset,
    SourceFailure,
    SourceKind,
    Upsert,
    WatchedObject,
)
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import Container, DisruptionBudget, Node, OwnerReference, Pod, PodKey, PodSpec, StatefulSet
from zktui.core.logs.log_buffer import LogCursor, LogLine
from zktui.core.zookeeper.types import (
    Ensemble,
    EnsembleConfig,
    EnsembleKey,
    MemberReport,
    Server,
    ServerMode,
    Stat,
    ZnodeChildren,
    Zxid,
)
from zktui.maintenance.service import MaintenanceService
from zktui.operations.checks.model import Chapter, CheckReport
from zktui.readers.store import Store
from zktui.session import Session
from zktui.util.errors import ZktuiError
from zktui.util.natsort import sort_naturally

NOW = 10_000.0
TIMESTAMP = 1_790_000_000.0
"""The wall-clock time at `NOW`, 2026-09-21T14:13:20Z."""
FOLLOWER = ServerMode.FOLLOWER
LEADER = ServerMode.LEADER
UNREACHABLE = ServerMode.UNREACHABLE
KILL_LEADER = FaultChoice("kill-member", "leader", "Kill a member's process [/red]")
CLEAR_FAULTS = FaultChoice("nothing", "", "Make everything whole again")


class FakeClock:
    """A clock that only the test advances. `sleep` blocks until the clock has advanced far enough."""

    def __init__(self) -> None:
        self.time = NOW
        self._advanced = asyncio.Event()

    def now(self) -> float:
        return self.time

    def timestamp(self) -> float:
        return TIMESTAMP + self.time - NOW

    async def sleep(self, seconds: float) -> None:
        deadline = self.time + seconds
        while self.time < deadline:
            await self._advanced.wait()

    def advance(self, seconds: float) -> None:
        self.time += seconds
        self._advanced.set()
        self._advanced = asyncio.Event()


@dataclass
class FakeWorld:
    """The state of a fake cluster. Each method that changes it applies the change to the store."""

    clock: FakeClock = field(default_factory=FakeClock)
    name: str = "zk"
    namespace: str = "default"
    context: str = "prod-eu1"
    node_names: Sequence[str] = ()
    """The names that `set_ensemble` gives to the nodes, instead of node-1, node-2 and so on."""

    def __post_init__(self) -> None:
        self.store = Store(self.clock)
        self.logs = FakeLogs()
        self.znodes = FakeZnodes(self.clock)
        self.inspector = FakeInspector()
        self.client_addresses: dict[str, dict[str, str]] = {}
        """Client addresses, by member name and then by session ID."""
        self.stream_starts = 0
        """The number of times that a front end asked to start the streams."""

    @property
    def key(self) -> EnsembleKey:
        return EnsembleKey(self.namespace, self.name, f"sts-{self.name}")

    def set_nodes(self, *names: str, **changes: object) -> None:
        self._reset(SourceKind.NODES, [make_node(name, **changes) for name in names])

    def set_ensemble(self, members: int = 3, leader: int | None = 1, nodes: int = 4, *, budgets: bool = True) -> None:
        """Set up a healthy ensemble like the one in the Kubernetes tutorial.

        It has one PDB and `members` voters, which are spread over `nodes` nodes from node-1 on. If `budgets` is false,
        the PDB source never reports.
        """
        node_names = self.node_names[:nodes] or [f"node-{n + 1}" for n in range(nodes)]
        self.set_nodes(*node_names)
        labels = {"app": self.name}
        spec = PodSpec(containers=(Container("kubernetes-zookeeper", "registry.k8s.io/kubernetes-zookeeper:1.0"),))
        self._reset(
            SourceKind.STATEFULSETS,
            [
                StatefulSet(
                    self.namespace,
                    self.name,
                    self.key.uid,
                    replicas=members,
                    selector=Selector.from_labels(labels),
                    template_labels=labels,
                    template=spec,
                )
            ],
        )
        self._reset(SourceKind.PODS, [self.make_pod(n, node_names[n % nodes]) for n in range(members)])
        self._reset(SourceKind.OTHER_PODS, [])
        if budgets:
            self.set_budget(
                disruptions_allowed=1, current_healthy=members, desired_healthy=members - 1, expected_pods=members
            )
        self._reset(SourceKind.CLAIMS, [])
        self._reset(SourceKind.VOLUMES, [])
        servers = [Server(n + 1, f"{self.name}-{n}.zk-hs.{self.namespace}.svc") for n in range(members)]
        config = EnsembleConfig(tuple(servers), source="test", at=self.clock.now())
        self.store.apply((ConfigUpdate(self.key, config, "", self.clock.now()),))
        self.poll(*(ServerMode.LEADER if n == leader else ServerMode.FOLLOWER for n in range(members)))

    def make_pod(self, ordinal: int, node: str, uid: str = "", **changes: object) -> Pod:
        name = f"{self.name}-{ordinal}"
        pod = Pod(
            self.namespace,
            name,
            uid or f"uid-{name}",
            node=node,
            phase="Running",
            ready=True,
            ready_since=self.clock.timestamp() - 7000,
            containers_ready=1,
            created_at=self.clock.timestamp() - 7200,
            labels={"app": self.name},
            owner=OwnerReference("StatefulSet", self.name, self.key.uid),
            ip=f"10.2.0.{ordinal + 1}",
            spec=PodSpec(containers=(Container("kubernetes-zookeeper"),)),
        )
        return replace(pod, **changes)  # pyright: ignore[reportArgumentType]  # fields by name

    def upsert(self, kind: SourceKind, item: WatchedObject) -> None:
        self.store.apply((Upsert(kind, item, self.clock.now()),))

    def list_objects(self, kind: SourceKind) -> tuple[WatchedObject, ...]:
        return tuple(self.store._get_objects(kind))

    def unschedule_pods(self) -> None:
        """Clear the node of every member's pod."""
        pods = [m.pod for view in self.store.get_view().ensembles for m in view.members]
        self._reset(SourceKind.PODS, [replace(pod, node="") for pod in pods])

    def remove(self, kind: SourceKind, uid: str) -> None:
        self.store.apply((Remove(kind, uid, self.clock.now()),))

    def fail_source(self, kind: SourceKind, reason: str, *, permanent: bool = False) -> None:
        self.store.apply((SourceFailure(kind, reason, self.clock.now(), permanent),))

    def set_budget(self, **changes: object) -> None:
        """Replace the ensemble's PDB. `changes` override its fields by name."""
        fields: dict[str, object] = {
            "namespace": self.namespace,
            "name": f"{self.name}-pdb",
            "uid": f"pdb-{self.name}",
            "selector": Selector.from_labels({"app": self.name}),
            "max_unavailable": "1",
            "generation": 1,
            "observed_generation": 1,
            "disruptions_allowed": 1,
            "current_healthy": 3,
            "desired_healthy": 2,
            "expected_pods": 3,
        }
        self._reset(
            SourceKind.BUDGETS,
            [DisruptionBudget(**(fields | changes))],  # pyright: ignore[reportArgumentType]  # fields by name
        )

    def poll(self, *modes: ServerMode, zxid: int = 0xC_0000_1F3A, errors: Mapping[int, str] | None = None) -> None:
        """Apply one round of poll results, with one mode for each pod by ordinal.

        An entry in `errors`, also by ordinal, makes that member unreachable.
        """
        reports: list[MemberReport] = []
        pods = sorted((m.pod for v in self.store.get_view().ensembles for m in v.members), key=lambda p: p.name)
        for ordinal, (pod, mode) in enumerate(zip(pods, modes, strict=False)):
            error = (errors or {}).get(ordinal, "")
            serving = mode.is_serving and not error
            reports.append(
                MemberReport(
                    pod.key,
                    self.clock.now(),
                    ServerMode.UNREACHABLE if error else mode,
                    Zxid(zxid - (2 if mode is ServerMode.FOLLOWER and ordinal else 0)) if serving else None,
                    "3.9.4",
                    connections=9 + 11 * ordinal if serving else None,
                    latency=(0.0, 0.2, 4.0) if serving else None,
                    outstanding=0 if serving else None,
                    znodes=127 if serving else None,
                    source="srvr" if serving else "",
                    error=error,
                )
            )
        self.store.apply((PollResult(self.key, tuple(reports), self.clock.now()),))

    def make_session(
        self, state_dir: Path, *, read_only: bool = False, maintenance: MaintenanceService | None = None
    ) -> Session:
        """Return a `Session` on this world that keeps its journals in `state_dir`."""
        cluster, members = FakeCluster(self), FakeMembers(self)
        context = ClusterContext(self.context, self.context, "https://127.0.0.1:6443", "ann", self.namespace)
        service = maintenance or MaintenanceService(
            cluster,
            members,
            self.clock,
            self.store.get_view,
            state_folder=state_dir,
            holder="ann@desk",
            read_only=read_only,
        )
        settings = Settings(read_only=read_only, state_dir=state_dir)
        return Session(
            settings,
            context,
            self.clock,
            self.store,
            cluster,
            members,
            self.logs,
            self.znodes,
            lambda: service,
            lambda: self.inspector,
            start_streams=self._count_stream_start,
        )

    def _count_stream_start(self) -> None:
        self.stream_starts += 1

    def _reset(self, kind: SourceKind, items: Sequence[WatchedObject]) -> None:
        self.store.apply((Reset(kind, tuple(items), self.clock.now()),))


def make_node(name: str, **changes: object) -> Node:
    node = Node(name, f"uid-{name}", ready=True, cpu=4000, memory=8 << 30, pod_limit=110, created_at=TIMESTAMP - 86_400)
    return replace(node, **changes)  # pyright: ignore[reportArgumentType]  # fields by name


class FakeInspector:
    """An inspector that returns the report set by the test and records the requested chapters."""

    def __init__(self) -> None:
        self.report: CheckReport | None = None
        self.requests: list[tuple[Chapter, ...]] = []
        self.may_write: list[bool] = []
        self.gate = asyncio.Event()
        """`inspect` blocks while this event is clear."""
        self.gate.set()

    async def inspect(self, ensemble: Ensemble, chapters: Collection[Chapter] = (), *, may_write=True) -> CheckReport:
        self.requests.append(tuple(chapters))
        self.may_write.append(may_write)
        await self.gate.wait()
        return self.report or CheckReport(ensemble.namespace, ensemble.name)

    async def inspect_all(self, ensembles, chapters, on_progress) -> list[CheckReport]:
        return [await self.inspect(ensemble, chapters) for ensemble in ensembles]


class FakeLogs:
    """A `LogSource` that streams the lines written by the test. Streams are keyed by pod UID."""

    def __init__(self) -> None:
        self._queues: dict[str, asyncio.Queue[LogBatch]] = {}
        self.history: dict[str, list[LogLine]] = {}
        """The lines that `read` yields, by pod UID, in batches of three."""
        self.read_errors: dict[str, str] = {}
        """The reason why a log cannot be read to its end, by pod UID."""
        self.read_calls: list[tuple[PodKey, LogRange]] = []
        self.follow_calls: list[tuple[PodKey, LogCursor | None]] = []
        """The pod and cursor of each call to `follow`, in order."""
        self.open_streams: list[str] = []
        """The pod UID of each stream that is being followed."""

    def write(self, pod: PodKey, *texts: str, stamp: str = "2026-09-21T14:13:20.000000000Z") -> None:
        lines = tuple(LogLine(pod.name, pod.uid, stamp, text) for text in texts)
        self._get_queue(pod).put_nowait(LogBatch(lines, LogCursor(stamp, len(lines))))

    def end_stream(self, pod: PodKey, reason: str) -> None:
        self._get_queue(pod).put_nowait(LogBatch((), None, reason))

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncIterator[LogBatch]:
        self.follow_calls.append((pod, cursor))
        queue = self._get_queue(pod)
        self.open_streams.append(pod.uid)
        try:
            while True:
                batch = await queue.get()
                yield batch
                if batch.end_reason:
                    return
        finally:
            self.open_streams.remove(pod.uid)

    async def read(self, pod: PodKey, container: str, log_range: LogRange) -> AsyncIterator[LogBatch]:
        self.read_calls.append((pod, log_range))
        lines = [line for line in self.history.get(pod.uid, ()) if line.stamp >= log_range.since]
        lines = lines[max(0, len(lines) - log_range.tail) :] if log_range.tail is not None else lines
        for start in range(0, len(lines), 3):
            batch = tuple(lines[start : start + 3])
            await asyncio.sleep(0)
            yield LogBatch(batch, LogCursor(batch[-1].stamp, 1))
        reason = self.read_errors.get(pod.uid, "")
        yield LogBatch(
            (), None, reason or "all of it was read", complete=not reason, denied=reason.startswith("not permitted")
        )

    def _get_queue(self, pod: PodKey) -> asyncio.Queue[LogBatch]:
        return self._queues.setdefault(pod.uid, asyncio.Queue())


class FakeZnodes:
    """An in-memory znode tree with `data` by path. Reading a path in `errors` raises that error."""

    def __init__(self, clock: FakeClock) -> None:
        self.data: dict[str, bytes | None] = {"/": b""}
        self.errors: dict[str, BrowserError] = {}
        self.list_errors: dict[str, BrowserError] = {}
        """The error that listing a znode's children raises, by path."""
        self._request_gates: dict[str, asyncio.Event] = {}
        self.listed_paths: list[str] = []
        """The paths whose children were requested, in order."""
        self.gate = asyncio.Event()
        """All requests block while this event is clear."""
        self.gate.set()
        self.member_name = ""
        self._clock = clock

    def put(self, path: str, data: bytes = b"") -> None:
        """Set a znode's data, and create it and its parents if needed. Empty data never overwrites existing data."""
        while path != "/":
            if path not in self.data or data:
                self.data[path] = data
            path, data = path.rpartition("/")[0] or "/", b""

    def block_requests(self, kind: str) -> asyncio.Event:
        """Block requests of this kind ("stat", "get" or "children") until the returned event is set."""
        return self._request_gates.setdefault(kind, asyncio.Event())

    async def wait_for_gates(self, kind: str) -> None:
        await self.gate.wait()
        if kind in self._request_gates:
            await self._request_gates[kind].wait()

    def open(self, ensemble: Ensemble, pods: Sequence[Pod]) -> FakeBrowserSession:
        self.member_name = pods[0].name if pods else ""
        return FakeBrowserSession(self)

    def list_children(self, path: str) -> tuple[str, ...]:
        prefix = path.rstrip("/") + "/"
        return sort_naturally(
            p[len(prefix) :] for p in self.data if p != "/" and p.startswith(prefix) and "/" not in p[len(prefix) :]
        )

    def get_stat(self, path: str) -> Stat:
        if path in self.errors:
            raise self.errors[path]
        if path not in self.data:
            raise BrowserError(f"{path} does not exist", not_found=True)
        timestamp_ms = int(TIMESTAMP * 1000)
        return Stat(
            1,
            2,
            timestamp_ms,
            timestamp_ms,
            data_length=len(self.data[path] or b""),
            num_children=len(self.list_children(path)),
        )


class FakeBrowserSession:
    def __init__(self, znodes: FakeZnodes) -> None:
        self._znodes = znodes
        self.closed = False

    @property
    def member_name(self) -> str:
        return self._znodes.member_name

    async def get_children(self, path: str) -> ZnodeChildren:
        await self._znodes.wait_for_gates("children")
        self._znodes.listed_paths.append(path)
        if path in self._znodes.list_errors:
            raise self._znodes.list_errors[path]
        return ZnodeChildren(path, self._znodes.list_children(path), self._znodes.get_stat(path))

    async def stat(self, path: str) -> Znode:
        await self._znodes.wait_for_gates("stat")
        return Znode(path, b"", self._znodes.get_stat(path))

    async def get(self, path: str, limit: int = 1_048_576) -> Znode:
        await self._znodes.wait_for_gates("get")
        stat = self._znodes.get_stat(path)
        data = self._znodes.data[path]
        truncated = data is not None and len(data) > limit
        return Znode(path, data[:limit] if data else data, stat, ("world:anyone:cdrwa",), truncated=truncated)

    async def close(self) -> None:
        self.closed = True


def add_ensemble(world: FakeWorld, name: str = "zoo", namespace: str = "default") -> EnsembleKey:
    """Add another three-member ensemble. `world.poll` takes its members after those of the first ensemble."""
    first = world.store.get_view().ensembles[0]
    key = EnsembleKey(namespace, name, f"sts-{name}")
    labels = {"app": name}
    world.upsert(
        SourceKind.STATEFULSETS,
        replace(first.ensemble.statefulset, namespace=namespace, name=name, uid=key.uid, template_labels=labels),
    )
    for ordinal, member in enumerate(first.members):
        pod = member.pod
        assert pod.owner is not None
        clone = replace(pod, namespace=namespace, name=f"{name}-{ordinal}", uid=f"uid-{name}-{ordinal}", labels=labels)
        world.upsert(SourceKind.PODS, replace(clone, owner=replace(pod.owner, name=name, uid=key.uid)))
    servers = tuple(Server(n + 1, f"{name}-{n}.zk-hs.{namespace}.svc") for n in range(3))
    world.store.apply((ConfigUpdate(key, EnsembleConfig(servers), "", world.clock.now()),))
    world.poll(FOLLOWER, LEADER, FOLLOWER, FOLLOWER, LEADER, FOLLOWER)
    return key


class FakeFaultInjector:
    def __init__(self) -> None:
        self.applied: list[FaultChoice] = []
        self.error = ""

    async def list_choices(self) -> tuple[tuple[FaultChoice, ...], str]:
        return (CLEAR_FAULTS, KILL_LEADER), "frozen zk-1" if self.applied else ""

    async def apply(self, choice: FaultChoice) -> str:
        if self.error:
            raise ZktuiError(self.error)
        self.applied.append(choice)
        return f"{choice.target} is killed"
