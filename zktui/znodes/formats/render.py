"""A znode's data and stat as rows of text. No Textual in here; what is shown is made printable where it is painted."""

from __future__ import annotations

import enum
import json
import re
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from msgspec import Struct

from zktui.core.interfaces import Znode
from zktui.core.zookeeper.types import Stat, Zxid
from zktui.util.text import format_age
from zktui.znodes.formats.detect import peel

FOLD = 2_000
"""Characters after which a line of data is folded: a row is painted whole even when little of it is in view."""
PRETTY = 4_000_000
"""Characters beyond which JSON is not indented: a small text can nest so deep that its indents fill the memory."""
AUTOMATIC = 4 << 20
"""Bytes up to which JSON is indented without being asked for."""
UNREADABLE_NOT_WATCHED = "Since 3.8.4 and 3.9.2, ZooKeeper reports no changes to znodes that your login cannot read."


class Form(enum.StrEnum):
    """How data is shown. AUTO takes off its layers, and shows what is inside as that."""

    AUTO = "auto"
    JSON = "json"
    TEXT = "text"
    HEX = "hex"

    @property
    def next(self) -> Form:
        order = list(Form)
        return order[(order.index(self) + 1) % len(order)]


class Document(Struct, frozen=True):
    """Rows to show, and what they turned out to be."""

    form: Form
    rows: Sequence[str]
    layers: str = ""
    """What was taken off to come to them, and what that is: `base64 › gzip › json`."""

    @property
    def said(self) -> str:
        return self.layers or self.form.value


class HexRows(Sequence[str]):
    """Rows of a hex dump, each made when it is asked for."""

    def __init__(self, data: bytes, columns: int = 16) -> None:
        self._data = data
        self._columns = columns

    def __len__(self) -> int:
        return (len(self._data) + self._columns - 1) // self._columns

    def __getitem__(self, index: int | slice) -> str:  # pyright: ignore[reportIncompatibleMethodOverride]  # no slices
        if isinstance(index, slice) or not 0 <= index < len(self):
            raise IndexError(index)
        start = index * self._columns
        piece = self._data[start : start + self._columns]
        text = "".join(chr(byte) if 0x20 <= byte < 0x7F else "·" for byte in piece)
        return f"{start:06x}  {piece.hex(' ', -4):<{self._columns * 2 + self._columns // 4}} {text}"


def document(data: bytes, form: Form = Form.AUTO, columns: int = 16) -> Document:
    """The data in the form wished for, or in the next best one when it is not of that form.

    AUTO and JSON are of what is inside all its layers; TEXT and HEX are of the data as it is.
    """
    if not data:
        return Document(form, ())
    if form is Form.HEX:
        return Document(form, HexRows(data, columns))
    if form is Form.TEXT:
        return Document(form, list(_folded(data.decode("utf-8", "backslashreplace"))))
    inside = peel(data)
    said = " › ".join(inside.layers)
    if inside.cut:
        said += f", cut at {size(len(inside.data))}"
    if inside.text is None:
        if inside.rows:
            return Document(Form.TEXT, [piece for row in inside.rows for piece in _folded(row)], said)
        return Document(Form.HEX, HexRows(inside.data, columns), f"{said} › hex" if said else "")
    rows = None
    if form is Form.JSON or (inside.kind == "json" and len(inside.data) <= AUTOMATIC):
        rows = pretty(inside.text)
    if rows is not None:
        return Document(Form.JSON, rows, said)
    if inside.kind == "xml" and len(inside.data) <= AUTOMATIC:
        rows = indented(inside.text)
    return Document(Form.TEXT, rows or list(_folded(inside.text)), said)


def _folded(text: str) -> Iterator[str]:
    for raw in text.split("\n"):
        line = raw.removesuffix("\r")
        yield line[:FOLD]
        for start in range(FOLD, len(line), FOLD):
            yield line[start : start + FOLD]


_OPEN, _CLOSE = ("{", "["), ("}", "]")
_TOKEN = re.compile(r'"(?:[^"\\]|\\.)*"|[{}\[\],:]|[^\s{}\[\],:"]+')


