"""A branch that changes too often is polled, and not watched."""

import asyncio
from unittest.mock import Mock

from tests.waiting import wait_until
from zktui.core.interfaces.znodes import WatchEventType
from zktui.tui.znodes import watch

BRANCHES = ("/locks", "/queue", "/quiet")


async def test_second_busy_branch_does_not_bring_back_the_watch_of_the_first(monkeypatch):
    monkeypatch.setattr(watch, "RETRY_DELAY", 0.0)
    monkeypatch.setattr(watch, "MAX_EVENTS_PER_SECOND", 0)
    monkeypatch.setattr(watch, "rank_pods", lambda view: [])
    callbacks = {}
    router = Mock()
    router.make_opener.return_value = lambda: Mock(watch=callbacks.__setitem__)
    watcher = watch.BranchWatcher(router, on_change=Mock(), on_error=Mock())
    watcher.set_ensemble(Mock())

    def watch_all():
        watcher.ensure_watched(BRANCHES)
        return watcher.is_watched("/quiet")

    try:
        await wait_until(watch_all)
        for branch in ("/locks", "/queue"):
            callbacks[branch](WatchEventType.CREATED, f"{branch}/item")
            await asyncio.sleep(0)
            await wait_until(watch_all)
        assert [branch for branch in BRANCHES if watcher.is_watched(branch)] == ["/quiet"]
    finally:
        await watcher.close()
