"""The immutable state of a run, its commands and its journal events.

Times named `at` and `since` are monotonic seconds. `timestamp` is seconds since the epoch. The values of `NodeStep`,
`PodStep` and `RunStatus` are stored in Leases and appear in JSON.
"""

import enum

from msgspec import Struct

from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.data_watermark import Watermark
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.node_checks import Baseline, CheckWait, NodeCheckResult
from zktui.maintenance.model.node_work import NodeHealth, NodeWork, WorkChoice, WorkOutcome
from zktui.maintenance.model.options import NodeCheck, Options
from zktui.maintenance.model.outcome import RestoredValues, RunOutcome, UnplannedEvent
from zktui.maintenance.model.plan import Plan
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.client_sessions import SessionCount
from zktui.safety.model.eviction_result import EvictionOutcome
from zktui.safety.model.finding import Action
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.unknown_servers import ReplacementTracker
from zktui.util.text import format_duration


class NodeStep(enum.StrEnum):
    PENDING = "pending"
    ACQUIRE = "claim"
    """Acquiring the Lease and passing the first gates. Nothing has been changed yet."""
    CORDON = "cordon"
    DRAIN = "drain"
    DRAINED = "drained"
    """Every pod to be evicted is deleted. Members that moved to other nodes are verified before the hold."""
    HOLD = "hold"
    UNCORDON = "uncordon"
    REJOIN = "rejoin"
    """Waiting for the members that could not be scheduled before the uncordon."""
    VERIFIED = "verified"
    LEFT_CORDONED = "left-cordoned"
    SKIPPED = "skipped"
    STOPPED = "stopped"

    @property
    def is_untouched(self) -> bool:
        """Whether nothing has been changed on the node yet."""
        return self in (NodeStep.PENDING, NodeStep.ACQUIRE)

    @property
    def is_releasing(self) -> bool:
        """Whether the node is being uncordoned, or is waiting for its members after the uncordon."""
        return self in (NodeStep.UNCORDON, NodeStep.REJOIN)

    @property
    def is_finished(self) -> bool:
        """Whether the run has no more work on the node."""
        return self in (NodeStep.VERIFIED, NodeStep.SKIPPED, NodeStep.LEFT_CORDONED)


class PodStep(enum.StrEnum):
    PENDING = "pending"
    GATE = "gate"
    EVICT = "evict"
    """The eviction is in flight, or its outcome is being determined."""
    TERMINATING = "leaving"
    """The eviction was granted, and the pod is terminating."""
    DELETED = "gone"
    SCHEDULED = "placed"
    """The successor is bound to a node."""
    REJOINED = "rejoined"
    """The successor is Ready, serving and caught up. Pods that are not members end at DELETED."""
    UNSCHEDULABLE = "waits"
    """The successor cannot be scheduled before the uncordon."""
    SKIPPED = "skipped"
    IGNORED = "stays"

    @property
    def awaits_eviction(self) -> bool:
        """Whether the pod has yet to be evicted."""
        return self in (PodStep.PENDING, PodStep.GATE)

    @property
    def may_need_eviction(self) -> bool:
        """Whether the pod is to be evicted, and no eviction is known to have been granted."""
        return self.awaits_eviction or self is PodStep.EVICT

    @property
    def is_deleted(self) -> bool:
        """Whether the original pod has been deleted from its node."""
        return self in (PodStep.DELETED, PodStep.SCHEDULED, PodStep.REJOINED, PodStep.UNSCHEDULABLE)

    @property
    def is_down(self) -> bool:
        """Whether the eviction was granted and the successor has not rejoined yet."""
        return self in (PodStep.TERMINATING, PodStep.DELETED, PodStep.SCHEDULED, PodStep.UNSCHEDULABLE)

    @property
    def is_possibly_down(self) -> bool:
        """Whether the pod is down, or its eviction was sent and has no reply yet."""
        return self is PodStep.EVICT or self.is_down

    @property
    def is_finished(self) -> bool:
        """Whether the run has no more work on the original pod."""
        return self.is_deleted or self in (PodStep.SKIPPED, PodStep.IGNORED)


