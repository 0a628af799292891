"""The outcome of a run says what is true, and the journal, the Lease and the report all have the same one."""

import random

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, list_advice, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    EXEC,
    REBOOT,
    advance_time,
    is_cordoned,
    make_work_harness,
    read_record,
    resume_by_id,
    wait_for_command,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.journals import find_events
from zktui.cli.handlers.run_follower import format_ending, get_exit_code
from zktui.maintenance.model.options import Hold, HoldKind, NodeCheck
from zktui.maintenance.model.outcome import UnplannedKind
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import build_report
from zktui.maintenance.state.next_steps import UNCORDON_CONDITION
from zktui.safety.lease.run_header import RunStatus

pytestmark = pytest.mark.slow

LEAVE = replace(FAST_OPTIONS, hold=Hold(HoldKind.LEAVE))


def find_follower(harness, other_than=""):
    world = harness.world
    return next(p for p in world.list_members() if p.uid != world.leader and p.node not in ("", other_than))


def list_unplanned(run):
    return {event.kind: event for event in run.outcome.unplanned}


@pytest.mark.parametrize("spare_nodes", [0, 1])
async def test_healthy_run_has_nothing_unplanned_and_no_advice(tmp_path, spare_nodes):
    harness = make_work_harness(tmp_path, spare_nodes=spare_nodes)
    options = replace(REBOOT, acknowledged=frozenset({"elections"}))
    engine = await start_run(harness, tuple(harness.world.nodes), options)
    run = await wait_for_run_end(harness)
    assert (get_exit_code(run), run.outcome.unplanned, list_advice(run)) == (0, (), [])
    assert sorted(run.outcome.finished) == sorted(harness.world.nodes)
    assert build_report(engine.journal.events).elections


@pytest.mark.parametrize("seed", range(30))
async def test_run_without_faults_reports_nothing_unplanned_under_any_poll_timing(tmp_path, seed):
    rng = random.Random(seed)
    harness = make_work_harness(tmp_path, seed=seed, replicas=rng.choice((3, 3, 5)), spare_nodes=rng.choice((0, 1)))
    poll, longest = harness.members.poll, rng.choice((0.3, 0.7, 1.4))

    async def poll_late(*args, **kwargs):
        """Let each member answer at its own moment, so that a snapshot can span an election."""
        await harness.clock.sleep(rng.choice((0.0, rng.uniform(0.0, longest))))
        report = await poll(*args, **kwargs)
        await harness.clock.sleep(rng.choice((0.0, 0.0, rng.uniform(0.0, longest / 3))))
        return report

    leader = harness.world.pods[harness.world.leader].node
    engine = await start_run(harness, (leader,), FAST_OPTIONS)
    harness.members.poll = poll_late
    run = await wait_for_run_end(harness)
    assert (run.status, run.unplanned, harness.world.elections) == (RunStatus.DONE, (), 1)
    report = build_report(engine.journal.events)
    assert report.planned_elections
    assert report.list_other_outages("below majority") == ()


@pytest.mark.smoke
async def test_outage_right_after_the_runs_own_election_is_unplanned(tmp_path):
    harness = make_work_harness(tmp_path, spare_nodes=0)
    world, old_leader = harness.world, harness.world.pods[harness.world.leader]
    await start_run(harness, (old_leader.node,), replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 30)))
    await harness.clock.advance_until(lambda: world.leader not in ("", old_leader.uid))
    await advance_time(harness, 3)
    world.crash(find_follower(harness, old_leader.node), 4)
    assert UnplannedKind.OUTAGE in list_unplanned(await wait_for_run_end(harness))


async def hold_spare_node(tmp_path, replicas):
    """Return a harness whose run holds a node without a member, while the StatefulSet has these of five replicas."""
    harness = make_work_harness(tmp_path, replicas=5)
    harness.world.leader, harness.world.scaled_replicas = harness.world.find_pod("zk-0").uid, replicas
    await advance_time(harness, 30)
    engine = await start_run(harness, ("node-6",), replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 150)))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    return harness


