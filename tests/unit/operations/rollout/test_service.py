"""Tests for `RolloutService`, which plans and executes updates and deploys for both front ends."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_statefulset
from tests.unit.operations.rollout.helpers import (
    DEPLOY_SPEC,
    FakeApplyClient,
    get_problem_codes,
    make_service,
    make_service_with_client,
)
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.core.interfaces import Rejection
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.operations.rollout.apply import to_json
from zktui.operations.rollout.deploy import find_size_conflict
from zktui.operations.rollout.deploy_documents import build_deploy_preview
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.result import RolloutStatus
from zktui.operations.rollout.update_plan import UpdateAction, UpdateRequest
from zktui.operations.summary import (
    CONFLICT_CODE,
    INVALID_REQUEST_CODE,
    READ_ONLY_CODE,
    ProgressEvent,
)
from zktui.safety.model.errors import (
    LeaseDeniedError,
    ReadOnlyError,
    RunStartError,
    UnacknowledgedFindingError,
)
from zktui.safety.model.finding import UPDATE_HELD_CODE


async def test_restart_is_planned_without_changes_and_then_executed() -> None:
    sim = RolloutSimulator()
    service = make_service(sim)
    plan = await service.plan_update(sim.make_ensemble(), UpdateRequest(UpdateAction.RESTART))
    assert (plan.review.is_clear, sim.patches) == (True, [])
    assert "zk-2, zk-1, zk-0" in plan.order
    result = await service.execute_update(plan, lambda _: None)
    assert (result.status, sim.recreated) == (RolloutStatus.DONE, ["zk-2", "zk-1", "zk-0"])


async def test_down_member_must_be_acknowledged() -> None:
    sim = RolloutSimulator()
    sim.servers["zk-0"].broken = True
    service = make_service(sim)
    plan = await service.plan_update(sim.make_ensemble(), UpdateRequest(UpdateAction.RESTART))
    assert (plan.review.missing_codes, plan.review.blockers) == (("degraded",), ())
    with pytest.raises(UnacknowledgedFindingError):
        await service.execute_update(plan, lambda _: None)
    assert sim.patches == []


@pytest.mark.parametrize(
    ("update", "code"),
    [
        (UpdateRequest(UpdateAction.RESUME), None),
        (UpdateRequest(UpdateAction.UNDO, revision=2), None),
        (UpdateRequest(UpdateAction.UNDO, revision=9), CONFLICT_CODE),
        (UpdateRequest(UpdateAction.SET_RESOURCES), INVALID_REQUEST_CODE),
        (
            UpdateRequest(UpdateAction.SET_RESOURCES, resources=ResourceRequirements({"cpu": "300m"})),
            INVALID_REQUEST_CODE,
        ),
    ],
)
async def test_no_op_or_invalid_update_does_not_start(update: UpdateRequest, code: str | None) -> None:
    sim = RolloutSimulator()
    service = make_service(sim)
    plan = await service.plan_update(sim.make_ensemble(), update)
    assert [blocker.code for blocker in plan.review.blockers] == ([code] if code else [])
    assert bool(plan.no_change_reason) is (code is None)
    with pytest.raises(RunStartError):
        await service.execute_update(plan, lambda _: None)
    assert sim.patches == []


async def test_held_update_blocks_restart_but_allows_resume() -> None:
    sim = RolloutSimulator(partition=3, annotations={HELD_ANNOTATION: "0"})
    service = make_service(sim)
    plan = await service.plan_update(sim.make_ensemble(), UpdateRequest(UpdateAction.RESTART))
    assert get_problem_codes(plan) == [UPDATE_HELD_CODE]
    assert get_problem_codes(await service.plan_update(sim.make_ensemble(), UpdateRequest(UpdateAction.RESUME))) == []
    plan = await service.plan_update(sim.make_ensemble(), UpdateRequest(UpdateAction.PAUSE))
    assert "already paused" in plan.no_change_reason


async def test_pause_does_not_wait_for_members() -> None:
    sim = RolloutSimulator()
    started_at = sim.time
    for server in sim.servers.values():
        server.broken = True
    service = make_service(sim)
    plan = await service.plan_update(sim.make_ensemble(), UpdateRequest(UpdateAction.PAUSE))
    result = await service.execute_update(plan, lambda _: None)
    assert (result.status, sim.partition, sim.time) == (RolloutStatus.DONE, 3, started_at)


async def test_read_only_mode_plans_but_does_not_execute() -> None:
    sim = RolloutSimulator()
    service = make_service(sim, read_only=True)
    plan = await service.plan_update(sim.make_ensemble(), UpdateRequest(UpdateAction.RESTART))
    assert (get_problem_codes(plan), bool(plan.patch)) == ([READ_ONLY_CODE], True)
    with pytest.raises(ReadOnlyError):
        await service.execute_update(plan, lambda _: None)
    assert sim.patches == []


# Deploys


async def test_deploy_with_changed_template_replaces_members_one_by_one() -> None:
    sim = RolloutSimulator()
    service = make_service_with_client(sim, client := FakeApplyClient(sim))
    plan = await service.plan_deploy(DEPLOY_SPEC)
    assert (plan.replaces_members, plan.review.problems, plan.change_count, client.applied) == (True, (), 5, [])
    events: list[ProgressEvent] = []
    applied: list[str] = []
    result = await service.execute_deploy(plan, lambda o: applied.append(o.summary), events.append)
    assert result.rollout is not None and result.rollout.replaced == ("zk-2", "zk-1", "zk-0")
    assert applied[-1] == "statefulset.apps/zk configured"
    assert sim.patches[0]["spec"]["updateStrategy"]["rollingUpdate"] == {"partition": 3}, (
        "the hold must precede the template change"
    )
    assert HELD_ANNOTATION not in sim.annotations
    assert sim.lease is not None and not sim.lease.holder


class WarningApplyClient(FakeApplyClient):
    async def apply(self, resource, document, *, force=False, dry_run=False):
        reply = await super().apply(resource, document, force=force, dry_run=dry_run)
        warnings = ("always", "in the dry run" if dry_run else "in the apply")
        return replace(reply, warnings=warnings if resource.plural == "services" else ())


async def test_deploy_shows_each_warning_of_the_api_server_once() -> None:
    sim = RolloutSimulator()
    service = make_service_with_client(sim, WarningApplyClient(sim))
    plan = await service.plan_deploy(DEPLOY_SPEC)
    preview, events = build_deploy_preview(plan), []
    assert preview.can_start and not preview.review.problems
    result = await service.execute_deploy(plan, lambda _: None, events.append)
    shown = [item.text for item in (*preview.review.findings, *events) if "service/zk-hs" in item.text]
    assert [text.rpartition(": ")[2] for text in shown] == ["always", "in the dry run", "in the apply"]
    assert "service/zk-cs" in shown[0] and sum("in the apply" in event.text for event in events) == 1
    warnings = [to_json(applied)["warnings"] for applied in result.results]
    assert warnings == [["always", "in the dry run", "in the apply"]] * 2 + [[]] * 3


async def test_rejected_apply_leaves_members_held() -> None:
    sim = RolloutSimulator()
    service = make_service_with_client(sim, client := FakeApplyClient(sim, rejected_resource="configmaps"))
    result = await service.execute_deploy(await service.plan_deploy(DEPLOY_SPEC), lambda _: None, lambda _: None)
    assert result.rejected is not None and result.rejected.title == "configmap/zk-scripts"
    assert "StatefulSet" not in client.applied
    assert (sim.partition, sim.recreated) == (3, [])


async def test_deploy_can_be_stopped_between_applies() -> None:
    sim = RolloutSimulator()
    service = make_service_with_client(sim, client := FakeApplyClient(sim, "statefulsets"))
    plan = await service.plan_deploy(DEPLOY_SPEC)
    result = await service.execute_deploy(plan, lambda _: None, lambda _: None, lambda: len(client.applied) == 2)
    assert (result.stopped, len(result.results), result.snapshot) == (True, 2, None)


async def test_deploy_applies_nothing_without_lease() -> None:
    sim = RolloutSimulator()
    service = make_service_with_client(sim, client := FakeApplyClient(sim))
    plan = await service.plan_deploy(DEPLOY_SPEC)
    sim.lease_rejection = Rejection(403, "Forbidden", "no leases", 0.0)
    with pytest.raises(LeaseDeniedError):
        await service.execute_deploy(plan, lambda _: None, lambda _: None)
    assert (client.applied, sim.patches) == ([], [])


def test_deploy_cannot_resize_existing_ensemble() -> None:
    existing = make_statefulset(replicas=5)
    assert find_size_conflict(DeploySpec("default", members=3), None) is None
    assert find_size_conflict(DeploySpec("default"), existing) is None
    assert find_size_conflict(DeploySpec("default", members=5), existing) is None
    stop = find_size_conflict(DeploySpec("default", members=3), existing)
    assert stop is not None and stop.is_blocker and "has 5 members, not 3" in stop.text
