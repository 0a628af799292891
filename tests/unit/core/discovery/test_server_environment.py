"""Tests for detection by `ZOO_SERVERS`, space-separated flag values, and the client port's address."""

import pytest

from zktui.core.discovery.client_ports import infer_listen_ports, parse_listen_ports
from zktui.core.discovery.detect import detect_server_container
from zktui.core.kube.objects import Container
from zktui.core.zookeeper.timing import infer_timing

SERVER_LINES = "server.1=zk-0.zk:2888:3888;2181 server.2=zk-1.zk:2888:3888;2181"
CONNECT_STRING = "zk-0.zk:2181,zk-1.zk:2181"


@pytest.mark.parametrize(
    ("image", "env", "is_server"),
    [
        ("acme/coordination:4", {"ZOO_SERVERS": SERVER_LINES}, True),
        ("acme/coordination:4", {"ZOO_SERVERS": "zk-0.zk:2888:3888::1 zk-1.zk:2888:3888::2"}, True),
        ("acme/coordination:4", {"ZOO_SERVERS": "server.1=[fd00::1]:2888:3888"}, True),
        ("acme/kafka:3", {"ZOO_SERVERS": "$(PEERS)", "ZOO_MY_ID": "1"}, True),
        ("acme/billing:4", {"ZOO_SERVERS": CONNECT_STRING}, False),
        ("acme/billing:4", {"ZOO_SERVERS": "[fd00::1:2]:2181"}, False),
        ("acme/billing:4", {"ZOO_SERVERS": "10.0.0.1:2181,10.0.0.2:2181/chroot"}, False),
        ("acme/kafka:3", {"ZOO_SERVERS": SERVER_LINES}, False),
        ("acme/zookeeper-exporter", {"ZOO_SERVERS": SERVER_LINES, "ZOO_MY_ID": "1"}, False),
    ],
)
def test_zoo_servers_variable_marks_server(image: str, env: dict[str, str], is_server: bool) -> None:
    server = detect_server_container([Container("main", image, env=tuple(env.items()))], {})
    assert (server is not None) is is_server
    assert server is None or "variable ZOO_SERVERS" in server.evidence


def test_zoo_servers_without_quorum_ports_is_detected_with_client_port() -> None:
    env = (("ZOO_SERVERS", "zk-0,zk-1,zk-2"),)
    container = Container("main", "acme/coordination", ports=(("client", 2181),), env=env)
    assert detect_server_container([container], {}) is not None


def test_client_labeled_like_its_servers_is_not_detected() -> None:
    container = Container("main", "acme/billing", env=(("ZOO_SERVERS", CONNECT_STRING),))
    assert detect_server_container([container], {"app": "zookeeper"}) is None


@pytest.mark.parametrize(
    "command",
    [
        ("start-zookeeper", "--client_port", "12181", "--tick_time", "500"),
        ("sh", "-c", "start-zookeeper --client_port 12181 --tick_time 500"),
        ("sh", "-c", 'start-zookeeper --client_port \\\n  "12181" --tick_time "500"'),
    ],
)
def test_flag_value_may_follow_space(command: tuple[str, ...]) -> None:
    assert infer_listen_ports(Container("zk", command=command)).client == 12181
    assert infer_timing(command, ()).tick_time == 500


@pytest.mark.parametrize(
    ("line", "address"),
    [
        ("clientPortAddress=10.1.2.3", "10.1.2.3"),
        ("secureClientPortAddress = zk-0.zk", "zk-0.zk"),
        ("clientPortAddress=0.0.0.0", ""),
        ("clientPortAddress=127.0.0.1", ""),
        ("# clientPortAddress=10.1.2.3", ""),
    ],
)
def test_only_address_that_excludes_localhost_is_kept(line: str, address: str) -> None:
    assert parse_listen_ports(f"clientPort=2181\n{line}\n").address == address
