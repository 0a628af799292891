"""Detects the encoding layers and the format of a value from its content alone, such as `base64 › gzip › json`."""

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

from zktui.znodes.formats.binary import render_java, render_protobuf

MAX_DECOMPRESSED_BYTES = 16 << 20
"""The limit on one layer's decompressed size. A small value can expand to gigabytes of zeros."""
MAX_LAYERS = 6
_CONTROL_BYTES = bytes(range(9)) + bytes(range(14, 32)) + b"\x7f"
_BASE64_PATTERN = re.compile(rb"[A-Za-z0-9+/\r\n]{16,}+={0,2}\s*|[A-Za-z0-9_\-\r\n]{16,}+={0,2}\s*")
"""The repeats are possessive because a line break also matches the trailing whitespace, which would be quadratic."""
_MAGIC_PREFIXES = (
    (b"\x28\xb5\x2f\xfd", "zstd, not decompressed"),
    (b"\x04\x22\x4d\x18", "lz4, not decompressed"),
    (b"\xff\x06\x00\x00sNaPpY", "snappy, not decompressed"),
    (b"PK\x03\x04", "zip"),
    (b"Obj\x01", "avro"),
)
"""Formats that are recognized by their magic bytes, but shown undecoded."""


class DecodedValue(Struct, frozen=True):
    """A value with its encoding layers removed."""

    layers: tuple[str, ...]
    """The layer names, outermost first. The format of the content comes last."""
    data: bytes
    text: str | None
    """The text as it was written, or None if the content is not text."""
    rows: tuple[str, ...] = ()
    """The rendering of binary content in a recognized format."""
    truncated: bool = False
    """Whether a layer exceeded `MAX_DECOMPRESSED_BYTES`."""

    @property
    def format_name(self) -> str:
        return self.layers[-1] if self.layers else ""


def decode_value(data: bytes) -> DecodedValue:
    """Remove every recognized layer, and identify the content."""
    layers: list[str] = []
    truncated = False
    while len(layers) < MAX_LAYERS:
        layer = _unwrap_layer(data)
        if layer is None:
            break
        name, data, layer_truncated = layer
        layers.append(name)
        truncated |= layer_truncated
    encoding, text = decode_text(data)
    if text is not None:
        text_format = detect_text_format(text)
        return DecodedValue((*layers, *([encoding] if encoding else []), text_format), data, text, truncated=truncated)
    if (java_rows := render_java(data)) is not None:
        return DecodedValue((*layers, "java"), data, None, tuple(java_rows), truncated)
    name = next((name for magic, name in _MAGIC_PREFIXES if data.startswith(magic)), "")
    if not name:
        prefix, message = _strip_pbuf_header(data)
        if (protobuf_rows := render_protobuf(message)) is not None:
            return DecodedValue((*layers, f"{prefix}protobuf"), data, None, tuple(protobuf_rows), truncated)
    return DecodedValue((*layers, *([name] if name else [])), data, None, truncated=truncated)


def decode_text(data: bytes) -> tuple[str, str | None]:
    """Return the encoding's name and the text. The name is "" for plain UTF-8, and the text is None for binary data."""
    for magic, codec, name in ((b"\xef\xbb\xbf", "utf-8-sig", "utf-8 with BOM"), *_UTF16_BOMS):
        if data.startswith(magic):
            try:
                return name, data.decode(codec)
            except UnicodeDecodeError:
                return "", None
    if len(data.translate(None, _CONTROL_BYTES)) != len(data):
        return _decode_utf16_without_bom(data)
    try:
        return "", data.decode()
    except UnicodeDecodeError:
        pass
    non_ascii = sum(byte >= 0x80 for byte in data)
    if non_ascii * 4 <= len(data) and not re.search(rb"[\x80-\x9f]", data):
        return "latin-1", data.decode("latin-1")
    return "", None


_UTF16_BOMS = ((b"\xff\xfe", "utf-16", "utf-16"), (b"\xfe\xff", "utf-16", "utf-16"))


def _decode_utf16_without_bom(data: bytes) -> tuple[str, str | None]:
    """Decode UTF-16 that has no BOM. It is recognized because every other byte of ASCII text is zero."""
    if len(data) >= 4 and len(data) % 2 == 0:
        for codec, zeros, others in (("utf-16-le", data[1::2], data[::2]), ("utf-16-be", data[::2], data[1::2])):
            if zeros.count(0) * 10 >= len(zeros) * 9 and not others.translate(None, bytes(range(32, 127)) + b"\t\r\n"):
                return codec, data.decode(codec, "replace")
    return "", None


# Layers


def _unwrap_layer(data: bytes) -> tuple[str, bytes, bool] | None:
    """Return the outermost layer's name, its content and whether that was truncated, or None if there is no layer."""
    for name, matches, decompress in _COMPRESSION_FORMATS:
        if matches(data):
            try:
                content, truncated = decompress(data)
            except (zlib.error, OSError, EOFError, ValueError, lzma.LZMAError):
                continue
            if content or not truncated:
                return name, content, truncated
    content = _decode_base64(data)
    return ("base64", content, False) if content is not None else None


