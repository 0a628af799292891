"""A second deploy keeps the live value of each option that it omits."""

import random
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.helpers import (
    FakeApplyClient,
    get_problem_codes,
    make_service_with_client,
)
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.core.interfaces import NoResponse, Success
from zktui.operations.rollout.deploy import DeployPlan
from zktui.operations.rollout.live_spec import keep_live_values
from zktui.operations.rollout.manifest import DeploySpec, render_manifest
from zktui.operations.summary import (
    INVALID_REQUEST_CODE,
    READ_FAILED_CODE,
)

NO_OPTIONS = DeploySpec("default")
VALUES = {
    "storage_class": ("fast", "gp3"),
    "volume_size": ("20Gi", "2048Mi"),
    "image": ("zookeeper:3.9.4", "registry:5000/zk@sha256:1f"),
    "cpu": ("300m", "2"),
    "memory": ("4Gi", "6144Mi"),
    "heap": ("3G", "1.5G", "768m"),
}


def render_statefulset(spec: DeploySpec) -> Any:
    return render_manifest(spec)[-1]


def redeploy(live: Any, **options: Any) -> Any:
    return render_statefulset(keep_live_values(replace(NO_OPTIONS, **options), live))


def choose_options(rng: random.Random) -> dict[str, str]:
    return {name: rng.choice(values) for name, values in VALUES.items() if rng.random() < 0.5}


@pytest.mark.parametrize("seed", range(12))
def test_two_deploys_equal_one_with_the_options_of_both(seed: int) -> None:
    rng = random.Random(seed)
    first = replace(NO_OPTIONS, members=rng.choice((None, 1, 5)), tutorial=seed % 3 == 0, **choose_options(rng))
    changes = choose_options(rng)

    assert redeploy(render_statefulset(first), **changes) == render_statefulset(replace(first, **changes))


@pytest.mark.parametrize("replicas", [0, 2, 5])
def test_scaled_statefulset_keeps_its_replicas_and_its_voters(replicas: int) -> None:
    live = render_statefulset(NO_OPTIONS)
    live["spec"]["replicas"] = replicas
    assert redeploy(live) == live


def test_explicit_member_count_sets_the_voters() -> None:
    live = render_statefulset(replace(NO_OPTIONS, members=5))
    live["spec"]["replicas"] = 3
    assert redeploy(live, members=3) == render_statefulset(NO_OPTIONS)


def test_sidecar_gives_no_values() -> None:
    expected = render_statefulset(replace(NO_OPTIONS, heap="700M"))
    live = render_statefulset(replace(NO_OPTIONS, heap="700M"))
    sidecar = {"name": "exporter", "image": "exporter:1", "command": ["--heap=1M"]}
    live["spec"]["template"]["spec"]["containers"].insert(0, sidecar)
    assert redeploy(live) == expected


def test_tutorial_image_does_not_move_into_the_other_manifest() -> None:
    live = render_statefulset(replace(NO_OPTIONS, tutorial=True, heap="700M"))
    live["spec"]["podManagementPolicy"] = "Parallel"
    assert redeploy(live) == render_statefulset(replace(NO_OPTIONS, heap="700M"))


async def plan_over(live_reply: Any, **options: Any) -> DeployPlan:
    class Client(FakeApplyClient):
        async def read(self, resource, namespace, name):
            if resource.plural == "statefulsets":
                return live_reply
            return await super().read(resource, namespace, name)

    sim = RolloutSimulator()
    service = make_service_with_client(sim, Client(sim))
    return await service.plan_deploy(replace(NO_OPTIONS, **options), preview_only=True)


def deployed_with(**options: Any) -> Success:
    return Success(render_statefulset(replace(NO_OPTIONS, **options)), 0.0)


async def test_plan_changes_only_the_given_option() -> None:
    plan = await plan_over(deployed_with(heap="3G", memory="4Gi", image="zookeeper:3.9.4"), cpu="300m")
    (difference,) = plan.results[-1].differences
    assert difference.path.endswith(".requests.cpu")


async def test_heap_is_judged_by_the_live_memory() -> None:
    assert not (await plan_over(deployed_with(memory="4Gi"), heap="3G")).review.problems
    too_big = await plan_over(deployed_with(memory="2Gi"), heap="3G")
    assert get_problem_codes(too_big) == [INVALID_REQUEST_CODE]


async def test_memory_is_judged_by_the_live_heap() -> None:
    plan = await plan_over(deployed_with(heap="3G", memory="4Gi"), memory="2Gi")
    assert get_problem_codes(plan) == [INVALID_REQUEST_CODE]


async def test_live_heap_above_the_request_does_not_block_another_change() -> None:
    assert not (await plan_over(deployed_with(heap="3G", memory="1Gi"), cpu="300m")).review.problems


async def test_unknown_live_values_block_the_deploy() -> None:
    plan = await plan_over(NoResponse("timed out", 0.0), cpu="300m")
    assert (get_problem_codes(plan), plan.results) == ([READ_FAILED_CODE], ())
