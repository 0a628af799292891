"""Tests for `LogFeed`, which follows the logs of an ensemble's pods and merges them."""

import asyncio
from collections.abc import AsyncIterator

import pytest
from msgspec.structs import replace

from tests.ui.fakes import FakeWorld
from tests.waiting import wait_until
from zktui.core.interfaces import LogBatch
from zktui.core.kube.objects import InitContainer, Pod
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel
from zktui.core.zookeeper.types import Ensemble
from zktui.logs import stream
from zktui.logs.filter import LogFilter
from zktui.logs.markers import split_marker
from zktui.logs.query import SearchQuery
from zktui.logs.sort_keys import stamp_sort_key
from zktui.logs.stream import END_MARKER_DELAY, RECONNECT_BACKOFF, REMOVED_POD_TIMEOUT, LogFeed


class FeedHarness:
    """A `LogFeed` over the fake cluster's pods, with the lines and errors that it has delivered."""

    def __init__(self, world: FakeWorld) -> None:
        self.world = world
        self.lines: list[LogLine] = []
        self.batch_sizes: list[int] = []
        self.errors: list[Exception] = []
        self.feed = LogFeed(world.logs, world.clock, self._deliver, self._report_error)

    def _deliver(self, lines: list[LogLine]) -> None:
        self.lines += lines
        self.batch_sizes.append(len(lines))

    def _report_error(self, error: Exception) -> str:
        self.errors.append(error)
        return "Its details: there"

    @property
    def texts(self) -> list[str]:
        return [line.text for line in self.lines]

    @property
    def ensemble(self) -> Ensemble:
        return self.world.store.get_view().ensembles[0].ensemble

    @property
    def pods(self) -> list[Pod]:
        return [member.pod for member in self.world.store.get_view().ensembles[0].members]

    def watch(self, *pods: Pod) -> None:
        self.feed.set_pods(self.ensemble, pods or self.pods)

    async def advance(self, *seconds: float) -> None:
        """Advance the clock by each step in turn, letting the waiting tasks run before and after."""
        for step in seconds:
            for _ in range(20):
                await asyncio.sleep(0)
            self.world.clock.advance(step)
        for _ in range(20):
            await asyncio.sleep(0)


