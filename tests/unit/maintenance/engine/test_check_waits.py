"""A run goes on only when what was healthy before a node's drain is healthy again."""

import json
import math

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    EXEC,
    REBOOT,
    REPLACE,
    advance_time,
    is_cordoned,
    list_started,
    make_work_harness,
    read_record,
    resume_by_id,
    wait_for_command,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.cluster import SimNode, SimPod
from tests.unit.maintenance.sim.journals import find_events
from tests.unit.maintenance.sim.workloads import add_workload
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.cli.handlers.run_prompts import find_prompt
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.objects import Taint
from zktui.maintenance.engine.hold.check_waits import VOLUMES_TIMEOUT
from zktui.maintenance.model.node_checks import CheckStatus
from zktui.maintenance.model.node_work import WorkChoice
from zktui.maintenance.model.options import NO_HOLD, Hold, HoldKind, NodeCheck
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.report.node_work import collect_evidence
from zktui.maintenance.rules.agent_check import STABLE_SECONDS, STABLE_SECONDS_AFTER_EXIT
from zktui.safety.lease.run_header import RunStatus

pytestmark = pytest.mark.slow

SPARES = ("node-4", "node-5")
SHORT = {"hold_timeout": 90.0}
POOL = "eks.amazonaws.com/nodegroup"


def make(tmp_path, **world):
    return make_work_harness(tmp_path, **{"spare_nodes": 2, **world})


def on_command(harness, action):
    """Also call `action` with the node's name whenever a command starts."""
    script = harness.launcher.script

    def start(name):
        action(name)
        return script(name)

    harness.launcher.script = start


def break_agent(harness):
    on_command(harness, lambda name: setattr(get_agent(harness, name), "unready_until", math.inf))


def get_agent(harness, node):
    return next(pod for pod in harness.world.pods.values() if pod.node == node and pod.is_daemon)


def delete_on_command(harness):
    async def script(name):
        harness.world.delete_node(name, replaced=False)
        return 0

    harness.launcher.script = script


def add_node(harness, name, **fields):
    node = harness.world.nodes[name] = SimNode(name, harness.world.new_uid("node"), **fields)
    return node


async def wait_for_check(harness, engine, check):
    await harness.clock.advance_until(lambda: engine.run.check_wait and engine.run.check_wait.check is check)
    return engine.run.check_wait


def get_statuses(engine, node):
    """Return the node's results as its report has them."""
    return {result.check: result.status for result in collect_evidence(engine.journal.events)[node].checks}


def assert_timed_out(run, check):
    assert (run.status, run.reason_code, get_exit_code(run)) == (RunStatus.FAILED, "check-timeout", 3)
    assert f"--no-wait-for {check}" in run.reason
    assert run.outcome.is_resumable


# --- a healthy run


@pytest.mark.smoke
async def test_healthy_reboot_passes_every_check_and_waits_for_one_heartbeat(tmp_path):
    harness = make(tmp_path)
    add_workload(harness.world, *SPARES)
    engine = await start_run(harness, SPARES, REBOOT)
    run = await wait_for_run_end(harness)
    assert (run.status, run.outcome.not_back) == (RunStatus.DONE, ())
    passed = dict.fromkeys((NodeCheck.VOLUMES, NodeCheck.AGENTS, NodeCheck.WORKLOADS), CheckStatus.PASSED)
    assert [get_statuses(engine, node) for node in SPARES] == [passed, passed]
    # The wait for the heartbeat counts toward the agents' 10 s.
    booted = get_agent(harness, SPARES[-1]).restart_times[-1]
    assert STABLE_SECONDS <= run.nodes[-1].since - booted < STABLE_SECONDS + 2
    assert harness.cluster.reads.count("ReplicaSet broker") == 1 + 2 * len(SPARES)  # and once for the review
    assert not [call for call in harness.cluster.calls if call.startswith("annotate")]


