"""Tests that an uncordon needs no quorum. It requires only the run's own cordon, the same node and the Lease."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.held_runs import HOLD_SECONDS, OPTIONS, break_quorum, start_held_run
from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.maintenance.sim.fakes import FakeQuorumBoundMemberClient, Harness, make_harness
from tests.unit.maintenance.sim.journals import find_events
from zktui.core.interfaces import NoResponse, Reply
from zktui.core.kube.objects import Lease
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.safety.gates.repairs import build_out_of_service_action
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import POWERED_OFF_CONFIRMATION
from zktui.safety.model.object_names import RUN_ANNOTATION, STATE_ANNOTATION
from zktui.safety.snapshot.member_queries import POLL_TIMEOUT

UNCORDON_TIMEOUT = 5.7
"""The seconds for two rounds of polls of unresponsive members, one more for the node's heartbeat, and the Lease."""


async def test_held_node_is_uncordoned_after_hold_without_quorum(tmp_path: Path) -> None:
    """Waiting for the configuration would deadlock: reading it needs the quorum, which needs this node's member."""
    harness, engine = await start_held_run(tmp_path)
    held_at = harness.clock.now()
    break_quorum(harness)
    await harness.clock.advance_until(lambda: not harness.world.nodes["node-2"].unschedulable, timeout=60)
    assert HOLD_SECONDS <= harness.clock.now() - held_at < HOLD_SECONDS + UNCORDON_TIMEOUT
    await harness.clock.advance_until(harness.world.has_quorum, timeout=30)
    assert harness.service.task is not None
    assert (await harness.run_until_complete(harness.service.task)).status is RunStatus.DONE, engine.run.message


async def wait_for_uncordon(harness: Harness, node: str = "node-2", timeout: float = UNCORDON_TIMEOUT) -> None:
    await harness.clock.advance_until(lambda: not harness.world.nodes[node].unschedulable, timeout=timeout)


