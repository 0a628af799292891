"""What a value is wrapped in, and what it turns out to be: `base64 › gzip › json`. Known by its shape alone."""

from __future__ import annotations

import base64
import binascii
import bz2
import json
import lzma
import re
import zlib
from collections.abc import Callable

from msgspec import Struct

from zktui.znodes.formats.binary import java_rows, protobuf_rows

MOST = 16 << 20
"""Bytes to which a layer is unpacked: a small value can hold gigabytes of zeros."""
DEEPEST = 6
"""Layers taken off."""
_CONTROLS = bytes(range(9)) + bytes(range(14, 32)) + b"\x7f"
_BASE64 = re.compile(rb"[A-Za-z0-9+/\r\n]{16,}+={0,2}\s*|[A-Za-z0-9_\-\r\n]{16,}+={0,2}\s*")
"""The repeats are possessive because a line break also matches the trailing whitespace, which would be quadratic."""
_MARKS = (
    (b"\x28\xb5\x2f\xfd", "zstd, not unpacked"),
    (b"\x04\x22\x4d\x18", "lz4, not unpacked"),
    (b"\xff\x06\x00\x00sNaPpY", "snappy, not unpacked"),
    (b"PK\x03\x04", "zip"),
    (b"Obj\x01", "avro"),
)
"""What is named by how it begins, and shown as bytes."""


class Peeled(Struct, frozen=True):
    """A value without its layers."""

    layers: tuple[str, ...]
    """The outermost first, the kind of what is inside last."""
    data: bytes
    text: str | None
    """As it was written; None where it is no text."""
    rows: tuple[str, ...] = ()
    """What stands for it when it is no text, where its shape is known."""
    cut: bool = False
    """There was more than MOST of it."""

    @property
    def kind(self) -> str:
        return self.layers[-1] if self.layers else ""


def peel(data: bytes) -> Peeled:
    """Take off every layer that is known, and say what is inside."""
    layers: list[str] = []
    cut = False
    while len(layers) < DEEPEST:
        found = _unwrapped(data)
        if found is None:
            break
        name, data, more = found
        layers.append(name)
        cut |= more
    said, text = decoded(data)
    if text is not None:
        kind = kind_of(text)
        return Peeled((*layers, *([said] if said else []), kind), data, text, cut=cut)
    if (java := java_rows(data)) is not None:
        return Peeled((*layers, "java"), data, None, tuple(java), cut)
    name = next((name for mark, name in _MARKS if data.startswith(mark)), "")
    if not name:
        prefix, message = _hbase(data)
        if (fields := protobuf_rows(message)) is not None:
            return Peeled((*layers, f"{prefix}protobuf"), data, None, tuple(fields), cut)
    return Peeled((*layers, *([name] if name else [])), data, None, cut=cut)


def decoded(data: bytes) -> tuple[str, str | None]:
    """The encoding, where it is worth a word, and the text; None for what is no text."""
    for mark, codec, name in ((b"\xef\xbb\xbf", "utf-8-sig", "utf-8 with BOM"), *_WIDE):
        if data.startswith(mark):
            try:
                return name, data.decode(codec)
            except UnicodeDecodeError:
                return "", None
    if len(data.translate(None, _CONTROLS)) != len(data):
        return _unmarked_wide(data)
    try:
        return "", data.decode()
    except UnicodeDecodeError:
        pass
    foreign = sum(byte >= 0x80 for byte in data)
    if foreign * 4 <= len(data) and not re.search(rb"[\x80-\x9f]", data):
        return "latin-1", data.decode("latin-1")
    return "", None


_WIDE = ((b"\xff\xfe", "utf-16", "utf-16"), (b"\xfe\xff", "utf-16", "utf-16"))


def _unmarked_wide(data: bytes) -> tuple[str, str | None]:
    """UTF-16 without a mark shows by its zeros: every other byte of plain text is one."""
    if len(data) >= 4 and len(data) % 2 == 0:
        for codec, zeros, others in (("utf-16-le", data[1::2], data[::2]), ("utf-16-be", data[::2], data[1::2])):
            if zeros.count(0) * 10 >= len(zeros) * 9 and not others.translate(None, bytes(range(32, 127)) + b"\t\r\n"):
                return codec, data.decode(codec, "replace")
    return "", None


# -- layers


