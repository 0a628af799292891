"""The invariants of a run, checked against the true state of the simulated cluster instead of the engine's own view.

A violation raises an AssertionError that describes it.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from tests.unit.maintenance.schedules.unknown_server_invariants import UnknownServerChecker
from tests.unit.maintenance.sim.cluster import TICK, SimWorld
from tests.unit.maintenance.sim.controllers import SimNode, parse_uid_serial
from tests.unit.maintenance.sim.servers import SimPod
from zktui.core.interfaces import NoResponse, Rejection, Reply, Success
from zktui.core.zookeeper.peer_paths import PathKind
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, parse_ordinal
from zktui.maintenance.model.options import HoldKind
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.state.effects import (
    AnnotateNode,
    AppendEvent,
    Change,
    CommandInput,
    CordonNode,
    CreateLease,
    EvictPod,
    EvictPods,
    Input,
    JournalFailureInput,
    ReadSnapshot,
    ReplyInput,
    SnapshotInput,
    StartInput,
    UpdateLease,
)
from zktui.maintenance.state.lease_record import LeaseRecord, decode_record
from zktui.maintenance.state.node_annotations import AUTOSCALER_ANNOTATIONS
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.lease.holder import MAX_RENEWAL_AGE
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName
from zktui.safety.model.object_names import RUN_ANNOTATION, SAVED_AUTOSCALER_ANNOTATION, STATE_ANNOTATION
from zktui.safety.snapshot.paths import PATH_MAX_AGE

if TYPE_CHECKING:
    from tests.unit.maintenance.schedules.sim_engine import SimEngine

EVIDENCE_WINDOW = EVIDENCE_MAX_AGE + 2 * TICK
"""The seconds before a decision in which a state may have been observed, with a margin for the world's ticks."""
LEASE_CHANGES = (CreateLease, UpdateLease)
MAX_EVICTIONS_IN_FLIGHT = 16
NOT_REJOINED_MARKER = "Not rejoined"


@dataclass
class UserCommands:
    """The commands that the user gave to a run, which determine what it may do."""

    paused: bool = False
    aborted: bool = False
    overrides: set[tuple[str, GateName]] = field(default_factory=set[tuple[str, GateName]])
    """The confirmation and the gate of each override. A correct confirmation is the pod's name."""
    uncordon_requests: set[str] = field(default_factory=set[str])
    """The nodes that the user asked to uncordon."""


