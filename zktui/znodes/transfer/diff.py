"""Compares two subtrees, members, ensembles or export files while both are being read."""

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
    lefts = iter(left)
    rights = iter(right)
    left_record = next(lefts, None)
    right_record = next(rights, None)
    while left_record is not None and right_record is not None:
        left_key = split_path(left_record.path)
        right_key = split_path(right_record.path)
        if left_key < right_key:
            yield _build_left_only(left_record)
            left_record = next(lefts, None)
        elif right_key < left_key:
            yield _build_right_only(right_record)
            right_record = next(rights, None)
        else:
            if kinds := diff_records(left_record, right_record):
                yield Difference(left_record.path, kinds, left_record, right_record)
            left_record = next(lefts, None)
            right_record = next(rights, None)

    if left_record is not None:
        yield _build_left_only(left_record)
        yield from map(_build_left_only, lefts)
    if right_record is not None:
        yield _build_right_only(right_record)
        yield from map(_build_right_only, rights)


def _build_left_only(record: ZnodeRecord) -> Difference:
    return Difference(record.path, (DifferenceKind.LEFT_ONLY,), left=record, right=None)


def _build_right_only(record: ZnodeRecord) -> Difference:
    return Difference(record.path, (DifferenceKind.RIGHT_ONLY,), left=None, right=record)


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
    if not colon or name == "file":
        return None
    return name, "/" + path.rstrip("/")


def suggest_file_prefix(side: str, records: Iterable[ZnodeRecord]) -> Iterator[ZnodeRecord]:
    """Yield the records. If `side` is no znode but a local file, the error says how to name that file."""
    try:
        yield from records
    except ZnodeError as error:
        if error.not_found and error.path == side and os.path.isfile(side):  # noqa: PTH113  # this one never raises
            argument = shlex.quote(f"file:{side}")
            raise ZnodeError(side, error.code, f"for the file, write {argument}") from None
        raise
