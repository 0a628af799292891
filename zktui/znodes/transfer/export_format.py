"""The export format: one JSON object per line.

The first line names the format and the last holds the count, so that a truncated file is detected. Data is `text` if it
is UTF-8 and `base64` otherwise; a znode with neither has null data. The open ACL is omitted.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TypeVar, cast

from msgspec import Struct

from zktui.core.interfaces.znodes import AclEntry, ZnodeClient
from zktui.core.zookeeper.types import Stat
from zktui.znodes.acl import OPEN, InvalidAcl, format_entry, is_masked, parse_acl
from zktui.znodes.errors import InvalidExport
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.paths import problem, under
from zktui.znodes.progress import Pace
from zktui.znodes.protected import reserved_roots
from zktui.znodes.stat import session_of
from zktui.znodes.walk import walk

FORMAT = "zktui/znodes/v1"
MAX_LINE = 64 << 20
"""Bytes in one line."""
_MAX_STRUCTURE = 200_000
"""Bytes of a line outside its strings. Parsing takes dozens of times as much memory for these."""
_EXPECTED = f"Only the output of `zktui znode export` can be read (format {FORMAT}, one JSON object per line)."
_MISTAKEN_DATA_KEYS = {"content", "data", "value"}
"""Ignoring one of these would import null data."""
_TYPE_NAMES: dict[type, str] = {str: "a string", list: "a list of strings", int: "a whole number"}

Fields = Mapping[str, object]
T = TypeVar("T")


class Record(Struct, frozen=True):
    """A znode apart from any server. Its path is relative to the top of the export, which is `/`."""

    path: str
    data: bytes | None
    acl: tuple[AclEntry, ...] | None = OPEN
    """None if it was not requested or not readable."""
    owner: str = ""
    """The session of an ephemeral znode."""
    problem: str = ""
    """The reason why its data and its children could not be read."""
    stat: Stat | None = None
    """None if the record comes from a file."""


def export(
    link: ZnodeClient, top: str = "/", pace: Pace | None = None, *, acls: bool = True, without: Collection[str] = ()
) -> Iterator[Record]:
    """Yield a subtree, parents first, without ZooKeeper's reserved znodes. Raises what `walk` raises."""
    excluded = (*reserved_roots(link.chroot), *without)
    for znode in walk(link, top, pace, values=True, acls=acls, without=excluded):
        yield to_record(znode, under(znode.path, top))


def to_record(znode: ZnodeState, path: str = "") -> Record:
    return Record(path or znode.path, znode.data, znode.acl, session_of(znode.stat), znode.problem, znode.stat)


def encode_export(records: Iterable[Record], **header: str) -> Iterator[bytes]:
    """Yield the lines of an export, with their line ends."""
    yield _encode_line({"format": FORMAT, **header})
    count = 0
    for record in records:
        count += 1
        yield _encode_line(encode_record(record))
    yield _encode_line({"end": count})


def encode_record(record: Record) -> dict[str, object]:
    document: dict[str, object] = {"path": record.path}
    if record.data is not None:
        try:
            document["text"] = record.data.decode()
        except UnicodeDecodeError:
            document["base64"] = base64.b64encode(record.data).decode()
    if record.acl is None:
        document["acl"] = None
    elif record.acl != OPEN:
        document["acl"] = [format_entry(entry) for entry in record.acl]
        if is_masked(record.acl):
            document["aclMasked"] = True
    if record.owner:
        document["ephemeral"] = record.owner
    if record.problem:
        document["unread"] = record.problem
    return document


_encode_json = json.JSONEncoder(ensure_ascii=False).encode


def _encode_line(document: Fields) -> bytes:
    try:
        return _encode_json(document).encode() + b"\n"
    except UnicodeEncodeError:
        return json.dumps(document).encode() + b"\n"


def decode_export(lines: Iterable[bytes]) -> Iterator[tuple[int, Record]]:
    """Yield each record with its line number. Raises InvalidExport, possibly after the last record."""
    numbered = ((number, line) for number, line in enumerate(lines, 1) if len(line) > MAX_LINE or line.strip())
    _check_header(*next(numbered, (0, b"")))
    count = 0
    for number, line in numbered:
        document = _decode_line(line, number)
        if "format" in document:
            raise _second_export(number)
        if "end" not in document:
            count += 1
            yield number, decode_record(document, number)
            continue
        if (expected := _get(document, "end", int, number)) != count:
            raise InvalidExport(f"Line {number} gives a count of {expected} znodes, but the export has {count}.")
        for extra_number, extra in numbered:
            if FORMAT.encode() in extra[:200]:
                raise _second_export(extra_number)
            raise InvalidExport(f"Line {extra_number} comes after the end of the export on line {number}. Remove it.")
        return
    raise InvalidExport(f"The export is truncated after {count} znodes: its last line is missing.")


