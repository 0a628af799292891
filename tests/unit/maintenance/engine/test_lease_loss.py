"""Tests of a run that loses its Lease, or cannot renew it."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.schedules.runner import Schedule
from tests.unit.maintenance.schedules.sim_engine import SimEngine
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.interfaces import NoResponse, Rejection
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.state.effects import Input, ReplyInput
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.lease.run_header import RunStatus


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


FORBIDDEN = Rejection(403, "Forbidden", "cannot update resource", 0.0)
REFUSED = NoResponse("connection refused", 0.0, sent=False)


async def fail_renewals(tmp_path, *phases):
    """Start a drain, and answer its Lease writes with each (reply, seconds) in turn. Return after the first."""
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-2",))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.DRAIN))
    failures = []

    def reply():
        elapsed = harness.clock.now() - failures[0][0] if failures else 0.0
        for failure, seconds in phases:
            if (elapsed := elapsed - seconds) < 0:
                failures.append((harness.clock.now(), len(harness.cluster.calls)))
                return failure
        return None

    harness.cluster.on_lease_write = reply
    await harness.clock.advance_until(lambda: bool(failures))
    return harness, failures


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    "phases",
    [[(FORBIDDEN, 35)], [(REFUSED, 200), (FORBIDDEN, 5)], [(FORBIDDEN, 3), (REFUSED, 60), (FORBIDDEN, 5)]],
    ids=["403", "restart", "two restarts"],
)
async def test_run_outlasts_the_403_of_a_starting_api_server_and_changes_nothing_meanwhile(tmp_path, phases):
    harness, failures = await fail_renewals(tmp_path, *phases)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert len(failures) > 10 and len({change_count for _, change_count in failures}) == 1


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("can_read", [True, False])
async def test_403_for_40_seconds_fails_the_run(tmp_path, can_read):
    harness, failures = await fail_renewals(tmp_path, (FORBIDDEN, 1000))

    async def deny(namespace, name):
        return FORBIDDEN

    if not can_read:
        harness.cluster.get_lease = deny
    run = await wait_for_run_end(harness)
    assert (run.reason_code, run.outcome.is_resumable) == ("forbidden", True)
    assert 40 <= harness.clock.now() - failures[0][0] < 43


async def test_403_for_a_lease_that_the_run_never_held_fails_it_at_once(tmp_path):
    harness = make_harness(tmp_path)
    harness.cluster.on_lease_write = lambda: FORBIDDEN
    await start_run(harness, ("node-2",))
    run = await wait_for_run_end(harness, timeout=3)
    assert (run.reason_code, run.outcome.is_resumable) == ("forbidden", False)


@pytest.mark.slow
@pytest.mark.parametrize(("seconds", "code"), [(75, ""), (1000, "node-not-ready")])
async def test_run_waits_for_a_next_node_that_is_briefly_not_ready(tmp_path, seconds, code):
    """The node controller marks healthy nodes NotReady after a restart of the API server."""
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-4", "node-2"))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    node = harness.world.nodes["node-2"]
    node.ready = False
    harness.clock.call_later(seconds, lambda: setattr(node, "ready", True))
    run = await wait_for_run_end(harness, timeout=200)
    assert (run.reason_code, "cordon node-2" in harness.cluster.calls) == (code, not code)
