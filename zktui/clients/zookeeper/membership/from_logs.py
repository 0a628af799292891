"""What a member's log shows of it, where it shows nobody itself: which server it is, and in which role."""

from __future__ import annotations

import asyncio
import re
import time
from contextlib import aclosing
from typing import TYPE_CHECKING, NamedTuple, cast

from zktui.clients.zookeeper.admin.parsers import format_excerpt
from zktui.clients.zookeeper.admin.server_id import UNTOLD, Identity
from zktui.core.diagnosis.log_tail import read_log_tail
from zktui.core.interfaces import LogBatch, LogSource
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import ServerMode

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator

PATIENCE = 2.0
"""Seconds for the log's end to come."""
_TAIL = 300
_LONG_TAIL = 5000
"""Lines: a role is told when it begins, and may last for months."""
_AGAIN = 15.0
"""Seconds until a log is read again for its server's role."""
_MYID = re.compile(r"(?:\[myid:|\[?QuorumPeer\[myid=|Starting quorum peer, myid=)(\d{1,9})\b")
"""As a server names itself: before each line, as its main thread, and at its start (ZooKeeper 3.4 to 3.9)."""

_ROLE = re.compile(
    r"Peer state changed: (looking|leading|following|observing)\b"  # 3.6 and later
    r"|\b(LOOKING|LEADING|FOLLOWING|OBSERVING)(?=\s*$|\")"
)
_ROLES = {
    "leading": ServerMode.LEADER,
    "following": ServerMode.FOLLOWER,
    "observing": ServerMode.OBSERVER,
    "looking": ServerMode.LOOKING,
}


class Logged(NamedTuple):
    """The role that a log told last, or why that is not known."""

    mode: ServerMode = ServerMode.UNKNOWN
    why: str = "its log does not show its role"


class LastRoles:
    """What members said last of their roles that tell them to nobody now: for people, since a log proves nothing. A
    server that is frozen takes nothing back."""

    def __init__(self, logs: LogSource) -> None:
        self._logs = logs
        self._told: dict[str, tuple[str, float]] = {}
        """By pod UID, in words, and until when that holds."""

    async def said(self, pod: PodKey, container: str) -> str:
        now = time.monotonic()
        if (told := self._told.get(pod.uid)) is None or told[1] <= now:
            self._told = {uid: each for uid, each in self._told.items() if each[1] > now}
            found = await read_role(self._logs, pod, container)
            told = self._told[pod.uid] = found.why or f"by its log it was {found.mode} last", now + _AGAIN
        return told[0]


async def read_role(logs: LogSource, pod: PodKey, container: str) -> Logged:
    """The role that its container's log told last."""
    found = Logged()
    for batch in await read_log_tail(logs, pod, container, _LONG_TAIL, PATIENCE):
        told = [match for line in batch.lines if not line.marker and (match := _ROLE.search(line.text))]
        if told:
            found = Logged(_ROLES[(told[-1][1] or told[-1][2]).lower()], "")
        elif batch.end_reason and not batch.lines and found.why:
            return Logged(why=f"its log, which shows its role, can't be read: {format_excerpt(batch.end_reason, 160)}")
    return found


async def read_id(logs: LogSource, pod: PodKey, container: str) -> Identity:
    """What the newest lines of its container agree on."""
    stream = cast("AsyncGenerator[LogBatch]", logs.follow(pod, container, tail=_TAIL))
    try:
        async with asyncio.timeout(PATIENCE), aclosing(stream):
            async for batch in stream:
                found = {int(told[1]) for line in batch.lines for told in _MYID.finditer(line.text) if not line.marker}
                if found:
                    return Identity(found.pop()) if len(found) == 1 else UNTOLD
    except TimeoutError:
        pass
    return UNTOLD
