"""Pods that do not run ZooKeeper are evicted as `kubectl drain` evicts them."""

from collections import Counter
from itertools import pairwise

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_budget
from tests.unit.maintenance.cases import ABSENT, FAILED, NOW, STALE, THREE, UNREAD, make_other_pod, summarize
from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import EXEC, advance_time, make_work_harness, read_record, resume_by_id
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import make_harness
from tests.unit.maintenance.sim.guarded_pods import GuardKind, add_guarded_pod
from tests.unit.maintenance.sim.journals import find_events
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.core.interfaces import Rejection
from zktui.core.kube.labels import Selector
from zktui.core.zookeeper.peer_paths import PathKind
from zktui.maintenance.engine.drain import evict, ordinary_pods
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, RunCommand
from zktui.maintenance.report.brief import build_unusual_section
from zktui.maintenance.report.model import build_report
from zktui.maintenance.state.lease_record import encode_record
from zktui.maintenance.state.waits import Awaited
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.eviction_result import EvictionOutcome

NODE = "node-1"


def make_busy_harness(tmp_path, pods=100):
    """Return a harness with this many ordinary pods beside zk-0."""
    harness = make_harness(tmp_path)
    for _ in range(pods - 1):
        harness.world.add_web_pod("web", NODE)
    return harness


def list_requests(harness):
    return [call.removeprefix("evict ") for call in harness.cluster.calls if call.startswith("evict ")]


def list_progress(engine):
    return [event.text for event in engine.journal.events if event.is_shown(verbose=False)]


async def wait_for_first_request(harness):
    await harness.clock.advance_until(lambda: bool(list_requests(harness)))


async def test_hundred_pods_are_recorded_once_and_evicted_sixteen_at_a_time(tmp_path):
    harness = make_busy_harness(tmp_path)
    arrivals = []
    harness.cluster.on_evict = lambda _: arrivals.append((harness.clock.now(), read_record(harness)))
    engine = await start_run(harness, (NODE,))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE

    times, records = zip(*arrivals[:100], strict=True)
    assert list(Counter(times).values()) == [16] * 6 + [4]
    assert all(record == records[0] for record in records)
    assert len(records[0]["sent"]) == 100 and "doing" not in records[0]
    assert list_requests(harness)[100:] == ["zk-0"]
    for kind in ("evict", "gone"):
        assert len(find_events(engine.journal.events, kind)) == 101


async def test_progress_has_one_line_for_all_ordinary_pods(tmp_path):
    harness = make_busy_harness(tmp_path, pods=20)
    engine = await start_run(harness, (NODE,))
    newcomer = harness.world.add_web_pod("web", NODE)
    await wait_for_run_end(harness)
    assert [line for line in list_progress(engine) if "web" in line or "pods" in line] == [
        "Evicting 21 other pods from node-1"
    ]
    assert find_events(engine.journal.events, "note", "new-pod", uid=newcomer.uid)


@pytest.mark.parametrize("command", [CommandKind.PAUSE, CommandKind.ABORT, CommandKind.SKIP])
async def test_command_stops_the_evictions_not_yet_sent(tmp_path, command):
    harness = make_busy_harness(tmp_path)
    engine = await start_run(harness, (NODE,))
    await wait_for_first_request(harness)
    engine.send_command(RunCommand(command))
    await advance_time(harness, 20)
    assert len(list_requests(harness)) == len(find_events(engine.journal.events, "reply", outcome="granted")) == 16
    assert engine.run.status is not RunStatus.RUNNING


async def test_lost_lease_stops_the_evictions_not_yet_sent(tmp_path):
    harness = make_busy_harness(tmp_path)
    await start_run(harness, (NODE,))
    await wait_for_first_request(harness)
    lease = harness.world.leases["default"]
    harness.world.leases["default"] = replace(lease, holder="bob", annotations={})
    assert (await wait_for_run_end(harness)).reason_code == "lease-lost"
    assert len(list_requests(harness)) == 16


async def test_aborted_run_records_only_the_evictions_that_it_sent(tmp_path):
    harness = make_busy_harness(tmp_path)
    engine = await start_run(harness, (NODE,))
    await wait_for_first_request(harness)
    engine.send_command(RunCommand(CommandKind.ABORT))
    await wait_for_run_end(harness)
    assert set(read_record(harness)["sent"]) == {pod.uid for pod in harness.world.evicted}


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("same_machine", [True, False])
async def test_resume_amid_a_batch_evicts_nothing_twice(tmp_path, same_machine):
    harness = make_busy_harness(tmp_path, pods=40)
    engine = await start_run(harness, (NODE,))
    await wait_for_first_request(harness)
    await harness.run_until_complete(harness.service.detach())
    assert len(list_requests(harness)) == 16

    if not same_machine:
        harness.service = harness.create_service(tmp_path / "other", None, "bob@desk")
        await harness.run_until_complete(harness.service.list_unfinished())
        await advance_time(harness, 41)
    (unfinished,) = await harness.run_until_complete(harness.service.list_unfinished())
    engine = await harness.run_until_complete(harness.service.resume(unfinished, engine.run.id))
    assert (await wait_for_run_end(harness, timeout=30 if same_machine else 90)).status is RunStatus.DONE
    assert list(Counter(list_requests(harness)).values()) == [1] * 41
    assert len(list_progress(engine)) < 12


