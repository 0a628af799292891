"""The TUI's rolling update operations. They have the same gates as `zktui rollout` and `zktui set-resources`."""

from zktui.core.interfaces import Success, failure_reason
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.rollout.documents import (
    build_history_document,
    build_status_preview,
    build_update_preview,
    build_update_result,
)
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.update_plan import UpdateAction, UpdatePlan, UpdateRequest
from zktui.operations.summary import OperationPreview, OperationResult
from zktui.tui.operations.operation import ProgressCallback
from zktui.util.document import WARNING, Paragraph, build_section
from zktui.util.structs import replace

ACTION_TITLES = {
    UpdateAction.RESTART: "Restart all members",
    UpdateAction.UNDO: "Undo the last rollout",
    UpdateAction.RESUME: "Resume the rollout",
    UpdateAction.PAUSE: "Pause the rollout",
    UpdateAction.SET_RESOURCES: "Change CPU or memory",
}
HISTORY_TITLE = "Rollout status and history"


class HistoryOperation:
    """A read-only view of an ensemble's update status, and of the changes in each revision."""

    verb = ""
    can_stop = False
    is_question_open = False

    def __init__(self, service: RolloutService, ensemble: Ensemble) -> None:
        self._service = service
        self._ensemble = ensemble
        self.title = f"{HISTORY_TITLE} of {ensemble.name}"

    async def prepare(self) -> OperationPreview:
        overview = await self._service.read_overview(self._ensemble)
        if isinstance(overview.revisions, Success):
            history = build_history_document(overview.revisions.value, overview.snapshot)
        else:
            error = f"Cannot read the revisions: {failure_reason(overview.revisions)}"
            history = (build_section("", Paragraph(error, WARNING)),)
        status = build_status_preview(overview.snapshot)
        return replace(status, details=(*status.details, *history))

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        del confirmation, on_progress
        raise AssertionError("a view-only operation is never started")

    def stop(self) -> None:
        pass


class UpdateOperation:
    """One update of one ensemble's members."""

    is_question_open = False

    def __init__(
        self,
        service: RolloutService,
        ensemble: Ensemble,
        action: UpdateAction,
        resources: ResourceRequirements | None = None,
    ) -> None:
        """`resources` applies only to SET_RESOURCES."""
        self._service = service
        self._ensemble = ensemble
        self._request = UpdateRequest(action, resources=resources or ResourceRequirements())
        self._plan: UpdatePlan | None = None
        self._stopped = False
        self.title = f"{ACTION_TITLES[action]} of {ensemble.name}"
        self.verb = action.value.replace("-", " ")
        self.can_stop = action is not UpdateAction.PAUSE

    async def prepare(self) -> OperationPreview:
        self._stopped = False
        self._plan = await self._service.plan_update(self._ensemble, self._request)
        return build_update_preview(self._plan)

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        del confirmation  # The screen has had each stop confirmed by itself.
        assert self._plan is not None, "the operation must be prepared before it starts"
        plan = replace(self._plan, review=self._plan.review.acknowledge_all())
        result = await self._service.execute_update(
            plan,
            on_progress,
            lambda: self._stopped,
            should_wait=lambda: self.is_question_open,
        )
        return build_update_result(plan, result)

    def stop(self) -> None:
        self._stopped = True
