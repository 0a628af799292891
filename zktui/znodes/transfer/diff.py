"""Compares two subtrees, members, ensembles or export files while both are being read."""

from __future__ import annotations

import enum
import os.path
import shlex
from collections.abc import Iterable, Iterator

from msgspec import Struct

from zktui.core.interfaces.znodes import ZnodeError
from zktui.znodes.acl import is_known_to_differ
from zktui.znodes.paths import split_path
from zktui.znodes.transfer.export_format import ZnodeRecord


class DifferenceKind(enum.StrEnum):
    LEFT_ONLY = "left"
    RIGHT_ONLY = "right"
    DATA = "data"
    ACL = "acl"
    OWNER = "owner"
    """The znode is ephemeral on only one side, or belongs to different sessions."""
    UNREADABLE = "unread"
    """One side could not be read, so the result is unknown."""


class Difference(Struct, frozen=True):
    path: str
    kinds: tuple[DifferenceKind, ...]
    left: ZnodeRecord | None
    right: ZnodeRecord | None


def diff_trees(left: Iterable[ZnodeRecord], right: Iterable[ZnodeRecord]) -> Iterator[Difference]:
    """Yield the differences. Both sides must be in walk order, as `read_subtree` and `load_export` return them."""
    lefts, rights = iter(left), iter(right)
    left_record, right_record = next(lefts, None), next(rights, None)
    while left_record is not None or right_record is not None:
        if right_record is None or (
            left_record is not None and split_path(left_record.path) < split_path(right_record.path)
        ):
            assert left_record is not None
            yield Difference(left_record.path, (DifferenceKind.LEFT_ONLY,), left_record, None)
            left_record = next(lefts, None)
        elif left_record is None or split_path(right_record.path) < split_path(left_record.path):
            yield Difference(right_record.path, (DifferenceKind.RIGHT_ONLY,), None, right_record)
            right_record = next(rights, None)
        else:
            if kinds := diff_records(left_record, right_record):
                yield Difference(left_record.path, kinds, left_record, right_record)
            left_record, right_record = next(lefts, None), next(rights, None)


def diff_records(left: ZnodeRecord, right: ZnodeRecord) -> tuple[DifferenceKind, ...]:
    if left.read_error or right.read_error:
        return (DifferenceKind.UNREADABLE,)
    kinds: list[DifferenceKind] = []
    if left.data != right.data:
        kinds.append(DifferenceKind.DATA)
    if left.acl is not None and right.acl is not None and is_known_to_differ(left.acl, right.acl):
        kinds.append(DifferenceKind.ACL)
    if left.owner != right.owner:
        kinds.append(DifferenceKind.OWNER)
    return tuple(kinds)


def parse_side(text: str) -> tuple[str, str] | None:
    """Parse `NAME:/path` or `/path` into a name and a path. Return None if the text names a file."""
    if text.startswith("/"):
        return "", text.rstrip("/") or "/"
    name, colon, path = text.partition(":/")
    return (name, f"/{path.rstrip('/')}") if colon and name != "file" else None


def suggest_file_prefix(side: str, records: Iterable[ZnodeRecord]) -> Iterator[ZnodeRecord]:
    """Yield the records. If `side` is no znode but a local file, the error says how to name that file."""
    try:
        yield from records
    except ZnodeError as error:
        if error.not_found and error.path == side and os.path.isfile(side):  # noqa: PTH113  # this one never raises
            raise ZnodeError(side, error.code, f"for the file, write {shlex.quote(f'file:{side}')}") from None
        raise
