"""Writes znodes before and during an operation, and finds those that are missing afterwards."""

import contextlib
import itertools
import logging
from collections.abc import Callable, Generator, Iterable, Mapping
from typing import Any

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

from tests.deadline import DEADLINE
from tests.e2e.writer import KAZOO_ERRORS
from tests.seeds.background import repeat_in_background

ROOT = "/ledger"
FIRST_ZNODES = tuple(f"before-{number}" for number in range(10))
WRITE_INTERVAL = 0.25
WRITE_TIMEOUT = 2.0

KAZOO_LOG = logging.getLogger(__name__)
KAZOO_LOG.disabled = True  # it would report each of the many lost connections


class Ledger:
    """`list_hosts` returns the `address:port` of each member, by name."""

    def __init__(self, list_hosts: Callable[[], Mapping[str, str]]) -> None:
        self._list_hosts = list_hosts
        self._numbers = itertools.count()
        self._acknowledged: set[str] = set()

    @contextlib.contextmanager
    def write(self) -> Generator[None]:
        """Create the first znodes, and then keep creating others during the block."""
        with _connect(self._list_hosts().values()) as client:
            for name in FIRST_ZNODES:
                client.create_async(f"{ROOT}/{name}", makepath=True).get(timeout=DEADLINE)
                self._acknowledged.add(name)
            with repeat_in_background(lambda: self._write_one(client), WRITE_INTERVAL):
                yield

    def find_lost(self, members: Iterable[str]) -> set[str]:
        """Return the acknowledged znodes that any of these serving members lacks."""
        hosts = self._list_hosts()
        lost: set[str] = set()
        for member in members:
            lost |= self._acknowledged - _list_znodes(hosts[member])
        return lost

    def _write_one(self, client: Any) -> None:
        if hosts := self._list_hosts():
            client.set_hosts(",".join(hosts.values()))
        if not client.connected:
            return
        name = f"during-{next(self._numbers)}"
        with contextlib.suppress(*KAZOO_ERRORS):
            client.create_async(f"{ROOT}/{name}").get(timeout=WRITE_TIMEOUT)
            self._acknowledged.add(name)


@contextlib.contextmanager
def _connect(hosts: Iterable[str]) -> Generator[Any]:
    retry = {"max_tries": -1, "max_delay": 0.5}
    client: Any = KazooClient(hosts=",".join(hosts), connection_retry=retry, logger=KAZOO_LOG)
    client.start(timeout=DEADLINE)
    try:
        yield client
    finally:
        client.stop()
        client.close()


def _list_znodes(host: str) -> set[str]:
    with _connect([host]) as client:
        try:
            client.sync_async(ROOT).get(timeout=DEADLINE)
            return set(client.get_children_async(ROOT).get(timeout=DEADLINE))
        except NoNodeError:
            return set()