@pytest.mark.parametrize("interruption", ["hold", "pause"])
async def test_heartbeat_of_the_reboot_does_not_count_after_an_interruption(tmp_path, interruption):
    harness = make(tmp_path)
    harness.world.agent_report_delay = 20.0
    hold = Hold(HoldKind.SECONDS, 30) if interruption == "hold" else NO_HOLD
    engine = await start_run(harness, ("node-4",), replace(REBOOT, hold=hold))
    await harness.clock.advance_until(lambda: engine.run.node.work and engine.run.node.work.outcome)
    harness.world.nodes["node-4"].powered_off_at = harness.clock.now()
    if interruption == "pause":
        engine.send_command(RunCommand(CommandKind.PAUSE))
        await advance_time(harness, 30)
        engine.send_command(RunCommand(CommandKind.RESUME))
    await advance_time(harness, 120)
    assert engine.run.awaiting_node
    assert is_cordoned(harness, "node-4")


async def test_drain_without_a_hold_records_and_reads_nothing(tmp_path):
    harness = make(tmp_path)
    add_workload(harness.world, *SPARES, start_delay=math.inf)
    engine = await start_run(harness, SPARES, replace(FAST_OPTIONS, hold=NO_HOLD))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert (harness.cluster.reads, find_events(engine.journal.events, "check")) == ([], [])


# --- agents


async def test_broken_agent_stops_the_run_at_its_node_until_a_resume_turns_the_check_off(tmp_path):
    harness = make(tmp_path)
    break_agent(harness)
    engine = await start_run(harness, SPARES, replace(REBOOT, **SHORT))
    run = await wait_for_run_end(harness)
    assert_timed_out(run, "agents")
    assert "default/daemon-4" in run.reason
    assert (list_started(harness), run.cordoned) == (["node-4"], ("node-4",))
    assert get_statuses(engine, "node-4")[NodeCheck.AGENTS] is CheckStatus.UNMET

    await resume_by_id(harness, run.id)
    assert_timed_out(await wait_for_run_end(harness), "agents")
    await resume_by_id(harness, run.id, no_wait_for=frozenset({NodeCheck.AGENTS}))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert list_started(harness) == [*SPARES]


async def test_agent_and_pressure_that_were_bad_before_do_not_block(tmp_path):
    harness = make(tmp_path)
    get_agent(harness, "node-4").unready_until = math.inf
    node = harness.world.nodes["node-4"]
    node.conditions = ("DiskPressure",)
    on_command(harness, lambda _: setattr(node, "conditions", ("DiskPressure", "EtcdIsVoter")))
    await start_run(harness, ("node-4",), replace(REBOOT, **SHORT))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("condition", ["MemoryPressure", "NetworkUnavailable"])
async def test_new_bad_condition_keeps_the_node_cordoned(tmp_path, condition):
    harness = make(tmp_path)
    on_command(harness, lambda name: setattr(harness.world.nodes[name], "conditions", (condition,)))
    await start_run(harness, ("node-4",), replace(REBOOT, **SHORT))
    run = await wait_for_run_end(harness)
    assert_timed_out(run, "agents")
    assert condition in run.reason


@pytest.mark.parametrize("restarts_before", [False, True])
async def test_status_from_before_the_reboot_does_not_count(tmp_path, restarts_before):
    harness = make(tmp_path)
    harness.world.agent_report_delay = 60.0
    agent = get_agent(harness, "node-4")
    on_command(harness, lambda _: setattr(agent, "restart_times", (harness.world.now,) * restarts_before))
    await start_run(harness, ("node-4",), REBOOT)
    await harness.clock.advance_until(lambda: harness.launcher.processes and not is_cordoned(harness, "node-4"))
    assert STABLE_SECONDS <= harness.world.now - agent.restart_times[-1] < STABLE_SECONDS + 3


