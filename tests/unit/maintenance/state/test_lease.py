"""One lease for whatever moves members: whose it is, in words, and when it may be taken."""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import NAMESPACE, World
from tests.unit.maintenance.sim.fakes import FakeCluster, VirtualClock, bench
from zktui.core.interfaces import NoResponse, Rejection, Reply
from zktui.core.kube.objects import Lease, Node
from zktui.maintenance.gates.remediations import build_out_of_service_action
from zktui.maintenance.model.errors import LeaseDeniedError, LeaseHeldError, RunStartError
from zktui.maintenance.model.run import (
    LEASE_NAME,
    POWERED_OFF_CONFIRMATION,
    PRIMARY_NAMESPACE_ANNOTATION,
    RUN_ANNOTATION,
)
from zktui.maintenance.state.lease import OperationKind, describe_holder, format_holder
from zktui.maintenance.state.lease_lock import LeaseLock, lease_conflict_reason

ANN = format_holder("ann@laptop/1", OperationKind.ROLLOUT, "20260101-1")
BOB = format_holder("bob@desk/7", OperationKind.DRILL, "20260101-2")


@dataclass
class Leases(FakeCluster):
    """`renews` is who writes the lease anew before each look; `on_write` may answer in the server's place."""

    renews: str = ""
    on_write: list[tuple[bool, Rejection | NoResponse]] = field(
        default_factory=list[tuple[bool, "Rejection | NoResponse"]]
    )
    """Each with whether it was carried out."""
    on_read: Callable[[], Reply[Lease] | None] = lambda: None

    async def get_lease(self, namespace: str, name: str) -> Reply[Lease]:
        held = self.world.leases.get(namespace)
        if held is not None and held.holder == self.renews:
            self.world.put_lease(held, create=False)
        return self.on_read() or await super().get_lease(namespace, name)

    async def update_lease(self, lease: Lease) -> Reply[Lease]:
        if not self.on_write:
            return await super().update_lease(lease)
        done, reply = self.on_write.pop(0)
        if done:
            await super().update_lease(lease)
        return reply


class Table:
    def __init__(self, holder: str = "", **fields: Any) -> None:
        self.world = World(random.Random(1))
        self.clock = VirtualClock(self.world)
        self.cluster = Leases(self.world, self.clock)
        self.told: list[str] = []
        if holder:
            self.world.put_lease(Lease(NAMESPACE, LEASE_NAME, holder=holder, duration=40, **fields), create=True)

    @property
    def lease(self) -> Lease:
        return self.world.leases[NAMESPACE]

    def holder(self, name: str = ANN) -> LeaseLock:
        return LeaseLock(self.cluster, self.clock, NAMESPACE, name, self.told.append)

    async def finish(self, work: Any) -> Any:
        import asyncio

        task = asyncio.ensure_future(work)
        await self.clock.until(task.done)
        return task.result()


@pytest.mark.parametrize(
    ("holder", "words"),
    [
        (ANN, "ann@laptop/1 is rolling out an update and holds the lease default/zktui-maintenance"),
        (BOB, "bob@desk/7 is running a drill and holds the lease default/zktui-maintenance"),
        ("bob@desk/7 (20260101-1.2)", "bob@desk/7 (20260101-1.2) holds the lease default/zktui-maintenance"),
        ("", ""),
    ],
)
def test_who_is_at_work_in_words(holder: str, words: str) -> None:
    assert describe_holder(Lease(NAMESPACE, LEASE_NAME, holder=holder)) == words
    assert describe_holder(Lease(NAMESPACE, LEASE_NAME, holder=holder), holder) == "", "that is us"


async def test_who_renews_it_is_at_work_and_named_within_seconds() -> None:
    table = Table(BOB, renewed_at=0.0)
    table.cluster.renews = BOB
    assert "bob@desk/7 is running a drill" in await table.finish(
        lease_conflict_reason(table.cluster, table.clock, NAMESPACE, table.told.append)
    )
    assert table.clock.now() < 11
    assert "looking whether they are still at it" in table.told[0]
    with pytest.raises(LeaseHeldError, match="bob@desk/7 is running a drill"):
        await table.finish(table.holder().acquire())
    assert table.lease.holder == BOB


@pytest.mark.parametrize("skew", [-900.0, 900.0])
async def test_who_does_not_renew_it_is_gone_after_its_whole_duration_by_our_own_clock(skew: float) -> None:
    table = Table(BOB)
    table.world.put_lease(replace(table.lease, renewed_at=table.world.wall + skew), create=False)
    assert await table.finish(lease_conflict_reason(table.cluster, table.clock, NAMESPACE)) == ""
    assert 40 <= table.clock.now() < 44
    await table.finish(table.holder().acquire())
    assert (table.lease.holder, table.lease.transitions) == (ANN, 1)


