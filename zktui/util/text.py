"""Formats numbers, times and lists for display, and sanitizes untrusted text for a terminal."""

import time
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path

_CONTROL_PICTURES = 0x2400
_INVISIBLE_CATEGORIES = frozenset({"Cc", "Cf", "Cs", "Cn", "Zl", "Zp"})


class _EscapeTable(dict[int, str]):
    """A `str.translate` table that computes and caches each code point's replacement on first use."""

    def __missing__(self, code: int) -> str:
        escaped = _escape_code_point(code)
        self[code] = escaped
        return escaped


def _escape_code_point(code: int) -> str:
    char = chr(code)
    if code < 0x20:
        return chr(_CONTROL_PICTURES + code)
    if code == 0x7F:
        return "␡"
    if 0xFE00 <= code <= 0xFE0F:
        # Variation selectors: terminals disagree on the width they give to the character before.
        return ""
    if unicodedata.category(char) not in _INVISIBLE_CATEGORIES:
        return char
    if code < 0x100:
        return f"\\x{code:02x}"
    if code < 0x10000:
        return f"\\u{code:04x}"
    return f"\\U{code:08x}"


_ESCAPE_TABLE = _EscapeTable()
_PRINTABLE_ASCII = bytes(range(0x20, 0x7F))


def sanitize(raw: str, tab_size: int = 0) -> str:
    """Return `raw` as one line that a terminal displays literally, with nothing interpreted or hidden.

    Control characters, bidirectional overrides, and zero-width and unassigned characters become visible. If `tab_size`
    is above 0, tabs are expanded to stops of that many columns. Otherwise they are shown as ␉.
    """
    if raw.isascii() and raw.isprintable():
        return raw
    if tab_size > 0:
        raw = raw.expandtabs(tab_size)
    return raw.translate(_ESCAPE_TABLE)


def sanitize_all(texts: Sequence[str], tab_size: int = 0) -> Sequence[str]:
    """Return each text as `sanitize` does. This is much faster if all of them are printable ASCII."""
    joined = "".join(texts)
    if joined.isascii() and not joined.encode().translate(None, delete=_PRINTABLE_ASCII):
        return texts
    return [sanitize(text, tab_size) for text in texts]


def format_age(seconds: float) -> str:
    """Format a duration like kubectl's AGE column: 42s, 3m12s, 5h, 2d."""
    total_seconds = max(0, int(seconds))
    if total_seconds < 120:
        return f"{total_seconds}s"

    minutes, rest = divmod(total_seconds, 60)
    if minutes < 10:
        return f"{minutes}m{rest}s" if rest else f"{minutes}m"
    if minutes < 180:
        return f"{minutes}m"

    hours, rest = divmod(minutes, 60)
    if hours < 8:
        return f"{hours}h{rest}m" if rest else f"{hours}h"
    if hours < 48:
        return f"{hours}h"

    days, rest = divmod(hours, 24)
    return f"{days}d{rest}h" if days < 8 and rest else f"{days}d"


def format_duration(seconds: float) -> str:
    """Format a measured or configured duration: `0.2s`, `12s`, `3m12s`, `2h05m`."""
    seconds = max(0.0, seconds)
    if seconds < 9.95:
        return f"{round(seconds, 1):g}s"
    rounded = round(seconds)
    if rounded < 60:
        return f"{rounded}s"
    minutes, rest = divmod(rounded, 60)
    if minutes < 60:
        return f"{minutes}m{rest:02d}s"
    hours, rest = divmod(minutes, 60)
    return f"{hours}h{rest:02d}m"