def crash_every(agent, seconds, start):
    """The pod stays Ready, as it is whenever a container without a readiness probe runs."""
    agent.restart_times += tuple(start + seconds * count for count in range(1, 900 // seconds))


@pytest.mark.parametrize("seconds", [3, 9])
async def test_agent_that_crashes_after_the_reboot_stops_the_run_although_it_is_ready(tmp_path, seconds):
    harness = make(tmp_path)
    on_command(harness, lambda name: crash_every(get_agent(harness, name), seconds, harness.world.now + 25))
    engine = await start_run(harness, SPARES, replace(REBOOT, **SHORT))
    run = await wait_for_run_end(harness)
    assert_timed_out(run, "agents")
    assert ("default/daemon-4" in run.reason, run.cordoned) == (True, ("node-4",))
    assert len(find_events(engine.journal.events, "check")) <= 4  # the crashes are not journaled one by one
    await resume_by_id(harness, run.id)
    assert_timed_out(await wait_for_run_end(harness), "agents")


async def test_agent_that_crashed_once_must_stay_ready_for_a_minute(tmp_path):
    harness = make(tmp_path)
    agent = get_agent(harness, "node-4")
    on_command(harness, lambda _: setattr(agent, "restart_times", (harness.world.now + 28,)))
    await start_run(harness, ("node-4",), REBOOT)
    await harness.clock.advance_until(lambda: harness.launcher.processes and not is_cordoned(harness, "node-4"))
    assert 0 <= harness.world.now - max(agent.restart_times) - STABLE_SECONDS_AFTER_EXIT < 4


@pytest.mark.parametrize("seconds", [3, 50])
async def test_agent_that_was_crash_looping_before_the_drain_does_not_block(tmp_path, seconds):
    harness = make(tmp_path)
    crash_every(get_agent(harness, "node-4"), seconds, -99)
    await start_run(harness, ("node-4",), replace(REBOOT, **SHORT))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_agent_that_a_short_hold_leaves_running_is_not_awaited(tmp_path):
    harness = make(tmp_path)
    harness.world.heartbeat_interval = 0.5
    get_agent(harness, "node-4").restart_times = (-80,)
    await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 1)))
    assert dict((await wait_for_run_end(harness)).nodes[0].durations)[NodeStep.UNCORDON] < 2


async def test_agent_is_not_awaited_on_a_node_that_its_daemonset_no_longer_wants(tmp_path):
    harness = make(tmp_path)
    harness.world.nodes["node-4"].taints = (Taint("dedicated", "NoSchedule"),)
    on_command(harness, lambda name: harness.world.remove_pod(get_agent(harness, name)))
    engine = await start_run(harness, ("node-4",), replace(REBOOT, **SHORT))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert all(event.data["status"] == "passed" for event in find_events(engine.journal.events, "check"))


async def test_agent_is_identified_by_its_daemonset_or_static_name(tmp_path):
    harness = make(tmp_path)
    world = harness.world
    world.add_pod(SimPod("proxy", "pod-900", "node-4", False, True, True, running_at=-99))

    def remove_agents(name):
        for pod in [p for p in world.pods.values() if p.node == name]:
            del world.pods[pod.uid]

    on_command(harness, remove_agents)
    engine = await start_run(harness, ("node-4",), REBOOT)
    wait = await wait_for_check(harness, engine, NodeCheck.AGENTS)
    assert "default/daemon-4" in wait.detail
    assert "default/proxy" in wait.detail
    world.add_pod(SimPod("daemon-4.new", "pod-901", "node-4", False, True, running_at=-99))
    await advance_time(harness, 5)
    assert "daemon-4" not in engine.run.check_wait.detail
    world.add_pod(SimPod("proxy", "pod-902", "node-4", False, True, True, running_at=-99))
    assert (await wait_for_run_end(harness, 30)).status is RunStatus.DONE


async def test_deleted_daemonset_is_not_awaited(tmp_path):
    harness = make(tmp_path)

    def uninstall(name):
        del harness.world.pods[get_agent(harness, name).uid]
        harness.cluster.deleted_objects.add("daemon-4")

    on_command(harness, uninstall)
    await start_run(harness, ("node-4",), replace(REBOOT, **SHORT))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("answer", ["continue", "node-4"])
async def test_agents_are_awaited_after_a_manual_hold_until_the_user_continues(tmp_path, answer):
    harness = make(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold(), hold_timeout=600))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    await advance_time(harness, 5)
    get_agent(harness, "node-4").unready_until = math.inf
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    await wait_for_check(harness, engine, NodeCheck.AGENTS)
    assert not find_prompt(engine.run).text
    await advance_time(harness, 30)
    assert "continue" in find_prompt(engine.run).text
    engine.send_command(find_prompt(engine.run).answers[answer])
    assert (await wait_for_run_end(harness, 30)).status is RunStatus.DONE
    assert get_statuses(engine, "node-4") == {NodeCheck.AGENTS: CheckStatus.OVERRIDDEN}


