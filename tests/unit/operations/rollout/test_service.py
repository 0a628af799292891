"""Changes of a workload as both front ends get them: what would happen, what stands in the way, and how it ends."""

from __future__ import annotations

from typing import Any, cast

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import statefulset
from tests.unit.operations.rollout.simulator import World
from zktui.core.interfaces import ApiResource, Rejection, Reply, Success
from zktui.core.kube.unstructured import Document, get_text
from zktui.maintenance.model.errors import ConfirmationMissingError, ReadOnlyError, RunStartError
from zktui.operations.rollout.deploy import find_size_conflict
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.partition import HELD_ANNOTATION
from zktui.operations.rollout.preconditions import ObstacleCode
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.rolling_update import ProgressEvent, RolloutStatus
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.template_change import UpdateAction, UpdateRequest

WANTED = DeploySpec("default", "zk", 3)


def desk(world: World, *, read_only: bool = False) -> RolloutService:
    return RolloutService(world.ports(), read_only=read_only)


def codes(reviewed: Any) -> list[ObstacleCode]:
    return [o.code for o in reviewed.obstacles]


async def test_a_restart_is_reviewed_without_a_change_and_then_carried_out() -> None:
    world = World()
    workloads = desk(world)
    reviewed = await workloads.plan_update(world.ensemble(), UpdateRequest(UpdateAction.RESTART))
    assert (reviewed.confirmation, reviewed.obstacles, world.patches) == ("", (), [])
    assert reviewed.order.startswith("From the highest ordinal down: zk-2, zk-1, zk-0")
    end = await workloads.execute_update(reviewed, "", lambda _: None)
    assert (end.status, world.born) == (RolloutStatus.DONE, ["zk-2", "zk-1", "zk-0"])


async def test_a_member_that_is_away_takes_the_typed_name() -> None:
    world = World()
    world.servers["zk-0"].broken = True
    workloads = desk(world)
    reviewed = await workloads.plan_update(world.ensemble(), UpdateRequest(UpdateAction.RESTART))
    assert (reviewed.confirmation, reviewed.fatal_obstacle) == ("zk", None)
    with pytest.raises(ConfirmationMissingError):
        await workloads.execute_update(reviewed, "", lambda _: None)
    assert world.patches == []


@pytest.mark.parametrize(
    ("update", "code"),
    [
        (UpdateRequest(UpdateAction.RESUME), ObstacleCode.NO_CHANGE),
        (UpdateRequest(UpdateAction.UNDO, revision=2), ObstacleCode.NO_CHANGE),
        (UpdateRequest(UpdateAction.UNDO, revision=9), ObstacleCode.CONFLICT),
        (UpdateRequest(UpdateAction.SET_RESOURCES), ObstacleCode.INVALID_REQUEST),
        (
            UpdateRequest(UpdateAction.SET_RESOURCES, resources=ResourceRequirements({"cpu": "300m"})),
            ObstacleCode.INVALID_REQUEST,
        ),
    ],
)
async def test_what_there_is_nothing_to_do_for_has_no_word(update: UpdateRequest, code: ObstacleCode) -> None:
    world = World()
    workloads = desk(world)
    reviewed = await workloads.plan_update(world.ensemble(), update)
    assert (codes(reviewed), reviewed.fatal_obstacle is not None) == ([code], True)
    with pytest.raises(RunStartError):
        await workloads.execute_update(reviewed, reviewed.confirmation, lambda _: None)
    assert world.patches == []


async def test_a_held_update_is_resumed_or_undone_before_anything_else() -> None:
    world = World(partition=3, annotations={HELD_ANNOTATION: "0"})
    workloads = desk(world)
    assert codes(await workloads.plan_update(world.ensemble(), UpdateRequest(UpdateAction.RESTART))) == [
        ObstacleCode.HELD
    ]
    assert codes(await workloads.plan_update(world.ensemble(), UpdateRequest(UpdateAction.RESUME))) == []
    assert codes(await workloads.plan_update(world.ensemble(), UpdateRequest(UpdateAction.PAUSE))) == [
        ObstacleCode.NO_CHANGE
    ]


async def test_a_pause_waits_for_no_member() -> None:
    world = World()
    begun = world.time
    for server in world.servers.values():
        server.broken = True
    workloads = desk(world)
    reviewed = await workloads.plan_update(world.ensemble(), UpdateRequest(UpdateAction.PAUSE))
    end = await workloads.execute_update(reviewed, reviewed.confirmation, lambda _: None)
    assert (end.status, world.partition, world.time) == (RolloutStatus.DONE, 3, begun)


