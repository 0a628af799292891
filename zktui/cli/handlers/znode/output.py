"""The standard output of `zktui znode`: raw bytes for pipes, and text without control characters for terminals."""

import sys
import time

from zktui.core.kube.unstructured import dump_json
from zktui.core.zookeeper.types import Stat
from zktui.util import terminal
from zktui.util.text import format_rfc3339, sanitize
from zktui.znodes.acl import format_entry, is_masked
from zktui.znodes.progress import StoppedError
from zktui.znodes.stat import get_owner_session
from zktui.znodes.transfer.export_format import ZnodeRecord, encode_record

_BUFFER_SIZE = 1 << 16
_FLUSH_INTERVAL = 0.1
_TAB_WIDTH = 8


class OutputWriter:
    """Buffers output lines, and flushes them when the buffer is full or a short interval has passed."""

    def __init__(self, *, json: bool) -> None:
        self.json = json
        self.is_terminal = sys.stdout.isatty()
        self._parts: list[str] = []
        self._size = 0
        self._flush_at = 0.0

    def write_line(self, text: str) -> None:
        """Write a line of text, such as names or numbers. On a terminal, control characters are escaped."""
        self._parts.append((sanitize(text, _TAB_WIDTH) if self.is_terminal else text) + "\n")
        self._size += len(text)
        if self._size >= _BUFFER_SIZE or time.monotonic() >= self._flush_at:
            self.flush()

    def write_json(self, document: dict[str, object]) -> None:
        """Write one JSON object on its own line. A terminal gets ASCII, because it would interpret C1 controls."""
        self._parts.append(dump_json(document, ascii_only=self.is_terminal) + "\n")
        self._size += 100
        if self._size >= _BUFFER_SIZE or time.monotonic() >= self._flush_at:
            self.flush()

    def write_data(self, data: bytes) -> None:
        """Write a znode's value unchanged. On a terminal, write it as lines, with unprintable bytes escaped."""
        self.flush()
        if not self.is_terminal:
            terminal.write_stdout_bytes(data)
            return
        text = data.decode("utf-8", "backslashreplace")
        lines = text.removesuffix("\n").split("\n")
        terminal.write_stdout("".join(f"{sanitize(line, _TAB_WIDTH)}\n" for line in lines))

    def flush(self, *, final: bool = False) -> None:
        """Write the buffered output. Raises StoppedError if standard output is closed, unless `final` is set."""
        parts = self._parts
        self._parts = []
        self._size = 0
        self._flush_at = time.monotonic() + _FLUSH_INTERVAL
        if parts:
            text = "".join(parts)
            if self.is_terminal:
                terminal.write_stdout(text)
            else:
                terminal.write_stdout_bytes(text.encode("utf-8", "replace"))
        if terminal.is_stdout_lost() and not final:
            raise StoppedError


def build_znode_document(record: ZnodeRecord, path: str, *, with_data: bool) -> dict[str, object]:
    """Return a znode's JSON document, whose keys are stable.

    `with_data` adds `text`, or `base64` if the data is not UTF-8.
    """
    encoded = encode_record(record)
    document: dict[str, object] = {"path": path}
    if record.stat is not None:
        document |= build_stat_document(record.stat)
    if with_data:
        document |= {key: encoded[key] for key in ("text", "base64") if key in encoded}
        document["null"] = record.data is None and not record.read_error
    if record.acl is not None:
        document["acl"] = [format_entry(entry) for entry in record.acl]
        if is_masked(record.acl):
            document["aclMasked"] = True
    if record.read_error:
        document["unread"] = record.read_error
    return document


def build_stat_document(stat: Stat) -> dict[str, object]:
    return {
        "version": stat.version,
        "children": stat.num_children,
        "size": stat.data_length,
        "created": format_millis(stat.ctime),
        "changed": format_millis(stat.mtime),
        "czxid": f"0x{stat.czxid:x}",
        "mzxid": f"0x{stat.mzxid:x}",
        "pzxid": f"0x{stat.pzxid:x}",
        "childrenVersion": stat.cversion,
        "aclVersion": stat.aversion,
        "ephemeral": get_owner_session(stat) or None,
    }


def format_millis(millis: int) -> str | None:
    """Format epoch milliseconds in UTC, or return None if the time is unset or invalid."""
    try:
        return format_rfc3339(millis / 1000) if millis > 0 else None
    except ValueError, OverflowError, OSError:
        return None
