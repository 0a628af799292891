"""Finds the owner of an ephemeral znode (its session, client and pod), and the clients that wait for a lock."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Protocol
from urllib.parse import unquote

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserError, Reply, Success, Znode
from zktui.core.kube.objects import Pod
from zktui.core.load.client_pods import ClientPods, PodLocator
from zktui.core.zookeeper.metrics import ClientConnection
from zktui.core.zookeeper.types import Ensemble, Stat
from zktui.znodes.formats.detect import decode_layers, is_plain_text
from zktui.znodes.formats.known_apps import describe_known_znode
from zktui.znodes.paths import get_basename, get_parent_path, join_path
from zktui.znodes.reader import ZnodeReader
from zktui.znodes.sequence import parse_sequence_number, sort_by_sequence
from zktui.znodes.stat import get_owner_session

CACHE_TTL = 15.0
"""Seconds for which the mapping from sessions to clients is cached."""
MAX_QUEUE_LENGTH = 1_000
"""The most children for which the order of a lock's queue is shown."""
MAX_NAMED_WAITERS = 3
MAX_NAME_LENGTH = 100
"""The longest value, in characters, that is treated as a client's name."""
MAX_DECODED_NAME_LENGTH = 10_000
"""More than a screen can show."""
_MAX_DESCRIBED_BYTES = 1 << 18
_QUEUE_NAME_PATTERN = re.compile(r"lock|latch|elect|leader|mutex|semaphore|barrier", re.IGNORECASE)


class ClientLister(Protocol):
    """The part of `MemberClient` that this module needs."""

    async def read_connections(
        self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0
    ) -> Reply[tuple[ClientConnection, ...]]: ...


class OwnerResolver:
    """Maps sessions to clients by querying the members, and clients to pods by querying the API server.

    It queries only on demand, and caches the results.
    """

    def __init__(self, members: ClientLister, cluster: PodLocator) -> None:
        self._members = members
        self._pods = ClientPods(cluster)
        self._view: EnsembleView | None = None
        self._clients: dict[str, str] = {}
        self._fetched_at = -CACHE_TTL

    def set_ensemble(self, view: EnsembleView | None) -> None:
        if view is None or self._view is None or view.key != self._view.key:
            self._clients = {}
            self._fetched_at = -CACHE_TTL
        self._view = view

    async def resolve(self, stat: Stat) -> str:
        """Return the client that owns an ephemeral znode: its pod, or else its address, or "" if it is unknown."""
        session = get_owner_session(stat)
        age = time.monotonic() - self._fetched_at
        if age > CACHE_TTL or (session not in self._clients and age > CACHE_TTL / 5):
            await self._refresh_clients()
        client = self._clients.get(session, "")
        pod = await self._pods.look_up(client)
        return f"pod {pod}" if pod else client

    async def _refresh_clients(self) -> None:
        view = self._view
        self._fetched_at = time.monotonic()
        if view is None:
            return
        pods = [member.pod for member in view.members if member.role.is_serving]
        replies = await asyncio.gather(*(self._members.read_connections(view.ensemble, pod) for pod in pods))
        self._clients = {}
        for reply in replies:
            if isinstance(reply, Success):
                self._clients |= {hex(client.session): client.address for client in reply.value}


async def explain_znode(
    reader: ZnodeReader, owners: OwnerResolver, znode: Znode, names: Sequence[str] = ()
) -> list[str]:
    """Return lines on a znode's purpose, its owner and any waiting clients. `names` are its children, if known."""
    text = await _extract_text(znode)
    lines = [describe_known_znode(znode.path, text)]
    if session := get_owner_session(znode.stat):
        owner = await owners.resolve(znode.stat)
        owner_note = f" of {owner}" if owner else ""
        lines.append(f"Ephemeral: session {session}{owner_note}")
    with suppress(BrowserError):  # the holder has just disconnected, or the ACL forbids reading
        lines.append(await _describe_queue(reader, owners, znode, names))
    lines.append(_describe_encoded_name(get_basename(znode.path)))
    return [line for line in lines if line]


