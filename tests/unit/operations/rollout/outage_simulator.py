"""A simulated StatefulSet that can lose its quorum, with a PDB and a controller that behave as Kubernetes 1.37 does."""

import copy
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from tests.unit.operations.rollout.simulator import (
    OLD_REVISION,
    READY_DELAY,
    REPLACE_DELAY,
    FakeServer,
    RolloutSimulator,
    _FakeDynamicClient,
    _FakeKubeClient,
    _FakeMemberClient,
)
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction
from zktui.core.zookeeper.types import MemberReport, ServerMode, parse_ordinal

BAD_REVISION = "zk-bad"
ELECTION_SECONDS = 2.0


@dataclass
class OutageSimulator(RolloutSimulator):
    """A server serves only while a majority runs and has elected a leader. Its pod is Ready as long as it runs."""

    current_revision: str = OLD_REVISION
    history: list[str] = field(default_factory=lambda: [OLD_REVISION])
    """The names of the revisions, the newest last."""
    failing: set[tuple[str, str]] = field(default_factory=set)
    """The members that do not start, each with the revision."""
    electing_until: float = 0.0
    stopped_running: list[tuple[str, float]] = field(default_factory=list)
    """Each member whose server still ran when its pod was deleted, with the time."""
    has_lost_quorum: bool = False
    """Whether a deletion has ended a quorum."""

    def __post_init__(self) -> None:
        super().__post_init__()
        self.template = {"spec": {"containers": [{"name": "zookeeper"}]}}

    def break_members(self, names: list[str], revision: str) -> None:
        """Put these members on a revision with which they do not start."""
        for name in names:
            self.failing.add((name, revision))
            self.servers[name] = FakeServer(self.servers[name].uid, revision, broken=True)
        if self.leader in names:
            self.leader = next(filter(self.is_running, self.servers), "")

    def is_running(self, name: str) -> bool:
        return super().is_serving(name)

    @property
    def has_majority(self) -> bool:
        return 2 * sum(map(self.is_running, self.servers)) > self.replicas

    def is_serving(self, name: str) -> bool:
        has_leader = bool(self.leader) and self.is_running(self.leader) and self.time >= self.electing_until
        return self.is_running(name) and self.has_majority and has_leader

    def delete(self, name: str) -> None:
        had_majority = self.has_majority
        if self.is_running(name):
            self.stopped_running.append((name, self.time))
        self.servers[name].deleted_at = self.time
        self.has_lost_quorum |= had_majority and not self.has_majority

    def _reconcile(self) -> None:
        self._elect()
        self._recreate_pods()
        if self.strategy == "RollingUpdate":
            self._replace_outdated_pods()

    def _elect(self) -> None:
        if not self.has_majority:
            self.leader = ""
        elif not self.leader or not self.is_running(self.leader):
            self.leader = next(filter(self.is_running, self.servers))
            self.epoch += 1
            self.electing_until = self.time + ELECTION_SECONDS

    def _recreate_pods(self) -> None:
        for name, server in self.servers.items():
            if server.deleted_at is not None and self.time >= server.deleted_at + REPLACE_DELAY:
                revision = self.update_revision if self._is_released(name) else self.current_revision
                broken = (name, revision) in self.failing
                self.servers[name] = FakeServer(f"{server.uid}'", revision, self.time, broken=broken)
                self.recreated.append(name)
            if self.pod_management == "OrderedReady" and not self.is_running(name):
                return

    def _is_released(self, name: str) -> bool:
        return self.strategy == "OnDelete" or parse_ordinal(name) >= (self.partition or 0)

    def _replace_outdated_pods(self) -> None:
        outdated = [
            name
            for name, server in reversed(self.servers.items())
            if server.revision != self.update_revision and server.deleted_at is None and self._is_released(name)
        ]
        if all(map(self.is_running, self.servers)):
            doomed = outdated[:1]
        elif self.pod_management == "Parallel":
            doomed = [name for name in outdated if not self.is_running(name)]
        else:
            doomed = []
        for name in doomed:
            self.delete(name)

    def make_statefulset(self):
        return replace(super().make_statefulset(), current_revision=self.current_revision)

    def make_pods(self):
        return tuple(replace(pod, ready=self.is_running(pod.name)) for pod in super().make_pods())

    def is_available(self, name: str) -> bool:
        return self.time - self.servers[name].created_at >= READY_DELAY

    def apply_patch(self, patch: Any) -> None:
        patch = copy.deepcopy(patch)
        self.strategy = patch.get("spec", {}).get("updateStrategy", {}).get("type", self.strategy)
        template = self.template
        super().apply_patch(patch)
        self.template = template | self.template
        self.history = [name for name in self.history if name != self.update_revision] + [self.update_revision]

    def make_clients(self):
        clients = super().make_clients()
        return replace(clients, cluster=_KubeClient(self), members=_MemberClient(self), objects=_DynamicClient(self))


@dataclass
class _KubeClient(_FakeKubeClient):
    sim: OutageSimulator

    async def evict(self, key, grace=None):
        pod = next(pod for pod in self.sim.make_pods() if pod.key == key)
        if predict_eviction(pod, self.sim.make_budgets()).allowance is not EvictionAllowance.YES:
            return Rejection(429, "TooManyRequests", "Cannot evict pod.", self.sim.time)
        self.sim.delete(key.name)
        return await super().evict(key, grace)


@dataclass
class _MemberClient(_FakeMemberClient):
    sim: OutageSimulator

    async def poll(self, ensemble, pod, timeout=1.5, *, detail=True):
        if self.sim.is_running(pod.name) and not self.sim.is_serving(pod.name):
            return MemberReport(pod.key, self.sim.time, ServerMode.LOOKING)
        return await super().poll(ensemble, pod, timeout, detail=detail)


@dataclass
class _DynamicClient(_FakeDynamicClient):
    sim: OutageSimulator

    async def list(self, resource, namespace="", selector="", *, fields=""):
        revisions = (
            {
                "metadata": {"name": name, "ownerReferences": [{"uid": "sts-zk"}]},
                "revision": number,
                "data": {"spec": {"template": {"revision": name}}},
            }
            for number, name in enumerate(self.sim.history, 1)
        )
        return Success(tuple(revisions), self.sim.time)
