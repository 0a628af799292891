"""A rolling update let go member by member, in virtual time."""

from __future__ import annotations

import itertools
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.simulator import NEW, World, _Cluster
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.objects import Lease
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.operations.rollout.member_order import plan_order
from zktui.operations.rollout.partition import HELD_ANNOTATION, build_hold_patch, build_release_patch
from zktui.operations.rollout.preconditions import find_obstacles
from zktui.operations.rollout.rolling_update import ProgressEvent, RollingUpdate, RolloutResult, RolloutStatus
from zktui.operations.rollout.snapshot import READ_ATTEMPTS, read_snapshot, read_stable_snapshot

CHANGE: dict[str, Any] = {"spec": {"template": {"metadata": {"annotations": {"a": "b"}}}}}


async def roll(
    world: World, change: dict[str, Any] | None = CHANGE, **options: Any
) -> tuple[RolloutResult, list[ProgressEvent]]:
    told: list[ProgressEvent] = []
    rolling = RollingUpdate(world.ensemble(), world.ports(), told.append, timeout=60.0, **options)
    return await rolling.run(change), told


async def test_one_after_another_from_the_highest_each_let_go_by_the_partition() -> None:
    world = World()
    end, told = await roll(world)
    assert (end.status, end.replaced, end.outdated) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"), ())
    assert world.partitions == [3, 2, 1, 0, 0]
    assert world.born == ["zk-2", "zk-1", "zk-0"]
    assert HELD_ANNOTATION not in world.annotations
    assert all(patch["metadata"]["uid"] == "sts-zk" for patch in world.patches), "of this very StatefulSet"
    words = "\n".join(t.text for t in told)
    assert "The leader zk-2 is not the last" in words
    assert "2 of 3 voters serve" in words


async def test_the_template_is_held_by_the_very_patch_that_changes_it() -> None:
    world = World()
    await roll(world)
    first = world.patches[0]
    assert first["spec"]["template"] == CHANGE["spec"]["template"]
    assert first["spec"]["updateStrategy"]["rollingUpdate"]["partition"] == 3
    assert first["metadata"]["annotations"] == {HELD_ANNOTATION: "0"}


async def test_each_waits_for_the_one_before_to_have_served_for_the_dwell() -> None:
    world = World()
    at: dict[int | None, float] = {}
    world.hooks.append(lambda w: at.setdefault(w.partition, w.time))
    await roll(world, dwell=20.0)
    assert at[1] - at[2] >= 20.0 + 7.0
    assert at[0] - at[1] >= 20.0 + 7.0


async def test_a_member_that_does_not_come_back_is_the_last_that_went() -> None:
    world = World(comes_back=False)
    end, _ = await roll(world)
    assert (end.status, end.outdated) == (RolloutStatus.BLOCKED, ("zk-0", "zk-1"))
    assert "in vain for zk-2 to be back" in end.message
    assert (world.partition, world.annotations[HELD_ANNOTATION]) == (2, "0")


