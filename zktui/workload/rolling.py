"""A rolling update that never stops a member while the ensemble needs it.

The StatefulSet controller asks no budget when it replaces pods, and under Parallel it deletes every old pod that is
not Ready at once (seen on Kubernetes 1.37). So the update is held by its partition from the start, and let go by one
ordinal at a time, each only while the other voters are a quorum by their own answer, and the member before it is back.
Under OnDelete the members are evicted here, one after another, the leader last. All the while the lease is held, by
which nobody else moves members.
"""

from __future__ import annotations

import enum
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from msgspec import Struct

from zktui.core import shell
from zktui.core.documents import Document, number, text
from zktui.core.ports import Answer, Refused, Where, why_not
from zktui.core.quorum import heard
from zktui.core.text import count
from zktui.core.zookeeper import Ensemble, Member, Mode, ordinal
from zktui.maintenance.model.refusals import CannotBegin, LeaseDenied
from zktui.maintenance.record.holder import Holder
from zktui.maintenance.record.lease import Work, new_number, signed
from zktui.workload.partition import (
    carried_out,
    holding,
    merged,
    original_partition,
    partitioned,
    released,
    replicas_of,
)
from zktui.workload.reading import Ports, Snapshot, read
from zktui.workload.turns import (
    available,
    back,
    gone,
    member_words,
    order,
    quorum_words,
    seen_by_controller,
    stays,
    targets,
)

STATEFULSETS = Where("/apis/apps/v1", "statefulsets")
LOOK_EVERY = 1.0
MEMBER_TIMEOUT = 300.0
"""Seconds for one member to be gone and back, and for the ensemble to become fit for the next."""
LONGEST_GAP = 5.0
"""Seconds from one good reading of a member to the next after which "without a break" can't be said any more."""


class Status(enum.StrEnum):
    DONE = "done"
    STOPPED = "stopped"
    """On request; what was not replaced yet is held."""
    BLOCKED = "blocked"
    """A gate stayed closed, or a member did not come back; what was not replaced yet is held."""
    FAILED = "failed"


class Told(Struct, frozen=True):
    """One line of what goes on. `member` empty: about the whole."""

    wall: float
    text: str
    member: str = ""


class End(Struct, frozen=True):
    """How it ended; figures are of the readings, about one each second."""

    status: Status
    message: str
    seconds: float
    replaced: tuple[str, ...] = ()
    left: tuple[str, ...] = ()
    """Members that still run the old template."""
    elections: int = 0
    lowest: int | None = None
    """The fewest voters that were known to serve at any reading; None when none was complete."""
    forbidden: bool = False
    unreached: bool = False
    """It was that low only while running members could not be asked: more may have served."""

    @property
    def figures(self) -> str:
        """`46 s, 2 elections, 2 voters serving at worst`."""
        worst = "" if self.lowest is None else f", {count(self.lowest, 'voter')} serving at worst"
        if self.lowest is not None and self.unreached:
            worst = f", {count(self.lowest, 'voter')} known to serve at worst (not all could be reached)"
        return f"{self.seconds:.0f} s, {count(self.elections, 'election')}{worst}"


class _Ended(Exception):
    def __init__(self, status: Status, message: str, *, forbidden: bool = False) -> None:
        super().__init__(message)
        self.status = status
        self.forbidden = forbidden


@dataclass
class _Seen:
    """What the readings have shown so far."""

    lines: dict[str, str] = field(default_factory=dict[str, str])
    quorum: str = ""
    epoch: int | None = None
    elections: int = 0
    lowest: tuple[int, bool] | None = None
    """The fewest voters that served, and whether a running member could not be asked then."""
    reading: Snapshot | None = None
    well: dict[str, tuple[float, float]] = field(default_factory=dict[str, tuple[float, float]])
    """By UID: since when it was well without a break, and when it was seen so last."""