async def test_timeout_applies_to_a_pod_that_was_terminating_before_the_resume(tmp_path):
    harness = make_harness(tmp_path)
    engine = await start_run(harness, (NODE,), replace(FAST_OPTIONS, timeout=20))
    await harness.clock.advance_until(lambda: bool(harness.world.evicted))
    harness.world.find_pod("web-1").deleted_at += 1000
    await harness.run_until_complete(harness.service.detach())
    await resume_by_id(harness, engine.run.id)
    assert (await wait_for_run_end(harness, timeout=30)).reason_code == "timeout"


async def test_timeout_names_a_refused_pod_rather_than_a_slow_one(tmp_path):
    harness = make_harness(tmp_path)
    add_guarded_pod(harness.world, NODE, GuardKind.SINGLETON)
    await start_run(harness, (NODE,), replace(FAST_OPTIONS, timeout=10))
    await harness.clock.advance_until(lambda: bool(harness.world.evicted))
    harness.world.find_pod("web-1").deleted_at += 1000
    run = await wait_for_run_end(harness)
    assert run.blocked and "waiting to evict" in run.reason


async def test_request_reaches_the_operator_that_moves_a_pod_behind_a_closed_pdb(tmp_path):
    harness = make_harness(tmp_path)
    add_guarded_pod(harness.world, NODE, GuardKind.MOVED)
    engine = await start_run(harness, (NODE,), replace(FAST_OPTIONS, timeout=60))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert not [line for line in list_progress(engine) if "moved" in line]
    warnings = repr(build_unusual_section(build_report(engine.journal.events)))
    assert "From the review" in warnings and "Evicti" not in warnings


@pytest.mark.slow
async def test_refused_pod_is_retried_every_five_seconds_and_costs_nothing_else(tmp_path):
    harness = make_harness(tmp_path)
    broker = add_guarded_pod(harness.world, NODE, GuardKind.BROKER).pod
    requested_at = []
    harness.cluster.on_evict = lambda pod: requested_at.append(harness.clock.now()) if pod.uid == broker.uid else None
    engine = await start_run(harness, (NODE,), replace(FAST_OPTIONS, timeout=100))
    await wait_for_first_request(harness)
    harness.members.inspections.clear()
    harness.members.tried.clear()
    first_seq = engine.journal.events[-1].seq

    await advance_time(harness, 29)
    assert broker.name not in " ".join((*list_progress(engine), engine.run.message))
    await advance_time(harness, 3)
    assert broker.name in list_progress(engine)[-1] and broker.name in engine.run.message
    run = await wait_for_run_end(harness)

    assert (run.reason_code, get_exit_code(run)) == ("timeout", 3)
    assert "zk-0" not in list_requests(harness)
    assert len(requested_at) > 15 and all(5 <= later - earlier < 6 for earlier, later in pairwise(requested_at))
    assert [e.code or e.kind for e in engine.journal.events if e.uid == broker.uid] == ["evict", "reply", "slow-pod"]
    assert len(find_events(engine.journal.tail(first_seq), "renew")) <= 10
    assert harness.members.inspections == []
    assert {path.kind for _, path in harness.members.tried} == {PathKind.NAME}


async def test_names_are_looked_up_every_ten_seconds_and_after_the_last_deletion(tmp_path):
    harness = make_busy_harness(tmp_path, pods=16)
    await start_run(harness, (NODE,))
    await harness.clock.advance_until(lambda: len(harness.world.evicted) == 16)
    for seconds, key in enumerate(harness.world.evicted):
        last_deletion = harness.world.pods[key.uid].deleted_at = harness.clock.now() + seconds
    harness.members.tried.clear()
    await harness.clock.advance_until(lambda: "zk-0" in list_requests(harness))
    periodic, final = sorted({at for at, _ in harness.members.tried})
    assert periodic < last_deletion < final


