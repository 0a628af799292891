"""The findings of an update's review, and the outcomes of a pause."""

from unittest.mock import AsyncMock

from tests.tables import for_each, row
from tests.unit.core.builders import make_storage
from tests.unit.operations.rollout.helpers import (
    DATA_LOSS_CODE,
    get_problem_codes,
    make_service,
    plan_update,
)
from tests.unit.operations.rollout.other_writers import make_managed_simulator
from tests.unit.operations.rollout.simulator import NEW_REVISION, OLD_REVISION, RolloutSimulator
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.operations.rollout.result import AbortCause, RolloutStatus
from zktui.operations.rollout.update_plan import UpdateAction
from zktui.safety.model.finding import UPDATING_CODE

TIMEOUT, FORBIDDEN = NoResponse("timed out", 0.0), Rejection(403, "Forbidden", "no", 0.0)


async def test_paused_open_update_is_one_stop():
    sim = RolloutSimulator(partition=3, annotations={HELD_ANNOTATION: "0"}, update_revision=NEW_REVISION)
    assert get_problem_codes(await plan_update(sim)) == [UPDATING_CODE]


async def test_only_the_open_update_gets_the_hint_to_adopt_a_foreign_partition():
    sim = RolloutSimulator(partition=3, update_revision=NEW_REVISION)
    sim.servers["zk-0"].broken = True
    problems = (await plan_update(sim)).review.problems
    assert [problem.code for problem in problems if HELD_ANNOTATION in problem.remedy] == [UPDATING_CODE]


@for_each(
    {
        "restart spares a member below the partition": row(partition=1, stops=[]),
        "restart replaces a member without a revision": row(revision="", stops=[DATA_LOSS_CODE]),
        "undo replaces an outdated member": row(action=UpdateAction.UNDO, stops=[DATA_LOSS_CODE]),
        "undo spares a member on the restored revision": row(action=UpdateAction.UNDO, revision=NEW_REVISION, stops=[]),
    },
    action=UpdateAction.RESTART,
    partition=0,
    revision=OLD_REVISION,
)
async def test_standalone_member_is_a_stop_only_if_it_is_replaced(action, partition, revision, stops):
    sim = RolloutSimulator(partition=partition, controller_running=False)
    sim.servers["zk-0"].standalone, sim.servers["zk-0"].revision = True, revision
    codes = get_problem_codes(await plan_update(sim, action))
    assert [code for code in codes if code.startswith("data-loss")] == stops


async def test_full_disk_is_no_finding_if_no_member_is_replaced():
    assert (await plan_update(RolloutSimulator(partition=3, storage={"zk-0": make_storage(0)}))).review.findings == ()


@for_each(
    {
        "rejected patch fails": row(patches=[FORBIDDEN], status=RolloutStatus.FAILED, cause=AbortCause.PATCH_REJECTED),
        "unanswered patch fails with an unknown outcome": row(patches=[TIMEOUT], status=RolloutStatus.FAILED),
        "unreadable partition blocks with an unknown outcome": row(status=RolloutStatus.BLOCKED),
        "interrupted watch stops with an unknown outcome": row(is_interrupted=True, status=RolloutStatus.STOPPED),
    },
    patches=[],
    is_interrupted=False,
    cause=AbortCause.OUTCOME_UNKNOWN,
)
async def test_pause_under_an_operator_while_reads_time_out(patches, is_interrupted, status, cause):
    sim = make_managed_simulator(patch_failures=list(patches))
    service, plan = make_service(sim), await plan_update(sim, UpdateAction.PAUSE)
    service.clients.objects.read = AsyncMock(side_effect=[TIMEOUT] * 100)  # A watch without an end runs out of these.
    result = await service.execute_update(plan, lambda _: None, lambda: is_interrupted)
    assert (result.status, result.cause) == (status, cause)