@pytest.fixture
async def harness(world: FakeWorld, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[FeedHarness]:
    monkeypatch.setattr(stream, "FLUSH_INTERVAL", 0.01)
    harness = FeedHarness(world)
    yield harness
    await harness.feed.close()


@pytest.mark.parametrize("stamps", [("20Z", "20.5Z", "20.51Z", "21Z"), ("20.000000001Z", "20.000000002Z", "20.1Z")])
def test_stamps_sort_chronologically_at_any_precision(stamps: tuple[str, ...]) -> None:
    assert sorted(stamps, key=stamp_sort_key) == list(stamps)


async def test_backlogs_of_all_members_are_merged_by_time(
    harness: FeedHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stream, "FLUSH_INTERVAL", 0.0)
    zk0, zk1, zk2 = harness.pods
    harness.watch()
    for second in (1, 4):
        harness.world.logs.write(zk0.key, f"zk-0 at {second}", stamp=f"2026-09-21T14:00:0{second}Z")
    await harness.advance(0)
    assert harness.lines == [], "the first backlog is held until the others arrive"
    harness.world.logs.write(zk2.key, "zk-2 at 2", stamp="2026-09-21T14:00:02Z")
    harness.world.logs.write(zk1.key, "zk-1 at 3", "more of zk-1", stamp="2026-09-21T14:00:03.25Z")
    await wait_until(lambda: len(harness.lines) == 5)
    assert harness.texts == ["zk-0 at 1", "zk-2 at 2", "zk-1 at 3", "more of zk-1", "zk-0 at 4"]
    assert len(harness.batch_sizes) == 1


async def test_silent_member_delays_others_only_until_merge_timeout(
    harness: FeedHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stream, "INITIAL_MERGE_TIMEOUT", 0.05)
    harness.watch()
    harness.world.logs.write(harness.pods[0].key, "alone")
    await wait_until(lambda: harness.texts == ["alone"])


async def test_late_backlog_is_delivered_separately(harness: FeedHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stream, "INITIAL_MERGE_TIMEOUT", 0.05)
    late: list[LogLine] = []
    feed = LogFeed(
        harness.world.logs, harness.world.clock, harness.lines.extend, lambda _: "", on_late_lines=late.extend
    )
    zk0, zk1, zk2 = harness.pods
    feed.set_pods(harness.ensemble, harness.pods)
    harness.world.logs.write(zk0.key, "newer", stamp="2026-09-21T14:00:09Z")
    await wait_until(lambda: harness.texts == ["newer"])
    harness.world.logs.write(zk1.key, "older", stamp="2026-09-21T14:00:01Z")
    harness.world.logs.write(zk2.key, "newest", stamp="2026-09-21T14:00:10Z")
    await wait_until(lambda: harness.texts == ["newer", "newest"])
    assert [line.text for _, line in late] == ["older"]
    await feed.close()


async def test_pod_lines_keep_order_when_its_clock_goes_back(harness: FeedHarness) -> None:
    zk0, zk1, zk2 = harness.pods
    harness.watch()
    for text, second in (("first", 9), ("second", 3), ("third", 5)):
        harness.world.logs.write(zk0.key, text, stamp=f"2026-09-21T14:00:0{second}Z")
    harness.world.logs.write(zk1.key, "early", stamp="2026-09-21T14:00:04Z")
    harness.world.logs.write(zk2.key, "late", stamp="2026-09-21T14:00:10Z")
    await wait_until(lambda: len(harness.lines) == 5)
    assert harness.texts == ["early", "first", "second", "third", "late"]


async def test_broken_stream_resumes_from_cursor_with_marker(harness: FeedHarness) -> None:
    zk0 = harness.pods[0]
    harness.watch(zk0)
    harness.world.logs.write(zk0.key, "before", stamp="2026-09-21T14:00:01Z")
    harness.world.logs.end_stream(zk0.key, "connection reset by peer")
    await harness.advance(END_MARKER_DELAY, 0)
    harness.world.logs.write(zk0.key, "after", stamp="2026-09-21T14:13:22Z")
    await wait_until(lambda: len(harness.lines) == 3)
    before, marker, after = harness.lines
    assert (before.text, marker.marker, after.text) == ("before", True, "after")
    assert "connection reset by peer" in marker.text
    assert LogFilter(SearchQuery("unrelated"), LogLevel.ERROR).matches_line(marker), "a gap is never hidden"
    assert [line.marker for line in harness.lines] == [False, True, False]
    (_, first), (_, second) = harness.world.logs.follow_calls
    assert first is None
    assert second is not None
    assert (second.stamp, second.skip) == ("2026-09-21T14:00:01Z", 1)


async def test_failing_stream_backs_off_and_is_reported_once(harness: FeedHarness) -> None:
    zk0 = harness.pods[0]
    harness.watch(zk0)
    for attempt in range(1, 9):
        await wait_until(lambda attempt=attempt: len(harness.world.logs.follow_calls) == attempt)
        harness.world.logs.end_stream(zk0.key, 'pods "zk-0" is forbidden')
        delay = RECONNECT_BACKOFF[min(attempt, len(RECONNECT_BACKOFF) - 1)]
        await harness.advance(END_MARKER_DELAY, delay - 0.01)
        assert len(harness.world.logs.follow_calls) == attempt
        await harness.advance(0.02)
    await wait_until(lambda: len(harness.lines) == 1)
    (text,) = harness.texts
    assert 'pods "zk-0" is forbidden' in text


async def test_recreated_pod_is_followed_under_new_uid_with_marker(harness: FeedHarness) -> None:
    zk0, zk1, zk2 = harness.pods
    harness.watch()
    for pod in (zk0, zk1, zk2):
        harness.world.logs.write(pod.key, f"{pod.name} lives")
    await wait_until(lambda: len(harness.lines) == 3)
    harness.watch(zk0, replace(zk1, deleting_since=1.0), zk2)
    harness.world.logs.write(zk1.key, "last words")
    harness.world.logs.end_stream(zk1.key, "the log is over")
    await harness.advance(END_MARKER_DELAY)
    pending = replace(zk1, uid="uid-new", phase="Pending", node="node-4")
    harness.watch(zk0, pending, zk2)
    await harness.advance(RECONNECT_BACKOFF[-1])
    assert pending.uid not in harness.world.logs.open_streams, "a pending pod is not followed"
    running = replace(pending, phase="Running")
    harness.watch(zk0, running, zk2)
    harness.world.logs.write(running.key, "hello again")
    await wait_until(lambda: len(harness.lines) == 7)
    last, stopped, recreated, first = harness.lines[3:]
    assert (last.text, first.text) == ("last words", "hello again")
    assert (stopped.marker, stopped.uid, split_marker(stopped)[0]) == (True, last.uid, LogLevel.INFO)
    assert (recreated.marker, recreated.uid) == (True, "uid-new") and "node-4" in recreated.text
    followed_from_start = [key.uid for key, cursor in harness.world.logs.follow_calls if cursor is None]
    assert followed_from_start == [zk0.uid, zk1.uid, zk2.uid, "uid-new"]
    await harness.advance(stream.REMOVED_POD_TIMEOUT + 1)
    harness.watch(zk0, running, zk2)
    await wait_until(lambda: harness.world.logs.open_streams == [zk0.uid, zk2.uid, "uid-new"])


async def test_container_restart_adds_one_marker(harness: FeedHarness) -> None:
    zk0 = harness.pods[0]
    harness.watch(zk0)
    harness.world.logs.write(zk0.key, "before")
    await wait_until(lambda: len(harness.lines) == 1)
    harness.watch(replace(zk0, restarts=2))
    harness.watch(replace(zk0, restarts=2))
    harness.world.logs.write(zk0.key, "after")
    await wait_until(lambda: len(harness.lines) == 3)
    before, marker, after = harness.lines
    assert (before.text, split_marker(marker)[0], after.text) == ("before", LogLevel.WARN, "after")
    assert "2 restarts" in marker.text


async def test_stream_of_removed_pod_ends_after_timeout(harness: FeedHarness) -> None:
    zk0, zk1, _ = harness.pods
    harness.watch(zk0, zk1)
    await harness.advance(0)
    harness.watch(zk0)
    harness.world.logs.write(zk1.key, "still talking")
    await harness.advance(REMOVED_POD_TIMEOUT - 1)
    harness.watch(zk0)
    await wait_until(lambda: "still talking" in harness.texts)
    await harness.advance(2)
    harness.watch(zk0)
    await wait_until(lambda: not any(task.get_name() == "log zk-1" for task in asyncio.all_tasks()))


async def test_close_stops_delivery_and_leaves_no_task(harness: FeedHarness) -> None:
    harness.watch()
    harness.world.logs.write(harness.pods[0].key, "too late")
    await harness.advance(0)
    await harness.feed.close()
    await asyncio.sleep(2 * stream.FLUSH_INTERVAL)
    assert harness.lines == []
    assert not [task for task in asyncio.all_tasks() if task.get_name().startswith("log ")]


async def test_stream_moves_from_the_init_container_to_the_server(harness: FeedHarness) -> None:
    async def follow(pod, container, **_):
        yield LogBatch((LogLine(pod.name, pod.uid, "2026-09-21T14:00:01Z", container),), None)
        await asyncio.Event().wait()

    harness.world.logs.follow = follow
    pod = harness.pods[0]
    harness.watch(replace(pod, phase="Pending", init_container=InitContainer("setup")))
    await wait_until(lambda: harness.texts == ["setup"])
    harness.watch(pod)
    await wait_until(lambda: harness.texts == ["setup", harness.ensemble.container])


async def test_lines_of_a_stream_that_never_catches_up_are_appended(harness: FeedHarness, monkeypatch) -> None:
    monkeypatch.setattr(stream, "INITIAL_MERGE_TIMEOUT", 0.0)
    monkeypatch.setattr(stream, "MAX_LATE_LINES", 2)
    world = harness.world
    late = []
    feed = LogFeed(world.logs, world.clock, harness.lines.extend, lambda _: "", on_late_lines=late.extend)
    feed.set_pods(harness.ensemble, harness.pods)
    world.logs.write(harness.pods[0].key, "newer", stamp="2026-09-21T14:00:09Z")
    await wait_until(lambda: harness.texts == ["newer"])
    world.logs.write(harness.pods[1].key, "a", "b", "c", stamp="2026-09-21T14:00:01Z")
    await wait_until(lambda: harness.texts == ["newer", "c"])
    assert [line.text for _, line in late] == ["a", "b"]
    await feed.close()
