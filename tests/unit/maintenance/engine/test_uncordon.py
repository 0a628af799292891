"""What only gives capacity back rests on no quorum: its own cordon, the same node, the lease, and nothing else."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.maintenance.sim.fakes import Bench, FakeMembers, bench
from zktui.core.interfaces import NoResponse, Reply
from zktui.core.kube.objects import Lease, Pod
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.gates.remediations import build_out_of_service_action
from zktui.maintenance.model.run import (
    POWERED_OFF_CONFIRMATION,
    RUN_ANNOTATION,
    STATE_ANNOTATION,
    CommandKind,
    Hold,
    HoldKind,
    NodeStep,
    Options,
    RunCommand,
    RunStatus,
)
from zktui.maintenance.snapshot.member_queries import POLL_TIMEOUT

HELD = 14.0
SOON = 5.7
"""Seconds: two rounds of questions to silent members, one more for the node's heartbeat, and the lease."""
OPTIONS = Options(ignore_daemonsets=True, dwell=2.0, hold=Hold(HoldKind.SECONDS, HELD))


class Wordless(FakeMembers):
    """As real ones: a session without a quorum takes all the time that it gets, and is not had."""

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        if self.world.quorum():
            return await super().read_config(ensemble, pods)
        at = self.clock.now()
        await self.clock.sleep(5.0)
        return NoResponse("no configuration in 5 s", at)


async def held(folder: Path, options: Options = OPTIONS) -> tuple[Bench, Engine]:
    """node-2 is held, and its member waits for it: no other node can take it."""
    table = bench(folder, spare=0, ordered=False)
    table.members = Wordless(table.world, table.clock)
    table.desk._members = table.members  # pyright: ignore[reportPrivateUsage]  # the bench made it
    plan = await table.finish(table.desk.review(("node-2",), options))
    assert plan.can_start, plan.stops
    engine = table.desk.start(plan)
    await table.clock.until(at(engine, NodeStep.HOLD))
    return table, engine


def at(engine: Engine, step: NodeStep) -> Callable[[], bool]:
    return lambda: engine.run.node is not None and engine.run.node.step is step


def cut(table: Bench, seconds: float = 600.0) -> None:
    """One of the two members that are left does not answer: the quorum is lost."""
    silent = next(p for p in table.world.members() if p.node and p.uid != table.world.leader)
    table.world.freeze(silent, seconds)


async def test_without_a_quorum_a_held_node_is_uncordoned_when_its_hold_ends(tmp_path: Path) -> None:
    """It waited for a configuration that nobody can read then, and the quorum for its member."""
    table, engine = await held(tmp_path)
    begun = table.clock.now()
    cut(table)
    await table.clock.until(lambda: not table.world.nodes["node-2"].unschedulable, limit=60)
    assert HELD <= table.clock.now() - begun < HELD + SOON
    await table.clock.until(table.world.quorum, limit=30)
    assert table.desk.task is not None
    assert (await table.finish(table.desk.task)).status is RunStatus.DONE, engine.run.message


async def uncordoned(table: Bench, node: str = "node-2", within: float = SOON) -> None:
    await table.clock.until(lambda: not table.world.nodes[node].unschedulable, limit=within)


