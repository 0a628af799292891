"""The text and JSON output of `zktui runs`, and the gap lines of `zktui probe`."""

import json
from pathlib import Path

import pytest

from zktui.cli.handlers.probe import build_gap_document, format_gap
from zktui.cli.handlers.runs import RunsRequest, show_runs
from zktui.core.interfaces import ProbeGap
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import FileJournal
from zktui.util.errors import EXIT_FAILED, EXIT_OK, UsageError

T0 = 1_800_000_000.0


def write_journal(folder: Path, run_id: str, *, node: str = "node-1", final_status: str = "done") -> None:
    journal = FileJournal(folder / "runs" / f"{run_id}.jsonl")
    journal.append(JournalEvent(0, T0, "plan", "maintenance", data={"run": run_id, "who": "ann", "nodes": [node]}))
    if final_status:
        cordoned = [] if final_status == "done" else [node]
        journal.append(JournalEvent(0, T0 + 90, final_status, "The end.", data={"cordoned": [*cordoned]}))
    journal.close()


@pytest.fixture
def state_dir(tmp_path: Path) -> Path:
    write_journal(tmp_path, "20260101-000000-aaaa")
    write_journal(tmp_path, "20260102-000000-bbbb", node="evil\x1b[31m", final_status="failed")
    (tmp_path / "runs" / "20260103-000000-cccc.jsonl").write_text("no journal\n")
    return tmp_path


def test_runs_are_listed_newest_first(state_dir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert show_runs(state_dir, RunsRequest()) == EXIT_OK
    captured = capsys.readouterr()
    rows = [line.split() for line in captured.out.splitlines()]
    assert rows[0][:4] == ["RUN", "STARTED", "DURATION", "STATUS"]
    assert [row[0] for row in rows[1:]] == ["20260103-000000-cccc", "20260102-000000-bbbb", "20260101-000000-aaaa"]
    assert "broken" in rows[1]
    assert ("failed" in rows[2], "\x1b" in captured.out) == (True, False)
    assert rows[3][3:] == ["1m30s", "done", "0/1", "0", "0", "none", "node-1", "unknown"]
    (warning,) = captured.err.splitlines()
    assert "20260103-000000-cccc.jsonl" in warning and "line 1" in warning


def test_run_list_as_json_and_jsonl(state_dir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert show_runs(state_dir, RunsRequest(output="json")) == EXIT_OK
    document = json.loads(capsys.readouterr().out)
    assert [run["status"] for run in document["runs"]] == ["broken", "failed", "done"]
    assert document["runs"][0]["problem"]
    assert (document["runs"][2]["who"], document["runs"][2]["began"]) == ("ann", T0)
    assert show_runs(state_dir, RunsRequest(output="jsonl")) == EXIT_OK
    assert [json.loads(line)["kind"] for line in capsys.readouterr().out.splitlines()] == ["Run"] * 3


def test_run_is_selected_by_id_prefix(state_dir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert show_runs(state_dir, RunsRequest("20260101")) == EXIT_OK
    assert capsys.readouterr().out.startswith("# Maintenance of node-1: done\n")
    assert show_runs(state_dir, RunsRequest("20260102", "json")) == EXIT_OK
    document = json.loads(capsys.readouterr().out)
    assert (document["kind"], document["status"]) == ("Report", "failed")
    assert show_runs(state_dir, RunsRequest("20260101", "jsonl")) == EXIT_OK
    assert json.loads(capsys.readouterr().out.splitlines()[0])["run"] == "20260101-000000-aaaa"
    with pytest.raises(UsageError, match="20260103-000000-cccc, 20260102"):
        show_runs(state_dir, RunsRequest("2026"))
    with pytest.raises(UsageError, match="nothing"):
        show_runs(state_dir, RunsRequest("nothing"))
    assert show_runs(state_dir, RunsRequest("last")) == EXIT_FAILED
    captured = capsys.readouterr()
    assert (captured.out, "corrupted" in captured.err) == ("", True)


def test_empty_run_list_prints_notice(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert show_runs(tmp_path, RunsRequest()) == EXIT_OK
    assert str(tmp_path / "runs") in capsys.readouterr().out


def test_probe_gap_is_formatted_as_one_line() -> None:
    gap = ProbeGap(T0, 1.26, "zk-0", "zk-0", "zk-1", "no answer\x1b[2J")
    (line,) = format_gap(gap).splitlines()
    assert "no answer␛[2J" in line and "1.3s" in line and line.endswith("zk-1")
    ongoing = ProbeGap(T0, 3.0, "zk-0", "", "", "connection refused")
    assert "connection refused" in format_gap(ongoing) and "not recovered" in format_gap(ongoing)
    assert build_gap_document(gap)["seconds"] == 1.26
