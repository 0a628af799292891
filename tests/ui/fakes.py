"""A session without a cluster: a real Store fed by hand, a clock the test moves, and ports that answer from memory."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from tests.ui.fake_cluster import FakeCluster, FakeMembers
from zktui.config.settings import Settings
from zktui.core.cache.store import Store
from zktui.core.deltas import ConfigUpdate, PollResult, Remove, Reset, SourceFailure, SourceKind, Upsert, WatchedObject
from zktui.core.interfaces import BrowserError, ClusterContext, LogBatch, LogRange, Znode
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import Container, DisruptionBudget, Node, OwnerReference, Pod, PodKey, PodSpec, StatefulSet
from zktui.core.log_buffer import LogCursor, LogLine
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
from zktui.session import Session
from zktui.util.natsort import sort_naturally

NOW = 10_000.0
WALL = 1_790_000_000.0
"""2026-09-21T14:13:20Z."""


class FakeClock:
    """Time that only the test moves. `sleep` waits until it has been moved far enough."""

    def __init__(self) -> None:
        self.time = NOW
        self._moved = asyncio.Event()

    def now(self) -> float:
        return self.time

    def timestamp(self) -> float:
        return WALL + self.time - NOW

    async def sleep(self, seconds: float) -> None:
        end = self.time + seconds
        while self.time < end:
            await self._moved.wait()

    def advance(self, seconds: float) -> None:
        self.time += seconds
        self._moved.set()
        self._moved = asyncio.Event()


@dataclass
class World:
    """What the cluster holds. Every method that changes it applies one batch to the store."""

    clock: FakeClock = field(default_factory=FakeClock)
    name: str = "zk"
    namespace: str = "default"

    def __post_init__(self) -> None:
        self.store = Store(self.clock)
        self.logs = FakeLogs()
        self.trees = FakeTrees(self.clock)
        self.inspector = FakeInspector()
        self.clients: dict[str, dict[str, str]] = {}
        """By member, its clients' addresses by session."""
        self.begun = 0
        """How often a front end asked for the streams to begin."""

    @property
    def key(self) -> EnsembleKey:
        return EnsembleKey(self.namespace, self.name, f"sts-{self.name}")

    def nodes(self, *names: str, **changes: object) -> None:
        self._reset(SourceKind.NODES, [node(name, **changes) for name in names])

    def ensemble(self, members: int = 3, leader: int | None = 1, nodes: int = 4, *, budgets: bool = True) -> None:
        """A healthy ensemble like the tutorial's: `members` voters on node-1…, one budget, `nodes` nodes.

        Without `budgets` their source has never spoken.
        """
        self.nodes(*(f"node-{n + 1}" for n in range(nodes)))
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
                    ready_replicas=members,
                    selector=Selector.from_labels(labels),
                    template_labels=labels,
                    template=spec,
                )
            ],
        )
        self._reset(SourceKind.PODS, [self.pod(n, f"node-{n % nodes + 1}") for n in range(members)])
        self._reset(SourceKind.OTHER_PODS, [])
        if budgets:
            self.budget(
                disruptions_allowed=1, current_healthy=members, desired_healthy=members - 1, expected_pods=members
            )
        self._reset(SourceKind.CLAIMS, [])
        self._reset(SourceKind.VOLUMES, [])
        hosts = [Server(n + 1, f"{self.name}-{n}.zk-hs.{self.namespace}.svc") for n in range(members)]
        config = EnsembleConfig(tuple(hosts), source="test", at=self.clock.now())
        self.store.apply((ConfigUpdate(self.key, config, "", self.clock.now()),))
        self.poll(*(ServerMode.LEADER if n == leader else ServerMode.FOLLOWER for n in range(members)))

    def pod(self, number: int, node: str, uid: str = "", **changes: object) -> Pod:
        name = f"{self.name}-{number}"
        made = Pod(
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
            ip=f"10.2.0.{number + 1}",
            spec=PodSpec(containers=(Container("kubernetes-zookeeper"),)),
        )
        return replace(made, **changes)  # pyright: ignore[reportArgumentType]  # fields by name

    def upsert(self, kind: SourceKind, item: WatchedObject) -> None:
        self.store.apply((Upsert(kind, item, self.clock.now()),))

    def unschedule(self) -> None:
        """No pod is on any node."""
        pods = [m.pod for view in self.store.get_view().ensembles for m in view.members]
        self._reset(SourceKind.PODS, [replace(pod, node="") for pod in pods])

    def remove(self, kind: SourceKind, uid: str) -> None:
        self.store.apply((Remove(kind, uid, self.clock.now()),))

    def lost(self, kind: SourceKind, why: str, *, permanent: bool = False) -> None:
        self.store.apply((SourceFailure(kind, why, self.clock.now(), permanent),))

    def budget(self, **changes: object) -> None:
        """Replace the ensemble's budget; fields by name."""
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
        """One round of answers, one mode for each pod by ordinal; `errors` by ordinal make a member silent."""
        reports: list[MemberReport] = []
        pods = sorted((m.pod for v in self.store.get_view().ensembles for m in v.members), key=lambda p: p.name)
        for number, (pod, mode) in enumerate(zip(pods, modes, strict=False)):
            error = (errors or {}).get(number, "")
            up = mode.is_serving and not error
            reports.append(
                MemberReport(
                    pod.key,
                    self.clock.now(),
                    ServerMode.UNREACHABLE if error else mode,
                    Zxid(zxid - (2 if mode is ServerMode.FOLLOWER and number else 0)) if up else None,
                    "3.9.4",
                    connections=9 + 11 * number if up else None,
                    latency=(0.0, 0.2, 4.0) if up else None,
                    outstanding=0 if up else None,
                    znodes=127 if up else None,
                    source="srvr" if up else "",
                    error=error,
                )
            )
        self.store.apply((PollResult(self.key, tuple(reports), self.clock.now()),))

    def session(self, state: Path, *, read_only: bool = False, desk: MaintenanceService | None = None) -> Session:
        """A Session over this world. `state` is a folder for journals (tmp_path)."""
        cluster, members = FakeCluster(self), FakeMembers(self)
        place = ClusterContext("prod-eu1", "prod-eu1", "https://127.0.0.1:6443", "ann", self.namespace)
        made = desk or MaintenanceService(
            cluster,
            members,
            self.clock,
            self.store.get_view,
            state_folder=state,
            holder="ann@desk",
            read_only=read_only,
        )
        settings = Settings(read_only=read_only, state_dir=state)
        return Session(
            settings,
            place,
            self.clock,
            self.store,
            cluster,
            members,
            self.logs,
            self.trees,
            lambda: made,
            lambda: self.inspector,
            start_streams=self._begun,
        )

    def _begun(self) -> None:
        self.begun += 1

    def _reset(self, kind: SourceKind, items: Sequence[WatchedObject]) -> None:
        self.store.apply((Reset(kind, tuple(items), self.clock.now()),))


