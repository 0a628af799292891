"""Older ZooKeeper releases, fetched once from Maven Central into the user's cache."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from zktui.demo.kubelet import zk_distribution

COPY_GOAL = zk_distribution.COPY_GOAL.replace("copy-dependencies", "copy")


def find_release(current: zk_distribution.ZooKeeperDistribution, version: str) -> zk_distribution.ZooKeeperDistribution:
    """Return the given release, with its own jars first on the class path and the libraries of `current`."""
    if version == current.version:
        return current
    directory = zk_distribution.get_cache_dir().with_name(f"zookeeper-server-{version}")
    if not directory.is_dir():
        _download(version, directory)
    return replace(current, classpath=f"{directory}/*:{current.classpath}", version=version, cds_flags=())


def _download(version: str, directory: Path) -> None:
    if shutil.which("mvn") is None:
        pytest.skip(f"ZooKeeper {version} is fetched with Maven, which is not installed")
    directory.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=directory.parent) as work:
        jars = Path(work, "jars")
        for name in ("zookeeper", "zookeeper-jute"):
            options = [f"-Dartifact=org.apache.zookeeper:{name}:{version}", f"-DoutputDirectory={jars}"]
            subprocess.run(["mvn", "-B", "-q", COPY_GOAL, *options], cwd=work, check=True, timeout=CLUSTER_DEADLINE)
        if not directory.is_dir():  # another test process may have been faster
            jars.rename(directory)
