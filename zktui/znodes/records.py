"""Znodes as lines of JSON: what an export is made of, and what is saved before a change.

The first line tells what it is, the last one how many there are, so that a file that was cut off is noticed. Data is
`text` where it is UTF-8 and else `base64`; a znode with neither has no data (null). An ACL that lets everybody do
everything is left out.
"""

from __future__ import annotations

import base64
import binascii
import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import islice
from typing import cast

from zktui.core.frozen import frozen
from zktui.core.ports.znodes import Acl, Acls, Link, Why, ZnodeError
from zktui.core.zookeeper import Stat
from zktui.znodes.acls import OPEN, NotAnAcl, parse_all, told
from zktui.znodes.kinds import session_of
from zktui.znodes.pace import Pace
from zktui.znodes.paths import problem, under
from zktui.znodes.walk import Found, walk

FORMAT = "zktui/znodes/v1"
_TOGETHER = 1_000
_SIZE = 4 << 20

Fields = Mapping[str, object]


class NotAnExport(ValueError):
    """The message is one sentence for people."""


@frozen
class Record:
    """A znode apart from any server. `path` is as seen from the top of what was exported, which is / itself."""

    path: str
    data: bytes | None
    acl: tuple[Acl, ...] | None = OPEN
    """None: it was not asked for."""
    owner: str = ""
    """The session of an ephemeral znode."""
    problem: str = ""
    """Why it could not be read: it has neither data nor ACL then."""
    stat: Stat | None = None
    """Only where it was just read."""


def export(
    link: Link, top: str = "/", pace: Pace | None = None, *, acls: bool = True, without: Collection[str] = ()
) -> Iterator[Record]:
    """A subtree, parents first. Raises as `walk`."""
    pace = pace or Pace()
    found = walk(link, top, pace, without=without)
    while group := _group(found):
        entries = link.acls([each.path for each in group]) if acls else [None] * len(group)
        for each, entry in zip(group, entries, strict=True):
            if isinstance(entry, ZnodeError) and entry.why is Why.GONE:
                continue
            yield record_of(each, entry, under(each.path, top))


def record_of(found: Found, entry: Acls | ZnodeError | None, path: str) -> Record:
    acl = entry.entries if isinstance(entry, Acls) else None
    why = found.problem or (entry.why.value if isinstance(entry, ZnodeError) else "")
    return Record(path, found.data, acl, session_of(found.stat), why, found.stat)


def _group(found: Iterator[Found]) -> list[Found]:
    """The next ones, whose data is not too much to be held at once."""
    group: list[Found] = []
    size = 0
    for each in islice(found, _TOGETHER):
        group.append(each)
        size += len(each.data or b"")
        if size >= _SIZE:
            break
    return group


def lines(records: Iterable[Record], **about: str) -> Iterator[bytes]:
    """A file's, with their line ends. `about` is kept in its first one."""
    yield _line({"format": FORMAT, **about})
    count = 0
    for record in records:
        count += 1
        yield _line(fields(record))
    yield _line({"end": count})


def fields(record: Record) -> dict[str, object]:
    document: dict[str, object] = {"path": record.path}
    if record.data is not None:
        try:
            document["text"] = record.data.decode()
        except UnicodeDecodeError:
            document["base64"] = base64.b64encode(record.data).decode()
    if record.acl is not None and record.acl != OPEN:
        document["acl"] = [told(entry) for entry in record.acl]
    if record.acl is None:
        document["acl"] = None
    if record.owner:
        document["ephemeral"] = record.owner
    if record.problem:
        document["unread"] = record.problem
    return document


_encode = json.JSONEncoder(ensure_ascii=False).encode


def _line(document: Fields) -> bytes:
    try:
        return _encode(document).encode() + b"\n"
    except UnicodeEncodeError:
        return json.dumps(document).encode() + b"\n"


def read_records(file: Iterable[bytes]) -> Iterator[Record]:
    """Those of an export. Raises NotAnExport, also at its end when that is not the end that was written."""
    raw = iter(file)
    first = _document(next(raw, b""), 1)
    if first.get("format") != FORMAT:
        raise NotAnExport(f"This is no export of zktui: its first line does not say {FORMAT}.")
    count = 0
    for number, line in enumerate(raw, 2):
        document = _document(line, number)
        if "end" in document:
            if document["end"] != count:
                raise NotAnExport(f"The export is damaged: it has {count} znodes and says {document['end']}.")
            return
        count += 1
        yield record_from(document, f"Line {number}")
    raise NotAnExport(f"The export was cut off after {count} znodes: its last line is missing.")


def record_from(document: Fields, where: str) -> Record:
    """Raises NotAnExport."""
    path, data = document.get("path"), document.get("text")
    if not isinstance(path, str) or problem(path):
        raise NotAnExport(f"{where} has no path that ZooKeeper takes.")
    try:
        value = data.encode() if isinstance(data, str) else None
        if isinstance(coded := document.get("base64"), str):
            value = base64.b64decode(coded, validate=True)
        entries = document.get("acl", [])
        acl = None if entries is None else parse_all(cast("list[str]", entries)) or OPEN
    except (NotAnAcl, binascii.Error, UnicodeEncodeError, TypeError, AttributeError) as error:
        raise NotAnExport(f"{where} is damaged: {error}") from None
    return Record(path, value, acl, str(document.get("ephemeral", "")), str(document.get("unread", "")))


def _document(line: bytes, number: int) -> Fields:
    try:
        document: object = json.loads(line)
    except ValueError:
        document = None
    if not isinstance(document, dict):
        raise NotAnExport(f"Line {number} is no JSON object.")
    return cast("Fields", document)
