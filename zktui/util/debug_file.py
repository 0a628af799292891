"""Writes the records of `util.debug_log` to a file, from a thread, so that a slow or full disk delays nothing."""

import logging
import os
import queue
import stat
import threading
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from zktui.util.debug_log import ROOT_NAME
from zktui.util.redact import redact_secrets
from zktui.util.text import sanitize

MAX_FILE_BYTES = 32 << 20
"""A file of this size is renamed to FILE.1, which replaces the previous one."""
MAX_PENDING_RECORDS = 20_000
"""While this many records wait for the disk, further ones are dropped and counted."""
MAX_MESSAGE_CHARS = 2000
CLOSE_TIMEOUT = 2.0
"""Seconds to wait at exit for the pending records to be written."""


class DebugFileHandler(logging.Handler):
    """Appends one line for each record. After the constructor, no method raises, and only `close` waits."""

    def __init__(self, path: Path) -> None:
        """Open the file, or create it with mode 0600. Raises OSError, also for a FIFO that has no reader."""
        self._fd = _open_for_append(path)
        super().__init__()
        self._path = path.resolve()
        self._queue: queue.SimpleQueue[logging.LogRecord | None] = queue.SimpleQueue()
        self._overflowed = 0
        """The number of records that did not fit into the queue. Only `emit` changes it, under the handler's lock."""
        self._unwritten = 0
        """The number of records whose write failed. Only the writer changes it."""
        self._reported_drops = 0
        self._is_closed = False
        self._writer = threading.Thread(target=self._write_records, name="zktui-debug-log", daemon=True)
        self._writer.start()

    def attach(self) -> None:
        """Receive the records of zktui's own loggers until `close`."""
        logger = logging.getLogger(ROOT_NAME)
        logger.addHandler(self)
        logger.setLevel(logging.DEBUG)
        logger.propagate = False  # a library's handler on the root logger would print over the screen

    def emit(self, record: logging.LogRecord) -> None:
        if self._queue.qsize() < MAX_PENDING_RECORDS:
            self._queue.put(record)
        else:
            self._overflowed += 1

    def format(self, record: logging.LogRecord) -> str:
        """Return one sanitized line. Redaction is only a second defense: records are built without secrets."""
        try:
            message = record.getMessage()
        except TypeError, ValueError:
            message = str(record.msg)
        message = sanitize(redact_secrets(message))[:MAX_MESSAGE_CHARS]

        created = datetime.fromtimestamp(record.created, UTC)
        timestamp = created.isoformat(timespec="milliseconds").replace("+00:00", "Z")
        area = record.name.removeprefix(f"{ROOT_NAME}.")
        return f"{timestamp} {record.process} {area} {message}"

    def close(self) -> None:
        """Detach, and wait at most `CLOSE_TIMEOUT` for the pending records. A second call does nothing."""
        if self._is_closed:
            return
        self._is_closed = True
        logger = logging.getLogger(ROOT_NAME)
        logger.setLevel(logging.NOTSET)
        logger.removeHandler(self)
        logger.propagate = True
        self._queue.put(None)
        self._writer.join(CLOSE_TIMEOUT)
        super().close()

    def _write_records(self) -> None:
        while (record := self._queue.get()) is not None:
            self._report_drops()
            if not self._write(record):
                self._unwritten += 1
        self._report_drops()
        with suppress(OSError):
            os.close(self._fd)

    def _report_drops(self) -> None:
        if dropped := self._overflowed + self._unwritten - self._reported_drops:
            fields = {"name": f"{ROOT_NAME}.main", "msg": f"dropped {dropped} records: the log was too slow or full"}
            if self._write(logging.makeLogRecord(fields)):
                self._reported_drops += dropped

    def _write(self, record: logging.LogRecord) -> bool:
        """Write a record, and return whether that succeeded. One write keeps the lines of several processes apart."""
        data = f"{self.format(record)}\n".encode()
        try:
            self._rotate_if_full(len(data))
            return os.write(self._fd, data) == len(data)
        except OSError:
            return False

    def _rotate_if_full(self, size: int) -> None:
        """Start a new file if `size` more bytes would exceed the limit. Raises OSError if that is not possible."""
        opened = os.fstat(self._fd)
        if not stat.S_ISREG(opened.st_mode) or opened.st_size + size <= MAX_FILE_BYTES:
            return
        with suppress(FileNotFoundError):
            if os.path.samestat(opened, self._path.lstat()):  # else another process has already rotated it
                self._path.replace(f"{self._path}.1")
        previous = self._fd
        self._fd = _open_for_append(self._path)
        os.close(previous)


def _open_for_append(path: Path) -> int:
    # Without O_NONBLOCK, opening a FIFO would wait for a reader.
    fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NONBLOCK | os.O_NOCTTY, 0o600)
    os.set_blocking(fd, True)
    return fd
