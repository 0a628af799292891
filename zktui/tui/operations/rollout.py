"""Rolling updates from the screen: the verbs of `zktui rollout` and `zktui set-resources`, with the same gates."""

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
from zktui.operations.rollout.template_change import UpdateAction, UpdatePlan, UpdateRequest
from zktui.tui.operations.task import Ending, Prepared, Tell, list_stop_codes
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Row, build_heading, build_indented_row, row

TITLES = {
    UpdateAction.RESTART: "Restart every member",
    UpdateAction.UNDO: "Undo the last update",
    UpdateAction.RESUME: "Resume an update",
    UpdateAction.PAUSE: "Pause an update",
    UpdateAction.SET_RESOURCES: "Change CPU or memory",
}
HISTORY = "Updates and their history"
BLANK = row()


class History:
    """Where the update of one ensemble stands, and what each one before it changed: there to be read."""

    verb = ""
    stoppable = False

    def __init__(self, workloads: RolloutService, ensemble: Ensemble) -> None:
        self._workloads = workloads
        self._ensemble = ensemble
        self.title = f"{HISTORY}, {ensemble.name}"

    async def prepare(self) -> Prepared:
        look = await self._workloads.read_overview(self._ensemble)
        rows = [*_state(look.snapshot), BLANK, *_history(look.revisions, look.snapshot)]
        return Prepared(tuple(rows), may_begin=False, only_told=True)

    async def carry_out(self, typed: str, tell: Tell) -> Ending:
        del typed, tell
        raise AssertionError("there is nothing to be done")

    def stop(self) -> None:
        pass


class Rollout:
    """One change of one ensemble's members."""

    def __init__(
        self,
        workloads: RolloutService,
        ensemble: Ensemble,
        verb: UpdateAction,
        wish: ResourceRequirements | None = None,
    ) -> None:
        """`wish` is for RESOURCES."""
        self._workloads = workloads
        self._ensemble = ensemble
        self._update = UpdateRequest(verb, resources=wish or ResourceRequirements())
        self._review: UpdatePlan | None = None
        self._stopped = False
        self.title = f"{TITLES[verb]} of {ensemble.name}"
        self.verb = verb.value.replace("-", " ")
        self.stoppable = verb is not UpdateAction.PAUSE

    async def prepare(self) -> Prepared:
        look = await self._workloads.read_overview(self._ensemble)
        self._review = found = await self._workloads.plan_update(self._ensemble, self._update, overview=look)
        would = [build_indented_row(line) for line in (*found.steps, found.order) if line]
        rows = [*_state(look.snapshot), BLANK, *_history(look.revisions, look.snapshot)]
        rows += [BLANK, build_heading("What would be done"), *would] if would else []
        return Prepared(
            tuple(rows),
            tuple(o.text for o in found.obstacles),
            found.confirmation,
            found.fatal_obstacle is None,
            findings=found.findings,
        )

    async def carry_out(self, typed: str, tell: Tell) -> Ending:
        found = self._review
        assert found is not None, "it was prepared"
        try:
            end = await self._workloads.execute_update(
                found,
                typed,
                lambda told: tell(told.timestamp, told.text),
                lambda: self._stopped,
                waivers=Waivers(acknowledged=list_stop_codes(found.findings)),
            )
        except RunStartError as refused:
            return Ending(False, f"{refused.message} {refused.hint}".strip())
        return ending_of(end, moved=self.stoppable)

    def stop(self) -> None:
        self._stopped = True


def ending_of(end: RolloutResult, *, moved: bool = True) -> Ending:
    """`moved`: members were to be replaced, so that it shows what that cost."""
    figures = f" {end.stats_summary}." if moved else ""
    if end.status is RolloutStatus.DONE:
        return Ending(True, f"{end.message}{figures}")
    left = (
        f" On the old template still: {', '.join(end.outdated)}. It is held: no other is touched."
        if end.outdated
        else ""
    )
    return Ending(False, f"{end.status.value}: {end.message}.{figures}{left}")


def _state(reading: RolloutSnapshot) -> list[Row]:
    sts = reading.statefulset
    updated = sum(not reading.is_outdated(m) for m in reading.members)
    held = f", held below ordinal {sts.first_ordinal + sts.partition}" if sts.partition else ""
    head = (
        f"{updated} of {sts.replicas} on {sts.update_revision}{held}; {sts.update_strategy}; {describe_quorum(reading)}"
    )
    lines = [
        build_heading("Now"),
        build_indented_row(reading.error, Tone.BLOCKED) if reading.error else build_indented_row(head),
    ]
    for member in reading.members:
        tone = Tone.SAFE if reading.is_healthy(member) else Tone.WAITING
        name = Piece(f"   {member.pod.name}  ", Tone.STRONG)
        lines.append(row([name], [Piece(describe_member(reading, member), tone)]))
    return lines


def _history(past: Reply[tuple[Revision, ...]], reading: RolloutSnapshot) -> list[Row]:
    """The newest first, with what each changed."""
    if not isinstance(past, Success):
        return [build_heading("History"), build_indented_row(f"the revisions: {failure_reason(past)}", Tone.WAITING)]
    lines = [build_heading("History")]
    for one in reversed(past.value):
        members = ", ".join(m.pod.name for m in reading.members if m.pod.revision == one.name)
        cause = f"  {one.cause}" if one.cause else ""
        lines.append(build_indented_row(f"{one.number}  {one.name}  {one.created}  {members or 'no member'}{cause}"))
        changes: Iterable[str] = (line for difference in one.changes for line in difference.format_lines())
        lines += [row("      ", [Piece(line, Tone.DIM)]) for line in changes]
    return lines
