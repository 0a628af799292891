"""Parses Kubernetes quantities into integers, rounded up as the scheduler does, and formats `MicroTime` values."""

from datetime import UTC, datetime
from decimal import ROUND_CEILING, Decimal
from functools import lru_cache

from zktui.core.kube.quantity import parse_quantity


@lru_cache(maxsize=4096)
def parse_millicores(text: str) -> int:
    """Return a CPU quantity in thousandths of a core, or 0 if the text is invalid."""
    return _scale_and_round_up(parse_quantity(text), 1000)


@lru_cache(maxsize=4096)
def parse_int_quantity(text: str) -> int:
    """Return a quantity as bytes or as a count, or 0 if the text is invalid."""
    return _scale_and_round_up(parse_quantity(text), 1)


def _scale_and_round_up(value: Decimal | None, scale: int) -> int:
    return int((value * scale).to_integral_value(ROUND_CEILING)) if value is not None else 0


def format_micro_time(seconds: float) -> str:
    """Format a timestamp as the `MicroTime` that Leases use: UTC, always with six fractional digits."""
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
