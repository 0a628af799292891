"""The TUI's drill operations. They have the same gates and confirmations as `zktui drill`."""

from collections.abc import Callable

from zktui.core.zookeeper.types import Ensemble
from zktui.operations.drills.documents import (
    build_finish_preview,
    build_process_preview,
    build_process_result,
    build_storage_preview,
    build_storage_result,
    format_event,
)
from zktui.operations.drills.model import ProcessReview, StorageReview
from zktui.operations.drills.service import DrillService
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.operations.summary import OperationPreview, OperationResult, ProgressEvent
from zktui.safety.journal.event import JournalEvent
from zktui.safety.model.options import StopOptions
from zktui.tui.operations.operation import ProgressCallback
from zktui.util.structs import replace


class _DrillOperation:
    """The base of drill operations. A drill cannot be stopped, because it is followed until the ensemble recovers."""

    can_stop = False
    is_question_open = False

    def __init__(self, drills: DrillService, title: str, verb: str) -> None:
        self._drills = drills
        self.title = title
        self.verb = verb

    def stop(self) -> None:
        pass

    @property
    def _read_only_reason(self) -> str:
        return self._drills.read_only_reason if self._drills.read_only else ""


class ProcessDrillOperation(_DrillOperation):
    """Kills one member's server process, and follows its recovery."""

    def __init__(self, drills: DrillService, ensemble: Ensemble, member: str) -> None:
        super().__init__(drills, f"Process drill on {member}", "kill the process")
        self._ensemble = ensemble
        self._member = member
        self._review: ProcessReview | None = None

    async def prepare(self) -> OperationPreview:
        self._review = await self._drills.review_process(self._ensemble, self._member)
        return build_process_preview(self._review, self._read_only_reason)

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        review = self._review
        assert review is not None, "the operation must be prepared before it starts"
        review = replace(review, safety=review.safety.acknowledge_all())
        outcome = await self._drills.run_process_drill(review, confirmation, _adapt_progress(on_progress))
        return build_process_result(outcome)


class StorageDrillOperation(_DrillOperation):
    """Deletes the StatefulSet, recreates it unchanged, and verifies that the data survived."""

    def __init__(self, drills: DrillService, ensemble: Ensemble, *, orphan: bool) -> None:
        """With `orphan` the pods keep running. Otherwise they are all deleted, which is an outage."""
        scope = "pods keep running" if orphan else "with outage"
        super().__init__(drills, f"Storage drill on {ensemble.name} ({scope})", "delete and recreate")
        self._ensemble = ensemble
        self._orphan = orphan
        self._review: StorageReview | None = None

    async def prepare(self) -> OperationPreview:
        options = StopOptions(accept_outage=not self._orphan)  # The user has chosen the drill "with outage".
        self._review = await self._drills.review_storage(self._ensemble, options, orphan=self._orphan)
        return build_storage_preview(self._review, self._read_only_reason)

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        review = self._review
        assert review is not None, "the operation must be prepared before it starts"
        review = replace(review, safety=review.safety.acknowledge_all())
        outcome = await self._drills.run_storage_drill(review, confirmation, _adapt_progress(on_progress))
        return build_storage_result(outcome)


class FinishDrillOperation(_DrillOperation):
    """Completes an interrupted storage drill, whose StatefulSet may be missing."""

    def __init__(self, drills: DrillService, drill: DrillRecovery) -> None:
        super().__init__(drills, f"Finish the storage drill on {drill.name}", "finish the drill")
        self._drill = drill

    async def prepare(self) -> OperationPreview:
        return build_finish_preview(self._drill, self._read_only_reason)

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        # This only restores what was there before, so a key press is confirmation enough.
        del confirmation
        return build_storage_result(await self._drills.finish(self._drill, _adapt_progress(on_progress)))


def _adapt_progress(on_progress: ProgressCallback) -> Callable[[JournalEvent], None]:
    return lambda event: on_progress(ProgressEvent(event.timestamp, format_event(event)))
