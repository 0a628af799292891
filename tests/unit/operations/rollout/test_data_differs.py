"""Tests that a rollout stops for members with different data, and that an undo only warns."""

import pytest

from tests.unit.operations.rollout.helpers import UNDO_PATCH, plan_update, run_restart, run_rollout
from tests.unit.operations.rollout.simulator import NEW_REVISION, OLD_REVISION, RolloutSimulator
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.operations.rollout.result import AbortCause, RolloutStatus
from zktui.operations.rollout.update_plan import UpdateAction
from zktui.operations.summary import (
    ProgressKind,
)
from zktui.safety.model.errors import UnacknowledgedFindingError
from zktui.safety.model.finding import FindingLevel


def make_simulator(strategy="RollingUpdate", **fields):
    return RolloutSimulator(strategy, znodes=dict.fromkeys(("zk-0", "zk-1", "zk-2"), 31), **fields)


def damage_first_recreated_member(sim):
    if sim.recreated:
        sim.znodes[sim.recreated[0]] = 5


async def test_restart_needs_the_acknowledgment():
    sim = make_simulator()
    sim.znodes["zk-0"] = 5
    with pytest.raises(UnacknowledgedFindingError):
        await run_restart(sim)
    assert sim.patches == []
    assert (await run_restart(sim, "data-differs")).status is RolloutStatus.DONE


@pytest.mark.parametrize("strategy", ["RollingUpdate", "OnDelete"])
async def test_member_that_returns_with_other_data_ends_the_rollout(strategy):
    sim = make_simulator(strategy)
    sim.hooks.append(damage_first_recreated_member)
    result, _ = await run_rollout(sim, dwell=0)
    assert (result.status, result.cause) == (RolloutStatus.FAILED, AbortCause.DATA_DIFFERS)
    assert (len(sim.recreated), result.replaced) == (1, ())


async def test_difference_after_the_review_restarts_no_member():
    sim = make_simulator()
    sim.znodes["zk-0"] = 5
    result, _ = await run_rollout(sim)
    assert (result.cause, sim.recreated) == (AbortCause.DATA_DIFFERS, [])


async def test_undo_only_warns():
    sim = make_simulator(partition=2, annotations={HELD_ANNOTATION: "0"}, update_revision=NEW_REVISION)
    sim.servers["zk-2"].revision = NEW_REVISION
    sim.znodes["zk-2"] = 5
    plan = await plan_update(sim, UpdateAction.UNDO)
    (finding,) = (finding for finding in plan.review.findings if finding.code == "data-differs")
    assert (finding.level, finding.needs_acknowledgment) == (FindingLevel.WARN, False)

    result, events = await run_rollout(sim, UNDO_PATCH, rollback=True)
    assert (result.status, sim.servers["zk-2"].revision) == (RolloutStatus.DONE, OLD_REVISION)
    assert ["zk-2 has 5" in event.text for event in events if event.kind is ProgressKind.WARNING] == [True]
