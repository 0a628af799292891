"""On which ports a server is asked, as charts and images say it."""

from __future__ import annotations

import random

import pytest

from zktui.core.discovery.client_ports import ListenPorts, infer_listen_ports, parse_listen_ports
from zktui.core.kube.objects import Container

PEERS = (("server", 2888), ("election", 3888))


def made(*command: str, ports: tuple[tuple[str, int], ...] = (), env: tuple[tuple[str, str], ...] = ()) -> Container:
    return Container("zookeeper", "zookeeper:3.9", command, ports, env)


@pytest.mark.parametrize(
    ("container", "right"),
    [
        (made(), ListenPorts(2181)),
        (made(ports=(("client", 2282), *PEERS)), ListenPorts(2282)),
        (made(ports=(("zk", 2282), ("zk-leader", 2888), ("zk-election", 3888), ("metrics", 9505))), ListenPorts(2282)),
        (made(ports=PEERS), ListenPorts(2181)),
        (made(ports=(("client", 2888), ("follower", 2181))), ListenPorts(2181)),
        (made("sh", "-c", "start-zookeeper --client_port=2281"), ListenPorts(2281)),
        (made("/opt/kafka/zookeeper_run.sh", ports=(("tcp-clients", 2181),)), ListenPorts(12181, 2181)),
        # Of the official image
        (made(env=(("ZOO_SERVERS", "server.1=a:2888:3888;2191 server.2=b:2888:3888;2191"),)), ListenPorts(2191)),
        (made(env=(("ZOO_CFG_EXTRA", "secureClientPort=2281\nadmin.serverPort=9090"),)), ListenPorts(None, 2281, 9090)),
        (made(env=(("ZOO_ADMINSERVER_ENABLED", "false"),)), ListenPorts(2181, None, None)),
        (made(env=(("JVMFLAGS", "-Xmx1g -Dzookeeper.admin.serverPort=8081"),)), ListenPorts(2181, None, 8081)),
        # Of Bitnami's
        (made(env=(("ZOO_PORT_NUMBER", "2191"), ("ZOO_TLS_PORT_NUMBER", "3181"))), ListenPorts(2191)),
        (
            made(
                ports=(("client-tls", 3181), ("follower", 2888), ("election", 3888)),
                env=(("ZOO_PORT_NUMBER", "2181"), ("ZOO_TLS_CLIENT_ENABLE", "true"), ("ZOO_TLS_PORT_NUMBER", "3181")),
            ),
            ListenPorts(None, 3181),
        ),
        (
            made(ports=(("client", 2181), ("client-tls", 3181)), env=(("ZOO_ENABLE_ADMIN_SERVER", "no"),)),
            ListenPorts(2181, 3181, None),
        ),
        # Of Confluent's
        (
            made(env=(("ZOOKEEPER_CLIENT_PORT", "22181"), ("ZOOKEEPER_SECURE_CLIENT_PORT", "2182"))),
            ListenPorts(22181, 2182),
        ),
    ],
)
def test_what_a_manifest_says(container: Container, right: ListenPorts) -> None:
    assert infer_listen_ports(container) == right


@pytest.mark.parametrize(
    ("text", "right"),
    [
        ("clientPort=2181\nserver.1=a:2888:3888", ListenPorts(2181)),
        ("secureClientPort = 2281\nserver.1=a:2888:3888", ListenPorts(None, 2281)),
        ("server.1=a:2888:3888;0.0.0.0:2191\nserver.2=b:2888:3888;2191", ListenPorts(2191)),
        ("-Dzookeeper.admin.enableServer=false\nclientPort=2181", ListenPorts(2181, None, None)),
    ],
)
def test_what_zoo_cfg_says(text: str, right: ListenPorts) -> None:
    assert parse_listen_ports(text) == right


def test_a_peers_port_is_never_asked() -> None:
    rng = random.Random(16)
    for _ in range(300):
        peers = rng.sample(range(2000, 4000), 2)
        names = rng.sample(["client", "zookeeper", "server", "tcp-clients", "tls", "secure-client", "x", ""], 3)
        numbers = [*peers, rng.choice([2181, 2888, 3888, 2282])]
        line = f"server.1=0.0.0.0:{peers[0]}:{peers[1]}"
        ports = tuple(zip(names, numbers, strict=True))
        found = infer_listen_ports(made(ports=ports, env=(("ZOO_SERVERS", line),)))
        assert found.client not in {*peers, 2888, 3888} - {2181}
        assert found.secure not in {*peers, 2888, 3888}
        assert found.client or found.secure
