"""ZooKeeper servers of no known ensemble: they stop a plan, and go by their names, one at a time over the whole run."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.test_runner import ALL, QUICK, begun, ended
from tests.unit.maintenance.sim.custom_workloads import Fleet, another_desk, beside, words
from tests.unit.maintenance.sim.fakes import Bench
from zktui.core.kube.objects import OwnerReference
from zktui.core.kube.overrides import parse_override_annotations
from zktui.maintenance.model.run import (
    CommandKind,
    FindingLevel,
    GateName,
    GateStatus,
    PodStep,
    Run,
    RunCommand,
    RunStatus,
)

PODSET = OwnerReference("StrimziPodSet", "my-zk", "podset-1", "core.strimzi.io/v1beta2")
FORCED = replace(QUICK, force=True)


def podset(fleet: Fleet) -> None:
    for name, node in (("my-zk-0", "node-4"), ("my-zk-1", "node-4"), ("my-zk-2", "node-1")):
        fleet.add(name, node, PODSET)


def deployments(fleet: Fleet) -> None:
    fleet.renames = True
    for name, node in (("zoo1", "node-4"), ("zoo2", "node-4"), ("zoo3", "node-2")):
        owner = OwnerReference("ReplicaSet", f"{name}-aa", f"rs-{name}", "apps/v1")
        fleet.add(f"{name}-aa-x", node, owner, labels={"pod-template-hash": "aa"})


def bare(fleet: Fleet) -> None:
    fleet.add("one", "node-4", None)
    fleet.add("two", "node-4", None)


def notes(table: Bench) -> str:
    assert table.desk.engine is not None
    return "\n".join(event.text for event in table.desk.engine.journal.events)


async def test_each_stops_the_plan_by_its_name_whatever_is_forced(tmp_path: Path) -> None:
    table, fleet = beside(tmp_path)
    podset(fleet)
    options = replace(FORCED, delete_emptydir_data=True, accept_outage=True, acknowledged=frozenset({"no-budget"}))
    plan = await table.finish(table.desk.review(("node-4",), options))
    assert not plan.can_start
    assert {stop.code for stop in plan.stops} == {f"unknown-zookeeper:podset/my-zk-{n}" for n in (0, 1)}
    assert all("start-zookeeper" in stop.text and stop.remedy == f"--acknowledge {stop.code}" for stop in plan.stops)

    one = replace(options, acknowledged=frozenset({"unknown-zookeeper:podset/my-zk-0"}))
    plan = await table.finish(table.desk.review(("node-4",), one))
    assert [stop.code for stop in plan.stops] == ["unknown-zookeeper:podset/my-zk-1"], "each by its own name"


async def test_what_the_user_calls_none_goes_like_any_other_pod_and_the_review_says_so(tmp_path: Path) -> None:
    table, fleet = beside(tmp_path)
    podset(fleet)
    said = parse_override_annotations({"zktui/zookeeper": "false"})
    fleet.pods = {uid: replace(pod, override=said) for uid, pod in fleet.pods.items()}
    plan = await table.finish(table.desk.review(("node-4",), FORCED))
    assert not [stop for stop in plan.stops if stop.code.startswith("unknown-zookeeper")]
    warned = [found.text for found in plan.list_findings() if found.code == "said-none"]
    assert len(warned) == 2 and all("annotation zktui/zookeeper=false" in text for text in warned)


@pytest.mark.parametrize("make", [podset, deployments])
@pytest.mark.parametrize("askable", [True, False])
async def test_one_at_a_time_over_all_nodes(tmp_path: Path, make: object, askable: bool) -> None:
    """The fleet itself fails the test when one is evicted while another is away (Fleet.evict)."""
    table, fleet = beside(tmp_path)
    assert callable(make)
    make(fleet)
    fleet.askable = askable
    await begun(table, ALL, replace(QUICK, acknowledged=words(fleet)))
    run = await ended(table)
    assert run.status is RunStatus.DONE, run.message
    assert len(fleet.evicted) >= 3
    assert len(fleet.serving()) == 3, "the last one is awaited too"
    assert ("can't be asked" in notes(table)) is not askable, "the operator is told when Ready is all there is to see"


@pytest.mark.slow
async def test_a_silent_successor_of_one_that_answered_is_not_taken_as_back(tmp_path: Path) -> None:
    """Without a readiness probe a pod is Ready long before its server listens."""
    table, fleet = beside(tmp_path)
    podset(fleet)
    fleet.joins, fleet.hushed = 40.0, True
    await begun(table, ALL, replace(QUICK, acknowledged=words(fleet)))
    run = await ended(table)
    assert run.status is RunStatus.DONE, run.message
    assert len(fleet.evicted) >= 3 and "can't be asked" not in notes(table)


async def test_one_that_is_away_by_itself_keeps_its_brother(tmp_path: Path) -> None:
    table, fleet = beside(tmp_path)
    podset(fleet)
    away = next(pod for pod in fleet.seen() if pod.name == "my-zk-2")
    fleet.serves_at[away.uid] = table.clock.now() + 60
    await begun(table, ("node-4",), replace(QUICK, acknowledged=words(fleet)))
    run = await ended(table)
    assert run.status is RunStatus.DONE and table.clock.now() > 60


async def test_one_that_others_have_just_deleted_keeps_its_brothers(tmp_path: Path) -> None:
    """For a moment there is no pod of it at all: who is left serves, and would be one too few."""
    table, fleet = beside(tmp_path)
    podset(fleet)
    engine = await begun(table, ("node-4",), replace(QUICK, acknowledged=words(fleet)))
    await table.clock.until(
        lambda: any(p.unknown_server and p.unknown_server.siblings for n in engine.run.nodes for p in n.pods)
    )
    gone = next(pod for pod in fleet.seen() if pod.name == "my-zk-2")
    del fleet.pods[gone.uid]
    back = table.clock.now() + 6
    fleet.due.append((back, lambda: fleet.again(gone)))
    run = await ended(table)
    assert run.status is RunStatus.DONE, run.message
    first = min(p.evicted_at or 0.0 for n in run.nodes for p in n.pods if p.unknown_server is not None)
    assert first > back and len(fleet.evicted) == 2


async def test_one_whose_owner_wants_fewer_is_not_awaited_for_ever(tmp_path: Path) -> None:
    table, fleet = beside(tmp_path)
    podset(fleet)
    engine = await begun(table, ("node-4",), replace(QUICK, acknowledged=words(fleet)))
    await table.clock.until(
        lambda: any(p.unknown_server and p.unknown_server.siblings for n in engine.run.nodes for p in n.pods)
    )
    del fleet.pods[next(pod.uid for pod in fleet.seen() if pod.name == "my-zk-2")]
    run = await ended(table)
    assert run.status is RunStatus.DONE and len(fleet.evicted) == 2


@pytest.mark.slow
async def test_a_successor_that_fell_silent_again_keeps_the_next_one(tmp_path: Path) -> None:
    """Three Deployments of one server each: only the run knows that it has moved the other one."""
    table, fleet = beside(tmp_path)
    deployments(fleet)
    engine = await begun(table, ALL, replace(QUICK, acknowledged=words(fleet)))
    await table.clock.until(lambda: bool(_back(engine.run)))
    successor = _back(engine.run)[0]
    fleet.serves_at[successor] = silent_until = table.clock.now() + 30
    run = await ended(table)
    assert run.status is RunStatus.DONE, run.message
    times = sorted(p.evicted_at or 0.0 for n in run.nodes for p in n.pods if p.unknown_server is not None)
    assert len(times) >= 3 and times[1] > silent_until
    asked = [event.pod for event in engine.journal.events if event.kind == "evict" and "zoo" in event.pod]
    assert asked == fleet.evicted, "one was to go while another was away"


def _back(run: Run) -> list[str]:
    """UIDs of successors that serve."""
    pods = (p for n in run.nodes for p in n.pods if p.unknown_server is not None and p.step is PodStep.REJOINED)
    return [p.successor.uid for p in pods if p.successor is not None]


async def test_after_a_bare_one_no_other_goes_but_by_its_typed_name(tmp_path: Path) -> None:
    table, fleet = beside(tmp_path)
    bare(fleet)
    plan = await table.finish(table.desk.review(("node-4",), FORCED))
    assert all("never comes back" in stop.text for stop in plan.stops if stop.code.startswith("unknown-zookeeper"))
    engine = await begun(table, ("node-4",), replace(FORCED, acknowledged=words(fleet)))
    await table.clock.until(lambda: bool(engine.run.blocked_gates))
    (gate,) = engine.run.blocked_gates
    assert (gate.name, gate.status) == (GateName.SETTLED, GateStatus.BLOCKED)
    assert "one had no controller" in gate.evidence
    engine.send_command(RunCommand(CommandKind.OVERRIDE, GateName.SETTLED, "one"))
    begun_at = table.clock.now()
    await table.clock.until(lambda: table.clock.now() > begun_at + 30)
    assert fleet.evicted == ["one"], "another pod's name opens nothing"
    engine.send_command(RunCommand(CommandKind.OVERRIDE, GateName.SETTLED, "two"))
    run = await ended(table)
    assert run.status is RunStatus.DONE and fleet.evicted == ["one", "two"]


async def test_a_bare_one_that_was_made_again_by_hand_lets_the_next_go(tmp_path: Path) -> None:
    table, fleet = beside(tmp_path)
    fleet.add("one", "node-4", None)
    fleet.add("two", "node-1", None)
    gone = fleet.seen()[0]
    engine = await begun(table, ("node-4", "node-1"), replace(FORCED, acknowledged=words(fleet)))
    await table.clock.until(lambda: bool(engine.run.blocked_gates))
    assert not table.world.nodes["node-1"].unschedulable, "it could not be drained: it is not cordoned"
    fleet.again(gone)
    run = await ended(table)
    assert run.status is RunStatus.DONE and fleet.evicted == ["one", "two"]


async def test_a_resumed_run_still_waits_for_the_one_that_went_before(tmp_path: Path) -> None:
    table, fleet = beside(tmp_path)
    podset(fleet)
    engine = await begun(table, ALL, replace(QUICK, acknowledged=words(fleet)))
    await table.clock.until(lambda: any(p.unknown_server and p.deleted_at for n in engine.run.nodes for p in n.pods))
    await table.finish(table.desk.detach())
    table.desk = another_desk(table)
    (left,) = await table.finish(table.desk.list_unfinished())
    await table.finish(table.desk.resume(left, left.confirmation))
    run = await ended(table)
    assert run.status is RunStatus.DONE, run.message
    assert len(fleet.evicted) >= 3 and len(fleet.serving()) == 3


async def test_one_that_came_since_the_review_pauses_the_run(tmp_path: Path) -> None:
    table, fleet = beside(tmp_path)
    engine = await begun(table, ("node-4",))
    fleet.add("late", "node-4", PODSET)
    await table.clock.until(lambda: engine.run.status is RunStatus.PAUSED)
    assert "late" in engine.run.message and "ZooKeeper server" in engine.run.message
    assert not fleet.evicted


async def test_what_is_accepted_is_still_told(tmp_path: Path) -> None:
    table, fleet = beside(tmp_path)
    podset(fleet)
    plan = await table.finish(table.desk.review(("node-4",), replace(QUICK, acknowledged=words(fleet))))
    told = [f for f in plan.list_findings() if f.code.startswith("unknown-zookeeper")]
    assert plan.can_start and not plan.unacknowledged
    assert len(told) == 2 and {finding.level for finding in told} == {FindingLevel.WARN}
