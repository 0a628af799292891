"""The TUI's rolling update operations. They have the same gates as `zktui rollout` and `zktui set-resources`."""

from __future__ import annotations

from collections.abc import Iterable

from zktui.core.interfaces import Reply, Success, failure_reason
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.errors import RunStartError
from zktui.operations.rollout.member_order import describe_member, describe_quorum
from zktui.operations.rollout.preconditions import Waivers
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.revisions import Revision
from zktui.operations.rollout.rolling_update import RolloutResult, RolloutStatus
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.rollout.update_plan import UpdateAction, UpdatePlan, UpdateRequest
from zktui.tui.operations.operation import OperationPreview, OperationResult, ProgressCallback, list_stop_codes
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_heading, build_indented_row, build_row

ACTION_TITLES = {
    UpdateAction.RESTART: "Restart every member",
    UpdateAction.UNDO: "Undo the last update",
    UpdateAction.RESUME: "Resume an update",
    UpdateAction.PAUSE: "Pause an update",
    UpdateAction.SET_RESOURCES: "Change CPU or memory",
}
HISTORY_TITLE = "Updates and their history"
BLANK_ROW = build_row()


class HistoryOperation:
    """A read-only view of an ensemble's update status, and of the changes in each revision."""

    verb = ""
    can_stop = False

    def __init__(self, service: RolloutService, ensemble: Ensemble) -> None:
        self._service = service
        self._ensemble = ensemble
        self.title = f"{HISTORY_TITLE}, {ensemble.name}"

    async def prepare(self) -> OperationPreview:
        overview = await self._service.read_overview(self._ensemble)
        rows = [
            *_build_status_rows(overview.snapshot),
            BLANK_ROW,
            *_build_history_rows(overview.revisions, overview.snapshot),
        ]
        return OperationPreview(tuple(rows), can_start=False, view_only=True)

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        del confirmation, on_progress
        raise AssertionError("there is nothing to be done")

    def stop(self) -> None:
        pass


class UpdateOperation:
    """One update of one ensemble's members."""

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
        overview = await self._service.read_overview(self._ensemble)
        self._plan = plan = await self._service.plan_update(self._ensemble, self._request, overview=overview)
        step_rows = [build_indented_row(line) for line in (*plan.steps, plan.order) if line]
        rows = [
            *_build_status_rows(overview.snapshot),
            BLANK_ROW,
            *_build_history_rows(overview.revisions, overview.snapshot),
        ]
        rows += [BLANK_ROW, build_heading("What would be done"), *step_rows] if step_rows else []
        return OperationPreview(
            tuple(rows),
            tuple(o.text for o in plan.obstacles),
            plan.confirmation,
            plan.fatal_obstacle is None,
            findings=plan.findings,
        )

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        plan = self._plan
        assert plan is not None, "it was prepared"
        try:
            result = await self._service.execute_update(
                plan,
                confirmation,
                lambda event: on_progress(event.timestamp, event.text),
                lambda: self._stopped,
                waivers=Waivers(acknowledged=list_stop_codes(plan.findings)),
            )
        except RunStartError as error:
            return OperationResult(False, f"{error.message} {error.hint}".strip())
        return summarize_rollout(result, with_stats=self.can_stop)

    def stop(self) -> None:
        self._stopped = True


def summarize_rollout(result: RolloutResult, *, with_stats: bool = True) -> OperationResult:
    """Return the result to display. Set `with_stats` if members were to be replaced, to show what that cost."""
    stats = f" {result.stats_summary}." if with_stats else ""
    if result.status is RolloutStatus.DONE:
        return OperationResult(True, f"{result.message}{stats}")
    outdated_note = (
        f" On the old template still: {', '.join(result.outdated)}. It is held: no other is touched."
        if result.outdated
        else ""
    )
    return OperationResult(False, f"{result.status.value}: {result.message}.{stats}{outdated_note}")


def _build_status_rows(snapshot: RolloutSnapshot) -> list[PageRow]:
    sts = snapshot.statefulset
    updated = sum(not snapshot.is_outdated(m) for m in snapshot.members)
    held = f", held below ordinal {sts.first_ordinal + sts.partition}" if sts.partition else ""
    progress = f"{updated} of {sts.replicas} on {sts.update_revision}{held}"
    summary = f"{progress}; {sts.update_strategy}; {describe_quorum(snapshot)}"
    rows = [
        build_heading("Now"),
        build_indented_row(snapshot.error, Tone.BLOCKED) if snapshot.error else build_indented_row(summary),
    ]
    for member in snapshot.members:
        tone = Tone.SAFE if snapshot.is_healthy(member) else Tone.WAITING
        name = Span(f"   {member.pod.name}  ", Tone.STRONG)
        rows.append(build_row([name], [Span(describe_member(snapshot, member), tone)]))
    return rows


def _build_history_rows(revisions: Reply[tuple[Revision, ...]], snapshot: RolloutSnapshot) -> list[PageRow]:
    """Return rows for the revisions, newest first, with the changes of each."""
    if not isinstance(revisions, Success):
        return [
            build_heading("History"),
            build_indented_row(f"the revisions: {failure_reason(revisions)}", Tone.WAITING),
        ]
    rows = [build_heading("History")]
    for revision in reversed(revisions.value):
        members = ", ".join(m.pod.name for m in snapshot.members if m.pod.revision == revision.name)
        cause = f"  {revision.cause}" if revision.cause else ""
        summary = f"{revision.number}  {revision.name}  {revision.created}  {members or 'no member'}{cause}"
        rows.append(build_indented_row(summary))
        changes: Iterable[str] = (line for difference in revision.changes for line in difference.format_lines())
        rows += [build_row("      ", [Span(line, Tone.DIM)]) for line in changes]
    return rows
