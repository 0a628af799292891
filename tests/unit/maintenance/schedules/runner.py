"""Random schedules, which drive state machines against the simulated cluster from an event heap, without asyncio.

A seed determines a schedule. The invariants (invariants.py) are checked throughout, and a violation raises
AssertionError.
"""

import heapq
import random
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Self

from msgspec.structs import replace

from tests.unit.maintenance.schedules.coverage import ACTIVE_STEPS
from tests.unit.maintenance.schedules.faults import (
    FAULT_ACTIONS,
    TARGETED_KINDS,
    add_lost_paths,
    simulate_user,
    trigger_targeted_fault,
)
from tests.unit.maintenance.schedules.sim_engine import SimEngine
from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.maintenance.sim.scaled_ensembles import VoterViewChecker, maybe_assign_weights, maybe_scale_up
from tests.unit.maintenance.sim.snapshots import read_snapshot
from tests.unit.maintenance.sim.unknown_servers import (
    UNKNOWN_SERVER_PROBABILITY,
    add_unknown_server_faults,
    maybe_add_unknown_servers,
)
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.run import CommandKind, NodeStep
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.state.effects import Input
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.model.unknown_servers import UNKNOWN_SERVER_CODE
from zktui.safety.snapshot.scope import SnapshotScope

__all__ = ["HOLDER", "FaultProfile", "Schedule", "read_snapshot"]

HOLDER = "ann@laptop (run-1)"
FAST_OPTIONS = Options(ignore_daemonsets=True, hold=Hold(HoldKind.SECONDS, 1.0), dwell=2.0)
ABORT_TIMEOUT = 200.0
"""The seconds within which an aborted run must end, even if its process is suspended."""


@dataclass
class FaultProfile:
    """The probability of each kind of failure. `events` is the number of faults injected at random times."""

    reject_rate: float = 0.0
    loss_rate: float = 0.0
    slow_rate: float = 0.0
    read_error_rate: float = 0.0
    journal_error_rate: float = 0.0
    events: int = 0
    targeted_events: int = 0
    """The number of faults that are injected when the run reaches a particular step."""
    rival_rate: float = 0.0
    """The probability that a second engine starts a competing run."""
    lost_path_rate: float = 0.0
    """The probability that election paths fail at some time."""
    kinds: tuple[str, ...] = (*FAULT_ACTIONS, *["roll"] * 3, *["override"] * 4)


