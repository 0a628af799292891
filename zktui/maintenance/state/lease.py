"""What the lease tells: who else moves members of a namespace, and from when on it may be taken.

coordination.k8s.io `zktui-maintenance` in each ensemble's namespace is held by whatever stops members: a maintenance, a
rolling update, a drill, a repair that was asked for. As in client-go's leader election, another's lease counts as
expired only once it was seen unchanged for its whole duration by our own clock: the wall clocks of two machines may
differ by minutes. One that expired with its run unfinished is nobody else's: someone resumes that run, or ends it.
"""

from __future__ import annotations

import enum
import secrets
import time
from typing import NamedTuple

from zktui.core import command_hints
from zktui.core.kube.objects import Lease
from zktui.maintenance.model.run import HOME_ANNOTATION, LEASE_NAME, RUN_ANNOTATION, STATE_ANNOTATION
from zktui.maintenance.state.lease_payload import RecordError, from_record

LEASE_SECONDS = 40
RENEW_EVERY = 10.0
"""Seconds between renewals while nothing is changed."""
RENEWED_LATELY = 5.0
"""Seconds: a change is sent only within so long of a renewal."""

Sighting = tuple[str, float]
"""A resourceVersion of somebody's lease, and since when (by our own clock) it is seen."""
Sightings = dict[str, Sighting]
"""By namespace, as last seen."""


class Work(enum.StrEnum):
    """What moves members beside a maintenance, as the holder of its lease says it."""

    ROLLOUT = "rollout"
    DRILL = "drill"
    REPAIR = "repair"


DOES = {
    Work.ROLLOUT: "is rolling out an update",
    Work.DRILL: "is running a drill",
    Work.REPAIR: "is repairing a member",
}


def signed(who: str, work: Work, number: str) -> str:
    """The holder of a lease: `ann@laptop/7 (rollout 20260101-120000-ab12)`."""
    return f"{who} ({work} {number})"


def new_number(wall: float) -> str:
    """By which one run, drill or update is told from all others: `20260101-120000-ab12`."""
    return f"{time.strftime('%Y%m%d-%H%M%S', time.gmtime(wall))}-{secrets.token_hex(2)}"


class Signature(NamedTuple):
    """The parts of a lease's holder."""

    who: str
    """User, machine and process: `ann@laptop/7`."""
    work: str
    """`rollout 20260101-120000-ab12`; of a maintenance its run's number alone; empty where it names none."""

    @property
    def machine(self) -> str:
        """All of `who` where it is not made as `wiring.holder` does."""
        return self.who.partition("@")[2].rpartition("/")[0] or self.who


def signature(holder: str) -> Signature:
    who, _, work = holder.removesuffix(")").partition(" (")
    return Signature(who, work)


def work_of(holder: str) -> Work | None:
    """None: a maintenance, or something that this version does not know."""
    kind = signature(holder).work.partition(" ")[0]
    return next((work for work in Work if work == kind), None)


def where(lease: Lease) -> str:
    return f"the lease {lease.namespace}/{lease.name or LEASE_NAME}"


def sighted(before: Sighting | None, lease: Lease, now: float) -> Sighting:
    """Since when this version is seen, after this look."""
    return before if before is not None and before[0] == lease.resource_version else (lease.resource_version, now)


def expired(lease: Lease, since: float, now: float) -> bool:
    """`since` when it is seen unchanged."""
    return now - since >= (lease.duration or LEASE_SECONDS)


def holds(lease: Lease | None, me: str = "") -> str:
    """Who but `me` holds it, in words; empty when nobody does. Whether they are alive only watching it can tell."""
    if lease is None or lease.holder in ("", me):
        return ""
    work = work_of(lease.holder)
    if work is None:
        return f"{lease.holder} holds {where(lease)}"
    return f"{signature(lease.holder).who} {DOES[work]} and holds {where(lease)}"


def unfinished_in(lease: Lease, run_id: str) -> str:
    """Why this lease, though nobody holds it, is not for a run of this id, in words; empty when it may be taken."""
    run, kept = lease.annotations.get(RUN_ANNOTATION, ""), lease.annotations.get(STATE_ANNOTATION)
    if run == run_id:
        return ""
    if kept is None:
        home = lease.annotations.get(HOME_ANNOTATION, "")
        held = (
            f"{where(lease)} is of the unfinished run {run}: see {command_hints.format_zktui('where', namespace=home)}"
        )
        return held if home and lease.holder else ""
    try:
        found = from_record(kept)
    except RecordError as error:
        return f"{where(lease)} is of the run {run}. {error} See {command_hints.format_zktui('where')}"
    if found.status.ended:
        return ""
    onward, end = command_hints.format_zktui("resume"), command_hints.format_zktui("abort")
    return f"{where(lease)} has the unfinished run {found.run_id} of {found.who}: {onward} or {end} comes first"
