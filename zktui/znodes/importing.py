"""Puts an export, or a copy, below a path: previewed as create, same and conflict, then exactly what was chosen."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Iterator
from itertools import islice

from zktui.core.frozen import frozen
from zktui.core.ports.znodes import Acl, Acls, Change, Create, Link, Value, Why, Write, ZnodeError
from zktui.znodes.acls import OPEN, same
from zktui.znodes.guard import closed
from zktui.znodes.pace import Pace
from zktui.znodes.paths import moved
from zktui.znodes.records import Record

_TOGETHER = 500
_SIZE = 4 << 20


class Verdict(enum.StrEnum):
    CREATE = "create"
    SAME = "same"
    CONFLICT = "conflict"
    """It is there with other data or another ACL."""
    LEFT_OUT = "left out"
    """Ephemeral znodes belong to a session, ZooKeeper's own to itself, and what was not read can't be written."""


@frozen
class Planned:
    path: str
    verdict: Verdict
    record: Record
    there: Value | None = None
    acl: Acls | None = None
    """Of what is there."""

    @property
    def other_data(self) -> bool:
        return self.there is not None and self.there.data != self.record.data

    @property
    def other_acl(self) -> bool:
        return self.acl is not None and self.record.acl is not None and not same(self.acl.entries, self.record.acl)


def preview(link: Link, top: str, records: Iterable[Record], pace: Pace | None = None) -> Iterator[Planned]:
    """Compares each record with what is there. Raises ZnodeError for what is there and can't be read."""
    pace = pace or Pace()
    work = iter(records)
    while group := _group(work):
        paths = [moved(record.path, top) for record in group]
        values, _ = link.read(paths)
        acls = link.acls(paths)
        for path, record, value, acl in zip(paths, group, values, acls, strict=True):
            yield _judged(path, record, value, acl)
        pace.spend(len(group), sum(len(each.data or b"") for each in group), paths[-1])


def changes(planned: Iterable[Planned], *, overwrite: bool = False) -> Iterator[Change]:
    """What is missing is created; what is there with other data is written only to `overwrite` it."""
    for each in planned:
        if each.verdict is Verdict.CREATE:
            yield Create(each.path, each.record.data, each.record.acl or OPEN)
        elif overwrite and each.verdict is Verdict.CONFLICT and each.other_data:
            assert each.there is not None, "a conflict is with something"
            yield Write(each.path, each.record.data, each.there.stat.version)


def acl_changes(planned: Iterable[Planned]) -> Iterator[tuple[str, tuple[Acl, ...], int]]:
    """Where what is there has another ACL, as `Editor.set_acls` takes them."""
    for each in planned:
        if each.other_acl and each.acl is not None:
            yield each.path, each.record.acl or OPEN, each.acl.stat.aversion


def _judged(path: str, record: Record, value: Value | ZnodeError, acl: Acls | ZnodeError) -> Planned:
    if record.owner or record.problem or closed(path):
        return Planned(path, Verdict.LEFT_OUT, record)
    if isinstance(value, ZnodeError):
        if value.why is not Why.GONE:
            raise value
        return Planned(path, Verdict.CREATE, record)
    if isinstance(acl, ZnodeError):
        raise acl
    planned = Planned(path, Verdict.SAME, record, value, acl)
    if planned.other_data or planned.other_acl:
        return Planned(path, Verdict.CONFLICT, record, value, acl)
    return planned


def _group(records: Iterator[Record]) -> list[Record]:
    group: list[Record] = []
    size = 0
    for each in islice(records, _TOGETHER):
        group.append(each)
        size += len(each.data or b"")
        if size >= _SIZE:
            break
    return group
