"""Tests that a rollout refuses to split an ensemble, and stops at two leaders."""

import dataclasses

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.helpers import (
    FakeApplyClient,
    acknowledge,
    get_problem_codes,
    make_service,
    make_service_with_client,
    plan_update,
    run_rollout,
)
from tests.unit.operations.rollout.simulator import NEW_REVISION, OLD_REVISION, RolloutSimulator
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.objects import Container, PodSpec
from zktui.operations.rollout.documents import build_rollout_result
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.result import AbortCause, RolloutStatus
from zktui.operations.rollout.update_plan import UpdateAction
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.options import StopOptions

ACCEPT_ALL = acknowledge("split-possible", "two-leaders", "voter-list-assumed", "outage", "no-quorum", spare=0)


def declare(size):
    container = Container("zookeeper", "zookeeper:3.9", command=("start-zookeeper", f"--servers={size}"))
    return PodSpec(containers=(container,))


@dataclasses.dataclass
class ResizedSimulator(RolloutSimulator):
    """A StatefulSet whose pods list `list_sizes[revision]` voters."""

    def make_statefulset(self):
        return replace(super().make_statefulset(), template=declare(self.list_sizes[self.update_revision]))

    def make_pods(self):
        return tuple(replace(pod, spec=declare(self.list_sizes[pod.revision])) for pod in super().make_pods())


def make_paused_growth(size, strategy="RollingUpdate"):
    sim = ResizedSimulator(
        strategy,
        partition=3,
        annotations={HELD_ANNOTATION: "0"},
        update_revision=NEW_REVISION,
        replicas=size,
        list_sizes={OLD_REVISION: 3, NEW_REVISION: size},
    )
    for ordinal in range(3, size):
        sim.servers[f"zk-{ordinal}"].revision = NEW_REVISION
    return sim


@pytest.mark.parametrize("action", [UpdateAction.RESUME, UpdateAction.RESTART])
async def test_review_refuses_two_more_voters(action):
    sim = make_paused_growth(5)
    plan = await plan_update(sim, action, ACCEPT_ALL)
    assert get_problem_codes(plan) == ["split-possible"]
    with pytest.raises(RunStartError):
        await make_service(sim).execute_update(plan, lambda _: None)
    assert sim.patches == []


async def test_deploy_refuses_to_list_two_more_voters():
    class ApplyClient(FakeApplyClient):
        async def apply(self, resource, document, **options):
            for container in document.get("spec", {}).get("template", {}).get("spec", {}).get("containers", ()):
                container["name"] = "zookeeper"
            return await super().apply(resource, document, **options)

    sim = ResizedSimulator(replicas=5, list_sizes={OLD_REVISION: 3})
    plan = await make_service_with_client(sim, ApplyClient(sim)).plan_deploy(DeploySpec("default", "zk"))
    assert get_problem_codes(plan) == ["split-possible"]


@pytest.mark.parametrize("strategy", ["RollingUpdate", "OnDelete"])
@pytest.mark.parametrize("rollback", [False, True])
async def test_no_member_is_released_for_a_split_that_the_review_did_not_see(strategy, rollback):
    sim = make_paused_growth(5, strategy)
    result, _ = await run_rollout(sim, None, options=ACCEPT_ALL, rollback=rollback)
    assert (result.status, result.cause, sim.recreated) == (RolloutStatus.BLOCKED, AbortCause.SPLIT_POSSIBLE, [])
    assert "rollout resume" not in repr(build_rollout_result(result, "zk", "default"))


async def test_one_more_voter_is_rolled_out():
    sim = make_paused_growth(4)
    plan = await plan_update(sim, UpdateAction.RESUME, StopOptions(dwell=0))
    result = await make_service(sim).execute_update(plan, lambda _: None)
    assert (result.status, sim.recreated) == (RolloutStatus.DONE, ["zk-2", "zk-1", "zk-0"])


@pytest.mark.parametrize("rollback", [False, True])
async def test_second_leader_ends_the_rollout(rollback):
    def promote_first_recreated_member(sim):
        sim.second_leader = next(iter(sim.recreated), "")

    sim = RolloutSimulator(leader="zk-0", hooks=[promote_first_recreated_member])
    result, events = await run_rollout(sim, options=ACCEPT_ALL, rollback=rollback)
    assert (result.status, result.cause, sim.recreated) == (RolloutStatus.FAILED, AbortCause.TWO_LEADERS, ["zk-2"])
    assert not any("in sync" in event.text for event in events)
    assert "rollout resume" not in repr(build_rollout_result(result, "zk", "default"))
    assert get_problem_codes(await plan_update(sim, UpdateAction.RESUME)) == ["two-leaders"]


async def test_second_leader_takes_back_the_release_of_a_member():
    def split_once_released(sim):
        if sim.partition == 2:
            sim.second_leader = "zk-0"

    sim = RolloutSimulator(controller_running=False, hooks=[split_once_released])
    result, _ = await run_rollout(sim)
    assert (result.cause, sim.partitions) == (AbortCause.TWO_LEADERS, [3, 2, 3])
