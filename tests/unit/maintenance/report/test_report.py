"""Tests for reports built from synthetic journals: outage bounds, hostile text, and torn or foreign files."""

import json
import os
import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.report.helpers import make_event, make_quorum_event, read_summary
from zktui.maintenance.report import archive
from zktui.maintenance.report.archive import STATUS_BROKEN, STATUS_RUNNING, list_runs, salvage_events, save_report
from zktui.maintenance.report.as_json import encode_report, to_jsonl
from zktui.maintenance.report.markdown import escape_markdown, to_markdown
from zktui.maintenance.report.model import STATUS_UNATTENDED, build_report
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import FileJournal
from zktui.safety.monitor.outages import BELOW_MAJORITY, LEADERLESS, QUORUM_UNKNOWN


def test_outage_bounds_come_from_poll_times() -> None:
    events = [
        make_quorum_event(1, 3, "zk-0", (0.0, 0.1), None),
        make_quorum_event(2, 1, "", (10.0, 10.2), (9.5, 9.6)),
        make_quorum_event(3, 2, "zk-1", (12.0, 12.1), (11.5, 11.6), epoch=2),
    ]
    report = build_report(events)
    assert {outage.kind for outage in report.outages} == {BELOW_MAJORITY, LEADERLESS}
    for outage in report.outages:
        assert (round(outage.min_seconds, 3), outage.max_seconds) == (1.3, pytest.approx(2.6))  # pyright: ignore[reportUnknownMemberType] - pytest.approx
    assert [(e.previous_leader, e.leader, e.epoch) for e in report.elections] == [("zk-0", "zk-1", 2)]
    assert report.sum_outage_seconds(QUORUM_UNKNOWN) == (0, 0)


def test_frozen_leader_counts_as_leaderless_while_followers_follow() -> None:
    events = [
        make_quorum_event(1, 3, "zk-0", (0.0, 0.1), None),
        make_quorum_event(2, 2, "", (5.0, 6.2), (4.5, 4.6)),
        make_quorum_event(3, 2, "zk-1", (15.0, 15.1), (14.5, 14.6), epoch=2),
    ]
    leaderless, below = build_report(events).outages
    assert (leaderless.kind, round(leaderless.min_seconds, 3)) == (LEADERLESS, 8.3)
    # Both followers reported that they were following, but neither was serving during the election.
    assert (below.kind, below.min_seconds, round(below.max_seconds or 0.0, 3)) == (BELOW_MAJORITY, 0.0, 10.6)


def test_election_between_polls_is_outage_of_at_most_their_interval() -> None:
    events = [
        make_quorum_event(1, 3, "zk-0", (0.0, 0.1), None),
        make_quorum_event(2, 2, "zk-2", (8.0, 8.1), (7.4, 7.5), epoch=2),
    ]
    report = build_report(events)
    assert {(o.kind, o.min_seconds) for o in report.outages} == {(BELOW_MAJORITY, 0.0), (LEADERLESS, 0.0)}
    assert all(o.max_seconds is not None and abs(o.max_seconds - 0.7) < 1e-6 for o in report.outages)
    reelection = [
        make_quorum_event(1, 3, "zk-0", (0.0, 0.1), None),
        make_quorum_event(2, 2, "zk-0", (8.0, 8.1), (7.4, 7.5), epoch=3),
    ]
    assert [(e.previous_leader, e.leader) for e in build_report(reelection).elections] == [("zk-0", "zk-0")], (
        "a re-election counts as an election"
    )


def test_open_outage_has_no_upper_bound() -> None:
    events = [make_quorum_event(1, 3, "zk-0", (0.0, 0.1), None), make_quorum_event(2, 1, "", (5.0, 5.1), (4.5, 4.6))]
    report = build_report(events)
    assert report.sum_outage_seconds(BELOW_MAJORITY)[1] is None
    assert "ongoing" in read_summary(report)["Without quorum"]
    assert encode_report(report)["belowMajority"] == {"atLeast": 0.0, "atMost": None}


