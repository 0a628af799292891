"""A test of an ensemble whose servers and clients authenticate with TLS certificates and SASL passwords."""

import json
import socket
import ssl
import subprocess
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.embedded.helpers import run_kubectl, start_empty_cluster
from tests.scenarios.cluster import ScenarioCluster, wait_for
from zktui.demo.kubelet import zk_distribution

MEMBER_COUNT = 3
LOGIN_MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule required"
JAAS = f"""Server {{ {LOGIN_MODULE} user_ann="secret"; }};
QuorumServer {{ {LOGIN_MODULE} user_peer="word"; }};
QuorumLearner {{ {LOGIN_MODULE} username="peer" password="word"; }};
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
""" + "".join(f"server.{n + 1}=zoo-{n}.zoo:2888:3888\n" for n in range(MEMBER_COUNT))


def make_manifest() -> list[Any]:
    annotations = {"zktui.demo/zoo.cfg": ZOO_CFG, "zktui.demo/jaas": JAAS}
    container = {"name": "server", "image": "example.org/any:1"}
    template = {"metadata": {"labels": {"app": "zoo"}, "annotations": annotations}, "spec": {"containers": [container]}}
    sts_spec = {"serviceName": "zoo", "replicas": MEMBER_COUNT, "podManagementPolicy": "Parallel", "template": template}
    service = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": {"app": "zoo"}}
    named = {"metadata": {"name": "zoo"}}
    return [
        {"apiVersion": "v1", "kind": "Service", **named, "spec": {**service, "ports": [{"port": 2888}]}},
        {
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            **named,
            "spec": {**sts_spec, "selector": {"matchLabels": {"app": "zoo"}}},
        },
    ]


@pytest.fixture
def empty_cluster(tmp_path: Path) -> Generator[ScenarioCluster]:
    with start_empty_cluster(tmp_path, nodes=3) as cluster:
        yield cluster


def read_mode(address: str, context: ssl.SSLContext) -> str:
    """Return the mode that a member reports over TLS, or "" if it does not respond."""
    reply = b""
    try:
        with socket.create_connection((address, 2281), 10) as plain, context.wrap_socket(plain) as secured:
            secured.sendall(b"srvr")
            while chunk := secured.recv(4096):
                reply += chunk
    except ConnectionError, TimeoutError:
        return ""
    return next((line[6:] for line in reply.decode().splitlines() if line.startswith("Mode: ")), "")


def list_root(address: str, *properties: str) -> str:
    """Return the output of `ls /` in ZooKeeper's own client."""
    distribution = zk_distribution.find_distribution(lambda _: None)
    client = [str(distribution.java), "-Dzookeeper.fips-mode=false", *properties, "-cp", distribution.classpath]
    args = ["org.apache.zookeeper.ZooKeeperMain", "-server", f"{address}:2181", "ls", "/"]
    result = subprocess.run([*client, *args], capture_output=True, text=True, timeout=CLUSTER_DEADLINE, check=False)
    return result.stdout + result.stderr


@pytest.mark.sample
def test_ensemble_requires_client_certificate_and_password(empty_cluster: ScenarioCluster, tmp_path: Path) -> None:
    path = tmp_path / "manifest.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": make_manifest()}))
    run_kubectl(empty_cluster, "apply", "-f", str(path))

    def list_running_ips() -> list[str]:
        pods = json.loads(run_kubectl(empty_cluster, "get", "pods", "-o", "json"))["items"]
        ips = [pod["status"]["podIP"] for pod in pods if pod["status"].get("phase") == "Running"]
        return ips if len(ips) == MEMBER_COUNT else []

    addresses = wait_for("running pods", list_running_ips)
    # As on a real cluster, a server's key store also works as a client certificate.
    (tmp_path / "key").write_text(run_kubectl(empty_cluster, "exec", "zoo-0", "--", "cat", "/tls/key.p12"))
    trust_store = run_kubectl(empty_cluster, "exec", "zoo-1", "--", "cat", "/tls/trust.p12")
    with_cert = ssl.create_default_context(cadata=trust_store)
    with_cert.check_hostname = False
    with_cert.load_cert_chain(tmp_path / "key")

    def read_modes() -> list[str]:
        modes = sorted(read_mode(address, with_cert) for address in addresses)
        return modes if all(modes) else []

    assert wait_for("a quorum", read_modes) == ["follower", "follower", "leader"]
    without_cert = ssl.create_default_context(cadata=trust_store)
    without_cert.check_hostname = False
    with pytest.raises(ssl.SSLError, match=r"certificate required|bad certificate"):  # Java 25 and Java 17
        read_mode(addresses[0], without_cert)

    (tmp_path / "jaas").write_text(f'Client {{ {LOGIN_MODULE} username="ann" password="secret"; }};')
    assert "[zookeeper]" in list_root(addresses[0], f"-Djava.security.auth.login.config={tmp_path / 'jaas'}")
    assert "client failed to authenticate" in list_root(addresses[0])
