"""Fixtures for the embedded cluster. They ignore ZKTUI_CLUSTER, because these tests apply to no other cluster."""

import subprocess
from collections.abc import Generator
from pathlib import Path

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import FAST_HEARTBEAT, ScenarioCluster
from zktui.demo.kubelet.zk_distribution import find_java

SLEEPER_SOURCE = """
public class HostSleeper {
    public static void main(String[] args) throws Exception { Thread.sleep(600000); }
}
"""


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Generator[ScenarioCluster]:
    """Provide four nodes and three members in quorum. Each test must leave the ensemble healthy."""
    cluster = ScenarioCluster(tmp_path_factory.mktemp("cluster"), 4, 3, *FAST_HEARTBEAT)
    try:
        yield cluster.wait_for_quorum()
    finally:
        cluster.stop()


@pytest.fixture
def api(cluster: ScenarioCluster) -> Generator[RawApiClient]:
    client = RawApiClient(cluster.kubeconfig)
    yield client
    client.close()


@pytest.fixture
def host_jvm(tmp_path: Path) -> Generator[subprocess.Popen[bytes]]:
    """Provide a JVM that runs outside the cluster. Its command line contains `HostSleeper`."""
    source = tmp_path / "HostSleeper.java"
    source.write_text(SLEEPER_SOURCE)
    process = subprocess.Popen([find_java(), "-Xmx32m", "-XX:+UseSerialGC", str(source)], stdin=subprocess.DEVNULL)
    yield process
    process.kill()
    process.wait()
