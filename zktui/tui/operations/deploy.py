"""The TUI's deploy operation. It has the same gates as `zktui deploy`."""

from __future__ import annotations

from zktui.operations.rollout.deploy import DeployPlan
from zktui.operations.rollout.deploy_documents import build_deploy_preview, build_deploy_result
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.preconditions import Waivers
from zktui.operations.rollout.service import RolloutService
from zktui.operations.summary import OperationPreview, OperationResult
from zktui.tui.operations.operation import ProgressCallback


class DeployOperation:
    """One deploy into the namespace of `spec`."""

    verb = "deploy"
    can_stop = True

    def __init__(self, service: RolloutService, spec: DeploySpec) -> None:
        self._service = service
        self._spec = spec
        self._plan: DeployPlan | None = None
        self._stopped = False
        self.title = f"Deploy {spec.namespace}/{spec.name}"

    async def prepare(self) -> OperationPreview:
        """Plan the deploy with a dry run of every object."""
        self._stopped = False
        self._plan = await self._service.plan_deploy(self._spec)
        return build_deploy_preview(self._plan)

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        plan = self._plan
        assert plan is not None, "the operation must be prepared before it starts"
        clock = self._service.clients.clock
        result = await self._service.execute_deploy(
            plan,
            confirmation,
            lambda applied: on_progress(clock.timestamp(), applied.summary),
            lambda event: on_progress(event.timestamp, event.text),
            lambda: self._stopped,
            waivers=Waivers(acknowledged=build_deploy_preview(plan).stop_codes),
        )
        return build_deploy_result(plan, result)

    def stop(self) -> None:
        """Request a stop. Objects that were already applied remain."""
        self._stopped = True
