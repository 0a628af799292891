"""Schedules in which the engine's process is killed and another engine resumes the run from its Lease."""

import heapq
import random
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from tests.unit.maintenance.schedules.invariants import InvariantChecker
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS, HOLDER, FaultProfile, Schedule
from tests.unit.maintenance.schedules.sim_engine import SimEngine
from tests.unit.maintenance.sim.cluster import NAMESPACE, SimWorld
from tests.unit.maintenance.sim.snapshots import read_snapshot
from zktui.core.kube.objects import Lease
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.resume.restore import ResumeInput, build_empty_plan, list_remaining_nodes, restore_state
from zktui.maintenance.state.effects import Change, CordonNode, EvictPod, Input, StartInput
from zktui.maintenance.state.journal import EvictionStatus, get_eviction_status, has_holder
from zktui.maintenance.state.lease_record import LeaseRecord, decode_record
from zktui.safety.journal.event import JournalEvent
from zktui.safety.model.object_names import STATE_ANNOTATION
from zktui.safety.snapshot.scope import SnapshotScope


def get_unknown_status(uid: str) -> EvictionStatus:
    return EvictionStatus.UNKNOWN


class ResumeChecker(InvariantChecker):
    """A checker that applies the final invariants only to the engine that won the Lease, if several tried to resume."""

    def check_final_state(self, engine: SimEngine) -> None:
        lease = self.world.leases.get(NAMESPACE)
        if lease is None or lease.holder in ("", engine.holder):
            super().check_final_state(engine)


class KillableEngine(SimEngine):
    """An engine whose process can be killed, with its last request lost or delayed."""

    schedule: KillSchedule
    input_count: int = 0
    delivery: str = ""
    """The delivery of the next change: "" as usual, "lost" never, or "late" long after the sender was killed."""

    def send(self, change: Change) -> None:
        self.schedule.on_sent(self, change)
        if not self.delivery:
            super().send(change)
            return
        if self.delivery == "late":
            self.schedule.call_at(
                self.schedule.world.now + self.schedule.late_delay, lambda: self.apply_without_reply(change)
            )

    def apply_without_reply(self, change: Change, *, partial: bool = False) -> None:
        super().apply_without_reply(change, partial=partial)
        self.schedule.on_arrived(change)


