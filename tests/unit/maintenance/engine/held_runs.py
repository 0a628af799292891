"""Starts a run that holds a drained node, and breaks the quorum meanwhile."""

from pathlib import Path

from tests.unit.maintenance.engine.helpers import engine_at_step
from tests.unit.maintenance.sim.fakes import FakeQuorumBoundMemberClient, Harness, make_harness
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.run import NodeStep

HOLD_SECONDS = 14.0
OPTIONS = Options(ignore_daemonsets=True, dwell=2.0, hold=Hold(HoldKind.SECONDS, HOLD_SECONDS))


async def start_held_run(
    state_dir: Path, options: Options = OPTIONS, later: tuple[str, ...] = ()
) -> tuple[Harness, Engine]:
    """Run until node-2 is held. Its member waits for the uncordon, because no other node can take it."""
    harness = make_harness(state_dir, spare_nodes=0, ordered=False)
    harness.members = FakeQuorumBoundMemberClient(harness.world, harness.clock)
    harness.service._members = harness.members  # pyright: ignore[reportPrivateUsage]  # set by the harness
    plan = await harness.run_until_complete(harness.service.review(("node-2", *later), options))
    assert plan.can_start, plan.stops
    engine = harness.service.start(plan)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    return harness, engine


def break_quorum(harness: Harness, seconds: float = 600.0) -> None:
    """Freeze one of the two remaining members, so that the quorum is lost."""
    follower = next(p for p in harness.world.list_members() if p.node and p.uid != harness.world.leader)
    harness.world.freeze(follower, seconds)
