"""An ordinary client that writes all the while, and remembers what it was promised.

Kazoo as it comes: its own session time-out, its own way of finding another server. Every write makes a znode of its
own, so that each acknowledged one can be looked for at the end, through every member, after a sync.
"""

from __future__ import annotations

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
from tests.e2e.quorum_stats import Writes

EVERY = 0.05
"""Seconds from one write to the next, as long as they are answered so fast."""
PATIENCE = 2 * DEADLINE
"""Seconds after which a write without any outcome is given up; kazoo ends them all sooner."""
FAILURES = (KazooException, KazooTimeoutError)


class Writer:
    """Writes from `start` until `stop`. Hosts are `address:port`, as DNS would say them; they may change at any time.

    Raises what kazoo raises when no server can be reached at `start`. `options` are for kazoo's clients.
    """

    def __init__(self, hosts: Iterable[str], **options: Any) -> None:
        self.root = f"/judge-{uuid.uuid4().hex[:12]}"
        # Kazoo ships no types.
        self._options = options
        self._client: Any = KazooClient(hosts=",".join(hosts), **options)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._write, name="writer", daemon=True)
        self._acknowledged: list[tuple[float, str]] = []
        self._unanswered: list[str] = []
        self._started_at = 0.0
        self._ended_at = 0.0

    def start(self) -> None:
        self._client.start(timeout=DEADLINE)
        self._client.create(self.root)
        self._started_at = time.monotonic()
        self._thread.start()

    def known(self, hosts: Iterable[str]) -> None:
        """What the ensemble's name resolves to from now on; the connection that there is stays."""
        if hosts := ",".join(hosts):
            self._client.set_hosts(hosts)

    @property
    def acknowledged(self) -> int:
        return len(self._acknowledged)

    def stop(self) -> None:
        """No more writes; returns when the last one has ended."""
        self._ended_at = time.monotonic()
        self._stopping.set()
        self._thread.join(PATIENCE)

    def _write(self) -> None:
        number = 0
        while not self._stopping.is_set():
            began = time.monotonic()
            number += 1
            name = f"{number:08d}"
            try:
                self._client.create_async(f"{self.root}/{name}", b"").get(timeout=PATIENCE)
            except FAILURES:
                self._unanswered.append(name)
            else:
                self._acknowledged.append((time.monotonic(), name))
            self._stopping.wait(max(0.0, began + EVERY - time.monotonic()))

    def outcome(self, members: Mapping[str, str]) -> Writes:
        """Look for every acknowledged write through each member, then remove them all. Only after `stop`.

        `members` are names to `address:port`, which is empty for one that has no address.
        """
        promised = {name for _, name in self._acknowledged}
        lost: dict[str, Sequence[str]] = {}
        unchecked: list[str] = []
        for member, host in members.items():
            found = _children(host, self.root, self._options) if host else None
            if found is None:
                unchecked.append(member)
            else:
                lost[member] = sorted(promised - found)
        with contextlib.suppress(*FAILURES):
            self._remove()
        self._client.stop()
        self._client.close()
        gap, begins, is_open = find_longest_gap(self._started_at, [at for at, _ in self._acknowledged], self._ended_at)
        return Writes(len(promised), len(self._unanswered), gap, begins, lost, tuple(unchecked), is_open)

    def _remove(self) -> None:
        # Each waited for with a limit: without one, kazoo waits as long as there is no server.
        names = self._client.get_children_async(self.root).get(timeout=DEADLINE)
        for removal in [self._client.delete_async(f"{self.root}/{name}") for name in names]:
            removal.get(timeout=DEADLINE)
        self._client.delete_async(self.root).get(timeout=DEADLINE)


def find_longest_gap(started: float, acknowledged: Sequence[float], ended: float) -> tuple[float, float, bool]:
    """Return the longest time without an acknowledged write, when it began, and whether it was open at the end."""
    times = [started, *acknowledged]
    closed = [(later - earlier, earlier, False) for earlier, later in itertools.pairwise(times)]
    return max([*closed, (ended - times[-1], times[-1], True)])


def _children(host: str, path: str, options: Mapping[str, Any]) -> set[str] | None:
    """Of a znode, through this very member, once it has caught up with the leader; None when it can't be asked."""
    client: Any = KazooClient(hosts=host, **options)
    try:
        client.start(timeout=DEADLINE)
        client.sync_async(path).get(timeout=DEADLINE)
        return set(client.get_children_async(path).get(timeout=DEADLINE))
    except NoNodeError:
        return set()
    except FAILURES:
        return None
    finally:
        client.stop()
        client.close()
