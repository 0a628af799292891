"""Polling of one ensemble for the commands that stop members outside a maintenance.

Restarts, rollouts, drills and repairs thus use the same snapshots, gates and rejoin check as a run's state machine.
"""

from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Protocol

from zktui.core.diagnosis.diagnose import explain_members
from zktui.core.diagnosis.suspects import find_suspects
from zktui.core.interfaces import Clock, DynamicClient, KubeClient, LogSource, MemberClient
from zktui.core.kube.objects import Lease, Pod, PodTemplate
from zktui.core.zookeeper.data_comparison import DataComparison
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.readers.failures.lookups import LookupMonitor, LookupReader
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.member_health import find_difference
from zktui.safety.gates.quorum import needs_quorum
from zktui.safety.gates.rejoin import StablePeriod, has_rejoined, not_rejoined_reason, track_members
from zktui.safety.gates.request import GateInput
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.gate import Gate
from zktui.safety.model.options import StopOptions
from zktui.safety.model.ways import Way
from zktui.safety.monitor.gate_log import GateLog
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.collect import read_snapshot
from zktui.safety.snapshot.next_revision import NextRevision
from zktui.safety.snapshot.restart_facts import RestartFacts
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace

GATE_POLL_INTERVAL = 1.0


class MemberMonitor:
    """Keeps the latest snapshot of an ensemble and the stable period of each member."""

    def __init__(
        self,
        cluster: KubeClient,
        members: MemberClient,
        clock: Clock,
        ensemble: Ensemble,
        reader: LookupReader | None = None,
    ) -> None:
        self._cluster = cluster
        self._members = members
        self._clock = clock
        self._reader = reader
        self._lookup_monitor: LookupMonitor | None = None
        self._on_cause: Callable[[str], object] = lambda _: None
        self._causes: list[str] = []
        self._reported: set[tuple[str, str | None]] = set()
        self._stable_periods: dict[str, StablePeriod] = {}
        self._leaders: frozenset[str] = frozenset()
        self._unproven: frozenset[str] = frozenset()
        self._gate_log = GateLog()
        self.ensemble = ensemble
        """The ensemble, with its StatefulSet and its servers' timing as they were last read."""
        self.snapshot = ClusterSnapshot(clock.now(), clock.timestamp())
        self.compares_data = True
        """Whether a member has rejoined only once its data has been compared with that of the others."""

    async def poll(
        self,
        *,
        for_gates: bool = True,
        storage_max_age: float | None = None,
        moving_nodes: frozenset[str] | None = None,
        nodes: tuple[str, ...] = (),
        next_revision: NextRevision | None = None,
        configs: bool = True,
        sessions: bool = False,
    ) -> ClusterSnapshot:
        """Read a snapshot of the ensemble. Never raises.

        Without `for_gates`, only the pods and servers are read, which is enough to follow a member but not to move one.
        The other arguments are those of `SnapshotScope`.
        """
        scope = SnapshotScope(
            (self.ensemble,),
            nodes=nodes,
            next_revision=next_revision,
            for_gates=for_gates,
            configs=configs,
            sessions=sessions,
            leaders=self._leaders,
            caught_up=frozenset(self._stable_periods),
            sync_uids=self._unproven,
            compares_data=self.compares_data,
            storage_max_age=storage_max_age,
            moving_nodes=moving_nodes,
        )
        snapshot = await read_snapshot(self._cluster, self._members, self._clock, scope, self.snapshot)
        if not for_gates or not configs:
            snapshot = replace(snapshot, configs={**self.snapshot.configs, **snapshot.configs})
        self.snapshot = snapshot

        self._refresh_ensemble(snapshot)
        self._track_members(snapshot)
        self._update_causes()
        return snapshot

    def add_facts(self, facts: RestartFacts) -> None:
        """Add the facts of a review to the latest snapshot. Later polls keep them until they are read again."""
        self.snapshot = facts.add_to(self.snapshot)

    def _refresh_ensemble(self, snapshot: ClusterSnapshot) -> None:
        statefulset = snapshot.get_statefulset(self.ensemble).value if self.ensemble.is_statefulset else None
        ensemble = replace(self.ensemble, statefulset=statefulset or self.ensemble.statefulset)
        self.ensemble = ensemble.with_timing(snapshot.get_config(ensemble))

    def _track_members(self, snapshot: ClusterSnapshot) -> None:
        """Update the stable periods, the known leader, and the members that have yet to prove that they are in sync."""
        now = self._clock.now()
        leader = snapshot.find_leader(self.ensemble)
        self._stable_periods = track_members(snapshot, (self.ensemble,), self._stable_periods, now)

        members = snapshot.list_members(self.ensemble)
        serving = {
            member.pod.uid for member in members if member.report.is_serving(now) and not member.pod.is_terminating
        }
        # A sync opens a session, so it is only tried once comparing zxids with the known leader has proved nothing.
        has_compared = leader is not None and leader.pod.uid in self._leaders
        self._unproven = frozenset(serving - self._stable_periods.keys()) if has_compared else frozenset()
        if leader is not None:
            self._leaders = frozenset({leader.pod.uid})

    @asynccontextmanager
    async def reporting_causes(self, on_cause: Callable[[str], object]) -> AsyncGenerator[None]:
        """Look up in the background why members are down, and pass each new cause to `on_cause` at the next poll."""
        monitor = LookupMonitor(self._reader, self._clock) if self._reader is not None else None
        self._lookup_monitor = monitor
        self._on_cause = on_cause
        try:
            yield
        finally:
            self._lookup_monitor = None
            if monitor is not None:
                await monitor.close()

    def _update_causes(self) -> None:
        if self._lookup_monitor is None or self.snapshot.pods[self.ensemble.key].value is None:
            return

        facts = self.snapshot.build_facts(self.ensemble)
        lookups = self._lookup_monitor.update(find_suspects(facts))
        self._causes = []
        for problem in explain_members(replace(facts, lookups=lookups)):
            cause = f"{problem.summary}: {problem.explanation}"
            self._causes.append(cause)
            # A member in a crash loop changes its state every few seconds, but not its explanation.
            if (problem.subject, problem.explanation) not in self._reported:
                self._reported.add((problem.subject, problem.explanation))
                self._on_cause(cause)

    def add_causes(self, message: str) -> str:
        """Return the message, followed by the causes that were known at the latest poll."""
        return ". ".join((message, *self._causes))

    def now(self) -> float:
        return self._clock.now()

    @property
    def difference(self) -> DataComparison | None:
        """The comparison that has proven that the members have different data, if any."""
        return find_difference(self.snapshot, self.ensemble)

    def find_pod(self, name: str) -> Pod | None:
        return next((pod for pod in self.snapshot.get_member_pods(self.ensemble) if pod.name == name), None)

    def forget(self, pod: Pod) -> None:
        """Make a member prove again that it has caught up, because its server was restarted in the same pod."""
        self._stable_periods.pop(pod.uid, None)

    def has_rejoined(self, pod: Pod, stabilization: float = 0.0) -> bool:
        return has_rejoined(self.snapshot, self._stable_periods, pod.uid, stabilization, self._clock.now())

    def have_all_rejoined(self) -> bool:
        """Return whether the ensemble has members and all of them have rejoined."""
        pods = self.snapshot.get_member_pods(self.ensemble)
        return bool(pods) and all(self.has_rejoined(pod) for pod in pods)

    def describe_absence(self, pod: Pod) -> str:
        """Describe why this member has not rejoined yet."""
        if self.has_rejoined(pod):
            return "still in the stabilization period"
        return not_rejoined_reason(self.snapshot, self.ensemble, pod, self._clock.now())

    def find_member(self, uid: str) -> Member | None:
        return next((member for member in self.snapshot.list_members(self.ensemble) if member.pod.uid == uid), None)

    async def poll_for_stop(
        self,
        way: Way,
        pods: Sequence[Pod],
        options: StopOptions,
        *,
        template: PodTemplate | None = None,
        storage_max_age: float | None = None,
        sessions: bool = False,
    ) -> ClusterSnapshot:
        """Read what the gates of these members need. `template` is the one that a rollout has yet to set."""
        nodes = () if way is Way.SIGNAL else tuple(dict.fromkeys(pod.node for pod in pods if pod.node))
        return await self.poll(
            nodes=nodes,
            moving_nodes=frozenset(nodes),
            next_revision=NextRevision(template) if way.is_rollout else None,
            configs=self._needs_voter_lists(way, pods, options),
            storage_max_age=storage_max_age,
            sessions=sessions,
        )

    def _needs_voter_lists(self, way: Way, pods: Sequence[Pod], options: StopOptions) -> bool:
        """Without a quorum, the lists take so long that all other evidence expires. Read them only if they decide."""
        members = self.snapshot.list_members(self.ensemble)
        if way in (Way.EVICTION, Way.SIGNAL):
            members = [member for member in members if any(pod.uid == member.pod.uid for pod in pods)]
        return not members or any(needs_quorum(member, options.acknowledged) for member in members)

    def build_gate_input(self, pod: Pod, way: Way, options: StopOptions, locks: Sequence[LeaseLock] = ()) -> GateInput:
        """`locks` has the Lease of each of the ensemble's namespaces. A review passes none."""
        leases: list[Lease] = [lock.lease for lock in locks if lock.lease is not None]
        return GateInput(
            ensemble=self.ensemble,
            pod=pod.key,
            node="",
            options=options,
            holder=locks[0].holder if locks else "",
            leases={lease.namespace: lease for lease in leases},
            way=way,
            stable_since={uid: period.since for uid, period in self._stable_periods.items()},
        )

    def evaluate_gates(self, request: GateInput) -> tuple[Gate, ...]:
        """Evaluate a member's gates on the latest snapshot, which must come from `poll_for_stop`."""
        gates = evaluate_gates(self.snapshot, request, self._clock.now())
        self._gate_log.update(request.pod, gates)
        return gates


class MonitorClients(Protocol):
    """The clients that a monitor reads from. The clients of every operation provide them."""

    @property
    def cluster(self) -> KubeClient: ...
    @property
    def members(self) -> MemberClient: ...
    @property
    def objects(self) -> DynamicClient: ...
    @property
    def clock(self) -> Clock: ...
    @property
    def logs(self) -> LogSource | None: ...


def create_monitor(clients: MonitorClients, ensemble: Ensemble) -> MemberMonitor:
    """Create a monitor that also looks up why a member is absent, provided that logs can be read."""
    reader = None
    if clients.logs is not None:
        reader = LookupReader(clients.logs, clients.clock, clients.objects, clients.cluster)
    return MemberMonitor(clients.cluster, clients.members, clients.clock, ensemble, reader)