def _decode_base64(data: bytes) -> bytes | None:
    """Decode base64 only if the result is recognizable, because many ordinary words are valid base64 too."""
    if len(data) < 16 or _BASE64_PATTERN.fullmatch(data) is None:
        return None
    normalized = b"".join(data.split()).translate(bytes.maketrans(b"-_", b"+/"))
    try:
        content = base64.b64decode(normalized + b"=" * (-len(normalized) % 4), validate=True)
    except (binascii.Error, ValueError):
        return None
    recognized = any(matches(content) for _, matches, _ in _COMPRESSION_FORMATS) or render_java(content) is not None
    decoded = None if recognized else decode_text(content)
    # Accept only plain UTF-8. Any other encoding would be a guess on top of a guess.
    return content if recognized or (decoded is not None and decoded[1] is not None and not decoded[0]) else None


def _make_inflater(wbits: int) -> Callable[[bytes], tuple[bytes, bool]]:
    def inflate(data: bytes) -> tuple[bytes, bool]:
        decompressor = zlib.decompressobj(wbits)
        content = decompressor.decompress(data, MAX_DECOMPRESSED_BYTES)
        if not decompressor.eof and not decompressor.unconsumed_tail:
            raise EOFError
        return content, bool(decompressor.unconsumed_tail)

    return inflate


def _decompress_bz2(data: bytes) -> tuple[bytes, bool]:
    decompressor = bz2.BZ2Decompressor()
    content = decompressor.decompress(data, MAX_DECOMPRESSED_BYTES)
    return content, not decompressor.eof


def _decompress_xz(data: bytes) -> tuple[bytes, bool]:
    decompressor = lzma.LZMADecompressor(memlimit=256 << 20)
    content = decompressor.decompress(data, MAX_DECOMPRESSED_BYTES)
    return content, not decompressor.eof


_COMPRESSION_FORMATS: tuple[tuple[str, Callable[[bytes], bool], Callable[[bytes], tuple[bytes, bool]]], ...] = (
    ("gzip", lambda data: data.startswith(b"\x1f\x8b\x08"), _make_inflater(31)),
    # A zlib stream starts with 0x78, and its first two bytes form a multiple of 31.
    ("zlib", lambda data: data[:1] == b"\x78" and int.from_bytes(data[:2], "big") % 31 == 0, _make_inflater(15)),
    ("bzip2", lambda data: data.startswith(b"BZh"), _decompress_bz2),
    ("xz", lambda data: data.startswith(b"\xfd7zXZ\x00"), _decompress_xz),
)


def _strip_pbuf_header(data: bytes) -> tuple[str, bytes]:
    """Return a label prefix and the message after any `PBUF` marker.

    HBase writes 0xFF, a length and the writer's ID before that marker.
    """
    start = data.find(b"PBUF", 0, 512)
    if data[:1] == b"\xff" and start == 5 + int.from_bytes(data[1:5], "big"):
        return "HBase ", data[start + 4 :]
    return ("", data[4:]) if data.startswith(b"PBUF") else ("", data)


# Text formats

_XML_PATTERN = re.compile(r"\s*(<\?xml\b|<!--|<([A-Za-z_][\w.:-]*)(\s[^<>]*)?>)")
_YAML_LINE_PATTERN = re.compile(r"""\s*+(#.*|---.*|\.\.\.|- .*|-|([\w."'/ -]+|(?<= )):(\s.*)?|\|?>?)?""")
"""The indentation is possessive because a key may hold blanks too. The lookbehind accepts a key that is all blanks."""
_PROPERTY_LINE_PATTERN = re.compile(r"\s*([#!].*|[\w.\-/\[\]]+\s*[=:].*)?")


def detect_text_format(text: str) -> str:
    """Return "json", "xml", "yaml", "properties" or "text"."""
    start = text.lstrip()[:1]
    if start in ("{", "[") and start:
        try:
            json.loads(text)
        except (ValueError, RecursionError):
            return "text"
        return "json"
    if _XML_PATTERN.match(text) and text.rstrip().endswith(">"):
        return "xml"
    lines = text.split("\n", 200)[:200]
    nonblank = [line.rstrip("\r") for line in lines if line.strip()]
    if sum("=" in line for line in nonblank) and all(_PROPERTY_LINE_PATTERN.fullmatch(line) for line in nonblank):
        return "properties"
    key_count = sum(bool(re.match(r"\s*(- )?[\w.\"'/-]+:(\s|$)", line)) for line in nonblank)
    if (
        key_count
        and (key_count > 1 or nonblank[0].startswith("---"))
        and all(_is_indented(line) or _YAML_LINE_PATTERN.fullmatch(line) for line in nonblank)
    ):
        return "yaml"
    return "text"


def _is_indented(line: str) -> bool:
    """Return whether the line is indented, in which case it may continue a YAML scalar and contain anything."""
    return line.startswith(("  ", "\t"))
