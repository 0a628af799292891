"""Tests that a run killed at any point can be resumed from its Lease, on the same machine or on another."""

import functools

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.schedules.runner import FaultProfile
from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.maintenance.sim.killed_runs import FAST_OPTIONS, KillSchedule, make_kill_schedule, run_schedule
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.resume.restore import IN_DOUBT_TIMEOUT
from zktui.maintenance.state.effects import CordonNode, EvictPod
from zktui.maintenance.state.lease_record import decode_record
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.object_names import STATE_ANNOTATION


@functools.cache
def run_baseline() -> KillSchedule:
    """Return the simulation of a run that is never killed."""
    sim = run_schedule(make_kill_schedule(0))
    sim.assert_completed()
    return sim


def list_kill_points() -> list[int]:
    return list(range(1, run_baseline().input_count + 1))


def list_change_points() -> list[int]:
    return run_baseline().change_inputs


@functools.cache
def run_baseline_without_spare() -> KillSchedule:
    """Return the baseline without a spare node, in which each member rejoins only after its own node is uncordoned."""
    sim = run_schedule(make_kill_schedule(0, spare_nodes=0))
    sim.assert_completed()
    return sim


def test_baselines_cover_every_step_and_change() -> None:
    """The kill points that the other tests use include every step and every change."""
    node_steps = {step for sim in (run_baseline(), run_baseline_without_spare()) for _, step, _ in sim.steps}
    assert node_steps >= set(NodeStep) - {NodeStep.LEFT_CORDONED, NodeStep.SKIPPED, NodeStep.STOPPED, NodeStep.VERIFIED}
    pod_steps = set[PodStep]().union(*(steps for _, _, steps in run_baseline().steps))
    assert pod_steps >= {PodStep.PENDING, PodStep.EVICT, PodStep.TERMINATING, PodStep.SCHEDULED, PodStep.REJOINED}
    assert len(list_change_points()) == 8, "two cordons, two uncordons, four evictions"


@pytest.mark.parametrize("shard", range(10))
@pytest.mark.slow
def test_run_killed_at_any_input_resumes_locally_without_double_eviction(shard: int) -> None:
    """The last request arrives at the API server, and the journal shows that it was sent."""
    for kill_at in list_kill_points()[shard::10]:
        run_schedule(make_kill_schedule(kill_at, same_machine=True)).assert_completed()


@pytest.mark.parametrize("local", [True, False], ids=["local", "remote"])
@pytest.mark.slow
def test_run_killed_while_member_waits_for_uncordon_resumes(local: bool) -> None:
    kill_points = [
        at
        for at, step, _ in run_baseline_without_spare().steps
        if step in (NodeStep.HOLD, NodeStep.UNCORDON, NodeStep.REJOIN)
    ]
    assert len(kill_points) > 8
    for kill_at in kill_points[::3]:
        run_schedule(make_kill_schedule(kill_at, same_machine=local, spare_nodes=0)).assert_completed()


@pytest.mark.slow
@pytest.mark.parametrize("shard", range(4))
def test_run_killed_at_any_input_resumes_remotely_without_double_eviction(shard: int) -> None:
    """The other machine has different clocks, and only the Lease shows what was sent."""
    for kill_at in list_kill_points()[shard::12]:
        run_schedule(make_kill_schedule(kill_at, same_machine=False)).assert_completed()


@pytest.mark.parametrize("local", [True, False], ids=["local", "remote"])
@pytest.mark.parametrize("delivery", ["lost", "late"])
@pytest.mark.slow
def test_run_killed_while_sending_any_change_resumes(delivery: str, local: bool) -> None:
    """The Lease records the intended change, but not whether it was sent or may still arrive."""
    for kill_at in list_change_points():
        run_schedule(make_kill_schedule(kill_at, delivery=delivery, same_machine=local)).assert_completed()


