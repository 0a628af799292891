"""Tests for the Lease that every operation on members shares: describing its holder, and acquiring it."""

import asyncio
import random
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import NAMESPACE, SimWorld
from tests.unit.maintenance.sim.fakes import FakeKubeClient, VirtualClock, make_harness
from zktui.core.interfaces import NoResponse, Rejection, Reply
from zktui.core.kube.objects import Lease, Node
from zktui.safety.gates.repairs import build_out_of_service_action
from zktui.safety.lease.holder import OperationKind, describe_holder, format_holder
from zktui.safety.lease.lock import LeaseLock, wait_until_free
from zktui.safety.model.errors import LeaseDeniedError, LeaseHeldError, RunStartError
from zktui.safety.model.finding import POWERED_OFF_CONFIRMATION
from zktui.safety.model.object_names import LEASE_NAME, PRIMARY_NAMESPACE_ANNOTATION, RUN_ANNOTATION

ANN_HOLDER = format_holder("ann@laptop/1", OperationKind.ROLLOUT, "20260101-1")
BOB_HOLDER = format_holder("bob@desk/7", OperationKind.DRILL, "20260101-2")


@dataclass
class FakeLeaseClient(FakeKubeClient):
    """A client in which `renewing_holder` renews the Lease before each read, and writes can be made to fail."""

    renewing_holder: str = ""
    write_failures: list[tuple[bool, Rejection | NoResponse]] = field(
        default_factory=list[tuple[bool, "Rejection | NoResponse"]]
    )
    """The replies to the next writes, each with whether the write is applied."""
    on_read: Callable[[], Reply[Lease] | None] = lambda: None

    async def get_lease(self, namespace: str, name: str) -> Reply[Lease]:
        current = self.world.leases.get(namespace)
        if current is not None and current.holder == self.renewing_holder:
            self.world.put_lease(current, create=False)
        return self.on_read() or await super().get_lease(namespace, name)

    async def update_lease(self, lease: Lease) -> Reply[Lease]:
        if not self.write_failures:
            return await super().update_lease(lease)
        applied, reply = self.write_failures.pop(0)
        if applied:
            await super().update_lease(lease)
        return reply


class LeaseHarness:
    def __init__(self, holder: str = "", **fields: Any) -> None:
        self.world = SimWorld(random.Random(1))
        self.clock = VirtualClock(self.world)
        self.cluster = FakeLeaseClient(self.world, self.clock)
        self.messages: list[str] = []
        if holder:
            self.world.put_lease(Lease(NAMESPACE, LEASE_NAME, holder=holder, duration=40, **fields), create=True)

    @property
    def lease(self) -> Lease:
        return self.world.leases[NAMESPACE]

    def make_lock(self, holder: str = ANN_HOLDER) -> LeaseLock:
        return LeaseLock(self.cluster, self.clock, NAMESPACE, holder, self.messages.append)

    async def run_until_complete(self, awaitable: Any) -> Any:
        task = asyncio.ensure_future(awaitable)
        await self.clock.advance_until(task.done)
        return task.result()


@pytest.mark.parametrize(
    "holder", [ANN_HOLDER, BOB_HOLDER, "bob@desk/7 (20260101-1.2)", ""], ids=["rollout", "drill", "run", "free"]
)
def test_describe_holder_names_user_and_operation(holder: str, snapshot) -> None:
    assert describe_holder(Lease(NAMESPACE, LEASE_NAME, holder=holder)) == snapshot
    assert describe_holder(Lease(NAMESPACE, LEASE_NAME, holder=holder), holder) == "", (
        "the caller itself is not reported"
    )


async def test_renewed_lease_is_reported_as_held_within_seconds() -> None:
    harness = LeaseHarness(BOB_HOLDER, renewed_at=0.0)
    harness.cluster.renewing_holder = BOB_HOLDER
    with pytest.raises(LeaseHeldError, match="bob@desk/7"):
        await harness.run_until_complete(wait_until_free(harness.cluster, harness.clock, NAMESPACE))
    assert harness.clock.now() < 11
    with pytest.raises(LeaseHeldError, match="bob@desk/7"):
        await harness.run_until_complete(harness.make_lock().acquire())
    assert "bob@desk/7" in harness.messages[0] and "40s" in harness.messages[0]
    assert harness.lease.holder == BOB_HOLDER


@pytest.mark.parametrize("skew", [-900.0, 900.0])
async def test_unrenewed_lease_expires_after_duration_on_local_clock(skew: float) -> None:
    harness = LeaseHarness(BOB_HOLDER)
    harness.world.put_lease(replace(harness.lease, renewed_at=harness.world.timestamp + skew), create=False)
    await harness.run_until_complete(wait_until_free(harness.cluster, harness.clock, NAMESPACE))
    assert 40 <= harness.clock.now() < 44
    await harness.run_until_complete(harness.make_lock().acquire())
    assert (harness.lease.holder, harness.lease.transitions) == (ANN_HOLDER, 1)


async def test_lease_of_unfinished_run_cannot_be_acquired() -> None:
    annotations = {RUN_ANNOTATION: "20260101-9", PRIMARY_NAMESPACE_ANNOTATION: "other"}
    harness = LeaseHarness("ann@laptop/1 (20260101-9)", annotations=annotations)
    with pytest.raises(LeaseHeldError, match="20260101-9"):
        await harness.run_until_complete(harness.make_lock().acquire())
    assert harness.clock.now() < 1


