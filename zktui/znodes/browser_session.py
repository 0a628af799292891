"""Reads single znodes for the browser, and moves on to the next member when a session is lost."""

import threading
import time
from collections.abc import Callable, Collection, Sequence

from zktui.core.interfaces import BrowserError, BrowserSession, Znode
from zktui.core.interfaces.znodes import (
    ClientCredentials,
    ConnectionLostError,
    ZnodeAcl,
    ZnodeClient,
    ZnodeConnector,
    ZnodeError,
)
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, ZnodeChildren
from zktui.util.concurrency import DaemonThreadPool, run_in_daemon_thread
from zktui.util.natsort import sort_naturally
from zktui.znodes.acl import format_entry

READ_TIMEOUT = 5.0
"""Seconds for a short reply. A long one gets more time, because 12 MB take a while over a slow connection."""
_SECONDS_PER_CHILD = 1 / 50_000
_SECONDS_PER_BYTE = 1 / 250_000
_CLOSE_TIMEOUT = 0.9
_CLOSED_MESSAGE = "the browser session is closed"


class AnonymousConnector:
    """A `BrowserConnector` for anonymous reads through an ensemble's pods. `get_connector` runs in a worker thread."""

    def __init__(self, get_connector: Callable[[], ZnodeConnector]) -> None:
        self._get_connector = get_connector

    def open(self, ensemble: Ensemble, pods: Sequence[Pod]) -> BrowserSession:
        return FailoverSession(
            lambda failed: self._get_connector().open(ensemble, order_pods(pods, failed), ClientCredentials())
        )


def order_pods(pods: Sequence[Pod], failed: Collection[str]) -> list[Pod]:
    """Return the pods, with the ones named in `failed` last."""
    return sorted(pods, key=lambda pod: pod.name in failed)


class FailoverSession:
    """A `BrowserSession` over one client at a time. It has its own threads, so a long listing delays nothing else."""

    def __init__(self, open_client: Callable[[Collection[str]], ZnodeClient]) -> None:
        """`open_client` gets the names of the members that have just failed, and should try the others first."""
        self._open_client = open_client
        self._threads = DaemonThreadPool("zk-tree", 3)
        self._lock = threading.Lock()
        self._client: ZnodeClient | None = None
        self._closed = False
        self._last_failure = (0.0, "")
        """The `time.monotonic` time at which no member could be reached, and the reason."""

    @property
    def member_name(self) -> str:
        client = self._client
        if client is None or self._closed or not client.is_alive:
            return ""
        if client.is_read_only:
            return f"{client.member_name} (no quorum: read-only, may be stale)"
        return client.member_name

    async def get_children(self, path: str) -> ZnodeChildren:
        def read(client: ZnodeClient) -> ZnodeChildren:
            # The stat comes first, so a list that changes in between looks outdated and is read again.
            stat = _unwrap(client.get_stats([path], timeout=READ_TIMEOUT))
            _, lists = client.read((), [path], timeout=READ_TIMEOUT + stat.num_children * _SECONDS_PER_CHILD)
            return ZnodeChildren(path, sort_naturally(_unwrap(lists)), stat)

        return await self._run(read)

    async def stat(self, path: str) -> Znode:
        return await self._run(lambda client: _read_stat(client, path))

    async def get(self, path: str, limit: int = 1_048_576) -> Znode:
        """Return the znode with at most `limit` bytes of its data. The server always sends all of it."""

        def read(client: ZnodeClient) -> Znode:
            znode = _read_stat(client, path)
            values, _ = client.read([path], timeout=READ_TIMEOUT + znode.stat.data_length * _SECONDS_PER_BYTE)
            data, stat = _unwrap(values)
            return Znode(path, data and data[:limit], stat, znode.acl, truncated=stat.data_length > limit)

        return await self._run(read)

    async def close(self) -> None:
        """End the session within a second, whatever the server does. Reads in progress raise `BrowserError`."""
        self._closed = True
        self._threads.close()
        if self._client is not None:
            await run_in_daemon_thread(self._client.close, _CLOSE_TIMEOUT)

    async def _run[T](self, read: Callable[[ZnodeClient], T]) -> T:
        try:
            return await self._threads.run(lambda: self._read_with_failover(read))
        except RuntimeError:
            if not self._closed:
                raise
            raise BrowserError(_CLOSED_MESSAGE) from None
        except UnicodeDecodeError:
            raise BrowserError("the reply contains a name that is not valid UTF-8") from None

    def _read_with_failover[T](self, read: Callable[[ZnodeClient], T]) -> T:
        """Retry through other members, until none is reachable or one fails for the second time."""
        failed: set[str] = set()
        while True:
            client = self._connect(failed)
            try:
                return read(client)
            except ConnectionLostError:
                if client.member_name in failed:
                    raise
                failed.add(client.member_name)

    def _connect(self, failed: Collection[str]) -> ZnodeClient:
        requested_at = time.monotonic()
        with self._lock:
            if not self._closed and (self._client is None or not self._client.is_alive):
                self._reconnect(failed, requested_at)
            if self._closed or self._client is None:
                raise BrowserError(_CLOSED_MESSAGE)
            return self._client

    def _reconnect(self, failed: Collection[str], requested_at: float) -> None:
        """Replace the client. The caller holds the lock."""
        failed_at, reason = self._last_failure
        if failed_at > requested_at:  # another read tried every member while this one waited for the lock
            raise ConnectionLostError(reason)

        if self._client is not None:
            self._client.close()
        try:
            self._client = self._open_client(failed)
        except ConnectionLostError as error:
            self._last_failure = (time.monotonic(), error.reason)
            raise

        if self._closed:  # `close` does not take the lock, so it may have missed the new client
            self._client.close()


def _read_stat(client: ZnodeClient, path: str) -> Znode:
    """Return the stat, with the ACL if it is readable."""
    (reply,) = client.get_acls([path], timeout=READ_TIMEOUT)
    if isinstance(reply, ZnodeAcl):
        return Znode(path, data=b"", stat=reply.stat, acl=tuple(map(format_entry, reply.entries)))
    if reply.not_found:
        raise reply
    return Znode(path, data=b"", stat=_unwrap(client.get_stats([path], timeout=READ_TIMEOUT)))


def _unwrap[T](replies: Sequence[T | ZnodeError]) -> T:
    reply = replies[0]
    if isinstance(reply, ZnodeError):
        raise reply
    return reply
