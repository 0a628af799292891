"""Chooses the texts that show how two values differ. Whether they differ is decided by their bytes alone."""

from typing import NamedTuple

from zktui.util.text import format_size
from zktui.znodes.formats.detect import MAX_DECOMPRESSED_BYTES, DecodedValue, decode_layers


class ComparedTexts(NamedTuple):
    old: str
    new: str
    note: str = ""
    """What a diff of the two texts does not show."""


def decode_for_diff(old_data: bytes | None, new_data: bytes | None) -> ComparedTexts:
    if old_data == new_data:
        return ComparedTexts("", "")
    old_data = old_data or b""
    new_data = new_data or b""
    old = decode_layers(old_data)
    new = decode_layers(new_data)
    old_text = _to_text(old)
    new_text = _to_text(new)

    note = ""
    if old.truncated or new.truncated:
        note = f"Only the first {format_size(MAX_DECOMPRESSED_BYTES)} of the decoded text are compared."
    elif old_data and new_data and old.layers != new.layers:
        old_encoding = old.label or "none"
        new_encoding = new.label or "none"
        note = f"The encodings differ: {old_encoding} and {new_encoding}."
    elif old_text == new_text and old_data != new_data:
        note = "The decoded text is the same, but the stored bytes differ."
    return ComparedTexts(old_text, new_text, note)


def _to_text(value: DecodedValue) -> str:
    # The rows of a Java object leave out most of its data.
    if value.readable_text is None or value.format_name == "java":
        return value.data.decode("utf-8", "backslashreplace")
    return value.readable_text
