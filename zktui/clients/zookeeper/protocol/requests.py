"""Request records for operations that kazoo has no methods for, such as multi-reads and transactions.

Data and names are sliced out of a reply's bytes in one pass. Errors are returned as their codes.
"""

import struct
from collections.abc import Callable, Sequence
from functools import lru_cache

from zktui.clients.zookeeper.protocol.batching import ErrorCode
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
_MULTI_HEADER = struct.Struct("!iBi")
_STAT = struct.Struct("!qqqqiiiqiiq")
_OP_CREATE = 1
_OP_DELETE = 2
_OP_GET_DATA = 4
_OP_SET_DATA = 5
_OP_GET_ACL = 6
_OP_SET_ACL = 7
_OP_GET_CHILDREN = 8
_OP_CHECK = 13
_OP_CREATE2 = 15
_OP_CREATE_CONTAINER = 19
_OP_CREATE_TTL = 21
_OP_ERROR = -1
_MULTI_END = _MULTI_HEADER.pack(-1, 1, -1)
_ROLLBACK_CODES = (0, -2)
"""The codes of valid operations that were not applied because another operation failed."""


def encode_string(value: str) -> bytes:
    raw = value.encode("utf-8", "surrogatepass")
    return _INT.pack(len(raw)) + raw


def _encode_buffer(value: bytes | None) -> bytes:
    return _INT.pack(-1) if value is None else _INT.pack(len(value)) + value


def _encode_acl(entries: Sequence[AclEntry]) -> bytes:
    parts = [_INT.pack(len(entries))]
    for entry in entries:
        parts += (_INT.pack(entry.perms), encode_string(entry.scheme), encode_string(entry.id))
    return b"".join(parts)


def _read_string(raw: bytes, offset: int) -> tuple[str, int]:
    start = offset + 4
    end = start + max(0, _INT.unpack_from(raw, offset)[0])
    return raw[start:end].decode("utf-8", "surrogatepass"), end


def _read_names(raw: bytes, offset: int) -> tuple[list[str], int]:
    (count,) = _INT.unpack_from(raw, offset)
    offset += 4
    names: list[str] = []
    unpack_length = _INT.unpack_from
    append = names.append
    for _ in range(count):
        start = offset + 4
        offset = start + unpack_length(raw, offset)[0]
        append(raw[start:offset].decode("utf-8", "surrogatepass"))
    return names, offset


def _read_value(raw: bytes, offset: int) -> tuple[ZnodeValue, int]:
    (length,) = _INT.unpack_from(raw, offset)
    offset += 4
    data = None
    if length >= 0:
        data = raw[offset : offset + length]
        offset += length
    stat = make_tuple(Stat, _STAT.unpack_from(raw, offset))
    return make_tuple(ZnodeValue, (data, stat)), offset + _STAT.size


class _PathRequest:
    _flags = b"\0"
    """What follows the path. For most reads, that is a boolean which asks for no watch."""

    def __init__(self, path: str) -> None:
        self._path = path

    def serialize(self) -> bytes:
        return encode_string(self._path) + self._flags


class GetDataRequest(_PathRequest):
    type = _OP_GET_DATA

    @staticmethod
    def deserialize(raw: bytes, offset: int) -> ZnodeValue:
        return _read_value(raw, offset)[0]


class ExistsRequest(_PathRequest):
    """A request for a znode's stat without its data."""

    type = 3

    @staticmethod
    def deserialize(raw: bytes, offset: int) -> Stat:
        return make_tuple(Stat, _STAT.unpack_from(raw, offset))


class GetChildrenRequest(_PathRequest):
    type = _OP_GET_CHILDREN

    @staticmethod
    def deserialize(raw: bytes, offset: int) -> list[str]:
        return _read_names(raw, offset)[0]


class GetAclRequest(_PathRequest):
    type = _OP_GET_ACL
    _flags = b""

    @staticmethod
    def deserialize(raw: bytes, offset: int) -> ZnodeAcl:
        acl = _parse_acl(raw[offset : -_STAT.size])
        stat = make_tuple(Stat, _STAT.unpack_from(raw, -_STAT.size))
        return make_tuple(ZnodeAcl, (acl, stat))


@lru_cache(1024)
def _parse_acl(raw: bytes) -> tuple[AclEntry, ...]:
    """Parse an ACL. The result is cached, because most znodes have the same ACL as the previous one."""
    (count,) = _INT.unpack_from(raw)
    offset = 4
    entries: list[AclEntry] = []
    for _ in range(count):
        (perms,) = _INT.unpack_from(raw, offset)
        scheme, offset = _read_string(raw, offset + 4)
        name, offset = _read_string(raw, offset)
        entries.append(AclEntry(perms, scheme, name))
    return tuple(entries)


class SetAclRequest:
    type = _OP_SET_ACL

    def __init__(self, path: str, acl: Sequence[AclEntry], version: int) -> None:
        self._parts = encode_string(path), _encode_acl(acl), _INT.pack(version)

    def serialize(self) -> bytes:
        return b"".join(self._parts)

    @staticmethod
    def deserialize(raw: bytes, offset: int) -> Stat:
        return Stat(*_STAT.unpack_from(raw, offset))


class AddWatchRequest(_PathRequest):
    """A request for a persistent, recursive watch."""

    type = 106
    _flags = _INT.pack(1)

    @staticmethod
    def deserialize(_raw: bytes, _offset: int) -> bool:
        return True


class WhoAmIRequest:
    """A request for the identities as which the session is authenticated (ZooKeeper 3.7 and later)."""

    type = 107

    def serialize(self) -> bytes:
        return b""

    @staticmethod
    def deserialize(raw: bytes, offset: int) -> list[tuple[str, str]]:
        (count,) = _INT.unpack_from(raw, offset)
        offset += 4
        identities: list[tuple[str, str]] = []
        for _ in range(count):
            scheme, offset = _read_string(raw, offset)
            name, offset = _read_string(raw, offset)
            identities.append((scheme, name))
        return identities