def test_unknown_quorum_does_not_end_outage() -> None:
    unknown = make_quorum_event(3, 1, "", (10.0, 10.1), (9.5, 9.6))
    unknown = replace(unknown, data={**unknown.data, "health": "unknown"})
    events = [
        make_quorum_event(1, 3, "zk-0", (0.0, 0.1), None),
        make_quorum_event(2, 1, "", (5.0, 5.1), (4.5, 4.6)),
        unknown,
        make_quorum_event(4, 3, "zk-0", (12.0, 12.1), (11.5, 11.6)),
    ]
    below = next(o for o in build_report(events).outages if o.kind == BELOW_MAJORITY)
    assert (round(below.min_seconds, 3), below.max_seconds) == (4.4, pytest.approx(7.6))  # pyright: ignore[reportUnknownMemberType] - pytest.approx
    unknown_outage = next(o for o in build_report(events).outages if o.kind == QUORUM_UNKNOWN)
    assert unknown_outage.max_seconds == pytest.approx(2.6)  # pyright: ignore[reportUnknownMemberType] - pytest.approx


def test_clocks_of_two_processes_are_never_compared() -> None:
    first = [
        make_quorum_event(1, 3, "zk-0", (900.0, 900.1), None),
        make_quorum_event(2, 1, "", (905.0, 905.1), (904.5, 904.6)),
    ]
    second = [make_quorum_event(1, 3, "zk-1", (3.0, 3.1), None, epoch=2)]
    report = build_report([*first, *second])
    assert report.parts == 2
    assert all(outage.max_seconds is None and outage.has_ended for outage in report.outages)
    assert "| 1/3 |" in to_markdown(report) and "ongoing" not in to_markdown(report)
    assert len(report.elections) == 1, "leaders are comparable across processes"


HOSTILE_TEXT = "a|b `c` *d* [e](javascript:f) <script>g</script>\n# h\x1b[31m\u202e ![i](j) &amp; ~k~"


def test_text_from_cluster_is_escaped() -> None:
    events = [
        make_event(1, "plan", HOSTILE_TEXT, run="r|1", who=HOSTILE_TEXT, nodes=[HOSTILE_TEXT], reasons=[HOSTILE_TEXT]),
        make_event(2, "reply", HOSTILE_TEXT),
        make_event(3, "note", HOSTILE_TEXT, note=HOSTILE_TEXT),
        make_event(4, "budget", "", budget=HOSTILE_TEXT, allowed=1),
        make_event(5, "failed", HOSTILE_TEXT, cordoned=[HOSTILE_TEXT]),
    ]
    text = to_markdown(build_report(events))
    assert "\x1b" not in text and "\u202e" not in text
    without_escapes = re.sub(r"\\[\\`*_\[\]<>|#~&!]", "", text)
    assert "<" not in without_escapes and "](" not in without_escapes and "h" in without_escapes
    assert all(row.count("|") == 7 for row in without_escapes.splitlines() if row.startswith(("| 0", "| 1")))
    assert not [row for row in text.splitlines() if row.startswith("# ") and row[2:3] == "h"]
    for row in to_jsonl(build_report(events)).splitlines():
        json.loads(row)
    assert escape_markdown("zk-1") == "zk-1"


def test_values_of_wrong_type_are_ignored() -> None:
    events = [
        make_event(1, "plan", "", run=7, nodes="node-1", members=[3, {"pod": None}], findings={"a": 1}, options=[1]),
        make_event(2, "quorum", "", health=3, reading=["a", "b"]),
        make_event(3, "quorum", "", reading=[1.0, 2.0], before="x", epoch="y"),
        make_event(4, "budget", "", allowed="many"),
        make_event(5, "proof", "", readings="x", probe={"sessions": [{"home": 4}], "gaps": 9}),
        make_event(6, "done", "", cordoned="node-1", state={"nodes": 4, "doing": [1]}),
    ]
    report = build_report(events)
    assert (report.status, report.cordoned) == ("done", ())
    assert to_markdown(report) and to_jsonl(report) and encode_report(report)
    with pytest.raises(ValueError, match="empty"):
        build_report([])


def write_journal(folder: Path, name: str, *events: JournalEvent) -> Path:
    journal = FileJournal(folder / "runs" / name)
    for event in events:
        journal.append(event)
    journal.close()
    return journal.path


DONE_EVENTS = (
    make_event(0, "plan", run="20260101-000000-aaaa", nodes=["node-1"]),
    make_event(0, "done", "Done.", cordoned=[]),
)


