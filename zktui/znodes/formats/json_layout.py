"""Indents and compacts JSON. Only the white space between tokens changes.

The JSON must be strict: `NaN` and half of a surrogate pair are not accepted.
"""

from itertools import accumulate

import msgspec

_INDENT = 2
_DEPTH_CHANGES = {ord("["): 1, ord("{"): 1, ord(","): 0, ord("}"): -1, ord("]"): -1}
"""The characters at which a new line starts, and how much deeper that line is."""
_OTHER_BYTES = bytes(byte for byte in range(256) if byte not in _DEPTH_CHANGES)


def compact_json(text: str) -> str | None:
    """Return the text without white space between its tokens, or None if it is not JSON."""
    try:
        return msgspec.json.format(text, indent=-1)
    except ValueError, RecursionError:
        return None


def indent_json(text: str, max_chars: int) -> str | None:
    """Return the indented text, or None if it is not JSON or its lines would have more than `max_chars` in all."""
    compact = compact_json(text)
    if compact is None or not _fits_indented(compact, max_chars):
        return None
    return msgspec.json.format(compact, indent=_INDENT)


def _fits_indented(compact: str, max_chars: int) -> bool:
    """Add up the white space without creating it, because 40 kB of brackets would be indented to 800 MB."""
    if len(compact) > max_chars:
        return False
    unescaped = compact.replace("\\\\", "").replace('\\"', "")
    structure = '""'.join(unescaped.split('"')[::2]).encode()
    room = max_chars - len(compact) - structure.count(b":")

    # An empty container stays on one line.
    line_starts = structure.replace(b"[]", b"").replace(b"{}", b"").translate(None, _OTHER_BYTES)
    depths = accumulate(_DEPTH_CHANGES[byte] for byte in line_starts)
    return all(levels * _INDENT <= room for levels in accumulate(depths))
