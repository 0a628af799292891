"""A simulated engine for random schedules: the real state machine with its own clocks, journal and network."""

import random
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from msgspec.structs import replace

from tests.unit.maintenance.schedules.invariants import LEASE_CHANGES, InvariantChecker
from tests.unit.maintenance.sim.cluster import EPOCH, SimWorld
from tests.unit.maintenance.sim.snapshots import UNRESPONSIVE_TIMEOUT, ReadRequest, SnapshotReader
from zktui.core.interfaces import NoResponse, Rejection, Reply, StatusCause, Success
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.engine.state_machine import create_state, step
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.maintenance.state.effects import (
    AnnotateNode,
    AppendEvent,
    Change,
    CommandInput,
    CordonNode,
    CreateLease,
    Effect,
    EvictionRepliesInput,
    EvictPod,
    EvictPods,
    Input,
    JournalFailureInput,
    ReadSnapshot,
    ReplyInput,
    SetTimer,
    SnapshotInput,
    StartInput,
    TimerInput,
    UpdateLease,
)
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.journal.event import JournalEvent
from zktui.safety.model.finding import Action, ActionKind
from zktui.safety.model.gate import GateName


class ScheduleContext(Protocol):
    """The parts of a schedule that an engine uses."""

    rng: random.Random
    world: SimWorld
    checker: InvariantChecker

    @property
    def faults(self) -> Any: ...
    def call_at(self, when: float, action: Callable[[], None]) -> None: ...
    def deliver(self, engine: SimEngine, event: Input) -> None: ...
    def write_log(self, text: str) -> None: ...