class PodRun(Struct, frozen=True):
    """The progress of one pod in a run."""

    key: PodKey
    member: bool
    step: PodStep = PodStep.PENDING
    ensemble: EnsembleKey | None = None
    gates: tuple[Gate, ...] = ()
    successor: PodKey | None = None
    successor_node: str = ""
    evicted_at: float | None = None
    deleted_at: float | None = None
    rejoined_at: float | None = None
    attempts: int = 0
    last_reply: str = ""
    """The server's latest reply to this pod's eviction."""
    last_outcome: EvictionOutcome | None = None
    retry_at: float | None = None
    note: str = ""
    """What the pod is waiting for. Once it is deleted, this is the replacement's state, and can follow "NAME is"."""
    unknown_server: ReplacementTracker | None = None
    """The replacement's tracker, only for a ZooKeeper server that belongs to no known ensemble."""
    tracker: ReplacementTracker | None = None
    """Identifies the successor. Set for a member that gets a new name, and for a pod that tolerates a cordon."""
    watermark: Watermark | None = None
    """The data's watermark for a member with the only copy, until its replacement has been compared with it."""
    cause: str = ""
    """The reason why the replacement does not rejoin, if known. `note` includes it."""
    outage_accepted: bool = False
    """Whether the user accepted that the ensemble may have no quorum while this member is down."""
    was_unwatched: bool = False
    """Whether the run was stopped at some time between this pod's eviction and its rejoin."""
    is_late: bool = False
    """Whether a resume was the first to list the pod, so that it may have arrived after the node was drained."""
    is_held_by_finalizer: bool = False
    awaits_new_node: bool = False
    """Whether the member has no room, and is evicted so that an autoscaler adds a node. See `drain.new_node`."""
    was_down: bool = False
    """Whether the member was not serving before its eviction. See `engine.ensembles.down_members`."""

    @property
    def is_server(self) -> bool:
        """Whether the pod runs ZooKeeper, as a member or in an unknown ensemble. Any other pod is ordinary."""
        return self.member or self.unknown_server is not None

    @property
    def is_retried(self) -> bool:
        """Whether an eviction has failed, and the run keeps trying."""
        return self.last_outcome is not None and self.step.may_need_eviction

    def describe_downtime(self) -> str:
        """Return the time from the deletion to the rejoin as a parenthesis, or "" unless all of it was observed."""
        if self.deleted_at is None or self.rejoined_at is None or self.was_unwatched:
            return ""
        return f" ({format_duration(self.rejoined_at - self.deleted_at)})"


class NodeRun(Struct, frozen=True):
    """The progress of one node in a run."""

    name: str
    uid: str
    step: NodeStep = NodeStep.PENDING
    pods: tuple[PodRun, ...] = ()
    """The pods in eviction order, with members last."""
    cordoned_by_us: bool = False
    since: float | None = None
    """The time at which the current step began."""
    durations: tuple[tuple[NodeStep, float], ...] = ()
    """The seconds spent in each completed step. With `work`, HOLD appears twice: for the work and for the hold."""
    note: str = ""
    health: NodeHealth | None = None
    """The node's state, once it is drained."""
    work: NodeWork | None = None
    """The progress of the run's --exec or --until, if any, once the node is held."""
    uncordoned: bool = False
    """Whether this process uncordoned the node or found it schedulable after the hold. The Lease does not store it."""
    finished_by: str = ""
    """The id of the run that finished this node while this run was stopped. The node's step is then SKIPPED."""
    baseline: Baseline | None = None
    """What was healthy before the cordon. It is kept until the node's last check is over, if any node check applies."""
    checks: tuple[NodeCheckResult, ...] = ()
    """The latest result of each node check. The Lease does not store them."""
    has_unknown_cordon: bool = False
    """Whether it has a cordon that may be this run's or someone else's. The run leaves it. Not stored in the Lease."""
    protection: RestoredValues | None = None
    """What ending the run's protection from autoscalers has to restore, or None if the node does not have it."""

    def get_check(self, check: NodeCheck) -> NodeCheckResult | None:
        return next((result for result in self.checks if result.check is check), None)

    @property
    def remaining_ordinary_pods(self) -> list[PodRun]:
        """The pods that do not run ZooKeeper and have yet to leave the node."""
        return [pod for pod in self.pods if not pod.is_server and not pod.step.is_finished]

    @property
    def last_other_deletion(self) -> float | None:
        """When the latest pod other than a member was seen deleted. It may have been a DNS server."""
        times = (pod.deleted_at for pod in self.pods if not pod.member and pod.deleted_at is not None)
        return max(times, default=None)

    @property
    def active_work(self) -> NodeWork | None:
        """The work that the run is performing or awaiting on this node now, if any."""
        is_active = self.step is NodeStep.HOLD and self.work is not None and self.work.outcome is None
        return self.work if is_active else None

    @property
    def is_maintained(self) -> bool:
        """Whether the node is finished, and was neither skipped nor left with its work incomplete."""
        if self.step is NodeStep.SKIPPED:
            return bool(self.finished_by)
        return self.step.is_finished and (self.work is None or self.work.outcome is not WorkOutcome.LEFT_CORDONED)

    @property
    def is_held(self) -> bool:
        """Whether the node is in the hold itself, which follows any work and which the user can end."""
        return self.step is NodeStep.HOLD and self.active_work is None


