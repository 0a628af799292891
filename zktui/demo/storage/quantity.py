"""Resource quantities as the API server stores them, and values that are a count or a percentage."""

import math
import re
from collections.abc import Callable
from decimal import Decimal, InvalidOperation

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
    if suffix in _BINARY_SUFFIXES:
        unit = 1024 ** (_BINARY_SUFFIXES.index(suffix) + 1)
    else:
        unit = Decimal(1000) ** (_DECIMAL_SUFFIXES.index(suffix) - 1)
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
    if not amount:
        return "0"
    index = 0
    while index + 1 < len(suffixes) and amount % step == 0:
        amount /= step
        index += 1
    return f"{int(amount)}{suffixes[index]}"
