"""Heuristics that decide which contexts a malformed part of config.toml may have been meant to guard.

They only ever disable changes. Where the intended contexts are in doubt, the answer is every context.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from typing import cast

from zktui.config.settings import EVERY_CONTEXT

_HEADER_PATTERN = re.compile(r"""\s*+\[[\s\["']*+([\w-]*+)""")
_KEY_PATTERN = re.compile(r"""^[\s"']*+([\w-]++)|(?<![\w-])([\w-]++)["']?\s*+[=:]""")
"""Matches the first word of a line, and any word that is assigned to."""
_NAME_LINE_PATTERN = re.compile(r"""\s*+name\s*+=\s*+(?:"([^"\\]*+)"|'([^']*+)')\s*+(?:#.*)?""")
_NAME_PART_PATTERN = re.compile(r"(?:\[!?\]?[^\]]{0,200}\]|[^,])+")
_SECTIONS_WITHOUT_GUARDS = ("screen", "keys", "workload")


def split_name(name: str) -> list[str]:
    """Return the patterns that a context's name may be meant to list: its trimmed parts between commas."""
    parts = [part.strip() for part in _NAME_PART_PATTERN.findall(name)]
    patterns = [part for part in parts if part]
    return patterns or [EVERY_CONTEXT]


def resembles_context(section: str) -> bool:
    """Return whether a section name is `context` or a misspelling of it."""
    return _resembles(section, "context")


def find_guard_key(key: str, value: object) -> str | None:
    """Return the first key that resembles a guard, looking at `key` and then at every table nested in `value`."""
    pending = [(key, value)]
    for name, item in pending:
        if _resembles_guard(name):
            return name
        if isinstance(item, dict):
            pending.extend(cast("dict[str, object]", item).items())
        elif isinstance(item, list):
            pending.extend(("", element) for element in cast("list[object]", item))
    return None


def infer_scope(section: Mapping[str, object]) -> str:
    """Return the pattern of the contexts that a parsed context section may cover."""
    return _choose_scope(section.get("name"), section)


def infer_scope_from_text(lines: Sequence[str]) -> str | None:
    """Return the pattern of the contexts that a section with a syntax error may cover, or None if it has no guard."""
    header = _HEADER_PATTERN.match(lines[0])
    section = header[1] if header else ""
    keys = list(_scan_keys(lines))
    if section in _SECTIONS_WITHOUT_GUARDS:
        return EVERY_CONTEXT if any(map(_resembles_guard, keys)) else None
    if not resembles_context(section):
        return EVERY_CONTEXT
    return _choose_scope(_scan_name(lines), keys)


def _scan_name(lines: Sequence[str]) -> str | None:
    for line in lines:
        if match := _NAME_LINE_PATTERN.fullmatch(line):
            double_quoted, single_quoted = match.groups()
            return double_quoted or single_quoted
    return None


def _choose_scope(name: object, keys: Iterable[str]) -> str:
    """Return the section's name if it has just one, else every context. A second name suggests a lost header."""
    is_unique = sum(_resembles(key, "name", cutoff=0.75) for key in keys) == 1
    if isinstance(name, str) and name.strip() and is_unique:
        return name
    return EVERY_CONTEXT


def _scan_keys(lines: Sequence[str]) -> Iterator[str]:
    for line in "\n".join(lines).splitlines():
        if not line.lstrip().startswith("#"):
            yield from (match[1] or match[2] for match in _KEY_PATTERN.finditer(line))


def _resembles_guard(key: str) -> bool:
    return _resembles(key, "readonly") or _resembles(key, "confirm")


def _resembles(word: str, expected: str, cutoff: float = 0.8) -> bool:
    letters = re.sub(r"[\W_]", "", word.lower())
    return expected in letters or bool(get_close_matches(letters, [expected], n=1, cutoff=cutoff))
