"""Says who holds a lock and who waits for it, as far as the layout of Curator's or kazoo's recipe proves it."""

import enum
import re
from collections.abc import Awaitable, Callable, Sequence
from itertools import takewhile
from typing import NamedTuple

from zktui.core.interfaces import BrowserError, Znode
from zktui.znodes.paths import get_basename, get_parent_path, join_path
from zktui.znodes.reader import MAX_AUTO_LIST, ZnodeReader
from zktui.znodes.sequence import parse_sequence_number, sort_by_sequence
from zktui.znodes.stat import get_owner_session

MAX_NAMED = 3
_ELECTION_NAME_PATTERN = re.compile(r"(?<![a-z])(?:leader|election)", re.IGNORECASE)
_MARKER_PATTERN = re.compile(r"(__(?:r?lock|READ|WRIT)__|(?<![^-])(?:lock|latch|lease)-)-?\d{1,10}$")
"""Matches what a recipe writes before the counter."""
_READ_MARKERS = ("__READ__", "__rlock__")
_LOCK_MARKERS = ({"lock-"}, {"__READ__", "__WRIT__"}, {"__rlock__", "__lock__"})
"""The entries that respect each other."""

ClientNamer = Callable[[Znode], Awaitable[str]]


class _Layout(enum.Enum):
    """What the first entries of a queue are."""

    LOCK = "lock held by"
    READ_LOCK = "read lock held by"
    SEMAPHORE = "semaphore held by"
    ELECTION = "leader is"
    SEMAPHORE_QUEUE = "waiting for a semaphore, in order:"
    """The lock inside a semaphore, whose first entry waits for a lease."""
    UNKNOWN = "entries in order:"


class _Queue(NamedTuple):
    path: str
    names: Sequence[str]
    """The sequential children, in order."""

    @property
    def markers(self) -> list[str | None]:
        return [match[1] if (match := _MARKER_PATTERN.search(name)) else None for name in self.names]

    def count_holders(self, layout: _Layout) -> int:
        if layout is _Layout.READ_LOCK:
            return len(list(takewhile(_READ_MARKERS.__contains__, self.markers)))
        return len(self.names) if layout is _Layout.SEMAPHORE else 1


async def describe_queue(
    reader: ZnodeReader, name_client: ClientNamer, znode: Znode, child_names: Sequence[str]
) -> str | None:
    """Describe the queue that the znode is, or is an entry of. Raises `BrowserError`."""
    queue = await _read_queue(reader, znode, child_names)
    if not queue.names:
        return None
    first = await reader.get(join_path(queue.path, queue.names[0]))
    if not get_owner_session(first.stat):
        return None  # a work queue, not waiting clients

    async def list_clients(names: Sequence[str]) -> str:
        entries = [await reader.get(join_path(queue.path, name)) for name in names[:MAX_NAMED]]
        clients = [await name_client(entry) for entry in entries]
        return ", ".join([*clients, "…"] if len(names) > MAX_NAMED else clients)

    layout = await _find_layout(reader, queue, first)
    name = get_basename(znode.path)
    position = queue.names.index(name) if znode.path != queue.path and name in queue.names else None
    if layout in (_Layout.UNKNOWN, _Layout.SEMAPHORE_QUEUE):
        text = f"{layout.value} {await list_clients(queue.names)}"
        return _capitalize(text) if position is None else f"Entry {position + 1} of {len(queue.names)}; {text}"

    holder_count = queue.count_holders(layout)
    waiters = queue.names[holder_count:]
    text = f"{layout.value} {await list_clients(queue.names[:holder_count])}; "
    text += f"{len(waiters)} waiting: {await list_clients(waiters)}" if waiters else "no waiters"
    if position is None:
        return _capitalize(text)
    return f"Queued behind {position}: {text}" if position >= holder_count else f"Not waiting: {text}"


def _capitalize(text: str) -> str:
    return text[0].upper() + text[1:]


async def _read_queue(reader: ZnodeReader, znode: Znode, child_names: Sequence[str]) -> _Queue:
    is_entry = bool(get_owner_session(znode.stat)) and parse_sequence_number(get_basename(znode.path)) is not None
    if not is_entry:
        return _Queue(znode.path, sort_by_sequence(child_names))

    parent = await reader.stat(get_parent_path(znode.path))
    if parent.stat.num_children > MAX_AUTO_LIST:
        return _Queue(parent.path, ())
    siblings = await reader.get_children(parent.path)
    return _Queue(parent.path, sort_by_sequence(siblings.names))


async def _find_layout(reader: ZnodeReader, queue: _Queue, first: Znode) -> _Layout:
    markers = set(queue.markers)
    name = get_basename(queue.path)
    if markers == {"latch-"}:
        return _Layout.ELECTION
    if markers == {"lease-"} and name == "leases":
        # Curator's client creates its lease before it waits, and stays in `locks` until it may use it.
        waiter_count = await _count_sibling_children(reader, queue.path, "locks")
        return _Layout.SEMAPHORE if waiter_count == 0 else _Layout.UNKNOWN
    if markers == {"lock-"} and name == "locks":
        lease_count = await _count_sibling_children(reader, queue.path, "leases")
        if lease_count != 0:
            return _Layout.UNKNOWN if lease_count is None else _Layout.SEMAPHORE_QUEUE
    if markers == {"__lock__"} and name.endswith("-__lock__"):
        return _Layout.SEMAPHORE_QUEUE

    if not any(markers <= family for family in _LOCK_MARKERS):
        return _Layout.UNKNOWN
    if "__WRIT__" in markers and await _has_writer_that_reads(reader, queue, first):
        return _Layout.UNKNOWN
    if queue.markers[0] in _READ_MARKERS:
        return _Layout.READ_LOCK
    return _Layout.ELECTION if _ELECTION_NAME_PATTERN.search(name) else _Layout.LOCK


async def _count_sibling_children(reader: ZnodeReader, path: str, sibling: str) -> int | None:
    """Return None if the sibling cannot be read."""
    try:
        znode = await reader.stat(join_path(get_parent_path(path), sibling))
    except BrowserError as error:
        return 0 if error.not_found else None
    return znode.stat.num_children


async def _has_writer_that_reads(reader: ZnodeReader, queue: _Queue, first: Znode) -> bool:
    """Curator lets a writer take the read lock too. Newer versions give that entry the writer's number."""
    numbers = [parse_sequence_number(name) for name in queue.names]
    if len(set(numbers)) < len(numbers):
        return True
    if queue.markers[0] != "__WRIT__":
        return False

    readers = [name for name, marker in zip(queue.names, queue.markers, strict=True) if marker == "__READ__"]
    entries = [await reader.stat(join_path(queue.path, name)) for name in readers[:MAX_NAMED]]
    return any(entry.stat.ephemeral_owner == first.stat.ephemeral_owner for entry in entries)
