"""Reports of runs that were cut off and taken up again: no figure speaks of the time in which nobody looked."""

from __future__ import annotations

import json

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.report.test_report import T0, line, seen
from zktui.maintenance.model.run import JournalEvent, JsonValue
from zktui.maintenance.report.as_json import to_document, to_jsonl
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import build_report
from zktui.maintenance.report.outages import BELOW_MAJORITY, LEADERLESS

MEMBER: JsonValue = {"node": "node-3", "namespace": "default", "pod": "zk-2"}
PLAN: dict[str, JsonValue] = {"run": "r", "nodes": ["node-3"], "members": [MEMBER], "evictions": 1, "elections": 1}
SESSION: JsonValue = {"namespace": "default", "home": "zk-0", "through": "zk-0", "operations": 90, "longest_gap": 0.1}
FELT: JsonValue = {"operations": 90, "sessions": [SESSION], "gaps": []}


def killed(leader: str = "zk-2") -> list[JournalEvent]:
    """It evicts the leader, and is killed 12 s after it began."""
    return [
        line(1, "plan", **PLAN),
        seen(2, 3, leader, (0.9, 1.0), None),
        JournalEvent(3, T0 + 11.9, "evict", "evict zk-2", "node-3", "zk-2", "uid-2", {"namespace": "default"}),
        line(4, "reply", "evict zk-2: 201", 12.0),
    ]


def taken_up(leader: str = "zk-1", epoch: int = 2) -> list[JournalEvent]:
    """By a program that has its own clock, 30 s later; it ends after 10 s more."""
    told = seen(3, 3, leader, (77.0, 77.1), None, epoch)
    return [
        line(1, "note", "resumed: run r", 41.0, resumes="r", part=2),
        line(2, "plan", "", 41.0, **PLAN),
        JournalEvent(3, T0 + 42.0, told.kind, told.text, data=told.data),
        line(4, "done", "Done.", 52.0, cordoned=[]),
        line(5, "proof", "", 52.0, readings=20, widest=0.6, probe=FELT),
    ]


def test_time_between_two_programs_is_named_as_unwatched() -> None:
    found = build_report([*killed(), *taken_up()])
    assert [stretch.seconds for stretch in found.unwatched] == [30.0]
    text = to_markdown(found)
    assert "| not watched | " in text and "(30s): no zktui was running" in text
    assert "never seen" not in text


def test_an_election_that_nobody_watched_is_an_outage_whose_length_nobody_knows() -> None:
    """The leader was evicted right before the program was killed: "without a leader: never seen" was told of that."""
    found = build_report([*killed(), *taken_up()])
    assert len(found.elections) == 1
    assert [(o.kind, o.min_seconds, o.max_seconds, o.has_ended) for o in found.outages] == [
        (BELOW_MAJORITY, 0.0, None, True),
        (LEADERLESS, 0.0, None, True),
    ]
    assert (
        "without a leader | seen once, too short to time, over when the run was resumed; 30s not watched |"
        in to_markdown(found)
    )


def test_where_the_same_leader_leads_on_nothing_is_claimed_of_the_time_between_either() -> None:
    found = build_report([*killed(), *taken_up("zk-2", 1)])
    assert found.outages == () and found.sum_outage_seconds(LEADERLESS) == (0, None)
    assert "without a leader | none seen; 30s not watched |" in to_markdown(found)
    assert to_document(found)["withoutLeader"] == {"atLeast": 0, "atMost": None}


def test_the_longest_gap_is_told_with_the_time_that_was_not_probed() -> None:
    """What the killed program's sessions had felt is lost with it."""
    found = build_report([*killed(), *taken_up()])
    assert [(s.started_at - T0, s.ended_at - T0) for s in found.unprobed] == [(0.0, 41.0)]
    assert "longest gap in a client session | 0.1 s; 41s not probed |" in to_markdown(found)


@pytest.mark.parametrize(
    ("gone", "away"), [(42.0, "8.0 s at least"), (41.9, "8.1 s at least"), (11.95, "38.0 s at most")]
)
def test_how_long_a_member_was_away_is_no_more_exact_than_somebody_looked(gone: float, away: str) -> None:
    """It had left right after its eviction, and was told to be away since the next program looked."""
    left = JournalEvent(5, T0 + gone, "gone", "zk-2 is gone", "node-3", "zk-2", "uid-2")
    back = JournalEvent(6, T0 + 50.0, "rejoined", "zk-2 is back", "node-3", "zk-2", "uid-9", {"was": "uid-2"})
    first, second = killed(), taken_up()
    events = [*first, *second[:3], left, back] if gone > 30 else [*first[:3], replace(left, seq=4), *second[:3], back]
    assert f"| {away} |" in to_markdown(build_report(events))


def test_programs_are_told_no_figure_of_time_that_nobody_watched() -> None:
    told = to_document(build_report([*killed(), *taken_up()]))
    assert (told["unwatchedSeconds"], told["longestGap"], told["readings"], told["widestStep"]) == (
        30.0,
        None,
        None,
        None,
    )
    assert told["unwatched"] == [{"from": T0 + 12, "to": T0 + 42, "seconds": 30.0}]
    assert isinstance(told["probe"], dict) and told["probe"]["longestGap"] == 0.1
    kinds = [json.loads(row)["kind"] for row in to_jsonl(build_report([*killed(), *taken_up()])).splitlines()]
    assert kinds.count("unwatched") == kinds.count("unprobed") == 1


def test_what_earlier_programs_did_is_counted_and_what_others_did_elsewhere_is_said_not_to_be() -> None:
    found = build_report([*killed(), *taken_up()])
    assert (len(found.member_moves), found.parts, found.remote_parts) == (1, 2, 0)
    alone = build_report(taken_up())
    assert (alone.parts, alone.remote_parts) == (1, 1)
    assert "1 program before this one worked at it on another machine" in to_markdown(alone)
    assert "without a leader | none seen; earlier programs not counted |" in to_markdown(alone)
    assert "a client session | 0.1 s; earlier programs not counted |" in to_markdown(alone)
    assert (alone.sum_outage_seconds(LEADERLESS), to_document(alone)["longestGap"]) == ((0, None), None)


def test_a_run_of_one_program_is_told_as_ever() -> None:
    found = build_report(
        [*killed()[:3], line(4, "done", "Done.", 12.0), line(5, "proof", "", 12, readings=9, widest=0.6, probe=FELT)]
    )
    assert (found.unwatched, found.unprobed, found.all_polls_counted) == ((), (), True)
    assert "without a leader | never seen |" in to_markdown(found) and "not watched" not in to_markdown(found)
    assert to_document(found)["longestGap"] == 0.1


def test_the_titles_of_a_report_are_those_that_were_released():
    titles = {
        line[3:] for line in to_markdown(build_report([*killed(), *taken_up()])).splitlines() if line[:3] == "## "
    }
    assert titles >= {
        "In short",
        "Pods that were evicted",
        "Who served",
        "What clients felt",
        "Answers of the API server",
    }
