"""Whose a znode is: the session of an ephemeral one, the client and pod behind it, and who waits for a lock."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Protocol

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserError, Reply, Success, Znode
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, Stat
from zktui.znodes.formats.detect import peel
from zktui.znodes.formats.known_apps import in_turn, known, number_of
from zktui.znodes.reader import Reader
from zktui.znodes.stat import session_of
from zktui.znodes.tree_model import join, name_of, parent_of

KEPT = 15.0
"""Seconds for which it is known which client has which session."""
MOST = 1_000
"""Children of a znode beyond which nobody is told in what order they wait."""
NAMED = 3
"""Of those who wait, so many are named."""
SHORT = 100
"""Characters of a value that may be somebody's name."""
_QUEUES = re.compile(r"lock|latch|elect|leader|mutex|semaphore|barrier", re.IGNORECASE)


class Clients(Protocol):
    """`core.interfaces.Members`, as far as it is needed here."""

    async def read_client_addresses(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> Mapping[str, str]: ...


class Pods(Protocol):
    """`core.interfaces.Cluster`, likewise."""

    async def list_pods_by_ip(self, address: str) -> Reply[tuple[Pod, ...]]: ...


class Owners:
    """Asks members for their clients, and the API server for their pods; each seldom, and only when somebody looks."""

    def __init__(self, members: Clients, cluster: Pods) -> None:
        self._members = members
        self._cluster = cluster
        self._view: EnsembleView | None = None
        self._clients: dict[str, str] = {}
        self._asked = -KEPT
        self._pods: dict[str, tuple[float, str]] = {}

    def aim(self, view: EnsembleView | None) -> None:
        if view is None or self._view is None or view.key != self._view.key:
            self._clients, self._asked = {}, -KEPT
        self._view = view

    async def of(self, stat: Stat) -> str:
        """The client whose session a znode belongs to: its pod, else its address; empty where nobody tells."""
        session = session_of(stat)
        age = time.monotonic() - self._asked
        if age > KEPT or (session not in self._clients and age > KEPT / 5):
            await self._ask()
        client = self._clients.get(session, "")
        return await self._pod(client.rpartition(":")[0].strip("[]")) or client

    async def _ask(self) -> None:
        view, self._asked = self._view, time.monotonic()
        if view is None:
            return
        pods = [member.pod for member in view.members if member.role.is_serving]
        told = await asyncio.gather(*(self._members.read_client_addresses(view.ensemble, pod) for pod in pods))
        self._clients = {session: address for one in told for session, address in one.items()}

    async def _pod(self, address: str) -> str:
        if not address:
            return ""
        at, name = self._pods.get(address, (-4 * KEPT, ""))
        if time.monotonic() - at > 4 * KEPT:
            reply = await self._cluster.list_pods_by_ip(address)
            # Pods of the host's network share its address: of several it can be any.
            found = reply.value if isinstance(reply, Success) else ()
            name = f"pod {found[0].namespace}/{found[0].name}" if len(found) == 1 else ""
            self._pods[address] = time.monotonic(), name
        return name


async def explain(reader: Reader, owners: Owners, znode: Znode, names: Sequence[str] = ()) -> list[str]:
    """Lines on what a znode is for, whose it is, and who waits. `names`: its children, where they are known."""
    text = _text(znode)
    lines = [known(znode.path, text)]
    if session := session_of(znode.stat):
        who = await owners.of(znode.stat)
        lines.append(f"Ephemeral: session {session}{f' of {who}' if who else ''}")
    with suppress(BrowserError):  # whoever held it has just gone, or its ACL keeps it from being read
        lines.append(await _queue(reader, owners, znode, names))
    return [line for line in lines if line]


async def _queue(reader: Reader, owners: Owners, znode: Znode, names: Sequence[str]) -> str:
    """Who holds the lock, and who waits for it in what order: of the znode itself, or among its children."""
    stat, path = znode.stat, znode.path
    mine = name_of(path) if session_of(stat) and number_of(name_of(path)) is not None else ""
    if mine:
        path = parent_of(path)
        stat = (await reader.stat(path)).stat
    elif not (stat.num_children and (in_turn(names[:MOST]) or _QUEUES.search(name_of(path)))):
        return ""
    if stat.num_children > MOST:
        return ""
    queue = in_turn(names if names and not mine else (await reader.get_children(path)).names)
    if not queue:
        return ""
    first = await reader.get(join(path, queue[0]))
    if not session_of(first.stat):
        return ""  # things to be done in their order, not clients that wait
    held = "Led by" if re.search(r"latch|elect|leader|/n_", f"{path}/{queue[0]}") else "Lock held by"
    line = f"{held} {await _name(owners, first)}"
    if mine:
        place = queue.index(mine) if mine in queue else 0
        line = "First in line" if place == 0 else f"{place} before it: {line[0].lower()}{line[1:]}"
    waiting = queue[1:]
    if not waiting:
        return f"{line}; nobody waits"
    named = [await _name(owners, await reader.get(join(path, name))) for name in waiting[:NAMED]]
    more = ", …" if len(waiting) > NAMED else ""
    return f"{line}; {len(waiting)} wait{'s' if len(waiting) == 1 else ''}: {', '.join(named)}{more}"


async def _name(owners: Owners, znode: Znode) -> str:
    """The client's pod; else what it wrote of itself; else its session."""
    text = _text(znode).strip()
    told = text if 0 < len(text) <= SHORT and "\n" not in text and not text.startswith("{") else ""
    return await owners.of(znode.stat) or told or f"session {session_of(znode.stat)}"


def _text(znode: Znode) -> str:
    if not znode.data or len(znode.data) > 1 << 18:
        return ""
    found = peel(znode.data)
    return found.text if found.text is not None else "\n".join(found.rows)