@dataclass
class Schedule:
    """A simulation of runs from their start until they end, or until `horizon`, after which they are aborted.

    With `randomized`, the ensemble and the options are chosen at random.
    """

    seed: int
    faults: FaultProfile = field(default_factory=FaultProfile)
    node_count: int = 2
    horizon: float = 90.0
    options: Options = FAST_OPTIONS
    replicas: int = 3
    ordered: bool | None = None
    spare_nodes: int = 1
    """The number of nodes without a member."""
    randomized: bool = False
    unknown_server_rate: float = UNKNOWN_SERVER_PROBABILITY
    """The probability that a randomized world has ZooKeeper servers of no known ensemble."""
    log: list[str] = field(default_factory=list[str])

    def __post_init__(self) -> None:
        self.rng = random.Random(self.seed)
        self.heap: list[tuple[float, int, Callable[[], None]]] = []
        self.sequence = 0
        self.now = 0.0
        self._engines: list[SimEngine] = []
        self._initialized = False
        self.targeted_faults: list[tuple[NodeStep, str]] = []
        self.pending_resumes = 0
        """The number of killed runs that are still to be resumed."""
        self.blocking_reason = ""
        """The reason that the plan cannot start, or "" if it can."""
        ordered = self.rng.random() < 0.5 if self.ordered is None else self.ordered
        self.world = (
            self.make_world()
            if self.randomized
            else SimWorld(self.rng, self.replicas, ordered=ordered, spare_nodes=self.spare_nodes)
        )
        self.accepts_unknown_servers = self.seed % 4 != 3
        """Whether the user acknowledges the eviction of unknown servers."""
        if self.randomized:
            for ensemble in self.worlds:
                maybe_scale_up(ensemble, self.seed)
                maybe_assign_weights(ensemble, self.seed)
            maybe_add_unknown_servers(self.world, self.seed, self.unknown_server_rate)
        self.checker = VoterViewChecker(self.world)
        if self.randomized:
            self.options = self.make_options()
            if any(ensemble.weights for ensemble in self.worlds) and self.seed % 2:
                self.options = replace(self.options, accept_outage=False)
        if not self.randomized:
            self._add_first_engine()

    def _add_first_engine(self) -> None:
        self._initialized = True
        self.add_engine("run-1")

    @property
    def engines(self) -> list[SimEngine]:
        """The engines. A randomized schedule is planned on first use, because many are only inspected and never run."""
        if not self._initialized:
            self._add_first_engine()
        return self._engines

    @property
    def worlds(self) -> list[SimWorld]:
        return [self.world, *self.world.neighbors]

    @property
    def ensembles(self) -> tuple[Ensemble, ...]:
        return tuple(w.get_ensemble() for w in self.worlds)

    # -- shortcuts for tests of a single run --

    @property
    def first_engine(self) -> SimEngine:
        return self.engines[0]

    @property
    def state(self) -> MachineState:
        return self.first_engine.state

    @state.setter
    def state(self, state: MachineState) -> None:
        self.first_engine.state = state

    @property
    def plan(self) -> Plan:
        return self.first_engine.plan

    @plan.setter
    def plan(self, plan: Plan) -> None:
        self.first_engine.plan = plan

    # -- setup --

    def make_world(self) -> SimWorld:
        """Return a world with an ensemble of random size and shape, and sometimes a second ensemble."""
        rng = self.rng
        replicas, observers = rng.choice(((3, 0), (3, 0), (3, 0), (4, 1), (5, 0), (5, 0), (6, 1), (2, 0), (1, 0)))
        world = SimWorld(
            rng,
            replicas,
            observers,
            ordered=rng.random() < 0.5,
            spare_nodes=rng.choice((0, 1, 1, 2)),
            random_placement=rng.random() < 0.7,
            local_volumes=rng.random() < 0.2,
            recreate_web_pods=rng.random() < 0.5,
            data_on_empty_dir=rng.random() < 0.1,
            budget_sync_interval=rng.choice((0.0, 0.0, 1.1)),
            unhealthy_policy=rng.choice(("IfHealthyBudget", "IfHealthyBudget", "AlwaysAllow")),
            budget_count=0 if rng.random() < 0.1 else 1,
            strategy="OnDelete" if rng.random() < 0.35 else "RollingUpdate",
            partition=rng.choice((0, 0, 0, 1)),
            external_voters=1 if rng.random() < 0.05 else 0,
            mntr_enabled=rng.random() < 0.3,
            anti_affinity=rng.random() < 0.5,
            web_budget=rng.choice((None, None, 1)),
            web_owner_kind=rng.choice(("ReplicaSet", "ReplicaSet", "StatefulSet")),
        )
        if not world.ordered:
            world.ready_requires_serving = rng.random() < 0.6
        if rng.random() < 0.25 and len(world.nodes) >= 3:
            namespace = rng.choice(("default", "other"))
            SimWorld(
                rng,
                3,
                ordered=rng.random() < 0.5,
                parent=world,
                name="keeper",
                namespace=namespace,
                random_placement=True,
            )
        return world

    def make_options(self) -> Options:
        rng = self.rng
        hold = rng.choice(
            (Hold(HoldKind.SECONDS, 1.0), Hold(HoldKind.SECONDS, 0.0), Hold(HoldKind.ASK), Hold(HoldKind.LEAVE))
        )
        return Options(
            ignore_daemonsets=True,
            delete_emptydir_data=True,
            accept_outage=True,
            hold=hold,
            dwell=rng.choice((None, 1.0, 6.0, 9.0)),
            timeout=rng.choice((0.0, 0.0, 15.0, 40.0)),
            grace_period=rng.choice((None, None, 1)),
            skip_wait_for_delete_timeout=rng.choice((0, 0, 3)),
            spare=rng.choice((None, None, 0)),
            yes=rng.random() < 0.6,
            keep_node=rng.choices((True, None, False), weights=(3, 6, 1))[0],
            pod_selector="app!=web" if rng.random() < 0.05 else "",
        )

    def add_engine(self, run_id: str, *, clock_offset: float = 0.0, skew: float = 0.0) -> SimEngine | None:
        """Plan a run from the current state and add an engine for it. Return None if the plan cannot start."""
        count = min(self.node_count, len(self.world.nodes))
        options = replace(self.options, force=True) if self.world.unknown_groups else self.options  # for bare pods
        if options.hold.kind is HoldKind.LEAVE:
            count = min(1, count)
        plan = self.build_acknowledged_plan(self.pick_nodes(count), options)
        if not plan.can_start and not self.accepts_unknown_servers:
            unknown_server_nodes = {pod.node for group in self.world.unknown_groups for pod in group.pods}
            others = [name for name in sorted(self.world.nodes) if name not in unknown_server_nodes]
            plan = self.build_acknowledged_plan(others[:count], options) if others else plan
        if not plan.can_start:
            self.blocking_reason = plan.stops[0].text
            return None
        ensembles = [e for e in self.ensembles if e.key in plan.ensembles]
        engine = SimEngine(self, run_id, plan, ensembles, clock_offset=clock_offset, skew=skew)
        self.engines.append(engine)
        return engine

    def build_acknowledged_plan(self, names: list[str], options: Options) -> Plan:
        """Build a plan in which every finding that the user accepts is acknowledged."""
        scope = SnapshotScope(self.ensembles, tuple(self.world.nodes), for_gates=True, for_drain_filters=True)
        snapshot = read_snapshot(self.world, scope)
        plan = build_plan(snapshot, names, options, self.ensembles)
        codes = (finding.code for finding in plan.unacknowledged)
        accepted = frozenset(
            code for code in codes if self.accepts_unknown_servers or not code.startswith(UNKNOWN_SERVER_CODE)
        )
        if accepted:
            plan = build_plan(snapshot, names, replace(options, acknowledged=accepted), self.ensembles)
        self.checker.unknown_servers.check_plan(plan, names)
        return plan

    def pick_nodes(self, count: int) -> list[str]:
        """Return the nodes that the user selects for maintenance."""
        return self.rng.sample(sorted(self.world.nodes), count)

    def pick_targeted_faults(self) -> list[tuple[NodeStep, str]]:
        """Return the faults to inject and their steps. Consecutive seeds cycle through all combinations."""
        targets = [(step, kind) for step in ACTIVE_STEPS for kind in TARGETED_KINDS]
        first = self.seed * self.faults.targeted_events
        return [targets[(first + n) % len(targets)] for n in range(self.faults.targeted_events)]

    def start_rival(self, retries: int = 8) -> None:
        """Start a second engine on another machine. If its plan cannot start, retry later."""
        rng = self.rng
        engine = self.add_engine(
            f"run-{len(self.engines) + 1}", clock_offset=rng.uniform(-1e5, 1e5), skew=rng.uniform(-90, 90)
        )
        if engine is not None:
            engine.start()
        elif retries:
            self.call_at(self.now + rng.uniform(2, 6), lambda: self.start_rival(retries - 1))

    # -- execution --

    def call_at(self, when: float, action: Callable[[], None]) -> None:
        self.sequence += 1
        heapq.heappush(self.heap, (when, self.sequence, action))

    def run(self) -> Self:
        """Run the schedule. Raise AssertionError if an invariant is violated."""
        if not self.engines:
            return self
        for _ in range(self.faults.events):
            kind = self.rng.choice(self.faults.kinds)
            self.call_at(self.rng.uniform(0, self.horizon * 0.6), lambda k=kind: self.inject_fault(k))
        add_unknown_server_faults(self)
        add_lost_paths(self)
        self.targeted_faults = self.pick_targeted_faults()
        if self.rng.random() < self.faults.rival_rate:
            self.call_at(self.rng.uniform(0, self.horizon * 0.4), self.start_rival)
        self.first_engine.start()
        while self.heap and (self.pending_resumes or not all(engine.is_finished for engine in self.engines)):
            when, _, action = heapq.heappop(self.heap)
            self.now = max(self.now, when)
            self.world.advance(self.now)
            action()
            if self.now > self.horizon:
                self.abort_all()
            assert self.now < self.horizon + ABORT_TIMEOUT, f"the run did not end: {self.state.run.message}"
        unfinished = [engine.state.run.message for engine in self.engines if not engine.is_finished]
        assert not unfinished, unfinished
        return self

    def abort_all(self) -> None:
        for engine in self.engines:
            if not engine.is_finished and not engine.abort_requested:
                engine.abort_requested = True
                engine.call_in_process(self.now, lambda engine=engine: engine.send_command(CommandKind.ABORT))

    def deliver(self, engine: SimEngine, event: Input) -> None:
        """Deliver one input to an engine, unless it has finished."""
        if engine.is_finished:
            return
        engine.handle_input(event)
        if engine.state.run.status.has_ended:
            self.checker.check_final_state(engine)
        elif self.randomized:
            simulate_user(self, engine)
            trigger_targeted_fault(self, engine)

    def inject_fault(self, kind: str) -> None:
        self.write_log(f"-- {kind}")
        FAULT_ACTIONS[kind](self)

    def write_log(self, text: str) -> None:
        self.log.append(f"{self.now:8.2f} {text}")

    def delete_node(self, name: str, *, replaced: bool) -> None:
        self.checker.uncordoned_at[name] = self.now
        self.world.delete_node(name, replaced=replaced)

    def steal_lease(self) -> None:
        """Let another user take a Lease by force."""
        held_namespaces = [n for n, lease in self.world.leases.items() if lease.holder]
        if held_namespaces:
            namespace = self.rng.choice(held_namespaces)
            old = self.world.leases[namespace]
            self.checker.lease_stolen_at[namespace] = self.now
            self.world.leases[namespace] = replace(old, holder="bob", resource_version=f"{old.resource_version}x")
