"""Heuristics that decide which contexts a malformed part of config.toml may have been meant to guard.

They only ever disable changes. Where the intended contexts are in doubt, the answer is every context.
"""

import re
from collections.abc import Mapping
from difflib import get_close_matches
from typing import cast

from zktui.config.settings import EVERY_CONTEXT

_NAME_PART_PATTERN = re.compile(r"(?:\[!?\]?[^\]]{0,200}\]|[^,])+")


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
    """Return the pattern of the contexts that a context section may cover.

    That is its name, unless a second name suggests a lost header, or a table such as `[context.prod]` is nested in it.
    """
    name = section.get("name")
    is_unique = sum(_resembles(key, "name", cutoff=0.75) for key in section) == 1
    is_flat = not any(isinstance(value, dict | list) for value in section.values())
    if isinstance(name, str) and name.strip() and is_unique and is_flat:
        return name
    return EVERY_CONTEXT


def _resembles_guard(key: str) -> bool:
    return _resembles(key, "readonly") or _resembles(key, "confirm")


def _resembles(word: str, expected: str, cutoff: float = 0.8) -> bool:
    letters = re.sub(r"[\W_]", "", word.lower())
    return expected in letters or bool(get_close_matches(letters, [expected], n=1, cutoff=cutoff))
