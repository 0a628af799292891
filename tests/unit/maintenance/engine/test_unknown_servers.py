"""Tests that servers of no known ensemble block a plan until acknowledged, and are evicted one at a time."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.plan_helpers import ALL_NODES
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.custom_workloads import (
    CustomWorkload,
    get_acknowledgement_codes,
    make_service,
    make_workload_harness,
)
from tests.unit.maintenance.sim.fakes import Harness
from tests.unit.maintenance.sim.journals import find_events
from zktui.core.kube.objects import Container, OwnerReference, PodSpec
from zktui.core.kube.overrides import parse_override_annotations
from zktui.maintenance.model.run import CommandKind, PodStep, Run, RunCommand
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.gate import GateName, GateStatus

PODSET_OWNER = OwnerReference("StrimziPodSet", "my-zk", "podset-1", "core.strimzi.io/v1beta2")
FORCE_OPTIONS = replace(FAST_OPTIONS, force=True)


def add_podset(workload: CustomWorkload) -> None:
    for name, node in (("my-zk-0", "node-4"), ("my-zk-1", "node-4"), ("my-zk-2", "node-1")):
        workload.add_pod(name, node, PODSET_OWNER)


def add_deployments(workload: CustomWorkload) -> None:
    workload.renames_pods = True
    for name, node in (("zoo1", "node-4"), ("zoo2", "node-4"), ("zoo3", "node-2")):
        owner = OwnerReference("ReplicaSet", f"{name}-aa", f"rs-{name}", "apps/v1")
        workload.add_pod(f"{name}-aa-x", node, owner, labels={"pod-template-hash": "aa"})


def add_bare_pods(workload: CustomWorkload) -> None:
    workload.add_pod("one", "node-4", None)
    workload.add_pod("two", "node-4", None)


def relied_on_readiness(harness: Harness) -> bool:
    return bool(find_events(harness.service.engine.journal.events, "note", "server-replaced-unverified"))


async def test_each_unknown_server_blocks_plan_until_acknowledged_despite_force(tmp_path: Path) -> None:
    harness, workload = make_workload_harness(tmp_path)
    add_podset(workload)
    options = replace(
        FORCE_OPTIONS, delete_emptydir_data=True, accept_outage=True, acknowledged=frozenset({"no-budget"})
    )
    plan = await harness.run_until_complete(harness.service.review(("node-4",), options))
    assert not plan.can_start
    assert {stop.code for stop in plan.stops} == {f"unknown-zookeeper:podset/my-zk-{n}" for n in (0, 1)}
    assert all("start-zookeeper" in stop.text and f"--acknowledge {stop.code}" in stop.remedy for stop in plan.stops)

    partly_acknowledged = replace(options, acknowledged=frozenset({"unknown-zookeeper:podset/my-zk-0"}))
    plan = await harness.run_until_complete(harness.service.review(("node-4",), partly_acknowledged))
    assert [stop.code for stop in plan.stops] == ["unknown-zookeeper:podset/my-zk-1"]


async def test_clickhouse_keeper_pod_warns(tmp_path: Path) -> None:
    harness, workload = make_workload_harness(tmp_path)
    add_podset(workload)
    spec = PodSpec(containers=(Container("keeper", "clickhouse/clickhouse-keeper:24.8"),))
    workload.pods = {uid: replace(pod, spec=spec) for uid, pod in workload.pods.items()}
    plan = await harness.run_until_complete(harness.service.review(("node-4",), FORCE_OPTIONS))
    assert [f.level for f in plan.list_findings() if f.code == "clickhouse-keeper"] == [FindingLevel.WARN] * 2
    assert plan.can_start


async def test_pod_annotated_as_not_zookeeper_only_warns(tmp_path: Path) -> None:
    harness, workload = make_workload_harness(tmp_path)
    add_podset(workload)
    override = parse_override_annotations({"zktui/zookeeper": "false"})
    workload.pods = {uid: replace(pod, override=override) for uid, pod in workload.pods.items()}
    plan = await harness.run_until_complete(harness.service.review(("node-4",), FORCE_OPTIONS))
    assert not [stop for stop in plan.stops if stop.code.startswith("unknown-zookeeper")]
    warnings = [finding.text for finding in plan.list_findings() if finding.code == "marked-not-zookeeper"]
    assert len(warnings) == 2 and all("zktui/zookeeper=false" in text for text in warnings)


@pytest.mark.slow
@pytest.mark.parametrize("add_pods", [add_podset, add_deployments])
@pytest.mark.parametrize("reachable", [True, False])
async def test_unknown_servers_are_evicted_one_at_a_time_across_nodes(
    tmp_path: Path, add_pods: object, reachable: bool
) -> None:
    """`CustomWorkload.evict` fails the test if a server is evicted while another is down."""
    harness, workload = make_workload_harness(tmp_path)
    assert callable(add_pods)
    add_pods(workload)
    workload.reachable = reachable
    await start_run(harness, ALL_NODES, replace(FAST_OPTIONS, acknowledged=get_acknowledgement_codes(workload)))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE, run.message
    assert len(workload.evicted) >= 3
    assert len(workload.list_serving()) == 3, "the run ended before the last successor was serving"
    assert relied_on_readiness(harness) is not reachable, "the journal must say when readiness is the only evidence"


@pytest.mark.slow
async def test_unreachable_successor_of_reachable_server_is_not_rejoined(tmp_path: Path) -> None:
    """Without a readiness probe, a pod is Ready long before its server listens."""
    harness, workload = make_workload_harness(tmp_path)
    add_podset(workload)
    workload.join_delay, workload.closed_until_serving = 40.0, True
    await start_run(harness, ALL_NODES, replace(FAST_OPTIONS, acknowledged=get_acknowledgement_codes(workload)))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE, run.message
    assert len(workload.evicted) >= 3 and not relied_on_readiness(harness)


@pytest.mark.slow
async def test_down_server_blocks_eviction_of_sibling(tmp_path: Path) -> None:
    harness, workload = make_workload_harness(tmp_path)
    add_podset(workload)
    down_pod = next(pod for pod in workload.list_pods() if pod.name == "my-zk-2")
    workload.serves_at[down_pod.uid] = harness.clock.now() + 60
    await start_run(harness, ("node-4",), replace(FAST_OPTIONS, acknowledged=get_acknowledgement_codes(workload)))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE and harness.clock.now() > 60


async def test_externally_deleted_server_blocks_eviction_of_siblings(tmp_path: Path) -> None:
    """For a moment the deleted server has no pod at all. All existing pods are serving, but one is missing."""
    harness, workload = make_workload_harness(tmp_path)
    add_podset(workload)
    engine = await start_run(
        harness, ("node-4",), replace(FAST_OPTIONS, acknowledged=get_acknowledgement_codes(workload))
    )
    await harness.clock.advance_until(
        lambda: any(p.unknown_server and p.unknown_server.siblings for n in engine.run.nodes for p in n.pods)
    )
    deleted_pod = next(pod for pod in workload.list_pods() if pod.name == "my-zk-2")
    del workload.pods[deleted_pod.uid]
    recreated_at = harness.clock.now() + 6
    workload.pending_actions.append((recreated_at, lambda: workload.recreate_pod(deleted_pod)))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE, run.message
    first_evicted_at = min(p.evicted_at or 0.0 for n in run.nodes for p in n.pods if p.unknown_server is not None)
    assert first_evicted_at > recreated_at and len(workload.evicted) == 2


async def test_scaled_down_sibling_is_not_awaited_forever(tmp_path: Path) -> None:
    harness, workload = make_workload_harness(tmp_path)
    add_podset(workload)
    engine = await start_run(
        harness, ("node-4",), replace(FAST_OPTIONS, acknowledged=get_acknowledgement_codes(workload))
    )
    await harness.clock.advance_until(
        lambda: any(p.unknown_server and p.unknown_server.siblings for n in engine.run.nodes for p in n.pods)
    )
    del workload.pods[next(pod.uid for pod in workload.list_pods() if pod.name == "my-zk-2")]
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE and len(workload.evicted) == 2


@pytest.mark.slow
async def test_successor_that_stops_serving_blocks_next_eviction(tmp_path: Path) -> None:
    """With three Deployments of one server each, only the run's own record relates the servers."""
    harness, workload = make_workload_harness(tmp_path)
    add_deployments(workload)
    engine = await start_run(
        harness, ALL_NODES, replace(FAST_OPTIONS, acknowledged=get_acknowledgement_codes(workload))
    )
    await harness.clock.advance_until(lambda: bool(_list_rejoined_uids(engine.run)))
    successor = _list_rejoined_uids(engine.run)[0]
    workload.serves_at[successor] = down_until = harness.clock.now() + 30
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE, run.message
    times = sorted(p.evicted_at or 0.0 for n in run.nodes for p in n.pods if p.unknown_server is not None)
    assert len(times) >= 3 and times[1] > down_until
    requested = [event.pod for event in engine.journal.events if event.kind == "evict" and "zoo" in event.pod]
    assert requested == workload.evicted, "an eviction was requested while another server was down"