async def test_resume_without_a_hold_still_checks_the_agents_of_the_node_that_was_held(tmp_path):
    harness = make(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold(), **SHORT))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    engine.send_command(RunCommand(CommandKind.ABORT))
    run = await wait_for_run_end(harness)
    get_agent(harness, "node-4").unready_until = math.inf
    await resume_by_id(harness, run.id, hold=NO_HOLD)
    assert_timed_out(await wait_for_run_end(harness), "agents")


async def test_answer_for_another_check_changes_nothing(tmp_path):
    harness = make(tmp_path)
    break_agent(harness)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_check(harness, engine, NodeCheck.AGENTS)
    for node, check in (("node-4", NodeCheck.VOLUMES), ("node-5", NodeCheck.AGENTS)):
        engine.send_command(RunCommand(CommandKind.CHOOSE, node=node, choice=WorkChoice.CONTINUE, check=check))
    await advance_time(harness, 30)
    assert is_cordoned(harness, "node-4")


@pytest.mark.parametrize("cause", ["quorum", "pending-pod", "foreign-cordon"])
async def test_wait_for_agents_moves_to_before_the_next_node(tmp_path, cause):
    harness, options = make(tmp_path, replicas=1 if cause == "quorum" else 3, local_volumes=True), REBOOT
    nodes = SPARES
    if cause == "quorum":
        harness.world.max_unavailable, nodes, options = 1, ("node-1",), replace(REBOOT, accept_outage=True)
    elif cause == "pending-pod":
        harness.world.nodes["node-4"].labels["dns"] = ""
        add_workload(harness.world, "node-4", node_label="dns")
    else:
        harness.world.kubectl_cordon("node-4")
        options = replace(REBOOT, exec=None)
        harness.clock.call_later(20, lambda: setattr(get_agent(harness, "node-4"), "unready_until", math.inf))
        harness.clock.call_later(30, lambda: harness.world.boot_node("node-4"))
    break_agent(harness)
    await start_run(harness, nodes, replace(options, **SHORT))
    run = await wait_for_run_end(harness)
    assert_timed_out(run, "agents")
    assert (run.current, run.cordoned, run.node.durations[-1][0]) == (0, (), NodeStep.REJOIN)

    get_agent(harness, nodes[0]).unready_until = 0
    engine = await resume_by_id(harness, run.id)
    await harness.clock.advance_until(lambda: engine.run.current == 1, 60)
    assert get_statuses(engine, nodes[0])[NodeCheck.AGENTS] is CheckStatus.PASSED


# --- volumes


async def test_command_waits_until_the_volume_is_unmounted(tmp_path):
    harness = make(tmp_path)
    node = harness.world.nodes["node-4"]
    node.volumes_in_use = ("kubernetes.io/csi/disk^data-0",)
    engine = await start_run(harness, ("node-4",), replace(REBOOT, hold_timeout=70))
    assert "disk^data-0" in (await wait_for_check(harness, engine, NodeCheck.VOLUMES)).detail
    await advance_time(harness, 60)
    assert list_started(harness) == []
    node.volumes_in_use = ()
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("hold_timeout", [0, 1800, 60])
async def test_volume_that_stays_in_use_is_given_up_unless_the_time_limit_comes_first(tmp_path, hold_timeout):
    harness = make(tmp_path)
    harness.world.nodes["node-4"].volumes_in_use = ("kubernetes.io/csi/disk^data-0",)
    engine = await start_run(harness, ("node-4",), replace(REBOOT, hold_timeout=hold_timeout))
    wait = await wait_for_check(harness, engine, NodeCheck.VOLUMES)
    if hold_timeout == 60:
        assert_timed_out(await wait_for_run_end(harness), "volumes")
        assert list_started(harness) == []
        return
    await wait_for_command(harness)
    assert VOLUMES_TIMEOUT <= harness.clock.now() - wait.since < VOLUMES_TIMEOUT + 5
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert get_statuses(engine, "node-4")[NodeCheck.VOLUMES] is CheckStatus.GAVE_UP


# --- workloads


