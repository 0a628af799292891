"""What the machine asks for, and what it is told."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field

from zktui.core.frozen import frozen
from zktui.core.kube import Budget, Claim, Lease, Node, PodKey, Taint
from zktui.core.ports import Evicted, Reply
from zktui.maintenance.facts.fresh import Facts
from zktui.maintenance.facts.survey import Scope
from zktui.maintenance.model.run import Command, Event


@frozen
class Survey:
    """Read; answered by Surveyed. Changes nothing."""

    scope: Scope


@frozen
class CordonNode:
    """Cordon or uncordon the node as it was read, and change its annotations in the same request."""

    node: Node
    unschedulable: bool
    annotations: Mapping[str, str | None] = field(default_factory=dict[str, str | None])


@frozen
class EvictPod:
    pod: PodKey
    grace: int | None = None


@frozen
class CreateLease:
    lease: Lease


@frozen
class UpdateLease:
    """Take, renew or release, by the resourceVersion in `lease`."""

    lease: Lease


@frozen
class AnnotateNode:
    """Set annotations of this very node, or remove them with None."""

    node: Node
    annotations: Mapping[str, str | None]


@frozen
class TaintNode:
    """Put a taint on the node as it was read, or take it off, and change its annotations in the same request."""

    node: Node
    taint: Taint
    present: bool = True
    annotations: Mapping[str, str | None] = field(default_factory=dict[str, str | None])


@frozen
class CreateBudget:
    budget: Budget


@frozen
class DeleteClaim:
    claim: Claim


@frozen
class DeletePod:
    pod: PodKey


Mend = TaintNode | CreateBudget | DeleteClaim | DeletePod
"""What is done only when the operator asks for it by name (see `offers`)."""

Change = CordonNode | AnnotateNode | EvictPod | CreateLease | UpdateLease | Mend
"""Sent once, never cancelled, answered by Replied; announced in the journal by the Record before it."""


@frozen
class Record:
    """Append to the journal. Number and wall time are given by whoever appends."""

    event: Event


@frozen
class Wake:
    """Tell Woken at this monotonic time; replaces an earlier one."""

    at: float


Effect = Survey | Change | Record | Wake


@frozen
class Begin:
    """Start the run."""


@frozen
class Surveyed:
    facts: Facts


@frozen
class Replied:
    """The outcome of a change."""

    change: Change
    reply: Reply[Evicted] | Reply[Node] | Reply[Lease] | Reply[object]


@frozen
class Told:
    """The operator's word."""

    command: Command


@frozen
class Woken:
    pass


@frozen
class Unrecorded:
    """The journal refused a line; what it announced was not carried out."""

    why: str


Input = Begin | Surveyed | Replied | Told | Woken | Unrecorded
