"""Moments as people type them, and as the kubelet writes them."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta, tzinfo

_SPAN = re.compile(r"-?(?:\d+(?:\.\d+)?(?:ms|[smhd]))+")
_PART = re.compile(r"(\d+(?:\.\d+)?)(ms|[smhd])")
_UNITS = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86_400.0}
_CLOCK = re.compile(r"(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,6})\d*)?)?")
LONGEST = 40
"""Characters of a date with a time and a zone."""
EXAMPLES = "10m, 14:05, 14:05:30 or 2026-09-21T14:05:00Z"


def moment(text: str, now: float, zone: tzinfo | None = None) -> float:
    """Seconds since the epoch of `10m` (ago), `14:05[:30]` (the last time that it was so late), or a date with a time.

    Without a zone of its own a time is in `zone`, or in this machine's. Raises ValueError, in words for people.
    """
    typed = text.strip()
    if _SPAN.fullmatch(typed):
        return max(0.0, now - sum(float(value) * _UNITS[unit] for value, unit in _PART.findall(typed)))
    try:
        here = datetime.fromtimestamp(now, zone).astimezone(zone)
        if (clock := _CLOCK.fullmatch(typed)) is not None:
            hour, minute, second = int(clock[1]), int(clock[2]), int(clock[3] or 0)
            then = here.replace(
                hour=hour, minute=minute, second=second, microsecond=int((clock[4] or "").ljust(6, "0"))
            )
            return (then if then <= here else then - timedelta(days=1)).timestamp()
        then = datetime.fromisoformat(typed if len(typed) <= LONGEST else "")
        return (then if then.tzinfo is not None else then.replace(tzinfo=here.tzinfo)).timestamp()
    except (ValueError, OverflowError, OSError):
        raise ValueError(f"{text!r} is no time such as {EXAMPLES}") from None


def stamp(wall: float) -> str:
    """As the kubelet stamps lines: RFC 3339 in UTC, whose fraction of a second has no zeros at its end."""
    return datetime.fromtimestamp(wall, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f").rstrip("0").rstrip(".") + "Z"


class Clock:
    """Shows the kubelet's stamps in one zone, which costs little for lines of the same minute."""

    def __init__(self, *, utc: bool = False, zone: tzinfo | None = None) -> None:
        """`zone` None: this machine's."""
        self._zone = UTC if utc else zone
        self._minute, self._shown, self._offset = "", "", ""

    def show(self, stamp: str) -> str:
        """RFC 3339 with milliseconds, such as 2026-09-21T16:13:20.123+02:00; empty where there is no stamp."""
        minute = stamp[:16]
        if minute != self._minute:
            try:
                then = datetime.fromisoformat(f"{minute}:00+00:00").astimezone(self._zone)
            except (ValueError, OverflowError):
                return ""
            self._minute, self._shown = minute, then.strftime("%Y-%m-%dT%H:%M:")
            offset = then.strftime("%z")
            self._offset = "Z" if self._zone is UTC else f"{offset[:3]}:{offset[3:5]}"
        fraction = stamp[20:23]
        if len(fraction) < 3 or fraction[-1] == "Z" or fraction[1] == "Z":
            fraction = fraction.partition("Z")[0].ljust(3, "0")
        return f"{self._shown}{stamp[17:19]}.{fraction}{self._offset}"
