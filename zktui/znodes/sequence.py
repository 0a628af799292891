"""Recognizes sequential znodes. A stat does not say how a znode was created, so only its name can tell."""

import re
import string
from collections.abc import Iterable

MAX_SEQUENCE = 2**31 - 1
_COUNTER_WIDTH = 10
_LOW_COUNTER = 1_000_000
"""The bound of a likely counter. Only one timestamp in 10,000 ends in ten digits that are below it."""
_SECONDS_PATTERN = re.compile(r"1[4-9]\d{8}|20[1-3]\d{7}")
"""Seconds since the epoch from 2014 on, or a date with its hour."""
_LONG_TIMESTAMP_PATTERN = re.compile(r"(1\d|20)\d{8}(\d{3}){1,3}|20\d{12}(\d{3})?")
"""Milliseconds, microseconds or nanoseconds since the epoch, or a date with its time."""
_FIELD_SEPARATORS = (",", "=", "%3D")
"""What HBase and Dubbo write before a timestamp."""
_RECIPE_PREFIXES = ("lock-", "lock_", "__", "latch-", "lease-", "queue-", "qn-", "log-", "-n_", "member_", "seq-")
"""What well-known locks, elections and queues write before the counter."""


def parse_sequence_number(name: str) -> int | None:
    """Return the sequence number in a sequential znode's name, or None for any other name.

    ZooKeeper's counter wraps to negative numbers after 2³¹. These are returned unsigned, so that they sort last.
    """
    prefix = name.rstrip(string.digits)
    digits = name[len(prefix) :]
    if _has_wrapped(prefix, digits):
        return 2**32 - int(digits)
    if len(digits) < _COUNTER_WIDTH:
        return None

    number = int(digits[-_COUNTER_WIDTH:])
    if number > MAX_SEQUENCE or _is_timestamp(prefix, digits):
        return None
    return number


def _has_wrapped(prefix: str, digits: str) -> bool:
    if not prefix.endswith(("--", "_-")) or not 0 < len(digits) <= _COUNTER_WIDTH:
        return False
    number = -int(digits)
    return number >= -MAX_SEQUENCE - 1 and f"{number:010}" == f"-{digits}"


def _is_timestamp(prefix: str, digits: str) -> bool:
    if _SECONDS_PATTERN.fullmatch(digits):
        return not prefix.endswith(_RECIPE_PREFIXES)
    if _LONG_TIMESTAMP_PATTERN.fullmatch(digits):
        # A counter can also follow other digits, such as those of the address 10.0.0.173.
        return prefix.endswith(_FIELD_SEPARATORS) or int(digits[-_COUNTER_WIDTH:]) >= _LOW_COUNTER
    return False


def sort_by_sequence(names: Iterable[str]) -> list[str]:
    """Return only the sequential names, in creation order, regardless of their prefixes."""
    numbered: list[tuple[int, str]] = []
    for name in names:
        number = parse_sequence_number(name)
        if number is not None:
            numbered.append((number, name))
    return [name for _, name in sorted(numbered)]
