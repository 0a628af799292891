"""Reading of snapshots from the simulated cluster, with each request answered at its own moment.

The real reader makes three rounds of parallel requests, so a snapshot never reflects a single moment.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import NAMESPACE, SimWorld
from tests.unit.maintenance.sim.servers import SimPod
from zktui.core.interfaces import NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import Pod, PodSpec
from zktui.core.zookeeper.types import EnsembleKey, MemberReport, ServerMode
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, OwnerKey, to_observation
from zktui.safety.snapshot.member_queries import POLL_TIMEOUT
from zktui.safety.snapshot.paths import list_due_in_scope
from zktui.safety.snapshot.scope import SnapshotScope


@dataclass(frozen=True)
class ReadRequest:
    """One read. `fetch` reads the world's current state, and `times_out` returns whether a poll will get no reply."""

    name: str
    fetch: Callable[[], Reply[Any]]
    store: Callable[[Observation[Any]], None]
    times_out: Callable[[], bool] = lambda: False


@dataclass
class SnapshotReader:
    """One engine's snapshot read in progress. Its monotonic clock is `clock_offset` seconds ahead of the world's."""

    world: SimWorld
    scope: SnapshotScope
    clock_offset: float = 0.0
    timestamp: float | None = None
    requested_at: float = field(init=False)
    fields: dict[str, Any] = field(default_factory=dict[str, Any])
    """The snapshot's fields that have been read so far."""

    def __post_init__(self) -> None:
        self.requested_at = self.started_at = self.world.now + self.clock_offset
        self.timestamp = self.world.timestamp if self.timestamp is None else self.timestamp

    @property
    def snapshot(self) -> ClusterSnapshot:
        """The snapshot of everything that has been read so far."""
        return ClusterSnapshot(self.started_at, self.timestamp or 0.0, **self.fields)

    def add_paths(self, previous: ClusterSnapshot | None) -> ClusterSnapshot:
        """Return the snapshot with the earlier results of election paths, after trying those that are due."""
        snapshot = replace(self.snapshot, paths=previous.paths if previous is not None else {})
        now = self.world.now + self.clock_offset
        results = {
            path: replace(self._get_world(ensemble.key).try_path(path), at=now)
            for ensemble in self.scope.ensembles
            for path in list_due_in_scope(self.scope, snapshot, ensemble, now)
        }
        return replace(snapshot, paths={**snapshot.paths, **results})

    def iter_rounds(self) -> Iterator[list[ReadRequest]]:
        """Yield each round of requests. Rounds depend on earlier results, so complete each before taking the next."""
        yield [self._request_pods(e.key) for e in self.scope.ensembles]
        self._begin_round()
        pods = self._select_pods_to_poll()
        polled_first = [
            pod for pod in pods if pod.is_terminating or pod.uid in self.scope.leaders | self.scope.caught_up
        ]
        yield [
            *self._request_objects(),
            *self._request_polls(polled_first),
            *self._request_configs(),
            *self._request_syncs(pods),
        ]
        self._begin_round()
        yield [*self._request_polls([pod for pod in pods if pod not in polled_first]), *self._request_followups()]

    def _begin_round(self) -> None:
        self.requested_at = self.world.now + self.clock_offset

    def complete(self, request: ReadRequest, fault: Reply[Any] | None = None) -> None:
        """Store the request's result from the world's current state, or store `fault` instead."""
        reply = fault if fault is not None else request.fetch()
        # An observation is dated by its request, on the requester's clock.
        if isinstance(reply, Success):
            request.store(Observation(self.requested_at, reply.value, ""))
        else:
            request.store(to_observation(replace(reply, at=self.requested_at), request.name))

    def _make_item_setter(self, name: str, key: Any) -> Callable[[Observation[Any]], None]:
        return lambda observation: self.fields.setdefault(name, {}).__setitem__(key, observation)

    def _make_field_setter(self, name: str) -> Callable[[Observation[Any]], None]:
        return lambda observation: self.fields.__setitem__(name, observation)

    def _get_world(self, key: EnsembleKey) -> SimWorld:
        return next(w for w in (self.world, *self.world.neighbors) if w.name == key.name)

    def _list_worlds(self, namespace: str) -> list[SimWorld]:
        return [w for w in (self.world, *self.world.neighbors) if w.namespace == namespace]

    def _to_success(self, value: Any) -> Success[Any]:
        return Success(value, 0.0)

    # -- the rounds --

    def _request_pods(self, key: EnsembleKey) -> ReadRequest:
        if not key.name:
            return ReadRequest(
                "pods",
                lambda: self._to_success(self._list_namespace_pods(key.namespace)),
                self._make_item_setter("pods", key),
            )
        world = self._get_world(key)
        return ReadRequest(
            "pods",
            lambda: self._to_success(tuple(self.world.to_api_pod(p) for p in world.list_members())),
            self._make_item_setter("pods", key),
        )

    def _list_namespace_pods(self, namespace: str) -> tuple[Pod, ...]:
        """Return all pods in the namespace, because without a StatefulSet there is no selector."""
        return tuple(pod for pod in map(self.world.to_api_pod, self.world.pods.values()) if pod.namespace == namespace)

    def _request_objects(self) -> Iterator[ReadRequest]:
        ensemble_namespaces = {e.namespace for e in self.scope.ensembles}
        for name in self.scope.nodes:
            yield ReadRequest("node", lambda n=name: self._get_node(n), self._make_item_setter("target_nodes", name))
            yield self._request_node_pods(name)
        for namespace in sorted(ensemble_namespaces | self.scope.namespaces):
            yield self._request_budgets(namespace)
        if held_node := self.scope.node_lease:
            yield ReadRequest(
                "node lease", lambda: self.world.get_node_lease(held_node), self._make_field_setter("node_lease")
            )
        if self.scope.for_gates or self.scope.all_nodes:
            yield ReadRequest(
                "nodes",
                lambda: self._to_success(tuple(self.world.to_api_node(n) for n in self.world.nodes.values())),
                self._make_field_setter("nodes"),
            )
        if self.scope.for_gates or self.scope.statefulsets:
            yield from map(self._request_statefulsets, sorted(ensemble_namespaces))
        if not self.scope.for_gates:
            return
        yield ReadRequest(
            "volumes", lambda: self._to_success(self.world.list_volumes()), self._make_field_setter("volumes")
        )
        for namespace in sorted(ensemble_namespaces):
            yield ReadRequest(
                "claims",
                lambda n=namespace: self._to_success(self._list_claims(n)),
                self._make_item_setter("claims", namespace),
            )
            yield ReadRequest(
                "lease", lambda n=namespace: self._get_lease(n), self._make_item_setter("leases", namespace)
            )

    def _request_followups(self) -> Iterator[ReadRequest]:
        snapshot = self.snapshot
        if self.scope.for_gates:
            yield from (self._request_node_pods(name) for name in self.world.nodes if name not in snapshot.pods_by_node)
        for daemonset in sorted(self.scope.checks.daemonsets):
            setter = self._make_item_setter("daemonsets", daemonset)
            yield ReadRequest("owner", lambda: self._to_success(PodSpec()), setter)
        if self.scope.for_drain_filters:
            node_pods = [p for n in self.scope.nodes for p in snapshot.pods_by_node[n].value or ()]
            for pod in node_pods:
                if pod.owner is not None and pod.owner.kind == "DaemonSet":
                    key = OwnerKey(pod.namespace, "DaemonSet", pod.owner.name)
                    yield ReadRequest("owner", lambda: self._to_success(True), self._make_item_setter("owners", key))
            for namespace in sorted({p.namespace for p in node_pods}):
                if namespace not in snapshot.budgets:
                    yield self._request_budgets(namespace)
                if namespace not in snapshot.statefulsets:
                    yield self._request_statefulsets(namespace)

    def _list_claims(self, namespace: str) -> tuple[Any, ...]:
        return tuple(claim for world in self._list_worlds(namespace) for claim in world.list_claims())

    def _request_budgets(self, namespace: str) -> ReadRequest:
        def fetch() -> Reply[Any]:
            return self._to_success(tuple(b for w in self._list_worlds(namespace) for b in w.list_budgets()))

        return ReadRequest("budgets", fetch, self._make_item_setter("budgets", namespace))

    def _request_statefulsets(self, namespace: str) -> ReadRequest:
        def fetch() -> Reply[Any]:
            return self._to_success(tuple(w.get_statefulset() for w in self._list_worlds(namespace)))

        return ReadRequest("statefulsets", fetch, self._make_item_setter("statefulsets", namespace))

    def _request_node_pods(self, name: str) -> ReadRequest:
        def fetch() -> Reply[Any]:
            return self._to_success(tuple(self.world.to_api_pod(p) for p in self.world.pods.values() if p.node == name))

        return ReadRequest("on_node", fetch, self._make_item_setter("pods_by_node", name))

    def _get_node(self, name: str) -> Reply[Any]:
        node = self.world.nodes.get(name)
        return self._to_success(self.world.to_api_node(node)) if node else Rejection(404, "NotFound", "not found", 0.0)

    def _get_lease(self, namespace: str) -> Reply[Any]:
        lease = self.world.leases.get(namespace)
        return self._to_success(lease) if lease else Rejection(404, "NotFound", "not found", 0.0)

    # -- members --

    def _select_pods_to_poll(self) -> list[Pod]:
        """Return the listed members that are Running. Report the others as unreachable, since they have no process."""
        running: list[Pod] = []
        snapshot = self.snapshot
        for ensemble in self.scope.ensembles:
            for pod in snapshot.get_member_pods(ensemble):
                if pod.phase == "Running":
                    running.append(pod)
                else:
                    report = MemberReport(
                        pod.key, snapshot.at, ServerMode.UNREACHABLE, error=f"the pod is {pod.status}"
                    )
                    self._store_report(pod, report)
        return running

    def _store_report(self, pod: Pod, report: MemberReport) -> None:
        self.fields.setdefault("reports", {})[pod.uid] = report

    def _request_polls(self, pods: list[Pod]) -> Iterator[ReadRequest]:
        for pod in pods:

            def store(observation: Observation[Any], pod: Pod = pod) -> None:
                report: MemberReport | None = observation.value
                waited = UNRESPONSIVE_TIMEOUT if observation.reason.endswith("timed out") else 0.0
                unreachable = MemberReport(
                    pod.key, observation.at, ServerMode.UNREACHABLE, error=observation.reason, duration=waited
                )
                self._store_report(pod, replace(report, at=observation.at) if report is not None else unreachable)

            yield ReadRequest("poll", lambda p=pod: self._poll(p), store, lambda p=pod: self._poll_times_out(p))

    def _poll_times_out(self, pod: Pod) -> bool:
        reply = self._poll(pod)
        return isinstance(reply, NoResponse) and reply.error == "timed out"

    def _find_sim_pod(self, pod: Pod) -> SimPod | None:
        return self.world.pods.get(pod.uid)

    def _poll(self, pod: Pod) -> Reply[MemberReport]:
        sim_pod = self._find_sim_pod(pod)
        if sim_pod is not None and sim_pod.unknown_group is not None:
            return sim_pod.unknown_group.poll(sim_pod)
        report = self.world.get_owner_world(sim_pod).get_report(sim_pod) if sim_pod is not None else None
        if report is None or report.mode is ServerMode.UNREACHABLE:
            return NoResponse("timed out", 0.0)
        return Success(report, 0.0)

    def _request_configs(self) -> Iterator[ReadRequest]:
        if not self.scope.for_gates or not self.scope.configs:
            return
        snapshot = self.snapshot
        for ensemble in (e for e in self.scope.ensembles if e.name):
            ensemble_world = self._get_world(ensemble.key)
            pods = [p for p in snapshot.get_member_pods(ensemble) if p.phase == "Running" and not p.is_terminating]

            def fetch(world: SimWorld = ensemble_world, pods: list[Pod] = pods) -> Reply[Any]:
                up = [p for p in map(self._find_sim_pod, pods) if p is not None and p.is_up(world.now)]
                config = replace(world.get_config(), at=self.requested_at)
                return self._to_success(config) if up else NoResponse("no member tells its configuration", 0.0)

            yield ReadRequest("config", fetch, self._make_item_setter("configs", ensemble.key))

    def _request_syncs(self, pods: list[Pod]) -> Iterator[ReadRequest]:
        for pod in pods:
            if pod.uid in self.scope.sync_uids:

                def store(observation: Observation[Any], uid: str = pod.uid) -> None:
                    if observation.value:
                        self.fields["synced"] = self.fields.get("synced", frozenset[str]()) | {uid}

                yield ReadRequest("sync", lambda p=pod: self._sync(p), store)

    def _sync(self, pod: Pod) -> Reply[bool]:
        sim_pod = self._find_sim_pod(pod)
        world = self.world.get_owner_world(sim_pod) if sim_pod is not None else self.world
        succeeds = sim_pod is not None and sim_pod.joined and world.has_quorum() and world.sync_succeeds
        return Success(True, 0.0) if succeeds else NoResponse("timed out", 0.0)


def read_snapshot(
    world: SimWorld,
    scope: SnapshotScope,
    failing: frozenset[str] = frozenset(),
    *,
    clock_offset: float = 0.0,
    timestamp: float | None = None,
) -> ClusterSnapshot:
    """Return the snapshot that would be read if reads took no time.

    `failing` names the requests that fail. `clock_offset` and `timestamp` set the clocks of the machine that reads.
    """
    reader = SnapshotReader(world, scope, clock_offset, timestamp)
    for requests in reader.iter_rounds():
        for request in requests:
            fault = NoResponse(f"{request.name}: timed out", 0.0) if request.name in failing else None
            reader.complete(request, fault)
    return reader.snapshot


UNRESPONSIVE_TIMEOUT = POLL_TIMEOUT
"""The seconds after which a request to an unresponsive member times out."""

__all__ = ["NAMESPACE", "UNRESPONSIVE_TIMEOUT", "ReadRequest", "SnapshotReader", "read_snapshot"]
