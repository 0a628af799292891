"""Tests that a report sets the election after the run's eviction of the leader apart from any other outage."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import advance_time, make_work_harness
from tests.unit.maintenance.report.helpers import make_quorum_event, read_summary
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.report.archive import PastRun
from zktui.maintenance.report.as_json import encode_report
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import build_report
from zktui.safety.monitor.outages import BELOW_MAJORITY
from zktui.tui.reports.screen import build_run_row

HELD = replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 30))
HEALTHY = make_quorum_event(1, 3, "zk-0", (0.0, 0.1), None)
LOST = make_quorum_event(2, 0, "", (5.0, 5.1), (4.5, 4.6))


def in_election(event):
    return replace(event, data={**event.data, "plannedElection": True})


def make_recovery(at, leader="zk-2"):
    return make_quorum_event(9, 2, leader, (at, at + 0.1), (at - 0.5, at - 0.4), epoch=2)


def list_planned_flags(report):
    return [outage["planned"] for outage in encode_report(report)["outages"] if outage["what"] == BELOW_MAJORITY]


def format_list_row(report):
    return repr(build_run_row(PastRun("run", (), report.status, report)))


async def drain_until_succession(harness):
    world = harness.world
    old_leader = world.pods[world.leader]
    engine = await start_run(harness, (old_leader.node,), HELD)
    await harness.clock.advance_until(lambda: world.leader not in ("", old_leader.uid))
    await advance_time(harness, 3)
    return engine


@pytest.mark.smoke
async def test_healthy_drain_of_the_leader_has_no_other_outage(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await drain_until_succession(harness)
    await wait_for_run_end(harness)

    report = build_report(engine.journal.events)
    summary = read_summary(report)
    assert list_planned_flags(report) == [True]
    assert summary["Planned election"].endswith("s without quorum")
    assert summary["Other loss of quorum"] == "never observed"
    assert summary["Other loss of leader"] == "never observed"
    assert "Without quorum during the planned election: " in to_markdown(report)
    assert "election only" in format_list_row(report)


@pytest.mark.parametrize(("replicas", "crashes_leader"), [(3, False), (5, True)])
async def test_outage_right_after_the_election_is_reported_separately(tmp_path, replicas, crashes_leader):
    harness = make_work_harness(tmp_path, replicas=replicas, spare_nodes=0)
    world = harness.world
    engine = await drain_until_succession(harness)
    victim = next(pod for pod in world.list_members() if pod.joined and (pod.uid == world.leader) == crashes_leader)
    world.crash(victim, 12)
    await wait_for_run_end(harness)

    report = build_report(engine.journal.events)
    assert list_planned_flags(report) == [True, False]
    assert read_summary(report)["Other loss of quorum"] != "never observed"
    assert "election only" not in format_list_row(report)


async def test_leader_that_fails_while_a_follower_is_drained_is_not_planned(tmp_path):
    harness = make_work_harness(tmp_path, replicas=5)
    world = harness.world
    follower = next(pod for pod in world.list_members() if pod.uid != world.leader)
    engine = await start_run(harness, (follower.node,), HELD)
    await harness.clock.advance_until(lambda: follower.uid not in world.pods)
    world.crash(world.pods[world.leader], 12)
    await wait_for_run_end(harness)

    report = build_report(engine.journal.events)
    assert list_planned_flags(report) == [False]
    assert "Planned election" not in read_summary(report)


async def test_accepted_outage_of_two_voters_is_more_than_an_election(tmp_path):
    harness = make_work_harness(tmp_path, replicas=2)
    leader = harness.world.pods[harness.world.leader]
    engine = await start_run(harness, (leader.node,), replace(FAST_OPTIONS, accept_outage=True))
    await wait_for_run_end(harness)

    assert list_planned_flags(build_report(engine.journal.events)) == [False]


@pytest.mark.parametrize(
    ("events", "is_planned"),
    [
        pytest.param([in_election(LOST), make_recovery(6.0)], True, id="seen by a poll"),
        pytest.param([in_election(make_recovery(6.0))], True, id="between two polls"),
        pytest.param([in_election(make_recovery(6.0, "zk-0"))], False, id="same leader in a later epoch"),
        pytest.param([in_election(LOST), make_recovery(30.0)], False, id="too long for an election"),
        pytest.param([in_election(LOST)], False, id="end not observed"),
        pytest.param([LOST, make_recovery(6.0)], False, id="journal of an earlier release"),
        pytest.param(
            [in_election(LOST), make_quorum_event(3, 1, "", (7.0, 7.1), (6.5, 6.6)), make_recovery(9.0)],
            False,
            id="outage outlasts the election",
        ),
    ],
)
def test_outage_is_planned_only_if_the_election_explains_all_of_it(events, is_planned):
    report = build_report([HEALTHY, *events])

    assert list_planned_flags(report) == [is_planned]
    assert ("Planned election" in read_summary(report)) == is_planned
    assert ("Without quorum" in read_summary(report)) != is_planned
