"""Tests of the engine and the maintenance service in virtual time, from the review to the end of a run."""

import asyncio
import errno
import os
from collections.abc import Sequence
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.plan_helpers import ALL_NODES
from tests.unit.maintenance.schedules.invariants import NOT_REJOINED_MARKER
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.maintenance.sim.fakes import make_harness
from tests.unit.maintenance.sim.journals import find_events
from zktui.core.interfaces import EvictionReceipt, NoResponse, Rejection, Reply, StatusCause
from zktui.core.kube.objects import Lease, Pod, PodKey
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport, ServerMode
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, RunCommand
from zktui.maintenance.state.journal import read_journal
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import PlanBlockedError, ReadOnlyError, RunInProgressError
from zktui.safety.model.finding import ActionKind
from zktui.safety.model.gate import GateName, GateStatus
from zktui.safety.snapshot.collect import discover_ensembles, read_snapshot
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.redact import REDACTED


async def test_maintaining_all_nodes_takes_three_evictions_and_one_election(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ALL_NODES)
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE, run.message
    assert len([c for c in harness.cluster.calls if c.startswith("evict zk")]) == 3
    assert harness.world.elections == 1
    assert not any(node.unschedulable for node in harness.world.nodes.values())
    assert all(node.step is NodeStep.VERIFIED for node in run.nodes)
    assert harness.world.leases[NAMESPACE].holder == "", "the Lease was not released"
    assert engine.timeline and {s.allowed for s in engine.timeline} == {0, 1}
    assert {m.pod.name for m in engine.members} == {"zk-0", "zk-1", "zk-2"}


