"""The state of the state machine, and the context in which one input updates it."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from msgspec import Struct

from zktui.core.kube.objects import Lease, Node, Pod, PodKey
from zktui.core.zookeeper.peer_paths import PathResults
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, EnsembleKey
from zktui.maintenance.model.node_checks import PoolRecord, ReadyPeriod
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.outcome import EnsembleCondition
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, Run
from zktui.maintenance.state.effects import (
    AnnotateNode,
    AppendEvent,
    Change,
    CordonNode,
    CreateLease,
    Effect,
    EvictPod,
    EvictPods,
    ReadSnapshot,
    Remediation,
    SetTimer,
    UpdateLease,
)
from zktui.maintenance.state.intent import Intent
from zktui.maintenance.state.node_annotations import get_cordon_run_id, may_have_run_cordon
from zktui.maintenance.state.waits import Awaited, Progress, WaitKey
from zktui.safety.gates.rejoin import StablePeriod
from zktui.safety.journal.event import JournalEvent, JournalKind, JsonValue
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.eviction_result import EvictionRejection
from zktui.safety.model.finding import Action, Finding
from zktui.safety.model.gate import GateName
from zktui.safety.model.pause_reason import PauseReason
from zktui.safety.model.placement import PlannedMember
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace, takes_fields_of, takes_key_and_fields_of

ACTIVE_POLL_INTERVAL = 0.5
"""Seconds between snapshots while a change in the cluster is expected."""
FAST_POLL_INTERVAL = 0.2
"""Seconds between snapshots while a member is moving, when any delay prolongs its absence."""
FAST_POLL_DURATION = 60.0
"""Seconds in one step of a move after which it counts as slow, and polling returns to `ACTIVE_POLL_INTERVAL`."""
IDLE_POLL_INTERVAL = 2.0
"""Seconds between snapshots during a hold or a pause."""
_ROUTINE_KINDS = (JournalKind.PLAN, JournalKind.BUDGET, JournalKind.SCHEDULED, JournalKind.VERIFIED)


class QuorumObservation(Struct, frozen=True):
    """An ensemble's quorum in one snapshot."""

    health: str
    serving: int
    leader: str
    poll_window: tuple[float, float]
    """The monotonic times between which the members were queried."""
    late: bool = False
    """True if the verdict "no quorum" rests only on polls that timed out."""
    journaled_at: float = 0.0
    """When the journal last recorded a poll of this ensemble, in monotonic seconds."""
    missing_since: float | None = None
    """Since when the quorum has been lost or unknown."""
    is_announced: bool = False
    """Whether the run's progress has said so."""


class Heartbeat(Struct, frozen=True):
    """The observed state of the kubelet's Lease for a node that was held."""

    node: str = ""
    version: str | None = None
    """The resourceVersion that was last read, or None if the Lease has never been read."""
    counted_since: float | None = None
    """The time from which renewals are counted, or None while they are not."""
    baseline: str | None = None
    """The last resourceVersion read since then. Empty if the Lease had been deleted."""
    renewals: int = 0
    unavailable: bool = False
    """The Lease cannot be read or never existed."""
    overridden: bool = False


class WatchedMember(Struct, frozen=True):
    """A member that was seen up, and that the run has not evicted."""

    name: str
    ensemble: EnsembleKey
    started: float | None
    """The start time of its container."""
    down_since: float | None = None
    gone_since: float | None = None
    """When its pod was first seen terminating or deleted."""


class OpenOutage(Struct, frozen=True):
    """A loss of quorum whose end has not been observed yet."""

    since: float
    counted_until: float | None = None
    """The time up to which it is counted as unplanned, or None while the run itself explains it."""


