"""Starts a run on the simulated cluster, kills it, and lets another service finish it."""

import asyncio
from pathlib import Path

from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.run import NodeStep, UnfinishedRun
from zktui.maintenance.service import MaintenanceService
from zktui.maintenance.state.effects import ReadSnapshot
from zktui.safety.lease.run_header import RunStatus

QUICK_OPTIONS = Options(ignore_daemonsets=True, dwell=2.0, hold=Hold(HoldKind.SECONDS, 1.0))
MANUAL_HOLD_OPTIONS = replace(QUICK_OPTIONS, hold=Hold(HoldKind.ASK))


def make_service(
    harness: Harness, folder: Path, holder: str = "ann@laptop/2", *, read_only: bool = False
) -> MaintenanceService:
    """Return the service of a restarted zktui: on this machine with the same `folder`, or on another with a new one."""
    return MaintenanceService(
        harness.cluster,
        harness.members,
        harness.clock,
        harness.build_view,
        state_folder=folder,
        holder=holder,
        read_only=read_only,
    )


def make_resume_harness(folder: Path) -> Harness:
    harness = make_harness(folder)
    harness.service = make_service(harness, folder, "ann@laptop/1")
    return harness


async def start_run(
    harness: Harness, options: Options = QUICK_OPTIONS, nodes: tuple[str, ...] = ("node-2", "node-3")
) -> Engine:
    plan = await harness.run_until_complete(harness.service.review(nodes, options))
    return harness.service.start(plan, "new kernel")


async def start_and_kill_run(
    harness: Harness, step: NodeStep = NodeStep.DRAIN, options: Options = QUICK_OPTIONS, pod: str = ""
) -> Engine:
    """Start a run and kill its process at `step`, or, if `pod` is given, once that pod's eviction has been sent."""
    engine = await start_run(harness, options)

    def is_at_kill_point() -> bool:
        node = engine.run.node
        if pod:
            return any(e.kind == "evict" and e.pod == pod for e in engine.journal.events)
        in_flight = engine._state.pending_effect  # pyright: ignore[reportPrivateUsage]  # late replies are tested elsewhere
        return node is not None and node.step is step and isinstance(in_flight, ReadSnapshot | None)

    await harness.clock.advance_until(is_at_kill_point)
    await kill_run(harness, engine)
    return engine


async def kill_run(harness: Harness, engine: Engine) -> None:
    """Simulate SIGKILL, which leaves no final journal entry, an unreleased Lease and an unlocked journal file."""
    engine._ended.set()  # pyright: ignore[reportPrivateUsage]  # the only way to stop it without cleanup
    assert harness.service.task is not None
    await harness.run_until_complete(harness.service.task)
    await asyncio.sleep(0)


async def get_unfinished_run(harness: Harness, service: MaintenanceService) -> UnfinishedRun:
    (unfinished,) = await harness.run_until_complete(service.list_unfinished())
    return unfinished


async def assert_run_completes(harness: Harness, service: MaintenanceService) -> None:
    """Wait for the service's run, and assert that it leaves nothing behind and evicted no pod twice."""
    assert service.task is not None
    run = await harness.run_until_complete(service.task)
    assert run.status is RunStatus.DONE, run.message
    assert not [n for n in harness.world.nodes.values() if n.unschedulable]
    assert harness.world.leases[NAMESPACE].holder == ""
    assert await harness.run_until_complete(service.list_unfinished()) == ()
    evicted_uids = [key.uid for key in harness.world.evicted]
    assert len(evicted_uids) == len(set(evicted_uids)), "a pod was evicted twice"