def format_size(size: float) -> str:
    """Format a number of bytes, such as `9,999 B`, `20 KiB`, `1.4 MiB`, `512 MiB` or `19.6 GiB`."""
    if size < 10_000:
        return f"{size:,.0f} B"
    if round(size / 2**10) < 1024:
        return f"{size / 2**10:.0f} KiB"
    if size < 10 * 2**20:
        return f"{size / 2**20:.1f}".removesuffix(".0") + " MiB"
    if round(size / 2**20) < 1024:
        return f"{size / 2**20:.0f} MiB"
    return f"{size / 2**30:,.1f}".removesuffix(".0") + " GiB"


def format_usage(used: int, limit: int | None) -> str:
    """Format a number of bytes against its limit."""
    if not limit:
        return f"{format_size(used)}, no limit"
    return f"{format_size(used)} of {format_size(limit)} ({used / limit:.0%})"


def format_path(path: Path) -> str:
    """Return the path with the home directory abbreviated to ~."""
    try:
        return str("~" / path.relative_to(Path.home()))
    except ValueError, RuntimeError:
        return str(path)


def format_count(number: int, singular: str, plural: str = "") -> str:
    """Format a count with its noun: `no nodes`, `1 node`, `2 nodes`."""
    plural = plural or f"{singular}s"
    if not number:
        return f"no {plural}"
    noun = singular if number == 1 else plural
    return f"{number} {noun}"


def capitalize_first(phrase: str) -> str:
    """Start a phrase with a capital letter, and leave the names in it unchanged."""
    return phrase[:1].upper() + phrase[1:]


def lower_first(sentence: str) -> str:
    """Turn a sentence that does not start with a name into a phrase."""
    return sentence[:1].lower() + sentence[1:]


def to_sentence(text: str) -> str:
    """End the text with one period. Its first letter stays as it is, because it may belong to a name."""
    return f"{text.rstrip('.')}."


def join_names(names: Iterable[str], empty: str = "–", *, conjunction: str = "and") -> str:
    """Join names as in a sentence: `a`, `a and b`, `a, b and c`. Return `empty` if there are none."""
    items = list(names)
    if len(items) < 2:
        return items[0] if items else empty
    return f"{', '.join(items[:-1])} {conjunction} {items[-1]}"


def summarize_names(names: Iterable[str], limit: int = 3) -> str:
    """Join up to `limit` names, and count the rest: `a, b, c and 27 more`. A single further name is shown."""
    items = list(names)
    if len(items) <= limit + 1:
        return join_names(items)
    return join_names([*items[:limit], f"{len(items) - limit} more"])


def group_names(texts: Mapping[str, str]) -> str:
    """Format each distinct text once, followed by the names that it applies to."""
    names_by_text: dict[str, list[str]] = {}
    for name, text in texts.items():
        names_by_text.setdefault(text, []).append(name)
    return "; ".join(f"{text} ({join_names(names)})" for text, names in names_by_text.items())


def find_common_prefix(texts: Sequence[str]) -> str:
    """Return the longest text with which all of `texts` begin. There must be at least one."""
    lowest = min(texts)
    highest = max(texts)
    for index, char in enumerate(lowest):
        if char != highest[index]:
            return lowest[:index]
    return lowest


def format_time(timestamp: float, *, seconds: bool = True) -> str:
    """Format seconds since the epoch as a local time of day."""
    return time.strftime("%H:%M:%S" if seconds else "%H:%M", time.localtime(timestamp))


def format_datetime(timestamp: float) -> str:
    """Format seconds since the epoch as a local date and time, such as `2026-01-31 14:05:09`."""
    return datetime.fromtimestamp(timestamp).astimezone().strftime("%Y-%m-%d %H:%M:%S")


def format_rfc3339(timestamp: float) -> str:
    """Format seconds since the epoch like a Kubernetes `Time`: in UTC, to the second."""
    return datetime.fromtimestamp(timestamp, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def parse_timestamp(text: str | None) -> float | None:
    """Return an RFC 3339 time as seconds since the epoch, or None if it is absent or malformed."""
    if not text:
        return None
    try:
        return datetime.fromisoformat(text).timestamp()
    except ValueError:
        return None
