"""Polls one ensemble for the commands that move members outside a maintenance run: rollouts, drills and repairs.

It feeds the same survey into the same gates and the same rejoin check as a run's state machine does.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Protocol

from msgspec.structs import replace

from zktui.core.diagnosis.absences import CauseFinder, CauseMonitor, find_absences
from zktui.core.interfaces import Clock, DynamicClient, KubeClient, LogSource, MemberClient
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.gates.evaluate import Asked, Moved, judge_move
from zktui.maintenance.gates.rejoin import is_back, lacks, track_members
from zktui.maintenance.model.errors import CannotBegin
from zktui.maintenance.model.run import Gate, Options, Standing
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.collect import survey
from zktui.maintenance.snapshot.scope import Scope
from zktui.maintenance.state.lease_lock import Holder
from zktui.maintenance.state.run_state import Good

GATE_TIMEOUT = 60.0
"""Seconds, in addition to the dwell, for which a drill or a repair waits for gates that can open by themselves."""
GATE_INTERVAL = 1.0


class MemberMonitor:
    """Keeps the latest survey of an ensemble, and since when each member has been serving."""

    def __init__(
        self,
        cluster: KubeClient,
        members: MemberClient,
        clock: Clock,
        ensemble: Ensemble,
        finder: CauseFinder | None = None,
    ) -> None:
        self._cluster = cluster
        self._members = members
        self._clock = clock
        self._finder = finder
        self._cause_monitor: CauseMonitor | None = None
        self._on_cause: Callable[[str], object] = lambda _: None
        self._causes: tuple[str, ...] = ()
        self._tracked: dict[str, Good] = {}
        self._leaders: frozenset[str] = frozenset()
        self._unproven: frozenset[str] = frozenset()
        self.ensemble = ensemble
        """The ensemble, with its StatefulSet and its servers' timing as they were last read."""
        self.facts = Facts(clock.now(), clock.timestamp())

    async def poll(self, *, decide: bool = True) -> Facts:
        """Survey the ensemble. Never raises.

        Without `decide` only the pods and servers are read, which is enough to follow a member but not to move one.
        """
        scope = Scope(
            (self.ensemble,),
            decide=decide,
            leaders=self._leaders,
            proven=frozenset(self._tracked),
            sync=self._unproven,
        )
        facts = await survey(self._cluster, self._members, self._clock, scope, self.facts)
        self.facts = facts = facts if decide else replace(facts, configs={**self.facts.configs, **facts.configs})
        statefulset = facts.statefulset(self.ensemble).value if self.ensemble.is_statefulset else None
        ensemble = replace(self.ensemble, statefulset=statefulset or self.ensemble.statefulset)
        self.ensemble = ensemble = ensemble.with_timing(facts.config(ensemble))
        now, leader = self._clock.now(), facts.leader(ensemble)
        self._tracked = track_members(facts, (ensemble,), self._tracked, now)
        # A sync opens a session, so it is only tried once comparing zxids with the known leader has proved nothing.
        compared = leader is not None and leader.pod.uid in self._leaders
        serving = {m.pod.uid for m in facts.members(ensemble) if m.report.is_serving(now) and not m.pod.is_terminating}
        self._unproven = frozenset(serving - self._tracked.keys()) if compared else frozenset()
        if leader is not None:
            self._leaders = frozenset({leader.pod.uid})
        self._update_causes()
        return facts

    @asynccontextmanager
    async def reporting_causes(self, on_cause: Callable[[str], object]) -> AsyncGenerator[None]:
        """Look up in the background why members are down, and pass each new cause to `on_cause` at the next poll."""
        self._cause_monitor = monitor = CauseMonitor(self._finder, self._clock) if self._finder is not None else None
        self._on_cause = on_cause
        try:
            yield
        finally:
            self._cause_monitor = None
            if monitor is not None:
                await monitor.close()

    def _update_causes(self) -> None:
        facts, ensemble = self.facts, self.ensemble
        if self._cause_monitor is None or facts.pods[ensemble.key].value is None:
            return
        known = self._cause_monitor.update(find_absences(ensemble, facts.members(ensemble), facts.config(ensemble)))
        causes = tuple(f"{explained.absence.name} is down: {explained.cause}" for explained in known)
        for cause in causes:
            if cause not in self._causes:
                self._on_cause(cause)
        self._causes = causes

    def add_causes(self, message: str) -> str:
        """Return the message, followed by the causes that were known at the latest poll."""
        return ". ".join((message, *self._causes))

    def find_pod(self, name: str) -> Pod | None:
        return next((pod for pod in self.facts.members_pods(self.ensemble) if pod.name == name), None)

    def forget(self, pod: Pod) -> None:
        """Make a member prove again that it has caught up, because its server was restarted in the same pod."""
        self._tracked.pop(pod.uid, None)

    def is_back(self, pod: Pod, dwell: float = 0.0) -> bool:
        return is_back(self.facts, self._tracked, pod.uid, dwell, self._clock.now())

    def are_all_back(self) -> bool:
        """Whether the ensemble has members, and every one of them is back."""
        pods = self.facts.members_pods(self.ensemble)
        return bool(pods) and all(self.is_back(pod) for pod in pods)

    def describe_absence(self, pod: Pod) -> str:
        """Describe what keeps this member from being back."""
        if self.is_back(pod):
            return "has not served for the dwell yet"
        return lacks(self.facts, self.ensemble, pod, self._clock.now())

    def judge(
        self,
        pod: Pod,
        options: Options | None,
        lease: Holder | None,
        *,
        moved: tuple[Moved, ...] = (),
        evicted: frozenset[str] = frozenset(),
        accepted_disruptions: frozenset[str] = frozenset(),
    ) -> tuple[Gate, ...]:
        """Evaluate the quorum, settled and alone gates for this member on the latest survey.

        A command without --spare and --accept-outage passes no `options`. A review passes no `lease`:
        it has not taken one yet, and checks for other holders with `holder.free`.
        """
        held = lease.lease if lease is not None else None
        asked = Asked(
            self.ensemble,
            pod.key,
            "",
            options or Options(),
            lease.holder if lease is not None else "",
            {held.namespace: held} if held is not None else {},
            moved=moved,
            good_since={uid: good.since for uid, good in self._tracked.items()},
            evicted=evicted,
            accepted_disruptions=accepted_disruptions,
            has_options=options is not None,
        )
        facts = self.facts if lease is not None else replace(self.facts, leases={})
        return judge_move(facts, asked, pod, self._clock.now())

    async def wait_for_gates(
        self,
        lease: Holder,
        read_gates: Callable[[], Awaitable[Sequence[Gate]]],
        on_wait: Callable[[str], object] = lambda _: None,
    ) -> Sequence[Gate]:
        """Keep the lease and call `read_gates` until every gate is open, and return those gates.

        Raises CannotBegin when a gate is blocked, or is still waiting after `GATE_TIMEOUT` and the dwell.
        """
        started = self._clock.now()
        reported: list[str] | None = None
        while True:
            renewed = await lease.keep()
            gates = await read_gates()
            closed = [gate for gate in gates if not gate.open]
            if blocked := next((gate for gate in closed if gate.standing is Standing.BLOCKED), None):
                raise CannotBegin(f"The {blocked.name} gate is closed: {blocked.evidence}.", blocked.unblock)
            if renewed and not closed:
                return gates
            awaited = [f"{gate.name}: {gate.evidence}" for gate in closed] or ["the lease to be renewed"]
            timeout = GATE_TIMEOUT + self.ensemble.stabilization_period
            if self._clock.now() - started >= timeout:
                hint = next((gate.unblock for gate in closed), "")
                raise CannotBegin(f"Waited {timeout:.0f} s in vain for {awaited[0]}.", hint)
            if reported != (names := [gate.name.value for gate in closed]):
                reported = names
                on_wait(f"waiting for {'; '.join(awaited)}")
            await self._clock.sleep(GATE_INTERVAL)


class MonitorPorts(Protocol):
    """The ports that a monitor reads through. Those of rollouts and of drills both provide them."""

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


def create_monitor(ports: MonitorPorts, ensemble: Ensemble) -> MemberMonitor:
    """Create a monitor that also looks up why a member is absent, provided that logs can be read."""
    finder = CauseFinder(ports.logs, ports.objects, ports.cluster) if ports.logs is not None else None
    return MemberMonitor(ports.cluster, ports.members, ports.clock, ensemble, finder)
