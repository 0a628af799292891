"""--exec and --until on a drained node, in virtual time."""

import json

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.held_runs import break_quorum
from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    EXEC,
    REBOOT,
    REPLACE,
    advance_time,
    choose,
    is_cordoned,
    make_work_harness,
    read_record,
    set_script,
    wait_for_choices,
    wait_for_command,
)
from tests.unit.maintenance.sim.cluster import SimNode, SimPod
from tests.unit.maintenance.sim.journals import find_events
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.cli.handlers.run_prompts import find_prompt
from zktui.core.interfaces import Rejection
from zktui.maintenance.model.node_work import WaitKind, WorkChoice, WorkOutcome
from zktui.maintenance.model.options import Hold, HoldKind, NodeCheck
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.safety.journal.file import to_json
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName
from zktui.safety.model.object_names import RUN_ANNOTATION

pytestmark = pytest.mark.slow

ALL_NODES = ("node-1", "node-2", "node-3", "node-4")
ALL_CHOICES = (WorkChoice.RETRY, WorkChoice.CONTINUE, WorkChoice.LEAVE)


@pytest.mark.smoke
@pytest.mark.parametrize("code", [0, 255])
async def test_each_node_is_rebooted_once_while_empty_and_cordoned(tmp_path, code):
    harness = make_work_harness(tmp_path, code=code)
    world, script, cordon = harness.world, harness.launcher.script, harness.world.cordon

    def check_start(name):
        record = read_record(harness)
        assert record["doing"] == ["exec", name]
        assert record["nodes"][record["at"]]["work"]["bootId"] == "boot-1"
        assert harness.service.engine.journal.events[-1].kind == "exec"
        assert is_cordoned(harness, name) and world.has_quorum()
        assert name not in {pod.node for pod in world.list_members()}
        return script(name)

    def check_uncordon(node, unschedulable, annotations):
        assert unschedulable or world.nodes[node.name].info.boot_id == "boot-2"
        return cordon(node, unschedulable, annotations)

    harness.launcher.script, world.cordon = check_start, check_uncordon
    engine = await start_run(harness, ALL_NODES, REBOOT)
    run = await wait_for_run_end(harness)
    assert (run.status, run.cordoned) == (RunStatus.DONE, ())
    assert sorted(harness.launcher.processes) == [(name, 1) for name in ALL_NODES]
    assert {node.work.outcome for node in run.nodes} == {WorkOutcome.COMPLETED}
    assert {node.health.after.kernel_version for node in run.nodes} == {"6.1.0-2"}
    assert "hunter2" in engine.exec_output.lines[0]
    assert "hunter2" not in json.dumps([to_json(event) for event in engine.journal.events]) + repr(run)
    assert not list(tmp_path.glob("runs/*.command"))


@pytest.mark.parametrize("missing", ["new boot ID", "any boot ID", "Ready", "heartbeat"])
async def test_reboot_needs_every_condition(tmp_path, missing):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    await advance_time(harness, 25)  # The old kubelet renews its Lease meanwhile.
    node = harness.world.nodes["node-4"]
    if missing != "new boot ID":
        harness.world.boot_node("node-4")
    node.ready = missing != "Ready"
    if missing == "heartbeat":
        node.powered_off_at = harness.clock.now()
    if missing == "any boot ID":
        node.info = replace(node.info, boot_id="")
    await advance_time(harness)
    assert engine.run.node.active_work is not None and is_cordoned(harness, "node-4")


async def test_reboot_without_readable_node_lease_warns_once(tmp_path):
    harness = make_work_harness(tmp_path)
    harness.world.get_node_lease = lambda name: Rejection(403, "Forbidden", "forbidden", 0.0)
    engine = await start_run(harness, ("node-4",), REBOOT)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert len(find_events(engine.journal.events, "note", "heartbeat-unavailable")) == 1


async def test_reboot_before_the_command_does_not_count(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, ("node-2",), REBOOT)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.DRAINED))
    harness.world.boot_node("node-2")
    await wait_for_command(harness)
    await advance_time(harness)
    assert engine.run.node.active_work is not None


