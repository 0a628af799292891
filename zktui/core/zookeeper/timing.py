"""ZooKeeper's own clock: how long a tick is, and how many of them a member may take.

tickTime is 3000 ms where nobody sets it (ZooKeeperServer.DEFAULT_TICK_TIME); initLimit and syncLimit have to be set for
an ensemble, and what stands here are those of ZooKeeper's sample configuration.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from msgspec import Struct
from msgspec.structs import replace

TICK_TIME, INIT_LIMIT, SYNC_LIMIT = 3000, 10, 5

_KEYS = {
    "ticktime": "tick_time",
    "initlimit": "init_limit",
    "synclimit": "sync_limit",
    "minsessiontimeout": "min_session_timeout",
}
_SETTING = re.compile(
    r"(?P<key>tick_?time|init_?limit|sync_?limit|min_?session_?timeout)['\"]?\s*[=:]\s*['\"]?(?P<value>\d+)\b",
    re.IGNORECASE,
)
_SPACED_FLAG = re.compile(r"(--\w+)\s+(?=['\"]?\d)")
"""A flag whose number follows after a space, as in `--tick_time 2000`."""
_COMMENT = re.compile(r"^\s*#.*$", re.MULTILINE)


class Timing(Struct, frozen=True):
    """None is what nobody has told."""

    tick_time: int | None = None
    """Milliseconds."""
    init_limit: int | None = None
    """Ticks, as is the next."""
    sync_limit: int | None = None
    min_session_timeout: int | None = None
    """Milliseconds."""

    def whole(self) -> Timing:
        """Of a whole zoo.cfg: what it does not set is at its default."""
        return replace(self, tick_time=self.tick_time or TICK_TIME)

    @property
    def tells_dwell(self) -> bool:
        return self.tick_time is not None and self.sync_limit is not None

    @property
    def dwell(self) -> float:
        """Seconds of syncLimit ticks."""
        return (self.sync_limit or SYNC_LIMIT) * (self.tick_time or TICK_TIME) / 1000


UNTOLD = Timing()


def timing_in(text: str) -> Timing:
    """Of a zoo.cfg, a reply to `conf`, AdminServer's `configuration`, or a script that writes a zoo.cfg.

    The last word of each counts, as for a file of properties. A limit of 0 or less is none.
    """
    return _timing((m["key"], m["value"]) for m in _SETTING.finditer(_COMMENT.sub("", text)))


def declared(command: Iterable[str], env: Iterable[tuple[str, str]]) -> Timing:
    """What a container's manifest asks for: by its command, by a variable that holds lines of a zoo.cfg, or by one that
    is named after the setting, whatever an image's own prefix and spelling is (ZOO_TICK_TIME, PULSAR_PREFIX_tickTime).
    """
    variables = tuple(env)
    named = ((name, value) for name, value in variables if value.strip().isdecimal())
    lines = "\n".join(value for _, value in variables if "=" in value)
    found: dict[str, int] = {}
    for told in (_timing(named), timing_in(lines), timing_in(_SPACED_FLAG.sub(r"\1=", "\n".join(command)))):
        found.update((key, value) for key in _KEYS.values() if (value := getattr(told, key)) is not None)
    return Timing(**found)


def slowest(told: Iterable[Timing]) -> Timing | None:
    """The one by which a member may take longest; None where nobody has told."""
    return max((each for each in told if each != UNTOLD), key=lambda each: each.dwell, default=None)


def _timing(settings: Iterable[tuple[str, str]]) -> Timing:
    found: dict[str, int] = {}
    for key, value in settings:
        plain = key.replace("_", "").replace(".", "").lower()
        setting = next((name for end, name in _KEYS.items() if plain.endswith(end)), None)
        if setting is not None and int(value) > 0:
            found[setting] = int(value)
    return Timing(**found)