@pytest.mark.parametrize("lag", [None, 0.5], ids=["seen together", "the pod's deletion is seen first"])
async def test_member_that_scaling_removes_did_not_go_down(tmp_path, lag):
    harness = await hold_spare_node(tmp_path, 5)
    world = harness.world
    if lag is not None:
        world.delete_pod(world.find_pod("zk-4"))
        harness.service.engine.send_command(RunCommand(CommandKind.NOTE))  # any command is followed by a snapshot
        await advance_time(harness, lag)
    world.scaled_replicas = 4
    (event,) = (await wait_for_run_end(harness)).unplanned
    assert (event.kind, event.subject, event.names) == (UnplannedKind.SCALE_DOWN, "zk", ("zk-4",))


@pytest.mark.parametrize(("stable_for", "went_down"), [(10, False), (70, True)])
async def test_member_that_scaling_adds_can_go_down_only_once_it_has_settled(tmp_path, stable_for, went_down):
    harness = await hold_spare_node(tmp_path, 4)
    world = harness.world
    world.scaled_replicas = 5
    await harness.clock.advance_until(lambda: (pod := world.find_pod("zk-4")) and pod.joined)
    await advance_time(harness, stable_for)
    world.crash(world.find_pod("zk-4"), 15)
    events = list_unplanned(await wait_for_run_end(harness))
    assert (events[UnplannedKind.SCALE_UP].names, UnplannedKind.MEMBER_DOWN in events) == (("zk-4",), went_down)


async def test_lost_quorum_and_a_member_that_stays_down_are_named_and_exit_with_3(tmp_path):
    harness = make_work_harness(tmp_path, spare_nodes=0, ordered=False)
    node = find_follower(harness).node
    engine = await start_run(harness, (node,), REBOOT)
    await wait_for_command(harness)
    frozen = find_follower(harness)
    harness.world.freeze(frozen, 1000)
    run = await wait_for_run_end(harness)

    unplanned, report = list_unplanned(run), build_report(engine.journal.events)
    assert (run.status, get_exit_code(run), list_advice(run)) == (RunStatus.DONE, 3, ["zktui status"])
    assert unplanned[UnplannedKind.MEMBER_DOWN].names == (frozen.name,)
    assert unplanned[UnplannedKind.OUTAGE].seconds == pytest.approx(
        report.sum_outage_seconds("below majority")[0], abs=8
    )
    assert frozen.name in run.outcome.ensembles[0].description
    assert run.message == report.message == read_record(harness)["message"] and report.outcome.is_degraded


async def test_member_that_recovers_within_the_final_wait_is_named_but_exits_with_0(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), FAST_OPTIONS)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    harness.world.freeze(find_follower(harness), 20)
    run = await wait_for_run_end(harness)
    assert (get_exit_code(run), [*list_unplanned(run)]) == (0, [UnplannedKind.MEMBER_DOWN])


async def test_member_that_was_down_at_the_start_changes_nothing(tmp_path):
    harness = make_work_harness(tmp_path)
    harness.world.freeze(find_follower(harness), 1000)
    await advance_time(harness, 10)
    await start_run(harness, ("node-4",), FAST_OPTIONS)
    run = await wait_for_run_end(harness)
    assert (get_exit_code(run), run.unplanned) == (0, ())


@pytest.mark.parametrize("replicas", [1, 2, 3])
async def test_member_that_waits_for_a_node_left_cordoned_does_not_count(tmp_path, replicas):
    harness = make_work_harness(tmp_path, replicas=replicas, spare_nodes=0)
    options = replace(LEAVE, accept_outage=True, acknowledged=frozenset({"elections"}))
    await start_run(harness, (f"node-{replicas}",), options)
    run = await wait_for_run_end(harness, timeout=25)
    assert (get_exit_code(run), run.unplanned, run.outcome.is_resumable) == (0, (), False)


