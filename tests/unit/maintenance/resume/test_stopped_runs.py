"""A run that was stopped with nothing cordoned blocks nothing, and can be continued by its id."""

import json

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import list_advice, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    REBOOT,
    advance_time,
    list_started,
    make_work_harness,
    read_record,
    resume_by_id,
    wait_for_command,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from zktui.core.kube.objects import Lease
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.maintenance.resume.from_leases import MAX_LOCAL_RUNS
from zktui.maintenance.resume.stopped_runs import REPEAT_CODE
from zktui.maintenance.state.run_history import (
    HISTORY_ANNOTATION,
    MAX_HISTORY_BYTES,
    archive_previous_run,
    find_finished_since,
)
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.object_names import STATE_ANNOTATION

pytestmark = pytest.mark.slow

NODES = ("node-4", "node-5", "node-6")


async def stop_between_nodes(harness):
    """Run until the first node is finished, stop the run as SIGTERM does, and return it."""
    engine = await start_run(harness, NODES, REBOOT)
    await harness.clock.advance_until(lambda: engine.run.current == 1)
    engine.send_command(RunCommand(CommandKind.ABORT))
    run = await wait_for_run_end(harness)
    assert (run.status, run.cordoned) == (RunStatus.ABORTED, ())
    await advance_time(harness, 2)
    return run


@pytest.fixture
def harness(tmp_path):
    return make_work_harness(tmp_path, spare_nodes=4)


async def run_other(harness, *nodes, elsewhere=False):
    """Complete another run, on this machine or on one with its own state directory."""
    own = harness.service
    if elsewhere:
        harness.service = harness.create_service(harness.state_dir / "other", harness.launcher, "bob@desk")
    await start_run(harness, nodes, FAST_OPTIONS)
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE
    harness.service = own
    await advance_time(harness, 2)
    return run


async def find_stopped(harness, run):
    return await harness.run_until_complete(harness.service.find_stopped(run.id))


async def list_repeat_warnings(harness, nodes, options=REBOOT):
    plan = await harness.run_until_complete(harness.service.review(nodes, options))
    assert plan.can_start and not plan.unacknowledged
    return [finding.command for finding in plan.findings if finding.code == REPEAT_CODE]


@pytest.mark.parametrize("source", ["lease", "deleted lease", "reused lease", "old journal"])
async def test_stopped_run_continues_with_its_remaining_nodes(harness, source):
    stopped = await stop_between_nodes(harness)
    assert list_advice(stopped) == [f"zktui resume {stopped.id}"]
    if source == "deleted lease":
        harness.world.leases.clear()
    for _ in range({"reused lease": 1, "old journal": MAX_LOCAL_RUNS}.get(source, 0)):
        await run_other(harness, "node-7")
    assert await harness.run_until_complete(harness.service.list_unfinished()) == ()
    await resume_by_id(harness, stopped.id)
    run = await wait_for_run_end(harness)
    assert (run.status, run.outcome.finished, list_started(harness)) == (RunStatus.DONE, NODES, [*NODES])
    assert await find_stopped(harness, run) is None


@pytest.mark.parametrize("later", ["here", "elsewhere", "elsewhere, then another", "here, then lease deleted"])
@pytest.mark.parametrize("node", NODES[1:])
async def test_resume_skips_what_a_later_run_has_finished(harness, later, node):
    stopped = await stop_between_nodes(harness)
    other = await run_other(harness, node, elsewhere=later.startswith("elsewhere"))
    if later.endswith("another"):
        await run_other(harness, "node-7", elsewhere=True)
    if later.endswith("deleted"):
        harness.world.leases.clear()
    await resume_by_id(harness, stopped.id)
    run = await wait_for_run_end(harness)
    assert list_started(harness) == [name for name in NODES if name != node]
    assert {n.name: n.finished_by for n in run.nodes if n.finished_by} == {node: other.id}
    assert sorted(run.outcome.finished) == [*NODES]


@pytest.mark.parametrize("elsewhere", [False, True])
async def test_resume_does_not_skip_what_an_earlier_run_has_finished(harness, elsewhere):
    await run_other(harness, "node-5", elsewhere=elsewhere)
    stopped = await stop_between_nodes(harness)
    await run_other(harness, "node-7")
    await resume_by_id(harness, stopped.id)
    await wait_for_run_end(harness)
    assert list_started(harness) == [*NODES]


@pytest.mark.smoke
async def test_outdated_journal_does_not_repeat_what_the_run_finished_elsewhere(harness):
    stopped, own = await stop_between_nodes(harness), harness.service
    harness.service = harness.create_service(harness.state_dir / "other", harness.launcher, "bob@desk")
    await resume_by_id(harness, stopped.id, exec=REBOOT.exec)
    await wait_for_run_end(harness)
    await run_other(harness, "node-7")
    harness.service = own
    await resume_by_id(harness, stopped.id)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE and list_started(harness) == [*NODES]