async def test_an_unfinished_run_is_taken_by_nobody() -> None:
    elsewhere = {RUN_ANNOTATION: "20260101-9", PRIMARY_NAMESPACE_ANNOTATION: "other"}
    table = Table("ann@laptop/1 (20260101-9)", annotations=elsewhere)
    with pytest.raises(LeaseHeldError, match="unfinished run 20260101-9"):
        await table.finish(table.holder().acquire())
    assert table.clock.now() < 1


async def test_it_is_renewed_when_it_is_time_and_given_up_in_the_end() -> None:
    table = Table()
    holder = table.holder()
    await table.finish(holder.acquire())
    first = table.lease
    assert await table.finish(holder.renew())
    assert table.lease == first
    await table.finish(table.clock.sleep(6))
    assert await table.finish(holder.renew())
    assert table.lease.resource_version != first.resource_version
    await table.finish(holder.release())
    assert table.lease.holder == ""


@pytest.mark.parametrize("done", [True, False])
async def test_an_answer_that_was_lost_is_settled_by_reading(done: bool) -> None:
    table = Table("", annotations={})
    table.world.put_lease(Lease(NAMESPACE, LEASE_NAME), create=True)
    table.cluster.on_write = [(done, NoResponse("cut", 0.0))]
    holder = table.holder()
    await table.finish(holder.acquire())
    assert (table.lease.holder, holder.lease) == (ANN, table.lease)
    await table.finish(table.clock.sleep(6))
    table.cluster.on_write = [(done, NoResponse("cut", 0.0))]
    assert await table.finish(holder.renew())
    assert holder.lease == table.lease


async def test_whose_lease_was_taken_over_is_told_by_whom() -> None:
    table = Table()
    holder = table.holder()
    await table.finish(holder.acquire())
    table.world.put_lease(replace(table.lease, holder=BOB), create=False)
    await table.finish(table.clock.sleep(6))
    with pytest.raises(LeaseHeldError, match="was lost: bob@desk/7 is running a drill"):
        await table.finish(holder.renew())
    await table.finish(holder.release())
    assert table.lease.holder == BOB, "what is theirs is not given up"


async def test_while_it_can_not_be_renewed_nothing_may_be_changed_and_in_the_end_it_is_lost() -> None:
    table = Table()
    holder = table.holder()
    await table.finish(holder.acquire())
    down = NoResponse("connection refused", 0.0)
    table.cluster.on_read = lambda: down
    for _ in range(6):
        table.cluster.on_write = [(False, down)]
        await table.finish(table.clock.sleep(6))
        assert await table.finish(holder.renew()) is False
    table.cluster.on_write = [(False, down)]
    await table.finish(table.clock.sleep(6))
    with pytest.raises(RunStartError, match="has expired"):
        await table.finish(holder.renew())


async def test_a_repair_that_lets_members_go_holds_the_lease_and_gives_it_up(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    table = bench(tmp_path)
    table.world.nodes["node-2"].ready = False
    held: list[str] = []
    taint = table.cluster.taint_node

    async def watched(*given: Any, **how: Any) -> Reply[Node]:
        held.append(table.world.leases[NAMESPACE].holder)
        return await taint(*given, **how)

    monkeypatch.setattr(table.cluster, "taint_node", watched)
    await table.finish(table.desk.remediate(build_out_of_service_action("node-2"), POWERED_OFF_CONFIRMATION))
    assert held[0].startswith("ann@laptop (repair ")
    assert table.world.leases[NAMESPACE].holder == ""


async def test_a_repair_is_not_begun_beside_somebody_who_moves_members(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    table = bench(tmp_path)
    table.world.nodes["node-2"].ready = False
    table.world.put_lease(Lease(NAMESPACE, LEASE_NAME, holder=BOB, duration=40), create=True)
    read = table.cluster.get_lease

    async def renewed(namespace: str, name: str) -> Reply[Lease]:
        table.world.put_lease(table.world.leases[NAMESPACE], create=False)
        return await read(namespace, name)

    monkeypatch.setattr(table.cluster, "get_lease", renewed)
    with pytest.raises(LeaseHeldError, match="bob@desk/7 is running a drill"):
        await table.finish(table.desk.remediate(build_out_of_service_action("node-2"), POWERED_OFF_CONFIRMATION))
    assert table.cluster.calls == []


async def test_a_user_without_the_right_gets_a_plain_sentence() -> None:
    table = Table()
    table.world.put_lease(Lease(NAMESPACE, LEASE_NAME), create=True)
    table.cluster.on_write = [(False, Rejection(403, "Forbidden", "no update for eve", 0.0))]
    with pytest.raises(
        LeaseDeniedError, match=r"You may not update leases.coordination.k8s.io in default.*no update for eve"
    ):
        await table.finish(table.holder().acquire())
    refused = Rejection(403, "Forbidden", "no get for eve", 0.0)
    table.cluster.on_read = lambda: refused
    assert "You may not get leases" in await table.finish(lease_conflict_reason(table.cluster, table.clock, NAMESPACE))