async def test_lease_is_renewed_when_due_and_released() -> None:
    harness = LeaseHarness()
    lock = harness.make_lock()
    await harness.run_until_complete(lock.acquire())
    acquired = harness.lease
    assert await harness.run_until_complete(lock.renew())
    assert harness.lease == acquired
    await harness.run_until_complete(harness.clock.sleep(6))
    assert await harness.run_until_complete(lock.renew())
    assert harness.lease.resource_version != acquired.resource_version
    await harness.run_until_complete(lock.release())
    assert harness.lease.holder == ""


@pytest.mark.parametrize("applied", [True, False])
async def test_lost_write_reply_is_resolved_by_reading(applied: bool) -> None:
    harness = LeaseHarness("", annotations={})
    harness.world.put_lease(Lease(NAMESPACE, LEASE_NAME), create=True)
    harness.cluster.write_failures = [(applied, NoResponse("cut", 0.0))]
    lock = harness.make_lock()
    await harness.run_until_complete(lock.acquire())
    assert (harness.lease.holder, lock.lease) == (ANN_HOLDER, harness.lease)
    await harness.run_until_complete(harness.clock.sleep(6))
    harness.cluster.write_failures = [(applied, NoResponse("cut", 0.0))]
    assert await harness.run_until_complete(lock.renew())
    assert lock.lease == harness.lease


async def test_renew_reports_who_took_lease_over() -> None:
    harness = LeaseHarness()
    lock = harness.make_lock()
    await harness.run_until_complete(lock.acquire())
    harness.world.put_lease(replace(harness.lease, holder=BOB_HOLDER), create=False)
    await harness.run_until_complete(harness.clock.sleep(6))
    with pytest.raises(LeaseHeldError, match="bob@desk/7"):
        await harness.run_until_complete(lock.renew())
    await harness.run_until_complete(lock.release())
    assert harness.lease.holder == BOB_HOLDER, "another holder's Lease must not be released"


async def test_renew_returns_false_while_unreachable_and_raises_after_expiry() -> None:
    harness = LeaseHarness()
    lock = harness.make_lock()
    await harness.run_until_complete(lock.acquire())
    no_response = NoResponse("connection refused", 0.0)
    harness.cluster.on_read = lambda: no_response
    for _ in range(6):
        harness.cluster.write_failures = [(False, no_response)]
        await harness.run_until_complete(harness.clock.sleep(6))
        assert await harness.run_until_complete(lock.renew()) is False
    harness.cluster.write_failures = [(False, no_response)]
    await harness.run_until_complete(harness.clock.sleep(6))
    with pytest.raises(RunStartError, match="expired"):
        await harness.run_until_complete(lock.renew())


async def test_repair_holds_lease_and_releases_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_harness(tmp_path)
    harness.world.nodes["node-2"].ready = False
    holders: list[str] = []
    original_taint = harness.cluster.taint_node

    async def record_holder(*args: Any, **kwargs: Any) -> Reply[Node]:
        holders.append(harness.world.leases[NAMESPACE].holder)
        return await original_taint(*args, **kwargs)

    monkeypatch.setattr(harness.cluster, "taint_node", record_holder)
    await harness.run_until_complete(
        harness.service.remediate(build_out_of_service_action("node-2"), POWERED_OFF_CONFIRMATION)
    )
    assert holders[0].startswith("ann@laptop (repair ")
    assert harness.world.leases[NAMESPACE].holder == ""


async def test_repair_is_rejected_while_lease_is_held(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_harness(tmp_path)
    harness.world.nodes["node-2"].ready = False
    harness.world.put_lease(Lease(NAMESPACE, LEASE_NAME, holder=BOB_HOLDER, duration=40), create=True)
    original_get = harness.cluster.get_lease

    async def renew_and_get(namespace: str, name: str) -> Reply[Lease]:
        harness.world.put_lease(harness.world.leases[NAMESPACE], create=False)
        return await original_get(namespace, name)

    monkeypatch.setattr(harness.cluster, "get_lease", renew_and_get)
    with pytest.raises(LeaseHeldError, match="bob@desk/7"):
        await harness.run_until_complete(
            harness.service.remediate(build_out_of_service_action("node-2"), POWERED_OFF_CONFIRMATION)
        )
    assert harness.cluster.calls == []


async def test_missing_lease_permission_has_clear_message() -> None:
    harness = LeaseHarness()
    harness.world.put_lease(Lease(NAMESPACE, LEASE_NAME), create=True)
    harness.cluster.write_failures = [(False, Rejection(403, "Forbidden", "no update for eve", 0.0))]
    with pytest.raises(LeaseDeniedError, match=r"update leases.coordination.k8s.io in default.*no update for eve"):
        await harness.run_until_complete(harness.make_lock().acquire())
    rejection = Rejection(403, "Forbidden", "no get for eve", 0.0)
    harness.cluster.on_read = lambda: rejection
    with pytest.raises(LeaseDeniedError, match=r"get leases.coordination.k8s.io"):
        await harness.run_until_complete(wait_until_free(harness.cluster, harness.clock, NAMESPACE))
