"""Requests that kazoo has no methods for, as its connection sends them: many reads, or many changes, at once.

A reply's data and names are cut out of its bytes in one pass; of errors the codes are kept.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Sequence
from functools import lru_cache

from zktui.clients.zookeeper.protocol.pipeline import Refused
from zktui.core.interfaces.znodes import (
    AclEntry,
    CheckOp,
    CreateMode,
    CreateOp,
    DeleteOp,
    SetDataOp,
    ZnodeAcl,
    ZnodeOp,
    ZnodeValue,
)
from zktui.core.zookeeper.types import Stat
from zktui.util.fast_tuple import make_tuple

_INT = struct.Struct("!i")
_LONG = struct.Struct("!q")
_HEAD = struct.Struct("!iBi")
_STAT = struct.Struct("!qqqqiiiqiiq")
_CREATE, _DELETE, _GET, _SET, _GET_ACL, _SET_ACL, _LIST, _CHECK = 1, 2, 4, 5, 6, 7, 8, 13
_CREATE_2, _CREATE_CONTAINER, _CREATE_TTL, _ERROR = 15, 19, 21, -1
_OVER = _HEAD.pack(-1, 1, -1)
_UNSAID = (0, -2)
"""Codes of changes that were well, but were not made because of another."""


def text(value: str) -> bytes:
    raw = value.encode("utf-8", "surrogatepass")
    return _INT.pack(len(raw)) + raw


def _bytes(value: bytes | None) -> bytes:
    return _INT.pack(-1) if value is None else _INT.pack(len(value)) + value


def _acl(entries: Sequence[AclEntry]) -> bytes:
    parts = [_INT.pack(len(entries))]
    for entry in entries:
        parts += (_INT.pack(entry.perms), text(entry.scheme), text(entry.id))
    return b"".join(parts)


def _read_text(raw: bytes, at: int) -> tuple[str, int]:
    start = at + 4
    end = start + max(0, _INT.unpack_from(raw, at)[0])
    return raw[start:end].decode("utf-8", "surrogatepass"), end


def _read_names(raw: bytes, at: int) -> tuple[list[str], int]:
    (count,) = _INT.unpack_from(raw, at)
    at += 4
    names: list[str] = []
    length_at, add = _INT.unpack_from, names.append
    for _ in range(count):
        start = at + 4
        at = start + length_at(raw, at)[0]
        add(raw[start:at].decode("utf-8", "surrogatepass"))
    return names, at


def _read_value(raw: bytes, at: int) -> tuple[ZnodeValue, int]:
    (length,) = _INT.unpack_from(raw, at)
    at += 4
    data = None
    if length >= 0:
        data = raw[at : at + length]
        at += length
    return make_tuple(ZnodeValue, (data, make_tuple(Stat, _STAT.unpack_from(raw, at)))), at + _STAT.size


class Get:
    type = _GET

    def __init__(self, path: str) -> None:
        self._path = path

    def serialize(self) -> bytes:
        return text(self._path) + b"\0"

    @staticmethod
    def deserialize(raw: bytes, at: int) -> ZnodeValue:
        return _read_value(raw, at)[0]


class Exists:
    """Its stat alone."""

    type = 3

    def __init__(self, path: str) -> None:
        self._path = path

    def serialize(self) -> bytes:
        return text(self._path) + b"\0"

    @staticmethod
    def deserialize(raw: bytes, at: int) -> Stat:
        return make_tuple(Stat, _STAT.unpack_from(raw, at))


class List:
    type = _LIST

    def __init__(self, path: str) -> None:
        self._path = path

    def serialize(self) -> bytes:
        return text(self._path) + b"\0"

    @staticmethod
    def deserialize(raw: bytes, at: int) -> list[str]:
        return _read_names(raw, at)[0]


class GetAcl:
    type = _GET_ACL

    def __init__(self, path: str) -> None:
        self._path = path

    def serialize(self) -> bytes:
        return text(self._path)

    @staticmethod
    def deserialize(raw: bytes, at: int) -> ZnodeAcl:
        return make_tuple(
            ZnodeAcl, (_entries(raw[at : -_STAT.size]), make_tuple(Stat, _STAT.unpack_from(raw, -_STAT.size)))
        )


@lru_cache(1024)
def _entries(raw: bytes) -> tuple[AclEntry, ...]:
    """Most znodes have the ACL of the one before."""
    at, entries = 4, list[AclEntry]()
    for _ in range(_INT.unpack_from(raw)[0]):
        (perms,) = _INT.unpack_from(raw, at)
        scheme, at = _read_text(raw, at + 4)
        name, at = _read_text(raw, at)
        entries.append(AclEntry(perms, scheme, name))
    return tuple(entries)


class SetAcl:
    type = _SET_ACL

    def __init__(self, path: str, acl: Sequence[AclEntry], version: int) -> None:
        self._parts = text(path), _acl(acl), _INT.pack(version)

    def serialize(self) -> bytes:
        return b"".join(self._parts)

    @staticmethod
    def deserialize(raw: bytes, at: int) -> Stat:
        return Stat(*_STAT.unpack_from(raw, at))


class AddWatch:
    """A persistent, recursive watch."""

    type = 106

    def __init__(self, path: str) -> None:
        self._path = path

    def serialize(self) -> bytes:
        return text(self._path) + _INT.pack(1)

    @staticmethod
    def deserialize(_raw: bytes, _at: int) -> bool:
        return True


class WhoAmI:
    """Whom the server takes this session for (ZooKeeper 3.7 and later)."""

    type = 107

    def serialize(self) -> bytes:
        return b""

    @staticmethod
    def deserialize(raw: bytes, at: int) -> list[tuple[str, str]]:
        (count,) = _INT.unpack_from(raw, at)
        at += 4
        found: list[tuple[str, str]] = []
        for _ in range(count):
            scheme, at = _read_text(raw, at)
            name, at = _read_text(raw, at)
            found.append((scheme, name))
        return found


class Authenticate:
    """One step of a SASL exchange."""

    type = 102

    def __init__(self, token: bytes) -> None:
        self._token = token

    def serialize(self) -> bytes:
        return _bytes(self._token)

    @staticmethod
    def deserialize(raw: bytes, at: int) -> bytes:
        (length,) = _INT.unpack_from(raw, at)
        return raw[at + 4 : at + 4 + max(0, length)]


class Reads:
    """Values, then lists of children, in one request (multiRead, ZooKeeper 3.6 and later)."""

    type = 22

    def __init__(self, values: Sequence[str], lists: Sequence[str]) -> None:
        self._values = values
        self._lists = lists

    def serialize(self) -> bytes:
        parts: list[bytes] = []
        for kind, paths in ((_GET, self._values), (_LIST, self._lists)):
            head = _HEAD.pack(kind, 0, -1)
            for path in paths:
                parts += (head, text(path), b"\0")
        parts.append(_OVER)
        return b"".join(parts)

    @staticmethod
    def deserialize(raw: bytes, at: int) -> list[ZnodeValue | list[str] | Refused]:
        found: list[ZnodeValue | list[str] | Refused] = []
        head_at, head_size = _HEAD.unpack_from, _HEAD.size
        while True:
            kind, over, _ = head_at(raw, at)
            at += head_size
            if over:
                return found
            if kind == _GET:
                one, at = _read_value(raw, at)
            elif kind == _LIST:
                one, at = _read_names(raw, at)
            else:
                one, at = Refused(_INT.unpack_from(raw, at)[0]), at + 4
            found.append(one)


class SingleChange:
    """A create or a write outside a transaction, whose framing would not leave room for the largest values."""

    def __init__(self, change: CreateOp | SetDataOp, path: str, *, plain: bool = False) -> None:
        self.type, self._body = _change(change, path, plain)

    def serialize(self) -> bytes:
        return self._body

    def deserialize(self, raw: bytes, at: int) -> tuple[str, Stat | None]:
        path, at = ("", at) if self.type == _SET else _read_text(raw, at)
        return path, Stat(*_STAT.unpack_from(raw, at)) if len(raw) - at >= _STAT.size else None


class Changes:
    """A transaction: all or none. `plain` sends what ZooKeeper 3.4 knows, which tells no stat of what it created."""

    type = 14

    def __init__(self, changes: Sequence[ZnodeOp], path_of: Callable[[ZnodeOp], str], *, plain: bool = False) -> None:
        parts: list[bytes] = []
        for change in changes:
            kind, body = _change(change, path_of(change), plain)
            parts += (_HEAD.pack(kind, 0, -1), body)
        parts.append(_OVER)
        self._body = b"".join(parts)

    def serialize(self) -> bytes:
        return self._body

    @staticmethod
    def deserialize(raw: bytes, at: int) -> list[tuple[str, Stat | None] | Refused]:
        found: list[tuple[str, Stat | None] | Refused] = []
        while True:
            kind, over, _ = _HEAD.unpack_from(raw, at)
            at += _HEAD.size
            if over:
                return found
            path, stat = "", None
            if kind in (_CREATE, _CREATE_2, _CREATE_CONTAINER, _CREATE_TTL):
                path, at = _read_text(raw, at)
            if kind == _ERROR:
                found.append(Refused(_INT.unpack_from(raw, at)[0]))
                at += 4
                continue
            if kind in (_SET, _CREATE_2, _CREATE_CONTAINER, _CREATE_TTL):
                stat = Stat(*_STAT.unpack_from(raw, at))
                at += _STAT.size
            found.append((path, stat))


def culprit(found: Sequence[object]) -> tuple[int, int] | None:
    """Of a transaction that was not made: which change was refused, and with what code. None: it was made."""
    codes = [(at, int(each)) for at, each in enumerate(found) if isinstance(each, Refused)]
    return next((pair for pair in codes if pair[1] not in _UNSAID), codes[0] if codes else None)


def _change(change: ZnodeOp, path: str, plain: bool) -> tuple[int, bytes]:
    if isinstance(change, CreateOp):
        body = text(path) + _bytes(change.data) + _acl(change.acl) + _INT.pack(change.mode)
        if change.mode.has_ttl:
            return _CREATE_TTL, body + _LONG.pack(change.ttl)
        if change.mode is CreateMode.CONTAINER:
            return _CREATE_CONTAINER, body
        return (_CREATE if plain else _CREATE_2), body
    if isinstance(change, SetDataOp):
        return _SET, text(path) + _bytes(change.data) + _INT.pack(change.version)
    kind = _DELETE if isinstance(change, DeleteOp) else _CHECK
    assert isinstance(change, DeleteOp | CheckOp)
    return kind, text(path) + _INT.pack(change.version)
