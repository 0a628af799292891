"""What a maintenance is made of: options, plan, gates, the state of a run, commands and journal events.

All immutable. Times named `at` and `since` are monotonic seconds of the program's clock; `wall` is seconds since the
epoch. The words for steps are those of the design: Review, Claim, Cordon, Gate, Evict, Gone, Placed, Rejoined, Drained,
Hold, Uncordon, Rejoin, Verified; and Paused, Aborted, Failed, Blocked.
"""

from __future__ import annotations

import enum
from collections.abc import Mapping

from msgspec import Struct

from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.data_watermark import Watermark
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.plan import (
    POWERED_OFF,
    Action,
    ActionKind,
    Finding,
    Gate,
    GateName,
    Landing,
    Level,
    Needs,
    NodePlan,
    Plan,
    PlanAct,
    PlannedMember,
    PlanStep,
    PodVerdict,
    Standing,
    Verdict,
)
from zktui.maintenance.model.unknown_servers import Lineage

__all__ = [
    "HOME_ANNOTATION",
    "KEPT_ANNOTATION",
    "LEASE_NAME",
    "POWERED_OFF",
    "RUN_ANNOTATION",
    "STATE_ANNOTATION",
    "Action",
    "ActionKind",
    "BudgetSample",
    "Command",
    "CommandKind",
    "Event",
    "Finding",
    "Gate",
    "GateName",
    "Hold",
    "HoldKind",
    "JsonValue",
    "Landing",
    "Level",
    "Needs",
    "NodePlan",
    "NodeRun",
    "NodeStep",
    "Options",
    "Plan",
    "PlanAct",
    "PlanStep",
    "PlannedMember",
    "PodRun",
    "PodStep",
    "PodVerdict",
    "Run",
    "RunStatus",
    "Standing",
    "Unfinished",
    "Verdict",
]

LEASE_NAME = "zktui-maintenance"
"""Name of the Lease, in the namespace of each ensemble that a run touches, that keeps two runs apart."""

RUN_ANNOTATION = "zktui/run"
"""On the Lease, and on nodes that a run has cordoned: the run's id."""
STATE_ANNOTATION = "zktui/state"
"""On the Lease of a run's first namespace: all of it that a reading can't tell again, as JSON (see `record`)."""
HOME_ANNOTATION = "zktui/home"
"""On the Leases of its other namespaces: which one has the state."""

KEPT_ANNOTATION = "zktui/kept"
"""On a node that autoscalers are asked to spare: their annotations as they were before, as JSON."""

JsonValue = str | int | float | bool | None | list["JsonValue"] | dict[str, "JsonValue"]


class RunStatus(enum.StrEnum):
    READY = "ready"
    """Planned, not begun."""
    RUNNING = "running"
    PAUSED = "paused"
    DONE = "done"
    ABORTED = "aborted"
    FAILED = "failed"

    @property
    def ended(self) -> bool:
        return self in (RunStatus.DONE, RunStatus.ABORTED, RunStatus.FAILED)


class NodeStep(enum.StrEnum):
    PENDING = "pending"
    CLAIM = "claim"
    """Taking the lease and passing the first gate; nothing has been changed yet."""
    CORDON = "cordon"
    DRAIN = "drain"
    DRAINED = "drained"
    """Every pod that had to go is gone; members that landed elsewhere are verified before Hold."""
    HOLD = "hold"
    UNCORDON = "uncordon"
    REJOIN = "rejoin"
    """Waiting for the members that had nowhere to land before the uncordon."""
    VERIFIED = "verified"
    LEFT_CORDONED = "left-cordoned"
    SKIPPED = "skipped"
    STOPPED = "stopped"

    @property
    def untouched(self) -> bool:
        """Nothing has been changed on the node yet."""
        return self in (NodeStep.PENDING, NodeStep.CLAIM)

    @property
    def giving_back(self) -> bool:
        return self in (NodeStep.UNCORDON, NodeStep.REJOIN)

    @property
    def over(self) -> bool:
        """The run has no more to do with it."""
        return self in (NodeStep.VERIFIED, NodeStep.SKIPPED, NodeStep.LEFT_CORDONED)


