"""Ticks of an ensemble whose manifest does not tell them: read in the zoo.cfg of its servers."""

from __future__ import annotations

import asyncio

import pytest
from msgspec.structs import replace

from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from zktui.clients.zookeeper.membership.timing import TimingReader
from zktui.core.kube.objects import Container, Pod, PodSpec
from zktui.core.zookeeper.timing import ServerTiming
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig

WRITTEN = ServerTiming(2500, 5, 2)
SHOWN = EnsembleConfig((), source="/zookeeper/config")


class Files:
    def __init__(self) -> None:
        self.written: EnsembleConfig | str = EnsembleConfig((), timing=WRITTEN)
        self.asked: list[str] = []
        self.timings = TimingReader(self._file)

    async def _file(self, ensemble: Ensemble, pod: Pod, started: float | None) -> EnsembleConfig | str:
        self.asked.append(pod.name)
        return self.written


@pytest.fixture
def files() -> Files:
    return Files()


async def test_each_start_is_looked_at_once(files: Files) -> None:
    pods = [make_pod("zk-0", started=1.0), make_pod("zk-1", started=1.0)]
    for _ in range(3):
        assert await files.timings.read(make_ensemble(), pods, SHOWN) == WRITTEN
    assert files.asked == ["zk-0", "zk-1"]
    files.written = EnsembleConfig((), timing=ServerTiming(9000, 5, 2))
    await files.timings.read(make_ensemble(), [replace(pods[0], restarts=1), pods[1]], SHOWN)
    await asyncio.sleep(0)  # nobody waits for it: what the last starts have told holds
    assert files.asked == ["zk-0", "zk-1", "zk-0"]
    assert await files.timings.read(make_ensemble(), pods[1:], SHOWN) == WRITTEN


async def test_a_file_that_can_not_be_read(files: Files) -> None:
    files.written = "pods/exec is forbidden"
    for _ in range(2):
        assert await files.timings.read(make_ensemble(), [make_pod("zk-0")], SHOWN) is None
    assert files.asked == ["zk-0"], "not again at once"


async def test_what_told_the_membership_may_have_told_them_too(files: Files) -> None:
    told = EnsembleConfig((), source="conf", timing=ServerTiming(500, 5, 2))
    assert await files.timings.read(make_ensemble(), [make_pod("zk-0")], told) == ServerTiming(500, 5, 2)
    assert files.asked == []


async def test_a_manifest_that_tells_saves_the_question(files: Files) -> None:
    env = (("ZOO_TICK_TIME", "2000"), ("ZOO_SYNC_LIMIT", "5"))
    ensemble = make_ensemble()
    container = Container(ensemble.container, "zookeeper", (), env=env)
    told = replace(ensemble, statefulset=replace(ensemble.statefulset, template=PodSpec(containers=(container,))))
    assert await files.timings.read(told, [make_pod("zk-0")], SHOWN) is None
    assert files.asked == []
