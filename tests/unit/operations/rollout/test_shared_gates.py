"""A rollout passes the gates and the stops of a maintenance, and repairs a broken member first."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import statefulset
from tests.unit.operations.rollout.simulator import NEW, OLD, World
from tests.unit.operations.rollout.test_rolling_update import roll
from zktui.cli.handlers.rollout_common import format_result, get_exit_code
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.objects import Container, Node, PodSpec, Taint
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.maintenance.model.errors import RunStartError, UnacknowledgedFindingError
from zktui.maintenance.model.run import Finding, FindingLevel
from zktui.operations.rollout import findings
from zktui.operations.rollout.member_order import describe_quorum
from zktui.operations.rollout.partition import HELD_ANNOTATION
from zktui.operations.rollout.preconditions import ObstacleCode, Waivers
from zktui.operations.rollout.revisions import Revision, is_rollback
from zktui.operations.rollout.rolling_update import RolloutResult, RolloutStatus
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.snapshot import read_snapshot
from zktui.operations.rollout.template_change import UpdateAction, UpdatePlan, UpdateRequest

UNDO: dict[str, Any] = {"spec": {"template": {"revision": OLD}}}
DATA_LOSS = "data-loss:default/zk-0"
NO_VOLUME = PodSpec(containers=(Container("zookeeper", "zookeeper:3.9"),), durable_volumes=())


async def review(world: World, verb: UpdateAction = UpdateAction.RESTART) -> UpdatePlan:
    return await RolloutService(world.ports(), read_only=False).plan_update(world.ensemble(), UpdateRequest(verb))


async def restart(world: World, *codes: str) -> RolloutResult:
    """Run `rollout restart --yes --override zk`, with these codes acknowledged."""
    reviewed = await review(world)
    waivers = Waivers(acknowledged=frozenset(codes))
    workloads = RolloutService(world.ports(), read_only=False)
    return await workloads.execute_update(
        reviewed, reviewed.confirmation, lambda _: None, timeout=60.0, waivers=waivers
    )


def create_stuck_rollout(**fields: Any) -> World:
    """Return a held rollout in which zk-2 runs the new template, and zk-1 does not start with it."""
    world = World(partition=1, annotations={HELD_ANNOTATION: "0"}, newest=NEW, fails_on=("zk-1", NEW), **fields)
    world.servers["zk-2"].revision = world.servers["zk-1"].revision = NEW
    world.servers["zk-1"].broken = True
    return world


@pytest.mark.parametrize(("spare", "partitions"), [(None, [5]), (0, [5, 4, 5])])
async def test_five_voters_keep_one_to_spare_unless_told_otherwise(spare: int | None, partitions: list[int]) -> None:
    world = World(replicas=5)
    world.servers["zk-0"].broken = True
    end, _ = await roll(world, waivers=Waivers(spare=spare))
    assert world.partitions == partitions
    assert ("or --spare 0" in end.message) is (spare is None)
    assert ("does not replace zk-4 while zk-0 is not Ready" in end.message) is (spare == 0)


async def test_a_stopped_rollout_takes_back_a_release_that_the_controller_has_not_acted_on() -> None:
    world = World(acts=False)
    end, _ = await roll(world, should_stop=lambda: world.partition == 2 or len(world.partitions) > 2)
    assert (end.status, world.partitions) == (RolloutStatus.STOPPED, [3, 2, 3])


async def test_override_does_not_give_up_the_spare_voter() -> None:
    world = World(replicas=5)
    world.servers["zk-0"].broken = True
    end = await restart(world)
    assert (end.status, world.partitions) == (RolloutStatus.BLOCKED, [5])


async def test_a_leader_with_an_unsynced_follower_holds_the_rollout() -> None:
    world = World(synced_followers=1)
    end, _ = await roll(world)
    assert (end.status, world.born) == (RolloutStatus.BLOCKED, [])
    assert "counts 1 of 2 followers as synced" in end.message


async def test_a_foreign_disruption_holds_the_rollout_unless_it_was_overridden() -> None:
    nodes = (Node("node-1", "uid", taints=(Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),)),)
    end, _ = await roll(World(nodes=nodes))
    assert (end.status, end.replaced) == (RolloutStatus.BLOCKED, ())
    assert "alone gate: node-1 carries the taint" in end.message
    assert [obstacle.code for obstacle in (await review(World(nodes=nodes))).obstacles] == [ObstacleCode.DISRUPTED]
    assert (await restart(World(nodes=nodes))).status is RolloutStatus.DONE


async def test_a_member_that_fails_on_the_new_template_keeps_it_from_the_others() -> None:
    world = World(replicas=5, partition=4, annotations={HELD_ANNOTATION: "0"}, newest=NEW)
    world.servers["zk-4"].revision, world.servers["zk-4"].broken = NEW, True
    end, _ = await roll(world, None, waivers=Waivers(spare=0))
    assert (end.status, world.partitions) == (RolloutStatus.BLOCKED, [5])
    assert "settled gate: zk-4" in end.message


async def test_an_undo_repairs_the_broken_member_first_with_the_partition_held() -> None:
    world = create_stuck_rollout()
    held_at: list[int | None] = []
    world.hooks.append(lambda w: held_at.append(w.partition) if w.servers["zk-1"].dying_at else None)
    end, _ = await roll(world, UNDO, rollback=True)
    assert (end.status, end.replaced, world.born) == (RolloutStatus.DONE, ("zk-1", "zk-2"), ["zk-1", "zk-2"])
    assert (world.evicted, set(held_at), end.min_serving) == (["zk-1"], {3}, 2)
    assert (world.partition, world.annotations) == (0, {})


async def test_a_corrected_template_reaches_a_repaired_member_in_its_turn() -> None:
    world = create_stuck_rollout()
    end, _ = await roll(world, {"spec": {"template": {"revision": "zk-fixed"}}})
    assert (end.status, end.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"))
    assert world.born == ["zk-1", "zk-2", "zk-1", "zk-0"]


async def test_under_ordered_ready_an_undo_evicts_a_broken_highest_member() -> None:
    world = World(partition=2, annotations={HELD_ANNOTATION: "0"}, newest=NEW, management="OrderedReady")
    world.servers["zk-2"].revision, world.servers["zk-2"].broken, world.leader = NEW, True, "zk-0"
    end, _ = await roll(world, UNDO, rollback=True)
    assert (end.status, world.evicted, world.born) == (RolloutStatus.DONE, ["zk-2"], ["zk-2"])


async def test_without_the_right_to_evict_a_repair_waits_for_a_manual_deletion() -> None:
    world = create_stuck_rollout(on_evict=[Rejection(403, "Forbidden", "no evictions", 0.0)])
    world.hooks.append(lambda w: setattr(w.servers["zk-1"], "dying_at", w.time) if w.time == 1010 else None)
    end, lines = await roll(world, UNDO, rollback=True)
    assert (end.status, world.evicted, world.born) == (RolloutStatus.DONE, [], ["zk-1", "zk-2"])
    assert sum("delete pod zk-1" in line.text for line in lines) == 1


async def test_a_failed_undo_repairs_once_and_does_not_recommend_undo() -> None:
    world = create_stuck_rollout(comes_back=False)
    end, _ = await roll(world, UNDO, rollback=True)
    assert (end.status, world.born, end.outdated) == (RolloutStatus.BLOCKED, ["zk-1"], ("zk-2",))
    assert "rollout resume" in format_result(end, "zk")
    assert "undo" not in format_result(end, "zk")
    assert (await review(world, UpdateAction.RESUME)).rollback, "nor does the resume that follows it"
    assert "undo" not in " ".join(obstacle.text for obstacle in (await review(world)).obstacles)


def test_an_update_to_a_reused_revision_is_a_rollback() -> None:
    older, newer = (Revision(1, "", f"2026-01-0{day}T00:00:00Z", {}, {}) for day in (1, 2))
    sts = statefulset(current_revision="a", update_revision="b")
    assert (is_rollback(sts, (older, newer)), is_rollback(sts, (newer, older))) == (False, True)


@pytest.mark.parametrize("strategy", ["RollingUpdate", "OnDelete"])
async def test_a_standalone_member_is_restarted_only_with_its_data_loss_code(strategy: str) -> None:
    world = World(strategy)
    world.servers["zk-0"].standalone = True
    with pytest.raises(UnacknowledgedFindingError, match="zk-0 runs in standalone mode"):
        await restart(world, "data-loss:default/zk-1")
    assert world.patches == []
    end = await restart(world, DATA_LOSS)
    assert (end.status, world.born[0], end.min_serving) == (RolloutStatus.DONE, "zk-0", 2)


async def test_a_data_loss_that_the_review_did_not_see_stops_the_rollout() -> None:
    world = World("OnDelete")
    world.servers["zk-0"].standalone = True
    end, _ = await roll(world)
    assert (end.status, world.evicted) == (RolloutStatus.BLOCKED, [])
    assert f"--acknowledge {DATA_LOSS}" in end.message


async def test_override_accepts_the_outage_of_a_single_server_but_not_the_loss_of_its_data() -> None:
    assert (await restart(World(replicas=1))).replaced == ("zk-0",)
    world = World(replicas=1, spec=NO_VOLUME)
    with pytest.raises(UnacknowledgedFindingError, match="zk-0 would lose its data"):
        await restart(world)
    assert (await restart(world, DATA_LOSS)).replaced == ("zk-0",)


@pytest.mark.parametrize(("codes", "code"), [((), 1), ((DATA_LOSS,), 0)])
async def test_a_single_server_that_returns_with_a_lower_zxid_is_a_data_loss(codes: tuple[str, ...], code: int) -> None:
    world = World(replicas=1)
    world.hooks.append(lambda w: setattr(w, "counter", 0) if w.born else None)
    end = await restart(world, *codes)
    assert (get_exit_code(end), "lost data" in end.message) == (code, not codes)


async def test_an_expired_certificate_needs_its_own_code(monkeypatch: pytest.MonkeyPatch) -> None:
    async def report_expiry(*_: object) -> tuple[Finding, ...]:
        return (
            Finding(
                FindingLevel.STOP,
                "the certificate expired",
                "renew it",
                "expired-certificate",
                needs_acknowledgment=True,
            ),
        )

    monkeypatch.setattr(findings, "check_certificates", report_expiry)
    world = World()
    executor: Any = object()
    workloads = RolloutService(replace(world.ports(), executor=executor), read_only=False)
    reviewed = await workloads.plan_update(world.ensemble(), UpdateRequest(UpdateAction.RESTART))
    with pytest.raises(UnacknowledgedFindingError, match="expired"):
        await workloads.execute_update(reviewed, reviewed.confirmation, lambda _: None)
    assert world.patches == []
    waivers = Waivers(acknowledged=frozenset({"expired-certificate"}))
    assert (
        await workloads.execute_update(reviewed, reviewed.confirmation, lambda _: None, waivers=waivers)
    ).status is RolloutStatus.DONE


async def test_override_does_not_pass_a_review_that_could_not_list_the_pods(monkeypatch: pytest.MonkeyPatch) -> None:
    async def time_out(*_: object, **__: object) -> NoResponse:
        return NoResponse("timed out", 0.0)

    world = World()
    monkeypatch.setattr(type(world.ports().cluster), "list_pods", time_out)
    with pytest.raises(RunStartError, match="pods can't be read"):
        await restart(world)
    assert world.patches == []


async def test_an_unknown_quorum_is_not_described_as_a_count() -> None:
    world = World()
    reading = await read_snapshot(world.ensemble(), world.ports())
    unknown = replace(reading, quorum=QuorumStatus(QuorumHealth.UNKNOWN, 3, 0, reason="nothing new from zk-0"))
    assert describe_quorum(unknown) == "quorum not known: nothing new from zk-0"
