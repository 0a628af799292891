"""The TUI's drill operations. They have the same gates and confirmations as `zktui drill`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TypeVar

from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import Gate, GateStatus, JournalEvent
from zktui.operations.drills.model import ProcessOutcome, ProcessReview, StorageOutcome, StorageReview
from zktui.operations.drills.service import DrillService
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.tui.operations.operation import OperationPreview, OperationResult, ProgressCallback, list_stop_codes
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_heading, build_indented_row, build_row

T = TypeVar("T")
GATE_MARKS = {
    GateStatus.OK: ("✓", Tone.SAFE),
    GateStatus.WAITING: ("…", Tone.WAITING),
    GateStatus.BLOCKED: ("✗", Tone.BLOCKED),
}


class _DrillOperation:
    """The base of drill operations. A drill cannot be stopped, because it is followed until the ensemble recovers."""

    can_stop = False

    def __init__(self, drills: DrillService, title: str, verb: str) -> None:
        self._drills = drills
        self.title = title
        self.verb = verb

    def stop(self) -> None:
        pass

    def _list_read_only_obstacles(self) -> tuple[str, ...]:
        return (self._drills.read_only_reason.removesuffix("."),) if self._drills.read_only else ()


class ProcessDrillOperation(_DrillOperation):
    """Kills one member's server process, and follows its recovery."""

    def __init__(self, drills: DrillService, ensemble: Ensemble, member: str) -> None:
        super().__init__(drills, f"Process drill on {member}", "end its server")
        self._ensemble = ensemble
        self._member = member
        self._review: ProcessReview | None = None

    async def prepare(self) -> OperationPreview:
        self._review = review = await self._drills.review_process(self._ensemble, self._member)
        role = "It leads: an election follows." if review.is_leader else "It does not lead."
        rows = [build_heading("What would be done")]
        if review.process is not None:
            rows.append(
                build_indented_row(f"Process {review.process.pid}, {review.process.program}, receives SIGTERM. {role}")
            )
        rows.append(build_indented_row("Restart, election and return are followed to the end and timed."))
        rows += [build_row(), build_heading("Gates"), *map(_build_gate_row, review.gates)]
        obstacles = (*review.blockers, *(f"{gate.name.value}: {gate.evidence}" for gate in review.blocked_gates))
        obstacles += self._list_read_only_obstacles()
        return OperationPreview(
            tuple(rows),
            obstacles,
            review.confirmation,
            review.can_start and not self._drills.read_only,
            findings=review.findings,
        )

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        review = self._review
        assert review is not None, "it was prepared"
        codes = list_stop_codes(review.findings)
        return await _run_drill(
            lambda: self._drills.run_process_drill(
                review, confirmation, _adapt_progress(on_progress), acknowledged=codes
            ),
            _summarize_process_drill,
        )


class StorageDrillOperation(_DrillOperation):
    """Deletes the StatefulSet, recreates it unchanged, and verifies that the data survived."""

    def __init__(self, drills: DrillService, ensemble: Ensemble, *, orphan: bool) -> None:
        """With `orphan` the pods keep running. Otherwise they are all deleted, which is an outage."""
        scope = "its pods kept" if orphan else "with its pods, an outage"
        super().__init__(drills, f"Storage drill on {ensemble.name}, {scope}", "delete it")
        self._ensemble = ensemble
        self._orphan = orphan
        self._review: StorageReview | None = None

    async def prepare(self) -> OperationPreview:
        outage = not self._orphan
        self._review = review = await self._drills.review_storage(
            self._ensemble, orphan=self._orphan, accept_outage=outage
        )
        rows = [
            build_heading("What would be done"),
            build_indented_row(
                "A manifest to restore it is saved to a file. Then the StatefulSet is deleted, created again, and"
            ),
            build_indented_row("the data written before is read through every member."),
        ]
        if outage:
            warning = "All members stop at once: clients have no ZooKeeper until they are back."
            rows.append(build_indented_row(warning, Tone.WAITING))
        rows += [build_indented_row(remark) for remark in review.remarks]
        obstacles = (*review.blockers, *self._list_read_only_obstacles())
        return OperationPreview(
            tuple(rows),
            obstacles,
            review.confirmation,
            review.can_start and not self._drills.read_only,
            findings=review.findings,
        )

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        review = self._review
        assert review is not None, "it was prepared"
        outage, codes = not self._orphan, list_stop_codes(review.findings)
        return await _run_drill(
            lambda: self._drills.run_storage_drill(
                review, confirmation, _adapt_progress(on_progress), accept_outage=outage, acknowledged=codes
            ),
            _summarize_storage_drill,
        )


