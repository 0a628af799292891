"""Standard output of `zktui znode`: raw bytes for programs, nothing that a terminal obeys for people."""

from __future__ import annotations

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

_CHUNK = 1 << 16
_OFTEN = 0.1
_TAB = 8


class Out:
    """Lines that come by the thousand are written together, and none waits for long."""

    def __init__(self, *, json: bool) -> None:
        self.json = json
        self.terminal = sys.stdout.isatty()
        self._parts: list[str] = []
        self._size = 0
        self._due = 0.0

    def line(self, text: str) -> None:
        """Of names, figures and the like."""
        self._parts.append((sanitize(text, _TAB) if self.terminal else text) + "\n")
        self._size += len(text)
        if self._size >= _CHUNK or time.monotonic() >= self._due:
            self.flush()

    def document(self, document: dict[str, object]) -> None:
        """One JSON object a line."""
        self._parts.append(dump_json(document, ascii_only=not terminal.supports_unicode()) + "\n")
        self._size += 100
        if self._size >= _CHUNK or time.monotonic() >= self._due:
            self.flush()

    def data(self, data: bytes) -> None:
        """A value, just as it is; for a terminal its lines, with whatever else is in it made visible."""
        self.flush()
        if not self.terminal:
            terminal.write_stdout_bytes(data)
            return
        text = data.decode("utf-8", "backslashreplace")
        terminal.write_stdout("".join(f"{sanitize(line, _TAB)}\n" for line in text.removesuffix("\n").split("\n")))

    def flush(self, *, end: bool = False) -> None:
        """Raises Stopped when nobody reads it any more."""
        parts, self._parts, self._size = self._parts, [], 0
        self._due = time.monotonic() + _OFTEN
        if parts:
            text = "".join(parts)
            if self.terminal:
                terminal.write_stdout(text)
            else:
                terminal.write_stdout_bytes(text.encode("utf-8", "replace"))
        if terminal.is_stdout_lost() and not end:
            raise StoppedError


def document(record: ZnodeRecord, path: str, *, data: bool) -> dict[str, object]:
    """A znode; its keys are stable. With `data` also `text`, or `base64` where it is no UTF-8."""
    known = encode_record(record)
    found: dict[str, object] = {"path": path, **(stat_document(record.stat) if record.stat is not None else {})}
    if data:
        found |= {key: known[key] for key in ("text", "base64") if key in known}
        found["null"] = record.data is None and not record.read_error
    if record.acl is not None:
        found["acl"] = [format_entry(entry) for entry in record.acl]
        if is_masked(record.acl):
            found["aclMasked"] = True
    if record.read_error:
        found["unread"] = record.read_error
    return found


def stat_document(stat: Stat) -> dict[str, object]:
    return {
        "version": stat.version,
        "children": stat.num_children,
        "size": stat.data_length,
        "created": moment(stat.ctime),
        "changed": moment(stat.mtime),
        "czxid": f"0x{stat.czxid:x}",
        "mzxid": f"0x{stat.mzxid:x}",
        "pzxid": f"0x{stat.pzxid:x}",
        "childrenVersion": stat.cversion,
        "aclVersion": stat.aversion,
        "ephemeral": get_owner_session(stat) or None,
    }


def moment(millis: int) -> str | None:
    """In UTC; None for a time that is none."""
    try:
        return format_rfc3339(millis / 1000) if millis > 0 else None
    except (ValueError, OverflowError, OSError):
        return None
