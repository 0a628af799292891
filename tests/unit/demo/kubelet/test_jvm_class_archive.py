"""Tests that members map ZooKeeper's classes from a class data sharing archive, if Java supports it."""

import subprocess
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from zktui.demo.kubelet import jvm_class_archive, zk_distribution


@pytest.fixture(scope="module")
def distribution() -> zk_distribution.ZooKeeperDistribution:
    try:
        return zk_distribution.find_distribution(print)
    except zk_distribution.MissingSoftwareError as exc:
        pytest.skip(str(exc))


def read_class_load_log(distribution: zk_distribution.ZooKeeperDistribution, classpath: str) -> str:
    """Return the class loading log of a JVM that runs until it finds that it has no configuration."""
    command = [
        distribution.java,
        *distribution.cds_flags,
        "-Xlog:class+load",
        "-cp",
        classpath,
        jvm_class_archive.MAIN_CLASS,
    ]
    return subprocess.run(command, capture_output=True, text=True, timeout=2 * DEADLINE, check=False).stdout


def test_zookeeper_classes_are_loaded_from_archive(distribution: zk_distribution.ZooKeeperDistribution):
    if zk_distribution.read_java_release(distribution.java) < 13:
        assert distribution.cds_flags == ()
        return
    text = read_class_load_log(distribution, distribution.classpath)
    assert f"{jvm_class_archive.MAIN_CLASS} source: shared objects file (top)" in text


def test_different_classpath_works_without_warning(distribution: zk_distribution.ZooKeeperDistribution, tmp_path: Path):
    text = read_class_load_log(distribution, f"{tmp_path}:{distribution.classpath}")
    assert jvm_class_archive.MAIN_CLASS in text
    assert "warning" not in text