class SaslRequest:
    """One step of a SASL exchange."""

    type = 102

    def __init__(self, token: bytes) -> None:
        self._token = token

    def serialize(self) -> bytes:
        return _encode_buffer(self._token)

    @staticmethod
    def deserialize(raw: bytes, offset: int) -> bytes:
        (length,) = _INT.unpack_from(raw, offset)
        return raw[offset + 4 : offset + 4 + max(0, length)]


class MultiReadRequest:
    """A request for the data of some znodes, then the children of others (multiRead, ZooKeeper 3.6 and later)."""

    type = 22

    def __init__(self, data_paths: Sequence[str], children_paths: Sequence[str]) -> None:
        self._data_paths = data_paths
        self._children_paths = children_paths

    def serialize(self) -> bytes:
        parts: list[bytes] = []
        for opcode, paths in ((_OP_GET_DATA, self._data_paths), (_OP_GET_CHILDREN, self._children_paths)):
            header = _MULTI_HEADER.pack(opcode, 0, -1)
            for path in paths:
                parts += (header, encode_string(path), b"\0")
        parts.append(_MULTI_END)
        return b"".join(parts)

    @staticmethod
    def deserialize(raw: bytes, offset: int) -> list[ZnodeValue | list[str] | ErrorCode]:
        results: list[ZnodeValue | list[str] | ErrorCode] = []
        unpack_header = _MULTI_HEADER.unpack_from
        header_size = _MULTI_HEADER.size
        while True:
            opcode, done, _ = unpack_header(raw, offset)
            offset += header_size
            if done:
                return results
            if opcode == _OP_GET_DATA:
                result, offset = _read_value(raw, offset)
            elif opcode == _OP_GET_CHILDREN:
                result, offset = _read_names(raw, offset)
            else:
                result = ErrorCode(_INT.unpack_from(raw, offset)[0])
                offset += 4
            results.append(result)


class SingleChangeRequest:
    """A create or setData outside a transaction, whose framing would leave no room for the largest values."""

    def __init__(self, change: CreateOp | SetDataOp, path: str, *, legacy: bool = False) -> None:
        self.type, self._body = _encode_change(change, path, legacy)

    def serialize(self) -> bytes:
        return self._body

    def deserialize(self, raw: bytes, offset: int) -> tuple[str, Stat | None]:
        path = ""
        if self.type != _OP_SET_DATA:
            path, offset = _read_string(raw, offset)
        if len(raw) - offset < _STAT.size:
            return path, None
        return path, Stat(*_STAT.unpack_from(raw, offset))


class TransactionRequest:
    """An atomic transaction. `legacy` uses the create of ZooKeeper 3.4, which returns no stat."""

    type = 14

    def __init__(self, changes: Sequence[ZnodeOp], get_path: Callable[[ZnodeOp], str], *, legacy: bool = False) -> None:
        parts: list[bytes] = []
        for change in changes:
            opcode, body = _encode_change(change, get_path(change), legacy)
            parts += (_MULTI_HEADER.pack(opcode, 0, -1), body)
        parts.append(_MULTI_END)
        self._body = b"".join(parts)

    def serialize(self) -> bytes:
        return self._body

    @staticmethod
    def deserialize(raw: bytes, offset: int) -> list[tuple[str, Stat | None] | ErrorCode]:
        results: list[tuple[str, Stat | None] | ErrorCode] = []
        while True:
            opcode, done, _ = _MULTI_HEADER.unpack_from(raw, offset)
            offset += _MULTI_HEADER.size
            if done:
                return results
            if opcode == _OP_ERROR:
                results.append(ErrorCode(_INT.unpack_from(raw, offset)[0]))
                offset += 4
                continue

            path = ""
            stat = None
            if opcode in (_OP_CREATE, _OP_CREATE2, _OP_CREATE_CONTAINER, _OP_CREATE_TTL):
                path, offset = _read_string(raw, offset)
            if opcode in (_OP_SET_DATA, _OP_CREATE2, _OP_CREATE_CONTAINER, _OP_CREATE_TTL):
                stat = Stat(*_STAT.unpack_from(raw, offset))
                offset += _STAT.size
            results.append((path, stat))


def find_failed_op(results: Sequence[object]) -> tuple[int, int] | None:
    """Return the index and error code of the operation that aborted a transaction, or None if it was committed."""
    failures = [(index, int(result)) for index, result in enumerate(results) if isinstance(result, ErrorCode)]
    for index, code in failures:
        if code not in _ROLLBACK_CODES:
            return index, code
    return failures[0] if failures else None


def _encode_change(change: ZnodeOp, path: str, legacy: bool) -> tuple[int, bytes]:
    if isinstance(change, CreateOp):
        body = encode_string(path) + _encode_buffer(change.data) + _encode_acl(change.acl) + _INT.pack(change.mode)
        if change.mode.has_ttl:
            return _OP_CREATE_TTL, body + _LONG.pack(change.ttl)
        if change.mode is CreateMode.CONTAINER:
            return _OP_CREATE_CONTAINER, body
        return (_OP_CREATE if legacy else _OP_CREATE2), body
    if isinstance(change, SetDataOp):
        return _OP_SET_DATA, encode_string(path) + _encode_buffer(change.data) + _INT.pack(change.version)
    opcode = _OP_DELETE if isinstance(change, DeleteOp) else _OP_CHECK
    assert isinstance(change, DeleteOp | CheckOp)
    return opcode, encode_string(path) + _INT.pack(change.version)