def node(name: str, **changes: object) -> Node:
    made = Node(name, f"uid-{name}", ready=True, cpu=4000, memory=8 << 30, pod_limit=110, created_at=WALL - 86_400)
    return replace(made, **changes)  # pyright: ignore[reportArgumentType]  # fields by name


class FakeInspector:
    """Tells the report that the test gave it, and keeps what it was asked."""

    def __init__(self) -> None:
        self.report: CheckReport | None = None
        self.asked: list[tuple[Chapter, ...]] = []
        self.gate = asyncio.Event()
        """Answers wait while it is cleared."""
        self.gate.set()

    async def inspect(self, ensemble: Ensemble, chapters: Collection[Chapter] = ()) -> CheckReport:
        self.asked.append(tuple(chapters))
        await self.gate.wait()
        return self.report or CheckReport(ensemble.namespace, ensemble.name)


class FakeLogs:
    """A LogSource that says what the test writes; streams are known by the pod's UID."""

    def __init__(self) -> None:
        self._queues: dict[str, asyncio.Queue[LogBatch]] = {}
        self.past: dict[str, list[LogLine]] = {}
        """By UID, what `read` gives, in batches of three lines."""
        self.refused: dict[str, str] = {}
        """By UID, why a log can't be read to its end."""
        self.read_as: list[tuple[PodKey, LogRange]] = []
        self.followed: list[tuple[PodKey, LogCursor | None]] = []
        """Every follow that was begun, in order."""

    def write(self, pod: PodKey, *texts: str, stamp: str = "2026-09-21T14:13:20.000000000Z") -> None:
        lines = tuple(LogLine(pod.name, pod.uid, stamp, text) for text in texts)
        self._queue(pod).put_nowait(LogBatch(lines, LogCursor(stamp, len(lines))))

    def end(self, pod: PodKey, why: str) -> None:
        self._queue(pod).put_nowait(LogBatch((), None, why))

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncIterator[LogBatch]:
        self.followed.append((pod, cursor))
        queue = self._queue(pod)
        while True:
            batch = await queue.get()
            yield batch
            if batch.end_reason:
                return

    async def read(self, pod: PodKey, container: str, log_range: LogRange) -> AsyncIterator[LogBatch]:
        self.read_as.append((pod, log_range))
        lines = [line for line in self.past.get(pod.uid, ()) if line.stamp >= log_range.since]
        lines = lines[max(0, len(lines) - log_range.tail) :] if log_range.tail is not None else lines
        for at in range(0, len(lines), 3):
            batch = tuple(lines[at : at + 3])
            await asyncio.sleep(0)
            yield LogBatch(batch, LogCursor(batch[-1].stamp, 1))
        why = self.refused.get(pod.uid, "")
        yield LogBatch((), None, why or "all of it was read", complete=not why, denied=why.startswith("not permitted"))

    def _queue(self, pod: PodKey) -> asyncio.Queue[LogBatch]:
        return self._queues.setdefault(pod.uid, asyncio.Queue())


