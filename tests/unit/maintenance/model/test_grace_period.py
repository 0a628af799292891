"""Tests that `--grace-period 0`, which deletes a pod whose server may still be running, never applies to a member."""

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, make_drain_plan, make_world
from tests.unit.maintenance.resume.interrupted_runs import (
    assert_run_completes,
    get_unfinished_run,
    make_resume_harness,
    make_service,
    start_and_kill_run,
)
from tests.unit.maintenance.sim.cluster import NAMESPACE
from zktui.maintenance.model.options import Options
from zktui.safety.model.object_names import STATE_ANNOTATION


def make_grace_options(seconds: int | None) -> Options:
    return replace(PLAN_OPTIONS, grace_period=seconds)


def test_zero_grace_period_blocks_plan_for_member_node() -> None:
    plan = make_drain_plan(make_world(), ("node-1",), make_grace_options(0))
    (stop,) = plan.stops
    assert stop.code == "zero-grace-period" and not plan.can_start
    assert "myid" in stop.text


@pytest.mark.parametrize("seconds", [None, 1, 30])
def test_nonzero_or_default_grace_period_is_allowed(seconds: int | None) -> None:
    assert make_drain_plan(make_world(), ("node-1",), make_grace_options(seconds)).can_start


def test_zero_grace_period_is_allowed_for_other_pods() -> None:
    plan = make_drain_plan(make_world(), ("node-4",), make_grace_options(0))
    assert plan.can_start and [o.pod.name for o in plan.nodes[0].others if o.action == "evict"] == ["web-4"]


async def test_resumed_run_with_zero_grace_period_uses_default_for_members(tmp_path: Path) -> None:
    """An earlier version could start such runs, and their Lease records can still be resumed."""
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    lease = harness.world.leases[NAMESPACE]
    state = json.loads(lease.annotations[STATE_ANNOTATION])
    state["options"]["grace_period"] = 0
    edited_lease = replace(lease, annotations={**lease.annotations, STATE_ANNOTATION: json.dumps(state)})
    harness.world.leases[NAMESPACE] = edited_lease
    service = make_service(harness, tmp_path)
    engine = await harness.run_until_complete(service.resume(await get_unfinished_run(harness, service)))
    await assert_run_completes(harness, service)
    graces = {event.pod: event.data["grace"] for event in engine.journal.events if event.kind == "evict"}
    assert graces["zk-1"] is None and graces["zk-2"] is None
    others = [grace for pod, grace in graces.items() if pod.startswith("web")]
    assert others and all(grace == 0 for grace in others)
