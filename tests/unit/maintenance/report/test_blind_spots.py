"""Tests that the report of an interrupted and resumed run gives no figures for the time that was not watched."""

import json

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.report.helpers import T0, make_event, make_quorum_event, read_summary
from tests.unit.maintenance.resume.interrupted_runs import (
    MANUAL_HOLD_OPTIONS,
    get_unfinished_run,
    make_resume_harness,
    start_run,
)
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.maintenance.report.archive import list_runs
from zktui.maintenance.report.as_json import encode_report, to_jsonl
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import build_report
from zktui.maintenance.report.outage_text import describe_outages
from zktui.safety.journal.event import JournalEvent, JsonValue
from zktui.safety.monitor.outages import BELOW_MAJORITY, LEADERLESS

MEMBER: JsonValue = {"node": "node-3", "namespace": "default", "pod": "zk-2"}
PLAN_DATA: dict[str, JsonValue] = {"run": "r", "nodes": ["node-3"], "members": [MEMBER], "evictions": 1, "elections": 1}
PROBE_SESSION: JsonValue = {
    "namespace": "default",
    "home": "zk-0",
    "through": "zk-0",
    "operations": 90,
    "longest_gap": 0.1,
}
PROBE_SUMMARY: JsonValue = {"operations": 90, "sessions": [PROBE_SESSION], "gaps": []}


def make_killed_part(leader: str = "zk-2") -> list[JournalEvent]:
    """Return the journal of a process that evicts the leader and is killed 12 s after it started."""
    return [
        make_event(1, "plan", **PLAN_DATA),
        make_quorum_event(2, 3, leader, (0.9, 1.0), None),
        JournalEvent(3, T0 + 11.9, "evict", "evict zk-2", "node-3", "zk-2", "uid-2", {"namespace": "default"}),
        make_event(4, "reply", "evict zk-2: 201", 12.0),
    ]


def make_resumed_part(leader: str = "zk-1", epoch: int = 2) -> list[JournalEvent]:
    """Return the journal of a process with its own clock that resumes the run 30 s later and ends after 10 s more."""
    quorum_event = make_quorum_event(3, 3, leader, (77.0, 77.1), None, epoch)
    return [
        make_event(1, "note", "resumed: run r", 41.0, resumes="r", part=2),
        make_event(2, "plan", "", 41.0, **PLAN_DATA),
        JournalEvent(3, T0 + 42.0, quorum_event.kind, quorum_event.text, data=quorum_event.data),
        make_event(4, "done", "Done.", 52.0, cordoned=[]),
        make_event(5, "proof", "", 52.0, readings=20, widest=0.6, probe=PROBE_SUMMARY),
    ]


def test_time_between_processes_is_reported_as_unwatched() -> None:
    report = build_report([*make_killed_part(), *make_resumed_part()])
    assert [interval.seconds for interval in report.unwatched] == [30.0]
    assert report.unwatched[0].after == ""
    assert "(30s)" in read_summary(report)["Not monitored"]
    assert describe_outages(()) not in to_markdown(report)


def test_unwatched_election_is_outage_of_unknown_length() -> None:
    """The leader was evicted just before the kill, so the report must not say "without a leader: never seen"."""
    report = build_report([*make_killed_part(), *make_resumed_part()])
    assert len(report.elections) == 1
    assert [(o.kind, o.min_seconds, o.max_seconds, o.has_ended) for o in report.outages] == [
        (BELOW_MAJORITY, 0.0, None, True),
        (LEADERLESS, 0.0, None, True),
    ]
    assert all(detail in read_summary(report)["No leader"] for detail in ("unknown", "30s"))


def test_unwatched_time_has_no_upper_bound_even_if_leader_is_unchanged() -> None:
    report = build_report([*make_killed_part(), *make_resumed_part("zk-2", 1)])
    assert report.outages == () and report.sum_outage_seconds(LEADERLESS) == (0, None)
    assert "30s" in read_summary(report)["No leader"]
    assert encode_report(report)["withoutLeader"] == {"atLeast": 0, "atMost": None}


def test_longest_gap_is_reported_with_unprobed_time() -> None:
    """The client probe's measurements are lost with the killed process."""
    report = build_report([*make_killed_part(), *make_resumed_part()])
    assert [(s.started_at - T0, s.ended_at - T0) for s in report.unprobed] == [(0.0, 41.0)]
    assert read_summary(report)["Probe's longest gap"].startswith("0.1s; 41s ")


@pytest.mark.parametrize(
    ("deleted_at", "downtime"),
    [(42.0, "at least 8s"), (41.9, "at least 8.1s"), (11.95, "not monitored")],
)
def test_member_downtime_is_only_as_exact_as_observed(deleted_at: float, downtime: str) -> None:
    """The pod may have been deleted right after its eviction, long before the next process observed the deletion."""
    deleted = JournalEvent(5, T0 + deleted_at, "gone", "zk-2 is gone", "node-3", "zk-2", "uid-2")
    rejoined = JournalEvent(6, T0 + 50.0, "rejoined", "zk-2 is back", "node-3", "zk-2", "uid-9", {"was": "uid-2"})
    first, second = make_killed_part(), make_resumed_part()
    events = (
        [*first, *second[:3], deleted, rejoined]
        if deleted_at > 30
        else [*first[:3], replace(deleted, seq=4), *second[:3], rejoined]
    )
    assert f"| {downtime} |" in to_markdown(build_report(events))


