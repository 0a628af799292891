"""Parses and canonicalizes quantities such as `500m` and `1Gi`, like apimachinery's resource.Quantity."""

import re
from decimal import Decimal

_QUANTITY_PATTERN = re.compile(
    r"(?P<number>[+-]?(?:\d+(?:\.\d*)?|\.\d+))(?P<suffix>[numkMGTPE]|[KMGTPE]i|[eE][+-]?\d{1,3})?", re.ASCII
)
_DECIMAL_EXPONENTS = {"n": -9, "u": -6, "m": -3, "": 0, "k": 3, "M": 6, "G": 9, "T": 12, "P": 15, "E": 18}
_BINARY_EXPONENTS = {"Ki": 1, "Mi": 2, "Gi": 3, "Ti": 4, "Pi": 5, "Ei": 6}


def parse_quantity(text: str) -> Decimal | None:
    """Return the quantity in cores, bytes or units, or None if the text is not a quantity."""
    match = _QUANTITY_PATTERN.fullmatch(text)
    if match is None:
        return None
    number = Decimal(match["number"])
    suffix = match["suffix"] or ""
    if suffix in _BINARY_EXPONENTS:
        return number * 1024 ** _BINARY_EXPONENTS[suffix]
    if suffix in _DECIMAL_EXPONENTS:
        return number.scaleb(_DECIMAL_EXPONENTS[suffix])
    return number.scaleb(int(suffix[1:]))


def canonicalize_quantity(text: str) -> str:
    """Return the quantity as the API server stores it, with the largest suffix that needs no fraction.

    A binary quantity below 1024 has no suffix, and a quantity below 1 is given in thousandths. A text that is not a
    quantity is returned unchanged.
    """
    value = parse_quantity(text)
    if value is None:
        return text
    if text.endswith("i") and value == value.to_integral_value():
        units = {suffix: 1024**power for suffix, power in _BINARY_EXPONENTS.items()}
        return _format_with_largest_unit(int(value), units)

    for suffix in ("", "m", "u", "n"):
        scaled = value.scaleb(-_DECIMAL_EXPONENTS[suffix])
        if scaled != scaled.to_integral_value():
            continue
        if suffix:
            return f"{int(scaled)}{suffix}"
        units = {name: 10**power for name, power in _DECIMAL_EXPONENTS.items() if power > 0}
        return _format_with_largest_unit(int(scaled), units)
    return text


def _format_with_largest_unit(value: int, units: dict[str, int]) -> str:
    fitting = [(unit, suffix) for suffix, unit in units.items() if value and value % unit == 0]
    unit, suffix = max(fitting, default=(1, ""))
    return f"{value // unit}{suffix}"
