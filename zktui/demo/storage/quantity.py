"""Durations as `kubectl get` prints them, and resource quantities as the API server stores them."""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from decimal import Decimal, InvalidOperation

from zktui.demo.storage.names import measure_age

MINUTE, HOUR, DAY = 60, 3600, 86400
YEAR = 365 * DAY


def format_age(timestamp: str | None) -> str:
    """Format the time since `timestamp`, or return `<unknown>` if there is none."""
    if not timestamp:
        return "<unknown>"
    return format_duration(measure_age(timestamp))


def format_duration(seconds: float) -> str:
    """Format a duration as Kubernetes' HumanDuration does: at most two units, which get coarser as it grows."""
    total_seconds = int(seconds)
    if total_seconds < -1:
        return "<invalid>"
    if total_seconds < 0:
        return "0s"
    if total_seconds < 2 * MINUTE:
        return f"{total_seconds}s"
    if total_seconds < 10 * MINUTE:
        return _format_two_units(total_seconds, MINUTE, "m", 1, "s")
    if total_seconds < 3 * HOUR:
        return f"{total_seconds // MINUTE}m"
    if total_seconds < 8 * HOUR:
        return _format_two_units(total_seconds, HOUR, "h", MINUTE, "m")
    if total_seconds < 2 * DAY:
        return f"{total_seconds // HOUR}h"
    if total_seconds < 8 * DAY:
        return _format_two_units(total_seconds, DAY, "d", HOUR, "h")
    if total_seconds < 2 * YEAR:
        return f"{total_seconds // DAY}d"
    if total_seconds < 8 * YEAR:
        return _format_two_units(total_seconds, YEAR, "y", DAY, "d")
    return f"{total_seconds // YEAR}y"


_BINARY_SUFFIXES = ("Ki", "Mi", "Gi", "Ti", "Pi", "Ei")
_DECIMAL_SUFFIXES = ("m", "", "k", "M", "G", "T", "P", "E")


_QUANTITY_PATTERN = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)(m|[kMGTPE]|[KMGTPE]i|[eE][+-]?\d{1,3})?")
_MAX_QUANTITY = Decimal(2**63 - 1)


def resolve_percentage(value: str | int, total: int, rounding: Callable[[float], int] = math.ceil) -> int:
    """Return an integer as it is, or a percentage of `total`. Kubernetes rounds both fields of a PDB up."""
    if isinstance(value, str) and value.endswith("%"):
        return rounding(int(value[:-1]) * total / 100)
    return int(value)


def is_quantity(value: str | float) -> bool:
    """Return whether the value is a valid resource quantity."""
    return _QUANTITY_PATTERN.fullmatch(str(value)) is not None


def parse_quantity(value: str | float) -> Decimal:
    """Parse a quantity (`500m`, `0.5`, `1Gi`) into base units, capped at the int64 maximum.

    Raise `InvalidOperation` for invalid text.
    """
    text = str(value)
    candidates = (*_BINARY_SUFFIXES, *_DECIMAL_SUFFIXES)
    suffix = next((candidate for candidate in candidates if candidate and text.endswith(candidate)), "")
    unit = (
        1024 ** (_BINARY_SUFFIXES.index(suffix) + 1)
        if suffix in _BINARY_SUFFIXES
        else Decimal(1000) ** (_DECIMAL_SUFFIXES.index(suffix) - 1)
    )
    return min(Decimal(text.removesuffix(suffix)) * unit, _MAX_QUANTITY)


def canonicalize_quantity(text: str) -> str:
    """Return the canonical form of a quantity: an integer with the largest suffix of the same family."""
    try:
        amount = parse_quantity(text)
    except InvalidOperation:
        return text
    if text.endswith(_BINARY_SUFFIXES):
        return _format_with_largest_suffix(amount, Decimal(1024), ("", *_BINARY_SUFFIXES))
    return _format_with_largest_suffix(amount * 1000, Decimal(1000), _DECIMAL_SUFFIXES)


def _format_with_largest_suffix(amount: Decimal, step: Decimal, suffixes: tuple[str, ...]) -> str:
    index = 0
    while amount and index + 1 < len(suffixes) and amount % step == 0:
        amount, index = amount / step, index + 1
    return f"{int(amount)}{suffixes[index] if amount else ''}"


def _format_two_units(total_seconds: int, major: int, major_suffix: str, minor: int, minor_suffix: str) -> str:
    remainder = total_seconds % major // minor
    return f"{total_seconds // major}{major_suffix}" + (f"{remainder}{minor_suffix}" if remainder else "")