def test_list_runs_reports_torn_and_foreign_files_without_failing(tmp_path: Path, snapshot) -> None:
    runs = tmp_path / "runs"
    good = write_journal(tmp_path, "20260101-000000-aaaa.jsonl", *DONE_EVENTS)
    torn = write_journal(tmp_path, "20260102-000000-bbbb.jsonl", DONE_EVENTS[0])
    with torn.open("ab") as file:
        file.write(b'{"seq": 2, "time": 18')
    broken = write_journal(tmp_path, "20260103-000000-cccc.jsonl", DONE_EVENTS[0])
    with broken.open("ab") as file:
        file.write(b"\x00\xff not json\n" + good.read_bytes())
    (runs / "20260104-000000-dddd.jsonl").write_text("this is no journal\n")
    (runs / "20260105-000000-eeee.jsonl").mkdir()
    (runs / "20260106-000000-ffff.jsonl").write_text("")
    os.mkfifo(runs / "20260107-000000-gggg.jsonl")
    (runs / "20260108-000000-hhhh.jsonl").symlink_to(runs / "nowhere")
    (runs / "20260109-000000-iiii.jsonl").write_text("[" * 100_000 + "\n")
    (runs / "notes.txt").write_text("mine")
    (runs / ".hidden.jsonl").write_text("{}")
    statuses = {run.id[9:].partition("-")[2]: (run.status, run.problem) for run in list_runs(tmp_path)}
    readable = {name: status for name, (status, _) in statuses.items() if status != STATUS_BROKEN}
    assert readable == {"aaaa": "done", "bbbb": STATUS_UNATTENDED, "cccc": STATUS_UNATTENDED}
    assert {name for name, (_, problem) in statuses.items() if not problem} == {"aaaa", "bbbb"}
    assert statuses == snapshot
    assert [run.id for run in list_runs(tmp_path, 2)] == ["20260109-000000-iiii", "20260108-000000-hhhh"]
    assert list_runs(tmp_path / "elsewhere") == ()
    assert "corrupted" in save_report(runs / "20260104-000000-dddd.jsonl")


def test_run_is_running_while_journal_has_live_writer(tmp_path: Path) -> None:
    journal = FileJournal(tmp_path / "runs" / "20260101-000000-aaaa.jsonl")
    journal.append(DONE_EVENTS[0])
    (running,) = list_runs(tmp_path)
    journal.close()
    (interrupted,) = list_runs(tmp_path)
    assert (running.status, interrupted.status) == (STATUS_RUNNING, STATUS_UNATTENDED)
    assert "interrupted" in to_markdown(interrupted.report)
    assert "interrupted" not in to_markdown(running.report), "its process has not ended"
    assert to_markdown(running.report).splitlines()[0].endswith(STATUS_RUNNING)


def test_copies_of_the_state_do_not_count_toward_the_size_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(archive, "MAX_JOURNAL_BYTES", 100_000)
    path = tmp_path / "20260101-000000-aaaa.jsonl"

    def write_lines(key: str) -> None:
        data = ({key: {"nodes": ["x" * 10_000], "at": seq}} for seq in range(1, 51))
        events = ({"seq": d[key]["at"], "time": 1, "kind": "renew", "text": "", "data": d} for d in data)
        path.write_text("".join(f"{json.dumps(event)}\n" for event in events))

    write_lines("state")
    events, problem = salvage_events(path)
    assert ([event.data["state"].get("at") for event in events], problem) == ([None] * 49 + [50], "")
    write_lines("other")
    events, problem = salvage_events(path)
    assert not events and "too large" in problem


@pytest.mark.parametrize("time", [-1e18, 1e300, float("nan")])
def test_probe_gap_at_an_impossible_time_is_still_reported(time) -> None:
    gap = {"wall": time, "seconds": 7.5, "session": "zk-0"}
    probe = {"sessions": [{"home": "zk-0", "operations": 1}], "gaps": [gap]}
    assert "7.5s" in to_markdown(build_report([make_event(1, "proof", probe=probe)]))


def test_salvage_stops_at_out_of_order_line(tmp_path: Path) -> None:
    path = write_journal(tmp_path, "20260101-000000-aaaa.jsonl", *DONE_EVENTS)
    rows = path.read_bytes().splitlines(keepends=True)
    path.write_bytes(rows[0] + rows[0])
    events, problem = salvage_events(path)
    assert len(events) == 1 and path.name in problem and "line 2" in problem
