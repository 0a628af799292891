"""The --exec command runs only on a node that is drained at that moment, under the run's own cordon."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    REBOOT,
    advance_time,
    choose,
    is_cordoned,
    list_started,
    list_web_pods,
    make_work_harness,
    resume_by_id,
    set_script,
    wait_for_choices,
    wait_for_command,
)
from tests.unit.maintenance.sim.journals import find_events
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.maintenance.engine.hold.exec_steps import MAX_REPEATED_DRAINS
from zktui.maintenance.model.node_work import WorkChoice
from zktui.maintenance.model.outcome import UnplannedKind
from zktui.maintenance.model.run import NodeStep
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.object_names import RUN_ANNOTATION

pytestmark = pytest.mark.slow


def record_pods_at_start(harness):
    """Make the command succeed, and return a list that gets the node's web pods and members at each start."""
    set_script(harness)
    script, seen = harness.launcher.script, []

    def start(name):
        seen.append([*list_web_pods(harness, name), *(p.name for p in harness.world.list_members() if p.node == name)])
        return script(name)

    harness.launcher.script = start
    return seen


async def fail_command(tmp_path, node="node-4", options=REBOOT, **world):
    """Return a harness and a run whose command has failed once, and which waits for the user's choice."""
    harness = make_work_harness(tmp_path, code=1, reboots=False, **world)
    engine = await start_run(harness, (node,), options)
    await wait_for_choices(harness, engine)
    return harness, engine


async def stop_after_failure(harness, engine):
    choose(engine, WorkChoice.STOP)
    return (await wait_for_run_end(harness)).id


def recreate_on_deletion(harness, workload, node, **fields):
    """Put a new pod of the workload on the node whenever its pod there is deleted."""
    remove = harness.world.remove_pod

    def remove_and_recreate(pod):
        remove(pod)
        if pod.name.startswith(workload):
            harness.world.add_web_pod(workload, node, **fields)

    harness.world.add_web_pod(workload, node, **fields)
    harness.world.remove_pod = remove_and_recreate


@pytest.mark.smoke
@pytest.mark.parametrize("how", ["retry", "resume"])
async def test_pod_that_only_an_uncached_list_shows_is_evicted_before_the_next_attempt(tmp_path, how):
    harness, engine = await fail_command(tmp_path)
    seen, harness.cluster.watch_lag = record_pods_at_start(harness), 5.0
    run_id = await stop_after_failure(harness, engine) if how == "resume" else ""
    pod = harness.world.add_web_pod("late", "node-4")
    if run_id:
        await resume_by_id(harness, run_id)
    else:
        choose(engine, WorkChoice.RETRY)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert seen == [[]] and pod.uid in [key.uid for key in harness.world.evicted]


async def test_second_drain_respects_the_pdb_of_the_new_pod(tmp_path):
    harness, engine = await fail_command(tmp_path, web_budget=1)
    harness.world.web_budget = 0
    harness.world.add_web_pod("late", "node-4")
    choose(engine, WorkChoice.RETRY)
    await advance_time(harness)
    assert (engine.run.node.step, list_started(harness)) == (NodeStep.DRAIN, ["node-4"])


async def test_pod_that_the_drain_would_refuse_pauses_the_run(tmp_path):
    harness, engine = await fail_command(tmp_path)
    pod, build = harness.world.add_web_pod("bare", "node-4"), harness.world.to_api_pod
    harness.world.to_api_pod = lambda p: replace(build(p), owner=None) if p is pod else build(p)
    choose(engine, WorkChoice.RETRY)
    await advance_time(harness)
    assert (engine.run.reason_code, list_started(harness)) == ("pod-not-evictable", ["node-4"])


async def test_resume_after_the_advised_uncordon_evicts_the_member_that_came_back(tmp_path):
    harness, engine = await fail_command(tmp_path, "node-2", spare_nodes=0)
    seen, run_id = record_pods_at_start(harness), await stop_after_failure(harness, engine)
    harness.world.kubectl_uncordon("node-2")
    await advance_time(harness)
    assert harness.world.find_pod("zk-1").node == "node-2"
    resumed = await resume_by_id(harness, run_id)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert seen == [[]] and not find_events(resumed.journal.events, "pause")
    assert [key.name for key in harness.world.evicted].count("zk-1") == 2


@pytest.mark.parametrize("resumed", [False, True])
async def test_replacement_that_tolerates_the_cordon_is_named_and_stays(tmp_path, resumed):
    harness = make_work_harness(tmp_path, code=1, reboots=False)
    recreate_on_deletion(harness, "agent", "node-4", tolerates_cordon=True)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_choices(harness, engine)
    seen = record_pods_at_start(harness)
    if resumed:
        engine = await resume_by_id(harness, await stop_after_failure(harness, engine))
    else:
        choose(engine, WorkChoice.RETRY)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    ((name,),) = seen
    assert find_events(engine.journal.events, "note", "pod-tolerates-cordon", pod=name)
    assert sum(key.name.startswith("agent") for key in harness.world.evicted) == 1


