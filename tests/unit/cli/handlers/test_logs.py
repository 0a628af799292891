"""`zktui logs`, run on a fake session."""

import asyncio
import json
import os
import random
import signal
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.waiting import wait_until
from zktui.cli.handlers.log_format import TextFormatter
from zktui.cli.handlers.logs import LogsRequest, run_logs
from zktui.cli.styled_text import should_use_color
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.logs.log_buffer import LogCursor, LogLine
from zktui.core.logs.parser import LogLevel
from zktui.logs.markers import make_marker
from zktui.logs.query import SearchQuery
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.state.journal import get_journal_path
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import FileJournal
from zktui.session import Session
from zktui.util import terminal
from zktui.util.errors import NoEnsembleError, UsageError, ZktuiError

LINE_TEMPLATE = "2026-09-21 14:00:00,123 [myid:1] - {} [main:Main@1] - {}"


@pytest.fixture
async def world() -> FakeWorld:
    world = FakeWorld()
    world.set_ensemble()
    entries = (("INFO ", "begins"), ("WARN ", "fsync took 1210ms"), ("INFO ", "goes on"))
    for n in range(3):
        world.logs.history[f"uid-zk-{n}"] = [
            make_log_line(n, 10 * second + n, LINE_TEMPLATE.format(level, f"{message} {n}"))
            for second, (level, message) in enumerate(entries)
        ]
    return world


@pytest.fixture
def session(world: FakeWorld, tmp_path: Path) -> Session:
    return world.make_session(tmp_path)


def make_log_line(member: int, second: float, text: str) -> LogLine:
    return LogLine(f"zk-{member}", f"uid-zk-{member}", format_log_stamp(TIMESTAMP - 600 + second), text)


async def capture_logs(
    session: Session, capsys: pytest.CaptureFixture[str], **request: object
) -> tuple[int, list[str], str]:
    code = await run_logs(session, LogsRequest(utc=True, **request))  # pyright: ignore[reportArgumentType]  # kwargs
    out, err = capsys.readouterr()
    return code, out.splitlines(), err


