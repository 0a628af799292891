"""The TUI's restart of one member. It has the same review and gates as `zktui restart`."""

from zktui.core.zookeeper.types import Ensemble
from zktui.operations.restart.documents import build_restart_preview, build_restart_result
from zktui.operations.restart.model import RestartControls, RestartRequest, RestartReview
from zktui.operations.restart.service import RestartService
from zktui.operations.summary import OperationPreview, OperationResult
from zktui.tui.operations.operation import ProgressCallback
from zktui.util.structs import replace


class RestartOperation:
    verb = "restart"
    can_stop = True

    def __init__(self, restarts: RestartService, ensemble: Ensemble, member: str) -> None:
        self._restarts = restarts
        self._ensemble = ensemble
        self._request = RestartRequest(member)
        self._review: RestartReview | None = None
        self._is_stopped = False
        self.title = f"Restart {member}"
        self.is_question_open = False

    async def prepare(self) -> OperationPreview:
        self._review = await self._restarts.review(self._ensemble, self._request)
        return build_restart_preview(self._review)

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        del confirmation  # The screen has had each stop confirmed by itself.
        review = self._review
        assert review is not None, "the operation must be prepared before it starts"
        review = replace(review, safety=review.safety.acknowledge_all())

        self._is_stopped = False
        controls = RestartControls(on_progress, lambda: self._is_stopped, lambda: self.is_question_open)
        return build_restart_result(await self._restarts.run(review, controls))

    def stop(self) -> None:
        self._is_stopped = True
