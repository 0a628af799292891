"""Older ZooKeeper releases and optional libraries, fetched once with Maven into the user's cache."""

import shutil
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from zktui.demo.kubelet import zk_distribution

COPY_GOAL = zk_distribution.COPY_GOAL.replace("copy-dependencies", "copy")
CURATOR_VERSION = "5.9.0"
GUAVA = "com.google.guava:guava:32.0.0-jre"
NETTY_EPOLL = "io.netty:netty-transport-classes-epoll:4.1.138.Final"
PROMETHEUS_LIBRARIES = ("simpleclient", "simpleclient_common", "simpleclient_hotspot", "simpleclient_servlet")
PROMETHEUS_CONFIG = (
    "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n"
    "metricsProvider.httpHost=127.0.0.1\n"
    "metricsProvider.httpPort=0\n"
)


def find_release(current: zk_distribution.ZooKeeperDistribution, version: str) -> zk_distribution.ZooKeeperDistribution:
    """Return the given release, with its own jars first on the class path and the libraries of `current`."""
    if version == current.version:
        return current
    directory = zk_distribution.get_cache_dir().with_name(f"zookeeper-server-{version}")
    if not directory.is_dir():
        names = ["zookeeper"] if version.startswith("3.4.") else ["zookeeper", "zookeeper-jute"]
        _download([f"org.apache.zookeeper:{name}:{version}" for name in names], directory)
    return replace(current, classpath=f"{directory}/*:{current.classpath}", version=version, cds_flags=())


def with_prometheus(current: zk_distribution.ZooKeeperDistribution) -> zk_distribution.ZooKeeperDistribution:
    """Return the release with the jars that `PROMETHEUS_CONFIG` needs."""
    directory = zk_distribution.get_cache_dir().with_name(f"zookeeper-prometheus-{current.version}")
    if not directory.is_dir():
        provider = f"org.apache.zookeeper:zookeeper-prometheus-metrics:{current.version}"
        _download([provider, *(f"io.prometheus:{name}:0.9.0" for name in PROMETHEUS_LIBRARIES)], directory)
    return replace(current, classpath=f"{current.classpath}:{directory}/*", cds_flags=())


def with_netty(current: zk_distribution.ZooKeeperDistribution) -> zk_distribution.ZooKeeperDistribution:
    """Return the release with the jar that `NettyServerCnxnFactory` needs."""
    directory = zk_distribution.get_cache_dir().with_name(f"zookeeper-netty-{current.version}")
    if not directory.is_dir():
        _download([NETTY_EPOLL], directory)
    return replace(current, classpath=f"{current.classpath}:{directory}/*", cds_flags=())


def with_curator(current: zk_distribution.ZooKeeperDistribution) -> zk_distribution.ZooKeeperDistribution:
    """Return the release with the jars of Curator's recipes."""
    directory = zk_distribution.get_cache_dir().with_name(f"curator-{CURATOR_VERSION}")
    if not directory.is_dir():
        names = ("client", "framework", "recipes")
        _download([GUAVA, *(f"org.apache.curator:curator-{name}:{CURATOR_VERSION}" for name in names)], directory)
    return replace(current, classpath=f"{current.classpath}:{directory}/*", cds_flags=())


def _download(artifacts: list[str], directory: Path) -> None:
    if shutil.which("mvn") is None:
        pytest.skip(f"{artifacts[0]} is fetched with Maven, which is not installed")
    directory.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=directory.parent) as work:
        jars = Path(work, "jars")
        for artifact in artifacts:
            options = [f"-Dartifact={artifact}", f"-DoutputDirectory={jars}"]
            subprocess.run(["mvn", "-B", "-q", COPY_GOAL, *options], cwd=work, check=True, timeout=CLUSTER_DEADLINE)
        if not directory.is_dir():  # another test process may have been faster
            jars.rename(directory)
