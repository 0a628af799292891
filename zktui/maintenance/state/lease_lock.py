"""Holding the lease outside of a maintenance: for a rolling update, a drill, a repair.

It is taken when it is free or seen to expire (`maintenance.lease`), renewed for as long as members are moved, and given
up in the end. Who is killed leaves one that expires.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.interfaces import Clock, KubeClient, NoResponse, Rejection, Reply, Success, failure_reason
from zktui.core.kube.objects import Lease
from zktui.maintenance.model.errors import CannotBegin, LeaseDenied, SomebodyElse
from zktui.maintenance.model.run import LEASE_NAME
from zktui.maintenance.state.lease import (
    LEASE_SECONDS,
    RENEWED_LATELY,
    Sightings,
    expired,
    holds,
    sighted,
    unfinished_in,
)

LOOK_EVERY = 2.0
TRIES = 3
"""How often a lease is written whose fate is not known, or that somebody has written meanwhile."""


async def free(
    cluster: KubeClient,
    clock: Clock,
    namespace: str,
    me: str = "",
    tell: Callable[[str], object] = lambda _: None,
    seen: Sightings | None = None,
) -> Lease | None:
    """The lease as it is now, once nobody else is at work; None where there is none.

    Someone who holds it is watched: one renewal, and they are alive. `tell` hears why this takes a while. `seen` keeps
    what was watched: anyone who asks again with it does not wait for the same lease again. Raises SomebodyElse,
    LeaseDenied, or CannotBegin where it can't be read.
    """
    seen = {} if seen is None else seen
    watched = ""
    while True:
        reply = await cluster.get_lease(namespace, LEASE_NAME)
        if isinstance(reply, Rejection) and reply.is_not_found:
            return None
        if not isinstance(reply, Success):
            raise _not_read(reply, namespace)
        lease, now = reply.value, clock.now()
        if me and lease.holder == me:
            return lease
        if unfinished := unfinished_in(lease, ""):
            raise SomebodyElse(f"Not now: {unfinished}.", command_hints.format_zktui("where"))
        busy = holds(lease, me)
        if not busy:
            return lease
        if watched and lease.resource_version != watched:
            raise SomebodyElse(f"{busy}: one at a time.", "Begin again once that has ended.")
        _, since = seen[namespace] = sighted(seen.get(namespace), lease, now)
        if expired(lease, since, now):
            return lease
        if not watched:
            left = (lease.duration or LEASE_SECONDS) - (now - since)
            tell(f"{busy}: looking whether they are still at it, for up to {left:.0f} s")
        watched = lease.resource_version
        await clock.sleep(LOOK_EVERY)


async def anybody_else(
    cluster: KubeClient,
    clock: Clock,
    namespace: str,
    tell: Callable[[str], object] = lambda _: None,
    seen: Sightings | None = None,
) -> str:
    """Who else moves members of this namespace, in words; empty when nobody does. See `free`."""
    try:
        await free(cluster, clock, namespace, tell=tell, seen=seen)
    except CannotBegin as busy:
        return busy.message.rstrip(".")
    return ""


class Holder:
    """One namespace's lease. `lease` is as the server gave it last; None when it is not ours."""

    def __init__(
        self,
        cluster: KubeClient,
        clock: Clock,
        namespace: str,
        holder: str,
        tell: Callable[[str], object] = lambda _: None,
        seen: Sightings | None = None,
    ) -> None:
        """`holder` as `lease.signed` makes it; `tell` hears what `take` waits for; `seen` as `free` has kept it."""
        self._cluster = cluster
        self._clock = clock
        self._namespace = namespace
        self._tell = tell
        self._seen = seen
        self._renewed = float("-inf")
        self.holder = holder
        self.lease: Lease | None = None

    async def take(self) -> None:
        """Nothing is done where it is ours already. Raises SomebodyElse, LeaseDenied, or CannotBegin."""
        if self.lease is not None:
            return
        why = ""
        for _ in range(TRIES):
            current = await free(self._cluster, self._clock, self._namespace, self.holder, self._tell, self._seen)
            sent = self._clock.now()
            reply = await self._write(self._mine(current))
            if isinstance(reply, Success):
                return
            if isinstance(reply, Rejection) and reply.is_forbidden:
                raise _denied("update" if current is not None else "create", self._namespace, reply)
            why = failure_reason(reply)
            # An answer that was lost may have been a yes.
            found = await self._cluster.get_lease(self._namespace, LEASE_NAME)
            if isinstance(found, Success) and found.value.holder == self.holder:
                self.lease, self._renewed = found.value, sent
                return
        raise CannotBegin(f"The lease {self._namespace}/{LEASE_NAME} can't be held: {why}.", "Nothing was changed.")

    async def keep(self) -> bool:
        """Renew it when it is time. False while that does not succeed: no change may follow.

        Raises SomebodyElse when it is not ours any more, CannotBegin when it could not be renewed until it expired.
        """
        if self.lease is None:
            raise SomebodyElse(f"The lease {self._namespace}/{LEASE_NAME} is not held.")
        if self._clock.now() - self._renewed < RENEWED_LATELY:
            return True
        why = ""
        for _ in range(2):
            reply = await self._write(replace(self.lease, renewed_at=self._clock.timestamp()))
            if isinstance(reply, Success):
                return True
            why = failure_reason(reply)
            found = await self._cluster.get_lease(self._namespace, LEASE_NAME)
            if isinstance(found, Success) and found.value.holder == self.holder:
                self.lease = found.value
            elif isinstance(found, Success) or (isinstance(found, Rejection) and found.is_not_found):
                self.lease = None
                whose = holds(found.value) if isinstance(found, Success) else ""
                raise SomebodyElse(
                    f"The lease {self._namespace}/{LEASE_NAME} was lost: {whose or 'it was taken away'}."
                )
            else:
                break
        if self._clock.now() - self._renewed >= LEASE_SECONDS:
            self.lease = None
            raise CannotBegin(f"The lease {self._namespace}/{LEASE_NAME} has expired: it can't be renewed: {why}.")
        return False

    async def release(self) -> None:
        """Give it up. A failure is no matter: it expires."""
        if self.lease is not None:
            given = replace(self.lease, holder="", renewed_at=self._clock.timestamp())
            self.lease = None
            await self._cluster.update_lease(given)

    def _mine(self, current: Lease | None) -> Lease:
        now = self._clock.timestamp()
        mine = Lease(
            self._namespace,
            LEASE_NAME,
            holder=self.holder,
            duration=LEASE_SECONDS,
            acquired_at=now,
            renewed_at=now,
        )
        if current is None:
            return mine
        return replace(
            mine,
            uid=current.uid,
            resource_version=current.resource_version,
            transitions=current.transitions + 1,
            annotations=current.annotations,
        )

    async def _write(self, lease: Lease) -> Reply[Lease]:
        at = self._clock.now()
        reply = await (self._cluster.update_lease(lease) if lease.uid else self._cluster.create_lease(lease))
        if isinstance(reply, Success):
            self.lease, self._renewed = reply.value, at
        return reply


def _not_read(reply: Rejection | NoResponse, namespace: str) -> CannotBegin:
    if isinstance(reply, Rejection) and reply.is_forbidden:
        return _denied("get", namespace, reply)
    return CannotBegin(
        f"The lease {namespace}/{LEASE_NAME} can't be read: {failure_reason(reply)}.", "Nothing was changed."
    )


def _denied(verb: str, namespace: str, reply: Rejection) -> LeaseDenied:
    text = (
        f"You may not {verb} leases.coordination.k8s.io in {namespace}, by which two people never stop members at once"
    )
    return LeaseDenied(f"{text}: {reply.message}.", "Ask for the role zktui-maintain.")
