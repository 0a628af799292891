"""The ZooKeeper session of one client pod, which connects from that pod's address."""

import logging
import random
import socket
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import SequentialThreadingHandler

from zktui.demo.workloads.applications import Application

SESSION_TIMEOUT = 30.0
CONNECTION_RETRY = {"max_tries": -1, "delay": 0.1, "max_delay": 1.0}
"""kazoo's own delay grows without a useful limit, and can outlast the session."""
POLL_INTERVAL = 0.05

# Without a handler, Python would print kazoo's warning about every reconnect.
logging.getLogger("kazoo").addHandler(logging.NullHandler())


class _PodNetwork(SequentialThreadingHandler):
    """A kazoo handler that connects from the pod's address, until it is cut off."""

    def __init__(self, pod_ip: str) -> None:
        super().__init__()
        self._pod_ip = pod_ip
        self._socket: socket.socket | None = None
        self.is_cut = False

    def create_connection(self, *_: Any, **options: Any) -> socket.socket:
        if self.is_cut:
            raise ConnectionAbortedError
        self._socket = socket.create_connection(
            options["address"], timeout=options["timeout"], source_address=(self._pod_ip, 0)
        )
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self._socket

    def cut(self) -> None:
        self.is_cut = True
        if self._socket is not None:
            with suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)


class PodSession:
    """Runs an application in a thread, until `close` or `abandon`. No method blocks.

    `number` selects the server that the session tries first, which spreads the sessions over the members.
    """

    def __init__(
        self, application: type[Application], *, pod_name: str, pod_ip: str, servers: Sequence[str], number: int
    ) -> None:
        self._number = number
        self._network = _PodNetwork(pod_ip)
        self._client: Any = KazooClient(
            hosts=self._format_hosts(servers),
            randomize_hosts=False,
            timeout=SESSION_TIMEOUT,
            handler=self._network,
            connection_retry=CONNECTION_RETRY,
        )
        self._application = application(self._client, pod_name)
        self._stopping = threading.Event()
        self.is_prepared = False
        self.is_closed = False

        self._client.start_async()
        threading.Thread(target=self._work, name=pod_name, daemon=True).start()

    def set_servers(self, servers: Sequence[str]) -> None:
        """Set the addresses for the next reconnect."""
        self._client.set_hosts(self._format_hosts(servers))

    def close(self) -> None:
        """Close the session, as a process does on SIGTERM."""
        if not self._stopping.is_set():
            self._stopping.set()
            threading.Thread(target=self._stop_client, daemon=True).start()

    def abandon(self) -> None:
        """Leave the session to expire, as a process does that loses power."""
        self._network.cut()
        self.close()

    def _format_hosts(self, servers: Sequence[str]) -> str:
        first = self._number % len(servers)
        return ",".join([*servers[first:], *servers[:first]])

    def _work(self) -> None:
        while not self._stopping.wait(self._choose_pause()):
            # Elections and the user's own changes make requests fail. The next round tries again.
            with suppress(KazooException):
                if self.is_prepared:
                    self._application.work()
                else:
                    self._application.prepare()
                    self.is_prepared = True

    def _choose_pause(self) -> float:
        if not self.is_prepared and not self._client.connected:
            return POLL_INTERVAL
        return self._application.interval * random.uniform(0.5, 1.5)  # noqa: S311  # only varies the load

    def _stop_client(self) -> None:
        # Only a connected client can close its session, so wait out an election.
        deadline = time.monotonic() + SESSION_TIMEOUT
        while not self._client.connected and not self._network.is_cut and time.monotonic() < deadline:
            time.sleep(POLL_INTERVAL)

        with suppress(KazooException):
            self._client.stop()
            self._client.close()
        self.is_closed = True
