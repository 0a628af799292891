"""Rights that are missing: what may not be seen is told, with the right, and is never called none, over or well."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from pathlib import Path

import pytest

from tests.scenarios.cluster import CLUSTER, Stage
from tests.scenarios.faults import InProcess, OnStage, Troubled
from tests.scenarios.waits import restore
from zktui.demo.cluster import DemoCluster


@pytest.fixture
async def troubled(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncGenerator[Troubled]:
    if CLUSTER == "embedded":
        async with DemoCluster() as cluster:
            await cluster.wait_ready()
            yield InProcess(cluster, tmp_path)
        return
    stage: Stage = request.getfixturevalue("stage")
    real = OnStage(stage)
    try:
        yield real
    finally:
        real.close()
        restore(stage)


async def test_where_and_resume_say_what_they_may_not_read(troubled: Troubled) -> None:
    before = await troubled.zktui("where")
    assert (before.code, "Nothing is unfinished." in before.out) == (0, True), before
    troubled.deny("get", "leases")
    told = await troubled.zktui("where")
    assert (told.code, "Nothing is unfinished." in told.out) == (4, False), told
    assert 'cannot get resource "leases"' in told.out
    refused = await troubled.zktui("resume", "--yes")
    assert (refused.code, refused.out) == (4, ""), refused
    assert 'cannot get resource "leases"' in refused.err


async def test_status_and_plan_take_nothing_unseen_for_none(troubled: Troubled) -> None:
    troubled.deny("list", "poddisruptionbudgets")
    told = await troubled.zktui("status")
    assert (told.code, "no budget" in told.out) == (4, False), told
    assert "poddisruptionbudgets" in told.err
    plan = await troubled.zktui("maintain", troubled.node("zk-0"), "--plan")
    assert (plan.code, "no budget" in plan.out) == (3, False), plan


async def test_members_that_may_not_be_reached(troubled: Troubled) -> None:
    for verb in ("get", "create"):
        troubled.deny(verb, "pods/portforward")
    told = await troubled.zktui("status")
    assert (told.code, "silent" in told.out) == (4, False), told
    assert "pods/portforward" in told.err
