"""Tests that the journal is durable after `append`, readable after a crash, and unusable after a failed write."""

import errno
import os
import re
from pathlib import Path

import pytest

from zktui.maintenance.report.archive import salvage_events
from zktui.maintenance.report.model import build_report
from zktui.maintenance.state.journal import read_journal
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import JOURNAL_VERSION, FileJournal, JournalError, has_live_writer


def test_lines_are_synced_before_append_returns(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    journal = FileJournal(tmp_path / "runs" / "a.jsonl")
    synced: list[bytes] = []
    original_fsync = os.fsync

    def fsync(fd: int) -> None:
        original_fsync(fd)
        synced.append(journal.path.read_bytes())

    monkeypatch.setattr(os, "fsync", fsync)
    journal.append(JournalEvent(0, 1.5, "evict", "evict zk-0", "node-1", "zk-0", "u1", {"grace": 30}))
    journal.append(JournalEvent(0, 2.5, "note", "gone \x1b[31m"))
    assert [content.count(b"\n") for content in synced] == [1, 2]
    assert read_journal(journal.path) == journal.events
    assert [e.seq for e in journal.tail(1)] == [2]
    assert b"\x1b" not in journal.path.read_bytes(), "the file must be safe to print in a terminal"


def test_torn_last_line_is_ignored(tmp_path: Path) -> None:
    journal = FileJournal(tmp_path / "a.jsonl")
    journal.append(JournalEvent(0, 1, "plan", "one"))
    with journal.path.open("ab") as file:
        file.write(b'{"seq": 2, "time": 2, "ki')
    assert [e.text for e in read_journal(journal.path)] == ["one"]


@pytest.mark.parametrize(
    "line",
    [
        b"not json\n",
        b"[]\n",
        b'{"seq": 7, "time": 1, "kind": "a", "text": "b"}\n',
        b'{"seq": 1, "time": 1e300, "kind": "a", "text": "b"}\n',
        b'{"seq": 1, "time": 1, "kind": "a", "text": "b", "data": {"state": %s}}\n' % (b"[" * 900 + b"]" * 900),
        b"[" * 200_000 + b"\n",
    ],
    ids=["text", "list", "gap", "time", "too deep to print", "too deep to parse"],
)
def test_corrupted_journal_is_rejected(tmp_path: Path, line: bytes) -> None:
    path = tmp_path / "a.jsonl"
    path.write_bytes(line)
    with pytest.raises(JournalError, match="corrupted"):
        read_journal(path)
    with pytest.raises(JournalError, match="another run"):
        FileJournal(path)


def test_journal_of_a_newer_format_is_refused(tmp_path: Path) -> None:
    journal = FileJournal(tmp_path / "a.jsonl")
    first = journal.append(JournalEvent(0, 1, "plan", "one"))
    assert read_journal(journal.path) == (first,) and first.version == JOURNAL_VERSION

    journal.path.write_text(f'{{"v": {JOURNAL_VERSION + 1}, "another": "shape"}}\n')
    with pytest.raises(JournalError, match="newer zktui"):
        read_journal(journal.path)
    events, problem = salvage_events(journal.path)
    assert not events and "newer zktui" in problem


def test_journal_rejects_appends_after_failed_write(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    journal = FileJournal(tmp_path / "a.jsonl")

    def fail_with_enospc(fd: int, data: bytes) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "write", fail_with_enospc)
    with pytest.raises(JournalError, match="No space left"):
        journal.append(JournalEvent(0, 1, "evict", "x"))
    monkeypatch.undo()
    with pytest.raises(JournalError, match="No space left"):
        journal.append(JournalEvent(0, 1, "evict", "x"))
    assert journal.events == ()
    assert has_live_writer(journal.path)
    journal.close()
    assert not has_live_writer(journal.path), "closing releases the lock, so that the run can be resumed"


def test_failure_to_create_directory_raises_journal_error(tmp_path: Path) -> None:
    (tmp_path / "runs").write_text("a file")
    with pytest.raises(JournalError, match=re.escape(str(tmp_path))):
        FileJournal(tmp_path / "runs" / "a.jsonl")


def test_kind_of_a_later_release_is_read_and_ignored(tmp_path):
    path = tmp_path / "run.jsonl"
    kinds = ("plan", "reboot", "done")
    path.write_text("".join(f'{{"seq": {n}, "time": 1, "kind": "{k}", "text": ""}}\n' for n, k in enumerate(kinds, 1)))
    first, unknown, last = read_journal(path)
    assert (first.kind, unknown.kind, last.kind) == (JournalKind.PLAN, JournalKind.UNKNOWN, JournalKind.DONE)
    assert build_report((first, unknown, last)) == build_report((first, last))