class PodStep(enum.StrEnum):
    PENDING = "pending"
    GATE = "gate"
    EVICT = "evict"
    """An eviction is on its way, or its outcome is being found out."""
    LEAVING = "leaving"
    """Granted; the pod terminates."""
    GONE = "gone"
    PLACED = "placed"
    """Its successor is bound to a node."""
    REJOINED = "rejoined"
    """Its successor is Ready, serves and has caught up; for others than members: gone is the end."""
    WAITS = "waits"
    """Nowhere to land before the uncordon."""
    SKIPPED = "skipped"
    STAYS = "stays"

    @property
    def open(self) -> bool:
        """Its eviction is still ahead."""
        return self in (PodStep.PENDING, PodStep.GATE)

    @property
    def left(self) -> bool:
        """The pod itself is gone from its node."""
        return self in (PodStep.GONE, PodStep.PLACED, PodStep.REJOINED, PodStep.WAITS)

    @property
    def away(self) -> bool:
        """Its eviction was granted, and its successor does not serve yet."""
        return self in (PodStep.LEAVING, PodStep.GONE, PodStep.PLACED, PodStep.WAITS)

    @property
    def maybe_away(self) -> bool:
        """The same, or its eviction was sent and is not answered yet."""
        return self is PodStep.EVICT or self.away

    @property
    def over(self) -> bool:
        """Nothing more is to be done to the pod itself."""
        return self.left or self in (PodStep.SKIPPED, PodStep.STAYS)


class PodRun(Struct, frozen=True):
    pod: PodKey
    member: bool
    step: PodStep = PodStep.PENDING
    ensemble: EnsembleKey | None = None
    gates: tuple[Gate, ...] = ()
    successor: PodKey | None = None
    successor_node: str = ""
    evicted_at: float | None = None
    gone_at: float | None = None
    rejoined_at: float | None = None
    tries: int = 0
    last_reply: str = ""
    """The server's last word about this pod's eviction."""
    retry_at: float | None = None
    note: str = ""
    """What it is waiting for, in one phrase."""
    lineage: Lineage | None = None
    """Only of a ZooKeeper server that belongs to no known ensemble."""
    line: Lineage | None = None
    """Only of a member whose successor has another name: what that is known by."""
    watermark: Watermark | None = None
    """Set for a member with the only copy of the data, until its replacement has been compared with it."""
    cause: str = ""
    """This says why its replacement does not come back, if that is known. `note` includes it."""


class NodeRun(Struct, frozen=True):
    name: str
    uid: str
    step: NodeStep = NodeStep.PENDING
    pods: tuple[PodRun, ...] = ()
    """Others first, members last, in the order in which they go."""
    cordoned_by_us: bool = False
    since: float | None = None
    """When this step was entered."""
    took: tuple[tuple[NodeStep, float], ...] = ()
    """Seconds spent in each step that is over."""
    note: str = ""


class Run(Struct, frozen=True):
    """The whole state of a run: what the engine steps, what a reader paints."""

    id: str
    plan: Plan
    status: RunStatus = RunStatus.READY
    nodes: tuple[NodeRun, ...] = ()
    current: int = 0
    """Index of the node at work."""
    started_at: float | None = None
    ended_at: float | None = None
    message: str = ""
    """What it is doing or why it stopped, in one sentence."""
    why: str = ""
    """Why it has paused by itself or has ended, in one clause; empty when the operator paused it."""
    in_flight: str = ""
    """A change that has been sent and not answered, in words; empty when there is none."""
    pausing: bool = False
    aborting: bool = False
    note: str = ""
    """What the operator wrote down, for anyone who reads of this run."""
    exposed_since: float | None = None
    """Since when fewer than all voters serve because of this run; None while they all do."""
    spare: int | None = None
    """How many more voters may be lost before quorum is; below 0 when there is none, None when it is not known."""
    awaiting_node: str = ""
    """Why the current node cannot be uncordoned yet after its hold, as a sentence. Empty if nothing is awaited."""

    @property
    def node(self) -> NodeRun | None:
        return self.nodes[self.current] if self.current < len(self.nodes) else None

    @property
    def cordoned(self) -> tuple[str, ...]:
        """Nodes that this run has cordoned and not uncordoned."""
        return tuple(node.name for node in self.nodes if node.cordoned_by_us)

    @property
    def gates(self) -> tuple[Gate, ...]:
        """The gates before the pod that is to go next, or why one that was granted does not leave; else empty."""
        node = self.node
        if node is None:
            return ()
        judged = (PodStep.GATE, PodStep.LEAVING, PodStep.WAITS)
        return next((pod.gates for pod in node.pods if pod.step in judged and pod.gates), ())

    @property
    def blocked(self) -> tuple[Gate, ...]:
        return tuple(gate for gate in self.gates if gate.standing is Standing.BLOCKED and not gate.overridden)