@pytest.mark.parametrize("workload", ["agent", "other"])
async def test_tolerating_pod_that_replaces_nothing_is_evicted(tmp_path, workload):
    harness = make_work_harness(tmp_path, code=1, reboots=False)
    harness.world.add_web_pod("agent", "node-4", tolerates_cordon=True)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_choices(harness, engine)
    seen = record_pods_at_start(harness)
    for name in ("agent", workload):  # one replacement, and one more pod
        harness.world.add_web_pod(name, "node-4", tolerates_cordon=True)
    choose(engine, WorkChoice.RETRY)
    await wait_for_run_end(harness)
    assert seen == [[]]


async def test_pods_that_keep_landing_end_the_run_without_the_command(tmp_path):
    harness = make_work_harness(tmp_path)
    recreate_on_deletion(harness, "pinned", "node-4")
    await start_run(harness, ("node-4",), REBOOT)
    run = await wait_for_run_end(harness)
    assert (run.reason_code, get_exit_code(run), list_started(harness)) == ("pods-keep-landing", 3, [])
    assert sum(key.name.startswith("pinned") for key in harness.world.evicted) == 1 + MAX_REPEATED_DRAINS


async def test_resume_neither_uses_nor_lifts_a_later_cordon_of_someone_else(tmp_path):
    harness, engine = await fail_command(tmp_path)
    seen, run_id = record_pods_at_start(harness), await stop_after_failure(harness, engine)
    harness.world.kubectl_uncordon("node-4")
    pod = harness.world.add_web_pod("late", "node-4")
    harness.world.kubectl_cordon("node-4")
    assert await harness.run_until_complete(harness.service.list_unfinished()) == ()

    await resume_by_id(harness, run_id, hold_timeout=30.0)
    run = await wait_for_run_end(harness)
    assert (get_exit_code(run), run.cordoned, seen) == (3, (), [])
    assert is_cordoned(harness, "node-4") and pod.uid in harness.world.pods

    await resume_by_id(harness, run_id, hold_timeout=300.0)
    await advance_time(harness, 10)
    harness.world.kubectl_uncordon("node-4")
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert seen == [[]] and RUN_ANNOTATION not in harness.world.nodes["node-4"].annotations


async def test_node_with_a_foreign_cordon_is_not_drained_for_a_command_that_cannot_start(tmp_path):
    harness = make_work_harness(tmp_path)
    plan = await harness.run_until_complete(harness.service.review(("node-2",), replace(REBOOT, hold_timeout=60.0)))
    harness.world.kubectl_cordon("node-2")
    harness.service.start(plan)
    assert (get_exit_code(await wait_for_run_end(harness)), harness.world.evicted) == (3, [])


async def test_cordon_replaced_between_two_polls_stays_and_loses_the_annotation(tmp_path):
    harness = make_work_harness(tmp_path)
    await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    harness.world.kubectl_uncordon("node-4")
    harness.world.kubectl_cordon("node-4")
    run = await wait_for_run_end(harness)
    assert (run.status, run.cordoned, is_cordoned(harness, "node-4")) == (RunStatus.DONE, (), True)
    assert RUN_ANNOTATION not in harness.world.nodes["node-4"].annotations
    assert "node-4" in run.outcome.leftovers and "all uncordoned" not in run.message


async def test_manual_cordon_is_not_taken_for_that_of_an_earlier_run(tmp_path):
    harness, engine = await fail_command(tmp_path)
    run_id = await stop_after_failure(harness, engine)
    harness.world.kubectl_uncordon("node-4")
    node = harness.world.to_api_node(harness.world.nodes["node-4"])
    await harness.run_until_complete(harness.service.set_cordon(node, unschedulable=True))
    with pytest.raises(RunStartError):
        await harness.run_until_complete(harness.service.set_cordon(node, unschedulable=False, only_run_id=run_id))
    assert is_cordoned(harness, "node-4")


async def test_pod_that_lands_during_the_command_is_reported_at_once_and_in_the_outcome(tmp_path):
    harness = make_work_harness(tmp_path, seconds=20)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    harness.world.kubectl_uncordon("node-4")
    pod = harness.world.add_web_pod("late", "node-4")
    await advance_time(harness, 2)
    assert engine.run.has_running_command and find_events(engine.journal.events, "note", "pod-landed", names=pod.name)
    (event,) = (await wait_for_run_end(harness)).outcome.unplanned
    assert (event.kind, event.subject, event.names) == (UnplannedKind.POD_LANDED, "node-4", (f"default/{pod.name}",))
    assert len(find_events(engine.journal.events, "note", "pod-landed")) == 1
