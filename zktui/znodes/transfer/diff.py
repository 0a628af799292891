"""What differs between two subtrees, members, ensembles or files, told while both are read."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Iterator

from msgspec import Struct

from zktui.znodes.acl import is_known_to_differ
from zktui.znodes.paths import steps
from zktui.znodes.transfer.export_format import Record


class Differs(enum.StrEnum):
    LEFT = "left"
    """It is on the left alone."""
    RIGHT = "right"
    DATA = "data"
    ACL = "acl"
    OWNER = "owner"
    """Ephemeral on one side, or of another session there."""
    UNREAD = "unread"
    """One side could not be read, so nobody knows."""


class Difference(Struct, frozen=True):
    path: str
    what: tuple[Differs, ...]
    left: Record | None
    right: Record | None


def compare(left: Iterable[Record], right: Iterable[Record]) -> Iterator[Difference]:
    """Yield the differences. Both sides must be in the order of `walk`, as `export` and `load_export` return them."""
    lefts, rights = iter(left), iter(right)
    one, other = next(lefts, None), next(rights, None)
    while one is not None or other is not None:
        if other is None or (one is not None and steps(one.path) < steps(other.path)):
            assert one is not None
            yield Difference(one.path, (Differs.LEFT,), one, None)
            one = next(lefts, None)
        elif one is None or steps(other.path) < steps(one.path):
            yield Difference(other.path, (Differs.RIGHT,), None, other)
            other = next(rights, None)
        else:
            if what := differences(one, other):
                yield Difference(one.path, what, one, other)
            one, other = next(lefts, None), next(rights, None)


def differences(one: Record, other: Record) -> tuple[Differs, ...]:
    if one.problem or other.problem:
        return (Differs.UNREAD,)
    found: list[Differs] = []
    if one.data != other.data:
        found.append(Differs.DATA)
    if one.acl is not None and other.acl is not None and is_known_to_differ(one.acl, other.acl):
        found.append(Differs.ACL)
    if one.owner != other.owner:
        found.append(Differs.OWNER)
    return tuple(found)


def side_of(text: str) -> tuple[str, str] | None:
    """Name and path of `NAME:/path` or `/path`; None for a file."""
    if text.startswith("/"):
        return "", text.rstrip("/") or "/"
    name, colon, path = text.partition(":/")
    return (name, f"/{path.rstrip('/')}") if colon and name != "file" else None
