"""An ensemble whose servers and clients know each other by certificates and by passwords."""

from __future__ import annotations

import json
import socket
import ssl
import subprocess
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import Stage, eventually, kubectl_program
from zktui.demo.kubelet import zk_distribution

MEMBERS = 3
MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule required"
JAAS = f"""Server {{ {MODULE} user_ann="secret"; }};
QuorumServer {{ {MODULE} user_peer="word"; }};
QuorumLearner {{ {MODULE} username="peer" password="word"; }};
"""
ZOO_CFG = """tickTime=2000
initLimit=10
syncLimit=5
dataDir=/data
clientPort=2181
secureClientPort=2281
serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
ssl.keyStore.location=/tls/key.p12
ssl.keyStore.password=changeit
ssl.trustStore.location=/tls/trust.p12
ssl.trustStore.password=changeit
sslQuorum=true
ssl.quorum.keyStore.location=/tls/key.p12
ssl.quorum.trustStore.location=/tls/trust.p12
fips-mode=false
authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
enforce.auth.enabled=true
enforce.auth.schemes=sasl
quorum.auth.enableSasl=true
quorum.auth.learnerRequireSasl=true
quorum.auth.serverRequireSasl=true
4lw.commands.whitelist=srvr
""" + "".join(f"server.{n + 1}=zoo-{n}.zoo:2888:3888\n" for n in range(MEMBERS))


def manifest() -> list[Any]:
    notes = {"zktui.demo/zoo.cfg": ZOO_CFG, "zktui.demo/jaas": JAAS}
    container = {"name": "server", "image": "example.org/any:1"}
    template = {"metadata": {"labels": {"app": "zoo"}, "annotations": notes}, "spec": {"containers": [container]}}
    sets = {"serviceName": "zoo", "replicas": MEMBERS, "podManagementPolicy": "Parallel", "template": template}
    service = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": {"app": "zoo"}}
    about = {"metadata": {"name": "zoo"}}
    return [
        {"apiVersion": "v1", "kind": "Service", **about, "spec": {**service, "ports": [{"port": 2888}]}},
        {
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            **about,
            "spec": {**sets, "selector": {"matchLabels": {"app": "zoo"}}},
        },
    ]


@pytest.fixture
def bare(tmp_path: Path) -> Generator[Stage]:
    if kubectl_program() is None:
        pytest.skip("kubectl is not on the PATH, and not built yet (make e2e)")
    playing = Stage(tmp_path, 3, 0)
    try:
        eventually("the kubeconfig", playing.kubeconfig.exists)
        yield playing
    finally:
        playing.strike()


def typed(stage: Stage, *words: str) -> str:
    ended = stage.kubectl(*words)
    assert ended.code == 0, ended
    return ended.out


def mode(address: str, context: ssl.SSLContext) -> str:
    """What a member says by TLS that it is; empty where it does not answer."""
    told = b""
    try:
        with socket.create_connection((address, 2281), 10) as plain, context.wrap_socket(plain) as secured:
            secured.sendall(b"srvr")
            while more := secured.recv(4096):
                told += more
    except (ConnectionError, TimeoutError):
        return ""
    return next((line[6:] for line in told.decode().splitlines() if line.startswith("Mode: ")), "")


def listed(address: str, *properties: str) -> str:
    """What ZooKeeper's own client prints that asks for the root's children."""
    found = zk_distribution.find_distribution(lambda _: None)
    client = [str(found.java), "-Dzookeeper.fips-mode=false", *properties, "-cp", found.classpath]
    words = ["org.apache.zookeeper.ZooKeeperMain", "-server", f"{address}:2181", "ls", "/"]
    done = subprocess.run([*client, *words], capture_output=True, text=True, timeout=CLUSTER_DEADLINE, check=False)
    return done.stdout + done.stderr


@pytest.mark.sample
def test_certificates_and_passwords_are_asked_for(bare: Stage, tmp_path: Path) -> None:
    path = tmp_path / "manifest.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": manifest()}))
    typed(bare, "apply", "-f", str(path))

    def running() -> list[str]:
        pods = json.loads(typed(bare, "get", "pods", "-o", "json"))["items"]
        ready = [pod["status"]["podIP"] for pod in pods if pod["status"].get("phase") == "Running"]
        return ready if len(ready) == MEMBERS else []

    addresses = eventually("running pods", running)
    # As on a real cluster, who has a server's key store can be its client.
    (tmp_path / "key").write_text(typed(bare, "exec", "zoo-0", "--", "cat", "/tls/key.p12"))
    known = ssl.create_default_context(cadata=typed(bare, "exec", "zoo-1", "--", "cat", "/tls/trust.p12"))
    known.check_hostname = False
    known.load_cert_chain(tmp_path / "key")

    def modes() -> list[str]:
        found = sorted(mode(address, known) for address in addresses)
        return found if all(found) else []

    assert eventually("a quorum", modes) == ["follower", "follower", "leader"]
    stranger = ssl.create_default_context(cadata=typed(bare, "exec", "zoo-1", "--", "cat", "/tls/trust.p12"))
    stranger.check_hostname = False
    with pytest.raises(ssl.SSLError, match="bad certificate"):
        mode(addresses[0], stranger)

    (tmp_path / "jaas").write_text(f'Client {{ {MODULE} username="ann" password="secret"; }};')
    assert "[zookeeper]" in listed(addresses[0], f"-Djava.security.auth.login.config={tmp_path / 'jaas'}")
    assert "client failed to authenticate" in listed(addresses[0])
