"""`zktui logs` over a session without a cluster."""

from __future__ import annotations

import asyncio
import json
import os
import signal
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.ui.fakes import WALL, World
from tests.ui.pane_app import until
from zktui.cli.handlers.log_format import build_text_formatter, should_use_color
from zktui.cli.handlers.logs import LogsRequest, run_logs
from zktui.core.deltas import SourceKind
from zktui.core.log_buffer import LogCursor, LogLine
from zktui.logs.parser import LogLevel
from zktui.logs.pattern import SearchQuery
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.model.run import JournalEvent
from zktui.maintenance.state.journal import FileJournal, get_journal_path
from zktui.session import Session
from zktui.util import terminal
from zktui.util.errors import NoEnsembleError, UsageError, ZktuiError

HEAD = "2026-09-21 14:00:00,123 [myid:1] - {} [main:Main@1] - {}"


@pytest.fixture
async def world() -> World:
    made = World()
    made.ensemble()
    said = (("INFO ", "begins"), ("WARN ", "fsync took 1210ms"), ("INFO ", "goes on"))
    for n in range(3):
        made.logs.past[f"uid-zk-{n}"] = [
            line(n, 10 * second + n, HEAD.format(level, f"{words} {n}")) for second, (level, words) in enumerate(said)
        ]
    return made


@pytest.fixture
def session(world: World, tmp_path: Path) -> Session:
    return world.session(tmp_path)


def line(member: int, second: float, text: str) -> LogLine:
    return LogLine(f"zk-{member}", f"uid-zk-{member}", format_log_stamp(WALL - 600 + second), text)


async def printed(
    session: Session, capsys: pytest.CaptureFixture[str], **request: object
) -> tuple[int, list[str], str]:
    code = await run_logs(session, LogsRequest(utc=True, **request))  # pyright: ignore[reportArgumentType]  # by name
    out, err = capsys.readouterr()
    return code, out.splitlines(), err


