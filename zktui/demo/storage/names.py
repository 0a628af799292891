"""Generated names, pod ordinals, and timestamps in Kubernetes' formats."""

from __future__ import annotations

import re
import secrets
from datetime import UTC, datetime

NAME_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
"""The characters of generated names. As in Kubernetes, there are no vowels, so that no words can form."""


def generate_suffix(length: int = 5) -> str:
    """Return a random suffix for a generated name."""
    return "".join(secrets.choice(NAME_ALPHABET) for _ in range(length))


def format_now() -> str:
    """Return the current time as a `metav1.Time`: UTC, in whole seconds."""
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def format_now_micro() -> str:
    """Return the current time as a `metav1.MicroTime`."""
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def parse_time(text: str) -> datetime:
    """Parse a `metav1.Time` or `metav1.MicroTime`."""
    return datetime.fromisoformat(text)


def measure_age(text: str) -> float:
    """Return how many seconds ago the RFC 3339 time was."""
    return (datetime.now(UTC) - parse_time(text)).total_seconds()


def is_valid_time(text: str) -> bool:
    """Return whether the text is a timestamp with a time zone."""
    try:
        return parse_time(text).tzinfo is not None
    except ValueError:
        return False


def parse_ordinal(set_name: str, pod_name: str) -> int:
    """Return the ordinal in a pod's name, or -1 if the name does not belong to this StatefulSet."""
    match = re.fullmatch(rf"{re.escape(set_name)}-(\d+)", pod_name)
    return int(match[1]) if match else -1