@pytest.mark.parametrize(
    ("kind", "api_version"), [("ReplicaSet", "apps/v1"), ("StatefulSet", "apps/v1"), ("StatefulSet", "kruise.io/v1")]
)
async def test_second_broker_is_not_evicted_while_the_first_cannot_start(tmp_path, kind, api_version):
    harness = make(tmp_path)
    brokers = add_workload(harness.world, *SPARES, kind=kind, api_version=api_version, start_delay=math.inf)
    await start_run(harness, SPARES, replace(REBOOT, **SHORT))
    run = await wait_for_run_end(harness)
    assert_timed_out(run, "workloads")
    assert f"{kind} apps/broker" in run.reason
    assert "CrashLoopBackOff" in run.reason
    assert (len(brokers.list_ready()), run.outcome.finished, run.cordoned) == (1, ("node-4",), ())

    engine = await resume_by_id(harness, run.id)
    await wait_for_check(harness, engine, NodeCheck.WORKLOADS)
    for pod in brokers.list_pods():
        pod.running_at = 0
    run = await wait_for_run_end(harness)
    assert (run.status, get_exit_code(run), list_started(harness)) == (RunStatus.DONE, 0, [*SPARES])
    (not_back,) = run.outcome.not_back  # the last node's broker does not start either, and is not awaited
    assert "apps/broker" in not_back
    assert not_back in run.outcome.lines


@pytest.mark.parametrize("case", ["job", "scaled-down", "deleted", "no-replacement", "already-broken", "turned-off"])
async def test_workload_that_is_not_owed_anything_does_not_block(tmp_path, case):
    harness, options = make(tmp_path), replace(REBOOT, **SHORT)
    kind = {"job": "Job", "no-replacement": "Cluster"}.get(case, "ReplicaSet")
    workload = add_workload(harness.world, *SPARES, kind=kind, start_delay=math.inf)
    if case == "scaled-down":
        on_command(harness, lambda _: setattr(workload, "replicas", 1))
    elif case == "deleted":
        gone = Rejection(404, "NotFound", "not found", 0.0)
        on_command(harness, lambda _: setattr(harness.cluster, "on_replica_read", lambda: gone))
    elif case == "no-replacement":
        workload.creates_pods = False
    elif case == "already-broken":
        workload.list_pods()[0].running_at = math.inf
    elif case == "turned-off":
        options = replace(options, no_wait_for=frozenset({NodeCheck.WORKLOADS}))
    await start_run(harness, SPARES, options)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("kind", ["ReplicaSet", "Cluster"])
async def test_sibling_that_was_already_broken_does_not_block(tmp_path, kind):
    harness = make(tmp_path)
    workload = add_workload(harness.world, "node-1", "node-4", kind=kind)
    workload.list_pods()[0].running_at = math.inf
    await start_run(harness, SPARES, replace(REBOOT, **SHORT))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("fits", [True, False])
async def test_pod_is_not_awaited_if_only_the_runs_own_cordon_keeps_it_pending(tmp_path, fits):
    harness = make(tmp_path)
    harness.world.nodes["node-4"].labels["disk"] = ""
    add_workload(harness.world, "node-4", node_label="disk")
    on_command(harness, lambda name: fits or harness.world.nodes[name].labels.clear())
    engine = await start_run(harness, SPARES, replace(REBOOT, **SHORT))
    await harness.clock.advance_until(lambda: engine.run.node.work and engine.run.node.work.choices)
    engine.send_command(RunCommand(CommandKind.CHOOSE, node="node-4", choice=WorkChoice.LEAVE))
    run = await wait_for_run_end(harness)
    assert (run.status, list_started(harness)) == (
        (RunStatus.DONE, [*SPARES]) if fits else (RunStatus.FAILED, ["node-4"])
    )


async def test_workload_that_cannot_be_read_is_reported_as_not_checked(tmp_path):
    harness = make(tmp_path)
    add_workload(harness.world, *SPARES, start_delay=math.inf)
    harness.cluster.on_replica_read = lambda: Rejection(403, "Forbidden", "forbidden", 0.0)
    engine = await start_run(harness, SPARES, REBOOT)
    assert "workloads-not-checked" in [finding.code for finding in engine.run.plan.findings]
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert get_statuses(engine, "node-4")[NodeCheck.WORKLOADS] is CheckStatus.NOT_CHECKED