async def test_missing_permission_fails_the_run_after_all_replies_are_journaled(tmp_path):
    harness = make_busy_harness(tmp_path, pods=20)
    harness.cluster.on_evict = lambda pod: Rejection(403, "Forbidden", "no", 0.0) if pod.name == "web-1" else None
    engine = await start_run(harness, (NODE,))
    assert (await wait_for_run_end(harness)).reason_code == "forbidden"
    kinds = [event.kind for event in engine.journal.events if event.uid or event.kind == "failed"]
    assert kinds == ["evict"] * 16 + ["reply"] * 16 + ["failed"]


async def test_slow_count_of_the_workloads_does_not_keep_the_drain_from_starting(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    read_counts = harness.cluster.get_replica_counts

    async def read_slowly(*key):
        await harness.clock.sleep(3)
        return await read_counts(*key)

    harness.cluster.get_replica_counts = read_slowly
    await start_run(harness, ("node-4",), EXEC)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


WEB = THREE.own_cordon(NodeStep.DRAIN).add(make_other_pod("web-1"), make_other_pod("job-1"))
CLOSED_PDB = make_budget(
    name="web", selector=Selector.from_labels({"app": "web"}), resource_version="1", disruptions_allowed=0
)
REFUSED = (
    WEB.change(budgets=(CLOSED_PDB,))
    .track("web-1", PodStep.GATE, retry_at=NOW + 1, last_outcome=EvictionOutcome.BLOCKED_BY_PDB, last_reply="no (429)")
    .drain_state(rejections={"uid-web-1": ("no", "1")})
)
DENIED = WEB.track("web-1", PodStep.GATE, retry_at=NOW + 1, last_outcome=EvictionOutcome.REJECTED, last_reply="denied")


def past_timeout(case):
    return case.given(timeout=9).pod_waited("web-1", 10)


@for_each(
    {
        "delay is over": (REFUSED.track("web-1", PodStep.GATE, retry_at=NOW), "evict web-1"),
        "PDB has opened": (REFUSED.budget(resource_version="2", disruptions_allowed=1), "evict web-1"),
        "PDB was deleted": (REFUSED.change(budgets=()), "evict web-1"),
        "PDB has changed but is closed": (REFUSED.budget(resource_version="2"), "drain"),
        "watch still shows the PDB from before the refusal": (REFUSED.budget(disruptions_allowed=1), "drain"),
        "PDB cannot be read": (REFUSED.read("budgets", FAILED), "drain"),
        "first attempt goes before a retry": (WEB.track("web-1", attempts=1).track("job-1"), "evict job-1 web-1"),
        "unreadable PDB blocks at --timeout": (past_timeout(REFUSED.read("budgets", FAILED)), "block timeout"),
        "webhook's denial fails at --timeout": (past_timeout(DENIED), "fail timeout"),
    }
)
def test_retry(case, expected):
    assert summarize(case.apply(evict.advance_drain)) == expected


@for_each(
    {
        "closed PDB": row(REFUSED, text="default/web-1: PDB web allows 0"),
        "unreadable PDB": row(REFUSED.read("budgets", FAILED), text="default/web-1: no (429)"),
        "webhook before a closed PDB": row(DENIED.change(budgets=(CLOSED_PDB,)), text="default/web-1: denied"),
        "refused pod before a terminating one": row(
            WEB.track("job-1", PodStep.TERMINATING).track("web-1", PodStep.GATE, last_reply="no"),
            text="default/web-1 and 1 more pod: no",
        ),
        "terminating pod": row(WEB.track("web-1", PodStep.TERMINATING, last_reply="accepted"), text=": terminating"),
        "terminating member is what the drain waits for": row(
            REFUSED.track("zk-0", PodStep.TERMINATING), text="zk-0 is terminating"
        ),
    }
)
def test_message_after_thirty_seconds(case, text):
    assert text in case.waited(Awaited.ORDINARY_PODS, 30).unannounced.apply(evict.advance_drain).run.message


BATCH = WEB.track("web-1").drain_state(batch=frozenset({"uid-web-1"}))
RECORDED = BATCH.lease_state(
    renewed_at={"default": NOW - 8}, stored_record=encode_record(BATCH.context.state, comparable=True)
)


@for_each(
    {
        "fresh read shows the run as the holder": row(RECORDED, needs_write=False),
        "another pod has joined": row(RECORDED.track("job-1")),
        "stale read": row(RECORDED.read("leases", STALE)),
        "no read": row(RECORDED.read("leases", UNREAD)),
        "deleted Lease": row(RECORDED.read("leases", ABSENT)),
        "another holder": row(RECORDED.lease_is(holder="bob")),
    },
    needs_write=True,
)
def test_lease_write_before_a_retry(case, needs_write):
    assert ordinary_pods.announce_evictions(case.context) is not needs_write
