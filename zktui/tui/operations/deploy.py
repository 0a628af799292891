"""Deploying an ensemble from the screen: `zktui deploy`, with the same gates."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zktui.maintenance.model.errors import RunStartError
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus
from zktui.operations.rollout.deploy import DeployPlan, DeployResult
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.preconditions import Waivers
from zktui.operations.rollout.service import RolloutService
from zktui.tui.operations.rollout import ending_of
from zktui.tui.operations.task import Ending, Prepared, Tell, list_stop_codes
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Row, row
from zktui.util.text import format_count

MARKS = {ApplyStatus.CREATED: "+", ApplyStatus.CONFIGURED: "~", ApplyStatus.UNCHANGED: "="}


class DeployWork:
    """One deployment into the namespace of `wanted`."""

    verb = "deploy"
    stoppable = True

    def __init__(self, workloads: RolloutService, wanted: DeploySpec) -> None:
        self._workloads = workloads
        self._wanted = wanted
        self._planned: DeployPlan | None = None
        self._stopped = False
        self.title = f"Deployment of {wanted.namespace}/{wanted.name}"

    async def prepare(self) -> Prepared:
        """By a dry run of every object."""
        self._planned = planned = await self._workloads.plan_deploy(self._wanted)
        rows = [row(Piece(" What would be done", Tone.STRONG)), *_rows(planned.results)] if planned.results else []
        against = tuple(o.text for o in planned.obstacles)
        return Prepared(
            tuple(rows), against, planned.confirmation, planned.fatal_obstacle is None, findings=planned.findings
        )

    async def carry_out(self, typed: str, tell: Tell) -> Ending:
        planned = self._planned
        assert planned is not None, "it was prepared"
        clock = self._workloads.clients.clock
        try:
            done = await self._workloads.execute_deploy(
                planned,
                typed,
                lambda outcome: tell(clock.timestamp(), outcome.summary),
                lambda told: tell(told.timestamp, told.text),
                lambda: self._stopped,
                waivers=Waivers(acknowledged=list_stop_codes(planned.findings)),
            )
        except RunStartError as refused:
            return Ending(False, f"{refused.message} {refused.hint}".strip())
        return _ending(done)

    def stop(self) -> None:
        """What was applied stays."""
        self._stopped = True


def _ending(done: DeployResult) -> Ending:
    if done.rejected is not None:
        return Ending(False, f"{done.rejected.title} was not applied. The objects listed above it were.")
    if done.rollout is not None:
        return ending_of(done.rollout)
    if done.snapshot is None:
        why = f" {done.error}." if done.error else ""
        return Ending(False, f"Stopped: the objects listed above were applied.{why}")
    if done.is_healthy:
        members, leader = format_count(len(done.snapshot.members), "member"), done.snapshot.quorum.leader
        return Ending(True, f"{done.snapshot.ensemble.name} is in quorum: {members}, leader {leader}.")
    return Ending(False, f"Not in quorum yet; it waits for {'; '.join(done.unready_reasons)}. What was applied stays.")


def _rows(outcomes: Sequence[ApplyResult]) -> Iterator[Row]:
    for outcome in outcomes:
        mark = MARKS.get(outcome.status, "!")
        again = "   (its members are replaced)" if outcome.replaces_members else ""
        yield row(
            f"   {mark} ", [Piece(outcome.title + again, Tone.PLAIN if outcome.status.is_accepted else Tone.BLOCKED)]
        )
        if outcome.status is ApplyStatus.CONFIGURED:
            yield from (
                row("       ", [Piece(line, Tone.DIM)]) for d in outcome.differences for line in d.format_lines()
            )