@pytest.mark.parametrize("when", ["before the drain", "after the reboot"])
async def test_failed_read_of_a_workload_is_not_taken_for_its_recovery(tmp_path, when):
    harness = make(tmp_path)
    add_workload(harness.world, *SPARES)
    # A starting API server answers 403 for a moment, which must not turn off a check that could be read before.
    failure = NoResponse("timed out", 0.0) if when == "before the drain" else Rejection(403, "Forbidden", "no", 0.0)
    harness.cluster.on_replica_read = lambda: failure if when == "before the drain" or list_started(harness) else None
    await start_run(harness, SPARES, replace(REBOOT, **SHORT))
    assert_timed_out(await wait_for_run_end(harness), "workloads")
    assert bool(harness.world.evicted) == (when == "after the reboot")
    assert not is_cordoned(harness, "node-5")


async def test_only_short_workloads_are_polled_and_all_are_read_again_at_the_end(tmp_path):
    harness = make(tmp_path)
    slow = add_workload(harness.world, "node-4", name="slow", start_delay=200)
    quick = add_workload(harness.world, "node-4", name="quick")
    engine = await start_run(harness, SPARES, REBOOT)
    await wait_for_check(harness, engine, NodeCheck.WORKLOADS)
    harness.cluster.reads.clear()
    await advance_time(harness, 60)
    assert set(harness.cluster.reads) == {"ReplicaSet slow", "pods in apps"}
    assert len(harness.cluster.reads) < 150
    quick.list_pods()[0].running_at = math.inf
    await harness.clock.advance_until(lambda: bool(slow.list_ready()))
    await advance_time(harness, 10)
    assert "apps/quick" in engine.run.check_wait.detail


# --- capacity


async def test_next_node_is_deleted_only_after_a_usable_replacement_of_the_same_pool(tmp_path):
    harness = make(tmp_path, spare_nodes=3)
    for node in harness.world.nodes.values():
        node.labels[POOL] = "a"
    harness.world.nodes["node-4"].taints = (Taint("dedicated", "NoSchedule"),)
    delete_on_command(harness)
    add_workload(harness.world, "node-4")
    engine = await start_run(harness, SPARES, REPLACE)
    await wait_for_check(harness, engine, NodeCheck.CAPACITY)
    harness.cluster.reads.clear()
    add_node(harness, "other-pool", labels={POOL: "b"})
    new = add_node(harness, "new", labels={POOL: "a"})
    for name, bad, good in (
        ("ready", False, True),
        ("unschedulable", True, False),
        ("taints", (Taint("node.cilium.io/agent-not-ready", "NoExecute"),), (Taint("dedicated", "NoSchedule"),)),
    ):
        setattr(new, name, bad)
        await advance_time(harness, 20)
        assert list_started(harness) == ["node-4"]
        assert harness.cluster.reads == []  # the workloads are not polled meanwhile
        assert "new " in engine.run.check_wait.detail
        setattr(new, name, good)
    run = await wait_for_run_end(harness)
    assert (run.status, list_started(harness)) == (RunStatus.DONE, [*SPARES])
    assert [get_statuses(engine, node)[NodeCheck.CAPACITY] for node in SPARES] == [
        CheckStatus.PASSED,
        CheckStatus.UNMET,
    ]
    assert len(run.outcome.not_back) == 1


def make_replacing(tmp_path, **agent):
    """Return a harness in which each deleted node is replaced at once by one with a `cni` pod."""
    harness = make(tmp_path, spare_nodes=3)
    for name in SPARES:
        harness.world.add_agent(name, "cni", running_at=-99)

    def add_replacement(name):
        add_node(harness, f"new-{name}")
        harness.world.add_agent(f"new-{name}", "cni", **agent)

    delete_on_command(harness)
    on_command(harness, add_replacement)
    return harness