async def test_read_only_shows_what_would_be_and_does_nothing() -> None:
    world = World()
    workloads = desk(world, read_only=True)
    reviewed = await workloads.plan_update(world.ensemble(), UpdateRequest(UpdateAction.RESTART))
    assert (codes(reviewed), bool(reviewed.steps)) == ([ObstacleCode.READ_ONLY], True)
    with pytest.raises(ReadOnlyError):
        await workloads.execute_update(reviewed, reviewed.confirmation, lambda _: None)
    assert world.patches == []


# -- deployments


class Api:
    """The manifest's objects are there but for those `missing`; applying the StatefulSet changes its template."""

    def __init__(self, world: World, *missing: str, refuses: str = "") -> None:
        self._world = world
        self._objects: Any = world.ports().objects
        self._missing = missing
        self._refuses = refuses
        self.applied: list[str] = []

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Document]:
        if resource.plural in self._missing:
            return Rejection(404, "NotFound", "not found", 0.0)
        return await self._objects.read(resource, namespace, name)

    async def patch(self, resource: ApiResource, namespace: str, name: str, patch: Document) -> Reply[Document]:
        return await self._objects.patch(resource, namespace, name, patch)

    async def apply(
        self, resource: ApiResource, document: Document, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Document]:
        if not dry_run and resource.plural == self._refuses:
            return Rejection(403, "Forbidden", "no", 0.0)
        if not dry_run:
            self.applied.append(get_text(document, "kind"))
            if resource.plural == "statefulsets":
                self._world.change({"spec": {"template": document["spec"]["template"]}})
        return Success(document, 0.0)


def with_api(world: World, api: Api) -> RolloutService:
    return RolloutService(replace(world.ports(), objects=cast(Any, api)), read_only=False)


async def test_a_deployment_that_changes_the_template_replaces_members_one_after_another() -> None:
    world = World()
    workloads = with_api(world, api := Api(world))
    planned = await workloads.plan_deploy(WANTED)
    assert (planned.replaces_members, planned.obstacles, planned.change_count, api.applied) == (True, (), 5, [])
    told: list[ProgressEvent] = []
    applied: list[str] = []
    done = await workloads.execute_deploy(planned, "", lambda o: applied.append(o.summary), told.append)
    assert done.rollout is not None and done.rollout.replaced == ("zk-2", "zk-1", "zk-0")
    assert applied[-1] == "statefulset.apps/zk configured"
    assert world.patches[0]["spec"]["updateStrategy"]["rollingUpdate"] == {"partition": 3}, (
        "held before the template changed"
    )
    assert HELD_ANNOTATION not in world.annotations
    assert world.lease is not None and not world.lease.holder


async def test_what_is_refused_in_the_midst_of_it_leaves_the_members_held() -> None:
    world = World()
    workloads = with_api(world, api := Api(world, refuses="configmaps"))
    done = await workloads.execute_deploy(await workloads.plan_deploy(WANTED), "", lambda _: None, lambda _: None)
    assert done.rejected is not None and done.rejected.title == "configmap/zk-scripts"
    assert "StatefulSet" not in api.applied
    assert (world.partition, world.born) == (3, [])


async def test_stopped_while_it_applies() -> None:
    world = World()
    workloads = with_api(world, api := Api(world, "statefulsets"))
    planned = await workloads.plan_deploy(WANTED)
    done = await workloads.execute_deploy(planned, "", lambda _: None, lambda _: None, lambda: len(api.applied) == 2)
    assert (done.stopped, len(done.results), done.snapshot) == (True, 2, None)


async def test_somebody_else_at_work_keeps_it_from_beginning() -> None:
    world = World()
    workloads = with_api(world, api := Api(world))
    planned = await workloads.plan_deploy(WANTED)
    world.on_lease = Rejection(403, "Forbidden", "no leases", 0.0)
    with pytest.raises(RunStartError, match=r"Nothing was applied\.$"):
        await workloads.execute_deploy(planned, "", lambda _: None, lambda _: None)
    assert (api.applied, world.patches) == ([], [])


def test_an_ensemble_that_exists_keeps_its_size() -> None:
    there = statefulset(replicas=5)
    assert find_size_conflict(DeploySpec("default", members=3), None) is None
    assert find_size_conflict(DeploySpec("default"), there) is None
    assert find_size_conflict(DeploySpec("default", members=5), there) is None
    refused = find_size_conflict(DeploySpec("default", members=3), there)
    assert refused is not None and refused.is_fatal and "has 5 members, not 3" in refused.text
