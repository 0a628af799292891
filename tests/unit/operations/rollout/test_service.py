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
from zktui.operations.rollout.deploy import another_size
from zktui.operations.rollout.manifest import Wanted
from zktui.operations.rollout.partition import HELD_ANNOTATION
from zktui.operations.rollout.preconditions import Code
from zktui.operations.rollout.resources import Wish
from zktui.operations.rollout.rolling_update import Status, Told
from zktui.operations.rollout.service import Workloads
from zktui.operations.rollout.template_change import Update, Verb

WANTED = Wanted("default", "zk", 3)


def desk(world: World, *, read_only: bool = False) -> Workloads:
    return Workloads(world.ports(), read_only=read_only)


def codes(reviewed: Any) -> list[Code]:
    return [o.code for o in reviewed.obstacles]


async def test_a_restart_is_reviewed_without_a_change_and_then_carried_out() -> None:
    world = World()
    workloads = desk(world)
    reviewed = await workloads.review(world.ensemble(), Update(Verb.RESTART))
    assert (reviewed.word, reviewed.obstacles, world.patches) == ("", (), [])
    assert reviewed.order.startswith("From the highest ordinal down: zk-2, zk-1, zk-0")
    end = await workloads.carry_out(reviewed, "", lambda _: None)
    assert (end.status, world.born) == (Status.DONE, ["zk-2", "zk-1", "zk-0"])


async def test_a_member_that_is_away_takes_the_typed_name() -> None:
    world = World()
    world.servers["zk-0"].broken = True
    workloads = desk(world)
    reviewed = await workloads.review(world.ensemble(), Update(Verb.RESTART))
    assert (reviewed.word, reviewed.final) == ("zk", None)
    with pytest.raises(ConfirmationMissingError):
        await workloads.carry_out(reviewed, "", lambda _: None)
    assert world.patches == []


@pytest.mark.parametrize(
    ("update", "code"),
    [
        (Update(Verb.RESUME), Code.NOTHING),
        (Update(Verb.UNDO, revision=2), Code.NOTHING),
        (Update(Verb.UNDO, revision=9), Code.CONFLICT),
        (Update(Verb.RESOURCES), Code.REQUEST),
        (Update(Verb.RESOURCES, wish=Wish({"cpu": "300m"})), Code.REQUEST),
    ],
)
async def test_what_there_is_nothing_to_do_for_has_no_word(update: Update, code: Code) -> None:
    world = World()
    workloads = desk(world)
    reviewed = await workloads.review(world.ensemble(), update)
    assert (codes(reviewed), reviewed.final is not None) == ([code], True)
    with pytest.raises(RunStartError):
        await workloads.carry_out(reviewed, reviewed.word, lambda _: None)
    assert world.patches == []


async def test_a_held_update_is_resumed_or_undone_before_anything_else() -> None:
    world = World(partition=3, annotations={HELD_ANNOTATION: "0"})
    workloads = desk(world)
    assert codes(await workloads.review(world.ensemble(), Update(Verb.RESTART))) == [Code.HELD]
    assert codes(await workloads.review(world.ensemble(), Update(Verb.RESUME))) == []
    assert codes(await workloads.review(world.ensemble(), Update(Verb.PAUSE))) == [Code.NOTHING]


async def test_a_pause_waits_for_no_member() -> None:
    world = World()
    begun = world.time
    for server in world.servers.values():
        server.broken = True
    workloads = desk(world)
    reviewed = await workloads.review(world.ensemble(), Update(Verb.PAUSE))
    end = await workloads.carry_out(reviewed, reviewed.word, lambda _: None)
    assert (end.status, world.partition, world.time) == (Status.DONE, 3, begun)


async def test_read_only_shows_what_would_be_and_does_nothing() -> None:
    world = World()
    workloads = desk(world, read_only=True)
    reviewed = await workloads.review(world.ensemble(), Update(Verb.RESTART))
    assert (codes(reviewed), bool(reviewed.steps)) == ([Code.READ_ONLY], True)
    with pytest.raises(ReadOnlyError):
        await workloads.carry_out(reviewed, reviewed.word, lambda _: None)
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


def with_api(world: World, api: Api) -> Workloads:
    return Workloads(replace(world.ports(), objects=cast(Any, api)), read_only=False)


async def test_a_deployment_that_changes_the_template_replaces_members_one_after_another() -> None:
    world = World()
    workloads = with_api(world, api := Api(world))
    planned = await workloads.review_deployment(WANTED)
    assert (planned.rolls, planned.obstacles, planned.changes, api.applied) == (True, (), 5, [])
    told: list[Told] = []
    applied: list[str] = []
    done = await workloads.deploy(planned, "", lambda o: applied.append(o.words), told.append)
    assert done.end is not None and done.end.replaced == ("zk-2", "zk-1", "zk-0")
    assert applied[-1] == "statefulset.apps/zk configured"
    assert world.patches[0]["spec"]["updateStrategy"]["rollingUpdate"] == {"partition": 3}, (
        "held before the template changed"
    )
    assert HELD_ANNOTATION not in world.annotations
    assert world.lease is not None and not world.lease.holder


async def test_what_is_refused_in_the_midst_of_it_leaves_the_members_held() -> None:
    world = World()
    workloads = with_api(world, api := Api(world, refuses="configmaps"))
    done = await workloads.deploy(await workloads.review_deployment(WANTED), "", lambda _: None, lambda _: None)
    assert done.refused is not None and done.refused.title == "configmap/zk-scripts"
    assert "StatefulSet" not in api.applied
    assert (world.partition, world.born) == (3, [])


async def test_stopped_while_it_applies() -> None:
    world = World()
    workloads = with_api(world, api := Api(world, "statefulsets"))
    planned = await workloads.review_deployment(WANTED)
    done = await workloads.deploy(planned, "", lambda _: None, lambda _: None, lambda: len(api.applied) == 2)
    assert (done.stopped, len(done.outcomes), done.reading) == (True, 2, None)


async def test_somebody_else_at_work_keeps_it_from_beginning() -> None:
    world = World()
    workloads = with_api(world, api := Api(world))
    planned = await workloads.review_deployment(WANTED)
    world.on_lease = Rejection(403, "Forbidden", "no leases", 0.0)
    with pytest.raises(RunStartError, match=r"Nothing was applied\.$"):
        await workloads.deploy(planned, "", lambda _: None, lambda _: None)
    assert (api.applied, world.patches) == ([], [])


def test_an_ensemble_that_exists_keeps_its_size() -> None:
    there = statefulset(replicas=5)
    assert another_size(Wanted("default", members=3), None) is None
    assert another_size(Wanted("default"), there) is None
    assert another_size(Wanted("default", members=5), there) is None
    refused = another_size(Wanted("default", members=3), there)
    assert refused is not None and refused.final and "has 5 members, not 3" in refused.text
