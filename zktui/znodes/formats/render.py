"""Renders a znode's data and stat as rows of text, without Textual. The widgets make the text printable."""

import enum
import re
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from msgspec import Struct

from zktui.core.interfaces import Znode
from zktui.core.zookeeper.types import Stat, Zxid
from zktui.util.text import format_age, format_size
from zktui.znodes.formats.detect import decode_value
from zktui.znodes.formats.json_layout import indent_json

WRAP_WIDTH = 2_000
"""Characters after which a line of data is wrapped. A whole row is painted even if little of it is visible."""
MAX_PRETTY_CHARS = 4_000_000
"""The limit on the size of indented JSON. A small text can nest so deeply that its indentation exhausts memory."""
MAX_AUTO_INDENT_BYTES = 4 << 20
"""The largest JSON or XML value that is indented automatically."""
UNREADABLE_NOT_WATCHED_MESSAGE = (
    "Since 3.8.4 and 3.9.2, ZooKeeper reports no changes to znodes that your login cannot read."
)


class DisplayFormat(enum.StrEnum):
    """How data is shown. `AUTO` removes the encoding layers, and shows the content in its detected format."""

    AUTO = "auto"
    JSON = "json"
    TEXT = "text"
    HEX = "hex"

    @property
    def next(self) -> DisplayFormat:
        order = list(DisplayFormat)
        return order[(order.index(self) + 1) % len(order)]


class RenderedValue(Struct, frozen=True):
    """The rows of a rendered value, and its detected format."""

    display_format: DisplayFormat
    rows: Sequence[str]
    layers: str = ""
    """The layers that were removed and the content's format, such as `base64 › gzip › json`."""

    @property
    def label(self) -> str:
        return self.layers or self.display_format.value


class HexRows(Sequence[str]):
    """The rows of a hex dump, each rendered on demand."""

    def __init__(self, data: bytes, columns: int = 16) -> None:
        self._data = data
        self._columns = columns

    def __len__(self) -> int:
        return (len(self._data) + self._columns - 1) // self._columns

    def __getitem__(self, index: int | slice) -> str:  # pyright: ignore[reportIncompatibleMethodOverride]  # no slices
        if isinstance(index, slice) or not 0 <= index < len(self):
            raise IndexError(index)
        start = index * self._columns
        chunk = self._data[start : start + self._columns]
        text = "".join(chr(byte) if 0x20 <= byte < 0x7F else "·" for byte in chunk)
        digits = chunk.hex(" ", -4)
        width = self._columns * 2 + self._columns // 4
        return f"{start:06x}  {digits:<{width}} {text}"


def render_value(data: bytes, display_format: DisplayFormat = DisplayFormat.AUTO, columns: int = 16) -> RenderedValue:
    """Render the data in the requested format, or in the next best one if that does not apply.

    `AUTO` and `JSON` show the content inside all layers. `TEXT` and `HEX` show the raw data.
    """
    if not data:
        return RenderedValue(display_format, rows=())
    if display_format is DisplayFormat.HEX:
        return RenderedValue(display_format, HexRows(data, columns))
    if display_format is DisplayFormat.TEXT:
        return RenderedValue(display_format, list(_wrap_lines(data.decode("utf-8", "backslashreplace"))))

    decoded = decode_value(data)
    label = decoded.label
    if decoded.truncated:
        label += f", truncated at {format_size(len(decoded.data))}"
    if decoded.text is None:
        if decoded.rows:
            return RenderedValue(DisplayFormat.TEXT, [line for row in decoded.rows for line in _wrap_lines(row)], label)
        return RenderedValue(DisplayFormat.HEX, HexRows(decoded.data, columns), f"{label} › hex" if label else "")

    can_auto_indent = len(decoded.data) <= MAX_AUTO_INDENT_BYTES
    if display_format is DisplayFormat.JSON or (decoded.format_name == "json" and can_auto_indent):
        indented = indent_json(decoded.text, MAX_PRETTY_CHARS)
        if indented is not None:
            return RenderedValue(DisplayFormat.JSON, list(_wrap_lines(indented)), label)

    rows = indent_xml(decoded.text) if decoded.format_name == "xml" and can_auto_indent else None
    return RenderedValue(DisplayFormat.TEXT, rows or list(_wrap_lines(decoded.text)), label)


def _wrap_lines(text: str) -> Iterator[str]:
    for raw in text.split("\n"):
        line = raw.removesuffix("\r")
        yield line[:WRAP_WIDTH]
        for start in range(WRAP_WIDTH, len(line), WRAP_WIDTH):
            yield line[start : start + WRAP_WIDTH]


_XML_TOKEN_PATTERN = re.compile(r"<[^>]+>|[^<]+")


