"""Deploying an ensemble from the screen: `zktui deploy`, with the same gates."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zktui.maintenance.model.errors import RunStartError
from zktui.operations.rollout.apply import Outcome, Verdict
from zktui.operations.rollout.deploy import Deployed, Deployment
from zktui.operations.rollout.manifest import Wanted
from zktui.operations.rollout.preconditions import Waivers
from zktui.operations.rollout.service import Workloads
from zktui.tui.operations.rollout import ending_of
from zktui.tui.operations.task import Ending, Prepared, Tell, list_stop_codes
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Row, row
from zktui.util.text import format_count

MARKS = {Verdict.CREATE: "+", Verdict.CONFIGURE: "~", Verdict.UNCHANGED: "="}


class DeployWork:
    """One deployment into the namespace of `wanted`."""

    verb = "deploy"
    stoppable = True

    def __init__(self, workloads: Workloads, wanted: Wanted) -> None:
        self._workloads = workloads
        self._wanted = wanted
        self._planned: Deployment | None = None
        self._stopped = False
        self.title = f"Deployment of {wanted.namespace}/{wanted.name}"

    async def prepare(self) -> Prepared:
        """By a dry run of every object."""
        self._planned = planned = await self._workloads.review_deployment(self._wanted)
        rows = [row(Piece(" What would be done", Tone.STRONG)), *_rows(planned.outcomes)] if planned.outcomes else []
        against = tuple(o.text for o in planned.obstacles)
        return Prepared(tuple(rows), against, planned.word, planned.final is None, findings=planned.findings)

    async def carry_out(self, typed: str, tell: Tell) -> Ending:
        planned = self._planned
        assert planned is not None, "it was prepared"
        clock = self._workloads.ports.clock
        try:
            done = await self._workloads.deploy(
                planned,
                typed,
                lambda outcome: tell(clock.timestamp(), outcome.words),
                lambda told: tell(told.wall, told.text),
                lambda: self._stopped,
                waivers=Waivers(acknowledged=list_stop_codes(planned.findings)),
            )
        except RunStartError as refused:
            return Ending(False, f"{refused.message} {refused.hint}".strip())
        return _ending(done)

    def stop(self) -> None:
        """What was applied stays."""
        self._stopped = True


def _ending(done: Deployed) -> Ending:
    if done.refused is not None:
        return Ending(False, f"{done.refused.title} was not applied. The objects listed above it were.")
    if done.end is not None:
        return ending_of(done.end)
    if done.reading is None:
        why = f" {done.why}." if done.why else ""
        return Ending(False, f"Stopped: the objects listed above were applied.{why}")
    if done.whole:
        members, leader = format_count(len(done.reading.members), "member"), done.reading.quorum.leader
        return Ending(True, f"{done.reading.ensemble.name} is in quorum: {members}, leader {leader}.")
    return Ending(False, f"Not in quorum yet; it waits for {'; '.join(done.waits_for)}. What was applied stays.")


def _rows(outcomes: Sequence[Outcome]) -> Iterator[Row]:
    for outcome in outcomes:
        mark = MARKS.get(outcome.verdict, "!")
        again = "   (its members are replaced)" if outcome.rolls else ""
        yield row(f"   {mark} ", [Piece(outcome.title + again, Tone.PLAIN if outcome.verdict.goes else Tone.BLOCKED)])
        if outcome.verdict is Verdict.CONFIGURE:
            yield from (row("       ", [Piece(line, Tone.DIM)]) for d in outcome.differences for line in d.lines())