async def test_member_logs_are_merged_with_time_member_and_level(
    session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    code, rows, err = await capture_logs(session, capsys)
    assert (code, err, len(rows)) == (0, "", 9)
    assert rows[0] == "2026-09-21T14:03:20.000Z zk-0 INFO  begins 0  main:Main@1"
    assert rows[5] == "2026-09-21T14:03:32.000Z zk-2 WARN  fsync took 1210ms 2  main:Main@1"
    assert rows == sorted(rows)


async def test_filters_by_level_member_grep_tail_and_since(
    world: FakeWorld, session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    _, rows, _ = await capture_logs(session, capsys, level=LogLevel.WARN, members=("1", "zk-2"))
    assert [row.split()[1] for row in rows] == ["zk-1", "zk-2"]
    _, rows, _ = await capture_logs(session, capsys, grep=r"took \d{4,}ms 1", around=1)
    assert len(rows) == 3
    _, rows, _ = await capture_logs(session, capsys, tail=1)
    assert len(rows) == 3
    _, rows, _ = await capture_logs(session, capsys, since="9m45s")
    assert len(rows) == 3
    assert world.logs.read_calls[-1][1].since == format_log_stamp(TIMESTAMP - 585)


async def test_tail_excludes_health_checks_by_default(
    world: FakeWorld, session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    health_check = LINE_TEMPLATE.format("INFO ", "Processing srvr command from /10.0.0.7:5")
    world.logs.history["uid-zk-0"] += [make_log_line(0, 30 + n, health_check) for n in range(10)]
    _, rows, _ = await capture_logs(session, capsys, tail=2, members=("0",))
    assert [row.split()[3] for row in rows] == ["fsync", "goes"]
    _, rows, _ = await capture_logs(session, capsys, tail=2, members=("0",), health_checks=True)
    assert [row.split()[3] for row in rows] == ["Processing"] * 2


async def test_json_includes_raw_line(session: Session, capsys: pytest.CaptureFixture[str]) -> None:
    _, rows, _ = await capture_logs(session, capsys, output="json", members=("0",), tail=1)
    assert json.loads(rows[0]) == {
        "kind": "Line",
        "time": format_log_stamp(TIMESTAMP - 580),
        "namespace": "default",
        "pod": "zk-0",
        "uid": "uid-zk-0",
        "level": "INFO",
        "message": "goes on 0",
        "source": "main:Main@1",
        "text": LINE_TEMPLATE.format("INFO ", "goes on 0"),
    }


async def test_control_characters_in_logs_are_sanitized(
    world: FakeWorld, session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    world.logs.history = {"uid-zk-0": [make_log_line(0, 1, "\x1b]0;owned\x07\x1b[2J\r\x9b31m\u202egnp")]}
    for output in ("text", "json"):
        _, rows, _ = await capture_logs(session, capsys, output=output)
        assert len(rows) == 1
        if output == "text":
            assert all(char.isprintable() for char in rows[0])


@pytest.mark.parametrize(
    ("request_fields", "message"),
    [
        ({"members": ("zk-9",)}, "zk-0, zk-1 and zk-2"),
        ({"since": "soon"}, "'soon'"),
        ({"grep": "("}, "regular expression"),
        ({"follow": True, "previous": True}, "--follow"),
        ({"run": "r1"}, "r1"),
        ({"run": "last", "since": "1h"}, "--tail"),
    ],
)
async def test_invalid_request_raises_usage_error(
    session: Session, request_fields: dict[str, object], message: str
) -> None:
    with pytest.raises(UsageError) as exc_info:
        await run_logs(session, LogsRequest(**request_fields))  # pyright: ignore[reportArgumentType]  # kwargs
    assert message in str(exc_info.value)


async def test_previous_reads_only_restarted_containers(
    world: FakeWorld, session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(ZktuiError, match="restarted"):
        await run_logs(session, LogsRequest(previous=True))
    pod = world.store.get_view().ensembles[0].members[1].pod
    world.upsert(SourceKind.PODS, replace(pod, restarts=2))
    _, rows, _ = await capture_logs(session, capsys, previous=True)
    assert {row.split()[1] for row in rows} == {"zk-1"}
    assert world.logs.read_calls[-1][1].previous


@pytest.mark.parametrize(("error", "code"), [("not permitted: pods/log is forbidden", 4), ("gave up after 120 s", 1)])
async def test_incomplete_log_is_reported_and_sets_exit_code(
    world: FakeWorld, session: Session, capsys: pytest.CaptureFixture[str], error: str, code: int
) -> None:
    world.logs.read_errors["uid-zk-1"] = error
    exit_code, rows, err = await capture_logs(session, capsys)
    assert exit_code == code
    assert len(rows) == 9
    assert err.count("\n") == 1 and "zk-1" in err and error in err


async def test_missing_ensemble_raises_error(tmp_path: Path) -> None:
    empty_world = FakeWorld()
    empty_world.set_ensemble(members=0)
    empty_world.remove(SourceKind.STATEFULSETS, empty_world.key.uid)
    with pytest.raises(NoEnsembleError):
        await run_logs(empty_world.make_session(tmp_path), LogsRequest())


async def test_run_option_interleaves_maintenance_steps_with_logs(
    session: Session, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    started_at = TIMESTAMP - 600
    path = get_journal_path(tmp_path, "20260921-140320-aaaa")
    path.parent.mkdir(parents=True, exist_ok=True)
    journal = FileJournal(path)
    for second, kind, text in ((8.0, "plan", "planned"), (10.5, "evict", "evicting zk-1"), (12.0, "renew", "renewed")):
        journal.append(JournalEvent(0, started_at + second, kind, text))
    journal.append(JournalEvent(0, started_at + 13.0, "done", "all is done"))
    journal.close()
    _, rows, err = await capture_logs(session, capsys, run="last")
    assert [" ".join(row.split()[1:4]) for row in rows] == [
        "zk-0 WARN fsync",
        "── maintenance: evicting",
        "zk-1 WARN fsync",
        "zk-2 WARN fsync",
        "── maintenance: all",
    ]
    assert err == ""


@pytest.mark.parametrize(
    ("fields", "steps"),
    [
        ({}, ["cordon", "evict", "pause"]),
        ({"grep": "cordon"}, ["cordon"]),
        ({"level": LogLevel.WARN}, ["pause"]),
        ({"members": ("1",)}, ["evict"]),
        ({"members": ("0",)}, []),
    ],
)
async def test_filters_apply_to_maintenance_steps(session, tmp_path, capsys, fields, steps):
    journal = FileJournal(get_journal_path(tmp_path, "20260921-140320-aaaa"))
    for second, (kind, pod) in enumerate((("plan", ""), ("cordon", ""), ("evict", "zk-1"), ("pause", ""))):
        journal.append(JournalEvent(0, TIMESTAMP - 592 + second, kind, kind, pod=pod))
    journal.close()
    _, rows, _ = await capture_logs(session, capsys, run="last", output="json", **fields)
    markers = [line["message"] for line in map(json.loads, rows) if line["kind"] == "Marker"]
    assert markers == [f"maintenance: {step}" for step in steps]


async def test_follow_continues_from_end_of_history_until_interrupted(
    world: FakeWorld, session: Session, capsys: pytest.CaptureFixture[str]
) -> None:
    task = asyncio.create_task(run_logs(session, LogsRequest(follow=True, utc=True)))
    await wait_until(lambda: len(world.logs.follow_calls) == 3)
    assert [cursor.stamp for _, cursor in world.logs.follow_calls if cursor] == [
        format_log_stamp(TIMESTAMP - 580 + n) for n in range(3)
    ]
    for n in range(3):
        pod = world.store.get_view().ensembles[0].members[n].pod
        world.logs.write(pod.key, LINE_TEMPLATE.format("INFO ", f"new {n}"), stamp=format_log_stamp(TIMESTAMP + n))
    output = ""
    while "new 2" not in output:
        await asyncio.sleep(0.01)
        output += capsys.readouterr().out
    os.kill(os.getpid(), signal.SIGINT)
    assert await task == 130
    assert len(output.splitlines()) == 12


async def test_follow_starts_now_for_member_without_recent_lines(world: FakeWorld, session: Session) -> None:
    task = asyncio.create_task(run_logs(session, LogsRequest(follow=True, since="1s")))
    await wait_until(lambda: len(world.logs.follow_calls) == 3)
    assert {cursor for _, cursor in world.logs.follow_calls} == {LogCursor(format_log_stamp(TIMESTAMP), 0)}
    os.kill(os.getpid(), signal.SIGINT)
    assert await task == 130


async def test_follow_exits_silently_when_stdout_is_closed(
    session: Session, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(terminal, "is_stdout_lost", lambda: True)
    _, _, err = await capture_logs(session, capsys, follow=True)
    assert err == ""


def test_color_requires_tty_and_respects_no_color(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)
    assert not should_use_color(sys.stdout)
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    assert should_use_color(sys.stdout)
    monkeypatch.setenv("NO_COLOR", "1")
    assert not should_use_color(sys.stdout)


def test_formatter_highlights_matches_and_sanitizes_text() -> None:
    lines = [make_log_line(0, 0, LINE_TEMPLATE.format("WARN ", "fsync took \x1b[5m long"))]
    (colored,) = TextFormatter(["zk-0"], SearchQuery("~took"), utc=True, use_color=True).format_lines(lines)
    assert "fsync \x1b[0m\x1b[7mtook\x1b[0m\x1b[33m ␛[5m long" in colored
    (plain,) = TextFormatter(["zk-0"], SearchQuery("~took"), utc=True, use_color=False).format_lines(lines)
    assert "\x1b" not in plain


@pytest.mark.parametrize("use_color", [False, True])
def test_a_line_is_formatted_alike_in_any_batch(use_color: bool) -> None:
    texts = (
        LINE_TEMPLATE.format("INFO ", "plain"),
        LINE_TEMPLATE.format("WARN ", "took\tlong \x07").replace("main:", "\x07:"),
        "\tat org.apache.zookeeper.Foo(Foo.java:1)",
        '{"level": "ERROR", "message": "printable until it is decoded: \\u0007\\n"}',
    )
    kinds = [None, make_marker(LogLevel.WARN, "restarted \x07", TIMESTAMP, "zk-1")]
    kinds += [make_log_line(n % 2, n, text) for n, text in enumerate(texts)]
    format_lines = TextFormatter(["zk-0", "zk-1"], SearchQuery("~took"), utc=True, use_color=use_color).format_lines
    rng = random.Random(1)
    for _ in range(100):
        lines = rng.choices(kinds, k=rng.randrange(5))
        rows = format_lines(lines)
        assert rows == [row for line in lines for row in format_lines([line])]
        assert [row == "--" for row in rows] == [line is None for line in lines]
        assert not {"\x07", "\n", "\t"} & set("".join(rows))