def _unwrapped(data: bytes) -> tuple[str, bytes, bool] | None:
    """The outermost layer's name, what is in it, and whether there is more than MOST of that."""
    for name, begins, unpacker in _PACKED:
        if begins(data):
            try:
                inside, more = unpacker(data)
            except (zlib.error, OSError, EOFError, ValueError, lzma.LZMAError):
                continue
            if inside or not more:
                return name, inside, more
    inside = _from_base64(data)
    return ("base64", inside, False) if inside is not None else None


def _from_base64(data: bytes) -> bytes | None:
    """Many a word is base64 too: it is taken for that only when something known comes out."""
    if len(data) < 16 or _BASE64.fullmatch(data) is None:
        return None
    plain = b"".join(data.split()).translate(bytes.maketrans(b"-_", b"+/"))
    try:
        inside = base64.b64decode(plain + b"=" * (-len(plain) % 4), validate=True)
    except (binascii.Error, ValueError):
        return None
    known = any(begins(inside) for _, begins, _ in _PACKED) or java_rows(inside) is not None
    text = None if known else decoded(inside)
    # A text in another encoding is a guess, and a guess in a guess is none.
    return inside if known or (text is not None and text[1] is not None and not text[0]) else None


def _inflated(bits: int) -> Callable[[bytes], tuple[bytes, bool]]:
    def inflate(data: bytes) -> tuple[bytes, bool]:
        stream = zlib.decompressobj(bits)
        inside = stream.decompress(data, MOST)
        if not stream.eof and not stream.unconsumed_tail:
            raise EOFError
        return inside, bool(stream.unconsumed_tail)

    return inflate


def _unzipped2(data: bytes) -> tuple[bytes, bool]:
    stream = bz2.BZ2Decompressor()
    inside = stream.decompress(data, MOST)
    return inside, not stream.eof


def _unxzed(data: bytes) -> tuple[bytes, bool]:
    stream = lzma.LZMADecompressor(memlimit=256 << 20)
    inside = stream.decompress(data, MOST)
    return inside, not stream.eof


_PACKED: tuple[tuple[str, Callable[[bytes], bool], Callable[[bytes], tuple[bytes, bool]]], ...] = (
    ("gzip", lambda data: data.startswith(b"\x1f\x8b\x08"), _inflated(31)),
    # A zlib stream begins with 0x78 and a byte that makes both together a multiple of 31.
    ("zlib", lambda data: data[:1] == b"\x78" and int.from_bytes(data[:2], "big") % 31 == 0, _inflated(15)),
    ("bzip2", lambda data: data.startswith(b"BZh"), _unzipped2),
    ("xz", lambda data: data.startswith(b"\xfd7zXZ\x00"), _unxzed),
)


def _hbase(data: bytes) -> tuple[str, bytes]:
    """HBase puts 0xFF, a length and who wrote it before `PBUF` and its message."""
    start = data.find(b"PBUF", 0, 512)
    if data[:1] == b"\xff" and start == 5 + int.from_bytes(data[1:5], "big"):
        return "HBase ", data[start + 4 :]
    return ("", data[4:]) if data.startswith(b"PBUF") else ("", data)


# -- kinds of text

_XML = re.compile(r"\s*(<\?xml\b|<!--|<([A-Za-z_][\w.:-]*)(\s[^<>]*)?>)")
_YAML = re.compile(r"""\s*+(#.*|---.*|\.\.\.|- .*|-|([\w."'/ -]+|(?<= )):(\s.*)?|\|?>?)?""")
"""The indentation is possessive because a key may hold blanks too. The lookbehind accepts a key that is all blanks."""
_PROPERTY = re.compile(r"\s*([#!].*|[\w.\-/\[\]]+\s*[=:].*)?")


def kind_of(text: str) -> str:
    """json, xml, yaml, properties, or text."""
    start = text.lstrip()[:1]
    if start in ("{", "[") and start:
        try:
            json.loads(text)
        except (ValueError, RecursionError):
            return "text"
        return "json"
    if _XML.match(text) and text.rstrip().endswith(">"):
        return "xml"
    lines = text.split("\n", 200)[:200]
    told = [line.rstrip("\r") for line in lines if line.strip()]
    if sum("=" in line for line in told) and all(_PROPERTY.fullmatch(line) for line in told):
        return "properties"
    keys = sum(bool(re.match(r"\s*(- )?[\w.\"'/-]+:(\s|$)", line)) for line in told)
    if keys and (keys > 1 or told[0].startswith("---")) and all(_deep(line) or _YAML.fullmatch(line) for line in told):
        return "yaml"
    return "text"


def _deep(line: str) -> bool:
    """Indented lines may hold anything: they can go on with a text that began above."""
    return line.startswith(("  ", "\t"))