def indent_xml(text: str) -> list[str] | None:
    """Return single-line XML with one row per element, or None for any other text, which is shown unchanged."""
    if "\n" in text.strip() or "<![CDATA[" in text or "<!--" in text:
        return None
    if not text.rstrip().endswith(">"):  # Every unclosed "<" would scan the rest of the text.
        return None

    rows: list[list[str]] = []
    depth = 0
    is_in_leaf = False
    for match in _XML_TOKEN_PATTERN.finditer(text.strip()):
        token = match[0]
        is_tag = token.startswith("<")
        closes = token.startswith("</")
        opens = is_tag and not closes and not token.endswith("/>") and token[1] not in "?!"
        if closes:
            depth -= 1

        # An element without children stays on one row, with its text and its closing tag.
        continues_row = not is_tag or (closes and is_in_leaf)
        if rows and continues_row:
            rows[-1].append(token)
        else:
            rows.append(["  " * min(max(0, depth), 40), token])

        if opens:
            depth += 1
        if is_tag:
            is_in_leaf = opens
    return [line for row in rows for line in _wrap_lines("".join(row))]


def build_stat_rows(znode: Znode, now: float) -> list[tuple[str, str]]:
    """Return the (name, value) rows of a stat, named as in zkCli.sh. `now` is in seconds since the epoch."""
    stat = znode.stat
    return [
        ("cZxid", f"{Zxid(stat.czxid)}"),
        ("ctime", format_stat_time(stat.ctime, now)),
        ("mZxid", f"{Zxid(stat.mzxid)}"),
        ("mtime", format_stat_time(stat.mtime, now)),
        ("pZxid", f"{Zxid(stat.pzxid)}"),
        ("cversion", f"{stat.cversion}"),
        ("dataVersion", f"{stat.version}"),
        ("aclVersion", f"{stat.aversion}"),
        ("ephemeralOwner", format_owner(stat) or _NO_OWNER_LABEL),
        ("dataLength", f"{stat.data_length:,} B{_format_length_note(znode)}"),
        ("numChildren", f"{stat.num_children:,}"),
        *_build_acl_rows("acl", znode),
    ]


def build_overview_rows(znode: Znode, child_names: Sequence[str]) -> list[str | tuple[str, str]]:
    """Return what to show for a znode without data. The times have no age, which would not stay true."""
    stat = znode.stat
    return [
        "No data (null)." if znode.data is None else "No data: 0 bytes.",
        ("Created", format_stat_time(stat.ctime)),
        ("Modified", format_stat_time(stat.mtime)),
        *_build_acl_rows("ACL", znode),
        ("Children", f"{stat.num_children:,}" if stat.num_children else "none"),
        *(("", name) for name in child_names),
    ]


def _build_acl_rows(label: str, znode: Znode) -> list[tuple[str, str]]:
    first_entry, *other_entries = znode.acl or ("not readable",)
    return [(label, first_entry), *(("", entry) for entry in other_entries)]


_NO_OWNER_LABEL = "0x0: persistent, container or TTL"
"""Servers do not let clients distinguish these kinds."""


def _format_length_note(znode: Znode) -> str:
    """Return a suffix for the data length if the data is null or truncated."""
    if znode.data is None:
        return ", no data (null)"
    return ", truncated for display" if znode.truncated else ""


def format_stat_time(millis: int, now: float | None = None) -> str:
    """Format a stat's timestamp in local time, with its zone, and with its age if `now` is given."""
    if millis <= 0:
        return "not recorded"
    try:
        local_time = datetime.fromtimestamp(millis / 1000, UTC).astimezone()
    except ValueError, OverflowError, OSError:
        return f"{millis} ms"
    zone = f" {local_time:%Z}" if local_time.utcoffset() else "Z"
    age = "" if now is None else f", {format_age(now - millis / 1000)} ago"
    return f"{local_time:%Y-%m-%d %H:%M:%S}{zone}{age}"


def summarize_znode(znode: Znode, format_label: str) -> list[str]:
    """Return the parts of the value pane's title, most important first. `format_label` is `RenderedValue.label`."""
    stat = znode.stat
    parts = [str(format_label)] if stat.data_length else []
    parts.append(f"v{stat.version}")
    parts.append("null" if znode.data is None else format_size(stat.data_length))
    if stat.ephemeral_owner:
        parts.append(format_owner(stat))
    return parts


def format_owner(stat: Stat) -> str:
    """Describe the ephemeralOwner field, or return "" for a znode that belongs to no session.

    Container and TTL znodes encode their type in it (EphemeralType, since ZooKeeper 3.5), but servers send clients 0
    for them.
    """
    value = stat.ephemeral_owner & 0xFFFF_FFFF_FFFF_FFFF
    if value == 1 << 63:
        return "container"
    if value >> 56 == 0xFF:
        return f"TTL {(value & 0xFF_FFFF_FFFF) / 1000:g} s"
    return f"ephemeral 0x{value:x}" if value else ""
