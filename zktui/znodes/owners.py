"""Finds the owner of an ephemeral znode: its session, client and pod."""

import asyncio
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Protocol
from urllib.parse import unquote

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserError, Reply, Success, Znode
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.metrics import ClientConnection
from zktui.core.zookeeper.types import Ensemble, Stat
from zktui.readers.load.client_pods import ClientPods, PodLocator
from zktui.znodes.formats.detect import decode_layers, is_plain_text
from zktui.znodes.formats.known_apps import describe_known_znode
from zktui.znodes.locks import describe_queue
from zktui.znodes.paths import get_basename
from zktui.znodes.reader import ZnodeReader
from zktui.znodes.stat import get_owner_session

CACHE_TTL = 15.0
"""Seconds for which the mapping from sessions to clients is cached."""
MAX_NAME_LENGTH = 100
"""The longest value, in characters, that is treated as a client's name."""
MAX_DECODED_NAME_LENGTH = 10_000
"""More than a screen can show."""
_MAX_DESCRIBED_BYTES = 1 << 18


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
        """Return the client that owns an ephemeral znode: its pod or node, else its address, or "" if it is unknown."""
        session = get_owner_session(stat)
        age = time.monotonic() - self._fetched_at
        if age > CACHE_TTL or (session not in self._clients and age > CACHE_TTL / 5):
            await self._refresh_clients()
        client = self._clients.get(session, "")
        host = await self._pods.look_up(client)
        return host.label if host is not None else client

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
                self._clients |= {hex(client.session): client.address for client in reply.value if client.session}


async def explain_znode(reader: ZnodeReader, owners: OwnerResolver, znode: Znode, names: Sequence[str]) -> list[str]:
    """Return lines on a znode's purpose, its owner and any waiting clients. `names` are its children, if known."""
    text = await _extract_text(znode)
    lines: list[str | None] = [describe_known_znode(znode.path, text)]
    if session := get_owner_session(znode.stat):
        owner = await owners.resolve(znode.stat)
        owner_note = f" of {owner}" if owner else ""
        lines.append(f"Ephemeral: session {session}{owner_note}")
    with suppress(BrowserError):  # the holder has just disconnected, or the ACL forbids reading
        lines.append(await describe_queue(reader, partial(_describe_client, owners), znode, names))
    lines.append(_describe_encoded_name(get_basename(znode.path)))
    return [line for line in lines if line]


def _describe_encoded_name(name: str) -> str:
    """Return a line with the decoded form of a percent-encoded name, or "" for any other name."""
    try:
        decoded = unquote(name, errors="strict")
    except UnicodeDecodeError:
        return ""
    return "" if decoded == name else f"Decoded name: {decoded[:MAX_DECODED_NAME_LENGTH]}"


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
