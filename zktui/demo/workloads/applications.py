"""What each client pod does with its session.

A pod sets only the ephemeral znode that its own session created, so it overwrites nothing in a `--keep` directory.
"""

import json
import random
import time
from typing import Any, ClassVar

from zktui.demo.workloads.sample_tree import FEATURES_PATH, SAMPLE_ZNODES, TOPICS_PATH


class Application:
    """The work of one pod. Its methods block, and raise kazoo's errors."""

    name: ClassVar[str]
    """The name of the Deployment."""
    replicas: ClassVar[int]
    interval: ClassVar[float]
    """The mean pause between two calls of `work`, in seconds."""

    def __init__(self, client: Any, pod_name: str) -> None:
        self.client = client
        self.own_path = f"/services/{self.name}/{pod_name}"

    def prepare(self) -> None:
        """Create the sample tree if the ensemble is empty, and register the pod."""
        if self.client.get_children("/") == ["zookeeper"]:
            # If another pod is faster, the transaction fails as a whole.
            transaction = self.client.transaction()
            for path, value in SAMPLE_ZNODES.items():
                transaction.create(path, value)
            transaction.commit()
        self.write_heartbeat()

    def work(self) -> None:
        raise NotImplementedError

    def write_heartbeat(self) -> None:
        """Create or update the pod's ephemeral znode."""
        value = json.dumps({"port": 8080, "heartbeat": int(time.time())}).encode()
        stat = self.client.exists(self.own_path)
        session_id, _password = self.client.client_id or (None, None)
        if stat is None:
            self.client.create(self.own_path, value, ephemeral=True, makepath=True)
        elif stat.ephemeralOwner == session_id:
            self.client.set(self.own_path, value, version=stat.version)


class Orders(Application):
    """A service that mostly reads its settings."""

    name = "orders"
    replicas = 3
    interval = 1.0

    def work(self) -> None:
        self.write_heartbeat()
        self.client.get_children(TOPICS_PATH)
        for _ in range(random.randint(1, 16)):  # noqa: S311  # only varies the load
            self.client.get(FEATURES_PATH)


class Billing(Application):
    """A worker that writes while it holds a lock. The other replica waits for that lock."""

    name = "billing"
    replicas = 2
    interval = 0.4

    def __init__(self, client: Any, pod_name: str) -> None:
        super().__init__(client, pod_name)
        self._lock = client.Lock(f"/locks/{self.name}", identifier=pod_name)

    def work(self) -> None:
        lock = self._lock
        # kazoo does not notice that the lock's znode was deleted, or has expired.
        if lock.is_acquired and not self.client.exists(f"{lock.path}/{lock.node}"):
            lock.release()
        if not lock.is_acquired:
            self.client.ensure_path(lock.path)
            lock.acquire()
        self.write_heartbeat()


class Indexer(Application):
    """A faulty client that floods the ensemble."""

    name = "indexer"
    replicas = 1
    interval = 0.03
    READS_PER_WRITE = 100

    def prepare(self) -> None:
        """Register the pod without the sample tree, because the fault also works on a demo that has no clients."""
        self.write_heartbeat()

    def work(self) -> None:
        for _ in range(self.READS_PER_WRITE):
            self.client.get_async(self.own_path)
        # A session's requests are answered in order, so this also waits for the reads.
        self.write_heartbeat()