def _describe_encoded_name(name: str) -> str:
    """Return a line with the decoded form of a percent-encoded name, or "" for any other name."""
    try:
        decoded = unquote(name, errors="strict")
    except UnicodeDecodeError:
        return ""
    return "" if decoded == name else f"Decoded name: {decoded[:MAX_DECODED_NAME_LENGTH]}"


async def _describe_queue(reader: ZnodeReader, owners: OwnerResolver, znode: Znode, names: Sequence[str]) -> str:
    """Describe the lock's holder and its waiters in order. The znode may be the lock or an entry in its queue."""
    name = get_basename(znode.path)
    is_entry = bool(get_owner_session(znode.stat)) and parse_sequence_number(name) is not None
    if is_entry:
        path = get_parent_path(znode.path)
        lock = await reader.stat(path)
        queue = await _read_queue(reader, path, lock.stat)
    elif _may_be_queue(znode, names):
        path = znode.path
        queue = await _read_queue(reader, path, znode.stat, known_names=names)
    else:
        return ""
    if not queue:
        return ""

    first = await reader.get(join_path(path, queue[0]))
    if not get_owner_session(first.stat):
        return ""  # a work queue, not waiting clients
    prefix = "Leader is" if re.search(r"latch|elect|leader|/n_", f"{path}/{queue[0]}") else "Lock held by"
    line = f"{prefix} {await _describe_client(owners, first)}"
    if is_entry:
        position = queue.index(name) if name in queue else 0
        line = "First in line" if position == 0 else f"Queued behind {position}: {line[0].lower()}{line[1:]}"

    waiters = await _describe_waiters(reader, owners, path, queue[1:])
    return f"{line}; {waiters}"


def _may_be_queue(znode: Znode, child_names: Sequence[str]) -> bool:
    if not znode.stat.num_children:
        return False
    has_sequential_child = bool(sort_by_sequence(child_names[:MAX_QUEUE_LENGTH]))
    return has_sequential_child or _QUEUE_NAME_PATTERN.search(get_basename(znode.path)) is not None


async def _read_queue(reader: ZnodeReader, path: str, stat: Stat, known_names: Sequence[str] = ()) -> list[str]:
    """Return the names of the sequential children in order, or none if there are too many children."""
    if stat.num_children > MAX_QUEUE_LENGTH:
        return []
    if known_names:
        return sort_by_sequence(known_names)
    children = await reader.get_children(path)
    return sort_by_sequence(children.names)


async def _describe_waiters(reader: ZnodeReader, owners: OwnerResolver, path: str, names: Sequence[str]) -> str:
    if not names:
        return "no waiters"

    clients: list[str] = []
    for name in names[:MAX_NAMED_WAITERS]:
        entry = await reader.get(join_path(path, name))
        clients.append(await _describe_client(owners, entry))
    if len(names) > MAX_NAMED_WAITERS:
        clients.append("…")
    return f"{len(names)} waiting: {', '.join(clients)}"


async def _describe_client(owners: OwnerResolver, znode: Znode) -> str:
    """Return the client's pod or address, or else the name that it stored in the znode, or else its session."""
    text = (await _extract_text(znode)).strip()
    if client := await owners.resolve(znode.stat):
        return client
    is_name = 0 < len(text) <= MAX_NAME_LENGTH and "\n" not in text and not text.startswith("{")
    return text if is_name else f"session {get_owner_session(znode.stat)}"


async def _extract_text(znode: Znode) -> str:
    if not znode.data or len(znode.data) > _MAX_DESCRIBED_BYTES:
        return ""
    if is_plain_text(znode.data):
        return znode.data.decode()
    decoded = await asyncio.to_thread(decode_layers, znode.data)
    return decoded.readable_text or ""