def _list_rejoined_uids(run: Run) -> list[str]:
    """Return the UIDs of the successors that have rejoined."""
    pods = (p for n in run.nodes for p in n.pods if p.unknown_server is not None and p.step is PodStep.REJOINED)
    return [p.successor.uid for p in pods if p.successor is not None]


async def test_eviction_after_bare_pod_requires_override_with_pod_name(tmp_path: Path, snapshot) -> None:
    harness, workload = make_workload_harness(tmp_path)
    add_bare_pods(workload)
    plan = await harness.run_until_complete(harness.service.review(("node-4",), FORCE_OPTIONS))
    assert {stop.text for stop in plan.stops if stop.code.startswith("unknown-zookeeper")} == snapshot
    engine = await start_run(
        harness, ("node-4",), replace(FORCE_OPTIONS, acknowledged=get_acknowledgement_codes(workload))
    )
    await harness.clock.advance_until(lambda: bool(engine.run.blocked_gates))
    (gate,) = engine.run.blocked_gates
    assert (gate.name, gate.status) == (GateName.SETTLED, GateStatus.BLOCKED)
    assert gate.evidence.startswith("one ") and "controller" in gate.evidence
    engine.send_command(RunCommand(CommandKind.OVERRIDE, GateName.SETTLED, "one"))
    started_at = harness.clock.now()
    await harness.clock.advance_until(lambda: harness.clock.now() > started_at + 30)
    assert workload.evicted == ["one"], "another pod's name opened the gate"
    engine.send_command(RunCommand(CommandKind.OVERRIDE, GateName.SETTLED, "two"))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE and workload.evicted == ["one", "two"]


