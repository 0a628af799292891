"""Tests of a run that loses its Lease while its journal cannot be written."""

from __future__ import annotations

from msgspec.structs import replace

from tests.unit.maintenance.schedules.runner import Schedule
from tests.unit.maintenance.schedules.sim_engine import SimEngine
from zktui.core.interfaces import Rejection
from zktui.maintenance.model.run import NodeStep, RunStatus
from zktui.maintenance.state.effects import Input, ReplyInput
from zktui.maintenance.state.run_state import MachineState


def test_journal_failure_after_lease_loss_still_reports_cordoned_nodes() -> None:
    """The journal failure is the last input, and must not replace the message that was about to be reported."""
    schedule = Schedule(3, node_count=1, ordered=False)

    def inject_faults(engine: SimEngine, before: MachineState, event: Input) -> None:
        node, leases = engine.state.run.node, schedule.world.leases
        if isinstance(event, ReplyInput) and isinstance(event.reply, Rejection):
            engine.disk_full = True
        elif node is not None and node.step is NodeStep.HOLD and leases["default"].holder != "bob":
            leases["default"] = replace(leases["default"], holder="bob", resource_version="taken")

    schedule.checker.on_step = inject_faults
    run = schedule.run().state.run
    cordoned = schedule.checker.get_cordoned_nodes("run-1")
    assert run.status is RunStatus.FAILED and "The disk is full" in run.message
    assert cordoned and all(name in run.message for name in cordoned), run.message
