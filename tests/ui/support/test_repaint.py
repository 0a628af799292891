"""Tests for `Painter`, which delivers the store's views to subscribers at a limited rate."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator

import pytest

from tests.deadline import DEADLINE
from tests.ui.fakes import FakeWorld, make_node
from tests.ui.helpers import wait_for_revision
from zktui.core.cache.view import ClusterView
from zktui.core.interfaces.deltas import SourceKind
from zktui.tui.support import repaint
from zktui.tui.support.repaint import Painter


@contextlib.asynccontextmanager
async def run_painter(painter: Painter) -> AsyncGenerator[list[ClusterView]]:
    views: list[ClusterView] = []
    painter.subscribe(views.append)
    task = asyncio.create_task(painter.run())
    try:
        await asyncio.sleep(0)  # The painter paints the current view as it starts.
        views.clear()
        yield views
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def test_new_subscriber_receives_current_view(world: FakeWorld) -> None:
    views: list[ClusterView] = []
    unsubscribe = Painter(world.store).subscribe(views.append)
    assert [view.revision for view in views] == [world.store.get_view().revision]
    unsubscribe()


async def test_first_change_is_painted_immediately_and_burst_is_coalesced(
    world: FakeWorld, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(repaint, "REEVALUATE_INTERVAL", 60.0)
    monkeypatch.setattr(repaint, "PAINT_INTERVAL", 0.05)
    painter = Painter(world.store)
    async with run_painter(painter) as views, asyncio.timeout(DEADLINE):
        world.upsert(SourceKind.NODES, make_node("node-1", unschedulable=True))
        first = world.store.get_view().revision
        await wait_for_revision(painter, first)
        assert [view.revision for view in views] == [first]
        for n in range(500):
            world.upsert(SourceKind.NODES, make_node("node-2", unschedulable=bool(n % 2)))
            if n % 100 == 0:
                await asyncio.sleep(0)
        await wait_for_revision(painter, world.store.get_view().revision)
        assert len(views) <= 3
        assert views[-1].revision == world.store.get_view().revision


async def test_stale_reports_are_reevaluated_without_events(world: FakeWorld, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repaint, "REEVALUATE_INTERVAL", 0.02)
    painter = Painter(world.store)
    async with run_painter(painter) as views, asyncio.timeout(DEADLINE):
        assert painter.view.ensembles[0].quorum.serving == 3
        world.clock.advance(10)
        reevaluated = asyncio.Event()
        painter.subscribe(lambda view: reevaluated.set() if view.at >= world.clock.now() else None)
        await reevaluated.wait()
        assert views[-1].revision == world.store.get_view().revision
        assert views[-1].ensembles[0].quorum.serving == 0


async def test_unsubscribed_callback_is_not_called(world: FakeWorld) -> None:
    painter = Painter(world.store)
    views: list[ClusterView] = []
    painter.subscribe(views.append)()
    painter.paint(world.store.get_view())
    assert len(views) == 1


async def test_subscriber_error_propagates_from_painter(world: FakeWorld) -> None:
    painter = Painter(world.store)

    def fail_on_change(view: ClusterView) -> None:
        if view.revision > start:
            raise ZeroDivisionError

    start = world.store.get_view().revision
    painter.subscribe(fail_on_change)
    task = asyncio.create_task(painter.run())
    async with asyncio.timeout(DEADLINE):
        await asyncio.sleep(0)
        world.upsert(SourceKind.NODES, make_node("node-9"))
        with pytest.raises(ZeroDivisionError):
            await task
