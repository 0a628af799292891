"""Tests for reading tick settings from the servers' zoo.cfg when the manifest does not declare them."""

import asyncio

import pytest
from msgspec.structs import replace

from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from zktui.clients.zookeeper.membership.timing import TimingReader
from zktui.core.kube.objects import Container, Pod, PodSpec
from zktui.core.zookeeper.timing import ServerTiming
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig

ZOO_CFG_TIMING = ServerTiming(2500, 5, 2)
ZNODE_CONFIG = EnsembleConfig((), source="/zookeeper/config")


class FakeZooCfgFiles:
    def __init__(self) -> None:
        self.result: EnsembleConfig | str = EnsembleConfig((), timing=ZOO_CFG_TIMING)
        self.reads: list[str] = []
        self.reader = TimingReader(self._read_file)

    async def _read_file(self, ensemble: Ensemble, pod: Pod, started: float | None) -> EnsembleConfig | str:
        self.reads.append(pod.name)
        return self.result


@pytest.fixture
def files() -> FakeZooCfgFiles:
    return FakeZooCfgFiles()


async def test_zoo_cfg_is_read_once_per_container_start(files: FakeZooCfgFiles) -> None:
    pods = [make_pod("zk-0", started=1.0), make_pod("zk-1", started=1.0)]
    for _ in range(3):
        assert await files.reader.read(make_ensemble(), pods, ZNODE_CONFIG) == ZOO_CFG_TIMING
    assert files.reads == ["zk-0", "zk-1"]
    files.result = EnsembleConfig((), timing=ServerTiming(9000, 5, 2))
    await files.reader.read(make_ensemble(), [replace(pods[0], restarts=1), pods[1]], ZNODE_CONFIG)
    await asyncio.sleep(0)  # read in the background, while the cached timing still applies
    assert files.reads == ["zk-0", "zk-1", "zk-0"]
    assert await files.reader.read(make_ensemble(), pods[1:], ZNODE_CONFIG) == ZOO_CFG_TIMING


async def test_unreadable_zoo_cfg_is_not_retried_immediately(files: FakeZooCfgFiles) -> None:
    files.result = "pods/exec is forbidden"
    for _ in range(2):
        assert await files.reader.read(make_ensemble(), [make_pod("zk-0")], ZNODE_CONFIG) is None
    assert files.reads == ["zk-0"]


async def test_timing_from_membership_source_is_reused(files: FakeZooCfgFiles) -> None:
    config = EnsembleConfig((), source="conf", timing=ServerTiming(500, 5, 2))
    assert await files.reader.read(make_ensemble(), [make_pod("zk-0")], config) == ServerTiming(500, 5, 2)
    assert files.reads == []


async def test_timing_in_manifest_skips_zoo_cfg_read(files: FakeZooCfgFiles) -> None:
    env = (("ZOO_TICK_TIME", "2000"), ("ZOO_SYNC_LIMIT", "5"))
    ensemble = make_ensemble()
    container = Container(ensemble.container, "zookeeper", (), env=env)
    ensemble_with_timing = replace(
        ensemble, statefulset=replace(ensemble.statefulset, template=PodSpec(containers=(container,)))
    )
    assert await files.reader.read(ensemble_with_timing, [make_pod("zk-0")], ZNODE_CONFIG) is None
    assert files.reads == []