class Surroundings(Struct, frozen=True):
    """What the run has seen of the cluster, so that it notices the changes that it did not make."""

    members: Mapping[str, WatchedMember] = {}
    """The watched members, by pod UID."""
    boot_ids: Mapping[str, frozenset[str]] = {}
    """The boot IDs that were seen, by node UID. All are kept, because a watch can lag behind a direct read."""
    updates: frozenset[str] = frozenset()
    """The workloads with a rolling update in progress."""
    outdated: Mapping[str, str] = {}
    """The workload of each pod that a rolling update replaces, by pod UID."""
    outages: Mapping[EnsembleKey, OpenOutage] = {}
    succeeded_at: Mapping[EnsembleKey, float] = {}
    """When a new leader was first seen in place of one that the run had evicted."""
    replicas: Mapping[str, int] = {}
    """The spec.replicas of each of the ensembles' StatefulSets, by UID."""
    added: frozenset[str] = frozenset()
    """The names of the members that were added by scaling."""
    removed: frozenset[str] = frozenset()
    """The UIDs of the pods that scaling removes."""


class StartState(Struct, frozen=True):
    """How this process began the run."""

    timestamp: float = 0.0
    """The run's start time in epoch seconds, or 0 before the first snapshot."""
    part: int = 1
    """The number of times that the run was started or resumed."""
    resume_message: str = ""
    """The first journal message of a resumed run, or "" for a new run."""
    abandoning: bool = False
    """Whether the run was resumed only to end it."""
    continued_node: str = ""
    """The node that an earlier process may have announced as ready, so that someone may be working on it."""
    warnings: tuple[Finding, ...] = ()
    """What the resume found in the members' containers. A new run has shown that in its review."""
    failed_paths: PathResults = {}
    """The election paths that had failed when the previous process ended."""


class ForbiddenPeriod(NamedTuple):
    first_at: float
    last_at: float


class LeaseState(Struct, frozen=True):
    """The run's Leases, which `engine.lifecycle.lease_renewal` maintains. Each mapping is by namespace."""

    held: Mapping[str, Lease] = {}
    """The Leases that this run holds, as the server last returned them."""
    renewed_at: Mapping[str, float] = {}
    """The time at which the last renewal was requested."""
    acquired: frozenset[str] = frozenset()
    """The namespaces whose Lease this run has held at any time."""
    unconfirmed: frozenset[str] = frozenset()
    """The namespaces whose last Lease write did not succeed, so that only a read can show the holder."""
    stored_record: str = ""
    """The comparable form of the record in the Lease, or "" if that is unknown."""
    pending_record: str = ""
    """The comparable form of the record that is being written."""
    retry_at: float = float("-inf")
    """The earliest time for the next Lease write, after one was rejected or got no response."""
    forbidden: Mapping[str, ForbiddenPeriod] = {}
    """The times of the first and the last 403 since the last successful renewal."""
    observations: Mapping[str, tuple[str, float]] = {}
    """The resourceVersion of another holder's Lease and the time since which it has been unchanged."""
    takeover_versions: Mapping[str, str] = {}
    """The resourceVersion at which a Lease may be taken over because its holder is considered dead."""
    dead_holder: str = ""
    """The holder whose process is known to have exited. Its last write may still arrive, and changes the version."""
    expected_records: Mapping[str, str] = {}
    """The record that the Lease held when the resume was prepared. Another one means another run."""
    release_checks: int = 0
    """The number of reads that a closing run has made to find Leases that still need releasing."""


class CordonState(Struct, frozen=True):
    """The state of the cordon and uncordon steps, and the cordons of others."""

    attempts: int = 0
    retry_at: float = float("-inf")
    """The earliest time for the next cordon or uncordon, after one was rejected."""
    unconfirmed: frozenset[str] = frozenset()
    """The nodes whose cordon request got no response. The node's annotation shows whose cordon it is."""
    assumed: frozenset[str] = frozenset()
    """The nodes that count as cordoned by this run only because they could not be read at the resume."""
    initial: frozenset[str] | None = None
    """The nodes that were already cordoned in the run's first snapshot, or None before that snapshot."""
    foreign: frozenset[str] = frozenset()
    """The nodes that others have cordoned since the first snapshot and that are still cordoned."""
    accepted_uncordon: str = ""
    """The current node, if it lacked the run's cordon at the resume. Resuming permits the run to cordon it again."""


