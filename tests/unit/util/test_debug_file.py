"""The debug log's file is private and bounded, has one record on each line, and never holds up its caller."""

import errno
import logging
import os
import re
import threading
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from tests.unit.util.debug_files import logging_to, patient_close, read_messages
from zktui.util import debug_file
from zktui.util.debug_log import describe_exception, is_enabled, log_request, main_log

__all__ = ["patient_close"]


def test_file_is_private_and_appended_to(tmp_path):
    path = tmp_path / "log"
    for word in ("first", "second"):
        with logging_to(path):
            main_log.debug(word)
        assert not is_enabled()
    assert path.stat().st_mode & 0o777 == 0o600
    assert read_messages(path) == ["first", "second"]
    assert re.match(rf"\d{{4}}-\d\d-\d\dT[\d:]{{8}}\.\d{{3}}Z {os.getpid()} main first\n", path.read_text())


def test_untrusted_text_stays_on_one_bounded_line(tmp_path):
    with logging_to(tmp_path / "log"):
        main_log.debug("%s", "a\nb\x1b[2J\u2028\udcff Bearer PLANTED-token " + "x" * 10_000)
        main_log.debug("after")
    first, second = read_messages(tmp_path / "log")
    assert first.startswith("a␊b␛[2J\\u2028\\udcff Bearer [hidden] x")
    assert (len(first), second) == (debug_file.MAX_MESSAGE_CHARS, "after")


def test_loggers_of_libraries_stay_out(tmp_path):
    with logging_to(tmp_path / "log"):
        for name in ("", "kazoo.client", "urllib3.connectionpool", "websocket", "kubernetes"):
            logging.getLogger(name).error("payload")
    assert read_messages(tmp_path / "log") == []


def test_full_file_is_rotated_and_newest_records_are_kept(tmp_path, monkeypatch):
    monkeypatch.setattr(debug_file, "MAX_FILE_BYTES", 1000)
    with logging_to(tmp_path / "log"):
        for number in range(200):
            main_log.debug("%d", number)
    assert sorted(file.name for file in tmp_path.iterdir()) == ["log", "log.1"]
    assert all(file.stat().st_size <= 1000 and file.stat().st_mode & 0o777 == 0o600 for file in tmp_path.iterdir())
    numbers = [*map(int, read_messages(tmp_path / "log.1") + read_messages(tmp_path / "log"))]
    assert numbers == [*range(numbers[0], 200)]


def test_file_that_another_process_rotated_is_not_rotated_again(tmp_path, monkeypatch):
    monkeypatch.setattr(debug_file, "MAX_FILE_BYTES", 1000)
    path = tmp_path / "log"
    path.write_text("x" * 1000)
    with logging_to(path):
        path.rename(tmp_path / "log.1")
        path.write_text("time 1 main other\n")
        main_log.debug("mine")
    assert read_messages(path) == ["other", "mine"]
    assert (tmp_path / "log.1").read_text() == "x" * 1000


def test_stalled_reader_blocks_nothing_and_drops_are_counted(tmp_path, monkeypatch):
    monkeypatch.setattr(debug_file, "MAX_PENDING_RECORDS", 10)
    os.mkfifo(fifo := tmp_path / "fifo")
    reader = os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)
    os.set_blocking(reader, True)
    lines = []
    with os.fdopen(reader, encoding="utf-8") as pipe:
        thread = threading.Thread(target=lambda: lines.extend(pipe))
        with logging_to(fifo):
            for _ in range(2000):  # far more than a pipe holds
                main_log.debug("x" * 1000)
            thread.start()
        thread.join(DEADLINE)
    dropped = sum(map(int, re.findall(r"dropped (\d+)", "".join(lines))))
    assert dropped > 0
    assert dropped + sum("xxx" in line for line in lines) == 2000


@pytest.mark.slow
def test_close_gives_up_on_a_stalled_reader(tmp_path, monkeypatch):
    monkeypatch.setattr(debug_file, "CLOSE_TIMEOUT", 0.01)
    os.mkfifo(fifo := tmp_path / "fifo")
    reader = os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)
    with logging_to(fifo):
        for _ in range(2000):
            main_log.debug("x" * 1000)
    (writer,) = (thread for thread in threading.enumerate() if thread.name == "zktui-debug-log")
    os.close(reader)
    writer.join(DEADLINE)
    assert not writer.is_alive()


def test_full_disk_raises_and_prints_nothing(capfd):
    with logging_to(Path("/dev/full")):
        main_log.debug("lost")
    assert capfd.readouterr() == ("", "")


def test_request_is_recorded_with_its_outcome_but_no_error_message(tmp_path):
    def fail():
        with log_request(main_log, "two"):
            raise ValueError("PLANTED") from OSError(errno.ECONNREFUSED, "PLANTED")

    with logging_to(tmp_path / "log"):
        with log_request(main_log, "one") as record:
            record.outcome = "200"
        with pytest.raises(ValueError, match="PLANTED"):
            fail()
    one, two = read_messages(tmp_path / "log")
    assert re.fullmatch(r"one -> 200 \([\d.]+ms\)", one)
    assert re.fullmatch(r"two -> failed: ValueError < ConnectionRefusedError\[ECONNREFUSED\] \([\d.]+ms\)", two)


def test_exception_that_is_its_own_cause_is_described():
    error = KeyError("PLANTED")
    error.__cause__ = error
    assert set(describe_exception(error).split(" < ")) == {"KeyError"}
