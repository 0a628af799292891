"""The export format: one JSON object per line.

The first line names the format and the last holds the count, so that a truncated file is detected. Data is `text` if it
is UTF-8 and `base64` otherwise; a znode with neither has null data. The open ACL is omitted.
"""

import base64
import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import cast

from msgspec import Struct

from zktui.core.interfaces.znodes import AclEntry, ZnodeClient
from zktui.core.zookeeper.types import Stat
from zktui.util.text import format_size
from zktui.znodes.acl import OPEN_ACL, InvalidAclError, format_entry, is_masked, parse_acl
from zktui.znodes.errors import InvalidExportError
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.paths import find_path_error, to_relative
from zktui.znodes.progress import Progress
from zktui.znodes.protected import get_reserved_roots
from zktui.znodes.stat import get_owner_session
from zktui.znodes.walk import walk

EXPORT_FORMAT = "zktui/znodes/v1"
MAX_LINE_BYTES = 64 << 20
_MAX_STRUCTURE_BYTES = 200_000
"""The limit on a line's bytes outside its strings. Parsing these takes dozens of times as much memory."""
MAX_BLANK_BYTES = 100_000
"""The limit on all blank lines together. Each other line raises it by `_BLANK_BYTES_PER_LINE`."""
_BLANK_BYTES_PER_LINE = 10
MAX_PADDING_BYTES = 16 << 20
"""The limit on the padding of all lines together. A small gzip file can hold gigabytes of it."""
_EXPECTED_FORMAT_HINT = (
    f"Only the output of `zktui znode export` can be read (format {EXPORT_FORMAT}, one JSON object per line)."
)
_MISTAKEN_DATA_KEYS = {"content", "data", "value"}
"""Keys that look like data. Ignoring one of them would import null data."""
_TYPE_NAMES: dict[type, str] = {str: "a string", list: "a list of strings", int: "a whole number"}

Fields = Mapping[str, object]


class ZnodeRecord(Struct, frozen=True):
    """A znode, independent of any server. Its path is relative to the root of the export, which is `/`."""

    path: str
    data: bytes | None
    acl: tuple[AclEntry, ...] | None = OPEN_ACL
    """The ACL, or None if it was not requested or not readable."""
    owner: str = ""
    """The session of an ephemeral znode."""
    read_error: str = ""
    """Why the data and the children could not be read, or ""."""
    stat: Stat | None = None
    """The stat, or None if the record comes from a file."""


def read_subtree(
    client: ZnodeClient,
    root: str = "/",
    progress: Progress | None = None,
    *,
    acls: bool = True,
    excluded: Collection[str] = (),
) -> Iterator[ZnodeRecord]:
    """Yield a subtree, parents first, without ZooKeeper's reserved znodes. Raises the same errors as `walk`."""
    all_excluded = (*get_reserved_roots(client.chroot), *excluded)
    for znode in walk(client, root, progress, values=True, acls=acls, excluded=all_excluded):
        yield to_record(znode, to_relative(znode.path, root))


def to_record(znode: ZnodeState, path: str = "") -> ZnodeRecord:
    return ZnodeRecord(
        path=path or znode.path,
        data=znode.data,
        acl=znode.acl,
        owner=get_owner_session(znode.stat),
        read_error=znode.read_error,
        stat=znode.stat,
    )


def encode_export(records: Iterable[ZnodeRecord], **header: str) -> Iterator[bytes]:
    """Yield the lines of an export, with their line ends."""
    yield _encode_line({"format": EXPORT_FORMAT, **header})
    count = 0
    for record in records:
        count += 1
        yield _encode_line(encode_record(record))
    yield _encode_line({"end": count})


def encode_record(record: ZnodeRecord) -> dict[str, object]:
    document: dict[str, object] = {"path": record.path}
    if record.data is not None:
        try:
            document["text"] = record.data.decode()
        except UnicodeDecodeError:
            document["base64"] = base64.b64encode(record.data).decode()
    if record.acl is None:
        document["acl"] = None
    elif record.acl != OPEN_ACL:
        document["acl"] = [format_entry(entry) for entry in record.acl]
        if is_masked(record.acl):
            document["aclMasked"] = True
    if record.owner:
        document["ephemeral"] = record.owner
    if record.read_error:
        document["unread"] = record.read_error
    return document


