"""Turns a value into text for an editor, and the edited text back into a value.

`decode_value` is for display, and may drop bytes. A layer is removed here only if it can be put back without loss.
"""

import zlib
from collections.abc import Callable
from typing import NamedTuple

from msgspec import Struct

from zktui.util.structs import replace
from zktui.znodes.formats.detect import GZIP_WBITS, MAX_DECOMPRESSED_BYTES, is_gzip, is_zlib
from zktui.znodes.formats.json_layout import compact_tokens, indent_tokens

HEX_HEADER = "# Binary data, shown as hex bytes."
MAX_INDENTED_CHARS = 16_000_000
_HEX_COLUMNS = 16
_ZLIB_LEVELS = (1, 5, 6, 9)
"""A compression level for each value of the header's FLEVEL."""
_GZIP_LEVELS = {b"\x02": 9, b"\x04": 1}
"""The compression level by the header's XFL."""


class Compression(NamedTuple):
    name: str
    wbits: int
    level: int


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
            edited = compact_tokens(edited) or edited

        content = edited.encode("utf-8", "surrogateescape")
        if content == self.content:
            return self.data
        if self.compression is None:
            return content
        return zlib.compress(content, self.compression.level, self.compression.wbits)

    def normalize(self, edited: str) -> str:
        """Lay out the edited text like `text`, so that a diff shows no white space that `encode` drops."""
        if self.is_compact_json and (compact := compact_tokens(edited)):
            return _indent(compact) or edited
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
    if text.startswith(("{", "[")) and compact_tokens(text) == text:
        return _indent(text)
    return None


def _indent(text: str) -> str | None:
    lines = indent_tokens(text, MAX_INDENTED_CHARS)
    return None if lines is None else "\n".join(lines)


def _parse_hex(text: str) -> bytes | None:
    try:
        return bytes.fromhex(text.removeprefix(HEX_HEADER))
    except ValueError:
        return None


def _decompress(data: bytes) -> tuple[Compression | None, bytes]:
    """Unpack the data if it is exactly one complete gzip or zlib stream. Otherwise return it as it is."""
    if is_gzip(data):
        compression = Compression("gzip", GZIP_WBITS, _GZIP_LEVELS.get(data[8:9], zlib.Z_DEFAULT_COMPRESSION))
    elif is_zlib(data):
        # The level decides the header's second byte, by which Solr recognizes its compressed state.
        compression = Compression("zlib", zlib.MAX_WBITS, _ZLIB_LEVELS[data[1] >> 6])
    else:
        return None, data

    decompressor = zlib.decompressobj(compression.wbits)
    try:
        content = decompressor.decompress(data, MAX_DECOMPRESSED_BYTES)
    except zlib.error:
        return None, data
    if not decompressor.eof or decompressor.unused_data:
        return None, data
    return compression, content