class FinishDrillOperation(_DrillOperation):
    """Completes an interrupted storage drill, whose StatefulSet may be missing."""

    def __init__(self, drills: DrillService, drill: DrillRecovery) -> None:
        super().__init__(drills, f"Finish the storage drill on {drill.name}", "finish it")
        self._drill = drill

    async def prepare(self) -> OperationPreview:
        drill = self._drill
        rows = [
            build_heading("What would be done"),
            build_indented_row(
                f"Where StatefulSet {drill.namespace}/{drill.name} is not there it is created again, as it was."
            ),
            build_indented_row(f"Then {drill.path}, written before, is read through every member, and deleted."),
            build_row(),
            build_heading("By hand"),
            *(build_row([Span("   $ ", Tone.DIM)], [Span(line, Tone.DIM)]) for line in drill.format_manual_commands()),
        ]
        obstacles = ("it is under way on this machine: wait for its end",) if drill.is_running else ()
        obstacles += self._list_read_only_obstacles()
        return OperationPreview(tuple(rows), obstacles, can_start=not obstacles)

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        # This only restores what was there before, so a key press is confirmation enough.
        del confirmation
        return await _run_drill(
            lambda: self._drills.finish(self._drill, _adapt_progress(on_progress)), _summarize_storage_drill
        )


async def _run_drill(run: Callable[[], Awaitable[T]], summarize: Callable[[T], OperationResult]) -> OperationResult:
    try:
        return summarize(await run())
    except RunStartError as error:
        return OperationResult(False, f"{error.message} {error.hint}".strip())


def _adapt_progress(on_progress: ProgressCallback) -> Callable[[JournalEvent], None]:
    def on_event(event: JournalEvent) -> None:
        seconds = event.data.get("seconds")
        elapsed = f"   +{seconds:.1f} s" if isinstance(seconds, int | float) else ""
        on_progress(event.timestamp, f"{event.text}{elapsed}")

    return on_event


def _summarize_process_drill(outcome: ProcessOutcome) -> OperationResult:
    if not outcome.succeeded:
        return OperationResult(False, f"{outcome.error or 'It did not come back'}. Journal: {outcome.journal}")
    times = (("silent", outcome.stopped), ("elected", outcome.elected), ("restarted", outcome.restarted))
    milestones = [
        f"{label} after {seconds:.1f} s"
        for label, seconds in (*times, ("rejoined", outcome.rejoined))
        if seconds is not None
    ]
    return OperationResult(
        True, f"{outcome.member}: {', '.join(milestones)}; below majority {outcome.outage_seconds:.1f} s."
    )


def _summarize_storage_drill(outcome: StorageOutcome) -> OperationResult:
    if not outcome.succeeded:
        missing = "; ".join(outcome.missing)
        return OperationResult(
            False, f"{outcome.error or 'Not every member has the data'}. {missing} The way back: {outcome.folder}"
        )
    duration = f" after {outcome.recovered:.1f} s" if outcome.recovered is not None else ""
    if not outcome.data_checked:
        return OperationResult(
            True, f"Nothing was left to find, and nothing of the drill is left; all serve{duration}."
        )
    return OperationResult(
        True, f"{', '.join(outcome.verified)} have what was written before; all serve again{duration}."
    )


def _build_gate_row(gate: Gate) -> PageRow:
    mark, tone = GATE_MARKS[gate.status]
    return build_row([Span(f"   {mark} ", tone), Span(f"{gate.name.value:<8}")], [Span(gate.evidence)])