class Rolling:
    """One rolling update. `run` once."""

    def __init__(
        self,
        ensemble: Ensemble,
        ports: Ports,
        tell: Callable[[Told], None],
        *,
        timeout: float = MEMBER_TIMEOUT,
        dwell: float | None = None,
        lease: Holder | None = None,
        stopped: Callable[[], bool] = lambda: False,
    ) -> None:
        """`timeout` seconds for each member; `dwell` seconds for which it has to serve before the next one goes.

        `lease` where it is held already. Once `stopped`, it ends after what is in flight.
        """
        self._ensemble = ensemble
        self._ports = ports
        self._tell = tell
        self._timeout = timeout
        self._dwell = ensemble.dwell if dwell is None else dwell
        self._stopped = stopped
        self._lease = lease or hold_of(ports, ensemble, self._say)
        self._sure = False
        """The lease was renewed for the last reading: a change may follow it."""
        self._held: int | None = None
        self._document: Document = {}
        """The StatefulSet as the server told it last: in the answer to a patch, too."""
        self._seen = _Seen()
        self._replaced: list[str] = []

    async def run(self, change: Document | None) -> End:
        """Send `change` (a strategic merge patch of the StatefulSet; None: the update that is open) and roll it out.

        The gates before it are the caller's (`reading.obstacles`). Never raises.
        """
        begun = self._ports.clock.now()
        try:
            message = await self._alone(change or {})
            status, forbidden = Status.DONE, False
        except _Ended as ended:
            message, status, forbidden = str(ended), ended.status, ended.forbidden
        last = self._seen.reading
        left = tuple(m.pod.name for m in last.members if last.old(m)) if last is not None else ()
        seconds = self._ports.clock.now() - begun
        lowest, unreached = self._seen.lowest or (None, False)
        return End(
            status,
            message,
            seconds,
            tuple(self._replaced),
            left,
            self._seen.elections,
            lowest,
            forbidden,
            unreached,
        )

    async def _alone(self, change: Document) -> str:
        """With the lease, from before the first change until after the last."""
        try:
            await self._lease.take()
        except CannotBegin as busy:
            denied = isinstance(busy, LeaseDenied)
            raise _Ended(Status.BLOCKED, f"{busy.message} Nothing was changed", forbidden=denied) from busy
        try:
            if self._stopped():
                raise _Ended(Status.STOPPED, "stopped on request: nothing was changed")
            return await self._run(change)
        finally:
            await self._lease.release()

    async def _run(self, change: Document) -> str:
        ensemble, ports = self._ensemble, self._ports
        found = await ports.objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
        if not isinstance(found, Answer):
            raise _Ended(
                Status.FAILED, f"StatefulSet {ensemble.name} could not be read: {why_not(found)}. It is as it was"
            )
        self._document = found.value
        by_hand = text(found.value, "spec", "updateStrategy", "type") == "OnDelete"
        kept = original_partition(found.value)
        if by_hand:
            if change:
                await self._patch(change)
        else:
            await self._patch(merged(change, holding(found.value)))
            self._held = replicas_of(found.value)
        reading = await self._observed()
        start = number(found.value, "spec", "ordinals", "start") or 0
        floor = 0 if by_hand else kept
        wanted = targets(reading, start + floor)
        if wanted:
            self._say(order(reading, wanted, by_hand=by_hand)[1])
        while wanted := targets(await self._observed(), start + floor):
            await self._replace(wanted, start, by_hand=by_hand)
        if not by_hand:
            await self._patch(released(self._document))
        names = count(len(self._replaced), "member was replaced", "members were replaced")
        return f"{names}." if self._replaced else "No member had to be replaced."

    async def _observed(self) -> Snapshot:
        """Wait for a successful read in which the controller has observed the latest change.

        Only such a read shows which pods are outdated, and so whether the partition may be released.
        """
        what = "the controller to see the change"
        return await self._until(what, lambda r: not r.failed and seen_by_controller(r.statefulset))

    async def _replace(self, wanted: Sequence[Member], start: int, *, by_hand: bool) -> None:
        """One member: gate, let go, gone and back, and serving for a while."""
        reading = self._seen.reading
        assert reading is not None
        name = order(reading, wanted, by_hand=by_hand)[0][0]
        uid = await self._fit(name)
        self._say(f"{name} is being replaced.", name)
        if by_hand:
            await self._evict(name)
        else:
            await self._let_go(name, uid, ordinal(name) - start)
        await self._until(f"{name} to be back", lambda r: back(r, name, uid))
        await self._caught_up(name)
        await self._until(f"{name} to stay well for {self._dwell:.0f} s", lambda r: self._steady(r, name), self._dwell)
        wait = float(reading.statefulset.min_ready_seconds)
        await self._until(f"{name} to be available", lambda r: available(r, name), wait)
        self._replaced.append(name)

    async def _fit(self, name: str) -> str:
        """Until it may go, by a reading of this moment. Its UID."""
        clock, why = self._ports.clock, ""
        end = clock.now() + self._timeout + self._dwell
        while why := self._against(reading := await self._look(), name):
            if clock.now() > end + reading.statefulset.min_ready_seconds:
                what = f"the others to be a quorum without {name}"
                raise _Ended(Status.BLOCKED, f"waited {self._timeout:.0f} s in vain for {what} ({why})")
            await self._pause()
        member = reading.member(name)
        return member.pod.uid if member is not None else ""

    def _against(self, reading: Snapshot, name: str) -> str:
        """Why it may not go now, in words; empty when it may."""
        if not self._sure:
            return "the lease can't be renewed"
        if why := stays(reading, name):
            return why
        others = [m.pod.name for m in reading.members if m.pod.name != name and reading.well(m)]
        late = [other for other in others if not self._steady(reading, other)]
        return f"{', '.join(late)} not well for {self._dwell:.0f} s yet" if late else ""

    async def _let_go(self, name: str, uid: str, place: int) -> None:
        """Lower the partition to its place. Until the controller acts the others are judged on, and it is held again
        once they are no quorum any more."""
        end = self._ports.clock.now() + self._timeout
        await self._hold_at(place)
        while not gone(reading := await self._look(), name, uid):
            if self._ports.clock.now() > end:
                raise _Ended(Status.BLOCKED, f"waited {self._timeout:.0f} s in vain for {name} to be replaced")
            if why := self._against(reading, name):
                self._say(f"{name} stays: {why}.", name)
                await self._hold_at(place + 1)
                uid = await self._fit(name)
                await self._hold_at(place)
                if self._is_new(name):  # the controller was faster
                    return
            await self._pause()

    def _is_new(self, name: str) -> bool:
        reading = self._seen.reading
        member = reading.member(name) if reading is not None else None
        return reading is not None and member is not None and not reading.old(member)

    async def _hold_at(self, place: int) -> None:
        self._held = place
        await self._patch(partitioned(place))

    async def _evict(self, name: str) -> None:
        """Through its budget; judged again before each try."""
        end = self._ports.clock.now() + self._timeout
        while True:
            await self._fit(name)
            member = self._seen.reading.member(name) if self._seen.reading is not None else None
            if member is None or member.pod.terminating:
                return
            reply = await self._ports.cluster.evict(member.pod.key)
            if isinstance(reply, Answer) or (isinstance(reply, Refused) and reply.not_found):
                return
            if isinstance(reply, Refused) and reply.code == 429 and self._ports.clock.now() < end:
                self._say(f"{name} may not go yet: {reply.message}", name)
                await self._ports.clock.sleep(max(LOOK_EVERY, reply.retry_after or 0.0))
                continue
            if isinstance(reply, Refused):
                raise _Ended(Status.BLOCKED, f"{name} was not evicted: {reply.message}", forbidden=reply.forbidden)
            self._say(f"whether {name} was evicted is not known: {reply.why}", name)
            return  # the next readings tell, and it is not sent again

    async def _caught_up(self, name: str) -> None:
        """By its zxid, or by a sync and a read through it where zxids can't tell."""
        end = self._ports.clock.now() + self._timeout
        while self._ports.clock.now() < end:
            reading = await self._look()
            member = reading.member(name)
            if member is not None and reading.well(member):
                if reading.level(member):
                    return
                proof = await self._ports.members.synced_read(reading.ensemble, member.pod)
                if isinstance(proof, Answer) and proof.value:
                    return
            await self._pause()
        raise _Ended(Status.BLOCKED, f"{name} has not caught up after {self._timeout:.0f} s")

    def _steady(self, reading: Snapshot, name: str) -> bool:
        """It has been well for the dwell; each stumble began that again."""
        member = reading.member(name)
        if member is None or not reading.well(member):
            return False
        since = self._seen.well.get(member.pod.uid)
        return since is not None and reading.at - since[0] >= self._dwell

    async def _until(self, what: str, holds: Callable[[Snapshot], bool], more: float = 0.0) -> Snapshot:
        """`more` seconds than the timeout."""
        end = self._ports.clock.now() + self._timeout + more
        while not holds(reading := await self._look()):
            if self._ports.clock.now() > end:
                detail = f" ({reading.why})" if reading.why else ""
                raise _Ended(Status.BLOCKED, f"waited {self._timeout + more:.0f} s in vain for {what}{detail}")
            await self._pause()
        return reading

    async def _pause(self) -> None:
        if self._stopped():
            raise _Ended(Status.STOPPED, "stopped on request")
        await self._ports.clock.sleep(LOOK_EVERY)

    async def _look(self) -> Snapshot:
        """Renew the lease, read, and tell what has changed since the last reading."""
        try:
            self._sure = await self._lease.keep()
        except CannotBegin as lost:
            raise _Ended(Status.BLOCKED, lost.message.rstrip(".")) from lost
        reading = await read(self._ensemble, self._ports)
        if reading.replaced:
            raise _Ended(Status.FAILED, reading.why)
        partition = reading.statefulset.partition
        settled = reading.members and seen_by_controller(reading.statefulset)
        if self._held is not None and settled and partition != self._held:
            raise _Ended(
                Status.STOPPED, f"someone else has set the partition to {partition}: the update is left to them"
            )
        self._notice(reading)
        return reading

    def _notice(self, reading: Snapshot) -> None:
        seen, quorum = self._seen, reading.quorum
        self._note_well(reading)
        seen.reading = reading
        if quorum.epoch is not None:
            seen.elections += seen.epoch is not None and quorum.epoch > seen.epoch
            seen.epoch = quorum.epoch
        if quorum.voters:
            running = (m for m in reading.members if m.pod.phase == "Running" and not m.pod.terminating)
            found = quorum.serving, not all(heard(m.report, self._ports.clock.now()) for m in running)
            seen.lowest = min(seen.lowest or found, found)
        said = quorum_words(reading)
        fresh = {m.pod.name: member_words(reading, m) for m in reading.members}
        for name, words in fresh.items():
            if seen.lines.get(name) != words:
                self._say(f"{name}  {words}  |  {said}", name)
        if fresh == seen.lines and said != seen.quorum:
            self._say(said)
        seen.lines, seen.quorum = fresh, said

    def _note_well(self, reading: Snapshot) -> None:
        """Who was well when this began had been so before. An answer that did not come in time says nothing."""
        well, first = self._seen.well, self._seen.reading is None
        for member in reading.members:
            since, last = well.get(member.pod.uid, (float("-inf") if first else reading.at, reading.at))
            if reading.well(member):
                well[member.pod.uid] = (since if reading.at - last <= LONGEST_GAP else reading.at, reading.at)
            elif not (member.pod.ready and member.report.mode in (Mode.SILENT, Mode.UNKNOWN)):
                well.pop(member.pod.uid, None)

    def _say(self, words: str, member: str = "") -> None:
        self._tell(Told(self._ports.clock.wall(), words, member))

    async def _patch(self, patch: Document) -> None:
        """Of this very StatefulSet. Where the answer is lost, a reading shows whether it was carried out."""
        ensemble, objects = self._ensemble, self._ports.objects
        body = merged(patch, {"metadata": {"uid": ensemble.statefulset.uid}})
        reply = await objects.patch(STATEFULSETS, ensemble.namespace, ensemble.name, body)
        if isinstance(reply, Refused):
            so_far = ". Nothing was changed" if self._held is None else ""
            why = f"The change was refused: {reply.message.rstrip('.')}{so_far}"
            raise _Ended(Status.FAILED, why, forbidden=reply.forbidden)
        if not isinstance(reply, Answer):
            found = await objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
            if not isinstance(found, Answer) or not carried_out(patch, self._document, found.value):
                status = shell.zktui("rollout", "status", ensemble.name, namespace=ensemble.namespace)
                why = f"Whether the change was carried out is not known: {reply.why}. See {status}"
                raise _Ended(Status.FAILED, why)
            reply = found
        self._document = reply.value


def hold_of(ports: Ports, ensemble: Ensemble, tell: Callable[[str], object]) -> Holder:
    """The lease for one rolling update; `tell` hears why taking it takes a while."""
    mine = signed(ports.who, Work.ROLLOUT, new_number(ports.clock.wall()))
    return Holder(ports.cluster, ports.clock, ensemble.namespace, mine, tell, ports.seen)