async def test_manually_recreated_bare_pod_unblocks_next_eviction(tmp_path: Path) -> None:
    harness, workload = make_workload_harness(tmp_path)
    workload.add_pod("one", "node-4", None)
    workload.add_pod("two", "node-1", None)
    first_pod = workload.list_pods()[0]
    engine = await start_run(
        harness, ("node-4", "node-1"), replace(FORCE_OPTIONS, acknowledged=get_acknowledgement_codes(workload))
    )
    await harness.clock.advance_until(lambda: bool(engine.run.blocked_gates))
    assert not harness.world.nodes["node-1"].unschedulable, "a node that cannot be drained was cordoned"
    workload.recreate_pod(first_pod)
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE and workload.evicted == ["one", "two"]


@pytest.mark.slow
async def test_resumed_run_still_waits_for_previously_evicted_server(tmp_path: Path) -> None:
    harness, workload = make_workload_harness(tmp_path)
    add_podset(workload)
    engine = await start_run(
        harness, ALL_NODES, replace(FAST_OPTIONS, acknowledged=get_acknowledgement_codes(workload))
    )
    await harness.clock.advance_until(
        lambda: any(p.unknown_server and p.deleted_at for n in engine.run.nodes for p in n.pods)
    )
    await harness.run_until_complete(harness.service.detach())
    harness.service = make_service(harness)
    (unfinished,) = await harness.run_until_complete(harness.service.list_unfinished())
    await harness.run_until_complete(harness.service.resume(unfinished, unfinished.confirmation))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE, run.message
    assert len(workload.evicted) >= 3 and len(workload.list_serving()) == 3


async def test_unknown_server_created_after_review_pauses_run(tmp_path: Path) -> None:
    harness, workload = make_workload_harness(tmp_path)
    engine = await start_run(harness, ("node-4",))
    workload.add_pod("late", "node-4", PODSET_OWNER)
    await harness.clock.advance_until(lambda: engine.run.status is RunStatus.PAUSED)
    assert (
        engine.run.reason_code == "pod-not-evictable"
        and "late" in engine.run.message
        and "ZooKeeper" in engine.run.message
    )
    assert not workload.evicted


async def test_acknowledged_unknown_servers_remain_as_warnings(tmp_path: Path) -> None:
    harness, workload = make_workload_harness(tmp_path)
    add_podset(workload)
    plan = await harness.run_until_complete(
        harness.service.review(("node-4",), replace(FAST_OPTIONS, acknowledged=get_acknowledgement_codes(workload)))
    )
    findings = [f for f in plan.list_findings() if f.code.startswith("unknown-zookeeper")]
    assert plan.can_start and not plan.unacknowledged
    assert len(findings) == 2 and {finding.level for finding in findings} == {FindingLevel.WARN}
