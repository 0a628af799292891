"""Reads a member's id and role from its log, for servers that do not report them."""

import asyncio
import re
import time
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import NamedTuple, cast

from msgspec import Struct

from zktui.clients.zookeeper.admin.parsers import format_excerpt
from zktui.clients.zookeeper.admin.server_id import UNKNOWN_IDENTITY, ServerIdentity
from zktui.core.interfaces import LogBatch, LogSource
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import ServerMode
from zktui.readers.failures.log_tail import read_log_tail
lazy from zktui.core.logs.parser import expand_json

READ_TIMEOUT = 2.0
"""Seconds to wait for the tail of a log."""
_ID_TAIL_LINES = 300
_ROLE_TAIL_LINES = 5000
"""The tail is long because a role is logged only when it begins, and may last for months."""
_ROLE_CACHE_TTL = 15.0
"""Seconds until a log is read again for its server's role."""
_MYID_PATTERN = re.compile(r"(?:\[myid:|\[?QuorumPeer\[myid=|Starting quorum peer, myid=)(\d{1,9})\b")
"""Matches a server's id in the line prefix, the main thread's name, or the startup line (ZooKeeper 3.4 to 3.9)."""

_ROLE_PATTERN = re.compile(
    r"Peer state changed: (looking|leading|following|observing)\b"  # 3.6 and later
    r"|\b(LOOKING|LEADING|FOLLOWING|OBSERVING)(?=\s*$|\")"
)
_MODES_BY_ROLE = {
    "leading": ServerMode.LEADER,
    "following": ServerMode.FOLLOWER,
    "observing": ServerMode.OBSERVER,
    "looking": ServerMode.LOOKING,
}


class LoggedRole(NamedTuple):
    """The last role in a log, or the reason why it is unknown."""

    mode: ServerMode = ServerMode.UNKNOWN
    error: str = "no role found in the log"


class _CachedRole(Struct, frozen=True):
    description: str
    expires_at: float


class LoggedRoleCache:
    """The last logged roles of members that do not report theirs.

    They are for display only. A log proves nothing, because a frozen server never logs that it lost its role.
    """

    def __init__(self, logs: LogSource) -> None:
        self._logs = logs
        self._cache: dict[str, _CachedRole] = {}
        """The last result, by pod UID."""

    async def describe_role(self, pod: PodKey, container: str) -> str:
        now = time.monotonic()
        cached = self._cache.get(pod.uid)
        if cached is not None and cached.expires_at > now:
            return cached.description

        self._cache = {uid: entry for uid, entry in self._cache.items() if entry.expires_at > now}
        role = await read_role(self._logs, pod, container)
        description = role.error or f"last role in the log: {role.mode}"
        self._cache[pod.uid] = _CachedRole(description, expires_at=now + _ROLE_CACHE_TTL)
        return description


async def read_role(logs: LogSource, pod: PodKey, container: str) -> LoggedRole:
    """Return the last role in the container's log."""
    role = LoggedRole()
    for batch in await read_log_tail(logs, pod, container, _ROLE_TAIL_LINES, READ_TIMEOUT):
        mode = _find_last_mode(batch)
        if mode is not None:
            role = LoggedRole(mode, error="")
        elif batch.end_reason and not batch.lines and role.error:
            cause = format_excerpt(batch.end_reason, 160)
            return LoggedRole(error=f"cannot read the role from the log: {cause}")
    return role


def _find_last_mode(batch: LogBatch) -> ServerMode | None:
    for line in reversed(batch.lines):
        if not line.marker and (match := _ROLE_PATTERN.search(expand_json(line.text))):
            role = match[1] or match[2]
            return _MODES_BY_ROLE[role.lower()]
    return None


async def read_identity(logs: LogSource, pod: PodKey, container: str) -> ServerIdentity:
    """Return the server id in the container's newest log lines, if they all agree on it."""
    stream = cast("AsyncGenerator[LogBatch]", logs.follow(pod, container, tail=_ID_TAIL_LINES))
    try:
        async with asyncio.timeout(READ_TIMEOUT), aclosing(stream):
            async for batch in stream:
                if ids := _find_server_ids(batch):
                    return ServerIdentity(ids.pop()) if len(ids) == 1 else UNKNOWN_IDENTITY
    except TimeoutError:
        pass
    return UNKNOWN_IDENTITY


def _find_server_ids(batch: LogBatch) -> set[int]:
    ids: set[int] = set()
    for line in batch.lines:
        if not line.marker:
            ids.update(int(myid) for myid in _MYID_PATTERN.findall(line.text))
    return ids