@pytest.mark.slow
def test_no_pod_is_evicted_while_eviction_is_in_doubt() -> None:
    kill_at = next(at for at, _, steps in run_baseline().steps if PodStep.EVICT in steps)
    sim = run_schedule(make_kill_schedule(kill_at, delivery="lost", same_machine=False))
    sim.assert_completed()
    successor = sim.engines[-1]
    sent = [(event.timestamp, event) for event in successor.journal if event.kind == "evict"]
    assert sent, "the resumed run must send the eviction"
    killed_at = float(next(line for line in sim.log if "is killed" in line).split()[0])
    resumed_log = sim.log[sim.log.index(_find_log_line(sim, "taken up")) :]
    first_eviction_at = float(next(line for line in resumed_log if " evict " in line).split()[0])
    assert first_eviction_at - killed_at >= IN_DOUBT_TIMEOUT, (
        "the retry must wait until the first request has timed out"
    )


def _find_log_line(sim: KillSchedule, text: str) -> str:
    return next(line for line in sim.log if text in line)


def test_local_resume_does_not_wait_for_unjournaled_eviction() -> None:
    """The kill comes after the Lease's intent and before the journal entry, so the journal proves nothing was sent."""
    journaled_at = next(at for at, _, steps in run_baseline().steps if PodStep.EVICT in steps)
    sim = run_schedule(make_kill_schedule(journaled_at - 1, same_machine=True))
    sim.assert_completed()
    assert sim.now < run_baseline().now + IN_DOUBT_TIMEOUT


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("local", [True, False], ids=["local", "remote"])
def test_run_killed_during_hold_keeps_holding_node(local: bool) -> None:
    kill_at = next(at for at, step, _ in run_baseline().steps if step is NodeStep.HOLD)
    sim = make_kill_schedule(
        kill_at, same_machine=local, options=replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 120.0))
    )
    run_schedule(sim).assert_completed()
    hold_started_at = float(_find_log_line(sim, " hold " if local else "taken up").split()[0])
    uncordoned_at = float(_find_log_line(sim, "Uncordoning node-1").split()[0])
    # Another machine's clock may be minutes off, so the hold restarts there.
    assert 118 <= uncordoned_at - hold_started_at <= 125, "the hold must keep its duration"


@pytest.mark.slow
def test_run_survives_three_kills() -> None:
    """Each successor writes its own record, from which the next one can resume."""
    max_kills = 0
    for kill_at in list_kill_points()[5::9]:
        sim = run_schedule(make_kill_schedule(kill_at, same_machine=False, kill_count=3))
        sim.assert_completed()
        max_kills = max(max_kills, sum(engine.dead for engine in sim.engines))
    assert max_kills == 3, "no run was killed three times"


@pytest.mark.slow
def test_run_with_leases_in_two_namespaces_resumes() -> None:
    baseline = run_schedule(make_kill_schedule(0, second_ensemble=True))
    baseline.assert_completed()
    assert set(baseline.world.leases) == {"default", "other"}
    for kill_at in range(3, baseline.input_count, 11):
        for local in (True, False):
            run_schedule(make_kill_schedule(kill_at, same_machine=local, second_ensemble=True)).assert_completed()


@pytest.mark.parametrize("shard", range(4))
@pytest.mark.slow
def test_run_killed_under_api_faults_keeps_invariants(shard: int) -> None:
    """Replies are lost or rejected before and after each kill, including replies for the Lease."""
    faults, statuses = FaultProfile(loss_rate=0.12, reject_rate=0.08, read_error_rate=0.05, slow_rate=0.05), set[str]()
    for seed in range(shard, 28, 4):
        sim = run_schedule(
            make_kill_schedule(10 + seed, same_machine=seed % 2 == 0, seed=seed, faults=faults, kill_count=2)
        )
        statuses.add(sim.engines[-1].state.run.status)
        assert all(count == 1 for count in sim.granted_evictions.values()), (seed, sim.granted_evictions)
    assert RunStatus.DONE in statuses


@pytest.mark.slow
def test_only_one_of_two_concurrent_resumes_continues() -> None:
    for kill_at in list_kill_points()[6::6]:
        sim = run_schedule(make_kill_schedule(kill_at, same_machine=False, resumer_count=2))
        if len(sim.engines) < 3:
            continue
        statuses = sorted(engine.state.run.status for engine in sim.engines[1:])
        assert statuses == [RunStatus.DONE, RunStatus.FAILED], [engine.state.run.message for engine in sim.engines]
        loser = next(engine for engine in sim.engines[1:] if engine.state.run.status is RunStatus.FAILED)
        sent = [e for e in loser.journal if e.kind in ("evict", "cordon", "uncordon")]
        assert not sent, "a run without the Lease must send no changes"
        assert loser.state.run.reason_code in ("lease-lost", "taken-over")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("replaced", [False, True], ids=["deleted", "replaced"])