class SimEngine:
    """Carries out the effects of its state machine, and has the invariants checked at every step.

    Its monotonic clock is `clock_offset` seconds ahead of the world's, and its wall clock is `skew` seconds ahead.
    """

    def __init__(
        self,
        schedule: ScheduleContext,
        run_id: str,
        plan: Plan,
        ensembles: Sequence[Ensemble],
        *,
        clock_offset: float = 0.0,
        skew: float = 0.0,
    ) -> None:
        self.schedule = schedule
        self.plan = plan
        self.holder = f"ann@laptop ({run_id})"
        self.clock_offset, self.skew = clock_offset, skew
        self.state: MachineState = create_state(run_id, plan, ensembles, self.holder)
        self.journal: list[JournalEvent] = []
        self.suspended_until = float("-inf")
        """The time until which the process is suspended, as by SIGSTOP or a closed laptop lid."""
        self.disk_full = False
        self.evictions_in_flight: set[str] = set()
        """The UIDs of the pods whose eviction was sent and may still reach the API server."""
        self.dead = False
        self.host = 0
        """The number of the machine that runs the process and stores its journal."""
        self.abort_requested = False
        """Whether the user has asked the run to end."""
        self.resume_pending = False
        """Whether the user is about to resume the run."""
        self.pending_uncordons: set[str] = set()
        """The nodes that the user is about to uncordon."""
        self.release_failed = False
        """Whether the release of a Lease may have failed."""
        self.timer_token: object = None
        self.pending_change: Change | EvictPods | None = None
        """The change whose reply has not been received yet."""
        self._eviction_replies: dict[EvictPod, Reply[Any]] = {}

    @property
    def run_id(self) -> str:
        return self.state.run.id

    @property
    def now(self) -> float:
        """The engine's own monotonic time."""
        return self.schedule.world.now + self.clock_offset

    @property
    def timestamp(self) -> float:
        return EPOCH + self.schedule.world.now + self.skew

    @property
    def is_finished(self) -> bool:
        return self.dead or self.state.run.status.has_ended

    # -- inputs --

    def start(self) -> None:
        self.schedule.deliver(self, StartInput())

    def send_command(self, kind: CommandKind, **fields: Any) -> None:
        self.schedule.deliver(self, CommandInput(RunCommand(kind, **fields)))

    def call_in_process(self, when: float, action: Callable[[], None]) -> None:
        """Schedule an action in the engine's process. It is deferred during a suspension, and dropped after a kill."""

        def run_action() -> None:
            if self.dead:
                return
            if self.schedule.world.now < self.suspended_until:
                self.schedule.call_at(self.suspended_until, run_action)
            else:
                action()

        self.schedule.call_at(when, run_action)

    def handle_input(self, event: Input) -> None:
        """Feed one input to the state machine, and carry out its effects in order."""
        before = self.state
        self.state, effects = step(before, event, self.now)
        if self.schedule.rng.random() < 0.01:
            assert step(before, event, self.now) == (self.state, effects), "the state machine is not deterministic"
        self.schedule.checker.check_step(self, before, event)
        record: AppendEvent | None = None
        for effect in effects:
            if isinstance(effect, AppendEvent):
                if not self._append_to_journal(effect.event):
                    self.release_failed = True
                    self.handle_input(JournalFailureInput("The disk is full."))
                    return
                record = effect
            else:
                self._execute_effect(effect, record)
                record = None
        self.schedule.checker.check_liveness(self)

    def _append_to_journal(self, event: JournalEvent) -> bool:
        self.schedule.write_log(f"{self.run_id} {event.kind:9} {event.text}")
        if self.disk_full or self.schedule.rng.random() < self.schedule.faults.journal_error_rate:
            return False
        self.journal.append(event)
        return True

    def _execute_effect(self, effect: Effect, record: AppendEvent | None) -> None:
        match effect:
            case AppendEvent():
                pass
            case SetTimer(at):
                token = self.timer_token = object()
                self.call_in_process(at - self.clock_offset, lambda: self._fire_timer(token))
            case ReadSnapshot():
                self._read_snapshot(
                    SnapshotReader(self.schedule.world, effect.scope, self.clock_offset, self.timestamp)
                )
            case EvictPods(evictions):
                self.schedule.checker.check_batch(self, effect)
                self.pending_change = effect
                self._eviction_replies = {}
                for eviction in evictions:
                    self.send(eviction)
            case _:
                self.schedule.checker.check_change(self, effect, record)
                self.pending_change = effect
                self.send(effect)

    def _fire_timer(self, token: object) -> None:
        if self.timer_token is token:
            self.timer_token = None
            self.schedule.deliver(self, TimerInput())

    # -- reads --

    def _read_snapshot(self, reader: SnapshotReader) -> None:
        rounds = reader.iter_rounds()
        self._start_round(reader, next(rounds), lambda: self._start_next_round(reader, rounds))

    def _start_next_round(self, reader: SnapshotReader, rounds: Any) -> None:
        requests = next(rounds, None)
        if requests is None:
            self.schedule.deliver(self, SnapshotInput(reader.add_paths(self.state.snapshot)))
        else:
            self._start_round(reader, requests, lambda: self._start_next_round(reader, rounds))

    def _start_round(self, reader: SnapshotReader, requests: list[ReadRequest], on_done: Callable[[], None]) -> None:
        """Send all requests at once. The round ends when the slowest one is answered."""
        rng, now = self.schedule.rng, self.schedule.world.now
        slow = rng.random() < self.schedule.faults.slow_rate
        ends_at = now
        for request in requests:
            latency = rng.uniform(0.005, 0.1)
            if slow and rng.random() < 0.3:
                latency = rng.choice((rng.uniform(0.3, 3.5), rng.uniform(0.3, 12)))
            fault = self._pick_read_fault(request)
            if fault is None and request.times_out():
                latency = UNRESPONSIVE_TIMEOUT
            # The server handles the request even if the engine's process is suspended.
            self.schedule.call_at(now + latency * rng.random(), lambda q=request, f=fault: reader.complete(q, f))
            ends_at = max(ends_at, now + latency)
        self.call_in_process(ends_at, on_done)

    def _pick_read_fault(self, request: ReadRequest) -> Reply[Any] | None:
        rng = self.schedule.rng
        if rng.random() >= self.schedule.faults.read_error_rate:
            return None
        if request.name in ("poll", "sync", "config"):
            return NoResponse("connection reset", 0.0)
        return rng.choice(
            (
                NoResponse("timed out", 0.0),
                NoResponse("connection refused", 0.0, sent=False),
                Rejection(500, "InternalError", "etcdserver: request timed out", 0.0),
                Rejection(503, "ServiceUnavailable", "apiserver is shutting down", 0.0),
                Rejection(429, "TooManyRequests", "too many requests", 0.0, retry_after=1.0),
                Rejection(401, "Unauthorized", "Unauthorized", 0.0),
                Rejection(403, "Forbidden", f"cannot list {request.name}", 0.0),
            )
        )

    # -- changes --

    def send(self, change: Change) -> None:
        """Send the change to the API server and deliver the reply, subject to the schedule's faults."""
        rng, faults, now = self.schedule.rng, self.schedule.faults, self.schedule.world.now
        if isinstance(change, EvictPod):
            self.evictions_in_flight.add(change.pod.uid)
        request_delay = rng.uniform(0.3, 2) if rng.random() < faults.slow_rate else rng.uniform(0.005, 0.1)
        round_trip = request_delay + (
            rng.uniform(0.3, 2) if rng.random() < faults.slow_rate else rng.uniform(0.005, 0.1)
        )
        chance = rng.random()
        if chance < faults.reject_rate:
            self._clear_in_flight(change)
            self._schedule_reply(now + round_trip, change, self.pick_rejection(change))
        elif chance < faults.reject_rate + faults.loss_rate:
            self._lose_reply(change, request_delay, round_trip)
        else:
            sent_at = self.now
            self.schedule.call_at(
                now + request_delay,
                lambda: self._schedule_reply(now + round_trip, change, replace(self.apply_change(change), at=sent_at)),
            )

    def _lose_reply(self, change: Change, request_delay: float, round_trip: float) -> None:
        """Fail without a definite reply. The request arrives never, before the failure, or after it."""
        rng, now = self.schedule.rng, self.schedule.world.now
        error = rng.choice(("timed out", "connection reset"))
        match rng.randrange(6):
            case 0:
                self._clear_in_flight(change)
                self._schedule_reply(now + round_trip, change, NoResponse("connection refused", 0.0, sent=False))
            case 1:
                self._clear_in_flight(change)
                self._schedule_reply(now + round_trip, change, NoResponse(error, 0.0))
            case 2 | 3:
                self.schedule.call_at(now + request_delay, lambda: self.apply_without_reply(change))
                self._schedule_reply(now + round_trip, change, NoResponse(error, 0.0))
            case 4:
                self._schedule_reply(now + round_trip, change, NoResponse(error, 0.0))
                self.schedule.call_at(
                    now + round_trip + rng.uniform(0.05, 1.5), lambda: self.apply_without_reply(change)
                )
            case _:
                # A gateway times out while the API server continues, or the API server dies halfway through.
                self.schedule.call_at(
                    now + request_delay, lambda: self.apply_without_reply(change, partial=rng.random() < 0.3)
                )
                code = rng.choice((500, 503, 504))
                self._schedule_reply(
                    now + round_trip, change, Rejection(code, "Timeout", "upstream request timeout", 0.0)
                )

    def _clear_in_flight(self, change: Change) -> None:
        if isinstance(change, EvictPod):
            self.evictions_in_flight.discard(change.pod.uid)

    def apply_without_reply(self, change: Change, *, partial: bool = False) -> None:
        """Apply the change on the API server, and drop the reply."""
        if partial and isinstance(change, EvictPod):
            self._clear_in_flight(change)
            self.schedule.world.evict(change.pod, partial=True)
        else:
            self.apply_change(change)

    def _schedule_reply(self, when: float, change: Change, reply: Reply[Any]) -> None:
        # A reply is dated by its request, on the requester's clock.
        dated_reply = replace(reply, at=reply.at or self.now)
        self.call_in_process(when, lambda: self._deliver_reply(change, dated_reply))

    def _deliver_reply(self, change: Change, reply: Reply[Any]) -> None:
        if isinstance(self.pending_change, EvictPods):
            self._collect_reply(change, reply)
            return
        self.pending_change = None
        lease_denied = isinstance(change, LEASE_CHANGES) and isinstance(reply, Rejection) and reply.code in (401, 403)
        if lease_denied or (
            isinstance(change, UpdateLease) and not change.lease.holder and not isinstance(reply, Success)
        ):
            self.release_failed = True
        self.schedule.checker.on_reply(self, change, reply)
        self.schedule.deliver(self, ReplyInput(change, reply))

    def _collect_reply(self, eviction: EvictPod, reply: Reply[Any]) -> None:
        self.schedule.checker.on_reply(self, eviction, reply)
        self._eviction_replies[eviction] = reply
        if len(self._eviction_replies) == len(self.pending_change.evictions):
            self.pending_change = None
            self.schedule.deliver(self, EvictionRepliesInput(self._eviction_replies))

    def pick_rejection(self, change: Change) -> Rejection:
        rng = self.schedule.rng
        choices = [
            Rejection(500, "InternalError", "etcdserver: leader changed", 0.0),
            Rejection(503, "ServiceUnavailable", "apiserver is shutting down", 0.0),
            Rejection(429, "TooManyRequests", "too many requests", 0.0, retry_after=1.0),
            Rejection(429, "TooManyRequests", "too many requests", 0.0),
        ]
        if isinstance(change, EvictPod):
            webhook_message = 'admission webhook "keeper.example" denied the request: not now'
            violation_message = "Cannot evict pod as it would violate the pod's disruption budget."
            two_budgets_message = (
                "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."
            )
            choices += [
                Rejection(403, "Forbidden", webhook_message, 0.0),
                Rejection(400, "BadRequest", webhook_message, 0.0),
                Rejection(
                    403, "Forbidden", "forbidden", 0.0, (StatusCause("NamespaceTerminating", "is being terminated"),)
                ),
                Rejection(409, "Conflict", "the object has been modified", 0.0),
                Rejection(
                    429,
                    "TooManyRequests",
                    violation_message,
                    0.0,
                    (StatusCause("DisruptionBudget", "is still processed"),),
                    10.0,
                ),
                Rejection(500, "InternalError", two_budgets_message, 0.0),
                Rejection(404, "NotFound", f'pods "{change.pod.name}" not found', 0.0),
                Rejection(422, "Invalid", "is invalid", 0.0),
            ]
        else:
            choices += [Rejection(409, "Conflict", "the object has been modified", 0.0)] * 2
            choices += [Rejection(404, "NotFound", "not found", 0.0)]
        if rng.random() < (0.15 if isinstance(change, CordonNode) else 0.06):
            verb = "create" if isinstance(change, EvictPod | CreateLease) else "patch"
            choices = [
                Rejection(403, "Forbidden", f"cannot {verb} resource", 0.0),
                Rejection(401, "Unauthorized", "Unauthorized", 0.0),
            ]
        return rng.choice(choices)

    def apply_change(self, change: Change) -> Reply[Any]:
        """Apply the change on the API server now, and return the reply."""
        world = self.schedule.world
        evicted_before = len(world.evicted)
        self._clear_in_flight(change)  # it has arrived
        match change:
            case EvictPod(pod):
                reply: Reply[Any] = world.evict(pod)
            case CordonNode(node, unschedulable, annotations):
                reply = world.cordon(node, unschedulable, annotations)
            case AnnotateNode(node, annotations):
                reply = world.annotate(node, annotations)
            case CreateLease(lease):
                reply = world.put_lease(lease, create=True)
            case UpdateLease(lease):
                reply = world.put_lease(lease, create=False)
            case _:
                reply = world.apply_remediation(change)
        if isinstance(reply, Success) and not (isinstance(change, EvictPod) and len(world.evicted) == evicted_before):
            self.schedule.checker.on_applied(self, change)
        return reply

    # -- the user's view --

    def list_remediations(self) -> list[Action]:
        """Return the actions that the run's gates and findings offer, except uncordons and overrides."""
        gate_actions = [gate.action for node in self.state.run.nodes for pod in node.pods for gate in pod.gates]
        finding_actions = [finding.action for finding in self.plan.list_findings()]
        remediation_kinds = (ActionKind.CREATE_BUDGET, ActionKind.OUT_OF_SERVICE, ActionKind.DISCARD_MEMBER)
        return [
            action
            for action in (*gate_actions, *finding_actions)
            if action is not None and action.kind in remediation_kinds
        ]

    def find_blocked_pod(self, name: GateName) -> PodKey | None:
        """Return the ZooKeeper server that is waiting at the gate, if any."""
        node = self.state.run.node
        for pod in node.pods if node is not None else ():
            is_server = pod.member or pod.unknown_server is not None
            if is_server and any(gate.name is name and not gate.is_open for gate in pod.gates):
                return pod.key
        return None
