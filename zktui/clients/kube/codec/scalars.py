"""Kubernetes' quantities as whole numbers, rounded up as the scheduler does.

Formats the `MicroTime` fields of Kubernetes objects.
"""

from __future__ import annotations

from datetime import UTC, datetime
from decimal import ROUND_CEILING, Decimal
from functools import lru_cache

from zktui.core.kube.quantity import parse_quantity


@lru_cache(maxsize=4096)
def millicores(text: str) -> int:
    """CPU in thousandths of a core; 0 for what is no quantity."""
    return _ceiling(parse_quantity(text), 1000)


@lru_cache(maxsize=4096)
def whole(text: str) -> int:
    """Bytes, or a count; 0 for what is no quantity."""
    return _ceiling(parse_quantity(text), 1)


def _ceiling(value: Decimal | None, unit: int) -> int:
    return int((value * unit).to_integral_value(ROUND_CEILING)) if value is not None else 0


def micro_time(seconds: float) -> str:
    """A `MicroTime`, as Leases have it: always six digits of a second, in UTC."""
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