class DrainState(Struct, frozen=True):
    """The state of the drain step."""

    pods_listed: bool = False
    """Whether the current node's pods have been listed and classified since its cordon."""
    repeats: int = 0
    """How often the current node was drained again without its command starting."""
    evicted: frozenset[str] = frozenset()
    """The UIDs of the pods whose eviction has been sent."""
    batch: frozenset[str] = frozenset()
    """The UIDs of the ordinary pods whose eviction the Lease announces, for the first attempt and for every retry."""
    stranded: frozenset[str] = frozenset()
    """The UIDs of the members that go before a refused pod, although they fit on no other node."""
    evicted_owners: frozenset[str] = frozenset()
    """The UIDs of the controllers of the pods that this process has evicted, other than members."""
    give_back_reason: str = ""
    """Why the current node is being given back. Once it is set, the run only uncordons that node and ends."""
    overrides: frozenset[tuple[str, GateName]] = frozenset()
    rejections: Mapping[str, EvictionRejection] = {}
    """By pod UID, the message of the last rejected eviction and the PDB's resourceVersion at that time."""
    elections: int = 0
    """The number of elections caused by this process's evictions."""
    sibling_periods: Mapping[str, tuple[float, float]] = {}
    """By UID, the first and last time that a pod was seen continuously Ready, or deleted.

    Only the namespaces of unknown servers are tracked.
    """


class SeenBoot(NamedTuple):
    boot_id: str
    at: float


class HoldState(Struct, frozen=True):
    """The state of the hold step, and of the wait for the node that follows it."""

    heartbeat: Heartbeat = Heartbeat()
    reboot_seen: SeenBoot | None = None
    """The current node's new boot ID, and the time at which it was first read. A pause resets it."""
    journaled_wait: str = ""
    """The last wait for --exec or --until that was journaled."""
    released_at: float | None = None
    """The time at which the user last ended a hold."""


class PauseState(Struct, frozen=True):
    """The state that decides when a run pauses itself, and when that ends."""

    cause: PauseReason | None = None
    """The condition for which the run has paused itself."""
    reported_reasons: frozenset[PauseReason] = frozenset()
    """The conditions for which the run has already paused, or which it has reported."""
    has_terminal: bool = True
    """Whether a user can resume a paused run."""


class RequestedAction(NamedTuple):
    action: Action
    confirmation: str


class UserRequests(Struct, frozen=True):
    """The commands of the user that have yet to be carried out."""

    skipping: str = ""
    """The node that the user skipped, until it is uncordoned."""
    action: RequestedAction | None = None
    """The action that the user requested, with its confirmation. It is prepared from the next snapshot."""
    remediations: tuple[Remediation, ...] = ()
    """The remaining changes of the requested action, in order."""
    extra_uncordons: tuple[str, ...] = ()
    """The nodes other than the current one that are to be uncordoned, in order."""
    confirmed_uncordons: frozenset[str] = frozenset()
    """Those whose cordon is lifted even if it is someone else's, because the user confirmed that."""
    is_question_open: bool = False
    """Whether the user is being asked whether to abort, quit or skip."""