async def test_another_member_counts_although_one_waits_for_a_node_left_cordoned(tmp_path):
    harness = make_work_harness(tmp_path, replicas=5, spare_nodes=0, ordered=False)
    node = find_follower(harness).node
    await start_run(harness, (node,), LEAVE)
    await harness.clock.advance_until(lambda: any(key.name.startswith("zk") for key in harness.world.evicted))
    harness.world.freeze(find_follower(harness, node), 1000)
    assert get_exit_code(await wait_for_run_end(harness)) == 3


async def test_resumed_run_remembers_the_members_at_its_start_and_its_unplanned_events(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    harness.world.boot_node("node-1")
    await advance_time(harness, 5)
    await harness.run_until_complete(harness.service.detach())
    harness.world.freeze(find_follower(harness), 1000)
    await advance_time(harness, 10)
    await resume_by_id(harness, engine.run.id)
    run = await wait_for_run_end(harness)
    assert (get_exit_code(run), list_unplanned(run)[UnplannedKind.REBOOT].names) == (3, ("node-1",))


async def test_dead_node_is_described_and_its_uncordon_is_advised_last_and_with_a_warning(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, ("node-4", "node-2"), replace(REBOOT, hold_timeout=30.0))
    await wait_for_command(harness)
    harness.world.nodes["node-4"].powered_off_at, harness.world.nodes["node-4"].ready = harness.clock.now(), False
    run = await wait_for_run_end(harness)
    assert list_advice(run) == [f"zktui resume {run.id}", "kubectl uncordon node-4"]
    assert run.outcome.remaining == ("node-4", "node-2") and "NotReady" in run.outcome.leftovers
    assert UNCORDON_CONDITION in format_ending(engine)[-1]
    report = to_markdown(build_report(engine.journal.events))
    assert report.index(f"resume {run.id}") < report.index(UNCORDON_CONDITION) < report.index("uncordon node-4")


async def test_abort_by_a_signal_is_not_attributed_to_the_user(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    engine.send_command(RunCommand(CommandKind.ABORT, text="SIGTERM"))
    await wait_for_run_end(harness)
    texts = [event.text for event in find_events(engine.journal.events, "abort")]
    assert len(texts) == 2 and all("SIGTERM" in text and " ann" not in text for text in texts)


async def measure_uncordon_delay(tmp_path, options, *, loses_quorum):
    """Return the seconds from the end of the node's work until its uncordon."""
    harness = make_work_harness(tmp_path, spare_nodes=0, ordered=False, reboots=options.until is not None)
    node = find_follower(harness).node
    engine = await start_run(harness, (node,), options)
    await wait_for_command(harness)
    if loses_quorum:
        harness.world.freeze(find_follower(harness), 1000)
    await harness.clock.advance_until(lambda: engine.run.node.work.outcome is not None)
    ended_at = harness.clock.now()
    await harness.clock.advance_until(lambda: not is_cordoned(harness, node))
    await harness.run_until_complete(harness.service.detach())
    return harness.clock.now() - ended_at


@pytest.mark.parametrize(
    ("options", "loses_quorum", "earliest", "latest"),
    [
        (replace(REBOOT, no_wait_for=frozenset({NodeCheck.AGENTS})), False, 0, 2),  # That check takes its own 10 s.
        (REBOOT, True, 0, 2),
        (replace(REBOOT, hold=Hold(HoldKind.SECONDS, 45.0)), True, 45, 62),
        (EXEC, False, 10, 23),
        (EXEC, True, 1, 12),
    ],
)
async def test_lost_quorum_skips_the_second_heartbeat_but_never_a_hold(
    tmp_path, options, loses_quorum, earliest, latest
):
    assert earliest <= await measure_uncordon_delay(tmp_path, options, loses_quorum=loses_quorum) <= latest
