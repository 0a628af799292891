"""The TUI's deploy operation. It has the same gates as `zktui deploy`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zktui.maintenance.model.errors import RunStartError
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus
from zktui.operations.rollout.deploy import DeployPlan, DeployResult
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.preconditions import Waivers
from zktui.operations.rollout.service import RolloutService
from zktui.tui.operations.operation import OperationPreview, OperationResult, ProgressCallback, list_stop_codes
from zktui.tui.operations.rollout import summarize_rollout
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_count

STATUS_MARKS = {ApplyStatus.CREATED: "+", ApplyStatus.CONFIGURED: "~", ApplyStatus.UNCHANGED: "="}


class DeployOperation:
    """One deploy into the namespace of `spec`."""

    verb = "deploy"
    can_stop = True

    def __init__(self, service: RolloutService, spec: DeploySpec) -> None:
        self._service = service
        self._spec = spec
        self._plan: DeployPlan | None = None
        self._stopped = False
        self.title = f"Deployment of {spec.namespace}/{spec.name}"

    async def prepare(self) -> OperationPreview:
        """Plan the deploy with a dry run of every object."""
        self._plan = plan = await self._service.plan_deploy(self._spec)
        rows = (
            [build_row(Span(" What would be done", Tone.STRONG)), *_build_result_rows(plan.results)]
            if plan.results
            else []
        )
        obstacles = tuple(o.text for o in plan.obstacles)
        return OperationPreview(
            tuple(rows), obstacles, plan.confirmation, plan.fatal_obstacle is None, findings=plan.findings
        )

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        plan = self._plan
        assert plan is not None, "it was prepared"
        clock = self._service.clients.clock
        try:
            result = await self._service.execute_deploy(
                plan,
                confirmation,
                lambda applied: on_progress(clock.timestamp(), applied.summary),
                lambda event: on_progress(event.timestamp, event.text),
                lambda: self._stopped,
                waivers=Waivers(acknowledged=list_stop_codes(plan.findings)),
            )
        except RunStartError as error:
            return OperationResult(False, f"{error.message} {error.hint}".strip())
        return _summarize_deploy(result)

    def stop(self) -> None:
        """Request a stop. Objects that were already applied remain."""
        self._stopped = True


def _summarize_deploy(result: DeployResult) -> OperationResult:
    if result.rejected is not None:
        return OperationResult(False, f"{result.rejected.title} was not applied. The objects listed above it were.")
    if result.rollout is not None:
        return summarize_rollout(result.rollout)
    if result.snapshot is None:
        detail = f" {result.error}." if result.error else ""
        return OperationResult(False, f"Stopped: the objects listed above were applied.{detail}")
    if result.is_healthy:
        members, leader = format_count(len(result.snapshot.members), "member"), result.snapshot.quorum.leader
        return OperationResult(True, f"{result.snapshot.ensemble.name} is in quorum: {members}, leader {leader}.")
    return OperationResult(
        False, f"Not in quorum yet; it waits for {'; '.join(result.unready_reasons)}. What was applied stays."
    )


def _build_result_rows(results: Sequence[ApplyResult]) -> Iterator[PageRow]:
    for result in results:
        mark = STATUS_MARKS.get(result.status, "!")
        note = "   (its members are replaced)" if result.replaces_members else ""
        yield build_row(
            f"   {mark} ", [Span(result.title + note, Tone.PLAIN if result.status.is_accepted else Tone.BLOCKED)]
        )
        if result.status is ApplyStatus.CONFIGURED:
            yield from (
                build_row("       ", [Span(line, Tone.DIM)]) for d in result.differences for line in d.format_lines()
            )
