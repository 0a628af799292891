"""`zktui incident`, run on a fake session."""

import json
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.unit.cli.handlers.samples import make_log_line
from tests.unit.cli.terminals import YELLOW, list_colored, measure_longest_line, strip_colors, use_terminal
from zktui.cli.handlers.incident import IncidentRequest, run_incident
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.types import MemberDetail, ServerMode
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.state.journal import get_journal_path
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import FileJournal


@pytest.fixture
async def world() -> FakeWorld:
    world = FakeWorld()
    world.set_ensemble()
    world.logs.history["uid-zk-1"] = [
        make_log_line(1, 0, "LEADING - LEADER ELECTION TOOK - 230 MS"),
        *(
            make_log_line(1, 10 + n, f"fsync-ing the write ahead log in SyncThread:1 took {n}210ms which will")
            for n in range(5)
        ),
    ]
    world.logs.history["uid-zk-0"] = [make_log_line(0, 16, "Exception when following the leader")]
    for member in range(3):
        start = replace(make_log_line(member, -9000, ""), text="[myid:1] - INFO  [main:Main@1] - Hello")
        world.logs.history.setdefault(start.uid, []).insert(0, start)
    return world


async def test_timeline_shows_log_lines_under_each_event(
    world: FakeWorld, tmp_path: Path, capsys: pytest.CaptureFixture[str], snapshot
) -> None:
    journal = FileJournal(get_journal_path(tmp_path, "20260921-140320-aaaa"))
    plan = {"run": "20260921-140320-aaaa", "who": "ann@desk/1 (x)", "nodes": ["node-3"]}
    journal.append(JournalEvent(0, TIMESTAMP - 590, "plan", "planned", data=plan))
    journal.append(JournalEvent(0, TIMESTAMP - 582, "evict", "evicting zk-2", node="node-3", pod="zk-2"))
    journal.close()
    code = await run_incident(world.make_session(tmp_path), IncidentRequest(utc=True, lines=1))
    out, err = capsys.readouterr()
    assert (code, err) == (0, "")
    assert out == snapshot


async def print_incident(world, tmp_path, capsys, **flags):
    assert await run_incident(world.make_session(tmp_path), IncidentRequest(**flags)) == 0
    return capsys.readouterr().out


async def test_only_verbose_and_json_list_every_event(world, tmp_path, capsys):
    world.logs.history["uid-zk-2"].append(make_log_line(2, 30, "Getting a diff from the leader 0x1"))

    assert "DIFF" not in await print_incident(world, tmp_path, capsys)
    assert "DIFF" in await print_incident(world, tmp_path, capsys, verbose=True)
    assert "DIFF" in await print_incident(world, tmp_path, capsys, output="json")


@pytest.mark.parametrize("rows", [40, 6])
async def test_summary_ends_on_the_screen_of_a_terminal(world, tmp_path, capsys, monkeypatch, rows):
    summary = (await print_incident(world, tmp_path, capsys)).partition("\n\n")[0].splitlines()
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    monkeypatch.setenv("LINES", str(rows))
    monkeypatch.setenv("NO_COLOR", "1")

    printed = (await print_incident(world, tmp_path, capsys)).splitlines()
    assert printed[0].startswith("Timeline")
    assert sorted(printed[-len(summary) :]) == sorted(summary)
    assert summary[0] in printed[-(rows - 1) :]


async def test_terminal_gets_colored_problems_and_ends_with_the_whole_headline(world, tmp_path, capsys, monkeypatch):
    piped = await print_incident(world, tmp_path, capsys)
    use_terminal(monkeypatch, columns=70)
    monkeypatch.setenv("LINES", "6")

    printed = await print_incident(world, tmp_path, capsys)
    assert any("fsync" in words for words in list_colored(printed, YELLOW))
    assert measure_longest_line(printed) <= 70
    assert sorted(strip_colors(printed).split()) == sorted(piped.split())
    assert " ".join(strip_colors(printed).split()).endswith(piped.splitlines()[0])


async def test_json_output_lists_events_and_unreadable_logs(
    world: FakeWorld, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world.logs.read_errors["uid-zk-2"] = "not permitted: pods/log is forbidden"
    code = await run_incident(world.make_session(tmp_path), IncidentRequest(output="json"))
    out, err = capsys.readouterr()
    document = json.loads(out)
    assert code == 4
    assert "the log of zk-2: not permitted" in err
    assert document["missing"] == ["the log of zk-2: not permitted: pods/log is forbidden"]
    assert [(event["kind"], event["count"], len(event["lines"])) for event in document["events"]] == [
        ("leads", 1, 1),
        ("fsync", 5, 5),
        ("leader-lost", 1, 1),
    ]


async def read_incident(world, tmp_path, capsys, leader_uptime=None):
    async def read_metrics(*_):
        return MemberDetail(leader_uptime=leader_uptime)

    session = world.make_session(tmp_path)
    session.members.read_metrics = read_metrics
    assert await run_incident(session, IncidentRequest(output="json")) == 0
    return json.loads(capsys.readouterr().out)


@pytest.mark.parametrize(("uptime", "ages"), [(90_000, [90]), (7_200_000, []), (0, []), (None, [])])
async def test_quiet_logs_get_a_note_and_the_election_from_leader_uptime(world, tmp_path, capsys, uptime, ages):
    script_line = replace(make_log_line(0, 0, ""), text="zookeeper 14:00:00.12 INFO  ==> Starting ZooKeeper")
    world.logs.history = {f"uid-zk-{member}": [script_line] for member in range(3)}
    document = await read_incident(world, tmp_path, capsys, uptime)
    events = [(event["kind"], event["pod"], event["time"]) for event in document["events"]]
    assert events == [("leads", "zk-1", format_log_stamp(TIMESTAMP - age)) for age in ages]
    assert len(document["notes"]) == 1


async def test_logged_election_is_counted_once_and_an_idle_server_gets_no_note(world, tmp_path, capsys):
    document = await read_incident(world, tmp_path, capsys, leader_uptime=599_000)
    assert [event["source"] for event in document["events"] if event["kind"] == "leads"] == ["log"]
    assert document["notes"] == []


async def test_only_the_member_that_is_down_is_quoted(world, tmp_path, capsys):
    world.upsert(SourceKind.PODS, world.make_pod(2, "node-3", reason="CrashLoopBackOff", ready=False, restarts=3))
    world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE)
    world.logs.history["uid-zk-2"] = [make_log_line(2, 0, "Cannot go on")]
    document = await read_incident(world, tmp_path, capsys)
    assert [(quote["pod"], quote["lines"]) for quote in document["quotes"]] == [("zk-2", ["Cannot go on"])]
