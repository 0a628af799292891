"""`--grace-period 0` deletes a Pod whose server may still run: never a member's."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plans import DRAIN, planned, world
from tests.unit.maintenance.resume.test_from_leases import another_desk, done, killed, only, table_of
from tests.unit.maintenance.sim.cluster import NAMESPACE
from zktui.maintenance.model.run import STATE_ANNOTATION, Options


def with_grace(seconds: int | None) -> Options:
    return replace(DRAIN, grace_period=seconds)


def test_a_node_with_a_member_is_refused_without_any_grace() -> None:
    found = planned(world(), ("node-1",), with_grace(0))
    (stop,) = found.stops
    assert stop.code == "no-grace" and not found.can_start
    assert "a second server with the same myid could start" in stop.text


@pytest.mark.parametrize("seconds", [None, 1, 30])
def test_any_other_grace_is_the_persons_choice(seconds: int | None) -> None:
    assert planned(world(), ("node-1",), with_grace(seconds)).can_start


def test_for_other_pods_it_means_what_it_means_to_kubectl() -> None:
    found = planned(world(), ("node-4",), with_grace(0))
    assert found.can_start and [o.pod.name for o in found.nodes[0].others if o.action == "evict"] == ["web-4"]


async def test_a_run_that_was_begun_with_it_goes_on_and_gives_members_their_own(tmp_path: Path) -> None:
    """An earlier version began such runs: what it left in a Lease can be resumed."""
    table = table_of(tmp_path)
    await killed(table)
    lease = table.world.leases[NAMESPACE]
    state = json.loads(lease.annotations[STATE_ANNOTATION])
    state["options"]["grace_period"] = 0
    kept = replace(lease, annotations={**lease.annotations, STATE_ANNOTATION: json.dumps(state)})
    table.world.leases[NAMESPACE] = kept
    desk = another_desk(table, tmp_path)
    engine = await table.finish(desk.resume(await only(table, desk)))
    await done(table, desk)
    graces = {event.pod: event.data["grace"] for event in engine.journal.events if event.kind == "evict"}
    assert graces["zk-1"] is None and graces["zk-2"] is None
    others = [grace for pod, grace in graces.items() if pod.startswith("web")]
    assert others and all(grace == 0 for grace in others)
