"""Recognizes and renders a protobuf message without its schema."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

_MAX_BYTES = 2 << 20
"""Larger data is not parsed, because its fields would take too much time and memory."""
_MAX_DEPTH = 12
_MAX_FIELD_NUMBER = 19_999
_MAX_USUAL_STEP = 8
"""The largest step from one field number to the next that is common in real messages."""
_MIN_EVIDENCE = 4

_VARINT = 0
_LENGTH_DELIMITED = 2
_FIXED_SIZES = {1: 8, 5: 4}
"""The size of a value in bytes, by its wire type."""


class _Fixed(NamedTuple):
    """A value of 32 or 64 bits, which may be an integer or a float."""

    data: bytes


class _Field(NamedTuple):
    number: int
    value: int | _Fixed | str | bytes | list[_Field]


def render_protobuf(data: bytes, *, is_marked: bool = False) -> list[str] | None:
    """Return rows with the field numbers and values of a protobuf message, or None if the data is not one.

    `is_marked` says that a header has announced a message, so that it only has to parse.
    """
    if not 0 < len(data) <= _MAX_BYTES:
        return None
    try:
        fields = _parse_message(data, depth=0)
    except ValueError:
        return None
    if not is_marked and _weigh_evidence(fields) < _MIN_EVIDENCE:
        return None
    return list(_render_fields(fields, indent=""))


def _weigh_evidence(fields: Sequence[_Field]) -> int:
    """Score what random bytes lack, although they often parse: text, nesting, and numbers that count up from 1."""
    evidence = 0
    previous = 0
    for number, value in fields:
        step = number - previous
        previous = number
        if step in (0, 1):
            evidence += 2
        elif 0 < step <= _MAX_USUAL_STEP:
            evidence += 1
        else:
            evidence -= 1

        if isinstance(value, str):
            evidence += len(value)
        elif isinstance(value, list):
            evidence += 1 + _weigh_evidence(value)
        elif isinstance(value, bytes):
            evidence -= 1
    return evidence


def _render_fields(fields: Sequence[_Field], indent: str) -> Iterator[str]:
    for number, value in fields:
        match value:
            case list():
                yield f"{indent}{number} {{"
                yield from _render_fields(value, indent + "  ")
                yield f"{indent}}}"
            case str():
                yield f'{indent}{number}: "{value}"'
            case bytes():
                yield f"{indent}{number}: {value.hex()}"
            case _Fixed(little_endian):
                yield f"{indent}{number}: 0x{little_endian[::-1].hex()}"
            case int():
                yield f"{indent}{number}: {value}"


def _parse_message(data: bytes, depth: int) -> list[_Field]:
    """Raises ValueError unless all of the data is a message."""
    fields: list[_Field] = []
    offset = 0
    while offset < len(data):
        tag, offset = _read_varint(data, offset)
        number, wire_type = divmod(tag, 8)
        if not 0 < number <= _MAX_FIELD_NUMBER:
            raise ValueError(number)

        if wire_type == _VARINT:
            value, offset = _read_varint(data, offset)
        elif wire_type in _FIXED_SIZES:
            content, offset = _read_bytes(data, offset, _FIXED_SIZES[wire_type])
            value = _Fixed(content)
        elif wire_type == _LENGTH_DELIMITED:
            length, offset = _read_varint(data, offset)
            content, offset = _read_bytes(data, offset, length)
            value = _parse_content(content, depth)
        else:
            raise ValueError(wire_type)
        fields.append(_Field(number, value))
    return fields


def _parse_content(data: bytes, depth: int) -> str | list[_Field] | bytes:
    """Interpret a length-delimited field as text, or else as a nested message, or else leave it as it is."""
    with suppress(UnicodeDecodeError):
        text = data.decode()
        if all(char.isprintable() or char in "\t\r\n" for char in text):
            return text
    if depth < _MAX_DEPTH:
        with suppress(ValueError):
            return _parse_message(data, depth + 1)
    return data


def _read_bytes(data: bytes, offset: int, length: int) -> tuple[bytes, int]:
    end = offset + length
    if not offset <= end <= len(data):
        raise ValueError(length)
    return data[offset:end], end


def _read_varint(data: bytes, offset: int) -> tuple[int, int]:
    """Return an int64, and the offset after it."""
    value = 0
    for index, byte in enumerate(data[offset : offset + 10]):
        value |= (byte & 0x7F) << (7 * index)
        if byte < 0x80 and value < 2**64:
            signed = value if value < 2**63 else value - 2**64
            return signed, offset + index + 1
    raise ValueError(offset)