async def test_user_can_uncordon_held_node_without_quorum(tmp_path: Path) -> None:
    harness, engine = await start_held_run(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    break_quorum(harness)
    await harness.clock.advance_until(lambda: engine.run.spare is None or engine.run.spare < 0)
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    await wait_for_uncordon(harness)


async def test_lost_lease_renewal_is_resolved_without_quorum(tmp_path: Path) -> None:
    """A snapshot shows who holds the Lease, so reading it must not take longer than its evidence stays fresh."""
    harness, engine = await start_held_run(tmp_path)
    break_quorum(harness)
    update_lease, lost = harness.cluster.update_lease, list[str]()

    async def update_and_lose_reply(lease: Lease) -> Reply[Lease]:
        reply = await update_lease(lease)
        if lost:
            return reply
        lost.append(lease.holder)
        return NoResponse("timed out", harness.clock.now())

    harness.cluster.update_lease = update_and_lose_reply
    await harness.clock.advance_until(lambda: bool(lost), timeout=HOLD_SECONDS)
    await wait_for_uncordon(harness, timeout=HOLD_SECONDS + UNCORDON_TIMEOUT)
    assert engine.run.status is RunStatus.RUNNING


async def test_skipped_node_is_uncordoned_without_quorum(tmp_path: Path) -> None:
    harness, engine = await start_held_run(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    break_quorum(harness)
    engine.send_command(RunCommand(CommandKind.SKIP))
    await wait_for_uncordon(harness)


async def test_user_can_uncordon_other_node_without_quorum(tmp_path: Path) -> None:
    harness, engine = await start_held_run(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    harness.world.nodes["node-3"].unschedulable = True
    break_quorum(harness)
    await harness.clock.advance_until(lambda: engine.run.spare is None or engine.run.spare < 0)
    engine.send_command(RunCommand(CommandKind.UNCORDON, node="node-3", confirmation="node-3"))
    await wait_for_uncordon(harness, "node-3", 2 * UNCORDON_TIMEOUT)
    assert harness.world.nodes["node-2"].unschedulable, "the held node was uncordoned too"


async def test_run_takes_dead_node_out_of_service_without_quorum(tmp_path: Path) -> None:
    """A configuration read that times out outlasts a Lease renewal, so waiting for it would renew the Lease forever."""
    harness, engine = await start_held_run(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    break_quorum(harness)
    await harness.clock.advance_until(lambda: engine.run.spare is None or engine.run.spare < 0)
    harness.world.nodes["node-3"].ready = False
    engine.send_command(
        RunCommand(
            CommandKind.REMEDIATE, action=build_out_of_service_action("node-3"), confirmation=POWERED_OFF_CONFIRMATION
        )
    )
    await harness.clock.advance_until(
        lambda: any(call.startswith("taint node-3") for call in harness.cluster.calls), 2 * UNCORDON_TIMEOUT
    )


async def test_service_takes_dead_node_out_of_service_without_quorum(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.members = FakeQuorumBoundMemberClient(harness.world, harness.clock)
    harness.service._members = harness.members  # pyright: ignore[reportPrivateUsage]  # set by the harness
    for pod in harness.world.list_members():
        harness.world.freeze(pod, 600)
    harness.world.nodes["node-2"].ready = False
    await harness.run_until_complete(
        harness.service.remediate(build_out_of_service_action("node-2"), POWERED_OFF_CONFIRMATION), 2 * UNCORDON_TIMEOUT
    )
    assert harness.cluster.calls == ["taint node-2 node.kubernetes.io/out-of-service"]


@pytest.mark.parametrize("hold_stored", [True, False], ids=["hold stored", "drain stored"])
async def test_resumed_run_without_quorum_uncordons_only_a_held_node(tmp_path: Path, *, hold_stored: bool) -> None:
    harness, _ = await start_held_run(tmp_path)
    if hold_stored:
        await harness.clock.advance_until(
            lambda: '"step":"hold"' in harness.world.leases[NAMESPACE].annotations[STATE_ANNOTATION]
        )
    break_quorum(harness)
    await harness.run_until_complete(harness.service.detach())
    unfinished = await harness.run_until_complete(harness.service.list_unfinished())
    assert (unfinished[0].nodes[0].step is NodeStep.HOLD) is hold_stored
    engine = await harness.run_until_complete(harness.service.resume(unfinished[0]))
    assert engine.run.status is RunStatus.RUNNING
    if hold_stored:
        # Each of its first two snapshots waits for the unresponsive member, and then for the configuration.
        await wait_for_uncordon(harness, timeout=2 * (POLL_TIMEOUT + 5.0) + HOLD_SECONDS + UNCORDON_TIMEOUT)
        return
    # The record does not show whether the node was announced, so it is neither announced now nor given back.
    await harness.run_until_complete(harness.clock.sleep(120))
    assert harness.world.nodes["node-2"].unschedulable and engine.run.node.step is NodeStep.DRAINED
    assert "If nobody is working on it: kubectl" in engine.run.message


async def test_node_is_not_uncordoned_after_lease_is_lost(tmp_path: Path) -> None:
    harness, _ = await start_held_run(tmp_path)
    break_quorum(harness)
    lease = harness.world.leases[NAMESPACE]
    harness.world.leases[NAMESPACE] = replace(lease, holder="bob", resource_version="taken", annotations={})
    assert harness.service.task is not None
    run = await harness.run_until_complete(harness.service.task, 3 * HOLD_SECONDS)
    assert (run.status, run.reason_code) == (RunStatus.FAILED, "lease-lost") and "bob" in run.message
    assert harness.world.nodes["node-2"].unschedulable


async def test_newer_cordon_by_another_run_is_left_in_place(tmp_path: Path) -> None:
    """Between two snapshots, the node is uncordoned externally and then cordoned by another run."""
    harness, engine = await start_held_run(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.SECONDS, 3.0)))
    node = harness.world.nodes["node-2"]
    node.annotations[RUN_ANNOTATION], node.version = "run-of-bob", node.version + 1
    await harness.clock.advance_until(lambda: bool(find_events(engine.journal.events, "uncordon", "cordon-kept")), 9)
    assert node.unschedulable and node.annotations[RUN_ANNOTATION] == "run-of-bob"
    assert engine.run.cordoned == ()


async def test_external_disruption_does_not_delay_uncordon(tmp_path: Path) -> None:
    """The run pauses for the disruption, but only after it has finished the held node."""
    harness, engine = await start_held_run(tmp_path, later=("node-3",))
    other = next(p for p in harness.world.list_members() if p.node == "node-3")
    await harness.clock.advance_until(lambda: harness.clock.now() > 10)
    harness.world.disruption_targets.add(other.uid)
    await wait_for_uncordon(harness, timeout=HOLD_SECONDS + UNCORDON_TIMEOUT)
    await harness.clock.advance_until(lambda: engine.run.status is RunStatus.PAUSED)
    assert (engine.run.reason_code, engine.run.cordoned, engine.run.current) == ("disruption", (), 1)


async def test_hold_does_not_count_toward_the_timeout_of_a_member_that_waits_for_the_node(tmp_path) -> None:
    harness = make_harness(tmp_path, spare_nodes=0)
    await start_run(harness, ("node-1",), replace(OPTIONS, hold=Hold(HoldKind.SECONDS, 60.0), timeout=40.0))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
