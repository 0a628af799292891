"""Indents and compacts JSON. Only the white space between tokens changes."""

import json
import re
from collections.abc import Iterator
from itertools import chain, pairwise

_OPENERS = ("{", "[")
_CLOSERS = ("}", "]")
_TOKEN_PATTERN = re.compile(r'"(?:[^"\\]++|\\.)*+"|[{}\[\],:]|[^\s{}\[\],:"]+')
_NOT_JSON_NUMBERS = frozenset({"NaN", "Infinity", "-Infinity"})


def indent_tokens(text: str, max_chars: int) -> list[str] | None:
    """Return the indented lines, or None if the text is not JSON or they would exceed `max_chars`."""
    if not _can_parse(text):
        return None

    lines: list[str] = []
    line = ""
    depth = 0
    length = 0
    for token, following in pairwise(chain(_iter_tokens(text), [""])):
        opens = token in _OPENERS
        if opens:
            depth += 1
        elif token in _CLOSERS:
            depth -= 1
        line += ": " if token == ":" else token  # noqa: S105  # not a secret

        # A line ends after an opener and before a closer, but an empty container stays on one line.
        is_last_item = following in _CLOSERS
        if token == "," or opens != is_last_item:  # noqa: S105
            lines.append(line)
            length += len(line)
            if length > max_chars:
                return None
            line = "  " * (depth - is_last_item)
    return [*lines, line]


def compact_tokens(text: str) -> str | None:
    """Return the text without white space between its tokens, or None if it is not valid JSON."""
    if not _can_parse(text):
        return None
    tokens = list(_iter_tokens(text))
    return "".join(tokens) if _NOT_JSON_NUMBERS.isdisjoint(tokens) else None


def _can_parse(text: str) -> bool:
    try:
        # The hooks keep nothing, accept an integer of any length, and let other threads run.
        json.loads(text, parse_int=lambda _: None, object_pairs_hook=lambda _: None)
    except ValueError, RecursionError:
        return False
    return True


def _iter_tokens(text: str) -> Iterator[str]:
    """Match lazily. Finding all tokens in one call would block every other thread."""
    return (match[0] for match in _TOKEN_PATTERN.finditer(text))
