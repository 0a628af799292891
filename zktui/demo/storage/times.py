"""Timestamps in Kubernetes' formats, and durations as `kubectl get` prints them."""

from datetime import UTC, datetime

SECOND = 1
MINUTE = 60
HOUR = 3600
DAY = 86400
YEAR = 365 * DAY
_UNIT_SUFFIXES = {SECOND: "s", MINUTE: "m", HOUR: "h", DAY: "d", YEAR: "y"}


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
        return _format_two_units(total_seconds, MINUTE, SECOND)
    if total_seconds < 3 * HOUR:
        return f"{total_seconds // MINUTE}m"
    if total_seconds < 8 * HOUR:
        return _format_two_units(total_seconds, HOUR, MINUTE)
    if total_seconds < 2 * DAY:
        return f"{total_seconds // HOUR}h"
    if total_seconds < 8 * DAY:
        return _format_two_units(total_seconds, DAY, HOUR)
    if total_seconds < 2 * YEAR:
        return f"{total_seconds // DAY}d"
    if total_seconds < 8 * YEAR:
        return _format_two_units(total_seconds, YEAR, DAY)
    return f"{total_seconds // YEAR}y"


def _format_two_units(total_seconds: int, major: int, minor: int) -> str:
    text = f"{total_seconds // major}{_UNIT_SUFFIXES[major]}"
    if remainder := total_seconds % major // minor:
        text += f"{remainder}{_UNIT_SUFFIXES[minor]}"
    return text
