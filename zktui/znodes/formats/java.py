"""Renders Java serialization from its structure alone. Nothing is deserialized or executed."""

from collections.abc import Iterator

# The type codes of java.io.ObjectStreamConstants.
_TC_CLASSDESC = b"r"
_TC_OBJECT = b"s"
_TC_STRING = b"t"
_TC_ARRAY = b"u"
_TC_ENUM = b"~"


def render_java(data: bytes) -> list[str] | None:
    """Return rows that describe a Java serialization stream, based on its header, or None for any other data."""
    if not data.startswith(b"\xac\xed\x00\x05") or len(data) < 6:
        return None

    rows = ["Java serialization, version 5"]
    type_code = data[4:5]
    rest = data[5:]
    if type_code == _TC_STRING and (text := _read_java_string(rest)) is not None:
        return [*rows, "a string:", *text.split("\n")]
    if type_code in (_TC_OBJECT, _TC_ARRAY, _TC_ENUM) and rest.startswith(_TC_CLASSDESC):
        name = _read_java_string(rest[1:])
        if name is not None:
            kind = "an array" if type_code == _TC_ARRAY else "an object"
            rows.append(f"{kind} of {name}")
            rows += [f"  {field}" for field in _iter_java_fields(_skip_string(rest, name))]

    texts = [text for text in _extract_strings(rest) if text not in rows]
    if texts:
        rows += ["", "Embedded strings:"]
        rows += [f"  {text}" for text in texts]
    return rows


def _skip_string(data: bytes, text: str) -> bytes:
    """Return the data after a type code, a length of two bytes and this text."""
    return data[3 + len(text.encode()) :]


def _read_java_string(data: bytes) -> str | None:
    length = int.from_bytes(data[:2], "big")
    try:
        return data[2 : 2 + length].decode() if len(data) >= 2 + length else None
    except UnicodeDecodeError:
        return None


_JAVA_PRIMITIVES = {
    "B": "byte",
    "C": "char",
    "D": "double",
    "F": "float",
    "I": "int",
    "J": "long",
    "S": "short",
    "Z": "boolean",
}


def _iter_java_fields(data: bytes) -> Iterator[str]:
    """Yield the fields of a class descriptor.

    The layout is an 8-byte serialVersionUID, the flags, the field count, and then each field's type code and name.
    """
    count = int.from_bytes(data[9:11], "big")
    data = data[11:]
    for _ in range(min(count, 200)):
        type_code = data[:1].decode("latin-1")
        name = _read_java_string(data[1:])
        if name is None:
            return
        data = _skip_string(data, name)
        if type_code in _JAVA_PRIMITIVES:
            yield f"{_JAVA_PRIMITIVES[type_code]} {name}"
            continue

        signature = _read_java_string(data[1:]) if data.startswith(_TC_STRING) else None
        data = _skip_string(data, signature) if signature is not None else data[5:]  # else a back-reference
        type_name = signature.strip("L;").replace("/", ".") if signature else "object"
        yield f"{type_name} {name}"


def _extract_strings(data: bytes) -> list[str]:
    """Return the distinct runs of printable ASCII, in order."""
    runs = "".join(chr(byte) if 0x20 <= byte < 0x7F else "\n" for byte in data[:65_536]).split("\n")
    return list(dict.fromkeys(run for run in runs if len(run) >= 4))[:200]
