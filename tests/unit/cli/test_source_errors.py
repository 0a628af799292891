"""When a source fails unexpectedly, its data becomes stale, the other sources continue, and it is reopened."""

import asyncio
from collections.abc import AsyncGenerator
from typing import Any

from tests.deadline import DEADLINE
from tests.ui.fakes import FakeClock, make_node
from zktui.cli import bootstrap
from zktui.core.cache.view import SourceState
from zktui.core.interfaces.deltas import Batch, Reset, SourceKind
from zktui.readers.store import Store
from zktui.util.concurrency import HANDLED_KEY


class FakeNodeSource:
    """A source that fails after its first batch, and keeps running once it is reopened."""

    kinds = (SourceKind.NODES,)

    def __init__(self, clock: FakeClock) -> None:
        self.open_count = 0
        self._clock = clock

    async def open(self) -> AsyncGenerator[Batch]:
        self.open_count += 1
        yield (Reset(SourceKind.NODES, (make_node(f"node-{self.open_count}"),), self._clock.now()),)
        if self.open_count == 1:
            raise LookupError("an object like no other")
        await asyncio.Event().wait()


async def test_failed_source_is_stale_until_reopened() -> None:
    error_contexts: list[dict[str, Any]] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: error_contexts.append(context))
    clock = FakeClock()
    store, source = Store(clock), FakeNodeSource(clock)
    feeds = bootstrap._SourceFeeds(store, clock, [source])  # pyright: ignore[reportPrivateUsage]
    feeds.start()
    try:
        view = await store.wait_for(lambda view: bool(view.list_stale_sources()), DEADLINE)
        freshness = view.sources[SourceKind.NODES]
        assert freshness.state is SourceState.STALE and freshness.error.endswith("(LookupError)")
        assert [cached_node.name for cached_node in view.nodes] == ["node-1"], "the cached nodes are kept"
        clock.advance(bootstrap.REOPEN_DELAY)
        view = await store.wait_for(lambda view: not view.list_stale_sources(), DEADLINE)
        assert [cached_node.name for cached_node in view.nodes] == ["node-2"]
    finally:
        await feeds.stop()
    assert [context[HANDLED_KEY] for context in error_contexts] == [True]


async def test_source_that_was_left_out_is_opened_once_by_a_later_start():
    clock = FakeClock()
    source = FakeNodeSource(clock)
    source.open_count = 1  # It no longer fails.
    feeds = bootstrap._SourceFeeds(Store(clock), clock, [source])
    try:
        feeds.start(without=(SourceKind.NODES,))
        await asyncio.sleep(0)
        assert source.open_count == 1
        feeds.start()
        feeds.start()
        await asyncio.sleep(0)
        assert source.open_count == 2
    finally:
        await feeds.stop()