def test_member_downtime_leaves_out_the_unmonitored_time() -> None:
    deleted = JournalEvent(4, T0 + 12.0, "gone", "zk-2 is gone", "node-3", "zk-2", "uid-2")
    last = JournalEvent(5, T0 + 15.0, "note", "still here")
    rejoined = JournalEvent(6, T0 + 50.0, "rejoined", "zk-2 is back", "node-3", "zk-2", "uid-9", {"was": "uid-2"})
    report = build_report([*make_killed_part()[:3], deleted, last, *make_resumed_part()[:3], rejoined])
    assert report.format_downtime(report.moves[0]) == "at least 3s"


def test_json_omits_figures_that_unwatched_time_invalidates() -> None:
    document = encode_report(build_report([*make_killed_part(), *make_resumed_part()]))
    assert document["unwatchedSeconds"] == 30.0
    assert (document["longestGap"], document["readings"], document["widestStep"]) == (None, None, None)
    assert document["unwatched"] == [{"from": T0 + 12, "to": T0 + 42, "seconds": 30.0}]
    assert isinstance(document["probe"], dict) and document["probe"]["longestGap"] == 0.1
    rows = to_jsonl(build_report([*make_killed_part(), *make_resumed_part()])).splitlines()
    kinds = [json.loads(row)["kind"] for row in rows]
    assert kinds.count("unwatched") == kinds.count("unprobed") == 1


def test_local_parts_are_counted_and_remote_parts_are_flagged() -> None:
    report = build_report([*make_killed_part(), *make_resumed_part()])
    assert (len(report.member_moves), report.parts, report.remote_parts) == (1, 2, 0)
    remote_report = build_report(make_resumed_part())
    assert (remote_report.parts, remote_report.remote_parts) == (1, 1)
    summary = read_summary(remote_report)
    assert all("machine" in summary[label] for label in ("Incomplete", "No leader", "Probe's longest gap"))
    assert (remote_report.sum_outage_seconds(LEADERLESS), encode_report(remote_report)["longestGap"]) == (
        (0, None),
        None,
    )


def test_uninterrupted_run_has_no_blind_spots() -> None:
    report = build_report(
        [
            *make_killed_part()[:3],
            make_event(4, "done", "Done.", 12.0),
            make_event(5, "proof", "", 12, readings=9, widest=0.6, probe=PROBE_SUMMARY),
        ]
    )
    assert (report.unwatched, report.unprobed, report.all_polls_counted) == ((), (), True)
    assert read_summary(report)["No leader"] == describe_outages(()) and "Not monitored" not in read_summary(report)
    assert encode_report(report)["longestGap"] == 0.1


@pytest.mark.parametrize(("action", "resume_count"), [("resume", 1), ("abandon", 0)])
async def test_pause_after_abort_in_one_process_is_attributed_to_the_abort(tmp_path, action, resume_count):
    """The screen stays open throughout, so the report must not claim that zktui was not running."""
    harness = make_resume_harness(tmp_path)
    engine = await start_run(harness, MANUAL_HOLD_OPTIONS, ("node-2",))
    await harness.clock.advance_until(lambda: engine.run.node.is_held)
    engine.send_command(RunCommand(CommandKind.ABORT))
    await harness.run_until_complete(harness.service.task)
    await harness.run_until_complete(harness.clock.sleep(40))
    unfinished = await get_unfinished_run(harness, harness.service)
    engine = await harness.run_until_complete(getattr(harness.service, action)(unfinished))
    if action == "resume":
        await harness.run_until_complete(harness.clock.sleep(10))
        engine.send_command(RunCommand(CommandKind.UNCORDON))
    await harness.run_until_complete(harness.service.task)
    (run,) = list_runs(tmp_path)
    (spot,) = run.report.unwatched
    assert (spot.after, run.report.parts, run.report.resume_count) == ("abort", 2, resume_count)
    assert 40 <= spot.seconds < 45
    text = read_summary(run.report)["Not monitored"]
    assert "abort" in text and "zktui" not in text


async def test_quiet_journal_is_not_a_blind_spot(tmp_path):
    harness = make_resume_harness(tmp_path)
    engine = await start_run(harness, MANUAL_HOLD_OPTIONS, ("node-2",))
    await harness.clock.advance_until(lambda: engine.run.node.is_held)
    await harness.run_until_complete(harness.clock.sleep(120))
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    await harness.run_until_complete(harness.service.task)
    (run,) = list_runs(tmp_path)
    assert (run.status, run.report.unwatched) == ("done", ())
