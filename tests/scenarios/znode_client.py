"""Read and write znodes through chosen members, over the API server's port-forward."""

import socket
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.deadline import DEADLINE
from zktui.clients.kube.connect import connect
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.core.kube.objects import PodKey

CLIENT_PORT = 2181


class ZnodeTestClient:
    """An ordinary client of the ensemble, separate from zktui's znode browser."""

    def __init__(self, kubeconfig: Path) -> None:
        self._connection = connect(str(kubeconfig))

    def close(self) -> None:
        self._connection.close()

    def create(self, member: dict[str, Any], path: str, data: bytes) -> None:
        """Create a znode through one member. A majority has acknowledged the write when this returns."""
        with self._open_session(member) as session:

            def request(client: Any) -> Any:
                return client.create_async(path, data)

            session.call(request, 10.0)

    def get(self, member: dict[str, Any], path: str) -> bytes:
        """Read a znode through one member, after a sync with its leader."""
        with self._open_session(member) as session:
            session.call(lambda client: client.sync_async(path), 10.0)
            return session.call(lambda client: client.get_async(path), 10.0)[0]

    def list_children(self, member: dict[str, Any], path: str) -> list[str]:
        """Return the sorted names of a znode's children through one member, after a sync with its leader."""
        with self._open_session(member) as session:
            session.call(lambda client: client.sync_async(path), 10.0)
            names, _ = session.call(lambda client: client.get_children_async(path, include_data=True), 10.0)
            return sorted(names)

    @contextmanager
    def _open_session(self, member: dict[str, Any]) -> Generator[ZooKeeperSession]:
        pod = PodKey("default", str(member["pod"]), str(member["uid"]))
        session = ZooKeeperSession(self._connection.dialer, pod, CLIENT_PORT)
        session.open(15.0)
        try:
            yield session
        finally:
            session.close(2.0)


def send_four_letter_word(sock: socket.socket, word: bytes) -> bytes:
    """Send a four-letter word and return everything that arrives until the server closes the connection."""
    sock.settimeout(DEADLINE)
    sock.sendall(word)
    reply = b""
    while chunk := sock.recv(4096):
        reply += chunk
    return reply
