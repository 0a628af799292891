"""Fakes for members with unusual client ports: a Dialer keyed by port, and a scripted AdminServer."""

import errno
import json
import socket
from collections.abc import Callable, Mapping

from tests.unit.clients.zookeeper.servers import Address
from zktui.core.interfaces import DialError
from zktui.core.kube.objects import PodKey

NOT_SERVING = "This ZooKeeper instance is not currently serving requests"
VOTERS = {str(n): {"server_addresses": [f"zk-{n - 1}:2888"], "learner_type": "participant"} for n in (1, 2, 3)}


class FakePortDialer:
    """A Dialer that connects by pod name and port, and refuses connections to all other ports."""

    def __init__(self) -> None:
        self.addresses: dict[tuple[str, int], Address] = {}
        self.dialed: list[tuple[str, int]] = []

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        self.dialed.append((pod.name, port))
        if (pod.name, port) not in self.addresses:
            raise DialError(errno.ECONNREFUSED, "connection refused")
        return socket.create_connection(self.addresses[pod.name, port], timeout)


def make_server_stats(role: str, zxid: int = 0x100000002) -> dict[str, object]:
    """Return a `server_stats` reply as ZooKeeper 3.9.4 sends it."""
    server = {"server_state": role, "last_processed_zxid": zxid, "num_alive_client_connections": 2}
    server |= {"outstanding_requests": 0, "min_latency": 0, "avg_latency": 0.5, "max_latency": 3}
    version = "3.9.4-7246445ec281f3dbf53dc54e970c914f39713903, built on 2025-08-19 19:53 UTC"
    return {"version": version, "read_only": False, "server_stats": server, "node_count": 5, "error": None}


def make_admin_handler(
    replies: Mapping[str, Mapping[str, object]], commands: list[str]
) -> Callable[[bytes, socket.socket], bytes | None]:
    """Return a `ScriptedServer` handler that acts as AdminServer. Commands that are not in `replies` are unknown."""

    def reply(first: bytes, sock: socket.socket) -> bytes | None:
        if not first:  # a pre-dialed connection that was never used
            return None
        with sock.makefile("rb") as lines:
            command = lines.readline().split()[0].rpartition(b"/")[2].decode()
            assert all(line.strip() for line in iter(lines.readline, b"\r\n"))
        commands.append(command)
        body = replies.get(command, {"error": f"Unknown command: {command}"})
        return b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps({**body, "command": command}).encode()

    return reply
