"""A server's `maxClientCnxns`, and how many of those connections zktui may use.

ZooKeeper counts connections by client address. A port-forward arrives from localhost, as the pod's exec probes do, so
zktui shares one limit with them. If a liveness probe cannot connect, the kubelet kills the member.
"""

import re
import sys

from msgspec import Struct

from zktui.core.kube.objects import Container
from zktui.util.java_properties import parse_properties

DEFAULT_LIMIT = 60
"""ZooKeeper's limit where zoo.cfg sets none."""
RESERVED_FOR_PROBES = 2
"""Connections that are left for a liveness and a readiness probe that coincide."""

_LIMIT_PATTERN = re.compile(r"\d{1,9}")
_JSON_PATTERN = re.compile(rb'"max_client_cnxns"\s*:\s*(\d{1,9})\b')
_SPEC_PATTERN = re.compile(r"""max[_-]?client[_-]?cnxns['"]?\s*[=:\s]\s*['"]?(\d{1,9})\b""", re.IGNORECASE)
_COMMENT_PATTERN = re.compile(r"^\s*#.*$", re.MULTILINE)


class ConnectionLimit(Struct, frozen=True):
    """One server's connection limit, as far as it is known."""

    value: int | None = None
    """The limit, or None if it is unknown. 0 means unlimited."""
    looked_up: bool = False
    """Whether the server or its zoo.cfg reported the value, or every source was tried."""
    exec_probes: bool = False

    @property
    def capacity(self) -> int:
        """The number of connections that zktui may have open at once."""
        if self.value is None and (self.exec_probes or not self.looked_up):
            return 1
        if self.value == 0:
            return sys.maxsize
        limit = DEFAULT_LIMIT if self.value is None else self.value
        return max(1, min(limit // 2, limit - RESERVED_FOR_PROBES))

    @property
    def reason(self) -> str:
        """The reason why zktui is restricted to one connection, or "" if it is not or the lookup is pending."""
        if self.capacity > 1:
            return ""
        if self.value is not None:
            return f"maxClientCnxns is {self.value}"
        return "maxClientCnxns is unknown and the pod has exec probes" if self.looked_up else ""

    @property
    def note(self) -> str:
        """The reason and its consequences, short enough for the line below the members' table."""
        if not self.reason:
            return ""
        cause = "maxClientCnxns unknown" if self.value is None else self.reason
        return f"{cause}: client probe and background sessions are off"


def parse_config_limit(text: str) -> int | None:
    """Return the limit in a zoo.cfg or a reply to `conf`. The last setting wins, and its line must be complete."""
    complete_lines = text.rpartition("\n")[0]
    value = parse_properties(complete_lines).get("maxClientCnxns", "")
    return int(value) if _LIMIT_PATTERN.fullmatch(value) else None


def parse_admin_limit(reply: bytes) -> int | None:
    """Return the limit in the AdminServer's `configuration`."""
    match = _JSON_PATTERN.search(reply)
    return int(match[1]) if match is not None else None


def find_declared_limit(container: Container) -> int | None:
    """Return the limit that a container's command or environment sets, or the strictest if there are several."""
    variables = [f"{name}={value}" for name, value in container.env]
    text = _COMMENT_PATTERN.sub("", "\n".join((*container.command, *variables)))
    values = [int(value) for value in _SPEC_PATTERN.findall(text)]
    return min(values, key=lambda value: value or sys.maxsize, default=None)  # 0 means unlimited.
