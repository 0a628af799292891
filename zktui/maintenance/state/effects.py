"""What the machine asks for, and what it is told."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from zktui.core.diagnosis.absences import AbsenceCause
from zktui.core.interfaces import EvictionReceipt, Reply
from zktui.core.kube.objects import DisruptionBudget, Lease, Node, PodKey, Taint, VolumeClaim
from zktui.maintenance.model.run import Command, Event
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.scope import Scope


class Survey(Struct, frozen=True):
    """Read; answered by Surveyed. Changes nothing."""

    scope: Scope


class CordonNode(Struct, frozen=True):
    """Cordon or uncordon the node as it was read, and change its annotations in the same request."""

    node: Node
    unschedulable: bool
    annotations: Mapping[str, str | None] = {}


class EvictPod(Struct, frozen=True):
    pod: PodKey
    grace: int | None = None


class CreateLease(Struct, frozen=True):
    lease: Lease


class UpdateLease(Struct, frozen=True):
    """Take, renew or release, by the resourceVersion in `lease`."""

    lease: Lease


class AnnotateNode(Struct, frozen=True):
    """Set annotations of this very node, or remove them with None."""

    node: Node
    annotations: Mapping[str, str | None]


class TaintNode(Struct, frozen=True):
    """Put a taint on the node as it was read, or take it off, and change its annotations in the same request."""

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


Mend = TaintNode | CreateBudget | DeleteClaim | DeletePod
"""What is done only when the operator asks for it by name (see `offers`)."""

Change = CordonNode | AnnotateNode | EvictPod | CreateLease | UpdateLease | Mend
"""Sent once, never cancelled, answered by Replied; announced in the journal by the Record before it."""


class Record(Struct, frozen=True):
    """Append to the journal. Number and wall time are given by whoever appends."""

    event: Event


class Wake(Struct, frozen=True):
    """Tell Woken at this monotonic time; replaces an earlier one."""

    at: float


Effect = Survey | Change | Record | Wake


class Begin(Struct, frozen=True):
    """Start the run."""


class Surveyed(Struct, frozen=True):
    facts: Facts
    causes: tuple[AbsenceCause, ...] = ()
    """These say why members are down. They are only shown, and no decision depends on them."""


class Replied(Struct, frozen=True):
    """The outcome of a change."""

    change: Change
    reply: Reply[EvictionReceipt] | Reply[Node] | Reply[Lease] | Reply[object]


class Told(Struct, frozen=True):
    """The operator's word."""

    command: Command


class Woken(Struct, frozen=True):
    pass


class Unrecorded(Struct, frozen=True):
    """The journal refused a line; what it announced was not carried out."""

    why: str


Input = Begin | Surveyed | Replied | Told | Woken | Unrecorded