@dataclass
class InvariantChecker:
    """Checks the invariants for every engine in one world."""

    world: SimWorld
    commands: dict[str, UserCommands] = field(default_factory=dict[str, UserCommands])
    """The user's commands, by run ID."""
    granted: set[str] = field(default_factory=set[str])
    """The UIDs of the pods whose eviction was answered with 201."""
    first_requested_at: dict[str, float] = field(default_factory=dict[str, float])
    """When each pod's eviction was first sent, by UID."""
    unresolved_evictions: dict[tuple[str, str], float] = field(default_factory=dict[tuple[str, str], float])
    """When an eviction ended with an unknown outcome, by run ID and pod UID. A later snapshot removes the entry."""
    evicted_members: dict[tuple[str, str], dict[str, str]] = field(
        default_factory=dict[tuple[str, str], dict[str, str]]
    )
    """The UID of each evicted member by name, keyed by run ID and StatefulSet."""
    cordons: dict[str, str] = field(default_factory=dict[str, str])
    """The ID of the run that cordoned each node, by node UID."""
    uncordoned_at: dict[str, float] = field(default_factory=dict[str, float])
    """When each node was last uncordoned externally."""
    lease_stolen_at: dict[str, float] = field(default_factory=dict[str, float])
    """When the Lease of each namespace was taken by force."""
    node_observations: dict[tuple[str, str], tuple[float, bool]] = field(
        default_factory=dict[tuple[str, str], tuple[float, bool]]
    )
    """By run ID and node: when the last read was sent, and whether it showed a cordon and the planned UID."""
    cordon_replied_at: dict[tuple[str, str], float] = field(default_factory=dict[tuple[str, str], float])
    """When the last cordon or uncordon was answered or timed out, by run ID and node."""
    uncertain_cordons: set[tuple[str, str]] = field(default_factory=set[tuple[str, str]])
    """The run ID and node of each cordon or uncordon with an unknown outcome, which may arrive after later requests."""
    announced: set[tuple[str, str]] = field(default_factory=set[tuple[str, str]])
    """The run ID and node of each hold that has begun."""
    killed_engines: list[SimEngine] = field(default_factory=list["SimEngine"])
    """The engines that were killed. Their requests may still arrive."""
    on_step: Callable[[SimEngine, MachineState, Input], None] = lambda engine, before, event: None

    def __post_init__(self) -> None:
        self.unknown_servers = UnknownServerChecker(self.world, EVIDENCE_WINDOW)

    @property
    def now(self) -> float:
        return self.world.now

    def get_commands(self, engine: SimEngine) -> UserCommands:
        return self.commands.setdefault(engine.run_id, UserCommands())

    # -- inputs --

    def check_step(self, engine: SimEngine, before: MachineState, event: Input) -> None:
        """Check the invariants after one step of the state machine."""
        match event:
            case CommandInput(command):
                self._check_command(engine, before, command)
            case SnapshotInput():
                self._record_snapshot(engine, event)
            case ReplyInput() | StartInput() | JournalFailureInput() | _:
                pass
        run = engine.state.run
        in_flight = engine.state.pending_effect is not None and not isinstance(
            engine.state.pending_effect, ReadSnapshot | CreateLease | UpdateLease
        )
        assert bool(run.in_flight) == in_flight, (
            f"in_flight is {run.in_flight!r}, but the pending effect is {engine.state.pending_effect}"
        )
        self._check_readiness(engine, before)
        self.on_step(engine, before, event)

    def _check_readiness(self, engine: SimEngine, before: MachineState) -> None:
        """Assert that a node is announced as ready only with quorum, and given back only before that."""
        old, new = before.run.node, engine.state.run.node
        if new is None or old is None or new.name != old.name or new.name not in self.world.nodes:
            return
        if new.step is NodeStep.HOLD and old.step is not NodeStep.HOLD:
            self.announced.add((engine.run_id, new.name))
            has_outage = any(pod.outage_accepted for node in engine.state.run.nodes for pod in node.pods)
            for world in (self.world, *self.world.neighbors):
                is_planned = world.get_ensemble().key in engine.plan.ensembles
                is_up = any(p.last_serving_at >= self.now - EVIDENCE_WINDOW for p in world.list_members())
                is_replaced = self.world.nodes[new.name].uid != new.uid
                assert is_up or has_outage or is_replaced or not is_planned, f"{new.name} is ready without quorum"
        if engine.state.drain.give_back_reason:
            assert (engine.run_id, new.name) not in self.announced, f"{new.name} is given back after it was ready"

    def _check_command(self, engine: SimEngine, before: MachineState, command: RunCommand) -> None:
        run, commands = engine.state.run, self.get_commands(engine)
        active = before.closing is None and not before.run.status.has_ended
        match command.kind:
            case CommandKind.PAUSE:
                commands.paused = commands.paused or active
                stopped = run.status is not RunStatus.RUNNING or run.pausing or engine.state.closing is not None
                assert stopped, "a pause was not acknowledged at once"
            case CommandKind.RESUME:
                commands.paused = False
            case CommandKind.ABORT:
                commands.aborted = commands.aborted or active
                assert run.aborting or engine.state.closing or run.status.has_ended, (
                    "an abort was not acknowledged at once"
                )
            case CommandKind.OVERRIDE if command.gate is not None:
                commands.overrides.add((command.confirmation, command.gate))
            case CommandKind.UNCORDON if command.node and command.confirmation == command.node:
                commands.uncordon_requests.add(command.node)
            case _:
                pass

    def _record_snapshot(self, engine: SimEngine, event: SnapshotInput) -> None:
        snapshot = event.snapshot
        for key, since in list(self.unresolved_evictions.items()):
            pod_lists = [*snapshot.pods.values(), *snapshot.pods_by_node.values()]
            if key[0] == engine.run_id and any(
                r.value is not None and r.at >= since + engine.clock_offset for r in pod_lists
            ):
                del self.unresolved_evictions[key]
        if engine.state.closing is not None:
            return  # the final message is written; the run only checks for a Lease to release
        planned_uids = {node.name: node.uid for node in engine.state.run.nodes}
        observed_nodes = {n.name: (snapshot.nodes.at, n) for n in snapshot.nodes.value or ()}
        for name, observation in snapshot.target_nodes.items():
            if observation.absent:
                self.node_observations[engine.run_id, name] = (observation.at - engine.clock_offset, False)
            elif observation.value is not None:
                observed_nodes[name] = (observation.at, observation.value)
        for name, (at, node) in observed_nodes.items():
            self.node_observations[engine.run_id, name] = (
                at - engine.clock_offset,
                node.unschedulable and node.uid == planned_uids.get(name),
            )

    def check_orphaned(self, dead: SimEngine, record: LeaseRecord | None) -> None:
        """Assert that the node or the Lease records each cordon of a killed run that cannot be resumed."""
        for name in self.get_cordoned_nodes(dead.run_id):
            node = self.world.nodes[name]
            in_record = record is not None and any(n.name == name and n.cordoned_by_us for n in record.nodes)
            assert node.annotations.get(RUN_ANNOTATION) == dead.run_id or in_record, (
                f"the cordon of {name} is not recorded"
            )

    def on_resumed(self, successor: SimEngine) -> None:
        """Clear the pause and the abort that were sent to the previous engine."""
        commands = self.get_commands(successor)
        commands.paused = commands.aborted = False

    def get_cordoned_nodes(self, run_id: str) -> set[str]:
        return {n.name for n in self.world.nodes.values() if self.get_cordon_run_id(n) == run_id}

    def check_liveness(self, engine: SimEngine) -> None:
        """Assert that the engine has a pending effect or a timer once the effects of a step have been started."""
        state = engine.state
        if engine.is_finished:
            return
        assert state.pending_effect is not None or engine.timer_token is not None, (
            f"the run has no pending effect and no timer: {state.run.message}"
        )
        assert isinstance(state.pending_effect, ReadSnapshot) or state.pending_effect is engine.pending_change, (
            "the pending change was never sent"
        )

    # -- changes --

    def check_change(self, engine: SimEngine, change: Change, record: AppendEvent | None) -> None:
        """Assert that the engine is allowed to send the change."""
        assert engine.pending_change is None, f"{change} was sent while {engine.pending_change} is in flight"
        assert record is not None, f"{change} was sent before it was journaled"
        event = record.event
        if isinstance(change, EvictPod):
            assert (event.kind, event.uid, event.data["uid"]) == ("evict", change.pod.uid, change.pod.uid), event
        elif isinstance(change, CordonNode):
            kind = "cordon" if change.unschedulable else "uncordon"
            assert (event.kind, event.data["node"], event.data["uid"]) == (kind, change.node.name, change.node.uid)
        if isinstance(change, LEASE_CHANGES):
            return
        self._check_preconditions(engine, change)
        if isinstance(change, EvictPod):
            self._check_eviction(engine, change)
        elif isinstance(change, CordonNode) and change.unschedulable:
            self._check_cordon(engine, change)
        elif isinstance(change, CordonNode):
            self._check_uncordon(engine, change)

    def check_batch(self, engine: SimEngine, batch: EvictPods) -> None:
        """Assert that the evictions are few, are on record in the journal and in the Lease, and spare all servers."""
        assert engine.pending_change is None, f"{batch} was sent while {engine.pending_change} is in flight"
        assert 0 < len(batch.evictions) <= MAX_EVICTIONS_IN_FLIGHT
        self._check_preconditions(engine, batch)

        uids = {eviction.pod.uid for eviction in batch.evictions}
        assert uids <= {event.uid for event in engine.journal if event.kind == "evict"}, f"{batch} is not journaled"
        lease = self.world.leases.get(engine.state.primary_namespace)
        if lease is not None and lease.holder == engine.holder:
            assert uids <= decode_record(lease.annotations[STATE_ANNOTATION]).evicted, f"the Lease lacks {batch}"

        for eviction in batch.evictions:
            pod = self.world.pods.get(eviction.pod.uid)
            assert pod is None or not (pod.is_member or pod.unknown_group), f"server {pod.name} is in a batch"
            self._check_eviction(engine, eviction)

    def _check_preconditions(self, engine: SimEngine, change: Change | EvictPods) -> None:
        commands = self.get_commands(engine)
        if engine.state.closing is not None and isinstance(change, AnnotateNode):
            # A closing run settles the protection of its nodes from autoscalers, and changes nothing else.
            assert change.annotations.keys() <= {SAVED_AUTOSCALER_ANNOTATION, *AUTOSCALER_ANNOTATIONS}, change
            assert change.node.annotations.get(RUN_ANNOTATION) == engine.run_id, change
        else:
            assert not commands.paused, f"{change} was sent while paused"
            assert not commands.aborted, f"{change} was sent after an abort"
            assert engine.state.closing is None, f"{change} was sent while the run is closing"
        for namespace in engine.state.namespaces:
            lease = self.world.leases.get(namespace)
            recently_stolen = self.now - self.lease_stolen_at.get(namespace, -99) <= MAX_RENEWAL_AGE + EVIDENCE_WINDOW
            held = lease is not None and lease.holder == engine.holder
            assert held or recently_stolen, f"{change} was sent without the Lease in {namespace}"
        primary_lease = self.world.leases.get(engine.state.primary_namespace)
        if (
            primary_lease is not None
            and primary_lease.holder == engine.holder
            and isinstance(change, EvictPod | CordonNode)
        ):
            intent = decode_record(primary_lease.annotations[STATE_ANNOTATION]).intent
            target = change.pod.uid if isinstance(change, EvictPod) else change.node.name
            assert intent is not None and intent[1] == target, f"the Lease records {intent}, not {change}"

    def _check_cordon(self, engine: SimEngine, change: CordonNode) -> None:
        names = {node.name for node in engine.plan.nodes}
        assert change.node.name in names, f"{change.node.name} is not in the plan"

    def _check_uncordon(self, engine: SimEngine, change: CordonNode) -> None:
        node = self.world.nodes.get(change.node.name)
        requested = change.node.name in self.get_commands(engine).uncordon_requests
        if node is None or not node.unschedulable or node.uid != change.node.uid or requested:
            return
        stale = str(node.version) != change.node.resource_version  # the API server rejects a stale request
        assert stale or self.get_cordon_run_id(node) == engine.run_id, f"{node.name} was not cordoned by this run"

    def _check_eviction(self, engine: SimEngine, change: EvictPod) -> None:
        uid, name = change.pod.uid, change.pod.name
        self.first_requested_at.setdefault(uid, self.now)
        assert (engine.run_id, uid) not in self.unresolved_evictions, f"{name} is evicted again without a fresh read"
        assert uid not in self.granted, f"{name} is evicted again after a 201"
        may_still_arrive = any(
            dead.run_id == engine.run_id and uid in dead.evictions_in_flight for dead in self.killed_engines
        )
        assert not may_still_arrive, f"{name} is evicted again while the killed engine's request may still arrive"
        pod = self.world.pods.get(uid)
        planned_uids = {m.pod.uid for n in engine.plan.nodes for m in n.members}
        planned_uids |= {o.pod.uid for n in engine.plan.nodes for o in n.others if o.action == "evict"}
        announced = any(event.uid == uid or name in event.text for event in engine.journal[:-1])
        assert uid in planned_uids or announced, f"{name} was neither planned nor announced"
        if pod is None:
            return
        current_node = engine.state.run.node
        assert current_node is not None and pod.node == current_node.name, (
            f"{name} is on {pod.node}, not on the current node"
        )
        assert not pod.is_daemon, f"{name} is a DaemonSet pod"
        assert pod.deletion_timestamp is None or self.now - pod.deleting_at <= EVIDENCE_WINDOW, (
            f"{name} was already terminating"
        )
        node = self.world.nodes.get(pod.node)
        just_uncordoned = self.now - self.uncordoned_at.get(pod.node, -99) <= EVIDENCE_WINDOW
        assert node is None or node.unschedulable or just_uncordoned, f"{name} is evicted from uncordoned {pod.node}"
        if pod.unknown_group is not None:
            overridden = self._is_overridden(engine, pod, GateName.SETTLED)
            self.unknown_servers.check_eviction(
                engine.run_id, pod.unknown_group, pod, engine.plan.options.acknowledged, overridden=overridden
            )
        if pod.is_member:
            self._assert_goes_last(engine, pod)
            self._assert_quorum_remains(engine, pod)
            self._assert_links_remain(engine, pod)
            self._assert_others_rejoined(engine, pod)
            self._assert_same_revision(engine, pod)

    def _assert_goes_last(self, engine: SimEngine, member: SimPod) -> None:
        """Of the pods that the run evicts, only one that its single-pod PDB has refused for 15 s may remain."""
        listed = {pod.key.uid for pod in engine.state.run.node.pods if not pod.member and pod.step != "stays"}
        for pod in self.world.pods.values():
            if pod.uid in listed and pod.deletion_timestamp is None:
                guard = self.world.guards.get(pod.uid)
                assert guard is not None and guard.has_single_pod_budget, f"{member.name} goes before {pod.name}"
                assert self.now - self.first_requested_at[pod.uid] >= 15, f"{member.name} goes first too soon"

    def _is_overridden(self, engine: SimEngine, pod: SimPod, gate: GateName) -> bool:
        return (pod.name, gate) in self.get_commands(engine).overrides

    def _assert_quorum_remains(self, engine: SimEngine, pod: SimPod) -> None:
        world, options = self.world.get_owner_world(pod), engine.plan.options
        if self._is_overridden(engine, pod, GateName.QUORUM) or (world.voter_count <= 2 and options.accept_outage):
            return
        assert world.voter_count > 2, f"evicting {pod.name} of {world.voter_count} voters needs --accept-outage"
        spare = options.spare if options.spare is not None else (1 if world.voter_count >= 5 else 0)
        reduces_quorum = world.is_voter(pod) and pod.serving_since < self.now - EVIDENCE_WINDOW
        required = world.majority + (spare if reduces_quorum else 0)
        others = [p for p in world.list_members() if p.uid != pod.uid and world.is_voter(p) and self._was_serving(p)]
        assert len(others) >= required, (
            f"{pod.name} is evicted with {len(others)} other voters serving, but {required} are required"
        )

    def _assert_links_remain(self, engine: SimEngine, pod: SimPod) -> None:
        """A path counts if it was lost before the run began, or for longer than a result may be reused."""
        world, settled = self.world.get_owner_world(pod), self.now - EVIDENCE_WINDOW
        if not world.lost_paths or pod.serving_since > settled or self._is_overridden(engine, pod, GateName.QUORUM):
            return
        lost = {path for path, at in world.lost_paths.items() if at == 0 or at < settled - PATH_MAX_AGE}
        voters = [p for p in world.list_members() if p is not pod and world.is_voter(p) and self._was_serving(p)]

        def is_cut(a: SimPod, b: SimPod) -> bool:
            kinds = [
                PathKind.NAME,
                *[PathKind.ELECTION] * (a.name > b.name),
                *[PathKind.QUORUM] * (b.uid != world.leader),
            ]
            is_testable = not a.hides_voters and parse_ordinal(b.name) in world.get_voter_ordinals(a)
            is_steady = all(p.serving_since < settled and p.deletion_timestamp is None for p in (a, b))
            return is_testable and is_steady and any((a.name, b.name, kind) in lost for kind in kinds)

        for voter in voters:
            linked = [other for other in voters if not (is_cut(voter, other) or is_cut(other, voter))]
            assert world.is_quorum(voter, linked) or not world.is_quorum(voter, voters), (
                f"{pod.name} is evicted, but {voter.name} is linked only to {[other.name for other in linked]}"
            )

    def _was_serving(self, pod: SimPod) -> bool:
        """Return whether the pod was actually serving and not terminating within the evidence window."""
        since = self.now - EVIDENCE_WINDOW
        return pod.last_serving_at >= since and (pod.deletion_timestamp is None or pod.deleting_at >= since)

    def _assert_others_rejoined(self, engine: SimEngine, pod: SimPod) -> None:
        if self._is_overridden(engine, pod, GateName.SETTLED):
            return
        world = self.world.get_owner_world(pod)
        for name, uid in self.evicted_members.get((engine.run_id, pod.owner_name), {}).items():
            if name != pod.name:
                rejoined_at = self.find_rejoin_time(world, name, uid)
                stabilization_period = (
                    engine.plan.options.dwell
                    if engine.plan.options.dwell is not None
                    else world.get_ensemble().stabilization_period
                )
                status = f"rejoined only at {rejoined_at}" if rejoined_at is not None else "has not rejoined"
                assert rejoined_at is not None and rejoined_at <= self.now - stabilization_period + TICK, (
                    f"{pod.name} is evicted, but {name} {status}"
                )

    def find_rejoin_time(self, world: SimWorld, name: str, uid: str) -> float | None:
        """Return when a successor of the pod first served, or None if none has."""
        times = (
            at
            for served_uid, (served_name, at) in world.first_served.items()
            if served_name == name and parse_uid_serial(served_uid) > parse_uid_serial(uid)
        )
        return min(times, default=None)

    def _assert_same_revision(self, engine: SimEngine, pod: SimPod) -> None:
        world = self.world.get_owner_world(pod)
        if (
            self._is_overridden(engine, pod, GateName.NO_ROLLOUT)
            or self.now - world.template_changed_at <= EVIDENCE_WINDOW
        ):
            return
        all_present = len(world.list_members()) == world.desired_replicas
        assert not (all_present and world.get_statefulset().is_updating), f"{pod.name} is evicted during a rollout"
        next_revision = world.get_next_revision(parse_ordinal(pod.name))
        assert pod.revision == next_revision, f"{pod.name} would change from {pod.revision} to {next_revision}"

    def on_reply(self, engine: SimEngine, change: Change, reply: Reply[object]) -> None:
        """Record the reply as the engine receives it."""
        uncertain = (isinstance(reply, NoResponse) and reply.sent) or (
            isinstance(reply, Rejection) and reply.code >= 500
        )
        if isinstance(change, EvictPod):
            if uncertain:
                self.unresolved_evictions[engine.run_id, change.pod.uid] = self.now
            elif isinstance(reply, Success):
                self.granted.add(change.pod.uid)
        elif isinstance(change, CordonNode):
            key = (engine.run_id, change.node.name)
            self.cordon_replied_at[key] = self.now
            if uncertain:
                self.uncertain_cordons.add(key)
            elif isinstance(reply, Success):
                self.uncertain_cordons.discard(key)

    def on_applied(self, engine: SimEngine, change: Change) -> None:
        """Record that the API server applied the change, whether or not the engine learns of it."""
        if isinstance(change, EvictPod):
            pod = self.world.pods[change.pod.uid]
            if pod.unknown_group is not None:
                self.unknown_servers.on_evicted(engine.run_id, pod)
            if pod.is_member:
                self.evicted_members.setdefault((engine.run_id, pod.owner_name), {})[pod.name] = pod.uid
        elif isinstance(change, CordonNode):
            if change.unschedulable:
                self.cordons[change.node.uid] = engine.run_id
            else:
                self.cordons.pop(change.node.uid, None)

    # -- final checks --

    def get_cordon_run_id(self, node: SimNode) -> str:
        """Return the ID of the run that cordoned the node, or "" if it is not cordoned or was cordoned externally."""
        return self.cordons.get(node.uid, "") if node.unschedulable and node.cordoned_by_engine else ""

    def check_final_state(self, engine: SimEngine) -> None:
        """Assert that the final status and message are accurate and omit nothing."""
        run = engine.state.run
        assert run.status.has_ended and not run.in_flight
        still_cordoned = self.get_cordoned_nodes(engine.run_id)
        reported = set(run.cordoned)
        if run.reason_code in ("taken-over", "journal-error"):  # The cordons may belong to the process that took over.
            reported |= {name for name in still_cordoned if run.reason_code == "taken-over" or name in run.message}
        assert still_cordoned <= reported, f"still cordoned: {still_cordoned}, reported: {run.cordoned}"
        assert all(f"{name} (" in run.message for name in run.cordoned), run.message
        for name in set(run.cordoned) - still_cordoned:
            key = (engine.run_id, name)
            requested_at, cordoned = self.node_observations.get(key, (-1.0, True))
            certain = key not in self.uncertain_cordons and requested_at > self.cordon_replied_at.get(key, -1.0)
            assert cordoned or not certain, f"{name} is reported as cordoned, but was read as uncordoned"
        self._assert_down_members_reported(engine)
        leases = [lease for lease in self.world.leases.values() if lease.holder == engine.holder]
        assert not leases or engine.release_failed, "a Lease was not released"

    def _assert_down_members_reported(self, engine: SimEngine) -> None:
        run = engine.state.run
        left_cordoned = any(node.step is NodeStep.LEFT_CORDONED for node in run.nodes)
        for (run_id, statefulset), evicted in self.evicted_members.items():
            if run_id != engine.run_id:
                continue
            world = next(w for w in (self.world, *self.world.neighbors) if w.name == statefulset)
            for name, uid in evicted.items():
                if self.find_rejoin_time(world, name, uid) is not None:
                    continue
                awaits_uncordon = left_cordoned and engine.plan.options.hold.kind is HoldKind.LEAVE
                assert run.status is not RunStatus.DONE or awaits_uncordon, f"the run is done, but {name} is down"
                assert name in run.message.partition(NOT_REJOINED_MARKER)[2], (
                    f"{name} has not rejoined and is not reported: {run.message}"
                )