class ObservedState(Struct, frozen=True):
    """What the run has learned from its snapshots, in any step."""

    stable_periods: Mapping[str, StablePeriod] = {}
    """The stable period of each member, by pod UID."""
    leaders: Mapping[EnsembleKey, PodKey] = {}
    quorums: Mapping[EnsembleKey, QuorumObservation] = {}
    conditions: tuple[EnsembleCondition, ...] = ()
    """The state of each ensemble in the latest snapshot."""
    up_at_start: Mapping[EnsembleKey, frozenset[str]] = {}
    """The members that were up before the run's first change, as `namespace/name`."""
    configs: Mapping[EnsembleKey, EnsembleConfig] = {}
    """The running configurations as last read. They are for display and reports, never for a decision."""
    budget_counts: Mapping[str, tuple[int, int, int, int]] = {}
    """The status counts that were last journaled, by PDB UID."""
    surroundings: Surroundings = Surroundings()
    pools: PoolRecord | None = None
    """The node pools, taken from the first list of nodes, if the `capacity` check applies."""
    ready_periods: Mapping[str, ReadyPeriod] = {}
    """The Ready periods of the agents on the nodes that were read since the last baseline, by pod UID."""
    crashing_owners: frozenset[str] = frozenset()
    """The UIDs of the controllers that had a crash-looping pod on a node before its drain."""


class MachineState(Struct, frozen=True):
    """Everything that a decision depends on, apart from the input. Readers see only `run`."""

    run: Run
    ensembles: tuple[Ensemble, ...]
    holder: str
    """This run's unique holder string for the Lease."""
    snapshot: ClusterSnapshot | None = None
    scope: SnapshotScope | None = None
    """The scope with which `snapshot` was read."""
    pending_effect: Effect | None = None
    """The read or change in flight. There is at most one."""
    intent: Intent | None = None
    """The change that is about to be sent. It is recorded in the Lease first."""
    wait_started: Mapping[WaitKey, float] = {}
    """The start of each wait. Its time limit counts from here."""
    progress: Progress = Progress()
    closing: RunStatus | None = None
    """The final status that the run takes once it has released its Leases."""
    start: StartState = StartState()
    leases: LeaseState = LeaseState()
    cordon: CordonState = CordonState()
    drain: DrainState = DrainState()
    hold: HoldState = HoldState()
    pause: PauseState = PauseState()
    requests: UserRequests = UserRequests()
    observed: ObservedState = ObservedState()

    @property
    def namespaces(self) -> tuple[str, ...]:
        """The namespaces in which the run needs a Lease."""
        return tuple(sorted({part.namespace for ensemble in self.ensembles for part in ensemble.parts}))

    @property
    def primary_namespace(self) -> str:
        """The namespace whose Lease holds this run's state."""
        return self.namespaces[0] if self.namespaces else ""

    def to_timestamp(self, at: float) -> float:
        """Convert a monotonic time to epoch seconds using the latest snapshot. Return 0 before the first one."""
        return self.snapshot.timestamp + (at - self.snapshot.at) if self.snapshot is not None else 0.0

    def with_nodes(self, nodes: tuple[NodeRun, ...]) -> MachineState:
        return replace(self, run=replace(self.run, nodes=nodes))

    def iter_pods(self) -> Iterator[PodRun]:
        """Yield the pods that the run tracks on all of its nodes."""
        for node in self.run.nodes:
            yield from node.pods

    def get_ensemble(self, key: EnsembleKey | None) -> Ensemble | None:
        return next((ensemble for ensemble in self.ensembles if ensemble.key == key), None)

    def find_planned_member(self, pod: PodRun, node: str) -> PlannedMember | None:
        """Return the plan's entry for this member on this node."""
        plan = next((plan for plan in self.run.plan.nodes if plan.name == node), None)
        if plan is None:
            return None

        names = self._list_past_names(pod)
        for member in plan.members:
            is_same_pod = member.pod.name in names and member.pod.namespace == pod.key.namespace
            if is_same_pod and member.ensemble == pod.ensemble:
                return member
        return None

    def _list_past_names(self, pod: PodRun) -> set[str]:
        """Return the names of the pod and of its predecessors. The plan lists the member under the oldest name."""
        predecessors = {moved.successor.uid: moved.key for moved in self.iter_pods() if moved.successor is not None}
        names = {pod.key.name}
        predecessor = predecessors.get(pod.key.uid)
        while predecessor is not None and predecessor.name not in names:
            names.add(predecessor.name)
            predecessor = predecessors.get(predecessor.uid)
        return names


