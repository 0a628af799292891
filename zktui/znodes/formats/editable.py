"""Turns a value into text for an editor, and the edited text back into a value.

`decode_value` is for display, and may drop bytes. A layer is removed here only if it can be put back without loss.
"""

import zlib
from collections.abc import Callable
from compression import zstd
from functools import partial
from typing import NamedTuple

from msgspec import Struct

from zktui.util.structs import replace
from zktui.znodes.formats.detect import GZIP_WBITS, MAX_DECOMPRESSED_BYTES, is_gzip, is_zlib, is_zstd
from zktui.znodes.formats.json_layout import compact_json, indent_json

HEX_HEADER = "# Binary data, shown as hex bytes."
MAX_INDENTED_CHARS = 16_000_000
_HEX_COLUMNS = 16
_ZLIB_LEVELS = (1, 5, 6, 9)
"""A compression level for each value of the header's FLEVEL."""
_GZIP_LEVELS = {b"\x02": 9, b"\x04": 1}
"""The compression level by the header's XFL."""
_ZSTD_CHECKSUM_FLAG = 0x04


class Compression(NamedTuple):
    name: str
    compress: Callable[[bytes], bytes]


class EditableValue(Struct, frozen=True):
    """A value, its text for the editor, and how that text is stored."""

    data: bytes
    text: str
    content: bytes
    """The data without its compression."""
    compression: Compression | None = None
    is_compact_json: bool = False
    is_hex: bool = False
    is_too_large_to_expand: bool = False

    def encode(self, edited: str) -> bytes | None:
        """Return the value to write, or None for invalid hex. If the content is unchanged, this is `data`."""
        if self.is_hex:
            return _parse_hex(edited)
        if self.is_compact_json:
            edited = compact_json(edited) or edited

        content = edited.encode("utf-8", "surrogateescape")
        if content == self.content:
            return self.data
        if self.compression is None:
            return content
        return self.compression.compress(content)

    def normalize(self, edited: str) -> str:
        """Lay out the edited text like `text`, so that a diff shows no white space that `encode` drops."""
        if self.is_compact_json:
            return indent_json(edited, MAX_INDENTED_CHARS) or edited
        return edited


def open_value(
    data: bytes, can_edit: Callable[[str], bool], fits: Callable[[str], bool] = lambda _: True
) -> EditableValue:
    """Prepare a value for editing.

    `can_edit` says whether the editor preserves a text. The value is unpacked or indented only if the result `fits`.
    """
    compression, content = _decompress(data)
    try:
        text = content.decode()
    except UnicodeDecodeError:
        return open_as_hex(data)
    if not can_edit(text):
        return open_as_hex(data)
    if compression is not None and not fits(text):
        return replace(open_as_hex(data), is_too_large_to_expand=True)

    indented = indent_if_compact(text)
    if indented and not fits(indented):
        return EditableValue(data, text, content, compression=compression, is_too_large_to_expand=True)
    return EditableValue(data, indented or text, content, compression=compression, is_compact_json=bool(indented))


def open_as_hex(data: bytes) -> EditableValue:
    rows = (data[start : start + _HEX_COLUMNS].hex(" ") for start in range(0, len(data), _HEX_COLUMNS))
    return EditableValue(data, "\n".join([HEX_HEADER, *rows]), content=data, is_hex=True)


def indent_if_compact(text: str) -> str | None:
    """Return an indented JSON object or array, if compacting it again gives the same text."""
    if text.startswith(("{", "[")) and compact_json(text) == text:
        return indent_json(text, MAX_INDENTED_CHARS)
    return None


def _parse_hex(text: str) -> bytes | None:
    try:
        return bytes.fromhex(text.removeprefix(HEX_HEADER))
    except ValueError:
        return None


def _decompress(data: bytes) -> tuple[Compression | None, bytes]:
    """Unpack the data if it is exactly one complete gzip, zlib or zstd stream. Otherwise return it as it is."""
    if is_gzip(data):
        level = _GZIP_LEVELS.get(data[8:9], zlib.Z_DEFAULT_COMPRESSION)
        compression = Compression("gzip", partial(zlib.compress, level=level, wbits=GZIP_WBITS))
        decompressor = zlib.decompressobj(GZIP_WBITS)
    elif is_zlib(data):
        # The level decides the header's second byte, by which Solr recognizes its compressed state.
        compression = Compression("zlib", partial(zlib.compress, level=_ZLIB_LEVELS[data[1] >> 6]))
        decompressor = zlib.decompressobj()
    elif is_zstd(data):
        has_checksum = bool(int.from_bytes(data[4:5]) & _ZSTD_CHECKSUM_FLAG)
        options: dict[int, int] = {zstd.CompressionParameter.checksum_flag: has_checksum}
        compression = Compression("zstd", partial(zstd.compress, options=options))
        decompressor = zstd.ZstdDecompressor()
    else:
        return None, data

    try:
        content = decompressor.decompress(data, MAX_DECOMPRESSED_BYTES)
    except zlib.error, zstd.ZstdError:
        return None, data
    if not decompressor.eof or decompressor.unused_data:
        return None, data
    return compression, content
