"""Java serialization and protobuf, read by their shape: nothing of them is ever loaded or run."""

from __future__ import annotations

import struct
from collections.abc import Iterator

_FIELDS = 2_000
"""Fields beyond which a message is not shown as one."""
_DEEP = 12


def java_rows(data: bytes) -> list[str] | None:
    """What a Java serialization stream holds, as far as its header tells; None for anything else."""
    if not data.startswith(b"\xac\xed\x00\x05") or len(data) < 6:
        return None
    rows = ["Java serialization, version 5"]
    kind, rest = data[4:5], data[5:]
    if kind == b"t" and (text := _java_text(rest)) is not None:
        return [*rows, "a string:", *text.split("\n")]
    if kind in (b"s", b"u", b"~") and rest[:1] == b"r":
        name = _java_text(rest[1:])
        if name is not None:
            rows.append(f"{'an array' if kind == b'u' else 'an object'} of {name}")
            rows += [f"  {field}" for field in _java_fields(rest[1 + 2 + len(name.encode()) :])]
    texts = [text for text in _texts(data[5:]) if text not in rows]
    return [*rows, "", "Text in it:", *(f"  {text}" for text in texts)] if texts else rows


def _java_text(data: bytes) -> str | None:
    length = int.from_bytes(data[:2], "big")
    try:
        return data[2 : 2 + length].decode() if len(data) >= 2 + length else None
    except UnicodeDecodeError:
        return None


_JAVA = {"B": "byte", "C": "char", "D": "double", "F": "float", "I": "int", "J": "long", "S": "short", "Z": "boolean"}


def _java_fields(data: bytes) -> Iterator[str]:
    """Fields of a class: 8 bytes of serialVersionUID, flags, how many, and each with its type's letter and name."""
    count = int.from_bytes(data[9:11], "big")
    data = data[11:]
    for _ in range(min(count, 200)):
        letter, name = data[:1].decode("latin-1"), _java_text(data[1:])
        if name is None:
            return
        data = data[3 + len(name.encode()) :]
        if letter in _JAVA:
            yield f"{_JAVA[letter]} {name}"
            continue
        kind = _java_text(data[1:]) if data[:1] == b"t" else None
        data = data[3 + len(kind.encode()) :] if kind is not None else data[5:]  # else a handle of one told before
        yield f"{kind.strip('L;').replace('/', '.') if kind else 'object'} {name}"


def _texts(data: bytes) -> list[str]:
    """Runs of plain text, in their order, each once."""
    runs = "".join(chr(byte) if 0x20 <= byte < 0x7F else "\n" for byte in data[:65_536]).split("\n")
    return list(dict.fromkeys(run for run in runs if len(run) >= 4))[:200]


def protobuf_rows(data: bytes) -> list[str] | None:
    """A message as numbers and values of its fields; None for what can't be one."""
    if len(data) < 4:
        return None
    try:
        rows = list(_message(data, 0))
    except (ValueError, IndexError, struct.error):
        return None
    # Any few bytes can be a message of numbers: text in it tells that it is one.
    return rows if any('"' in row for row in rows) else None


def _message(data: bytes, depth: int) -> Iterator[str]:
    at, fields, indent = 0, 0, "  " * depth
    while at < len(data):
        tag, at = _varint(data, at)
        number, wire = tag >> 3, tag & 7
        fields += 1
        if not 0 < number < 20_000 or fields > _FIELDS:
            raise ValueError(number)
        if wire == 0:
            value, at = _varint(data, at)
            yield f"{indent}{number}: {value}"
        elif wire in (1, 5):
            size = 8 if wire == 1 else 4
            (value,) = struct.unpack("<Q" if wire == 1 else "<I", data[at : at + size])
            at += size
            yield f"{indent}{number}: 0x{value:0{size * 2}x}"
        elif wire == 2:
            length, at = _varint(data, at)
            if at + length > len(data):
                raise ValueError(length)
            yield from _piece(number, data[at : at + length], depth)
            at += length
        else:
            raise ValueError(wire)


def _piece(number: int, data: bytes, depth: int) -> Iterator[str]:
    """A text, a message within the message, or bytes."""
    indent = "  " * depth
    try:
        text = data.decode()
    except UnicodeDecodeError:
        text = "\0"
    if all(char.isprintable() or char in "\t\r\n" for char in text):
        yield f'{indent}{number}: "{text}"'
        return
    if depth < _DEEP:
        try:
            inside = list(_message(data, depth + 1))
        except (ValueError, IndexError, struct.error):
            inside = []
        if inside:
            yield f"{indent}{number} {{"
            yield from inside
            yield f"{indent}}}"
            return
    yield f"{indent}{number}: {data.hex()}"


def _varint(data: bytes, at: int) -> tuple[int, int]:
    value = shift = 0
    while True:
        byte = data[at]
        at += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value, at
        shift += 7
        if shift > 63:
            raise ValueError(shift)
