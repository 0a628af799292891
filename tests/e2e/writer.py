"""An ordinary ZooKeeper client that writes continuously and records which writes were acknowledged.

It uses kazoo's default session timeout and failover. Each write creates its own znode, so every acknowledged write can
be verified at the end through each member, after a sync.
"""

import contextlib
import itertools
import threading
import time
import uuid
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

from tests.deadline import DEADLINE
from tests.e2e.quorum_stats import WriteStats

WRITE_INTERVAL = 0.05
"""Seconds between two writes, provided that the replies arrive that fast."""
WRITE_TIMEOUT = 2 * DEADLINE
"""Seconds until a write with no outcome is abandoned. Kazoo normally fails it sooner."""
KAZOO_ERRORS = (KazooException, KazooTimeoutError)


class ContinuousWriter:
    """A client that writes from `start` until `stop`.

    `hosts` are the `address:port` values that DNS would return, and may change at any time. `options` are passed to
    `KazooClient`. `start` raises kazoo's error if no server is reachable.
    """

    def __init__(self, hosts: Iterable[str], **options: Any) -> None:
        self.root = f"/judge-{uuid.uuid4().hex[:12]}"
        self._options = options
        # Kazoo has no type annotations.
        self._client: Any = KazooClient(hosts=",".join(hosts), **options)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._write_loop, name="writer", daemon=True)
        self._acknowledged: list[tuple[float, str]] = []
        self._unanswered: list[str] = []
        self._started_at = 0.0
        self._ended_at = 0.0

    def start(self) -> None:
        self._client.start(timeout=DEADLINE)
        self._client.create(self.root)
        self._started_at = time.monotonic()
        self._thread.start()

    def set_hosts(self, hosts: Iterable[str]) -> None:
        """Update the addresses that the ensemble's name resolves to. The current connection stays open."""
        if hosts := ",".join(hosts):
            self._client.set_hosts(hosts)

    @property
    def acknowledged(self) -> int:
        return len(self._acknowledged)

    def stop(self) -> None:
        """Stop writing and wait for the last write to finish."""
        self._ended_at = time.monotonic()
        self._stopping.set()
        self._thread.join(WRITE_TIMEOUT)

    def _write_loop(self) -> None:
        number = 0
        while not self._stopping.is_set():
            started_at = time.monotonic()
            number += 1
            name = f"{number:08d}"
            try:
                self._client.create_async(f"{self.root}/{name}", b"").get(timeout=WRITE_TIMEOUT)
            except KAZOO_ERRORS:
                self._unanswered.append(name)
            else:
                self._acknowledged.append((time.monotonic(), name))
            self._stopping.wait(max(0.0, started_at + WRITE_INTERVAL - time.monotonic()))

    def verify(self, members: Mapping[str, str]) -> WriteStats:
        """Check every acknowledged write through each member, then delete the znodes. Call this only after `stop`.

        `members` maps member names to `address:port`, or to "" for a member without an address.
        """
        acknowledged = {name for _, name in self._acknowledged}
        lost: dict[str, Sequence[str]] = {}
        unchecked: list[str] = []
        for member, host in members.items():
            children = _list_children(host, self.root, self._options) if host else None
            if children is None:
                unchecked.append(member)
            else:
                lost[member] = sorted(acknowledged - children)
        with contextlib.suppress(*KAZOO_ERRORS):
            self._delete_znodes()
        self._client.stop()
        self._client.close()
        gap, gap_start, is_open = find_longest_gap(
            self._started_at, [at for at, _ in self._acknowledged], self._ended_at
        )
        return WriteStats(len(acknowledged), len(self._unanswered), gap, gap_start, lost, tuple(unchecked), is_open)

    def _delete_znodes(self) -> None:
        # Without a timeout, kazoo would block for as long as no server is available.
        names = self._client.get_children_async(self.root).get(timeout=DEADLINE)
        for removal in [self._client.delete_async(f"{self.root}/{name}") for name in names]:
            removal.get(timeout=DEADLINE)
        self._client.delete_async(self.root).get(timeout=DEADLINE)


def find_longest_gap(started_at: float, acknowledged: Sequence[float], ended_at: float) -> tuple[float, float, bool]:
    """Return the longest time without an acknowledged write, when it began, and whether it was open at the end."""
    times = [started_at, *acknowledged]
    closed = [(later - earlier, earlier, False) for earlier, later in itertools.pairwise(times)]
    return max([*closed, (ended_at - times[-1], times[-1], True)])


def _list_children(host: str, path: str, options: Mapping[str, Any]) -> set[str] | None:
    """Return a znode's children through this member after a sync with the leader, or None if the request fails."""
    client: Any = KazooClient(hosts=host, **options)
    try:
        client.start(timeout=DEADLINE)
        client.sync_async(path).get(timeout=DEADLINE)
        return set(client.get_children_async(path).get(timeout=DEADLINE))
    except NoNodeError:
        return set()
    except KAZOO_ERRORS:
        return None
    finally:
        client.stop()
        client.close()