async def test_the_members_are_merged_with_time_member_and_level(
    session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    code, rows, err = await printed(session, capsys)
    assert (code, err, len(rows)) == (0, "", 9)
    assert rows[0] == "2026-09-21T14:03:20.000Z zk-0 INFO  begins 0  main:Main@1"
    assert rows[5] == "2026-09-21T14:03:32.000Z zk-2 WARN  fsync took 1210ms 2  main:Main@1"
    assert rows == sorted(rows)


async def test_what_is_asked_for(world: World, session: Session, capsys: pytest.CaptureFixture[str]) -> None:
    _, rows, _ = await printed(session, capsys, level=LogLevel.WARN, members=("1", "zk-2"))
    assert [row.split()[1] for row in rows] == ["zk-1", "zk-2"]
    _, rows, _ = await printed(session, capsys, grep=r"took \d{4,}ms 1", around=1)
    assert len(rows) == 3
    _, rows, _ = await printed(session, capsys, tail=1)
    assert len(rows) == 3
    _, rows, _ = await printed(session, capsys, since="9m45s")
    assert len(rows) == 3
    assert world.logs.read_as[-1][1].since == format_log_stamp(WALL - 585)


async def test_the_last_lines_are_counted_without_health_checks(
    world: World, session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    poll = HEAD.format("INFO ", "Processing srvr command from /10.0.0.7:5")
    world.logs.past["uid-zk-0"] += [line(0, 30 + n, poll) for n in range(10)]
    _, rows, _ = await printed(session, capsys, tail=2, members=("0",))
    assert [row.split()[3] for row in rows] == ["fsync", "goes"]
    _, rows, _ = await printed(session, capsys, tail=2, members=("0",), health_checks=True)
    assert [row.split()[3] for row in rows] == ["Processing"] * 2


async def test_json_has_the_line_as_it_was_written(session: Session, capsys: pytest.CaptureFixture[str]) -> None:
    _, rows, _ = await printed(session, capsys, output="json", members=("0",), tail=1)
    assert json.loads(rows[0]) == {
        "kind": "Line",
        "time": format_log_stamp(WALL - 580),
        "namespace": "default",
        "pod": "zk-0",
        "uid": "uid-zk-0",
        "level": "INFO",
        "message": "goes on 0",
        "source": "main:Main@1",
        "text": HEAD.format("INFO ", "goes on 0"),
    }


async def test_nothing_from_a_log_is_obeyed_by_a_terminal(
    world: World, session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    world.logs.past = {"uid-zk-0": [line(0, 1, "\x1b]0;owned\x07\x1b[2J\r\x9b31m\u202egnp")]}
    for output in ("text", "json"):
        _, rows, _ = await printed(session, capsys, output=output)
        assert len(rows) == 1
        if output == "text":
            assert all(char.isprintable() for char in rows[0])


@pytest.mark.parametrize(
    ("request_", "why"),
    [
        ({"members": ("zk-9",)}, "There is no member zk-9. There are zk-0, zk-1 and zk-2."),
        ({"since": "soon"}, "--since: 'soon' is no time such as"),
        ({"grep": "("}, "is not a valid regular expression"),
        ({"follow": True, "previous": True}, "can't be followed"),
        ({"run": "r1"}, "There is no run r1"),
        ({"run": "last", "since": "1h"}, "Leave out --since"),
    ],
)
async def test_what_can_not_be_followed_is_refused(session: Session, request_: dict[str, object], why: str) -> None:
    with pytest.raises(UsageError) as refused:
        await run_logs(session, LogsRequest(**request_))  # pyright: ignore[reportArgumentType]  # by name
    assert why in str(refused.value)


async def test_previous_containers(world: World, session: Session, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(ZktuiError, match="No container of these members was restarted"):
        await run_logs(session, LogsRequest(previous=True))
    pod = world.store.get_view().ensembles[0].members[1].pod
    world.upsert(SourceKind.PODS, replace(pod, restarts=2))
    _, rows, _ = await printed(session, capsys, previous=True)
    assert {row.split()[1] for row in rows} == {"zk-1"}
    assert world.logs.read_as[-1][1].previous


@pytest.mark.parametrize(("why", "code"), [("not permitted: pods/log is forbidden", 4), ("gave up after 120 s", 1)])
async def test_a_log_that_is_not_whole_is_told_and_counts(
    world: World, session: Session, capsys: pytest.CaptureFixture[str], why: str, code: int
) -> None:
    world.logs.refused["uid-zk-1"] = why
    ended, rows, err = await printed(session, capsys)
    assert ended == code
    assert len(rows) == 9
    assert err == f"The log of zk-1 is not whole: {why}.\n"


async def test_no_ensemble(tmp_path: Path) -> None:
    nothing = World()
    nothing.ensemble(members=0)
    nothing.remove(SourceKind.STATEFULSETS, nothing.key.uid)
    with pytest.raises(NoEnsembleError):
        await run_logs(nothing.session(tmp_path), LogsRequest())


async def test_the_time_of_a_maintenance_with_its_steps(
    session: Session, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    began = WALL - 600
    path = get_journal_path(tmp_path, "20260921-140320-aaaa")
    path.parent.mkdir(parents=True, exist_ok=True)
    journal = FileJournal(path)
    for second, kind, text in ((8.0, "plan", "planned"), (10.5, "evict", "evicting zk-1"), (12.0, "renew", "renewed")):
        journal.append(JournalEvent(0, began + second, kind, text))
    journal.append(JournalEvent(0, began + 13.0, "done", "all is done"))
    journal.close()
    _, rows, err = await printed(session, capsys, run="last")
    assert [" ".join(row.split()[1:4]) for row in rows] == [
        "zk-0 WARN fsync",
        "── maintenance: evicting",
        "zk-1 WARN fsync",
        "zk-2 WARN fsync",
        "── maintenance: all",
    ]
    assert err == ""


async def test_it_follows_from_where_the_past_ended_until_it_is_interrupted(
    world: World, session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    going = asyncio.create_task(run_logs(session, LogsRequest(follow=True, utc=True)))
    await until(lambda: len(world.logs.followed) == 3)
    assert [cursor.stamp for _, cursor in world.logs.followed if cursor] == [
        format_log_stamp(WALL - 580 + n) for n in range(3)
    ]
    for n in range(3):
        pod = world.store.get_view().ensembles[0].members[n].pod
        world.logs.write(pod.key, HEAD.format("INFO ", f"new {n}"), stamp=format_log_stamp(WALL + n))
    seen = ""
    while "new 2" not in seen:
        await asyncio.sleep(0.01)
        seen += capsys.readouterr().out
    os.kill(os.getpid(), signal.SIGINT)
    assert await going == 130
    assert len(seen.splitlines()) == 12


async def test_following_a_member_that_was_silent_begins_now(world: World, session: Session) -> None:
    going = asyncio.create_task(run_logs(session, LogsRequest(follow=True, since="1s")))
    await until(lambda: len(world.logs.followed) == 3)
    assert {cursor for _, cursor in world.logs.followed} == {LogCursor(format_log_stamp(WALL), 0)}
    os.kill(os.getpid(), signal.SIGINT)
    assert await going == 130


async def test_it_ends_without_a_word_when_nobody_reads(
    session: Session, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(terminal, "is_stdout_lost", lambda: True)
    _, _, err = await printed(session, capsys, follow=True)
    assert err == ""


def test_colours_are_for_a_terminal_that_wants_them(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)
    assert not should_use_color()
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    assert should_use_color()
    monkeypatch.setenv("NO_COLOR", "1")
    assert not should_use_color()


def test_what_was_looked_for_is_lit_and_nothing_from_outside_is_obeyed() -> None:
    show = build_text_formatter(["zk-0"], SearchQuery("~took"), utc=True, use_color=True)
    shown = show(line(0, 0, HEAD.format("WARN ", "fsync took \x1b[5m long")))
    assert "fsync \x1b[0m\x1b[7mtook\x1b[0m\x1b[33m ␛[5m long" in shown
    plain = build_text_formatter(["zk-0"], SearchQuery("~took"), utc=True, use_color=False)
    assert "\x1b" not in plain(line(0, 0, HEAD.format("WARN ", "fsync took \x1b[5m long")))
