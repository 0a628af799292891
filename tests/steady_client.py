"""A kazoo client that loads a real server, and measures its own requests."""

import threading
import time
from contextlib import suppress

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError

from tests.deadline import DEADLINE

REPLY_TIMEOUT = 5.0


class SteadyClient:
    """Reads or writes one znode at most `rate` times a second, until its context ends."""

    def __init__(self, host, path, rate, *, writes=False):
        self.kazoo = KazooClient(host, timeout=30)
        self._path = path
        self._pause = 1 / rate
        self._writes = writes
        self._finished = []
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._send_requests, daemon=True)

    def __enter__(self):
        self.kazoo.start(DEADLINE)
        self.kazoo.ensure_path(self._path)
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stopped.set()
        self._thread.join(DEADLINE)
        with suppress(KazooException, KazooTimeoutError):
            self.kazoo.delete_async(self._path).get(timeout=REPLY_TIMEOUT)
        self.kazoo.stop()
        self.kazoo.close()

    def measure_rate(self, since, until=None):
        until = until or time.monotonic()
        return len(self._list_durations(since, until)) / (until - since)

    def measure_milliseconds(self, since, until=None):
        durations = self._list_durations(since, until or time.monotonic())
        return 1000 * sum(durations) / len(durations)

    def _list_durations(self, since, until):
        return [end - start for start, end in self._finished if since <= end <= until]

    def _send_requests(self):
        while not self._stopped.is_set():
            start = time.monotonic()
            with suppress(KazooException, KazooTimeoutError):  # A test may kill the server.
                reply = self.kazoo.set_async(self._path, b"x") if self._writes else self.kazoo.get_async(self._path)
                reply.get(timeout=REPLY_TIMEOUT)
                self._finished.append((start, time.monotonic()))
            self._stopped.wait(start + self._pause - time.monotonic())
