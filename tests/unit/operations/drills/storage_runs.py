"""Runs or interrupts a storage drill on the simulated ensemble."""

import asyncio
import shutil
from typing import Any

from tests.unit.operations.drills.fakes import DrillHarness
from zktui.core.interfaces import Rejection
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.safety.model.options import StopOptions


async def review_drill(harness: DrillHarness, *acknowledged: str, orphan: bool = True) -> Any:
    options = StopOptions().acknowledge(acknowledged)
    return await harness.wait_for(harness.drills.review_storage(harness.world.get_ensemble(), options, orphan=orphan))


async def run_drill(harness: DrillHarness, *acknowledged: str, orphan: bool = True) -> Any:
    review = await review_drill(harness, *acknowledged, orphan=orphan)
    return await harness.wait_for(harness.drills.run_storage_drill(review, "zk", harness.events.append))


async def interrupt_drill(harness: DrillHarness, stage: str) -> DrillRecovery:
    """Leave the drill's files as they are at this stage, with no process running it, and return the drill."""
    backup_dir = harness.state_dir / "copy"

    def back_up_files() -> None:
        shutil.copytree(harness.state_dir / "drills", backup_dir / "drills")

    if stage == "before":
        harness.objects.on_delete = lambda: back_up_files() or Rejection(500, "", "died", 0.0)
    else:

        def crash_during_create() -> Any:
            back_up_files()
            if stage == "created":
                harness.cluster.statefulset_uid = "sts-again"
            return Rejection(500, "", "died", 0.0)

        harness.objects.on_create = crash_during_create
    review = await review_drill(harness)
    task = asyncio.ensure_future(harness.drills.run_storage_drill(review, "zk", harness.events.append))
    await harness.clock.advance_until(backup_dir.exists)
    znodes = dict(harness.write_checker.znodes)
    task.add_done_callback(lambda t: t.cancelled() or t.exception())
    await harness.clock.advance_until(task.done)
    harness.write_checker.znodes.update(znodes)
    if stage == "deleted":
        harness.cluster.statefulset_uid = ""
    harness.objects.on_create = harness.objects.on_delete = lambda: None
    shutil.rmtree(harness.state_dir / "drills")
    shutil.copytree(backup_dir / "drills", harness.state_dir / "drills")
    harness.events.clear()
    (unfinished,) = harness.drills.list_unfinished()
    assert not unfinished.is_running
    return unfinished