@pytest.mark.parametrize("request_name", ["statefulsets", "pods"])
async def test_a_failed_read_never_releases_the_partition_early(monkeypatch, request_name: str) -> None:
    """Fail each read in turn. A failed read lists no outdated pods, which must not count as a finished update."""
    send = getattr(_Cluster, request_name)
    for failing in itertools.count():
        calls = itertools.count()

        async def fail_once(self, *args, calls=calls, failing=failing, **kwargs):
            return (
                NoResponse("timed out", self.world.time)
                if next(calls) == failing
                else await send(self, *args, **kwargs)
            )

        monkeypatch.setattr(_Cluster, request_name, fail_once)
        world = World()
        end, _ = await roll(world, dwell=2.0)
        assert (end.status, end.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0")), f"read {failing} failed"
        assert world.partitions[-2:] == [0, 0]
        if next(calls) <= failing:
            break


async def test_nobody_goes_while_the_others_are_no_quorum() -> None:
    world = World()
    world.servers["zk-0"].broken = True
    end, _ = await roll(world)
    assert (end.status, end.replaced, world.born) == (RolloutStatus.BLOCKED, (), [])
    assert "zk-2 waits for the quorum gate: 1 of 3 serve without zk-2" in end.message
    assert world.partition == 3


async def test_it_waits_for_the_others_and_goes_on() -> None:
    world = World()
    world.servers["zk-0"].broken = True

    def mended(w: World) -> None:
        w.servers["zk-0"].broken = w.time < 1030

    world.hooks.append(mended)
    end, _ = await roll(world)
    assert (end.status, end.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"))


async def test_a_partition_of_its_own_stays() -> None:
    world = World(partition=2)
    end, _ = await roll(world)
    assert (end.status, end.replaced, end.outdated) == (RolloutStatus.DONE, ("zk-2",), ("zk-0", "zk-1"))
    assert (world.partitions, world.partition) == ([3, 2, 2], 2)


async def test_where_there_was_no_partition_there_is_none_in_the_end() -> None:
    """`kubectl rollout status` would speak of a partitioned roll out ever after, be the partition 0."""
    world = World(partition=None)
    end, _ = await roll(world)
    assert (end.status, end.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"))
    assert world.patches[0]["metadata"]["annotations"] == {HELD_ANNOTATION: "none"}
    assert (world.partitions, world.annotations) == ([3, 2, 1, 0, None], {})
    assert (world.partition, world.beside) == (None, {}), "nor what the server has filled in beside it"


async def test_what_was_held_without_a_partition_is_put_back_by_who_takes_it_up() -> None:
    world = World(partition=2, annotations={HELD_ANNOTATION: "none"}, newest=NEW)
    world.servers["zk-2"].revision = NEW
    end, _ = await roll(world, None)
    assert (end.status, end.replaced) == (RolloutStatus.DONE, ("zk-1", "zk-0"))
    assert world.patches[0]["metadata"]["annotations"] == {HELD_ANNOTATION: "none"}
    assert (world.partition, world.annotations) == (None, {})


async def test_what_somebody_sets_beside_the_partition_meanwhile_stays() -> None:
    world = World(partition=None)
    world.hooks.append(lambda w: w.beside.update(maxUnavailable=2) if w.partition == 1 else None)
    end, _ = await roll(world)
    assert (end.status, world.beside, world.partition, world.annotations) == (
        RolloutStatus.DONE,
        {"maxUnavailable": 2},
        0,
        {},
    )


async def test_what_is_held_is_taken_up_where_it_was() -> None:
    world = World(partition=2, annotations={HELD_ANNOTATION: "0"}, newest=NEW)
    world.servers["zk-2"].revision = NEW
    end, _ = await roll(world, None)
    assert (end.status, end.replaced) == (RolloutStatus.DONE, ("zk-1", "zk-0"))
    assert (world.partition, world.annotations) == (0, {})


async def test_under_ondelete_they_are_evicted_the_leader_last() -> None:
    world = World("OnDelete", leader="zk-2")
    end, told = await roll(world)
    assert (end.status, world.evicted) == (RolloutStatus.DONE, ["zk-1", "zk-0", "zk-2"])
    assert all("updateStrategy" not in patch.get("spec", {}) for patch in world.patches)
    assert any("the leader last: zk-1, zk-0, zk-2" in t.text for t in told)


async def test_a_closed_budget_is_waited_for() -> None:
    refused = Rejection(429, "TooManyRequests", "Cannot evict pod", 0.0, retry_after=3.0)
    world = World("OnDelete", leader="zk-0", on_evict=[refused, refused])
    end, told = await roll(world)
    assert (end.status, world.evicted) == (RolloutStatus.DONE, ["zk-2", "zk-1", "zk-0"])
    assert sum("may not go yet: Cannot evict pod" in t.text for t in told) == 2


async def test_an_eviction_that_is_not_permitted_ends_it() -> None:
    world = World("OnDelete", on_evict=[Rejection(403, "Forbidden", "no evictions", 0.0)])
    end, _ = await roll(world)
    assert (end.status, end.forbidden, world.evicted) == (RolloutStatus.BLOCKED, True, [])


async def test_stopping_leaves_the_rest_held() -> None:
    world = World()
    end, _ = await roll(world, should_stop=lambda: world.partition == 1)
    assert (end.status, end.replaced, end.outdated) == (RolloutStatus.STOPPED, ("zk-2",), ("zk-0", "zk-1"))
    assert world.annotations == {HELD_ANNOTATION: "0"}


async def test_who_sets_the_partition_meanwhile_has_the_update() -> None:
    world = World()

    def paused(w: World) -> None:
        if w.partition == 2:
            w.partition = 7

    world.hooks.append(paused)
    end, _ = await roll(world)
    assert (end.status, world.partition) == (RolloutStatus.STOPPED, 7)
    assert "someone else has set the partition to 7" in end.message


@pytest.mark.parametrize("carried_out", [True, False])
async def test_a_lost_answer_is_settled_by_reading(carried_out: bool) -> None:
    world = World(on_patch=[NoResponse("cut", 0.0)], carried_out=carried_out)
    end, _ = await roll(world)
    if carried_out:
        assert (end.status, len(end.replaced)) == (RolloutStatus.DONE, 3)
    else:
        assert (end.status, world.patches) == (RolloutStatus.FAILED, [])
        assert "not known" in end.message
        assert "zktui rollout status zk" in end.message


async def test_a_lost_change_of_what_is_held_already_lets_nobody_go() -> None:
    """Partition and note read the same with it and without it; the generation tells."""
    lost = [NoResponse("cut", 0.0)]
    world = World(partition=3, annotations={HELD_ANNOTATION: "0"}, newest=NEW, on_patch=[*lost], carried_out=False)
    end, _ = await roll(world)
    assert (end.status, world.patches, world.partition) == (RolloutStatus.FAILED, [], 3)
    assert "not known" in end.message


@pytest.mark.parametrize("carried_out", [True, False])
async def test_a_lost_release_is_settled_by_the_note(carried_out: bool) -> None:
    world = World(partition=0)

    def last(w: World) -> None:
        if w.born == ["zk-2", "zk-1", "zk-0"] and not w.on_patch:
            w.on_patch, w.carried_out = [NoResponse("cut", 0.0)], carried_out

    world.hooks.append(last)
    end, _ = await roll(world)
    assert end.status is (RolloutStatus.DONE if carried_out else RolloutStatus.FAILED)
    assert (HELD_ANNOTATION in world.annotations) is not carried_out


async def test_a_refused_change_changes_nothing() -> None:
    world = World(on_patch=[Rejection(403, "Forbidden", "not allowed to patch", 0.0)])
    end, _ = await roll(world)
    assert (end.status, end.forbidden, world.patches) == (RolloutStatus.FAILED, True, [])
    assert end.message.endswith("not allowed to patch. Nothing was changed")


@pytest.mark.parametrize(("strategy", "elections"), [("RollingUpdate", 2), ("OnDelete", 1)])
async def test_elections_are_counted_and_the_leader_last_saves_some(strategy: str, elections: int) -> None:
    end, _ = await roll(World(strategy))
    assert (end.elections, end.min_serving) == (elections, 2)
    assert end.stats_summary.endswith("2 voters serving at worst")


@pytest.mark.parametrize(
    ("mode", "lowest", "said"),
    [
        (ServerMode.UNKNOWN, 2, "2 voters serving at worst"),
        (ServerMode.LOOKING, 0, "no voters serving at worst"),
    ],
)
async def test_members_out_of_reach_are_not_reported_as_an_outage(monkeypatch, mode, lowest, said) -> None:
    world = World()
    members = type(world.ports().members)
    usual, spoiled = members.poll, []

    async def poll(self, ensemble, pod, *args, **kwargs):
        if world.born and len(spoiled) < 6:
            spoiled.append(pod)
            return MemberReport(pod.key, world.time, mode)
        return await usual(self, ensemble, pod)

    monkeypatch.setattr(members, "poll", poll)
    end, _ = await roll(world)
    assert (end.status, end.min_serving) == (RolloutStatus.DONE, lowest)
    assert end.stats_summary.endswith(said)


@pytest.mark.parametrize(("leader", "words"), [("zk-0", "for the last"), ("zk-1", "is not the last")])
async def test_the_order_says_what_the_strategy_lets_us(leader: str, words: str) -> None:
    world = World(leader=leader)
    reading = await read_snapshot(world.ensemble(), world.ports())
    names, why = plan_order(reading, tuple(reversed(reading.members)), on_delete=False)
    assert names == ("zk-2", "zk-1", "zk-0")
    assert words in why
    names, why = plan_order(reading, tuple(reversed(reading.members)), on_delete=True)
    assert names[-1] == leader


# -- the lease, and what is judged right before the controller acts ---------------------------------------


async def test_it_holds_the_lease_from_the_first_change_to_the_last() -> None:
    world = World()
    seen: list[str] = []
    world.hooks.append(lambda w: seen.append(w.lease.holder if w.lease is not None else ""))
    end, _ = await roll(world)
    assert end.status is RolloutStatus.DONE and world.lease is not None
    assert {holder.partition(" 2")[0] for holder in seen} == {"ann@laptop/1 (rollout"}
    assert world.lease.holder == ""
    assert world.versions > 2, "it is renewed meanwhile"


async def test_while_somebody_else_is_at_work_nothing_is_changed() -> None:
    held = Lease("default", "zktui-maintenance", "uid", "v0", "bob@desk/7 (drill 20260101-1)", 40)
    world = World(lease=held, renews=held.holder)
    end, _ = await roll(world)
    assert (end.status, end.forbidden, world.patches) == (RolloutStatus.BLOCKED, False, [])
    assert "bob@desk/7 is running a drill" in end.message and "Nothing was changed" in end.message


async def test_who_takes_the_lease_over_has_the_members() -> None:
    world = World()

    def taken(w: World) -> None:
        if w.partition == 2 and w.lease is not None and "ann" in w.lease.holder:
            w.put_lease(replace(w.lease, holder="bob@desk/7 (20260101-1)"))

    world.hooks.append(taken)
    end, _ = await roll(world)
    assert (end.status, world.partition, world.annotations) == (RolloutStatus.BLOCKED, 2, {HELD_ANNOTATION: "0"})
    assert "was lost: bob@desk/7 (20260101-1) holds the lease" in end.message
    assert world.lease is not None and world.lease.holder.startswith("bob")


async def test_a_dead_lease_is_waited_for_once() -> None:
    """The gate has watched it for its whole duration: taking it does not begin anew."""
    world = World()
    world.put_lease(Lease("default", "zktui-maintenance", holder="bob@desk/7 (drill 20260101-2)", duration=40))
    ports, begun = world.ports(), world.time
    assert not await find_obstacles(await read_snapshot(world.ensemble(), ports), ports)
    assert 40 <= world.time - begun < 50
    watched = world.time
    world.hooks.append(lambda w: let_go.append(w.time) if w.patches else None)
    let_go: list[float] = []
    end = await RollingUpdate(world.ensemble(), ports, lambda _: None, timeout=60.0).run(CHANGE)
    assert end.status is RolloutStatus.DONE
    assert let_go[0] - watched < 10


async def test_a_lease_that_was_watched_long_ago_and_has_changed_since_is_watched_anew() -> None:
    world = World()
    dead = Lease("default", "zktui-maintenance", holder="bob@desk/7 (drill 20260101-2)", duration=40)
    world.put_lease(dead)
    ports = world.ports()
    assert not await find_obstacles(await read_snapshot(world.ensemble(), ports), ports)
    world.put_lease(dead)
    begun = world.time
    assert not await find_obstacles(await read_snapshot(world.ensemble(), ports), ports)
    assert world.time - begun >= 40


def test_who_holds_or_releases_an_update_names_the_very_statefulset() -> None:
    """One that was made anew under its name is refused by the server, and not held for ever."""
    document = World().document()
    for patch in (build_hold_patch(document), build_release_patch(document)):
        assert isinstance(patch["metadata"], dict) and patch["metadata"]["uid"] == "sts-zk"


async def test_who_may_not_hold_the_lease_changes_nothing() -> None:
    world = World(on_lease=Rejection(403, "Forbidden", "eve can't create leases", 0.0))
    end, _ = await roll(world)
    assert (end.status, end.forbidden, world.patches) == (RolloutStatus.BLOCKED, True, [])
    assert "You may not create leases.coordination.k8s.io in default" in end.message


async def test_a_member_that_is_not_available_yet_keeps_the_next_one_from_being_let_go() -> None:
    """Else the controller would wait for it, and stop the next one by a judgement that is as old as that."""
    world = World(min_ready=30)
    let_go: dict[int | None, float] = {}
    world.hooks.append(lambda w: let_go.setdefault(w.partition, w.time))
    dying: dict[str, float] = {}

    def note(w: World) -> None:
        for name, server in w.servers.items():
            if server.dying_at is not None:
                dying.setdefault(name, server.dying_at)

    world.hooks.append(note)
    end, _ = await roll(world, dwell=4.0)
    assert (end.status, end.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"))
    assert dying["zk-1"] - let_go[1] <= 1.0 and dying["zk-0"] - let_go[0] <= 1.0


async def test_while_the_controller_does_not_act_the_others_are_judged_on() -> None:
    world = World(acts=False)
    let_go: list[float] = []

    def fails(w: World) -> None:
        if w.partition == 2:
            let_go.append(w.time)
        if len(let_go) == 5:
            w.servers["zk-0"].broken = True

    world.hooks.append(fails)
    end, told = await roll(world)
    assert (end.status, world.born) == (RolloutStatus.BLOCKED, [])
    assert world.partition == 3, "it is held again"
    assert any("zk-2 waits for the quorum gate: 1 of 3 serve without zk-2" in t.text for t in told)


async def test_whoever_was_started_anew_by_others_serves_for_the_dwell_as_well() -> None:
    """zk-2 is evicted by somebody while zk-1 is away: zk-0 does not go as soon as that is back."""
    world = World()
    back: list[float] = []

    def evicted(w: World) -> None:
        if w.born == ["zk-2", "zk-1"] and w.serves("zk-1") and w.servers["zk-2"].dying_at is None and not back:
            w.servers["zk-2"].dying_at = w.time
        if w.born == ["zk-2", "zk-1", "zk-2"] and w.serves("zk-2"):
            back.append(w.time)

    world.hooks.append(evicted)
    at: dict[int | None, float] = {}
    world.hooks.append(lambda w: at.setdefault(w.partition, w.time))
    end, _ = await roll(world, dwell=20.0)
    assert end.status is RolloutStatus.DONE
    assert at[0] - back[0] >= 20.0


async def test_each_try_of_an_eviction_is_judged_anew() -> None:
    refused = Rejection(429, "TooManyRequests", "Cannot evict pod", 0.0, retry_after=3.0)
    world = World("OnDelete", leader="zk-0", on_evict=[refused])
    world.hooks.append(lambda w: setattr(w.servers["zk-1"], "broken", True))
    end, _ = await roll(world)
    assert (end.status, world.evicted) == (RolloutStatus.BLOCKED, ["zk-1"]), "the broken member, and not zk-2 again"


# -- gates -------------------------------------------------------------------------------------------


async def codes(world: World, *, update_may_be_open: bool = False) -> list[str]:
    reading = await read_snapshot(world.ensemble(), world.ports())
    return [o.code for o in await find_obstacles(reading, world.ports(), allow_open_update=update_may_be_open)]


async def test_a_whole_ensemble_may_be_changed() -> None:
    assert await codes(World()) == []


async def test_a_member_that_does_not_serve_is_an_obstacle() -> None:
    world = World()
    world.servers["zk-1"].broken = True
    assert set(await codes(world)) == {"members"}


async def test_who_answers_late_once_is_asked_again_and_who_stays_away_is_an_obstacle() -> None:
    world = World()
    world.servers["zk-1"].broken = True
    world.hooks.append(lambda w: setattr(w.servers["zk-1"], "broken", False))
    assert (await read_stable_snapshot(world.ensemble(), world.ports())).quorum.serving == 3
    world.hooks.clear()
    world.servers["zk-1"].broken = True
    looks: list[float] = []
    world.hooks.append(lambda w: looks.append(w.time))
    assert (await read_stable_snapshot(world.ensemble(), world.ports())).quorum.serving == 2
    assert len(looks) == READ_ATTEMPTS - 1


async def test_no_quorum_is_an_obstacle() -> None:
    world = World()
    world.servers["zk-1"].broken = world.servers["zk-2"].broken = True
    assert "quorum" in await codes(world)


async def test_an_open_update_is_an_obstacle_but_for_what_ends_it() -> None:
    world = World(partition=3, newest=NEW)
    assert await codes(world) == ["update"]
    assert await codes(world, update_may_be_open=True) == []


async def test_a_maintenance_under_way_is_an_obstacle() -> None:
    held = Lease("default", "zktui-maintenance", "uid", holder="bob@desk/7 (20260101-1)", duration=40)
    assert await codes(World(lease=held, renews=held.holder)) == ["maintenance"]
    assert await codes(World(lease=held)) == [], "whoever held it is gone: nobody renews it"


async def test_a_member_that_was_replaced_while_it_was_held_again_is_not_awaited_once_more() -> None:
    """Its controller had acted on the partition that stood a moment before."""
    world = World(acts=False)
    seen: list[int | None] = []

    def race(w: World) -> None:
        if not seen or seen[-1] != w.partition:
            seen.append(w.partition)
        if seen == [2]:
            w.servers["zk-0"].broken = True
        elif seen == [2, 3] and not w.acts:
            w.servers["zk-0"].broken = False
            w.servers["zk-2"].dying_at = w.time
            w.acts = True

    world.hooks.append(race)
    end, told = await roll(world)
    assert any("zk-2 waits for the quorum gate" in t.text for t in told)
    assert (end.status, world.born) == (RolloutStatus.DONE, ["zk-2", "zk-1", "zk-0"])