@dataclass(slots=True)
class StepContext:
    """The working context for one input: the updated state, and the effects in the order of their execution."""

    state: MachineState
    now: float
    effects: list[Effect] = field(default_factory=list[Effect])

    @property
    def run(self) -> Run:
        return self.state.run

    @property
    def snapshot(self) -> ClusterSnapshot:
        assert self.state.snapshot is not None, "no snapshot has been read yet"
        return self.state.snapshot

    @property
    def node(self) -> NodeRun:
        node = self.run.node
        assert node is not None, "the run has no current node"
        return node

    @property
    def work(self) -> NodeWork:
        work = self.node.work
        assert work is not None, "the current node has no work"
        return work

    @property
    def timestamp(self) -> float:
        """The current time in epoch seconds, derived from the latest snapshot."""
        return self.state.to_timestamp(self.now)

    @property
    def user(self) -> str:
        """The name of the user who drives the run, from a holder such as `ann@laptop/7 (RUN)`."""
        identity, _, _ = self.state.holder.partition(" (")
        return identity.rsplit("@", 1)[0]

    def has_own_cordon(self, node: Node) -> bool:
        """Return whether the node has this run's cordon. If it no longer shows that, the last verdict holds."""
        cordon = self.state.cordon
        was_own = node.name in self.run.cordoned and node.name not in cordon.unconfirmed | cordon.assumed
        return may_have_run_cordon(node, self.run.id) if was_own else get_cordon_run_id(node) == self.run.id

    def list_member_pods(self) -> list[Pod]:
        """Return the pods of all of the run's ensembles in the latest snapshot."""
        return [pod for ensemble in self.state.ensembles for pod in self.snapshot.get_member_pods(ensemble)]

    def qualify_name(self, namespace: str, name: str) -> str:
        """Return the name of an ensemble or a member, with its namespace if the run affects more than one."""
        return f"{namespace}/{name}" if len(self.state.namespaces) > 1 else name

    def name_pod(self, pod: Pod | PodKey) -> str:
        return self.qualify_name(pod.namespace, pod.name)

    def label_ensemble(self, ensemble: Ensemble, text: str) -> str:
        """Prefix a message about an ensemble with its name, if the run affects more than one."""
        return f"{ensemble.namespace}/{ensemble.name}: {text}" if len(self.state.ensembles) > 1 else text

    @takes_fields_of(MachineState)
    def update(self, **fields: Any) -> None:
        self.state = replace(self.state, **fields)

    @takes_fields_of(Run)
    def update_run(self, **fields: Any) -> None:
        self._update_group("run", fields)

    @takes_fields_of(LeaseState)
    def update_leases(self, **fields: Any) -> None:
        self._update_group("leases", fields)

    @takes_fields_of(CordonState)
    def update_cordon(self, **fields: Any) -> None:
        self._update_group("cordon", fields)

    @takes_fields_of(DrainState)
    def update_drain(self, **fields: Any) -> None:
        self._update_group("drain", fields)

    @takes_fields_of(HoldState)
    def update_hold(self, **fields: Any) -> None:
        self._update_group("hold", fields)

    @takes_fields_of(PauseState)
    def update_pause(self, **fields: Any) -> None:
        self._update_group("pause", fields)

    @takes_fields_of(UserRequests)
    def update_requests(self, **fields: Any) -> None:
        self._update_group("requests", fields)

    @takes_fields_of(ObservedState)
    def update_observed(self, **fields: Any) -> None:
        self._update_group("observed", fields)

    def _update_group(self, name: str, fields: Mapping[str, Any]) -> None:
        group = getattr(self.state, name)
        if any(getattr(group, key) != value for key, value in fields.items()):  # most snapshots change nothing
            self.state = replace(self.state, **{name: replace(group, **fields)})

    @takes_fields_of(NodeRun)
    def update_node(self, **fields: Any) -> None:
        """Update the current node."""
        self._replace_node(replace(self.node, **fields))

    @takes_fields_of(NodeWork)
    def update_work(self, **fields: Any) -> None:
        """Update the current node's work."""
        self.update_node(work=replace(self.work, **fields))

    def move_to_next_node(self) -> None:
        self.update_run(current=self.run.current + 1)
        self.update_drain(pods_listed=False, repeats=0, batch=frozenset())

    @takes_key_and_fields_of(NodeRun)
    def update_named_node(self, name: str, **fields: Any) -> None:
        """Update the run's node with this name."""
        self.update_run(nodes=tuple(replace(n, **fields) if n.name == name else n for n in self.run.nodes))

    def _replace_node(self, node: NodeRun) -> None:
        nodes = list(self.run.nodes)
        nodes[self.run.current] = node
        self.update_run(nodes=tuple(nodes))

    def enter_node_step(self, step: NodeStep, note: str = "") -> None:
        """Move the current node to `step`, and record the duration of its previous step."""
        node = self.node
        durations = node.durations
        if node.since is not None and node.step is not NodeStep.PENDING:
            durations = (*durations, (node.step, self.now - node.since))
        self._replace_node(replace(node, step=step, since=self.now, durations=durations, note=note))
        self.update_run(check_wait=None, awaits_answer=False)
        self.start_wait(WaitKey(Awaited.NODE_STEP, node.name))

    @takes_key_and_fields_of(PodRun)
    def update_pod(self, uid: str, **fields: Any) -> PodRun:
        """Update the current node's pod with this original UID. A new step restarts its timer, unless it is a retry."""
        node = self.node
        old = next(pod for pod in node.pods if pod.key.uid == uid)
        new = replace(old, **fields)
        if new == old:  # Each snapshot updates every pod of a busy node, and changes few.
            return old

        self._replace_node(replace(node, pods=tuple(new if pod is old else pod for pod in node.pods)))
        retried = {old.step, new.step} == {PodStep.GATE, PodStep.EVICT}
        if new.step is not old.step and not retried:
            self.start_wait(WaitKey(Awaited.POD_STEP, uid))
        return new

    def start_wait(self, key: WaitKey) -> None:
        self.update(wait_started={**self.state.wait_started, key: self.now})

    def start_wait_once(self, key: WaitKey) -> bool:
        """Start the wait unless it has begun, and return whether it is new."""
        is_new = key not in self.state.wait_started
        if is_new:
            self.start_wait(key)
        return is_new

    def end_wait(self, key: WaitKey) -> None:
        self.update(wait_started={other: at for other, at in self.state.wait_started.items() if other != key})

    def get_wait_time(self, key: WaitKey) -> float:
        return self.now - self.state.wait_started.get(key, self.now)

    def track_duration(self, key: WaitKey, *, holds: bool) -> float:
        """Return the seconds for which a condition has held without a break. Call this for every snapshot."""
        if holds:
            self.start_wait_once(key)
        else:
            self.end_wait(key)
        return self.get_wait_time(key)

    def record(
        self,
        kind: JournalKind,
        text: str,
        pod: PodKey | None = None,
        data: Mapping[str, JsonValue] | None = None,
        *,
        node: str = "",
        routine: bool = False,
    ) -> None:
        """Append a journal event about `node`, or else about the current node."""
        if not node and self.run.node is not None:
            node = self.run.node.name
        event = JournalEvent(
            seq=0,
            timestamp=0.0,
            kind=kind,
            text=text,
            node=node,
            pod=pod.name if pod is not None else "",
            uid=pod.uid if pod is not None else "",
            data=data or {},
            is_routine=routine or kind in _ROUTINE_KINDS,
        )
        self.effects.append(AppendEvent(event))

    def note(self, code: str, text: str, pod: PodKey | None = None, *, routine: bool = False) -> None:
        """Append a `note` event. `code` identifies it for programs, and is part of the interface."""
        self.record(JournalKind.NOTE, text, pod, {"code": code}, routine=routine)

    def send(
        self,
        change: Change,
        kind: JournalKind,
        text: str,
        pod: PodKey | None = None,
        data: Mapping[str, JsonValue] | None = None,
        *,
        routine: bool = False,
    ) -> None:
        """Announce a change in the journal, then send it. No other effect may be in flight."""
        assert self.state.pending_effect is None, "another read or change is in flight"
        self.record(kind, text, pod, {**change_to_json(change), **(data or {})}, routine=routine)
        self.update(pending_effect=change)
        if not isinstance(change, CreateLease | UpdateLease):
            self.update_run(in_flight=text)
        self.effects.append(change)

    def send_evictions(self, effect: EvictPods, text: str) -> None:
        """Send evictions that the journal has announced. No other effect may be in flight."""
        assert self.state.pending_effect is None, "another read or change is in flight"
        self.update(pending_effect=effect)
        self.update_run(in_flight=text)
        self.effects.append(effect)

    def request_snapshot(self, scope: SnapshotScope) -> None:
        assert self.state.pending_effect is None, "another read or change is in flight"
        effect = ReadSnapshot(scope)
        self.update(pending_effect=effect)
        self.effects.append(effect)

    def set_timer(self, seconds: float) -> None:
        self.effects.append(SetTimer(self.now + seconds))

    def mark_reported(self, reason: PauseReason) -> bool:
        """Mark the reason as reported, and return whether it is new."""
        if reason in self.state.pause.reported_reasons:
            return False
        self.update_pause(reported_reasons=self.state.pause.reported_reasons | {reason})
        return True

    def set_message(self, message: str) -> None:
        if message != self.run.message:
            self.update_run(message=message)


