"""The effects that the state machine requests, and the inputs that it receives."""

from collections.abc import Mapping

from msgspec import Struct

from zktui.core.diagnosis.facts import Lookup
from zktui.core.interfaces import EvictionReceipt, Reply
from zktui.core.kube.objects import DisruptionBudget, Lease, Node, PodKey, Taint, VolumeClaim
from zktui.maintenance.model.node_work import NodeCommandResult
from zktui.maintenance.model.options import ExecCommand
from zktui.maintenance.model.run import RunCommand
from zktui.safety.journal.event import JournalEvent
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scope import SnapshotScope


class ReadSnapshot(Struct, frozen=True):
    """Read a snapshot without changing anything. The result arrives as a `SnapshotInput`."""

    scope: SnapshotScope


class CordonNode(Struct, frozen=True):
    """Cordon or uncordon the node as it was read, and change its annotations in the same request."""

    node: Node
    unschedulable: bool
    annotations: Mapping[str, str | None] = {}


class EvictPod(Struct, frozen=True):
    pod: PodKey
    grace: int | None = None


class EvictPods(Struct, frozen=True):
    """Send these evictions of ordinary pods at the same time. The results arrive as one `EvictionRepliesInput`."""

    evictions: tuple[EvictPod, ...]


class CreateLease(Struct, frozen=True):
    lease: Lease


class UpdateLease(Struct, frozen=True):
    """Acquire, renew or release the Lease, conditional on the resourceVersion in `lease`."""

    lease: Lease


class AnnotateNode(Struct, frozen=True):
    """Set annotations on the node with this UID. A value of None removes the annotation."""

    node: Node
    annotations: Mapping[str, str | None]


class TaintNode(Struct, frozen=True):
    """Add or remove a taint on the node as it was read, and change its annotations in the same request."""

    node: Node
    taint: Taint
    present: bool = True
    annotations: Mapping[str, str | None] = {}


class CreateBudget(Struct, frozen=True):
    budget: DisruptionBudget


class DeleteClaim(Struct, frozen=True):
    claim: VolumeClaim


class DeletePod(Struct, frozen=True):
    pod: PodKey


Remediation = TaintNode | CreateBudget | DeleteClaim | DeletePod
"""A change that is made only at the user's explicit request (see `rules.remediations`)."""

Change = CordonNode | AnnotateNode | EvictPod | CreateLease | UpdateLease | Remediation
"""A write to the cluster. It is sent once and never canceled, and its result arrives as a `ReplyInput`.

The preceding `AppendEvent` announces it in the journal.
"""


class AppendEvent(Struct, frozen=True):
    """Append an event to the journal. The sequence number and timestamp are assigned when it is appended."""

    event: JournalEvent


class SetTimer(Struct, frozen=True):
    """Deliver a `TimerInput` at this monotonic time. Replaces any earlier timer."""

    at: float


class StartExec(Struct, frozen=True):
    """Start the --exec command for the node as it was read. Its result arrives as an `ExecEndedInput`."""

    command: ExecCommand
    node: Node
    attempt: int


class AttachExec(Struct, frozen=True):
    """Follow a command that an earlier process started. Its result arrives as an `ExecEndedInput`."""

    node: str
    attempt: int


class StopExec(Struct, frozen=True):
    """Terminate the running command."""


ExecEffect = StartExec | AttachExec | StopExec
"""The command runs alongside reads and changes, because the Lease must be renewed meanwhile."""

Effect = ReadSnapshot | Change | EvictPods | AppendEvent | SetTimer | ExecEffect


class StartInput(Struct, frozen=True):
    """Start the run."""


class SnapshotInput(Struct, frozen=True):
    snapshot: ClusterSnapshot
    lookups: tuple[Lookup, ...] = ()
    """The reasons why members are down. Only giving a node back depends on them."""


class ReplyInput(Struct, frozen=True):
    """The outcome of a change."""

    change: Change
    reply: Reply[EvictionReceipt] | Reply[Node] | Reply[Lease] | Reply[object]


class EvictionRepliesInput(Struct, frozen=True):
    """The outcome of each eviction of an `EvictPods`."""

    replies: Mapping[EvictPod, Reply[EvictionReceipt]]


class CommandInput(Struct, frozen=True):
    """A command from the user."""

    command: RunCommand


class QuestionInput(Struct, frozen=True):
    """A question about aborting, quitting or skipping has opened or closed."""

    is_open: bool


class ExecEndedInput(Struct, frozen=True):
    result: NodeCommandResult


class TimerInput(Struct, frozen=True):
    pass


class JournalFailureInput(Struct, frozen=True):
    """A journal write failed, so the change that it announced was not made."""

    reason: str


Input = (
    StartInput
    | SnapshotInput
    | ReplyInput
    | EvictionRepliesInput
    | CommandInput
    | QuestionInput
    | ExecEndedInput
    | TimerInput
    | JournalFailureInput
)
