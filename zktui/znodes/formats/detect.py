"""Detects the encoding layers and the format of a value from its content alone, such as `base64 › gzip › json`."""

import base64
import binascii
import bz2
import codecs
import json
import lzma
import re
import zlib
from collections.abc import Callable
from compression import zstd
from typing import Protocol

from msgspec import Struct

from zktui.util.structs import replace
from zktui.znodes.formats.java import render_java
from zktui.znodes.formats.protobuf import render_protobuf

MAX_DECOMPRESSED_BYTES = 16 << 20
"""The limit on one layer's decompressed size. A small value can expand to gigabytes of zeros."""
MAX_LAYERS = 6
MAX_STREAMS = 100
"""The limit on the concatenated streams of one layer. Each one copies the rest of the value."""
GZIP_WBITS = 16 + zlib.MAX_WBITS
_CONTROL_BYTES = bytes(range(9)) + bytes(range(14, 32)) + b"\x7f"
_BASE64_PATTERN = re.compile(rb"[A-Za-z0-9+/\r\n]{16,}+={0,2}\s*|[A-Za-z0-9_\-\r\n]{16,}+={0,2}\s*")
"""The repeats are possessive because a line break also matches the trailing whitespace, which would be quadratic."""
_MAGIC_PREFIXES = (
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
    """Whether a layer exceeded `MAX_DECOMPRESSED_BYTES` or `MAX_STREAMS`."""

    @property
    def format_name(self) -> str:
        return self.layers[-1] if self.layers else ""

    @property
    def label(self) -> str:
        return " › ".join(self.layers)

    @property
    def readable_text(self) -> str | None:
        """The text, or the rendering of binary content, or None if there is neither."""
        return "\n".join(self.rows) if self.rows else self.text


def is_plain_text(data: bytes) -> bool:
    """Return True if the value is UTF-8 text in which there is certainly nothing to decode. This is fast."""
    looks_like_json_or_xml = data[:1] in b"{[<"
    if looks_like_json_or_xml and data.isascii() and 0 not in data:
        return True
    encoding, text = decode_text(data)
    return text is not None and not encoding and _BASE64_PATTERN.fullmatch(data) is None


def decode_value(data: bytes) -> DecodedValue:
    """Remove every recognized layer, and identify the content."""
    decoded = decode_layers(data)
    if decoded.text is None:
        return decoded
    return replace(decoded, layers=(*decoded.layers, detect_text_format(decoded.text)))


def decode_layers(data: bytes) -> DecodedValue:
    """Do what `decode_value` does, but spare the time to find out the format of a text."""
    layers: list[str] = []
    truncated = False
    while len(layers) < MAX_LAYERS:
        layer = _unwrap_layer(data)
        if layer is None:
            break
        data = layer.content
        layers.append(layer.name)
        truncated |= layer.truncated
    if truncated:
        data = _drop_partial_character(data)

    rows: list[str] = []
    name, text = decode_text(data)
    if text is None:
        name, rows = _decode_binary(data)
    if name:
        layers.append(name)
    return DecodedValue(tuple(layers), data, text, rows=tuple(rows), truncated=truncated)


def _drop_partial_character(data: bytes) -> bytes:
    try:
        return codecs.getincrementaldecoder("utf-8")().decode(data).encode()
    except UnicodeDecodeError:
        return data


def _decode_binary(data: bytes) -> tuple[str, list[str]]:
    """Return the name of the format and its rendering, as far as they are known."""
    if rows := render_java(data):
        return "java", rows
    for magic, name in _MAGIC_PREFIXES:
        if data.startswith(magic):
            return name, []
    prefix, message = _strip_pbuf_header(data)
    if rows := render_protobuf(message, is_marked=len(message) < len(data)):
        return f"{prefix}protobuf", rows
    return "", []


def decode_text(data: bytes) -> tuple[str, str | None]:
    """Return the encoding's name and the text. The name is "" for plain UTF-8, and the text is None for binary data."""
    for magic, codec, name in _BYTE_ORDER_MARKS:
        if data.startswith(magic):
            try:
                return name, data.decode(codec)
            except UnicodeDecodeError:
                return "", None

    has_control_bytes = len(data.translate(None, _CONTROL_BYTES)) != len(data)
    if has_control_bytes:
        return _decode_utf16_without_bom(data)
    try:
        return "", data.decode()
    except UnicodeDecodeError:
        pass

    non_ascii = len(data) - len(data.decode("ascii", "ignore"))
    is_mostly_ascii = non_ascii * 4 <= len(data)
    if is_mostly_ascii and not re.search(rb"[\x80-\x9f]", data):
        return "latin-1", data.decode("latin-1")
    return "", None


_BYTE_ORDER_MARKS = (
    (b"\xef\xbb\xbf", "utf-8-sig", "utf-8 with BOM"),
    (b"\xff\xfe", "utf-16", "utf-16"),
    (b"\xfe\xff", "utf-16", "utf-16"),
)
"""Each mark with its codec and the name that is shown."""
_ASCII_TEXT_BYTES = bytes(range(32, 127)) + b"\t\r\n"


def _decode_utf16_without_bom(data: bytes) -> tuple[str, str | None]:
    """Decode UTF-16 that has no BOM. It is recognized because every other byte of ASCII text is zero."""
    if len(data) < 4 or len(data) % 2:
        return "", None

    even = data[::2]
    odd = data[1::2]
    for codec, high_bytes, low_bytes in (("utf-16-le", odd, even), ("utf-16-be", even, odd)):
        is_mostly_zero = high_bytes.count(0) * 10 >= len(high_bytes) * 9
        if is_mostly_zero and not low_bytes.translate(None, _ASCII_TEXT_BYTES):
            return codec, data.decode(codec, "replace")
    return "", None


# Layers


class _Layer(Struct, frozen=True):
    name: str
    content: bytes
    truncated: bool = False


def _unwrap_layer(data: bytes) -> _Layer | None:
    """Return the outermost layer, or None if there is none."""
    for name, matches, create_decompressor in _COMPRESSION_FORMATS:
        if matches(data) and (layer := _decompress(data, name, matches, create_decompressor)):
            return layer

    content = _decode_base64(data)
    return _Layer("base64", content) if content is not None else None


def _decompress(
    data: bytes, name: str, matches: Callable[[bytes], bool], create_decompressor: Callable[[], _Decompressor]
) -> _Layer | None:
    """Join the content of consecutive streams, or return None if one is damaged. Other trailing bytes are dropped."""
    content = bytearray()
    for _ in range(MAX_STREAMS):
        decompressor = create_decompressor()
        try:
            content += decompressor.decompress(data, MAX_DECOMPRESSED_BYTES + 1 - len(content))
        except zlib.error, OSError, EOFError, ValueError, lzma.LZMAError, zstd.ZstdError:
            return None
        if len(content) > MAX_DECOMPRESSED_BYTES:
            break
        if not decompressor.eof:
            return None
        data = decompressor.unused_data
        if not matches(data):
            return _Layer(name, content.take_bytes())
    return _Layer(name, content.take_bytes(min(len(content), MAX_DECOMPRESSED_BYTES)), truncated=True)


def _decode_base64(data: bytes) -> bytes | None:
    """Decode base64 only if the result is recognizable, because many ordinary words are valid base64 too."""
    if len(data) < 16 or _BASE64_PATTERN.fullmatch(data) is None:
        return None
    normalized = b"".join(data.split()).translate(bytes.maketrans(b"-_", b"+/"))
    try:
        content = base64.b64decode(normalized + b"=" * (-len(normalized) % 4), validate=True)
    except binascii.Error, ValueError:
        return None

    is_compressed = any(matches(content) for _, matches, _ in _COMPRESSION_FORMATS)
    if is_compressed or render_java(content) is not None:
        return content
    # Accept only plain UTF-8. Any other encoding would be a guess on top of a guess.
    encoding, text = decode_text(content)
    return content if text is not None and not encoding else None


class _Decompressor(Protocol):
    @property
    def eof(self) -> bool: ...

    @property
    def unused_data(self) -> bytes: ...

    def decompress(self, data: bytes, max_length: int, /) -> bytes: ...


def is_gzip(data: bytes) -> bool:
    return data.startswith(b"\x1f\x8b\x08")


def is_zlib(data: bytes) -> bool:
    """A zlib stream starts with 0x78, and its first two bytes form a multiple of 31."""
    return data[:1] == b"\x78" and int.from_bytes(data[:2], "big") % 31 == 0


def is_zstd(data: bytes) -> bool:
    return data.startswith(b"\x28\xb5\x2f\xfd")


_COMPRESSION_FORMATS: tuple[tuple[str, Callable[[bytes], bool], Callable[[], _Decompressor]], ...] = (
    ("gzip", is_gzip, lambda: zlib.decompressobj(GZIP_WBITS)),
    ("zlib", is_zlib, zlib.decompressobj),
    ("bzip2", lambda data: data.startswith(b"BZh"), bz2.BZ2Decompressor),
    ("xz", lambda data: data.startswith(b"\xfd7zXZ\x00"), lambda: lzma.LZMADecompressor(memlimit=256 << 20)),
    ("zstd", is_zstd, zstd.ZstdDecompressor),  # libzstd refuses a window of more than 128 MiB
)


def _strip_pbuf_header(data: bytes) -> tuple[str, bytes]:
    """Return a label prefix and the message after any `PBUF` marker.

    HBase writes 0xFF, a length and the writer's ID before that marker.
    """
    start = data.find(b"PBUF", 0, 512)
    if data[:1] == b"\xff" and start == 5 + int.from_bytes(data[1:5], "big"):
        return "HBase ", data[start + 4 :]
    return "", data.removeprefix(b"PBUF")


# Text formats

_XML_PATTERN = re.compile(r"\s*(<\?xml\b|<!--|<([A-Za-z_][\w.:-]*)(\s[^<>]*)?>)")
_YAML_LINE_PATTERN = re.compile(r"""\s*+(#.*|---.*|\.\.\.|- .*|-|([\w."'/ -]+|(?<= )):(\s.*)?|\|?>?)?""")
"""The indentation is possessive because a key may hold blanks too. The lookbehind accepts a key that is all blanks."""
_PROPERTY_LINE_PATTERN = re.compile(r"\s*([#!].*|[\w.\-/\[\]]+\s*[=:].*)?")


def detect_text_format(text: str) -> str:
    """Return "json", "xml", "yaml", "properties" or "text"."""
    if text.lstrip().startswith(("{", "[")):
        try:
            json.loads(text, parse_int=str)
        except ValueError, RecursionError:
            return "text"
        return "json"
    if _XML_PATTERN.match(text) and text.rstrip().endswith(">"):
        return "xml"

    lines = text.split("\n", 200)[:200]
    nonblank = [line.rstrip("\r") for line in lines if line.strip()]
    if _is_properties(nonblank):
        return "properties"
    return "yaml" if _is_yaml(nonblank) else "text"


def _is_properties(lines: list[str]) -> bool:
    return any("=" in line for line in lines) and all(_PROPERTY_LINE_PATTERN.fullmatch(line) for line in lines)


def _is_yaml(lines: list[str]) -> bool:
    key_count = sum(bool(re.match(r"\s*(- )?[\w.\"'/-]+:(\s|$)", line)) for line in lines)
    has_structure = key_count > 1 or (key_count == 1 and lines[0].startswith("---"))
    return has_structure and all(_is_indented(line) or _YAML_LINE_PATTERN.fullmatch(line) for line in lines)


def _is_indented(line: str) -> bool:
    """Return whether the line is indented, in which case it may continue a YAML scalar and contain anything."""
    return line.startswith(("  ", "\t"))
