"""A run whose lease was taken while its journal can't be written any more."""

from __future__ import annotations

from msgspec.structs import replace

from tests.unit.maintenance.schedules.operators import Operator
from tests.unit.maintenance.schedules.runner import Schedule
from zktui.core.interfaces import Rejection
from zktui.maintenance.model.run import NodeStep, RunStatus
from zktui.maintenance.state.effects import Input, ReplyInput
from zktui.maintenance.state.run_state import MachineState


def test_its_cordon_is_named_though_it_is_another_s_now() -> None:
    """The journal's failure is the last that is heard: it must not take the place of what was about to be said."""
    played = Schedule(3, nodes=1, ordered=False)

    def strike(op: Operator, before: MachineState, event: Input) -> None:
        node, leases = op.state.run.node, played.world.leases
        if isinstance(event, ReplyInput) and isinstance(event.reply, Rejection):
            op.disk_full = True
        elif node is not None and node.step is NodeStep.HOLD and leases["default"].holder != "bob":
            leases["default"] = replace(leases["default"], holder="bob", resource_version="taken")

    played.judge.on_step = strike
    run = played.play().state.run
    cordoned = played.judge.left_by("run-1")
    assert run.status is RunStatus.FAILED and "The disk is full" in run.message
    assert cordoned and all(name in run.message for name in cordoned), run.message
