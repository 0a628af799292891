"""A kazoo client that keeps changing the number of znodes, in single writes and in large multis."""

import random
import threading
from contextlib import suppress

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError

from tests.deadline import DEADLINE

REPLY_TIMEOUT = 5.0
MAX_BATCHES = 8


class ChurningClient:
    """Creates and deletes batches of znodes about `rate` times a second, until its context ends."""

    def __init__(self, hosts, path, rate, batch_sizes=(1, 1, 1, 200), seed=1):
        self.kazoo = KazooClient(hosts, timeout=30)
        self.rate = rate
        self.batch_sizes = batch_sizes
        self.multis = 0
        self._path = path
        self._rng = random.Random(seed)
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._keep_writing, daemon=True)

    def __enter__(self):
        self.kazoo.start(DEADLINE)
        self.kazoo.ensure_path(self._path)
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stopped.set()
        self._thread.join(DEADLINE)
        self.kazoo.stop()
        self.kazoo.close()

    def _keep_writing(self):
        batches = []
        while not self._stopped.wait(self._rng.expovariate(self.rate)):
            multi = self.kazoo.transaction()
            self.multis += 1
            if len(batches) > self._rng.randrange(MAX_BATCHES):
                for path in batches.pop(0):
                    multi.delete(path)
            else:
                batches.append([f"{self._path}/{self.multis}-{n}" for n in range(self._rng.choice(self.batch_sizes))])
                for path in batches[-1]:
                    multi.create(path)
            with suppress(KazooException, KazooTimeoutError):  # A test may stop the server.
                multi.commit_async().get(timeout=REPLY_TIMEOUT)