@dataclass
class KillSchedule(Schedule):
    """A schedule that kills the engine at input number `kill_at`.

    With `same_machine`, the run is resumed on the same machine and with its journal, otherwise on another machine.
    """

    kill_at: int = 0
    delivery: str = ""
    same_machine: bool = True
    late_delay: float = 20.0
    abandoning: bool = False
    """Whether the run is taken over only to be ended."""
    node_names: tuple[str, ...] = ("node-1", "node-2")
    input_count: int = 0
    kill_count: int = 1
    """The number of engines that are killed in turn. Each is killed a few inputs later than its predecessor."""
    second_ensemble: bool = False
    """Whether an ensemble in another namespace has members on the same nodes, so that there are two Leases."""
    resumer_count: int = 1
    """The number of engines that try to resume the run at the same time."""
    steps: list[tuple[int, NodeStep | None, frozenset[PodStep]]] = field(
        default_factory=list[tuple[int, NodeStep | None, frozenset[PodStep]]]
    )
    """For each input of the first engine: its number, the current node's step, and the steps of that node's members."""
    change_inputs: list[int] = field(default_factory=list[int])
    """The numbers of the inputs after which the first engine sent a cordon or an eviction."""
    pending_resumes: int = 0
    """The number of killed runs that have not been resumed yet."""
    evictions_in_flight: dict[str, int] = field(default_factory=dict[str, int])
    """The number of evictions that were sent and have neither arrived nor been lost, by pod UID."""
    granted_evictions: dict[str, int] = field(default_factory=dict[str, int])
    """The number of evictions that the API server granted, by pod UID."""

    def __post_init__(self) -> None:
        super().__post_init__()
        self.engines.clear()
        if self.second_ensemble:
            SimWorld(self.rng, 3, parent=self.world, name="keeper", namespace="other", random_placement=True)
        self.checker: InvariantChecker = ResumeChecker(self.world)
        scope = SnapshotScope(self.ensembles, tuple(self.world.nodes), for_gates=True, for_drain_filters=True)
        plan = build_plan(read_snapshot(self.world, scope), self.node_names, self.options, self.ensembles)
        assert plan.can_start and not plan.unacknowledged, (plan.stops, plan.unacknowledged)
        first = KillableEngine(self, "run-1", plan, self.ensembles)
        first.state = create_state("run-1", plan, self.ensembles, HOLDER)
        first.holder = HOLDER
        self.engines.append(first)

    # -- checks in addition to the invariants --

    def on_sent(self, engine: KillableEngine, change: Change) -> None:
        if not isinstance(change, EvictPod):
            if isinstance(change, CordonNode) and engine is self.first_engine:
                self.change_inputs.append(self.input_count + 1)
            return
        uid = change.pod.uid
        if engine is self.first_engine:
            self.change_inputs.append(self.input_count + 1)
        assert not self.evictions_in_flight.get(uid), f"{change.pod.name} is evicted again with an attempt in flight"
        assert not self.granted_evictions.get(uid), f"{change.pod.name} is evicted again after a granted eviction"
        if engine.delivery == "late":
            self.evictions_in_flight[uid] = 1

    def on_arrived(self, change: Change) -> None:
        if isinstance(change, EvictPod):
            self.evictions_in_flight.pop(change.pod.uid, None)

    def deliver(self, engine: SimEngine, event: Input) -> None:
        evicted_before = len(self.world.evicted)
        if engine is self.first_engine and not engine.dead and self.input_count + 1 == self.kill_at:
            assert isinstance(engine, KillableEngine)
            engine.delivery = self.delivery
        super().deliver(engine, event)
        for key in self.world.evicted[evicted_before:]:
            self.granted_evictions[key.uid] = self.granted_evictions.get(key.uid, 0) + 1
        if engine is not self.first_engine or engine.dead:
            self._kill_successor_if_due(engine)
            return
        self.input_count += 1
        node = engine.state.run.node
        member_steps = frozenset(p.step for p in node.pods if p.member) if node is not None else frozenset[PodStep]()
        self.steps.append((self.input_count, node.step if node is not None else None, member_steps))
        if self.input_count == self.kill_at and not engine.state.run.status.has_ended:
            self.kill(engine)

    def _kill_successor_if_due(self, successor: SimEngine) -> None:
        assert isinstance(successor, KillableEngine)
        successor.input_count += 1
        dead_count = sum(engine.dead for engine in self.engines)
        if (
            0 < dead_count < self.kill_count
            and successor.input_count == self.kill_at + 7 * dead_count
            and not successor.is_finished
        ):
            self.kill(successor)

    def kill(self, engine: SimEngine) -> None:
        """Simulate SIGKILL. Requests that were already sent may still arrive, but the engine receives no more input."""
        engine.dead = True
        self.write_log(f"-- {engine.run_id} is killed")
        self.pending_resumes += 1
        self.call_at(self.now + (3.0 if self.same_machine else 45.0), self.resume_run)

    def run(self) -> KillSchedule:
        """Run the schedule, and continue after a kill."""
        self.call_at(self.horizon, self.abort_all)
        self.first_engine.start()
        while self.heap and (self.pending_resumes or not all(engine.is_finished for engine in self.engines)):
            when, _, action = heapq.heappop(self.heap)
            self.now = max(self.now, when)
            self.world.advance(self.now)
            action()
        return self

    # -- resuming --

    def get_lease(self) -> Lease | None:
        return self.world.leases.get(NAMESPACE)

    def resume_run(self) -> None:
        self.pending_resumes -= 1
        for number in range(self.resumer_count):
            self._start_successor(number)

    def _start_successor(self, number: int) -> None:
        lease = self.get_lease()
        if lease is None:
            # The engine was killed before it acquired a Lease, so nothing changed and there is nothing to resume.
            assert not any(n.unschedulable for n in self.world.nodes.values()) and not self.world.evicted
            return
        record = decode_record(lease.annotations[STATE_ANNOTATION])
        rng = random.Random(self.seed + self.kill_at + number)
        clock_offset, skew = (0.0, 0.0) if self.same_machine else (rng.uniform(-1e5, 1e5), rng.uniform(-600, 600))
        successor = KillableEngine(
            self, record.run_id, self.first_engine.plan, self.ensembles, clock_offset=clock_offset, skew=skew
        )
        successor.holder = f"bob@desk ({record.run_id}.{record.part + 1 + number})"
        successor.state = restore_state(record, self._build_resume_input(record, successor))
        successor.plan = successor.state.run.plan
        self.engines.append(successor)
        self.write_log(f"-- taken up by {successor.holder}")
        self.deliver(successor, StartInput())

    def _build_resume_input(self, record: LeaseRecord, successor: SimEngine) -> ResumeInput:
        names = tuple(name for name in list_remaining_nodes(record) if name in self.world.nodes)
        scope = SnapshotScope(self.ensembles, names, for_gates=True, for_drain_filters=True)
        snapshot = read_snapshot(self.world, scope, clock_offset=successor.clock_offset, timestamp=successor.timestamp)
        plan = build_plan(snapshot, names, record.options, self.ensembles)
        return ResumeInput(
            self.ensembles,
            snapshot,
            build_empty_plan(record.options) if self.abandoning else plan,
            successor.holder,
            successor.now,
            eviction_status=self._get_eviction_lookup(record),
            takeover_versions={name: lease.resource_version for name, lease in self.world.leases.items()},
            abandoning=self.abandoning,
            same_clock=self.same_machine,
        )

    def _get_eviction_lookup(self, record: LeaseRecord) -> Any:
        """Return a lookup of eviction statuses. It uses local journals only if the last Lease holder wrote them."""
        events: list[JournalEvent] = [event for engine in self.engines for event in engine.journal]
        if self.same_machine and has_holder(events, record.holder):
            return partial(get_eviction_status, events)
        return get_unknown_status

    # -- final checks --

    def assert_completed(self) -> None:
        """Assert that every node was verified, no pod was evicted twice, and no node is left cordoned."""
        last = self.engines[-1]
        if last.dead:
            return  # killed before it had a Lease: `resume_run` checked that nothing changed
        assert last.state.run.status == "done", last.state.run.message
        cordoned = [node.name for node in self.world.nodes.values() if node.unschedulable]
        assert not cordoned, f"still cordoned: {cordoned}"
        assert all(count == 1 for count in self.granted_evictions.values()), self.granted_evictions
        unverified = [node for node in last.state.run.nodes if node.step is not NodeStep.VERIFIED]
        assert not unverified, unverified


def make_kill_schedule(
    kill_at: int,
    *,
    delivery: str = "",
    same_machine: bool = True,
    seed: int = 11,
    faults: FaultProfile | None = None,
    **fields: Any,
) -> KillSchedule:
    schedule = KillSchedule(
        seed,
        faults or FaultProfile(),
        options=fields.pop("options", FAST_OPTIONS),
        horizon=500,
        kill_at=kill_at,
        **fields,
    )
    schedule.delivery, schedule.same_machine = delivery, same_machine
    return schedule


def run_schedule(schedule: KillSchedule) -> KillSchedule:
    """Run the schedule. On failure, add the last lines of its log to the error."""
    try:
        schedule.run()
    except AssertionError as error:
        tail = "\n".join(schedule.log[-40:])
        params = f"kill_at={schedule.kill_at} delivery={schedule.delivery!r} same_machine={schedule.same_machine}"
        raise AssertionError(f"{params}: {error}\n{tail}") from error
    return schedule


__all__ = ["FAST_OPTIONS", "KillSchedule", "KillableEngine", "make_kill_schedule", "run_schedule"]
