"""Members map ZooKeeper's classes from an archive instead of loading them, where Java can."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from zktui.demo.kubelet import jvm_class_archive, zk_distribution


@pytest.fixture(scope="module")
def found() -> zk_distribution.ZooKeeperDistribution:
    try:
        return zk_distribution.find_distribution(print)
    except zk_distribution.MissingSoftwareError as why:
        pytest.skip(str(why))


def loaded(found: zk_distribution.ZooKeeperDistribution, classpath: str) -> str:
    """What a JVM says of each class that it loads, until it finds that it was given no configuration."""
    command = [found.java, *found.cds_flags, "-Xlog:class+load", "-cp", classpath, jvm_class_archive.MAIN_CLASS]
    return subprocess.run(command, capture_output=True, text=True, timeout=2 * DEADLINE, check=False).stdout


def test_zookeeper_s_classes_come_from_the_archive(found: zk_distribution.ZooKeeperDistribution):
    if zk_distribution.read_java_release(found.java) < 13:
        assert found.cds_flags == ()
        return
    assert f"{jvm_class_archive.MAIN_CLASS} source: shared objects file (top)" in loaded(found, found.classpath)


def test_another_class_path_is_served_without_a_word(found: zk_distribution.ZooKeeperDistribution, tmp_path: Path):
    text = loaded(found, f"{tmp_path}:{found.classpath}")
    assert jvm_class_archive.MAIN_CLASS in text
    assert "warning" not in text
