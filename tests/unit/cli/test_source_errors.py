"""A source that fails unexpectedly: what it said is stale, the other sources go on, and it is opened anew."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from typing import Any

from tests.deadline import DEADLINE
from tests.ui.fakes import FakeClock, node
from zktui.cli import bootstrap
from zktui.core.cache.store import Store
from zktui.core.cache.view import SourceState
from zktui.core.deltas import Batch, Reset, SourceKind
from zktui.util.concurrency import HANDLED_KEY


class Nodes:
    """Fails after its first batch, and once it was opened again speaks on."""

    kinds = (SourceKind.NODES,)

    def __init__(self, clock: FakeClock) -> None:
        self.opened = 0
        self._clock = clock

    async def open(self) -> AsyncGenerator[Batch]:
        self.opened += 1
        yield (Reset(SourceKind.NODES, (node(f"node-{self.opened}"),), self._clock.now()),)
        if self.opened == 1:
            raise LookupError("an object like no other")
        await asyncio.Event().wait()


async def test_it_is_stale_until_it_was_opened_again() -> None:
    told: list[dict[str, Any]] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: told.append(context))
    clock = FakeClock()
    store, source = Store(clock), Nodes(clock)
    feeds = bootstrap._SourceFeeds(store, clock, [source])  # pyright: ignore[reportPrivateUsage]  # the composition's own part
    feeds.start()
    try:
        view = await store.wait_for(lambda view: bool(view.list_stale_sources()), DEADLINE)
        fresh = view.sources[SourceKind.NODES]
        assert (fresh.state, fresh.error) == (SourceState.STALE, "zktui failed to read it (LookupError)")
        assert [each.name for each in view.nodes] == ["node-1"], "what it said is kept"
        clock.advance(bootstrap.REOPEN_DELAY)
        view = await store.wait_for(lambda view: not view.list_stale_sources(), DEADLINE)
        assert [each.name for each in view.nodes] == ["node-2"]
    finally:
        await feeds.stop()
    assert [context[HANDLED_KEY] for context in told] == [True]