_encode_json = json.JSONEncoder(ensure_ascii=False).encode


def _encode_line(document: Fields) -> bytes:
    try:
        return _encode_json(document).encode() + b"\n"
    except UnicodeEncodeError:
        return json.dumps(document).encode() + b"\n"


def decode_export(lines: Iterable[bytes]) -> Iterator[tuple[int, ZnodeRecord]]:
    """Yield each record with its line number. Raises `InvalidExportError`, possibly after the last record."""
    numbered = _read_past_header(lines)

    count = 0
    padding = 0
    for number, line in numbered:
        document = _decode_line(line, number)
        if "format" in document:
            raise _make_second_export_error(number)
        if "end" in document:
            _check_count(document, count, number)
            _check_nothing_follows(numbered, end_line=number)
            return

        record = decode_record(document, number)
        padding += _count_padding(line, record)
        if padding > MAX_PADDING_BYTES:
            raise InvalidExportError(
                f"Lines 1 to {number} have more than {format_size(MAX_PADDING_BYTES)} of white space, unknown keys or "
                "repeated ACL entries. Remove them."
            )
        count += 1
        yield number, record
    raise InvalidExportError(f"The export is truncated after {count} znodes: its last line is missing.")


def _count_padding(line: bytes, record: ZnodeRecord) -> int:
    """Return how many of the line's bytes the record cannot account for, even if each character is an escape."""
    spare = len(line) - 1_000
    if spare <= 0:
        return 0
    texts = (record.path, record.data or b"", record.read_error, *map(format_entry, record.acl or ()))
    return max(0, spare - len("\\u0000") * sum(map(len, texts)))


def has_export_header(lines: Iterable[bytes]) -> bool:
    """Return whether the lines begin as an export does, even if it is damaged later."""
    try:
        _read_past_header(lines)
    except InvalidExportError:
        return False
    return True


def _read_past_header(lines: Iterable[bytes]) -> Iterator[tuple[int, bytes]]:
    """Check the header, and return the other lines with their numbers. Raises `InvalidExportError`."""
    numbered = _skip_blank_lines(lines)
    header = next(numbered, None)
    if header is None:
        raise InvalidExportError(f"The file is empty. {_EXPECTED_FORMAT_HINT}")
    _check_header(*header)
    return numbered


def _skip_blank_lines(lines: Iterable[bytes]) -> Iterator[tuple[int, bytes]]:
    allowance = MAX_BLANK_BYTES
    for number, line in enumerate(lines, 1):
        if not line.isspace():
            allowance += _BLANK_BYTES_PER_LINE
            yield number, line
            continue
        allowance -= len(line)
        if allowance < 0:
            raise InvalidExportError(
                f"Lines 1 to {number} include more than {MAX_BLANK_BYTES:,} bytes of blank lines. Remove them."
            )


def _check_count(trailer: Fields, count: int, line: int) -> None:
    expected = _get_field(trailer, "end", int, line)
    if expected is None:
        raise _make_type_error("end", int, line)
    if expected != count:
        raise InvalidExportError(f"Line {line} gives a count of {expected} znodes, but the export has {count}.")


def _check_nothing_follows(numbered_lines: Iterator[tuple[int, bytes]], end_line: int) -> None:
    extra = next(numbered_lines, None)
    if extra is None:
        return
    number, line = extra
    if EXPORT_FORMAT.encode() in line[:200]:
        raise _make_second_export_error(number)
    raise InvalidExportError(f"Line {number} comes after the end of the export on line {end_line}. Remove it.")


def decode_record(document: Fields, line: int) -> ZnodeRecord:
    """Return the record that `encode_record` wrote. Raises `InvalidExportError`."""
    path = _get_field(document, "path", str, line)
    if path is None:
        raise InvalidExportError(f'Line {line} has no "path".')
    if reason := find_path_error(path):
        raise InvalidExportError(f'Line {line} has an invalid "path": {reason}.')

    owner = _get_field(document, "ephemeral", str, line)
    read_error = _get_field(document, "unread", str, line)
    return ZnodeRecord(
        path=path,
        data=_decode_data(document, line),
        acl=_decode_acl(document, line),
        owner=owner or "",
        read_error=read_error or "",
    )