@pytest.mark.parametrize("agent", [{"unready_until": math.inf}, {"restart_times": tuple(range(3, 900, 3))}])
async def test_bad_node_image_stops_the_run_at_the_first_replacement(tmp_path, agent):
    harness = make_replacing(tmp_path, **agent)
    await start_run(harness, SPARES, replace(REPLACE, **SHORT))
    run = await wait_for_run_end(harness)
    assert_timed_out(run, "capacity")
    assert ("default/cni" in run.reason, list_started(harness)) == (True, ["node-4"])
    await resume_by_id(harness, run.id)
    assert_timed_out(await wait_for_run_end(harness), "capacity")
    await resume_by_id(harness, run.id, no_wait_for=frozenset({NodeCheck.AGENTS}))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("report_delay", [0.0, 30.0])
async def test_pod_that_survives_a_replacement_of_the_same_name_must_start_again(tmp_path, report_delay):
    harness = make(tmp_path, spare_nodes=1)
    world, agent = harness.world, get_agent(harness, "node-4")
    world.agent_report_delay = report_delay

    async def script(name):
        if name == "node-4":
            del world.nodes[name]
            harness.clock.call_later(8, lambda: add_node(harness, name, ready=False))
            harness.clock.call_later(10, lambda: world.boot_node(name))
        return 0

    harness.launcher.script = script
    engine = await start_run(harness, ("node-4", "node-1"), REPLACE)
    await harness.clock.advance_until(lambda: engine.run.current == 1 and engine.run.nodes[0].baseline is None)
    assert STABLE_SECONDS <= world.now - agent.restart_times[-1] < STABLE_SECONDS + 5
    await harness.run_until_complete(harness.service.detach())


async def test_daemonset_that_was_broken_on_the_deleted_node_may_be_so_on_its_replacement(tmp_path):
    harness = make_replacing(tmp_path, unready_until=math.inf)
    for pod in harness.world.pods.values():
        pod.unready_until = math.inf if pod.name.startswith("cni") else pod.unready_until
    await start_run(harness, SPARES, replace(REPLACE, **SHORT))
    run = await wait_for_run_end(harness)
    assert (run.status, run.outcome.not_back) == (RunStatus.DONE, ())


async def test_agents_that_have_just_started_on_the_last_replacement_are_no_finding(tmp_path):
    harness = make_replacing(tmp_path)
    await start_run(harness, SPARES, replace(REPLACE, **SHORT))
    run = await wait_for_run_end(harness)
    assert (run.status, run.outcome.not_back) == (RunStatus.DONE, ())


async def test_continuing_accepts_a_replacement_with_a_broken_agent(tmp_path):
    harness = make_replacing(tmp_path, unready_until=math.inf)
    engine = await start_run(harness, SPARES, REPLACE)
    await wait_for_check(harness, engine, NodeCheck.CAPACITY)
    engine.send_command(find_prompt(engine.run).answers["continue"])
    (not_back,) = (await wait_for_run_end(harness)).outcome.not_back
    assert ("new-node-4" in not_back, "new-node-5" in not_back) == (False, True)


async def test_missing_replacement_is_remembered_by_a_resume(tmp_path):
    harness = make(tmp_path, spare_nodes=3)
    delete_on_command(harness)
    await start_run(harness, SPARES, replace(REPLACE, **SHORT))
    run = await wait_for_run_end(harness)
    assert_timed_out(run, "capacity")
    await resume_by_id(harness, run.id)
    assert_timed_out(await wait_for_run_end(harness), "capacity")
    assert list_started(harness) == ["node-4"]
    add_node(harness, "node-4")
    harness.world.add_agent("node-4")
    await resume_by_id(harness, run.id)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_continuing_without_one_replacement_still_requires_the_next(tmp_path):
    harness = make(tmp_path, spare_nodes=4)
    delete_on_command(harness)
    engine = await start_run(harness, (*SPARES, "node-6"), REPLACE)
    await wait_for_check(harness, engine, NodeCheck.CAPACITY)
    engine.send_command(find_prompt(engine.run).answers["continue"])
    await advance_time(harness, 60)
    assert (list_started(harness), engine.run.check_wait.node) == ([*SPARES], "node-5")
    add_node(harness, "new")
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("case", ["karpenter", "autoscaler", "turned-off"])
async def test_node_that_needs_no_replacement_does_not_block(tmp_path, case):
    harness, options = make(tmp_path, spare_nodes=3), replace(REPLACE, **SHORT)

    async def remove(name):
        if case == "autoscaler":
            harness.world.nodes[name].taints = (Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),)
        await harness.clock.sleep(5)
        harness.world.delete_node(name, replaced=False)
        return 0

    harness.launcher.script = remove
    if case == "karpenter":
        harness.world.nodes["node-4"].labels["karpenter.sh/nodepool"] = "default"
    elif case == "turned-off":
        options = replace(options, no_wait_for=frozenset({NodeCheck.CAPACITY}))
    await start_run(harness, SPARES, options)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize(
    ("key", "pauses"), [("karpenter.sh/disrupted", False), ("node.kubernetes.io/out-of-service", True)]
)
async def test_autoscalers_taint_on_the_drained_node_is_no_disruption(tmp_path, key, pauses):
    harness = make(tmp_path, startup_factor=5)
    engine = await start_run(harness, ("node-1",), replace(REPLACE, exec=None))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.DRAINED))
    harness.world.nodes["node-1"].taints = (Taint(key, "NoSchedule"),)
    await advance_time(harness, 3)
    assert (engine.run.status is RunStatus.PAUSED) == pauses