def change_to_json(change: Change) -> dict[str, JsonValue]:
    if isinstance(change, EvictPod):
        return {"namespace": change.pod.namespace, "uid": change.pod.uid, "grace": change.grace}
    if isinstance(change, CreateLease | UpdateLease):
        lease = change.lease
        return {"namespace": lease.namespace, "holder": lease.holder, "resourceVersion": lease.resource_version}
    if isinstance(change, CordonNode):
        return {"node": change.node.name, "uid": change.node.uid, "unschedulable": change.unschedulable}
    if isinstance(change, AnnotateNode):
        return {"node": change.node.name, "uid": change.node.uid, "annotations": dict(change.annotations)}
    return {}


def find_pod(snapshot: ClusterSnapshot, uid: str, node: str) -> Pod | None:
    """Return the pod with this UID from the snapshot, searching the ensembles' pods and those on the node."""
    pod_lists = [*snapshot.pods.values()]
    if node in snapshot.pods_by_node:
        pod_lists.append(snapshot.pods_by_node[node])

    for pods in pod_lists:
        for pod in pods.value or ():
            if pod.uid == uid:
                return pod
    return None


def is_node_gone(ctx: StepContext) -> bool:
    """Return whether the current node was deleted or replaced. A new node of the same name is never touched."""
    node = ctx.node
    observation = ctx.snapshot.target_nodes.get(node.name)
    if observation is None or observation.has_failed:
        return False
    return observation.absent or (observation.value is not None and observation.value.uid != node.uid)


def describe_gone_node(ctx: StepContext) -> str:
    node = ctx.node
    replaced = find_node(ctx.snapshot, node.name) is not None
    return f"{node.name} was replaced by a new node with the same name" if replaced else f"{node.name} was deleted"


def find_node(snapshot: ClusterSnapshot, name: str) -> Node | None:
    observation = snapshot.target_nodes.get(name)
    return observation.value if observation is not None else None