class FakeTrees:
    """A tree of znodes in memory: `data` by path, parents made as needed; `errors` by path raise TreeError."""

    def __init__(self, clock: FakeClock) -> None:
        self.data: dict[str, bytes | None] = {"/": b""}
        self.errors: dict[str, BrowserError] = {}
        self.unlisted: dict[str, BrowserError] = {}
        """Why the children of a znode can't be listed."""
        self._held: dict[str, asyncio.Event] = {}
        self.listed: list[str] = []
        """Paths whose children were asked for, in order."""
        self.gate = asyncio.Event()
        """Answers wait while it is cleared."""
        self.gate.set()
        self.through = ""
        self._clock = clock

    def put(self, path: str, data: bytes = b"") -> None:
        while path != "/":
            if path not in self.data or data:
                self.data[path] = data
            path, data = path.rpartition("/")[0] or "/", b""

    def hold(self, kind: str) -> asyncio.Event:
        """Answers of this kind (stat, get, children) wait until the event is set."""
        return self._held.setdefault(kind, asyncio.Event())

    async def turn(self, kind: str) -> None:
        await self.gate.wait()
        if kind in self._held:
            await self._held[kind].wait()

    def open(self, ensemble: Ensemble, pods: Sequence[Pod]) -> FakeTree:
        self.through = pods[0].name if pods else ""
        return FakeTree(self)

    def names(self, path: str) -> tuple[str, ...]:
        prefix = path.rstrip("/") + "/"
        return sort_naturally(
            p[len(prefix) :] for p in self.data if p != "/" and p.startswith(prefix) and "/" not in p[len(prefix) :]
        )

    def stat_of(self, path: str) -> Stat:
        if path in self.errors:
            raise self.errors[path]
        if path not in self.data:
            raise BrowserError(f"{path} does not exist", not_found=True)
        at = int(WALL * 1000)
        return Stat(1, 2, at, at, data_length=len(self.data[path] or b""), num_children=len(self.names(path)))


class FakeTree:
    def __init__(self, trees: FakeTrees) -> None:
        self._trees = trees
        self.closed = False

    @property
    def member_name(self) -> str:
        return self._trees.through

    async def get_children(self, path: str) -> ZnodeChildren:
        await self._trees.turn("children")
        self._trees.listed.append(path)
        if path in self._trees.unlisted:
            raise self._trees.unlisted[path]
        return ZnodeChildren(path, self._trees.names(path), self._trees.stat_of(path))

    async def stat(self, path: str) -> Znode:
        await self._trees.turn("stat")
        return Znode(path, b"", self._trees.stat_of(path))

    async def get(self, path: str, limit: int = 1_048_576) -> Znode:
        await self._trees.turn("get")
        stat = self._trees.stat_of(path)
        data = self._trees.data[path]
        truncated = data is not None and len(data) > limit
        return Znode(path, data[:limit] if data else data, stat, ("world:anyone:cdrwa",), truncated=truncated)

    async def close(self) -> None:
        self.closed = True
