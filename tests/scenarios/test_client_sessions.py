"""What plans, runs and rollouts say about real client sessions."""

import socket
import struct
from contextlib import ExitStack

from tests.deadline import DEADLINE
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.waits import get_pod, wait_for_healthy
from tests.scenarios.znode_client import send_four_letter_word

CLOSE_REQUEST = struct.pack(">iii", 8, 1, -11)


def open_session(address: str) -> socket.socket:
    """Open a session with the longest timeout, which outlasts the test without a ping."""
    sock = socket.create_connection((address, 2181), DEADLINE)
    request = struct.pack(">iqiqi", 0, 0, 40_000, 0, 16) + bytes(17)
    sock.sendall(struct.pack(">i", len(request)) + request)
    assert sock.recv(100)
    return sock


def has_clients(address: str) -> bool:
    """Return whether `srvr` counts a connection besides the one that asks."""
    with socket.create_connection((address, 2181), DEADLINE) as sock:
        return b"Connections: 1" not in send_four_letter_word(sock, b"srvr").splitlines()


def test_plan_and_status_count_every_client_connection(cluster: ScenarioCluster, api) -> None:
    addresses = [get_pod(api, member["pod"])["status"]["podIP"] for member in wait_for_healthy(cluster)["members"]]
    for command in [("maintain", "--ensemble-nodes", "--plan"), ("status",)] * 2:
        # On real nodes, a server still counts the port-forwards of the previous command for about a second.
        wait_for("earlier connections to close", lambda: not any(map(has_clients, addresses)))
        with ExitStack() as stack:
            for address in addresses * 5:
                stack.callback(stack.enter_context(open_session(address)).sendall, CLOSE_REQUEST)
            document = cluster.zktui(*command, "-o", "json").json()
        groups = document["ensembles"] if command == ("status",) else document["nodes"]
        counts = [member["connections"] for group in groups for member in group["members"]]
        assert len(counts) == 3 and set(counts) <= {5, 6, 7}, "only the kubelet's two probes may count too"
