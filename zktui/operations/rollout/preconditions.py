"""What stands in the way of a change of the workload."""

from __future__ import annotations

import enum
from collections.abc import Callable, Iterator

from msgspec import Struct

from zktui.core.interfaces import NoResponse, Rejection, failure_reason
from zktui.core.zookeeper.quorum import QuorumHealth, is_indispensable
from zktui.maintenance.gates.foreign_disruptions import find_foreign_disruptions
from zktui.maintenance.model.errors import LeaseDeniedError, RunStartError
from zktui.maintenance.state.lease_lock import wait_until_free
from zktui.operations.rollout.snapshot import Ports, Snapshot, read_steady
from zktui.util.text import format_count

LOOKED_LATELY = 10.0
"""Seconds after which it is read again, where finding out who else is at work has taken that long."""


class Code(enum.StrEnum):
    NOTHING = "nothing"
    """There is nothing to do: it is as it was asked for."""
    REQUEST = "request"
    """Nobody could do what was asked for."""
    READ_ONLY = "read-only"
    MISSING = "missing"
    FORBIDDEN = "forbidden"
    UNREAD = "unread"
    """What has to be known can't be read."""
    CONFLICT = "conflict"
    """Something else is there under the same name, or the API server does not take an object."""
    MAINTENANCE = "maintenance"
    """Somebody else moves members, by the lease."""
    UNKNOWN = "unknown"
    QUORUM = "quorum"
    MEMBERS = "members"
    OUTAGE = "outage"
    UPDATE = "update"
    HELD = "held"
    DISRUPTED = "disrupted"
    """Another program is disrupting a member or its node, which closes the alone gate."""


ACCEPTABLE = frozenset({Code.UNKNOWN, Code.QUORUM, Code.MEMBERS, Code.OUTAGE, Code.UPDATE, Code.HELD, Code.DISRUPTED})
"""What the ensemble's name, typed, goes past."""


class Obstacle(Struct, frozen=True):
    """Why a change of the workload may not begin."""

    code: Code
    text: str
    """Without a full stop."""
    hint: str = ""

    @property
    def final(self) -> bool:
        """No typed word goes past it."""
        return self.code not in ACCEPTABLE


class Waivers(Struct, frozen=True):
    """What the user has allowed a rollout beyond the default gates."""

    spare: int | None = None
    """The value of --spare (see `Options.spare`)."""
    acknowledged: frozenset[str] = frozenset()
    """The codes of the stops that were acknowledged."""
    overridden: tuple[Obstacle, ...] = ()
    """The obstacles that the review showed, and that the StatefulSet's typed name overrode."""


NO_WAIVERS = Waivers()


def unread(reply: Rejection | NoResponse, what: str) -> Obstacle:
    """What could not be read, as the obstacle that it is."""
    if isinstance(reply, Rejection) and reply.is_not_found:
        return Obstacle(Code.MISSING, f"There is no {what}", "Look elsewhere with --namespace.")
    if isinstance(reply, Rejection) and reply.is_forbidden:
        return Obstacle(Code.FORBIDDEN, reply.message)
    return Obstacle(Code.UNREAD, f"{what} can't be read: {failure_reason(reply)}")


async def obstacles(
    reading: Snapshot, ports: Ports, tell: Callable[[str], object] = lambda _: None, *, update_may_be_open: bool = False
) -> tuple[Obstacle, ...]:
    """What stands in the way of stopping members of this ensemble one after another; nothing when it is whole.

    `update_may_be_open`: the change is the one that ends an update (undo, resume), so that an open one is no obstacle.
    Somebody else who is at work by the lease is the only one named; `tell` hears why finding that out takes a while.
    """
    if reading.failed:  # Without the pods no stop can be checked, so this cannot be overridden.
        return (Obstacle(Code.UNREAD, reading.why),)
    try:
        await wait_until_free(
            ports.cluster, ports.clock, reading.ensemble.namespace, on_progress=tell, observations=ports.seen
        )
    except RunStartError as busy:
        code = Code.FORBIDDEN if isinstance(busy, LeaseDeniedError) else Code.MAINTENANCE
        return (Obstacle(code, busy.message.rstrip("."), busy.hint),)
    if ports.clock.now() - reading.at > LOOKED_LATELY:
        reading = await read_steady(reading.ensemble, ports)
    return tuple(_of_the_ensemble(reading, update_may_be_open=update_may_be_open))


def _of_the_ensemble(reading: Snapshot, *, update_may_be_open: bool) -> Iterator[Obstacle]:
    sts, quorum = reading.statefulset, reading.quorum
    for disruption in find_foreign_disruptions(reading.facts, reading.ensemble, frozenset()):
        yield Obstacle(Code.DISRUPTED, disruption.text)
    if reading.why:
        yield Obstacle(Code.UNKNOWN, reading.why)
        if sts.replicas == 1:
            yield Obstacle(Code.OUTAGE, "with a single server, stopping it is an outage")
        return
    if quorum.health is not QuorumHealth.QUORUM:
        yield Obstacle(Code.QUORUM, f"{quorum.health.value}: {quorum.reason}")
    elif quorum.serving < quorum.voters:
        yield Obstacle(Code.MEMBERS, f"{quorum.serving} of {quorum.voters} voters serve")
    for member in reading.members:
        if not reading.serving(member):
            yield Obstacle(
                Code.MEMBERS, f"{member.pod.name} does not serve: {member.report.error or member.role.value}"
            )
        elif not member.pod.ready:
            yield Obstacle(Code.MEMBERS, f"{member.pod.name} is not Ready")
    if len(reading.members) < sts.replicas:
        yield Obstacle(Code.MEMBERS, f"{len(reading.members)} of {sts.replicas} pods exist")
    if 0 < quorum.voters < 3:
        yield Obstacle(Code.OUTAGE, f"with {format_count(quorum.voters, 'voter')}, stopping one is an outage")
    elif (config := reading.config) is not None and config.is_hierarchical:
        for name in (m.pod.name for m in reading.members if is_indispensable(config, m.myid)):
            yield Obstacle(Code.OUTAGE, f"by groups and weights, stopping {name} is an outage")
    if not update_may_be_open and (sts.is_updating or any(reading.old(m) for m in reading.members)):
        how = f", held at partition {sts.partition}" if sts.partition else ""
        undo = "" if sts.update_revision == sts.current_revision else " or undo it"
        yield Obstacle(Code.UPDATE, f"an update is not finished{how}: resume it{undo} first")
