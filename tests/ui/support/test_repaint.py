from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator

import pytest

from tests.deadline import DEADLINE
from tests.ui.fakes import World, node
from zktui.core.cache.view import ClusterView
from zktui.core.deltas import SourceKind
from zktui.tui.support import repaint
from zktui.tui.support.repaint import Painter


@contextlib.asynccontextmanager
async def running(painter: Painter) -> AsyncGenerator[list[ClusterView]]:
    seen: list[ClusterView] = []
    painter.subscribe(seen.append)
    task = asyncio.create_task(painter.run())
    try:
        async with asyncio.timeout(DEADLINE):
            await painter.wait_for_revision(painter.view.revision)
        seen.clear()
        yield seen
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def test_a_watcher_is_shown_what_stands_now(world: World) -> None:
    seen: list[ClusterView] = []
    leave = Painter(world.store).subscribe(seen.append)
    assert [view.revision for view in seen] == [world.store.revision]
    leave()


async def test_the_first_change_is_painted_at_once_and_a_burst_together(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(repaint, "REEVALUATE_INTERVAL", 60.0)
    monkeypatch.setattr(repaint, "PAINT_INTERVAL", 0.05)
    painter = Painter(world.store)
    async with running(painter) as seen, asyncio.timeout(DEADLINE):
        world.upsert(SourceKind.NODES, node("node-1", unschedulable=True))
        first = world.store.revision
        await painter.wait_for_revision(first)
        assert [view.revision for view in seen] == [first]
        for n in range(500):
            world.upsert(SourceKind.NODES, node("node-2", unschedulable=bool(n % 2)))
            if n % 100 == 0:
                await asyncio.sleep(0)
        await painter.wait_for_revision(world.store.revision)
        assert len(seen) <= 3
        assert seen[-1].revision == world.store.revision


async def test_old_evidence_is_judged_again_without_any_event(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repaint, "REEVALUATE_INTERVAL", 0.02)
    painter = Painter(world.store)
    async with running(painter) as seen, asyncio.timeout(DEADLINE):
        assert painter.view.ensembles[0].quorum.serving == 3
        world.clock.advance(10)
        later = asyncio.Event()
        painter.subscribe(lambda view: later.set() if view.at >= world.clock.now() else None)
        await later.wait()
        assert seen[-1].revision == world.store.revision
        assert seen[-1].ensembles[0].quorum.serving == 0


async def test_one_that_left_is_not_painted_any_more(world: World) -> None:
    painter = Painter(world.store)
    seen: list[ClusterView] = []
    painter.subscribe(seen.append)()
    painter.paint(world.store.get_view())
    assert len(seen) == 1


async def test_an_error_of_a_watcher_ends_the_painter_so_that_it_is_seen(world: World) -> None:
    painter = Painter(world.store)

    def broken(view: ClusterView) -> None:
        if view.revision > start:
            raise ZeroDivisionError

    start = world.store.revision
    painter.subscribe(broken)
    task = asyncio.create_task(painter.run())
    async with asyncio.timeout(DEADLINE):
        await painter.wait_for_revision(start)
        world.upsert(SourceKind.NODES, node("node-9"))
        with pytest.raises(ZeroDivisionError):
            await task