async def test_plan_puts_empty_nodes_first_and_leader_node_last(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    leader = harness.world.pods[harness.world.leader].node
    plan = await harness.run_until_complete(harness.service.review(ALL_NODES, FAST_OPTIONS))
    assert (plan.nodes[0].name, plan.nodes[-1].name) == ("node-4", leader)
    assert (plan.evictions, plan.elections) == (3, 1)


async def test_each_eviction_is_journaled_on_disk_before_it_is_sent(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-1",))
    path = next((tmp_path / "runs").glob("*.jsonl"))
    journaled_pods: list[str] = []

    def check_journal(pod: PodKey) -> Reply[EvictionReceipt] | None:
        journaled_pods.append([e.pod for e in read_journal(path) if e.kind == "evict"][-1])
        assert pod.name == journaled_pods[-1]
        return None

    harness.cluster.on_evict = check_journal
    await wait_for_run_end(harness)
    assert "zk-0" in journaled_pods
    assert read_journal(path) == engine.journal.events
    assert oct(path.stat().st_mode & 0o777) == "0o600"


async def test_full_disk_stops_run_before_next_change(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-1",))
    await harness.clock.advance_until(lambda: any(e.kind == "reply" for e in engine.journal.events))

    def fail_write(fd: int, data: bytes) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "write", fail_write)
    calls = list(harness.cluster.calls)
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.FAILED
    assert run.reason_code == "journal-error" and "No space left" in run.message
    assert run.cordoned == ("node-1",) and "node-1" in run.message
    assert harness.cluster.calls == calls


async def test_pause_is_acknowledged_at_once_and_reports_change_in_flight(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.cluster.evict_delay = 3.0
    engine = await start_run(harness, ("node-1",))
    await harness.clock.advance_until(lambda: "zk-0" in engine.run.in_flight)
    engine.send_command(RunCommand(CommandKind.PAUSE))
    assert engine.run.pausing and engine.run.in_flight in engine.run.message
    await harness.clock.advance_until(lambda: engine.run.status is RunStatus.PAUSED)
    assert find_events(engine.journal.events, "reply", pod="zk-0", outcome="granted")
    calls = list(harness.cluster.calls)
    await harness.clock.advance_until(lambda: harness.clock.now() > 60)
    assert harness.cluster.calls == calls, "a change was sent while paused"
    engine.send_command(RunCommand(CommandKind.RESUME))
    assert engine.run.status is RunStatus.RUNNING
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_abort_awaits_change_in_flight_and_reports_cordoned_nodes(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.cluster.evict_delay = 3.0
    engine = await start_run(harness, ("node-1",))
    await harness.clock.advance_until(lambda: "zk-0" in engine.run.in_flight)
    engine.send_command(RunCommand(CommandKind.ABORT))
    assert engine.run.aborting
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.ABORTED
    assert run.cordoned == ("node-1",)
    assert "zk-0" in run.message.partition(NOT_REJOINED_MARKER)[2], run.message
    assert harness.world.nodes["node-1"].unschedulable, "the abort undid the cordon"
    assert harness.world.leases[NAMESPACE].holder == ""


async def test_ask_hold_waits_for_user(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-1",), replace(FAST_OPTIONS, hold=Hold(HoldKind.ASK)))
    await harness.clock.advance_until(lambda: engine.run.nodes[0].step is NodeStep.HOLD)
    held_at = harness.clock.now()
    await harness.clock.advance_until(lambda: harness.clock.now() > held_at + 120)
    assert engine.run.nodes[0].step is NodeStep.HOLD
    assert harness.world.leases[NAMESPACE].renewed_at is not None
    assert not harness.world.leases[NAMESPACE].is_expired(harness.clock.timestamp()), "the Lease expired in the hold"
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_leave_hold_ends_with_node_cordoned_and_reports_it(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    await start_run(harness, ("node-1",), replace(FAST_OPTIONS, hold=Hold(HoldKind.LEAVE)))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE and run.nodes[0].step is NodeStep.LEFT_CORDONED
    assert run.cordoned == ("node-1",) and "node-1" in run.message


async def test_unschedulable_member_rejoins_after_uncordon(tmp_path: Path) -> None:
    harness = make_harness(tmp_path, spare_nodes=0)
    engine = await start_run(harness, ("node-2",))
    assert engine.run.plan.nodes[0].members[0].placement.needs_uncordon
    await harness.clock.advance_until(lambda: engine.run.nodes[0].step is NodeStep.HOLD)
    assert engine.run.nodes[0].pods[-1].step is PodStep.UNSCHEDULABLE
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE
    assert run.nodes[0].pods[-1].successor_node == "node-2"


async def test_blocked_quorum_gate_offers_uncordon_that_opens_it(tmp_path: Path) -> None:
    """The tutorial's third drain: zk-1 is Pending because node-2 was left cordoned, so zk-2 cannot be evicted."""
    harness = make_harness(tmp_path, spare_nodes=0, ordered=False)
    world = harness.world
    world.nodes["node-2"].unschedulable = True
    zk1 = world.find_pod("zk-1")
    assert zk1 is not None
    world.delete_pod(zk1)
    world.advance(10)
    assert world.has_quorum()
    harness.clock._now = 10.0  # pyright: ignore[reportPrivateUsage] - match the world's time
    engine = await start_run(harness, ("node-3",), replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 1)))
    await harness.clock.advance_until(lambda: bool(engine.run.blocked_gates))
    gate = next(g for g in engine.run.blocked_gates if g.name is GateName.QUORUM)
    assert gate.action is not None and gate.action.target == "node-2"
    assert gate.action.kind is ActionKind.UNCORDON and "zk-1" in gate.action.text
    assert not any(c.startswith("cordon") for c in harness.cluster.calls), "cordoned before the gates opened"
    engine.send_command(RunCommand(CommandKind.UNCORDON, node="node-2"))
    assert not find_events(engine.journal.events, "uncordon"), "undoing an external cordon requires a confirmation"
    assert "node-2" in engine.run.message
    engine.send_command(RunCommand(CommandKind.UNCORDON, node="node-2", confirmation="node-2"))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE
    assert find_events(engine.journal.events, "uncordon", node="node-2", unschedulable=False)


@pytest.mark.slow
async def test_lease_of_another_run_blocks_and_names_holder(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    now = harness.clock.timestamp()
    harness.world.put_lease(
        Lease(NAMESPACE, "zktui-maintenance", holder="bob@desk", duration=30, renewed_at=now), create=True
    )
    engine = await start_run(harness, ("node-1",))
    await harness.clock.advance_until(lambda: bool(engine.run.blocked_gates))
    alone = next(g for g in engine.run.gates if g.name is GateName.ALONE)
    assert alone.status is GateStatus.BLOCKED and "bob@desk" in alone.evidence
    assert harness.cluster.calls == []
    await harness.clock.advance_until(lambda: bool(harness.cluster.calls), 200)
    assert harness.clock.now() > 30, "the Lease was taken before it was observed unchanged for its duration"
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_pdb_rejection_shows_server_message_and_retries_on_pdb_change(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    rejected_at: list[float] = []

    def reject_by_pdb(pod: PodKey) -> Reply[EvictionReceipt] | None:
        if pod.name != "zk-0" or len(rejected_at) > 1:
            return None
        rejected_at.append(harness.clock.now())
        cause = StatusCause("DisruptionBudget", "The disruption budget zk-pdb needs 2 healthy pods and has 2 currently")
        return Rejection(429, "TooManyRequests", "Cannot evict pod", harness.clock.now(), (cause,), retry_after=10)

    harness.cluster.on_evict = reject_by_pdb
    engine = await start_run(harness, ("node-1",))
    await harness.clock.advance_until(lambda: len(rejected_at) == 1 and engine.run.status is RunStatus.RUNNING)
    await harness.clock.advance_until(
        lambda: "needs 2 healthy" in (engine.run.gates[0].evidence if engine.run.gates else "")
    )
    harness.world.budget_version += 1
    await harness.clock.advance_until(lambda: len(rejected_at) == 2)
    assert rejected_at[1] - rejected_at[0] < 3, "the retry waited for Retry-After instead of the PDB change"
    await wait_for_run_end(harness)


@pytest.mark.parametrize("applied", [True, False])
async def test_lost_eviction_reply_is_resolved_by_read_before_retry(tmp_path: Path, applied: bool) -> None:
    harness = make_harness(tmp_path)
    lost: list[str] = []

    def lose_reply(pod: PodKey) -> Reply[EvictionReceipt] | None:
        if pod.name != "zk-0" or lost:
            return None
        lost.append(pod.uid)
        if applied:
            harness.world.evict(pod)
        return NoResponse("connection reset", harness.clock.now())

    harness.cluster.on_evict = lose_reply
    await start_run(harness, ("node-1",))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE
    assert harness.cluster.calls.count("evict zk-0") == (1 if applied else 2)


async def test_leader_is_polled_before_followers(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    await harness.run_until_complete(harness.service.review(("node-1",), FAST_OPTIONS))
    leader = harness.world.pods[harness.world.leader].name
    first, *others = harness.members.polls[-3:]
    assert first[1] == leader and all(at > first[0] for at, _ in others)


@pytest.mark.slow
async def test_members_rejoin_when_only_followers_report_leader(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The leader serves no clients (leaderServes=no) and has no AdminServer, so its zxid is unknown."""
    harness = make_harness(tmp_path)
    poll = harness.members.poll

    async def poll_hiding_leader(
        ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True
    ) -> MemberReport:
        report = await poll(ensemble, pod, timeout, detail=detail)
        if report.mode is ServerMode.LEADER:
            return replace(report, mode=ServerMode.LOOKING, zxid=None)
        return replace(report, leader_synced_at=report.at) if report.mode is ServerMode.FOLLOWER else report

    monkeypatch.setattr(harness.members, "poll", poll_hiding_leader)
    await start_run(harness, ALL_NODES)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert len([call for call in harness.cluster.calls if call.startswith("evict zk")]) == 3


@pytest.mark.parametrize("mode", [ServerMode.UNKNOWN, ServerMode.UNREACHABLE])
async def test_one_leader_timeout_does_not_block_plan(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, mode: ServerMode
) -> None:
    harness = make_harness(tmp_path)
    leader, poll = harness.world.pods[harness.world.leader].name, harness.members.poll
    timeouts_left = 1

    async def poll_with_timeouts(
        ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True
    ) -> MemberReport:
        nonlocal timeouts_left
        report = await poll(ensemble, pod, timeout, detail=detail)
        if pod.name != leader or not timeouts_left:
            return report
        timeouts_left -= 1
        return MemberReport(pod.key, report.at, mode, error="no answer in time", duration=timeout)

    monkeypatch.setattr(harness.members, "poll", poll_with_timeouts)
    assert (await harness.run_until_complete(harness.service.review(("node-1",), FAST_OPTIONS))).can_start
    timeouts_left = 9
    blocked_plan = await harness.run_until_complete(harness.service.review(("node-1",), FAST_OPTIONS))
    assert [f.code for f in blocked_plan.stops] == ["quorum-unknown"]
    assert timeouts_left == 7, "the review must poll the leader exactly twice"


async def test_review_retries_pending_voter_list_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_harness(tmp_path)
    read_config, call_count = harness.members.read_config, 0

    async def read_config_late(ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        nonlocal call_count
        call_count += 1
        return (
            NoResponse("zk-0: no answer yet", harness.clock.now(), pending=True)
            if call_count == 1
            else await read_config(ensemble, pods)
        )

    monkeypatch.setattr(harness.members, "read_config", read_config_late)
    assert (await harness.run_until_complete(harness.service.review(("node-1",), FAST_OPTIONS))).can_start
    assert call_count == 2


async def test_review_of_missing_node_returns_blocked_plan_and_changes_nothing(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    plan = await harness.run_until_complete(harness.service.review(("node-9",), FAST_OPTIONS))
    assert [f.code for f in plan.stops] == ["node-not-found"]
    assert harness.cluster.calls == [] and not harness.world.leases
    with pytest.raises(PlanBlockedError):
        harness.service.start(plan)


async def test_read_only_service_does_not_start_run(tmp_path: Path) -> None:
    harness = make_harness(tmp_path, read_only=True)
    plan = await harness.run_until_complete(harness.service.review(("node-1",), FAST_OPTIONS))
    with pytest.raises(ReadOnlyError):
        harness.service.start(plan)
    assert not (tmp_path / "runs").exists()


async def test_second_concurrent_run_is_rejected(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-1",))
    with pytest.raises(RunInProgressError):
        harness.service.start(engine.run.plan)
    engine.send_command(RunCommand(CommandKind.ABORT))
    await wait_for_run_end(harness)


async def test_review_detects_missing_permission(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.cluster.denied = frozenset({"create pods"})
    plan = await harness.run_until_complete(harness.service.review(("node-1",), FAST_OPTIONS))
    (stop,) = plan.stops
    assert stop.code == "permission" and "create pods/eviction in default" in stop.text


async def test_subscribers_are_notified_and_can_unsubscribe(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-1",))
    async with engine.subscribe() as event:
        await harness.clock.advance_until(event.is_set)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_cancelled_run_task_awaits_change_in_flight(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.cluster.evict_delay = 3.0
    engine = await start_run(harness, ("node-1",))
    await harness.clock.advance_until(lambda: "zk-0" in engine.run.in_flight)
    assert harness.service.task is not None
    harness.service.task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await wait_for_run_end(harness)
    assert find_events(engine.journal.events, "reply", pod="zk-0", outcome="granted")
    last = engine.journal.events[-1]
    assert (last.kind, last.data["cordoned"]) == ("note", ["node-1"]) and "node-1" in last.text


async def test_frozen_leader_blocks_cordons_and_evictions(tmp_path: Path) -> None:
    """Followers report `follower` for seconds after the leader freezes, which is not a quorum."""
    harness = make_harness(tmp_path)
    plan = await harness.run_until_complete(harness.service.review(("node-1", "node-2", "node-3"), FAST_OPTIONS))
    leader = harness.world.pods[harness.world.leader]
    harness.world.freeze(leader, 6)
    engine = harness.service.start(plan)
    await harness.clock.advance_until(lambda: bool(engine.run.gates))
    quorum = next(g for g in engine.run.gates if g.name is GateName.QUORUM)
    assert quorum.status is GateStatus.WAITING
    modes = {harness.world.get_mode(p) for p in harness.world.list_members() if p is not leader}
    assert modes == {ServerMode.FOLLOWER}
    assert not any(c.startswith(("evict", "cordon")) for c in harness.cluster.calls)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_review_finds_ensemble_missing_from_watch_cache(tmp_path):
    harness = make_harness(tmp_path)
    list_statefulsets = harness.cluster.list_statefulsets

    async def list_from_stale_cache(namespace, *, allow_cached=False):
        reply = await list_statefulsets(namespace)
        return replace(reply, value=()) if allow_cached else reply

    harness.cluster.list_statefulsets = list_from_stale_cache
    snapshot = await harness.run_until_complete(
        read_snapshot(
            harness.cluster, harness.members, harness.clock, SnapshotScope((), ("node-1",), for_drain_filters=True)
        )
    )
    assert [ensemble.name for ensemble in discover_ensembles(snapshot)] == ["zk"]


async def test_slow_session_reads_do_not_expire_evidence(tmp_path: Path) -> None:
    """On a slow network, one connection to each member is open and the next takes 2.4 s."""
    harness = make_harness(tmp_path)
    connected_uids = set()

    def add_connect_delay(request):
        async def delayed_request(ensemble, pod, *args, **options):
            if pod.uid in connected_uids:
                await harness.clock.sleep(2.4)
            connected_uids.add(pod.uid)
            return await request(ensemble, pod, *args, **options)

        return delayed_request

    harness.members.poll, harness.members.read_sessions = (
        add_connect_delay(harness.members.poll),
        add_connect_delay(harness.members.read_sessions),
    )
    (ensemble_view,) = harness.build_view().ensembles
    leaders = frozenset(m.pod.uid for m in ensemble_view.members if m.pod.name == ensemble_view.quorum.leader)
    scope = SnapshotScope((ensemble_view.ensemble,), for_gates=True, sessions=True, leaders=leaders)
    snapshot = await harness.run_until_complete(read_snapshot(harness.cluster, harness.members, harness.clock, scope))
    newest = max(report.at for report in snapshot.reports.values())
    assert snapshot.evaluate_quorum(ensemble_view.ensemble, newest).serving == len(snapshot.sessions) == 3


async def test_bug_after_a_read_fails_the_run_instead_of_hanging(tmp_path, monkeypatch):
    def fail(*_):
        raise LookupError

    monkeypatch.setattr("zktui.maintenance.engine.records.recorder.RunRecorder.on_snapshot", fail)
    harness = make_harness(tmp_path)
    await start_run(harness, ALL_NODES)
    assert (await wait_for_run_end(harness)).reason_code == "internal-error"


async def test_bug_in_a_parallel_read_is_named_without_its_secrets(tmp_path, monkeypatch):
    async def fail(*_, **__):
        raise LookupError("https://ops:hunter2@proxy is down")

    harness = make_harness(tmp_path)
    await start_run(harness, ALL_NODES)
    monkeypatch.setattr(harness.members, "poll", fail)

    run = await wait_for_run_end(harness)

    assert run.reason == f"Internal error: the run stopped (LookupError: https://{REDACTED}@proxy is down)"
