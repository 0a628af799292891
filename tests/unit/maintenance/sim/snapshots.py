"""A survey of the simulated cluster, question by question, each seen at a moment of its own.

The real one asks in three rounds, and each round in parallel: what it brings home never was true all at one moment.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import NAMESPACE, World
from tests.unit.maintenance.sim.servers import SimPod
from zktui.core.interfaces import NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import EnsembleKey, MemberReport, ServerMode
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation, OwnerKey, to_observation
from zktui.maintenance.snapshot.member_queries import POLL_TIMEOUT
from zktui.maintenance.snapshot.scope import SnapshotScope


@dataclass(frozen=True)
class Question:
    """One request. `ask` looks at the world as it is when called; `silent` tells that no answer will come to a poll."""

    name: str
    ask: Callable[[], Reply[Any]]
    keep: Callable[[Observation[Any]], None]
    silent: Callable[[], bool] = lambda: False


@dataclass
class Look:
    """One survey under way, by one operator: `base` is how far its monotonic clock is ahead of the world's."""

    world: World
    scope: SnapshotScope
    base: float = 0.0
    wall: float | None = None
    asked_at: float = field(init=False)
    found: dict[str, Any] = field(default_factory=dict[str, Any])
    """The fields of the facts, as far as they are answered."""

    def __post_init__(self) -> None:
        self.asked_at = self.begun_at = self.world.now + self.base
        self.wall = self.world.wall if self.wall is None else self.wall

    @property
    def facts(self) -> ClusterSnapshot:
        """All that was brought home so far."""
        return ClusterSnapshot(self.begun_at, self.wall or 0.0, **self.found)

    def rounds(self) -> Iterator[list[Question]]:
        """Each round is made from what the ones before have brought; the caller answers it before it takes the next."""
        yield [self._pods(e.key) for e in self.scope.ensembles]
        self._begin_round()
        pods = self._to_ask()
        first = [pod for pod in pods if pod.is_terminating or pod.uid in self.scope.leaders | self.scope.caught_up]
        yield [*self._objects(), *self._polls(first), *self._configs(), *self._syncs(pods)]
        self._begin_round()
        yield [*self._polls([pod for pod in pods if pod not in first]), *self._more()]

    def _begin_round(self) -> None:
        self.asked_at = self.world.now + self.base

    def answer(self, question: Question, fault: Reply[Any] | None = None) -> None:
        """See what the question asks for, at this very moment; or the fault that comes in its place."""
        reply = fault if fault is not None else question.ask()
        # Evidence is as old as its question, by the asker's clock.
        if isinstance(reply, Success):
            question.keep(Observation(self.asked_at, reply.value, ""))
        else:
            question.keep(to_observation(replace(reply, at=self.asked_at), question.name))

    def _put(self, name: str, key: Any) -> Callable[[Observation[Any]], None]:
        return lambda reading: self.found.setdefault(name, {}).__setitem__(key, reading)

    def _set(self, name: str) -> Callable[[Observation[Any]], None]:
        return lambda reading: self.found.__setitem__(name, reading)

    def _of(self, key: EnsembleKey) -> World:
        return next(w for w in (self.world, *self.world.company) if w.name == key.name)

    def _in(self, namespace: str) -> list[World]:
        return [w for w in (self.world, *self.world.company) if w.namespace == namespace]

    def _yes(self, value: Any) -> Success[Any]:
        return Success(value, 0.0)

    # -- the rounds --

    def _pods(self, key: EnsembleKey) -> Question:
        if not key.name:
            return Question("pods", lambda: self._yes(self._all_in(key.namespace)), self._put("pods", key))
        mine = self._of(key)
        return Question(
            "pods",
            lambda: self._yes(tuple(self.world.pod(p) for p in mine.members())),
            self._put("pods", key),
        )

    def _all_in(self, namespace: str) -> tuple[Pod, ...]:
        """Without a StatefulSet there is no selector."""
        return tuple(pod for pod in map(self.world.pod, self.world.pods.values()) if pod.namespace == namespace)

    def _objects(self) -> Iterator[Question]:
        own = {e.namespace for e in self.scope.ensembles}
        for name in self.scope.nodes:
            yield Question("node", lambda n=name: self._node(n), self._put("node", name))
            yield self._pods_on(name)
        for namespace in sorted(own | self.scope.namespaces):
            yield self._budgets(namespace)
        if held := self.scope.node_lease:
            yield Question("node lease", lambda: self.world.node_lease(held), self._set("node_lease"))
        if not self.scope.for_gates:
            return
        yield Question(
            "nodes", lambda: self._yes(tuple(self.world.node(n) for n in self.world.nodes.values())), self._set("nodes")
        )
        yield Question("volumes", lambda: self._yes(self.world.volumes()), self._set("volumes"))
        for namespace in sorted(own):
            yield self._statefulsets(namespace)
            yield Question("claims", lambda n=namespace: self._yes(self._claims(n)), self._put("claims", namespace))
            yield Question("lease", lambda n=namespace: self._lease(n), self._put("leases", namespace))

    def _more(self) -> Iterator[Question]:
        facts = self.facts
        if self.scope.for_gates:
            yield from (self._pods_on(name) for name in self.world.nodes if name not in facts.pods_by_node)
        if self.scope.for_drain_filters:
            there = [p for n in self.scope.nodes for p in facts.pods_by_node[n].value or ()]
            for pod in there:
                if pod.owner is not None and pod.owner.kind == "DaemonSet":
                    key = OwnerKey(pod.namespace, "DaemonSet", pod.owner.name)
                    yield Question("owner", lambda: self._yes(True), self._put("owners", key))
            for namespace in sorted({p.namespace for p in there}):
                if namespace not in facts.budgets:
                    yield self._budgets(namespace)
                if namespace not in facts.statefulsets:
                    yield self._statefulsets(namespace)

    def _claims(self, namespace: str) -> tuple[Any, ...]:
        return tuple(claim for world in self._in(namespace) for claim in world.claims())

    def _budgets(self, namespace: str) -> Question:
        def ask() -> Reply[Any]:
            return self._yes(tuple(b for w in self._in(namespace) for b in w.budgets()))

        return Question("budgets", ask, self._put("budgets", namespace))

    def _statefulsets(self, namespace: str) -> Question:
        def ask() -> Reply[Any]:
            return self._yes(tuple(w.statefulset() for w in self._in(namespace)))

        return Question("statefulsets", ask, self._put("statefulsets", namespace))

    def _pods_on(self, name: str) -> Question:
        def ask() -> Reply[Any]:
            return self._yes(tuple(self.world.pod(p) for p in self.world.pods.values() if p.node == name))

        return Question("on_node", ask, self._put("on_node", name))

    def _node(self, name: str) -> Reply[Any]:
        found = self.world.nodes.get(name)
        return self._yes(self.world.node(found)) if found else Rejection(404, "NotFound", "not found", 0.0)

    def _lease(self, namespace: str) -> Reply[Any]:
        found = self.world.leases.get(namespace)
        return self._yes(found) if found else Rejection(404, "NotFound", "not found", 0.0)

    # -- members --

    def _to_ask(self) -> list[Pod]:
        """Those whose pod runs, as just listed; of the others it is known that there is no process to ask."""
        running: list[Pod] = []
        facts = self.facts
        for ensemble in self.scope.ensembles:
            for pod in facts.get_member_pods(ensemble):
                if pod.phase == "Running":
                    running.append(pod)
                else:
                    report = MemberReport(pod.key, facts.at, ServerMode.UNREACHABLE, error=f"the pod is {pod.status}")
                    self._report(pod, report)
        return running

    def _report(self, pod: Pod, report: MemberReport) -> None:
        self.found.setdefault("reports", {})[pod.uid] = report

    def _polls(self, pods: list[Pod]) -> Iterator[Question]:
        for pod in pods:

            def keep(reading: Observation[Any], pod: Pod = pod) -> None:
                told: MemberReport | None = reading.value
                waited = SILENCE if reading.reason.endswith("timed out") else 0.0
                silence = MemberReport(
                    pod.key, reading.at, ServerMode.UNREACHABLE, error=reading.reason, duration=waited
                )
                self._report(pod, replace(told, at=reading.at) if told is not None else silence)

            yield Question("poll", lambda p=pod: self._poll(p), keep, lambda p=pod: self._waits(p))

    def _waits(self, pod: Pod) -> bool:
        reply = self._poll(pod)
        return isinstance(reply, NoResponse) and reply.error == "timed out"

    def _sim(self, pod: Pod) -> SimPod | None:
        return self.world.pods.get(pod.uid)

    def _poll(self, pod: Pod) -> Reply[MemberReport]:
        found = self._sim(pod)
        if found is not None and found.crew is not None:
            return found.crew.answer(found)
        report = self.world.of(found).report(found) if found is not None else None
        if report is None or report.mode is ServerMode.UNREACHABLE:
            return NoResponse("timed out", 0.0)
        return Success(report, 0.0)

    def _configs(self) -> Iterator[Question]:
        if not self.scope.for_gates or not self.scope.configs:
            return
        facts = self.facts
        for ensemble in (e for e in self.scope.ensembles if e.name):
            mine = self._of(ensemble.key)
            pods = [p for p in facts.get_member_pods(ensemble) if p.phase == "Running" and not p.is_terminating]

            def ask(world: World = mine, pods: list[Pod] = pods) -> Reply[Any]:
                up = [p for p in map(self._sim, pods) if p is not None and p.up(world.now)]
                config = replace(world.config(), at=self.asked_at)
                return self._yes(config) if up else NoResponse("no member tells its configuration", 0.0)

            yield Question("config", ask, self._put("configs", ensemble.key))

    def _syncs(self, pods: list[Pod]) -> Iterator[Question]:
        for pod in pods:
            if pod.uid in self.scope.sync_uids:

                def keep(reading: Observation[Any], uid: str = pod.uid) -> None:
                    if reading.value:
                        self.found["synced"] = self.found.get("synced", frozenset[str]()) | {uid}

                yield Question("sync", lambda p=pod: self._sync(p), keep)

    def _sync(self, pod: Pod) -> Reply[bool]:
        found = self._sim(pod)
        mine = self.world.of(found) if found is not None else self.world
        through = found is not None and found.joined and mine.quorum() and mine.syncs
        return Success(True, 0.0) if through else NoResponse("timed out", 0.0)


def read(world: World, scope: SnapshotScope, broken: frozenset[str] = frozenset()) -> ClusterSnapshot:
    """What a survey would have found had it been done in no time; `broken` names the questions that fail."""
    look = Look(world, scope)
    for questions in look.rounds():
        for question in questions:
            fault = NoResponse(f"{question.name}: timed out", 0.0) if question.name in broken else None
            look.answer(question, fault)
    return look.facts


SILENCE = POLL_TIMEOUT
"""Seconds after which a question to a silent member is given up."""

__all__ = ["NAMESPACE", "SILENCE", "Look", "Question", "read"]