def pretty(text: str) -> list[str] | None:
    """JSON indented, its tokens exactly as they were written; None when it is not JSON or too much of it."""
    try:
        json.loads(text)
    except (ValueError, RecursionError):
        return None
    rows: list[str] = []
    line, depth, length = "", 0, 0
    # Found one by one: a search for all of them at once would hold up every other thread.
    parts = (found[0] for found in _TOKEN.finditer(text))
    after = next(parts, "")
    while after:
        part, after = after, next(parts, "")
        opens = part in _OPEN
        depth += opens - (part in _CLOSE)
        line += part + " " * (part == ":")
        closing = after in _CLOSE
        if part == "," or opens != closing:
            rows += _folded(line)
            line = "  " * (depth - closing)
            length += max(len(rows[-1]), len(line))  # A deep indent is folded, so the last row alone may be short.
            if length > PRETTY:
                return None
    return [*rows, *_folded(line)]


_TAG = re.compile(r"<[^>]+>|[^<]+")


def indented(text: str) -> list[str] | None:
    """XML that was written in one line, a row for each element; None for any other, which stays as it is."""
    if "\n" in text.strip() or "<![CDATA[" in text or "<!--" in text:
        return None
    if not text.rstrip().endswith(">"):  # Every unclosed "<" would scan the rest of the text.
        return None
    rows: list[list[str]] = []
    depth, leaf = 0, False
    for found in _TAG.finditer(text.strip()):
        part = found[0]
        closes = part.startswith("</")
        depth -= closes
        if rows and (not part.startswith("<") or (closes and leaf)):
            rows[-1].append(part)
        else:
            rows.append(["  " * min(max(0, depth), 40), part])
        opens = part.startswith("<") and not closes and not part.endswith("/>") and part[1] not in "?!"
        depth += opens
        leaf = opens or (leaf and not part.startswith("<"))
    return [piece for row in rows for piece in _folded("".join(row))]


def stat_rows(znode: Znode, now: float) -> list[tuple[str, str]]:
    """(name, value) rows of a stat, named as zkCli.sh names them. `now` is seconds since the epoch."""
    stat = znode.stat
    return [
        ("cZxid", f"{Zxid(stat.czxid)}"),
        ("ctime", moment(stat.ctime, now)),
        ("mZxid", f"{Zxid(stat.mzxid)}"),
        ("mtime", moment(stat.mtime, now)),
        ("pZxid", f"{Zxid(stat.pzxid)}"),
        ("cversion", f"{stat.cversion}"),
        ("dataVersion", f"{stat.version}"),
        ("aclVersion", f"{stat.aversion}"),
        ("ephemeralOwner", owner(stat) or _LASTING),
        ("dataLength", f"{stat.data_length:,} B{_remark(znode)}"),
        ("numChildren", f"{stat.num_children:,}"),
        *(("acl" if n == 0 else "", entry) for n, entry in enumerate(znode.acl or ("not readable",))),
    ]


_LASTING = "0x0: persistent, container or TTL"
"""Servers tell clients no more."""


def _remark(znode: Znode) -> str:
    """What the length alone does not tell of the data."""
    if znode.data is None:
        return ", no data (null)"
    return ", cut for the screen" if znode.truncated else ""


def moment(millis: int, now: float) -> str:
    """A time of a stat for people, with its zone and its age."""
    if millis <= 0:
        return "never (since the beginning)"
    try:
        at = datetime.fromtimestamp(millis / 1000, UTC).astimezone()
    except (ValueError, OverflowError, OSError):
        return f"{millis} ms"
    zone = f" {at:%Z}" if at.utcoffset() else "Z"
    return f"{at:%Y-%m-%d %H:%M:%S}{zone}, {format_age(now - millis / 1000)} ago"


def summary(znode: Znode, shown: str) -> list[str]:
    """What the title of the data says of a znode, in order of weight; `shown` is what Document says of it."""
    stat = znode.stat
    words = [str(shown)] if stat.data_length else []
    words += [f"v{stat.version}", "null" if znode.data is None else size(stat.data_length)]
    return [*words, owner(stat)] if stat.ephemeral_owner else words


def owner(stat: Stat) -> str:
    """What the ephemeralOwner field says; empty for a znode that belongs to no session.

    Container and TTL znodes keep what they are in it (EphemeralType of ZooKeeper 3.5 and later), but servers give
    clients 0 for them.
    """
    value = stat.ephemeral_owner & 0xFFFF_FFFF_FFFF_FFFF
    if value == 1 << 63:
        return "container"
    if value >> 56 == 0xFF:
        return f"TTL {(value & 0xFF_FFFF_FFFF) / 1000:g} s"
    return f"ephemeral 0x{value:x}" if value else ""


def size(count: int) -> str:
    if count < 10_000:
        return f"{count:,} B"
    return f"{count / 1024:,.0f} KiB" if count < 1 << 20 else f"{count / (1 << 20):,.1f} MiB"
