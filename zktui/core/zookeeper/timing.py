"""ZooKeeper's timing settings: the length of a tick, and the limits that are measured in ticks.

tickTime defaults to 3000 ms (ZooKeeperServer.DEFAULT_TICK_TIME). An ensemble must set initLimit and syncLimit, so their
defaults here come from ZooKeeper's sample configuration.
"""

import re
from collections.abc import Iterable

from msgspec import Struct

from zktui.util.java_properties import parse_properties
from zktui.util.structs import replace

DEFAULT_TICK_TIME = 3000
DEFAULT_INIT_LIMIT = 10
DEFAULT_SYNC_LIMIT = 5

_CONFIG_KEYS = ("tickTime", "initLimit", "syncLimit", "minSessionTimeout", "maxSessionTimeout")
_NUMBER_PATTERN = re.compile(r"\d{1,10}")
_FIELDS_BY_SUFFIX = {
    "ticktime": "tick_time",
    "initlimit": "init_limit",
    "synclimit": "sync_limit",
    "minsessiontimeout": "min_session_timeout",
    "maxsessiontimeout": "max_session_timeout",
}
_SETTING_PATTERN = re.compile(
    r"(?P<key>tick_?time|init_?limit|sync_?limit|(?:min|max)_?session_?timeout)['\"]?\s*[=:]\s*['\"]?(?P<value>\d+)\b",
    re.IGNORECASE,
)
_SPACED_FLAG_PATTERN = re.compile(r"(--\w+)\s+(?=['\"]?\d)")
"""A flag whose number follows after a space, as in `--tick_time 2000`."""
_COMMENT_PATTERN = re.compile(r"^\s*#.*$", re.MULTILINE)


class ServerTiming(Struct, frozen=True):
    """A server's timing settings. A field is None if it was not reported."""

    tick_time: int | None = None
    """The length of a tick in milliseconds."""
    init_limit: int | None = None
    """This limit and `sync_limit` are in ticks."""
    sync_limit: int | None = None
    min_session_timeout: int | None = None
    """This timeout and `max_session_timeout` are in milliseconds."""
    max_session_timeout: int | None = None

    def with_defaults(self) -> ServerTiming:
        """Return a copy with the default tickTime if none is set. Use it for settings from a complete zoo.cfg."""
        return replace(self, tick_time=self.tick_time or DEFAULT_TICK_TIME)

    @property
    def has_stabilization_period(self) -> bool:
        return self.tick_time is not None and self.sync_limit is not None

    @property
    def stabilization_period(self) -> float:
        """The duration of syncLimit ticks, in seconds."""
        return (self.sync_limit or DEFAULT_SYNC_LIMIT) * (self.tick_time or DEFAULT_TICK_TIME) / 1000


UNKNOWN_TIMING = ServerTiming()


def parse_timing(text: str) -> ServerTiming:
    """Parse a zoo.cfg or a reply to `conf`. A value of 0 or less is ignored."""
    settings = parse_properties(text)
    valid_keys = [key for key in _CONFIG_KEYS if _NUMBER_PATTERN.fullmatch(settings.get(key, ""))]
    return _build_timing((key, settings[key]) for key in valid_keys)


def _search_timing(text: str) -> ServerTiming:
    """Find the settings in a script or a variable that writes a zoo.cfg. The last value of each wins."""
    matches = _SETTING_PATTERN.finditer(_COMMENT_PATTERN.sub("", text))
    return _build_timing((match["key"], match["value"]) for match in matches)


def infer_timing(command: Iterable[str], env: Iterable[tuple[str, str]]) -> ServerTiming:
    """Return the timing that a container's manifest declares.

    It can come from the command, from a variable that holds zoo.cfg lines, or from a variable that is named after the
    setting with any prefix and spelling (ZOO_TICK_TIME, PULSAR_PREFIX_tickTime).
    """
    variables = tuple(env)
    from_names = _build_timing((name, value) for name, value in variables if value.strip().isdecimal())
    from_config_lines = _search_timing("\n".join(value for _, value in variables if "=" in value))
    from_command = _search_timing(_SPACED_FLAG_PATTERN.sub(r"\1=", "\n".join(command)))

    fields: dict[str, int] = {}
    for timing in (from_names, from_config_lines, from_command):
        for field in _FIELDS_BY_SUFFIX.values():
            value = getattr(timing, field)
            if value is not None:
                fields[field] = value
    return ServerTiming(**fields)


def find_slowest_timing(timings: Iterable[ServerTiming]) -> ServerTiming | None:
    """Return the timing with the longest stabilization period, or None if none was reported."""
    reported = (timing for timing in timings if timing != UNKNOWN_TIMING)
    return max(reported, key=lambda timing: timing.stabilization_period, default=None)


def _build_timing(settings: Iterable[tuple[str, str]]) -> ServerTiming:
    fields: dict[str, int] = {}
    for key, value in settings:
        normalized = key.replace("_", "").replace(".", "").lower()
        setting = next((name for suffix, name in _FIELDS_BY_SUFFIX.items() if normalized.endswith(suffix)), None)
        if setting is not None and int(value) > 0:
            fields[setting] = int(value)
    return ServerTiming(**fields)
