"""Reads many znodes without overloading the server.

A server builds each reply in memory, and one large multiRead can exhaust its heap. So the stat is read first, and
values and child lists are then requested in batches sized by `dataLength` and `numChildren`. One request is outstanding
at a time. It is sized for `TARGET_REPLY_BYTES`, which leaves room for znodes that grow between the stat and the read.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

from zktui.core.interfaces.znodes import AclEntry, ZnodeAcl, ZnodeClient, ZnodeError, ZnodeErrorReason, ZnodeValue
from zktui.core.zookeeper.types import Stat
from zktui.util.fast_tuple import make_tuple

TARGET_REPLY_BYTES = 4_000_000
"""The expected size of one reply: half of the 8 MB limit. A larger value or child list is requested alone."""
MAX_BATCH_SIZE = 2_000
"""The most znodes in one request."""
ASSUMED_NAME_BYTES = 1_000
"""The size assumed for each child's name, which the stat does not report."""
_REPLY_OVERHEAD = 100


class ZnodeState(NamedTuple):
    """One znode as it was read. `data` and `acl` are None unless they were requested and readable."""

    path: str
    stat: Stat
    """The stat, which is all zeros if the server denied access to it."""
    data: bytes | None = None
    acl: tuple[AclEntry, ...] | None = None
    read_error: str = ""
    """Why the data or the children could not be read, or ""."""

    def as_denied(self) -> ZnodeState:
        return self._replace(read_error=ZnodeErrorReason.NO_AUTH.value)


def batched[T](items: Iterable[T], get_size: Callable[[T], int], max_count: int = MAX_BATCH_SIZE) -> Iterator[list[T]]:
    """Yield lists of at most `max_count` items and `TARGET_REPLY_BYTES`. A larger item is yielded alone."""
    batch: list[T] = []
    total = 0
    for item in items:
        size = get_size(item)
        if batch and (len(batch) == max_count or total + size > TARGET_REPLY_BYTES):
            yield batch
            batch = []
            total = 0
        batch.append(item)
        total += size
    if batch:
        yield batch


def fetch_stats(client: ZnodeClient, paths: Sequence[str]) -> list[ZnodeState | None]:
    """Return the stat of each path, or None if it does not exist."""
    if not paths:
        return []

    znodes: list[ZnodeState | None] = []
    for path, reply in zip(paths, client.get_stats(paths), strict=True):
        if isinstance(reply, Stat):
            znodes.append(make_tuple(ZnodeState, (path, reply, None, None, "")))
        else:
            znodes.append(_resolve_error(ZnodeState(path, Stat()), reply))
    return znodes


def fetch_acls(client: ZnodeClient, paths: Sequence[str]) -> list[ZnodeState | None]:
    """Return the stat and the ACL of each path, or None if it does not exist."""
    replies = client.get_acls(paths) if paths else []
    denied = [reply.path for reply in replies if isinstance(reply, ZnodeError) and reply.denied]
    stats = dict(zip(denied, fetch_stats(client, denied), strict=True))  # older servers give a stat to any client

    znodes: list[ZnodeState | None] = []
    for path, reply in zip(paths, replies, strict=True):
        if isinstance(reply, ZnodeAcl):
            znodes.append(make_tuple(ZnodeState, (path, reply.stat, None, reply.entries, "")))
        else:
            znodes.append(_resolve_error(stats.get(path) or ZnodeState(path, Stat()), reply))
    return znodes


def fetch_values(client: ZnodeClient, znodes: Iterable[ZnodeState | None]) -> Iterator[ZnodeState | None]:
    """Yield each znode with its data added, or None if it does not exist. The stats must be recent."""
    for batch in batched(znodes, _estimate_value_size):
        paths = [znode.path for znode in batch if znode is not None and not znode.read_error]
        replies = iter(client.read(paths)[0] if paths else ())
        for znode in batch:
            if znode is None or znode.read_error:
                yield znode
            else:
                yield _with_value(znode, next(replies))


def fetch_znodes(client: ZnodeClient, paths: Sequence[str]) -> Iterator[ZnodeState | None]:
    """Yield the stat, the ACL and the data of each path, or None if it does not exist."""
    return fetch_values(client, fetch_acls(client, paths))


def fetch_znode(client: ZnodeClient, path: str, *, value: bool = True) -> ZnodeState:
    """Return one znode with its ACL. Raises `ZnodeError` if it does not exist or cannot be read."""
    (znode,) = fetch_znodes(client, [path]) if value else fetch_acls(client, [path])
    if znode is None:
        raise ZnodeError(path, ZnodeErrorReason.NO_NODE)
    if znode.read_error:
        raise ZnodeError(path, ZnodeErrorReason.NO_AUTH)
    return znode


def is_readable(client: ZnodeClient, path: str) -> bool:
    """Return False if the znode exists and its ACL forbids reading it."""
    (znode,) = fetch_values(client, fetch_stats(client, [path]))
    return znode is None or not znode.read_error


class ChildLister:
    """Reads child lists in bounded batches. The assumed size of a name grows when longer names are seen."""

    def __init__(self, client: ZnodeClient) -> None:
        self._client = client
        self._name_bytes = ASSUMED_NAME_BYTES

    def estimate_size(self, znode: ZnodeState) -> int:
        return _REPLY_OVERHEAD + znode.stat.num_children * self._name_bytes

    def fetch(self, znodes: Iterable[ZnodeState]) -> Iterator[list[str] | ZnodeError]:
        for batch in batched(znodes, self.estimate_size):
            _, child_lists = self._client.read((), [znode.path for znode in batch])
            for names in child_lists:
                if isinstance(names, list) and names:
                    self._name_bytes = max(self._name_bytes, 3 * sum(map(len, names)) // len(names))
                yield names


def _estimate_value_size(znode: ZnodeState | None) -> int:
    return 0 if znode is None else _REPLY_OVERHEAD + znode.stat.data_length


def _with_value(znode: ZnodeState, reply: ZnodeValue | ZnodeError) -> ZnodeState | None:
    if isinstance(reply, ZnodeError):
        return _resolve_error(znode, reply)
    # If the ACL is already out of date, keep its stat, so that a change based on it fails its version check.
    is_current = (reply.stat.czxid, reply.stat.aversion) == (znode.stat.czxid, znode.stat.aversion)
    stat = reply.stat if is_current or znode.acl is None else znode.stat
    return make_tuple(ZnodeState, (znode.path, stat, reply.data, znode.acl, ""))


def _resolve_error(znode: ZnodeState, error: ZnodeError) -> ZnodeState | None:
    """Return None for a missing znode and mark a forbidden one. Any other error is raised."""
    if error.not_found:
        return None
    if error.denied:
        return znode.as_denied()
    raise error
