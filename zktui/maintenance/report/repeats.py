"""Groups the repeated events of a run, so that its report can count them."""

import re
from collections.abc import Callable, Hashable, Iterable

_DURATION_PATTERN = re.compile(r"(?<![\w.-])(?:\d{1,9}(?:\.\d{1,9})? ?(?:ms|s|min|m|h)){1,3}(?![\w-])")


def group_repeats[T](events: Iterable[T], get_key: Callable[[T], Hashable]) -> list[list[T]]:
    """Group the events that have the same key, in the order of their first occurrence."""
    groups: dict[Hashable, list[T]] = {}
    for event in events:
        groups.setdefault(get_key(event), []).append(event)
    return list(groups.values())


def mask_durations(text: str) -> str:
    """Remove the durations from a text, because they differ between repetitions. Names and status codes are kept."""
    return _DURATION_PATTERN.sub("", text)