async def test_until_alone_counts_a_reboot_right_after_the_drain(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-2",), replace(REBOOT, exec=None))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.DRAINED))
    harness.world.boot_node("node-2")
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert not harness.launcher.processes


@pytest.mark.parametrize(("renewals", "uncordoned"), [(1, False), (2, True)])
async def test_exec_alone_needs_two_renewals(tmp_path, renewals, uncordoned):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, ("node-4",), EXEC)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.UNCORDON))
    harness.world.nodes["node-4"].powered_off_at = (harness.clock.now() // 10 + renewals) * 10 + 1
    await advance_time(harness)
    assert is_cordoned(harness, "node-4") is not uncordoned


async def test_hold_follows_the_work_and_heartbeat_check_follows_the_hold(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(REBOOT, hold=Hold(HoldKind.SECONDS, 20.0)))
    await harness.clock.advance_until(lambda: engine.run.node.is_held)
    assert engine.run.node.health.has_rebooted
    await advance_time(harness, 18)
    assert engine.run.node.is_held
    harness.world.nodes["node-4"].powered_off_at = harness.clock.now()
    await advance_time(harness)
    assert engine.run.awaiting_node and is_cordoned(harness, "node-4")


async def test_hold_leave_runs_both_and_keeps_the_cordon(tmp_path):
    harness = make_work_harness(tmp_path)
    await start_run(harness, ("node-2",), replace(REBOOT, hold=Hold(HoldKind.LEAVE)))
    run = await wait_for_run_end(harness)
    assert (run.status, run.cordoned, run.nodes[0].health.has_rebooted) == (RunStatus.DONE, ("node-2",), True)


@pytest.mark.parametrize("command", [CommandKind.UNCORDON, CommandKind.SKIP])
async def test_node_is_not_released_while_its_command_runs(tmp_path, command):
    harness = make_work_harness(tmp_path, seconds=500)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    engine.send_command(RunCommand(command, confirmation="node-4"))
    await advance_time(harness, 90)
    assert engine.run.has_running_command and is_cordoned(harness, "node-4")


async def test_skipped_node_gets_no_command(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-2",), REBOOT)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.DRAIN))
    engine.send_command(RunCommand(CommandKind.SKIP))
    assert (await wait_for_run_end(harness)).cordoned == ()
    assert not harness.launcher.processes


# --- the checks before the command


def take_over_cordon(harness):
    harness.world.nodes["node-4"].annotations[RUN_ANNOTATION] = "another-run"


def put_member_on_node(harness):
    harness.world.find_pod("zk-0").node = "node-4"


def freeze_followers(harness):
    for pod in harness.world.list_members():
        if pod.uid != harness.world.leader:
            harness.world.freeze(pod, 600.0)


@pytest.mark.parametrize("disturb", [take_over_cordon, put_member_on_node, freeze_followers])
async def test_cluster_is_read_again_after_the_announcement(tmp_path, disturb):
    harness = make_work_harness(tmp_path)
    put_lease = harness.world.put_lease

    def disturb_at_announcement(lease, *, create):
        reply = put_lease(lease, create=create)
        if read_record(harness).get("doing") == ["exec", "node-4"]:
            disturb(harness)
        return reply

    harness.world.put_lease = disturb_at_announcement
    await start_run(harness, ("node-4",), replace(REBOOT, hold_timeout=20.0))
    run = await wait_for_run_end(harness)
    assert not harness.launcher.processes
    assert (get_exit_code(run), is_cordoned(harness, "node-4")) == (3, True)


async def test_uncordon_by_someone_else_pauses_before_the_command(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-2",), REBOOT)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    harness.world.nodes["node-2"].unschedulable = False
    harness.world.add_pod(SimPod("web-9", "pod-999", "node-2", is_member=False, running_at=-99))
    await advance_time(harness)
    assert engine.run.status is RunStatus.PAUSED and not harness.launcher.processes
    engine.send_command(RunCommand(CommandKind.RESUME))
    await wait_for_command(harness)
    assert is_cordoned(harness, "node-2") and "evict web-9" in harness.cluster.calls
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("replicas", [1, 2])
async def test_command_runs_during_an_accepted_outage(tmp_path, replicas):
    harness = make_work_harness(tmp_path, spare_nodes=0, replicas=replicas)
    await start_run(harness, ("node-1",), replace(REBOOT, accept_outage=True))
    await wait_for_command(harness)
    assert not harness.world.has_quorum()
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_leader_that_returns_under_its_name_is_not_said_to_have_changed(tmp_path):
    harness = make_work_harness(tmp_path, spare_nodes=0, replicas=1)
    engine = await start_run(harness, ("node-1",), replace(REBOOT, accept_outage=True))
    await wait_for_run_end(harness)
    (text,) = (event.text for event in engine.journal.events if event.code == "leader-changed")
    assert text.count("zk-0") == 1


async def test_accept_outage_does_not_cover_another_members_failure(tmp_path):
    harness = make_work_harness(tmp_path, spare_nodes=0)
    engine = await start_run(harness, ("node-2",), replace(REBOOT, accept_outage=True, hold_timeout=20.0))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    break_quorum(harness)
    assert get_exit_code(await wait_for_run_end(harness)) == 3
    assert not harness.launcher.processes


# --- failures


@pytest.mark.parametrize(("options", "code"), [(REBOOT, 1), (EXEC, 255), (REPLACE, 255)])
async def test_failed_command_waits_for_a_choice_even_if_the_node_reboots(tmp_path, options, code):
    harness = make_work_harness(tmp_path, code=code)
    engine = await start_run(harness, ("node-4", "node-2"), replace(options, hold_timeout=30.0))
    await wait_for_choices(harness, engine)
    await advance_time(harness, 90)
    assert engine.run.node.work.problem and engine.run.node.work.choices == ALL_CHOICES
    choose(engine, WorkChoice.STOP)
    run = await wait_for_run_end(harness)
    assert (get_exit_code(run), run.cordoned) == (1, ("node-4",))


@pytest.mark.parametrize("code", [1, 255])
async def test_retry_runs_the_command_again_once(tmp_path, code):
    harness = make_work_harness(tmp_path, code=code, reboots=False)
    engine = await start_run(harness, ("node-4",), REBOOT)
    work = await wait_for_choices(harness, engine)
    assert bool(work.problem) is (code == 1)
    set_script(harness)
    choose(engine, WorkChoice.RETRY)
    choose(engine, WorkChoice.RETRY)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert list(harness.launcher.processes) == [("node-4", 1), ("node-4", 2)]


async def test_retry_after_255_is_dropped_if_the_node_has_rebooted(tmp_path):
    harness = make_work_harness(tmp_path, code=255, reboots=False)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_choices(harness, engine)
    choose(engine, WorkChoice.RETRY)
    harness.world.boot_node("node-4")
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert len(harness.launcher.processes) == 1


async def test_node_that_stays_up_after_255_is_reported_after_a_minute_of_each_attempt(tmp_path):
    harness = make_work_harness(tmp_path, code=255, reboots=False)
    engine = await start_run(harness, ("node-4",), REBOOT)
    for attempt in (1, 2):
        await wait_for_choices(harness, engine)
        first_prompt = find_prompt(engine.run)
        await advance_time(harness, 55)
        assert (engine.run.node.work.attempts, engine.run.node.work.wait_kind) == (attempt, WaitKind.STILL_UP)
        await advance_time(harness, 10)
        assert engine.run.node.work.wait_kind is WaitKind.NOT_REBOOTING
        assert find_prompt(engine.run).text != first_prompt.text
        choose(engine, WorkChoice.RETRY)
    set_script(harness)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize(("code", "is_off"), [(255, True), (0, False)])
async def test_node_that_is_down_or_whose_command_succeeded_is_an_ordinary_wait(tmp_path, code, is_off):
    harness = make_work_harness(tmp_path, code=code, reboots=False)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_choices(harness, engine)
    if is_off:
        harness.world.nodes["node-4"].powered_off_at = harness.clock.now()
    await advance_time(harness, 90)
    assert engine.run.node.work.wait_kind is WaitKind.ORDINARY
    harness.world.boot_node("node-4")
    await harness.clock.advance_until(lambda: engine.run.node.work.wait_kind is WaitKind.HEARTBEAT)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("options", [EXEC, REBOOT], ids=["two heartbeats", "one heartbeat"])
async def test_healthy_run_never_asks_anything(tmp_path, options):
    harness = make_work_harness(tmp_path, reboots=options.until is not None)
    engine = await start_run(harness, ("node-4",), options)
    prompts = set()

    def has_ended():
        prompts.add(prompt.text if (prompt := find_prompt(engine.run)) else "")
        return engine.run.status.has_ended

    await harness.clock.advance_until(has_ended)
    assert (engine.run.status, prompts) == (RunStatus.DONE, {""})


async def test_continue_after_a_failure_still_waits_for_the_reboot(tmp_path):
    harness = make_work_harness(tmp_path, code=1, reboots=False)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_choices(harness, engine)
    choose(engine, WorkChoice.CONTINUE)
    await advance_time(harness)
    assert is_cordoned(harness, "node-4")
    choose(engine, WorkChoice.CONTINUE)
    run = await wait_for_run_end(harness)
    assert (run.status, run.nodes[0].work.outcome) == (RunStatus.DONE, WorkOutcome.OVERRIDDEN)


@pytest.mark.parametrize("spare_nodes", [1, 2])
async def test_leave_keeps_the_cordon_and_goes_on(tmp_path, spare_nodes):
    harness = make_work_harness(tmp_path, code=1, reboots=False, spare_nodes=spare_nodes)
    engine = await start_run(harness, ALL_NODES, REBOOT)
    await wait_for_choices(harness, engine)
    choose(engine, WorkChoice.LEAVE, "node-2")
    assert engine.run.node.work.problem, "a choice for another node is ignored"
    set_script(harness)
    choose(engine, WorkChoice.LEAVE)
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    run = await wait_for_run_end(harness)
    assert (run.status, run.cordoned, run.nodes[1].step) == (RunStatus.DONE, ("node-4",), NodeStep.VERIFIED)


async def test_leave_is_not_offered_while_a_member_needs_the_node(tmp_path):
    harness = make_work_harness(tmp_path, code=1, spare_nodes=0)
    engine = await start_run(harness, ("node-1", "node-2"), REBOOT)
    assert WorkChoice.LEAVE not in (await wait_for_choices(harness, engine)).choices


@pytest.mark.parametrize(("seconds", "stopped"), [(500, True), (20, False)])
async def test_hold_timeout_bounds_command_and_until_together(tmp_path, seconds, stopped):
    harness = make_work_harness(tmp_path, seconds=seconds, reboots=False)
    await start_run(harness, ("node-4", "node-2"), replace(REBOOT, hold_timeout=30.0))
    await wait_for_command(harness)
    started = harness.clock.now()
    run = await wait_for_run_end(harness)
    assert 30 <= run.ended_at - started < 32
    assert (get_exit_code(run), run.cordoned) == (3, ("node-4",))
    assert harness.launcher.processes["node-4", 1].stopped is stopped
    assert ("interrupted" in run.message) is stopped


async def test_zero_hold_timeout_is_no_limit(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, ("node-4",), replace(REBOOT, hold_timeout=0.0))
    await advance_time(harness)
    assert engine.run.node.active_work is not None


async def test_abort_stops_the_command_and_records_its_outcome_as_unknown(tmp_path):
    harness = make_work_harness(tmp_path, seconds=500)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    engine.send_command(RunCommand(CommandKind.ABORT))
    assert harness.launcher.processes["node-4", 1].stopped
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.ABORTED and "interrupted" in run.message
    assert read_record(harness)["nodes"][0]["work"]["status"] == "unknown"


async def test_lost_lease_leaves_the_command_running(tmp_path):
    harness = make_work_harness(tmp_path, seconds=500)
    await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    lease = harness.world.leases["default"]
    harness.world.put_lease(replace(lease, holder="bob@desk"), create=False)
    run = await wait_for_run_end(harness)
    assert (get_exit_code(run), harness.launcher.processes["node-4", 1].stopped) == (1, False)
    assert run.has_running_command and "did not stop the command" in run.outcome.leftovers


# --- deleted and replaced nodes


@pytest.mark.parametrize("same_name", [False, True])
async def test_replaced_node_cannot_count_as_rebooted(tmp_path, same_name):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, ("node-4", "node-2"), REBOOT)
    await wait_for_command(harness)
    harness.world.delete_node("node-4", replaced=same_name)
    assert (await wait_for_choices(harness, engine)).choices == (WorkChoice.CONTINUE,)
    choose(engine, WorkChoice.STOP)
    assert get_exit_code(await wait_for_run_end(harness)) == 3


async def test_command_is_not_run_on_a_new_node_of_the_same_name(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-2",), EXEC)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    harness.world.delete_node("node-2", replaced=True)
    assert (await wait_for_run_end(harness)).nodes[0].work.outcome is WorkOutcome.NODE_GONE
    assert not harness.launcher.processes


async def test_replaced_waits_for_the_deletion_and_for_the_member(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False, spare_nodes=0)
    engine = await start_run(harness, ("node-2",), REPLACE)
    await wait_for_command(harness)
    await advance_time(harness, 20)
    assert "Node object" in engine.run.node.active_work.waiting_for
    harness.world.delete_node("node-2", replaced=False)
    await advance_time(harness, 20)
    assert "zk-1" in engine.run.node.active_work.waiting_for
    harness.world.nodes["node-9"] = SimNode("node-9", "node-999")
    run = await wait_for_run_end(harness)
    assert (run.status, [node.name for node in run.nodes]) == (RunStatus.DONE, ["node-2"])
    assert not any("node-9" in call for call in harness.cluster.calls)


async def test_member_waits_for_the_room_that_the_plan_expected_even_without_the_capacity_check(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False, spare_nodes=2)
    engine = await start_run(
        harness, ("node-4", "node-2"), replace(REPLACE, no_wait_for=frozenset({NodeCheck.CAPACITY}))
    )
    await wait_for_command(harness)
    harness.world.delete_node("node-4", replaced=False)
    harness.world.delete_node("node-5", replaced=False)
    await advance_time(harness, 20)
    assert [gate.name for gate in engine.run.gates if not gate.is_open] == [GateName.SCHEDULABLE]
    assert not is_cordoned(harness, "node-2")
    harness.world.nodes["node-9"] = SimNode("node-9", "node-999")
    await harness.clock.advance_until(lambda: ("node-2", 1) in harness.launcher.processes)
    assert harness.world.find_pod("zk-1").node == "node-9"


async def test_replaced_needs_the_members_new_node_to_be_ready(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, ("node-2",), REPLACE)
    await wait_for_command(harness)
    to_api_node = harness.world.to_api_node
    harness.world.to_api_node = lambda node: replace(to_api_node(node), ready=node.name != "node-4")
    harness.world.delete_node("node-2", replaced=False)
    await advance_time(harness, 20)
    assert "node-4" in engine.run.node.active_work.waiting_for and "NotReady" in engine.run.message
    del harness.world.to_api_node
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


# --- a repeated key press


async def test_second_uncordon_does_not_release_the_next_node(tmp_path):
    harness = make_work_harness(tmp_path, spare_nodes=2)
    harness.world.heartbeat_interval = 0.01
    engine = await start_run(harness, ("node-4", "node-5"), replace(EXEC, exec=None, hold=Hold(HoldKind.ASK)))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    await harness.clock.advance_until(lambda: engine.run.current == 1 and engine.run.node.is_held)
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    assert engine.run.release_locked
    await advance_time(harness, 6)
    assert engine.run.node.is_held and not engine.run.release_locked
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