# --- control-plane


CONTROL_PLANE_RISK = frozenset({"control-plane"})
"""etcd needs both of the two nodes."""


def make_control_plane(harness, label="node-role.kubernetes.io/control-plane"):
    for number, name in enumerate(SPARES):
        harness.world.nodes[name].labels[label] = ""
        harness.world.add_pod(SimPod(f"etcd-{name}", f"pod-90{number}", name, False, True, True, running_at=-99))


@pytest.mark.parametrize(
    "label",
    [
        *(f"node-role.kubernetes.io/{role}" for role in ("control-plane", "master", "etcd", "controlplane")),
        "node.kubernetes.io/microk8s-controlplane",
    ],
)
@pytest.mark.parametrize("fault", ["node", "static pod"])
async def test_control_plane_node_is_not_started_while_another_is_broken(tmp_path, label, fault):
    harness = make(tmp_path)
    make_control_plane(harness, label)
    if fault == "node":
        harness.world.nodes["node-5"].ready = False
    else:
        harness.world.find_pod("etcd-node-5").unready_until = math.inf
    engine = await start_run(harness, ("node-4",), replace(EXEC, **SHORT, acknowledged=CONTROL_PLANE_RISK))
    assert engine.run.plan.closed_gate.code == "control-plane-not-ready"
    run = await wait_for_run_end(harness)
    assert_timed_out(run, "control-plane")
    assert "node-5" in run.reason
    assert harness.cluster.calls == []


async def test_control_plane_is_checked_again_before_the_command(tmp_path):
    harness = make(tmp_path)
    make_control_plane(harness)
    engine = await start_run(harness, ("node-4",), replace(REBOOT, acknowledged=CONTROL_PLANE_RISK))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.DRAIN))
    harness.world.find_pod("etcd-node-5").unready_until = harness.world.now + 100
    await wait_for_command(harness)
    assert harness.world.now > 100
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_worker_does_not_wait_for_the_control_plane(tmp_path):
    harness = make(tmp_path, spare_nodes=3)
    make_control_plane(harness)
    harness.world.find_pod("etcd-node-5").unready_until = math.inf
    await start_run(harness, ("node-6",), replace(REBOOT, **SHORT))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


# --- the Lease


async def test_run_without_a_baseline_says_that_it_checks_nothing(tmp_path):
    harness = make(tmp_path)
    engine = await start_run(harness, SPARES, REBOOT)
    await wait_for_command(harness)
    engine.send_command(RunCommand(CommandKind.ABORT))
    run = await wait_for_run_end(harness)
    record = read_record(harness)
    del record["nodes"][0]["baseline"]
    harness.world.leases["default"].annotations["zktui/state"] = json.dumps(record)
    engine = await resume_by_id(harness, run.id)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    statuses = get_statuses(engine, "node-4")
    assert statuses == dict.fromkeys((NodeCheck.AGENTS, NodeCheck.WORKLOADS), CheckStatus.NOT_CHECKED)