class Run(Struct, frozen=True):
    """The state of a run that the engine advances and the front ends display."""

    id: str
    plan: Plan
    status: RunStatus = RunStatus.READY
    nodes: tuple[NodeRun, ...] = ()
    current: int = 0
    """The index of the current node."""
    started_at: float | None = None
    ended_at: float | None = None
    message: str = ""
    """One sentence on what the run is doing or why it stopped."""
    reason: str = ""
    """One clause on why the run paused itself or ended. Empty if the user paused it."""
    reason_code: str = ""
    """Identifies `reason` for programs, such as "timeout", if the run paused itself or failed."""
    resume_flags: tuple[str, ...] = ()
    """The arguments of `zktui resume` that would end the wait at which the run failed, if any would."""
    in_flight: str = ""
    """A description of the change that was sent and has no reply yet, or "" if there is none."""
    pausing: bool = False
    aborting: bool = False
    awaits_answer: bool = False
    """Whether a cordon, an eviction or the command is due, and waits because the user is asked whether to stop."""
    note: str = ""
    """The user's note for anyone who looks at this run."""
    degraded_since: float | None = None
    """The time since which this run has kept a voter from serving, or None while all voters serve."""
    spare: int | None = None
    """The number of further voters that can be lost without losing quorum. Negative without quorum, None if unknown."""
    awaiting_node: str = ""
    """Why the current node cannot be uncordoned yet after its hold, as a sentence. Empty if nothing is awaited."""
    is_wait_routine: bool = False
    """Whether `awaiting_node` is only about a heartbeat that is not overdue. The user is then offered no override."""
    check_wait: CheckWait | None = None
    release_locked: bool = False
    """Whether an uncordon of the held node is ignored for now, because the previous node was only just released."""
    stopping_command: bool = False
    """Whether the --exec command has received SIGTERM and has not ended yet."""
    blocked: bool = False
    """Whether the run stopped at --hold-timeout, in a pause, or for lack of a choice that only the user can make."""
    unplanned: tuple[UnplannedEvent, ...] = ()
    sessions: tuple[SessionCount, ...] = ()
    """The count of each ensemble so far. No decision depends on it, and the Lease does not store it."""
    outcome: RunOutcome | None = None
    """The run's outcome, once it begins to end or is left unattended."""

    @property
    def node(self) -> NodeRun | None:
        return self.nodes[self.current] if self.current < len(self.nodes) else None

    @property
    def is_on_last_node(self) -> bool:
        return self.current == len(self.nodes) - 1

    @property
    def keeps_foreign_cordon(self) -> bool:
        """Whether the current node was cordoned before the run, which therefore does not uncordon it."""
        node = self.node
        return node is not None and not node.cordoned_by_us and self.plan.was_cordoned(node.name)

    @property
    def has_running_command(self) -> bool:
        """Whether the --exec command for the current node is running."""
        return self.node is not None and self.node.work is not None and self.node.work.is_running

    @property
    def cordoned(self) -> tuple[str, ...]:
        """The nodes that this run has cordoned and not yet uncordoned."""
        return tuple(node.name for node in self.nodes if node.cordoned_by_us)

    @property
    def gates(self) -> tuple[Gate, ...]:
        """The gates of the next pod to be evicted, or the gate that explains why an evicted pod is stuck."""
        node = self.node
        if node is None:
            return ()
        gated_steps = (PodStep.GATE, PodStep.TERMINATING, PodStep.UNSCHEDULABLE)
        return next((pod.gates for pod in node.pods if pod.step in gated_steps and pod.gates), ())

    @property
    def blocked_gates(self) -> tuple[Gate, ...]:
        return tuple(gate for gate in self.gates if gate.status is GateStatus.BLOCKED and not gate.overridden)