def decode_record(document: Fields, line: int) -> Record:
    """Return the record that `encode_record` wrote. Raises InvalidExport."""
    path = _get(document, "path", str, line)
    if path is None:
        raise InvalidExport(f'Line {line} has no "path".')
    if reason := problem(path):
        raise InvalidExport(f'Line {line} has an invalid "path": {reason}.')
    owner, unread = _get(document, "ephemeral", str, line), _get(document, "unread", str, line)
    return Record(path, _decode_data(document, line), _decode_acl(document, line), owner or "", unread or "")


def _decode_data(document: Fields, line: int) -> bytes | None:
    text, encoded = _get(document, "text", str, line), _get(document, "base64", str, line)
    if text is not None and encoded is not None:
        raise InvalidExport(f'Line {line} has both "text" and "base64". Remove one of them.')
    if text is None and encoded is None and (keys := document.keys() & _MISTAKEN_DATA_KEYS):
        raise InvalidExport(f'Line {line} has the key "{min(keys)}", but data belongs in "text" or "base64".')
    try:
        if encoded is not None:
            return base64.b64decode(encoded, validate=True)
        return None if text is None else text.encode()
    except ValueError as error:
        raise InvalidExport(f'Line {line} has an invalid "{"base64" if text is None else "text"}": {error}.') from None


def _decode_acl(document: Fields, line: int) -> tuple[AclEntry, ...] | None:
    if "acl" not in document:
        return OPEN
    entries = cast("list[object] | None", _get(document, "acl", list, line))
    if entries is None:
        return None
    if not all(isinstance(entry, str) for entry in entries):
        raise _wrong_type("acl", list, line)
    try:
        return parse_acl(cast("list[str]", entries)) or OPEN
    except InvalidAcl as error:
        raise InvalidExport(f'Line {line} has an invalid "acl": {error}') from None


def _get(document: Fields, key: str, expected: type[T], line: int) -> T | None:
    """Return the field, or None if it is absent or null. Raises InvalidExport if it has another type."""
    value = document.get(key)
    if value is not None and type(value) is not expected:
        raise _wrong_type(key, expected, line)
    return cast("T | None", value)


def _wrong_type(key: str, expected: type, line: int) -> InvalidExport:
    return InvalidExport(f'Line {line} has the wrong JSON type for "{key}": it must be {_TYPE_NAMES[expected]}.')


def _second_export(line: int) -> InvalidExport:
    return InvalidExport(f"Line {line} starts a second export. Split the file there, and use one export at a time.")


def _check_header(number: int, line: bytes) -> None:
    if not number:
        raise InvalidExport(f"The file is empty. {_EXPECTED}")
    if line.startswith((b"\xff\xfe", b"\xfe\xff")):
        raise InvalidExport("Line 1 is UTF-16, but an export must be UTF-8. Convert it with iconv -f UTF-16 -t UTF-8.")
    try:
        header = _decode_line(line, number)
    except InvalidExport as error:
        raise InvalidExport(f"{error} {_EXPECTED}") from None
    if header.get("format") != FORMAT:
        raise InvalidExport(f"Line {number} is not the header of a zktui export. {_EXPECTED}")


def _decode_line(line: bytes, number: int) -> Fields:
    if len(line) > MAX_LINE:
        raise InvalidExport(f"Line {number} is longer than the limit of {MAX_LINE >> 20} MiB.")
    if len(line) > _MAX_STRUCTURE and _exceeds_structure_limit(line):
        raise InvalidExport(f"Line {number} has more JSON structure than the limit of {_MAX_STRUCTURE:,} bytes.")
    try:
        document: object = json.loads(line.decode().removeprefix("\ufeff"))
    except RecursionError:
        raise InvalidExport(f"Line {number} is nested too deeply: the limit for an export is 2 levels.") from None
    except UnicodeDecodeError:
        raise InvalidExport(f"Line {number} is not valid UTF-8.") from None
    except ValueError:
        document = None
    if not isinstance(document, dict):
        raise InvalidExport(f"Line {number} is not a JSON object.")
    return cast("Fields", document)


def _exceeds_structure_limit(line: bytes) -> bool:
    unescaped = line.replace(b"\\\\", b"").replace(b'\\"', b"")
    return unescaped.count(b'"') > _MAX_STRUCTURE or sum(map(len, unescaped.split(b'"')[::2])) > _MAX_STRUCTURE