async def test_resume_is_refused_while_another_run_is_unfinished(harness):
    stopped, own = await stop_between_nodes(harness), harness.service
    harness.service = other = harness.create_service(harness.state_dir / "other", harness.launcher, "bob@desk")
    await start_run(harness, ("node-5",), REBOOT)
    await harness.clock.advance_until(lambda: "node-5" in list_started(harness))
    harness.service = own
    with pytest.raises(RunStartError) as refusal:
        await resume_by_id(harness, stopped.id)
    assert "zktui where" in refusal.value.hint and "resume" not in refusal.value.hint
    await harness.run_until_complete(other.task)


async def test_resume_waits_for_a_rollout_and_stops_if_another_run_got_in_first(harness):
    stopped = await stop_between_nodes(harness)
    lock = LeaseLock(harness.cluster, harness.clock, "default", "bob@desk/1 (rollout 20270101-000000-aaaa)")
    await harness.run_until_complete(lock.acquire())
    await resume_by_id(harness, stopped.id)
    await advance_time(harness, 20)
    assert harness.world.leases["default"].holder == lock.holder
    annotations = {**lock.lease.annotations, STATE_ANNOTATION: json.dumps({**read_record(harness), "run": "other"})}
    harness.world.put_lease(replace(lock.lease, holder="", annotations=annotations), create=False)
    assert ((await wait_for_run_end(harness)).reason_code, list_started(harness)) == ("lease-lost", ["node-4"])


async def test_new_plan_with_a_command_warns_if_it_starts_a_stopped_run_over(harness):
    stopped = await stop_between_nodes(harness)
    command = [f"zktui resume {stopped.id}"]
    assert await list_repeat_warnings(harness, NODES) == await list_repeat_warnings(harness, NODES[:1]) == command
    assert (
        await list_repeat_warnings(harness, NODES[1:]) == await list_repeat_warnings(harness, NODES, FAST_OPTIONS) == []
    )
    await run_other(harness, "node-5")
    assert await list_repeat_warnings(harness, NODES) == command
    await run_other(harness, "node-6")
    assert await list_repeat_warnings(harness, NODES) == []


async def test_discarded_run_is_neither_offered_nor_found(harness):
    stopped = await stop_between_nodes(harness)
    await harness.run_until_complete(harness.service.abandon(await find_stopped(harness, stopped)))
    assert list_advice(await wait_for_run_end(harness)) == []
    assert (await find_stopped(harness, stopped), await list_repeat_warnings(harness, NODES)) == (None, [])


async def test_run_that_was_finished_by_hand_is_not_listed(harness):
    await start_run(harness, NODES[:1], REBOOT)
    await wait_for_command(harness)
    await harness.run_until_complete(harness.service.detach())
    await advance_time(harness)
    harness.world.leases.clear()
    assert len(await harness.run_until_complete(harness.service.list_unfinished())) == 1
    harness.world.kubectl_uncordon("node-4")
    assert await harness.run_until_complete(harness.service.list_unfinished()) == ()


async def test_live_run_whose_lease_was_deleted_is_not_free(harness):
    await start_run(harness, NODES[:1], REBOOT)
    await wait_for_command(harness)
    harness.world.leases.clear()
    second = harness.create_service(harness.state_dir, harness.launcher)
    (run,) = await harness.run_until_complete(second.list_unfinished())
    assert (run.free, run.wait) == (False, None)
    await wait_for_run_end(harness)


def make_lease(run_id, uids, history):
    nodes = [{"node": uid, "uid": uid, "step": "verified"} for uid in uids]
    record = {"v": 1, "run": run_id, "who": "", "started": 0, "status": "done", "at": 0, "ensembles": [], "options": {}}
    annotations = {"zktui/run": run_id, STATE_ANNOTATION: json.dumps({**record, "nodes": nodes})}
    return Lease("default", "lease", annotations={**annotations, HISTORY_ANNOTATION: history})


def test_history_follows_the_order_of_the_lease_and_not_that_of_the_clocks():
    history = "[]"
    for run_id, uids in (("3", ["a"]), ("2", ["b"]), ("1", ["c"]), ("3", ["a", "d"])):
        lease = make_lease(run_id, uids, history)
        history = archive_previous_run(lease, "next")[HISTORY_ANNOTATION]
    assert find_finished_since(lease, "2") == {"b": "2", "c": "1", "d": "3"}


def test_history_of_large_runs_stays_within_its_limit():
    history = "[]"
    for run in range(30):
        uids = [f"{run:018}{node:018}" for node in range(500)]
        history = archive_previous_run(make_lease(str(run), uids, history), "next")[HISTORY_ANNOTATION]
    assert len(history) <= MAX_HISTORY_BYTES and uids[0] in history


@pytest.mark.parametrize("history", ["", "{", "null", "[1]", '[{"run": 1}]', "[" * 5000])
def test_invalid_history_is_ignored(history):
    assert find_finished_since(make_lease("2", ["a"], history), "1") == {"a": "2"}
