"""Tests for inferring a server's listen ports from the conventions of charts and images."""

import random

import pytest

from zktui.core.discovery.client_ports import ListenPorts, infer_listen_ports, parse_listen_ports
from zktui.core.kube.objects import Container

PEER_PORTS = (("server", 2888), ("election", 3888))


def make_container(
    *command: str, ports: tuple[tuple[str, int], ...] = (), env: tuple[tuple[str, str], ...] = ()
) -> Container:
    return Container("zookeeper", "zookeeper:3.9", command, ports, env)


@pytest.mark.parametrize(
    ("container", "expected"),
    [
        (make_container(), ListenPorts(2181)),
        (make_container(ports=(("client", 2282), *PEER_PORTS)), ListenPorts(2282)),
        (
            make_container(ports=(("zk", 2282), ("zk-leader", 2888), ("zk-election", 3888), ("metrics", 9505))),
            ListenPorts(2282),
        ),
        (make_container(ports=PEER_PORTS), ListenPorts(2181)),
        (make_container(ports=(("client", 2888), ("follower", 2181))), ListenPorts(2181)),
        (make_container("sh", "-c", "start-zookeeper --client_port=2281"), ListenPorts(2281)),
        (make_container("/opt/kafka/zookeeper_run.sh", ports=(("tcp-clients", 2181),)), ListenPorts(12181, 2181)),
        # The official image
        (
            make_container(env=(("ZOO_SERVERS", "server.1=a:2888:3888;2191 server.2=b:2888:3888;2191"),)),
            ListenPorts(2191),
        ),
        (
            make_container(env=(("ZOO_CFG_EXTRA", "secureClientPort=2281\nadmin.serverPort=9090"),)),
            ListenPorts(None, 2281, 9090),
        ),
        (make_container(env=(("ZOO_ADMINSERVER_ENABLED", "false"),)), ListenPorts(2181, None, None)),
        (
            make_container(env=(("JVMFLAGS", "-Xmx1g -Dzookeeper.admin.serverPort=8081"),)),
            ListenPorts(2181, None, 8081),
        ),
        # Bitnami's image
        (make_container(env=(("ZOO_PORT_NUMBER", "2191"), ("ZOO_TLS_PORT_NUMBER", "3181"))), ListenPorts(2191)),
        (
            make_container(
                ports=(("client-tls", 3181), ("follower", 2888), ("election", 3888)),
                env=(("ZOO_PORT_NUMBER", "2181"), ("ZOO_TLS_CLIENT_ENABLE", "true"), ("ZOO_TLS_PORT_NUMBER", "3181")),
            ),
            ListenPorts(None, 3181),
        ),
        (
            make_container(ports=(("client", 2181), ("client-tls", 3181)), env=(("ZOO_ENABLE_ADMIN_SERVER", "no"),)),
            ListenPorts(2181, 3181, None),
        ),
        # Confluent's image
        (
            make_container(env=(("ZOOKEEPER_CLIENT_PORT", "22181"), ("ZOOKEEPER_SECURE_CLIENT_PORT", "2182"))),
            ListenPorts(22181, 2182),
        ),
    ],
)
def test_infer_listen_ports_from_manifest(container: Container, expected: ListenPorts) -> None:
    assert infer_listen_ports(container) == expected


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("clientPort=2181\nserver.1=a:2888:3888", ListenPorts(2181)),
        ("secureClientPort = 2281\nserver.1=a:2888:3888", ListenPorts(None, 2281)),
        ("server.1=a:2888:3888;0.0.0.0:2191\nserver.2=b:2888:3888;2191", ListenPorts(2191)),
        ("-Dzookeeper.admin.enableServer=false\nclientPort=2181", ListenPorts(2181, None, None)),
    ],
)
def test_parse_listen_ports_from_zoo_cfg(text: str, expected: ListenPorts) -> None:
    assert parse_listen_ports(text) == expected


def test_peer_port_is_never_inferred_as_client_port() -> None:
    rng = random.Random(16)
    for _ in range(300):
        peer_ports = rng.sample(range(2000, 4000), 2)
        names = rng.sample(["client", "zookeeper", "server", "tcp-clients", "tls", "secure-client", "x", ""], 3)
        numbers = [*peer_ports, rng.choice([2181, 2888, 3888, 2282])]
        line = f"server.1=0.0.0.0:{peer_ports[0]}:{peer_ports[1]}"
        ports = tuple(zip(names, numbers, strict=True))
        inferred = infer_listen_ports(make_container(ports=ports, env=(("ZOO_SERVERS", line),)))
        assert inferred.client not in {*peer_ports, 2888, 3888} - {2181}
        assert inferred.secure not in {*peer_ports, 2888, 3888}
        assert inferred.client or inferred.secure
