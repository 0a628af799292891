"""Formats the `MicroTime` fields of Kubernetes objects."""

from __future__ import annotations

from datetime import UTC, datetime


def micro_time(seconds: float) -> str:
    """A `MicroTime`, as Leases have it: always six digits of a second, in UTC."""
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