def _decode_data(document: Fields, line: int) -> bytes | None:
    text = _get_field(document, "text", str, line)
    encoded = _get_field(document, "base64", str, line)
    if text is not None and encoded is not None:
        raise InvalidExportError(f'Line {line} has both "text" and "base64". Remove one of them.')
    if text is None and encoded is None and (keys := document.keys() & _MISTAKEN_DATA_KEYS):
        raise InvalidExportError(f'Line {line} has the key "{min(keys)}", but data belongs in "text" or "base64".')

    try:
        if encoded is not None:
            return base64.b64decode(encoded, validate=True)
        return None if text is None else text.encode()
    except ValueError as error:
        key = "base64" if text is None else "text"
        raise InvalidExportError(f'Line {line} has an invalid "{key}": {error}.') from None


def _decode_acl(document: Fields, line: int) -> tuple[AclEntry, ...] | None:
    if "acl" not in document:
        return OPEN_ACL
    entries = cast("list[object] | None", _get_field(document, "acl", list, line))
    if entries is None:
        return None
    if not all(isinstance(entry, str) for entry in entries):
        raise _make_type_error("acl", list, line)
    try:
        # A server drops repeated entries too.
        return parse_acl(dict.fromkeys(cast("list[str]", entries))) or OPEN_ACL
    except InvalidAclError as error:
        raise InvalidExportError(f'Line {line} has an invalid "acl": {error}') from None


def _get_field[T](document: Fields, key: str, expected: type[T], line: int) -> T | None:
    """Return the field, or None if it is absent or null. Raises `InvalidExportError` if it has another type."""
    value = document.get(key)
    if value is not None and type(value) is not expected:
        raise _make_type_error(key, expected, line)
    return cast("T | None", value)


def _make_type_error(key: str, expected: type, line: int) -> InvalidExportError:
    return InvalidExportError(f'Line {line} has the wrong JSON type for "{key}": it must be {_TYPE_NAMES[expected]}.')


def _make_second_export_error(line: int) -> InvalidExportError:
    return InvalidExportError(
        f"Line {line} starts a second export. Split the file there, and use one export at a time."
    )


def _check_header(number: int, line: bytes) -> None:
    if line.startswith((b"\xff\xfe", b"\xfe\xff")):
        raise InvalidExportError(
            "Line 1 is UTF-16, but an export must be UTF-8. Convert it with iconv -f UTF-16 -t UTF-8."
        )
    try:
        header = _decode_line(line, number)
    except InvalidExportError as error:
        raise InvalidExportError(f"{error} {_EXPECTED_FORMAT_HINT}") from None
    if header.get("format") != EXPORT_FORMAT:
        raise InvalidExportError(f"Line {number} is not the header of a zktui export. {_EXPECTED_FORMAT_HINT}")


def _decode_line(line: bytes, number: int) -> Fields:
    if len(line) > MAX_LINE_BYTES:
        raise InvalidExportError(f"Line {number} is longer than the limit of {format_size(MAX_LINE_BYTES)}.")
    if len(line) > _MAX_STRUCTURE_BYTES and _exceeds_structure_limit(line):
        raise InvalidExportError(
            f"Line {number} has more JSON structure than the limit of {_MAX_STRUCTURE_BYTES:,} bytes."
        )
    try:
        document: object = json.loads(line.decode().removeprefix("\ufeff"))
    except RecursionError:
        raise InvalidExportError(f"Line {number} is nested too deeply: the limit for an export is 2 levels.") from None
    except UnicodeDecodeError:
        raise InvalidExportError(f"Line {number} is not valid UTF-8.") from None
    except ValueError:
        document = None
    if not isinstance(document, dict):
        raise InvalidExportError(f"Line {number} is not a JSON object.")
    return cast("Fields", document)


def _exceeds_structure_limit(line: bytes) -> bool:
    unescaped = line.replace(b"\\\\", b"").replace(b'\\"', b"")
    if unescaped.count(b'"') > _MAX_STRUCTURE_BYTES:
        return True
    outside_strings = unescaped.split(b'"')[::2]
    return sum(map(len, outside_strings)) > _MAX_STRUCTURE_BYTES
