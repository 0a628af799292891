"""Parses the times that users type, and formats the timestamps of the kubelet's logs."""

import re
from datetime import UTC, datetime, timedelta

_DURATION_PATTERN = re.compile(r"-?(?:\d+(?:\.\d+)?(?:ms|[smhd]))+")
_DURATION_PART_PATTERN = re.compile(r"(\d+(?:\.\d+)?)(ms|[smhd])")
_SECONDS_PER_UNIT = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86_400.0}
_TIME_OF_DAY_PATTERN = re.compile(r"(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,6})\d*)?)?")
MAX_DATETIME_CHARS = 40
"""The maximum length of a date with a time and a zone."""
TIME_EXAMPLES = "10m, 14:05, 14:05:30 or 2026-09-21T14:05:00Z"


def parse_time(text: str, now: float) -> float:
    """Return the epoch seconds for `10m` (ago), `14:05[:30]` (its most recent occurrence), or a date with a time.

    A time without a zone is in the local zone. Raises ValueError with a message for the user.
    """
    stripped = text.strip()
    if _DURATION_PATTERN.fullmatch(stripped):
        parts = _DURATION_PART_PATTERN.findall(stripped)
        seconds_ago = sum(float(value) * _SECONDS_PER_UNIT[unit] for value, unit in parts)
        return max(0.0, now - seconds_ago)

    try:
        # The times stay naive, so that each gets the local offset of its own date.
        local_now = datetime.fromtimestamp(now)  # noqa: DTZ006  # see above
        if (match := _TIME_OF_DAY_PATTERN.fullmatch(stripped)) is not None:
            return _resolve_time_of_day(match, local_now).timestamp()
        return _parse_datetime(stripped).timestamp()
    except ValueError, OverflowError, OSError:
        raise ValueError(f"Invalid time {text!r}. Use a value such as {TIME_EXAMPLES}") from None


def _resolve_time_of_day(match: re.Match[str], now: datetime) -> datetime:
    """Return the most recent occurrence of a time that `_TIME_OF_DAY_PATTERN` has matched."""
    hour, minute, second, fraction = match.groups(default="0")
    today = now.replace(hour=int(hour), minute=int(minute), second=int(second), microsecond=int(fraction.ljust(6, "0")))
    return today if today <= now else today - timedelta(days=1)


def _parse_datetime(text: str) -> datetime:
    if len(text) > MAX_DATETIME_CHARS:
        raise ValueError("too long for a date and a time")
    return datetime.fromisoformat(text)


def format_log_stamp(timestamp: float) -> str:
    """Format epoch seconds like the kubelet: RFC 3339 in UTC, without trailing zeros in the fraction."""
    return datetime.fromtimestamp(timestamp, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f").rstrip("0").rstrip(".") + "Z"


class StampFormatter:
    """Formats the kubelet's stamps in one time zone. The conversion is cached for lines of the same minute."""

    def __init__(self, *, utc: bool = False) -> None:
        """Create a formatter for UTC or for the local zone."""
        self._zone = UTC if utc else None
        self._minute = ""
        self._prefix = ""
        self._offset = ""

    def format(self, stamp: str) -> str:
        """Return RFC 3339 with milliseconds, such as 2026-09-21T16:13:20.123+02:00, or "" if the stamp is invalid."""
        minute = stamp[:16]
        if minute != self._minute:
            try:
                local = datetime.fromisoformat(f"{minute}:00+00:00").astimezone(self._zone)
            except ValueError, OverflowError:
                return ""
            self._minute = minute
            self._prefix = local.strftime("%Y-%m-%dT%H:%M:")
            offset = local.strftime("%z")
            self._offset = "Z" if self._zone is UTC else f"{offset[:3]}:{offset[3:5]}"

        fraction = stamp[20:23]
        if len(fraction) < 3 or "Z" in fraction:
            fraction = fraction.partition("Z")[0].ljust(3, "0")
        return f"{self._prefix}{stamp[17:19]}.{fraction}{self._offset}"