def test_resume_succeeds_when_node_was_deleted_or_replaced(replaced: bool) -> None:
    """There is nothing to uncordon, and a new node of the same name is never modified."""
    for step in (NodeStep.DRAIN, NodeStep.HOLD, NodeStep.UNCORDON):
        at = next(at for at, node_step, _ in run_baseline().steps if node_step is step)
        sim = make_kill_schedule(at)

        def kill_and_delete_node(engine: object, sim: KillSchedule = sim) -> None:
            KillSchedule.kill(sim, engine)  # pyright: ignore[reportArgumentType]  # typed as object
            sim.delete_node("node-1", replaced=replaced)

        sim.kill = kill_and_delete_node
        run_schedule(sim)
        successor = sim.engines[-1]
        assert successor.state.run.status is RunStatus.DONE, successor.state.run.message
        assert not successor.state.run.cordoned
        if replaced:
            assert sim.world.nodes["node-1"].version == 99, "the replacement node was modified"


@pytest.mark.slow
def test_abandon_reports_cordoned_nodes_and_changes_nothing() -> None:
    for kill_at in list_kill_points()[4::5]:
        sim = run_schedule(make_kill_schedule(kill_at, abandoning=True))
        if len(sim.engines) < 2:
            continue
        successor = sim.engines[-1]
        assert successor.state.run.status is RunStatus.ABORTED, successor.state.run.message
        cordoned = {n.name for n in sim.world.nodes.values() if n.unschedulable}
        assert set(successor.state.run.cordoned) == cordoned
        assert all(name in successor.state.run.message for name in cordoned)
        lease = sim.world.leases[NAMESPACE]
        assert lease.holder == "" and decode_record(lease.annotations[STATE_ANNOTATION]).status is RunStatus.ABORTED


def test_resume_leaves_node_recordoned_by_someone_else() -> None:
    """A cordon without the run's annotation belongs to someone else and remains."""
    kill_at = next(at for at, step, _ in run_baseline().steps if step is NodeStep.HOLD)
    sim = make_kill_schedule(kill_at)

    versions = []

    def kill_and_recordon(engine: object) -> None:
        KillSchedule.kill(sim, engine)  # pyright: ignore[reportArgumentType]  # typed as object
        node = sim.world.nodes["node-1"]
        node.annotations.clear()
        node.version += 1
        node.cordoned_by_engine = False
        versions.append(node.version)

    sim.kill = kill_and_recordon
    run_schedule(sim)
    assert sim.engines[-1].state.run.status is RunStatus.DONE
    assert sim.world.nodes["node-1"].unschedulable
    assert sim.world.nodes["node-1"].version == versions[0], "the node was changed after the foreign cordon"


def test_every_change_is_recorded_in_lease_before_it_is_sent() -> None:
    sim = make_kill_schedule(0)
    intents: list[tuple[str, str]] = []
    original_hook = sim.on_sent

    def check_intent(engine: object, change: object) -> None:
        original_hook(engine, change)  # pyright: ignore[reportArgumentType]  # typed as object
        if isinstance(change, EvictPod | CordonNode):
            record = decode_record(sim.world.leases[NAMESPACE].annotations[STATE_ANNOTATION])
            if isinstance(change, EvictPod) and change.pod.name.startswith("web-"):
                assert record.intent is None and change.pod.uid in record.evicted
                intents.append(("batch", change.pod.uid))
                return
            assert record.intent is not None
            intents.append(record.intent)
            target = change.pod.uid if isinstance(change, EvictPod) else change.node.name
            assert record.intent[1] == target

    sim.on_sent = check_intent
    run_schedule(sim).assert_completed()
    assert [action for action, _ in intents] == ["cordon", "batch", "evict", "uncordon"] * 2
