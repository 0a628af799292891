"""Drills from the screen: the verbs of `zktui drill`, with the same gates and the same typed words."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TypeVar

from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import Gate, GateStatus, JournalEvent
from zktui.operations.drills.model import ProcessOutcome, ProcessReview, StorageOutcome, StorageReview
from zktui.operations.drills.service import DrillService
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.tui.operations.task import Ending, Prepared, Tell, list_stop_codes
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Row, build_heading, build_indented_row, row

T = TypeVar("T")
MARKS = {
    GateStatus.OK: ("✓", Tone.SAFE),
    GateStatus.WAITING: ("…", Tone.WAITING),
    GateStatus.BLOCKED: ("✗", Tone.BLOCKED),
}


class _Drill:
    """What was broken is followed until it is well: it can't be stopped."""

    stoppable = False

    def __init__(self, drills: DrillService, title: str, verb: str) -> None:
        self._drills = drills
        self.title = title
        self.verb = verb

    def stop(self) -> None:
        pass

    def _list_read_only_obstacles(self) -> tuple[str, ...]:
        return (self._drills.read_only_reason.removesuffix("."),) if self._drills.read_only else ()


class ProcessWork(_Drill):
    """Ends the server of one member, and follows it."""

    def __init__(self, drills: DrillService, ensemble: Ensemble, member: str) -> None:
        super().__init__(drills, f"Process drill on {member}", "end its server")
        self._ensemble = ensemble
        self._member = member
        self._review: ProcessReview | None = None

    async def prepare(self) -> Prepared:
        self._review = found = await self._drills.review_process(self._ensemble, self._member)
        role = "It leads: an election follows." if found.is_leader else "It does not lead."
        rows = [build_heading("What would be done")]
        if found.process is not None:
            rows.append(
                build_indented_row(f"Process {found.process.pid}, {found.process.program}, receives SIGTERM. {role}")
            )
        rows.append(build_indented_row("Restart, election and return are followed to the end and timed."))
        rows += [row(), build_heading("Gates"), *map(_gate, found.gates)]
        against = (*found.blockers, *(f"{gate.name.value}: {gate.evidence}" for gate in found.blocked_gates))
        against += self._list_read_only_obstacles()
        return Prepared(
            tuple(rows),
            against,
            found.confirmation,
            found.can_start and not self._drills.read_only,
            findings=found.findings,
        )

    async def carry_out(self, typed: str, tell: Tell) -> Ending:
        found = self._review
        assert found is not None, "it was prepared"
        codes = list_stop_codes(found.findings)
        return await _told(
            lambda: self._drills.run_process_drill(found, typed, _teller(tell), acknowledged=codes), _process_ended
        )


class StorageWork(_Drill):
    """Deletes the StatefulSet, applies it again as it was, and finds the data."""

    def __init__(self, drills: DrillService, ensemble: Ensemble, *, orphan: bool) -> None:
        """`orphan`: its pods stay; else all of them go, and that is an outage."""
        kept = "its pods kept" if orphan else "with its pods, an outage"
        super().__init__(drills, f"Storage drill on {ensemble.name}, {kept}", "delete it")
        self._ensemble = ensemble
        self._orphan = orphan
        self._review: StorageReview | None = None

    async def prepare(self) -> Prepared:
        outage = not self._orphan
        self._review = found = await self._drills.review_storage(
            self._ensemble, orphan=self._orphan, accept_outage=outage
        )
        rows = [
            build_heading("What would be done"),
            build_indented_row(
                "A manifest to restore it is saved to a file. Then the StatefulSet is deleted, created again, and"
            ),
            build_indented_row("the data written before is read through every member."),
        ]
        rows += [
            build_indented_row("All members stop at once: clients have no ZooKeeper until they are back.", Tone.WAITING)
        ] * outage
        rows += [build_indented_row(remark) for remark in found.remarks]
        against = (*found.blockers, *self._list_read_only_obstacles())
        return Prepared(
            tuple(rows),
            against,
            found.confirmation,
            found.can_start and not self._drills.read_only,
            findings=found.findings,
        )

    async def carry_out(self, typed: str, tell: Tell) -> Ending:
        found = self._review
        assert found is not None, "it was prepared"
        outage, codes = not self._orphan, list_stop_codes(found.findings)
        return await _told(
            lambda: self._drills.run_storage_drill(
                found, typed, _teller(tell), accept_outage=outage, acknowledged=codes
            ),
            _storage_ended,
        )


class FinishWork(_Drill):
    """Brings a storage drill to its end that was cut off; its StatefulSet may not be there."""

    def __init__(self, drills: DrillService, which: DrillRecovery) -> None:
        super().__init__(drills, f"Finish the storage drill on {which.name}", "finish it")
        self._which = which

    async def prepare(self) -> Prepared:
        which = self._which
        rows = [
            build_heading("What would be done"),
            build_indented_row(
                f"Where StatefulSet {which.namespace}/{which.name} is not there it is created again, as it was."
            ),
            build_indented_row(f"Then {which.path}, written before, is read through every member, and deleted."),
            row(),
            build_heading("By hand"),
            *(row([Piece("   $ ", Tone.DIM)], [Piece(line, Tone.DIM)]) for line in which.format_manual_commands()),
        ]
        against = ("it is under way on this machine: wait for its end",) if which.is_running else ()
        against += self._list_read_only_obstacles()
        return Prepared(tuple(rows), against, may_begin=not against)

    async def carry_out(self, typed: str, tell: Tell) -> Ending:
        # It only brings back what was there: a key is enough.
        del typed
        return await _told(lambda: self._drills.finish(self._which, _teller(tell)), _storage_ended)


async def _told(work: Callable[[], Awaitable[T]], ending: Callable[[T], Ending]) -> Ending:
    try:
        return ending(await work())
    except RunStartError as refused:
        return Ending(False, f"{refused.message} {refused.hint}".strip())


def _teller(tell: Tell) -> Callable[[JournalEvent], None]:
    def told(event: JournalEvent) -> None:
        seconds = event.data.get("seconds")
        after = f"   +{seconds:.1f} s" if isinstance(seconds, int | float) else ""
        tell(event.timestamp, f"{event.text}{after}")

    return told


def _process_ended(found: ProcessOutcome) -> Ending:
    if not found.succeeded:
        return Ending(False, f"{found.error or 'It did not come back'}. Journal: {found.journal}")
    times = (("silent", found.stopped), ("elected", found.elected), ("restarted", found.restarted))
    told = [f"{what} after {at:.1f} s" for what, at in (*times, ("rejoined", found.rejoined)) if at is not None]
    return Ending(True, f"{found.member}: {', '.join(told)}; below majority {found.outage_seconds:.1f} s.")


def _storage_ended(found: StorageOutcome) -> Ending:
    if not found.succeeded:
        lacks = "; ".join(found.missing)
        return Ending(False, f"{found.error or 'Not every member has the data'}. {lacks} The way back: {found.folder}")
    took = f" after {found.recovered:.1f} s" if found.recovered is not None else ""
    if not found.data_checked:
        return Ending(True, f"Nothing was left to find, and nothing of the drill is left; all serve{took}.")
    return Ending(True, f"{', '.join(found.verified)} have what was written before; all serve again{took}.")


def _gate(gate: Gate) -> Row:
    mark, tone = MARKS[gate.status]
    return row([Piece(f"   {mark} ", tone), Piece(f"{gate.name.value:<8}")], [Piece(gate.evidence)])