async def test_without_a_quorum_the_operators_key_gives_a_node_back(tmp_path: Path) -> None:
    table, engine = await held(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    cut(table)
    await table.clock.until(lambda: engine.run.spare is None or engine.run.spare < 0)
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    await uncordoned(table)


async def test_without_a_quorum_a_lease_whose_renewal_was_lost_is_ours_again(tmp_path: Path) -> None:
    """Whose it is tells a reading, which took longer than evidence holds."""
    table, engine = await held(tmp_path)
    cut(table)
    real, lost = table.cluster.update_lease, list[str]()

    async def update(lease: Lease) -> Reply[Lease]:
        reply = await real(lease)
        if lost:
            return reply
        lost.append(lease.holder)
        return NoResponse("timed out", table.clock.now())

    table.cluster.update_lease = update
    await table.clock.until(lambda: bool(lost), limit=HELD)
    await uncordoned(table, within=HELD + SOON)
    assert engine.run.status is RunStatus.RUNNING


async def test_without_a_quorum_a_skipped_node_is_given_back(tmp_path: Path) -> None:
    table, engine = await held(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    cut(table)
    engine.send_command(RunCommand(CommandKind.SKIP))
    await uncordoned(table)


async def test_without_a_quorum_another_node_that_the_operator_names_is_uncordoned(tmp_path: Path) -> None:
    table, engine = await held(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    table.world.nodes["node-3"].unschedulable = True
    cut(table)
    await table.clock.until(lambda: engine.run.spare is None or engine.run.spare < 0)
    engine.send_command(RunCommand(CommandKind.UNCORDON, node="node-3", confirmation="node-3"))
    await uncordoned(table, "node-3", 2 * SOON)
    assert table.world.nodes["node-2"].unschedulable, "that one is held"


async def test_without_a_quorum_a_dead_node_is_taken_out_of_service_by_the_run(tmp_path: Path) -> None:
    """Missing the configuration took longer than a renewed lease serves for a change: it was renewed for ever."""
    table, engine = await held(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    cut(table)
    await table.clock.until(lambda: engine.run.spare is None or engine.run.spare < 0)
    table.world.nodes["node-3"].ready = False
    engine.send_command(
        RunCommand(
            CommandKind.REMEDIATE, action=build_out_of_service_action("node-3"), confirmation=POWERED_OFF_CONFIRMATION
        )
    )
    await table.clock.until(lambda: any(call.startswith("taint node-3") for call in table.cluster.calls), 2 * SOON)


async def test_without_a_quorum_a_dead_node_is_taken_out_of_service_at_once(tmp_path: Path) -> None:
    table = bench(tmp_path)
    table.members = Wordless(table.world, table.clock)
    table.desk._members = table.members  # pyright: ignore[reportPrivateUsage]  # the bench made it
    for pod in table.world.members():
        table.world.freeze(pod, 600)
    table.world.nodes["node-2"].ready = False
    await table.finish(table.desk.remediate(build_out_of_service_action("node-2"), POWERED_OFF_CONFIRMATION), 2 * SOON)
    assert table.cluster.calls == ["taint node-2 node.kubernetes.io/out-of-service"]


@pytest.mark.parametrize("told", [True, False], ids=["lease says hold", "lease says drain"])
async def test_without_a_quorum_a_resumed_run_gives_back_what_it_holds(tmp_path: Path, *, told: bool) -> None:
    table, _ = await held(tmp_path)
    if told:
        await table.clock.until(lambda: '"step":"hold"' in table.world.leases[NAMESPACE].annotations[STATE_ANNOTATION])
    cut(table)
    await table.finish(table.desk.detach())
    found = await table.finish(table.desk.list_unfinished())
    assert (found[0].nodes[0].step is NodeStep.HOLD) is told
    engine = await table.finish(table.desk.resume(found[0]))
    assert engine.run.status is RunStatus.RUNNING
    # Its first two readings each wait for the silent member, and then for the configuration.
    await uncordoned(table, within=2 * (POLL_TIMEOUT + 5.0) + HELD + SOON)


async def test_a_node_is_not_given_back_while_another_holds_the_lease(tmp_path: Path) -> None:
    table, _ = await held(tmp_path)
    cut(table)
    lease = table.world.leases[NAMESPACE]
    table.world.leases[NAMESPACE] = replace(lease, holder="bob", resource_version="taken", annotations={})
    assert table.desk.task is not None
    run = await table.finish(table.desk.task, 3 * HELD)
    assert run.status is RunStatus.FAILED and "was lost to bob" in run.message
    assert table.world.nodes["node-2"].unschedulable


async def test_a_cordon_that_another_run_has_made_since_stays(tmp_path: Path) -> None:
    """Between two readings somebody has opened the node, and another run has cordoned it."""
    table, engine = await held(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.SECONDS, 3.0)))
    node = table.world.nodes["node-2"]
    node.annotations[RUN_ANNOTATION], node.version = "run-of-bob", node.version + 1
    await table.clock.until(
        lambda: engine.journal.events[-1].text == "node-2: nothing to undo, its cordon is someone else's", 9
    )
    assert node.unschedulable and node.annotations[RUN_ANNOTATION] == "run-of-bob"
    assert engine.run.cordoned == ()


async def test_what_others_do_elsewhere_does_not_keep_a_node_from_its_members(tmp_path: Path) -> None:
    """The run stops for it, but not before it has given back what it holds."""
    table, engine = await held(tmp_path)
    other = next(p for p in table.world.members() if p.node == "node-3")
    await table.clock.until(lambda: table.clock.now() > 10)
    table.world.deleted_by_us.add(other.uid)
    await uncordoned(table, within=HELD + SOON)
    await table.clock.until(lambda: engine.run.status is RunStatus.PAUSED, limit=SOON)
    assert "disrupted by someone else" in engine.run.message