class CommandKind(enum.StrEnum):
    PAUSE = "pause"
    RESUME = "resume"
    ABORT = "abort"
    UNCORDON = "uncordon"
    """End the current node's hold. After the hold, with the node's typed name: skip the heartbeat check."""
    OVERRIDE = "override"
    SKIP = "skip"
    """Leave the node at work as it is now. One that was not begun is passed over; on one that we cordoned nothing more
    is evicted, it is uncordoned, members on their way are awaited, and the next node follows."""
    NOTE = "note"
    """Write `text` down, for anyone who looks at this run."""
    ACT = "act"
    """Carry out an Action that is on offer: OUT_OF_SERVICE, DISCARD_MEMBER."""


class Command(Struct, frozen=True):
    """What the operator tells a run. `gate` is only for OVERRIDE; `typed` is the confirmation."""

    kind: CommandKind
    gate: GateName | None = None
    typed: str = ""
    node: str = ""
    """Only for UNCORDON: the node an Action names; empty means the node in Hold."""
    action: Action | None = None
    """Only for ACT; `typed` must be the action's own word."""
    text: str = ""
    """Only for NOTE; empty takes the note away."""


class Unfinished(Struct, frozen=True):
    """A run that is not over, or that ended and left something cordoned, as its Lease tells. Times are wall seconds."""

    run_id: str
    namespace: str
    """Where its state is."""
    holder: str
    """Who holds it by its Lease; empty when it was released."""
    started: float
    renewed: float
    """When the holder renewed the Lease last, by the holder's own clock."""
    status: RunStatus
    message: str
    nodes: tuple[NodeRun, ...]
    cordoned: tuple[str, ...]
    """Nodes that the run has cordoned and that are cordoned still."""
    away: tuple[str, ...]
    """Names of members that it has moved and that are not known to be back."""
    note: str
    options: Options
    free: bool
    """It may be taken now: it was released, or its process is known to be dead, or its Lease has expired."""
    wait: float | None
    """Seconds until it will be free if nobody renews it; None when that is not known: its process is alive."""
    word: str
    """What must be typed to take it, the run's id; empty when it was released, or was ours and its process is dead."""
    next_step: str
    """What a resumed run would do next, in one sentence."""
    by_hand: tuple[str, ...]
    """The kubectl lines that finish it by hand."""
    refused: str = ""
    """Why it can't be resumed; empty when it can."""
    here: bool = False
    """Its journal is in our own state folder."""


class Event(Struct, frozen=True):
    """One line of the journal. Appended before the effect that it announces is carried out."""

    seq: int
    wall: float
    kind: str
    """plan, claim, renew, release, gate, cordon, evict, reply, gone, placed, rejoined, drained, hold, uncordon,
    verified, budget, quorum, pause, resume, abort, override, failed, done, proof, note. `renew` keeps the lease and
    says nothing new: a reader may leave it out."""
    text: str
    """One line for people."""
    node: str = ""
    pod: str = ""
    uid: str = ""
    data: Mapping[str, JsonValue] = {}


class BudgetSample(Struct, frozen=True):
    """A budget's figures as read at one moment of a run; `at` is monotonic, when it was asked for."""

    at: float
    allowed: int
    current: int
    desired: int
    expected: int
    budget: str = ""
    """`namespace/name`."""