class CommandKind(enum.StrEnum):
    PAUSE = "pause"
    RESUME = "resume"
    ABORT = "abort"
    UNCORDON = "uncordon"
    """End the current node's hold. After the hold, skip the heartbeat check if the node's name is the confirmation."""
    OVERRIDE = "override"
    SKIP = "skip"
    """Stop working on the current node.

    A node that has not been started is passed over. On a node that the run has cordoned, nothing more is evicted. It is
    uncordoned, its moved members are awaited, and the next node follows.
    """
    NOTE = "note"
    """Record `text` as the run's note."""
    REMEDIATE = "act"
    """Carry out an offered `Action`, such as OUT_OF_SERVICE or DISCARD_MEMBER."""
    CHOOSE = "choose"
    """Apply `choice` to the work on `node`, which must be the current node, or stop waiting for `check` of `node`."""


class RunCommand(Struct, frozen=True):
    """A command from the user to a run. `gate` applies only to OVERRIDE."""

    kind: CommandKind
    gate: GateName | None = None
    confirmation: str = ""
    node: str = ""
    """For UNCORDON, the node that an `Action` names. Empty means the held node."""
    action: Action | None = None
    """For REMEDIATE, the action to carry out. `confirmation` must match the action's."""
    text: str = ""
    """For NOTE, the new note. Empty clears the note. For ABORT, the signal that caused it, unless the user did."""
    choice: WorkChoice | None = None
    check: NodeCheck | None = None


class UnfinishedRun(Struct, frozen=True):
    """A run that has not ended or has nodes left, according to its Lease or its journal. Times are epoch seconds."""

    run_id: str
    namespace: str
    """The namespace of the Lease that holds the run's state."""
    holder: str
    """The holder of the Lease, or "" if it was released."""
    started: float
    renewed: float
    """The time of the Lease's last renewal, by the holder's clock."""
    status: RunStatus
    message: str
    nodes: tuple[NodeRun, ...]
    cordoned: tuple[str, ...]
    """The nodes that the run has cordoned and that are still cordoned."""
    members_down: tuple[str, ...]
    """The names of the moved members that are not known to have rejoined."""
    note: str
    options: Options
    free: bool
    """Whether the run can be taken over now: it was released, its process is known to be dead, or its Lease expired."""
    wait: float | None
    """Seconds until the run is free unless the Lease is renewed, or None if its process is alive."""
    confirmation: str
    """The text to type for a takeover, which is the run's id. Empty if it was released or its local process is dead."""
    next_step: str
    """One sentence on what the run would do next if resumed."""
    manual_commands: tuple[str, ...]
    """The kubectl commands that finish the run manually."""
    blocking_reason: str = ""
    """The reason why the run cannot be resumed, or "" if it can."""
    needs_command: bool = False
    """Whether the run has yet to start its --exec command. `options.exec` holds it if this machine knows it."""
    workloads: frozenset[tuple[str, str]] = frozenset()
    """The namespace and name of each of the run's ensembles and owner groups. Empty if the record is unreadable."""
    not_ready: tuple[str, ...] = ()
    """The nodes in `cordoned` that are not Ready."""


ORDINARY_NOTE_CODES = ("other-pods", "leader-changed")
"""The notes of a healthy run that its progress shows, so that they are not routine."""


class BudgetSample(Struct, frozen=True):
    """A PDB's status at one moment of a run. `at` is the monotonic time of the request."""

    at: float
    allowed: int
    current: int
    desired: int
    expected: int
    budget: str = ""
    """The PDB's `namespace/name`."""
